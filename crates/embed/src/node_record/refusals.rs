//! Refuses to start a node on files that do not belong together: the log of another node, a usable old
//! log, the wrong store of the state machine, or none.

use std::path::Path;

use crate::error::{Error, warn};
use crate::files::Files;
use crate::neighbours::is_declared;
use crate::node_record::groups_of;
use crate::settings::Settings;
use raftlog_fastlog::FastLog;
use raftlog_store_core::app_files::{AppFiles, StateStore, continues_state, purged_up_to};
use raftlog_store_core::formats::embedded::StoreKind;
use raftlog_store_core::io::paths::{absolute, is_same_place};
use raftlog_store_core::io::shell::quoted_path;
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::parent_of;

/// Runs every check of this module. `files` are the node's files as the FastLog records them.
pub(super) fn check_start(
    settings: &Settings,
    engine: &FastLog,
    files: &AppFiles,
) -> Result<(), Error> {
    refuse_linked_copy(settings, files)?;
    if let Some(old_log) = &settings.old_log {
        files.refuse_other_node(settings.fs.as_ref(), old_log)?;
    }
    refuse_usable_old_log(settings, files)?;
    refuse_other_state(settings, engine, files)?;
    refuse_lost_state(settings, engine, files)
}

/// Refuses the copy of a node that still links to the FastLog of the original. The application does not
/// say which directory is its node, so every directory above the log is checked.
pub(crate) fn refuse_linked_copy(settings: &Settings, files: &AppFiles) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    for node in absolute(fs, &settings.path).ancestors().skip(1) {
        files.refuse_linked_copy(fs, node)?;
    }
    Ok(())
}

/// Refuses a FastLog whose old log is still beside it. The old application could start on that log at any
/// time, without the later writes and votes.
fn refuse_usable_old_log(settings: &Settings, files: &AppFiles) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    // The engine has checked the source of such a conversion.
    let knows_source =
        files.record.as_ref().is_some_and(|record| !record.source_entries.is_empty());
    if knows_source || settings.is_trial {
        return Ok(());
    }
    let unrecorded = files.log_of_old_build(fs).filter(|path| !is_declared(settings, path));
    let Some(old_log) = files.old_log.as_ref().or(unrecorded.as_ref()) else {
        return Ok(());
    };
    // Earlier releases let a conversion into another directory run.
    let is_beside = is_same_place(fs, parent_of(old_log), parent_of(&settings.path));
    if !is_beside || Placeholder::at(fs, old_log).is_some() {
        return Ok(());
    }
    if !Files(&settings.fs).holds_data(old_log)? {
        return Ok(());
    }
    Err(usable_old_log(old_log, &settings.path))
}

/// The refusal of a `fastlog` on whose `old_log` the old application could still start.
pub(crate) fn usable_old_log(old_log: &Path, fastlog: &Path) -> Error {
    let what = format!(
        "expected a placeholder at {}, but found the old log. The old application could still start on \
         it, and vote twice. To disable the old log and keep this FastLog, {}. If this FastLog is only a \
         test copy, open it with `trial()`",
        old_log.display(),
        upgrade_step(old_log, fastlog)
    );
    Error::refused(fastlog, what)
}

