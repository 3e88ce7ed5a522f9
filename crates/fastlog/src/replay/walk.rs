//! Replays a log into [`Tables`], from its oldest segment until the next frame is missing or
//! invalid. The walk also collects sync points, which record how far the log was synced.
//! `recovery.rs` uses them to decide whether the walk stopped at the end of the log, at a torn
//! write or at damage.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use crate::error::{ApplyError, Error};
use crate::files::anchor::AnchorSlots;
use crate::files::directory::Files;
use crate::files::fault::{apply_error, refuse_newer, sector_fault};
use crate::files::named_file::SYNC_SLOT_OFFSETS;
use crate::files::removed::Removed;
use crate::format::{
    ChainHead, FRAMES_OFFSET, FramePlace, LogUid, Masked, Point, SECTOR_BYTES, SectorError,
    SegmentHeader, SegmentNo, Sequence,
};
use crate::replay::read_ahead::{ReadAhead, read_ahead};
use crate::replay::scan::{Scan, ScanEnd, Section, Step, StepOp};
use crate::tables::groups::Tables;
use crate::tables::index::Span;
use raftlog_model::{Code, Fault, FaultKind, Severity};

/// A progress callback, called periodically with the bytes read so far and the total. Returning
/// `Break` aborts the read with [`Error::Stopped`].
pub type OpeningWatch<'w> = dyn FnMut(u64, u64) -> ControlFlow<()> + 'w;

/// A segment that the walk has entered.
#[derive(Clone, Debug)]
pub(crate) struct WalkedSegment {
    /// `None` if the header is damaged.
    pub(crate) header: Option<SegmentHeader>,
    /// Byte offset at which the last complete batch ends.
    pub(crate) end: u64,
    /// The chain head after that batch.
    pub(crate) head: ChainHead,
    /// The highest counter in the segment's sync slots, the sectors that record sync points.
    pub(crate) sync_counter: u64,
}

/// Why a walk stopped.
#[derive(Clone, Debug)]
pub(crate) struct Stop {
    /// The end of the last complete batch, where the next batch should begin; `None` if the walk
    /// has not entered any segment.
    pub(crate) place: Option<FramePlace>,
    /// What was found instead of the next frame or header.
    pub(crate) reason: FaultKind,
    /// Whether there is an incomplete batch.
    pub(crate) unfinished: bool,
}

/// A walk in progress. All complete batches so far are applied to the tables.
pub(crate) struct Walk<'f> {
    pub(crate) files: &'f Files,
    pub(crate) uid: LogUid,
    pub(crate) removed: &'f Removed,
    pub(crate) tables: Tables,
    /// The sequence and the previous checksum that the next frame must have.
    pub(crate) head: ChainHead,
    /// The highest sync point found so far. All frames up to this one are known to be durable.
    pub(crate) sync_point: Sequence,
    /// The segments that the walk has entered. The last of them is the current segment.
    pub(crate) walked: BTreeMap<SegmentNo, WalkedSegment>,
    /// Segments that exist but have not been read yet.
    pub(crate) unread: Vec<SegmentNo>,
    pub(crate) frame_bytes: u64,
    pub(crate) frames: u64,
    /// Warnings about invalid sync slots.
    pub(crate) slot_faults: Vec<Fault>,
    /// Sequence number and location of the first frame of every segment, and of some later frames.
    pub(crate) known_frames: Vec<(Sequence, FramePlace)>,
    /// Caches, for some segments, the offset after the last nonzero byte.
    pub(super) data_ends: BTreeMap<SegmentNo, u64>,
    /// Whether the next [`Walk::run`] resumes in the middle of a segment.
    pub(super) resumes: bool,
    /// After a stop, the walk searches for valid frames. This is how many more bytes these searches
    /// may checksum without finding a frame; `None` before the first search.
    pub(super) search_budget: Option<u64>,
    /// Sections of later segments that the read-ahead threads have already read.
    pub(super) read_ahead: ReadAhead,
    /// The progress callback, and the total number of bytes.
    pub(crate) watch: Option<(&'f mut OpeningWatch<'f>, u64)>,
}

