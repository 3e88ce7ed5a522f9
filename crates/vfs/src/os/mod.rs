//! The real operating system. Only this module may call `std::fs` and read the system clocks.

#![allow(clippy::disallowed_methods)]

mod dir;
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
mod direct;
#[cfg(not(all(target_os = "linux", not(feature = "fallbacks"))))]
mod fallbacks;
mod file;
mod hidden;
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
mod linux;
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
mod linux_locks;
mod lock;
mod machine;
mod open_files;
mod own_locks;
mod pause;
mod pipe;
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
mod trace;

#[cfg(not(all(target_os = "linux", not(feature = "fallbacks"))))]
use fallbacks as system;
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
use linux as system;

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::fs::{
    Access, AtFlags, CWD, Mode, OFlags, Timespec, Timestamps, UTIME_OMIT, accessat, openat,
};
use rustix::io::Errno;

use crate::{
    Acl, Clock, FileKind, Fs, Held, Holder, LockError, LockMode, LockState, Metadata, OpenDir,
    OpenMode, Owner, PRIVATE_DIR_MODE, Vfs, VfsFile, Writers, check_same_directory, parent_of,
};
use walkdir::WalkDir;

#[doc(hidden)]
pub use file::open_direct;
#[doc(hidden)]
pub use machine::{
    host_name, ignores_signal, memory_bytes, open_files_max, peak_memory_bytes, processor,
    processors, reader_has_left,
};
#[doc(hidden)]
pub use open_files::{DeletedDescriptor, deleted_descriptors, written_files};
#[doc(hidden)]
pub use own_locks::OwnLocks;
#[doc(hidden)]
pub use pause::Pause;
#[doc(hidden)]
pub use pipe::Pipe;

const NS_PER_SECOND: i128 = 1_000_000_000;

/// The system clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OsClock;

impl Clock for OsClock {
    fn monotonic(&self) -> Duration {
        static START: OnceLock<Instant> = OnceLock::new();
        START.get_or_init(Instant::now).elapsed()
    }

    fn wall(&self) -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    fn sleep(&self, duration: Duration) {
        std::thread::sleep(duration);
    }
}

/// The real file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OsFs;

impl Vfs for OsFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        Ok(Box::new(file::OsFile::open(path, mode, OFlags::empty())?))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut paths = fs::read_dir(dir)?
            .map(|name| name.map(|name| name.path()))
            .collect::<io::Result<Vec<PathBuf>>>()?;
        paths.retain(|path| !hidden::is_deleted(path));
        paths.sort_unstable();
        Ok(paths)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        fs::DirBuilder::new().mode(PRIVATE_DIR_MODE).create(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_same_directory(from, to)?;
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        hidden::remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        lock::lock(path, mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        dir::OsDir::open(dir)?.sync()
    }

    fn open_dir(&self, dir: &Path) -> io::Result<Option<Box<dyn OpenDir>>> {
        Ok(Some(Box::new(dir::OsDir::open(dir)?)))
    }
}

impl Fs for OsFs {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn walk_skipping(
        &self,
        dir: &Path,
        limit: usize,
        is_skipped: &dyn Fn(&Path) -> bool,
    ) -> io::Result<Vec<(PathBuf, Metadata)>> {
        let (device, _) = self.metadata(dir)?.identity;
        // walkdir would take a file for a tree without names.
        fs::read_dir(dir)?;
        // The last error is that of the system call, with its number.
        let cause =
            |error: walkdir::Error| error.into_io_error().unwrap_or(io::ErrorKind::Other.into());
        let mut walked = Vec::new();
        let mut names = WalkDir::new(dir).min_depth(1).max_open(10).into_iter();
        while let Some(name) = names.next() {
            let name = name.map_err(cause)?;
            if hidden::is_deleted(name.path()) {
                continue;
            }
            if walked.len() == limit {
                return Err(crate::too_many_names(dir, limit));
            }
            let found = self.symlink_metadata(name.path())?;
            // `same_file_system` would open a mount point first, which fails if it is another user's.
            let is_mount_point = found.identity.0 != device;
            let path = name.path();
            if found.kind == FileKind::Dir
                && (is_mount_point || is_skipped(path) || crate::is_file_system_folder(self, path))
            {
                names.skip_current_dir();
            }
            walked.push((name.into_path(), found));
        }
        // Sorting while walking would hold a whole directory in memory before the limit is checked.
        walked.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        Ok(walked)
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        fs::symlink_metadata(path).map(|found| metadata(&found))
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        fs::metadata(path).map(|found| metadata(&found))
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        fs::canonicalize(path)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_same_directory(from, to)?;
        rename_new(from, to)
    }

