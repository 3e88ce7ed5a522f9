//! Refuses to create a log if the node's real log may be somewhere else. A wrong path or a disk that is
//! not mounted would otherwise give the node an empty log, with which it could vote twice in one term.
//!
//! Also refuses to open a converted log while the old build could still start on its source.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::error::{Error, Refusal};
use crate::node_record::{NodeRecord, moved_along};
use crate::paths::is_same_place;
use crate::placeholder::{self, Contents};
use crate::redb_tables::row_count;
use raftlog_model::IoError;
use raftlog_vfs::os::{OsFs, OwnLocks};
use raftlog_vfs::{Fs, OpenMode, Vfs, parent_of};

/// Follows the name of a store that an import has retired, and may be followed by a number.
const IMPORTED_SUFFIX: &str = ".imported";
/// Of a source with a file for each group, so many files are examined.
const SOURCE_FILES_MAX: usize = 64;
/// The sticky bit, and the right of all users to write.
const SHARED_MODE: u32 = 0o1002;

/// What the application has declared about the files beside its log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Neighbours {
    /// Files that are not this node's log.
    pub(crate) named: Vec<PathBuf>,
    pub(crate) allows_other_logs: bool,
    pub(crate) is_trial: bool,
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
            let is_shared = is_shared_temporary_dir(&OsFs, dir);
            for path in paths.iter().filter(|path| !own_locks.covers(path)) {
                let is_namesake = path.file_name() == new.file_stem();
                let may_be_unrelated = self.allows_other_logs || (is_shared && !is_namesake);
                self.check_file(vfs, path, new, may_be_unrelated)?;
            }
        }
        Ok(())
    }

    /// Checks that the old build cannot start on the redb log from which the log in `dir` was converted. A
    /// group of that log has this `note`.
    pub(crate) fn check_source(&self, vfs: &dyn Vfs, dir: &Path, note: &[u8]) -> Result<(), Error> {
        let Some(record) = NodeRecord::in_note(note).filter(|_| !self.is_trial) else {
            return Ok(());
        };
        let Some(recorded) = record.path("old_log") else { return Ok(()) };
        let beside = dir.with_file_name(recorded.file_name().unwrap_or_default());
        let tables = SourceTables::of(&record);
        let usable = if tables.entries.is_empty() {
            // Earlier releases have recorded no tables, and let a log in another directory run.
            Some(beside).filter(|path| !self.allows_other_logs && redb_header(vfs, path).is_some())
        } else {
            // The copy of a node has a file of its own, which may be a placeholder.
            let moved = record.fastlog().map(|then| moved_along(&recorded, &then, dir));
            let exists = |path: &PathBuf| {
                vfs.list(path).is_ok() || placeholder::read_head(vfs, path).is_ok()
            };
            let source = moved.filter(exists).unwrap_or(recorded);
            [beside, source]
                .into_iter()
                .find(|path| !self.is_named(path) && tables.are_at(vfs, path))
        };
        match usable.filter(|path| !self.is_named(path)) {
            Some(source_log) => {
                Err(Refusal::BesideSource { source_log, fastlog: dir.to_owned() }.into())
            }
            None => Ok(()),
        }
    }

    /// A [`Vfs`] cannot resolve links, so paths are resolved on the real file system. Paths that do not
    /// exist there are compared as they are spelled.
    fn is_named(&self, path: &Path) -> bool {
        self.named.iter().any(|named| is_same_place(&OsFs, named, path))
    }

    fn check_file(
        &self,
        vfs: &dyn Vfs,
        path: &Path,
        new: &Path,
        may_be_unrelated: bool,
    ) -> Result<(), Error> {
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
        if head.starts_with(&placeholder::MAGIC) && !may_be_unrelated {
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

/// Whether `dir` is a directory such as `/tmp`, in which the files of other programs say nothing about a node.
#[doc(hidden)]
pub fn is_shared_temporary_dir(fs: &dyn Fs, dir: &Path) -> bool {
    fs.metadata(dir).is_ok_and(|found| found.mode & SHARED_MODE == SHARED_MODE)
}

/// Some tables that had the log in the source of a conversion.
struct SourceTables {
    entries: Vec<String>,
    records: Vec<String>,
}

impl SourceTables {
    fn of(record: &NodeRecord<'_>) -> SourceTables {
        SourceTables {
            entries: record.names("source_entries"),
            records: record.names("source_records"),
        }
    }

    /// Whether the file at `path`, or a file in that directory, still has the log.
    fn are_at(&self, vfs: &dyn Vfs, path: &Path) -> bool {
        let files = vfs.list(path).unwrap_or_else(|_| vec![path.to_owned()]);
        let own_locks = OwnLocks::find();
        let unlocked = files.iter().filter(|file| !own_locks.covers(file));
        unlocked.take(SOURCE_FILES_MAX).any(|file| self.are_in(vfs, file))
    }

    /// A log may have purged all its entries. Without their table, the records are a state machine's.
    fn are_in(&self, vfs: &dyn Vfs, path: &Path) -> bool {
        let Some(header) = redb_header(vfs, path) else { return false };
        let Ok(file) = vfs.open(path, OpenMode::Read) else { return false };
        let rows = |table: &String| row_count(file.as_ref(), &header, table);
        self.entries.iter().any(|table| rows(table).is_some())
            && self.entries.iter().chain(&self.records).any(|table| rows(table) > Some(0))
    }
}

/// The first page of the file at `path`, if that is a redb file and no placeholder.
fn redb_header(vfs: &dyn Vfs, path: &Path) -> Option<Vec<u8>> {
    let head = placeholder::read_head(vfs, path).ok()?;
    let is_redb = head.starts_with(&placeholder::MAGIC) && placeholder::moved_to(&head).is_none();
    is_redb.then_some(head)
}

fn is_retired(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let without_number = name.trim_end_matches(|last: char| last.is_ascii_digit() || last == '.');
    without_number.ends_with(IMPORTED_SUFFIX)
}
