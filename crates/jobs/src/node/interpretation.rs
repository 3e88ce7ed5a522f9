//! Tells the errors that rest on raftlog's reading of an application's rows from those that are certain.

use raftlog_model::{Code, Finding};
use raftlog_store::embedded::is_interpreted;

use crate::node::NodeState;

/// The rules about what rows mean. The others are about checksums, files and the state machine.
const ABOUT_ROWS: [Code; 10] = [
    Code::HOLE,
    Code::FALLING_TERM,
    Code::COMMIT_BEYOND_LOG,
    Code::LOW_TERM,
    Code::GAP_AFTER_SNAPSHOT,
    Code::TERM_MISMATCH,
    Code::MISSING_TERM,
    Code::WRONG_INDEX,
    Code::UNDECODABLE,
    Code::IMPOSSIBLE_STATE,
];

/// Whether `finding` is about what rows mean, which is an interpretation in an application's log.
pub(crate) fn is_about_rows(finding: &Finding) -> bool {
    ABOUT_ROWS.contains(&finding.code)
}

impl NodeState {
    /// Whether `findings` about this node have errors, and each of them is an interpretation.
    pub(crate) fn has_only_interpreted<'f>(
        &self,
        findings: impl IntoIterator<Item = &'f Finding>,
    ) -> bool {
        let errors = Vec::from_iter(findings.into_iter().filter(|finding| finding.is_error()));
        let is_of_application =
            !self.logs.is_empty() && self.logs.iter().all(|log| is_interpreted(&log.state));
        is_of_application && !errors.is_empty() && errors.iter().all(|error| is_about_rows(error))
    }
}
