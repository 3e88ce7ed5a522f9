//! Reads the entries of a hashicorp/raft-wal log by index. Each file of the log is a segment, which
//! consists of batches. The checksum of a batch is verified before its first entry is returned.

use std::iter::from_fn;
use std::ops::ControlFlow;

use crate::api::{Located, StoreError};
use crate::codec::decode_wal;
use crate::formats::raft_wal::format::{FRAME_HEAD_BYTES, FrameHeader, PAYLOAD_BYTES_MAX};
use crate::formats::raft_wal::frames::{Batch, EntryFrame, Frames, Position};
use crate::formats::raft_wal::read::survey_once;
use crate::formats::raft_wal::segment::{HeaderState, Segment};
use crate::formats::raft_wal::survey::{batch_fault, too_large, wrong_index};
use crate::io::sparse_index::until_disk_error;
use crate::io::window::Source;
use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogIndex, Place};

/// An entry, or the reason it cannot be read.
type Item = Result<Located, StoreError>;

/// The entries of `segments` whose indexes are in `range`.
pub fn entries(segments: &[Segment], range: IndexRange) -> impl Iterator<Item = Item> + Send {
    let (mut segments, mut reader) = (segments.iter(), None);
    until_disk_error(from_fn(move || {
        loop {
            match &mut reader {
                None => match start_reading(segments.next()?, range) {
                    Ok(started) => reader = started,
                    Err(error) => return Some(Err(error)),
                },
                Some(current) => match SegmentReader::next(current).transpose() {
                    None => reader = None,
                    item => return item,
                },
            }
        }
    }))
}

/// Starts to read a segment; `None` if `range` contains none of its entries.
fn start_reading(
    segment: &Segment,
    range: IndexRange,
) -> Result<Option<SegmentReader<'_>>, StoreError> {
    let Some(wanted) = segment.live().and_then(|live| live.intersection(range)) else {
        return Ok(None);
    };
    let Some(file) = &segment.file else {
        return Err(segment.missing_file_fault().at_index(wanted.first()).into());
    };
    let survey = segment.survey.get();
    let ordinal = wanted.first().0.saturating_sub(segment.name.base);
    let begin = survey.map(|survey| survey.batch_before(ordinal)).unwrap_or_default();
    let mut reader = SegmentReader::new(segment, file, wanted, begin)?;
    reader.end = survey.map(|survey| survey.end);
    Ok(Some(reader))
}

/// Reads the wanted entries of a segment.
pub struct SegmentReader<'s> {
    segment: &'s Segment,
    file: &'s Source,
    frames: Frames<'s>,
    wanted: IndexRange,
    /// End of the last valid batch; `None` if the segment has not been read in full yet.
    end: Option<u64>,
    /// The current batch.
    batch: Option<Batch>,
    /// Offset of the next frame in the current batch.
    at: u64,
    /// Zero-based position of the next entry within the segment.
    ordinal: u64,
    /// Whether the last batch has been read.
    is_done: bool,
}

