//! An archive keeps copies of the segments that a purge removes from a log.
//!
//! A purge hands each segment to an [`Archive`] before it removes the segment. The log itself never
//! reads its archive. Only [`LogView`](crate::LogView), the read-only view that `raftlog` uses,
//! reads it.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::archive::{Archive, PurgedSegment};
#[cfg(feature = "lz4")]
use crate::files::copy_format::lz4;
use crate::files::copy_format::{BLOCK_BYTES, CopyFormat, PLAIN, SUFFIXES, open};
use crate::format::{FramePlace, LogUid};
use raftlog_model::IoError;
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Held, LockError, LockMode, OpenMode, Vfs, VfsFile, parent_of};

mod histories;
mod lookup;

use histories::{directory_of, has_frame_at};
pub(crate) use lookup::{directory, newest_segments, record_path};

/// The file in the log directory that holds the archive's path.
const PATH_FILE: &str = "archive.path";
/// The subdirectory of the log directory where `raftlog` puts the archive when it restores a
/// backup.
const RESTORED_DIR: &str = "archive";

/// The names that archiving may add to a log directory.
#[doc(hidden)]
pub const ARCHIVE_NAMES: [&str; 2] = [PATH_FILE, RESTORED_DIR];

/// An archive in a directory, usually on another disk. Several logs can share it, because each has
/// its own subdirectory. A log that was restored or copied gets a new subdirectory as soon as one
/// of its segments differs from the archived one.
#[derive(Clone)]
pub struct ArchiveDir {
    vfs: Arc<dyn Vfs>,
    path: PathBuf,
    format: &'static CopyFormat,
    /// For each log uid, the history (see the module `histories`) that a segment was last added
    /// to. If a log and a running copy of it both used the newest history instead, each would keep
    /// finding the other's segments there and starting another history.
    histories: Arc<Mutex<BTreeMap<[u8; 16], u32>>>,
}

impl fmt::Debug for ArchiveDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ArchiveDir").field("path", &self.path).finish_non_exhaustive()
    }
}

impl ArchiveDir {
    /// An archive in the local directory `path`. A purge fails if the directory does not exist. If
    /// the archive is on a separate disk, use a directory inside the mount point, not the mount
    /// point itself: then a purge fails while the disk is not mounted, instead of writing to the
    /// wrong disk.
    pub fn new(path: impl AsRef<Path>) -> ArchiveDir {
        ArchiveDir::on(Arc::new(OsFs), path)
    }

    /// Like [`ArchiveDir::new`], but on the file system `vfs`.
    pub fn on(vfs: Arc<dyn Vfs>, path: impl AsRef<Path>) -> ArchiveDir {
        let path = path.as_ref();
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        ArchiveDir { vfs, path, format: &PLAIN, histories: Arc::default() }
    }

    /// Compresses new copies as LZ4 files, which `lz4 -d` can unpack.
    #[cfg(feature = "lz4")]
    #[must_use]
    pub fn compressed(self) -> ArchiveDir {
        ArchiveDir { format: &lz4::FORMAT, ..self }
    }

    /// Creates `dir`, one log's subdirectory of the archive, and locks it. If someone duplicates
    /// the log directory, both logs have the same uid and therefore the same subdirectory. The lock
    /// keeps them from archiving at the same time.
    /// Returns `None` if the file system has no locks.
    fn lock_log(&self, dir: &Path) -> Result<Option<Box<dyn Held>>, IoError> {
        if let Err(error) = self.vfs.create_dir(dir)
            && error.kind() != ErrorKind::AlreadyExists
        {
            return Err(IoError::new("create", dir, error));
        }
        sync_dir(self.vfs.as_ref(), &self.path)?;
        let path = dir.join("lock");
        if let Err(error) = self.vfs.open(&path, OpenMode::CreateNew)
            && error.kind() != ErrorKind::AlreadyExists
        {
            return Err(IoError::new("create", path, error));
        }
        match self.vfs.lock(&path, LockMode::Exclusive) {
            Ok(held) => Ok(Some(held)),
            Err(LockError::Io(error)) if error.kind() == ErrorKind::Unsupported => Ok(None),
            Err(LockError::Io(error)) => Err(IoError::new("lock", path, error)),
            Err(LockError::Held(_)) => {
                let why = io::Error::other("another process is archiving this log or a copy of it");
                Err(IoError::new("lock", path, why))
            }
        }
    }
}

/// Whether `archived` has all bytes of `segment`. The log may have shortened a segment to its
/// frames since an interrupted purge archived it.
fn begins_with(archived: &dyn VfsFile, segment: &dyn VfsFile) -> io::Result<bool> {
    let mut segment_block = vec![0; BLOCK_BYTES];
    let mut archived_block = vec![0; BLOCK_BYTES];
    let mut offset = 0;
    loop {
        let len = segment.read_at(offset, &mut segment_block)?;
        if len == 0 {
            return Ok(true);
        }
        let archived_len = archived.read_at(offset, &mut archived_block)?;
        if archived_len < len || segment_block.get(..len) != archived_block.get(..len) {
            return Ok(false);
        }
        offset += len as u64;
    }
}

