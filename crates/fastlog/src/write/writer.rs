//! Writes frames to the active segment, and begins the next segment when the active one is full.
//! Each batch arrives with its segment and offset already assigned. The writer also updates the
//! anchor, the small file that lists the segments in use and records whether the log was closed.

use std::sync::Arc;
use std::time::Duration;

use crate::error::Error;
use crate::files::anchor::AnchorFile;
use crate::files::cache_bypass::CacheBypass;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::syncs::{Syncs, Unsynced};
use crate::format::{
    Anchor, ChainHead, FRAMES_OFFSET, FramePlace, LogUid, PAGE_BYTES, Point, SegmentHeader,
    SegmentNo, Sequence,
};
use crate::options::PastCache;
use crate::support::events;
use crate::write::space::Space;
use crate::write::spare::{Spare, Spares};
use crate::write::tail::{Accepted, Tail};
use raftlog_model::IoError;

/// Maximum number of zeros in one write call. The page cache stores the bytes of one call as one
/// unit, and the larger the unit, the slower later small writes into it become.
const ZEROS_BYTES: u64 = 64 << 10;
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
/// If no sync follows, a write that extends the file is padded with zeros until the file size is a
/// multiple of this number.
pub(crate) const PADDING_BYTES: u64 = 32 << 10;
/// Files are zero-filled in advance as long as the average flush is at most this large. If flushes
/// are larger, zero-filling only slows them down, because the disk writes every byte twice: first
/// as a zero and then as data.
const SMALL_FLUSH_BYTES_MAX: u64 = 128 << 10;
/// If a sync follows, a large batch is written in pieces of this size. The disk can then write one
/// piece while the next is copied into the page cache, which shortens the sync.
const WRITE_OUT_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug)]
pub(crate) struct WriterOptions {
    pub(crate) segment_bytes: u64,
    /// How many bytes past its last frame a segment is zero-filled.
    pub(crate) fill_step: u64,
    /// Whether segment files are created in advance. Such a file is called a spare.
    pub(crate) spares: bool,
    /// Maximum number of full segments that may wait for a sync. Each of them is an open file.
    pub(crate) unsynced_max: usize,
    pub(crate) past_cache: PastCache,
    pub(crate) rotation_sync: RotationSync,
}

/// What is synced when a new segment begins. This depends on the durability level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RotationSync {
    /// Level 1: the full segment, the new segment and its directory entry.
    Always,
    /// Level 0: nothing; the next sync does it all.
    Later,
    /// Level -1: the new segment and its directory entry. The full segment is synced on request.
    OnRequest,
    /// Nothing until [`Writer::seal`]. For the bulk writer, whose log is not used until then.
    AtTheEnd,
}

/// The segment that frames are appended to.
pub(crate) struct Active {
    pub(crate) number: SegmentNo,
    pub(crate) file: Arc<NamedFile>,
    /// Offset of the end of the last frame.
    pub(crate) end: u64,
    /// Offset up to which the file was written, zeros included.
    pub(crate) filled: u64,
    /// Offset up to which writeback to the disk was started.
    pub(crate) written_out: u64,
    /// Whether zeros are written in advance. This ends when a write of zeros fails.
    pub(crate) writes_zeros: bool,
}

pub(crate) struct Writer {
    pub(crate) files: Arc<Files>,
    pub(crate) uid: LogUid,
    pub(crate) spares: Arc<Spares>,
    pub(crate) syncs: Arc<Syncs>,
    pub(crate) options: WriterOptions,
    pub(crate) active: Option<Active>,
    /// The sequence and the previous checksum for the next frame.
    head: ChainHead,
    /// Whether a spare was requested since the active segment was begun.
    has_requested_spare: bool,
    /// Whether the anchor durably records that the log is not closed.
    dirty: bool,
    /// `None` if the log keeps no reserve.
    pub(crate) space: Option<Space>,
    /// Whether the last write failed because the file of the next segment could not be opened.
    pub(crate) lacks_file: bool,
    bypass: CacheBypass,
    /// Moving average of the flush size.
    average_bytes: u64,
}

