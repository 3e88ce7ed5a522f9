//! Searches for valid frames after the offset at which the replay of a log stopped. Any such frames
//! help tell a torn tail from damage, and show where reading can resume.

use std::ops::{ControlFlow, RangeInclusive};

use crate::error::Error;
use crate::files::named_file::NamedFile;
use crate::files::segment_reader::SegmentReader;
use crate::format::{
    ChainHead, FRAME_HEADER_BYTES, FRAMES_OFFSET, Found, Frame, FramePlace, FrameType,
    SECTOR_BYTES, SegmentNo, Sequence,
};
use crate::replay::walk::{Stop, Walk, WalkedSegment};
use raftlog_model::{FaultKind, IoError};

/// A search stops when it has checksummed too many bytes that only looked like frames. The limit is
/// this number plus [`ONE_SEARCH_FACTOR`] times the size of the searched range.
const SEARCH_EXTRA_BYTES: u64 = 64 << 20;
const ONE_SEARCH_FACTOR: u64 = 4;
/// The same factor for all searches of a walk together, applied to the range of the first search.
const ALL_SEARCHES_FACTOR: u64 = 64;
/// Number of bytes that [`end_of_data`] reads at once.
const READ_CHUNK_BYTES: usize = 256 << 10;

/// The valid frames that a search has found.
pub(super) struct FoundFrames {
    pub(super) count: u64,
    pub(super) first: Option<FramePlace>,
}

