//! Manages spares, so that writers do not wait for a new file. A spare is the file for a future
//! segment: either a new file created in advance, or a recycled purged segment.
//!
//! A spare has the name of a future segment, and its first pages are zeros. A program that opens
//! the log recognizes spares by those zeros, and may remove the files.

use std::collections::VecDeque;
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
pub(crate) struct Spare {
    pub(crate) file: Arc<NamedFile>,
    /// Offset up to which the file has been written.
    pub(crate) filled: u64,
    /// Whether the file may still contain frames from an earlier segment.
    pub(crate) recycled: bool,
    /// Whether its directory entry is known to be durable.
    pub(crate) name_synced: bool,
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
    next: SegmentNo,
    /// The finished spares, numbered consecutively from `next`.
    ready: VecDeque<Spare>,
    /// The size up to which the requested spare will be filled with zeros; `None` if no request is
    /// waiting.
    requested: Option<u64>,
    /// A partly written spare, and the size up to which it will be filled. Its number is `next`,
    /// because a spare is only created when there is no other.
    unfinished: Option<(Spare, u64)>,
}

impl Spares {
    /// Starts with no spares; `next` is the next segment number. Spares are written in pieces of
    /// `piece_bytes`, capped at [`PIECE_BYTES`]; 0 means [`PIECE_BYTES`].
    pub(crate) fn new(files: Arc<Files>, next: SegmentNo, piece_bytes: u64) -> Spares {
        let piece_bytes = if piece_bytes == 0 { PIECE_BYTES } else { piece_bytes.min(PIECE_BYTES) };
        let state = State { next, ready: VecDeque::new(), requested: None, unfinished: None };
        Spares { files, piece_bytes, state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Requests a spare that is filled with zeros up to `size`.
    pub(crate) fn request(&self, size: u64) {
        let mut state = self.state();
        if state.ready.is_empty() && state.unfinished.is_none() {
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
            state.unfinished = self.create(state.next).ok().map(|spare| (spare, size));
        }
        let Some((mut spare, size)) = state.unfinished.take() else { return Ok(()) };
        let end = spare.filled.saturating_add(self.piece_bytes).min(size);
        // Another program may have taken the space since the spare was requested.
        let can_spare = self.files.measure_free_bytes().is_none_or(|free| free / 2 > size);
        let write = || write_zeros(&spare.file, spare.filled, end).and_then(|()| spare.file.sync());
        if !can_spare || write().is_err() {
            self.remove(state.next);
            return Ok(());
        }
        spare.filled = end;
        if end < size {
            state.unfinished = Some((spare, size));
            return Ok(());
        }
        // If this sync fails, other new names in the directory may be lost, too. So the log must
        // stop.
        self.files.sync_dir().map_err(|error| syncs.poison(error))?;
        state.ready.push_back(Spare { name_synced: true, ..spare });
        Ok(())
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
    pub(crate) fn take(&self, number: SegmentNo) -> Result<Spare, IoError> {
        // If another thread is writing a piece of a spare, this waits until the piece is written.
        // After that, no other thread writes to the file.
        let mut state = self.state();
        (state.next, state.requested) = (number.next(), None);
        let begun = state.unfinished.take().map(|(spare, _)| spare);
        if let Some(spare) = state.ready.pop_front().or(begun).and_then(|it| self.by_name(it)) {
            return Ok(spare);
        }
        match self.create(number) {
            // The existing file is a spare that could not be removed earlier, or that was changed.
            Err(error) if error.source.kind() == std::io::ErrorKind::AlreadyExists => {
                self.files.remove(number)?;
                self.create(number)
            }
            created => created,
        }
    }

    /// The spare as its name finds it; `None` if somebody who needed space has removed or cut it,
    /// or if it has been given a second name.
    fn by_name(&self, spare: Spare) -> Option<Spare> {
        match self.files.open(&spare.file.path, OpenMode::ReadWrite) {
            Ok(file) if file.file.has_other_names() => None,
            Ok(file) => {
                (file.size().ok()? == spare.filled).then(|| Spare { file: Arc::new(file), ..spare })
            }
            Err(error) if error.source.kind() == std::io::ErrorKind::NotFound => None,
            // For example, the process has no file descriptor left. The check of the active segment follows.
            Err(_) => Some(spare),
        }
    }

    /// Removes all spares and the segment `number`, after an error in starting that segment. The
    /// next segment reuses the number.
    pub(crate) fn discard(&self, number: SegmentNo) {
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
    /// Returns `None` if there are `count_max` spares, if the file has a second name, or if this failed.
    /// Then the segment either still has its old name or was removed.
    pub(crate) fn recycle(&self, purged: SegmentNo, count_max: u64) -> Option<SegmentNo> {
        let mut state = self.state();
        if state.ready.len() as u64 >= count_max {
            return None;
        }
        let number = SegmentNo(state.next.0.checked_add(state.ready.len() as u64)?);
        let file = self.files.open(&self.files.segment_path(purged), OpenMode::ReadWrite).ok()?;
        // Another name may be somebody's backup.
        if file.file.has_other_names() {
            return None;
        }
        let filled = file.size().ok()?;
        write_zeros(&file, 0, FRAMES_OFFSET).ok()?;
        // This sync is not needed for safety: if a crash brought the old header back, recovery
        // would remove the file. But tools that only read the log run no recovery, and they
        // recognize the file as a spare only if the zeros are durable.
        file.sync().ok()?;
        drop(file);
        // The recycled spare is ready for use, so it replaces any unfinished spare.
        if state.unfinished.take().is_some() {
            self.remove(number);
        }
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

    /// The space in the finished spares.
    pub(crate) fn bytes(&self) -> u64 {
        self.state().ready.iter().map(|spare| spare.filled).sum()
    }

    pub(crate) fn record_durable_names(&self) {
        self.state().ready.iter_mut().for_each(|spare| spare.name_synced = true);
    }

    /// Removes all spares; returns whether there were any.
    pub(crate) fn clear(&self) -> bool {
        self.remove_all(&mut self.state())
    }

    fn remove_all(&self, state: &mut State) -> bool {
        state.requested = None;
        let count = state.ready.drain(..).count() + state.unfinished.take().iter().count();
        let end = state.next.0.saturating_add(count as u64);
        (state.next.0..end).rev().for_each(|number| self.remove(SegmentNo(number)));
        count > 0
    }
}
