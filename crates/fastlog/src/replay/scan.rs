//! Reads the frames of a segment and decodes their records. Segments can be decoded independently,
//! so several threads read ahead. The [`Walk`](crate::replay::walk::Walk), which replays the log, then
//! applies the records in log order.
//!
//! A batch consists of one or more frames, and takes effect only if it is complete. The threads
//! send the records to the walk in sections, each with several complete batches.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use crate::error::{ApplyError, Error};
use crate::files::directory::Files;
use crate::files::fault::{apply_error, frame_fault, newer_error};
use crate::files::named_file::NamedFile;
use crate::files::segment_reader::SegmentReader;
use crate::format::{
    AnyRecord, ChainHead, EntriesRecord, FRAMES_OFFSET, Found, Frame, FramePlace, FrameType,
    GroupNo, LogUid, Malformed, Op, Point, Records, SegmentNo, Sequence,
};
use crate::tables::index::{Span, spans_of};
use raftlog_model::{FaultKind, IndexRange, IoError};

/// Several threads are used only if the segments total at least this many bytes.
const PARALLEL_BYTES: u64 = 4 << 20;
const THREADS_MAX: usize = 8;
/// A section ends when its steps use this much memory, in bytes.
const SECTION_BYTES: usize = 256 << 10;
/// A section also ends when its frames total this many bytes.
const SECTION_FRAME_BYTES: u64 = 8 << 20;
/// Minimum distance between two frames in [`Section::known_frames`], in bytes.
const KNOWN_FRAME_BYTES: u64 = 256 << 10;
/// Maximum number of sections per segment that are queued for the walk.
const QUEUED_SECTIONS_MAX: usize = 48;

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
    memory_bytes: usize,
}

/// Reads the batches of one segment.
pub(crate) struct Scan {
    reader: SegmentReader,
    batches: Batches,
    /// How the scan ended; `None` while it is still running. `Ok` holds what was found instead of
    /// the next frame, and whether the scan ended in the middle of a batch.
    end: Option<Result<(FaultKind, bool), Error>>,
}

/// Collects frames into batches, and batches into a section.
#[derive(Default)]
struct Batches {
    /// The sequence and the previous checksum that the next frame must have.
    head: ChainHead,
    /// Number of frames of the incomplete batch that were read so far.
    frames: u16,
    frame_bytes: u64,
    /// How many steps of the section belong to complete batches.
    complete_steps: usize,
    /// Whether the incomplete batch contains a base.
    has_base: bool,
    /// Whether a filler was read. Only the bulk writer writes them.
    has_filler: bool,
    /// Whether the last frame with records held nothing but one span of the bulk writer.
    may_widen: bool,
    section: Section,
}

impl Scan {
    /// Starts a scan at `from`, which must be a batch boundary in `file`, a segment of the log
    /// `uid`.
    pub(crate) fn starting(
        file: Arc<NamedFile>,
        uid: LogUid,
        from: Point,
    ) -> Result<Scan, IoError> {
        let reader = SegmentReader::new(file, uid, from.place)?;
        let section = Section { from, to: from, ..Section::default() };
        let batches = Batches { head: from.head, section, ..Batches::default() };
        Ok(Scan { reader, batches, end: None })
    }

    /// The next section; `None` after the last one.
    pub(crate) fn next_section(&mut self) -> Result<Option<Section>, Error> {
        while self.end.is_none() {
            let place = self.reader.place();
            let Batches { head, frames, .. } = self.batches;
            let frame = match self.reader.peek() {
                Ok(Found::Frame(frame)) if head.fits(&frame, frames) => frame,
                other => {
                    self.end = Some(self.end_at(other.map_err(Error::from)));
                    break;
                }
            };
            let added = self.batches.add_frame(place, &frame, self.reader.payload(&frame));
            if let Err(malformed) = added {
                let place = self.reader.file().place(place.offset, frame.len_bytes() as u64);
                self.end = Some(Err(apply_error(&place, 0, ApplyError::Malformed(malformed))));
                break;
            }
            self.reader.step(&frame);
            let Batches { frames, section, .. } = &self.batches;
            let is_full =
                section.memory_bytes >= SECTION_BYTES || section.frame_bytes >= SECTION_FRAME_BYTES;
            if *frames == 0 && is_full {
                return Ok(Some(self.batches.take_section()));
            }
        }
        if self.batches.section.to != self.batches.section.from {
            return Ok(Some(self.batches.take_section()));
        }
        match &self.end {
            Some(Err(error)) => Err(error.clone()),
            _ => Ok(None),
        }
    }

