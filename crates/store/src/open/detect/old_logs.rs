//! Sets aside the logs that an import, an export or a conversion has left behind, so that they do not
//! compete with the log in use. In this order:
//!
//! 1. `NAME.imported`, if there is a FastLog, and every FastLog named `NAME.exported`.
//!
//! Then, for each FastLog, by what it records of its node:
//!
//! 2. The store of the state machine, which may still hold the log as it was at the import.
//! 3. If a placeholder identifies the FastLog: the other redb files with that abandoned log, those
//!    with data beside empty tables for a log, and the other conversions of the same redb log.
//! 4. The files that are named like copies of the state machine's store.
//! 5. The FastLog itself, if it is a copy that lies below the directory of its original. Otherwise, if
//!    the only other log is the redb log that it came from, it is noted as a conversion.
//! 6. The files that are named like copies of its placeholder.
//!
//! Rules 2 to 5 are skipped if there is no other log, or if the FastLog has the usual name for a conversion
//! of the other log. `choose` then decides.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::choose::Chosen;
use super::moved::{Identified, follow_placeholders};
use super::redb_files::{Unrelated, is_copy_beside};
use super::walk::{Candidate, DirectoryContents};
use crate::api::{Format, RedbSchema, Store, leftover};
use crate::formats::redb::RedbStore;
use crate::io::paths::{is_same_place, resolved};
use crate::open::app_files::{
    AppFiles, app_files_at, is_damaged_redb, lacks_log, usual_fastlog, with_abandoned_log,
};
use crate::open::only;
use crate::servers::{Recognised, original_of};
use crate::target::imported;
use crate::target::placeholder::Placeholder;
use raftlog_model::{Code, Finding};
use raftlog_vfs::{Fs, parent_of};

/// The stores that were set aside.
#[derive(Default)]
pub(super) struct OldLogs {
    /// The files that an import keeps. They are part of a healthy data directory.
    imported: Vec<Candidate>,
    /// The FastLogs that an export keeps, oldest first.
    pub exported: Vec<Candidate>,
    /// Copies of a FastLog, of its old log or of its state machine.
    copies: Vec<Candidate>,
    /// The stores of state machines that still hold the log as it was at the import.
    in_state: Vec<Candidate>,
    /// The stores of state machines that have no log, but pass for logs because of damage or a layout.
    split_off: Vec<Candidate>,
    /// The conversion of rule 5. It is still a candidate, because `--from` may request it.
    conversion: Option<PathBuf>,
}

impl OldLogs {
    /// Sets the conversion aside as a copy, which leaves the redb log that it came from.
    pub fn take_conversion(&mut self, candidates: &mut Vec<Candidate>) {
        if let Some(conversion) = &self.conversion {
            self.copies.extend(candidates.extract_if(.., |store| store.path == *conversion));
        }
    }

    /// Adds these stores to the candidates that were rejected.
    pub fn add_to(self, Chosen { other_logs, unrelated, .. }: &mut Chosen) {
        other_logs.extend(self.copies);
        unrelated.extend(Unrelated::Imported.label(self.imported));
        unrelated.extend(Unrelated::Exported.label(self.exported));
        unrelated.extend(Unrelated::StateMachine.label(self.in_state));
        unrelated.extend(Unrelated::Database.label(self.split_off));
    }
}

/// Leaves in `candidates` only the logs that an application may open.
pub(super) fn take_old_logs(
    shared: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    identified: &[Identified],
    schema: &RedbSchema,
) -> OldLogs {
    let fs = shared.as_ref();
    let mut old = OldLogs::default();
    if candidates.iter().any(|store| store.format == Format::FastLog) {
        old.imported.extend(candidates.extract_if(.., |store| store.is_imported()));
    }
    old.exported.extend(candidates.extract_if(.., |store| store.export_number().is_some()));
    old.exported.sort_by_key(Candidate::export_number);

    let fastlogs = candidates.iter().filter(|store| store.format == Format::FastLog);
    for fastlog in &Vec::from_iter(fastlogs.map(|log| log.path.clone())) {
        let is_set_aside = candidates.iter().all(|store| store.path != *fastlog);
        if is_set_aside {
            continue;
        }
        let placeholder = Identified::find(fs, identified, fastlog).map(|log| &*log.placeholder);
        let node = Node { shared, schema, identified, fastlog, placeholder };
        node.take_recorded_stores(candidates, &mut old);
        if let Some(placeholder) = placeholder {
            old.copies.extend(candidates.extract_if(.., |store| {
                is_copy_beside(placeholder, &store.path, &['.']) && store.path != *fastlog
            }));
        }
    }
    old
}

