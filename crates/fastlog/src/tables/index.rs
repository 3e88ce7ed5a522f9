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

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use crate::files::segment_reader::READ_BYTES;
use crate::format::{
    EntriesRecord, EntryView, FRAME_HEADER_BYTES, FramePlace, Malformed, Op, Records, SegmentNo,
};
use raftlog_model::{AppendTime, EntryKind, HeadRun, IndexRange, LogIndex, Term};

const CHUNK_SPANS: usize = 256;
/// The value of [`Slot::payload`] for a span whose lengths are unknown, because some of its entries
/// were removed.
const UNKNOWN: u32 = u32::MAX;
/// The most that the frames of a wide span take. To read one entry, all of them are read, which at
/// this size costs little more than the call. The index of 1 GB then has 32,768 spans.
const WIDE_BYTES_MAX: u64 = 32 << 10;
/// What a record takes before its first index: type, length, group and count.
const RECORD_HEAD_BYTES: u32 = 8;
/// An entry has at least its flags and its kind.
const ENTRY_BYTES_MIN: u64 = 2;
/// What may lie between two appends of a group that has the log to itself: headers and a hard state.
pub(crate) const BETWEEN_SPANS_BYTES: u64 = 96;
/// Set in [`Slot::at`] if its other bits are [`Span::wide_bytes`]. No payload is that long.
const WIDE: u32 = 1 << 31;

/// What the entries of a span have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) term: Term,
    pub(crate) kind: EntryKind,
    pub(crate) kind_code: Option<u32>,
    /// Whether an entry has a payload and no other optional field. If so, the encoded entry ends
    /// with the payload.
    pub(crate) is_plain: bool,
}

impl Shape {
    #[inline]
    fn of(view: &EntryView) -> Shape {
        let has_extra = view.extensions.is_some()
            || !view.note.is_empty()
            || view.appended_at != AppendTime::Absent;
        Shape {
            term: view.term,
            kind: view.kind,
            kind_code: view.kind_code,
            is_plain: view.payload.is_some() && !has_extra,
        }
    }
}

/// Consecutive entries that have the same shape. They are in one record, unless the span is wide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) range: IndexRange,
    /// The frame that contains the entries, or the first frame of a wide span.
    pub(crate) frame: FramePlace,
    /// Where the first entry begins in the frame's payload, in bytes; 0 in a wide span.
    pub(crate) at: u32,
    /// The length of the frames of a wide span, with the fillers between them; 0 in other spans.
    pub(crate) wide_bytes: u32,
    pub(crate) shape: Shape,
    /// `None` if some entries of the span were removed, because the lengths of the remaining
    /// entries are then unknown.
    pub(crate) lengths: Option<Lengths>,
}

/// Lengths of the entries in a span, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lengths {
    /// All encoded entries together.
    pub(crate) encoded: u32,
    /// All payloads together.
    pub(crate) payload: u32,
    /// The longest payload.
    pub(crate) payload_max: u32,
}

impl Span {
    /// A span of one entry.
    #[inline]
    pub(crate) fn of(frame: FramePlace, view: &EntryView) -> Span {
        Span {
            range: IndexRange::single(view.index),
            frame,
            at: to_u32(view.span.start),
            wide_bytes: 0,
            shape: Shape::of(view),
            lengths: Some(Lengths::of(view)),
        }
    }

    pub(crate) fn is_wide(&self) -> bool {
        self.wide_bytes > 0
    }

    /// Whether the span is wide, and `place` is among its frames.
    pub(crate) fn covers(&self, place: FramePlace) -> bool {
        let skip = place.offset.checked_sub(self.frame.offset);
        place.segment == self.frame.segment
            && skip.is_some_and(|skip| skip < self.wide_bytes.into())
    }

