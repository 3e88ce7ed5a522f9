//! Creates targets atomically. A target is the file or directory that raftlog writes, for example
//! in a migration. It appears under its name either complete or not at all.
//!
//! A format's writer creates the target as `<name>.partial` and syncs it. The caller then compares
//! the target with the source. If they are equal, [`Sealed::publish`] gives the target its final
//! name. Otherwise the target is kept as `<name>.failed`.

#[doc(hidden)]
pub mod imported;
mod name;
mod ownership;
#[doc(hidden)]
pub mod placeholder;
#[doc(hidden)]
pub mod privacy;
mod sink;
#[cfg(feature = "tool")]
mod space_estimate;
#[doc(hidden)]
pub mod wal_placeholder;

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use raftlog_vfs::{
    FileKind, Fs, Held, LockError, LockState, Metadata, OpenMode, VfsFile, has_file_system_name,
    is_file_system_folder, parent_of,
};

#[doc(hidden)]
pub use name::partial_of;
#[doc(hidden)]
pub use ownership::{Ownership, missing_owner, sync_attributes};
#[doc(hidden)]
pub use raftlog_vfs::CHANGES_FOLDER;
#[doc(hidden)]
pub use sink::LogSink;
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use space_estimate::SpaceEstimator;

/// [`remove_tree`] refuses a directory with more files than this. raftlog never writes that many,
/// so the directory must belong to another program.
const REMOVED_FILES_MAX: usize = 1_000_000;

/// Suffix of a target's name while it is being written.
const PARTIAL_SUFFIX: &str = ".partial";

/// The temporary name inside a directory that is filled.
#[doc(hidden)]
pub const INSIDE: &str = ".raftlog.partial";

