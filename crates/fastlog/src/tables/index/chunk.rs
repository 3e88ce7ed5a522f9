//! A chunk stores up to [`CHUNK_SPANS`] consecutive spans in a compact form.

use std::collections::BTreeSet;
use std::ops::Range;

use super::span::{Lengths, Shape, Span};
use crate::files::segment_reader::READ_BYTES;
use crate::format::{FRAME_HEADER_BYTES, FramePlace, SegmentNo};
use raftlog_model::{HeadRun, IndexRange, LogIndex};

pub(super) const CHUNK_SPANS: usize = 256;
/// The value of [`Slot::payload`] for a span whose lengths are unknown, because some of its entries
/// were removed.
const UNKNOWN: u32 = u32::MAX;
/// What a record takes before its first index: type, length, group and count.
const RECORD_HEAD_BYTES: u32 = 8;
/// An entry has at least its flags and its kind.
const ENTRY_BYTES_MIN: u64 = 2;
/// What may lie between two appends of a group that has the log to itself: headers and a hard state.
pub(crate) const BETWEEN_SPANS_BYTES: u64 = 96;
/// Set in [`Slot::at`] if its other bits are [`Span::wide_bytes`]. No payload is that long.
const WIDE: u32 = 1 << 31;

/// A span as a chunk stores it, in 20 bytes. The fields are those of [`Span`] and [`Lengths`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    frame_offset: u32,
    at: u32,
    encoded: u32,
    payload: u32,
    /// First index of the span, relative to the first index of the chunk.
    index_in_chunk: u16,
    /// Position in [`Chunk::shared`] of the span's remaining fields, which it shares with other
    /// spans.
    pub(super) shared: u16,
}

impl Slot {
    /// About the size of a record that copies the span, in a chunk that begins with `first`. Never 0,
    /// so that its segment counts as needed.
    pub(super) fn bytes(&self, first: LogIndex) -> u32 {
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
pub(super) struct Shared {
    pub(super) segment: SegmentNo,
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
    pub(super) first: LogIndex,
    pub(super) last: LogIndex,
    pub(super) slots: Vec<Slot>,
    pub(super) shared: Vec<Shared>,
}

impl Chunk {
    pub(super) fn starting(first: LogIndex) -> Chunk {
        Chunk { first, last: first, slots: Vec::new(), shared: Vec::new() }
    }

    /// Whether `span` can be added to the chunk: it must follow directly, and its fields must fit
    /// into a [`Slot`].
    pub(super) fn has_room(&self, span: &Span) -> bool {
        self.slots.len() < CHUNK_SPANS
            && self.last.next() == Some(span.range.first())
            && span.range.first().0 - self.first.0 <= u64::from(u16::MAX)
    }

    pub(super) fn push(&mut self, span: &Span) {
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
    pub(super) fn slot_of(&self, index: LogIndex) -> Option<usize> {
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

    pub(super) fn span_at(&self, number: usize) -> Option<Span> {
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

    pub(super) fn spans(&self) -> impl Iterator<Item = Span> + '_ {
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
    pub(super) fn touches(&self, segments: &BTreeSet<SegmentNo>) -> bool {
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
    pub(super) fn live_bytes(&self, first: LogIndex, visit: &mut impl FnMut(SegmentNo, u64)) {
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
    pub(super) fn truncate(&mut self, first_removed: LogIndex) {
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
