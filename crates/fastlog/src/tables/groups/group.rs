//! The state of one Raft group, and the operations that remove its entries.

use std::sync::Arc;

use crate::format::{FramePlace, OWN_RECORDS_SCHEMA, Op, SegmentNo};
use crate::tables::base_bytes::key_bytes;
use crate::tables::index::{EntryIndex, Span};
use crate::tables::positions::{Outline, PositionWatch};
use raftlog_model::{
    GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, SnapshotNote,
    StableMap, StableValue,
};

#[derive(Default)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    pub(super) schema: Option<String>,
    pub(crate) note: SharedBytes,
    pub(crate) hard: HardState,
    /// The stable keys. They are in an `Arc`, so that a reader can copy them after it has released
    /// the lock, and does not block writers meanwhile.
    pub(super) stable: Arc<StableMap>,
    /// The last compacted entry; the log starts after it.
    pub(crate) compacted: Option<LogId>,
    pub(super) snapshot: Option<SnapshotNote>,
    /// The index range of the group's entries; `None` if there are none.
    pub(crate) bounds: Option<IndexRange>,
    /// The locations of the entries. The index may also have compacted entries before `bounds`.
    pub(crate) entries: EntryIndex,
    /// The last compacted entry that is retained as history; see [`Tables::keeps_history`].
    ///
    /// [`Tables::keeps_history`]: super::Tables::keeps_history
    pub(crate) history_end: Option<LogIndex>,
    /// Compacted entries that could not be kept as history, because the group had no entry with the
    /// index and term at which the compaction ended.
    pub(crate) skipped_history: Option<IndexRange>,
    /// How many entries were read, but could not be kept as history.
    pub(super) hidden_entries: u64,
    /// About how many bytes the stable keys take in a base.
    pub(super) stable_bytes: u64,
    /// The truncations so far, from which a reader learns that its entries were replaced. Both the
    /// frames and the indexes ascend, because a truncation supersedes earlier ones at higher
    /// indexes.
    truncations: Vec<Truncation>,
    /// Whether entries of this group were copied forward.
    pub(super) has_copies: bool,
    /// If the group was cleared: the segment with the record that did so, or a later one. Earlier
    /// segments may have a compaction or a snapshot note that the group no longer has.
    pub(crate) cleared_by: Option<SegmentNo>,
}

/// A record that removed entries from the end of a group, or replaced them.
struct Truncation {
    frame: FramePlace,
    first_removed: LogIndex,
}

impl Group {
    /// Everything but the entries. The stable keys are returned separately, so that the caller can
    /// copy them outside the lock.
    pub(crate) fn state(&self) -> (LogState, Arc<StableMap>) {
        let state = LogState {
            hard: self.hard.clone(),
            compacted: self.compacted,
            snapshot: self.snapshot.clone(),
            bounds: self.bounds,
            schema: self.schema.clone(),
            note: self.note.clone(),
            ..LogState::default()
        };
        (state, Arc::clone(&self.stable))
    }

    #[inline]
    pub(super) fn show_in(&self, watch: &PositionWatch) {
        let last_id = |note: &SnapshotNote| LogId { index: note.index, term: note.term };
        let first = self.bounds.map(IndexRange::first);
        let last = self.bounds.map(IndexRange::last);
        let mut newest_term = None;
        if let Some((range, term)) = self.entries.newest_of_one_term()
            && let Some(first) = first
            && last == Some(range.last())
        {
            newest_term = Some(LogId { index: range.first().max(first), term });
        }
        let outline = Outline {
            first,
            compacted: self.compacted,
            snapshot: self.snapshot.as_ref().map(last_id),
            newest_term,
            last_truncation: self.truncations.last().map(|truncation| truncation.frame),
        };
        watch.show(&outline, last, &self.hard);
    }

    /// A copy with an empty index.
    pub(super) fn without_entries(&self) -> Group {
        Group {
            id: self.id.clone(),
            schema: self.schema.clone(),
            note: self.note.clone(),
            hard: self.hard.clone(),
            stable: Arc::clone(&self.stable),
            compacted: self.compacted,
            snapshot: self.snapshot.clone(),
            bounds: self.bounds,
            stable_bytes: self.stable_bytes,
            ..Group::default()
        }
    }

