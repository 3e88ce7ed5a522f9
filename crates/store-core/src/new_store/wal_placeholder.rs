//! The symbolic link that takes the name `raft.db` after the log has moved to raft-wal.
//!
//! If the name were free, a server that lacks the release or the setting for raft-wal would create an
//! empty log. Any file with that name would keep the other servers from opening raft-wal. So the
//! placeholder is a link into a directory that does not exist: `os.Stat` reports that there is no such
//! file, and BoltDB cannot create one.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use raftlog_vfs::{Fs, Owner};

/// The name of the placeholder.
pub(crate) const NAME: &str = "raft.db";
/// The name of the log beside it.
pub const LOG_NAME: &str = "wal";
/// Stored placeholders are recognised by this text, so it never changes.
const TARGET: &str = "raftlog-placeholder/the-log-has-moved-to-wal";

/// The path of the placeholder for the raft-wal directory `log`; `None` if no server looks for that.
pub fn beside(log: &Path) -> Option<PathBuf> {
    log.ends_with(LOG_NAME).then(|| log.with_file_name(NAME))
}

/// Whether `path` is a placeholder.
pub fn is_at(fs: &dyn Fs, path: &Path) -> bool {
    path.ends_with(NAME)
        && fs.read_link(path).is_ok_and(|target| target == Path::new(TARGET))
        && fs.metadata(path).is_err()
}

/// Creates a placeholder. Returns false if the file system has no symbolic links.
///
/// # Errors
/// When the link cannot be created for another reason.
pub fn create(fs: &dyn Fs, path: &Path, owner: Owner) -> io::Result<bool> {
    match fs.symlink(path, Path::new(TARGET), owner) {
        Ok(()) => Ok(true),
        Err(error) => match error.kind() {
            // symlink(2) reports such a file system with EPERM.
            ErrorKind::Unsupported | ErrorKind::PermissionDenied => Ok(false),
            _ => Err(error),
        },
    }
}
