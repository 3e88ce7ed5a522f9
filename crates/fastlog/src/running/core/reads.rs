//! Reads from a running log. Entries in memory are read without touching a file, and without the lock
//! if they are in a [run](crate::read::runs). Other entries are read by a [`RangeReader`].

use std::ops::ControlFlow;
use std::sync::Arc;

use super::Core;
use crate::error::Error;
use crate::format::{EntryView, FramePlace, GroupNo};
use crate::options::Memory;
use crate::read::block::Block;
use crate::read::range::{Lookup, RangeReader, Source};
use crate::running::chore::Chore;
use crate::running::state::State;
use crate::tables::index::{Chunk, Span};
use raftlog_model::{Entry, EntryRef, IndexRange, LogIndex, SharedBytes, Term};

/// A span whose frame is in the cache.
struct CachedSpan {
    span: Span,
    /// The entries of the span that the reader wants.
    wanted: IndexRange,
    /// The records of the span's frame.
    records: SharedBytes,
}

impl CachedSpan {
    /// Decodes the wanted entries. `None` if that fails, or if `visit` returns `None`.
    #[inline]
    fn walk(&self, mut visit: impl FnMut(EntryView) -> Option<()>) -> Option<()> {
        let CachedSpan { span, wanted, records } = self;
        let mut at = usize::try_from(span.at).ok()?;
        let mut skip = wanted.first().0 - span.range.first().0;
        for index in (wanted.first().0..=wanted.last().0).map(LogIndex) {
            let view = EntryView::decode_after(records, at, skip, index, span.shape.term).ok()?;
            at = view.span.end;
            skip = 0;
            visit(view)?;
        }
        Some(())
    }

    /// The part of `range` after this span.
    fn rest_of(&self, range: IndexRange) -> Option<IndexRange> {
        IndexRange::new(self.span.range.last().next()?, range.last())
    }
}

