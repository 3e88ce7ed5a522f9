//! Detects a program that writes to the source during a migration. The copy could then be a mixture
//! of old and new entries.

use std::path::{Path, PathBuf};

use raftlog_store::Store;
use raftlog_vfs::{Fs, Metadata};

use crate::migrate::Error;

/// The size, time and other metadata that the source's files had before the plan was made.
pub(super) struct SourceFiles<'f> {
    fs: &'f dyn Fs,
    before: Vec<(PathBuf, Option<Metadata>)>,
}

impl<'f> SourceFiles<'f> {
    pub(super) fn read(
        fs: &'f dyn Fs,
        store: &dyn Store,
        joined_file: Option<&Path>,
    ) -> SourceFiles<'f> {
        let paths = store.files().iter().map(|file| file.path.as_path()).chain(joined_file);
        let before = paths.map(|path| (path.to_owned(), fs.metadata(path).ok())).collect();
        SourceFiles { fs, before }
    }

    /// Reads the metadata of all files again, and reports the first file that has changed.
    pub(super) fn refuse_changed(&self) -> Result<(), Error> {
        let current: Vec<_> =
            self.before.iter().map(|(path, _)| self.fs.metadata(path).ok()).collect();
        for ((path, before), now) in self.before.iter().zip(current) {
            if now != *before {
                return Err(Error::SourceChanged { path: path.clone() });
            }
        }
        Ok(())
    }
}
