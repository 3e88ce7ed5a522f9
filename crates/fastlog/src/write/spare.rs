//! Manages spares, so that writers do not wait for a new file. A spare is the file for a future
//! segment: either a new file created in advance, or a recycled purged segment.
//!
//! A spare has the name of a future segment, and its first pages are zeros. A program that opens
//! the log recognizes spares by those zeros, and may remove the files.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::sync::Arc;

use crate::error::Error;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::syncs::Syncs;
use crate::format::{FRAMES_OFFSET, SegmentNo};
use crate::support::threads::{Mutex, MutexGuard, lock};
use crate::write::zeros::write_zeros;
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

/// Maximum number of bytes that are written and synced at once, to keep each sync short.
const PIECE_BYTES: u64 = 1 << 20;

/// The file of a future segment.
pub(super) struct Spare {
    pub(super) file: Arc<NamedFile>,
    /// Offset up to which the file has been written.
    pub(super) filled: u64,
    /// Whether the file may still contain frames from an earlier segment.
    pub(super) recycled: bool,
    /// Whether its directory entry is known to be durable.
    pub(super) name_synced: bool,
}

impl Spare {
    /// Writes zeros from the end of the written part of the file up to `end`, and syncs them.
    fn fill_and_sync(&mut self, end: u64) -> Result<(), IoError> {
        write_zeros(&self.file, self.filled, end)?;
        self.file.sync()?;
        self.filled = end;
        Ok(())
    }
}

/// The spares that exist, and the one that is being created. A thread must lock `state` before it
/// creates or renames the file of a future segment.
pub(crate) struct Spares {
    files: Arc<Files>,
    /// Maximum number of bytes that are written and synced at once.
    piece_bytes: u64,
    state: Mutex<State>,
}

struct State {
    /// The number of the next segment that the writer begins.
    next: SegmentNo,
    /// The finished spares, numbered consecutively from `next`, or from the number after the unfinished spare.
    ready: VecDeque<Spare>,
    /// The size up to which the requested spare will be filled with zeros; `None` if no request is
    /// waiting.
    requested: Option<u64>,
    /// The number of this spare is `next`, because a spare is only created when there is no other.
    unfinished: Option<Unfinished>,
}

impl State {
    fn count(&self) -> u64 {
        self.ready.len() as u64 + u64::from(self.unfinished.is_some())
    }
}

/// A partly written spare.
struct Unfinished {
    spare: Spare,
    /// The size up to which the spare will be filled with zeros.
    size: u64,
}

