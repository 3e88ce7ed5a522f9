//! Traits for the disk and the clock. raftlog reads and writes every store through them, so that
//! tests can replace both.
//!
//! [`Vfs`] has the calls that the FastLog log engine needs. Callers may rely only on the documented
//! behaviour of each call. [`Fs`] adds calls that only tools such as `raftlog migrate` need.
//!
//! The main implementations: [`os`] is the real file system, `overlay` reads from another
//! file system and keeps writes in memory, and `sim` is a simulated disk whose power can be cut
//! at any call.

#[cfg(not(unix))]
compile_error!(
    "raftlog and FastLog need a Unix system, such as Linux or macOS. On Windows, use WSL."
);

mod acl;
#[doc(hidden)]
pub mod full;
#[doc(hidden)]
pub mod graft;
mod locks;
#[cfg(unix)]
pub mod os;
#[doc(hidden)]
pub mod overlay;
mod own_folders;
#[cfg(all(unix, any(feature = "sim", test)))]
#[doc(hidden)]
pub mod sim;
#[doc(hidden)]
pub mod view;

#[doc(hidden)]
pub use acl::Acl;
#[doc(hidden)]
pub use own_folders::{CHANGES_FOLDER, has_file_system_name, is_file_system_folder};

/// Finds out whether a large buffer of `bytes` can be allocated now. A failed allocation would end
/// the process at once, with its unfinished files in place.
///
/// # Errors
/// `OutOfMemory`.
#[doc(hidden)]
pub fn check_memory(bytes: usize) -> io::Result<()> {
    const LARGE_BYTES: usize = 8 << 20;
    let mut probe = Vec::<u8>::new();
    if bytes >= LARGE_BYTES && probe.try_reserve_exact(bytes).is_err() {
        let message = format!("too little memory for {} MiB more", bytes.div_ceil(1 << 20));
        return Err(io::Error::new(io::ErrorKind::OutOfMemory, message));
    }
    // The compiler may drop an allocation that is never used.
    std::hint::black_box(probe);
    Ok(())
}

#[cfg(test)]
mod tests;

use std::fmt;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

/// How a file is opened. No mode truncates the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, for reading only.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// A file that must not exist yet, for reading and writing.
    CreateNew,
}

/// Whether a lock is shared or exclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockMode {
    /// Other readers are allowed, writers are not.
    Shared,
    /// Nobody else is allowed.
    Exclusive,
}

/// Who holds a lock, as far as the system reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holder {
    /// Process id.
    pub pid: Option<u32>,
    /// Name of the program.
    pub name: Option<String>,
}

/// A lock guard. Dropping it releases the lock.
pub trait Held: Send + Sync {}

/// Why a lock was not obtained.
#[derive(Debug)]
pub enum LockError {
    /// The file is already locked, by another process or by this one.
    Held(Holder),
    /// The system refused for another reason.
    Io(io::Error),
}

/// Permission bits of a new file.
pub const PRIVATE_FILE_MODE: u32 = 0o600;
/// Permission bits of a new directory.
pub const PRIVATE_DIR_MODE: u32 = 0o700;

/// The basic file system calls. "Durable" means certain to survive a power cut. A name is durable
/// after [`Vfs::sync_dir`] on its directory, and bytes are durable after a sync of their file.
/// `docs/crash-model.md` lists what is durable after each call.
pub trait Vfs: Send + Sync {
    /// Opens a file. `CreateNew` fails with `AlreadyExists` if the name exists. Only the owner of a
    /// new file can read it ([`PRIVATE_FILE_MODE`]), because a log may hold secrets.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>>;
    /// The paths of everything in `dir`, sorted by name.
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>>;
    /// Creates one directory with [`PRIVATE_DIR_MODE`]. Fails if the parent is missing or the name
    /// is taken.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;
    /// Renames atomically within one directory, replacing any existing file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file's name.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Removes an empty directory.
    fn remove_dir(&self, dir: &Path) -> io::Result<()>;
    /// Locks an existing file without waiting. The error names the holder, if it is known.
    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError>;
    /// Makes the names in `dir` durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Opens `dir` for later syncs. `None` if [`Vfs::sync_dir`] needs no file descriptor.
    #[doc(hidden)]
    fn open_dir(&self, _dir: &Path) -> io::Result<Option<Box<dyn OpenDir>>> {
        Ok(None)
    }
    /// Whether this disk has a limited size. If not, nobody needs to keep space in reserve.
    #[doc(hidden)]
    fn can_fill_up(&self) -> bool {
        true
    }
}

