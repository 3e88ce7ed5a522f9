//! The file operations of a start, an import and an export. Every rename and removal is durable when it returns.

use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::error::Error;
use raftlog_fastlog::format::ANCHOR_FILE;
use raftlog_model::IoError;
use raftlog_store_core::api::StoreError;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::placeholder;
use raftlog_store_core::target::privacy::{allowed_mode, copy_access, guards_above};
use raftlog_store_core::target::{Target, imported, remove_tree};
use raftlog_vfs::{
    FileKind, Fs, Held, LockError, LockMode, OpenMode, VfsFile, create_dirs, has_file_system_name,
    parent_of,
};

/// Ends the name of a copy that is complete and compared, but not in use yet.
pub(crate) const IMPORTING: &str = ".importing";
/// Ends the name of the old log after the import.
pub(crate) const IMPORTED: &str = imported::SUFFIX;
/// Ends the name of the FastLog after an export.
pub(crate) const EXPORTED: &str = imported::EXPORT_SUFFIX;
const COPIED_AT_ONCE_BYTES: usize = 1 << 20;

/// What is at the path of the old log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OldLog {
    /// Nothing, or an empty file, in which redb would create a new database.
    Missing,
    /// The placeholder that an import has left.
    Placeholder,
    /// Any other file or directory that is not empty.
    Present,
}

/// A file system whose operations return this crate's errors, with the action and the path.
#[derive(Clone, Copy)]
pub(crate) struct Files<'f>(pub(crate) &'f Arc<dyn Fs>);

/// Keeps a second process from importing at the same time.
pub(crate) struct ImportLock {
    fs: Arc<dyn Fs>,
    path: PathBuf,
    _held: Box<dyn Held>,
}

impl ImportLock {
    /// Removes the lock file. This is safe only after the import has finished: another process may
    /// then lock a new file with the same name, but it finds nothing to do.
    pub(crate) fn release(self) -> Result<(), Error> {
        Files(&self.fs).discard(&self.path)
    }
}

/// Returns a function for `map_err` that adds the `action` and the `path` to an I/O error.
pub(crate) fn failed(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| IoError::new(action, path, error).into()
}

