//! Finds the stores that an application has kept when it imported its logs into FastLog.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::change::Node;
use crate::change::discard::size_of;
use crate::store::journal::resolved;
use crate::store::target::{imported, placeholder};
use crate::vfs::parent_of;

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
        let fs = self.fs.as_ref();
        let logs: BTreeSet<PathBuf> = self.logs.iter().map(|log| resolved(fs, &log.path)).collect();
        let dirs: BTreeSet<&Path> =
            logs.iter().map(|log| parent_of(log)).chain([self.home.as_path()]).collect();
        let is_placeholder = |path: &PathBuf| {
            fs.metadata(path).is_ok_and(|it| it.size_bytes == placeholder::BYTES as u64)
                && matches!(placeholder::read(fs, path), Ok(Some(log)) if logs.contains(&resolved(fs, &log)))
        };
        let names = dirs.into_iter().flat_map(|dir| fs.list(dir).unwrap_or_default());
        let stores: BTreeSet<PathBuf> = names
            .filter(is_placeholder)
            .filter_map(|old| imported::store_of(fs, &old).ok()?)
            .collect();
        let describe = |path: PathBuf| ImportedStore {
            path: path.to_string_lossy().into_owned(),
            exists: fs.metadata(&path).is_ok(),
            bytes: size_of(fs, &[path]),
        };
        stores.into_iter().map(describe).collect()
    }
}