impl<'s> SegmentReader<'s> {
    /// Starts with the batch at `begin`.
    ///
    /// # Errors
    /// `Fault` when the file belongs to another segment, `Io` when it cannot be read.
    pub fn new(
        segment: &'s Segment,
        file: &'s Source,
        wanted: IndexRange,
        begin: Position,
    ) -> Result<SegmentReader<'s>, StoreError> {
        if let HeaderState::OtherSegment(fault) = segment.header(file)? {
            return Err(fault.at_index(wanted.first()).into());
        }
        let mut frames = Frames::new(file);
        frames.jump(begin);
        let (end, batch, at, ordinal, is_done) = (None, None, 0, begin.ordinal, false);
        Ok(SegmentReader { segment, file, frames, wanted, end, batch, at, ordinal, is_done })
    }

    /// Where the batch after the current one begins; `None` if there is no current batch.
    pub fn next_position(&self) -> Option<Position> {
        self.batch.map(|batch| batch.next_position())
    }

    /// The bytes after the batch that ends at `at`; `None` if nothing was written there.
    pub fn written_bytes_after(&mut self, at: u64) -> Result<Option<Place>, StoreError> {
        // A frame header, which is eight bytes long, is never all zeros once it has been written.
        let is_written = self.frames.window.at(at, 8)?.iter().take(8).any(|byte| *byte != 0);
        Ok(is_written.then(|| self.file.rest(at)))
    }

    /// The next wanted entry; `None` after the last one. If this returns a fault, the next call
    /// continues after the damage.
    pub fn next(&mut self) -> Result<Option<Located>, StoreError> {
        loop {
            let Some(batch) = self.batch.filter(|batch| self.at < batch.commit_at) else {
                match self.next_batch()? {
                    true => continue,
                    false => return Ok(None),
                }
            };
            let Some(head) = self.frames.head(self.at, self.at)? else {
                return Ok(None);
            };
            let payload_at = self.at.saturating_add(FRAME_HEAD_BYTES);
            // A batch has no zero-length frames. The minimum step of `FRAME_HEAD_BYTES` only guards
            // against an endless loop.
            self.at = self.at.saturating_add(head.frame_bytes().max(FRAME_HEAD_BYTES));
            let FrameHeader::Entry(payload_bytes) = head else {
                continue;
            };
            let ordinal = self.ordinal;
            self.ordinal = ordinal.saturating_add(1);
            let index = LogIndex(self.segment.index_of(ordinal));
            if index > self.wanted.last() {
                self.batch = None;
                return Ok(None);
            }
            if index >= self.wanted.first() {
                let frame =
                    EntryFrame { ordinal, payload_at, payload_bytes, keep_from: batch.start };
                return self.entry(frame, index).map(Some);
            }
        }
    }

    /// Moves to the next batch. Returns false if no wanted entry follows, and a fault if wanted
    /// entries are damaged or missing.
    fn next_batch(&mut self) -> Result<bool, StoreError> {
        let (first, last) = (self.wanted.first().0, self.wanted.last().0);
        let previous = self.batch.take();
        let next = self.segment.index_of(self.ordinal).max(first);
        if self.is_done || next > last {
            return Ok(false);
        }
        // A sealed segment ends with its index frame. Any bytes after that frame are stale.
        let is_sealed = !self.segment.is_tail() && self.segment.index_start != 0;
        if let Some(batch) = previous.filter(|batch| is_sealed && batch.index.is_some()) {
            return self.end_at(batch.end(), next);
        }
        let batch = match self.frames.next(|_, _| Ok(()))? {
            Ok(batch) if self.end.is_none_or(|end| batch.end() <= end) => batch,
            Ok(batch) => return self.end_at(batch.start, next),
            Err(end) => {
                let survey = survey_once(self.segment, &mut |_| ControlFlow::Continue(()))?;
                let Some(gap) = survey.and_then(|survey| survey.gap_after(end.commit_end)) else {
                    return self.end_at(end.at, next);
                };
                self.frames.jump(gap.next);
                self.ordinal = gap.next.ordinal;
                let skips_wanted = self.segment.index_of(self.ordinal) > next;
                return if skips_wanted { Err(gap.fault.clone().into()) } else { Ok(true) };
            }
        };
        let first_in_batch = self.segment.index_of(batch.first_ordinal);
        if first_in_batch > last {
            return Ok(false);
        }
        let is_wanted = self.segment.index_of(batch.next_ordinal()) > first;
        (self.at, self.ordinal) = match batch.is_sound() && is_wanted {
            true => (batch.frames_at(), batch.first_ordinal),
            false => (batch.commit_at, batch.next_ordinal()),
        };
        self.batch = Some(batch);
        if batch.is_sound() || !is_wanted {
            return Ok(true);
        }
        let fault = batch_fault(self.segment, self.file, &batch);
        Err(fault.at_index(LogIndex(first_in_batch.max(first))).into())
    }

    /// Stops reading at `at`, where the valid batches end. For a sealed segment, whose last index
    /// is known, returns a fault for the missing entries from `next` onwards.
    fn end_at(&mut self, at: u64, next: u64) -> Result<bool, StoreError> {
        self.is_done = true;
        let Some(max) = self.segment.max else { return Ok(false) };
        let name = format!("{next} to {max}");
        let kind = FaultKind::Missing { what: "the range of entries", name };
        Err(Finding::new(Code::DAMAGE, kind).at(self.file.rest(at)).at_index(LogIndex(next)).into())
    }

    /// Decodes the entry in `frame`, which should have the index `index`.
    fn entry(&mut self, frame: EntryFrame, index: LogIndex) -> Result<Located, StoreError> {
        let place = frame.place(self.file);
        let undecodable =
            |kind| Finding::new(Code::UNDECODABLE, kind).at(place.clone()).at_index(index);
        if u64::from(frame.payload_bytes) > PAYLOAD_BYTES_MAX {
            return Err(undecodable(too_large(frame.payload_bytes.into())).into());
        }
        let len = usize::try_from(frame.payload_bytes).unwrap_or(usize::MAX);
        let bytes = self.frames.window.shared(frame.payload_at, len)?;
        let mut entry = decode_wal(&bytes, 0..len).map_err(undecodable)?;
        let mut faults = Vec::new();
        if entry.index != index {
            let fault = wrong_index(index, entry.index, self.file, frame);
            faults.push(fault.at_term(entry.term));
            entry.index = index;
        }
        Ok(Located { entry, place: Some(place), faults })
    }
}
