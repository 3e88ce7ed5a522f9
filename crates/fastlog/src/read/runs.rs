//! Entries in memory that readers find without the writers' lock.
//!
//! A run is a range of a group's entries that have one shape and lie in one block of the frame
//! cache. The runs are in a skip list, keyed by group and first index. They only repeat what the
//! index and the cache know, so any run may be removed at any time: a reader that finds none takes
//! the lock, and publishes the run for the next. Only the holder of the lock changes the list.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Included;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crossbeam_epoch::{Guard, pin};
use crossbeam_skiplist::base::SkipList;

use crate::format::{EntryView, FramePlace, GroupNo};
use crate::read::block::Block;
use crate::support::threads::AtomicU64;
use crate::tables::index::{EntryIndex, Shape, Span};
use raftlog_model::{Entry, EntryExtra, IndexRange, LogIndex, SharedBytes, Term};

type Key = (GroupNo, LogIndex);

struct Run {
    bytes: SharedBytes,
    shape: Shape,
    /// For each entry, a range of `bytes`: the payload if the shape is plain, else the encoded entry.
    ranges: Box<[(u32, u32)]>,
    /// Tells the cache that the block is in use.
    was_read: AtomicBool,
}

impl Run {
    /// The run around `index`, whose frame is in `block`, and its first index.
    fn around(
        entries: &EntryIndex,
        (bounds, index): (IndexRange, LogIndex),
        block: &Block,
    ) -> Option<(LogIndex, Run)> {
        let mut first = entries.span(index)?;
        let shape = first.shape;
        let mut ranges = Vec::new();
        if first.is_wide() {
            // The block may have only some frames of the span, so no other span joins this run.
            let is_live = |part: &Span| part.range.intersection(bounds).is_some();
            let mut parts = block.parts(first, first.frame).filter(is_live).peekable();
            first = *parts.peek()?;
            parts.try_for_each(|part| add_ranges(&mut ranges, (&part, bounds), block))?;
        } else {
            let span_at = |index: Option<LogIndex>| {
                let span = entries.span(index.filter(|index| bounds.contains(*index))?)?;
                (span.shape == shape && !span.is_wide() && block.holds(span.frame)).then_some(span)
            };
            while let Some(earlier) = span_at(first.range.first().previous()) {
                first = earlier;
            }
            for span in std::iter::successors(Some(first), |span| span_at(span.range.last().next()))
            {
                add_ranges(&mut ranges, (&span, bounds), block)?;
            }
        }
        let (bytes, ranges, was_read) = (block.bytes.clone(), ranges.into(), false.into());
        Some((first.range.first().max(bounds.first()), Run { bytes, shape, ranges, was_read }))
    }

    #[inline]
    fn entry(&self, index: LogIndex, position: usize) -> Option<Entry> {
        let (start, end) = *self.ranges.get(position)?;
        let (start, end) = (usize::try_from(start).ok()?, usize::try_from(end).ok()?);
        // A store at every read would make the readers fight over the cache line.
        if !self.was_read.load(Ordering::Relaxed) {
            self.was_read.store(true, Ordering::Relaxed);
        }
        let Shape { term, kind, kind_code, is_plain } = self.shape;
        if is_plain {
            let (payload, extra) = (Some(self.bytes.slice(start..end)?), EntryExtra::default());
            return Some(Entry { index, term, kind, kind_code, payload, extra });
        }
        EntryView::decode(&self.bytes, start, index, Some(term)).ok()?.to_entry(&self.bytes)
    }
}

/// Adds the ranges of those entries of `span` that are within `bounds`.
fn add_ranges(
    ranges: &mut Vec<(u32, u32)>,
    (span, bounds): (&Span, IndexRange),
    block: &Block,
) -> Option<()> {
    let records = block.records_at(span.frame)?;
    let mut add = |start: usize, end: usize| {
        ranges.push((u32::try_from(start).ok()?, u32::try_from(end).ok()?));
        Some(())
    };
    if let Some(payload) = span.payload() {
        return add(records + payload.start, records + payload.end);
    }
    let mut at = records + usize::try_from(span.at).ok()?;
    for index in (span.range.first().0..=span.range.last().0).map(LogIndex) {
        let view = EntryView::decode(&block.bytes, at, index, Some(span.shape.term)).ok()?;
        at = view.span.end;
        let range = view.payload.filter(|_| span.shape.is_plain).unwrap_or(view.span);
        if bounds.contains(index) {
            add(range.start, range.end)?;
        }
    }
    Some(())
}

/// The readers' side.
pub(crate) struct Runs {
    list: SkipList<Key, Run>,
    /// Grows after the runs of removed entries are gone, and before those of new entries appear.
    removals: AtomicU64,
}

