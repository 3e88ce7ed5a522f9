//! Decodes records into steps, and collects the steps of complete batches in a section.

use std::ops::Range;

use crate::format::{
    AnyRecord, ChainHead, EntriesRecord, Frame, FramePlace, FrameType, GroupNo, Malformed, Op,
    Point, Record, Records, Sequence,
};
use crate::tables::index::{Span, spans_of};
use raftlog_model::IndexRange;

/// A section ends when its steps use this much memory, in bytes.
const SECTION_BYTES: usize = 256 << 10;
/// A section also ends when its frames total this many bytes.
const SECTION_FRAME_BYTES: u64 = 8 << 20;
/// Minimum distance between two frames in [`Section::known_frames`], in bytes.
const KNOWN_FRAME_BYTES: u64 = 256 << 10;

/// What a step does to the tables.
pub(crate) enum StepOp {
    /// Consecutive entries of a group, from one or many records, with the positions of their spans
    /// in [`Section::spans`].
    Entries(GroupNo, IndexRange, Range<usize>),
    /// Like `Entries`, for entries that were copied forward.
    Copy(GroupNo, IndexRange, Range<usize>),
    /// Any other record, as it is stored in the frame.
    Record(Box<[u8]>),
    /// The end of a batch that contains a base, the state of all groups.
    BaseEnd,
}

/// One change that the walk applies.
pub(crate) struct Step {
    /// The beginning of its batch.
    pub(crate) from: Point,
    pub(crate) frame: FramePlace,
    pub(crate) frame_len: usize,
    /// Offset of the step's record in the frame's payload, in bytes.
    pub(crate) at: usize,
    pub(crate) op: StepOp,
}

/// Consecutive complete batches.
#[derive(Default)]
pub(crate) struct Section {
    /// The beginning of the first batch.
    pub(crate) from: Point,
    /// The end of the last batch.
    pub(crate) to: Point,
    pub(crate) steps: Vec<Step>,
    pub(crate) spans: Vec<Span>,
    frame_bytes: u64,
    /// The highest sync point that these frames record. A sync point is the sequence number of the
    /// last frame known to be synced. An incomplete batch does not count, because a recovery erases it.
    pub(crate) sync_point: Sequence,
    /// The sequence numbers and locations of a sample of the frames: the first frame, and then one
    /// frame about every [`KNOWN_FRAME_BYTES`] bytes.
    pub(crate) known_frames: Vec<(Sequence, FramePlace)>,
    /// Memory used by the steps, in bytes.
    memory_bytes: usize,
}

/// Collects frames into batches, and batches into a section.
#[derive(Default)]
pub(super) struct SectionBuilder {
    /// The sequence and the previous checksum that the next frame must have.
    pub(super) head: ChainHead,
    /// Number of frames of the incomplete batch that were read so far.
    batch_frames: u16,
    /// The total length of these frames.
    batch_bytes: u64,
    /// The highest sync point of all frames so far, including those of the incomplete batch.
    sync_point: Sequence,
    /// How many steps of the section belong to complete batches.
    complete_steps: usize,
    /// Whether the incomplete batch contains a base.
    has_base: bool,
    /// Whether a filler was read. Only the bulk writer writes them.
    has_filler: bool,
    /// Whether the last frame with records held nothing but one span of the bulk writer. The spans
    /// of consecutive such frames are joined into a wide span.
    ends_with_bulk_span: bool,
    section: Section,
}

impl SectionBuilder {
    pub(super) fn starting(from: Point) -> SectionBuilder {
        let section = Section { from, to: from, ..Section::default() };
        SectionBuilder { head: from.head, section, ..SectionBuilder::default() }
    }

    /// Whether `frame` continues the frames that were added so far.
    #[inline]
    pub(super) fn is_next(&self, frame: &Frame) -> bool {
        self.head.fits(frame, self.batch_frames)
    }

