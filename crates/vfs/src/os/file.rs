//! Regular files of the operating system. Most writes go through its page cache and are durable
//! after a sync. Writes that bypass the page cache are in the `direct` module.

use std::fs::{File, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, FileTypeExt, OpenOptionsExt};
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::os::system::{self, Direct};
use crate::{OpenMode, PRIVATE_FILE_MODE, VfsFile};

/// How long to wait for the holder of a lease. By default, Linux takes a lease away after 45 s.
const LEASE_PATIENCE: Duration = Duration::from_secs(50);

/// An open regular file.
pub(super) struct OsFile {
    file: File,
    mode: OpenMode,
    /// Whether the system syncs each write before the call returns.
    syncs_writes: bool,
    /// Whether the page cache may contain written bytes that no sync has covered yet. A direct
    /// write syncs them first.
    has_unsynced: AtomicBool,
    /// The descriptor for direct writes, opened on first use. `None` if the file system does not
    /// support them.
    direct: OnceLock<Option<Direct>>,
}

impl OsFile {
    pub(super) fn open(path: &Path, mode: OpenMode, flags: OFlags) -> io::Result<OsFile> {
        Ok(OsFile::of(open_regular(path, mode, flags)?, mode))
    }

    fn of(file: File, mode: OpenMode) -> OsFile {
        OsFile {
            file,
            mode,
            syncs_writes: false,
            has_unsynced: false.into(),
            direct: OnceLock::new(),
        }
    }

    /// See [`Fs::scratch_file`](crate::Fs::scratch_file).
    pub(super) fn scratch(dir: &Path) -> io::Result<OsFile> {
        // Such a file must stay open, and a store may have thousands of files.
        let limit = getrlimit(Resource::Nofile);
        let _may_suffice = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
        let file = match system::create_unnamed(dir) {
            Err(Errno::OPNOTSUPP | Errno::ISDIR) => {
                let path = dir.join(format!(".raftlog-{:016x}", RandomState::new().hash_one(())));
                let file = open_regular(&path, OpenMode::CreateNew, OFlags::empty())?;
                std::fs::remove_file(path).map(|()| file)?
            }
            file => file?,
        };
        Ok(OsFile::of(file, OpenMode::ReadWrite))
    }

    /// Must be called before each write through the page cache.
    fn note_cached_write(&self) {
        self.has_unsynced.store(true, Ordering::SeqCst);
        if let Some(Some(direct)) = self.direct.get() {
            direct.forget_last_page();
        }
    }
}

/// Opens an existing file for direct I/O, which bypasses the page cache. Offset, length and memory
/// address of every write must be multiples of the block size, usually 4,096 bytes.
///
/// # Errors
/// `InvalidInput` if the system or the file system does not support such writes, or the error of
/// opening the file.
pub fn open_direct(path: &Path) -> io::Result<Box<dyn VfsFile>> {
    let file = OsFile::open(path, OpenMode::ReadWrite, system::direct_flags()?)?;
    Ok(Box::new(OsFile { syncs_writes: true, ..file }))
}

/// Opens a regular file, with `flags` in addition to those that `mode` implies.
pub(super) fn open_regular(path: &Path, mode: OpenMode, flags: OFlags) -> io::Result<File> {
    let is_new = mode == OpenMode::CreateNew;
    if !is_new {
        // Check first: merely opening a pipe or a device can have side effects.
        refuse_irregular(&std::fs::metadata(path)?)?;
    }
    // A pipe may have replaced the file since the check. With this flag, opening it cannot block.
    let flags = flags | OFlags::NONBLOCK;
    let mut options = OpenOptions::new();
    options
        .read(true)
        .write(mode != OpenMode::Read)
        .create_new(is_new)
        .mode(PRIVATE_FILE_MODE)
        .custom_flags(flags.bits().cast_signed());
    let file = wait_for_lease(|| options.open(path))?;
    refuse_irregular(&file.metadata()?)?;
    Ok(file)
}

/// Repeats an `open` with `O_NONBLOCK` while another process, such as Samba or the NFS server, has a
/// lease on the file. The first call asks the holder to give it up, but does not wait for that.
pub(super) fn wait_for_lease(open: impl Fn() -> io::Result<File>) -> io::Result<File> {
    let (began, mut pause) = (Instant::now(), Duration::from_millis(1));
    loop {
        match open() {
            Err(error)
                if error.kind() == io::ErrorKind::WouldBlock
                    && began.elapsed() < LEASE_PATIENCE =>
            {
                std::thread::sleep(pause);
                pause = (pause * 2).min(Duration::from_millis(100));
            }
            answer => return answer,
        }
    }
}

