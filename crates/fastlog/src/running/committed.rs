//! Checks that a batch keeps the entries that were committed before it.
//!
//! Only the result of the whole batch counts: it may remove committed entries if it appends them again,
//! covers them with a snapshot, or lowers the commit index. A replay never applies this rule.

use std::collections::BTreeMap;

use crate::error::Refusal;
use crate::format::{FramePlace, GroupNo, Op, Records};
use crate::tables::batch::{Batch, Change, GroupExtent, UNKNOWN_TERM};
use crate::tables::groups::Tables;
use crate::tables::index::spans_of;
use raftlog_model::{IndexRange, LogIndex, Term};

/// Where a group's entries begin and end, and how many of them are committed.
#[derive(Clone, Copy)]
pub(super) struct GroupPosition {
    pub(super) extent: GroupExtent,
    pub(super) commit: Option<LogIndex>,
}

impl GroupPosition {
    /// The committed entries that the group has at or after `first`.
    pub(super) fn committed_from(self, first: LogIndex) -> Option<IndexRange> {
        IndexRange::new(first, self.commit?)?.intersection(self.extent.bounds?)
    }
}

/// The committed entries of one group that a truncation or an append of the batch removes.
struct Removed {
    range: IndexRange,
    /// The terms of the entries that the batch appends, by the first index of each run.
    new_terms: BTreeMap<LogIndex, Term>,
}

/// The committed entries that a batch removes, if only for a moment. Usually there are none.
pub(super) struct RemovedEntries(BTreeMap<GroupNo, Removed>);

impl RemovedEntries {
    /// `before` returns the position of a group before the batch.
    pub(super) fn of(batch: &Batch, before: impl Fn(GroupNo) -> GroupPosition) -> RemovedEntries {
        let mut groups = BTreeMap::<GroupNo, Removed>::new();
        for effect in batch.effects.as_slice() {
            if let Some(first) = effect.change.first_replaced()
                && let Some(range) = before(effect.group).committed_from(first)
                && groups.get(&effect.group).is_none_or(|known| first < known.range.first())
            {
                groups.insert(effect.group, Removed { range, new_terms: BTreeMap::new() });
            }
        }
        RemovedEntries(groups)
    }

    /// `after` returns the position of a group after the batch. `tables` must show the removed entries.
    pub(super) fn check(
        mut self,
        batch: &Batch,
        tables: &Tables,
        after: impl Fn(GroupNo) -> GroupPosition,
    ) -> Result<(), Refusal> {
        if self.0.is_empty() {
            return Ok(());
        }
        for effect in batch.effects.as_slice() {
            if matches!(effect.change, Change::Clear | Change::Remove) {
                self.0.remove(&effect.group);
            }
        }
        self.read_new_terms(batch);
        for (group, removed) in self.0 {
            let stored_term = |index| tables.span(group, index).map(|span| span.shape.term);
            if let Some(index) = removed.first_lost(after(group), stored_term) {
                return Err(Refusal::Committed { group, index });
            }
        }
        Ok(())
    }

    /// Decodes the terms from the batch's records, so that an ordinary append need not keep them.
    fn read_new_terms(&mut self, batch: &Batch) {
        for frame in batch.payload.records_of_frames() {
            let mut records = Records::new(frame);
            while let Ok(Some(record)) = records.next_record() {
                let Op::Entries(entries) = &record.op else { continue };
                let Some(removed) = self.0.get_mut(&record.group) else { continue };
                removed.new_terms.split_off(&entries.range.first());
                let _encoded_by_the_batch = spans_of(FramePlace::default(), entries, |span| {
                    removed.new_terms.insert(span.range.first(), span.shape.term);
                });
            }
        }
    }
}

impl Removed {
    /// The first entry that is still committed `after` the batch, but is missing or has another term.
    fn first_lost(
        &self,
        after: GroupPosition,
        stored_term: impl Fn(LogIndex) -> Option<Term>,
    ) -> Option<LogIndex> {
        let first = match after.extent.compacted {
            Some(compacted) => compacted.next()?.max(self.range.first()),
            None => self.range.first(),
        };
        let last = self.range.last().min(after.commit?);
        (first.0..=last.0).map(LogIndex).find(|index| {
            let is_present = after.extent.bounds.is_some_and(|bounds| bounds.contains(*index));
            let old_term = stored_term(*index).filter(|term| *term != UNKNOWN_TERM);
            let new_term = self.new_terms.range(..=index).next_back().map(|(_, term)| *term);
            !is_present || (old_term.is_some() && old_term != new_term)
        })
    }
}
