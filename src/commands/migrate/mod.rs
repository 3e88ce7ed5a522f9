//! `migrate`: copies a log into another format.

mod resolving;
pub mod rollback_text;
pub mod text;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use clap::builder::PossibleValuesParser;
use raftlog_jobs::advice::remedy::{redb_format_word, time_form_word};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Kind, Result};
use raftlog_jobs::operations::migrate as job;
use raftlog_jobs::operations::migrate::{Converted, Course, Job, Migrated};
use raftlog_jobs::session::{Answer, Session};
use raftlog_model::{Durability, TimeForm};
use raftlog_store::embedded::NamedKey;
use raftlog_store::redb::schemas;
use raftlog_store::{Format, RedbFormat};

use crate::line::flags::{
    ConsentArgs, GroupArgs, LiveArgs, REDB, ReadingArgs, StoreArgs, TargetArgs, durability, one_of,
    only_in_dry_run, target_format,
};
use crate::line::guess;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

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

pub fn run(session: &Session, terminal: &Terminal, arguments: &Migrate) -> Result<Exit> {
    terminal.report(session, || match resolving::job_of(session, arguments) {
        Ok(job) => report(job::run(session, &job), &job, session, terminal),
        Err(failure) => Report::new(Answer::of(|_| Err(failure)), String::new()),
    })
}

pub fn report(
    mut answer: Answer<Converted>,
    job: &Job,
    session: &Session,
    terminal: &Terminal,
) -> Report<Migrated> {
    // Only the opened source can show that it has no default format.
    if let Some(failure) = &mut answer.failure
        && failure.kind == Kind::Usage
        && job.has_default_format
    {
        failure.hints = guess::hints_for_missing_format(&session.asked);
    }
    let mut text = text::of_answer(&answer, job, terminal);
    let course = answer.result.as_ref().map(|converted| &converted.course);
    // These say themselves that nothing was changed.
    if !matches!(course, Some(Course::AlreadyFastLog { .. } | Course::AlreadyRedb { .. })) {
        text = terminal.after_change(text, &answer);
    }
    Report::new(answer.and_then(|converted| converted.migrated), text)
}
