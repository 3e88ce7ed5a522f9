//! Follows a log that has moved from redb to FastLog. The old name then belongs to a placeholder. If
//! the program imported the log itself, the old file is beside it as `NAME.imported`. A FastLog
//! that the program has left again is `NAME.exported`. A store that the state machine shared with the
//! log keeps the old log under any name, and the FastLog says which.

use std::io::ErrorKind::PermissionDenied;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, RedbSchema, leftover};
use crate::io::paths::{is_same_place, resolved};
use crate::open::app_files::{
    AppFiles, StateStore, app_files_at, is_damaged_redb, of_other_node, usual_fastlog,
    with_abandoned_log,
};
use crate::open::detect::missing::no_log_fault;
use crate::open::detect::not_found;
use crate::open::detect::redb_files::{is_copy_beside, is_database};
use crate::open::detect::walk::{Candidate, DirectoryContents, directory_store};
use crate::open::interrupted_import::{self, Stage};
use crate::open::{OpenError, reads};
use crate::servers::{Recognised, has_word_for_copy, original_of};
use crate::target::placeholder::{Placeholder, unfinished_import};
use crate::target::{CHANGES_FOLDER, imported};
use raftlog_model::remedy::{Loss, Precaution, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

/// The logs that another has replaced.
#[derive(Default)]
pub(super) struct OldLogs {
    /// The files that an import keeps. They are part of a sound data directory.
    pub(super) imported: Vec<Candidate>,
    /// The FastLogs that an export keeps, oldest first.
    pub(super) exported: Vec<Candidate>,
    /// Other logs that are named after a placeholder or a state machine.
    pub(super) copies: Vec<Candidate>,
    /// The stores of state machines that still hold the log as it was at the import.
    pub(super) in_state: Vec<Candidate>,
    /// The files that a split has given to state machines, if damage or a layout lets them pass for logs.
    pub(super) split_off: Vec<Candidate>,
    /// The FastLog among the remaining candidates, if the only other log is the redb log that it came from.
    pub(super) conversion: Option<PathBuf>,
    /// The FastLogs that a placeholder identifies.
    pub(super) identified: Vec<Identified>,
}

/// A FastLog with its placeholder.
pub(super) struct Identified {
    pub(super) fastlog: PathBuf,
    placeholder: PathBuf,
    /// Where the placeholder leads, if the FastLog was moved since the last start.
    moved_from: Option<PathBuf>,
}

impl Identified {
    /// Whether the FastLog may be an older copy of one that is lost.
    pub(super) fn may_be_copy(&self) -> bool {
        self.moved_from.is_some()
    }

    /// The finding for a FastLog that is not where its placeholder leads.
    pub(super) fn finding(&self) -> Option<Finding> {
        let old_path = self.moved_from.as_ref()?.display();
        let found = format!("this FastLog was moved or copied from {old_path}, which is missing");
        let step = "If the node has not run since this log was moved or copied, start the application \
            with the new path, which updates the placeholder";
        let remedy = Remedy::from(Procedure::sentence("find-log", Loss::Nothing, step));
        Some(leftover(&self.fastlog, 0, &found).as_severity(Severity::Warning).with_remedy(remedy))
    }
}

/// Leaves in `candidates` only the logs that an application may open, and adds the FastLog of a placeholder
/// that leads to another disk. Each of `placeholders` is a path and its FastLog.
///
/// # Errors
/// That of [`error`], if the FastLog of a placeholder is missing, and `Refused` if it is another node's.
pub(super) fn take_old_logs(
    shared: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    placeholders: &[(PathBuf, PathBuf)],
    schema: &RedbSchema,
) -> Result<OldLogs, OpenError> {
    let fs = shared.as_ref();
    let mut old = OldLogs::default();
    for (placeholder, fastlog) in placeholders {
        let fastlog = match interrupted_import::stage(shared, placeholder, fastlog) {
            Some(Stage::BeforeSwap) => continue,
            Some(Stage::AfterSwap(copy)) => copy,
            None => fastlog.clone(),
        };
        old.identified.push(follow(shared, candidates, placeholder, &fastlog)?);
    }
    if candidates.iter().any(|one| one.format == Format::FastLog) {
        old.imported.extend(candidates.extract_if(.., |one| is_imported(one)));
    }
    old.exported.extend(candidates.extract_if(.., |one| export_number(one).is_some()));
    old.exported.sort_by_key(export_number);
    let fastlogs = candidates.iter().filter(|one| one.format == Format::FastLog);
    for fastlog in Vec::from_iter(fastlogs.map(|one| one.path.clone())) {
        if candidates.iter().all(|one| one.path != fastlog) {
            continue;
        }
        let identified =
            old.identified.iter().find(|log| is_same_place(fs, &log.fastlog, &fastlog));
        let placeholder = identified.map(|log| log.placeholder.clone());
        let placeholder = placeholder.as_deref();
        old.take_files_of(shared, candidates, &fastlog, placeholder, schema);
        if let Some(placeholder) = placeholder {
            let is_copy = |one: &Candidate| {
                is_copy_beside(placeholder, &one.path, &['.']) && one.path != fastlog
            };
            old.copies.extend(candidates.extract_if(.., |one| is_copy(one)));
        }
    }
    Ok(old)
}

/// Makes sure that the `fastlog` of this `placeholder` is among the `candidates`.
fn follow(
    shared: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    placeholder: &Path,
    fastlog: &Path,
) -> Result<Identified, OpenError> {
    let fs = shared.as_ref();
    let identified = Identified {
        fastlog: fastlog.to_owned(),
        placeholder: placeholder.to_owned(),
        moved_from: None,
    };
    let found = Placeholder::at(fs, placeholder);
    if let Some(owner) = found.as_ref().and_then(|found| found.original(fs)) {
        return Err(of_other_node(fastlog, &owner, placeholder).into());
    }
    let is_own =
        |one: &Candidate| one.format == Format::FastLog && is_same_place(fs, &one.path, fastlog);
    if candidates.iter().any(is_own) {
        return Ok(identified);
    }
    if let Some(moved) = found.as_ref().and_then(|found| moved_fastlog(shared, candidates, found)) {
        return Ok(Identified {
            fastlog: moved.fastlog,
            moved_from: Some(fastlog.to_owned()),
            ..identified
        });
    }
    // Without its home, the placeholder may be a copy that leads to the FastLog of the original.
    let has_home = found.is_some_and(|found| found.home.is_some());
    let is_inside = resolved(fs, fastlog).starts_with(resolved(fs, parent_of(placeholder)));
    match directory_store(fs, fastlog) {
        // The search has skipped a FastLog in the node if a read has failed there.
        Ok(Some(log)) if (has_home || is_inside) && is_own(&log) => candidates.push(log),
        Err(error) if fs.list(fastlog).is_ok() => return Err(error.into()),
        _ => return Err(error(fs, placeholder, fastlog)),
    }
    Ok(identified)
}

/// The only one of the `candidates` that records the path at which `placeholder` finds nothing.
fn moved_fastlog(
    shared: &Arc<dyn Fs>,
    candidates: &[Candidate],
    placeholder: &Placeholder,
) -> Option<AppFiles> {
    let node = parent_of(&placeholder.path);
    let is_in_use = |log: &&Candidate| {
        log.format == Format::FastLog
            && export_number(log).is_none()
            && log.path != unfinished_import(&placeholder.fastlog)
            && !has_word_for_copy(node, &log.path)
    };
    let in_use = candidates.iter().filter(is_in_use);
    let recorded = in_use.filter_map(|log| app_files_at(shared, &log.path, node));
    let mut moved = recorded.filter(|files| files.was_moved_from(shared.as_ref(), placeholder));
    let first = moved.next()?;
    moved.next().is_none().then_some(first)
}

impl OldLogs {
    /// Takes out of `candidates` the earlier forms of the log that `placeholder` identifies. What remains is
    /// the log of another shard or node.
    fn take_predecessors(
        &mut self,
        shared: &Arc<dyn Fs>,
        candidates: &mut Vec<Candidate>,
        files: &AppFiles,
        placeholder: &Path,
        schema: &RedbSchema,
    ) {
        let fs = shared.as_ref();
        let node = resolved(fs, parent_of(placeholder));
        let may_be_state = |one: &&Candidate| {
            one.format == Format::Redb
                && resolved(fs, parent_of(&one.path)).starts_with(&node)
                && !is_copy_beside(placeholder, &one.path, &['.'])
        };
        let stores = candidates.iter().filter(may_be_state).map(|one| one.path.as_path());
        let abandoned = with_abandoned_log(shared, files, stores.collect(), schema);
        let abandoned = Vec::from_iter(abandoned.into_iter().map(Path::to_owned));
        self.in_state.extend(candidates.extract_if(.., |one| abandoned.contains(&one.path)));

        let is_other_conversion = |one: &Candidate| {
            let is_identified =
                self.identified.iter().any(|log| is_same_place(fs, &log.fastlog, &one.path));
            if one.format != Format::FastLog || is_identified {
                return false;
            }
            let old_log = app_files_at(shared, &one.path, &node).and_then(|other| other.old_log);
            old_log.is_some_and(|old_log| is_same_place(fs, &old_log, placeholder))
        };
        self.copies.extend(candidates.extract_if(.., |one| is_other_conversion(one)));
    }

    /// Takes out of `candidates` what the record of `fastlog` shows to be no log of its own.
    fn take_files_of(
        &mut self,
        shared: &Arc<dyn Fs>,
        candidates: &mut Vec<Candidate>,
        fastlog: &Path,
        placeholder: Option<&Path>,
        schema: &RedbSchema,
    ) {
        let fs = shared.as_ref();
        let may_be_log = |one: &&Candidate| {
            one.path != fastlog
                && reads(one.format)
                && !is_database(fs, one, schema).unwrap_or(false)
        };
        let others = Vec::from_iter(candidates.iter().filter(may_be_log).cloned());
        // Reading the record takes a pass over the log.
        if others.iter().all(|one| usual_fastlog(&one.path) == fastlog) {
            return;
        }
        let node = parent_of(placeholder.unwrap_or(fastlog));
        let files = app_files_at(shared, fastlog, node);
        let state = match &files {
            Some(files) => {
                files.state.as_ref().and_then(|state| state_among(fs, state, &others, placeholder))
            }
            // The damage of the FastLog must be reported, and not a choice between it and an old log.
            None => only_store_beside(&others, placeholder),
        };
        let is_state = |one: &Candidate| {
            state
                .as_ref()
                .is_some_and(|state| resolved(fs, &one.path).starts_with(resolved(fs, state)))
        };
        let has_no_log =
            files.iter().flat_map(|files| &files.state).any(|state| !state.may_hold_old_log);
        let taken = if has_no_log { &mut self.split_off } else { &mut self.in_state };
        taken.extend(candidates.extract_if(.., |one| one.path != fastlog && is_state(one)));
        if let Some((files, placeholder)) = files.as_ref().zip(placeholder) {
            self.take_predecessors(shared, candidates, files, placeholder, schema);
        }
        if let Some(state) = &state {
            let is_its_copy = |one: &Candidate| {
                original_of(&one.path).is_some_and(|original| is_same_place(fs, &original, state))
            };
            self.copies.extend(candidates.extract_if(.., |one| is_its_copy(one)));
        }

        let Some(files) = files else { return };
        let is_at = |one: &Candidate, path: &Option<PathBuf>| {
            path.as_ref().is_some_and(|path| is_same_place(fs, &one.path, path))
        };
        let is_original_above = |one: &Candidate| {
            is_at(one, &files.original) && fastlog.starts_with(parent_of(&one.path))
        };
        if others.iter().any(is_original_above) {
            self.copies.extend(candidates.extract_if(.., |one| one.path == fastlog));
        } else if let [only] = Vec::from_iter(others.iter().filter(|one| !is_state(one))).as_slice()
            && only.format == Format::Redb
            && is_at(only, &files.old_log)
        {
            self.conversion = Some(fastlog.to_owned());
        }
    }
}

/// The path of the store of the state machine, which may be one of these `logs`.
fn state_among(
    fs: &dyn Fs,
    state: &StateStore,
    logs: &[Candidate],
    placeholder: Option<&Path>,
) -> Option<PathBuf> {
    match &state.path {
        Some(path) if state.is_certain || state.may_hold_old_log => Some(path.clone()),
        // An intact log of another group may have the same name.
        Some(path) => is_damaged_redb(fs, path).then(|| path.clone()),
        // The store must exist, so the only one that can be it is it.
        None if state.may_hold_old_log => only_store_beside(logs, placeholder),
        None => None,
    }
}

fn only_store_beside(logs: &[Candidate], placeholder: Option<&Path>) -> Option<PathBuf> {
    let dir = placeholder?.parent();
    // A store is a file, or a directory with files.
    let is_beside =
        |one: &&Candidate| one.path.ancestors().take(2).any(|path| path.parent() == dir);
    let mut stores = logs.iter().filter(|one| one.format != Format::FastLog).filter(is_beside);
    let first = stores.next()?;
    stores.next().is_none().then(|| first.path.clone())
}

/// Corrects the findings for a `store` that was named directly, if it or its neighbour is the old log
/// in a state machine's store.
pub(super) fn note_stale_logs(shared: &Arc<dyn Fs>, store: &mut Recognised) {
    let is_stray = |finding: &Finding| finding.code == Code::STRAY_FILES;
    if store.format != Format::Redb && !store.findings.iter().any(is_stray) {
        return;
    }
    let (fs, dir) = (shared.as_ref(), parent_of(&store.store));
    let has_placeholder = !Placeholder::all_in(fs, dir).is_empty();
    let Some(Ok(mut contents)) = has_placeholder.then(|| DirectoryContents::below(fs, dir)) else {
        return;
    };
    let old = take_old_logs(
        shared,
        &mut contents.candidates,
        &contents.placeholders,
        &RedbSchema::default(),
    );
    for stale in old.map(|old| old.in_state).unwrap_or_default() {
        let is_stale =
            |path: &Path| fs.canonicalize(path).ok() == fs.canonicalize(&stale.path).ok();
        store.findings.retain(|it| !(is_stray(it) && it.file().is_some_and(is_stale)));
        store.other_logs.retain(|path| !is_stale(path));
        if is_stale(&store.store) {
            let explanation = "this log is no longer in use.\nThe application has imported it \
                into FastLog, which has all later entries and votes. The state machine still uses \
                this file";
            store.findings.push(leftover(&store.store, 0, explanation));
        }
    }
}

/// Whether this is a store named `NAME.imported`, `NAME.imported.2` and so on, or a file of that store.
pub(super) fn is_imported(log: &Candidate) -> bool {
    let mut names = log.path.iter().rev().take(2);
    log.format != Format::FastLog && names.any(|it| it.to_string_lossy().contains(imported::SUFFIX))
}

/// 1 for a FastLog named `NAME.exported`, 2 for `NAME.exported.2` and so on.
pub(super) fn export_number(log: &Candidate) -> Option<u64> {
    imported::export_number(&log.path).filter(|_| log.format == Format::FastLog)
}

/// The warning for a command that reads `log`, if an export has retired that.
pub(super) fn retired_fault(log: &Candidate) -> Option<Finding> {
    let explanation = "this log is no longer in use.\nThe application has exported it to another \
        store, which has all later entries and votes";
    export_number(log).map(|_| leftover(&log.path, 0, explanation))
}

/// The error for a command that finds only the `placeholder`: where the log is, or that it is lost.
pub(super) fn error(fs: &dyn Fs, placeholder: &Path, fastlog: &Path) -> OpenError {
    let shown = fastlog.display();
    let is_missing = fs.list(fastlog).is_err_and(|error| error.kind() != PermissionDenied);
    if !is_missing && !matches!(directory_store(fs, fastlog), Ok(None)) {
        let reason =
            format!("this log has moved to the FastLog {shown}; specify the directory instead");
        let remedy = Remedy::NameDirectory(fastlog.to_owned());
        return not_found(placeholder, &reason, vec![shown.to_string()]).with_remedy(remedy);
    }
    let unfinished = unfinished_import(fastlog);
    let remedy = match fs.metadata(&unfinished) {
        Ok(_) => Remedy::KeepImport(unfinished),
        Err(_) => Remedy::KeepAndRejoin { survivor: None },
    };
    let mut found =
        format!("the log is missing: {} records that it has moved here", placeholder.display());
    let old_files = resolved(fs, placeholder).with_file_name(CHANGES_FOLDER);
    let mut mistake = "put the old redb file back: it is missing every later entry and vote";
    if fs.read_link(placeholder).is_ok() && fs.list(&old_files).is_ok() {
        mistake = "put the old redb file back if this node has run on FastLog: it is then missing \
            every later entry and vote. If only the trial copy has, copy that file over the placeholder";
        found += &format!(
            "; if only a trial copy was converted through this link, and this node has never run on \
             FastLog, its current log is among the old files in {}",
            old_files.display()
        );
    }
    no_log_fault(fastlog, found)
        .with_precaution(Precaution::Mount(". If it is on a separate disk"))
        .with_precaution(Precaution::IfMoved)
        .with_precaution(Precaution::Refrain(mistake))
        .with_remedy(remedy)
        .into()
}
