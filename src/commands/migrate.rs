//! `migrate`: copies a log into another format, and suggests what to do with the copy.
//!
//! `job.rs` resolves the arguments into a [`Job`], and the other files use only that. [`run`] then
//! chooses one of three paths: a copy to a new path (`copying.rs`), the same copy installed in its node
//! (`installing.rs`), or one target for many stores (`grouped.rs`). A node that already has its FastLog
//! needs no copy (`retiring.rs`), but may get answers for its rollback (`answering.rs`).

mod answering;
pub(super) mod copying;
mod default_format;
mod grouped;
pub(super) mod installing;
pub(super) mod job;
pub(super) mod original;
mod other_tables;
mod questions;
mod reading_command;
mod report;
mod retiring;
mod table_names;
mod unfit;
mod unread;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::commands::migrate::copying::{Destination, copy};
use crate::commands::migrate::job::{Job, JobSource};
use crate::commands::migrate::original::Original;
use crate::in_place::Conversion;
use crate::migrate::Destined;
use crate::model::{Durability, TimeForm};
use crate::store::embedded::NamedKey;
use crate::store::journal::resolved;
use crate::store::redb::schemas;
use crate::store::{Format, RedbFormat, unused_name};
use crate::ui::failure::{Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::source_at;
use crate::ui::report::migration::Migrated;
use crate::ui::report::{Exit, Sources};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};

#[derive(Debug, Default, Args)]
#[command(mut_arg("other_tables_from", |flag| flag.conflicts_with_all(["group_of", "group", "unnamed"])))]
#[command(mut_arg("redb_key", |flag| flag.conflicts_with("group_of")))]
#[command(mut_arg("live", only_in_dry_run))]
#[command(mut_arg("allow_loss", |flag| flag.hide_short_help(true)))]
pub struct Migrate {
    /// Store, data directory or backup; omit it if you use --group-of
    #[arg(value_name = "SRC", required_unless_present = "group_of")]
    pub source: Option<PathBuf>,
    /// Store to write; it must not exist yet, and is optional with --in-place or --dry-run
    #[arg(value_name = "DST", required_unless_present_any = ["group_of", "in_place", "dry_run"])]
    pub target: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE, conflicts_with_all = ["group_of", "group", "unnamed"])]
    pub in_place: bool,
    /// With --in-place, change nothing and exit with 1 if the log has a warning
    ///
    /// It also exits with 12 while a question about the rollback of a FastLog is open, and for a redb file
    /// whose only log is in a table such as log_3, until a flag or a layout says whether that number is
    /// the name of a group.
    #[arg(long, requires = "in_place", hide_short_help = true)]
    pub strict: bool,
    /// Copy each store PATH into DST as the group NAME
    #[arg(long, value_name = "NAME=PATH", num_args = 1.., hide_short_help = true)]
    #[arg(conflicts_with_all = ["from", "group", "unnamed"])]
    pub group_of: Vec<OsString>,
    #[arg(long, shared = shared_flags::FROM, hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    /// Format of DST [default for an application's redb log: fastlog]
    ///
    /// It is required for any other source, and with --group-of.
    #[arg(long, alias = "to-format", value_name = "FORMAT", value_parser = target_format())]
    #[arg(required_unless_present = "source")]
    pub to: Option<Format>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub consent: ConsentArgs,
    /// Copy every row of a redb log, for an application that opens it with RecordStore
    ///
    /// The application keeps writing its own records, so the rollback only copies them, and asks no
    /// question. Only RecordStore opens the result. Requires --to fastlog.
    #[arg(long, help_heading = REDB)]
    #[arg(conflicts_with_all = ["group_of", "group", "redb_key", "other_tables_from"])]
    pub own_records: bool,
    /// Write all data of a redb source except the log into the new redb file FILE
    ///
    /// FILE receives the other tables, and keys such as last_applied. From then on, it is the store
    /// of the state machine. Requires --to fastlog.
    #[arg(long, value_name = "FILE", help_heading = REDB)]
    #[arg(conflicts_with_all = ["group_of", "group", "unnamed", "other_tables_from"])]
    pub other_tables_to: Option<PathBuf>,
    #[command(flatten)]
    pub rollback: RollbackArgs,
    /// Declare that the application rolls back with `export_to`, which settles the questions about
    /// `raftlog rollback`
    ///
    /// The FastLog records this. With --in-place, it also applies to a node that is already converted.
    #[arg(long, help_heading = REDB, conflicts_with = "group_of", hide_short_help = true)]
    pub rollback_by_export: bool,
    /// Default durability of a fastlog target: -1 (low), 0 (mid), 1 (high)
    #[arg(long, value_name = "LEVEL", allow_negative_numbers = true)]
    #[arg(value_parser = durability(), alias = "raft-duration")]
    pub durability: Option<Durability>,
    /// Encoding of append times in a boltdb target: old for Dkron and Consul, new for Vault and
    /// OpenBao [default: as in the source]
    #[arg(long, value_name = "FORM", hide_short_help = true)]
    #[arg(value_parser = one_of(&[TimeForm::Old, TimeForm::New], time_form_word))]
    pub time_form: Option<TimeForm>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
    /// Where a runbook will install the new files.
    #[arg(skip)]
    pub destined: Option<Destined>,
    /// Whether the command is `rollback`, which converts only a FastLog.
    #[arg(skip)]
    pub is_rollback_command: bool,
}

