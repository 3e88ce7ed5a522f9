//! Refuses a result on which the server cannot start. The operator cannot override these refusals.
//!
//! Where raftlog does not know how the server reacts to an error, it assumes that the server will not
//! start. A result that prevents the start still passes in four cases:
//!
//! 1. It is a backup whose errors may come only from how raftlog interprets it (`is_as_backed_up`).
//! 2. The goal is `Any`.
//! 3. The goal is `NoNewError`, the node cannot start now either, and the result has no new kind of
//!    error. `adds_no_error` has the details.
//! 4. The goal is `Starts`, the result has no error, and the node already has the same obstacle.

use std::path::Path;

use raftlog_model::change::Action;
use raftlog_model::event::Observer;
use raftlog_model::{Code, Finding, Remedy, Severity};
use raftlog_store::{Format, Owner, StoreError};
use raftlog_vfs::{FileKind, Fs};

use super::{Error, Gate};
use crate::change::{Change, Goal, Node};
use crate::verify::{self, Answer, Report};

/// This check needs no new files, so a dry run gives the same answer.
///
/// # Errors
/// `Unreadable` if `server` cannot read a log in `format`.
pub(crate) fn refuse_format(server: Option<Owner>, format: Format) -> Result<(), Error> {
    match server {
        Some(server) if server.reads(format) == Some(false) => {
            Err(Error::Unreadable { server, format })
        }
        _ => Ok(()),
    }
}

/// Applies [`refuse_format`] to the new log of `change`, if the server must start on that log.
pub(super) fn refuse_new_format(server: Option<Owner>, change: &Change) -> Result<(), Error> {
    match &change.new_log {
        Some(log) if change.goal == Goal::Starts => refuse_format(server, log.format),
        _ => Ok(()),
    }
}

/// Whether `change` restores a backup, and the `report` on it has errors that all depend on how raftlog
/// interprets an application's rows. The application has run on the files of its backup, however
/// raftlog reads them.
pub(super) fn is_as_backed_up(change: &Change, report: &Report) -> bool {
    change.is_backup()
        && report.problem.is_none()
        && report
            .node
            .as_ref()
            .is_some_and(|node| node.has_only_interpreted(report.findings.iter()))
}

impl Gate<'_> {
    /// Verifies the node at `path`, or only its `log` if the directory does not show which log counts.
    pub(super) fn verify(
        &self,
        path: &Path,
        log: Option<&Path>,
        observer: &mut dyn Observer,
    ) -> Result<Report, StoreError> {
        let request =
            verify::Request { open: self.open.clone(), is_preview: true, ..Default::default() };
        let report = request.run(self.fs, self.clock, path, observer);
        if report.is_stopped() {
            return Err(StoreError::Stopped);
        }
        match log {
            Some(log) if report.is_unchecked() && report.start.is_none() && log != path => {
                self.verify(log, None, observer)
            }
            _ => Ok(report),
        }
    }

    /// For a dry run without a preview. A conversion keeps every error that is not about the format, so
    /// the node as it is stands in for the result.
    pub(super) fn refuse_hopeless_conversion(
        &self,
        node: &Node,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (Goal::Starts, Some(new_log)) = (change.goal, &change.new_log) else { return Ok(()) };
        let now = self.verify(&self.subject(node), None, observer)?;
        let Some(own) = now.description() else { return Ok(()) };
        let is_cured = |error: &Finding| {
            own.format.is_cured_by_copy(error.code)
                || matches!(error.remedy(), Some(Remedy::Convert { .. } | Remedy::RewriteTimes(..)))
        };
        let is_conversion = own.format != new_log.format && now.node.is_some();
        if !is_conversion || errors_in(&now).any(is_cured) {
            return Ok(());
        }
        self.refuse_unless_it_starts(node, Goal::Starts, &now, observer)
    }

    /// `after` is the report on what a change with this `goal` would make of `node`.
    pub(super) fn refuse_unless_it_starts(
        &self,
        node: &Node,
        goal: Goal,
        after: &Report,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        if goal == Goal::Any || !prevents_start(after) {
            return Ok(());
        }
        if goal == Goal::Starts && after.findings.errors() > 0 {
            return Err(no_start(after));
        }
        let before = self.verify(&self.subject(node), None, observer)?;
        let is_tolerated = if goal == Goal::NoNewError {
            adds_no_error(&before, after)
        } else {
            // An obstacle that is not an error, such as a missing node id, can be removed afterwards.
            obstacle(after).is_some() && obstacle(after) == obstacle(&before)
        };
        if is_tolerated { Ok(()) } else { Err(no_start(after)) }
    }
}

/// If the report has no definite answer, any error counts as preventing the start.
fn prevents_start(report: &Report) -> bool {
    // `starts` says whether the server starts at all, and `answer` whether it also has all its data.
    match &report.start {
        Some(start) if start.starts == Answer::Yes => false,
        Some(start) if start.answer == Answer::No => true,
        _ => report.findings.errors() > 0,
    }
}

/// Whether the server could not start `before` either, and has no new kind of error `after` the change
/// (`is_known_from`). Any result passes if the check `before` has ended early.
fn adds_no_error(before: &Report, after: &Report) -> bool {
    // A check that has ended early does not show all errors, so no error can be called new.
    if before.problem.is_some() {
        return true;
    }
    prevents_start(before) && errors_in(after).all(|error| is_known_from(before, error))
}

/// Whether the report `before` has a finding with the code of `error`. Once the log is sound, a finding
/// with another code may offer to move away a file that was already damaged, which is not new either.
fn is_known_from(before: &Report, error: &Finding) -> bool {
    let moves_damage_away = |action: &Action| {
        let Action::SetAside(file) = action else { return false };
        errors_in(before).any(|earlier| earlier.file() == Some(file))
    };
    let actions = error.remedy().map(Remedy::actions).unwrap_or_default();
    actions.iter().any(moves_damage_away) || before.findings.with_code(error.code) > 0
}

/// The refusal. It names the finding that prevents the start, or else the first error, or else the
/// obstacle.
fn no_start(report: &Report) -> Error {
    let start = report.start.as_ref();
    let cause = start.and_then(|start| Some(&start.cause.as_ref()?.finding));
    let cause = cause.or_else(|| errors_in(report).next());
    let why = match cause {
        Some(finding) => format!("{} ({})", finding.message_and_detail().0, finding.code),
        None => obstacle(report).unwrap_or_default().to_owned(),
    };
    let server = start.and_then(|start| start.server);
    Error::NoStart { server, why, cause: cause.cloned().map(Box::new) }
}

/// Why the server may not start with all its data, in words.
fn obstacle(report: &Report) -> Option<&str> {
    report.start.as_ref()?.reason.as_deref()
}

fn errors_in(report: &Report) -> impl Iterator<Item = &Finding> {
    report.findings.iter().filter(|finding| finding.is_error())
}

/// Whether the check has found an error, or has ended early.
pub(super) fn has_errors(report: &Report) -> bool {
    report.problem.is_some() || report.findings.errors() > 0
}

/// The warnings and errors that the node will have, according to the `report` on its `preview`.
pub(super) fn foreseen(preview: &dyn Fs, report: &Report) -> Vec<Finding> {
    // A preview cannot follow an old link to a new file, so that link only looks broken.
    let is_link = |path: &Path| {
        preview.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Link)
    };
    let is_certain = |finding: &&Finding| match finding.severity {
        Severity::Info => false,
        Severity::Warning if finding.code == Code::STRAY_FILES => {
            !finding.file().is_some_and(is_link)
        }
        _ => true,
    };
    report.findings.iter().filter(is_certain).cloned().collect()
}