/// Refuses the store that the application declares for its state machine, if the recorded store
/// exists at another path and may be more recent.
pub(crate) fn refuse_other_state(
    settings: &Settings,
    engine: &FastLog,
    files: &AppFiles,
) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    let Some(declared) = &settings.other_tables else { return Ok(()) };
    let Some(state) = &files.state else { return Ok(()) };
    refuse_state_of_original(settings, files, state, declared)?;

    // An application that declared no store at its last start may have run on another store for a
    // long time, so the recorded path proves nothing.
    let was_declared = files.record.as_ref().is_some_and(|record| record.is_state_declared);
    if files.was_opened && !was_declared {
        return Ok(());
    }
    // Once the application has used the recorded store, even an exact copy of it is refused. The copy
    // may belong to a trial, which must not take over the log.
    let is_in_use = was_declared && !state.is_of_original;
    let conflicting = match state.existing(fs) {
        Some(recorded) if is_in_use && !is_same_place(fs, recorded, declared) => Some(recorded),
        _ => state.contradicts(fs, declared),
    };
    let Some(recorded) = conflicting else { return Ok(()) };

    // A store that has applied more entries is accepted, but only in the same directory. Elsewhere, or
    // beside other logs, a store that fits this log may still belong to another log.
    let is_of_node =
        !settings.has_neighbours && is_same_place(fs, parent_of(recorded), parent_of(declared));
    let groups = Vec::from_iter(groups_of(engine).map(|(id, _, state)| (id, state)));
    if was_declared && is_of_node && continues_state(fs, declared, recorded, &groups) {
        return Ok(());
    }
    let recorded = recorded.display();
    let what = format!(
        "expected the state machine of {}, but that log records that its state machine is in {recorded}. \
         If the store at this path is current, move {recorded} out of the directory. If {recorded} is \
         current, rename it to this path, or pass it to `other_tables_to`. A trial needs its own \
         copy of the log too",
        settings.path.display()
    );
    Err(Error::refused(declared, what))
}

/// Refuses the copy of a node that declares the state machine of the original node.
fn refuse_state_of_original(
    settings: &Settings,
    files: &AppFiles,
    state: &StateStore,
    declared: &Path,
) -> Result<(), Error> {
    let Some(original) = &files.original else { return Ok(()) };
    // Without a placeholder of its own, the FastLog alone may have been copied to another disk.
    if files.placeholder.is_none() || !state.is_of_original {
        return Ok(());
    }
    let Some(recorded) = &state.path else { return Ok(()) };
    if !is_same_place(settings.fs.as_ref(), recorded, declared) {
        return Ok(());
    }
    let what = format!(
        "expected this node's own state machine, but it belongs to the log {}, of which this \
         node is a copy. For a trial, copy this store too. If the node has moved for good, \
         rename the old directory",
        original.display()
    );
    Err(Error::refused(declared, what))
}

/// Refuses a start without the state machine's store. The program would create an empty store, and an
/// export would take that for the node's data. Even a complete log lacks keys such as a cluster id, so
/// the operator must ask for a rebuild, by putting an empty file or directory at the path.
fn refuse_lost_state(settings: &Settings, engine: &FastLog, files: &AppFiles) -> Result<(), Error> {
    let Some(declared) = &settings.other_tables else { return Ok(()) };
    let Some(state) = &files.state else { return Ok(()) };
    let disk = Files(&settings.fs);
    let is_purged = groups_of(engine).any(|(.., group)| purged_up_to(&group).is_some());
    if disk.holds_store(declared)? || !state.is_needed(is_purged) {
        return Ok(());
    }
    let is_redb = state.kind == Some(StoreKind::Redb);
    // A redb file always has bytes, but another kind of store may have been empty all along.
    let has_lost_contents = is_purged && is_redb;
    if disk.exists(declared)? && !has_lost_contents {
        if is_redb {
            let what = "the store of the state machine is empty, so it is rebuilt from the log, \
                without any keys that do not come from the log";
            warn(declared, what);
        }
        return Ok(());
    }
    if is_purged {
        let what = "the store of the state machine is missing or has no bytes, and the log is purged. Put it \
            back, or let the node rejoin under a new id. If the application can load a snapshot, an \
            older copy of the store is enough";
        return Err(Error::refused(declared, what));
    }
    let or_directory = if is_redb { "" } else { ", or an empty directory if the store is one" };
    let what = format!(
        "the store of the state machine is missing. Put it back. To let the application rebuild \
         it from the log instead, create an empty file at this path with `touch`{or_directory}. \
         That loses any keys that do not come from the log"
    );
    Err(Error::refused(declared, what))
}

/// The step that replaces the redb log at `old` with a placeholder, and keeps the FastLog `new`.
pub(crate) fn upgrade_step(old: &Path, new: &Path) -> String {
    format!(
        "run `raftlog migrate {} {} --to fastlog --in-place`, with `--other-tables-to FILE` if the state \
         machine is in the old log's file",
        quoted_path(old),
        quoted_path(new)
    )
}