impl<'f> Walk<'f> {
    /// Starts at the first of `segments` that is still needed. `slots` holds the contents of the
    /// anchor, the file that lists the segments in use.
    pub(crate) fn new(
        files: &'f Files,
        uid: LogUid,
        removed: &'f Removed,
        segments: &[SegmentNo],
        slots: Option<&AnchorSlots>,
    ) -> Walk<'f> {
        let sync_points =
            slots.into_iter().flat_map(AnchorSlots::valid).map(|slot| slot.sync_point);
        Walk {
            files,
            uid,
            removed,
            tables: Tables::new(removed.clone()),
            head: ChainHead { next: Sequence(1), previous: Masked(0) },
            sync_point: sync_points.max().unwrap_or_default(),
            walked: BTreeMap::new(),
            unread: segments.iter().copied().filter(|number| !removed.contains(*number)).collect(),
            frame_bytes: 0,
            frames: 0,
            slot_faults: Vec::new(),
            known_frames: Vec::new(),
            data_ends: BTreeMap::new(),
            resumes: false,
            search_budget: None,
            read_ahead: ReadAhead::default(),
            watch: None,
        }
    }

    /// Runs `work` while threads read later segments in advance.
    pub(crate) fn with_threads<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let segments = self.unread.clone();
        read_ahead(self.files, self.uid, &segments, |read_ahead| {
            self.read_ahead = read_ahead;
            let done = work(self);
            self.read_ahead = ReadAhead::default();
            done
        })
    }

    /// Replays batches until the next frame is missing or invalid.
    pub(crate) fn run(&mut self) -> Result<Stop, Error> {
        loop {
            let is_in_segment = std::mem::take(&mut self.resumes);
            if !is_in_segment && let Err(reason) = self.enter_next_segment()? {
                return Ok(self.stop(reason));
            }
            let ScanEnd { reason, unfinished } = self.walk_batches()?;
            if unfinished || !self.next_segment_continues()? {
                return Ok(Stop { unfinished, ..self.stop(reason) });
            }
        }
    }

    /// Enters the first unread segment. The inner error says why the walk must stop instead.
    fn enter_next_segment(&mut self) -> Result<Result<(), FaultKind>, Error> {
        // A log with gaps must begin with its oldest segment. Without gaps this needs no check: if
        // the log needs a missing oldest segment, the base finds that entries are missing.
        let must_be_oldest = self.walked.is_empty() && !self.removed.gaps.is_empty();
        let number = match self.unread.first() {
            Some(&number) if !must_be_oldest || number == self.removed.oldest => number,
            _ => {
                let name = "with the beginning of the log".to_owned();
                return Ok(Err(FaultKind::Missing { what: "segment", name }));
            }
        };
        let header = match self.header_of(number)? {
            Ok(header) => header,
            Err(reason) => return Ok(Err(reason)),
        };
        self.begin_segment(number, header)?;
        Ok(Ok(()))
    }

    /// Makes segment `number` the current one. The segment must be the first of the walk, or must
    /// continue the previous segment.
    fn begin_segment(&mut self, number: SegmentNo, header: SegmentHeader) -> Result<(), Error> {
        if self.walked.is_empty() {
            let reads_every_record = header.first == Sequence(1) && self.removed.gaps.is_empty();
            self.tables.is_complete |= reads_every_record;
        }
        self.head = ChainHead::before(&header);
        self.sync_point = self.sync_point.max(header.sync_point);
        let sync_counter = self.read_sync_slots(number)?;
        let walked = WalkedSegment {
            header: Some(header),
            end: FRAMES_OFFSET,
            head: self.head,
            sync_counter,
        };
        self.walked.insert(number, walked);
        self.unread.retain(|unread| *unread != number);
        Ok(())
    }

    /// Reads a segment's sync slots, and raises `sync_point` to the highest sync point they record.
    /// Returns the highest slot counter.
    pub(super) fn read_sync_slots(&mut self, number: SegmentNo) -> Result<u64, Error> {
        let file = self.files.segment(number)?;
        let mut counter = 0;
        for (slot, offset) in file.sync_slots()?.into_iter().zip(SYNC_SLOT_OFFSETS) {
            let kind = match slot {
                Ok(slot) if slot.uid == self.uid && slot.number == number => {
                    counter = counter.max(slot.counter);
                    self.sync_point = self.sync_point.max(slot.sync_point);
                    continue;
                }
                Ok(_) => {
                    let expected = "a sync slot of this segment";
                    FaultKind::field("a sync slot", expected, "from another segment")
                }
                Err(SectorError::Blank) => continue,
                Err(error) => {
                    refuse_newer(&file.path, &error)?;
                    sector_fault("a sync slot", &error)
                }
            };
            let fault =
                Fault::new(Code::MISSING_FILES, kind).at(file.place(offset, SECTOR_BYTES as u64));
            // This is only a warning, because the other slot and the frames also have sync points.
            let fault = fault.as_severity(Severity::Warning);
            // The slots of a segment that follows damage are read twice, so make sure that each
            // fault is reported only once.
            if !self.slot_faults.contains(&fault) {
                self.slot_faults.push(fault);
            }
        }
        Ok(counter)
    }

    /// The header of a segment of this log, or what is wrong with it.
    pub(super) fn header_of(
        &self,
        number: SegmentNo,
    ) -> Result<Result<SegmentHeader, FaultKind>, Error> {
        let file = self.files.segment(number)?;
        let reason = match file.header()? {
            Ok(header) if header.uid == self.uid && header.number == number => {
                return Ok(Ok(header));
            }
            Ok(header) => {
                let expected = format!("segment {} of this log", number.0);
                let found = if header.uid == self.uid {
                    "from another segment"
                } else {
                    "from another log. This file or anchor.fastlog was replaced: put the correct \
                     file back. If only anchor.fastlog is wrong, move it out of the directory: a \
                     repair then recreates it"
                };
                FaultKind::field("segment header", expected, found)
            }
            Err(error) => {
                refuse_newer(&file.path, &error)?;
                sector_fault("segment header", &error)
            }
        };
        Ok(Err(reason))
    }

    /// Whether the first unread segment has the next number that is not removed, and begins where
    /// the current segment ends. If a gap lies between the two, each must fit its side of the gap.
    fn next_segment_continues(&self) -> Result<bool, Error> {
        let Some(current) = self.walked.keys().next_back() else { return Ok(false) };
        let Some(&next) = self.unread.first() else { return Ok(false) };
        let expected = match self.removed.gap_containing(current.next()) {
            // The last frames before the gap are missing.
            Some(gap) if gap.before.is_some_and(|before| before != self.head) => return Ok(false),
            Some(gap) => gap.after,
            None => Some(self.head),
        };
        if next != self.removed.next_kept(current.next()) {
            return Ok(false);
        }
        let Ok(header) = self.header_of(next)? else { return Ok(false) };
        Ok(expected.is_none_or(|head| ChainHead::before(&header) == head))
    }

    /// Applies the batches of the current segment: first those that a thread has read in advance,
    /// and then the rest. The walk always scans the rest itself, to learn why the frames end.
    fn walk_batches(&mut self) -> Result<ScanEnd, Error> {
        let number = self.walked.keys().next_back().copied().unwrap_or(self.removed.oldest);
        self.read_ahead.skip_before(number);
        while let Some(section) = self.read_ahead.next_section(number) {
            // A thread begins at the first frame, but the walk may have resumed after damage.
            if section.from != self.point_in(number) {
                break;
            }
            self.apply_section(number, section)?;
        }
        self.read_ahead.skip_before(number.next());
        let file = self.files.segment(number)?;
        let mut scan = Scan::starting(file, self.uid, self.point_in(number))?;
        while let Some(section) = scan.next_section()? {
            self.apply_section(number, section)?;
        }
        Ok(scan.into_end())
    }

    /// Where the next batch must begin in the current segment, whose number is `number`.
    fn point_in(&self, number: SegmentNo) -> Point {
        let offset = self.walked.get(&number).map_or(FRAMES_OFFSET, |walked| walked.end);
        Point { place: FramePlace { segment: number, offset }, head: self.head }
    }

    /// Applies the batches of `section`. After an error, the walk is positioned before the batch
    /// that cannot be applied, but the earlier steps of that batch are not undone.
    fn apply_section(&mut self, number: SegmentNo, section: Section) -> Result<(), Error> {
        self.sync_point = self.sync_point.max(section.sync_point);
        self.known_frames.extend(section.known_frames);
        let mut reached = section.to;
        let mut failure = None;
        for step in section.steps {
            if let Err(error) = self.apply_step(&step, &section.spans) {
                reached = step.from;
                let file = self.files.segment(number)?;
                let place = file.place(step.frame.offset, step.frame_len as u64);
                failure = Some(apply_error(&place, step.at, error));
                break;
            }
        }
        self.head = reached.head;
        if let Some(walked) = self.walked.get_mut(&number) {
            walked.end = reached.place.offset;
            walked.head = reached.head;
        }
        // A walk that resumes after a failed step reads the rest of the section again.
        self.frames += reached.head.next.0.saturating_sub(section.from.head.next.0);
        self.frame_bytes += reached.place.offset - section.from.place.offset;
        match failure {
            Some(error) => Err(error),
            None => self.report_progress(),
        }
    }

    /// Applies one step of a section that has the spans `spans`.
    #[inline]
    fn apply_step(&mut self, step: &Step, spans: &[Span]) -> Result<(), ApplyError> {
        let spans_at = |positions: &Range<usize>| {
            spans.get(positions.start..positions.end).unwrap_or_default()
        };
        match &step.op {
            StepOp::Entries(group, range, positions) => {
                self.tables.append(step.frame, *group, *range, |entries| {
                    for span in spans_at(positions) {
                        entries.push(span);
                    }
                    Ok(())
                })
            }
            StepOp::Copy(group, range, positions) => {
                self.tables.relocate(*group, *range, spans_at(positions))
            }
            StepOp::Record(bytes) => self.tables.apply(step.frame, bytes),
            StepOp::BaseEnd => {
                self.tables.end_batch();
                Ok(())
            }
        }
    }

    /// Calls the progress callback, which may abort the walk.
    fn report_progress(&mut self) -> Result<(), Error> {
        let Some((watch, total)) = &mut self.watch else { return Ok(()) };
        match watch(self.frame_bytes.min(*total), *total) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(Error::Stopped),
        }
    }

    /// A stop after the last batch that was applied.
    pub(crate) fn stop(&self, reason: FaultKind) -> Stop {
        let current = self.walked.last_key_value();
        let place = current.map(|(&segment, walked)| FramePlace { segment, offset: walked.end });
        Stop { place, reason, unfinished: false }
    }
}
