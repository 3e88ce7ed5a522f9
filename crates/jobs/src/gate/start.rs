//! Refuses a result on which the server cannot start.

use std::path::Path;
use std::sync::Arc;

use crate::change::{Goal, Node};
use crate::event::Observer;
use crate::gate::{Error, Gate};
use crate::model::change::Action;
use crate::model::{Code, Finding, Remedy, Severity};
use crate::store::{Format, Owner, StoreError};
use crate::verify::{self, Answer, Report};
use crate::vfs::{FileKind, Fs};

/// The plan alone shows this, so a dry run gives the same answer.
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

impl Gate<'_> {
    /// Verifies the node at `path`, or only its `log` if the directory does not show which log counts.
    pub(super) fn verify(
        &self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        log: Option<&Path>,
        observer: &mut dyn Observer,
    ) -> Result<Report, StoreError> {
        let request =
            verify::Request { open: self.open.clone(), is_preview: true, ..Default::default() };
        let report = request.run(fs, self.clock, path, observer);
        match log {
            _ if report.is_stopped() => Err(StoreError::Stopped),
            Some(log) if report.is_unchecked() && report.start.is_none() && log != path => {
                self.verify(fs, log, None, observer)
            }
            _ => Ok(report),
        }
    }

    /// For a dry run. A conversion to `format` keeps every error that is not about the format.
    pub(super) fn refuse_hopeless_conversion(
        &self,
        node: &Node,
        format: Format,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let path = node.subject(self.fs.as_ref(), self.path, None);
        let now = self.verify(self.fs, &path, None, observer)?;
        let Some(own) = now.description().filter(|it| it.format != format && now.node.is_some())
        else {
            return Ok(());
        };
        let is_cured = |it: &Finding| {
            own.format.is_cured_by_copy(it.code)
                || matches!(it.remedy(), Some(Remedy::Convert { .. } | Remedy::RewriteTimes(..)))
        };
        if now.findings.iter().any(|it| it.is_error() && is_cured(it)) {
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
        let mut errors = after.findings.iter().filter(|it| it.is_error());
        if goal == Goal::NoNewError || after.findings.errors() == 0 {
            let path = node.subject(self.fs.as_ref(), self.path, None);
            let before = self.verify(self.fs, &path, None, observer)?;
            let is_old = if goal == Goal::NoNewError {
                // A check that ends early does not show all errors.
                before.problem.is_some()
                    || prevents_start(&before)
                        && errors.clone().all(|it| is_known_from(&before, it))
            } else {
                // An obstacle that is no error, such as a missing node id, can be removed afterwards.
                let reason = |it: &Report| it.start.as_ref()?.reason.clone();
                reason(after).is_some() && reason(after) == reason(&before)
            };
            if is_old {
                return Ok(());
            }
        }
        let start = after.start.as_ref();
        let cause =
            start.and_then(|it| Some(&it.cause.as_ref()?.finding)).or_else(|| errors.next());
        let why = cause.map(|it| format!("{} ({})", it.message_and_detail().0, it.code));
        Err(Error::NoStart {
            server: start.and_then(|it| it.server),
            why: why.or_else(|| start?.reason.clone()).unwrap_or_default(),
            cause: cause.cloned().map(Box::new),
        })
    }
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

/// Whether `error` is no news after the report `before`. Once the log is sound, a further finding may offer
/// to move away a file that was damaged already.
fn is_known_from(before: &Report, error: &Finding) -> bool {
    let moves_damage_away = |action: &Action| {
        let Action::SetAside(file) = action else { return false };
        before.findings.iter().any(|it| it.is_error() && it.file() == Some(file.as_path()))
    };
    let actions = error.remedy().map(Remedy::actions).unwrap_or_default();
    actions.iter().any(moves_damage_away) || before.findings.with_code(error.code) > 0
}

/// Where raftlog does not know how the server reacts to an error, it assumes the worst.
fn prevents_start(report: &Report) -> bool {
    match &report.start {
        Some(start) if start.starts == Answer::Yes => false,
        Some(start) if start.answer == Answer::No => true,
        _ => report.findings.errors() > 0,
    }
}
