//! Knows which files beside a log a node needs, so that a backup has them or says that it lacks them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::backup::file_list::{FileList, ListedFile};
use crate::model::remedy::{Loss, Procedure};
use crate::model::{FaultKind, Finding, IndexRange, LogIndex, Place, Remedy, Rule};
use crate::state_store::is_purged;
use crate::store::Input;
use crate::store::journal::resolved;
use crate::store::node_files::{NodeFiles, VOTE, state_names};
use crate::store::open::app_files::is_same_place;
use crate::store::{OpenStore, Recognised, Store};
use crate::vfs::{FileKind, Fs, parent_of};

const CANNOT_RESTORE: &str = "the node cannot be restored from this archive";
const SPLIT_STATE: &str = "the state machine that was moved to a separate file";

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

/// The error for an archive of `root` from which the node of `opened` cannot be restored, because the
/// snapshots or the vote are outside `root`.
pub(super) fn left_out_fault(fs: &dyn Fs, root: &Path, opened: &OpenStore) -> Option<Finding> {
    let OpenStore { store, description, .. } = opened;
    if description.has_free_names() {
        return None;
    }
    let root = fs.canonicalize(root).ok()?;
    let beside = fs.canonicalize(parent_of(&description.store)).ok()?;
    let top = description.data_dir.as_deref().and_then(|dir| fs.canonicalize(dir).ok());
    let top = top.unwrap_or_else(|| beside.clone());

    let needs_state = is_trimmed(store.as_ref());
    let is_log_alone = fs.canonicalize(&description.store).is_ok_and(|log| log == root);
    let server = description.server();
    if let Some(state) = server.and_then(|it| it.files.state_elsewhere).filter(|_| is_log_alone)
        && store.opening_findings().iter().any(|it| it.code == Rule::UNSEEN_SNAPSHOT)
    {
        return Some(cannot_restore(state, &root));
    }
    // Such a server cannot build its state from the log.
    let needs_state =
        needs_state || description.server().is_some_and(|it| it.files.state_file.is_some());
    let state = state_names();
    let always = server.map_or(&[][..], |server| server.files.always_needed);
    let names = state.iter().filter(|_| needs_state).chain(&VOTE).chain(always);
    let outside = beside.ancestors().filter(|dir| dir.starts_with(&top) && !dir.starts_with(&root));
    let paths = outside.flat_map(|dir| names.clone().map(move |name| dir.join(name)));
    let mut left_out: Vec<PathBuf> =
        paths.filter(|path| !root.starts_with(path) && holds_data(fs, path)).collect();
    if let Some(file) = description.stable_file().map(|file| resolved(fs, &file))
        && is_log_alone
        && holds_data(fs, &file)
        && !left_out.contains(&file)
    {
        left_out.push(file);
    }
    let name = |path: &PathBuf| path.strip_prefix(&top).unwrap_or(path).display().to_string();
    let names = left_out.iter().map(name).collect::<Vec<_>>().join(" and ");
    Some(cannot_restore(&names, left_out.first()?))
}

/// Whether the entries of `store` are not enough to rebuild its state machine.
pub(super) fn is_trimmed(store: &dyn Store) -> bool {
    let first_of = |group| {
        store.state(group).ok().and_then(|state| {
            let after_covered = state.covered_id().and_then(|id| id.index.next());
            state
                .bounds
                .map(IndexRange::first)
                .max(after_covered.filter(|_| state.bounds.is_none()))
        })
    };
    // An empty log may follow a snapshot too.
    let groups = store.groups().unwrap_or_default();
    groups.iter().any(|group| first_of(group).is_none_or(|first| first > LogIndex(1)))
}

/// The error for an archive of `root` with the files in `list`, if it lacks a part of the application that
/// has this FastLog.
pub(super) fn left_out_of_application(
    fs: &dyn Fs,
    root: &Path,
    list: &FileList,
    opened: &OpenStore,
) -> Option<Finding> {
    let files = Input::from(opened).app_files(fs)?;
    let is_packed = |path: &Path| {
        let real = resolved(fs, path);
        let is_in_path = |file: &ListedFile| resolved(fs, &file.path).starts_with(&real);
        list.files.iter().any(|file| file.path.starts_with(path))
            || list.files.iter().any(is_in_path)
    };
    let is_trimmed = is_trimmed(opened.store.as_ref());
    let is_log_alone = is_same_place(fs, root, &files.fastlog);
    let lacks_state = files.state.as_ref().is_some_and(|state| match state.existing(fs) {
        Some(path) => !is_packed(path) && (is_trimmed || !is_log_alone),
        // The store of an earlier release may be in the archive, in a format that raftlog does not know.
        None => {
            is_trimmed
                && state
                    .is_needed(is_log_alone || state.is_certain && is_purged(opened.store.as_ref()))
        }
    });
    let needed = if !is_packed(&files.fastlog) {
        format!("its FastLog {}", files.fastlog.display())
    } else if lacks_state && !files.has_dropped_state(fs) {
        SPLIT_STATE.to_owned()
    } else {
        let placeholder =
            files.placeholder.filter(|found| !is_log_alone && !is_packed(&found.path))?;
        format!("the files of its node in {}", parent_of(&placeholder.path).display())
    };
    let step = "Back up a directory that contains all files of the node, or add --alone if the rest is \
        backed up separately";
    let procedure = Procedure::sentence("back-up-state", Loss::Nothing, step);
    let finding = cannot_restore(&needed, &files.fastlog);
    Some(if is_log_alone { finding } else { finding.with_remedy(Remedy::from(procedure)) })
}

