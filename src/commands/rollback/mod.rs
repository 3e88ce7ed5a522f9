//! `rollback`: `migrate --to redb --in-place`, with only the flags that a rollback needs.

use std::path::PathBuf;

use clap::{Arg, Args};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::session::Session;
use raftlog_store::Format;

use crate::commands::migrate::{self, Migrate, RollbackArgs};
use crate::line::flags::{ConsentArgs, LiveArgs, StoreArgs, TargetArgs, only_in_dry_run};
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;

#[derive(Debug, Args)]
#[command(mut_arg("live", only_in_dry_run))]
#[command(mut_arg("allow_loss", |flag| flag.hide_short_help(true)))]
#[command(mut_args(hide_flags_for_sources))]
pub struct Rollback {
    /// Data directory of the stopped node, its FastLog or its placeholder
    #[arg(value_name = "DIR")]
    pub node: PathBuf,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub consent: ConsentArgs,
    #[command(flatten)]
    pub rollback: RollbackArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// All commands share these flags, which find the log in a source. A rollback reads a FastLog.
fn hide_flags_for_sources(flag: Arg) -> Arg {
    const HIDDEN: [&str; 4] = ["redb_schema", "redb_codec", "redb_file_pattern", "wal_dir"];
    let is_hidden = HIDDEN.contains(&flag.get_id().as_str());
    if is_hidden { flag.hide(true) } else { flag }
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Rollback) -> Result<Exit> {
    let conversion = Migrate {
        source: Some(arguments.node.clone()),
        to: Some(Format::Redb),
        in_place: true,
        is_rollback_command: true,
        consent: arguments.consent.clone(),
        rollback: arguments.rollback.clone(),
        target_args: TargetArgs { dry_run: arguments.dry_run, yes: false },
        live: arguments.live,
        store: arguments.store.clone(),
        ..Migrate::default()
    };
    migrate::run(session, terminal, &conversion)
}
