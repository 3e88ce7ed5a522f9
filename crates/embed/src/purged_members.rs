//! Finds the membership that a purge removes from a log of openraft. The group stores it, so that
//! the raftlog tool still knows the voters when no membership entry is left.

use std::collections::BTreeSet;

use crate::Group;
use raftlog_model::{EntryKind, IndexRange, LogIndex};
use raftlog_store_core::formats::embedded::PurgedMembership;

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
    fn ranges(&self, first: LogIndex, last: LogIndex) -> Vec<IndexRange> {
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

#[doc(hidden)]
impl Group {
    /// The membership that is in effect at the entry `last`, which must be in the log. `in_json`
    /// returns the membership of an encoded entry, if it has one.
    ///
    /// This reads the disk. A failure must not stop the purge, so it gives `None`, for unknown.
    pub fn membership_at(
        &self,
        last: LogIndex,
        in_json: fn(&[u8]) -> Result<Option<String>, String>,
    ) -> Option<PurgedMembership> {
        let state = self.state();
        let first = state.bounds?.first();
        let ranges = self.membership_places().ranges(first, last);
        let mut newest = PurgedMembership::of(&state);
        for placed in
            ranges.into_iter().flat_map(|range| self.engine().entries(self.number(), range))
        {
            let entry = placed.ok()?.entry;
            let has_known_kind = !entry.extra.note.is_empty();
            if has_known_kind && entry.kind != EntryKind::Configuration {
                continue;
            }
            if let Some(json) = in_json(&self.row(&entry).ok()?).ok()? {
                newest = Some(PurgedMembership {
                    index: entry.index.0,
                    term: entry.term.0,
                    json,
                    purged: last.0,
                });
            }
        }
        Some(PurgedMembership { purged: last.0, ..newest? })
    }
}
