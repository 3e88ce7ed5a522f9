//! Remembers where the membership entries of a group are, so that they can be found without a search.

use std::collections::BTreeSet;

use raftlog_model::{IndexRange, LogIndex};

/// Where a group may have membership entries. A purge reads no other entries.
#[derive(Default)]
pub(crate) struct MembershipPlaces {
    /// The last index when the group was opened. Any entry up to it may be a membership entry.
    pub(crate) inherited: Option<LogIndex>,
    /// The indexes of the membership entries that were uncommitted then, or were appended since.
    pub(crate) known: BTreeSet<LogIndex>,
}

impl MembershipPlaces {
    /// The ranges up to `last` that may have membership entries, in ascending order. The log begins
    /// at `first`.
    pub(crate) fn ranges(&self, first: LogIndex, last: LogIndex) -> Vec<IndexRange> {
        let mut ranges = Vec::new();
        if let Some(end) = self.inherited
            && let Some(inherited) = IndexRange::new(first, end.min(last))
        {
            ranges.push(inherited);
        }
        for &index in self.known.range(..=last) {
            if Some(index) > self.inherited {
                ranges.push(IndexRange::single(index));
            }
        }
        ranges
    }
}
