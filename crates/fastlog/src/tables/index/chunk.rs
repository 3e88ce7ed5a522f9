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
/// About how many bytes a record has besides its first index and its entries: type, length, group
/// and count.
const RECORD_HEAD_BYTES: u32 = 8;
/// An entry has at least its flags and its kind.
const ENTRY_BYTES_MIN: u64 = 2;
/// The usual distance between two appends of a group that is alone in its log. Headers and a hard
/// state lie between them.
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
    shared: u16,
}

impl Slot {
    /// About the size of a record that copies the span, in a chunk that begins with `first`. It is
    /// never 0, so that the span's segment counts as needed.
    pub(super) fn bytes(&self, first: LogIndex) -> u32 {
        record_bytes(first, self.encoded)
    }

    /// How many bytes may be read to get this span: `spread` for each of its own bytes, and at
    /// least enough to reach the next append.
    fn readable_bytes(&self, spread: u64) -> u64 {
        let encoded = u64::from(self.encoded);
        (spread * encoded).max(encoded + BETWEEN_SPANS_BYTES)
    }

    #[inline]
    fn is_wide(&self) -> bool {
        self.at & WIDE != 0
    }

    /// The offset in the segment at which the span ends.
    #[inline]
    fn end_offset(&self) -> u64 {
        let from_frame_start = if self.is_wide() {
            u64::from(self.at & !WIDE)
        } else {
            FRAME_HEADER_BYTES as u64 + u64::from(self.at) + u64::from(self.encoded)
        };
        u64::from(self.frame_offset) + from_frame_start
    }
}

/// About the size of a record whose entries begin near `first`, and take `encoded` bytes.
pub(crate) fn record_bytes(first: LogIndex, encoded: u32) -> u32 {
    // The index is a varint, with 7 bits in each byte.
    let index_bytes = first.0.max(1).ilog2() / 7 + 1;
    encoded.saturating_add(RECORD_HEAD_BYTES + index_bytes)
}

