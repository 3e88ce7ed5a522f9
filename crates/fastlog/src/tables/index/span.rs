//! A span says where consecutive entries are in the files, and what they have in common.

use std::ops::Range;

use crate::format::{EntriesRecord, EntryView, FramePlace, Malformed, Op, Records};
use raftlog_model::{AppendTime, EntryKind, HeadRun, IndexRange, Term};

/// The maximum length of the frames of a wide span. To read one entry, all of them are read, which
/// at this size costs little more than the system call. The index of 1 GB then has 32,768 spans.
const WIDE_BYTES_MAX: u64 = 32 << 10;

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
        let Some(distance) = place.offset.checked_sub(self.frame.offset) else { return false };
        place.segment == self.frame.segment && distance < self.wide_bytes.into()
    }

    /// This span and `next` as one wide span, if they are alike and close enough. `next` must have
    /// the next entries, in the next frame with records, which ends at the offset `end`.
    pub(crate) fn joined(&self, next: &Span, end: u64) -> Option<Span> {
        let bytes = end.checked_sub(self.frame.offset)?;
        let own_lengths = self.lengths?;
        let next_lengths = next.lengths?;
        if bytes > WIDE_BYTES_MAX || self.shape != next.shape {
            return None;
        }
        Some(Span {
            range: IndexRange::new(self.range.first(), next.range.last())?,
            at: 0,
            wide_bytes: u32::try_from(bytes).ok()?,
            lengths: Some(own_lengths.plus(next_lengths)),
            ..*self
        })
    }

    /// The part of a wide span that is in `records`, the payload of its frame at `frame`.
    pub(crate) fn part_in(&self, frame: FramePlace, records: &[u8]) -> Option<Span> {
        let record = Records::new(records).next_record().ok()??;
        let Op::Entries(entries) = record.op else { return None };
        let range = entries.range.intersection(self.range)?;
        let mut walk = entries.walk();
        let mut views = std::iter::from_fn(|| walk.next_entry().ok()?);
        let first_entry = views.find(|view| view.index == range.first())?;
        let at = to_u32(first_entry.span.start);
        Some(Span { range, frame, at, wide_bytes: 0, shape: self.shape, lengths: None })
    }

    /// The byte range of the entry's payload within the frame's payload. `None` unless the span is
    /// a single plain entry with known lengths.
    pub(crate) fn payload(&self) -> Option<Range<usize>> {
        let is_single_plain_entry = self.shape.is_plain && self.range.count() == 1;
        if !is_single_plain_entry {
            return None;
        }
        let lengths = self.lengths?;
        let end = usize::try_from(self.at.checked_add(lengths.encoded)?).ok()?;
        let start = end.checked_sub(usize::try_from(lengths.payload).ok()?)?;
        Some(start..end)
    }

    /// Adds the next entry of the same record if it has the same shape. Returns whether it did.
    #[inline]
    fn try_extend(&mut self, view: &EntryView) -> bool {
        let Some(lengths) = &mut self.lengths else { return false };
        let Some(range) = IndexRange::new(self.range.first(), view.index) else { return false };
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
        let is_extended = current.as_mut().is_some_and(|span| span.try_extend(&view));
        if !is_extended && let Some(finished) = current.replace(Span::of(frame, &view)) {
            visit(finished);
        }
    }
    if let Some(last) = current {
        visit(last);
    }
    Ok(())
}