impl Writer {
    /// A writer that continues in `active` after `head`.
    pub(crate) fn new(
        files: Arc<Files>,
        syncs: Arc<Syncs>,
        head: ChainHead,
        active: Option<Active>,
        options: WriterOptions,
    ) -> Writer {
        let anchor = syncs.with_anchor(|anchor| anchor.current().clone());
        let next = active.as_ref().map_or(anchor.newest, |active| active.number).next();
        Writer {
            spares: Arc::new(Spares::new(Arc::clone(&files), next, options.fill_step)),
            files,
            uid: anchor.uid,
            syncs,
            active,
            head,
            options,
            has_requested_spare: false,
            dirty: false,
            space: None,
            lacks_file: false,
            bypass: CacheBypass::new(options.past_cache),
            average_bytes: 0,
        }
    }

    /// The end of the last frame that was written.
    pub(crate) fn end(&self) -> Point {
        let place = match &self.active {
            Some(active) => FramePlace { segment: active.number, offset: active.end },
            None => FramePlace { segment: SegmentNo(1), offset: FRAMES_OFFSET },
        };
        Point { place, head: self.head }
    }

    /// A tail that places the next batch after the last frame that was written.
    pub(crate) fn tail(&self) -> Tail {
        Tail::new(self.uid, self.end(), self.options.segment_bytes)
    }

    /// Writes batches in order, and syncs them if `durably` is set. Returns how many of them made
    /// it into the log, and the error that stopped the rest.
    pub(crate) fn write(
        &mut self,
        now: Duration,
        batches: &[Accepted],
        durably: bool,
    ) -> (usize, Result<(), Error>) {
        if batches.is_empty() {
            return (0, self.syncs.check());
        }
        let mut done = 0;
        let flush_bytes: u64 = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
        self.average_bytes = (7 * self.average_bytes + flush_bytes) / 8;
        let mut written = self.write_all(now, batches, durably, &mut done);
        if written.is_err() {
            written = self.write_into_reserve(now, (batches, &mut done), written);
        }
        match if durably && done > 0 { self.syncs.sync(now) } else { self.syncs.check() } {
            Ok(()) => (done, written),
            Err(poisoned) => (0, Err(poisoned)),
        }
    }

    /// Writes the batches after the first `done`, and counts them there.
    pub(crate) fn write_all(
        &mut self,
        now: Duration,
        batches: &[Accepted],
        durably: bool,
        done: &mut usize,
    ) -> Result<(), Error> {
        self.syncs.check()?;
        self.mark_dirty()?;
        self.lacks_file = false;
        let mut rest = batches.get(*done..).unwrap_or_default();
        while let Some(first) = rest.first() {
            let number = first.place.segment;
            if self.active.as_ref().is_none_or(|active| active.number != number) {
                self.rotate(now)?;
            }
            let end = self.end().place;
            if first.place != end {
                let why = std::io::Error::other("a batch was assigned a different offset");
                let path = self.files.segment_path(end.segment);
                return Err(self.syncs.poison(IoError::new("write", path, why).at(end.offset)));
            }
            if durably && self.bypass.is_allowed() && self.write_past_cache(now, rest)? {
                *done = batches.len();
                return Ok(());
            }
            let count = rest.iter().take_while(|batch| batch.place.segment == number).count();
            let (run, later) = rest.split_at(count);
            self.write_run(run)?;
            *done += count;
            rest = later;
        }
        Ok(())
    }

    /// Writes consecutive batches in the active segment.
    fn write_run(&mut self, batches: &[Accepted]) -> Result<(), Error> {
        let (Some(active), Some(last)) = (&mut self.active, batches.last()) else { return Ok(()) };
        let (from, end) = (active.end, last.end.place.offset);
        if let Err(error) = active.write(batches, end, &self.options) {
            // The write failed, so whatever part of it reached the file is overwritten with zeros.
            // Syncing these zeros is not needed for safety: nobody was told that the batches are in
            // the log, and the next sync of this file would make the zeros durable anyway.
            return match active.erase(from, end) {
                Ok(()) => self.syncs.sync_file(&active.file).and(Err(error.into())),
                Err(_) => Err(self.syncs.poison(error)),
            };
        }
        active.end = end;
        if active.filled == end && self.options.rotation_sync == RotationSync::Always {
            active.fill_ahead(self.average_bytes, &self.options);
        }
        self.head = last.end.head;
        self.syncs.record_written(self.head.last());
        Ok(())
    }

