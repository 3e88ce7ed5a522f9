//! Reads the files of a zip archive.
//!
//! The `zip` crate holds the whole list of files in memory, and searches all of a cut archive for
//! it. So the end of the archive is checked here first, and the crate may read only so much.

use std::cell::Cell;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use memchr::memmem::rfind;
use raftlog_model::bytes::{u16_at, u64_at};
use raftlog_model::{Code, FaultKind, Finding, IoError, Place};
use raftlog_vfs::VfsFile;
use zip::ZipArchive;
use zip::read::{ArchiveOffset, Config};
use zip::result::ZipError;

use crate::archive::inflate::{Span, place, truncation_fault};
use crate::archive::{Error, member_place};

/// The records that end an archive, and where each has the number of files (APPNOTE 4.3.14, 4.3.16).
const END: &[u8] = b"PK\x05\x06";
const END_BYTES: usize = 22;
const COUNT_AT: usize = 10;
const END_64: &[u8] = b"PK\x06\x06";
const COUNT_64_AT: usize = 32;
/// These records, and a comment of up to 64 KiB.
const TAIL_BYTES: usize = 65 << 10;
/// Room for 20,000 files with names of 300 bytes.
const LIST_BYTES_MAX: u64 = 8 << 20;

/// Why an archive that may be sound is not read.
pub(crate) enum ZipRefusal {
    Encrypted,
    /// It is compressed with another method than deflate, or split into parts.
    Unsupported,
    TooManyNames,
}

/// Reads the next bytes of a file; 0 at its end, once its checksum has matched.
pub(crate) type ReadBytes<'r> = dyn FnMut(&mut [u8]) -> Result<usize, Error> + 'r;

/// Takes the name, the size and the bytes of a file.
type Visit<'v, E> = dyn FnMut(&str, u64, &mut ReadBytes<'_>) -> Result<(), E> + 'v;

/// An open zip archive.
pub(crate) struct Zip<'z> {
    file: &'z dyn VfsFile,
    path: &'z Path,
    size_bytes: u64,
    /// How much the crate may still read.
    bytes_left: Cell<u64>,
    /// Kept apart, so that an error of the disk is not reported as damage.
    read_error: Cell<Option<io::Error>>,
}

impl<'z> Zip<'z> {
    pub fn new(file: &'z dyn VfsFile, path: &'z Path, size_bytes: u64) -> Zip<'z> {
        let (bytes_left, read_error) = (Cell::new(LIST_BYTES_MAX), Cell::new(None));
        Zip { file, path, size_bytes, bytes_left, read_error }
    }

    /// Calls `visit` for every regular file.
    pub fn read<E: From<Error> + From<ZipRefusal>>(
        self,
        names_max: usize,
        visit: &mut Visit<'_, E>,
    ) -> Result<(), E> {
        let count = self.recorded_count()?;
        if count > names_max as u64 {
            return Err(ZipRefusal::TooManyNames.into());
        }
        // Otherwise an archive that is stored inside a cut one would be taken for it.
        let config = Config { archive_offset: ArchiveOffset::Known(0) };
        let reader = Cursor { zip: &self, offset: 0 };
        let mut archive =
            ZipArchive::with_config(config, reader).map_err(|error| self.failure::<E>(error))?;
        self.bytes_left.set(u64::MAX);
        // The crate shows only the last of two files with one name.
        if archive.len() as u64 != count || count == 0 {
            let why = format!("it declares {count} files, but lists {}", archive.len());
            return Err(self.damage(place(self.path, self.span()), &why).into());
        }
        for number in 0..archive.len() {
            if archive.by_index_raw(number).is_ok_and(|file| file.encrypted()) {
                return Err(ZipRefusal::Encrypted.into());
            }
            let mut file = archive.by_index(number).map_err(|error| self.failure::<E>(error))?;
            if !file.is_file() {
                continue;
            }
            let name = file.name().map_err(|error| self.failure::<E>(error))?;
            let name = name.replace('\\', "/");
            let size_bytes = file.size();
            let damage = |why: &str| self.damage(member_place(self.path, &name, size_bytes), why);
            let mut read_bytes = 0;
            visit(&name, size_bytes, &mut |buffer| {
                let count = file.read(buffer).map_err(|error| damage(&error.to_string()))?;
                read_bytes += count as u64;
                let ends_early = count == 0 && read_bytes < size_bytes;
                match ends_early || read_bytes > size_bytes {
                    true => Err(damage(&format!(
                        "a file does not have its recorded size of {size_bytes} bytes"
                    ))),
                    false => Ok(count),
                }
            })?;
        }
        Ok(())
    }

    /// The number of names, as the end of the archive records it.
    fn recorded_count(&self) -> Result<u64, Error> {
        let mut tail = vec![0; TAIL_BYTES];
        let read = self.file.read_at(self.size_bytes.saturating_sub(TAIL_BYTES as u64), &mut tail);
        tail.truncate(read.map_err(|error| IoError::new("read", self.path, error))?);
        let end = rfind(&tail, END).filter(|end| end + END_BYTES <= tail.len());
        let count = end.and_then(|end| u16_at(&tail, end + COUNT_AT));
        let count = count.ok_or_else(|| truncation_fault(self.path, self.span()))?;
        let end_64 = rfind(&tail, END_64).filter(|_| count == u16::MAX);
        Ok(end_64.and_then(|end| u64_at(&tail, end + COUNT_64_AT)).unwrap_or(count.into()))
    }

    fn span(&self) -> Span {
        Span { offset_bytes: 0, len_bytes: self.size_bytes }
    }

    fn failure<E: From<Error> + From<ZipRefusal>>(&self, error: ZipError) -> E {
        match error {
            ZipError::UnsupportedArchive(_) | ZipError::CompressionMethodNotSupported(_) => {
                ZipRefusal::Unsupported.into()
            }
            ZipError::Io(error) if error.kind() == io::ErrorKind::QuotaExceeded => {
                ZipRefusal::TooManyNames.into()
            }
            error => self.damage(place(self.path, self.span()), &error.to_string()).into(),
        }
    }

    fn damage(&self, place: Place, why: &str) -> Error {
        if let Some(error) = self.read_error.take() {
            return IoError::new("read", self.path, error).into();
        }
        let kind = FaultKind::Field {
            what: "the zip archive",
            expected: "files with the sizes and checksums that the archive lists".to_owned(),
            found: format!("damaged: {why}"),
        };
        Finding::new(Code::DAMAGE, kind).at(place).into()
    }
}

/// The archive as the crate reads it.
struct Cursor<'c, 'z> {
    zip: &'c Zip<'z>,
    offset: u64,
}

impl Read for Cursor<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Zip { file, size_bytes, bytes_left, read_error, .. } = self.zip;
        // The system would refuse a damaged offset with an error of its own.
        if self.offset >= *size_bytes {
            return Ok(0);
        }
        let count = file.read_at(self.offset, buffer).map_err(|error| {
            read_error.set(Some(error));
            io::ErrorKind::Other
        })?;
        let left = bytes_left.get().checked_sub(count as u64);
        bytes_left.set(left.ok_or(io::ErrorKind::QuotaExceeded)?);
        self.offset += count as u64;
        Ok(count)
    }
}

impl Seek for Cursor<'_, '_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let offset = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::End(by) => self.zip.size_bytes.checked_add_signed(by),
            SeekFrom::Current(by) => self.offset.checked_add_signed(by),
        };
        self.offset = offset.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.offset)
    }
}
