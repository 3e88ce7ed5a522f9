//! Takes operating system file locks and identifies the processes that hold them.
//!
//! Linux has three kinds of lock. `flock` locks cover a whole file, while POSIX and OFD locks cover
//! a byte range. POSIX locks belong to a process, the other two to an open descriptor. On a local
//! file system, `flock` locks do not conflict with the other two. So a reader takes both a `flock`
//! lock, against BoltDB and raft-engine, and an OFD lock, against RocksDB and etcd. A POSIX lock
//! would end as soon as this process closed any descriptor of the file.

use std::fs::{self, File, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::LazyLock;

use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use rustix::fs::{FlockOperation, OFlags, fcntl_lock};
use rustix::io::Errno;

use super::file::open_regular;
use super::open_files::{process_name, visit_descriptors};
use crate::{Held, Holder, LockError, LockMode, LockState, OpenMode, parent_of};

/// The locks on this file.
struct OsLock(File);

impl Held for OsLock {}

impl Drop for OsLock {
    fn drop(&mut self) {
        // While another thread starts a process, the new process briefly has a copy of this
        // descriptor. If this descriptor were only closed, the copy would keep the lock.
        let _ = self.0.unlock();
        let _ = set_range_lock(&self.0, libc::F_UNLCK);
    }
}

fn range(kind: libc::c_int, l_start: libc::off_t, l_len: libc::off_t) -> libc::flock {
    let l_type = libc::c_short::try_from(kind).unwrap_or_default();
    libc::flock { l_type, l_whence: 0, l_start, l_len, l_pid: 0 }
}

/// Takes or releases an OFD lock on the first byte. RocksDB and etcd lock the whole file, while
/// redb gives bytes far beyond the end a meaning of their own.
fn set_range_lock(file: &File, kind: libc::c_int) -> io::Result<()> {
    Ok(fcntl(file, FcntlArg::F_OFD_SETLK(&range(kind, 0, 1))).map(drop)?)
}

/// Claims a name with a lock on its directory, so that a killed process leaves nothing behind.
///
/// A directory takes only shared locks. So each name has a range of offsets, in which each process
/// locks a byte of its own and then looks for the locks of others. Of two that do so at the same
/// moment, at most one succeeds.
pub(super) fn claim(path: &Path) -> Result<Option<Box<dyn Held>>, LockError> {
    const RANGE_BITS: u32 = libc::off_t::BITS / 2 - 1;
    const RANGE_BYTES: libc::off_t = 1 << RANGE_BITS;
    // Not the process id, which repeats across containers.
    static OWN_BYTE: LazyLock<u64> = LazyLock::new(|| RandomState::new().hash_one(()));
    let top_bits = |hash: u64| libc::off_t::try_from(hash >> (64 - RANGE_BITS)).unwrap_or_default();
    // FNV-1a, because every build must find the same range. The last step spreads the last byte.
    let name = path.file_name().unwrap_or_default().as_encoded_bytes().iter().chain(&[0; 4]);
    let hash = name.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let start = top_bits(hash) << RANGE_BITS;
    let own = start + top_bits(*OWN_BYTE).clamp(1, RANGE_BYTES - 2);
    // Whoever cannot read the directory gets a better error when it is synced.
    let Ok(directory) = File::open(parent_of(path)).map(OsLock) else { return Ok(None) };
    match fcntl(&directory.0, FcntlArg::F_OFD_SETLK(&range(libc::F_RDLCK, own, 1))) {
        Err(errno) if is_unsupported(&errno.into()) => return Ok(None),
        locked => locked.map_err(|errno| LockError::Io(errno.into()))?,
    };
    for (from, to) in [(start, own), (own + 1, start + RANGE_BYTES)] {
        let mut other = range(libc::F_WRLCK, from, to - from);
        let found = fcntl(&directory.0, FcntlArg::F_OFD_GETLK(&mut other));
        found.map_err(|errno| LockError::Io(errno.into()))?;
        if libc::c_int::from(other.l_type) != libc::F_UNLCK {
            return Err(LockError::Held(Holder::default()));
        }
    }
    Ok(Some(Box::new(directory)))
}

pub(super) fn lock(path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
    match lock_file(path, OpenMode::Read, mode) {
        // On network file systems, an exclusive lock needs a file that is open for writing.
        Err(LockError::Io(error))
            if mode == LockMode::Exclusive
                && error.raw_os_error() == Some(Errno::BADF.raw_os_error()) =>
        {
            lock_file(path, OpenMode::ReadWrite, mode)
        }
        answer => answer,
    }
}

fn lock_file(path: &Path, open_mode: OpenMode, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
    let file = open_regular(path, open_mode, OFlags::empty()).map_err(LockError::Io)?;
    let answer = match mode {
        LockMode::Shared => file.try_lock_shared(),
        LockMode::Exclusive => file.try_lock(),
    };
    match answer {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(LockError::Held(holder(&file, mode))),
        Err(TryLockError::Error(error)) => return Err(LockError::Io(error)),
    }
    let held = OsLock(file);
    if mode == LockMode::Shared {
        match set_range_lock(&held.0, libc::F_RDLCK) {
            Err(error) if is_unsupported(&error) => {}
            Err(error) if matches!(error.raw_os_error(), Some(libc::EAGAIN | libc::EACCES)) => {
                return Err(LockError::Held(holder(&held.0, mode)));
            }
            answer => answer.map_err(LockError::Io)?,
        }
    }
    Ok(Box::new(held))
}

/// Whether a process holds a lock that excludes readers.
///
/// This takes a shared `flock` lock and releases it at once, and then does the same with a shared
/// POSIX lock on the whole file. The POSIX lock conflicts with POSIX locks of other processes and
/// with all OFD locks, even those of this process. A kind of lock that the file system does not
/// support counts as not held.
pub(super) fn probe(path: &Path) -> io::Result<LockState> {
    let file = open_regular(path, OpenMode::Read, OFlags::empty())?;
    match file.try_lock_shared() {
        Ok(()) => file.unlock()?,
        Err(TryLockError::WouldBlock) => {
            return Ok(LockState::Held(holder(&file, LockMode::Shared)));
        }
        Err(TryLockError::Error(error)) if is_unsupported(&error) => {}
        Err(TryLockError::Error(error)) => return Err(error),
    }
    match fcntl_lock(&file, FlockOperation::NonBlockingLockShared) {
        Ok(()) => fcntl_lock(&file, FlockOperation::NonBlockingUnlock)?,
        Err(Errno::AGAIN | Errno::ACCESS) => {
            return Ok(LockState::Held(holder(&file, LockMode::Shared)));
        }
        Err(errno) => {
            let error = io::Error::from(errno);
            if !is_unsupported(&error) {
                return Err(error);
            }
        }
    }
    Ok(LockState::Free)
}

/// Whether the file system does not support this kind of lock.
fn is_unsupported(error: &io::Error) -> bool {
    let errnos = [Errno::OPNOTSUPP, Errno::NOSYS, Errno::NOLCK, Errno::INVAL];
    errnos.iter().any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// The process that prevents a lock of `mode`; empty if procfs does not report it.
fn holder(file: &File, mode: LockMode) -> Holder {
    let Ok(found) = file.metadata() else { return Holder::default() };
    let device = found.dev();
    let file_id = format!(
        "{:02x}:{:02x}:{}",
        rustix::fs::major(device),
        rustix::fs::minor(device),
        found.ino()
    );
    // Reading `/proc/locks` can miss a line while other processes take and release locks, so try
    // up to three times.
    let named = (0..3).find_map(|_| {
        let table = fs::read_to_string("/proc/locks").unwrap_or_default();
        let mut pids = pids_in_lock_table(&table, &file_id, mode);
        pids.find_map(|pid| process_name(pid).map(|name| (pid, name)))
    });
    if let Some((pid, name)) = named {
        return Holder { pid: Some(pid), name: Some(name) };
    }
    // The table has no pid for OFD locks, and on some file systems its device number differs from
    // that of the file. Fall back to a process that has the file open, preferably one whose
    // descriptor holds a lock.
    let mut pid = None;
    visit_descriptors(&found, |process, fdinfo| {
        let has_lock = fdinfo.is_some_and(|text| text.contains("lock:"));
        pid = pid.filter(|_| !has_lock).or(Some(process));
        has_lock
    });
    Holder { pid, name: pid.and_then(process_name) }
}

/// The processes in `table` that prevent a lock of `mode` on the file `file_id`.
///
/// `table` is the text of `/proc/locks`. A line looks like
/// `1: FLOCK  ADVISORY  WRITE 4711 08:01:1234 0 EOF`, where 4711 is the pid and `08:01:1234` is the
/// file (device and inode). If the process is still waiting for the lock, `->` follows the first
/// number.
fn pids_in_lock_table<'t>(
    table: &'t str,
    file_id: &'t str,
    mode: LockMode,
) -> impl Iterator<Item = u32> + 't {
    table.lines().filter_map(move |line| {
        let mut fields = line.split_whitespace().skip(1);
        let kind = fields.next()?;
        let (_advisory, access) = (fields.next()?, fields.next()?);
        let (pid, file) = (fields.next()?, fields.next()?);
        let conflicts = access == "WRITE" || mode == LockMode::Exclusive;
        let is_held = matches!(kind, "FLOCK" | "POSIX" | "OFDLCK");
        if is_held && conflicts && file == file_id { pid.parse().ok() } else { None }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_processes_whose_locks_conflict_are_found_in_the_lock_table() {
        let table = "\
1: FLOCK  ADVISORY  WRITE 100 08:01:77 0 EOF
1: -> FLOCK  ADVISORY  WRITE 101 08:01:77 0 EOF
2: FLOCK  ADVISORY  READ  102 08:01:77 0 EOF
3: OFDLCK ADVISORY  WRITE -1 08:01:77 0 EOF
4: POSIX  ADVISORY  WRITE 103 08:02:77 0 EOF
5: LEASE  ACTIVE    READ  104 08:01:77 0 EOF
6: POSIX  ADVISORY  WRITE 105 08:01:77 128 128
garbage
";
        let pids = |mode| pids_in_lock_table(table, "08:01:77", mode).collect::<Vec<_>>();
        assert_eq!(pids(LockMode::Shared), [100, 105]);
        assert_eq!(pids(LockMode::Exclusive), [100, 102, 105]);
    }
}
