//! An archive keeps copies of the segments that a purge removes from a log.
//!
//! A purge hands each segment to an [`Archive`] before it removes the segment. The log itself never
//! reads its archive. Only [`LogView`](crate::LogView), the read-only view that `raftlog` uses,
//! reads it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::format::{LogUid, SegmentNo};
use crate::removed::Removed;
use crate::segment::Files;
use raftlog_model::{Code, Fault, FaultKind, IoError, Place, Severity};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Held, LockError, LockMode, OpenMode, Vfs, VfsFile, parent_of};

#[cfg(feature = "lz4")]
mod lz4;

/// The file in the log directory that holds the archive's path.
const PATH_FILE: &str = "archive.path";
/// Maximum length of the path in [`PATH_FILE`].
const PATH_BYTES_MAX: usize = 4096;
/// The subdirectory of the log directory where `raftlog` puts the archive when it restores a
/// backup.
const RESTORED_DIR: &str = "archive";
/// Number of bytes that are copied at once.
const BLOCK_BYTES: usize = 256 << 10;
/// A compressed copy has the name of its segment and this suffix.
const LZ4_SUFFIX: &str = ".lz4";
/// The suffixes of all copies that this build can read. A plain copy has none.
const SUFFIXES: &[&str] = if cfg!(feature = "lz4") { &["", LZ4_SUFFIX] } else { &[""] };

/// Where purged segments go: an [`ArchiveDir`], or your own storage.
pub trait Archive: Send + Sync {
    /// Keeps a copy of a segment. As soon as this has returned, the log may remove the segment, so
    /// the copy must be complete and safe from a power cut. After a crash or an error, the log
    /// hands over the same segment again. This function may use the log, but must not purge it.
    ///
    /// # Errors
    /// Any. The log then keeps the segment until a later purge succeeds.
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError>;

    /// The directory in which `raftlog` finds the copies, if they are arranged as in an
    /// [`ArchiveDir`].
    fn directory(&self) -> Option<&Path> {
        None
    }
}

/// A full segment that the log no longer needs. It will not be written to again.
#[non_exhaustive]
pub struct PurgedSegment<'s> {
    /// The log that the segment belongs to.
    pub uid: LogUid,
    /// The segment number.
    pub number: SegmentNo,
    /// The path of the segment file.
    pub path: &'s Path,
    /// The file, opened for reading.
    pub file: &'s dyn VfsFile,
}

/// An archive in a directory, usually on another disk. Several logs can share it, because each has
/// its own subdirectory.
#[derive(Clone)]
pub struct ArchiveDir {
    vfs: Arc<dyn Vfs>,
    path: PathBuf,
    format: &'static CopyFormat,
}

/// How a copy is stored: a header, the encoded blocks and a trailer.
struct CopyFormat {
    suffix: &'static str,
    header: &'static [u8],
    encode_block: fn(&[u8]) -> Vec<u8>,
    trailer: &'static [u8],
}