    fn move_up(&self, path: &Path) -> io::Result<()> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        rename_new(path, &parent_of(path).with_file_name(name))
    }

    fn move_to(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn symlink(&self, path: &Path, target: &Path, owner: Owner) -> io::Result<()> {
        std::os::unix::fs::symlink(target, path)?;
        let _needs_root = system::hand_over_link(path, owner);
        Ok(())
    }

    fn read_link(&self, path: &Path) -> io::Result<PathBuf> {
        fs::read_link(path)
    }

    fn is_mount_point(&self, dir: &Path) -> io::Result<bool> {
        // A bind mount may be on the device of its parent.
        let found = fs::metadata(dir)?;
        Ok(system::is_mount_root(dir)
            || found.is_dir() && found.dev() != fs::metadata(dir.join(".."))?.dev())
    }

    fn scratch_file(&self, dir: &Path) -> io::Result<Box<dyn VfsFile>> {
        Ok(Box::new(file::OsFile::scratch(dir)?))
    }

    fn exchange(&self, one: &Path, other: &Path) -> io::Result<()> {
        check_same_directory(one, other)?;
        self.exchange_across(one, other)
    }

    fn exchange_across(&self, one: &Path, other: &Path) -> io::Result<()> {
        match system::exchange(one, other) {
            // A file system that does not support the flag, such as NFS, returns `EINVAL`.
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => {
                let message = "the file system cannot exchange two names atomically";
                Err(io::Error::new(io::ErrorKind::Unsupported, message))
            }
            answer => Ok(answer?),
        }
    }

    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()> {
        fs::set_permissions(path, fs::Permissions::from_mode(mode & 0o7777))?;
        let out_of_range = |_| io::Error::from(io::ErrorKind::InvalidInput);
        let last_modification = Timespec {
            tv_sec: modified_unix_ns.div_euclid(NS_PER_SECOND).try_into().map_err(out_of_range)?,
            tv_nsec: modified_unix_ns.rem_euclid(NS_PER_SECOND).try_into().map_err(out_of_range)?,
        };
        let times = Timestamps {
            last_access: Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT },
            last_modification,
        };
        Ok(rustix::fs::utimensat(CWD, path, &times, AtFlags::empty())?)
    }

    fn hand_over(&self, path: &Path, owner: Owner, mode: u32) -> io::Result<()> {
        let file = open_for_attributes(path)?;
        std::os::unix::fs::fchown(&file, Some(owner.uid), Some(owner.gid))?;
        file.set_permissions(fs::Permissions::from_mode(mode & 0o7777))
    }

    fn acl(&self, path: &Path) -> Option<Acl> {
        system::acl(path).map(Acl)
    }

    fn set_acl(&self, path: &Path, acl: &Acl) -> io::Result<()> {
        Ok(system::set_acl(&open_for_attributes(path)?, &acl.0)?)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        let found = rustix::fs::statvfs(dir)?;
        Ok(Some(found.f_bavail.saturating_mul(found.f_frsize)))
    }

    fn sync_file_system(&self, dir: &Path) -> io::Result<()> {
        system::sync_file_system(dir)
    }

    fn check_writable(&self, dir: &Path) -> io::Result<()> {
        Ok(accessat(CWD, dir, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS)?)
    }

    fn system_file(&self, path: &Path) -> io::Result<Option<File>> {
        file::open_regular(path, OpenMode::Read, OFlags::empty()).map(Some)
    }

    fn probe_lock(&self, path: &Path) -> io::Result<LockState> {
        lock::probe(path)
    }

    fn claim(&self, path: &Path) -> Result<Option<Box<dyn Held>>, LockError> {
        system::claim(path)
    }

    fn writers(&self, path: &Path) -> io::Result<Writers> {
        open_files::writers(path)
    }

    fn writer_of_any(&self, paths: &[PathBuf]) -> Option<(PathBuf, Holder)> {
        open_files::writer_of_any(paths)
    }

    fn deleted_file(&self, path: &Path) -> Option<(Holder, PathBuf)> {
        open_files::deleted_file(&[path]).map(|(_, holder, open)| (holder, open))
    }

    fn user_of_any_deleted(&self, paths: &[&Path]) -> Option<(usize, Holder)> {
        open_files::deleted_file(paths).map(|(position, holder, _)| (position, holder))
    }
}

fn open_for_attributes(path: &Path) -> io::Result<File> {
    // Another user may own the directory, and could replace the file with a link between two
    // calls, so open the file once and use only the descriptor from then on.
    // `NONBLOCK`: opening a pipe must not wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = file::wait_for_lease(|| Ok(openat(CWD, path, flags, Mode::empty())?.into()))?;
    let found = file.metadata()?;
    if !found.is_dir() && (!found.is_file() || found.nlink() > 1) {
        let message = "not a directory or a regular file with one hard link";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    Ok(file)
}

fn metadata(found: &fs::Metadata) -> Metadata {
    let kind = found.file_type();
    let kind = if kind.is_file() {
        FileKind::File
    } else if kind.is_dir() {
        FileKind::Dir
    } else if kind.is_symlink() {
        FileKind::Link
    } else {
        FileKind::Other
    };
    Metadata {
        kind,
        size_bytes: if kind == FileKind::File { found.len() } else { 0 },
        mode: found.mode() & 0o7777,
        owner: Owner { uid: found.uid(), gid: found.gid() },
        modified_unix_ns: i128::from(found.mtime()) * NS_PER_SECOND
            + i128::from(found.mtime_nsec()),
        identity: (found.dev(), found.ino()),
    }
}

fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    match system::rename_new(from, to) {
        Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => rename_new_in_two_steps(from, to),
        answer => Ok(answer?),
    }
}

/// Fallback for file systems that lack `RENAME_NOREPLACE`. A file is hard-linked to the new name,
/// which fails if the name exists. Directories cannot be hard-linked, so this checks that the name
/// is free and then renames. That is racy: a name created between the two steps may be replaced.
fn rename_new_in_two_steps(from: &Path, to: &Path) -> io::Result<()> {
    if !fs::symlink_metadata(from)?.is_dir() {
        match fs::hard_link(from, to) {
            Ok(()) => return fs::remove_file(from),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Err(error),
            // Some file systems have no hard links.
            Err(_) => {}
        }
    }
    match fs::symlink_metadata(to) {
        Ok(_) => Err(io::ErrorKind::AlreadyExists.into()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => fs::rename(from, to),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests;
