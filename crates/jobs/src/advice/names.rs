//! Names for the files that a suggested command creates.

use std::path::{Path, PathBuf};

use raftlog_store::unused_name;
use raftlog_vfs::os::OsFs;

/// `path` with `suffix` appended. If that file exists, a number is added, so that the command neither
/// fails nor overwrites it.
pub fn new_path(path: &Path, suffix: &str) -> PathBuf {
    unused_name(&OsFs, path, suffix)
}

/// `path` under a name to which a suffix can be added: `.` has none.
pub fn beside(path: &Path) -> PathBuf {
    match path.file_name() {
        Some(_) => path.to_owned(),
        None => path.canonicalize().unwrap_or_else(|_| path.to_owned()),
    }
}

/// A name for what is saved from `subject`: in the current directory, unless that is inside it.
pub fn subject_name(subject: &Path) -> PathBuf {
    let node = subject.canonicalize().unwrap_or_else(|_| subject.to_owned());
    match Path::new(".").canonicalize().is_ok_and(|here| here.starts_with(&node)) {
        true => node,
        false => beside(subject).file_name().unwrap_or("node".as_ref()).into(),
    }
}
