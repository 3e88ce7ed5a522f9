//! Resolves the arguments of `migrate` into one [`Job`], and rejects those that do not fit together.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use raftlog_jobs::failure::{Failure, Result};
use raftlog_jobs::migrate::LossName;
use raftlog_jobs::operations::migrate::{
    GroupedStores, Job, JobSource, check, default_format, wrong_groups,
};
use raftlog_jobs::session::Session;
use raftlog_model::GroupId;
use raftlog_store::open::recognise;
use raftlog_store::{Format, Found, OpenOptions};

use crate::commands::migrate::Migrate;
use crate::line::guess;

pub(super) fn job_of(session: &Session, arguments: &Migrate) -> Result<Job> {
    let format = arguments.to.unwrap_or(Format::FastLog);
    let mut open_options = arguments.reading.options(session);
    if arguments.group_of.is_empty() {
        open_options =
            Job::options_to_copy(OpenOptions { format: arguments.from, ..open_options }, format);
    }
    if arguments.to.is_none() {
        check_default_format(session, arguments, format, &open_options)?;
    }

    let loss = &arguments.consent.loss;
    let mut job = Job {
        open_options,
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
        unstored_durability: arguments.durability.filter(|_| format == Format::RaftFastlog),
        ..Job::new(session, source(arguments)?, format)
    };
    let request = &mut job.request;
    request.allow_loss = loss.allowed_in_copy();
    request.accept.clone_from(&arguments.consent.accept);
    request.dry_run = arguments.target_args.dry_run;
    request.group = arguments.group.chosen();
    // For raft-fastlog, the report says where the level belongs.
    request.durability = arguments.durability.filter(|_| format != Format::RaftFastlog);
    request.own_records = arguments.own_records;
    request.time_form = arguments.time_form;
    request.to_redb_schema.clone_from(&arguments.rollback.to_redb_schema);
    request.redb_format = arguments.rollback.redb_format;
    request.redb_keys.clone_from(&arguments.rollback.redb_key);
    request.rolls_back_by_export = arguments.rollback_by_export;
    // A usage error is never JSON, so it must come before the report.
    check(session, &job)?;
    Ok(job)
}

fn with_hints(mut failure: Box<Failure>, session: &Session) -> Box<Failure> {
    failure.hints = guess::hints_for_missing_format(&session.asked);
    failure
}

/// `--group-of` consumes all `words` that follow it. The last of them is the target, unless the
/// target is among the `paths` elsewhere on the command line.
fn grouped_stores(words: &[OsString], paths: &[PathBuf]) -> Result<GroupedStores> {
    let mut words: Vec<&OsString> = words.iter().collect();
    let target = match paths {
        [] => words.pop().map(PathBuf::from).unwrap_or_default(),
        [target] => target.clone(),
        _ => return Err(wrong_groups("with --group-of, give only DST")),
    };
    if words.is_empty() {
        return Err(wrong_groups("--group-of needs at least one NAME=PATH, and DST"));
    }
    let input = |word: &&OsString| {
        input(word).ok_or_else(|| wrong_groups(format!("{} is not NAME=PATH", word.display())))
    };
    let inputs = words.iter().map(input).collect::<Result<Vec<_>, _>>()?;

    Ok(GroupedStores { inputs, target })
}

fn source(arguments: &Migrate) -> Result<JobSource> {
    if let Some(source) = &arguments.source
        && arguments.group_of.is_empty()
    {
        return Ok(JobSource::One(source.clone()));
    }
    let paths = Vec::from_iter(arguments.source.iter().chain(&arguments.target).cloned());
    Ok(JobSource::Grouped(grouped_stores(&arguments.group_of, &paths)?))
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
        return Err(with_hints(default_format::required(" with --group-of"), session));
    }
    let Some(source) = &arguments.source else { return Ok(()) };
    if let Ok(Found::Store(found)) = recognise(&session.fs, source, open_options) {
        let is_about_node = arguments.in_place || arguments.target.is_none();
        let may_be_repeated = is_about_node && found.format == format;
        if !may_be_repeated {
            default_format::check_source(format, &found)
                .map_err(|failure| with_hints(failure, session))?;
        }
    }
    // `migrate raft.redb boltdb` and `migrate raft.redb new.redb` do not ask for a FastLog.
    if let Some(named) = arguments.target.as_deref().and_then(guess::format_in_name)
        && named != format
    {
        let reason = format!(", because the name of DST suggests {named}");
        return Err(with_hints(default_format::required(&reason), session));
    }
    Ok(())
}

fn input(word: &OsStr) -> Option<(GroupId, PathBuf)> {
    let mut parts = word.as_bytes().splitn(2, |byte| *byte == b'=');
    let name = std::str::from_utf8(parts.next()?).ok()?;
    let path = parts.next()?;
    if name.is_empty() || path.is_empty() {
        return None;
    }
    Some((GroupId::named(name), PathBuf::from(OsStr::from_bytes(path))))
}
