//! The folders that a file system keeps for itself among the user's files.

use std::path::Path;

use crate::{FileKind, Fs};

/// The folder in which fsck puts orphaned files. Only root can read it.
pub const LOST_AND_FOUND: &str = "lost+found";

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

/// As [`has_file_system_name`], but false for a regular file, which an application has written.
pub fn is_file_system_folder(fs: &dyn Fs, path: &Path) -> bool {
    has_file_system_name(path) && !fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File)
}
