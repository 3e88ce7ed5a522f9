//! The option of giving one of several voters the snapshot or the state file of a base. Its log must be
//! intact, because it keeps its entries and its vote.

use raftlog_model::{Code, Finding};
use raftlog_store::StoreError;

use crate::assess::candidates::Assessor;
use crate::assess::{Cost, Fix, Means};
use crate::rewind::{self, Purpose};
use crate::verify::Report;

/// Whether `finding` says that a snapshot or a state file is missing or damaged.
pub(super) fn is_lost_state(report: &Report, finding: &Finding) -> bool {
    let paths = report.description().zip(finding.file());
    let is_in_log = paths.is_some_and(|(found, file)| file.starts_with(&found.store));
    match finding.code {
        Code::BROKEN_SNAPSHOT | Code::GAP_AFTER_SNAPSHOT => finding.is_error(),
        Code::DAMAGED_DATABASE | Code::STATE_MISMATCH => finding.is_error() && !is_in_log,
        _ => false,
    }
}

impl Assessor<'_> {
    pub fn with_new_state(&mut self, report: &Report) -> Result<Option<Fix>, StoreError> {
        let mut errors = report.findings.iter().filter(|finding| finding.is_error());
        let lacks_only_state =
            report.findings.errors() > 0 && errors.all(|error| is_lost_state(report, error));
        let end = report.node.as_ref().and_then(|node| node.logs.first()?.last);
        let Some(end) = end.filter(|_| lacks_only_state && !self.request.bases.is_empty()) else {
            return Ok(None);
        };
        match self.request.rewind(Purpose::Member, end.index).dry_run(
            self.fs,
            self.clock,
            self.path,
            self.observer,
        ) {
            Ok(planned)
                if planned.losses() == Cost::NOTHING.consent && planned.findings.is_sound() =>
            {
                let fix = Fix::new("replace-state", Means::NewState(end.index), Cost::NOTHING);
                Ok(Some(Fix { uses_bases: true, is_cure: true, ..fix }))
            }
            Err(rewind::Error::Store(StoreError::Stopped)) => Err(StoreError::Stopped),
            _ => Ok(None),
        }
    }
}
