//! What a conversion records of the other files of its node, and what a rollback takes from them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::migrate::other_tables::Sharing;
use crate::migrate::{Error, LossKind, OtherTables, Request, Task};
use crate::store::embedded::{NodeRecord, StoreKind};
use crate::store::open::app_files::{
    AppFiles, app_files_at, file_format, has_other_data, is_damaged_redb, is_same_place,
    kind_of_store, states_of, why_outdated,
};
use crate::store::redb::tables_of_file;
use crate::store::target::Target;
use crate::store::target::placeholder::Placeholder;
use crate::store::{Format, Input, Store, StoreError};
use crate::vfs::{Fs, parent_of};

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
    /// The record for a log that moves from redb to FastLog.
    pub(super) fn node_record(&self, sharing: &Sharing, target: &Target) -> Option<NodeRecord> {
        let Task { source, options, destined, .. } = *self;
        if (source.store.format(), options.to) != (Format::Redb, Format::FastLog) {
            return None;
        }
        let fastlog = destined.map_or(target.path(), |destined| &destined.log);
        let mut state = destined.and_then(|destined| destined.state.as_deref());
        if let Sharing::Split { file, .. } = sharing {
            state = state.or(Some(file.path()));
        }
        // A part of a store, or several stores, cannot take the place of one old log.
        let is_one_store =
            source.store.files().iter().all(|file| file.path.starts_with(source.path));
        let old_log = (is_one_store && options.group.is_none()).then_some(source.path);
        let mut record = NodeRecord::new(target.fs().as_ref(), fastlog, old_log, state);
        record.state_kind = state.map(|_| StoreKind::Redb);
        record.is_converted = true;
        record.has_placeholder = destined.is_some();
        Some(record)
    }
}

/// The conversion of a whole FastLog to redb.
pub(super) struct Rollback<'r> {
    fs: &'r dyn Fs,
    request: &'r Request,
    log: &'r dyn Store,
    files: AppFiles,
    /// Whether the result takes the path of the node's old log.
    is_for_node: bool,
    /// Whether the imported store has, or may have, tables or keys that nothing else has.
    needs_base: bool,
}

