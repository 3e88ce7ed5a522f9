//! Recognises and checks the redb file that a split has given to the state machine.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use crate::api::{Format, Level, RedbSchema, Store, StoreError};
use crate::formats::redb::holds_log;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{Progress, RedbFile, Whereabouts};
use raftlog_vfs::Fs;

/// What a FastLog records of that file.
pub struct SplitState {
    /// Only the name is reliable, because a conversion may be installed in another place.
    file: Option<PathBuf>,
    tables: Vec<String>,
}

impl SplitState {
    /// `None` unless tables with rows were split from this `log`.
    pub fn of(log: &dyn Store) -> Option<SplitState> {
        if log.format() != Format::FastLog {
            return None;
        }
        let note = RedbNote::read(&log.state(log.groups().ok()?.first()?).ok()?.note);
        if note.other_tables != Some(Whereabouts::SplitOff) || note.split_tables.is_empty() {
            return None;
        }
        Some(SplitState { file: note.other_tables_file.map(Into::into), tables: note.split_tables })
    }

    /// The name that the file got. An import does not record it.
    pub fn name(&self) -> Option<&OsStr> {
        self.file.as_ref()?.file_name()
    }

    /// The first redb file that has this name, or else one of the tables and no log. A file that has only
    /// the name comes last.
    pub fn find_in<'f>(&self, fs: &dyn Fs, files: &'f [PathBuf]) -> Option<&'f PathBuf> {
        let has_tables = |path: &&PathBuf| {
            let Ok(file) = RedbFile::open(fs, path) else { return false };
            self.tables.iter().any(|name| file.table(name).is_some())
                && matches!(holds_log(fs, path, &RedbSchema::default()), Ok(false))
        };
        let is_redb =
            |path: &&PathBuf| !matches!(RedbFile::open(fs, path), Err(StoreError::NotFound { .. }));
        let named = || files.iter().filter(|path| path.file_name() == self.name());
        named().find(is_redb).or_else(|| files.iter().find(has_tables)).or_else(|| named().next())
    }

    /// Checks the header of the file at `path`, and at the full `level` also its pages. It takes no lock.
    ///
    /// # Errors
    /// `Fault` if the file is damaged, and `NotFound` if it is not a redb file.
    pub fn check(
        fs: &dyn Fs,
        path: &Path,
        level: Level,
        progress: &mut Progress<'_>,
    ) -> Result<(), StoreError> {
        let file = RedbFile::open(fs, path)?;
        if level == Level::Full { file.check(progress) } else { Ok(()) }
    }
}
