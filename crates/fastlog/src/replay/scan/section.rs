//! Decodes the records of frames into steps, and collects the steps of complete batches in a section.

use std::ops::Range;

use crate::format::{
    AnyRecord, ChainHead, EntriesRecord, Frame, FramePlace, FrameType, GroupNo, Malformed, Op,
    Point, Records, Sequence,
};
use crate::tables::index::{Span, spans_of};
use raftlog_model::IndexRange;

/// Minimum distance between two frames in [`Section::known_frames`], in bytes.
const KNOWN_FRAME_BYTES: u64 = 256 << 10;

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
    pub(crate) frames: u64,
    pub(crate) frame_bytes: u64,
    /// The highest sync point that these frames record. A sync point is the sequence number of the
    /// last frame known to be synced.
    pub(crate) sync_point: Sequence,
    /// The sequence numbers and locations of a sample of the frames: the first frame, and then one
    /// frame about every [`KNOWN_FRAME_BYTES`] bytes.
    pub(crate) known_frames: Vec<(Sequence, FramePlace)>,
    /// Memory used by the steps, in bytes.
    pub(super) memory_bytes: usize,
}

/// Collects frames into batches, and batches into a section.
#[derive(Default)]
pub(super) struct Batches {
    /// The sequence and the previous checksum that the next frame must have.
    pub(super) head: ChainHead,
    /// Number of frames of the incomplete batch that were read so far.
    pub(super) frames: u16,
    pub(super) frame_bytes: u64,
    /// How many steps of the section belong to complete batches.
    pub(super) complete_steps: usize,
    /// Whether the incomplete batch contains a base.
    pub(super) has_base: bool,
    /// Whether a filler was read. Only the bulk writer writes them.
    pub(super) has_filler: bool,
    /// Whether the last frame with records held nothing but one span of the bulk writer.
    pub(super) may_widen: bool,
    pub(super) section: Section,
}

impl Batches {
    /// Adds a frame. If it is the last one of its batch, the batch is complete.
    pub(super) fn add_frame(
        &mut self,
        place: FramePlace,
        frame: &Frame,
        payload: &[u8],
    ) -> Result<(), Malformed> {
        let section = &mut self.section;
        section.sync_point = section.sync_point.max(frame.sync_point);
        let is_near =
            |(_, last): &(Sequence, FramePlace)| place.offset < last.offset + KNOWN_FRAME_BYTES;
        if !section.known_frames.last().is_some_and(is_near) {
            section.known_frames.push((frame.sequence, place));
        }
        if frame.kind == FrameType::Filler {
            self.has_filler = true;
        } else {
            self.add_records(place, frame, payload)?;
            self.frames = frame.part;
        }
        self.frame_bytes += frame.len_bytes() as u64;
        self.head = ChainHead { next: frame.sequence.next(), previous: frame.checksum };
        if frame.kind == FrameType::Part {
            return Ok(());
        }
        if std::mem::take(&mut self.has_base) {
            self.add_step(place, frame, 0, StepOp::BaseEnd);
        }
        self.section.to.place.offset += self.frame_bytes;
        self.section.to.head = self.head;
        // `self.frames` is 0 for a filler, a frame that has no records and belongs to no batch.
        self.section.frames += u64::from(self.frames.max(1));
        self.section.frame_bytes += self.frame_bytes;
        (self.frames, self.frame_bytes, self.complete_steps) = (0, 0, self.section.steps.len());
        Ok(())
    }

    fn add_records(
        &mut self,
        place: FramePlace,
        frame: &Frame,
        payload: &[u8],
    ) -> Result<(), Malformed> {
        let mut records = Records::new(payload);
        let may_widen = std::mem::take(&mut self.may_widen);
        while let Some(record) = records.next_any()? {
            let record = match record {
                AnyRecord::Plain(record) => record,
                AnyRecord::Copy { group, span, entries } => {
                    let spans = self.add_spans(place, &entries)?;
                    self.add_step(
                        place,
                        frame,
                        span.start,
                        StepOp::Copy(group, entries.range, spans),
                    );
                    continue;
                }
                AnyRecord::BasePart { span, .. } | AnyRecord::Gaps { span, .. } => {
                    self.has_base = true;
                    let (at, bytes) = (span.start, payload.get(span).unwrap_or_default());
                    self.add_step(place, frame, at, StepOp::Record(Box::from(bytes)));
                    continue;
                }
            };
            let at = record.span.start;
            let Op::Entries(entries) = &record.op else {
                self.has_base |= matches!(record.op, Op::Base { .. });
                let bytes = Box::from(payload.get(record.span).unwrap_or_default());
                self.add_step(place, frame, at, StepOp::Record(bytes));
                continue;
            };
            // Merge consecutive entries into the previous step, but only if this frame is a
            // complete batch. An incomplete batch may have to be discarded, and merged entries
            // cannot be separated again.
            let (group, range) = (record.group, entries.range);
            let is_whole_batch = self.frames == 0 && frame.kind == FrameType::Batch;
            let added = self.add_spans(place, entries)?;
            // The bulk writer syncs nothing before its end. The frames of a running log get a span
            // each, so that reading one entry reads only its own frame.
            self.may_widen = self.has_filler
                && frame.sync_point == Sequence(0)
                && is_whole_batch
                && added.len() == 1
                && record.span.len() == payload.len();
            match self.section.steps.last_mut() {
                Some(Step { op: StepOp::Entries(before, known, spans), .. })
                    if is_whole_batch
                        && *before == group
                        && known.last().next() == Some(range.first()) =>
                {
                    *known = IndexRange::new(known.first(), range.last()).unwrap_or(*known);
                    let end = place.offset + frame.len_bytes() as u64;
                    if may_widen
                        && self.may_widen
                        && let [.., earlier, last] = self.section.spans.as_mut_slice()
                        && let Some(wide) = earlier.joined(last, end)
                    {
                        *earlier = wide;
                        self.section.spans.pop();
                        self.section.memory_bytes -= size_of::<Span>();
                    } else {
                        spans.end = added.end;
                    }
                }
                _ => self.add_step(place, frame, at, StepOp::Entries(group, range, added)),
            }
        }
        Ok(())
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
        let (from, frame_len) = (self.section.to, frame.len_bytes());
        self.section.steps.push(Step { from, frame: place, frame_len, at, op });
    }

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