    /// The first entry, or else the index after the last compacted one.
    pub(crate) fn first_index(&self) -> Option<LogIndex> {
        self.bounds.map(IndexRange::first).or_else(|| self.compacted?.index.next())
    }

    /// The last entry, or else the last compacted one.
    pub(crate) fn last_index(&self) -> Option<LogIndex> {
        self.bounds.map(IndexRange::last).or(self.compacted.map(|last| last.index))
    }

    /// Records that a record in `frame` has cleared this group. A reader of the old entries must
    /// not continue with the new ones.
    pub(super) fn mark_as_cleared(&mut self, frame: FramePlace) {
        self.truncations = vec![Truncation { frame, first_removed: LogIndex(0) }];
        self.cleared_by = Some(frame.segment);
    }

    /// Whether this group can only follow from `earlier` if it was cleared in between.
    pub(super) fn was_cleared_since(&self, earlier: &Group) -> bool {
        let start = |group: &Group| group.compacted.map(|last| last.index);
        start(self) < start(earlier) || (self.snapshot.is_none() && earlier.snapshot.is_some())
    }

    /// Whether the key, the compaction or the snapshot note that `op` has set was removed later.
    pub(crate) fn lacks_what_is_set_by(&self, op: &Op<'_>) -> bool {
        match op {
            Op::StablePut { key, .. } => !self.has_key(key),
            Op::Compaction(_) => self.compacted.is_none() && self.history_end.is_none(),
            Op::SnapshotMarker(_) | Op::SnapshotNote(_) => self.snapshot.is_none(),
            _ => false,
        }
    }

    pub(crate) fn keys(&self) -> &StableMap {
        &self.stable
    }

    /// Whether this is the group of a log with the application's own records.
    pub(crate) fn has_own_records(&self) -> bool {
        self.schema.as_deref() == Some(OWN_RECORDS_SCHEMA)
    }

    pub(super) fn has_key(&self, key: &[u8]) -> bool {
        self.stable.contains_key(key)
    }

    /// The ranges of entries within the bounds that are missing because of damage. Each hole comes
    /// with the frame of the entry before it and the frame of the entry after it, if they exist.
    pub(crate) fn holes(&self) -> Vec<(IndexRange, Option<FramePlace>, Option<FramePlace>)> {
        let Some(bounds) = self.bounds else { return Vec::new() };
        let mut holes = Vec::new();
        let mut expected = Some(bounds.first());
        let mut frame_before = None;
        for span in self.entries.spans() {
            if span.range.intersection(bounds).is_none() {
                continue;
            }
            if let Some(first) = expected
                && let Some(last) = span.range.first().previous()
                && let Some(hole) = IndexRange::new(first, last)
            {
                holes.push((hole, frame_before, Some(span.frame)));
            }
            expected = span.range.last().next();
            frame_before = Some(span.frame);
        }
        if let Some(first) = expected
            && let Some(hole) = IndexRange::new(first, bounds.last())
        {
            holes.push((hole, frame_before, None));
        }
        holes
    }

    /// Sets a stable key, or removes it if `value` is `None`.
    pub(super) fn set_stable(&mut self, key: &[u8], value: Option<StableValue>) {
        let bytes = |value: &StableValue| key_bytes(key, value);
        self.stable_bytes += value.as_ref().map_or(0, bytes);
        let stable = Arc::make_mut(&mut self.stable);
        let old = match value {
            Some(value) => match stable.get_mut(key) {
                Some(stored) => Some(std::mem::replace(stored, value)),
                None => stable.insert(key.to_vec(), value),
            },
            None => stable.remove(key),
        };
        self.stable_bytes -= old.as_ref().map_or(0, bytes);
    }

    /// Whether the entry `index` is still the one that was stored in the frame `old`, given that it
    /// is in another frame now.
    pub(crate) fn was_only_moved(&self, index: LogIndex, old: FramePlace) -> bool {
        self.has_copies && !self.was_truncated(index, old)
    }

