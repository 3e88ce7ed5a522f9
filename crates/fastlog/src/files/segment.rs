//! The files of a log: the segments, and the anchor file that records which segments are in use.
//! [`Files`] lists, opens and renames them, and [`SegmentReader`] reads a segment frame by frame.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::Error;
use crate::counters::SyncMeter;
use crate::files::archive;
use crate::files::removed::Removed;
use crate::files::shared_frames::SharedFrames;
use crate::files::size_limit::{Growth, SizeLimit};
use crate::format::{
    ANCHOR_FILE, FRAME_HEADER_BYTES, FRAME_OFFSET_MAX, FRAMES_OFFSET, Found, Frame, FrameType,
    LogUid, RESERVE_FILE, SECTOR_BYTES, SYNC_PAGE_OFFSET, Salt, SectorError, SegmentHeader,
    SegmentNo, Sequence, SyncSlot,
};
use raftlog_model::bytes::{first_nonzero, set_len};
use raftlog_model::{IoError, Place};
use raftlog_vfs::{Held, LockError, LockMode, OpenDir, OpenMode, Vfs, VfsFile};

/// Number of bytes read from a segment at once. Small enough for the data to stay in the CPU cache
/// until it is checksummed.
pub(crate) const READ_BYTES: usize = 256 << 10;
/// Buffer sizes for large frames are rounded up to a multiple of this, so that a slightly larger
/// frame often fits without reallocating.
const BUFFER_STEP_BYTES: usize = 64 << 10;
pub(crate) const SYNC_SLOT_OFFSETS: [u64; 2] =
    [SYNC_PAGE_OFFSET, SYNC_PAGE_OFFSET + SECTOR_BYTES as u64];
/// Default number of segments that stay open for reading.
const OPEN_MAX: usize = 64;

/// The position at which a frame begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FramePlace {
    /// The segment.
    pub segment: SegmentNo,
    /// Offset in the segment, in bytes.
    pub offset: u64,
}

/// An open file with its path, for error messages.
pub(crate) struct NamedFile {
    pub(crate) path: Arc<Path>,
    pub(crate) file: Box<dyn VfsFile>,
    /// The byte ranges of [`Files::broken_batches`] in this file, in ascending order.
    broken_batches: Vec<Range<u64>>,
    meter: Option<Arc<SyncMeter>>,
    limit: Option<Arc<SizeLimit>>,
    /// See [`NamedFile::known_size`].
    known_size: AtomicU64,
}

impl NamedFile {
    /// Opens a segment, or a copy of one in an archive.
    pub(crate) fn for_reading(vfs: &dyn Vfs, path: &Path) -> Result<NamedFile, IoError> {
        let file = archive::open(vfs, path).map_err(|error| IoError::new("open", path, error))?;
        let path = Arc::from(path);
        Ok(NamedFile {
            path,
            file,
            broken_batches: Vec::new(),
            meter: None,
            limit: None,
            known_size: AtomicU64::new(0),
        })
    }

    pub(crate) fn error(&self, action: &'static str) -> impl FnOnce(std::io::Error) -> IoError {
        move |source| IoError::new(action, self.path.as_ref(), source)
    }

    pub(crate) fn error_at(
        &self,
        action: &'static str,
        offset: u64,
    ) -> impl FnOnce(std::io::Error) -> IoError {
        move |source| IoError::new(action, self.path.as_ref(), source).at(offset)
    }

    pub(crate) fn place(&self, offset_bytes: u64, len_bytes: u64) -> Place {
        Place { file: Arc::clone(&self.path), offset_bytes, len_bytes }
    }

    /// Reads until `buf` is full or the file ends. Returns the number of bytes that were read.
    pub(crate) fn read(&self, offset: u64, buf: &mut [u8]) -> Result<usize, IoError> {
        self.file.read_at(offset, buf).map_err(self.error_at("read", offset))
    }

