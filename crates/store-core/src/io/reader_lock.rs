//! A shared lock on one byte of a file, which belongs to the open file and not to the process.
//!
//! `ReaderLock::take(file, readers, writers)` locks the byte `readers`, and returns `None` if that fails
//! or if the byte `writers` is locked. The lock comes first, so that of a reader and a writer that start
//! at the same time, at least one sees the other. The error is `Unsupported` if the file system has no
//! such locks.
//!
//! Dropping the lock unlocks explicitly. While another thread starts a process, the new process briefly
//! has a copy of the file descriptor, and that copy would keep the lock alive.

pub(crate) use system::ReaderLock;

#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
mod system {
    use std::fs::File;
    use std::io;
    use std::time::Duration;

    use nix::errno::Errno;
    use nix::fcntl::{FcntlArg, fcntl};
    use nix::libc;
    use raftlog_vfs::Clock;
    use raftlog_vfs::os::OsClock;

    pub(crate) struct ReaderLock(File, u64);

    fn byte(kind: libc::c_int, offset: u64) -> libc::flock {
        let l_type = libc::c_short::try_from(kind).unwrap_or_default();
        libc::flock { l_type, l_whence: 0, l_start: offset.cast_signed(), l_len: 1, l_pid: 0 }
    }

    /// Whether no process locks the byte at `offset`.
    ///
    /// Another reader locks the whole file for a moment when it probes for a writer. The system reports only
    /// one lock, so that one may hide a writer's, and this waits for it to end.
    fn is_free(file: &File, offset: u64) -> Result<bool, Errno> {
        const ATTEMPTS_MAX: u32 = 1000;
        const PAUSE: Duration = Duration::from_millis(1);
        for _ in 0..ATTEMPTS_MAX {
            let mut found = byte(libc::F_WRLCK, offset);
            fcntl(file, FcntlArg::F_OFD_GETLK(&mut found))?;
            let kind = libc::c_int::from(found.l_type);
            let may_be_probe = kind == libc::F_RDLCK && found.l_start == 0 && found.l_len == 0;
            if !may_be_probe {
                return Ok(kind == libc::F_UNLCK);
            }
            OsClock.sleep(PAUSE);
        }
        Ok(false)
    }

    impl ReaderLock {
        pub(crate) fn take(file: File, readers: u64, writers: u64) -> io::Result<Option<Self>> {
            let lock = ReaderLock(file, readers);
            let asked = fcntl(&lock.0, FcntlArg::F_OFD_SETLK(&byte(libc::F_RDLCK, readers)))
                .and_then(|_| is_free(&lock.0, writers));
            match asked {
                Ok(is_free) => Ok(is_free.then_some(lock)),
                Err(Errno::EAGAIN | Errno::EACCES) => Ok(None),
                Err(Errno::EINVAL | Errno::ENOSYS | Errno::EOPNOTSUPP) => {
                    Err(io::ErrorKind::Unsupported.into())
                }
                Err(errno) => Err(errno.into()),
            }
        }
    }

    impl Drop for ReaderLock {
        fn drop(&mut self) {
            let _closed_anyway =
                fcntl(&self.0, FcntlArg::F_OFD_SETLK(&byte(libc::F_UNLCK, self.1)));
        }
    }
}

/// On these systems, only redb offers the calls without unsafe code.
#[cfg(all(not(all(target_os = "linux", target_pointer_width = "64")), feature = "redb"))]
mod system {
    use std::fs::File;
    use std::io;
    use std::ops::Bound::Included;

    use redb::backends::FileBackend;
    use redb::{BackendError, StorageBackend};

    pub(crate) struct ReaderLock(FileBackend);

    impl ReaderLock {
        pub(crate) fn take(file: File, readers: u64, writers: u64) -> io::Result<Option<Self>> {
            let lock = ReaderLock(FileBackend::new(file));
            let (readers, writers) = (Included(readers), Included(writers));
            let locked = lock.0.try_lock_shared_range(readers, readers);
            match locked
                .and_then(|locked| Ok(locked && !lock.0.query_lock_range(writers, writers)?))
            {
                Ok(can_read) => Ok(can_read.then_some(lock)),
                Err(BackendError::Unsupported) => Err(io::ErrorKind::Unsupported.into()),
                Err(error) => Err(io::Error::other(error)),
            }
        }
    }

    impl Drop for ReaderLock {
        fn drop(&mut self) {
            let _closed_anyway = self.0.close();
        }
    }
}

#[cfg(all(not(all(target_os = "linux", target_pointer_width = "64")), not(feature = "redb")))]
mod system {
    use std::io;

    pub(crate) enum ReaderLock {}

    impl ReaderLock {
        pub(crate) fn take(_: std::fs::File, _: u64, _: u64) -> io::Result<Option<Self>> {
            Err(io::Error::other(
                "on this system, locking needs the adapter's feature `v0_10` or `v0_9` for \
                 openraft, or `redb` for raft-rs",
            ))
        }
    }
}
