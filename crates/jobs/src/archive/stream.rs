//! `Read` and `Write` adapters for VFS files, and a writer that hashes its output.

use std::io::{self, Read, Write};

use raftlog_vfs::VfsFile;

use crate::archive::{Sha, Sha256};

/// Reads a VFS file sequentially.
pub struct FileReader {
    file: Box<dyn VfsFile>,
    offset: u64,
}

impl FileReader {
    /// Reads `file` from its beginning.
    pub fn new(file: Box<dyn VfsFile>) -> FileReader {
        FileReader { file, offset: 0 }
    }
}

impl Read for FileReader {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(self.offset, buf)?;
        self.offset += read as u64;
        Ok(read)
    }
}

/// A writer that counts and hashes (SHA-256) the bytes that pass through it.
pub(crate) struct HashingWriter<W> {
    sink: W,
    bytes: u64,
    sha256: Sha256,
}

impl<W> HashingWriter<W> {
    /// Writes to `sink`.
    pub(crate) fn new(sink: W) -> HashingWriter<W> {
        HashingWriter { sink, bytes: 0, sha256: Sha256::new() }
    }

    /// Returns the inner writer, the number of bytes written, and their SHA-256.
    pub(crate) fn finish(self) -> (W, u64, Sha) {
        (self.sink, self.bytes, self.sha256.finish())
    }
}

impl<W: Write> Write for HashingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.sink.write(bytes)?;
        if let Some(taken) = bytes.get(..written) {
            self.sha256.update(taken);
        }
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.sink.flush()
    }
}

/// Writes a VFS file sequentially.
pub(crate) struct FileSink<'f> {
    file: &'f dyn VfsFile,
    offset: u64,
}

impl<'f> FileSink<'f> {
    /// Writes `file` from `offset` on.
    pub(crate) fn at(file: &'f dyn VfsFile, offset: u64) -> FileSink<'f> {
        FileSink { file, offset }
    }
}

impl Write for FileSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(self.offset, bytes)?;
        // The disk works meanwhile, so the final sync is short.
        self.file.write_out(self.offset, bytes.len() as u64);
        self.offset += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