/// An open directory. Its calls work while the process has no file descriptor left.
#[doc(hidden)]
pub trait OpenDir: Send + Sync {
    /// Like [`Vfs::sync_dir`].
    fn sync(&self) -> io::Result<()>;
    /// Like [`Fs::free_bytes`].
    fn free_bytes(&self) -> io::Result<u64>;
    /// The size of the file system; `None` if it does not tell.
    fn disk_bytes(&self) -> Option<u64> {
        None
    }
}

/// An open file. There is no cursor: reads and writes take an explicit offset.
pub trait VfsFile: Send + Sync {
    /// Reads into `buf` at `offset`, and returns the number of bytes read. A read is short only at
    /// the end of the file.
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize>;
    /// Writes all of `bytes` at `offset`. After an error, any part of them may have been written.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    /// A vectored [`VfsFile::write_at`]: writes the concatenation of `pieces`.
    fn write_pieces_at(&self, offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
        self.write_at(offset, &pieces.concat())
    }
    /// Reserves space up to `size`, and extends the file with zeros. `Unsupported` if the file
    /// system cannot do that.
    fn allocate(&self, size: u64) -> io::Result<()>;
    /// Sets the size. New bytes are zeros.
    fn set_size(&self, size: u64) -> io::Result<()>;
    /// The size in bytes.
    fn size(&self) -> io::Result<u64>;
    /// The next range of data from `offset` on, skipping the holes of a sparse file. `None` if only
    /// a hole or the end of the file follows. If the system does not report holes, the whole file
    /// is data.
    fn stored_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        let size = self.size()?;
        Ok((offset < size).then_some(offset..size))
    }
    /// Whether the file takes less space than its size. Space that [`VfsFile::allocate`] has
    /// reserved counts as taken. False if the system does not tell.
    #[doc(hidden)]
    fn lacks_blocks(&self) -> bool {
        false
    }
    /// Whether the last name of the file was removed. False if the system does not tell.
    #[doc(hidden)]
    fn has_no_name(&self) -> bool {
        false
    }
    /// Whether the file has more than one hard link. False if the system does not tell.
    #[doc(hidden)]
    fn has_other_names(&self) -> bool {
        false
    }
    /// Hints that the system may start writeback of `len` bytes at `offset`, because they will not
    /// change soon. This guarantees nothing; the next sync reports any errors.
    fn write_out(&self, _offset: u64, _len: u64) {}
    /// Makes the bytes and the size durable. After an error, it is unknown what is durable.
    fn sync_data(&self) -> io::Result<()>;
    /// [`VfsFile::write_at`], then [`VfsFile::sync_data`], as one call.
    fn write_synced_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_at(offset, bytes)?;
        self.sync_data()
    }
    /// Like [`VfsFile::write_synced_at`] for the concatenation of `pieces`, but bypasses the page
    /// cache, so the next read of these bytes has to wait for the disk. This writes whole pages and
    /// cannot extend the file. Fails with `Unsupported`, without writing anything, if the file
    /// system has no direct I/O or the last page would extend past the end of the file.
    fn write_past_cache(&self, _offset: u64, _pieces: &[&[u8]]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Like [`VfsFile::sync_data`], but also makes the metadata of the file durable.
    fn sync(&self) -> io::Result<()>;
    /// The operating system's file, if this is one.
    fn system(&self) -> Option<&File> {
        None
    }
    /// Makes this file a copy of `source` as it is at one instant, without copying its bytes (a
    /// reflink). False if the file system cannot do that.
    fn share_blocks_of(&self, _source: &dyn VfsFile) -> bool {
        false
    }
}

