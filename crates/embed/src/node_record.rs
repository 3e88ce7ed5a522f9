//! Compares what a FastLog records of its node with what the application declares, and completes the
//! record. Only the application knows which files it opens.

use std::path::{Path, PathBuf};

use crate::Error;
use crate::builder::Settings;
use crate::import::files::Files;
use crate::import::warn;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog};
use raftlog_model::{GroupId, IndexRange, LogState};
use raftlog_store_core::api::{LogSource, RedbSchema};
use raftlog_store_core::app_files::{
    AppFiles, continues_state, has_moved_on, has_other_data, kind_of_store, purged_up_to,
};
use raftlog_store_core::formats::embedded::{NodeRecord, StoreKind, last_index};
use raftlog_store_core::formats::redb::RedbStore;
use raftlog_store_core::io::paths::{absolute, is_same_place};
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::parent_of;

/// The groups of `engine` with their states, sorted.
pub(crate) fn groups_of(engine: &FastLog) -> impl Iterator<Item = (GroupId, GroupNo, LogState)> {
    engine.groups().into_iter().filter_map(|(id, number)| Some((id, number, engine.state(number)?)))
}

/// The files of the node, as the open log records them.
pub(crate) fn read(settings: &Settings, engine: &FastLog) -> AppFiles {
    let first = groups_of(engine).next().map(|(.., state)| state).unwrap_or_default();
    let node = parent_of(settings.old_log.as_deref().unwrap_or(&settings.path));
    AppFiles::read(settings.fs.as_ref(), &first, &settings.path, node)
}

/// The record for the import of the store at `old`, which `has_state` if the state machine gets any of it.
pub(crate) fn for_import(settings: &Settings, old: &Path, has_state: bool) -> NodeRecord {
    let fs = settings.fs.as_ref();
    let state = settings.other_tables.as_deref();
    let mut record = NodeRecord::new(fs, &settings.path, Some(old), state);
    record.is_state_declared = state.is_some();
    record.has_placeholder = true;
    if has_state {
        record.state_kind = kind_of_store(fs, old);
    }
    record
}

/// The record with which the node starts.
///
/// # Errors
/// If the application would start on files that do not belong together.
pub(crate) fn for_start(
    settings: &Settings,
    engine: &FastLog,
    files: &AppFiles,
) -> Result<NodeRecord, Error> {
    let fs = settings.fs.as_ref();
    refuse_linked_copy(settings, files)?;
    if let Some(old_log) = &settings.old_log {
        files.refuse_other_node(fs, old_log)?;
    }
    refuse_outdated_log(settings, engine, files)?;
    refuse_other_state(settings, engine, files)?;
    refuse_lost_state(settings, engine, files)?;

    let known_state =
        files.state.as_ref().filter(|state| state.is_certain || state.existing(fs).is_some());
    let state =
        settings.other_tables.as_deref().or(known_state.and_then(|state| state.path.as_deref()));
    let old_log = settings.old_log.as_deref().or(files.old_log.as_deref());
    let mut record = NodeRecord::new(fs, &settings.path, old_log, state);
    let found_kind = state.and_then(|path| kind_of_store(fs, path));
    record.state_kind = found_kind.or(known_state.and_then(|state| state.kind));
    record.is_state_declared = settings.other_tables.is_some();
    record.started_without_state =
        !record.is_state_declared && state.is_some() && found_kind.is_none();
    record.has_placeholder = settings.old_log.is_some()
        || files.placeholder.is_some()
        || outdated_placeholder(settings, files).is_some();
    if let Some(earlier) = &files.record {
        let was_ever_declared = earlier.is_state_declared || earlier.is_state_retired;
        record.is_state_retired = was_ever_declared && !record.is_state_declared;
        record.is_converted = earlier.is_converted;
        record.needs_base = earlier.needs_base;
    }
    if settings.has_own_store && !record.needs_base && state.is_none() {
        record.needs_base =
            files.base.as_ref().and_then(|base| has_other_data(fs, base)) == Some(true);
    }
    Ok(record)
}

/// The path of the node's placeholder, if it leads to where the FastLog was before a move.
pub(crate) fn outdated_placeholder(settings: &Settings, files: &AppFiles) -> Option<PathBuf> {
    let fs = settings.fs.as_ref();
    let placeholder = Placeholder::at(fs, files.old_log.as_ref()?)?;
    files.was_moved_from(fs, &placeholder).then_some(placeholder.path)
}

/// Refuses the copy of a node that still links to the FastLog of the original. The application does not
/// say which directory is its node, so each one above the log may be.
pub(crate) fn refuse_linked_copy(settings: &Settings, files: &AppFiles) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    for node in absolute(fs, &settings.path).ancestors().skip(1) {
        files.refuse_linked_copy(fs, node)?;
    }
    Ok(())
}

/// Puts the record into every group, because a reader looks only at the first, and any may be removed.
/// While the log `is_being_imported`, it also records where each group ends.
pub(crate) fn write(
    engine: &FastLog,
    record: &NodeRecord,
    is_being_imported: bool,
) -> Result<(), Error> {
    let mut last_write = None;
    for (id, number, mut state) in groups_of(engine) {
        let stored = state.note.clone();
        if is_being_imported {
            record.write_at_departure(&mut state);
        } else {
            record.write(&mut state);
        }
        if state.note != stored {
            let mut batch = Batch::new();
            batch.name_group(number, &id, state.schema.as_deref(), &state.note)?;
            last_write = Some(engine.submit(batch)?);
        }
    }
    // The log keeps its order, so the record is durable before any later entry.
    if let Some(write) = last_write {
        write.wait_for(Ack::Written)?;
    }
    Ok(())
}