    fn end_at(&self, found: Result<Found, Error>) -> Result<(FaultKind, bool), Error> {
        let ChainHead { next, previous } = self.batches.head;
        match found? {
            Found::Newer { what, value, .. } => {
                Err(newer_error(&self.reader.file().path, what, value))
            }
            other => Ok((frame_fault(&other, next, previous), self.batches.frames > 0)),
        }
    }

    /// Returns what was found instead of the next frame, and whether the scan ended in the middle
    /// of a batch. Call this after the last section.
    pub(crate) fn into_end(self) -> (FaultKind, bool) {
        let end = self.end.and_then(Result::ok);
        end.unwrap_or((FaultKind::Note { found: "more frames".to_owned() }, false))
    }
}

impl Batches {
    /// Adds a frame. If it is the last one of its batch, the batch is complete.
    fn add_frame(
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

    fn take_section(&mut self) -> Section {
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

/// The sections that threads read in advance. Dropping this value stops the threads.
#[derive(Default)]
pub(crate) struct ReadAhead {
    sections: BTreeMap<SegmentNo, Receiver<Section>>,
    stop: Arc<AtomicBool>,
}

impl ReadAhead {
    /// The next section of a segment, or `None` if the threads have no more sections for it.
    pub(crate) fn next_section(&self, number: SegmentNo) -> Option<Section> {
        self.sections.get(&number)?.recv().ok()
    }

    /// Stops reading the segments before `number`. Must be called when the walk skips segments:
    /// threads take segments in order and block until the walk consumes their sections, so they
    /// would never reach `number`, and the walk would wait forever.
    pub(crate) fn skip_before(&mut self, number: SegmentNo) {
        self.sections = self.sections.split_off(&number);
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// The segments that no thread has begun to read, each with the channel for its sections.
type Queue = Mutex<std::vec::IntoIter<(SegmentNo, SyncSender<Section>)>>;

/// Runs `work` while threads read `segments` in advance. If there is little to read, starts no
/// threads.
pub(crate) fn read_ahead<T>(
    files: &Files,
    uid: LogUid,
    segments: &[SegmentNo],
    work: impl FnOnce(ReadAhead) -> T,
) -> T {
    let size = |number: &SegmentNo| files.segment(*number).ok()?.size().ok();
    let bytes = segments.iter().filter_map(size).fold(0u64, u64::saturating_add);
    if bytes < PARALLEL_BYTES {
        return work(ReadAhead::default());
    }
    // Checked last, because `available_parallelism` takes longer than reading a small log.
    let threads = thread::available_parallelism().map_or(1, usize::from).min(segments.len());
    if threads < 2 {
        return work(ReadAhead::default());
    }
    read_ahead_with(threads.min(THREADS_MAX), files, uid, segments, work)
}

fn read_ahead_with<T>(
    threads: usize,
    files: &Files,
    uid: LogUid,
    segments: &[SegmentNo],
    work: impl FnOnce(ReadAhead) -> T,
) -> T {
    let stop = Arc::new(AtomicBool::new(false));
    let (mut sections, mut senders) = (BTreeMap::new(), Vec::new());
    for number in segments {
        let (sender, receiver) = sync_channel(QUEUED_SECTIONS_MAX);
        sections.insert(*number, receiver);
        senders.push((*number, sender));
    }
    let queue: Queue = Mutex::new(senders.into_iter());
    let read = || loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some((number, sender)) = next else { return };
        let Some(mut scan) = scan_of(files, uid, number) else { continue };
        // An error only ends this scan. The walk then reads the rest of the segment itself, hits
        // the same error and reports it.
        while !stop.load(Ordering::Relaxed)
            && let Ok(Some(section)) = scan.next_section()
            && sender.send(section).is_ok()
        {}
    };
    thread::scope(|scope| {
        let spawned = (0..threads)
            .filter(|_| thread::Builder::new().spawn_scoped(scope, read).is_ok())
            .count();
        // If no thread could be started, drop the channels. Otherwise the walk would wait forever
        // for sections that nobody sends.
        sections.retain(|_, _| spawned > 0);
        work(ReadAhead { sections, stop: stop.clone() })
    })
}

/// A scan from the first frame of a segment; `None` if the header is invalid or belongs to another
/// log or segment.
fn scan_of(files: &Files, uid: LogUid, number: SegmentNo) -> Option<Scan> {
    let file = files.segment(number).ok()?;
    let header = file.header().ok()?.ok()?;
    if header.uid != uid || header.number != number {
        return None;
    }
    let place = FramePlace { segment: number, offset: FRAMES_OFFSET };
    Scan::starting(file, uid, Point { place, head: ChainHead::before(&header) }).ok()
}

#[cfg(test)]
mod tests;