/// The fields that many spans of a chunk have in common. Each combination is stored once.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shared {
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
    /// Whether the stretch ends because the next span is too far away.
    pub(crate) next_is_far: bool,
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

    #[inline(always)]
    pub(super) fn push(&mut self, span: &Span) {
        let is_single = span.range.count() == 1;
        let lengths =
            span.lengths.unwrap_or(Lengths { encoded: 0, payload: UNKNOWN, payload_max: 0 });
        let payload_max = if is_single { 0 } else { lengths.payload_max };
        let segment = span.frame.segment;
        let shape = span.shape;
        let known = self.shared.iter().rposition(|shared| {
            shared.segment == segment && shared.shape == shape && shared.payload_max == payload_max
        });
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
        if index > self.last {
            return None;
        }
        let in_chunk = index.0.checked_sub(self.first.0)?;
        // If each slot has one entry, the position of the slot is `in_chunk`.
        let guess = usize::try_from(in_chunk).ok()?;
        if self.slots.get(guess).is_some_and(|slot| u64::from(slot.index_in_chunk) == in_chunk) {
            return Some(guess);
        }
        let next = self.slots.partition_point(|slot| u64::from(slot.index_in_chunk) <= in_chunk);
        next.checked_sub(1)
    }

    #[inline]
    fn shared_of(&self, slot: &Slot) -> Option<&Shared> {
        self.shared.get(usize::from(slot.shared))
    }

    /// The span in the slot at the position `number`.
    fn span_at(&self, number: usize) -> Option<Span> {
        let slot = self.slots.get(number)?;
        let shared = self.shared_of(slot)?;
        let index = |slot: &Slot| LogIndex(self.first.0.saturating_add(slot.index_in_chunk.into()));
        let last = match self.slots.get(number + 1) {
            Some(next) => index(next).previous()?,
            None => self.last,
        };
        let range = IndexRange::new(index(slot), last)?;
        let payload_max = if range.count() == 1 { slot.payload } else { shared.payload_max };
        let lengths = Lengths { encoded: slot.encoded, payload: slot.payload, payload_max };
        Some(Span {
            range,
            frame: FramePlace { segment: shared.segment, offset: slot.frame_offset.into() },
            at: if slot.is_wide() { 0 } else { slot.at },
            wide_bytes: if slot.is_wide() { slot.at & !WIDE } else { 0 },
            shape: shared.shape,
            lengths: if slot.payload == UNKNOWN { None } else { Some(lengths) },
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

    /// The spans in `segments` that have entries at or after `from`.
    pub(super) fn spans_in<'c>(
        &'c self,
        segments: &'c BTreeSet<SegmentNo>,
        from: LogIndex,
    ) -> impl Iterator<Item = Span> + 'c {
        let is_wanted = move |number: &usize| {
            let shared = self.slots.get(*number).and_then(|slot| self.shared_of(slot));
            shared.is_some_and(|shared| segments.contains(&shared.segment))
        };
        let numbers = self.slot_of(from).unwrap_or(0)..self.slots.len();
        numbers.filter(is_wanted).filter_map(|number| self.span_at(number))
    }

    /// The stretch that begins with the entry `first`, and ends with `last` at the latest. It is at
    /// most `spread` times as long as its entries, apart from their headers.
    pub(crate) fn stretch(&self, first: LogIndex, last: LogIndex, spread: u64) -> Option<Stretch> {
        let first_number = self.slot_of(first)?;
        let last_number = self.slot_of(last.min(self.last))?;
        let slots = self.slots.get(first_number..=last_number)?;
        let begin = slots.first()?;
        let mut stretch = Stretch::default();
        let mut allowed = 0;
        for slot in slots {
            let bytes = slot.end_offset().saturating_sub(begin.frame_offset.into());
            allowed += slot.readable_bytes(spread);
            let follows_in_file = self.are_in_one_segment(begin, slot) && bytes > stretch.bytes;
            let is_near = follows_in_file && bytes <= allowed;
            let fits = is_near && bytes <= READ_BYTES as u64;
            // The first span is included whatever its size.
            if stretch.spans > 0 && !fits {
                stretch.next_is_far = !is_near;
                break;
            }
            stretch.bytes = bytes;
            stretch.spans += 1;
        }
        Some(stretch)
    }

    /// The part of a frame's payload that has the span with the entry `first`, and the group's next
    /// spans as far as `spread` allows. `None` if its end is unknown.
    pub(crate) fn part_of_frame(&self, first: LogIndex, spread: u64) -> Option<Range<usize>> {
        let (begin, later) = self.slots.get(self.slot_of(first)?..)?.split_first()?;
        if begin.is_wide() {
            return None;
        }
        let mut last = begin;
        let mut allowed_offset = u64::from(begin.at);
        for slot in later {
            allowed_offset += last.readable_bytes(spread);
            let is_in_frame =
                slot.frame_offset == begin.frame_offset && self.are_in_one_segment(begin, slot);
            let follows_closely = slot.at >= last.at && u64::from(slot.at) <= allowed_offset;
            if !is_in_frame || !follows_closely {
                break;
            }
            last = slot;
        }
        if last.payload == UNKNOWN {
            return None;
        }
        let start = usize::try_from(begin.at).ok()?;
        let end = usize::try_from(last.at.checked_add(last.encoded)?).ok()?;
        Some(start..end)
    }

    fn are_in_one_segment(&self, one: &Slot, other: &Slot) -> bool {
        let segment = |slot: &Slot| self.shared_of(slot).map(|shared| shared.segment);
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
        for next in summaries {
            if !summary.join(&next) {
                break;
            }
        }
        Some(summary)
    }

    /// Whether a span of this chunk may be in one of `segments`.
    pub(super) fn touches(&self, segments: &BTreeSet<SegmentNo>) -> bool {
        self.shared.iter().any(|shared| segments.contains(&shared.segment))
    }

    /// Estimates the bytes of `count` removed entries of `slot`, whose span has `range`.
    ///
    /// The estimate errs on the high side. A purge corrects a high estimate when it measures the
    /// remaining entries, but a low one would keep dead entries for ever. The result grows with
    /// each removed entry, so that the purge knows when to measure again.
    fn bytes_of_removed(&self, slot: &Slot, range: IndexRange, count: u64) -> u32 {
        let encoded = u64::from(slot.encoded);
        let largest_payload = self.shared_of(slot).map_or(0, |shared| shared.payload_max);
        let per_entry = (encoded / range.count()).max(largest_payload.into());
        let kept_min = (range.count() - count).saturating_mul(ENTRY_BYTES_MIN);
        let removed_max = encoded.saturating_sub(kept_min);
        u32::try_from(per_entry.saturating_mul(count).min(removed_max)).unwrap_or(slot.encoded)
    }

    /// Calls `visit` with a segment and the bytes that entries from `first` on take there.
    pub(super) fn live_bytes(&self, first: LogIndex, visit: &mut impl FnMut(SegmentNo, u64)) {
        let is_all_live = self.first >= first;
        if is_all_live {
            for shared in &self.shared {
                if shared.bytes > 0 {
                    visit(shared.segment, shared.bytes.into());
                }
            }
            return;
        }
        // The span with the entry `first` may begin with compacted entries.
        let Some(begin) = self.slot_of(first) else { return };
        if let Some(span) = self.span_at(begin)
            && let Some(slot) = self.slots.get(begin)
        {
            let dead = self.bytes_of_removed(slot, span.range, first.0 - span.range.first().0);
            visit(span.frame.segment, (slot.bytes(self.first) - dead).into());
        }
        let later = self.slots.get(begin + 1..).unwrap_or_default();
        for slots in later.chunk_by(|one, next| one.shared == next.shared) {
            if let Some(shared) = slots.first().and_then(|slot| self.shared_of(slot)) {
                let bytes = slots.iter().map(|slot| u64::from(slot.bytes(self.first))).sum();
                visit(shared.segment, bytes);
            }
        }
    }

    /// Removes all entries from `first_removed` on, which must not be the chunk's first index.
    pub(super) fn truncate(&mut self, first_removed: LogIndex) {
        let Some(last) = first_removed.previous() else { return };
        let Some(number) = self.slot_of(last) else { return };
        let last_kept_span = self.span_at(number);
        for slot in self.slots.drain(number + 1..) {
            if let Some(shared) = self.shared.get_mut(usize::from(slot.shared)) {
                shared.bytes = shared.bytes.saturating_sub(slot.bytes(self.first));
            }
        }
        if let Some(span) = last_kept_span
            && span.range.last() > last
        {
            self.shorten_last_slot(span.range, span.range.last().0 - last.0);
        }
        // Drop unused shared fields. Otherwise `shared` would grow each time that the chunk's
        // entries are copied to another segment.
        while self.shared.pop_if(|shared| shared.bytes == 0).is_some() {}
        self.last = last;
    }

    /// Subtracts the last `count` entries from the lengths of the last slot, whose span has
    /// `range`.
    fn shorten_last_slot(&mut self, range: IndexRange, count: u64) {
        let Some(slot) = self.slots.last() else { return };
        let removed = self.bytes_of_removed(slot, range, count);
        let Some(slot) = self.slots.last_mut() else { return };
        slot.encoded -= removed;
        slot.payload = UNKNOWN;
        if let Some(shared) = self.shared.get_mut(usize::from(slot.shared)) {
            shared.bytes = shared.bytes.saturating_sub(removed);
        }
    }
}
