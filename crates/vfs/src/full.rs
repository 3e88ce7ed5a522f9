//! A file system that runs out of space, for tests.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::{Fs, Held, LockError, LockMode, LockState, Metadata, OpenMode, Owner, Vfs, VfsFile};

/// A file system on which files can only grow by a limited number of bytes.
///
/// Overwriting costs nothing, and removing a file frees nothing. If a write does not fit, as much
/// as possible is written and the call fails with `StorageFull`. Clones share the limit.
#[derive(Clone)]
pub struct FullDisk {
    below: Arc<dyn Fs>,
    left_bytes: Arc<AtomicU64>,
    reports_free_space: bool,
}

impl FullDisk {
    /// Lets the files of `below` grow by `free_bytes` in total. [`Fs::free_bytes`] does not report
    /// this limit, like a disk that fills up after a program has checked the free space.
    pub fn over(below: Arc<dyn Fs>, free_bytes: u64) -> FullDisk {
        FullDisk {
            below,
            left_bytes: Arc::new(AtomicU64::new(free_bytes)),
            reports_free_space: false,
        }
    }

    /// Makes [`Fs::free_bytes`] report the limit.
    pub fn reporting_free_space(self) -> FullDisk {
        FullDisk { reports_free_space: true, ..self }
    }

    /// Bytes by which files may still grow.
    pub(crate) fn left_bytes(&self) -> u64 {
        self.left_bytes.load(Ordering::SeqCst)
    }
}

/// Values for the `allow_part` argument of [`FullFile::take_space`].
const ALLOW_PART: bool = true;
const ALL_OR_NOTHING: bool = false;

struct FullFile {
    below: Box<dyn VfsFile>,
    left_bytes: Arc<AtomicU64>,
}

impl FullFile {
    /// Reserves the space that the file needs to grow to `size_bytes`, and returns how large the
    /// file may become. If there is not enough space, `allow_part` decides whether to reserve all
    /// that is left or nothing.
    fn take_space(&self, size_bytes: u64, allow_part: bool) -> io::Result<u64> {
        let current_bytes = self.below.size()?;
        let needed = size_bytes.saturating_sub(current_bytes);
        let granted = |left: u64| if needed <= left || allow_part { needed.min(left) } else { 0 };
        let still_left = |left: u64| Some(left - granted(left));
        let left_before =
            self.left_bytes.try_update(Ordering::SeqCst, Ordering::SeqCst, still_left);
        Ok(current_bytes.saturating_add(granted(left_before.unwrap_or_else(|left| left))))
    }
}

fn full() -> io::Error {
    io::ErrorKind::StorageFull.into()
}

/// Implements methods by delegating to `self.below`.
macro_rules! delegate {
    ($($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        $(fn $name(&self, $($argument: $type),*) $(-> $result)? {
            self.below.$name($($argument),*)
        })*
    };
}

impl VfsFile for FullFile {
    delegate! {
        read_at(offset: u64, buf: &mut [u8]) -> io::Result<usize>;
        size() -> io::Result<u64>;
        stored_from(offset: u64) -> io::Result<Option<Range<u64>>>;
        has_other_names() -> bool;
        write_out(offset: u64, len: u64);
        sync_data() -> io::Result<()>;
        sync() -> io::Result<()>;
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let end = offset.saturating_add(bytes.len() as u64);
        let size_max = self.take_space(end, ALLOW_PART)?;
        if size_max >= end {
            return self.below.write_at(offset, bytes);
        }
        let fitting_len = usize::try_from(size_max.saturating_sub(offset)).unwrap_or(usize::MAX);
        self.below.write_at(offset, bytes.get(..fitting_len).unwrap_or(bytes))?;
        Err(full())
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        if self.take_space(size, ALL_OR_NOTHING)? < size {
            Err(full())
        } else {
            self.below.allocate(size)
        }
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        if self.take_space(size, ALL_OR_NOTHING)? < size {
            Err(full())
        } else {
            self.below.set_size(size)
        }
    }
}

impl Vfs for FullDisk {
    delegate! {
        list(dir: &Path) -> io::Result<Vec<PathBuf>>;
        create_dir(dir: &Path) -> io::Result<()>;
        rename(from: &Path, to: &Path) -> io::Result<()>;
        remove(path: &Path) -> io::Result<()>;
        remove_dir(dir: &Path) -> io::Result<()>;
        lock(path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError>;
        sync_dir(dir: &Path) -> io::Result<()>;
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        let below = self.below.open(path, mode)?;
        Ok(Box::new(FullFile { below, left_bytes: Arc::clone(&self.left_bytes) }))
    }
}

impl Fs for FullDisk {
    delegate! {
        symlink_metadata(path: &Path) -> io::Result<Metadata>;
        metadata(path: &Path) -> io::Result<Metadata>;
        canonicalize(path: &Path) -> io::Result<PathBuf>;
        rename_new(from: &Path, to: &Path) -> io::Result<()>;
        move_to(from: &Path, to: &Path) -> io::Result<()>;
        link(from: &Path, to: &Path) -> io::Result<()>;
        symlink(path: &Path, target: &Path, owner: Owner) -> io::Result<()>;
        read_link(path: &Path) -> io::Result<PathBuf>;
        set_attributes(path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()>;
        hand_over(path: &Path, owner: Owner, mode: u32) -> io::Result<()>;
        check_writable(dir: &Path) -> io::Result<()>;
        sync_file_system(dir: &Path) -> io::Result<()>;
        probe_lock(path: &Path) -> io::Result<LockState>;
    }

    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<Option<u64>> {
        Ok(self.reports_free_space.then(|| self.left_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{Profile, SimFs};

    #[test]
    fn a_full_disk_writes_only_the_part_that_fits() {
        let fs = FullDisk::over(Arc::new(SimFs::new(Profile::Kill)), 10);
        let file = fs.open(Path::new("/f"), OpenMode::CreateNew).expect("created");
        file.write_at(0, b"123456").expect("fits");
        assert_eq!(file.set_size(11).expect_err("one too many").kind(), io::ErrorKind::StorageFull);
        file.write_at(2, b"xx").expect("costs nothing");
        let error = file.write_at(4, b"abcdefgh").expect_err("two bytes too many");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        let mut bytes = [0; 20];
        assert_eq!(file.read_at(0, &mut bytes).expect("read"), 10);
        assert_eq!(&bytes[..10], b"12xxabcdef");
        assert_eq!(fs.left_bytes(), 0);
        file.write_at(0, b"over").expect("costs nothing");
        for refused in [file.set_size(11), file.allocate(4096), file.write_at(100, b"x")] {
            assert_eq!(refused.expect_err("full").kind(), io::ErrorKind::StorageFull);
        }
        assert_eq!(file.size().expect("size"), 10);
    }
}
