//! Sets the owner and mode of targets (the stores that raftlog writes). A target that replaces a
//! store must be accessible to that store's server, and to nobody else.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::new_store::privacy::{
    ALL_BITS, allowed_mode, guards_above, guards_within, plain_metadata, plain_mode,
};
use raftlog_vfs::{Acl, FileKind, Fs, Metadata, OpenMode, Owner};

/// Setting the owner fails if a target contains more files and directories than this.
const FILES_MAX: usize = 1_000_000;
/// Mode bits that every file gets: its owner, the server, must be able to read and write it.
const FILE_MODE_MIN: u32 = 0o600;
/// Mode bits that every directory gets: its owner must also be able to enter it.
const DIR_MODE_MIN: u32 = 0o700;

/// Owner and mode of one file or directory.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OwnerAndMode {
    owner: Owner,
    /// It is safe without `acl`, which not every file system can store.
    mode: u32,
    acl: Option<Acl>,
}

impl OwnerAndMode {
    fn restrict_to(&mut self, allowed: u32) {
        self.mode &= allowed;
        // The list may name a user whom a directory has kept from the original.
        if allowed != ALL_BITS {
            self.acl = None;
        }
    }
}

/// Owner and mode for the files and directories of a target.
#[derive(Clone, Debug, PartialEq, Eq)]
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
        let top = plain_metadata(fs, path).map_err(io_error("access", path))?;
        let acl = fs.acl(path);
        if top.kind != FileKind::Dir {
            let mode = top.mode & 0o666 | FILE_MODE_MIN;
            // Whoever may read the file may also enter a directory that replaces it.
            let dir = OwnerAndMode {
                owner: top.owner,
                mode: mode | (mode & 0o444) >> 2,
                acl: acl.as_ref().map(Acl::for_directory),
            };
            let file = OwnerAndMode { owner: top.owner, mode, acl };
            return Ok(Ownership { file, dir });
        }
        // The mask leaves out set-user-id.
        let dir = OwnerAndMode { owner: top.owner, mode: top.mode & 0o3777 | DIR_MODE_MIN, acl };
        let mut files = Vec::new();
        let mut acls = Vec::new();
        for name in fs.list(path).map_err(io_error("list", path))? {
            let found = fs.symlink_metadata(&name).map_err(io_error("access", &name))?;
            if found.kind == FileKind::File {
                files.push(Metadata { mode: plain_mode(fs, &name, found.mode), ..found });
                acls.push(fs.acl(&name));
            }
        }
        acls.dedup();
        let common_acl = if acls.len() == 1 { acls.pop().flatten() } else { None };
        let first_owner = files.first().map(|first| first.owner);
        // If the files have different owners, some may have been written by a command run as root.
        // In that case, the new files get the directory's owner.
        let common_owner =
            first_owner.filter(|owner| files.iter().all(|file| file.owner == *owner));
        // A new file gets the permissions that the directory and all its files have in common.
        let mode = files.iter().fold(dir.mode & 0o666, |mode, file| mode & file.mode);
        let file = OwnerAndMode {
            owner: common_owner.unwrap_or(top.owner),
            mode: mode | FILE_MODE_MIN,
            acl: common_acl,
        };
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
        ownership.dir.restrict_to(allowed_mode(&guards, &of_copy, ownership.dir.owner));
        // A file may stand for one that was in a private subdirectory, or was private there.
        guards.extend(guards_within(fs, original));
        ownership.file.restrict_to(allowed_mode(&guards, &of_copy, ownership.file.owner));
        Ok(ownership)
    }

    /// The same modes for another `owner`.
    #[must_use]
    pub fn with_owner(mut self, owner: Owner) -> Ownership {
        self.file.owner = owner;
        self.dir.owner = owner;
        self
    }

    fn for_kind(&self, kind: FileKind) -> &OwnerAndMode {
        if kind == FileKind::Dir { &self.dir } else { &self.file }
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
            let usual = self.for_kind(found.kind);
            let mode = choose(name, usual.owner, usual.mode);
            let acl = if mode == usual.mode { usual.acl.clone() } else { None };
            let is_set = found.owner == usual.owner && found.mode == mode && acl.is_none();
            if found.kind != FileKind::Link && !is_set {
                set_owner_and_mode(
                    fs,
                    name,
                    found,
                    &OwnerAndMode { owner: usual.owner, mode, acl },
                )?;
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
    wanted: &OwnerAndMode,
) -> Result<(), StoreError> {
    let OwnerAndMode { owner, mode, .. } = *wanted;
    let only_new_group = Owner { uid: found.owner.uid, ..owner };
    // Try user and group, then the group alone. If both fail, grant permissions only to the file's
    // current owner.
    let attempts = [(owner, mode), (only_new_group, mode), (found.owner, mode & 0o700)];
    // If nothing can be set, the file stays private, as it was created.
    let _was_set =
        attempts.into_iter().any(|(owner, mode)| fs.hand_over(path, owner, mode).is_ok());
    // The list has an entry for the file's group, which must not go to another group.
    if let Some(acl) = &wanted.acl
        && fs.metadata(path).is_ok_and(|now| now.owner.gid == owner.gid)
    {
        let _mode_is_safe_without_it = fs.set_acl(path, acl);
    }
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