fn cannot_restore(needed: &str, file: &Path) -> Finding {
    lack(
        format!("{CANNOT_RESTORE}: the log needs {needed}, which the archive does not contain"),
        file,
    )
}

fn lack(found: String, file: &Path) -> Finding {
    let place = Place { file: file.into(), offset_bytes: 0, len_bytes: 0 };
    let expected = "the log with its snapshots and its vote".to_owned();
    Finding::new(Rule::GAP_AFTER_SNAPSHOT, FaultKind::Rule { expected, found })
        .at(place)
        .with_remedy(Remedy::BackUpAll)
}

/// The Raft state at or below `root`, beside a log with these files, of which `kept` lacks some.
pub(super) fn hidden_state(
    (real, kept): (&dyn Fs, &dyn Fs),
    root: &Path,
    log: &[PathBuf],
) -> Vec<PathBuf> {
    let above = log.iter().flat_map(|file| file.ancestors().skip(1));
    let dirs: BTreeSet<&Path> = above.filter(|dir| dir.starts_with(root)).collect();
    let names = state_names();
    let places = dirs.into_iter().flat_map(|dir| names.iter().map(move |name| dir.join(name)));
    let beside = places.filter(|place| !log.iter().any(|file| file.starts_with(place)));
    beside.filter(|place| hides_data(real, kept, place)).collect()
}

fn hides_data(real: &dyn Fs, kept: &dyn Fs, path: &Path) -> bool {
    // No server reads an unfinished snapshot.
    if path.extension().is_some_and(|end| end == "tmp") {
        return false;
    }
    if kept.symlink_metadata(path).is_err() {
        return holds_data(real, path);
    }
    real.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
        && real.list(path).is_ok_and(|names| names.iter().any(|it| hides_data(real, kept, it)))
}

/// The error for the `excluded` state. Only a verification shows whether it `is_needed`.
pub(super) fn excluded_fault(
    root: &Path,
    excluded: &[PathBuf],
    is_needed: bool,
) -> Option<Finding> {
    let name = |path: &PathBuf| path.strip_prefix(root).unwrap_or(path).display().to_string();
    let names = excluded.iter().map(name).collect::<Vec<_>>().join(" and ");
    let effect =
        if is_needed { CANNOT_RESTORE } else { "the node may not be restorable from this archive" };
    Some(lack(format!("{effect}: --exclude omits Raft state in {names}"), excluded.first()?))
}

/// Where term and vote may be, at or below `root`, for a log with these files.
pub(super) fn vote_files(fs: &dyn Fs, root: &Path, log: &[PathBuf]) -> Vec<PathBuf> {
    let above = log.iter().flat_map(|file| file.ancestors().skip(1));
    let dirs: BTreeSet<&Path> = above.filter(|dir| dir.starts_with(root)).collect();
    let names = dirs.into_iter().flat_map(|dir| fs.list(dir).unwrap_or_default());
    // SOFAJRaft has this file in a directory that its program names.
    let places = names.flat_map(|name| [name.join("raft_meta"), name]);
    places.filter(|place| VOTE.iter().any(|name| place.ends_with(name))).collect()
}

/// The paths below `root` to which links lead that stand for a log with these files, for a directory above
/// it, or for the server's files beside it.
pub(super) fn linked_state(fs: &dyn Fs, root: &Path, log: &[PathBuf]) -> Vec<PathBuf> {
    let Ok(real_root) = fs.canonicalize(root) else { return Vec::new() };
    let above = log.iter().flat_map(|file| file.ancestors().skip(1));
    let dirs: BTreeSet<&Path> = above.filter(|dir| dir.starts_with(root)).collect();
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

fn holds_data(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| match found.kind {
        FileKind::Dir => fs.list(path).is_ok_and(|names| !names.is_empty()),
        _ => found.size_bytes > 0,
    })
}