    /// Writes batches with one call that bypasses the page cache and makes them durable, if that is
    /// possible and faster. Returns whether it did.
    #[inline(never)]
    fn write_past_cache(&mut self, now: Duration, batches: &[Accepted]) -> Result<bool, Error> {
        let (Some(active), Some(last)) = (&mut self.active, batches.last()) else {
            return Ok(false);
        };
        let (from, end) = (active.end, last.end.place.offset);
        let padded = end.next_multiple_of(PAGE_BYTES);
        let fits = last.place.segment == active.number && padded <= active.filled;
        if !fits || !self.syncs.is_all_synced() || !self.bypass.should_bypass(end - from) {
            return Ok(false);
        }
        // The rest of the last page is unused. It is overwritten with zeros, so that the page does
        // not have to be read first.
        let pieces = pieces(batches, padded - end);
        let through = last.end.head.last();
        if !self.syncs.write_past_cache(now, from, &active.file, &pieces, through)? {
            self.bypass.disable();
            return Ok(false);
        }
        (active.end, self.head) = (end, last.end.head);
        Ok(true)
    }

    /// Records how long the last flush took, including its sync.
    #[inline(never)]
    pub(crate) fn record_time(&mut self, time: Duration) {
        self.bypass.record_time(time);
    }

    /// Requests a spare file for the next segment once the active segment is full enough. Returns
    /// whether it made the request.
    pub(crate) fn request_spare(&mut self) -> bool {
        let WriterOptions { segment_bytes, fill_step, spares, rotation_sync, .. } = self.options;
        let is_small = self.average_bytes <= SMALL_FLUSH_BYTES_MAX;
        let (due_after_quarters, size) = match rotation_sync {
            RotationSync::Always if fill_step > 0 && is_small => (1, segment_bytes),
            // The spare will be empty. Such a file is quick to create, but slow to sync while it
            // grows. So request the spare late, in case a purge first provides a full-size file to
            // recycle.
            RotationSync::Always => (3, FRAMES_OFFSET),
            // A zero-filled spare would have to be synced, which is extra work below level 1. So
            // the spare is left empty at these levels.
            _ => (1, FRAMES_OFFSET),
        };
        let is_due = self.end().place.offset > segment_bytes / 4 * due_after_quarters;
        let requests = spares && is_due && !self.has_requested_spare && !self.is_tight();
        if requests {
            self.has_requested_spare = true;
            self.spares.request(size);
        }
        requests
    }

    pub(crate) fn is_tight(&self) -> bool {
        self.space.as_ref().is_some_and(Space::is_tight)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.space.as_ref().is_some_and(Space::is_full)
    }

    /// Before the first write, records in the anchor that the log is not closed.
    fn mark_dirty(&mut self) -> Result<(), Error> {
        if self.dirty || self.options.rotation_sync == RotationSync::AtTheEnd {
            return Ok(());
        }
        if self.syncs.with_anchor(|anchor| !anchor.is_durable() || anchor.current().clean) {
            self.syncs.update_anchor(|anchor| anchor.clean = false)?;
        }
        self.dirty = true;
        Ok(())
    }

