//! Finds the files that this process must not open. Closing any descriptor of a file releases all the POSIX
//! locks that the process holds on it, such as those of SQLite, LMDB and RocksDB.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The files on which this process held a POSIX lock when they were searched for.
#[derive(Debug)]
pub struct OwnLocks {
    /// The device and inode of each file.
    identities: BTreeSet<(u64, u64)>,
}

impl OwnLocks {
    /// Finds none without procfs.
    pub fn find() -> OwnLocks {
        let mut identities = BTreeSet::new();
        for descriptor in fs::read_dir("/proc/self/fd").into_iter().flatten().flatten() {
            let info = PathBuf::from("/proc/self/fdinfo").join(descriptor.file_name());
            let info = fs::read_to_string(info).unwrap_or_default();
            if info.lines().any(|line| line.starts_with("lock:") && line.contains(" POSIX ")) {
                identities.extend(identity(&descriptor.path()));
            }
        }
        OwnLocks { identities }
    }

    /// Whether `path` leads to one of these files.
    pub fn covers(&self, path: &Path) -> bool {
        identity(path).is_some_and(|found| self.identities.contains(&found))
    }
}

fn identity(path: &Path) -> Option<(u64, u64)> {
    let found = fs::metadata(path).ok()?;
    Some((found.dev(), found.ino()))
}
