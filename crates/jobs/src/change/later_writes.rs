//! The script in which a change keeps the intact writes that its new log lacks.

use std::path::{Path, PathBuf};

use raftlog_store::journal::Recorded;
use raftlog_vfs::{Fs, parent_of};

pub(crate) const SCRIPT: &str = "later-writes.sh";
/// An empty file in the place of a script that could not be written.
pub(crate) const UNSAVED: &str = "later-writes.unsaved";

/// The script that `change` has saved.
pub fn later_writes_script(fs: &dyn Fs, change: &Recorded) -> Option<PathBuf> {
    let mut scripts = change.journal.work_dirs.iter().map(|dir| dir.join(SCRIPT));
    scripts.find(|script| fs.metadata(script).is_ok())
}

/// Whether a run of `script` has repeated all its writes. Such a run leaves a file beside the script.
pub(crate) fn has_run(fs: &dyn Fs, script: &Path) -> bool {
    let beside = fs.list(parent_of(script)).unwrap_or_default();
    beside.iter().any(|path| path.extension().is_some_and(|ending| ending == "complete"))
}

/// Whether `change` has left out intact writes that no script repeats.
pub(crate) fn has_unsaved_writes(fs: &dyn Fs, change: &Recorded) -> bool {
    change.journal.work_dirs.iter().any(|dir| fs.metadata(&dir.join(UNSAVED)).is_ok())
}
