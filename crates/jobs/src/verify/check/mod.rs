//! The check of one path, which is a store or its data directory, an archive, or a state without a log.
//!
//! Each check fills in a [`Report`] as it proceeds, so that the report keeps what was found before a
//! [`Problem`] ended the check.

mod archive;
mod store;

use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::{Found, OpenError, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::verify::{Error, Problem, Report, Request, Start, verify_state_file};

pub(super) use archive::holds_directory;

/// The check of one path.
pub(super) struct Check<'c> {
    pub request: &'c Request,
    pub fs: &'c Arc<dyn Fs>,
    pub clock: &'c dyn Clock,
    pub path: &'c Path,
    pub observer: &'c mut dyn Observer,
}

impl Check<'_> {
    /// Runs the check that fits what was `found` at the path.
    pub fn check_path(
        &mut self,
        found: Result<Found, OpenError>,
        report: &mut Report,
    ) -> Result<(), Problem> {
        match found {
            Ok(found @ Found::Archive(_)) => {
                report.found = Some(found);
                self.check_archive(report)
            }
            Ok(found) => self.check_store(found, report),
            Err(no_log) => self.check_state_without_log(no_log, report),
        }
    }

    /// Completes `report` with the `result` of a check. Damage that has ended the check early becomes
    /// a finding, and may still show whether the server will start.
    pub fn finish(self, mut report: Report, result: Result<(), Problem>) -> Report {
        let Err(problem) = result else { return report };
        if let Problem::Store(error) = &problem {
            if let Some(finding) = error.finding() {
                report.findings.push(finding.clone());
            }
            report.start = Start::after_error(self.fs, self.path, error);
        }
        report.problem = Some(problem);
        report
    }

    /// Checks a state file or the folder of a snapshot. If the path is neither, the problem is the
    /// error `no_log`, which says why no log was recognised.
    fn check_state_without_log(
        &mut self,
        no_log: OpenError,
        report: &mut Report,
    ) -> Result<(), Problem> {
        let outcome = verify_state_file(self.fs, self.path, self.request.level, self.observer)
            .map_err(|error| self.problem(error, None))?;
        let Some(outcome) = outcome else { return Err(no_log.into()) };
        report.verdict = Some(outcome.verdict);
        report.findings = outcome.findings;
        Ok(())
    }

    /// Converts `error`, and adds to it what was `found` at the path.
    fn problem(&self, error: Error, found: Option<Found>) -> Problem {
        let error = match error {
            Error::NoSuchGroup { group, present } => {
                return Problem::NoSuchGroup { group, present };
            }
            Error::Store(error) => error,
            Error::Cancelled => StoreError::Stopped,
        };
        OpenError::from(error).about(self.fs.as_ref(), self.path, found).into()
    }
}