impl Spares {
    /// Starts with no spares; `next` is the next segment number. Spares are written in pieces of
    /// `piece_bytes`, capped at [`PIECE_BYTES`]; 0 means [`PIECE_BYTES`].
    pub(super) fn new(files: Arc<Files>, next: SegmentNo, piece_bytes: u64) -> Spares {
        let piece_bytes = if piece_bytes == 0 { PIECE_BYTES } else { piece_bytes.min(PIECE_BYTES) };
        let state = State { next, ready: VecDeque::new(), requested: None, unfinished: None };
        Spares { files, piece_bytes, state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Requests a spare that is filled with zeros up to `size`.
    pub(super) fn request(&self, size: u64) {
        let mut state = self.state();
        if state.count() == 0 {
            state.requested = Some(size);
        }
    }

    /// Whether [`Spares::write_piece`] has something to do. Returns `false` while another thread
    /// holds the lock: that thread may be waiting for the disk, and callers of this function must
    /// not wait.
    pub(crate) fn has_work(&self) -> bool {
        let state = self.state.try_lock();
        state.is_ok_and(|state| state.requested.is_some() || state.unfinished.is_some())
    }

    /// Writes the next piece of the requested spare, if there is one. If that fails, there is no
    /// spare, and the segment is created when it is needed.
    pub(crate) fn write_piece(&self, syncs: &Syncs) -> Result<(), Error> {
        syncs.check()?;
        let mut state = self.state();
        if let Some(size) = state.requested.take() {
            state.unfinished = self.create(state.next).ok().map(|spare| Unfinished { spare, size });
        }
        let Some(Unfinished { mut spare, size }) = state.unfinished.take() else { return Ok(()) };
        let end = spare.filled.saturating_add(self.piece_bytes).min(size);
        // Another program may have taken the space since the spare was requested.
        let has_room = self.files.measure_free_bytes().is_none_or(|free| free / 2 > size);
        let is_written = has_room && spare.fill_and_sync(end).is_ok();
        if !is_written {
            // The later spares have their numbers only because of this one.
            state.unfinished = Some(Unfinished { spare, size });
            self.remove_all(&mut state);
            return Ok(());
        }
        if end < size {
            state.unfinished = Some(Unfinished { spare, size });
            return Ok(());
        }
        // If this sync fails, other new names in the directory may be lost, too. So the log must
        // stop.
        let synced = self.files.sync_dir();
        state.ready.push_front(Spare { name_synced: synced.is_ok(), ..spare });
        synced.map_err(|error| syncs.poison(error))
    }

    fn create(&self, number: SegmentNo) -> Result<Spare, IoError> {
        let file = self.files.open(&self.files.segment_path(number), OpenMode::CreateNew)?;
        Ok(Spare { file: Arc::new(file), filled: 0, recycled: false, name_synced: false })
    }

    /// Removes a spare. If that fails, the file stays, but it is not part of the log.
    fn remove(&self, number: SegmentNo) {
        let _stays_and_is_ignored = self.files.remove(number);
    }

    /// Returns the file for the next segment, `number`: a finished spare, a partly written spare,
    /// or a new file.
    pub(super) fn take(&self, number: SegmentNo) -> Result<Spare, IoError> {
        // If another thread is writing a piece of a spare, this waits until the piece is written.
        // After that, no other thread writes to the file.
        let mut state = self.state();
        state.next = number.next();
        state.requested = None;
        let begun = state.unfinished.take().map(|unfinished| unfinished.spare);
        let prepared = begun.or_else(|| state.ready.pop_front());
        // A segment in the file of another number would be lost at the next start.
        let prepared =
            prepared.filter(|spare| *spare.file.path == *self.files.segment_path(number));
        if let Some(spare) = prepared.and_then(|spare| self.reopen(spare)) {
            return Ok(spare);
        }
        match self.create(number) {
            // The existing file is a spare that could not be removed earlier, or that was changed.
            Err(error) if error.source.kind() == ErrorKind::AlreadyExists => {
                self.files.remove(number)?;
                self.create(number)
            }
            created => created,
        }
    }

    /// Opens a spare again by its path. Returns `None` if the file was removed or truncated, for
    /// example by an operator who needed space, or if it has been given a second hard link.
    fn reopen(&self, spare: Spare) -> Option<Spare> {
        let file = match self.files.open(&spare.file.path, OpenMode::ReadWrite) {
            Ok(file) => file,
            Err(error) if error.source.kind() == ErrorKind::NotFound => return None,
            // For example, the process has no file descriptor left. The open file is used, because
            // the log later checks the path of its active segment anyway.
            Err(_) => return Some(spare),
        };
        if file.file.has_other_names() || file.size().ok()? != spare.filled {
            return None;
        }
        Some(Spare { file: Arc::new(file), ..spare })
    }

    /// Removes all spares and the segment `number`, after an error in starting that segment. The
    /// next segment reuses the number.
    pub(super) fn discard(&self, number: SegmentNo) {
        // A purge may add a spare at any time, so the lock is held throughout.
        let mut state = self.state();
        self.remove_all(&mut state);
        self.remove(number);
        state.next = number;
    }

    /// Turns the segment `purged`, which is no longer needed, into a spare: fills its first pages
    /// with zeros, then renames it. Returns the new number. The caller must then sync the directory
    /// and call [`Spares::record_durable_names`].
    ///
    /// Returns `None` if there are `count_max` spares, if the file has a second hard link, or if
    /// this failed. Then the segment either still has its old name or was removed.
    pub(super) fn recycle(&self, purged: SegmentNo, count_max: u64) -> Option<SegmentNo> {
        let mut state = self.state();
        if state.count() >= count_max {
            return None;
        }
        // An unfinished spare is kept. Otherwise a log whose purges come late would begin to fill a file for
        // each segment, and never use it.
        let number = SegmentNo(state.next.0.checked_add(state.count())?);
        let filled = self.erase_header(purged)?;
        if self.files.rename(purged, number).is_err() {
            self.remove(number);
            return None;
        }
        let path = self.files.segment_path(number);
        let Ok(file) = self.files.open(&path, OpenMode::ReadWrite) else {
            self.remove(number);
            return None;
        };
        state.requested = None;
        state.ready.push_back(Spare {
            file: Arc::new(file),
            filled,
            recycled: true,
            name_synced: false,
        });
        Some(number)
    }

    /// Overwrites the first pages of the segment `purged` with zeros. Returns the size of the file,
    /// or `None` if the file cannot be recycled.
    fn erase_header(&self, purged: SegmentNo) -> Option<u64> {
        let file = self.files.open(&self.files.segment_path(purged), OpenMode::ReadWrite).ok()?;
        // A file with another hard link must keep its contents, because the link may be a backup.
        if file.file.has_other_names() {
            return None;
        }
        let size = file.size().ok()?;
        write_zeros(&file, 0, FRAMES_OFFSET).ok()?;
        // This sync is not needed for safety: if a crash brought the old header back, recovery
        // would remove the file. But tools that only read the log run no recovery, and they
        // recognize the file as a spare only if the zeros are durable.
        file.sync().ok()?;
        Some(size)
    }

    /// The space in the finished spares.
    pub(crate) fn bytes(&self) -> u64 {
        self.state().ready.iter().map(|spare| spare.filled).sum()
    }

    /// Records that the directory was synced after the finished spares got their names.
    pub(super) fn record_durable_names(&self) {
        for spare in &mut self.state().ready {
            spare.name_synced = true;
        }
    }

    /// Removes all spares; returns whether there were any.
    pub(crate) fn clear(&self) -> bool {
        self.remove_all(&mut self.state())
    }

    fn remove_all(&self, state: &mut State) -> bool {
        state.requested = None;
        let count = state.count();
        state.ready.clear();
        state.unfinished = None;
        let end = state.next.0.saturating_add(count);
        for number in (state.next.0..end).rev() {
            self.remove(SegmentNo(number));
        }
        count > 0
    }
}
