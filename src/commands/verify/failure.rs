//! Why a path was not checked to its end, in words.

use std::path::Path;

use crate::backup::{self, Foreign};
use crate::store::{Found, StoreError};
use crate::ui::errors;
use crate::ui::failure::{Context, Failure, Kind};
use crate::ui::quote::quoted_path;
use crate::ui::report::words;
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::verify::{Problem, Report};

/// Takes the problem out of `report`.
pub fn take(session: &Session, path: &Path, report: &mut Report) -> Option<Box<Failure>> {
    let (problem, context) = (report.problem.take()?, session.context(path));
    let foreign = report.archive.as_ref().and_then(|archive| archive.foreign.as_ref());
    let mut failure = match problem {
        Problem::Archive(backup::Error::Io(error)) if error.path == session.scratch_dir() => {
            errors::for_scratch(error.to_string(), &context).cause(error.source)
        }
        problem => failure_of(problem, foreign, &context),
    };
    // The commands in the usual hints do not accept an archive.
    if let Some(foreign) = entered_archive(report) {
        failure.hints = errors::hints_or_inspect(path, foreign);
    }
    Some(failure)
}

/// The archive of a directory, if the store in it was looked at.
pub fn entered_archive(report: &Report) -> Option<&Foreign> {
    let foreign = report.archive.as_ref()?.foreign.as_ref();
    foreign.filter(|_| !matches!(report.found, Some(Found::Archive(_))))
}

/// `foreign` is the archive of another program that was being read, if there is one.
pub fn failure_of(problem: Problem, foreign: Option<&Foreign>, context: &Context) -> Box<Failure> {
    let (message, path) = (problem.to_string(), context.path.as_path());
    match problem {
        Problem::Store(error) => errors::for_store(error, context),
        Problem::NoSuchGroup { present, .. } => {
            errors::for_missing_group(message, present, context)
        }
        Problem::Live(error) => errors::for_live(error, context),
        Problem::Archive(error) => errors::for_backup(error, context),
        Problem::Unpacking(error) => unpacking_failure(error, foreign, context),
        Problem::GroupOfArchive => {
            let message = format!(
                "{}: {message}; --group and --unnamed apply only to stores",
                path.display()
            );
            Failure::new(Kind::Usage, message)
                .command(context.on_path("verify"))
                .command(format!("raftlog restore {} NEW", quoted_path(path)))
                .command("raftlog verify NEW")
        }
        Problem::DirectoryInStream => {
            let message = format!(
                "the pipe contains {}; raftlog can check the log inside only if you save the \
                 archive as a file first",
                foreign.map(Foreign::words).unwrap_or_default()
            );
            Failure::new(Kind::Unsupported, message)
                .hints([Step::both("send the archive to this command instead", "cat > NEW.tar.gz")])
                .command("raftlog verify NEW.tar.gz")
        }
        Problem::UnfinishedRestore(left) => {
            let message = format!(
                "a restore into {} is unfinished: found {}",
                path.display(),
                left.display()
            );
            Failure::new(Kind::Refused, message).hint("empty the directory, and restore again")
        }
        _ => Failure::new(Kind::Internal, message),
    }
}

fn unpacking_failure(
    error: backup::Error,
    foreign: Option<&Foreign>,
    context: &Context,
) -> Box<Failure> {
    let has_too_many_names = matches!(error, backup::Error::Store(StoreError::Unsupported { .. }));
    let is_too_large = matches!(error, backup::Error::Foreign { .. });
    let mut failure = errors::for_backup(error, context);
    if let Some(foreign) = foreign.filter(|_| has_too_many_names) {
        failure.hints.extend(errors::hints_or_inspect(&context.path, foreign));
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