/// The node of one FastLog.
struct Node<'n> {
    shared: &'n Arc<dyn Fs>,
    schema: &'n RedbSchema,
    /// All FastLogs in the directory that have a placeholder.
    identified: &'n [Identified],
    fastlog: &'n Path,
    placeholder: Option<&'n Path>,
}

impl Node<'_> {
    /// Applies rules 2 to 5.
    fn take_recorded_stores(&self, candidates: &mut Vec<Candidate>, old: &mut OldLogs) {
        let Node { shared, schema, fastlog, placeholder, .. } = *self;
        let fs = shared.as_ref();
        let others =
            candidates.iter().filter(|store| store.path != fastlog && store.may_be_log(fs, schema));
        let others = Vec::from_iter(others.cloned());
        // Reading the record takes a pass over the log. That is not needed if there is no other log,
        // or if the names already show that the FastLog is its conversion.
        if others.iter().all(|log| usual_fastlog(&log.path) == fastlog) {
            return;
        }
        let files = app_files_at(shared, fastlog, parent_of(placeholder.unwrap_or(fastlog)));

        let state = self.state_store(files.as_ref(), &others);
        let is_state = |store: &Candidate| {
            let Some(state) = &state else { return false };
            resolved(fs, &store.path).starts_with(resolved(fs, state))
        };
        let recorded_state = files.as_ref().and_then(|files| files.state.as_ref());
        let has_no_log = recorded_state.is_some_and(|state| !state.may_hold_old_log);
        let states = if has_no_log { &mut old.split_off } else { &mut old.in_state };
        states.extend(candidates.extract_if(.., |store| store.path != fastlog && is_state(store)));

        if let Some(files) = &files {
            self.take_predecessors(files, candidates, old);
        }

        if let Some(state) = &state {
            old.copies.extend(candidates.extract_if(.., |store| {
                original_of(&store.path).is_some_and(|original| is_same_place(fs, &original, state))
            }));
        }

        let Some(AppFiles { original, old_log, .. }) = &files else { return };
        if let Some(original) = original
            && others.iter().any(|log| {
                is_same_place(fs, &log.path, original) && fastlog.starts_with(parent_of(&log.path))
            })
        {
            old.copies.extend(candidates.extract_if(.., |store| store.path == fastlog));
        } else if let [other] = Vec::from_iter(others.iter().filter(|log| !is_state(log)))[..]
            && other.format == Format::Redb
            && let Some(old_log) = old_log
            && is_same_place(fs, &other.path, old_log)
        {
            old.conversion = Some(fastlog.to_owned());
        }
    }

    /// The path of the state machine's store, which may be one of the `others`. `files` is `None` if
    /// the FastLog cannot be opened.
    fn state_store(&self, files: Option<&AppFiles>, others: &[Candidate]) -> Option<PathBuf> {
        // Guess the store, so that the operator is told about the damage of the FastLog, and is not
        // asked to choose between the FastLog and an old log.
        let Some(files) = files else { return self.only_store_beside_placeholder(others) };
        let state = files.state.as_ref()?;
        match &state.path {
            Some(path) if state.is_certain || state.may_hold_old_log => Some(path.clone()),
            // Only the name is known, and an intact log of another group may have the same name.
            Some(path) => is_damaged_redb(self.shared.as_ref(), path).then(|| path.clone()),
            // The node cannot run without a store. If only one file could be that store, it is the store.
            None if state.may_hold_old_log => self.only_store_beside_placeholder(others),
            None => None,
        }
    }

    fn only_store_beside_placeholder(&self, others: &[Candidate]) -> Option<PathBuf> {
        let dir = self.placeholder?.parent();
        let beside = others.iter().filter(|store| {
            // A store is a file, or a directory with files.
            store.format != Format::FastLog
                && store.path.ancestors().take(2).any(|path| path.parent() == dir)
        });
        Some(only(beside)?.path.clone())
    }

    /// Whether `store` is a redb file beside the placeholder that has rows, but none of a log.
    fn has_only_other_data(&self, store: &Candidate) -> bool {
        let is_beside = self.placeholder.is_some_and(|path| path.parent() == store.path.parent());
        if store.format != Format::Redb || !is_beside {
            return false;
        }
        let Ok(file) = RedbStore::open(self.shared.as_ref(), &store.path, self.schema, None) else {
            return false;
        };
        let has_other_rows = file.other_contents().iter().any(|(_, rows)| *rows > 0);
        (has_other_rows || file.holds_something()) && lacks_log(&file)
    }

    /// Applies rule 3. Any log that remains belongs to another shard or node.
    fn take_predecessors(
        &self,
        files: &AppFiles,
        candidates: &mut Vec<Candidate>,
        old: &mut OldLogs,
    ) {
        let Node { shared, placeholder: Some(placeholder), .. } = *self else { return };
        let fs = shared.as_ref();
        let dir = resolved(fs, parent_of(placeholder));
        let redb_files = candidates.iter().filter(|store| {
            store.format == Format::Redb
                && resolved(fs, parent_of(&store.path)).starts_with(&dir)
                && !is_copy_beside(placeholder, &store.path, &['.'])
        });
        let redb_files = redb_files.map(|store| store.path.clone()).collect();
        let abandoned = with_abandoned_log(shared, files, redb_files, self.schema);
        old.in_state.extend(candidates.extract_if(.., |store| abandoned.contains(&store.path)));
        old.split_off.extend(candidates.extract_if(.., |store| self.has_only_other_data(store)));

        old.copies.extend(candidates.extract_if(.., |store| {
            let has_placeholder = Identified::find(fs, self.identified, &store.path).is_some();
            if store.format != Format::FastLog || has_placeholder {
                return false;
            }
            let old_log = app_files_at(shared, &store.path, &dir).and_then(|files| files.old_log);
            old_log.is_some_and(|old_log| is_same_place(fs, &old_log, placeholder))
        }));
    }
}

