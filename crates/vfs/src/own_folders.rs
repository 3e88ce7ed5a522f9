//! The folders that a file system or raftlog keeps for itself among the user's files.

use std::path::{Path, PathBuf};

use crate::{FileKind, Fs, parent_of};

/// The folder in which fsck puts orphaned files. Only root can read it.
const LOST_AND_FOUND: &str = "lost+found";

/// The folder of a node in which raftlog prepares its changes, and keeps the files that they replace.
pub const CHANGES_FOLDER: &str = ".raftlog";

/// The folders with snapshots of the file system, which hold earlier copies of every file.
const SNAPSHOT_FOLDERS: [&str; 8] = [
    ".zfs",               // ZFS
    ".snapshot",          // NetApp and Isilon
    "~snapshot",          // NetApp over SMB
    ".snapshots",         // snapper and GPFS
    ".snap",              // CephFS and UFS
    ".snaps",             // GlusterFS
    "#snapshot",          // Synology
    "@Recently-Snapshot", // QNAP
];

/// Whether `path` has the name of a folder of the file system. The directories above it do not count, so
/// an operator can name a node inside a snapshot.
pub fn has_file_system_name(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name == LOST_AND_FOUND || SNAPSHOT_FOLDERS.contains(&name))
}

/// As [`has_file_system_name`], but false for what an application has written under such a name.
pub fn is_file_system_folder<F: Fs + ?Sized>(fs: &F, path: &Path) -> bool {
    if !has_file_system_name(path) {
        return false;
    }
    let Ok(found) = fs.metadata(path) else { return true };
    if found.kind == FileKind::File {
        return false;
    }
    let suits_application =
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".snap"));
    !suits_application || has_copies_of_parent(fs, path, found.identity.0)
}

/// Whether `folder`, which is on `device`, has only directories that are snapshots of the one above it.
fn has_copies_of_parent<F: Fs + ?Sized>(fs: &F, folder: &Path, device: u64) -> bool {
    let Ok(snapshots) = fs.list(folder) else { return true };
    let is_file =
        |path: &PathBuf| fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    if snapshots.iter().any(is_file) {
        return false;
    }
    let parent = parent_of(folder);
    let is_mounted = fs.metadata(parent).is_ok_and(|found| found.identity.0 != device);
    let is_hidden = |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let mut beside = fs.list(parent).unwrap_or_default();
    beside.retain(|path| !is_hidden(path) && !has_file_system_name(path));
    let repeats_parent = |snapshot: &PathBuf| {
        // snapper has each snapshot in a further directory.
        let inside = fs.list(&snapshot.join("snapshot")).or_else(|_| fs.list(snapshot));
        let Ok(inside) = inside else { return true };
        inside
            .iter()
            .filter_map(|path| path.file_name())
            .any(|name| fs.symlink_metadata(&parent.join(name)).is_ok())
    };
    is_mounted || beside.is_empty() || snapshots.iter().any(repeats_parent)
}
