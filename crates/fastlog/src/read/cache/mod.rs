//! The frame cache. A frame is a batch as it is stored in the file, or a part of a large batch.
//!
//! With the memory-first strategy, frames stay in the cache at least until they are written. With
//! [`Memory::Eager`] and [`Memory::Lazy`], frames that were written or read are kept, too. Such
//! frames are kept in blocks of consecutive frames. When the cache exceeds its memory budget, it
//! evicts blocks that were not read recently (second-chance policy).

mod loading;

pub(crate) use loading::{load, load_uncompacted};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crate::format::{FramePlace, GroupNo, SegmentNo};
use crate::options::Memory;
use crate::read::block::Block;
use crate::read::loans::{Lender, MemoryLoan};
use crate::read::runs::{Publisher, ReleasedRun, Runs};
use crate::tables::groups::{Edit, Tables};
use crate::tables::index::Span;
use raftlog_model::{IndexRange, LogIndex, SharedBytes};

/// Written batches are joined into blocks of this size, because each block has some memory
/// overhead.
const JOIN_BYTES: usize = 64 << 10;
/// Maximum number of cache misses queued for loading.
/// Further requests are ignored.
const MISSES_MAX: usize = 64;

pub(crate) struct FrameCache {
    memory: Memory,
    lender: Arc<Lender>,
    /// The newest batches, in log order. The first `written` of them are already in the
    /// file and will be joined into `blocks`. The others are not written yet.
    recent: VecDeque<Block>,
    written: usize,
    /// Length of the first `written` batches, in bytes.
    written_bytes: usize,
    /// Older frames.
    blocks: BTreeMap<FramePlace, CachedBlock>,
    /// The keys of `blocks`, in the order in which eviction visits them.
    order: VecDeque<FramePlace>,
    /// Memory used by `blocks`, in bytes.
    held_bytes: u64,
    /// Cache misses that are queued for loading.
    misses: VecDeque<Miss>,
    /// The end of the written part of the log.
    end: FramePlace,
    publisher: Publisher,
    /// The groups whose newest entries are being read. Only their appends are published at once, so
    /// that appends to other groups avoid this cost.
    followed: BTreeSet<GroupNo>,
}

struct CachedBlock {
    block: Block,
    /// Set when the block is read, and cleared when eviction gives the block a second chance.
    was_read: bool,
}

/// A request to load the frames that begin in the `len` bytes at `place`.
#[derive(PartialEq, Eq)]
struct Miss {
    place: FramePlace,
    len: u64,
}

fn whole_budget_bytes(memory: Memory) -> u64 {
    match memory {
        Memory::Index => 0,
        Memory::Eager { budget_bytes } | Memory::Lazy { budget_bytes, .. } => budget_bytes,
    }
}

impl FrameCache {
    /// An empty cache for a log that ends at `end`.
    pub(crate) fn new(memory: Memory, end: FramePlace) -> FrameCache {
        FrameCache {
            memory,
            lender: Arc::new(Lender::new(whole_budget_bytes(memory))),
            recent: VecDeque::new(),
            written: 0,
            written_bytes: 0,
            blocks: BTreeMap::new(),
            order: VecDeque::new(),
            held_bytes: 0,
            misses: VecDeque::new(),
            end,
            publisher: Publisher::new(),
            followed: BTreeSet::new(),
        }
    }

    /// The published runs, which readers search without the lock.
    pub(crate) fn runs(&self) -> Arc<Runs> {
        Arc::clone(&self.publisher.runs)
    }

    /// Lets the next readers find the entries of `range` without the lock, as far as they are in
    /// memory.
    pub(crate) fn publish(&mut self, tables: &mut Tables, number: GroupNo, range: IndexRange) {
        if !self.keeps_written() {
            return;
        }
        // From now on, the tables record their edits for `follow_edits`.
        tables.edits.get_or_insert_default();
        let Some(group) = tables.group(number) else { return };
        let Some(bounds) = group.bounds else { return };
        let last_wanted = range.last().min(bounds.last());
        let mut next = bounds.intersection(range).map(IndexRange::first);
        while let Some(index) = next
            && index <= last_wanted
            && let Some(span) = group.entries.span(index)
            && let Some((_, block)) = self.find_entry(span, index)
        {
            let last = self.publisher.publish(number, &group.entries, bounds, index, &block);
            if last == Some(bounds.last()) {
                self.followed.insert(number);
            }
            next = last.and_then(LogIndex::next);
        }
    }

