//! Entries in memory that readers find without the writers' lock.
//!
//! A run is a range of a group's entries that have the same shape and lie in one block of the frame
//! cache. The runs are in a skip list, keyed by group and first index. They only duplicate what is
//! in the index and the cache, so any run may be removed at any time: a reader that finds no run
//! takes the lock, and publishes the run for later readers. Only the holder of the lock changes the
//! list.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Included;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crossbeam_epoch::{Guard, pin};
use crossbeam_skiplist::base::SkipList;

use crate::format::{EntryView, FramePlace, GroupNo};
use crate::read::block::Block;
use crate::support::threads::AtomicU64;
use crate::tables::index::{EntryIndex, Shape, Span};
use raftlog_model::{Entry, EntryExtra, IndexRange, LogIndex, SharedBytes, Term};

/// Identifies an entry. A run is stored under the key of its first entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    group: GroupNo,
    index: LogIndex,
}

struct Run {
    /// The bytes of the whole block.
    bytes: SharedBytes,
    shape: Shape,
    /// For each entry, a range of `bytes`: the payload if the shape is plain, and otherwise the
    /// encoded entry.
    ranges: Box<[Range<u32>]>,
    /// Tells the cache that the block is in use.
    was_read: AtomicBool,
}

impl Run {
    /// Builds the longest run that contains the entry `index`, whose frame is in `block`. Returns
    /// the run's first index and the run.
    fn around(
        entries: &EntryIndex,
        bounds: IndexRange,
        index: LogIndex,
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
            for part in parts {
                add_ranges(&mut ranges, &part, bounds, block)?;
            }
        } else {
            let joinable_span = |index: Option<LogIndex>| {
                let index = index?;
                if !bounds.contains(index) {
                    return None;
                }
                let span = entries.span(index)?;
                let can_join = span.shape == shape && !span.is_wide() && block.holds(span.frame);
                can_join.then_some(span)
            };
            while let Some(earlier) = joinable_span(first.range.first().previous()) {
                first = earlier;
            }
            let mut next = Some(first);
            while let Some(span) = next {
                add_ranges(&mut ranges, &span, bounds, block)?;
                next = joinable_span(span.range.last().next());
            }
        }
        let first_index = first.range.first().max(bounds.first());
        let run = Run {
            bytes: block.bytes.clone(),
            shape,
            ranges: ranges.into(),
            was_read: AtomicBool::new(false),
        };
        Some((first_index, run))
    }

    /// The last index of this run, given that the entry `index` is at `position`.
    fn last_index(&self, index: LogIndex, position: usize) -> LogIndex {
        let later_entries = self.ranges.len() - 1 - position;
        LogIndex(index.0 + later_entries as u64)
    }

    #[inline]
    fn entry(&self, index: LogIndex, position: usize) -> Option<Entry> {
        let range = self.ranges.get(position)?;
        let start = usize::try_from(range.start).ok()?;
        let end = usize::try_from(range.end).ok()?;
        // A store at every read would make the readers contend for the CPU cache line.
        if !self.was_read.load(Ordering::Relaxed) {
            self.was_read.store(true, Ordering::Relaxed);
        }
        let Shape { term, kind, kind_code, is_plain } = self.shape;
        if is_plain {
            let payload = Some(self.bytes.slice(start..end)?);
            let extra = EntryExtra::default();
            return Some(Entry { index, term, kind, kind_code, payload, extra });
        }
        let view = EntryView::decode(&self.bytes, start, index, Some(term)).ok()?;
        view.to_entry(&self.bytes)
    }
}

/// Adds the ranges of those entries of `span` that are within `bounds`.
fn add_ranges(
    ranges: &mut Vec<Range<u32>>,
    span: &Span,
    bounds: IndexRange,
    block: &Block,
) -> Option<()> {
    let records = block.records_at(span.frame)?;
    let mut add = |start: usize, end: usize| {
        ranges.push(u32::try_from(start).ok()?..u32::try_from(end).ok()?);
        Some(())
    };
    if let Some(payload) = span.payload() {
        return add(records + payload.start, records + payload.end);
    }
    let mut at = records + usize::try_from(span.at).ok()?;
    for index in (span.range.first().0..=span.range.last().0).map(LogIndex) {
        let view = EntryView::decode(&block.bytes, at, index, Some(span.shape.term)).ok()?;
        at = view.span.end;
        let range = match view.payload {
            Some(payload) if span.shape.is_plain => payload,
            _ => view.span,
        };
        if bounds.contains(index) {
            add(range.start, range.end)?;
        }
    }
    Some(())
}

/// The published runs, which readers search without the lock.
pub(crate) struct Runs {
    list: SkipList<Key, Run>,
    /// Incremented after the runs of removed entries are gone, and before the runs of new entries
    /// appear. A reader of several runs checks it, so that it never mixes old and new entries.
    removals: AtomicU64,
}

