//! Implements the storage backend traits of the redb crates on top of the virtual file system.
//! `redb2` is redb 2, which writes an older file format.

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use raftlog_vfs::{VfsFile, read_exact_at};
use redb::BackendError;

/// The database file, shared between redb, which writes it, and the sink, which syncs it.
pub struct SharedFile {
    file: Box<dyn VfsFile>,
    failure: Mutex<Option<io::Error>>,
}

impl SharedFile {
    pub fn new(file: Box<dyn VfsFile>) -> SharedFile {
        SharedFile { file, failure: Mutex::new(None) }
    }

    pub fn file(&self) -> &dyn VfsFile {
        self.file.as_ref()
    }

    /// Takes the first I/O error that occurred on the file, if any. The error is kept here because
    /// redb does not report errors that occur while a database is being dropped.
    pub fn take_error(&self) -> Option<io::Error> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Keeps the first error, and returns only its kind to redb.
    fn keep_error<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.map_err(|error| {
            let kind = error.kind();
            let mut failure = self.failure.lock().unwrap_or_else(PoisonError::into_inner);
            failure.get_or_insert(error);
            kind.into()
        })
    }
}

#[derive(Clone)]
pub struct Backend(pub Arc<SharedFile>);

impl fmt::Debug for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Backend")
    }
}

// `sync_data` does nothing: the sink syncs the complete file, and nothing is promised before that.

impl redb::StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.keep_error(self.0.file.size())?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.keep_error(read_exact_at(self.0.file(), offset, out))?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.keep_error(self.0.file.set_size(len))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.keep_error(self.0.file.write_at(offset, data))?)
    }
}

impl redb2::StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.0.keep_error(self.0.file.size())
    }

    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut out = vec![0; len];
        self.0.keep_error(read_exact_at(self.0.file(), offset, &mut out))?;
        Ok(out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.keep_error(self.0.file.set_size(len))
    }

    fn sync_data(&self, _eventual: bool) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.keep_error(self.0.file.write_at(offset, data))
    }
}
