//! Files that need no descriptor of their own, for a node with more files than a process may keep open.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftlog_vfs::os::open_files_max;
use raftlog_vfs::{Fs, OpenMode, VfsFile};

/// The error of a [`Reopened`] file that was removed or replaced.
pub(super) const GONE: io::ErrorKind = io::ErrorKind::StaleNetworkFileHandle;

const BLOCK_BYTES: usize = 256 << 10;
const PAGE_BYTES: u64 = 4096;

/// How many files of a node are kept open. Each needs two descriptors, and a command may read several nodes.
pub(super) fn kept_open_max() -> usize {
    open_files_max().and_then(|limit| usize::try_from(limit / 8).ok()).unwrap_or(usize::MAX)
}

/// A file of the server that is opened for each read.
pub(super) struct Reopened {
    pub fs: Arc<dyn Fs>,
    pub path: PathBuf,
    pub identity: (u64, u64),
}

impl Reopened {
    fn open(&self) -> io::Result<Box<dyn VfsFile>> {
        let opened = self.fs.open(&self.path, OpenMode::Read);
        match opened.and_then(|file| Ok((file, self.fs.metadata(&self.path)?))) {
            Ok((file, found)) if found.identity == self.identity => Ok(file),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Err(GONE.into()),
        }
    }
}

impl VfsFile for Reopened {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.open()?.read_at(offset, buf)
    }

    fn size(&self) -> io::Result<u64> {
        self.open()?.size()
    }

    fn stored_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        self.open()?.stored_from(offset)
    }

    fn write_at(&self, _offset: u64, _bytes: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn allocate(&self, _size: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn set_size(&self, _size: u64) -> io::Result<()> {
        Err(io::ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

/// One temporary file that holds many copies.
pub(super) struct SharedScratch {
    file: Box<dyn VfsFile>,
    /// The end of the last region.
    end: Mutex<u64>,
}

impl SharedScratch {
    pub fn new(fs: &dyn Fs, dir: &Path) -> io::Result<Arc<SharedScratch>> {
        Ok(Arc::new(SharedScratch { file: fs.scratch_file(dir)?, end: Mutex::new(0) }))
    }

    /// An empty file that will probably get `size_bytes`.
    pub fn file(self: &Arc<Self>, size_bytes: u64) -> io::Result<Box<dyn VfsFile>> {
        let region = Mutex::new(self.region(size_bytes)?);
        Ok(Box::new(SharedFile { scratch: Arc::clone(self), region }))
    }

    fn region(&self, capacity: u64) -> io::Result<Region> {
        let mut end = self.end.lock().unwrap_or_else(PoisonError::into_inner);
        let start = *end;
        let next =
            start.checked_add(capacity).and_then(|it| it.checked_next_multiple_of(PAGE_BYTES));
        let next = next.ok_or(io::ErrorKind::FileTooLarge)?;
        self.file.set_size(next)?;
        *end = next;
        Ok(Region { start, capacity: next - start, size_bytes: 0 })
    }

    /// The next data in `range`, without its holes.
    fn stored_in(&self, range: Range<u64>) -> io::Result<Option<Range<u64>>> {
        let stored = self.file.stored_from(range.start)?;
        Ok(stored.map(|it| it.start..it.end.min(range.end)).filter(|it| !it.is_empty()))
    }

    /// Calls `visit` with the offset and the bytes of each block of data in `range`.
    fn for_each_block(
        &self,
        mut range: Range<u64>,
        mut visit: impl FnMut(u64, &mut [u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        while let Some(stored) = self.stored_in(range.clone())? {
            let len = usize::try_from(stored.end - stored.start).unwrap_or(BLOCK_BYTES);
            let mut block = vec![0; len.min(BLOCK_BYTES)];
            self.file.read_at(stored.start, &mut block)?;
            visit(stored.start, &mut block)?;
            range.start = stored.start + block.len() as u64;
        }
        Ok(())
    }
}

/// The place of a file in a [`SharedScratch`]. It has only zeros after `size_bytes`.
#[derive(Clone, Copy)]
struct Region {
    start: u64,
    capacity: u64,
    size_bytes: u64,
}

impl Region {
    fn rest(self, offset: u64) -> Range<u64> {
        self.start + offset.min(self.size_bytes)..self.start + self.size_bytes
    }
}

struct SharedFile {
    scratch: Arc<SharedScratch>,
    region: Mutex<Region>,
}

impl SharedFile {
    fn region(&self) -> MutexGuard<'_, Region> {
        self.region.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the file at least `size_bytes`. It moves if it outgrows its region.
    fn grow(&self, region: &mut Region, size_bytes: u64) -> io::Result<()> {
        if size_bytes > region.capacity {
            let (scratch, old) = (&self.scratch, *region);
            let new = scratch.region(size_bytes.saturating_mul(2))?;
            scratch.for_each_block(old.rest(0), |at, block| {
                scratch.file.write_at(new.start + (at - old.start), block)
            })?;
            *region = new;
        }
        region.size_bytes = region.size_bytes.max(size_bytes);
        Ok(())
    }
}

impl VfsFile for SharedFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let rest = self.region().rest(offset);
        let len = usize::try_from(rest.end - rest.start).unwrap_or(usize::MAX).min(buf.len());
        self.scratch.file.read_at(rest.start, &mut buf[..len])
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let mut region = self.region();
        self.grow(&mut region, offset.saturating_add(bytes.len() as u64))?;
        self.scratch.file.write_at(region.start + offset, bytes)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        self.grow(&mut self.region(), size)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        let mut region = self.region();
        self.scratch.for_each_block(region.rest(size), |at, block| {
            block.fill(0);
            self.scratch.file.write_at(at, block)
        })?;
        self.grow(&mut region, size)?;
        region.size_bytes = size;
        Ok(())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.region().size_bytes)
    }

    fn stored_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        let region = *self.region();
        let stored = self.scratch.stored_in(region.rest(offset))?;
        Ok(stored.map(|it| it.start - region.start..it.end - region.start))
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::os::OsFs;

    fn bytes_of(file: &dyn VfsFile) -> Vec<u8> {
        let mut bytes = vec![9; 20_000];
        let len = file.read_at(0, &mut bytes).unwrap();
        bytes.truncate(len);
        bytes
    }

    #[test]
    fn a_shared_file_grows_and_shrinks_without_touching_its_neighbour() {
        let dir = tempfile::tempdir().unwrap();
        let scratch = SharedScratch::new(&OsFs, dir.path()).unwrap();
        let (file, neighbour) = (scratch.file(3).unwrap(), scratch.file(3).unwrap());
        neighbour.write_at(0, b"xyz").unwrap();
        file.write_at(0, b"abc").unwrap();
        file.write_at(10_000, b"d").unwrap();
        assert_eq!(bytes_of(&*file), [&b"abc"[..], &[0; 9_997], b"d"].concat());
        file.set_size(1).unwrap();
        file.set_size(4).unwrap();
        assert_eq!(bytes_of(&*file), b"a\0\0\0");
        assert_eq!(file.stored_from(4).unwrap(), None);
        assert_eq!(bytes_of(&*neighbour), b"xyz");
    }
}
