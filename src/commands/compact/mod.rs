//! `compact`: rewrites a log in its own format, without the free space in its file.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::compact as job;
use raftlog_jobs::operations::migrate::{Converted, Job, Migrated};
use raftlog_jobs::session::{Answer, Session};
use raftlog_jobs::words;

use crate::commands::migrate::text as migrate_text;
use crate::commands::migrate::text::copy;
use crate::line::flags::{ConsentArgs, LiveArgs, StoreArgs, TargetArgs, only_in_dry_run};
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("where").args(["out", "in_place"]).required(true))]
#[command(mut_arg("live", only_in_dry_run))]
#[command(mut_arg("allow_loss", |flag| flag.hide_short_help(true)))]
pub struct Compact {
    /// Store or data directory of a stopped server, or a backup
    #[arg(value_name = "SRC")]
    pub source: PathBuf,
    #[arg(long, shared = shared_flags::OUT)]
    pub out: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE)]
    pub in_place: bool,
    #[command(flatten)]
    pub consent: ConsentArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Compact) -> Result<Exit> {
    let request = job::Compact {
        source: arguments.source.clone(),
        out: arguments.out.clone(),
        allow_loss: arguments.consent.loss.allowed_in_copy(),
        accept: arguments.consent.accept.clone(),
        dry_run: arguments.target_args.dry_run,
        replaces_partial: arguments.target_args.yes,
    };
    terminal.report(session, || {
        let mut compaction = None;
        let answer = job::run(session, &request).and_then(|compacted| {
            compaction = Some((compacted.job, compacted.old_bytes));
            Some(compacted.converted)
        });
        let text = compaction.map(|(job, old_bytes)| text(&answer, &job, old_bytes, terminal));
        let text = terminal.after_change(text.unwrap_or_default(), &answer);
        Report::new(answer.and_then(|converted| converted.migrated), text)
    })
}

fn text(answer: &Answer<Converted>, job: &Job, old_bytes: u64, terminal: &Terminal) -> String {
    let migrated = answer.result.as_ref().and_then(|converted| converted.migrated.as_ref());
    let Some(Migrated { migration, .. }) = migrated else { return String::new() };
    if job.is_in_place && job.request.dry_run && answer.failure.is_none() {
        return copy::plan_text(
            &migration.plan,
            &answer.findings,
            &terminal.locations,
            terminal.out,
        );
    }
    let mut text = migrate_text::of_answer(answer, job, terminal);
    let Some(copied) = &migration.copied else { return text };
    let is_smaller = copied.bytes < old_bytes;
    let effect = if is_smaller { "" } else { ": no space is saved" };
    text += &format!(
        "size  {} before, {} now{effect}\n",
        words::size(old_bytes),
        words::size(copied.bytes)
    );
    // A script that moves the old file away must find it after every run.
    if job.is_in_place && !is_smaller {
        text += "note: the log was replaced anyway; `raftlog verify` suggests `compact` when it would \
                 free enough space\n";
    }
    text
}