impl Core {
    pub(crate) fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        if let Some(term) = self.runs.term(group, index) {
            return Some(term);
        }
        let state = self.state();
        let group = state.tables.group(group)?;
        if group.bounds.is_some_and(|bounds| bounds.contains(index)) {
            return group.entries.span(index).map(|span| span.shape.term);
        }
        group.compacted.filter(|last| last.index == index).map(|last| last.term)
    }

    /// One entry from memory; `None` if it must be read from the file.
    #[inline]
    pub(crate) fn entry_in_memory(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        self.runs.entry(group, index).or_else(|| self.entry_under_lock(group, index))
    }

    fn entry_under_lock(&self, group: GroupNo, index: LogIndex) -> Option<Entry> {
        let (span, records) = {
            let state = &mut *self.state();
            // Later reads then find these entries without the lock.
            state.cache.publish(&mut state.tables, group, IndexRange::single(index));
            let group = state.tables.group(group)?;
            if !group.bounds?.contains(index) {
                return None;
            }
            let (span, block) = state.cache.find_entry(group.entries.span(index)?, index)?;
            (span, block.records(span.frame)?)
        };
        let skip = index.0 - span.range.first().0;
        let at = usize::try_from(span.at).ok()?;
        let view = EntryView::decode_after(&records, at, skip, index, span.shape.term).ok()?;
        view.to_entry(&records)
    }

    /// The entries of `range` that a group has; `None` if one of them must be read from the file.
    pub(crate) fn entries_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<Vec<Entry>> {
        if let Some(entries) = self.runs.entries(group, range) {
            return Some(entries);
        }
        let spans = {
            let state = &mut *self.state();
            state.cache.publish(&mut state.tables, group, range);
            spans_in_memory(state, group, range)?
        };
        decode(spans)
    }

    /// Like [`Core::entries_in_memory`], but neither uses nor publishes runs.
    pub(crate) fn entries_under_lock(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<Vec<Entry>> {
        let spans = spans_in_memory(&mut self.state(), group, range)?;
        decode(spans)
    }

    /// Calls `visit` for the entries of `range`, until one is missing or is not in memory. The lock is not held
    /// meanwhile.
    #[inline]
    pub(crate) fn visit_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
        mut visit: impl FnMut(EntryRef<'_>) -> ControlFlow<()>,
    ) {
        let mut left = Some(range);
        while let Some(range) = left {
            let Some(cached) = first_span_in_memory(&mut self.state(), group, range) else {
                return;
            };
            let walked = cached.walk(|view| {
                let bytes = |range| cached.records.get(range).unwrap_or_default();
                visit(view.into_ranges().map(bytes)).continue_value()
            });
            left = walked.and_then(|()| cached.rest_of(range));
        }
    }

    /// A reader for the entries of `range` that a group has; `None` if it has none of them.
    pub(crate) fn range_reader(
        self: &Arc<Self>,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<RangeReader> {
        let bounds = self.state().tables.group(group)?.bounds?;
        let lookup = Arc::<Core>::clone(self);
        let source = Source { files: Arc::clone(&self.files), lookup, uid: self.uid, live: true };
        Some(RangeReader::new(source, group, bounds.intersection(range)?))
    }

    /// Names the group in an error that reports damage to its entries.
    #[cold]
    pub(crate) fn with_group(&self, group: GroupNo, mut error: Error) -> Error {
        if let Error::Fault(fault) = &mut error {
            fault.group = self.state().tables.group(group).map(|group| group.id.clone());
        }
        error
    }
}

/// The spans that hold the group's entries in `range`; `None` if one of them is not in the cache.
/// They are collected under one lock, so no write falls between two.
fn spans_in_memory(
    state: &mut State,
    number: GroupNo,
    range: IndexRange,
) -> Option<Vec<CachedSpan>> {
    let mut spans = Vec::new();
    let Some(group) = state.tables.group(number) else { return Some(spans) };
    let mut left = group.bounds.and_then(|bounds| bounds.intersection(range));
    while let Some(range) = left {
        let cached = first_span_in_memory(state, number, range)?;
        left = cached.rest_of(range);
        spans.push(cached);
    }
    Some(spans)
}

/// The span with the first entry of `range`; `None` if the group lacks that entry, or it is not in the cache.
fn first_span_in_memory(
    state: &mut State,
    group: GroupNo,
    range: IndexRange,
) -> Option<CachedSpan> {
    let group = state.tables.group(group)?;
    if !group.bounds?.contains(range.first()) {
        return None;
    }
    let (span, block) =
        state.cache.find_entry(group.entries.span(range.first())?, range.first())?;
    let records = block.records(span.frame)?;
    Some(CachedSpan { span, wanted: span.range.intersection(range)?, records })
}

fn decode(spans: Vec<CachedSpan>) -> Option<Vec<Entry>> {
    let mut entries = Vec::with_capacity(spans.len());
    for cached in spans {
        cached.walk(|view| {
            entries.push(view.to_entry(&cached.records)?);
            Some(())
        })?;
    }
    Some(entries)
}

impl Lookup for Core {
    fn chunk(&self, group: GroupNo, index: LogIndex) -> Option<Arc<Chunk>> {
        self.state().tables.chunk(group, index)
    }

    fn was_only_moved(&self, group: GroupNo, index: LogIndex, old: FramePlace) -> bool {
        self.state().tables.group(group).is_some_and(|group| group.was_only_moved(index, old))
    }

    fn was_replaced(&self, group: GroupNo, index: LogIndex, old: &Span) -> bool {
        self.state().tables.group(group).is_none_or(|group| group.was_replaced(index, old))
    }

    fn knows_all_purges(&self) -> bool {
        true
    }

    fn block(&self, place: FramePlace) -> Option<Block> {
        let cache_is_unused = self.memory == Memory::Index && !self.promise.is_memory_first();
        if cache_is_unused {
            return None;
        }
        self.state().cache.find(place).cloned()
    }

    fn loads_frames(&self) -> bool {
        matches!(self.memory, Memory::Lazy { .. })
    }

    fn request_load(&self, place: FramePlace, len: u64) {
        let mut state = self.state();
        if state.cache.request_load(place, len) {
            self.wake_thread(&mut state, Chore::Load);
        }
    }
}
