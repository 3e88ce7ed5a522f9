//! Tracks whether a group may be changing its members. It errs towards "yes", which only costs syncs.

use std::sync::{Mutex, MutexGuard, PoisonError};

use raftlog_model::LogIndex;

/// The newest entry that may change the members.
#[derive(Clone, Copy)]
struct PendingEntry {
    index: LogIndex,
    /// Whether the entry has a joint membership, so that a second entry must follow it.
    is_joint: bool,
}

/// A change of members is pending from the append of its first entry until the commit of its last one.
#[derive(Default)]
pub(crate) struct MembershipChange(Mutex<Option<PendingEntry>>);

impl MembershipChange {
    fn pending(&self) -> MutexGuard<'_, Option<PendingEntry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.pending().is_some()
    }

    /// The entry `index`, which has a membership, is about to be appended.
    pub(crate) fn appending(&self, index: LogIndex, is_joint: bool) {
        *self.pending() = Some(PendingEntry { index, is_joint });
    }

    /// Treats the entry `index` as a change, because the entries through it were not examined.
    pub(crate) fn assume_at(&self, index: LogIndex) {
        self.appending(index, false);
    }

    /// The entries from `first` on are removed. If the pending entry is among them, an earlier change may
    /// still be open, so a change stays pending until the entry that replaces `first` is committed.
    pub(crate) fn truncating_from(&self, first: LogIndex) {
        let mut pending = self.pending();
        if pending.is_some_and(|entry| entry.index >= first) {
            *pending = Some(PendingEntry { index: first, is_joint: false });
        }
    }

    /// The commit of a joint membership does not end the change.
    pub(crate) fn committing_through(&self, commit: Option<LogIndex>) {
        self.pending().take_if(|entry| !entry.is_joint && Some(entry.index) <= commit);
    }

    /// A purge ends even a joint change, because the snapshot may contain the entry that has ended it.
    pub(crate) fn purging_through(&self, last: LogIndex) {
        self.pending().take_if(|entry| entry.index <= last);
    }
}