    /// This span and `next` as one wide span, if they are alike and close enough. `next` must have
    /// the next entries, in the next frame with records, which ends at the offset `end`.
    pub(crate) fn joined(&self, next: &Span, end: u64) -> Option<Span> {
        let bytes = end.checked_sub(self.frame.offset)?;
        let (ours, theirs) = self.lengths.zip(next.lengths)?;
        if bytes > WIDE_BYTES_MAX || self.shape != next.shape {
            return None;
        }
        Some(Span {
            range: IndexRange::new(self.range.first(), next.range.last())?,
            at: 0,
            wide_bytes: u32::try_from(bytes).ok()?,
            lengths: Some(ours.plus(theirs)),
            ..*self
        })
    }

    /// The part of a wide span that is in `records`, the payload of its frame at `frame`.
    pub(crate) fn part_in(&self, frame: FramePlace, records: &[u8]) -> Option<Span> {
        let Op::Entries(entries) = Records::new(records).next_record().ok()??.op else {
            return None;
        };
        let (range, mut walk) = (entries.range.intersection(self.range)?, entries.walk());
        let mut views = std::iter::from_fn(|| walk.next_entry().ok()?);
        let at = to_u32(views.find(|view| view.index == range.first())?.span.start);
        Some(Span { range, frame, at, wide_bytes: 0, shape: self.shape, lengths: None })
    }

    /// The byte range of the entry's payload within the frame's payload. `None` unless the span is
    /// a single plain entry with known lengths.
    pub(crate) fn payload(&self) -> Option<Range<usize>> {
        let lengths = self.lengths.filter(|_| self.shape.is_plain && self.range.count() == 1)?;
        let end = usize::try_from(self.at.checked_add(lengths.encoded)?).ok()?;
        Some(end.checked_sub(usize::try_from(lengths.payload).ok()?)?..end)
    }

    /// Adds the next entry of the same record if it has the same shape. Returns whether it did.
    #[inline]
    fn try_extend(&mut self, view: &EntryView) -> bool {
        let (Some(lengths), Some(range)) =
            (&mut self.lengths, IndexRange::new(self.range.first(), view.index))
        else {
            return false;
        };
        if self.shape != Shape::of(view) {
            return false;
        }
        *lengths = lengths.plus(Lengths::of(view));
        self.range = range;
        true
    }

    /// A summary of the entries, without their contents; `None` if their lengths are unknown.
    pub(crate) fn summary(&self) -> Option<HeadRun> {
        let lengths = self.lengths?;
        Some(HeadRun {
            range: self.range,
            term: self.shape.term,
            kind: self.shape.kind,
            kind_code: self.shape.kind_code,
            payload_bytes: lengths.payload.into(),
            payload_bytes_max: lengths.payload_max.into(),
            encoded_bytes: lengths.encoded.into(),
        })
    }
}

impl Lengths {
    #[inline]
    fn of(view: &EntryView) -> Lengths {
        let payload = to_u32(view.payload.as_ref().map_or(0, Range::len));
        Lengths { encoded: to_u32(view.span.len()), payload, payload_max: payload }
    }

    #[inline]
    fn plus(self, other: Lengths) -> Lengths {
        Lengths {
            encoded: self.encoded.saturating_add(other.encoded),
            payload: self.payload.saturating_add(other.payload),
            payload_max: self.payload_max.max(other.payload_max),
        }
    }
}

