//! Opens the files of a log lazily and keeps only a few of them open, because a log may have more
//! files than the process has file descriptors.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use crate::api::{StoreError, io_error};
use crate::io::window::{ReadAt, Source};
use raftlog_vfs::{Fs, Metadata, OpenMode, VfsFile};

/// Maximum number of files that are open at the same time.
const OPEN_MAX: usize = 64;

/// An open file, and the path by which it was opened.
type OpenFile = (Arc<Path>, Arc<dyn VfsFile>);

/// A cache of the most recently opened files of one log.
pub struct OpenFiles {
    fs: Arc<dyn Fs>,
    files: Mutex<VecDeque<OpenFile>>,
}

impl OpenFiles {
    /// Creates an empty cache.
    pub fn new(fs: &Arc<dyn Fs>) -> Arc<OpenFiles> {
        Arc::new(OpenFiles { fs: Arc::clone(fs), files: Mutex::default() })
    }

    /// Returns a [`Source`] that opens the file at `path` on the first read.
    pub fn source(self: &Arc<OpenFiles>, path: Arc<Path>, size_bytes: u64) -> Source {
        let file = LazyFile { files: Arc::clone(self), path: Arc::clone(&path) };
        Source { file: Arc::new(file), path, size_bytes }
    }

    /// Returns the cached handle for `path`, opening the file if necessary.
    fn get(&self, path: &Arc<Path>) -> io::Result<Arc<dyn VfsFile>> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, file)) = files.iter().find(|(known, _)| Arc::ptr_eq(known, path)) {
            return Ok(Arc::clone(file));
        }
        if files.len() >= OPEN_MAX {
            files.pop_front();
        }
        let file: Arc<dyn VfsFile> = Arc::from(self.fs.open(path, OpenMode::Read)?);
        files.push_back((Arc::clone(path), Arc::clone(&file)));
        Ok(file)
    }
}

/// The metadata of `path`; `None` if it does not exist.
pub fn metadata(fs: &dyn Fs, path: &Path) -> Result<Option<Metadata>, StoreError> {
    match fs.metadata(path) {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_error("access", path)(error)),
    }
}

/// A file that is opened when it is read.
struct LazyFile {
    files: Arc<OpenFiles>,
    path: Arc<Path>,
}

impl ReadAt for LazyFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.files.get(&self.path)?.read_at(offset, buf)
    }

    fn data_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        self.files.get(&self.path)?.stored_from(offset)
    }
}

/// Opens every file in `paths`, in order.
///
/// # Errors
/// If a file cannot be opened.
pub fn open_all(
    fs: &Arc<dyn Fs>,
    paths: impl IntoIterator<Item = PathBuf>,
) -> Result<Vec<Source>, StoreError> {
    open_each(fs, paths).collect()
}

/// Like [`open_all`], but opens a file only when the iterator reaches it. If the caller reads each
/// file before advancing, no file is opened twice, even in a log with more than `OPEN_MAX` files.
pub fn open_each(
    fs: &Arc<dyn Fs>,
    paths: impl IntoIterator<Item = PathBuf>,
) -> impl Iterator<Item = Result<Source, StoreError>> {
    let open = OpenFiles::new(fs);
    paths.into_iter().map(move |path| {
        let path: Arc<Path> = Arc::from(path);
        let file = open.get(&path).map_err(io_error("open", &path))?;
        let size_bytes = file.size().map_err(io_error("access", &path))?;
        Ok(open.source(path, size_bytes))
    })
}

/// Reads up to `max` bytes at `offset` from the file at `path`; `None` if there is no such file.
///
/// # Errors
/// When it cannot be read.
pub fn bytes_at(
    fs: &dyn Fs,
    path: &Path,
    offset: u64,
    max: usize,
) -> Result<Option<Vec<u8>>, StoreError> {
    let file = match fs.open(path, OpenMode::Read) {
        Ok(file) => file,
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound
                    | io::ErrorKind::IsADirectory
                    | io::ErrorKind::InvalidInput
                    | io::ErrorKind::NotADirectory
            ) =>
        {
            return Ok(None);
        }
        Err(error) => return Err(io_error("open", path)(error)),
    };
    let size = file.size().map_err(io_error("access", path))?;
    let remaining = usize::try_from(size.saturating_sub(offset)).unwrap_or(usize::MAX);
    let mut bytes = vec![0; max.min(remaining)];
    let read = file.read_at(offset, &mut bytes).map_err(io_error("read", path))?;
    bytes.truncate(read);
    Ok(Some(bytes))
}

/// Whether the file at `path` has these bytes at `offset`. False if `path` is not a file.
///
/// # Errors
/// When it cannot be read.
pub fn has_bytes_at(
    fs: &dyn Fs,
    path: &Path,
    offset: u64,
    bytes: &[u8],
) -> Result<bool, StoreError> {
    Ok(bytes_at(fs, path, offset, bytes.len())?.is_some_and(|found| found == bytes))
}