    /// Whether a batch has begun, and its last frame was not added yet.
    #[inline]
    pub(super) fn is_in_batch(&self) -> bool {
        self.batch_frames > 0
    }

    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.section.memory_bytes >= SECTION_BYTES
            || self.section.frame_bytes >= SECTION_FRAME_BYTES
    }

    pub(super) fn has_complete_batches(&self) -> bool {
        self.section.to != self.section.from
    }

    /// Adds a frame. If it is the last one of its batch, the batch is complete.
    pub(super) fn add_frame(
        &mut self,
        place: FramePlace,
        frame: &Frame,
        payload: &[u8],
    ) -> Result<(), Malformed> {
        self.sync_point = self.sync_point.max(frame.sync_point);
        let section = &mut self.section;
        let is_near_known_frame = match section.known_frames.last() {
            Some((_, known)) => place.offset < known.offset + KNOWN_FRAME_BYTES,
            None => false,
        };
        if !is_near_known_frame {
            section.known_frames.push((frame.sequence, place));
        }
        if frame.kind == FrameType::Filler {
            self.has_filler = true;
        } else {
            self.add_records(place, frame, payload)?;
            self.batch_frames = frame.part;
        }
        self.batch_bytes += frame.len_bytes() as u64;
        self.head = ChainHead { next: frame.sequence.next(), previous: frame.checksum };
        if frame.kind != FrameType::Part {
            self.complete_batch(place, frame);
        }
        Ok(())
    }

    /// Extends the section to the end of `last_frame`, which is at `place`.
    #[inline]
    fn complete_batch(&mut self, place: FramePlace, last_frame: &Frame) {
        if std::mem::take(&mut self.has_base) {
            self.add_step(place, last_frame, 0, StepOp::BaseEnd);
        }
        self.section.to.place.offset += self.batch_bytes;
        self.section.to.head = self.head;
        self.section.sync_point = self.sync_point;
        self.section.frame_bytes += self.batch_bytes;
        self.complete_steps = self.section.steps.len();
        self.batch_frames = 0;
        self.batch_bytes = 0;
    }

    /// Adds the steps for the records in `payload`.
    fn add_records(
        &mut self,
        place: FramePlace,
        frame: &Frame,
        payload: &[u8],
    ) -> Result<(), Malformed> {
        let stored =
            |bytes: Range<usize>| StepOp::Record(payload.get(bytes).unwrap_or_default().into());
        let is_whole_batch = !self.is_in_batch() && frame.kind == FrameType::Batch;
        // The bulk writer syncs nothing before its end. The frames of a running log get a span
        // each, so that reading one entry reads only its own frame.
        let is_bulk_batch = is_whole_batch && self.has_filler && frame.sync_point == Sequence(0);
        let follows_bulk_span = std::mem::take(&mut self.ends_with_bulk_span);
        let frame_end = place.offset + frame.len_bytes() as u64;
        let mut records = Records::new(payload);
        while let Some(record) = records.next_any()? {
            match record {
                AnyRecord::Plain(Record { group, span: bytes, op: Op::Entries(ref entries) }) => {
                    let range = entries.range;
                    let added = self.add_spans(place, entries)?;
                    let is_only_span = added.len() == 1 && bytes.len() == payload.len();
                    self.ends_with_bulk_span = is_bulk_batch && is_only_span;
                    let may_widen = follows_bulk_span && self.ends_with_bulk_span;
                    // Only a complete batch is merged into the previous step. An incomplete batch
                    // may have to be discarded, and merged entries cannot be separated again.
                    let is_merged =
                        is_whole_batch && self.try_merge(group, range, may_widen, frame_end);
                    if !is_merged {
                        let op = StepOp::Entries(group, range, added);
                        self.add_step(place, frame, bytes.start, op);
                    }
                }
                AnyRecord::Plain(Record { span: bytes, op, .. }) => {
                    self.has_base |= matches!(op, Op::Base { .. });
                    self.add_step(place, frame, bytes.start, stored(bytes));
                }
                AnyRecord::Copy { group, span: bytes, entries } => {
                    let added = self.add_spans(place, &entries)?;
                    let op = StepOp::Copy(group, entries.range, added);
                    self.add_step(place, frame, bytes.start, op);
                }
                AnyRecord::BasePart { span: bytes, .. } | AnyRecord::Gaps { span: bytes, .. } => {
                    self.has_base = true;
                    self.add_step(place, frame, bytes.start, stored(bytes));
                }
            }
        }
        Ok(())
    }

    /// Merges the entries in `range`, whose spans were just added, into the last step if they
    /// continue it. Returns whether they do. With `may_widen`, this also tries to join their span
    /// with the span before it, into a wide span that ends at the offset `frame_end`.
    #[inline(always)]
    fn try_merge(
        &mut self,
        group: GroupNo,
        range: IndexRange,
        may_widen: bool,
        frame_end: u64,
    ) -> bool {
        let Section { steps, spans, memory_bytes, .. } = &mut self.section;
        let Some(last_step) = steps.last_mut() else { return false };
        let StepOp::Entries(step_group, step_range, positions) = &mut last_step.op else {
            return false;
        };
        let continues_step =
            *step_group == group && step_range.last().next() == Some(range.first());
        if !continues_step {
            return false;
        }
        *step_range = IndexRange::new(step_range.first(), range.last()).unwrap_or(*step_range);
        if may_widen
            && let [.., earlier, last] = spans.as_mut_slice()
            && let Some(wide) = earlier.joined(last, frame_end)
        {
            *earlier = wide;
            spans.pop();
            *memory_bytes -= size_of::<Span>();
        } else {
            positions.end = spans.len();
        }
        true
    }

    /// Adds the spans of a record to the section, and returns their positions.
    #[inline(always)]
    fn add_spans(
        &mut self,
        place: FramePlace,
        entries: &EntriesRecord<'_>,
    ) -> Result<Range<usize>, Malformed> {
        let Section { spans, memory_bytes, .. } = &mut self.section;
        let begin = spans.len();
        spans_of(place, entries, |span| spans.push(span))?;
        *memory_bytes += (spans.len() - begin) * size_of::<Span>();
        Ok(begin..spans.len())
    }

    fn add_step(&mut self, place: FramePlace, frame: &Frame, at: usize, op: StepOp) {
        let copied = if let StepOp::Record(bytes) = &op { bytes.len() } else { 0 };
        self.section.memory_bytes += size_of::<Step>() + copied;
        let from = self.section.to;
        let frame_len = frame.len_bytes();
        self.section.steps.push(Step { from, frame: place, frame_len, at, op });
    }

    /// Returns the complete batches, discards an incomplete one, and begins the next section.
    pub(super) fn take_section(&mut self) -> Section {
        self.section.steps.truncate(self.complete_steps);
        self.complete_steps = 0;
        let from = self.section.to;
        // The next section will probably be as large.
        let steps = Vec::with_capacity(self.section.steps.len());
        let spans = Vec::with_capacity(self.section.spans.len());
        let next = Section { from, to: from, steps, spans, ..Section::default() };
        std::mem::replace(&mut self.section, next)
    }
}
