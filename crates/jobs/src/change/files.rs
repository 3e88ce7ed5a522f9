//! The file operations that the parts of the executor share.

use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::ops::{Deref, Range};
use std::path::{Path, PathBuf};

use raftlog_model::IoError;
use raftlog_model::bytes::set_len;
use raftlog_model::event::Observer;
use raftlog_store::node_files::is_reserved;
use raftlog_store::target::privacy::{ALL_BITS, copy_access};
use raftlog_vfs::{FileKind, Fs, OpenMode, VfsFile, parent_of, read_exact_at};

use crate::change::Error;
use crate::change::inventory::{BLOCK_BYTES, Progress, digest_of_file, for_each_block};

/// The executor refuses a directory with more names below it than this.
pub(super) const NAMES_MAX: usize = 100_000;

/// Adds the operation and its path to an I/O error.
pub(super) fn failed(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| IoError::new(action, path, error).into()
}

/// What `path` itself is; `None` if it does not exist. Any other error must not pass for a missing
/// file, because missing files tell how far a change has got.
pub(super) fn kind_of(fs: &dyn Fs, path: &Path) -> Result<Option<FileKind>, Error> {
    use io::ErrorKind::{NotADirectory, NotFound};
    match fs.symlink_metadata(path) {
        Ok(found) => Ok(Some(found.kind)),
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(None),
        Err(error) => Err(failed("access", path)(error)),
    }
}

pub(super) fn exists(fs: &dyn Fs, path: &Path) -> Result<bool, Error> {
    Ok(kind_of(fs, path)?.is_some())
}

/// Whether `path` leads to a directory.
pub(super) fn is_dir(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
}

/// Whether `path` leads to a regular file.
pub(super) fn is_file(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File)
}

/// Whether `file` was modified after `other`. A file that cannot be accessed counts as the older one.
pub(super) fn is_newer(fs: &dyn Fs, file: &Path, other: &Path) -> bool {
    let modified = |path| fs.metadata(path).ok().map(|found| found.modified_unix_ns);
    modified(file) > modified(other)
}

/// The total size of those `files` that can be accessed.
pub(super) fn total_bytes(fs: &dyn Fs, files: &[impl Deref<Target = Path>]) -> u64 {
    let sizes = files.iter().filter_map(|file| Some(fs.metadata(file).ok()?.size_bytes));
    sizes.fold(0, u64::saturating_add)
}

/// Whether `path` is at or below one of the `tops`.
pub(super) fn is_within(path: &Path, tops: &BTreeSet<impl Borrow<Path> + Ord>) -> bool {
    path.ancestors().any(|ancestor| tops.contains(ancestor))
}

/// A path as reports show it.
pub(super) fn text(path: impl AsRef<Path>) -> String {
    path.as_ref().to_string_lossy().into_owned()
}

/// The paths in `dir`, without the folders that belong to raftlog or to the file system.
pub(super) fn children(fs: &dyn Fs, dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let listed = fs.list(dir).map_err(failed("list", dir))?;
    let names = listed.iter().filter_map(|path| path.file_name());
    Ok(names.map(|name| dir.join(name)).filter(|path| !is_reserved(fs, path)).collect())
}

/// `top` and everything below it, parents first. Links are not followed.
pub(super) fn tree(fs: &dyn Fs, top: &Path) -> Result<Vec<(PathBuf, FileKind)>, Error> {
    let mut found = Vec::new();
    let mut waiting = vec![top.to_owned()];
    while let Some(path) = waiting.pop() {
        let Some(kind) = kind_of(fs, &path)? else { continue };
        if kind == FileKind::Dir {
            waiting.extend(children(fs, &path)?);
        }
        found.push((path, kind));
        if found.len() + waiting.len() > NAMES_MAX {
            return Err(Error::Unfit(top.to_owned(), "it has more than 100,000 files"));
        }
    }
    Ok(found)
}

/// The regular files at or below these paths, sorted.
pub(super) fn files_below(
    fs: &dyn Fs,
    tops: &[impl Deref<Target = Path>],
) -> Result<Vec<PathBuf>, Error> {
    paths_below(fs, tops, FileKind::File)
}

/// The paths of the `wanted` kind at or below `tops`, sorted.
pub(super) fn paths_below(
    fs: &dyn Fs,
    tops: &[impl Deref<Target = Path>],
    wanted: FileKind,
) -> Result<Vec<PathBuf>, Error> {
    let mut paths = BTreeSet::new();
    for top in tops {
        let found = tree(fs, top)?.into_iter();
        paths.extend(found.filter(|(_, kind)| *kind == wanted).map(|(path, _)| path));
    }
    Ok(paths.into_iter().collect())
}

/// The path of `path` after its ancestor `from`, or `path` itself, has moved to `to`.
pub(super) fn moved(path: &Path, from: &Path, to: &Path) -> PathBuf {
    to.iter().chain(path.strip_prefix(from).unwrap_or(path)).collect()
}

