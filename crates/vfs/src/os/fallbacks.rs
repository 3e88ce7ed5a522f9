//! The functions of `linux` for other Unix systems. Each does the same in a plain way, or answers as
//! a file system without the feature does on Linux, which callers handle anyway.
//!
//! Data becomes durable only through `File::sync_data` and `File::sync_all`. On macOS these use
//! `F_FULLFSYNC`; `fsync` and `O_DSYNC` would leave the data in the cache of the disk there.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::{Held, Holder, LockError, LockMode};

/// There is no descriptor for direct writes.
pub(super) enum Direct {}

impl Direct {
    pub(super) fn open(_cached: &File) -> io::Result<Direct> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(super) fn forget_last_page(&self) {}

    pub(super) fn forget_file_len(&self) {}

    pub(super) fn write(&self, _cached: &File, _offset: u64, _pieces: &[&[u8]]) -> io::Result<()> {
        match *self {}
    }
}

pub(super) fn direct_flags() -> io::Result<OFlags> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, "direct I/O needs Linux"))
}

pub(super) fn rename_new(_from: &Path, _to: &Path) -> Result<(), Errno> {
    Err(Errno::NOSYS)
}

pub(super) fn exchange(_one: &Path, _other: &Path) -> Result<(), Errno> {
    Err(Errno::NOSYS)
}

/// Any user can follow a link, so it may keep its owner.
pub(super) fn hand_over_link(_path: &Path, _owner: crate::Owner) -> Result<(), Errno> {
    Err(Errno::NOTSUP)
}

pub(super) fn acl(_path: &Path) -> Option<Vec<u8>> {
    None
}

pub(super) fn set_acl(_file: &File, _acl: &[u8]) -> Result<(), Errno> {
    Err(Errno::NOTSUP)
}

pub(super) fn is_mount_root(_dir: &Path) -> bool {
    false
}

pub(super) fn sync_file_system(_dir: &Path) -> io::Result<()> {
    rustix::fs::sync();
    Ok(())
}

pub(super) fn create_unnamed(_dir: &Path) -> Result<File, Errno> {
    Err(Errno::OPNOTSUPP)
}

pub(super) fn share_blocks(_file: &File, _source: &File) -> bool {
    false
}

pub(super) fn write_pieces(file: &File, offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
    file.write_all_at(&pieces.concat(), offset)
}

pub(super) fn stored_in(_file: &File, rest: Range<u64>) -> io::Result<Option<Range<u64>>> {
    Ok(Some(rest))
}

/// Writing zeros instead could overwrite what another thread appends.
pub(super) fn allocate(_file: &File, _size: u64) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn write_out(_file: &File, _offset: u64, _len: u64) {}

pub(super) fn processors() -> Option<u32> {
    std::thread::available_parallelism().ok()?.get().try_into().ok()
}

/// On macOS and the BSDs, the `flock` lock already conflicts with locks on ranges.
pub(super) fn lock_first_byte(_file: &File) -> io::Result<()> {
    Ok(())
}

pub(super) fn unlock_first_byte(_file: &File) -> io::Result<()> {
    Ok(())
}

pub(super) fn claim(_path: &Path) -> Result<Option<Box<dyn Held>>, LockError> {
    Ok(None)
}

pub(super) fn holder(_file: &File, _mode: LockMode) -> Holder {
    Holder::default()
}

pub(super) fn wake_after(_time: Duration) -> io::Result<()> {
    Ok(())
}

pub(super) fn stop(_pid: u32) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "pausing a process needs Linux"))
}