    /// Begins the next segment.
    #[cold]
    pub(crate) fn rotate(&mut self, now: Duration) -> Result<(), Error> {
        let WriterOptions { rotation_sync, unsynced_max, .. } = self.options;
        if rotation_sync == RotationSync::Always {
            // This sync is not needed for safety, because every batch is synced before it is
            // acknowledged, whatever segment it is in. But it lets the next header record that all
            // of this segment is durable.
            self.syncs.sync(now)?;
        } else if self.syncs.unsynced_segments() > unsynced_max {
            self.syncs.sync_oldest(now, 1)?;
        }
        if self.is_tight() {
            self.active.iter_mut().for_each(Active::trim);
        }
        let number = match &self.active {
            Some(active) => active.number.next(),
            None => self.syncs.with_anchor(|anchor| anchor.current().newest.next()),
        };
        // A log's first segment and its directory entry are synced immediately at every level.
        let is_synced = match rotation_sync {
            RotationSync::Always | RotationSync::OnRequest => true,
            RotationSync::Later => self.active.is_none(),
            RotationSync::AtTheEnd => false,
        };
        let sync_point = self.syncs.durable();
        let (active, name_synced) = match self.begin_segment(number, sync_point, is_synced) {
            Ok(begun) => begun,
            Err(error) => {
                self.spares.discard(number);
                return Err(error.into());
            }
        };
        let change = |anchor: &mut Anchor| {
            anchor.newest = number;
            anchor.sync_point = sync_point;
            anchor.clean = false;
        };
        match rotation_sync {
            RotationSync::AtTheEnd => self.syncs.with_anchor(|anchor| anchor.write(change))?,
            _ if is_synced => self.syncs.update_anchor(change)?,
            _ => {}
        }
        let file = Arc::clone(&active.file);
        // The bulk writer does not keep full segments open. It opens and syncs them at the end.
        let keeps_full = rotation_sync != RotationSync::AtTheEnd;
        // The last frame is not known until the segment is full.
        let last = Sequence(u64::MAX);
        let segment = Unsynced { number, file, last, sync_point, slot_counter: 0, name_synced };
        self.syncs.begin_segment(segment, keeps_full);
        self.has_requested_spare = false;
        self.active = Some(active);
        events::began_segment(&self.files.dir, number);
        Ok(())
    }

    /// Creates a segment with its header, and syncs it if `is_synced` is set. Returns the segment,
    /// and whether its directory entry is durable.
    fn begin_segment(
        &mut self,
        number: SegmentNo,
        sync_point: Sequence,
        is_synced: bool,
    ) -> Result<(Active, bool), IoError> {
        let spare = self.spares.take(number);
        self.lacks_file = spare.is_err();
        let Spare { file, filled, recycled, name_synced } = spare?;
        let ChainHead { next: first, previous } = self.head;
        let header = SegmentHeader { uid: self.uid, number, first, sync_point, previous, recycled };
        let writes_zeros = self.options.fill_step > 0 && !self.is_tight();
        let (end, written_out) = (FRAMES_OFFSET, 0);
        let mut active = Active { number, file, end, filled, written_out, writes_zeros };
        active.fill(FRAMES_OFFSET)?;
        active.file.write(0, &header.encode())?;
        active.fill_ahead(self.average_bytes, &self.options);
        if is_synced {
            active.file.sync()?;
            if !name_synced {
                self.files.sync_dir()?;
            }
        }
        Ok((active, name_synced || is_synced))
    }

    /// Syncs everything and records that the log ends here. With `trim`, truncates the last
    /// segment after its last frame.
    pub(crate) fn seal(&mut self, now: Duration, trim: bool) -> Result<(), Error> {
        self.syncs.check()?;
        if self.spares.clear() {
            // This sync is not needed for safety: if a removed spare comes back after a crash, it
            // is still a spare.
            self.files.sync_dir().map_err(|error| self.syncs.poison(error))?;
        }
        let written = self.syncs.written();
        let is_recorded = |anchor: &mut AnchorFile| {
            anchor.current().clean && anchor.current().sync_point == written
        };
        if written <= self.syncs.durable() && self.syncs.with_anchor(is_recorded) {
            return Ok(());
        }
        if let (true, Some(active)) = (trim, &mut self.active) {
            active.file.shorten(active.end)?;
            active.filled = active.end;
        }
        if self.options.rotation_sync == RotationSync::AtTheEnd {
            for number in 1..self.end().place.segment.0 {
                self.files.segment(SegmentNo(number))?.sync()?;
            }
        }
        self.syncs.sync(now)?;
        self.dirty = false;
        self.syncs.seal()
    }
}

