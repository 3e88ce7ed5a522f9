//! Remembers which leader has created the newest entries of an openraft group. A commit can then be checked
//! against the log without decoding an entry, which may be large.
//!
//! The term is not enough, because openraft allows several leaders in one term.

use raftlog_model::{IndexRange, LogIndex};

/// Consecutive entries that one leader has created.
struct OfOneLeader {
    range: IndexRange,
    /// The leader's id, in the program's codec.
    leader: Vec<u8>,
}

/// Knows only entries that were appended since the group was opened.
#[derive(Default)]
pub(crate) struct NewestEntries(Option<OfOneLeader>);

impl NewestEntries {
    /// Records that the log ends with the entry `last` of `leader`. Leaders never alternate in a log, so
    /// all entries between two of the same leader are that leader's too.
    pub(crate) fn record_append(&mut self, last: LogIndex, leader: Vec<u8>) {
        let mut range = IndexRange::single(last);
        if let Some(known) = &self.0
            && known.leader == leader
            && let Some(extended) = IndexRange::new(known.range.first(), last)
        {
            range = extended;
        }
        self.0 = Some(OfOneLeader { range, leader });
    }

    /// Must be called before the entries from `first` on are removed or replaced.
    pub(crate) fn forget_from(&mut self, first: LogIndex) {
        self.0.take_if(|known| first <= known.range.last());
    }

    /// Whether `leader` is known to have created the entry `index`. It may have been purged since.
    pub(crate) fn contains(&self, index: LogIndex, leader: &[u8]) -> bool {
        self.0.as_ref().is_some_and(|known| known.range.contains(index) && known.leader == leader)
    }
}
