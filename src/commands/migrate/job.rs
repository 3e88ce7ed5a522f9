//! Resolves the arguments of `migrate` into one [`Job`], and rejects those that do not fit together.

use std::path::{Path, PathBuf};

use crate::commands::arguments::guess;
use crate::commands::migrate::grouped::GroupedStores;
use crate::commands::migrate::{Migrate, default_format};
use crate::migrate::{LossName, Request};
use crate::model::Durability;
use crate::model::change::Losses;
use crate::store::open::recognise;
use crate::store::{Format, Found, OpenOptions};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{ConsentArgs, TargetArgs};
use crate::ui::session::Session;
use crate::ui::{layout_file, remedy};

/// What the operator has asked `migrate` or `compact` to do.
pub struct Job {
    pub source: JobSource,
    /// How the source is opened.
    pub open_options: OpenOptions,
    /// What the library is asked to do.
    pub request: Request,
    /// The path of the new log, if the operator has named one for a single source.
    pub target: Option<PathBuf>,
    pub other_tables_to: Option<PathBuf>,
    pub other_tables_from: Option<PathBuf>,
    /// Whether the copy is installed in the node of the source.
    pub is_in_place: bool,
    /// Whether only a FastLog is converted, so that a repeated run changes nothing.
    pub is_rollback: bool,
    /// Whether a warning prevents that installation.
    pub is_strict: bool,
    /// What the installation may lose, apart from what the copy loses.
    pub allowed_beside_copy: Losses,
    /// Whether the partial target of an interrupted run may be replaced.
    pub replaces_partial: bool,
    /// Whether `--to` is absent, so that the default format has to suit the source.
    pub has_default_format: bool,
    /// Whether the operator has accepted the loss of other tables by its name, and not through `all`.
    pub names_loss_of_other_tables: bool,
    /// A durability level that the target's format cannot store. The report says where it belongs.
    pub unstored_durability: Option<Durability>,
}

/// What a job reads.
pub enum JobSource {
    /// A store, a data directory or a backup.
    One(PathBuf),
    /// The stores of `--group-of`.
    Grouped(GroupedStores),
}

impl Job {
    pub(super) fn resolve(session: &Session, arguments: &Migrate) -> Result<Job> {
        let format = arguments.to.unwrap_or(Format::FastLog);
        let open_options = open_options(session, arguments, format);
        if arguments.to.is_none() {
            check_default_format(session, arguments, format, &open_options)?;
        }
        check_flags(session, arguments, format)?;
        let loss = &arguments.consent.loss;
        Ok(Job {
            source: source(arguments)?,
            open_options,
            request: request(session, arguments, format),
            target: arguments.target.clone(),
            other_tables_to: arguments.other_tables_to.clone(),
            other_tables_from: arguments.rollback.other_tables_from.clone(),
            is_in_place: arguments.in_place,
            is_rollback: arguments.is_rollback_command,
            is_strict: arguments.strict,
            allowed_beside_copy: loss.allowed(),
            replaces_partial: arguments.target_args.yes,
            has_default_format: arguments.to.is_none(),
            names_loss_of_other_tables: loss.names(LossName::OtherTables),
            unstored_durability: if format == Format::RaftFastlog {
                arguments.durability
            } else {
                None
            },
        })
    }

    /// The job of `compact`: a copy in the source's own `format`. Without `out`, it replaces the source.
    pub fn compaction(
        session: &Session,
        source: &Path,
        out: Option<&Path>,
        format: Format,
        consent: &ConsentArgs,
        target_args: TargetArgs,
    ) -> Job {
        let mut request = common_request(session, format, consent, target_args);
        // With this consent, the compacted file would lack the whole state machine.
        request.allow_loss.retain(|name| *name != LossName::OtherTables);
        Job {
            source: JobSource::One(source.to_owned()),
            open_options: session.open_options(),
            request,
            target: out.map(Path::to_owned),
            other_tables_to: None,
            other_tables_from: None,
            is_in_place: out.is_none(),
            is_rollback: false,
            is_strict: false,
            allowed_beside_copy: Losses::NONE,
            replaces_partial: target_args.yes,
            has_default_format: false,
            names_loss_of_other_tables: false,
            unstored_durability: None,
        }
    }

    /// Whether this is a dry run without a target, which plans for a name that no command writes.
    pub(super) fn has_assumed_target(&self) -> bool {
        matches!(self.source, JobSource::One(_)) && self.target.is_none() && !self.is_in_place
    }
}

fn source(arguments: &Migrate) -> Result<JobSource> {
    if let Some(source) = &arguments.source
        && arguments.group_of.is_empty()
    {
        return Ok(JobSource::One(source.clone()));
    }
    let paths = Vec::from_iter(arguments.source.iter().chain(&arguments.target).cloned());
    Ok(JobSource::Grouped(GroupedStores::parse(&arguments.group_of, &paths)?))
}