fn to_u32(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// Calls `visit` for each span of a record.
///
/// # Errors
/// The first field that cannot be decoded. `visit` was called for the spans before this field.
#[inline]
pub(crate) fn spans_of(
    frame: FramePlace,
    entries: &EntriesRecord<'_>,
    mut visit: impl FnMut(Span),
) -> Result<(), Malformed> {
    let mut walk = entries.walk();
    let mut current: Option<Span> = None;
    while let Some(view) = walk.next_entry()? {
        if !current.as_mut().is_some_and(|span| span.try_extend(&view)) {
            current.replace(Span::of(frame, &view)).into_iter().for_each(&mut visit);
        }
    }
    current.into_iter().for_each(visit);
    Ok(())
}

/// A span as a chunk stores it, in 20 bytes. The fields are those of [`Span`] and [`Lengths`].
#[derive(Clone, Copy, Debug)]
struct Slot {
    frame_offset: u32,
    at: u32,
    encoded: u32,
    payload: u32,
    /// First index of the span, relative to the first index of the chunk.
    index_in_chunk: u16,
    /// Position in [`Chunk::shared`] of the span's remaining fields, which it shares with other
    /// spans.
    shared: u16,
}

impl Slot {
    /// About the size of a record that copies the span, in a chunk that begins with `first`. Never 0,
    /// so that its segment counts as needed.
    fn bytes(&self, first: LogIndex) -> u32 {
        record_bytes(first, self.encoded)
    }

    /// How much may be read for the sake of this span.
    fn readable_bytes(&self, spread: u64) -> u64 {
        (spread * u64::from(self.encoded)).max(u64::from(self.encoded) + BETWEEN_SPANS_BYTES)
    }
}

/// About the size of a record whose entries begin near `first`, and take `encoded` bytes.
pub(crate) fn record_bytes(first: LogIndex, encoded: u32) -> u32 {
    let index_bytes = first.0.max(1).ilog2() / 7 + 1;
    encoded.saturating_add(RECORD_HEAD_BYTES + index_bytes)
}

/// The fields that many spans of a chunk have in common. Each combination is stored once.
#[derive(Clone, Copy, Debug)]
struct Shared {
    segment: SegmentNo,
    shape: Shape,
    /// The longest payload in a span of several entries. 0 for a single entry, because its length
    /// is in the slot.
    payload_max: u32,
    /// The sum of [`Slot::bytes`] over these spans.
    bytes: u32,
}

/// Consecutive spans that are close enough in their file to be read with one call.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stretch {
    /// From the beginning of the first span's frame to the end of the last span.
    pub(crate) bytes: u64,
    pub(crate) spans: usize,
    /// Whether the next span is far away.
    pub(crate) ends_at_gap: bool,
}

/// Spans of consecutive entries. Chunks are copied on write, so a reader that holds one keeps
/// seeing the old entries.
#[derive(Clone, Debug)]
pub(crate) struct Chunk {
    first: LogIndex,
    last: LogIndex,
    slots: Vec<Slot>,
    shared: Vec<Shared>,
}

impl Chunk {
    fn starting(first: LogIndex) -> Chunk {
        Chunk { first, last: first, slots: Vec::new(), shared: Vec::new() }
    }

    /// Whether `span` can be added to the chunk: it must follow directly, and its fields must fit
    /// into a [`Slot`].
    fn has_room(&self, span: &Span) -> bool {
        self.slots.len() < CHUNK_SPANS
            && self.last.next() == Some(span.range.first())
            && span.range.first().0 - self.first.0 <= u64::from(u16::MAX)
    }

    fn push(&mut self, span: &Span) {
        let is_single = span.range.count() == 1;
        let lengths =
            span.lengths.unwrap_or(Lengths { encoded: 0, payload: UNKNOWN, payload_max: 0 });
        let payload_max = if is_single { 0 } else { lengths.payload_max };
        let (segment, shape) = (span.frame.segment, span.shape);
        let is_same = |it: &Shared| {
            it.segment == segment && it.shape == shape && it.payload_max == payload_max
        };
        let known = self.shared.iter().rposition(is_same);
        let number = known.unwrap_or_else(|| {
            self.shared.push(Shared { segment, shape, payload_max, bytes: 0 });
            self.shared.len() - 1
        });
        let slot = Slot {
            frame_offset: u32::try_from(span.frame.offset).unwrap_or(u32::MAX),
            at: if span.is_wide() { WIDE | span.wide_bytes } else { span.at },
            encoded: lengths.encoded,
            payload: lengths.payload,
            index_in_chunk: u16::try_from(span.range.first().0 - self.first.0).unwrap_or(u16::MAX),
            shared: u16::try_from(number).unwrap_or(u16::MAX),
        };
        if let Some(shared) = self.shared.get_mut(number) {
            shared.bytes = shared.bytes.saturating_add(slot.bytes(self.first));
        }
        self.slots.push(slot);
        self.last = span.range.last();
    }