    /// The sector at `offset`; bytes past the end of the file read as zeros.
    pub(crate) fn sector(&self, offset: u64) -> Result<[u8; SECTOR_BYTES], IoError> {
        let mut sector = [0; SECTOR_BYTES];
        self.read(offset, &mut sector)?;
        Ok(sector)
    }

    pub(crate) fn size(&self) -> Result<u64, IoError> {
        self.file.size().map_err(self.error("access"))
    }

    /// The size at an earlier call if that was at least `least`, or else the current size.
    pub(crate) fn known_size(&self, least: u64) -> Result<u64, IoError> {
        let known = self.known_size.load(Ordering::Relaxed);
        if known >= least {
            return Ok(known);
        }
        self.size().inspect(|size| _ = self.known_size.fetch_max(*size, Ordering::Relaxed))
    }

    /// Gives the space after the first `bytes` back, if it can. Nothing there is part of the log, so
    /// this needs no sync.
    pub(crate) fn trim(&self, bytes: u64) -> bool {
        self.size().is_ok_and(|size| size >= bytes) && self.shorten(bytes).is_ok()
    }

    pub(crate) fn shorten(&self, bytes: u64) -> Result<(), IoError> {
        self.file.set_size(bytes).map_err(self.error("shorten"))?;
        self.limit.iter().for_each(|limit| limit.shrink(&self.path, bytes));
        Ok(())
    }

    /// Sets aside the space for a file of `bytes`.
    pub(crate) fn allocate(&self, bytes: u64) -> std::io::Result<()> {
        self.count_size(bytes, Growth::Allocation).and_then(|()| self.file.allocate(bytes))
    }

    /// Fails if a file of `bytes` would exceed the size limit of the log.
    #[inline(always)]
    fn count_size(&self, bytes: u64, growth: Growth) -> std::io::Result<()> {
        self.limit.as_ref().map_or(Ok(()), |limit| limit.grow(&self.path, bytes, growth))
    }

    pub(crate) fn sync(&self) -> Result<(), IoError> {
        self.measure(|| self.file.sync_data()).map_err(self.error("sync"))
    }

    /// Writes `pieces` contiguously and durably, bypassing the page cache.
    pub(crate) fn write_past_cache(&self, offset: u64, pieces: &[&[u8]]) -> std::io::Result<()> {
        self.measure(|| self.file.write_past_cache(offset, pieces))
    }

    fn measure(&self, sync: impl FnOnce() -> std::io::Result<()>) -> std::io::Result<()> {
        match &self.meter {
            Some(meter) => meter.measure(&self.path, sync),
            None => sync(),
        }
    }

    #[inline(always)]
    pub(crate) fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), IoError> {
        let counted = self.count_size(offset + bytes.len() as u64, Growth::Write);
        counted
            .and_then(|()| self.file.write_at(offset, bytes))
            .map_err(self.error_at("write", offset))
    }

    /// Writes `pieces` contiguously in a single call.
    pub(crate) fn write_pieces(&self, offset: u64, pieces: &[&[u8]]) -> Result<(), IoError> {
        let len: usize = pieces.iter().map(|piece| piece.len()).sum();
        let counted = self.count_size(offset + len as u64, Growth::Write);
        counted
            .and_then(|()| self.file.write_pieces_at(offset, pieces))
            .map_err(self.error_at("write", offset))
    }

    /// Whether all bytes before [`FRAMES_OFFSET`] are zeros or missing.
    pub(crate) fn is_blank(&self) -> Result<bool, IoError> {
        // Segments in use have a header here, so this read is usually enough.
        if self.sector(0)? != [0; SECTOR_BYTES] {
            return Ok(false);
        }
        let mut head = vec![0; usize::try_from(FRAMES_OFFSET).unwrap_or_default()];
        let read = self.read(0, &mut head)?;
        Ok(head.get(..read).is_none_or(|head| first_nonzero(head).is_none()))
    }

    /// Whether the bytes at `offset` look like the header of the frame with this sequence number.
    /// Does not verify the checksum.
    pub(crate) fn has_frame_header(
        &self,
        offset: u64,
        sequence: Sequence,
    ) -> Result<bool, IoError> {
        let mut header = [0; FRAME_HEADER_BYTES];
        let is_whole = self.read(offset, &mut header)? == header.len();
        Ok(is_whole && Found::plausible(&header, sequence, sequence))
    }

    pub(crate) fn header(&self) -> Result<Result<SegmentHeader, SectorError>, IoError> {
        Ok(SegmentHeader::decode(&self.sector(0)?))
    }

    pub(crate) fn sync_slots(&self) -> Result<[Result<SyncSlot, SectorError>; 2], IoError> {
        let mut slots = [[0; SECTOR_BYTES]; 2];
        self.read(SYNC_PAGE_OFFSET, slots.as_flattened_mut())?;
        let [first, second] = &slots;
        Ok([SyncSlot::decode(first, 0), SyncSlot::decode(second, 1)])
    }
}

