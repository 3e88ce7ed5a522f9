//! Sets the owner and mode of targets (the stores that raftlog writes). A target that replaces a
//! store must be accessible to that store's server, and to nobody else.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::new_store::privacy::{allowed_mode, guards_above, guards_within};
use raftlog_vfs::{FileKind, Fs, Metadata, OpenMode, Owner};

/// Setting the owner fails if a target contains more files and directories than this.
const FILES_MAX: usize = 1_000_000;
/// Mode bits that every file gets: its owner, the server, must be able to read and write it.
const FILE_MODE_MIN: u32 = 0o600;
/// Mode bits that every directory gets: its owner must also be able to enter it.
const DIR_MODE_MIN: u32 = 0o700;

/// Owner and mode of one file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OwnerAndMode {
    owner: Owner,
    mode: u32,
}

/// Owner and mode for the files and directories of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Ownership {
    file: OwnerAndMode,
    dir: OwnerAndMode,
}

impl Ownership {
    /// Owner and mode of the store at `path`.
    ///
    /// # Errors
    /// When the metadata of the store cannot be read.
    pub fn of(fs: &dyn Fs, path: &Path) -> Result<Ownership, StoreError> {
        let top = fs.metadata(path).map_err(io_error("access", path))?;
        if top.kind != FileKind::Dir {
            let mode = top.mode & 0o666 | FILE_MODE_MIN;
            let file = OwnerAndMode { owner: top.owner, mode };
            // Whoever may read the file may also enter a directory that replaces it.
            let dir = OwnerAndMode { owner: top.owner, mode: mode | (mode & 0o444) >> 2 };
            return Ok(Ownership { file, dir });
        }
        // The mask leaves out set-user-id.
        let dir = OwnerAndMode { owner: top.owner, mode: top.mode & 0o3777 | DIR_MODE_MIN };
        let mut files = Vec::new();
        for name in fs.list(path).map_err(io_error("list", path))? {
            let found = fs.symlink_metadata(&name).map_err(io_error("access", &name))?;
            files.extend((found.kind == FileKind::File).then_some(found));
        }
        let first_owner = files.first().map(|first| first.owner);
        // If the files have different owners, some may have been written by a command run as root.
        // In that case, the new files get the directory's owner.
        let common_owner =
            first_owner.filter(|owner| files.iter().all(|file| file.owner == *owner));
        // A new file gets the permissions that the directory and all its files have in common.
        let mode = files.iter().fold(dir.mode & 0o666, |mode, file| mode & file.mode);
        let file =
            OwnerAndMode { owner: common_owner.unwrap_or(top.owner), mode: mode | FILE_MODE_MIN };
        Ok(Ownership { file, dir })
    }

    /// Like [`Ownership::of`], for a copy at `copy`: see [`allowed_mode`].
    ///
    /// # Errors
    /// When the metadata of the store cannot be read.
    pub fn for_copy(fs: &dyn Fs, original: &Path, copy: &Path) -> Result<Ownership, StoreError> {
        let mut ownership = Ownership::of(fs, original)?;
        let mut guards = guards_above(fs, original);
        let of_copy = guards_above(fs, copy);
        ownership.dir.mode &= allowed_mode(&guards, &of_copy, ownership.dir.owner);
        // A file may stand for one that was in a private subdirectory, or was private there.
        guards.extend(guards_within(fs, original));
        ownership.file.mode &= allowed_mode(&guards, &of_copy, ownership.file.owner);
        Ok(ownership)
    }

    /// The same modes for another `owner`.
    #[must_use]
    pub fn with_owner(mut self, owner: Owner) -> Ownership {
        self.file.owner = owner;
        self.dir.owner = owner;
        self
    }

    fn for_kind(&self, kind: FileKind) -> OwnerAndMode {
        if kind == FileKind::Dir { self.dir } else { self.file }
    }

    /// Sets the owner and mode of `path` and everything below it. The topmost directory comes last,
    /// so that other users have no access until the rest is done. If this process is not allowed to
    /// change owners, the files stay owned by its user; see [`missing_owner`].
    ///
    /// # Errors
    /// When the metadata of a file cannot be read, or the file cannot be synced.
    pub fn apply(&self, fs: &dyn Fs, path: &Path) -> Result<(), StoreError> {
        self.apply_with(fs, path, &|_, _, mode| mode)
    }

    /// Like [`Ownership::apply`]. `choose` gets each path with its owner and its usual mode, and returns its mode.
    ///
    /// # Errors
    /// As [`Ownership::apply`].
    pub fn apply_with(
        &self,
        fs: &dyn Fs,
        path: &Path,
        choose: &dyn Fn(&Path, Owner, u32) -> u32,
    ) -> Result<(), StoreError> {
        let top = fs.symlink_metadata(path).map_err(io_error("access", path))?;
        let mut names: Vec<(PathBuf, Metadata)> = match top.kind {
            FileKind::Dir => fs.walk(path, FILES_MAX).map_err(io_error("list", path))?,
            _ => Vec::new(),
        };
        names.insert(0, (path.to_owned(), top));
        for (name, found) in names.iter().rev() {
            let OwnerAndMode { owner, mode } = self.for_kind(found.kind);
            let mode = choose(name, owner, mode);
            if found.kind != FileKind::Link && (found.owner, found.mode) != (owner, mode) {
                set_owner_and_mode(fs, name, found, owner, mode)?;
            }
        }
        Ok(())
    }
}

/// Sets the owner and mode of one file or directory, and syncs it.
fn set_owner_and_mode(
    fs: &dyn Fs,
    path: &Path,
    found: &Metadata,
    owner: Owner,
    mode: u32,
) -> Result<(), StoreError> {
    let only_new_group = Owner { uid: found.owner.uid, ..owner };
    // Try user and group, then the group alone. If both fail, grant permissions only to the file's
    // current owner.
    let attempts = [(owner, mode), (only_new_group, mode), (found.owner, mode & 0o700)];
    // If nothing can be set, the file stays private, as it was created.
    let _was_set =
        attempts.into_iter().any(|(owner, mode)| fs.hand_over(path, owner, mode).is_ok());
    sync_attributes(fs, path, found.kind).map_err(io_error("sync", path))
}

/// Makes a new owner or mode of `path` durable. A real file system may lose it otherwise, though the
/// simulated one does not.
///
/// # Errors
/// When `path` cannot be opened or synced.
#[doc(hidden)]
pub fn sync_attributes(fs: &dyn Fs, path: &Path, kind: FileKind) -> std::io::Result<()> {
    match kind {
        FileKind::Dir => fs.sync_dir(path),
        FileKind::File => fs.open(path, OpenMode::Read).and_then(|file| file.sync()),
        FileKind::Link | FileKind::Other => Ok(()),
    }
}

/// The owner that `target` must have before it can replace `source`. Root must still set this
/// owner. Returns `None` if `target` already has the right owner.
///
/// # Errors
/// When the metadata of either path cannot be read.
#[doc(hidden)]
pub fn missing_owner(
    fs: &dyn Fs,
    source: &Path,
    target: &Path,
) -> Result<Option<Owner>, StoreError> {
    let found = fs.symlink_metadata(target).map_err(io_error("access", target))?;
    let owner = Ownership::of(fs, source)?.for_kind(found.kind).owner;
    Ok((found.owner != owner).then_some(owner))
}
