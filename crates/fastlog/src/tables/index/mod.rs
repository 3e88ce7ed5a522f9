//! The in-memory index that maps a Raft group's entries to their positions in the files.
//!
//! The index is a list of chunks, and each chunk is a list of spans. A record holds the entries
//! that were appended to a group at once. A span is a range of entries in one record that have the
//! same shape (mainly term and kind); their lengths may differ. Each span takes 20 bytes. So the
//! index takes about 20 bytes per entry for a log that was written entry by entry, and almost
//! nothing for a log that was written in large batches.
//!
//! The [`BulkWriter`](crate::BulkWriter) writes many small frames. A wide span covers a series of
//! them, each of which holds nothing but one span. A reader finds its parts in the frames.

mod chunk;
mod span;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use crate::format::SegmentNo;
use crate::tables::index::chunk::CHUNK_SPANS;
pub(crate) use crate::tables::index::chunk::{BETWEEN_SPANS_BYTES, Chunk, Stretch, record_bytes};
pub(crate) use crate::tables::index::span::{Shape, Span, spans_of};
use raftlog_model::{IndexRange, LogIndex, Term};

/// The index of one group.
#[derive(Default)]
pub(crate) struct EntryIndex {
    /// In the order of their entries. After damage, there may be holes between the chunks.
    chunks: VecDeque<ListedChunk>,
    /// The entries that were pushed last, as far as they have one term. Some may be compacted.
    newest: Option<(IndexRange, Term)>,
}

struct ListedChunk {
    /// A copy of the chunk's first index, so that a search need not follow the pointer.
    first: LogIndex,
    chunk: Arc<Chunk>,
}

impl EntryIndex {
    /// Adds entries whose indexes are higher than all existing ones.
    pub(crate) fn push(&mut self, span: &Span) {
        let term = span.shape.term;
        let mut newest = span.range;
        if let Some((earlier, earlier_term)) = self.newest
            && earlier_term == term
            && earlier.last().next() == Some(newest.first())
        {
            newest = IndexRange::new(earlier.first(), newest.last()).unwrap_or(newest);
        }
        self.newest = Some((newest, term));
        match self.chunks.back_mut() {
            Some(last) if last.chunk.has_room(span) => Arc::make_mut(&mut last.chunk).push(span),
            _ => {
                let first = span.range.first();
                let mut chunk = Chunk::starting(first);
                chunk.push(span);
                self.chunks.push_back(ListedChunk { first, chunk: Arc::new(chunk) });
            }
        }
    }

    pub(super) fn newest_of_one_term(&self) -> Option<(IndexRange, Term)> {
        self.newest
    }

    /// Like [`EntryIndex::push`]. Returns what the span adds to [`EntryIndex::live_bytes`].
    #[inline]
    pub(super) fn push_and_measure(&mut self, span: &Span) -> u64 {
        self.push(span);
        let Some(last) = self.chunks.back() else { return 0 };
        last.chunk.slots.last().map_or(0, |slot| slot.bytes(last.first).into())
    }

    /// Removes all entries from `first_removed` on.
    pub(crate) fn truncate(&mut self, first_removed: LogIndex) {
        self.newest = None;
        let kept_chunks = self.chunks.partition_point(|listed| listed.first < first_removed);
        self.chunks.truncate(kept_chunks);
        if let Some(last) = self.chunks.back_mut()
            && last.chunk.last >= first_removed
        {
            Arc::make_mut(&mut last.chunk).truncate(first_removed);
        }
    }

