//! [`Files`]: the directory of a log. It lists, opens, renames and removes the files in it.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::counters::SyncMeter;
use crate::error::Error;
use crate::files::named_file::NamedFile;
use crate::files::removed::Removed;
use crate::files::shared_frames::SharedFrames;
use crate::files::size_limit::SizeLimit;
use crate::format::{ANCHOR_FILE, RESERVE_FILE, SegmentNo};
use raftlog_model::{IoError, Place};
use raftlog_vfs::{Held, LockError, LockMode, OpenDir, OpenMode, Vfs};

/// Default number of segments that stay open for reading.
const OPEN_MAX: usize = 64;

/// The log directory, with a cache of open segments.
pub(crate) struct Files {
    pub(crate) vfs: Arc<dyn Vfs>,
    pub(crate) dir: PathBuf,
    open: Mutex<BTreeMap<SegmentNo, Arc<NamedFile>>>,
    /// How many segments stay open for reading; at least 1.
    pub(crate) open_max: usize,
    /// All removed segments, as of the last purge. Empty until the first purge after opening.
    purged: Mutex<Removed>,
    /// The segments that are read from the archive, with their paths there.
    pub(crate) archived: BTreeMap<SegmentNo, PathBuf>,
    /// Byte ranges in which each frame is treated as a batch of its own, because other frames of
    /// its batch were lost. The ranges are in log order.
    pub(crate) broken_batches: Vec<Place>,
    /// Counts the syncs of all files that are opened here.
    pub(crate) meter: Option<Arc<SyncMeter>>,
    /// A running log keeps its directory open. Otherwise each sync of the directory would have to
    /// open it, and a failure to do so would stop the log like any failed sync.
    pub(crate) open_dir: Option<Box<dyn OpenDir>>,
    /// The last result of [`Files::measure_free_bytes`]; `u64::MAX` if there is none.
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

    /// Limits the total size of the log's files to `bytes`, and counts the files that exist.
    pub(crate) fn limit_size(&mut self, bytes: u64) {
        let limit = SizeLimit::new(bytes);
        // Errors are ignored here, because opening the log reports an unreadable directory or file.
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
        if mode == OpenMode::CreateNew
            && let Some(limit) = &self.limit
        {
            limit.add(path, 0);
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
        let broken_batches = self.broken_batches_in(&path);
        let file = Arc::new(NamedFile { broken_batches, meter: self.meter.clone(), ..file });
        while open.len() >= self.open_max {
            open.pop_first();
        }
        open.insert(number, Arc::clone(&file));
        Ok(file)
    }

    fn broken_batches_in(&self, path: &Path) -> Vec<Range<u64>> {
        let places = self.broken_batches.iter().filter(|place| *place.file == *path);
        let end = |place: &Place| place.offset_bytes.saturating_add(place.len_bytes);
        places.map(|place| place.offset_bytes..end(place)).collect()
    }

    /// Drops the cached handle of a segment.
    pub(crate) fn close(&self, number: SegmentNo) {
        self.open.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
    }

    pub(crate) fn remove(&self, number: SegmentNo) -> Result<(), IoError> {
        self.close(number);
        let path = self.segment_path(number);
        let removed = self.vfs.remove(&path);
        let is_gone = match &removed {
            Ok(()) => true,
            Err(error) => error.kind() == ErrorKind::NotFound,
        };
        if is_gone && let Some(limit) = &self.limit {
            limit.remove(&path);
        }
        // A reader may have opened it again, and an open file keeps its space.
        self.close(number);
        removed.map_err(|e| IoError::new("remove", path, e))
    }

    pub(crate) fn rename(&self, from: SegmentNo, to: SegmentNo) -> Result<(), IoError> {
        self.close(from);
        let from = self.segment_path(from);
        let to = self.segment_path(to);
        self.vfs.rename(&from, &to).map_err(|e| IoError::new("rename", &from, e))?;
        if let Some(limit) = &self.limit {
            limit.rename(&from, &to);
        }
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

    /// The smaller of the file system's free space and the room below the size limit. `None` if the
    /// file system reports nothing and there is no limit.
    pub(crate) fn measure_free_bytes(&self) -> Option<u64> {
        let below_limit = self.limit.as_ref().map(|limit| limit.free_bytes());
        let free = min_of_known(self.reported_free_bytes(), below_limit)?;
        self.free_bytes.store(free, Ordering::Relaxed);
        Some(free)
    }

    fn reported_free_bytes(&self) -> Option<u64> {
        self.open_dir.as_ref()?.free_bytes().ok()
    }

    pub(crate) fn is_limit_lifted(&self) -> bool {
        self.limit.as_ref().is_some_and(|limit| limit.is_lifted())
    }

    /// How many bytes a purge may write beyond the size limit in order to get the log below it:
    /// half of the file system's free space. `None` unless the limit is lifted.
    pub(crate) fn room_beyond_limit(&self) -> Option<u64> {
        if !self.is_limit_lifted() {
            return None;
        }
        Some(self.reported_free_bytes().unwrap_or(u64::MAX) / 2)
    }

    /// The size of the file system, or the size limit if that is less.
    pub(crate) fn disk_bytes(&self) -> Option<u64> {
        let reported = self.open_dir.as_ref().and_then(|dir| dir.disk_bytes());
        let limit = self.limit.as_ref().map(|limit| limit.bytes);
        min_of_known(reported, limit)
    }

    /// The free space when it was last measured.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        let free = self.free_bytes.load(Ordering::Relaxed);
        if free == u64::MAX { None } else { Some(free) }
    }
}

/// The smaller of two numbers; a number that is `None` is ignored.
fn min_of_known(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    [first, second].into_iter().flatten().min()
}