fn refuse_irregular(found: &std::fs::Metadata) -> io::Result<()> {
    let kind = found.file_type();
    let what = if kind.is_file() {
        return Ok(());
    } else if kind.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    } else if kind.is_fifo() {
        "a pipe"
    } else if kind.is_socket() {
        "a socket"
    } else {
        "a device"
    };
    Err(io::Error::new(io::ErrorKind::InvalidInput, format!("{what}, not a regular file")))
}

impl VfsFile for OsFile {
    fn has_no_name(&self) -> bool {
        use std::os::unix::fs::MetadataExt;
        self.system().and_then(|file| file.metadata().ok()).is_some_and(|found| found.nlink() == 0)
    }

    fn has_other_names(&self) -> bool {
        use std::os::unix::fs::MetadataExt;
        self.system().and_then(|file| file.metadata().ok()).is_some_and(|found| found.nlink() > 1)
    }

    fn lacks_blocks(&self) -> bool {
        use std::os::unix::fs::MetadataExt;
        let found = self.system().and_then(|file| file.metadata().ok());
        found.is_some_and(|found| found.blocks().saturating_mul(512) < found.len())
    }

    fn system(&self) -> Option<&File> {
        Some(&self.file)
    }

    fn share_blocks_of(&self, source: &dyn VfsFile) -> bool {
        self.note_cached_write();
        source.system().is_some_and(|source| system::share_blocks(&self.file, source))
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let mut done = 0;
        while let Some(rest) = buf.get_mut(done..).filter(|rest| !rest.is_empty()) {
            match self.file.read_at(rest, offset.saturating_add(done as u64)) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.note_cached_write();
        self.file.write_all_at(bytes, offset)
    }

    fn write_pieces_at(&self, offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
        self.note_cached_write();
        system::write_pieces(&self.file, offset, pieces)
    }

    fn stored_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        let size = self.size()?;
        if offset >= size {
            return Ok(None);
        }
        system::stored_in(&self.file, offset..size)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        if size == 0 {
            return Ok(());
        }
        self.mode.check_writable()?;
        self.note_cached_write();
        system::allocate(&self.file, size)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        self.note_cached_write();
        if let Some(Some(direct)) = self.direct.get() {
            direct.forget_file_len();
        }
        self.file.set_len(size)
    }

    fn size(&self) -> io::Result<u64> {
        self.file.metadata().map(|found| found.len())
    }

    fn write_out(&self, offset: u64, len: u64) {
        system::write_out(&self.file, offset, len);
    }

    fn sync_data(&self) -> io::Result<()> {
        // Clear the flag before syncing, or a write made during the sync would count as synced.
        self.has_unsynced.store(false, Ordering::SeqCst);
        self.file.sync_data().inspect_err(|_| self.has_unsynced.store(true, Ordering::SeqCst))
    }

    fn write_past_cache(&self, offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
        // Direct writes use a second descriptor, so the kernel would allow them even if this file
        // was opened read-only. The mode must therefore be checked here.
        self.mode.check_writable()?;
        let direct = self.direct.get_or_init(|| Direct::open(&self.file).ok());
        let direct = direct.as_ref().ok_or(io::ErrorKind::Unsupported)?;
        if pieces.iter().all(|piece| piece.is_empty()) {
            return self.sync_data();
        }
        if self.has_unsynced.load(Ordering::SeqCst) {
            // To the caller, `Unsupported` means that the file system has no direct I/O, so a
            // failed sync must not be reported with that error kind.
            self.sync_data().map_err(io::Error::other)?;
        }
        direct.write(&self.file, offset, pieces).map_err(|error| match error.kind() {
            // Some file systems accept `O_DIRECT` when the file is opened, and refuse the write.
            io::ErrorKind::InvalidInput => io::ErrorKind::Unsupported.into(),
            _ => error,
        })
    }

    fn write_synced_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_at(offset, bytes)?;
        if self.syncs_writes { Ok(()) } else { self.sync_data() }
    }

    fn sync(&self) -> io::Result<()> {
        self.has_unsynced.store(false, Ordering::SeqCst);
        self.file.sync_all().inspect_err(|_| self.has_unsynced.store(true, Ordering::SeqCst))
    }
}
