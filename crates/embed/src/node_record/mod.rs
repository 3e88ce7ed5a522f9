//! Maintains the *node record*: the paths of a node's other files, which every group of its FastLog
//! stores. The raftlog tool needs them for a backup or a rollback, and only the application knows
//! which files it opens.
//!
//! At each start, `refusals` compares the stored record with what the application declares, and
//! [`for_start`] then builds the new record.

mod refusals;

use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::settings::Settings;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog};
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::app_files::{AppFiles, has_other_data, kind_of_store};
use raftlog_store_core::formats::embedded::NodeRecord;
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::parent_of;

pub(crate) use refusals::{refuse_linked_copy, refuse_other_state, upgrade_step, usable_old_log};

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

/// The record for the import of the store at `old`. `has_state` says that the state machine continues
/// with that store, or with some of its tables.
pub(crate) fn for_import(settings: &Settings, old: &Path, has_state: bool) -> NodeRecord {
    let fs = settings.fs.as_ref();
    let state = settings.other_tables.as_deref();
    let mut record = NodeRecord::new(fs, &settings.path, Some(old), state);
    record.is_state_declared = state.is_some();
    record.has_placeholder = true;
    record.is_imported_whole = !settings.has_own_store;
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
    refusals::check_start(settings, engine, files)?;

    let fs = settings.fs.as_ref();
    // A path that was only inferred is kept only if a store exists there.
    let known_state =
        files.state.as_ref().filter(|state| state.is_certain || state.existing(fs).is_some());
    let known_path = known_state.and_then(|state| state.path.as_deref());
    // The paths that the application declares replace the recorded paths.
    let state = settings.other_tables.as_deref().or(known_path);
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
        record.source_entries.clone_from(&earlier.source_entries);
        record.source_records.clone_from(&earlier.source_records);
        record.needs_base = earlier.needs_base;
        record.is_imported_whole = earlier.is_imported_whole;
    }
    // If no state machine continues with the old store, its other tables and keys exist only in the
    // store that the import has kept, and a rollback needs that store.
    if settings.has_own_store && !record.needs_base && !record.is_imported_whole && state.is_none()
    {
        record.needs_base =
            files.base.as_ref().and_then(|base| has_other_data(fs, base)) == Some(true);
    }
    Ok(record)
}

/// The path of the node's placeholder, if it leads to where the FastLog was before a move.
pub(crate) fn outdated_placeholder(settings: &Settings, files: &AppFiles) -> Option<PathBuf> {
    let fs = settings.fs.as_ref();
    let placeholder = Placeholder::at(fs, files.old_log.as_ref()?)?;
    if files.was_moved_from(fs, &placeholder) { Some(placeholder.path) } else { None }
}

/// Writes the record into every group, because a reader looks only at the first group, and any group
/// may be removed.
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
            last_write = Some(engine.submit_held(batch)?);
        }
    }
    // No sync is needed: the log keeps its order, so the record is durable before any later entry.
    if let Some(write) = last_write {
        write.wait_for(Ack::Written)?;
    }
    Ok(())
}
