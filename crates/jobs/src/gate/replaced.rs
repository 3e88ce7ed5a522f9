//! Finds the files and rows to which a restore gives other contents.
//!
//! No log shows whether they follow from its entries. They may be the node's own keys, or be newer than the
//! backup, so they need consent even if no entry is lost. A damaged file needs none.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftlog_model::Severity;
use raftlog_model::event::Observer;
use raftlog_store::StoreError;
use raftlog_store::embedded::StoreKind;
use raftlog_store::open::app_files::{check_redb_pages, is_same_place, kind_of_store};
use raftlog_vfs::Fs;

use super::application::Version;
use crate::change::Change;
use crate::node::logs::NodeLogs;
use crate::state_store::with_progress;

/// What a restore gives other contents, apart from the log.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Replaced {
    pub files: Vec<PathBuf>,
    /// The tables of the application with such a row.
    pub tables: Vec<String>,
    /// The keys that the application keeps in its log.
    pub keys: Vec<String>,
}

impl Replaced {
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty() && self.tables.is_empty() && self.keys.is_empty()
    }

    /// The files that `change` replaces in the node with the logs `before`.
    pub(super) fn of_files(fs: &dyn Fs, change: &Change, before: &NodeLogs) -> Replaced {
        let mut faulty = Vec::new();
        for findings in before.read.iter().map(|log| log.node.findings()) {
            let errors = findings.iter().filter(|finding| finding.severity == Severity::Error);
            faulty.extend(errors.filter_map(|error| error.file().map(Path::to_owned)));
        }
        let is_damaged = |file: &Path| {
            faulty.iter().any(|path| is_same_place(fs, path, file))
                || (kind_of_store(fs, file) == Some(StoreKind::Redb) && has_fault(fs, file))
        };
        let mut files = change.replaced_files.clone();
        files.retain(|file| !is_damaged(file));
        Replaced { files, ..Replaced::default() }
    }

    /// Adds the rows of an application, which then stand for their file.
    pub(super) fn add_rows(
        &mut self,
        before: Version<'_>,
        after: Version<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let fs = before.fs.as_ref();
        let own = before.own_rows();
        let new = after.own_rows();
        self.keys = own.keys_replaced_by(&new);
        let Some(file) = &own.file else { return Ok(()) };
        let tables =
            with_progress(fs, file, observer, |progress| own.tables_replaced_by(&new, progress))?;
        if let Some(tables) = tables {
            self.tables = tables;
            self.files.retain(|path| !is_same_place(fs, path, file));
        }
        Ok(())
    }
}

/// A redb file that raftlog cannot read, as that of a later release, may be intact.
fn has_fault(fs: &dyn Fs, file: &Path) -> bool {
    let checked = check_redb_pages(fs, file, &mut |_| ControlFlow::Continue(()));
    matches!(checked, Err(StoreError::Fault(_)))
}