    /// Puts `spans`, which hold the entries of `range`, in the place of the spans that held them.
    /// A copy ends where a span ends, or within a wide span, which the writer of the copy may have
    /// seen in parts. If it ends elsewhere, the rest of that span is missing until the next record
    /// of the same batch brings it.
    pub(crate) fn relocate(&mut self, range: IndexRange, spans: &[Span]) {
        // The chunk before the copy is rebuilt too, or each copy would get a chunk of its own.
        let before = range.first().previous().unwrap_or(range.first());
        let begin = self.position_reaching(before);
        let end = self.chunks.partition_point(|listed| listed.first <= range.last()).max(begin);
        let mut rebuilt =
            EntryIndex { chunks: self.chunks.drain(begin..end).collect(), newest: None };
        let chunk_with_later_entries = match rebuilt.chunks.back() {
            Some(last) if last.chunk.last > range.last() => Some(Arc::clone(&last.chunk)),
            _ => None,
        };
        rebuilt.truncate(range.first());
        for span in spans {
            rebuilt.push(span);
        }
        if let Some(chunk) = &chunk_with_later_entries {
            for span in chunk.spans() {
                if let Some(rest) = part_after(span, range.last()) {
                    rebuilt.push(&rest);
                }
            }
        }
        for (position, listed) in (begin..).zip(rebuilt.chunks) {
            self.chunks.insert(position, listed);
        }
    }

    /// The position of the first chunk that ends at or after `index`.
    #[inline]
    fn position_reaching(&self, index: LogIndex) -> usize {
        self.chunks.partition_point(|listed| listed.chunk.last < index)
    }

    /// Calls `visit` with segments and the bytes that the entries from `first` on take in them. A
    /// segment may come several times. Only the chunks that overlap `window` count.
    pub(crate) fn live_bytes(
        &self,
        first: LogIndex,
        window: IndexRange,
        mut visit: impl FnMut(SegmentNo, u64),
    ) {
        for listed in self.chunks.range(self.position_reaching(window.first())..) {
            if listed.first > window.last() {
                break;
            }
            listed.chunk.live_bytes(first, &mut visit);
        }
    }

    /// `range`, extended by the chunks that a change of its entries may rebuild.
    pub(super) fn chunks_around(&self, range: IndexRange) -> IndexRange {
        let before = range.first().previous().and_then(|index| self.chunk(index));
        let first = before.map_or(range.first(), |chunk| chunk.first);
        let last = self.chunk(range.last()).map_or(range.last(), |chunk| chunk.last);
        IndexRange::new(first, last).unwrap_or(range)
    }

    /// The spans in `segments` that have entries at or after `from`.
    pub(crate) fn spans_in<'i>(
        &'i self,
        segments: &'i BTreeSet<SegmentNo>,
        from: LogIndex,
    ) -> impl Iterator<Item = Span> + 'i {
        let later = self.chunks.range(self.position_reaching(from)..);
        let candidates = later.filter(|listed| listed.chunk.touches(segments));
        candidates.flat_map(move |listed| listed.chunk.spans_in(segments, from))
    }

    /// Removes the chunks in which all entries are compacted. `last` is the last compacted index.
    /// The first of the remaining chunks may still contain compacted entries.
    pub(crate) fn compact(&mut self, last: LogIndex) {
        while self.chunks.front().is_some_and(|oldest| oldest.chunk.last <= last) {
            self.chunks.pop_front();
        }
    }

    /// The chunk that contains the entry `index`.
    pub(crate) fn chunk(&self, index: LogIndex) -> Option<&Arc<Chunk>> {
        if let Some(newest) = self.chunks.back()
            && newest.first <= index
        {
            return Some(&newest.chunk).filter(|chunk| index <= chunk.last);
        }
        // First guess the chunk's position by assuming that each span has one entry. If the guess
        // is wrong, use a binary search.
        let first = self.chunks.front()?.first;
        let guess = usize::try_from(index.0.checked_sub(first.0)?).ok()? / CHUNK_SPANS;
        let has_index = |chunk: &Chunk| chunk.first <= index && index <= chunk.last;
        if let Some(guessed) = self.chunks.get(guess)
            && has_index(&guessed.chunk)
        {
            return Some(&guessed.chunk);
        }
        let next = self.chunks.partition_point(|listed| listed.first <= index);
        let found = self.chunks.get(next.checked_sub(1)?)?;
        if has_index(&found.chunk) { Some(&found.chunk) } else { None }
    }

    /// The span that contains the entry `index`.
    pub(crate) fn span(&self, index: LogIndex) -> Option<Span> {
        self.chunk(index)?.span(index)
    }

    /// The lowest index at or above `from` that has an entry.
    pub(crate) fn first_at_or_after(&self, from: LogIndex) -> Option<LogIndex> {
        let listed = self.chunks.get(self.position_reaching(from))?;
        Some(from.max(listed.first))
    }

    /// How many entries exist in `range`.
    pub(crate) fn count(&self, range: IndexRange) -> u64 {
        let in_chunk = |listed: &ListedChunk| {
            IndexRange::new(listed.first, listed.chunk.last)?.intersection(range)
        };
        self.chunks.iter().filter_map(in_chunk).map(IndexRange::count).sum()
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.chunks.iter().flat_map(|listed| listed.chunk.spans())
    }
}