fn open_options(session: &Session, arguments: &Migrate, format: Format) -> OpenOptions {
    let options = session.reading_options(arguments.reading);
    if !arguments.group_of.is_empty() {
        return options;
    }
    let options =
        OpenOptions { format: arguments.from, whole_rows: format == Format::FastLog, ..options };
    // Only these formats can store the rows of a redb table without decoding them.
    let keeps_rows = matches!(format, Format::Redb | Format::FastLog);
    if keeps_rows { options } else { layout_file::decoding(options) }
}

/// The part of a request that `migrate` and `compact` share.
fn common_request(
    session: &Session,
    format: Format,
    consent: &ConsentArgs,
    target_args: TargetArgs,
) -> Request {
    let mut request = Request::to(format);
    request.allow_loss = consent.loss.allowed_in_copy();
    request.accept.clone_from(&consent.accept);
    request.dry_run = target_args.dry_run;
    request.redb = session.flags.redb.schema();
    request.wording = remedy::wording;
    request
}

fn request(session: &Session, arguments: &Migrate, format: Format) -> Request {
    let mut request = common_request(session, format, &arguments.consent, arguments.target_args);
    request.group = arguments.group.chosen();
    if format == Format::FastLog {
        request.durability = arguments.durability;
    }
    request.own_records = arguments.own_records;
    request.time_form = arguments.time_form;
    request.to_redb_schema.clone_from(&arguments.rollback.to_redb_schema);
    request.redb_format = arguments.rollback.redb_format;
    request.redb_keys.clone_from(&arguments.rollback.redb_key);
    request.rolls_back_by_export = arguments.rollback_by_export;
    request.destined.clone_from(&arguments.destined);
    request
}

/// Checks that the default `format` applies, as far as that is known before the source is opened. A
/// missing `--to` is thus reported even if the server holds a lock on its log.
fn check_default_format(
    session: &Session,
    arguments: &Migrate,
    format: Format,
    open_options: &OpenOptions,
) -> Result<()> {
    if !arguments.group_of.is_empty() {
        return Err(default_format::required(session, " with --group-of"));
    }
    let Some(source) = &arguments.source else { return Ok(()) };
    if let Ok(Found::Store(found)) = recognise(&session.fs, source, open_options) {
        let is_about_node = arguments.in_place || arguments.target.is_none();
        let may_be_repeated = is_about_node && found.format == format;
        if !may_be_repeated {
            default_format::check_source(session, format, &found)?;
        }
    }
    // `migrate raft.redb boltdb` and `migrate raft.redb new.redb` do not ask for a FastLog.
    if let Some(named) = arguments.target.as_deref().and_then(guess::format_in_name)
        && named != format
    {
        let reason = format!(", because the name of DST suggests {named}");
        return Err(default_format::required(session, &reason));
    }
    Ok(())
}

/// Rejects flags that do not apply to the target format.
fn check_flags(session: &Session, arguments: &Migrate, to: Format) -> Result<()> {
    let context = session.context(Path::new(""));
    let level_flag = if context.line.has_spelling("--raft-duration") {
        "--raft-duration"
    } else {
        "--durability"
    };
    // For raft-fastlog, the report says where the level belongs.
    let has_level = arguments.durability.is_some() && to != Format::RaftFastlog;
    // A conversion to FastLog records the keys for its rollback.
    let has_keys = !arguments.rollback.redb_key.is_empty() && to != Format::FastLog;
    let flags = [
        (level_flag, has_level, Format::FastLog),
        ("--own-records", arguments.own_records, Format::FastLog),
        ("--other-tables-to", arguments.other_tables_to.is_some(), Format::FastLog),
        ("--rollback-by-export", arguments.rollback_by_export, Format::FastLog),
        ("--other-tables-from", arguments.rollback.other_tables_from.is_some(), Format::Redb),
        ("--redb-format", arguments.rollback.redb_format.is_some(), Format::Redb),
        ("--redb-key", has_keys, Format::Redb),
        ("--to-redb-schema", arguments.rollback.to_redb_schema.is_some(), Format::Redb),
        ("--time-form", arguments.time_form.is_some(), Format::BoltDb),
    ];
    let wrong = flags.into_iter().find(|(_, is_given, format)| *is_given && to != *format);
    let Some((flag, _, format)) = wrong else { return Ok(()) };
    let message = format!("{flag} is only for targets of format {format}");
    let hint = format!("leave it out, or use --to {format}");
    let name = if flag == level_flag { "durability" } else { flag.trim_start_matches('-') };
    let again = context.without(&[name]).command_line();
    Err(Failure::new(Kind::Usage, message).hint(hint).command(again))
}
