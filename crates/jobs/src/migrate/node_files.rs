//! What a conversion records of the other files of its node, and which of those files a refusal
//! should mention.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_store::embedded::{NodeRecord, StoreKind};
use raftlog_store::fastlog::FastLogStore;
use raftlog_store::open::app_files::{
    AppFiles, app_files_at, has_own_writes, has_run, is_same_place, kind_of_store, usual_fastlog,
};
use raftlog_store::redb::tables_of_file;
use raftlog_store::target::Target;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Format, Input, StoreError};
use raftlog_vfs::{Fs, parent_of};

use crate::migrate::Task;
use crate::migrate::other_tables::Sharing;

/// The name that raftlog proposes for the file of a state machine.
const USUAL_STATE: &str = "state.redb";

/// The paths at which a change to the node will install the new files.
#[derive(Clone, Debug)]
pub struct Destined {
    /// The new log.
    pub log: PathBuf,
    /// The file for the other tables.
    pub state: Option<PathBuf>,
}

impl Task<'_> {
    /// For a log that moves from redb to FastLog: the record, stored in the FastLog, of where the
    /// node has its old log and its state machine. A rollback finds those files through it.
    pub(super) fn node_record(
        &self,
        sharing: Option<&Sharing>,
        target: &Target,
    ) -> Option<NodeRecord> {
        let Task { source, options, destined, .. } = *self;
        if (source.store.format(), options.to) != (Format::Redb, Format::FastLog) {
            return None;
        }
        let fastlog = destined.map_or(target.path(), |destined| &destined.log);
        let mut state = destined.and_then(|destined| destined.state.as_deref());
        if let Some(Sharing::Split { file, .. }) = sharing {
            state = state.or(Some(file.path()));
        }
        // A part of a store, or several stores, cannot take the place of one old log.
        let is_one_store =
            source.store.files().iter().all(|file| file.path.starts_with(source.path));
        let replaces_source = is_one_store && options.group.is_none();
        let old_log = if replaces_source { Some(source.path) } else { None };
        let mut record = NodeRecord::new(target.fs().as_ref(), fastlog, old_log, state);
        record.state_kind = state.map(|_| StoreKind::Redb);
        record.is_converted = true;
        if replaces_source {
            record.record_source(target.fs().as_ref(), source.store);
        }
        record.has_placeholder = destined.is_some();
        Some(record)
    }
}

/// The file that a refused conversion or rollback can use for the other tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OtherTablesHint {
    /// A split can write this file.
    Free(PathBuf),
    /// A split can write this file once what is there has been moved away. Under another name, the
    /// application would go on opening the leftover.
    Leftover(PathBuf),
    /// A rollback can merge this file.
    Existing(PathBuf),
}

/// What to propose for the other tables of `source`.
pub fn other_tables_hint(fs: &dyn Fs, source: Input<'_>) -> Option<OtherTablesHint> {
    let log = &source.description.store;
    let usual = log.with_file_name(USUAL_STATE);
    if let Some(files) = source.app_files(fs) {
        let file = match files.state {
            // A rollback takes that file by default, so naming it would change nothing.
            Some(state) if state.is_split && state.is_certain && !state.is_of_original => {
                return None;
            }
            Some(state) => state.path,
            // The application may have gone on using the old file for its state machine.
            None if files.placeholder.is_none() => files.old_log,
            None => None,
        };
        let file = file.unwrap_or(usual);
        // An empty file, in which the application has yet to rebuild its state, cannot be merged.
        return kind_of_store(fs, &file).map(|_| OtherTablesHint::Existing(file));
    }
    let is_one_file = matches!(source.store.files(), [file] if file.path == *log);
    if source.store.format() != Format::Redb || !is_one_file {
        return None;
    }
    // The file of that name may be the log itself, or the state machine of another shard.
    let is_in_use = usual == *log || !Placeholder::all_in(fs, parent_of(log)).is_empty();
    // An earlier split would have written the tables that this one moves.
    let tables = tables_of_file(fs, &usual);
    let may_be_split = source.store.other_contents().iter().any(|(name, _)| tables.contains(name));
    Some(if may_be_split && !is_in_use {
        OtherTablesHint::Leftover(usual)
    } else {
        OtherTablesHint::Free(usual)
    })
}

/// A note for the copy of a redb log, if the application has gone on with the FastLog beside that log.
pub(super) fn note_about_later_fastlog(fs: &Arc<dyn Fs>, source: Input<'_>) -> Option<String> {
    if source.store.format() != Format::Redb {
        return None;
    }
    let path = usual_fastlog(&source.description.store);
    let fastlog = FastLogStore::open(fs, &path).ok()?;
    if !has_run(&fastlog) || !has_own_writes(&fastlog, source.store) {
        return None;
    }
    let path = path.display();
    Some(format!("the application has run on {path}, whose later writes are not in this copy"))
}

/// The store that already exists at the path of a target. The application looks for its log at that
/// path, so choosing another name for the target would not help.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occupant {
    /// The redb log from which the source was converted.
    OldLog,
    /// Another log beside the source, or a FastLog that was converted from the source.
    Other,
}

/// `None` unless `target` exists, and is a path of the node from which `source` is converted.
pub fn occupant(shared: &Arc<dyn Fs>, source: Input<'_>, target: &Path) -> Option<Occupant> {
    let fs = shared.as_ref();
    let log = &source.description.store;
    if !source.description.is_of_application() || is_same_place(fs, log, target) {
        return None;
    }
    let came_from = |files: Option<AppFiles>, path: &Path| {
        files
            .and_then(|files| files.old_log)
            .is_some_and(|old_log| is_same_place(fs, &old_log, path))
    };
    let kind = kind_of_store(fs, target)?;
    if came_from(source.app_files(fs), target) {
        return Some(Occupant::OldLog);
    }
    let other = app_files_at(shared, target, target);
    let is_log = other.is_some() || kind == StoreKind::Redb;
    let is_beside = is_same_place(fs, parent_of(log), parent_of(target));
    let belongs_to_node = (is_log && is_beside) || came_from(other, log);
    if belongs_to_node { Some(Occupant::Other) } else { None }
}

/// Refuses a file at the `path` that a split is to write. Another name does not help, unless the
/// application is given that name too.
///
/// # Errors
/// `Refused`.
pub fn refuse_leftover_state(fs: &dyn Fs, path: &Path) -> Result<(), StoreError> {
    if kind_of_store(fs, path) != Some(StoreKind::Redb) {
        return Ok(());
    }
    Err(StoreError::Refused {
        path: path.to_owned(),
        what: "the file for the state machine already exists".to_owned(),
        next_step:
            "if it is left from an earlier conversion, move it out of the directory. Specify \
            another path only if the new application opens its state machine there"
                .to_owned(),
    })
}