impl<'r> Rollback<'r> {
    /// `None` for any other conversion.
    ///
    /// # Errors
    /// If the result would replace a placeholder in another node than that of the FastLog.
    pub fn of(
        fs: &'r dyn Fs,
        request: &'r Request,
        source: Input<'r>,
        target: &Target,
    ) -> Result<Option<Rollback<'r>>, StoreError> {
        if request.to != Format::Redb || request.group.is_some() {
            return Ok(None);
        }
        let Some(mut files) = source.app_files(fs) else { return Ok(None) };
        let place = request.destined.as_ref().map_or(target.path(), |destined| &destined.log);
        if let Some(placeholder) = Placeholder::at(fs, place)
            && placeholder.leads_to(fs, &files.fastlog)
        {
            files.refuse_other_node(fs, place)?;
            // A FastLog of an earlier release does not lead to a placeholder on another disk.
            if files.placeholder.is_none() {
                files.base = placeholder.imported_store(fs);
            }
        }
        let is_for_node =
            files.old_log.as_ref().is_some_and(|old_log| is_same_place(fs, old_log, place));
        let is_split = files.state.as_ref().is_some_and(|state| state.is_split);
        let may_have_data = |base: &PathBuf| {
            kind_of_store(fs, base) == Some(StoreKind::Redb)
                && has_other_data(fs, base) != Some(false)
        };
        let needs_base = !is_split && (files.needs_base() || files.base.iter().any(may_have_data));
        Ok(Some(Rollback { fs, request, log: source.store, files, is_for_node, needs_base }))
    }

    /// The imported store, if the result needs its other tables and can have its file format.
    pub fn base_to_merge(&self) -> Option<&Path> {
        let base = self.files.base.as_deref().filter(|_| self.needs_base)?;
        let format = file_format(self.fs, base)?;
        self.request.redb_format.is_none_or(|wanted| wanted == format).then_some(base)
    }

    /// What is lost if the result gets only these `other_tables`.
    pub fn loss(&self, other_tables: Option<&OtherTables<'_>>) -> Option<(LossKind, String)> {
        let Some(OtherTables::From(given, _)) = other_tables else {
            let exists =
                self.files.base.as_ref().is_some_and(|base| self.fs.metadata(base).is_ok());
            return self.lost_base(if exists {
                "it is damaged, or has another file format"
            } else {
                "it is missing"
            });
        };
        if let Some(own) = self.other_state(given) {
            let reason = format!(
                "the application has recorded that its state machine is in {}, not in {}",
                own.display(),
                given.display()
            );
            return Some((LossKind::STATE_MACHINE, reason));
        }
        if let Some(reason) = self.outdated_group(given) {
            return Some((LossKind::STALE_STATE_MACHINE, reason));
        }
        // If the imported store was moved, the given file may be that store.
        let base = self.files.base.as_ref().filter(|base| self.fs.metadata(base).is_ok())?;
        if is_same_place(self.fs, base, given) {
            None
        } else {
            self.lost_base("only one file can be merged")
        }
    }

    /// Why the `given` file is too old for one of several groups. The merge sees only their keys in the
    /// tables of the log.
    fn outdated_group(&self, given: &Path) -> Option<String> {
        let groups = states_of(self.log);
        if groups.len() < 2 || self.files.state.is_none() {
            return None;
        }
        Some(format!("{} {}", given.display(), why_outdated(self.fs, given, &groups)?))
    }

    /// The intact store that the application has declared, if the node would get the `given` file instead.
    fn other_state(&self, given: &Path) -> Option<&Path> {
        let is_declared = self.files.record.as_ref()?.is_state_declared;
        let state = self
            .files
            .state
            .as_ref()
            .filter(|state| state.is_split && is_declared && self.is_for_node)?;
        state.contradicts(self.fs, given).filter(|own| !is_damaged_redb(self.fs, own))
    }

    /// The loss of a rollback without the imported store, if `error` may be a refusal to merge that store.
    pub fn loss_after(&self, error: &Error) -> Option<(LossKind, String)> {
        match error {
            Error::Store(
                StoreError::Refused { what, way_out, .. }
                | StoreError::Unsupported { what, way_out, .. },
            ) => self.lost_base(&format!("it cannot be merged: {what} ({way_out})")),
            Error::Store(StoreError::Fault(_)) | Error::Refused { .. } => {
                self.lost_base(&format!("it cannot be merged: {error}"))
            }
            _ => None,
        }
    }

    fn lost_base(&self, obstacle: &str) -> Option<(LossKind, String)> {
        let store = match &self.files.base {
            Some(base) => format!("the imported store {}", base.display()),
            None => "the imported store".to_owned(),
        };
        let reason =
            format!("the application's other tables and keys are in {store}, but {obstacle}");
        self.needs_base.then_some((LossKind::OTHER_TABLES, reason))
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
    let exists = |path: &PathBuf| fs.symlink_metadata(path).is_ok();
    if let Some(files) = source.app_files(fs) {
        let file = match files.state {
            Some(state) => state.path,
            // The application may have gone on using the old file for its state machine.
            None => files.old_log.filter(|_| files.placeholder.is_none()),
        };
        return Some(file.unwrap_or(usual)).filter(exists).map(OtherTablesHint::Existing);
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

/// What has the path of a refused target, if the application looks for its log there, and so would not open
/// a log under another name.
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
    ((is_log && is_beside) || came_from(other, log)).then_some(Occupant::Other)
}

/// Refuses a file at the `path` that a split is to write. Another name is no way out, unless the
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
        way_out: "if it is left from an earlier conversion, move it out of the directory. Specify \
            another path only if the new application opens its state machine there"
            .to_owned(),
    })
}