const PLAIN: CopyFormat =
    CopyFormat { suffix: "", header: &[], encode_block: <[u8]>::to_vec, trailer: &[] };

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
        ArchiveDir { vfs, path, format: &PLAIN }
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
        let exists = |error: &io::Error| error.kind() == ErrorKind::AlreadyExists;
        match self.vfs.create_dir(dir) {
            Err(error) if !exists(&error) => return Err(IoError::new("create", dir, error)),
            _ => sync_dir(self.vfs.as_ref(), &self.path)?,
        }
        let path = dir.join("lock");
        match self.vfs.open(&path, OpenMode::CreateNew) {
            Err(error) if !exists(&error) => return Err(IoError::new("create", path, error)),
            _ => {}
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

/// Whether `archived` has all bytes of `segment`. The log may have shortened a segment to its frames
/// since an interrupted purge archived it.
fn begins_with(archived: &dyn VfsFile, segment: &dyn VfsFile) -> io::Result<bool> {
    let (mut ours, mut theirs, mut at) = (vec![0; BLOCK_BYTES], vec![0; BLOCK_BYTES], 0);
    loop {
        let len = segment.read_at(at, &mut ours)?;
        if len == 0 {
            return Ok(true);
        }
        if archived.read_at(at, &mut theirs)? < len || ours.get(..len) != theirs.get(..len) {
            return Ok(false);
        }
        at += len as u64;
    }
}

impl Archive for ArchiveDir {
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError> {
        let (vfs, dir) = (self.vfs.as_ref(), directory_of(&self.path, segment.uid));
        let _lock = self.lock_log(&dir)?;
        let name = segment.number.file_name();
        for suffix in SUFFIXES {
            let path = dir.join(format!("{name}{suffix}"));
            let is_copy =
                open(vfs, &path).and_then(|found| begins_with(found.as_ref(), segment.file));
            match is_copy {
                // An interrupted purge made this copy. Its name may not be durable yet.
                Ok(true) => return sync_dir(vfs, &dir),
                Ok(false) => {
                    let why = "the archive has another segment of this name; was the log restored \
                        or copied? Move the archived segment out of the archive";
                    return Err(IoError::new("replace", path, io::Error::other(why)));
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(IoError::new("read", path, error)),
            }
        }
        let CopyFormat { suffix, header, encode_block, trailer } = self.format;
        let path = &dir.join(format!("{name}{suffix}"));
        write_atomically(vfs, path, |file| {
            let (mut block, mut read_offset, mut write_offset) = (vec![0; BLOCK_BYTES], 0, 0);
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

    fn directory(&self) -> Option<&Path> {
        Some(&self.path)
    }
}

/// The directory of the log `uid` in an archive.
fn directory_of(archive: &Path, uid: LogUid) -> PathBuf {
    archive.join(format!("{:032x}", u128::from_be_bytes(uid.0)))
}

/// Opens a segment or a copy of one for reading. A compressed copy is decompressed on the fly.
pub(super) fn open(vfs: &dyn Vfs, path: &Path) -> io::Result<Box<dyn VfsFile>> {
    let file = vfs.open(path, OpenMode::Read)?;
    #[cfg(feature = "lz4")]
    if path.as_os_str().as_bytes().ends_with(LZ4_SUFFIX.as_bytes()) {
        return Ok(Box::new(lz4::Unpacked::open(file)?));
    }
    Ok(file)
}

/// Writes a file under a temporary name, and renames it when it is complete and synced.
fn write_atomically(
    vfs: &dyn Vfs,
    path: &Path,
    write: impl FnOnce(&dyn VfsFile) -> Result<(), IoError>,
) -> Result<(), IoError> {
    let partial = &mut path.to_owned();
    partial.as_mut_os_string().push(".partial");
    let partial = partial.as_path();
    let failed = |action| move |error| IoError::new(action, partial, error);
    match vfs.remove(partial) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed("remove")(error)),
        _ => {}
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

/// Records the archive's path in the log directory.
pub(super) fn record_path(files: &Files, archive: &Path) -> Result<(), IoError> {
    if recorded_path(files).as_deref() == Some(archive) {
        return Ok(());
    }
    let line = [archive.as_os_str().as_bytes(), b"\n"].concat();
    let path = &files.dir.join(PATH_FILE);
    write_atomically(files.vfs.as_ref(), path, |file| {
        file.write_at(0, &line).map_err(|error| IoError::new("write", path, error))
    })
}

fn recorded_path(files: &Files) -> Option<PathBuf> {
    let file = files.vfs.open(&files.dir.join(PATH_FILE), OpenMode::Read).ok()?;
    let mut line = vec![0; PATH_BYTES_MAX + 1];
    let read = file.read_at(0, &mut line).ok()?;
    line.truncate(read);
    let path = line.split(|byte| *byte == b'\n').next().filter(|path| !path.is_empty())?;
    Some(files.dir.join(OsString::from_vec(path.to_vec())))
}

/// The copies of the newest `removed` segments. If a segment is missing from the archive, all earlier
/// ones are left out, with a warning.
pub(super) fn newest_segments(
    files: &Files,
    uid: LogUid,
    removed: &Removed,
) -> (BTreeMap<SegmentNo, PathBuf>, Option<Fault>) {
    let list = |archive: &Path| files.vfs.list(&directory_of(archive, uid));
    let recorded = recorded_path(files);
    let (mut paths, error) = match recorded.as_deref().map(list) {
        Some(Ok(paths)) => (paths, None),
        Some(Err(error)) => (Vec::new(), Some(error)),
        None => (Vec::new(), None),
    };
    // The log and its archive may have been moved together. Then the archive is next to the log.
    if let Some(name) = recorded.as_deref().and_then(Path::file_name) {
        paths.extend(list(&parent_of(&files.dir).join(name)).unwrap_or_default());
    }
    let restored = files.dir.join(RESTORED_DIR);
    paths.extend(list(&restored).unwrap_or_default());

    let number_of = |path: &Path| {
        let name = path.file_name()?.to_str()?;
        SUFFIXES.iter().find_map(|suffix| SegmentNo::from_file_name(name.strip_suffix(*suffix)?))
    };
    let mut archived: BTreeMap<SegmentNo, PathBuf> = paths
        .into_iter()
        .filter_map(|path| Some((number_of(&path)?, path)))
        .filter(|(number, _)| removed.contains(*number))
        .collect();
    // The missing segments, from the beginning of their range of removed ones to the newest.
    let hole = removed.ranges().rev().find_map(|range| {
        let mut numbers = (range.start.0..range.end.0).rev().map(SegmentNo);
        Some(range.start..=numbers.find(|number| !archived.contains_key(number))?)
    });
    let Some(hole) = hole else { return (archived, None) };
    let after_hole = archived.split_off(hole.end());
    let before_hole = archived;
    let found = match (before_hole.last_key_value(), error) {
        (Some((last, _)), _) => {
            let missing = match (last.next().max(*hole.start()).0, hole.end().0) {
                (from, to) if from == to => format!("segment {from} is"),
                (from, to) => format!("segments {from} to {to} are"),
            };
            format!("{missing} missing from the archive, so earlier entries are not shown")
        }
        (None, Some(error)) if after_hole.is_empty() => {
            format!(
                "the archive of this log cannot be read, so only the log itself is read: {error}. If \
                 the archive was moved, write its new path into {}",
                files.dir.join(PATH_FILE).display()
            )
        }
        _ => return (after_hole, None),
    };
    let dir = recorded.map_or(restored, |archive| directory_of(&archive, uid));
    let place = Place { file: Arc::from(dir), offset_bytes: 0, len_bytes: 0 };
    let missing_files = Code::MISSING_FILES;
    let fault = Fault::new(missing_files, FaultKind::Note { found }).at(place);
    (after_hole, Some(fault.as_severity(Severity::Warning)))
}