/// Reads exactly `buf.len()` bytes at `offset`.
///
/// # Errors
/// `UnexpectedEof` if the file ends too early, or the error of the read.
#[doc(hidden)]
pub fn read_exact_at(file: &dyn VfsFile, offset: u64, buf: &mut [u8]) -> io::Result<()> {
    let read = file.read_at(offset, buf)?;
    if read == buf.len() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

/// Whether two files have the same bytes.
///
/// # Errors
/// When a file cannot be read.
#[doc(hidden)]
pub fn have_same_bytes(one: &dyn VfsFile, other: &dyn VfsFile) -> io::Result<bool> {
    const BLOCK_BYTES: usize = 256 << 10;
    let (mut bytes, mut other_bytes, mut at) = (vec![0; BLOCK_BYTES], vec![0; BLOCK_BYTES], 0);
    loop {
        let read = one.read_at(at, &mut bytes)?;
        let other_read = other.read_at(at, &mut other_bytes)?;
        if bytes.get(..read) != other_bytes.get(..other_read) {
            return Ok(false);
        }
        if read == 0 {
            return Ok(true);
        }
        at += read as u64;
    }
}

/// The type of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A regular file.
    File,
    /// A directory.
    Dir,
    /// A symbolic link.
    Link,
    /// A socket, pipe or device.
    Other,
}

/// The numeric ids of a file's owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The user.
    pub uid: u32,
    /// The group.
    pub gid: u32,
}

/// Formats as `uid:gid`, which `chown` accepts.
impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.uid, self.gid)
    }
}

/// The metadata of a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metadata {
    /// The type of the file.
    pub kind: FileKind,
    /// Size of a regular file; 0 for everything else.
    pub size_bytes: u64,
    /// Permission bits, at most `0o7777`.
    pub mode: u32,
    /// The owner; `0:0` for in-memory files.
    pub owner: Owner,
    /// Modification time in nanoseconds since 1970; negative for earlier times.
    pub modified_unix_ns: i128,
    /// Device and inode. Two names of one file have the same identity.
    pub identity: (u64, u64),
}

/// Whether a running process has locked a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockState {
    /// Nobody holds a lock that excludes readers.
    Free,
    /// A process holds a lock that excludes readers.
    Held(Holder),
}

/// Which processes have a file open for writing, as far as the system reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Writers {
    /// The process named here, and perhaps others.
    Seen(Holder),
    /// No writer was found among the processes that could be examined.
    NoneSeen {
        /// How many processes could not be examined.
        hidden: u64,
    },
    /// The system does not report writers.
    Unknown,
}

fn too_many_names(dir: &Path, limit: usize) -> io::Error {
    let message = format!("more than {limit} files and directories in {}", dir.display());
    io::Error::new(io::ErrorKind::ArgumentListTooLong, message)
}

