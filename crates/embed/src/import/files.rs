//! The names that an import creates, swaps and removes. Each step is durable when it returns.

use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::Error;
use crate::import::warn;
use raftlog_fastlog::format::ANCHOR_FILE;
use raftlog_model::IoError;
use raftlog_store_core::api::StoreError;
use raftlog_store_core::io::files::has_bytes_at;
use raftlog_store_core::io::paths::{absolute, in_resolved_dir, resolved};
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::placeholder::{self, Placeholder};
use raftlog_store_core::target::privacy::{allowed_mode, guards_above};
use raftlog_store_core::target::{Ownership, Target, imported, remove_tree};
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
    Placeholder,
    Present,
}

#[derive(Clone, Copy)]
pub(crate) struct Files<'f>(pub(crate) &'f Arc<dyn Fs>);

/// Keeps a second process from importing at the same time.
pub(crate) struct ImportLock {
    fs: Arc<dyn Fs>,
    path: PathBuf,
    _held: Box<dyn Held>,
}

impl ImportLock {
    /// Only for a finished import: whoever locks a new file with this name then finds nothing to do.
    pub(crate) fn release(self) -> Result<(), Error> {
        Files(&self.fs).discard(&self.path)
    }
}

pub(super) fn failed(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| IoError::new(action, path, error).into()
}

