//! Finds the membership that a purge removes from a log of openraft, so that the tool still knows the voters.

use std::collections::BTreeSet;

use crate::Group;
use raftlog_model::{EntryKind, IndexRange, LogIndex};
use raftlog_store_core::formats::embedded::PurgedMembership;

/// Where a group may have membership entries. A purge reads no other entries.
#[derive(Default)]
pub(crate) struct MembershipPlaces {
    /// The last entry at the open. Any entry up to it may be one.
    pub(crate) inherited: Option<LogIndex>,
    /// Those that were appended since. Some may have been replaced.
    pub(crate) appended: BTreeSet<LogIndex>,
}

#[doc(hidden)]
impl Group {
    /// The membership at the entry `last`, which the log has. `in_json` returns the membership of an encoded
    /// entry, if it has one. This reads the disk. A failure must not stop the purge, and leaves the result unknown.
    pub fn membership_at(
        &self,
        last: LogIndex,
        in_json: fn(&[u8]) -> Result<Option<String>, String>,
    ) -> Option<PurgedMembership> {
        let state = self.state();
        let first = state.bounds?.first();
        let mut ranges = Vec::new();
        {
            let places = self.membership_places();
            ranges.extend(places.inherited.and_then(|end| IndexRange::new(first, end.min(last))));
            let appended = places.appended.range(..=last).copied();
            ranges.extend(
                appended.filter(|index| Some(*index) > places.inherited).map(IndexRange::single),
            );
        }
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
