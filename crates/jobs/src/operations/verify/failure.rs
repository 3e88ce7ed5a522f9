//! Why a path was not checked to its end, in words.

use std::path::Path;

use raftlog_store::Found;

use crate::advice::archives::hints_or_inspect;
use crate::backup::{self, Foreign};
use crate::failure::{Failure, for_scratch, for_verify};
use crate::session::Session;
use crate::verify::{Problem, Report};

/// Takes the problem out of `report`.
pub fn take(session: &Session, path: &Path, report: &mut Report) -> Option<Box<Failure>> {
    let (problem, context) = (report.problem.take()?, session.context(path));
    let foreign = report.archive.as_ref().and_then(|archive| archive.foreign.as_ref());
    let mut failure = match problem {
        Problem::Archive(backup::Error::Io(error)) if error.path == session.scratch_dir() => {
            for_scratch(error.to_string(), &context).cause(error.source)
        }
        problem => for_verify(problem, foreign, &context),
    };
    // The commands in the usual hints do not accept an archive.
    if let Some(foreign) = entered_archive(report) {
        failure.hints = hints_or_inspect(path, foreign, &context.locations);
    }
    Some(failure)
}

/// The archive of a directory, if the store in it was looked at.
pub fn entered_archive(report: &Report) -> Option<&Foreign> {
    let foreign = report.archive.as_ref()?.foreign.as_ref();
    foreign.filter(|_| !matches!(report.found, Some(Found::Archive(_))))
}
