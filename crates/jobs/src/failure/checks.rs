//! The failures of the jobs that read or repair a log.

use std::path::Path;

use raftlog_model::{GroupId, Verb};
use raftlog_store::{StoreError, quoted_path};

use crate::advice::archives::{exclude_flag, hints_or_inspect, restore_command};
use crate::advice::remedy::NO_LOG_LEFT;
use crate::advice::{Context, Invocation, Step, Value, shell};
use crate::backup::{self, Foreign};
use crate::failure::{Failure, Kind, at_most_twenty, for_backup, for_scratch, for_store};
use crate::verify::Problem;
use crate::{compare, inspect, live, repair, words};

/// Why the files of a running server could not be read.
pub fn for_live(error: live::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        live::Error::Store(error) => for_store(error, context),
        live::Error::Scratch(error) => for_scratch(message, context).cause(error.source),
        live::Error::Busy { path, is_known, is_server_seen } => {
            let below = path
                .strip_prefix(&context.path)
                .ok()
                .filter(|_| !is_known && context.is_command(Verb::Backup));
            let exclude = below.map(|below| {
                let command = context.again().flags([exclude_flag(below)]);
                Step::both("if the server does not need this file", command)
            });
            let pause = context.without(&["pause"]).flag("pause", "500ms");
            let has_pause = context.has("pause");
            let pause = match (is_server_seen, has_pause) {
                (false, _) => {
                    Step::say("to use --pause, run raftlog where it can see the server's process")
                }
                (_, false) => Step::both("to pause the server briefly", pause),
                (_, true) => Step::say("allow a longer --pause"),
            };
            let failure = Failure::new(Kind::Locked, message).hints(exclude).hints([pause]);
            failure.hints([Step::both(
                "to keep retrying for longer",
                context.without(&["lock-timeout"]).flag("lock-timeout", "2m"),
            )])
        }
        live::Error::Pause { source, .. } => Failure::new(Kind::Io, message)
            .cause(source)
            .hint("raftlog pauses a process the way a debugger does, which may require root:")
            .command(shell("sudo").running(context.again())),
    }
}

pub(super) fn list_groups(groups: impl Iterator<Item = GroupId>) -> Vec<String> {
    at_most_twenty(
        groups.map(|group| format!("available group: {}", words::group(&group))).collect(),
    )
}

/// The failure for a group that the store does not have.
pub fn for_missing_group(
    message: String,
    present: Vec<GroupId>,
    context: &Context,
) -> Box<Failure> {
    let mut failure = Failure::new(Kind::NoSuchGroup, message);
    failure.seen = list_groups(present.into_iter());
    failure.command(context.on_path(Verb::Inspect))
}

/// Why a log could not be shown.
pub fn for_inspect(error: inspect::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        inspect::Error::Store(error) => for_store(error, context),
        inspect::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        inspect::Error::NoTimes { .. } => Failure::new(Kind::Unsupported, message).hint(
            "choose entries by index instead of --since and --until: --last 100 for the last 100",
        ),
        inspect::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Why logs could not be compared.
pub fn for_compare(error: compare::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        compare::Error::Store(error) => for_store(error, context),
        compare::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        compare::Error::NoSuchField { .. } => Failure::new(Kind::Usage, message).hint(
            "fields are term, kind, payload, extensions, appended-at, snapshot, state, state:KEY",
        ),
        compare::Error::Members(_) => {
            Failure::new(Kind::Refused, words::escaped_except_backslashes(&message))
                .hint("correct the file, and run this command again")
        }
        compare::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Why a repair could not be made.
pub fn for_repair(error: repair::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        repair::Error::Store(error) => for_store(error, context),
        repair::Error::Nothing { faults, .. } => {
            let mut failure = Failure::new(Kind::Damaged, message);
            failure.findings.extend(faults);
            failure.hint(NO_LOG_LEFT)
        }
        repair::Error::Mismatch { set_aside, .. } => Failure::new(Kind::Mismatch, message)
            .hint(format!("the output is kept in {}", quoted_path(&set_aside))),
        repair::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// `foreign` is the archive of another program that was being read, if there is one.
pub fn for_verify(problem: Problem, foreign: Option<&Foreign>, context: &Context) -> Box<Failure> {
    let (message, path) = (problem.to_string(), context.path.as_path());
    match problem {
        Problem::Store(error) => for_store(error, context),
        Problem::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        Problem::Live(error) => for_live(error, context),
        Problem::Archive(error) => for_backup(error, context),
        Problem::Unpacking(error) => unpacking_failure(error, foreign, context),
        Problem::GroupOfArchive => {
            let message = format!(
                "{}: {message}; --group and --unnamed apply only to stores",
                path.display()
            );
            Failure::new(Kind::Usage, message)
                .command(context.on_path(Verb::Verify))
                .command(restore_command(path, Path::new("NEW")))
                .command(Invocation::new(Verb::Verify).argument(Value::Blank("NEW")))
        }
        Problem::DirectoryInStream => {
            let message = format!(
                "the pipe contains {}; raftlog can check the log inside only if you save the \
                 archive as a file first",
                foreign.map(Foreign::words).unwrap_or_default()
            );
            Failure::new(Kind::Unsupported, message)
                .hints([Step::both(
                    "send the archive to this command instead",
                    shell("cat").into_file(Value::Blank("NEW.tar.gz")),
                )])
                .command(Invocation::new(Verb::Verify).argument(Value::Blank("NEW.tar.gz")))
        }
        Problem::UnfinishedRestore(left) => {
            let message = format!(
                "a restore into {} is unfinished: found {}",
                path.display(),
                left.display()
            );
            Failure::new(Kind::Refused, message).hint("empty the directory, and restore again")
        }
    }
}

fn unpacking_failure(
    error: backup::Error,
    foreign: Option<&Foreign>,
    context: &Context,
) -> Box<Failure> {
    let has_too_many_names = matches!(error, backup::Error::Store(StoreError::Unsupported { .. }));
    let is_too_large = matches!(error, backup::Error::Foreign { .. });
    let mut failure = for_backup(error, context);
    if let Some(foreign) = foreign.filter(|_| has_too_many_names) {
        failure.hints.extend(hints_or_inspect(&context.path, foreign, &context.locations));
    }
    if is_too_large {
        failure.message = format!(
            "{}: the packed files exceed {}, so unpack them before you verify them",
            context.path.display(),
            words::size(backup::UNPACKED_BYTES_MAX)
        );
    }
    failure
}