/// The log directory, with a cache of open segments.
pub(crate) struct Files {
    pub(crate) vfs: Arc<dyn Vfs>,
    pub(crate) dir: PathBuf,
    open: Mutex<BTreeMap<SegmentNo, Arc<NamedFile>>>,
    /// How many segments stay open for reading; at least 1.
    pub(crate) open_max: usize,
    /// What the last purge since the log was opened has left removed.
    purged: Mutex<Removed>,
    /// The segments that are read from the archive, with their paths there.
    pub(crate) archived: BTreeMap<SegmentNo, PathBuf>,
    /// Byte ranges in which each frame is treated as a batch of its own, because other frames of
    /// its batch were lost. The ranges are in log order.
    pub(crate) broken_batches: Vec<Place>,
    /// Counts the syncs of all files that are opened here.
    pub(crate) meter: Option<Arc<SyncMeter>>,
    /// A running log keeps its directory open, because a failed sync of it stops the log.
    pub(crate) open_dir: Option<Box<dyn OpenDir>>,
    /// The last answer of [`Files::measure_free_bytes`]; `u64::MAX` if there is none.
    free_bytes: AtomicU64,
    pub(crate) limit: Option<Arc<SizeLimit>>,
    pub(crate) shared_frames: SharedFrames,
}

impl Files {
    pub(crate) fn new(vfs: Arc<dyn Vfs>, dir: &Path) -> Files {
        Files {
            vfs,
            dir: dir.to_owned(),
            open: Mutex::default(),
            open_max: OPEN_MAX,
            purged: Mutex::default(),
            archived: BTreeMap::new(),
            broken_batches: Vec::new(),
            meter: None,
            open_dir: None,
            free_bytes: AtomicU64::new(u64::MAX),
            limit: None,
            shared_frames: SharedFrames::default(),
        }
    }

    /// Limits the log's files to `bytes` together, beginning with those that exist.
    pub(crate) fn limit_size(&mut self, bytes: u64) {
        let limit = SizeLimit::new(bytes);
        // Opening the log reports a directory or a file that cannot be read.
        let segments = self.segments().unwrap_or_default();
        let others = [self.anchor_path(), self.dir.join(RESERVE_FILE)];
        for path in segments.into_iter().map(|number| self.segment_path(number)).chain(others) {
            if let Ok(size) = self.open(&path, OpenMode::Read).and_then(|file| file.size()) {
                limit.add(&path, size);
            }
        }
        self.limit = Some(Arc::new(limit));
    }

    pub(crate) fn anchor_path(&self) -> PathBuf {
        self.dir.join(ANCHOR_FILE)
    }

    pub(crate) fn segment_path(&self, number: SegmentNo) -> PathBuf {
        let archived = self.archived.get(&number).cloned();
        archived.unwrap_or_else(|| self.dir.join(number.file_name()))
    }

    pub(crate) fn place(&self, number: SegmentNo, offset_bytes: u64, len_bytes: u64) -> Place {
        let file = Arc::from(self.segment_path(number).as_path());
        Place { file, offset_bytes, len_bytes }
    }