impl Walk<'_> {
    /// Counts the valid frames from `place` onward, including those in unread segments. Raises
    /// `sync_point` if these frames, or the headers or sync slots of these segments, have a higher
    /// one.
    pub(super) fn count_frames_after(
        &mut self,
        place: Option<FramePlace>,
    ) -> Result<FoundFrames, Error> {
        for number in self.unread.clone() {
            if let Ok(header) = self.header_of(number)? {
                self.sync_point = self.sync_point.max(header.sync_point);
            }
            self.read_sync_slots(number)?;
        }
        let mut found = FoundFrames { count: 0, first: None };
        let mut sync_point = self.sync_point;
        self.search(place, &mut |at, frame| {
            found.count += 1;
            found.first.get_or_insert(at);
            if let Some(frame) = frame {
                sync_point = sync_point.max(frame.sync_point);
            }
            ControlFlow::Continue(())
        })?;
        self.sync_point = sync_point;
        Ok(found)
    }

    /// Checks the segments after `stop`, the place where the replay stopped, up to `newest`.
    /// Returns the first one that is missing or has no valid header, and what is wrong with it.
    /// Returns `None` if there is no such segment.
    pub(crate) fn first_segment_without_header(
        &self,
        stop: &Stop,
        newest: SegmentNo,
    ) -> Result<Option<(SegmentNo, FaultKind)>, Error> {
        let mut number = match stop.place {
            Some(place) => self.removed.next_kept(place.segment.next()),
            None => self.removed.oldest,
        };
        while number <= newest {
            let reason = if self.unread.contains(&number) {
                self.header_of(number)?.err()
            } else {
                let name = number.file_name();
                Some(FaultKind::Missing { what: "segment", name })
            };
            if let Some(reason) = reason {
                return Ok(Some((number, reason)));
            }
            number = self.removed.next_kept(number.next());
        }
        Ok(None)
    }

    /// Number of bytes from `place` through the last nonzero byte in its segment.
    pub(super) fn bytes_after(&mut self, place: FramePlace) -> Result<u64, Error> {
        let end = match self.data_ends.get(&place.segment) {
            Some(end) => *end,
            None => {
                let file = self.files.segment(place.segment)?;
                let end = end_of_data(&file, place.offset)?;
                self.data_ends.insert(place.segment, end);
                end
            }
        };
        Ok(end.saturating_sub(place.offset))
    }

    /// Whether the invalid bytes at `place` begin like the header of the expected frame. If not,
    /// they may be stale data in a recycled file.
    pub(super) fn has_next_header_at(&self, place: FramePlace) -> Result<bool, Error> {
        Ok(self.files.segment(place.segment)?.has_frame_header(place.offset, self.head.next)?)
    }

    /// Calls `visit` for every valid frame from `place` onward, including those in unread segments,
    /// until `visit` returns `Break`. `visit` gets `None` instead of the frame if a newer version
    /// of FastLog wrote that frame.
    fn search(
        &mut self,
        place: Option<FramePlace>,
        visit: &mut dyn FnMut(FramePlace, Option<&Frame>) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        let first_frame =
            |number: &SegmentNo| FramePlace { segment: *number, offset: FRAMES_OFFSET };
        let mut starts = Vec::from_iter(place);
        starts.extend(self.unread.iter().map(first_frame));
        let mut searched_bytes = 0u64;
        for place in &starts {
            let size = self.files.segment(place.segment)?.size()?;
            searched_bytes = searched_bytes.saturating_add(size.saturating_sub(place.offset));
        }
        // Limit how many bytes this search may checksum without finding a frame. Each damaged
        // region starts a new search, so the total over all searches is limited too. Without these
        // limits, a crafted file could take hours.
        let limit =
            |factor: u64| searched_bytes.saturating_mul(factor).saturating_add(SEARCH_EXTRA_BYTES);
        let total_budget = self.search_budget.unwrap_or_else(|| limit(ALL_SEARCHES_FACTOR));
        let granted = limit(ONE_SEARCH_FACTOR).min(total_budget);
        let mut budget = granted;
        let sequences = self.possible_sequences(searched_bytes);
        'segments: for place in starts {
            let file = self.files.segment(place.segment)?;
            let mut reader = SegmentReader::new(file, self.uid, place)?;
            while let Some(found) = reader.find_valid(sequences.clone(), &mut budget)? {
                let at = reader.place();
                let frame = if let Found::Frame(frame) = &found { Some(frame) } else { None };
                if visit(at, frame).is_break() {
                    break 'segments;
                }
                match frame {
                    Some(frame) => reader.step(frame),
                    None => reader.seek(at.offset + 1),
                }
            }
        }
        let spent = granted - budget;
        self.search_budget = Some(total_budget - spent);
        Ok(())
    }

    /// The sequence numbers that a frame of this log can have within the next `bytes` bytes.
    fn possible_sequences(&self, bytes: u64) -> RangeInclusive<Sequence> {
        // A gap may have held any number of frames.
        let has_gaps = !self.removed.gaps.is_empty();
        let frames_max = if has_gaps { u64::MAX } else { bytes / FRAME_HEADER_BYTES as u64 };
        self.head.next..=Sequence(self.head.next.0.saturating_add(frames_max))
    }

    /// Searches after `stop`, the place where the replay stopped, for the first valid frame that
    /// begins a batch. After damage, the replay can resume at that frame. Returns `None` if the
    /// search finds no such frame.
    pub(crate) fn find_next_batch(
        &mut self,
        stop: &Stop,
    ) -> Result<Option<(FramePlace, Frame)>, Error> {
        let place = stop.place.map(|place| FramePlace { offset: place.offset + 1, ..place });
        let mut next_batch = None;
        self.search(place, &mut |at, frame| match frame {
            Some(frame) if frame.part == 1 || frame.kind == FrameType::Filler => {
                next_batch = Some((at, *frame));
                ControlFlow::Break(())
            }
            _ => ControlFlow::Continue(()),
        })?;
        Ok(next_batch)
    }

    /// Makes the next [`Walk::run`] continue with `frame`, which is at `place`. Every frame stores
    /// the checksum of the frame before it. Here that earlier frame is damaged or missing, so the
    /// stored checksum is accepted without a check.
    pub(crate) fn resume_at(&mut self, place: FramePlace, frame: &Frame) -> Result<(), Error> {
        self.tables.accept_missing_records();
        self.head = ChainHead { next: frame.sequence, previous: frame.previous };
        self.unread.retain(|number| *number > place.segment);
        let header = self.header_of(place.segment)?.ok();
        let new = WalkedSegment { header, end: 0, head: self.head, sync_counter: 0 };
        self.walked.entry(place.segment).or_insert(new).end = place.offset;
        self.resumes = true;
        Ok(())
    }
}

/// The offset just past the last nonzero byte, or `from` if the rest of the file is all zeros.
pub(crate) fn end_of_data(file: &NamedFile, from: u64) -> Result<u64, IoError> {
    let len = usize::try_from(file.size()?.saturating_sub(from)).unwrap_or(usize::MAX);
    let mut buffer = vec![0; len.clamp(1, READ_CHUNK_BYTES)];
    let mut at = from;
    let mut end = from;
    loop {
        let read = file.read(at, &mut buffer)?;
        let bytes = buffer.get(..read).unwrap_or_default();
        if bytes.is_empty() {
            return Ok(end);
        }
        let mut rest = bytes;
        // Skip all-zero sectors first, which is faster than checking single bytes.
        while let Some((before, sector)) = rest.split_last_chunk::<SECTOR_BYTES>()
            && *sector == [0; SECTOR_BYTES]
        {
            rest = before;
        }
        if let Some(position) = rest.iter().rposition(|byte| *byte != 0) {
            end = at + position as u64 + 1;
        }
        at += read as u64;
    }
}