/// Whether the file at `path` is a copy of `segment`.
fn is_copy_of(vfs: &dyn Vfs, path: &Path, segment: &PurgedSegment<'_>) -> io::Result<bool> {
    let archived = open(vfs, path)?;
    let end = FramePlace { segment: segment.number, offset: segment.file.size()? };
    if !begins_with(archived.as_ref(), segment.file)? {
        return Ok(false);
    }
    // The file may belong to another history, which wrote more frames to the same segment.
    Ok(!has_frame_at(vfs, path, segment.uid, end))
}

/// What a directory has under the name of a segment.
enum Archived {
    Nothing,
    /// A copy of this segment.
    Same,
    /// A file with different contents, such as a segment of another history.
    Other,
}

impl Archive for ArchiveDir {
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError> {
        let uid = segment.uid;
        let last_used = self.used_histories().get(&uid.0).copied();
        let mut history = last_used.unwrap_or_else(|| self.newest_history(uid));
        loop {
            self.used_histories().insert(uid.0, history);
            let dir = directory_of(&self.path, uid, history);
            let _lock = self.lock_log(&dir)?;
            match self.find(&dir, segment)? {
                Archived::Nothing => return self.copy_into(&dir, segment),
                // An interrupted purge made this copy. Its name may not be durable yet.
                Archived::Same => return sync_dir(self.vfs.as_ref(), &dir),
                Archived::Other => {}
            }
            // This history has other contents under the same number, so start a new history.
            let highest = self.newest_history(uid).max(history);
            history = highest.checked_add(1).ok_or_else(|| {
                let why = "the directory has the highest possible number: give it a lower one";
                IoError::new("begin a history after", dir, io::Error::other(why))
            })?;
        }
    }

    fn directory(&self) -> Option<&Path> {
        Some(&self.path)
    }
}

impl ArchiveDir {
    fn used_histories(&self) -> MutexGuard<'_, BTreeMap<[u8; 16], u32>> {
        self.histories.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn newest_history(&self, uid: LogUid) -> u32 {
        histories::list(self.vfs.as_ref(), &self.path, uid).pop_last().unwrap_or(histories::FIRST)
    }

    /// Looks in `dir` for a plain or compressed file with the name of `segment`, and compares them.
    fn find(&self, dir: &Path, segment: &PurgedSegment<'_>) -> Result<Archived, IoError> {
        let vfs = self.vfs.as_ref();
        for suffix in SUFFIXES {
            let path = dir.join(format!("{}{suffix}", segment.number.file_name()));
            match is_copy_of(vfs, &path, segment) {
                Ok(true) => return Ok(Archived::Same),
                Ok(false) => return Ok(Archived::Other),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(IoError::new("read", path, error)),
            }
        }
        Ok(Archived::Nothing)
    }

    fn copy_into(&self, dir: &Path, segment: &PurgedSegment<'_>) -> Result<(), IoError> {
        let name = segment.number.file_name();
        let CopyFormat { suffix, header, encode_block, trailer } = self.format;
        let path = &dir.join(format!("{name}{suffix}"));
        write_atomically(self.vfs.as_ref(), path, |file| {
            let mut block = vec![0; BLOCK_BYTES];
            let mut read_offset = 0;
            let mut write_offset = 0;
            let mut write = |bytes: &[u8]| {
                let written = file.write_at(write_offset, bytes);
                write_offset += bytes.len() as u64;
                written.map_err(|error| IoError::new("write", path, error))
            };
            write(header)?;
            loop {
                let len = segment.file.read_at(read_offset, &mut block);
                let len = len.map_err(|error| IoError::new("read", segment.path, error))?;
                if len == 0 {
                    return write(trailer);
                }
                write(&encode_block(block.get(..len).unwrap_or_default()))?;
                read_offset += len as u64;
            }
        })
    }
}

/// Writes a file under a temporary name, and renames it when it is complete and synced.
fn write_atomically(
    vfs: &dyn Vfs,
    path: &Path,
    write: impl FnOnce(&dyn VfsFile) -> Result<(), IoError>,
) -> Result<(), IoError> {
    let mut partial = path.to_owned();
    partial.as_mut_os_string().push(".partial");
    let partial = partial.as_path();
    let failed = |action| move |error| IoError::new(action, partial, error);
    if let Err(error) = vfs.remove(partial)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(failed("remove")(error));
    }
    let file = vfs.open(partial, OpenMode::CreateNew).map_err(failed("create"))?;
    let written = write(file.as_ref()).and_then(|()| file.sync_data().map_err(failed("sync")));
    if written.is_err() {
        // This frees the space. If the removal fails too, the next purge removes the file.
        let _ignored = vfs.remove(partial);
        return written;
    }
    vfs.rename(partial, path).map_err(failed("rename"))?;
    sync_dir(vfs, parent_of(path))
}

fn sync_dir(vfs: &dyn Vfs, dir: &Path) -> Result<(), IoError> {
    vfs.sync_dir(dir).map_err(|error| IoError::new("sync", dir, error))
}