/// Calls that tools need beyond [`Vfs`]. FastLog does not use them.
pub trait Fs: Vfs {
    /// This file system as a plain [`Vfs`].
    fn as_vfs(&self) -> &dyn Vfs;
    /// Metadata of `path`. If the last component is a symbolic link, it is not followed.
    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata>;
    /// Metadata of `path`. Links are followed.
    fn metadata(&self, path: &Path) -> io::Result<Metadata>;
    /// The absolute path without links.
    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf>;
    /// Lists everything below `dir` recursively, sorted by name with parents before children. Does
    /// not follow links or enter other file systems, and skips the contents of the file system's own
    /// folders, such as `lost+found` and `.zfs`. Fails with `ArgumentListTooLong` if there are more than
    /// `limit` names.
    fn walk(&self, dir: &Path, limit: usize) -> io::Result<Vec<(PathBuf, Metadata)>> {
        self.walk_skipping(dir, limit, &|_| false)
    }
    /// Like [`Fs::walk`], and also skips the contents of [`CHANGES_FOLDER`]. They are no part of the
    /// node, and a user who may read the whole node may be unable to list them.
    #[doc(hidden)]
    fn walk_node(&self, dir: &Path, limit: usize) -> io::Result<Vec<(PathBuf, Metadata)>> {
        self.walk_skipping(dir, limit, &|folder| folder.ends_with(CHANGES_FOLDER))
    }
    /// Like [`Fs::walk`]. A directory for which `is_skipped` holds is listed, but not entered.
    #[doc(hidden)]
    fn walk_skipping(
        &self,
        dir: &Path,
        limit: usize,
        is_skipped: &dyn Fn(&Path) -> bool,
    ) -> io::Result<Vec<(PathBuf, Metadata)>> {
        let (device, _) = self.metadata(dir)?.identity;
        let mut walked = Vec::new();
        let mut waiting = vec![dir.to_owned()];
        while let Some(next) = waiting.pop() {
            let paths = self.list(&next)?;
            if walked.len() + paths.len() > limit {
                return Err(too_many_names(dir, limit));
            }
            for path in paths {
                // A graft lists its files under their real paths, which are not below `dir`.
                let path = next.join(path.file_name().unwrap_or_default());
                let found = self.symlink_metadata(&path)?;
                if found.kind == FileKind::Dir
                    && found.identity.0 == device
                    && !is_skipped(&path)
                    && !is_file_system_folder(self, &path)
                {
                    waiting.push(path.clone());
                }
                walked.push((path, found));
            }
        }
        // Paths are compared by component, so parents come before children.
        walked.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        Ok(walked)
    }
    /// Renames within one directory. `AlreadyExists` if the new name exists.
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Atomically swaps two names in the same directory.
    ///
    /// # Errors
    /// `Unsupported` if the file system cannot do that.
    fn exchange(&self, _one: &Path, _other: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Renames atomically into any directory of the same file system, replacing any existing file at
    /// `to`. The rename is durable after both directories are synced.
    #[doc(hidden)]
    fn move_to(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Like [`Fs::exchange`], for any two directories of one file system.
    #[doc(hidden)]
    fn exchange_across(&self, _one: &Path, _other: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Gives the file `from` the additional name `to`, a hard link.
    #[doc(hidden)]
    fn link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Creates a symbolic link to `target` at `path`. It gets this `owner` if that is permitted.
    #[doc(hidden)]
    fn symlink(&self, _path: &Path, _target: &Path, _owner: Owner) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// The target that is written in the symbolic link at `path`.
    #[doc(hidden)]
    fn read_link(&self, _path: &Path) -> io::Result<PathBuf> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Sets permission bits and modification time.
    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()>;
    /// Changes the owner of a file or directory, and then its permission bits. Refuses symbolic
    /// links, and files with several hard links.
    ///
    /// # Errors
    /// `PermissionDenied` if the change requires root. Nothing is changed in that case.
    fn hand_over(&self, path: &Path, owner: Owner, mode: u32) -> io::Result<()> {
        let found = self.symlink_metadata(path)?;
        if found.owner != owner {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        self.set_attributes(path, mode, found.modified_unix_ns)
    }
    /// The access control list of `path`, if it has one that says more than its mode. Links are followed.
    #[doc(hidden)]
    fn acl(&self, _path: &Path) -> Option<Acl> {
        None
    }
    /// Gives `path` this list, and the mode that belongs to it. Refuses what [`Fs::hand_over`] refuses.
    #[doc(hidden)]
    fn set_acl(&self, _path: &Path, _acl: &Acl) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// How many bytes an ordinary process can still write below `dir`; `None` if unknown.
    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>>;
    /// Waits until the file system of `dir` has written everything to the disk. This is for
    /// measurements; it does not replace the syncs of files and directories.
    fn sync_file_system(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }
    /// Checks whether this process may create files in `dir`, without doing so.
    ///
    /// # Errors
    /// The error that creating a file would return: no permission, or a read-only file system.
    fn check_writable(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }
    /// Opens an existing file for reading, as a [`File`] that a library such as redb can lock.
    /// `None` if this is not the real file system.
    fn system_file(&self, _path: &Path) -> io::Result<Option<File>> {
        Ok(None)
    }
    /// Checks whether a running process holds a lock on `path` that excludes readers. This neither
    /// waits nor changes the file.
    fn probe_lock(&self, path: &Path) -> io::Result<LockState>;
    /// Claims the name `path`, which need not exist, against other processes that claim it. `None` if
    /// the file system cannot do that.
    ///
    /// # Errors
    /// `Held` if another process has claimed the name.
    fn claim(&self, _path: &Path) -> Result<Option<Box<dyn Held>>, LockError> {
        Ok(None)
    }
    /// Looks for another process that has `path` open for writing. If a program takes no lock, this
    /// is the only hint that it uses the file. Processes on other machines and in other namespaces
    /// are not seen.
    fn writers(&self, _path: &Path) -> io::Result<Writers> {
        Ok(Writers::Unknown)
    }
    /// Like [`Fs::writers`], for many files in one search. Returns one that is open, and its writer.
    #[doc(hidden)]
    fn writer_of_any(&self, paths: &[PathBuf]) -> Option<(PathBuf, Holder)> {
        paths.iter().find_map(|path| match self.writers(path) {
            Ok(Writers::Seen(holder)) => Some((path.clone(), holder)),
            _ => None,
        })
    }
    /// Looks for a process that still uses the deleted file `path`, or a file in the deleted
    /// directory `path`. Returns the process and a path through which the file can still be opened,
    /// or `None` if no such process is found.
    fn deleted_file(&self, _path: &Path) -> Option<(Holder, PathBuf)> {
        None
    }
    /// Like [`Fs::deleted_file`], for many paths in one search. Returns the position of one that is
    /// still in use, and the process.
    #[doc(hidden)]
    fn user_of_any_deleted(&self, paths: &[&Path]) -> Option<(usize, Holder)> {
        let mut paths = paths.iter().enumerate();
        paths.find_map(|(position, path)| Some((position, self.deleted_file(path)?.0)))
    }
    /// Creates a file without a name in `dir`. It is gone when it is closed, also after a kill.
    fn scratch_file(&self, _dir: &Path) -> io::Result<Box<dyn VfsFile>> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Whether something is mounted at `dir`, which may also be a file.
    fn is_mount_point(&self, dir: &Path) -> io::Result<bool> {
        let found = self.metadata(dir)?;
        Ok(found.kind == FileKind::Dir
            && found.identity.0 != self.metadata(&dir.join(".."))?.identity.0)
    }
    /// Moves `path` out of its directory into the one above. `AlreadyExists` if its name is taken
    /// there.
    fn move_up(&self, _path: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// What `dir` really contains, if a [revealing](graft::Graft::revealing) graft shows another
    /// directory in its place.
    #[doc(hidden)]
    fn covered(&self, _dir: &Path) -> Option<graft::Covered> {
        None
    }
}

/// Creates the directory `dir` and its missing ancestors, and makes each new name durable.
#[doc(hidden)]
pub fn create_dirs(vfs: &dyn Vfs, dir: &Path) -> io::Result<()> {
    let is_missing = |dir: &&Path| {
        dir.file_name().is_some()
            && vfs.list(dir).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    };
    let missing: Vec<&Path> = dir.ancestors().take_while(is_missing).collect();
    missing.into_iter().rev().try_for_each(|dir| match vfs.create_dir(dir) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        // Another process may have been faster, and not have synced yet.
        _ => vfs.sync_dir(parent_of(dir)),
    })
}

/// The parent directory of `path`; `.` for a bare file name.
#[doc(hidden)]
pub fn parent_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Where `path` leads from `working_dir` if it has no links. No file system is asked.
fn without_dots(working_dir: &Path, path: &Path) -> PathBuf {
    let mut place = if path.is_absolute() { "/".into() } else { working_dir.to_owned() };
    append_components(&mut place, path.components());
    place
}

/// Appends `components` to a path that has no symbolic links, so `..` can just pop a name.
fn append_components<'a>(path: &mut PathBuf, components: impl Iterator<Item = Component<'a>>) {
    for component in components {
        match component {
            Component::Normal(name) => path.push(name),
            Component::ParentDir => {
                path.pop();
            }
            Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
        }
    }
}

impl OpenMode {
    /// Refuses to write to a file that is open for reading only, with the same error as Linux.
    fn check_writable(self) -> io::Result<()> {
        const EBADF: i32 = 9;
        match self {
            OpenMode::Read => Err(io::Error::from_raw_os_error(EBADF)),
            OpenMode::ReadWrite | OpenMode::CreateNew => Ok(()),
        }
    }
}

/// Refuses sizes that real file systems refuse too. `None` stands for a size that overflowed `u64`.
fn check_file_size(size_bytes: Option<u64>) -> io::Result<()> {
    // The limit of ext4 with blocks of 4 KiB.
    const FILE_BYTES_MAX: u64 = 1 << 44;
    match size_bytes {
        Some(..=FILE_BYTES_MAX) => Ok(()),
        _ => Err(io::ErrorKind::FileTooLarge.into()),
    }
}

/// Refuses a rename to another directory, because it would not be atomic everywhere.
fn check_same_directory(from: &Path, to: &Path) -> io::Result<()> {
    if from.parent() == to.parent() {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::InvalidInput, "a rename must stay in its directory"))
}

/// A source of time.
pub trait Clock: Send + Sync {
    /// Time since an arbitrary start. It never decreases.
    fn monotonic(&self) -> Duration;
    /// Time since 1970-01-01T00:00:00Z. It may jump.
    fn wall(&self) -> Duration;
    /// Waits. In the simulator this only moves the clock.
    fn sleep(&self, duration: Duration);
}
