//! Finds the files beside a log that a node needs: its snapshots, its state machine and its vote.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, LogIndex};
use raftlog_store::node_files::{NodeFiles, VOTE, state_names};
use raftlog_store::{Recognised, Store};
use raftlog_vfs::{FileKind, Fs};

use crate::backup::uncovered;

/// Whether `path` is, holds or lies in something that the server of `node` is known to need: its Raft
/// state, its id or its keys.
pub fn is_needed_by_server(path: &Path, node: &Recognised) -> bool {
    NodeFiles::by_names(node).is_needed(path)
}

/// The snapshots and state beside the log `store`, whether the log needs them or not.
pub fn state_beside(fs: &dyn Fs, store: &Path) -> Vec<&'static str> {
    let mut names = state_names();
    names.retain(|name| holds_data(fs, &store.with_file_name(name)));
    names
}

/// Whether the entries of `store` are not enough to rebuild its state machine.
pub(super) fn is_trimmed(store: &dyn Store) -> bool {
    // An empty log may follow a snapshot too.
    let groups = store.groups().unwrap_or_default();
    groups.iter().any(|group| first_index(store, group).is_none_or(|first| first > LogIndex(1)))
}

/// Whether a group is known to begin after its first entry. An empty log may never have had one.
pub(super) fn has_removed_entries(store: &dyn Store) -> bool {
    let groups = store.groups().unwrap_or_default();
    groups.iter().any(|group| first_index(store, group).is_some_and(|first| first > LogIndex(1)))
}

fn first_index(store: &dyn Store, group: &GroupId) -> Option<LogIndex> {
    uncovered::first_index(&store.state(group).ok()?)
}

/// The directories at or below `root` that lie on the way to the files of the `log`.
fn directories_above<'l>(root: &Path, log: &'l [PathBuf]) -> BTreeSet<&'l Path> {
    let above = log.iter().flat_map(|file| file.ancestors().skip(1));
    above.filter(|dir| dir.starts_with(root)).collect()
}

/// The Raft state beside the files of the `log` that is excluded in whole or in part. `real` shows all
/// files below `root`, and `kept` only those that are not excluded.
pub(super) fn hidden_state(
    real: &dyn Fs,
    kept: &dyn Fs,
    root: &Path,
    log: &[PathBuf],
) -> Vec<PathBuf> {
    let dirs = directories_above(root, log);
    let names = state_names();
    let places = dirs.into_iter().flat_map(|dir| names.iter().map(move |name| dir.join(name)));
    let beside = places.filter(|place| !log.iter().any(|file| file.starts_with(place)));
    beside.filter(|place| hides_data(real, kept, place)).collect()
}

/// Whether `kept` lacks data that `real` has at or below `path`.
fn hides_data(real: &dyn Fs, kept: &dyn Fs, path: &Path) -> bool {
    // No server reads an unfinished snapshot.
    if path.extension().is_some_and(|end| end == "tmp") {
        return false;
    }
    if kept.symlink_metadata(path).is_err() {
        return holds_data(real, path);
    }
    real.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
        && real.list(path).is_ok_and(|names| names.iter().any(|name| hides_data(real, kept, name)))
}

/// Where term and vote may be, at or below `root`, for a log with these files.
pub(super) fn vote_files(fs: &dyn Fs, root: &Path, log: &[PathBuf]) -> Vec<PathBuf> {
    let dirs = directories_above(root, log);
    let names = dirs.into_iter().flat_map(|dir| fs.list(dir).unwrap_or_default());
    // SOFAJRaft has this file in a directory that its program names.
    let places = names.flat_map(|name| [name.join("raft_meta"), name]);
    places.filter(|place| VOTE.iter().any(|name| place.ends_with(name))).collect()
}

/// The paths below `root` that hold Raft state because a link leads to them. Such a link replaces a file
/// of the `log`, a directory above the log, or one of the server's files beside the log.
pub(super) fn linked_state(fs: &dyn Fs, root: &Path, log: &[PathBuf]) -> Vec<PathBuf> {
    let Ok(real_root) = fs.canonicalize(root) else { return Vec::new() };
    let dirs = directories_above(root, log);
    let mut places = Vec::new();
    for path in dirs.into_iter().flat_map(|dir| fs.list(dir).unwrap_or_default()) {
        let is_needed = |file: &PathBuf| NodeFiles::around(root, file).follows_link(&path);
        if fs.read_link(&path).is_ok()
            && log.iter().any(is_needed)
            && let Ok(real) = fs.canonicalize(&path)
            && let Ok(below) = real.strip_prefix(&real_root)
        {
            places.push(root.join(below));
        }
    }
    places
}

pub(super) fn holds_data(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| match found.kind {
        FileKind::Dir => fs.list(path).is_ok_and(|names| !names.is_empty()),
        _ => found.size_bytes > 0,
    })
}