    /// Brings the runs up to date with the batch that was just applied to `tables`.
    pub(crate) fn follow_edits(&mut self, tables: &mut Tables) {
        let Some(mut edits) = tables.edits.take() else { return };
        // All removals come first, so that no reader sees a part of the batch and then old entries.
        for edit in &edits {
            if let Edit::Removed(group, range) = edit {
                self.publisher.withdraw(*group, *range);
            }
        }
        for edit in edits.drain(..) {
            match edit {
                Edit::Appended(group, range) if self.followed.contains(&group) => {
                    self.publish(tables, group, range);
                }
                Edit::Removed(group, _) if tables.group(group).is_none() => {
                    self.followed.remove(&group);
                }
                _ => {}
            }
        }
        tables.edits = Some(edits);
    }

    /// Whether frames stay in memory once they are written.
    pub(crate) fn keeps_written(&self) -> bool {
        self.memory != Memory::Index
    }

    fn budget_bytes(&self) -> u64 {
        whole_budget_bytes(self.memory).saturating_sub(self.lender.lent_bytes())
    }

    pub(crate) fn new_loan(&self) -> MemoryLoan {
        MemoryLoan::new(Arc::clone(&self.lender))
    }

    /// Bytes of written frames in memory, and of the loans.
    pub(crate) fn held_bytes(&self) -> u64 {
        let of_frames = self.held_bytes.saturating_add(self.written_bytes as u64);
        of_frames.saturating_add(self.lender.lent_bytes())
    }

    /// Adds the next batch of the log.
    #[inline]
    pub(crate) fn push(&mut self, place: FramePlace, bytes: &Arc<Vec<u8>>) {
        self.recent.push_back(Block { place, bytes: SharedBytes::from(Arc::clone(bytes)) });
    }

    /// Lets go of the last batch, which must not be written yet, so that it can be extended and pushed again.
    #[inline]
    pub(crate) fn pop(&mut self) {
        self.recent.pop_back();
    }

    /// Records that the next `count` batches were written, and that the file now ends at `end`.
    pub(crate) fn record_written(&mut self, tables: &mut Tables, count: usize, end: FramePlace) {
        self.end = end;
        if self.recent.is_empty() {
            return;
        }
        if !self.keeps_written() {
            self.recent.drain(..count.min(self.recent.len()));
            return;
        }
        let new = self.recent.iter().skip(self.written).take(count);
        self.written_bytes += new.map(|batch| batch.bytes.len()).sum::<usize>();
        self.written += count;
        if self.written_bytes >= JOIN_BYTES {
            self.join(tables);
        }
    }

    /// Moves the written batches from `recent` to `blocks`, and joins adjacent batches.
    fn join(&mut self, tables: &mut Tables) {
        let count = self.written.min(self.recent.len());
        let batches = Vec::from_iter(self.recent.drain(..count));
        self.written = 0;
        self.written_bytes = 0;
        let mut released = Vec::new();
        for batch in &batches {
            released.extend(self.publisher.release(batch.place));
        }
        for adjacent in batches.chunk_by(|one, next| one.end() == next.place) {
            self.insert_joined(adjacent);
        }
        self.publish_again(tables, released);
    }

    fn insert_joined(&mut self, adjacent: &[Block]) {
        let Some(first) = adjacent.first() else { return };
        let mut bytes = Vec::with_capacity(adjacent.iter().map(|batch| batch.bytes.len()).sum());
        for batch in adjacent {
            bytes.extend_from_slice(&batch.bytes);
        }
        self.insert(Block { place: first.place, bytes: SharedBytes::from(bytes) });
    }

    /// Publishes the entries of `released` runs again, now in the joined blocks, if any of their
    /// group's runs was read. The other groups of these runs are no longer followed.
    fn publish_again(&mut self, tables: &mut Tables, released: Vec<ReleasedRun>) {
        let mut merged_by_group = BTreeMap::new();
        for run in released {
            let merged = merged_by_group.entry(run.group).or_insert(run);
            merged.first = merged.first.min(run.first);
            merged.was_read |= run.was_read;
        }
        for ReleasedRun { group, first, was_read } in merged_by_group.into_values() {
            if was_read && let Some(range) = IndexRange::new(first, LogIndex(u64::MAX)) {
                self.publish(tables, group, range);
            } else {
                self.followed.remove(&group);
            }
        }
    }

    /// Caches a block, and evicts others to stay within the budget.
    pub(crate) fn insert(&mut self, block: Block) {
        let place = block.place;
        let new_bytes = block.held_bytes();
        let Some(others_max) = self.budget_bytes().checked_sub(new_bytes) else { return };
        self.evict_down_to(others_max);
        self.held_bytes += new_bytes;
        match self.blocks.insert(place, CachedBlock { block, was_read: false }) {
            Some(replaced) => {
                self.held_bytes -= replaced.block.held_bytes();
                self.publisher.release(place);
            }
            None => self.order.push_back(place),
        }
    }