/// Whether a link with this target certainly leads to a place in or below its own directory.
fn stays_inside(link_target: &Path) -> bool {
    link_target.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

pub(crate) fn copy_bytes(from: &dyn VfsFile, to: &dyn VfsFile) -> io::Result<()> {
    let mut bytes = vec![0; COPIED_AT_ONCE_BYTES];
    let mut at = 0;
    loop {
        let len = from.read_at(at, &mut bytes)?;
        if len == 0 {
            return Ok(());
        }
        to.write_at(at, bytes.get(..len).unwrap_or_default())?;
        at += len as u64;
    }
}

impl Files<'_> {
    pub(crate) fn exists(self, path: &Path) -> Result<bool, Error> {
        match self.0.symlink_metadata(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            found => found.map(|_| true).map_err(failed("access", path)),
        }
    }

    /// Whether `path` is a file or a directory that is not empty.
    pub(crate) fn holds_data(self, path: &Path) -> Result<bool, Error> {
        if !self.exists(path)? {
            return Ok(false);
        }
        // A link to nowhere is an error here: its disk may not be mounted.
        let found = self.0.metadata(path).map_err(failed("access", path))?;
        match found.kind {
            FileKind::Dir => Ok(!self.0.list(path).map_err(failed("list", path))?.is_empty()),
            _ => Ok(found.size_bytes > 0),
        }
    }

    /// Like [`Files::holds_data`], but ignores what a new volume has, such as `lost+found`. If this is
    /// `false`, the engine or the database of a state machine would create an empty store at `path`.
    pub(crate) fn holds_store(self, path: &Path) -> Result<bool, Error> {
        if !self.holds_data(path)? {
            return Ok(false);
        }
        if self.0.metadata(path).map_err(failed("access", path))?.kind != FileKind::Dir {
            return Ok(true);
        }
        for name in self.0.list(path).map_err(failed("list", path))? {
            // The engine takes an empty anchor for an interrupted creation.
            let is_empty_anchor = name.ends_with(ANCHOR_FILE) && !self.holds_data(&name)?;
            if !has_file_system_name(&name) && !is_empty_anchor {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Refuses a `path` to which the finished copy of `old` cannot be renamed, such as a mount point.
    pub(crate) fn require_free(self, path: &Path, old: &Path) -> Result<(), Error> {
        self.create_parent(path)?;
        Ok(Target::check(Arc::clone(self.0), path, true)?.refuse_overlap(old)?)
    }

    fn is_dir(self, path: &Path) -> bool {
        self.0.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
    }

    /// Whether the file at `path` begins with `magic`.
    pub(crate) fn begins_with(self, path: &Path, magic: &[u8]) -> bool {
        let mut head = vec![0; magic.len()];
        let read = self.0.open(path, OpenMode::Read).and_then(|file| file.read_at(0, &mut head));
        read.is_ok() && head == magic
    }

    /// Tells a store at `path` from a placeholder and from nothing.
    pub(crate) fn old_log(self, path: &Path) -> Result<OldLog, Error> {
        if !self.holds_data(path)? {
            return Ok(OldLog::Missing);
        }
        if self.0.metadata(path).map_err(failed("access", path))?.kind == FileKind::Dir {
            return Ok(OldLog::Present);
        }
        let mut head = vec![0; placeholder::BYTES];
        let file = self.0.open(path, OpenMode::Read).map_err(failed("open", path))?;
        let len = file.read_at(0, &mut head).map_err(failed("read", path))?;
        head.truncate(len);
        Ok(placeholder::moved_to(&head).map_or(OldLog::Present, |_| OldLog::Placeholder))
    }

    pub(crate) fn create_parent(self, path: &Path) -> Result<(), Error> {
        create_dirs(self.0.as_vfs(), parent_of(path)).map_err(failed("create", parent_of(path)))
    }

    /// Takes the lock for an import into the FastLog `new`. Fails if another process holds it.
    pub(crate) fn lock(self, new: &Path) -> Result<ImportLock, Error> {
        self.create_parent(new)?;
        let path = with_suffix(new, ".import-lock");
        if let Err(error) = self.0.open(&path, OpenMode::CreateNew)
            && error.kind() != ErrorKind::AlreadyExists
        {
            return Err(failed("create", &path)(error));
        }
        match self.0.lock(&path, LockMode::Exclusive) {
            Ok(held) => Ok(ImportLock { fs: Arc::clone(self.0), path, _held: held }),
            Err(LockError::Held(holder)) => Err(StoreError::Locked { path, holder }.into()),
            Err(LockError::Io(error)) => Err(failed("lock", &path)(error)),
        }
    }

    pub(crate) fn sync_parent(self, path: &Path) -> Result<(), Error> {
        self.0.sync_dir(parent_of(path)).map_err(failed("sync", parent_of(path)))
    }

    pub(crate) fn discard(self, path: &Path) -> Result<(), Error> {
        remove_tree(self.0.as_ref(), path)?;
        self.sync_parent(path)
    }

    pub(crate) fn discard_empty_dir(self, path: &Path) -> Result<(), Error> {
        if self.is_dir(path) && !self.holds_data(path)? { self.discard(path) } else { Ok(()) }
    }

    /// Syncs everything at and below `path`. A store may leave some of that to the operating system.
    pub(crate) fn sync_tree(self, path: &Path) -> Result<(), Error> {
        let mut paths =
            vec![(path.to_owned(), self.0.metadata(path).map_err(failed("access", path))?)];
        if self.is_dir(path) {
            paths.extend(self.0.walk(path, usize::MAX).map_err(failed("list", path))?);
        }
        for (path, found) in paths.iter().rev() {
            let synced = match found.kind {
                FileKind::Dir => self.0.sync_dir(path),
                FileKind::File => self.0.open(path, OpenMode::Read).and_then(|file| file.sync()),
                FileKind::Link | FileKind::Other => Ok(()),
            };
            synced.map_err(failed("sync", path))?;
        }
        self.sync_parent(path)
    }

    /// Swaps two names atomically. If the file system cannot do that, the result is `false` for a file
    /// at `path`, which the caller can replace in another way, and an error for a directory.
    pub(crate) fn exchange(self, path: &Path, other: &Path) -> Result<bool, Error> {
        match self.0.exchange(path, other) {
            Err(error) if error.kind() == ErrorKind::Unsupported && !self.is_dir(path) => Ok(false),
            swapped => {
                swapped.map_err(failed("swap the placeholder with", path))?;
                self.sync_parent(path).map(|()| true)
            }
        }
    }

    pub(crate) fn rename(self, from: &Path, to: &Path) -> Result<(), Error> {
        self.0.rename(from, to).map_err(failed("rename to", to))?;
        self.sync_parent(to)
    }

    /// `path` with `suffix`, and with a number if an earlier move has kept a log under that name.
    pub(crate) fn name_to_keep(self, path: &Path, suffix: &str) -> Result<PathBuf, Error> {
        let mut next = with_suffix(path, suffix);
        let mut number = 1;
        while self.old_log(&next)? == OldLog::Present {
            number += 1;
            next = with_suffix(path, &format!("{suffix}.{number}"));
        }
        Ok(next)
    }

    /// Copies a file or a directory, with owners and modes. The copy is not synced. Links that may lead
    /// out of a directory are followed, so that a write to the copy never changes the original.
    pub(crate) fn copy_tree(self, from: &Path, to: &Path) -> Result<(), Error> {
        let found = self.0.metadata(from).map_err(failed("access", from))?;
        match found.kind {
            FileKind::File => {
                let source = self.0.open(from, OpenMode::Read).map_err(failed("open", from))?;
                let copy = self.0.open(to, OpenMode::CreateNew).map_err(failed("create", to))?;
                copy_bytes(source.as_ref(), copy.as_ref()).map_err(failed("copy", from))?;
            }
            FileKind::Dir => {
                self.0.create_dir(to).map_err(failed("create", to))?;
                for path in self.0.list(from).map_err(failed("list", from))? {
                    let copy = to.join(path.file_name().unwrap_or_default());
                    match self.0.read_link(&path) {
                        Ok(target) if stays_inside(&target) => {
                            let created = self.0.symlink(&copy, &target, found.owner);
                            created.map_err(failed("create", &copy))?;
                        }
                        _ => self.copy_tree(&path, &copy)?,
                    }
                }
            }
            FileKind::Link | FileKind::Other => return Ok(()),
        }
        self.copy_permissions(from, to)
    }

    pub(crate) fn copy_permissions(self, from: &Path, to: &Path) -> Result<(), Error> {
        let found = self.0.metadata(from).map_err(failed("access", from))?;
        let fs = self.0.as_ref();
        let allowed = allowed_mode(&guards_above(fs, from), &guards_above(fs, to), found.owner);
        // Only root can give a file away. Otherwise the copy stays private, as it was created.
        let _was_set = copy_access(fs, from, to, allowed);
        Ok(())
    }

    /// Where the copy for `path` is written, with the permissions of `old`.
    pub(crate) fn target(self, path: &Path, old: &Path) -> Result<Target, Error> {
        let target = Target::check(Arc::clone(self.0), &with_suffix(path, IMPORTING), true)?;
        Ok(target.with_permissions_of(old)?)
    }

    /// Renames `PATH.importing` to `path`, if that copy exists.
    pub(crate) fn publish_copy(self, path: &Path) -> Result<(), Error> {
        let copy = with_suffix(path, IMPORTING);
        if !self.exists(&copy)? {
            return Ok(());
        }
        if self.holds_data(path)? {
            let what = format!(
                "expected either this or {}, which an import left behind, but found both. Either \
                 may have writes that the other lacks, even if the node has not used it since. Compare \
                 them with the raftlog tool before you move either out of the directory",
                copy.display()
            );
            return Err(Error::Import { path: path.to_owned(), what });
        }
        if self.exists(path)? {
            self.discard(path)?;
        }
        self.0.rename_new(&copy, path).map_err(failed("rename to", path))?;
        self.sync_parent(path)
    }

    /// Creates or replaces the file `path` in one step.
    pub(crate) fn replace(
        self,
        path: &Path,
        write: impl FnOnce(&dyn VfsFile) -> io::Result<()>,
    ) -> Result<(), Error> {
        let partial = with_suffix(path, ".partial");
        remove_tree(self.0.as_ref(), &partial)?;
        let file =
            self.0.open(&partial, OpenMode::CreateNew).map_err(failed("create", &partial))?;
        write(file.as_ref()).and_then(|()| file.sync()).map_err(failed("write", &partial))?;
        self.rename(&partial, path)
    }
}