    pub(crate) fn open(&self, path: &Path, mode: OpenMode) -> Result<NamedFile, IoError> {
        let action = if mode == OpenMode::CreateNew { "create" } else { "open" };
        let file = self.vfs.open(path, mode).map_err(|e| IoError::new(action, path, e))?;
        if mode == OpenMode::CreateNew {
            self.limit.iter().for_each(|limit| limit.add(path, 0));
        }
        Ok(NamedFile {
            path: Arc::from(path),
            file,
            broken_batches: Vec::new(),
            meter: self.meter.clone(),
            limit: self.limit.clone(),
            known_size: AtomicU64::new(0),
        })
    }

    /// The segments in the directory, in ascending order.
    pub(crate) fn segments(&self) -> Result<Vec<SegmentNo>, IoError> {
        let paths = self.vfs.list(&self.dir).map_err(|e| IoError::new("list", &self.dir, e))?;
        let number = |path: &PathBuf| SegmentNo::from_file_name(path.file_name()?.to_str()?);
        let mut found: Vec<SegmentNo> = paths.iter().filter_map(number).collect();
        found.sort_unstable();
        Ok(found)
    }

    /// Opens a segment for reading, or returns the cached handle.
    pub(crate) fn segment(&self, number: SegmentNo) -> Result<Arc<NamedFile>, IoError> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = open.get(&number) {
            return Ok(Arc::clone(file));
        }
        let path = self.segment_path(number);
        let file = NamedFile::for_reading(self.vfs.as_ref(), &path)?;
        let broken_batches = self.broken_batches.iter().filter(|place| *place.file == *path);
        let end = |place: &Place| place.offset_bytes.saturating_add(place.len_bytes);
        let broken_batches = broken_batches.map(|place| place.offset_bytes..end(place)).collect();
        let file = Arc::new(NamedFile { broken_batches, meter: self.meter.clone(), ..file });
        while open.len() >= self.open_max {
            open.pop_first();
        }
        open.insert(number, Arc::clone(&file));
        Ok(file)
    }

    pub(crate) fn close(&self, number: SegmentNo) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
    }

    pub(crate) fn remove(&self, number: SegmentNo) -> Result<(), IoError> {
        self.close(number);
        let path = self.segment_path(number);
        let removed = self.vfs.remove(&path);
        if removed.as_ref().err().is_none_or(|error| error.kind() == std::io::ErrorKind::NotFound) {
            self.limit.iter().for_each(|limit| limit.remove(&path));
        }
        // A reader may have opened it again, and an open file keeps its space.
        self.close(number);
        removed.map_err(|e| IoError::new("remove", path, e))
    }

    pub(crate) fn rename(&self, from: SegmentNo, to: SegmentNo) -> Result<(), IoError> {
        self.close(from);
        let (from, to) = (self.segment_path(from), self.segment_path(to));
        self.vfs.rename(&from, &to).map_err(|e| IoError::new("rename", &from, e))?;
        self.limit.iter().for_each(|limit| limit.rename(&from, &to));
        Ok(())
    }

    /// Locks the log for one writer, or for any number of readers.
    pub(crate) fn lock(&self, mode: LockMode) -> Result<Box<dyn Held>, Error> {
        let path = self.anchor_path();
        self.vfs.lock(&path, mode).map_err(|error| match error {
            LockError::Held(holder) => Error::Locked { path, holder },
            LockError::Io(source) => IoError::new("lock", path, source).into(),
        })
    }

    /// Whether a segment was purged while the log was open. If so, its file may have been reused.
    pub(crate) fn is_purged(&self, number: SegmentNo) -> bool {
        self.purged().contains(number)
    }

    /// Must be called before the files of these segments are removed or reused.
    pub(crate) fn record_purge(&self, removed: Removed) {
        *self.purged() = removed;
    }

    fn purged(&self) -> MutexGuard<'_, Removed> {
        self.purged.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the spares from `segments` and returns them. A spare is an empty segment that was
    /// created in advance: its number is above `newest`, the newest segment in use, and it is
    /// blank.
    pub(crate) fn take_spares(
        &self,
        segments: &mut Vec<SegmentNo>,
        newest: SegmentNo,
    ) -> Result<Vec<SegmentNo>, IoError> {
        let mut spares = Vec::new();
        for number in segments.iter().filter(|number| **number > newest) {
            if self.segment(*number)?.is_blank()? {
                spares.push(*number);
            }
        }
        segments.retain(|number| !spares.contains(number));
        Ok(spares)
    }

    pub(crate) fn sync_dir(&self) -> Result<(), IoError> {
        let synced = match &self.open_dir {
            Some(dir) => dir.sync(),
            None => self.vfs.sync_dir(&self.dir),
        };
        synced.map_err(|e| IoError::new("sync", &self.dir, e))
    }

    /// Asks the file system for its free space, and lowers it to what the size limit leaves. `None`
    /// if neither tells.
    pub(crate) fn measure_free_bytes(&self) -> Option<u64> {
        let below_limit = self.limit.as_ref().map(|limit| limit.free_bytes());
        let free = self.reported_free_bytes().into_iter().chain(below_limit).min()?;
        self.free_bytes.store(free, Ordering::Relaxed);
        Some(free)
    }

    fn reported_free_bytes(&self) -> Option<u64> {
        self.open_dir.as_ref()?.free_bytes().ok()
    }

    pub(crate) fn is_limit_lifted(&self) -> bool {
        self.limit.as_ref().is_some_and(|limit| limit.is_lifted())
    }

    /// While the size limit is lifted, the space that the log may borrow to get below it.
    pub(crate) fn room_beyond_limit(&self) -> Option<u64> {
        self.is_limit_lifted().then(|| self.reported_free_bytes().unwrap_or(u64::MAX) / 2)
    }

    /// The size of the file system, or the size limit if that is less.
    pub(crate) fn disk_bytes(&self) -> Option<u64> {
        let reported = self.open_dir.as_ref().and_then(|dir| dir.disk_bytes());
        reported.into_iter().chain(self.limit.as_ref().map(|limit| limit.bytes)).min()
    }

    /// The free space when it was last measured.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        Some(self.free_bytes.load(Ordering::Relaxed)).filter(|free| *free < u64::MAX)
    }
}