    /// Evicts blocks until they use at most `bytes_max`. A block that was read since eviction last
    /// visited it gets a second chance.
    fn evict_down_to(&mut self, bytes_max: u64) {
        while self.held_bytes > bytes_max
            && let Some(place) = self.order.pop_front()
        {
            // The block may have been removed already.
            let Some(cached) = self.blocks.get_mut(&place) else { continue };
            let was_block_read = std::mem::take(&mut cached.was_read);
            let was_run_read = self.publisher.take_was_read(place);
            if was_block_read || was_run_read {
                self.order.push_back(place);
            } else {
                self.remove(place);
            }
        }
    }

    fn remove(&mut self, place: FramePlace) {
        if let Some(cached) = self.blocks.remove(&place) {
            self.held_bytes -= cached.block.held_bytes();
            self.publisher.release(place);
        }
    }

    pub(crate) fn remove_segments(&mut self, segments: &BTreeSet<SegmentNo>) {
        for segment in segments.iter().copied() {
            let later = self.blocks.range(FramePlace { segment, offset: 0 }..);
            let later = later.map(|(place, _)| *place);
            let in_segment = Vec::from_iter(later.take_while(|place| place.segment == segment));
            for place in in_segment {
                self.remove(place);
            }
        }
        self.order.retain(|place| !segments.contains(&place.segment));
    }

    /// The block that holds the frame at `place`, if it is in memory.
    pub(crate) fn find(&mut self, place: FramePlace) -> Option<&Block> {
        if self.is_recent(place) {
            let next = self.recent.partition_point(|batch| batch.place <= place);
            return self.recent.get(next - 1).filter(|batch| batch.holds(place));
        }
        let (_, cached) = self.blocks.range_mut(..=place).next_back()?;
        if !cached.block.holds(place) {
            return None;
        }
        cached.was_read = true;
        Some(&cached.block)
    }

    /// The block that holds the entry `index` of `span`, and the part of the span in its frame.
    pub(crate) fn find_entry(&mut self, span: Span, index: LogIndex) -> Option<(Span, Block)> {
        if !span.is_wide() {
            return Some((span, self.find(span.frame)?.clone()));
        }
        // Blocks may begin and end anywhere among the frames of the span.
        let end_offset = span.frame.offset + u64::from(span.wide_bytes);
        let end = FramePlace { offset: end_offset, ..span.frame };
        for (_, CachedBlock { block, was_read }) in self.blocks.range_mut(..end).rev() {
            if block.end() <= span.frame {
                break;
            }
            let part = block.parts(span, span.frame).find(|part| part.range.contains(index));
            if let Some(part) = part {
                *was_read = true;
                return Some((part, block.clone()));
            }
        }
        None
    }

    /// Whether the frame at `place` belongs to one of the newest batches, which are in `recent`.
    fn is_recent(&self, place: FramePlace) -> bool {
        self.recent.front().is_some_and(|first| first.place <= place)
    }

    /// After a cache miss, queues the frames in the `len` bytes at `place` to be loaded.
    /// Returns whether this is a new request.
    pub(crate) fn request_load(&mut self, place: FramePlace, len: u64) -> bool {
        let miss = Miss { place, len };
        let is_new = self.misses.len() < MISSES_MAX && !self.misses.contains(&miss);
        if is_new {
            self.misses.push_back(miss);
        }
        is_new
    }

    pub(crate) fn has_misses(&self) -> bool {
        !self.misses.is_empty()
    }

    /// The next frame to load, and how many bytes to read from its beginning: at most
    /// `prefetch_bytes`, and not beyond the start of the next frame that is already in memory.
    pub(crate) fn next_miss(&mut self) -> Option<(FramePlace, u64)> {
        let Memory::Lazy { prefetch_bytes, .. } = self.memory else { return None };
        loop {
            let Miss { place, len: wanted } = self.misses.pop_front()?;
            let before = self.blocks.range(..=place).next_back();
            let is_loaded = before.is_some_and(|(_, cached)| cached.block.holds(place));
            if place >= self.end || self.is_recent(place) || is_loaded {
                continue;
            }
            let next_block = self.blocks.range(place..).next().map(|(next, _)| *next);
            let next_recent = self.recent.front().map(|batch| batch.place);
            let end = [next_block, next_recent, Some(self.end)].into_iter().flatten().min();
            let len = match end {
                Some(end) if end.segment == place.segment => end.offset - place.offset,
                // `end` is in a later segment, so this segment can be read to its end.
                _ => u64::MAX,
            };
            return Some((place, len.min(wanted).min(prefetch_bytes)));
        }
    }
}
