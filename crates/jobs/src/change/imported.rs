//! Finds the stores that an application has kept when it imported its logs into FastLog.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raftlog_store::target::placeholder::Placeholder;
use schemars::JsonSchema;
use serde::Serialize;

use crate::change::Node;
use crate::change::discard::size_of;
use crate::change::files::text;

/// The application's old store, from a copy of which a rollback with `export_to` starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ImportedStore {
    /// Where the rollback looks for the store.
    pub path: String,
    /// If false, a rollback restores only the log, without the store's other keys and tables.
    pub exists: bool,
    /// The size of its files.
    pub bytes: u64,
}

impl Node {
    /// The imported stores of the node's logs. No store is opened, so they may have any format.
    pub fn imported_stores(&self) -> Vec<ImportedStore> {
        let fs = self.fs();
        let placeholders = self
            .log_paths()
            .filter_map(|log| Placeholder::near(fs, &self.resolved(log), &self.home));
        let stores = BTreeSet::from_iter(placeholders.filter_map(|found| found.imported_store(fs)));
        let describe = |path: PathBuf| ImportedStore {
            path: text(&path),
            exists: fs.metadata(&path).is_ok(),
            bytes: size_of(fs, &[path]),
        };
        stores.into_iter().map(describe).collect()
    }
}
