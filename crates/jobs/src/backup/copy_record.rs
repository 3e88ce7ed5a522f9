//! The file in a plain copy that says what was copied, and when. The scripts for one node read its path, too.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use raftlog_store::StoreError;
use raftlog_vfs::{Fs, OpenMode};

use crate::backup::file_list::FileList;
use crate::backup::{Error, io_error};

const NAME: &str = "source";
/// Room for three numbers and the longest path.
const BYTES_MAX: usize = 8 << 10;

/// Stored as a line with the numbers, and then the path.
pub(super) struct CopyRecord {
    pub created_unix_s: u64,
    pub files: u64,
    pub bytes: u64,
    /// Without symbolic links.
    pub source: PathBuf,
}

impl CopyRecord {
    pub fn write(&self, fs: &dyn Fs, copy: &Path) -> Result<(), Error> {
        let path = &copy.join(NAME);
        let mut text =
            format!("{} {} {}\n", self.created_unix_s, self.files, self.bytes).into_bytes();
        text.extend(self.source.as_os_str().as_bytes());
        let file = fs.open(path, OpenMode::CreateNew).map_err(io_error("create", path))?;
        file.write_at(0, &text).map_err(io_error("write", path))?;
        Ok(file.sync().map_err(io_error("sync", path))?)
    }

    /// Refuses a `copy` that was not made of `source`.
    pub fn read(fs: &dyn Fs, copy: &Path, source: &Path) -> Result<CopyRecord, Error> {
        let path = &copy.join(NAME);
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let mut text = vec![0; BYTES_MAX];
        let length = file.read_at(0, &mut text).map_err(io_error("read", path))?;
        text.truncate(length);
        let record = CopyRecord::parse(&text).ok_or_else(|| incomplete(copy))?;
        // The node may be gone by now.
        if record.source != fs.canonicalize(source).unwrap_or_else(|_| source.to_owned()) {
            return Err(Error::Store(StoreError::Refused {
                path: copy.to_owned(),
                what: format!("this is a copy of {}", record.source.display()),
                next_step: "give that path as the source of the backup".to_owned(),
            }));
        }
        Ok(record)
    }

    fn parse(text: &[u8]) -> Option<CopyRecord> {
        let mut lines = text.splitn(2, |byte| *byte == b'\n');
        let mut numbers = str::from_utf8(lines.next()?).ok()?.split(' ');
        let mut number = || numbers.next()?.parse().ok();
        let source = PathBuf::from(OsStr::from_bytes(lines.next()?));
        Some(CopyRecord { created_unix_s: number()?, files: number()?, bytes: number()?, source })
    }

    /// Refuses a `copy` in which files were removed, added or resized.
    pub fn check(&self, copy: &Path, found: &FileList) -> Result<(), Error> {
        if found.files.len() as u64 != self.files || found.bytes() != self.bytes {
            return Err(incomplete(copy));
        }
        Ok(())
    }
}

fn incomplete(copy: &Path) -> Error {
    Error::Store(StoreError::Refused {
        path: copy.to_owned(),
        what: "the files of this copy have changed since it was made".to_owned(),
        next_step: "move it elsewhere, and make a new backup of the node".to_owned(),
    })
}