/// Reads one segment sequentially, in large chunks.
pub(crate) struct SegmentReader {
    file: Arc<NamedFile>,
    number: SegmentNo,
    /// The seed of every checksum. It differs between logs and between segments, so that a frame is
    /// only valid where it was written.
    salt: Salt,
    size: u64,
    buffer: Vec<u8>,
    /// Offset in the file of the first byte in the buffer.
    start: u64,
    /// Number of bytes in the buffer that were read from the file.
    filled: usize,
    /// Offset of the next frame in the file.
    next: u64,
    /// Minimum number of bytes that the buffer is filled to, if the file is long enough. Does not
    /// apply to large frames.
    pub(crate) read_bytes: usize,
}

impl SegmentReader {
    /// Starts reading at `place` in `file`, a segment of the log `uid`.
    pub(crate) fn new(
        file: Arc<NamedFile>,
        uid: LogUid,
        place: FramePlace,
    ) -> Result<SegmentReader, IoError> {
        let size = file.size()?;
        Ok(SegmentReader::with_size(file, uid, place, size))
    }

    /// Like [`SegmentReader::new`], for a file that has or once had `size` bytes.
    pub(crate) fn with_size(
        file: Arc<NamedFile>,
        uid: LogUid,
        place: FramePlace,
        size: u64,
    ) -> SegmentReader {
        SegmentReader {
            size,
            file,
            number: place.segment,
            salt: Salt::new(uid, place.segment),
            buffer: Vec::new(),
            start: place.offset,
            filled: 0,
            next: place.offset,
            read_bytes: READ_BYTES,
        }
    }