impl Runs {
    /// The run that has an entry, and the entry's position in it.
    #[inline]
    fn find<'g>(&'g self, (group, index): Key, guard: &'g Guard) -> Option<(&'g Run, usize)> {
        let found = self.list.upper_bound(Included(&(group, index)), guard)?;
        let ((found_group, first), run) = (*found.key(), found.value());
        let position = usize::try_from(index.0.checked_sub(first.0)?).ok()?;
        (found_group == group && position < run.ranges.len()).then_some((run, position))
    }

    /// Keeps the runs from being freed. `None` if there are none, as in a log without a cache.
    #[inline]
    fn guard(&self) -> Option<Guard> {
        (!self.list.is_empty()).then(pin)
    }

    #[inline]
    pub(crate) fn entry(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        let guard = self.guard()?;
        let (run, position) = self.find((group, index), &guard)?;
        run.entry(index, position)
    }

    pub(crate) fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        Some(self.find((group, index), &self.guard()?)?.0.shape.term)
    }

    /// All entries of `range`, unless one is in no run or a write has removed entries meanwhile.
    pub(crate) fn entries(&self, group: GroupNo, range: IndexRange) -> Option<Vec<Entry>> {
        self.find((group, range.last()), &self.guard()?)?;
        let removals = self.removals.load(Ordering::SeqCst);
        let (mut entries, mut next) = (Vec::new(), Some(range.first()));
        while let Some(first) = next.filter(|next| *next <= range.last()) {
            let guard = pin();
            let (run, start) = self.find((group, first), &guard)?;
            for (position, index) in (start..run.ranges.len()).zip(first.0..=range.last().0) {
                entries.push(run.entry(LogIndex(index), position)?);
                next = LogIndex(index).next();
            }
            drop(guard);
            if self.removals.load(Ordering::SeqCst) != removals {
                return None;
            }
        }
        Some(entries)
    }
}

/// The side of whoever holds the lock.
pub(crate) struct Publisher {
    pub(crate) runs: Arc<Runs>,
    /// The runs that were published for each block. Some may be gone, or be those of another block.
    keys: BTreeMap<FramePlace, BTreeSet<Key>>,
}

impl Publisher {
    pub(crate) fn new() -> Publisher {
        let list = SkipList::new(crossbeam_epoch::default_collector().clone());
        let runs = Arc::new(Runs { list, removals: AtomicU64::new(0) });
        Publisher { runs, keys: BTreeMap::new() }
    }

    /// Publishes the run around an entry that is within `bounds`, and whose frame is in `block`.
    /// Returns the last index of the run.
    pub(crate) fn publish(
        &mut self,
        (group, entries): (GroupNo, &EntryIndex),
        (bounds, index): (IndexRange, LogIndex),
        block: &Block,
    ) -> Option<LogIndex> {
        let guard = &pin();
        let last = |run: &Run, position: usize| {
            LogIndex(index.0 + (run.ranges.len() - 1 - position) as u64)
        };
        if let Some((run, position)) = self.runs.find((group, index), guard) {
            return Some(last(run, position));
        }
        let (first, run) = Run::around(entries, (bounds, index), block)?;
        let last = last(&run, usize::try_from(index.0 - first.0).ok()?);
        self.remove_overlapping(group, IndexRange::new(first, last)?, guard);
        self.runs.list.insert((group, first), run, guard).release(guard);
        self.keys.entry(block.place).or_default().insert((group, first));
        Some(last)
    }

    /// Removes the runs of entries that a write has removed.
    pub(crate) fn withdraw(&mut self, group: GroupNo, range: IndexRange) {
        self.remove_overlapping(group, range, &pin());
        self.runs.removals.fetch_add(1, Ordering::SeqCst);
    }

    fn remove_overlapping(&self, group: GroupNo, range: IndexRange, guard: &Guard) {
        while let Some(found) = self.runs.list.upper_bound(Included(&(group, range.last())), guard)
        {
            let (found_group, first) = *found.key();
            let skipped = range.first().0.saturating_sub(first.0);
            if found_group != group || skipped >= found.value().ranges.len() as u64 {
                return;
            }
            found.remove();
        }
    }

    /// Whether a run of the block was read since the last call.
    pub(crate) fn take_was_read(&self, block: FramePlace) -> bool {
        let Some(keys) = self.keys.get(&block) else { return false };
        let guard = &pin();
        let runs = keys.iter().filter_map(|key| self.runs.list.get(key, guard));
        runs.filter(|run| run.value().was_read.swap(false, Ordering::Relaxed)).count() > 0
    }

    /// Removes the runs of a block that leaves the cache. Returns the key of each, and whether it
    /// was read.
    pub(crate) fn release(&mut self, block: FramePlace) -> Vec<(GroupNo, LogIndex, bool)> {
        let Some(keys) = self.keys.remove(&block) else { return Vec::new() };
        let guard = &pin();
        let runs = keys.iter().filter_map(|key| self.runs.list.get(key, guard));
        let removed = runs.filter(|run| run.remove());
        let read = removed
            .map(|run| (run.key().0, run.key().1, run.value().was_read.load(Ordering::Relaxed)))
            .collect();
        // Otherwise this thread would keep the memory until it has removed many more runs.
        guard.flush();
        read
    }
}
