//! Turns the errors of a backup into messages with next steps.

use std::io;
use std::path::Path;
use std::time::Duration;

use raftlog_store::{OpenOptions, StoreError, unused_name};

use crate::advice::{Step, shell};
use crate::backup::{self, Stop};
use crate::failure::{Failure, Kind, for_backup, for_live, for_store, for_target, is_unfinished};
use crate::operations::backup::Resolved;
use crate::session::Session;
use crate::session::destination::archive_for;

pub(super) fn failure_of_stop(
    session: &Session,
    stop: Stop,
    arguments: &Resolved<'_>,
) -> Box<Failure> {
    let context = &session.context(&arguments.path);
    match stop {
        Stop::Source(error) => {
            let mut failure = for_store(error, context);
            if matches!(failure.kind, Kind::NotFound | Kind::Unsupported)
                && let Some(step) = step_to_pack_files(session, arguments)
            {
                failure.hints.insert(0, step);
            }
            failure
        }
        // `--live` is not suggested, because no live copy can be made of files that raftlog does not know.
        Stop::Backup(error)
            if is_source_in_use(&error) && has_only_files(session, &arguments.path) =>
        {
            Failure::new(Kind::Locked, error.to_string())
                .hint(
                    "stop the program that uses this directory, or use --exclude if it does \
                     not need this file",
                )
                .hints([Step::both(
                    "to wait until it has stopped",
                    context.without(&["lock-timeout"]).flag("lock-timeout", "30s"),
                )])
        }
        Stop::Backup(error) => {
            let dest = &arguments.dest;
            let is_taken = matches!(&error, backup::Error::Store(StoreError::Refused { path, .. }) if path == dest);
            let may_mean_directory = is_taken && dest.is_file() && dest.extension().is_none();
            let failure = failure_of(session, error, &arguments.path, dest);
            if may_mean_directory {
                failure.hints([step_to_directory(session, dest)])
            } else {
                failure
            }
        }
        Stop::Live(error) => for_live(error, context),
    }
}

fn is_source_in_use(error: &backup::Error) -> bool {
    matches!(error, backup::Error::Changed { .. } | backup::Error::Store(StoreError::Locked { .. }))
}

/// Whether `--files-only` would pack the directory `path` with no claim about a log.
fn has_only_files(session: &Session, path: &Path) -> bool {
    let options = OpenOptions { lock_timeout: Duration::ZERO, ..session.open_options() };
    backup::has_files(session.fs.as_ref(), path)
        && backup::has_no_readable_log(&session.fs, &session.clock, path, &options).unwrap_or(false)
}

/// The command again with `--files-only`, if that would succeed.
fn step_to_pack_files(session: &Session, arguments: &Resolved<'_>) -> Option<Step> {
    if arguments.flags.files_only || !has_only_files(session, &arguments.path) {
        return None;
    }
    let again = session.context(&arguments.path).without(&["live", "pause"]);
    let say = "to back up the files without checking a log, stop their program and run";
    Some(Step::both(say, again.switch("files-only")))
}

/// The step for a `dest` that an earlier run has written as a file, although the operator may have meant
/// a directory.
fn step_to_directory(session: &Session, dest: &Path) -> Step {
    let dir = unused_name(session.fs.as_ref(), dest, ".d");
    let again = session.context(dest).with_paths(&[&dir]);
    Step {
        command: again.map(|again| shell("mkdir").argument(&dir).and(again)),
        ..Step::say("to write dated archives into a directory, create the directory first")
    }
}

/// Converts an error of `backup` or `restore` to a [`Failure`] with hints for the operator. The
/// hints refer to the source, unless the error concerns the target.
pub(in crate::operations) fn failure_of(
    session: &Session,
    error: backup::Error,
    source: &Path,
    target: &Path,
) -> Box<Failure> {
    let concerns_target = |error: &StoreError| match error {
        StoreError::Refused { path, .. } | StoreError::NotFound { path, .. } => {
            path == target || is_unfinished(error, target)
        }
        _ => false,
    };
    match error {
        backup::Error::Store(error) if concerns_target(&error) => {
            for_target(error, &session.context(target))
        }
        backup::Error::Io(error) if error.source.kind() == io::ErrorKind::BrokenPipe => {
            let message = "the receiving program exited before it had read the whole archive, \
                           so there is no backup";
            let archive = archive_for(session.fs.as_ref(), source);
            Failure::new(Kind::Io, message)
                .cause(&error.source)
                .hint("find out why that program exited, or write a file first:")
                .command(session.context(target).replacing(&[(target, &[&archive])]))
        }
        error => for_backup(error, &session.context(source)),
    }
}