/// What remains of `span` after a copy that ends with the entry `last_copied`. Only a wide span can
/// remain in part, because a reader finds its entries in the frames. Any other span would need the
/// offset of its new first entry, which is unknown.
fn part_after(span: Span, last_copied: LogIndex) -> Option<Span> {
    if span.range.first() > last_copied {
        return Some(span);
    }
    if !span.is_wide() {
        return None;
    }
    let range = IndexRange::new(last_copied.next()?, span.range.last())?;
    Some(Span { range, lengths: None, ..span })
}

#[cfg(test)]
mod tests {
    use super::chunk::{Shared, Slot};
    use super::span::Lengths;
    use super::*;
    use crate::format::FramePlace;
    use raftlog_model::{EntryKind, Term};

    /// A span of plain entries. `number` determines its other fields.
    fn span(first: u64, last: u64, number: u32) -> Span {
        let range = IndexRange::new(LogIndex(first), LogIndex(last)).expect("a range");
        let len = number % 900 + 1;
        let count = u32::try_from(range.count()).expect("few");
        Span {
            range,
            frame: FramePlace { segment: SegmentNo(7 + u64::from(number / 400)), offset: 8192 },
            at: number,
            wide_bytes: 0,
            shape: Shape {
                term: Term(3),
                kind: EntryKind::Command,
                kind_code: None,
                is_plain: true,
            },
            lengths: Some(Lengths {
                encoded: len * count + 9,
                payload: len * count,
                payload_max: len,
            }),
        }
    }

    fn index_of(spans: &[Span]) -> EntryIndex {
        let mut index = EntryIndex::default();
        for span in spans {
            index.push(span);
        }
        index
    }

    /// Spans of one entry each.
    fn single_spans(first: u64, last: u64) -> Vec<Span> {
        (first..=last).map(|index| span(index, index, index as u32)).collect()
    }

    /// The indexes of all entries.
    fn indexes(index: &EntryIndex) -> Vec<u64> {
        let next = |from: &LogIndex| index.first_at_or_after(from.next()?);
        std::iter::successors(index.first_at_or_after(LogIndex(0)), next)
            .map(|index| index.0)
            .collect()
    }

    #[test]
    fn every_field_of_a_span_round_trips() {
        let mut spans = single_spans(250, 1030);
        spans.extend([
            span(1031, 200_000, 5),
            span(200_001, 200_002, 6),
            Span { at: 0, wide_bytes: 30_000, ..span(200_003, 200_003, 7) },
        ]);
        let index = index_of(&spans);
        assert!(index.spans().eq(spans.iter().copied()));
        for span in &spans {
            assert_eq!(index.span(span.range.first()), Some(*span));
            assert_eq!(index.span(span.range.last()), Some(*span));
        }
        assert_eq!(index.span(LogIndex(249)), None);
        assert_eq!(index.span(LogIndex(200_004)), None);
        assert_eq!(index.count(IndexRange::ALL), 200_003 - 249);
    }

