//! An open directory of the real file system.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

use crate::OpenDir;

pub(super) struct OsDir(File);

impl OsDir {
    pub(super) fn open(dir: &Path) -> io::Result<OsDir> {
        // `Path::parent` returns an empty path for a file in the working directory.
        let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        Ok(OsDir(rustix::fs::open(dir, flags, Mode::empty())?.into()))
    }
}

impl OpenDir for OsDir {
    fn sync(&self) -> io::Result<()> {
        match self.0.sync_all() {
            // Some network file systems cannot sync a directory, and do not need to.
            Err(error) if error.raw_os_error() == Some(Errno::INVAL.raw_os_error()) => Ok(()),
            answer => answer,
        }
    }

    fn disk_bytes(&self) -> Option<u64> {
        let found = rustix::fs::fstatvfs(&self.0).ok()?;
        Some(found.f_blocks.saturating_mul(found.f_frsize)).filter(|bytes| *bytes > 0)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let found = rustix::fs::fstatvfs(&self.0)?;
        // A file system without a size, such as some on FUSE, reports zeros.
        if found.f_blocks == 0 {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(found.f_bavail.saturating_mul(found.f_frsize))
    }
}
