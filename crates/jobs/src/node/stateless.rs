//! Recognises a directory that has nothing to lose.

use std::path::{Path, PathBuf};

use raftlog_store::open::app_files::has_no_rows;
use raftlog_vfs::{Fs, is_file_system_folder};

/// Whether no server has run on `dir` yet, or its application has removed all its groups. It may contain hidden
/// files, empty folders, redb files without rows, and folders of the file system such as `lost+found`.
pub fn has_no_state(fs: &dyn Fs, dir: &Path) -> bool {
    let is_stateless = |path: &PathBuf| {
        let is_hidden =
            path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        let is_empty_folder = || fs.list(path).is_ok_and(|names| names.is_empty());
        is_hidden || is_file_system_folder(fs, path) || is_empty_folder() || has_no_rows(fs, path)
    };
    fs.list(dir).is_ok_and(|paths| paths.iter().all(is_stateless))
}

/// Whether `dir` has no state, but has the redb files of an application. An unmounted disk has none.
pub fn is_drained(fs: &dyn Fs, dir: &Path) -> bool {
    let paths = fs.list(dir).unwrap_or_default();
    has_no_state(fs, dir) && paths.iter().any(|path| has_no_rows(fs, path))
}