    #[test]
    fn an_entry_takes_less_than_22_bytes() {
        let index = index_of(&single_spans(1, 100_000));
        // An estimate of what the `Arc` and the allocator need for each chunk.
        let overhead = 32;
        let of = |ListedChunk { chunk, .. }: &ListedChunk| {
            let slots = chunk.slots.capacity() * size_of::<Slot>();
            size_of::<Chunk>() + overhead + slots + chunk.shared.capacity() * size_of::<Shared>()
        };
        let list = index.chunks.capacity() * size_of::<ListedChunk>();
        let bytes = index.chunks.iter().map(of).sum::<usize>() + list;
        assert!(bytes < 22 * 100_000, "{bytes}");
    }

    #[test]
    fn a_truncation_does_not_affect_readers_and_drops_stale_lengths() {
        let mut index = index_of(&[span(1, 10, 1), span(11, 30, 2)]);
        let old_chunk = Arc::clone(index.chunk(LogIndex(20)).expect("exists"));
        index.truncate(LogIndex(16));
        index.push(&span(16, 16, 9));
        assert_eq!(old_chunk.span(LogIndex(16)), Some(span(11, 30, 2)));
        assert_eq!(index.span(LogIndex(16)), Some(span(16, 16, 9)));
        let truncated = index.span(LogIndex(12)).expect("exists");
        assert_eq!((truncated.range.last(), truncated.lengths), (LogIndex(15), None));
        index.truncate(LogIndex(11));
        assert_eq!(index.spans().collect::<Vec<_>>(), [span(1, 10, 1)]);
        index.truncate(LogIndex(0));
        assert_eq!(index.first_at_or_after(LogIndex(0)), None);
    }

    #[test]
    fn a_copy_of_some_frames_keeps_the_rest_of_a_wide_span() {
        let wide = Span { at: 0, wide_bytes: 9_000, ..span(1, 60, 1) };
        let mut index = index_of(&[wide, span(61, 70, 2)]);
        let copy = span(1, 20, 900);
        index.relocate(copy.range, &[copy]);
        let rest = Span { range: span(21, 60, 0).range, lengths: None, ..wide };
        assert_eq!(index.spans().collect::<Vec<_>>(), [copy, rest, span(61, 70, 2)]);
    }

    #[test]
    fn a_compaction_removes_whole_chunks() {
        let mut index = index_of(&single_spans(1, 1000));
        // Chunks have 256 entries here, so the first two are removed.
        index.compact(LogIndex(600));
        assert_eq!(indexes(&index), (513..=1000).collect::<Vec<_>>());
        index.compact(LogIndex(u64::MAX));
        assert!(indexes(&index).is_empty());
    }

    #[test]
    fn holes_stay_holes_and_the_lowest_and_highest_index_can_be_used() {
        let index = index_of(&[0, 1, 5, u64::MAX].map(|at| span(at, at, 4)));
        assert_eq!(indexes(&index), [0, 1, 5, u64::MAX]);
        assert_eq!(index.span(LogIndex(3)), None);
        assert_eq!(index.count(IndexRange::ALL), 4);
    }

    #[test]
    fn entries_of_one_kind_are_summarized_over_several_spans() {
        let index = index_of(&[span(1, 10, 1), span(11, 11, 2), span(12, 20, 3)]);
        let summary = |first: u64, last: u64| {
            let range = IndexRange::new(LogIndex(first), LogIndex(last)).expect("a range");
            index.chunk(LogIndex(first))?.summary(range)
        };
        let all = summary(1, 20).expect("known");
        assert_eq!((all.range.last(), all.payload_bytes), (LogIndex(20), 2 * 10 + 3 + 4 * 9));
        assert_eq!(all.payload_bytes_max, 4);
        assert_eq!(summary(1, 15).expect("known").range.last(), LogIndex(11), "only whole spans");
        assert_eq!(summary(2, 20), None, "the lengths in a part of a span are unknown");
    }
}
