//! The calls that only Linux has. `fallbacks` has the same functions for other Unix systems.

use std::fs::File;
use std::io::{self, IoSlice};
use std::num::NonZeroU64;
use std::ops::Range;
use std::path::Path;

use rustix::buffer::spare_capacity;
use rustix::fs::{
    Advice, AtFlags, CWD, FallocateFlags, FileType, Gid, Mode, OFlags, RenameFlags, SeekFrom,
    StatxAttributes, StatxFlags, Uid, XattrFlags, chownat, fadvise, fallocate, fsetxattr, fstat,
    getxattr, ioctl_ficlone, openat, renameat_with, seek, statx,
};
use rustix::io::{Errno, pwritev};

use crate::PRIVATE_FILE_MODE;

pub(super) use super::direct::{Direct, open_flags as direct_flags};
pub(super) use super::linux_locks::{claim, holder, lock_first_byte, unlock_first_byte};
pub(super) use super::trace::{stop, wake_after};

/// Maximum number of buffers in one `pwritev` call (`IOV_MAX`).
const PIECES_MAX: usize = 1024;

pub(super) fn rename_new(from: &Path, to: &Path) -> Result<(), Errno> {
    renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE)
}

pub(super) fn exchange(one: &Path, other: &Path) -> Result<(), Errno> {
    renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)
}

/// Uses a descriptor, because the directory's owner could replace the link with another user's file.
pub(super) fn hand_over_link(path: &Path, owner: crate::Owner) -> Result<(), Errno> {
    let link = openat(CWD, path, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
    if FileType::from_raw_mode(fstat(&link)?.st_mode) != FileType::Symlink {
        return Err(Errno::INVAL);
    }
    let (uid, gid) = (Uid::from_raw_unchecked(owner.uid), Gid::from_raw_unchecked(owner.gid));
    chownat(&link, "", Some(uid), Some(gid), AtFlags::EMPTY_PATH)
}

const ACL_ATTRIBUTE: &str = "system.posix_acl_access";

pub(super) fn acl(path: &Path) -> Option<Vec<u8>> {
    /// `XATTR_SIZE_MAX`.
    const BYTES_MAX: usize = 64 << 10;
    let mut bytes = Vec::with_capacity(BYTES_MAX);
    getxattr(path, ACL_ATTRIBUTE, spare_capacity(&mut bytes)).ok()?;
    bytes.shrink_to_fit();
    Some(bytes)
}

pub(super) fn set_acl(file: &File, acl: &[u8]) -> Result<(), Errno> {
    fsetxattr(file, ACL_ATTRIBUTE, acl, XattrFlags::empty())
}

pub(super) fn is_mount_root(dir: &Path) -> bool {
    let found = statx(CWD, dir, AtFlags::empty(), StatxFlags::empty());
    found.is_ok_and(|it| it.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

pub(super) fn sync_file_system(dir: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(dir)?)?)
}

pub(super) fn create_unnamed(dir: &Path) -> Result<File, Errno> {
    let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
    rustix::fs::open(dir, flags, PRIVATE_FILE_MODE.into()).map(File::from)
}

pub(super) fn share_blocks(file: &File, source: &File) -> bool {
    ioctl_ficlone(file, source).is_ok()
}

pub(super) fn write_pieces(file: &File, mut offset: u64, pieces: &[&[u8]]) -> io::Result<()> {
    let mut pieces: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
    let mut rest = pieces.as_mut_slice();
    // Skip leading empty pieces, for which `pwritev` could return 0.
    IoSlice::advance_slices(&mut rest, 0);
    while !rest.is_empty() {
        match pwritev(file, rest.get(..PIECES_MAX).unwrap_or(rest), offset) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => {
                offset = offset.saturating_add(written as u64);
                IoSlice::advance_slices(&mut rest, written);
            }
            Err(Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(())
}

/// The first range of data in `rest`, which ends where the file ends.
pub(super) fn stored_in(file: &File, rest: Range<u64>) -> io::Result<Option<Range<u64>>> {
    let Range { start: offset, end: size } = rest;
    let first = match seek(file, SeekFrom::Data(offset)) {
        Ok(first) => first,
        // Only a hole follows.
        Err(Errno::NXIO) => return Ok(None),
        // This file system does not report holes.
        Err(Errno::INVAL | Errno::OPNOTSUPP) => offset,
        Err(error) => return Err(error.into()),
    };
    // The end of the file counts as a hole.
    let end = seek(file, SeekFrom::Hole(first)).unwrap_or(size).min(size);
    Ok((first < end).then_some(first..end))
}

pub(super) fn allocate(file: &File, size: u64) -> io::Result<()> {
    loop {
        match fallocate(file, FallocateFlags::empty(), 0, size) {
            Err(Errno::INTR) => {}
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => {
                return Err(io::ErrorKind::Unsupported.into());
            }
            answer => return Ok(answer?),
        }
    }
}

pub(super) fn write_out(file: &File, offset: u64, len: u64) {
    // A length of 0 would mean the whole file.
    if let Some(len) = NonZeroU64::new(len) {
        // `DontNeed` makes Linux start writeback of dirty pages. It would also evict clean
        // pages from the cache, but here all pages were just written.
        let _only_a_hint = fadvise(file, offset, Some(len), Advice::DontNeed);
    }
}

pub(super) fn processors() -> Option<u32> {
    rustix::thread::sched_getaffinity(None).ok().map(|allowed| allowed.count())
}
