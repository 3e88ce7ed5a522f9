//! Decides whether anything could cover the entries that an application has purged, for `backup` and `verify`.
//!
//! Only the application knows its state. raftlog can tell that a node has none, if it knows every file and
//! every key that the node has.

use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, LogIndex, LogState};
use raftlog_store::journal::resolved;
use raftlog_store::node_files::is_reserved;
use raftlog_store::open::app_files::usual_fastlog;
use raftlog_store::redb::other_tables::may_have_state_in_keys;
use raftlog_store::target::imported::{SUFFIX, export_number};
use raftlog_store::{Format, Input, Store, with_suffix};
use raftlog_vfs::{FileKind, Fs, parent_of};

use crate::backup::is_application_data;
use crate::compact::OLD_SUFFIX;

/// The endings or whole names of configuration files, scripts, keys, locks and notes.
const SETTINGS: [&str; 18] = [
    "toml", "yaml", "yml", "conf", "cfg", "ini", "env", "pem", "crt", "key", "pid", "lock", "txt",
    "md", "layout", "sh", "service", "node-id",
];

/// The index at which a group with this `state` begins, or at which an empty one continues, if it is known.
pub(crate) fn first_index(state: &LogState) -> Option<LogIndex> {
    match state.bounds {
        Some(bounds) => Some(bounds.first()),
        None => state.covered_id()?.index.next(),
    }
}

/// Whether a group has removed entries, and nothing in the `log` itself could take their place.
pub(crate) fn needs_state_beside(log: &dyn Store) -> bool {
    if log.other_contents().iter().any(|(_, rows)| *rows > 0) {
        return false;
    }
    let state_of = |group: &GroupId| log.state(group).ok();
    let mut lacks_start = false;
    for state in log.groups().unwrap_or_default().iter().filter_map(state_of) {
        // One group may have the keys of all.
        if may_have_state_in_keys(&state) {
            return false;
        }
        lacks_start |= first_index(&state) > Some(LogIndex(1)) && state.snapshot.is_none();
    }
    lacks_start
}

/// Tells the files that could be state from the log's own, and from those that raftlog leaves beside it.
pub(crate) struct Surroundings<'s> {
    fs: &'s dyn Fs,
    /// The real paths of the log, and of raftlog's copies of it.
    logs: Vec<PathBuf>,
}

impl<'s> Surroundings<'s> {
    pub fn of(fs: &'s dyn Fs, log: Input<'_>) -> Surroundings<'s> {
        let store = &log.description.store;
        let mut logs = Vec::from_iter(log.store.files().iter().map(|file| file.path.clone()));
        logs.extend([usual_fastlog(store), with_suffix(store, OLD_SUFFIX)]);
        // With a redb file for each group, the directory of the log is the node.
        if log.store.format() != Format::Redb {
            logs.push(store.clone());
        }
        if let Some(files) = log.app_files(fs) {
            let state = files.state.and_then(|state| state.path);
            logs.extend(files.old_log.filter(|old_log| Some(old_log) != state.as_ref()));
        }
        let mut logs = Vec::from_iter(logs.iter().map(|path| resolved(fs, path)));
        logs.sort();
        Surroundings { fs, logs }
    }

    /// Whether the `file` in the directory `root` could be a part of the application's state.
    pub fn could_be_state(&self, root: &Path, file: &Path) -> bool {
        let real = resolved(self.fs, file);
        let is_of_log = real.ancestors().any(|path| self.logs.binary_search(&path.into()).is_ok());
        let name = file.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        let is_setting = name.rsplit('.').next().is_some_and(|ending| SETTINGS.contains(&ending));
        let below = file.strip_prefix(root).unwrap_or(file);
        let is_empty = self.fs.metadata(file).is_ok_and(|found| found.size_bytes == 0);
        !is_of_log
            && !is_setting
            && !below.ancestors().any(is_retired)
            && !is_empty
            && is_application_data(self.fs, file)
    }

    /// Whether any file in or below `root` could be state. That includes what cannot be listed.
    fn may_have_state(&self, root: &Path) -> bool {
        let mut waiting = vec![root.to_owned()];
        while let Some(dir) = waiting.pop() {
            let Ok(paths) = self.fs.list(&dir) else { return true };
            for path in paths.into_iter().filter(|path| !is_reserved(self.fs, path)) {
                if self.fs.symlink_metadata(&path).is_ok_and(|found| found.kind == FileKind::Dir) {
                    waiting.push(path);
                } else if self.could_be_state(root, &path) {
                    return true;
                }
            }
        }
        false
    }
}

/// Whether `path` is a store that an import or an export has replaced.
fn is_retired(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let without_number = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    without_number.trim_end_matches('.').ends_with(SUFFIX) || export_number(path).is_some()
}

/// Whether the `log` of an application has removed entries that nothing in its node could replace.
pub(crate) fn is_uncovered(fs: &dyn Fs, log: Input<'_>) -> bool {
    let found = log.description;
    if !found.is_of_application() || !needs_state_beside(log.store) {
        return false;
    }
    let recorded = log.app_files(fs).and_then(|files| files.state);
    if recorded.is_some_and(|state| state.existing(fs).is_some()) {
        return false;
    }
    let is_log_named = found.path == found.store
        && (found.format != Format::Redb || fs.list(&found.path).is_err());
    let real_log = resolved(fs, &found.store);
    let named_log = if found.store.file_name().is_some() { &found.store } else { &real_log };
    let root = if is_log_named { parent_of(named_log) } else { &found.path };
    !Surroundings::of(fs, log).may_have_state(root)
}
