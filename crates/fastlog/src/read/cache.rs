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
use crate::read::block::{Block, end_of};
use crate::read::runs::{Publisher, Runs};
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
    /// The newest batches, in log order. The first `written` of them are already in the
    /// file and will be joined into `blocks`. The others are not written yet.
    recent: VecDeque<Block>,
    written: usize,
    /// Length of the first `written` batches, in bytes.
    written_bytes: usize,
    /// Older frames. The flag is set when a block is read, and cleared when eviction passes it
    /// over.
    blocks: BTreeMap<FramePlace, (Block, bool)>,
    /// The keys of `blocks`, in the order in which eviction visits them.
    order: VecDeque<FramePlace>,
    /// Memory used by `blocks`, in bytes.
    held_bytes: u64,
    /// Cache misses that are queued for loading.
    misses: VecDeque<(FramePlace, u64)>,
    /// The end of the written part of the log.
    end: FramePlace,
    publisher: Publisher,
    /// The groups whose newest entries are being read. Their appends are published at once, which
    /// other groups need not pay for.
    followed: BTreeSet<GroupNo>,
}

impl FrameCache {
    /// An empty cache for a log that ends at `end`.
    pub(crate) fn new(memory: Memory, end: FramePlace) -> FrameCache {
        FrameCache {
            memory,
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

    /// What readers search without the lock.
    pub(crate) fn runs(&self) -> Arc<Runs> {
        Arc::clone(&self.publisher.runs)
    }

    /// Lets the next readers find the entries of `range` without the lock, as far as they are in
    /// memory.
    pub(crate) fn publish(&mut self, tables: &mut Tables, number: GroupNo, range: IndexRange) {
        if !self.keeps_written() {
            return;
        }
        tables.edits.get_or_insert_default();
        let Some((group, Some(bounds))) = tables.group(number).map(|it| (it, it.bounds)) else {
            return;
        };
        let mut next = bounds.intersection(range).map(IndexRange::first);
        while let Some(index) = next.filter(|next| *next <= range.last().min(bounds.last()))
            && let Some(span) = group.entries.span(index)
            && let Some((_, block)) = self.find_entry(span, index)
        {
            let last = self.publisher.publish((number, &group.entries), (bounds, index), &block);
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
                    _ = self.followed.remove(&group)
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
        match self.memory {
            Memory::Index => 0,
            Memory::Eager { budget_bytes } | Memory::Lazy { budget_bytes, .. } => budget_bytes,
        }
    }

    /// Bytes of written frames in memory.
    pub(crate) fn held_bytes(&self) -> u64 {
        self.held_bytes.saturating_add(self.written_bytes as u64)
    }

    /// Adds the next batch of the log.
    pub(crate) fn push(&mut self, place: FramePlace, bytes: &Arc<Vec<u8>>) {
        self.recent.push_back(Block { place, bytes: SharedBytes::from(Arc::clone(bytes)) });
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

    fn join(&mut self, tables: &mut Tables) {
        let (mut blocks, mut released): (Vec<(FramePlace, Vec<u8>)>, _) = (Vec::new(), Vec::new());
        for Block { place, bytes } in self.recent.drain(..self.written.min(self.recent.len())) {
            released.push(place);
            match blocks.last_mut() {
                Some((first, joined)) if end_of(*first, joined.len()) == place => {
                    joined.extend_from_slice(&bytes);
                }
                _ => blocks.push((place, bytes.to_vec())),
            }
        }
        (self.written, self.written_bytes) = (0, 0);
        let runs: Vec<_> =
            released.into_iter().flat_map(|place| self.publisher.release(place)).collect();
        for (place, bytes) in blocks {
            self.insert(Block { place, bytes: SharedBytes::from(bytes) });
        }
        // The entries of groups that are being read are published again, in the joined blocks.
        let mut read = BTreeMap::new();
        for (group, first, was_read) in runs {
            let known = read.entry(group).or_insert((first, false));
            *known = (first.min(known.0), known.1 || was_read);
        }
        for (group, (first, was_read)) in read {
            match IndexRange::new(first, LogIndex(u64::MAX)).filter(|_| was_read) {
                Some(range) => self.publish(tables, group, range),
                None => _ = self.followed.remove(&group),
            }
        }
    }

    /// Caches a block, and evicts others to stay within the budget.
    pub(crate) fn insert(&mut self, block: Block) {
        let (place, new_bytes) = (block.place, block.held_bytes());
        let Some(others_max) = self.budget_bytes().checked_sub(new_bytes) else { return };
        while self.held_bytes > others_max
            && let Some(place) = self.order.pop_front()
        {
            let was_read = self.blocks.get_mut(&place).map(|(_, read)| std::mem::take(read));
            match was_read.map(|was_read| self.publisher.take_was_read(place) || was_read) {
                // Second chance.
                Some(true) => self.order.push_back(place),
                Some(false) => self.remove(place),
                // It was removed already.
                None => {}
            }
        }
        self.held_bytes += new_bytes;
        match self.blocks.insert(place, (block, false)) {
            Some((replaced, _)) => {
                self.held_bytes -= replaced.held_bytes();
                self.publisher.release(place);
            }
            None => self.order.push_back(place),
        }
    }

    fn remove(&mut self, place: FramePlace) {
        if let Some((block, _)) = self.blocks.remove(&place) {
            self.held_bytes -= block.held_bytes();
            self.publisher.release(place);
        }
    }

    pub(crate) fn remove_segments(&mut self, segments: &BTreeSet<SegmentNo>) {
        for segment in segments.iter().copied() {
            let later = self.blocks.range(FramePlace { segment, offset: 0 }..);
            let places = later.map(|(place, _)| *place).take_while(|it| it.segment == segment);
            Vec::from_iter(places).into_iter().for_each(|place| self.remove(place));
        }
        self.order.retain(|place| !segments.contains(&place.segment));
    }

    /// The block that holds the frame at `place`, if it is in memory.
    pub(crate) fn find(&mut self, place: FramePlace) -> Option<&Block> {
        if self.is_recent(place) {
            let next = self.recent.partition_point(|batch| batch.place <= place);
            return self.recent.get(next - 1).filter(|batch| batch.holds(place));
        }
        let (_, (block, read)) = self.blocks.range_mut(..=place).next_back()?;
        *read |= block.holds(place);
        Some(&*block).filter(|block| block.holds(place))
    }

    /// The block that holds the entry `index` of `span`, and the part of the span in its frame.
    pub(crate) fn find_entry(&mut self, span: Span, index: LogIndex) -> Option<(Span, Block)> {
        if !span.is_wide() {
            return Some((span, self.find(span.frame)?.clone()));
        }
        // Blocks may begin and end anywhere among the frames of the span.
        let end =
            FramePlace { offset: span.frame.offset + u64::from(span.wide_bytes), ..span.frame };
        let blocks = self.blocks.range_mut(..end).rev().map(|(_, known)| known);
        blocks.take_while(|(block, _)| block.end() > span.frame).find_map(|(block, read)| {
            let part = block.parts(span, span.frame).find(|part| part.range.contains(index))?;
            *read = true;
            Some((part, block.clone()))
        })
    }

    /// Whether the frame at `place` belongs to one of the newest batches, which are in `recent`.
    fn is_recent(&self, place: FramePlace) -> bool {
        self.recent.front().is_some_and(|first| first.place <= place)
    }

    /// After a cache miss, queues the frames in the `len` bytes at `place` to be loaded.
    /// Returns whether this is a new request.
    pub(crate) fn request_load(&mut self, place: FramePlace, len: u64) -> bool {
        let is_new = self.misses.len() < MISSES_MAX && !self.misses.contains(&(place, len));
        if is_new {
            self.misses.push_back((place, len));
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
            let (place, wanted) = self.misses.pop_front()?;
            let before = self.blocks.range(..=place).next_back();
            let is_loaded = before.is_some_and(|(_, (block, _))| block.holds(place));
            if place >= self.end || self.is_recent(place) || is_loaded {
                continue;
            }
            let next_block = self.blocks.range(place..).next().map(|(next, _)| *next);
            let next_recent = self.recent.front().map(|batch| batch.place);
            let end = [next_block, next_recent, Some(self.end)].into_iter().flatten().min();
            // If `end` is in a later segment, this segment can be read to its end.
            let end = end.filter(|end| end.segment == place.segment);
            let len = end.map_or(u64::MAX, |end| end.offset - place.offset);
            return Some((place, len.min(wanted).min(prefetch_bytes)));
        }
    }
}
