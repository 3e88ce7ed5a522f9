//! Removes or recycles the files of purged segments. Writers continue meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Arc;

use crate::error::Error;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::syncs::Syncs;
use crate::format::{FRAMES_OFFSET, SegmentNo};
use crate::support::events;
use crate::write::disk::Disk;
use crate::write::options::{SyncMode, WriterOptions};
use crate::write::spare::Spares;
use crate::write::writer::Writer;
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

/// How many spares a single purge leaves: one created in advance, and one more.
const SPARES: u64 = 2;
/// The most spares that a purge leaves, even if purges often free many segments.
const SPARES_MAX: u64 = 16;
/// The directory is synced whenever this much was removed.
const SYNC_AFTER_BYTES: u64 = 32 << 20;

/// The files that purges have taken out of the log.
pub(crate) struct OldFiles {
    files: Arc<Files>,
    spares: Arc<Spares>,
    syncs: Arc<Syncs>,
    options: WriterOptions,
    /// Segments that are no longer in the log, and whose files may still exist.
    waiting: BTreeSet<SegmentNo>,
    /// How many files were removed or recycled so far.
    pub(crate) removed: u64,
    /// The newest segment that [`OldFiles::trim`] has shortened.
    trimmed: SegmentNo,
    /// How many segments each of the latest rounds of a purge freed.
    freed: [u64; 8],
}

impl OldFiles {
    pub(crate) fn new(writer: &Writer) -> OldFiles {
        OldFiles {
            files: Arc::clone(&writer.files),
            spares: Arc::clone(&writer.spares),
            syncs: Arc::clone(&writer.syncs),
            options: writer.options,
            waiting: BTreeSet::new(),
            removed: 0,
            trimmed: SegmentNo(0),
            freed: [0; _],
        }
    }

    /// Frees the space after the last frame of full segments. `full` has the size of each
    /// segment's frames.
    pub(crate) fn trim(&mut self, full: &BTreeMap<SegmentNo, u64>) {
        for (&number, &frame_bytes) in full {
            if number > self.trimmed
                && let Ok(file) = self.open(number)
            {
                file.trim(FRAMES_OFFSET + frame_bytes);
                self.trimmed = number;
            }
        }
    }

    fn open(&self, number: SegmentNo) -> Result<NamedFile, IoError> {
        self.files.open(&self.files.segment_path(number), OpenMode::ReadWrite)
    }

    /// Takes over segments that the anchor no longer lists.
    pub(crate) fn add(&mut self, segments: &BTreeSet<SegmentNo>) {
        self.waiting.extend(segments);
    }

    /// How many files wait for their removal.
    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.len() as u64
    }

    /// Removes the waiting files. Once the disk has room to append `wanted_bytes`, recycles some of
    /// them as spares instead. If a removal fails, the next purge retries it.
    pub(crate) fn remove_all(&mut self, mut disk: Disk, wanted_bytes: u64) -> Result<(), Error> {
        let count = self.waiting();
        self.options.segment_bytes = disk.segment_bytes;
        self.freed.rotate_right(1);
        self.freed[0] = count;
        let spares_max = self.spares_to_keep(&disk);
        let mut unsynced_bytes = 0;
        while let Some(number) = self.waiting.first().copied() {
            let size = self.files.segment(number).and_then(|file| file.size()).unwrap_or_default();
            // An append is measured against the free space, in which the spares do not count.
            let has_room = disk.lacking_for(wanted_bytes + disk.segment_bytes) == 0;
            let is_wanted = has_room && self.is_worth_recycling(size);
            let is_recycled = is_wanted && self.spares.recycle(number, spares_max).is_some();
            if !is_recycled {
                match self.remove(number, disk.is_nearly_full()) {
                    // `Spares::recycle` failed and has already removed it.
                    Err(error) if error.source.kind() == ErrorKind::NotFound => {}
                    removed => removed?,
                }
                disk.free_bytes = disk.free_bytes.saturating_add(size);
            }
            self.waiting.remove(&number);
            self.removed += 1;
            unsynced_bytes += self.options.segment_bytes;
            if unsynced_bytes >= SYNC_AFTER_BYTES && !self.waiting.is_empty() {
                // This sync is not needed for safety. It divides the file system's work, which the
                // next sync of a writer would otherwise have to wait for as a whole.
                self.files.sync_dir().map_err(|error| self.syncs.poison(error))?;
                unsynced_bytes = 0;
            }
        }
        self.files.sync_dir().map_err(|error| self.syncs.poison(error))?;
        self.spares.record_durable_names();
        let oldest = self.syncs.with_anchor(|anchor| anchor.current().oldest);
        events::purged(&self.files.dir, count, oldest);
        Ok(())
    }

    /// How many spares to keep. A log that repeatedly frees many files will fill as many again. New
    /// files would have to be zero-filled, which doubles what is written.
    fn spares_to_keep(&self, disk: &Disk) -> u64 {
        let mut sorted = self.freed;
        sorted.sort_unstable();
        // The largest purge is ignored, because it may be an exception.
        let [.., second_largest, _largest] = sorted;
        let affordable = disk.free_bytes / 8 / disk.segment_bytes;
        (SPARES + second_largest.min(affordable)).min(SPARES_MAX)
    }

    /// Removes a file. With `at_once`, its space is free when this returns, even if a reader has
    /// the file open or the file system frees files in the background. Such a reader fails as if
    /// the file had been recycled.
    fn remove(&self, number: SegmentNo, at_once: bool) -> Result<(), IoError> {
        let file = if at_once { self.open(number).ok() } else { None };
        self.files.remove(number)?;
        // A file with another hard link must keep its contents, because the link may be a backup.
        if let Some(file) = file
            && file.file.has_no_name()
        {
            file.trim(0);
        }
        Ok(())
    }

    /// Whether a purged segment may become a spare: it must have about the usual size. Level -1
    /// never recycles: the old data may not be on disk yet, and removing the file saves the kernel
    /// from writing it.
    fn is_worth_recycling(&self, size: u64) -> bool {
        let WriterOptions { segment_bytes, spares, sync_mode, .. } = self.options;
        let fits = size > segment_bytes / 2 && size <= segment_bytes;
        spares && sync_mode != SyncMode::OnRequest && fits
    }
}
