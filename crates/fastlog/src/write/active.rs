//! Writes frames into the file of the active segment, and zero-fills the file ahead of them.

use std::sync::Arc;

use crate::files::named_file::NamedFile;
use crate::format::{PAGE_BYTES, SegmentNo};
use crate::write::options::{SyncMode, WriterOptions};
use crate::write::tail::Accepted;
use crate::write::zeros::{ZEROS_BYTES, write_zeros, zeros};
use raftlog_model::IoError;

/// If no sync follows, a write that extends the file is padded with zeros until the file size is a
/// multiple of this number.
pub(crate) const PADDING_BYTES: u64 = 32 << 10;
/// Files are zero-filled in advance as long as the average flush is at most this large. If flushes
/// are larger, zero-filling only slows them down, because the disk writes every byte twice: first
/// as a zero and then as data.
pub(super) const SMALL_FLUSH_BYTES_MAX: u64 = 128 << 10;
/// If a sync follows, a large batch is written in pieces of this size. The disk can then write one
/// piece while the next is copied into the page cache, which shortens the sync.
const WRITE_OUT_BYTES: usize = 1 << 20;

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

impl Active {
    /// Writes batches that end at `end`. Below level 1, a write that extends the file is padded with
    /// zeros, if the file is filled in advance.
    #[inline(always)]
    pub(super) fn write(
        &mut self,
        batches: &[Accepted],
        end: u64,
        options: &WriterOptions,
    ) -> Result<(), IoError> {
        let extends_file = end > self.filled;
        let syncs_each_flush = options.sync_mode == SyncMode::EachFlush;
        // Unless every batch is synced, write the zeros in the same call, so that the file's page
        // cache is allocated in larger units.
        if extends_file && self.writes_zeros && !syncs_each_flush {
            let target = end.next_multiple_of(PADDING_BYTES).min(options.segment_bytes).max(end);
            if self.write_with_zeros(batches, target - end).is_ok() {
                self.filled = target;
                return Ok(());
            }
            // There may be enough room without the zeros.
            self.writes_zeros = false;
        }
        let sync_follows = syncs_each_flush || options.sync_mode == SyncMode::AtTheEnd;
        match batches {
            [batch] if sync_follows => self.write_before_sync(&batch.bytes, options.sync_mode)?,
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
    fn write_before_sync(&mut self, bytes: &[u8], sync_mode: SyncMode) -> Result<(), IoError> {
        let mut end = self.end;
        if sync_mode == SyncMode::EachFlush {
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

    /// Starts the writeback of the frames that [`Active::write_before_sync`] has left out.
    pub(super) fn write_out_rest(&mut self) {
        self.file.file.write_out(self.written_out, self.end.saturating_sub(self.written_out));
        self.written_out = self.end;
    }

    /// Zero-fills `fill_step` bytes past the last frame, unless flushes are large. This is only an
    /// optimization, so errors are ignored.
    #[cold]
    pub(super) fn fill_ahead(&mut self, average_bytes: u64, options: &WriterOptions) {
        let step = options.fill_step;
        let has_small_flushes = average_bytes <= SMALL_FLUSH_BYTES_MAX;
        if self.writes_zeros && step > 0 && has_small_flushes {
            let aligned = self.end.saturating_add(step).next_multiple_of(step.min(ZEROS_BYTES));
            let target = aligned.min(options.segment_bytes).max(self.end);
            self.writes_zeros = self.fill(target).is_ok();
        }
    }

    /// Writes zeros from the end of the written part of the file up to `target`.
    pub(super) fn fill(&mut self, target: u64) -> Result<(), IoError> {
        if self.filled < target {
            write_zeros(&self.file, self.filled, target)?;
            self.filled = target;
        }
        Ok(())
    }

    /// Frees the space after the last frame, including what the file system has preallocated there.
    pub(super) fn trim(&mut self) {
        if self.file.trim(self.end) {
            self.filled = self.end;
            self.writes_zeros = false;
        }
    }

    /// Overwrites `from..to` with zeros, without extending or syncing the file.
    pub(crate) fn erase(&self, from: u64, to: u64) -> Result<(), IoError> {
        write_zeros(&self.file, from, to.min(self.file.size()?))
    }
}

/// The bytes of `batches`, and then `count` zeros.
pub(super) fn pieces(batches: &[Accepted], count: u64) -> Vec<&[u8]> {
    batches.iter().map(|batch| batch.bytes.as_slice()).chain([zeros(count)]).collect()
}
