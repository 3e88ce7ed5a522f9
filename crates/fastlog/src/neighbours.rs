//! Refuses to create a log if the node's real log may be somewhere else. A wrong path or a disk that is
//! not mounted would otherwise give the node an empty log, with which it could vote twice in one term.
//!
//! Also refuses to open a converted log beside its source, on which the old build could still start.

use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::error::{Error, Refusal};
use crate::paths::is_same_place;
use crate::placeholder::{self, Contents};
use raftlog_model::IoError;
use raftlog_vfs::os::{OsFs, OwnLocks};
use raftlog_vfs::{Vfs, parent_of};

/// Follows the name of a store that an import has retired, and may be followed by a number.
const IMPORTED_SUFFIX: &str = ".imported";
/// Precedes the path of the source in the note of a converted group. The note is compact JSON, and this is
/// the only part of it that the engine reads.
const SOURCE_FIELD: &str = r#""old_log":""#;

/// What the application has declared about the files beside its log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbours {
    /// Files that are not this node's log.
    pub(crate) named: Vec<PathBuf>,
    pub(crate) allows_other_logs: bool,
    /// The path of the log that the FastLog replaces. Its directory is searched too.
    pub(crate) old_log: Option<PathBuf>,
}

impl Neighbours {
    /// Checks that a log may be created in `new`.
    pub(crate) fn check(&self, vfs: &dyn Vfs, new: &Path) -> Result<(), Error> {
        let mut dirs = vec![parent_of(new)];
        dirs.extend(self.old_log.as_deref().map(parent_of));
        dirs.dedup();
        // Reading such a file would release its lock. redb takes no POSIX locks.
        let own_locks = OwnLocks::find();
        for dir in dirs {
            let paths = match vfs.list(dir) {
                Ok(paths) => paths,
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(IoError::new("list", dir, error).into()),
            };
            for path in &paths {
                if !own_locks.covers(path) {
                    self.check_file(vfs, path, new)?;
                }
            }
        }
        Ok(())
    }

    /// Checks that the log in `dir`, of which a group has this `note`, is not beside the redb file from
    /// which it was converted. A conversion in another directory may be a trial, and passes.
    pub(crate) fn check_source(&self, vfs: &dyn Vfs, dir: &Path, note: &[u8]) -> Result<(), Error> {
        let Some(name) = source_name(note) else { return Ok(()) };
        let source = dir.with_file_name(name);
        if self.allows_other_logs || self.is_named(&source) {
            return Ok(());
        }
        let Ok(head) = placeholder::read_head(vfs, &source) else { return Ok(()) };
        let is_placeholder = Contents::parse(&OsFs, &source, &head).is_some();
        if head.starts_with(&placeholder::MAGIC) && !is_placeholder {
            return Err(Refusal::BesideSource { source_log: source }.into());
        }
        Ok(())
    }

    /// A [`Vfs`] cannot resolve links, so paths are resolved on the real file system. Paths that do not
    /// exist there are compared as they are spelled.
    fn is_named(&self, path: &Path) -> bool {
        self.named.iter().any(|named| is_same_place(&OsFs, named, path))
    }

    fn check_file(&self, vfs: &dyn Vfs, path: &Path, new: &Path) -> Result<(), Error> {
        if self.is_named(path) || is_retired(path) {
            return Ok(());
        }
        // The application cannot have kept its log in a file that it cannot read.
        let Ok(head) = placeholder::read_head(vfs, path) else { return Ok(()) };
        if let Some(found) = Contents::parse(&OsFs, path, &head)
            && is_same_place(&OsFs, &found.fastlog, new)
        {
            return Err(lost_log(path));
        }
        // A placeholder has this magic number too.
        if head.starts_with(&placeholder::MAGIC) && !self.allows_other_logs {
            return Err(Refusal::OtherLog { found: path.to_owned() }.into());
        }
        Ok(())
    }
}

/// The error for a `placeholder` whose log is missing.
pub(crate) fn lost_log(placeholder: &Path) -> Error {
    Error::NotFound {
        path: placeholder.to_owned(),
        reason: "this placeholder shows that the node has had a FastLog, but the FastLog is missing. \
                 Check its path, mount its disk or restore a backup: with an empty log the node could \
                 vote twice",
    }
}

/// The file name of the source that the `note` of a converted group records.
fn source_name(note: &[u8]) -> Option<&OsStr> {
    let (_, rest) = str::from_utf8(note).ok()?.split_once(SOURCE_FIELD)?;
    let (path, _) = rest.split_once('"')?;
    Path::new(path).file_name()
}

fn is_retired(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let without_number = name.trim_end_matches(|last: char| last.is_ascii_digit() || last == '.');
    without_number.ends_with(IMPORTED_SUFFIX)
}
