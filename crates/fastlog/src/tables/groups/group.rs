//! The state of one Raft group, and the operations that remove its entries.

use std::sync::Arc;

use crate::format::FramePlace;
use crate::tables::base_bytes::key_bytes;
use crate::tables::index::{EntryIndex, Span};
use raftlog_model::{
    GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, SnapshotNote,
    StableMap, StableValue,
};

#[derive(Default)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    pub(super) schema: Option<String>,
    pub(super) note: SharedBytes,
    pub(crate) hard: HardState,
    /// The stable keys. They are in an `Arc`, so that a reader can copy them after it has released
    /// the lock, and does not block writers meanwhile.
    pub(super) stable: Arc<StableMap>,
    pub(crate) compacted: Option<LogId>,
    pub(super) snapshot: Option<SnapshotNote>,
    pub(crate) bounds: Option<IndexRange>,
    pub(crate) entries: EntryIndex,
    /// The last compacted entry that is retained as history; see [`Tables::keeps_history`].
    pub(crate) history_end: Option<LogIndex>,
    /// Compacted entries that could not be kept as history, because the group had no entry with the
    /// index and term at which the compaction ended.
    pub(crate) skipped_history: Option<IndexRange>,
    /// How many entries were read, but could not be kept as history.
    pub(super) hidden_entries: u64,
    /// What the stable keys take in a base.
    pub(super) stable_bytes: u64,
    /// The frames that removed entries from the end, each with the first index that it removed. Both
    /// ascend: a cut makes earlier cuts at higher indexes irrelevant.
    cuts: Vec<(FramePlace, LogIndex)>,
    /// Whether entries of this group were copied forward.
    pub(super) has_copies: bool,
}

impl Group {
    /// Everything but the entries. The stable keys are returned separately, so that the caller can
    /// copy them outside the lock.
    pub(crate) fn state(&self) -> (LogState, Arc<StableMap>) {
        let state = LogState {
            committed_term: None,
            hard: self.hard.clone(),
            stable: StableMap::new(),
            compacted: self.compacted,
            snapshot: self.snapshot.clone(),
            bounds: self.bounds,
            schema: self.schema.clone(),
            note: self.note.clone(),
        };
        (state, Arc::clone(&self.stable))
    }

    pub(crate) fn has_key(&self, key: &[u8]) -> bool {
        self.stable.contains_key(key)
    }

    /// The entries within the bounds that damage has cost. Each gap comes with the frames of the
    /// entries before and after it.
    pub(crate) fn gaps(&self) -> Vec<(IndexRange, Option<FramePlace>, Option<FramePlace>)> {
        let Some(bounds) = self.bounds else { return Vec::new() };
        let (mut gaps, mut next, mut before) = (Vec::new(), Some(bounds.first()), None);
        for span in self.entries.spans().filter(|span| span.range.intersection(bounds).is_some()) {
            let gap = next.zip(span.range.first().previous());
            let gap = gap.and_then(|(first, last)| IndexRange::new(first, last));
            gaps.extend(gap.map(|gap| (gap, before, Some(span.frame))));
            (next, before) = (span.range.last().next(), Some(span.frame));
        }
        let end = next.and_then(|first| IndexRange::new(first, bounds.last()));
        gaps.extend(end.map(|gap| (gap, before, None)));
        gaps
    }

    pub(super) fn set_stable(&mut self, key: &[u8], value: Option<StableValue>) {
        let bytes = |value: &StableValue| key_bytes(key, value);
        self.stable_bytes += value.as_ref().map_or(0, bytes);
        let stable = Arc::make_mut(&mut self.stable);
        let old = match value {
            Some(value) => stable.insert(key.to_vec(), value),
            None => stable.remove(key),
        };
        self.stable_bytes -= old.as_ref().map_or(0, bytes);
    }

    /// Whether the entry `index` is still the one that was stored in the frame `old`, given that it
    /// is in another frame now.
    pub(crate) fn was_only_moved(&self, index: LogIndex, old: FramePlace) -> bool {
        self.has_copies && !self.was_cut(index, old)
    }

    /// Whether a later entry or a snapshot has taken the place of the entry `index` of `old`.
    pub(crate) fn was_replaced(&self, index: LogIndex, old: &Span) -> bool {
        let in_snapshot = self.compacted.filter(|last| last.index == index);
        self.was_cut(index, old.frame) || in_snapshot.is_some_and(|it| it.term != old.shape.term)
    }

    /// Whether a frame after `old` has removed the entry `index` from the end.
    fn was_cut(&self, index: LogIndex, old: FramePlace) -> bool {
        let later_cut = self.cuts.get(self.cuts.partition_point(|(frame, _)| *frame <= old));
        later_cut.is_some_and(|(_, first)| index >= *first)
    }

    /// Removes the entries from `first` on, for a record in `frame`.
    pub(super) fn truncate(&mut self, frame: FramePlace, first: LogIndex) {
        let Some(bounds) = self.bounds.filter(|bounds| first <= bounds.last()) else { return };
        while self.cuts.pop_if(|(_, known)| *known >= first).is_some() {}
        self.cuts.push((frame, first));
        self.bounds = first.previous().and_then(|last| IndexRange::new(bounds.first(), last));
        // The index may have entries before the bounds, and the next entry may come before those.
        self.entries.truncate(if self.bounds.is_some() { first } else { LogIndex(0) });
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
        let span = self.entries.span(through.index).filter(|_| keeps_history);
        if span.is_some_and(|span| span.shape.term == through.term) {
            self.history_end = self.history_end.max(Some(through.index));
            return;
        }
        self.history_end = None;
        self.compacted = Some(through);
        // The last cut within the compacted entries may still concern later ones. It also stands for
        // the cuts before it, because a slow reader may still be among these entries.
        let passed = self.cuts.partition_point(|(_, first)| *first <= through.index);
        let lowest = self.cuts.drain(..passed.saturating_sub(1)).next();
        if let (Some((_, lowest)), Some((_, first))) = (lowest, self.cuts.first_mut()) {
            *first = lowest;
        }
        let Some(bounds) = self.bounds.filter(|bounds| through.index >= bounds.first()) else {
            return;
        };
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
}