    pub(crate) fn file(&self) -> &Arc<NamedFile> {
        &self.file
    }

    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    pub(crate) fn place(&self) -> FramePlace {
        FramePlace { segment: self.number, offset: self.next }
    }

    pub(crate) fn seek(&mut self, offset: u64) {
        self.next = offset;
    }

    /// Whether the `len` bytes at `place` are in the buffer.
    pub(crate) fn holds(&self, place: FramePlace, len: usize) -> bool {
        place.segment == self.number
            && place.offset >= self.start
            && place.offset.saturating_add(len as u64) <= self.start + self.filled as u64
    }

    fn remaining(&self) -> u64 {
        self.size.saturating_sub(self.next)
    }

    /// Verifies the next frame without advancing. If it is valid, all its bytes are then in the
    /// buffer.
    pub(crate) fn peek(&mut self) -> Result<Found, IoError> {
        let remaining = self.remaining();
        if self.next > FRAME_OFFSET_MAX && remaining > 0 {
            return Ok(Found::Field { what: "offset of a frame", value: self.next });
        }
        loop {
            match Found::at_start(self.buffered(), self.remaining(), self.salt) {
                Found::NeedBytes(len) => self.fill(len)?,
                Found::Frame(frame)
                    if frame.kind != FrameType::Filler && self.is_in_broken_batch() =>
                {
                    return Ok(Found::Frame(Frame { kind: FrameType::Batch, part: 1, ..frame }));
                }
                found => return Ok(found),
            }
        }
    }

    fn is_in_broken_batch(&self) -> bool {
        let ranges = &self.file.broken_batches;
        let number = ranges.partition_point(|range| range.end <= self.next);
        ranges.get(number).is_some_and(|range| range.start <= self.next)
    }

    /// The bytes of the frame that [`SegmentReader::peek`] found.
    pub(crate) fn frame(&self, frame: &Frame) -> &[u8] {
        self.buffered().get(..frame.len_bytes()).unwrap_or_default()
    }

    pub(crate) fn payload(&self, frame: &Frame) -> &[u8] {
        self.frame(frame).get(FRAME_HEADER_BYTES..).unwrap_or_default()
    }

    pub(crate) fn step(&mut self, frame: &Frame) {
        self.next += frame.len_bytes() as u64;
    }

    /// The buffered bytes, starting at the next frame.
    fn buffered(&self) -> &[u8] {
        let Some(skip) = self.next.checked_sub(self.start) else { return &[] };
        let skip = usize::try_from(skip).unwrap_or(usize::MAX);
        self.buffer.get(skip.min(self.filled)..self.filled).unwrap_or_default()
    }

    /// Fills the buffer with at least `len` bytes, starting at the next frame. The caller has
    /// checked that the file is long enough, and must check again: a writer may have shortened it.
    fn fill(&mut self, len: usize) -> Result<(), IoError> {
        let kept = self.buffered().len();
        let from = self.filled - kept;
        if kept > 0 {
            self.buffer.copy_within(from..self.filled, 0);
        }
        // For a large frame, read ahead only as far as the next frame's header, because any bytes
        // after the frame must later be moved to the start of the buffer.
        let is_large = len > READ_BYTES / 2;
        let want = if is_large { len.saturating_add(FRAME_HEADER_BYTES) } else { self.read_bytes };
        let want = usize::try_from(self.remaining()).unwrap_or(usize::MAX).min(want).max(len);
        if self.buffer.len() < want || self.buffer.len() > want.max(8 * READ_BYTES) {
            let step = if is_large { BUFFER_STEP_BYTES } else { 1 };
            let room = want.checked_next_multiple_of(step).unwrap_or(want);
            // Growing in place needs less memory than a second buffer.
            self.buffer.reserve(room.saturating_sub(self.buffer.len()));
            set_len(&mut self.buffer, room);
        }
        self.start = self.next;
        let offset = self.next + kept as u64;
        let room = self.buffer.get_mut(kept..want).unwrap_or_default();
        let read = self.file.read(offset, room)?;
        self.filled = kept + read;
        if self.filled < len {
            let size = self.file.size()?;
            if size < self.size {
                self.size = size;
                return Ok(());
            }
            let eof = std::io::ErrorKind::UnexpectedEof.into();
            return Err(self.file.error_at("read", offset)(eof));
        }
        Ok(())
    }