impl Runs {
    /// The run that contains the entry `key`, and the entry's position in that run.
    #[inline]
    fn find<'g>(&'g self, key: Key, guard: &'g Guard) -> Option<(&'g Run, usize)> {
        let found = self.list.upper_bound(Included(&key), guard)?;
        let first = *found.key();
        let run = found.value();
        let position = usize::try_from(key.index.0.checked_sub(first.index.0)?).ok()?;
        let is_in_run = first.group == key.group && position < run.ranges.len();
        is_in_run.then_some((run, position))
    }

    /// Keeps the runs from being freed. `None` if there are no runs, as in a log without a cache.
    #[inline]
    fn guard(&self) -> Option<Guard> {
        if self.list.is_empty() { None } else { Some(pin()) }
    }

    #[inline]
    pub(crate) fn entry(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        let guard = self.guard()?;
        let (run, position) = self.find(Key { group, index }, &guard)?;
        run.entry(index, position)
    }

    pub(crate) fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        let guard = self.guard()?;
        let (run, _) = self.find(Key { group, index }, &guard)?;
        Some(run.shape.term)
    }

    /// All entries of `range`. `None` if an entry is in no run, or if a write has removed entries
    /// during the call.
    pub(crate) fn entries(&self, group: GroupNo, range: IndexRange) -> Option<Vec<Entry>> {
        // Return before collecting any entries if the end of the range is not published.
        self.find(Key { group, index: range.last() }, &self.guard()?)?;
        let removals = self.removals.load(Ordering::SeqCst);
        let mut entries = Vec::new();
        let mut next = Some(range.first());
        while let Some(first) = next
            && first <= range.last()
        {
            let guard = pin();
            let (run, start) = self.find(Key { group, index: first }, &guard)?;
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

/// Adds and removes runs. Only the holder of the lock has access to it.
pub(super) struct Publisher {
    pub(super) runs: Arc<Runs>,
    /// The keys of the runs that were published for each block. The run under a key may since have
    /// been removed, or replaced by a run of another block.
    keys: BTreeMap<FramePlace, BTreeSet<Key>>,
}

/// A run that was removed because its block left the cache.
#[derive(Clone, Copy)]
pub(super) struct ReleasedRun {
    pub(super) group: GroupNo,
    pub(super) first: LogIndex,
    pub(super) was_read: bool,
}

impl Publisher {
    pub(super) fn new() -> Publisher {
        let list = SkipList::new(crossbeam_epoch::default_collector().clone());
        let runs = Arc::new(Runs { list, removals: AtomicU64::new(0) });
        Publisher { runs, keys: BTreeMap::new() }
    }

    /// Publishes the run around the entry `index`, which is within the group's `bounds` and whose
    /// frame is in `block`. Returns the last index of the run.
    pub(super) fn publish(
        &mut self,
        group: GroupNo,
        entries: &EntryIndex,
        bounds: IndexRange,
        index: LogIndex,
        block: &Block,
    ) -> Option<LogIndex> {
        let guard = &pin();
        if let Some((run, position)) = self.runs.find(Key { group, index }, guard) {
            return Some(run.last_index(index, position));
        }
        let (first, run) = Run::around(entries, bounds, index, block)?;
        let position = usize::try_from(index.0 - first.0).ok()?;
        let last = run.last_index(index, position);
        self.remove_overlapping(group, IndexRange::new(first, last)?, guard);
        let key = Key { group, index: first };
        self.runs.list.insert(key, run, guard).release(guard);
        self.keys.entry(block.place).or_default().insert(key);
        Some(last)
    }

    /// Removes the runs of entries that a write has removed.
    pub(super) fn withdraw(&mut self, group: GroupNo, range: IndexRange) {
        self.remove_overlapping(group, range, &pin());
        self.runs.removals.fetch_add(1, Ordering::SeqCst);
    }

    fn remove_overlapping(&self, group: GroupNo, range: IndexRange, guard: &Guard) {
        let last = Key { group, index: range.last() };
        while let Some(found) = self.runs.list.upper_bound(Included(&last), guard) {
            let first = *found.key();
            let entries_before_range = range.first().0.saturating_sub(first.index.0);
            let ends_before_range = entries_before_range >= found.value().ranges.len() as u64;
            if first.group != group || ends_before_range {
                return;
            }
            found.remove();
        }
    }

    /// Whether a run of the block was read since the last call. Clears the flag of every such run.
    pub(super) fn take_was_read(&self, block: FramePlace) -> bool {
        let Some(keys) = self.keys.get(&block) else { return false };
        let guard = &pin();
        let mut was_read = false;
        for run in keys.iter().filter_map(|key| self.runs.list.get(key, guard)) {
            was_read |= run.value().was_read.swap(false, Ordering::Relaxed);
        }
        was_read
    }

    /// Removes the runs of a block that leaves the cache.
    pub(super) fn release(&mut self, block: FramePlace) -> Vec<ReleasedRun> {
        let Some(keys) = self.keys.remove(&block) else { return Vec::new() };
        let guard = &pin();
        let mut released = Vec::new();
        for run in keys.iter().filter_map(|key| self.runs.list.get(key, guard)) {
            if run.remove() {
                let Key { group, index: first } = *run.key();
                let was_read = run.value().was_read.load(Ordering::Relaxed);
                released.push(ReleasedRun { group, first, was_read });
            }
        }
        // Otherwise this thread would keep the memory until it has removed many more runs.
        guard.flush();
        released
    }
}