/// The flags that describe a redb target.
#[derive(Clone, Debug, Default, Args)]
pub struct RollbackArgs {
    /// The redb file of the state machine, whose data is also written into the target [default: the
    /// file that the FastLog records]
    ///
    /// FILE is not modified, but a change in place moves it to the old files if it is the node's. If
    /// it still contains a log, that log is left out. The target gets the redb file format of FILE.
    #[arg(long, value_name = "FILE", help_heading = REDB, conflicts_with = "redb_format")]
    pub other_tables_from: Option<PathBuf>,
    /// Schema of a redb target [default: the schema of the source, else raft-boltdb]
    ///
    /// `raftlog formats` lists the schemas.
    #[arg(long, value_name = "NAME", help_heading = REDB, hide_possible_values = true)]
    #[arg(value_parser = PossibleValuesParser::new(schemas::all().map(schemas::Schema::name)))]
    pub to_redb_schema: Option<String>,
    /// File format of a redb target: 2 for applications that use redb 2, 3 for newer versions
    /// [default: the format of the source, else 3]
    #[arg(long, value_name = "VERSION", help_heading = REDB)]
    #[arg(value_parser = one_of(&[RedbFormat::V2, RedbFormat::V3], redb_format_word))]
    pub redb_format: Option<RedbFormat>,
    /// The role of an application's key, for a rollback; may be repeated
    ///
    /// ROLE is vote, committed, purged, conf-state or snapshot for a record that the application
    /// names or encodes in its own way, or has not stored in redb yet. Put optional- before that
    /// role if the application stores an Option. NAME is a key, or TABLE/KEY; purged=none and
    /// committed=none say that the application stores no such record. ROLE is first-index or
    /// last-index for a key that must be updated to match the log, and other for a key or a table
    /// that is unrelated to the log. no-vote=VALUE says what the application stores in a term in which
    /// it has not voted: absent (no row), null, empty or a number. `migrate` records these answers in a
    /// FastLog.
    #[arg(long, value_name = "ROLE=NAME", help_heading = REDB)]
    pub redb_key: Vec<NamedKey>,
}

pub fn run(session: &Session, arguments: &Migrate) -> Result<Exit> {
    let mut session = session.with_fs(crate::store::with_strict_reads(&session.fs));
    session.is_rehearsal = arguments.target_args.dry_run;
    session.named_state.clone_from(&arguments.rollback.other_tables_from);
    let session = &session;
    let command = if arguments.is_rollback_command { "rollback" } else { "migrate" };
    session.run(command, |answer| {
        let job = Job::resolve(session, arguments)?;
        match &job.source {
            JobSource::Grouped(stores) => grouped::migrate(session, &job, stores, answer),
            JobSource::One(node) if job.is_in_place => {
                answer.sources = Sources::One(source_at(node));
                let session = session.reach_own_files(node, &job.open_options, Kind::Refused)?;
                installing::in_place(&session, &job, node, answer)
            }
            JobSource::One(source) => copy_to_new_path(session, &job, source, answer),
        }
    })
}

/// Copies the log, and suggests the steps that put the copy to use.
fn copy_to_new_path(
    session: &Session,
    job: &Job,
    source: &Path,
    answer: &mut Answer<Migrated>,
) -> Result<()> {
    let original = Original::open_for(session, job, source, answer)?;
    let mut conversion = Conversion::to(job.request.to);
    conversion.request = job.request.clone();
    let is_repeated_plan = job.has_default_format && job.has_assumed_target();
    if is_repeated_plan && conversion.is_done(original.session.fs.as_ref(), &original.opened) {
        answer.text = installing::already_converted_text(&original);
        return Ok(());
    }
    let target = &job.target.clone().unwrap_or_else(|| assumed_target(job, &original));
    let other_tables = job.other_tables_to.as_deref();
    copy(job, &original, Destination { other_tables, ..Destination::of(target) }, answer)?;
    if job.request.dry_run || original.is_backup {
        return Ok(());
    }
    answer.next.steps(installing::step_after_rollback(session, &original.opened, target));
    let description = &original.opened.description;
    answer.next.steps(retiring::step_after_copy(session, job, description, target));
    let steps = if job.request.is_replacement(description, &answer.findings) {
        installing::steps_to_replace(session, &original.opened, target)?
    } else {
        installing::steps_to_switch(session, description, target, job.request.to)?
    };
    answer.next.steps(steps);
    Ok(())
}

/// For a plan without a target: a free name beside the log, so that the space on its disk is checked.
fn assumed_target(job: &Job, original: &Original<'_>) -> PathBuf {
    let fs = original.session.fs.as_ref();
    let mut log = original.opened.description.store.clone();
    if original.is_backup {
        log = PathBuf::from("log");
    } else if log.file_name().is_none() {
        log = resolved(fs, &log);
    }
    unused_name(fs, &log, &format!(".{}", job.request.to))
}
