//! The last step of a migration: gives the compared files their final names.

use std::path::{Path, PathBuf};

use raftlog_store::StoreError;
use raftlog_store::target::{Sealed, Target};
use raftlog_vfs::parent_of;

use crate::migrate::comparison::Verified;

/// The file into which a split has written the other tables.
pub(super) struct SplitFile {
    pub(super) sealed: Sealed,
    /// The final path.
    pub(super) path: PathBuf,
}

pub(super) fn publish(verified: Verified, target: &Target) -> Result<(), StoreError> {
    match verified.split_file {
        None => verified.log.publish().map(drop),
        Some(file) => publish_both(file, verified.log, target),
    }
}

/// The log gets its name last, so that it never exists without its state machine. If the log cannot
/// get its name, the split file is removed again.
fn publish_both(file: SplitFile, log: Sealed, target: &Target) -> Result<(), StoreError> {
    let fs = target.fs().as_ref();
    let identity = |path: &Path| fs.symlink_metadata(path).ok().map(|found| found.identity);
    let file_identity = identity(&file.sealed.partial());
    let log_identity = identity(&log.partial());
    let published = file.sealed.publish().and_then(|_| log.publish());
    let Err(error) = published else { return Ok(()) };

    // A failure may come before or after a rename, and another file may have taken a name. Only the
    // identity of the file at a final path shows whether that file is ours.
    let is_at = |path: &Path, own| identity(path).is_some_and(|found| Some(found) == own);
    let is_file_alone = !is_at(target.path(), log_identity) && is_at(&file.path, file_identity);
    if is_file_alone {
        // The first error is the one to report. The sync is not needed for safety, because a power
        // cut between the two renames leaves this file without the log too.
        let _result = fs.remove(&file.path).and_then(|()| fs.sync_dir(parent_of(&file.path)));
    }
    Err(error)
}