    /// Position of the slot that contains the entry `index`.
    fn slot_of(&self, index: LogIndex) -> Option<usize> {
        let skip = index.0.checked_sub(self.first.0).filter(|_| index <= self.last)?;
        // If each slot has one entry, the position of the slot is `skip`.
        let guess = usize::try_from(skip).ok()?;
        match self.slots.get(guess) {
            Some(slot) if u64::from(slot.index_in_chunk) == skip => Some(guess),
            _ => self
                .slots
                .partition_point(|slot| u64::from(slot.index_in_chunk) <= skip)
                .checked_sub(1),
        }
    }

    fn span_at(&self, number: usize) -> Option<Span> {
        let slot = self.slots.get(number)?;
        let shared = self.shared.get(usize::from(slot.shared))?;
        let index = |slot: &Slot| LogIndex(self.first.0.saturating_add(slot.index_in_chunk.into()));
        let last = match self.slots.get(number + 1) {
            Some(next) => index(next).previous()?,
            None => self.last,
        };
        let range = IndexRange::new(index(slot), last)?;
        let payload_max = if range.count() == 1 { slot.payload } else { shared.payload_max };
        let lengths = Lengths { encoded: slot.encoded, payload: slot.payload, payload_max };
        let (at, wide_bytes) =
            if slot.at & WIDE == 0 { (slot.at, 0) } else { (0, slot.at & !WIDE) };
        Some(Span {
            range,
            frame: FramePlace { segment: shared.segment, offset: slot.frame_offset.into() },
            at,
            wide_bytes,
            shape: shared.shape,
            lengths: (slot.payload != UNKNOWN).then_some(lengths),
        })
    }

    /// The span that contains the entry `index`.
    #[inline]
    pub(crate) fn span(&self, index: LogIndex) -> Option<Span> {
        self.span_at(self.slot_of(index)?)
    }

    fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        (0..self.slots.len()).filter_map(|number| self.span_at(number))
    }

    /// The stretch that begins with the entry `first`, and ends with `last` at the latest. It is at most
    /// `spread` times as long as its entries, apart from their headers.
    pub(crate) fn stretch(&self, first: LogIndex, last: LogIndex, spread: u64) -> Option<Stretch> {
        let slots = self.slots.get(self.slot_of(first)?..=self.slot_of(last.min(self.last))?)?;
        let (begin, mut stretch, mut allowed) = (slots.first()?, Stretch::default(), 0);
        for slot in slots {
            let end = if slot.at & WIDE == 0 {
                FRAME_HEADER_BYTES as u64 + u64::from(slot.at) + u64::from(slot.encoded)
            } else {
                u64::from(slot.at & !WIDE)
            };
            let bytes =
                (u64::from(slot.frame_offset) + end).saturating_sub(begin.frame_offset.into());
            allowed += slot.readable_bytes(spread);
            let is_near =
                self.are_in_one_segment(begin, slot) && bytes > stretch.bytes && bytes <= allowed;
            if stretch.spans > 0 && (!is_near || bytes > READ_BYTES as u64) {
                stretch.ends_at_gap = !is_near;
                break;
            }
            (stretch.bytes, stretch.spans) = (bytes, stretch.spans + 1);
        }
        Some(stretch)
    }

    /// The part of a frame's payload that has the span with the entry `first`, and the group's next
    /// spans as far as `spread` allows. `None` if its end is unknown.
    pub(crate) fn part_of_frame(&self, first: LogIndex, spread: u64) -> Option<Range<usize>> {
        let (begin, later) = self.slots.get(self.slot_of(first)?..)?.split_first()?;
        if begin.at & WIDE != 0 {
            return None;
        }
        let (mut last, mut allowed) = (begin, u64::from(begin.at));
        for slot in later {
            allowed += last.readable_bytes(spread);
            let is_in_frame =
                slot.frame_offset == begin.frame_offset && self.are_in_one_segment(begin, slot);
            if !is_in_frame || slot.at < last.at || u64::from(slot.at) > allowed {
                break;
            }
            last = slot;
        }
        let end = usize::try_from(last.at.checked_add(last.encoded)?).ok()?;
        (last.payload != UNKNOWN).then_some(usize::try_from(begin.at).ok()?..end)
    }

    fn are_in_one_segment(&self, one: &Slot, other: &Slot) -> bool {
        let segment = |slot: &Slot| self.shared.get(usize::from(slot.shared)).map(|it| it.segment);
        one.shared == other.shared || segment(one) == segment(other)
    }

    /// Summarizes the leading entries of `range` that have the same term and kind. A span counts
    /// only if it is completely in `range` and its lengths are known. `None` if the first span does
    /// not count.
    pub(crate) fn summary(&self, range: IndexRange) -> Option<HeadRun> {
        let is_inside =
            |span: &Span| range.contains(span.range.first()) && range.contains(span.range.last());
        let first = self.slot_of(range.first())?;
        let mut summaries = (first..self.slots.len())
            .map_while(|number| self.span_at(number).filter(is_inside)?.summary());
        let mut summary = summaries.next()?;
        while summaries.next().is_some_and(|next| summary.join(&next)) {}
        Some(summary)
    }

    /// Whether a span of this chunk may be in one of `segments`.
    fn touches(&self, segments: &BTreeSet<SegmentNo>) -> bool {
        self.shared.iter().any(|shared| segments.contains(&shared.segment))
    }

    /// The most that `count` of the entries of `slot`, which has `range`, may take. If that is too much,
    /// a purge finds out when it measures the rest. Too little would keep dead entries for ever. The
    /// result grows with each removed entry, so that the purge knows when to measure again.
    fn bytes_of_removed(&self, slot: &Slot, range: IndexRange, count: u64) -> u32 {
        let largest = self.shared.get(usize::from(slot.shared)).map_or(0, |it| it.payload_max);
        let each = (u64::from(slot.encoded) / range.count()).max(largest.into());
        let least_kept = (range.count() - count).saturating_mul(ENTRY_BYTES_MIN);
        let most = u64::from(slot.encoded).saturating_sub(least_kept);
        u32::try_from(each.saturating_mul(count).min(most)).unwrap_or(slot.encoded)
    }

    /// Calls `visit` with a segment and the bytes that entries from `first` on take there.
    fn live_bytes(&self, first: LogIndex, visit: &mut impl FnMut(SegmentNo, u64)) {
        if self.first >= first {
            let used = self.shared.iter().filter(|shared| shared.bytes > 0);
            return used.for_each(|shared| visit(shared.segment, shared.bytes.into()));
        }
        let Some(begin) = self.slot_of(first) else { return };
        if let Some((span, slot)) = self.span_at(begin).zip(self.slots.get(begin)) {
            let dead = self.bytes_of_removed(slot, span.range, first.0 - span.range.first().0);
            visit(span.frame.segment, (slot.bytes(self.first) - dead).into());
        }
        let later = self.slots.get(begin + 1..).unwrap_or_default();
        for slots in later.chunk_by(|one, next| one.shared == next.shared) {
            if let Some(shared) =
                slots.first().and_then(|it| self.shared.get(usize::from(it.shared)))
            {
                visit(
                    shared.segment,
                    slots.iter().map(|slot| u64::from(slot.bytes(self.first))).sum(),
                );
            }
        }
    }

    /// Removes all entries from `first_removed` on, which must not be the chunk's first index.
    fn truncate(&mut self, first_removed: LogIndex) {
        let Some(last) = first_removed.previous() else { return };
        let Some(number) = self.slot_of(last) else { return };
        let cut = self.span_at(number).map(|span| span.range).filter(|range| range.last() > last);
        for slot in self.slots.drain(number + 1..) {
            if let Some(shared) = self.shared.get_mut(usize::from(slot.shared)) {
                shared.bytes = shared.bytes.saturating_sub(slot.bytes(self.first));
            }
        }
        let removed = self.slots.last().zip(cut);
        let removed =
            removed.map(|(slot, it)| self.bytes_of_removed(slot, it, it.last().0 - last.0));
        if let (Some(slot), Some(removed)) = (self.slots.last_mut(), removed) {
            (slot.encoded, slot.payload) = (slot.encoded - removed, UNKNOWN);
            if let Some(shared) = self.shared.get_mut(usize::from(slot.shared)) {
                shared.bytes = shared.bytes.saturating_sub(removed);
            }
        }
        // Otherwise a chunk would gain one each time its entries are copied.
        while self.shared.pop_if(|shared| shared.bytes == 0).is_some() {}
        self.last = last;
    }
}