    /// Advances to the next nonzero byte. Returns whether there is one.
    pub(crate) fn skip_zeros(&mut self) -> Result<bool, IoError> {
        while self.remaining() > 0 {
            if self.buffered().is_empty() {
                self.fill(1)?;
            }
            let buffered = self.buffered();
            match first_nonzero(buffered) {
                Some(at) => {
                    self.next += at as u64;
                    return Ok(true);
                }
                None => self.next += buffered.len() as u64,
            }
        }
        Ok(false)
    }

    /// Advances to the next valid frame whose sequence is in `range`, and returns it. `budget` is
    /// the number of bytes that the search may checksum without finding a frame. Returns `None` if
    /// there is no such frame, or if the budget is used up.
    pub(crate) fn find_valid(
        &mut self,
        range: std::ops::RangeInclusive<Sequence>,
        budget: &mut u64,
    ) -> Result<Option<Found>, IoError> {
        let header = FRAME_HEADER_BYTES as u64;
        while self.remaining() >= header {
            if self.buffered().len() < FRAME_HEADER_BYTES {
                self.fill(FRAME_HEADER_BYTES)?;
                continue;
            }
            let buffered = self.buffered();
            // Most of a new segment is zeros, and no header consists only of those.
            let zeros = first_nonzero(buffered).unwrap_or(buffered.len());
            if zeros >= FRAME_HEADER_BYTES {
                self.next += (zeros - (FRAME_HEADER_BYTES - 1)) as u64;
                continue;
            }
            let candidate = buffered
                .windows(FRAME_HEADER_BYTES)
                .position(|window| Found::plausible(window, *range.start(), *range.end()));
            let Some(at) = candidate else {
                // The last bytes of the buffer may be the beginning of a header.
                let searched = buffered.len() - (FRAME_HEADER_BYTES - 1);
                self.next += searched as u64;
                continue;
            };
            self.next += at as u64;
            match self.peek()? {
                found @ (Found::Frame(_) | Found::Newer { .. }) => return Ok(Some(found)),
                Found::Checksum { len, .. } => match budget.checked_sub(len as u64) {
                    Some(left) => *budget = left,
                    None => return Ok(None),
                },
                _ => {}
            }
            self.next += 1;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::os::OsFs;

    #[test]
    fn a_reader_ends_where_a_writer_has_shortened_the_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let (files, segment) = (Files::new(Arc::new(OsFs), dir.path()), SegmentNo(1));
        let created =
            files.open(&files.segment_path(segment), OpenMode::CreateNew).expect("created");
        created.write(FRAMES_OFFSET, &[0; 1000]).expect("written");
        let (file, place) =
            (files.segment(segment).expect("there"), FramePlace { segment, offset: FRAMES_OFFSET });
        let mut reader = SegmentReader::new(file, LogUid([1; 16]), place).expect("opens");
        assert!(created.trim(FRAMES_OFFSET));
        assert_eq!(reader.peek().expect("read"), Found::Nothing);
    }

    #[test]
    fn a_frame_beyond_the_highest_possible_offset_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let files = Files::new(Arc::new(OsFs), dir.path());
        let number = SegmentNo(1);
        let created =
            files.open(&files.segment_path(number), OpenMode::CreateNew).expect("created");
        let offset = FRAME_OFFSET_MAX + 1;
        created.write(offset, &[7; 64]).expect("a sparse file");
        let file = files.segment(number).expect("there");
        let place = FramePlace { segment: number, offset };
        let mut reader = SegmentReader::new(file, LogUid([1; 16]), place).expect("opens");
        let found = reader.peek().expect("read");
        assert_eq!(found, Found::Field { what: "offset of a frame", value: offset });
    }
}