    /// Whether a later entry or a snapshot has taken the place of the entry `index` of `old`.
    pub(crate) fn was_replaced(&self, index: LogIndex, old: &Span) -> bool {
        let snapshot_has_other_term =
            self.compacted.is_some_and(|last| last.index == index && last.term != old.shape.term);
        self.was_truncated(index, old.frame) || snapshot_has_other_term
    }

    /// Whether a frame after `old` has removed the entry `index` from the end.
    fn was_truncated(&self, index: LogIndex, old: FramePlace) -> bool {
        // The indexes ascend, so the first truncation after `old` has removed the most.
        let position = self.truncations.partition_point(|truncation| truncation.frame <= old);
        self.truncations.get(position).is_some_and(|truncation| index >= truncation.first_removed)
    }

    /// Removes the entries from `first` on, for a record in `frame`.
    pub(super) fn truncate(&mut self, frame: FramePlace, first: LogIndex) {
        let Some(bounds) = self.bounds else { return };
        if first > bounds.last() {
            return;
        }
        while self.truncations.pop_if(|earlier| earlier.first_removed >= first).is_some() {}
        self.truncations.push(Truncation { frame, first_removed: first });
        self.bounds = first.previous().and_then(|last| IndexRange::new(bounds.first(), last));
        // If no entry is left, the index is emptied: it may still have entries before the bounds,
        // and the next entry that is appended may come before those.
        let first_unindexed = if self.bounds.is_some() { first } else { LogIndex(0) };
        self.entries.truncate(first_unindexed);
    }

    /// Sets the bounds, and removes the entries outside them.
    pub(super) fn keep_only(&mut self, bounds: Option<IndexRange>) {
        self.bounds = bounds;
        let Some(bounds) = bounds else {
            self.entries = EntryIndex::default();
            return;
        };
        if let Some(after) = bounds.last().next() {
            self.entries.truncate(after);
        }
        if let Some(before) = bounds.first().previous() {
            self.entries.compact(before);
        }
    }

    /// Removes the entries up to `through`, the last entry of a snapshot. With `keeps_history`,
    /// they are retained as history instead, provided that the group has an entry with the index
    /// and term of `through`. Without such an entry, the group's entries are not the ones that the
    /// snapshot covers, so they are removed even with `keeps_history`.
    pub(super) fn compact(&mut self, through: LogId, keeps_history: bool) {
        if self.compacted.is_some_and(|known| known.index > through.index) {
            return;
        }
        if keeps_history && self.has_entry(through) {
            self.history_end = self.history_end.max(Some(through.index));
            return;
        }
        self.history_end = None;
        self.compacted = Some(through);
        self.merge_truncations_through(through.index);
        let Some(bounds) = self.bounds else { return };
        if through.index < bounds.first() {
            return;
        }
        if keeps_history {
            self.count_hidden(through.index);
            self.skipped_history =
                IndexRange::new(bounds.first(), bounds.last().min(through.index));
        }
        self.entries.compact(through.index);
        let first = through.index.next();
        self.bounds = first.and_then(|first| IndexRange::new(first, bounds.last()));
        if self.bounds.is_none() {
            self.entries = EntryIndex::default();
        }
    }

    /// Whether the index has an entry with the index and the term of `id`.
    fn has_entry(&self, id: LogId) -> bool {
        self.entries.span(id.index).is_some_and(|span| span.shape.term == id.term)
    }

    /// Merges the truncations that began within the compacted entries into the last of them. That
    /// truncation is kept, because it may also have removed entries after `last_compacted`. It gets
    /// the lowest index of all, because a slow reader may still be among the compacted entries.
    fn merge_truncations_through(&mut self, last_compacted: LogIndex) {
        let count = self.truncations.partition_point(|known| known.first_removed <= last_compacted);
        let oldest = self.truncations.drain(..count.saturating_sub(1)).next();
        if let Some(oldest) = oldest
            && let Some(kept) = self.truncations.first_mut()
        {
            kept.first_removed = oldest.first_removed;
        }
    }
}
