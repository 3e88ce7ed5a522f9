//! Shows a log a small disk, which needs no right to mount one. Nothing stops the log from taking more,
//! so the benchmark reports how much it took.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::vfs::{Fs, Held, LockError, LockMode, OpenDir, OpenMode, Vfs, VfsFile};

/// A disk of `bytes` that holds nothing but `dir`.
#[derive(Clone)]
pub(super) struct SmallDisk {
    pub(super) below: Arc<dyn Fs>,
    pub(super) dir: PathBuf,
    pub(super) bytes: u64,
}

/// The sizes of the files in `dir`, added up.
pub(super) fn bytes_in(fs: &dyn Fs, dir: &Path) -> Option<u64> {
    let size = |path: &PathBuf| fs.metadata(path).ok().map(|it| it.size_bytes);
    Some(fs.list(dir).ok()?.iter().filter_map(size).sum())
}

impl OpenDir for SmallDisk {
    fn sync(&self) -> io::Result<()> {
        self.below.sync_dir(&self.dir)
    }

    fn disk_bytes(&self) -> Option<u64> {
        Some(self.bytes)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let used = bytes_in(self.below.as_ref(), &self.dir).ok_or(io::ErrorKind::NotFound)?;
        Ok(self.bytes.saturating_sub(used))
    }
}

impl Vfs for SmallDisk {
    fn open_dir(&self, _dir: &Path) -> io::Result<Option<Box<dyn OpenDir>>> {
        Ok(Some(Box::new(self.clone())))
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        self.below.open(path, mode)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        self.below.list(dir)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.below.create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.below.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.below.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.below.remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        self.below.lock(path, mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.below.sync_dir(dir)
    }
}