/// A validated path for a target. Nothing has been created yet.
#[derive(Clone)]
pub struct Target {
    fs: Arc<dyn Fs>,
    path: PathBuf,
    /// Whether leftovers of an interrupted run are removed.
    replace_partial: bool,
    /// Owner, group and mode of the store that this target replaces, if there is one.
    ownership: Option<Ownership>,
    /// Whether the target may take the place of a [`placeholder`].
    replace_placeholder: bool,
    /// Whether the target is an existing directory that cannot be replaced, such as a mount point. The
    /// files are then written to [`INSIDE`] in that directory, and are moved up when they are published.
    is_filled: bool,
    /// Keeps other processes from writing the same target, until the last clone is dropped.
    _claim: Option<Arc<dyn Held>>,
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Target {
    /// Checks that a target can be created at `path`: its parent directory exists, and `path` does
    /// not exist or is empty. With `replace_partial`, [`Target::begin`] removes leftovers of an
    /// interrupted run; otherwise such leftovers are refused.
    ///
    /// # Errors
    /// `NotFound` without a parent directory, `Refused` if something would be overwritten, `Locked`
    /// while another process has checked or is writing the same target.
    pub fn check(
        fs: Arc<dyn Fs>,
        path: &Path,
        replace_partial: bool,
    ) -> Result<Target, StoreError> {
        Target::unchecked(fs, path, replace_partial).checked()
    }

    /// Like [`Target::check`], for a redb log. `path` may also be a placeholder. The log then
    /// replaces it in one step, so that the old program never finds the name free.
    ///
    /// # Errors
    /// As for [`Target::check`].
    pub fn check_for_redb(
        fs: Arc<dyn Fs>,
        path: &Path,
        replace_partial: bool,
    ) -> Result<Target, StoreError> {
        Target { replace_placeholder: true, ..Target::unchecked(fs, path, replace_partial) }
            .checked()
    }

    /// Like [`Target::check`], for a directory. It may also exist and be impossible to replace: an
    /// empty mount point, or a directory that has only folders such as `lost+found`. The files are
    /// then written inside it, and [`Sealed::publish`] moves them up one by one.
    ///
    /// # Errors
    /// As for [`Target::check`].
    pub fn check_to_fill(
        fs: Arc<dyn Fs>,
        path: &Path,
        replace_partial: bool,
    ) -> Result<Target, StoreError> {
        let is_filled = must_be_filled(fs.as_ref(), path);
        Target { is_filled, ..Target::unchecked(fs, path, replace_partial) }.checked()
    }

    /// A target for a forecast, which writes nothing, and so needs neither a claim nor write access.
    #[doc(hidden)]
    pub fn never_written(fs: Arc<dyn Fs>, path: &Path) -> Target {
        Target::unchecked(fs, path, false)
    }

    /// The directory in which the files are written.
    pub fn work_dir(&self) -> &Path {
        if self.is_filled { &self.path } else { parent_of(&self.path) }
    }

    fn unchecked(fs: Arc<dyn Fs>, path: &Path, replace_partial: bool) -> Target {
        let path = path.to_owned();
        Target {
            fs,
            path,
            replace_partial,
            ownership: None,
            replace_placeholder: false,
            is_filled: false,
            _claim: None,
        }
    }

    /// Keeps other processes from writing the same target.
    fn claim(&self) -> Result<Option<Arc<dyn Held>>, StoreError> {
        let path = self.partial();
        // An unfinished file that is locked is still in use, and must not be removed as a leftover.
        if let Ok(LockState::Held(holder)) = self.fs.probe_lock(&path) {
            return Err(StoreError::Locked { path, holder });
        }
        match self.fs.claim(&path) {
            Ok(held) => Ok(held.map(Arc::from)),
            Err(LockError::Held(holder)) => Err(StoreError::Locked { path, holder }),
            Err(LockError::Io(error)) => Err(io_error("lock", &path)(error)),
        }
    }

    /// Claims the target, and refuses it unless it can be created without overwriting anything.
    fn checked(self) -> Result<Target, StoreError> {
        let target = Target { _claim: self.claim()?, ..self };
        let parent = target.work_dir();
        match target.fs.metadata(parent) {
            Ok(found) if found.kind == FileKind::Dir => {}
            Ok(_) => return Err(target.not_found(parent, "is not a directory")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(target.not_found(parent, "does not exist; create it first"));
            }
            Err(error) => return Err(io_error("access", parent)(error)),
        }
        if !target.is_filled && !target.replaces_placeholder()? {
            target.refuse_unless_empty()?;
        }
        let partial = target.partial();
        if !target.replace_partial && target.exists(&partial)? {
            return Err(StoreError::Refused {
                path: partial,
                what: "this path already exists; an interrupted run may have left it".to_owned(),
                next_step: "remove it, or replace it with --yes".to_owned(),
            });
        }
        let writable = target.fs.check_writable(parent);
        writable.map_err(io_error("create", &target.partial()))?;
        Ok(target)
    }

    /// Marks the target as a replacement for the store at `source`. Before the final rename, the
    /// target gets that store's owner, group and mode, as far as this process may set them.
    ///
    /// # Errors
    /// When the metadata of the source cannot be read.
    pub fn with_permissions_of(mut self, source: &Path) -> Result<Target, StoreError> {
        self.ownership = Some(Ownership::for_copy(self.fs.as_ref(), source, &self.partial())?);
        Ok(self)
    }

    /// Refuses a target that is inside its source or contains it.
    ///
    /// # Errors
    /// `Refused` on overlap, `Io` when the paths cannot be resolved.
    pub fn refuse_overlap(&self, source: &Path) -> Result<(), StoreError> {
        let source = self.fs.canonicalize(source).map_err(io_error("resolve", source))?;
        let parent = parent_of(&self.path);
        let parent = self.fs.canonicalize(parent).map_err(io_error("resolve", parent))?;
        let path = match self.path.file_name() {
            Some(name) => parent.join(name),
            None => parent,
        };
        let partial = partial_of(&path);
        let is_among_nodes_files = |below: &Path| {
            !below.iter().any(|name| name.as_encoded_bytes().starts_with(CHANGES_FOLDER.as_bytes()))
        };
        let what = if path == source {
            "target and source are the same"
        } else if source.starts_with(&partial) {
            "the source is at or below the target's temporary path (NAME.partial)"
        } else if path.strip_prefix(&source).is_ok_and(is_among_nodes_files) {
            "the target is inside its source"
        } else if source.starts_with(&path) {
            "the source is inside the target"
        } else {
            return Ok(());
        };
        Err(StoreError::Refused {
            path: self.path.clone(),
            what: what.to_owned(),
            next_step: "specify a target next to the source".to_owned(),
        })
    }

    /// Removes leftovers of an interrupted run, if that is allowed, and returns the temporary name
    /// to write under.
    ///
    /// # Errors
    /// When the leftover cannot be removed.
    pub fn begin(&self) -> Result<PathBuf, StoreError> {
        let partial = self.partial();
        if self.replace_partial {
            remove_tree(self.fs.as_ref(), &partial)?;
        }
        Ok(partial)
    }

    /// The final path, as the operator named it.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The file system that holds the target.
    pub fn fs(&self) -> &Arc<dyn Fs> {
        &self.fs
    }

    /// The temporary name under which everything is written.
    pub fn partial(&self) -> PathBuf {
        self.with_suffix(PARTIAL_SUFFIX)
    }

    /// Declares that everything is written and synced under the temporary name.
    pub fn sealed(self, files: u64, bytes: u64) -> Sealed {
        Sealed { target: self, files, bytes }
    }

    fn with_suffix(&self, suffix: &str) -> PathBuf {
        if self.is_filled {
            return self.path.join(INSIDE.replace(PARTIAL_SUFFIX, suffix));
        }
        name::beside(&self.path, suffix)
    }

    fn not_found(&self, parent: &Path, why: &str) -> StoreError {
        StoreError::NotFound {
            path: self.path.clone(),
            reason: format!("its directory {} {why}", parent.display()),
            seen: Vec::new(),
        }
    }

    fn exists(&self, path: &Path) -> Result<bool, StoreError> {
        match self.fs.symlink_metadata(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(io_error("access", path)(error)),
        }
    }

    /// Refuses to replace a placeholder that points to a FastLog other than `source`. If that FastLog
    /// no longer exists and `source` is a directory, the FastLog may have been moved to `source`, so
    /// the placeholder is accepted.
    ///
    /// # Errors
    /// `Refused`; `Io` when the paths cannot be resolved.
    #[doc(hidden)]
    pub fn refuse_placeholder_of_other(&self, source: &Path) -> Result<(), StoreError> {
        if !self.replaces_placeholder()? {
            return Ok(());
        }
        let source = self.fs.canonicalize(source).map_err(io_error("resolve", source))?;
        let own = placeholder::read(self.fs.as_ref(), &self.path)?;
        let is_file = self.fs.metadata(&source).is_ok_and(|found| found.kind == FileKind::File);
        let is_other = |own: &PathBuf| {
            self.fs.canonicalize(own).map_or(is_file, |own| !own.starts_with(&source))
        };
        match own.filter(is_other) {
            None => Ok(()),
            Some(own) => Err(StoreError::Refused {
                path: self.path.clone(),
                what: format!(
                    "this is the placeholder of {}, but the source is a different log",
                    own.display()
                ),
                next_step:
                    "convert that log instead. To abandon it, first move it and this file out of \
                     the directory"
                        .to_owned(),
            }),
        }
    }

    /// Whether there is a placeholder at the final path that this target may replace.
    fn replaces_placeholder(&self) -> Result<bool, StoreError> {
        let is_file = |found: Metadata| found.kind == FileKind::File;
        Ok(self.replace_placeholder
            && self.fs.symlink_metadata(&self.path).is_ok_and(is_file)
            && placeholder::read(self.fs.as_ref(), &self.path)?.is_some())
    }

    /// Refuses to overwrite anything other than an empty file or directory, or a [`wal_placeholder`].
    fn refuse_unless_empty(&self) -> Result<(), StoreError> {
        let found = match self.fs.symlink_metadata(&self.path) {
            Ok(found) => found,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(io_error("access", &self.path)(error)),
        };
        // A new volume has `lost+found`.
        let mut is_volume = false;
        let is_empty = match found.kind {
            FileKind::File => found.size_bytes == 0,
            FileKind::Dir => {
                let names = self.fs.list(&self.path).map_err(io_error("list", &self.path))?;
                is_volume = !names.is_empty();
                names.iter().all(|name| is_file_system_folder(self.fs.as_ref(), name))
            }
            FileKind::Link => wal_placeholder::is_at(self.fs.as_ref(), &self.path),
            FileKind::Other => false,
        };
        if is_empty && found.kind == FileKind::Dir && (is_volume || self.is_mount_point(&found)?) {
            return Err(StoreError::Refused {
                path: self.path.clone(),
                what: "the target is a mount point; the finished target cannot be renamed to it"
                    .to_owned(),
                next_step: "specify a directory inside it".to_owned(),
            });
        }
        if is_empty {
            return Ok(());
        }
        Err(StoreError::Refused {
            path: self.path.clone(),
            what: "the target exists and is not empty".to_owned(),
            next_step: "choose another target, or rename the existing one".to_owned(),
        })
    }

    /// Whether another file system is mounted at the target's path.
    fn is_mount_point(&self, found: &Metadata) -> Result<bool, StoreError> {
        let parent = parent_of(&self.path);
        let parent_metadata = self.fs.metadata(parent).map_err(io_error("access", parent))?;
        let device = |metadata: &Metadata| metadata.identity.0;
        Ok(device(&parent_metadata) != device(found))
    }

    /// Removes the empty file or directory at the final path to make way for the rename.
    fn remove_empty(&self) -> Result<(), StoreError> {
        let removed = match self.fs.symlink_metadata(&self.path) {
            Ok(found) if found.kind == FileKind::Dir => self.fs.remove_dir(&self.path),
            Ok(found) if found.kind == FileKind::File && found.size_bytes == 0 => {
                self.fs.remove(&self.path)
            }
            Ok(_) if wal_placeholder::is_at(self.fs.as_ref(), &self.path) => {
                self.fs.remove(&self.path)
            }
            Ok(_) => return self.refuse_unless_empty(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => Err(error),
        };
        removed.map_err(io_error("replace", &self.path))
    }

    /// Moves all files from the temporary directory up into the target. The temporary directory is
    /// removed last, because its presence marks the target as unfinished.
    fn fill(&self) -> Result<(), StoreError> {
        let Target { fs, path, .. } = self;
        let partial = self.partial();
        let found = fs.metadata(&partial).map_err(io_error("access", &partial))?;
        let mut names = fs.list(&partial).map_err(io_error("list", &partial))?;
        // A folder such as `lost+found` is not moved if the target already has its own.
        names.retain(|name| {
            let place = path.join(name.file_name().unwrap_or_default());
            !has_file_system_name(name) || fs.metadata(&place).is_err()
        });
        for name in &names {
            fs.move_up(name).map_err(io_error("move", name))?;
        }
        fs.sync_dir(path).map_err(io_error("sync", path))?;
        remove_tree(fs.as_ref(), &partial)?;
        // Only its owner may change the directory. `missing_owner` tells the caller.
        let _may_be_refused = fs.hand_over(path, found.owner, found.mode);
        fs.sync_dir(path).map_err(io_error("sync", path))
    }

    fn rename_partial(&self, to: &Path) -> Result<(), StoreError> {
        let parent = self.work_dir();
        self.fs.rename_new(&self.partial(), to).map_err(io_error("rename to", to))?;
        self.fs.sync_dir(parent).map_err(io_error("sync", parent))
    }
}

/// Whether `path` is a directory without any data that a rename cannot replace: it contains folders
/// such as `lost+found` or a leftover [`INSIDE`], it is a mount point, or its parent is not writable.
fn must_be_filled(fs: &dyn Fs, path: &Path) -> bool {
    let Ok(names) = fs.list(path) else { return false };
    let is_data = |name: &PathBuf| !is_file_system_folder(fs, name) && !name.ends_with(INSIDE);
    if names.iter().any(is_data) {
        return false;
    }
    !names.is_empty()
        || fs.is_mount_point(path).unwrap_or_default()
        || fs.check_writable(parent_of(path)).is_err()
}

/// A target that is being written under its temporary name. Dropping it before it is sealed removes
/// its files.
#[doc(hidden)]
pub struct PartialTarget {
    target: Target,
    path: PathBuf,
    is_directory: bool,
    /// Whether the files are kept when this value is dropped.
    keeps_files: bool,
}

impl PartialTarget {
    /// Creates an empty directory.
    #[doc(hidden)]
    pub fn directory(target: Target) -> Result<PartialTarget, StoreError> {
        let path = target.begin()?;
        target.fs.create_dir(&path).map_err(io_error("create", &path))?;
        Ok(PartialTarget { target, path, is_directory: true, keeps_files: false })
    }

    /// Creates an empty file.
    #[doc(hidden)]
    pub fn file(target: Target) -> Result<(PartialTarget, Box<dyn VfsFile>), StoreError> {
        let path = target.begin()?;
        PartialTarget::file_at(target, path)
    }

    /// Creates an empty file at `path`, which is the target's temporary path or a path below it.
    pub(crate) fn file_at(
        target: Target,
        path: PathBuf,
    ) -> Result<(PartialTarget, Box<dyn VfsFile>), StoreError> {
        let file = target.fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
        Ok((PartialTarget { target, path, is_directory: false, keeps_files: false }, file))
    }

    #[doc(hidden)]
    pub fn path(&self) -> &Path {
        &self.path
    }

    #[doc(hidden)]
    pub fn target(&self) -> &Target {
        &self.target
    }

    /// The error for data that the format cannot hold.
    #[doc(hidden)]
    pub fn refused(&self, what: String) -> StoreError {
        StoreError::Refused {
            path: self.target.path.clone(),
            what,
            next_step: "choose another format for the target, or a group that this format can hold"
                .to_owned(),
        }
    }

    /// Keeps the files when this value is dropped. Used for a file that is part of a larger target.
    pub(crate) fn keep(&mut self) {
        self.keeps_files = true;
    }

    /// Completes the target. The caller has synced the contents of the files; this syncs their
    /// directory entries.
    #[doc(hidden)]
    pub fn seal(mut self, files: u64, bytes: u64) -> Result<Sealed, StoreError> {
        let sync_dir = |dir: &Path| self.target.fs.sync_dir(dir).map_err(io_error("sync", dir));
        if self.is_directory {
            sync_dir(&self.path)?;
        }
        // This sync is not needed for safety, because `publish` syncs the same directory after the
        // rename. It finds a directory that cannot be synced before the target has its name.
        sync_dir(parent_of(&self.path))?;
        self.keep();
        Ok(self.target.clone().sealed(files, bytes))
    }
}

impl Drop for PartialTarget {
    fn drop(&mut self) {
        if !self.keeps_files {
            // `drop` cannot report errors, so a file that cannot be removed is left behind.
            let _result = remove_tree(self.target.fs.as_ref(), &self.path);
        }
    }
}

/// A complete, synced target under its temporary name. Dropping it without publishing it removes
/// its files.
#[derive(Debug)]
pub struct Sealed {
    target: Target,
    /// Number of files written.
    pub files: u64,
    /// Number of bytes written.
    pub bytes: u64,
}

impl Sealed {
    /// The temporary path at which the target currently exists.
    pub fn partial(&self) -> PathBuf {
        self.target.partial()
    }

    /// Gives the target its owner and its final name, and syncs both.
    ///
    /// # Errors
    /// When another file took the name in the meantime, or on an I/O error.
    pub fn publish(self) -> Result<PathBuf, StoreError> {
        if let Some(ownership) = &self.target.ownership {
            ownership.apply(self.target.fs.as_ref(), &self.partial())?;
        }
        if self.target.is_filled {
            self.target.fill()?;
        } else if self.target.replaces_placeholder()? {
            let Target { fs, path, .. } = &self.target;
            let parent = parent_of(path);
            fs.rename(&self.partial(), path).map_err(io_error("rename to", path))?;
            fs.sync_dir(parent).map_err(io_error("sync", parent))?;
        } else {
            self.target.remove_empty()?;
            self.target.rename_partial(&self.target.path)?;
        }
        Ok(self.target.path.clone())
    }

    /// Keeps the target as `<name>.failed` (or `.failed.2`, ...), because it differs from its
    /// source.
    ///
    /// # Errors
    /// When the target cannot be renamed, or its directory cannot be synced.
    pub fn set_aside(self) -> Result<PathBuf, StoreError> {
        let mut number = 1u32;
        loop {
            let suffix =
                if number == 1 { ".failed".to_owned() } else { format!(".failed.{number}") };
            let path = self.target.with_suffix(&suffix);
            // Give up after 1,000 names. The rename then fails if the name is taken.
            if !self.target.exists(&path)? || number > 1_000 {
                self.target.rename_partial(&path)?;
                return Ok(path);
            }
            number += 1;
        }
    }
}

impl Drop for Sealed {
    fn drop(&mut self) {
        // If the target was published or set aside, the temporary path no longer exists and this
        // does nothing.
        let _result = remove_tree(self.target.fs.as_ref(), &self.target.partial());
    }
}

/// Removes a file, or a directory with everything in it. A missing file is not an error.
///
/// # Errors
/// On an I/O error, in which case some files may already have been removed.
#[doc(hidden)]
pub fn remove_tree(fs: &dyn Fs, path: &Path) -> Result<(), StoreError> {
    let found = match fs.symlink_metadata(path) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(io_error("access", path)(error)),
    };
    if found.kind != FileKind::Dir {
        return fs.remove(path).map_err(io_error("remove", path));
    }
    let names = fs.walk(path, REMOVED_FILES_MAX).map_err(io_error("list", path))?;
    for (name, metadata) in names.iter().rev() {
        // A backup of an earlier release may have unpacked a folder such as `lost+found`, which `walk`
        // does not enter.
        if has_file_system_name(name)
            && metadata.identity.0 == found.identity.0
            && fs.list(name).is_ok()
        {
            remove_tree(fs, name)?;
            continue;
        }
        let removed = match metadata.kind {
            FileKind::Dir => fs.remove_dir(name),
            _ => fs.remove(name),
        };
        removed.map_err(io_error("remove", name))?;
    }
    fs.remove_dir(path).map_err(io_error("remove", path))
}
