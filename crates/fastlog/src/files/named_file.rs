//! [`NamedFile`]: an open segment, anchor or reserve. Its errors name its path, and its writes
//! count against the size limit.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::counters::SyncMeter;
use crate::files::copy_format;
use crate::files::size_limit::{Growth, SizeLimit};
use crate::format::{
    FRAME_HEADER_BYTES, FRAMES_OFFSET, Found, SECTOR_BYTES, SYNC_PAGE_OFFSET, SectorError,
    SegmentHeader, Sequence, SyncSlot,
};
use raftlog_model::bytes::first_nonzero;
use raftlog_model::{IoError, Place};
use raftlog_vfs::{Vfs, VfsFile};

pub(crate) const SYNC_SLOT_OFFSETS: [u64; 2] =
    [SYNC_PAGE_OFFSET, SYNC_PAGE_OFFSET + SECTOR_BYTES as u64];

/// An open file with its path, for error messages.
pub(crate) struct NamedFile {
    pub(crate) path: Arc<Path>,
    pub(crate) file: Box<dyn VfsFile>,
    /// The byte ranges of `Files::broken_batches` in this file, in ascending order.
    pub(super) broken_batches: Vec<Range<u64>>,
    pub(super) meter: Option<Arc<SyncMeter>>,
    pub(super) limit: Option<Arc<SizeLimit>>,
    /// See [`NamedFile::known_size`].
    pub(super) known_size: AtomicU64,
}

impl NamedFile {
    /// Opens a segment, or a copy of one in an archive.
    pub(super) fn for_reading(vfs: &dyn Vfs, path: &Path) -> Result<NamedFile, IoError> {
        let file =
            copy_format::open(vfs, path).map_err(|error| IoError::new("open", path, error))?;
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

    /// The largest size that an earlier call has seen, if that is at least `least`. This saves a
    /// system call. Otherwise, the current size.
    pub(crate) fn known_size(&self, least: u64) -> Result<u64, IoError> {
        let known = self.known_size.load(Ordering::Relaxed);
        if known >= least {
            return Ok(known);
        }
        let size = self.size()?;
        self.known_size.fetch_max(size, Ordering::Relaxed);
        Ok(size)
    }

    /// Tries to shorten the file to `bytes`, and returns whether it now has that size. The bytes
    /// after that offset must not be part of the log, so no sync is needed.
    pub(crate) fn trim(&self, bytes: u64) -> bool {
        self.size().is_ok_and(|size| size >= bytes) && self.shorten(bytes).is_ok()
    }

    pub(crate) fn shorten(&self, bytes: u64) -> Result<(), IoError> {
        self.file.set_size(bytes).map_err(self.error("shorten"))?;
        if let Some(limit) = &self.limit {
            limit.shrink(&self.path, bytes);
        }
        Ok(())
    }

    /// Allocates the disk space for a file of `bytes`.
    pub(crate) fn allocate(&self, bytes: u64) -> std::io::Result<()> {
        self.count_size(bytes, Growth::Allocation)?;
        self.file.allocate(bytes)
    }

    /// Counts this file as at least `bytes` large. Fails if that exceeds the log's size limit.
    #[inline(always)]
    fn count_size(&self, bytes: u64, growth: Growth) -> std::io::Result<()> {
        match &self.limit {
            Some(limit) => limit.grow(&self.path, bytes, growth),
            None => Ok(()),
        }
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
        let end = offset + bytes.len() as u64;
        self.count_size(end, Growth::Write).map_err(self.error_at("write", offset))?;
        self.file.write_at(offset, bytes).map_err(self.error_at("write", offset))
    }

    /// Writes `pieces` contiguously in a single call.
    pub(crate) fn write_pieces(&self, offset: u64, pieces: &[&[u8]]) -> Result<(), IoError> {
        let len: usize = pieces.iter().map(|piece| piece.len()).sum();
        let end = offset + len as u64;
        self.count_size(end, Growth::Write).map_err(self.error_at("write", offset))?;
        self.file.write_pieces_at(offset, pieces).map_err(self.error_at("write", offset))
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

    /// The segment header. The outer error is a failed read, the inner error an invalid sector.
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
