//! The answer for an application of which raftlog knows at most the Raft library.
//!
//! The answer is never yes, because raftlog does not know what else the application needs.

use raftlog_model::{Code, Finding};
use raftlog_store::Recognised;
use raftlog_store::servers::libraries::prevents_start;
use raftlog_vfs::Fs;

use super::machine::{Location, full_disk};
use super::{Answer, Start};
use crate::node::NodeState;

impl Start {
    /// The answer is no if the library is certain to refuse the log, and otherwise unknown.
    pub(super) fn of_application(
        fs: &dyn Fs,
        description: &Recognised,
        node: &NodeState,
        location: Location,
    ) -> Start {
        let findings = node.findings();
        let errors = || findings.iter().filter(|finding| finding.is_error());
        let stops_library =
            |error: &&Finding| node.log_of(error).is_some_and(|log| prevents_start(error, log));
        // In a damaged store, the damage may only hide what the library needs.
        if node.damage.errors() == 0
            && let Some(fatal) = errors().find(stops_library)
        {
            return Start {
                starts: Answer::No,
                is_reason_unchecked_item: false,
                ..Start::prevented_by(fatal, None)
            };
        }
        let mut start = Start::of_unknown_application();
        // Whatever the application is, its library needs a snapshot that it can read.
        if let Some(broken_snapshot) = errors().find(|error| error.code == Code::BROKEN_SNAPSHOT) {
            start.advice = broken_snapshot.advice.clone();
        }
        if location.is_real_disk()
            && let Some(doubt) = full_disk(fs, description)
        {
            start.reason = Some(doubt.reason);
            start.is_reason_unchecked_item = false;
            // Making room does not replace the remedy of an error.
            if findings.errors() == 0 {
                start.advice = doubt.advice;
            }
        }
        start
    }
}