/// Corrects the findings for a `store` that the operator named directly, if that store or one beside
/// it is a state machine with the abandoned log. The first gets a warning, and the second is no stray.
pub(super) fn note_stale_logs(shared: &Arc<dyn Fs>, store: &mut Recognised) {
    let is_stray = |finding: &Finding| finding.code == Code::STRAY_FILES;
    if store.format != Format::Redb && !store.findings.iter().any(is_stray) {
        return;
    }
    let fs = shared.as_ref();
    let dir = parent_of(&store.store);
    if Placeholder::all_in(fs, dir).is_empty() {
        return;
    }
    let Ok(mut contents) = DirectoryContents::below(fs, dir) else { return };
    let Ok(identified) = follow_placeholders(shared, &mut contents) else { return };
    let old = take_old_logs(shared, &mut contents.candidates, &identified, &RedbSchema::default());
    for stale in old.in_state {
        let is_stale =
            |path: &Path| fs.canonicalize(path).ok() == fs.canonicalize(&stale.path).ok();
        store.findings.retain(|fault| !(is_stray(fault) && fault.file().is_some_and(is_stale)));
        store.other_logs.retain(|path| !is_stale(path));
        if is_stale(&store.store) {
            let explanation = "this log is no longer in use.\nThe application has imported it \
                into FastLog, which has all later entries and votes. The state machine still uses \
                this file";
            store.findings.push(leftover(&store.store, 0, explanation));
        }
    }
}

impl Candidate {
    /// Whether this is a store named `NAME.imported`, `NAME.imported.2` and so on, or a file of such
    /// a store.
    pub(super) fn is_imported(&self) -> bool {
        let mut names = self.path.iter().rev().take(2);
        self.format != Format::FastLog
            && names.any(|name| name.to_string_lossy().contains(imported::SUFFIX))
    }

    /// 1 for a FastLog named `NAME.exported`, 2 for `NAME.exported.2` and so on.
    pub(super) fn export_number(&self) -> Option<u64> {
        if self.format == Format::FastLog { imported::export_number(&self.path) } else { None }
    }
}