/// Refuses a FastLog whose redb log has gone on without it. An import compares the two itself.
fn refuse_outdated_log(
    settings: &Settings,
    engine: &FastLog,
    files: &AppFiles,
) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    let Some(old_log) = &files.old_log else { return Ok(()) };
    // A conversion into another directory may be a trial, which is meant to fall behind.
    let is_beside = is_same_place(fs, parent_of(old_log), parent_of(&settings.path));
    if !is_beside || files.placeholder.is_some() {
        return Ok(());
    }
    let Ok(old) = RedbStore::open(fs, old_log, &RedbSchema::default(), None) else { return Ok(()) };
    for (id, number, state) in groups_of(engine) {
        let Ok(old_state) = old.state(&id) else { continue };
        let was_used = has_moved_on(&old_state, &state);
        let Some(end) = last_index(&old_state).filter(|_| was_used != Some(false)) else {
            continue;
        };
        let old_entry = old
            .entries(&id, IndexRange::single(end))
            .ok()
            .and_then(|mut entries| entries.next()?.ok());
        let has_its_end = match (old_entry, engine.read(number, end)?) {
            (Some(old), Some(own)) => {
                old.entry.term == own.term && old.entry.payload_bytes() == own.payload_bytes()
            }
            _ => last_index(&state) == Some(end),
        };
        // A node of an earlier release may have run beside an abandoned log for long.
        let has_diverged =
            !has_its_end && files.record.as_ref().is_some_and(|record| record.is_converted);
        if Some(end) > last_index(&state) || has_diverged {
            let what = format!(
                "expected the node's current log, but {} has entries that it lacks. If the node used that log \
                 last, move this FastLog out of the directory and convert again; if not, move that \
                 log out",
                old_log.display()
            );
            return Err(Error::Import { path: settings.path.clone(), what });
        }
    }
    Ok(())
}

/// Refuses a declared store while the recorded one exists at another path, and may be more recent.
pub(crate) fn refuse_other_state(
    settings: &Settings,
    engine: &FastLog,
    files: &AppFiles,
) -> Result<(), Error> {
    let Some((declared, state)) = settings.other_tables.as_ref().zip(files.state.as_ref()) else {
        return Ok(());
    };
    let is_declared = |path: &Path| is_same_place(settings.fs.as_ref(), path, declared);
    // Without a placeholder of its own, the FastLog alone may have been copied to another disk.
    if let Some(original) = &files.original
        && files.placeholder.is_some()
        && state.is_of_original
        && state.path.as_deref().is_some_and(is_declared)
    {
        let what = format!(
            "expected this node's own state machine, but it belongs to the log {}, of which this \
             node is a copy. For a trial, copy this store too. If the node has moved for good, \
             rename the old directory",
            original.display()
        );
        return Err(Error::Import { path: declared.clone(), what });
    }
    // The application may have run on another store for long, without saying so.
    let was_declared = files.record.as_ref().is_some_and(|record| record.is_state_declared);
    if files.was_opened && !was_declared {
        return Ok(());
    }
    // An exact copy of a store in use may be that of a trial, which must not take over the log.
    let fs = settings.fs.as_ref();
    let in_use =
        state.existing(fs).filter(|own| was_declared && !state.is_of_original && !is_declared(own));
    let Some(own) = in_use.or_else(|| state.contradicts(fs, declared)) else { return Ok(()) };
    // Elsewhere, or beside other logs, a store that fits this log may still be another log's.
    let is_of_node =
        !settings.has_neighbours && is_same_place(fs, parent_of(own), parent_of(declared));
    let groups = Vec::from_iter(groups_of(engine).map(|(id, _, state)| (id, state)));
    if was_declared && is_of_node && continues_state(fs, declared, own, &groups) {
        return Ok(());
    }
    let own = own.display();
    let what = format!(
        "expected the state machine of {}, but that log records that its state machine is in {own}. \
         If the store at this path is current, move {own} out of the directory. If {own} is \
         current, rename it to this path, or pass it to `other_tables_to`. A trial needs its own \
         copy of the log too",
        settings.path.display()
    );
    Err(Error::Import { path: declared.clone(), what })
}

/// Refuses a start without the state machine's store. The program would create an empty one, and an
/// export would take that for the node's data. Even a complete log lacks keys such as a cluster id, so
/// the operator must ask for a rebuild, with an empty store.
fn refuse_lost_state(settings: &Settings, engine: &FastLog, files: &AppFiles) -> Result<(), Error> {
    let Some((declared, state)) = settings.other_tables.as_ref().zip(files.state.as_ref()) else {
        return Ok(());
    };
    let disk = Files(&settings.fs);
    let is_purged = groups_of(engine).any(|(.., group)| purged_up_to(&group).is_some());
    if disk.holds_store(declared)? || !state.is_needed(is_purged) {
        return Ok(());
    }
    let is_redb = state.kind == Some(StoreKind::Redb);
    // Another kind of store may have been empty all along.
    let has_lost_contents = is_purged && is_redb;
    if disk.exists(declared)? && !has_lost_contents {
        if is_redb {
            let what = "the store of the state machine is empty, so it is rebuilt from the log, \
                without any keys that do not come from the log";
            warn(declared, what);
        }
        return Ok(());
    }
    let what = if is_purged {
        "the store of the state machine is missing or has no bytes, and the log is purged. Put it \
         back, or let the node rejoin under a new id. If the application can load a snapshot, an \
         older copy of the store is enough"
            .to_owned()
    } else {
        let or_directory = if is_redb { "" } else { ", or an empty directory if the store is one" };
        format!(
            "the store of the state machine is missing. Put it back. To let the application rebuild \
             it from the log instead, create an empty file at this path with `touch`{or_directory}. \
             That loses any keys that do not come from the log"
        )
    };
    Err(Error::Import { path: declared.clone(), what })
}
