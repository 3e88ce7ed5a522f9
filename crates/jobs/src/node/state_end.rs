//! The position of a snapshot or store in its history.

use raftlog_model::{LogIndex, Term};
use raftlog_store::StateMark;

/// How far a snapshot or store has come.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StateEnd {
    pub index: LogIndex,
    /// `None` if the state does not record it.
    pub term: Option<Term>,
    /// The revision of a key-value store, or 0.
    pub revision: u64,
}

impl StateEnd {
    pub fn of_snapshot(index: LogIndex, term: Term) -> StateEnd {
        StateEnd { index, term: Some(term), revision: 0 }
    }

    pub fn of_store(mark: StateMark) -> StateEnd {
        StateEnd { index: LogIndex(mark.applied), term: None, revision: mark.revision }
    }

    /// An entry raises the revision by one at most, so only a restore lets this state gain more.
    pub fn is_restored_after(self, earlier: StateEnd) -> bool {
        let entries = self.index.0.saturating_sub(earlier.index.0);
        // The store of a new member is empty until the leader has sent its own.
        earlier.revision > 0 && self.revision.saturating_sub(earlier.revision) > entries
    }

    pub fn shows_restore(self) -> bool {
        StateMark { applied: self.index.0, revision: self.revision, contents: None }.shows_restore()
    }

    /// Orders the states of one cluster. After a restore, etcd counts its entries anew, but not its revisions.
    pub fn recency(&self) -> (u64, LogIndex) {
        (self.revision, self.index)
    }
}
