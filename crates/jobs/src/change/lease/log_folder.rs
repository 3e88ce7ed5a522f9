//! A log that a server keeps outside its data directory is shown inside a folder of the node, which a
//! wiped directory lacks. The log must be visible before the node is locked and a change is planned,
//! so creating that folder cannot be one of the change's actions.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::IoError;
use raftlog_store::StoreError;
use raftlog_store::servers::{all, usual_place_of_log};
use raftlog_store::target::Ownership;
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Fs, parent_of};

use crate::change::Lease;

impl Lease<'_> {
    /// Runs `change` on a file system in which `node` has the folder for its log. A dry run creates
    /// nothing, and a change that fails leaves no empty folder behind.
    ///
    /// # Errors
    /// If the folder cannot be created. The inner result is that of `change`.
    pub fn with_log_folder<E>(
        fs: &Arc<dyn Fs>,
        node: &Path,
        dry_run: bool,
        change: impl FnOnce(Arc<dyn Fs>) -> Result<(), E>,
    ) -> Result<Result<(), E>, StoreError> {
        let mut fs = Arc::clone(fs);
        let Some(folder) = missing_folder(fs.as_ref(), node) else { return Ok(change(fs)) };
        if dry_run {
            fs = Arc::new(Overlay::new(fs));
        }
        fs.create_dir(&folder).map_err(|error| IoError::new("create", &folder, error))?;
        let done = complete(fs.as_ref(), node, &folder).map(|()| change(Arc::clone(&fs)));
        if !matches!(done, Ok(Ok(()))) {
            let _fails_unless_empty = fs.remove_dir(&folder);
        }
        done
    }
}

fn missing_folder(fs: &dyn Fs, node: &Path) -> Option<PathBuf> {
    if usual_place_of_log(fs, node).is_some() {
        return None;
    }
    let server = all().find(|server| server.files.state_elsewhere.is_some())?;
    Some(node.join(parent_of(Path::new(server.files.raft_state.first()?))))
}

/// Gives the new `folder` the owner of `node`, durably.
fn complete(fs: &dyn Fs, node: &Path, folder: &Path) -> Result<(), StoreError> {
    Ownership::of(fs, node)?.apply(fs, folder)?;
    Ok(fs.sync_dir(node).map_err(|error| IoError::new("sync", node, error))?)
}
