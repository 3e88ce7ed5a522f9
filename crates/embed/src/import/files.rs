//! The names that an import creates, swaps and removes. Each step is durable when it returns.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::Error;
use raftlog_model::IoError;
use raftlog_store::redb::placeholder;
use raftlog_store::target::{Target, remove_tree};
use raftlog_store::{StoreError, with_suffix};
use raftlog_vfs::{FileKind, Fs, Held, LockError, LockMode, OpenMode, parent_of};

/// Ends the name of a copy that is complete and compared, but not in use yet.
pub(super) const IMPORTING: &str = ".importing";
/// Ends the name of the old log after the import.
pub(super) const IMPORTED: &str = ".imported";
const COPIED_AT_ONCE_BYTES: usize = 1 << 20;

/// What is at the path of the old log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OldLog {
    /// Nothing, or an empty file, in which redb would create a new database.
    Missing,
    Placeholder,
    Present,
}

#[derive(Clone, Copy)]
pub(super) struct Files<'f>(pub(super) &'f Arc<dyn Fs>);

/// Keeps a second process from importing at the same time.
pub(super) struct ImportLock<'f> {
    files: Files<'f>,
    path: PathBuf,
    _held: Box<dyn Held>,
}

impl ImportLock<'_> {
    /// Only for a finished import: whoever locks a new file with this name then finds nothing to do.
    pub(super) fn release(self) -> Result<(), Error> {
        self.files.discard(&self.path)
    }
}

fn failed(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| IoError::new(action, path, error).into()
}

impl<'f> Files<'f> {
    pub(super) fn exists(self, path: &Path) -> Result<bool, Error> {
        match self.0.symlink_metadata(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            found => found.map(|_| true).map_err(failed("access", path)),
        }
    }

    /// Whether `path` is a file or a directory that is not empty.
    pub(super) fn holds_data(self, path: &Path) -> Result<bool, Error> {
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

    pub(super) fn old_log(self, path: &Path) -> Result<OldLog, Error> {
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

    /// The log that the placeholder at `old` names, if it exists and is not `new`. One that is gone may
    /// have been moved to `new`.
    pub(super) fn other_log_of(self, old: &Path, new: &Path) -> Result<Option<PathBuf>, Error> {
        let real = |path: &Path| self.0.canonicalize(path).ok();
        let named = placeholder::read(self.0.as_ref(), old)?;
        Ok(named.filter(|named| real(named).is_some_and(|named| Some(named) != real(new))))
    }

    pub(super) fn lock(self, new: &Path) -> Result<ImportLock<'f>, Error> {
        let path = with_suffix(new, ".import-lock");
        match self.0.open(&path, OpenMode::CreateNew) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                return Err(failed("create", &path)(error));
            }
            _ => {}
        }
        match self.0.lock(&path, LockMode::Exclusive) {
            Ok(held) => Ok(ImportLock { files: self, path, _held: held }),
            Err(LockError::Held(holder)) => Err(StoreError::Locked { path, holder }.into()),
            Err(LockError::Io(error)) => Err(failed("lock", &path)(error)),
        }
    }

    fn sync_parent(self, path: &Path) -> Result<(), Error> {
        self.0.sync_dir(parent_of(path)).map_err(failed("sync", parent_of(path)))
    }

    pub(super) fn discard(self, path: &Path) -> Result<(), Error> {
        remove_tree(self.0.as_ref(), path)?;
        self.sync_parent(path)
    }

    /// Where the copy for `path` is written, with the permissions of `old`.
    pub(super) fn target(self, path: &Path, old: &Path) -> Result<Target, Error> {
        // The last rename must not fail, as it would for a mount point.
        Target::check(Arc::clone(self.0), path, true)?.refuse_overlap(old)?;
        let target = Target::check(Arc::clone(self.0), &with_suffix(path, IMPORTING), true)?;
        Ok(target.with_permissions_of(old)?)
    }

    /// Gives the copy for `path` its name, if one is waiting.
    pub(super) fn finish(self, path: &Path) -> Result<(), Error> {
        let copy = with_suffix(path, IMPORTING);
        if !self.exists(&copy)? {
            return Ok(());
        }
        if self.holds_data(path)? {
            let what = format!(
                "expected either this or {}, which an import left, but found both. Move away the \
                 one that the node did not use last",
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
    fn replace(
        self,
        path: &Path,
        write: impl FnOnce(&dyn raftlog_vfs::VfsFile) -> io::Result<()>,
    ) -> Result<(), Error> {
        let partial = with_suffix(path, ".partial");
        remove_tree(self.0.as_ref(), &partial)?;
        let file =
            self.0.open(&partial, OpenMode::CreateNew).map_err(failed("create", &partial))?;
        write(file.as_ref()).and_then(|()| file.sync()).map_err(failed("write", &partial))?;
        self.0.rename(&partial, path).map_err(failed("rename to", path))?;
        self.sync_parent(path)
    }

    /// Writes at `path` the placeholder that says that the log `old` is now `new`.
    pub(super) fn write_placeholder(
        self,
        path: &Path,
        old: &Path,
        new: &Path,
    ) -> Result<(), Error> {
        let dir =
            |path| self.0.canonicalize(parent_of(path)).map_err(failed("resolve", parent_of(path)));
        let (from, to, name) =
            (dir(old)?, dir(new)?, Path::new(new.file_name().unwrap_or_default()));
        let new = to.join(name);
        let bytes = placeholder::bytes(new.strip_prefix(from).unwrap_or(&new));
        self.replace(path, |file| file.write_at(0, &bytes))
    }

    /// Keeps the old log under another name, and puts the placeholder in its place. There is no moment
    /// without a file at `old`.
    pub(super) fn retire(self, old: &Path, new: &Path) -> Result<(), Error> {
        let (mut kept, mut number) = (with_suffix(old, IMPORTED), 1);
        // An earlier import may have kept a log under this name.
        while self.old_log(&kept)? == OldLog::Present {
            number += 1;
            kept = with_suffix(old, &format!("{IMPORTED}.{number}"));
        }
        self.write_placeholder(&kept, old, new)?;
        match self.0.exchange(old, &kept) {
            Err(error) if error.kind() == ErrorKind::Unsupported => {}
            swapped => {
                return swapped.map_err(failed("rename", old)).and_then(|()| self.sync_parent(old));
            }
        }
        let source = self.0.open(old, OpenMode::Read).map_err(failed("open", old))?;
        self.replace(&kept, |file| {
            let (mut bytes, mut at) = (vec![0; COPIED_AT_ONCE_BYTES], 0);
            loop {
                let len = source.read_at(at, &mut bytes)?;
                let Some(read) = bytes.get(..len).filter(|_| len > 0) else { return Ok(()) };
                file.write_at(at, read)?;
                at += len as u64;
            }
        })?;
        self.write_placeholder(old, old, new)
    }
}
