//! Keeps the members of an openraft group known to the raftlog tool when no membership entry is left.
//!
//! A purge stores the membership that it removes. If the log never had that entry, because of a conversion or
//! a snapshot from the leader, only the state machine can supply the membership.

use crate::error::Error;
use crate::group::Group;
use raftlog_fastlog::Batch;
use raftlog_model::{EntryKind, LogIndex};
use raftlog_store_core::formats::embedded::PurgedMembership;

#[doc(hidden)]
impl Group {
    /// Stores the membership that the state machine has `applied`, if it tells more than the log does.
    pub fn record_members(&self, applied: PurgedMembership) -> Result<(), Error> {
        let state = self.known_state()?;
        let purged = state.compacted.map(|id| id.index.0);
        // A state machine in memory may begin before the log.
        if Some(applied.purged) < purged {
            return Ok(());
        }
        let last = state.bounds.map(|bounds| bounds.last().0).or(purged);
        let kept = PurgedMembership::of(&state);
        let is_start_known = purged.is_none() || kept.is_some();
        // Otherwise openraft is about to purge the whole log.
        let is_in_log = Some(applied.purged) <= last;
        if is_start_known && is_in_log {
            return Ok(());
        }
        let mut batch = Batch::new();
        self.keep_purged_membership(&mut batch, &state, applied)?;
        self.submit_repeatable(batch)
    }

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