/// The index of one group: chunks, each with its first index.
#[derive(Default)]
pub(crate) struct EntryIndex(VecDeque<(LogIndex, Arc<Chunk>)>);

impl EntryIndex {
    /// Adds entries whose indexes are higher than all existing ones.
    pub(crate) fn push(&mut self, span: &Span) {
        match self.0.back_mut() {
            Some((_, chunk)) if chunk.has_room(span) => Arc::make_mut(chunk).push(span),
            _ => {
                let first = span.range.first();
                let mut chunk = Chunk::starting(first);
                chunk.push(span);
                self.0.push_back((first, Arc::new(chunk)));
            }
        }
    }

    /// Like [`EntryIndex::push`]. Returns what the span adds to [`EntryIndex::live_bytes`].
    #[inline]
    pub(crate) fn push_and_measure(&mut self, span: &Span) -> u64 {
        self.push(span);
        let slot = self.0.back().and_then(|(first, chunk)| Some(chunk.slots.last()?.bytes(*first)));
        slot.map_or(0, u64::from)
    }

    /// Removes all entries from `first_removed` on.
    pub(crate) fn truncate(&mut self, first_removed: LogIndex) {
        let kept_chunks = self.0.partition_point(|(first, _)| *first < first_removed);
        self.0.truncate(kept_chunks);
        if let Some((_, chunk)) = self.0.back_mut()
            && chunk.last >= first_removed
        {
            Arc::make_mut(chunk).truncate(first_removed);
        }
    }

    /// Puts `spans`, which hold the entries of `range`, in the place of the spans that held them.
    /// A copy ends where a span ends, or within a wide span, which the writer of the copy may have
    /// seen in parts. If it ends elsewhere, the rest of that span is missing until the next record of
    /// the same batch brings it.
    pub(crate) fn relocate(&mut self, range: IndexRange, spans: &[Span]) {
        // The chunk before the copy takes its spans, or each copy would get a chunk of its own.
        let before = range.first().previous().unwrap_or(range.first());
        let begin = self.0.partition_point(|(_, chunk)| chunk.last < before);
        let end = self.0.partition_point(|(first, _)| *first <= range.last()).max(begin);
        let mut new = EntryIndex(self.0.drain(begin..end).collect());
        let last_chunk =
            new.0.back().map(|(_, chunk)| chunk).filter(|it| it.last > range.last()).cloned();
        new.truncate(range.first());
        spans.iter().for_each(|span| new.push(span));
        let later = last_chunk.iter().flat_map(|chunk| chunk.spans());
        let rest_of = |span: Span| {
            if span.range.first() > range.last() {
                return Some(span);
            }
            let rest = IndexRange::new(range.last().next()?, span.range.last())?;
            span.is_wide().then_some(Span { range: rest, lengths: None, ..span })
        };
        later.filter_map(rest_of).for_each(|span| new.push(&span));
        for (position, chunk) in (begin..).zip(new.0) {
            self.0.insert(position, chunk);
        }
    }