/// Copies a file without its holes. The caller syncs the copy.
pub(super) fn copy_contents(
    fs: &dyn Fs,
    from: &Path,
    to: &Path,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn VfsFile>, Error> {
    let copy = fs.open(to, OpenMode::CreateNew).map_err(failed("create", to))?;
    let size = for_each_block(fs, from, progress, |offset, block| {
        copy.write_at(offset, block).map_err(failed("write", to))?;
        copy.write_out(offset, block.len() as u64);
        Ok(())
    })?;
    copy.set_size(size).map_err(failed("write", to))?;
    Ok(copy)
}

/// Copies a file with its owner and mode, syncs the copy, and compares it.
pub(crate) fn duplicate(
    fs: &dyn Fs,
    from: &Path,
    to: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let found = fs.metadata(from).map_err(failed("access", from))?;
    // The bytes are counted three times: for the copy, and for the digest of each file.
    let mut progress = Progress::copying(found.size_bytes.saturating_mul(3), observer)?;
    let copy = copy_contents(fs, from, to, &mut progress)?;
    let _needs_root = copy_access(fs, from, to, ALL_BITS);
    // The original is read before the sync, so that the disk can write the copy meanwhile.
    let original = digest_of_file(fs, from, &mut progress)?;
    copy.sync().map_err(failed("sync", to))?;
    if original != digest_of_file(fs, to, &mut progress)? {
        return Err(Error::Mismatch(from.to_owned()));
    }
    progress.finish()
}

/// Copies a file that may be changing, and syncs the copy, which is only good for [`update_duplicate`].
pub(crate) fn copy_unchecked(
    fs: &dyn Fs,
    from: &Path,
    to: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let found = fs.metadata(from).map_err(failed("access", from))?;
    let mut progress = Progress::copying(found.size_bytes, observer)?;
    // This sync is not needed for safety, but it leaves less for the sync of the update.
    copy_contents(fs, from, to, &mut progress)?.sync().map_err(failed("sync", to))?;
    progress.finish()
}

/// Has the result of [`duplicate`], but `to` exists, and only the blocks that differ are written.
pub(crate) fn update_duplicate(
    fs: &dyn Fs,
    from: &Path,
    to: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let original = fs.open(from, OpenMode::Read).map_err(failed("open", from))?;
    let copy = fs.open(to, OpenMode::ReadWrite).map_err(failed("open", to))?;
    let size = original.size().map_err(failed("read", from))?;
    copy.set_size(size).map_err(failed("write", to))?;

    let mut original_block = Vec::new();
    let mut copied_block = Vec::new();
    let mut is_equal_at = |offset: u64, block: &mut Vec<u8>| -> Result<bool, Error> {
        let len = (size - offset).min(BLOCK_BYTES) as usize;
        set_len(block, len);
        set_len(&mut copied_block, len);
        read_exact_at(original.as_ref(), offset, block).map_err(failed("read", from))?;
        read_exact_at(copy.as_ref(), offset, &mut copied_block).map_err(failed("read", to))?;
        Ok(*block == copied_block)
    };

    let mut progress = Progress::comparing(size, observer)?;
    let mut written_offsets = Vec::new();
    let mut offset = 0;
    while offset < size
        && let Some(stored) = stored_in_either(original.as_ref(), copy.as_ref(), offset)
            .map_err(failed("read", from))?
    {
        let start = offset.max(stored.start - stored.start % BLOCK_BYTES).min(size);
        progress.advance(start - offset)?;
        offset = start;
        while offset < stored.end.min(size) {
            if !is_equal_at(offset, &mut original_block)? {
                copy.write_at(offset, &original_block).map_err(failed("write", to))?;
                copy.write_out(offset, original_block.len() as u64);
                written_offsets.push(offset);
            }
            progress.advance(original_block.len() as u64)?;
            offset += original_block.len() as u64;
        }
    }
    let _needs_root = copy_access(fs, from, to, ALL_BITS);
    copy.sync().map_err(failed("sync", to))?;
    for offset in written_offsets {
        if !is_equal_at(offset, &mut original_block)? {
            return Err(Error::Mismatch(from.to_owned()));
        }
        // This lets the observer stop the work.
        progress.advance(0)?;
    }
    progress.finish()
}

/// The first range from `offset` on that is not a hole in at least one of two files.
fn stored_in_either(
    one: &dyn VfsFile,
    other: &dyn VfsFile,
    offset: u64,
) -> io::Result<Option<Range<u64>>> {
    let ranges = [one.stored_from(offset)?, other.stored_from(offset)?];
    Ok(ranges.into_iter().flatten().min_by_key(|range| (range.start, Reverse(range.end))))
}

/// Creates a symbolic link with the target and the owner of the link `from`.
pub(super) fn duplicate_link(fs: &dyn Fs, from: &Path, to: &Path) -> Result<(), Error> {
    let owner = fs.symlink_metadata(from).map_err(failed("access", from))?.owner;
    let target = fs.read_link(from).map_err(failed("read", from))?;
    fs.symlink(to, &target, owner).map_err(failed("create", to))
}

/// The directories whose names have changed since they were last synced.
#[derive(Default)]
pub(super) struct Unsynced(BTreeSet<PathBuf>);

impl Unsynced {
    /// Notes that the name `path` was created or removed.
    pub fn add(&mut self, path: &Path) {
        self.add_dir(parent_of(path));
    }

    pub fn add_dir(&mut self, dir: &Path) {
        self.0.insert(dir.to_owned());
    }

    pub fn rename(&mut self, fs: &dyn Fs, from: &Path, to: &Path) -> Result<(), Error> {
        fs.move_to(from, to).map_err(failed("rename", from))?;
        self.add(from);
        self.add(to);
        Ok(())
    }

    /// Creates `dir` and its missing parents, and returns the topmost of them.
    pub fn create_dirs(&mut self, fs: &dyn Fs, dir: &Path) -> Result<Option<PathBuf>, Error> {
        if exists(fs, dir)? {
            return Ok(None);
        }
        let above = self.create_dirs(fs, parent_of(dir))?;
        fs.create_dir(dir).map_err(failed("create", dir))?;
        self.add(dir);
        Ok(above.or(Some(dir.to_owned())))
    }

    pub fn sync(&mut self, fs: &dyn Fs) -> Result<(), Error> {
        let dirs = std::mem::take(&mut self.0);
        dirs.iter().try_for_each(|dir| fs.sync_dir(dir).map_err(failed("sync", dir)))
    }
}