impl Active {
    /// Writes batches that end at `end`. If the file is filled in advance, also writes zeros after
    /// them.
    #[inline(always)]
    fn write(
        &mut self,
        batches: &[Accepted],
        end: u64,
        options: &WriterOptions,
    ) -> Result<(), IoError> {
        // Unless every batch is synced, write the zeros in the same call, so that the file's page
        // cache is allocated in larger units.
        if end > self.filled && self.writes_zeros && options.rotation_sync != RotationSync::Always {
            let target = end.next_multiple_of(PADDING_BYTES).min(options.segment_bytes).max(end);
            if self.write_with_zeros(batches, target - end).is_ok() {
                self.filled = target;
                return Ok(());
            }
            // There may be enough room without the zeros.
            self.writes_zeros = false;
        }
        match batches {
            [batch]
                if matches!(
                    options.rotation_sync,
                    RotationSync::Always | RotationSync::AtTheEnd
                ) =>
            {
                self.write_before_sync(&batch.bytes, options.rotation_sync)?;
            }
            [batch] => self.file.write(self.end, &batch.bytes)?,
            _ => self.write_with_zeros(batches, 0)?,
        }
        self.filled = self.filled.max(end);
        Ok(())
    }

    /// Writes batches after the last frame, and `count` zeros after them, with one call.
    fn write_with_zeros(&self, batches: &[Accepted], count: u64) -> Result<(), IoError> {
        self.file.write_pieces(self.end, &pieces(batches, count))
    }

    /// Writes `bytes` after the last frame, and starts the writeback of each piece at once, so that
    /// the following sync is shorter.
    fn write_before_sync(
        &mut self,
        bytes: &[u8],
        rotation_sync: RotationSync,
    ) -> Result<(), IoError> {
        let mut end = self.end;
        if rotation_sync == RotationSync::Always {
            // Everything before `end` was synced.
            self.written_out = end;
        }
        for piece in bytes.chunks(WRITE_OUT_BYTES) {
            self.file.write(end, piece)?;
            end += piece.len() as u64;
            if end - self.written_out >= WRITE_OUT_BYTES as u64 {
                // Leave out the last, partial page, which would otherwise be written twice.
                let complete = end - end % PAGE_BYTES;
                self.file.file.write_out(self.written_out, complete - self.written_out);
                self.written_out = complete;
            }
        }
        Ok(())
    }

    /// Zero-fills `fill_step` bytes past the last frame, unless flushes are large. This is only an
    /// optimization, so errors are ignored.
    #[cold]
    fn fill_ahead(&mut self, average_bytes: u64, options: &WriterOptions) {
        let (from, step) = (self.end, options.fill_step);
        if self.writes_zeros && step > 0 && average_bytes <= SMALL_FLUSH_BYTES_MAX {
            let target = from.saturating_add(step).next_multiple_of(step.min(ZEROS_BYTES));
            self.writes_zeros = self.fill(target.min(options.segment_bytes).max(from)).is_ok();
        }
    }

    /// Writes zeros from the end of the written part of the file up to `target`.
    fn fill(&mut self, target: u64) -> Result<(), IoError> {
        if self.filled < target {
            write_zeros(&self.file, self.filled, target)?;
            self.filled = target;
        }
        Ok(())
    }

    /// Gives back the space after the last frame, also what the file system has set aside there.
    pub(crate) fn trim(&mut self) {
        if self.file.trim(self.end) {
            (self.filled, self.writes_zeros) = (self.end, false);
        }
    }

    /// Overwrites `from..to` with zeros, without extending or syncing the file.
    pub(crate) fn erase(&self, from: u64, to: u64) -> Result<(), IoError> {
        write_zeros(&self.file, from, to.min(self.file.size()?))
    }
}

pub(crate) fn write_zeros(file: &NamedFile, from: u64, to: u64) -> Result<(), IoError> {
    let mut at = from;
    while at < to {
        let end = (at + 1).next_multiple_of(ZEROS_BYTES).min(to);
        file.write(at, zeros(end - at))?;
        at = end;
    }
    Ok(())
}

/// The bytes of `batches`, and then `count` zeros.
fn pieces(batches: &[Accepted], count: u64) -> Vec<&[u8]> {
    batches.iter().map(|batch| batch.bytes.as_slice()).chain([zeros(count)]).collect()
}

/// `len` zeros, at most [`ZEROS_BYTES`].
fn zeros(len: u64) -> &'static [u8] {
    usize::try_from(len).ok().and_then(|len| ZEROS.get(..len)).unwrap_or(&ZEROS)
}
