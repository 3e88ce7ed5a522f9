//! [`Block`]: consecutive frames in memory.
//!
//! A wide [`Span`] covers a series of small frames. A part of a wide span is an ordinary span of
//! the entries in one of these frames.

use crate::format::{
    EntriesRecord, FRAME_HEADER_BYTES, FramePlace, Op, Record, Records, records_of_checked,
};
use crate::tables::index::Span;
use raftlog_model::SharedBytes;

/// Whole frames, back to back in one segment. Clones share the bytes.
#[derive(Clone)]
pub(crate) struct Block {
    pub(crate) place: FramePlace,
    pub(crate) bytes: SharedBytes,
}

impl Block {
    /// The records of the frame at `place` and everything after them; `None` if the frame is not in
    /// this block.
    pub(crate) fn records(&self, place: FramePlace) -> Option<SharedBytes> {
        self.bytes.slice(self.records_at(place)?..self.bytes.len())
    }

    /// Where in this block the records of the frame at `place` begin.
    pub(super) fn records_at(&self, place: FramePlace) -> Option<usize> {
        if !self.holds(place) {
            return None;
        }
        let frame_start = usize::try_from(place.offset.checked_sub(self.place.offset)?).ok()?;
        frame_start.checked_add(FRAME_HEADER_BYTES)
    }

    pub(super) fn holds(&self, place: FramePlace) -> bool {
        (self.place..end_of(self.place, self.bytes.len())).contains(&place)
    }

    /// The parts of a wide span that this block has, from the frame at `from` on.
    pub(super) fn parts(&self, span: Span, from: FramePlace) -> impl Iterator<Item = Span> + '_ {
        let mut next = from.max(self.place);
        std::iter::from_fn(move || {
            while span.covers(next) {
                let frame = self.bytes.get(self.records_at(next)? - FRAME_HEADER_BYTES..)?;
                let records = records_of_checked(frame)?;
                let place = next;
                next = end_of(place, records.end);
                if let Some(part) = span.part_in(place, frame.get(records)?) {
                    return Some(part);
                }
            }
            None
        })
    }

    /// The records of a wide span that this block has, from the frame at `from` on. Their positions
    /// are relative to the block.
    #[inline]
    pub(super) fn wide_records(
        &self,
        span: Span,
        from: FramePlace,
    ) -> impl Iterator<Item = EntriesRecord<'_>> {
        let mut place = from;
        std::iter::from_fn(move || {
            while span.covers(place) {
                let start = self.records_at(place)? - FRAME_HEADER_BYTES;
                let records = records_of_checked(self.bytes.get(start..)?)?;
                place = end_of(place, records.end);
                let through_frame = self.bytes.get(..start + records.end)?;
                let mut records = Records::starting(through_frame, start + records.start);
                let first_record = records.next_record().ok()?;
                if let Some(Record { op: Op::Entries(entries), .. }) = first_record {
                    return Some(entries);
                }
            }
            None
        })
    }

    /// Where the frame at `place` ends; `None` if the frame is not in this block.
    pub(super) fn after(&self, place: FramePlace) -> Option<FramePlace> {
        let frame = self.bytes.get(self.records_at(place)? - FRAME_HEADER_BYTES..)?;
        Some(end_of(place, records_of_checked(frame)?.end))
    }

    pub(super) fn end(&self) -> FramePlace {
        end_of(self.place, self.bytes.len())
    }

    pub(super) fn held_bytes(&self) -> u64 {
        self.bytes.held_bytes() as u64
    }
}

/// The place `len` bytes after `place`, in the same segment.
pub(super) fn end_of(place: FramePlace, len: usize) -> FramePlace {
    let len = len as u64;
    FramePlace { offset: place.offset.saturating_add(len), ..place }
}