    /// Calls `visit` with segments and the bytes that the entries from `first` on take in them. A
    /// segment may come several times. Only the chunks that overlap `window` count.
    pub(crate) fn live_bytes(
        &self,
        first: LogIndex,
        window: IndexRange,
        mut visit: impl FnMut(SegmentNo, u64),
    ) {
        let begin = self.0.partition_point(|(_, chunk)| chunk.last < window.first());
        let chunks = self.0.range(begin..).take_while(|(start, _)| *start <= window.last());
        chunks.for_each(|(_, chunk)| chunk.live_bytes(first, &mut visit));
    }

    /// `range`, extended by the chunks that a change of its entries may rebuild.
    pub(crate) fn chunks_around(&self, range: IndexRange) -> IndexRange {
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
        let begin = self.0.partition_point(|(_, chunk)| chunk.last < from);
        let chunks = self.0.range(begin..).filter(|(_, chunk)| chunk.touches(segments));
        chunks.flat_map(move |(_, chunk)| {
            let is_wanted = move |number: &usize| {
                let shared = chunk
                    .slots
                    .get(*number)
                    .and_then(|it| chunk.shared.get(usize::from(it.shared)));
                shared.is_some_and(|shared| segments.contains(&shared.segment))
            };
            let numbers = chunk.slot_of(from).unwrap_or(0)..chunk.slots.len();
            numbers.filter(is_wanted).filter_map(|number| chunk.span_at(number))
        })
    }

    /// Removes the chunks in which all entries are compacted. `last` is the last compacted index.
    /// The first of the remaining chunks may still contain compacted entries.
    pub(crate) fn compact(&mut self, last: LogIndex) {
        while self.0.front().is_some_and(|(_, chunk)| chunk.last <= last) {
            self.0.pop_front();
        }
    }

    /// The chunk that contains the entry `index`.
    pub(crate) fn chunk(&self, index: LogIndex) -> Option<&Arc<Chunk>> {
        // First guess the chunk's position by assuming that each span has one entry. If the guess
        // is wrong, use a binary search.
        let (first, _) = self.0.front()?;
        let guess = usize::try_from(index.0.checked_sub(first.0)?).ok()? / CHUNK_SPANS;
        let holds = |chunk: &&Arc<Chunk>| chunk.first <= index && index <= chunk.last;
        self.0.get(guess).map(|(_, chunk)| chunk).filter(holds).or_else(|| {
            let next = self.0.partition_point(|(first, _)| *first <= index);
            self.0.get(next.checked_sub(1)?).map(|(_, chunk)| chunk).filter(holds)
        })
    }

    /// The span that contains the entry `index`.
    pub(crate) fn span(&self, index: LogIndex) -> Option<Span> {
        self.chunk(index)?.span(index)
    }

    /// The lowest index at or above `from` that has an entry.
    pub(crate) fn first_at_or_after(&self, from: LogIndex) -> Option<LogIndex> {
        let chunk = self.0.partition_point(|(_, chunk)| chunk.last < from);
        self.0.get(chunk).map(|(first, _)| from.max(*first))
    }

    /// How many entries exist in `range`.
    pub(crate) fn count(&self, range: IndexRange) -> u64 {
        let in_chunk = |(first, chunk): &(LogIndex, Arc<Chunk>)| {
            IndexRange::new(*first, chunk.last)?.intersection(range)
        };
        self.0.iter().filter_map(in_chunk).map(IndexRange::count).sum()
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.0.iter().flat_map(|(_, chunk)| chunk.spans())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        spans.iter().for_each(|span| index.push(span));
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
        let of = |(_, chunk): &(LogIndex, Arc<Chunk>)| {
            let slots = chunk.slots.capacity() * size_of::<Slot>();
            size_of::<Chunk>() + overhead + slots + chunk.shared.capacity() * size_of::<Shared>()
        };
        let list = index.0.capacity() * size_of::<(LogIndex, Arc<Chunk>)>();
        let bytes = index.0.iter().map(of).sum::<usize>() + list;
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
        let (mut index, copy) = (index_of(&[wide, span(61, 70, 2)]), span(1, 20, 900));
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
