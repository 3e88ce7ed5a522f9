//! Decides which file of the node a rollback must merge, and what is lost without that file.
//!
//! An application keeps its other tables in one of two places while it runs on FastLog: in a file
//! that was split off, or in the *imported store*, the old redb file from which the application's
//! own code has imported the log (`AppFiles::base`).

use std::path::{Path, PathBuf};

use raftlog_store::embedded::StoreKind;
use raftlog_store::open::app_files::{
    AppFiles, continues_state, file_format, has_other_data, is_damaged_redb, is_same_place,
    kind_of_store, states_of, why_outdated,
};
use raftlog_store::target::Target;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Format, Input, Store, StoreError};
use raftlog_vfs::Fs;

use crate::migrate::loss::ExplainedLoss;
use crate::migrate::{Error, LossName, OtherTables, Request, own_records};

/// The file of the state machine that a rollback merges unless it is told otherwise: the recorded one, if it
/// exists and is known to be this node's.
pub(crate) fn recorded_state(fs: &dyn Fs, request: &Request, source: Input<'_>) -> Option<PathBuf> {
    let wants_only_log =
        request.group.is_some() || request.allow_loss.contains(&LossName::StateMachine);
    if request.to != Format::Redb || wants_only_log {
        return None;
    }
    let state = source.app_files(fs)?.state?;
    if !state.is_split || !state.is_certain || state.is_of_original {
        return None;
    }
    let path = state.existing(fs)?;
    if own_records::is_unconfirmed_state(fs, request, source, path) {
        return None;
    }
    let format = file_format(fs, path)?;
    let has_wanted_format =
        request.redb_format.is_none_or(|wanted| wanted.number() == format.number());
    has_wanted_format.then(|| path.to_owned())
}

/// Whether the imported store has, or may have, tables or keys that nothing else has.
fn needs_import(fs: &dyn Fs, files: &AppFiles) -> bool {
    let is_split = files.state.as_ref().is_some_and(|state| state.is_split);
    let may_have_data = |base: &PathBuf| {
        kind_of_store(fs, base) == Some(StoreKind::Redb) && has_other_data(fs, base) != Some(false)
    };
    let is_copied = files.record.as_ref().is_some_and(|record| record.is_imported_whole);
    !is_split && !is_copied && (files.needs_base() || files.base.iter().any(may_have_data))
}

/// The imported store, if a rollback merges it.
pub(super) fn needed_import<'f>(fs: &dyn Fs, files: &'f AppFiles) -> Option<&'f Path> {
    files.base.as_deref().filter(|_| needs_import(fs, files))
}

/// The conversion of a whole FastLog to redb.
pub(in crate::migrate) struct NodeRollback<'r> {
    fs: &'r dyn Fs,
    request: &'r Request,
    log: &'r dyn Store,
    files: AppFiles,
    /// See [`needs_import`].
    needs_imported_store: bool,
}

impl<'r> NodeRollback<'r> {
    /// `None` for any other conversion.
    ///
    /// # Errors
    /// If the result would replace a placeholder in another node than that of the FastLog.
    pub fn of(
        fs: &'r dyn Fs,
        request: &'r Request,
        source: Input<'r>,
        target: &Target,
    ) -> Result<Option<NodeRollback<'r>>, StoreError> {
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
        let needs_imported_store = needs_import(fs, &files);
        Ok(Some(NodeRollback { fs, request, log: source.store, files, needs_imported_store }))
    }

    /// The imported store, if the result needs its other tables and can have its file format.
    pub fn imported_store_to_merge(&self) -> Option<&Path> {
        if !self.needs_imported_store {
            return None;
        }
        let base = self.files.base.as_deref()?;
        let format = file_format(self.fs, base)?;
        let has_wanted_format =
            self.request.redb_format.is_none_or(|wanted| wanted.number() == format.number());
        if has_wanted_format { Some(base) } else { None }
    }

    /// What is lost if the result gets only these `other_tables`.
    pub fn loss(&self, other_tables: Option<&OtherTables<'_>>) -> Option<ExplainedLoss> {
        let Some(OtherTables::From(given, _)) = other_tables else {
            let exists =
                self.files.base.as_ref().is_some_and(|base| self.fs.metadata(base).is_ok());
            return self.lost_imported_store(if exists {
                "it is damaged, or has another file format"
            } else {
                "it is missing"
            });
        };
        if let Some(own) = self.own_state_instead_of(given) {
            let reason = format!(
                "the FastLog records that the state machine is in {}, not in {}",
                own.display(),
                given.display()
            );
            return Some(ExplainedLoss::once(LossName::StateMachine, reason));
        }
        if let Some(reason) = self.outdated_group(given) {
            return Some(ExplainedLoss::once(LossName::StaleStateMachine, reason));
        }
        // If the imported store was moved, the given file may be that store.
        let base = self.files.base.as_ref().filter(|base| self.fs.metadata(base).is_ok())?;
        if is_same_place(self.fs, base, given) {
            None
        } else {
            self.lost_imported_store("only one file can be merged")
        }
    }

    /// Why the `given` file is too old for one of several groups. The merge cannot find that out,
    /// because it sees only the keys that the groups have in the tables of the log.
    fn outdated_group(&self, given: &Path) -> Option<String> {
        let groups = states_of(self.log);
        if groups.len() < 2 || self.files.state.is_none() {
            return None;
        }
        Some(format!("{} {}", given.display(), why_outdated(self.fs, given, &groups)?))
    }

    /// The node's intact state machine, if the result would get the `given` file instead, and nothing shows
    /// that this file is a later one.
    fn own_state_instead_of(&self, given: &Path) -> Option<&Path> {
        let state = self.files.state.as_ref().filter(|state| state.is_split && state.is_certain)?;
        let own = state.contradicts(self.fs, given)?;
        let is_superseded = continues_state(self.fs, given, own, &states_of(self.log))
            && !self.files.record.as_ref().is_some_and(|record| record.is_state_declared);
        (!is_superseded && !is_damaged_redb(self.fs, own)).then_some(own)
    }

    /// The loss of a rollback without the imported store, if `error` may be a refusal to merge that store.
    pub fn loss_after(&self, error: &Error) -> Option<ExplainedLoss> {
        match error {
            Error::Store(
                StoreError::Refused { what, next_step, .. }
                | StoreError::Unsupported { what, next_step, .. },
            ) => self.lost_imported_store(&format!("it cannot be merged: {what} ({next_step})")),
            Error::Store(StoreError::Fault(_)) | Error::Refused { .. } => {
                self.lost_imported_store(&format!("it cannot be merged: {error}"))
            }
            _ => None,
        }
    }

    fn lost_imported_store(&self, obstacle: &str) -> Option<ExplainedLoss> {
        if !self.needs_imported_store {
            return None;
        }
        let store = match &self.files.base {
            Some(base) => format!("the imported store {}", base.display()),
            None => "the imported store".to_owned(),
        };
        let reason =
            format!("the application's other tables and keys are in {store}, but {obstacle}");
        Some(ExplainedLoss::once(LossName::OtherTables, reason))
    }
}
