//! Reports the Raft state that an archive lacks, because it lies outside the source or is excluded.
//!
//! Such an archive is intact, but the node cannot be restored from it. The operator must learn that
//! when the backup is made, and not when it is needed.

use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{Code, FaultKind, Finding, Place, Remedy};
use raftlog_store::journal::resolved;
use raftlog_store::node_files::{VOTE, state_names};
use raftlog_store::open::app_files::is_same_place;
use raftlog_store::{Input, OpenStore};
use raftlog_vfs::{Fs, parent_of};

use crate::backup::file_list::{FileList, ListedFile};
use crate::backup::state::{holds_data, is_trimmed};
use crate::state_store::is_purged;

const CANNOT_RESTORE: &str = "the node cannot be restored from this archive";
const SPLIT_STATE: &str = "the state machine that was moved to a separate file";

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

    let is_trimmed = is_trimmed(store.as_ref());
    let is_log_alone = fs.canonicalize(&description.store).is_ok_and(|log| log == root);
    let server = description.server();
    if is_log_alone
        && let Some(state) = server.and_then(|server| server.files.state_elsewhere)
        && store.opening_findings().iter().any(|finding| finding.code == Code::UNSEEN_SNAPSHOT)
    {
        return Some(cannot_restore(state, &root));
    }
    // A server with a state file cannot rebuild its state even from a complete log.
    let has_state_file = server.is_some_and(|server| server.files.state_file.is_some());
    let state = if is_trimmed || has_state_file { state_names() } else { Vec::new() };
    let always = server.map_or(&[][..], |server| server.files.always_needed);
    let names = state.iter().chain(&VOTE).chain(always);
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
    Some(cannot_restore(&names_below(&top, &left_out), left_out.first()?))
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
        None if is_trimmed => {
            let is_known_purged = || state.is_certain && is_purged(opened.store.as_ref());
            state.is_needed(is_log_alone || is_known_purged())
        }
        None => false,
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

/// The error for the `excluded` state. Only a verification shows whether the state `is_needed`.
pub(super) fn excluded_fault(
    root: &Path,
    excluded: &[PathBuf],
    is_needed: bool,
) -> Option<Finding> {
    let names = names_below(root, excluded);
    let effect =
        if is_needed { CANNOT_RESTORE } else { "the node may not be restorable from this archive" };
    Some(lack(format!("{effect}: --exclude omits Raft state in {names}"), excluded.first()?))
}

/// The error for excluded `journals` of SQLite. Without them, a database lacks its latest writes, or is corrupt.
pub(super) fn excluded_journals_fault(root: &Path, journals: &[PathBuf]) -> Option<Finding> {
    let names = names_below(root, journals);
    let found = format!(
        "{CANNOT_RESTORE}: --exclude omits {names}, in which SQLite has the latest writes to its database"
    );
    let step = "Back up again, and exclude either the database too, or neither file";
    let procedure = Procedure::sentence("back-up-journal", Loss::Nothing, step);
    Some(lack(found, journals.first()?).with_remedy(Remedy::from(procedure)))
}

/// Lists `paths` for a message, each relative to `top`.
fn names_below(top: &Path, paths: &[PathBuf]) -> String {
    let name = |path: &PathBuf| path.strip_prefix(top).unwrap_or(path).display().to_string();
    paths.iter().map(name).collect::<Vec<_>>().join(" and ")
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
    Finding::new(Code::GAP_AFTER_SNAPSHOT, FaultKind::Rule { expected, found })
        .at(place)
        .with_remedy(Remedy::BackUpAll)
}