fn stays_inside(link_target: &Path) -> bool {
    link_target.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

fn copy_bytes(from: &dyn VfsFile, to: &dyn VfsFile) -> io::Result<()> {
    let (mut bytes, mut at) = (vec![0; COPIED_AT_ONCE_BYTES], 0);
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

    /// Whether `path` has anything but what a new volume has. Otherwise the engine, or the database of a
    /// state machine, would create an empty store there.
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

    /// Refuses a placeholder at `old` that names an existing log other than `new`. One that is gone may
    /// have been moved to `new`.
    pub(crate) fn refuse_other_log(self, old: &Path, new: &Path) -> Result<(), Error> {
        let fs = self.0.as_ref();
        let Some(found) = Placeholder::at(fs, old) else { return Ok(()) };
        let is_gone = fs.metadata(&found.fastlog).is_err();
        // A mount point remains when its log is moved.
        if found.leads_to(fs, new) || is_gone || !self.holds_store(&found.fastlog)? {
            return Ok(());
        }
        let what = format!(
            "expected that this log has moved to {}, but it has moved to {}. Open that log: with \
             an older copy the node could vote twice. If the log was copied after the node last \
             ran, and has moved for good, rename the old one",
            new.display(),
            found.fastlog.display()
        );
        Err(Error::Import { path: old.to_owned(), what })
    }

    pub(crate) fn create_parent(self, path: &Path) -> Result<(), Error> {
        create_dirs(self.0.as_vfs(), parent_of(path)).map_err(failed("create", parent_of(path)))
    }

    pub(crate) fn lock(self, new: &Path) -> Result<ImportLock, Error> {
        self.create_parent(new)?;
        let path = with_suffix(new, ".import-lock");
        match self.0.open(&path, OpenMode::CreateNew) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                return Err(failed("create", &path)(error));
            }
            _ => {}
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

    /// Swaps two names in one step. Returns `false` if the file system cannot, and `path` is a file, for
    /// which there are other ways.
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
        let (mut next, mut number) = (with_suffix(path, suffix), 1);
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

    fn copy_permissions(self, from: &Path, to: &Path) -> Result<(), Error> {
        let found = self.0.metadata(from).map_err(failed("access", from))?;
        let fs = self.0.as_ref();
        let allowed = allowed_mode(&guards_above(fs, from), &guards_above(fs, to), found.owner);
        // Only root can give a file away. Otherwise the copy stays private, as it was created.
        let _was_set = fs.hand_over(to, found.owner, found.mode & allowed);
        Ok(())
    }

    /// Where the copy for `path` is written, with the permissions of `old`.
    pub(crate) fn target(self, path: &Path, old: &Path) -> Result<Target, Error> {
        let target = Target::check(Arc::clone(self.0), &with_suffix(path, IMPORTING), true)?;
        Ok(target.with_permissions_of(old)?)
    }

    /// Gives the copy for `path` its name, if one is waiting.
    pub(crate) fn finish(self, path: &Path) -> Result<(), Error> {
        let copy = with_suffix(path, IMPORTING);
        if !self.exists(&copy)? {
            return Ok(());
        }
        if self.holds_data(path)? {
            let what = format!(
                "expected either this or {}, which an import left behind, but found both. Keep the \
                 one that the node used last, and move the other out of the directory",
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
        write: impl FnOnce(&dyn VfsFile) -> io::Result<()>,
    ) -> Result<(), Error> {
        let partial = with_suffix(path, ".partial");
        remove_tree(self.0.as_ref(), &partial)?;
        let file =
            self.0.open(&partial, OpenMode::CreateNew).map_err(failed("create", &partial))?;
        write(file.as_ref()).and_then(|()| file.sync()).map_err(failed("write", &partial))?;
        self.rename(&partial, path)
    }

    /// Writes at `path` the placeholder that says that the log `old` is now `new`.
    pub(crate) fn write_placeholder(
        self,
        path: &Path,
        old: &Path,
        new: &Path,
        import_number: Option<u64>,
    ) -> Result<(), Error> {
        let bytes = placeholder::bytes_for(self.0.as_ref(), old, new, import_number);
        self.replace(path, |file| file.write_at(0, &bytes))
    }

    /// Writes the placeholder at `old` again, if it or its FastLog `new` has moved.
    pub(crate) fn update_placeholder(self, old: &Path, new: &Path) -> Result<(), Error> {
        let fs = self.0.as_ref();
        let Some(found) = Placeholder::at(fs, old) else { return Ok(()) };
        let bytes = placeholder::bytes_for(fs, old, new, found.import_number);
        if fs.read_link(old).is_ok() || has_bytes_at(fs, old, 0, &bytes)? {
            return Ok(());
        }
        let ownership = Ownership::of(fs, old)?;
        self.replace(old, |file| file.write_at(0, &bytes))?;
        Ok(ownership.apply(fs, old)?)
    }

    /// Names an old log that lies behind a link in the directory of the FastLog `new`. If that directory is a
    /// copy, the original loses its log.
    fn warn_of_link(self, old: &Path, new: &Path, kept: &Path) {
        let fs = self.0.as_ref();
        let node = parent_of(new);
        let real = in_resolved_dir(fs, old);
        let is_in_node = absolute(fs, old).starts_with(absolute(fs, node));
        if is_in_node && !real.starts_with(resolved(fs, node)) {
            let what = format!(
                "this log lies behind a symbolic link, and is replaced by a placeholder. If {} is \
                 a trial copy, roll it back before you delete it. The old log is kept as {}",
                node.display(),
                in_resolved_dir(fs, kept).display()
            );
            warn(&real, &what);
        }
    }

    /// Keeps the old log under another name, or at `state`, and puts the placeholder in its place. There
    /// is no moment without a file at `old`. `check` gets the place of the old log before and after that
    /// step; if it fails, the old log stays.
    pub(crate) fn retire(
        self,
        old: &Path,
        new: &Path,
        state: Option<&Path>,
        is_own_store: bool,
        check: &dyn Fn(&Path) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let kept =
            state.map_or_else(|| self.name_to_keep(old, IMPORTED), |kept| Ok(kept.to_owned()))?;
        self.warn_of_link(old, new, &kept);
        self.discard_empty_dir(&kept)?;
        let number = if is_own_store { imported::number(old, &kept) } else { None };
        // The next start must read the placeholder, even if root has run the import.
        let ownership = Ownership::of(self.0.as_ref(), old)?;
        self.write_placeholder(&kept, old, new, number)?;
        ownership.apply(self.0.as_ref(), &kept)?;
        check(old).or_else(|used| self.discard(&kept).and(Err(used)))?;
        if self.exchange(old, &kept)? {
            return check(&kept).or_else(|used| {
                self.exchange(old, &kept)?;
                self.discard(&kept).and(Err(used))
            });
        }
        self.discard(&kept)?;
        // The old program may go on after a power cut, so a copy for the state machine waits for its name
        // as that of the log does.
        let copy = if state.is_some() { with_suffix(&kept, IMPORTING) } else { kept };
        let source = self.0.open(old, OpenMode::Read).map_err(failed("open", old))?;
        self.replace(&copy, |file| copy_bytes(source.as_ref(), file))?;
        self.copy_permissions(old, &copy)?;
        check(old).or_else(|used| self.discard(&copy).and(Err(used)))?;
        self.write_placeholder(old, old, new, number)?;
        Ok(ownership.apply(self.0.as_ref(), old)?)
    }
}
