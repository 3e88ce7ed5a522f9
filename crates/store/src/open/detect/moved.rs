//! Follows a log that has moved from redb to FastLog. The old name then belongs to a placeholder. If
//! the program imported the log itself, the old file is beside it as `NAME.imported`. A FastLog
//! that the program has left again is `NAME.exported`. A store that the state machine shared with the
//! log keeps the old log under any name, and the FastLog says which.

use std::io::ErrorKind::PermissionDenied;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, Level, LogSource, RedbSchema, StoreError, leftover, unwatched};
use crate::formats::embedded::StateStore;
use crate::formats::fastlog::FastLogStore;
use crate::formats::redb::other_tables::SplitState;
use crate::io::shell::with_suffix;
use crate::open::detect::missing::no_log_fault;
use crate::open::detect::not_found;
use crate::open::detect::redb_files::{is_copy_beside, is_database};
use crate::open::detect::walk::{Candidate, DirectoryContents, directory_store};
use crate::open::{OpenError, reads};
use crate::servers::Recognised;
use crate::target::{imported, placeholder};
use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Finding, Order, Rule};
use raftlog_vfs::{Fs, parent_of};

/// The logs that another has replaced.
#[derive(Default)]
pub(super) struct OldLogs {
    /// The files that an import keeps. They are part of a sound data directory.
    pub(super) imported: Vec<Candidate>,
    /// The FastLogs that an export keeps, oldest first.
    pub(super) exported: Vec<Candidate>,
    /// Other logs that are named after a placeholder.
    pub(super) copies: Vec<Candidate>,
    /// The stores of state machines that still hold the log as it was at the import.
    pub(super) in_state: Vec<Candidate>,
    /// The files that a split has given to state machines, if damage lets them pass for logs.
    pub(super) split_off: Vec<Candidate>,
}

/// Takes the replaced logs out of `candidates`. Each of `placeholders` is a path and its FastLog.
///
/// # Errors
/// That of [`error`], if the FastLog of a placeholder is not among the candidates.
pub(super) fn take_old_logs(
    shared: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    placeholders: &[(PathBuf, PathBuf)],
) -> Result<OldLogs, OpenError> {
    let fs = shared.as_ref();
    let mut old = OldLogs::default();
    let is_fastlog = |one: &&Candidate| one.format == Format::FastLog;
    let real = |path: &Path| fs.canonicalize(path).ok();
    let fastlogs: Vec<PathBuf> =
        candidates.iter().filter(is_fastlog).filter_map(|one| real(&one.path)).collect();
    if !fastlogs.is_empty() {
        old.imported.extend(candidates.extract_if(.., |one| is_imported(one)));
    }
    old.exported.extend(candidates.extract_if(.., |one| export_number(one).is_some()));
    old.exported.order_by_key(export_number);
    for (placeholder, fastlog) in placeholders {
        let Some(own) = real(fastlog).filter(|own| fastlogs.contains(own)) else {
            return Err(error(fs, placeholder, fastlog));
        };
        old.split_off.extend(take_split_state(shared, candidates, fastlog));
        let stale = stale_logs(shared, candidates, placeholder, fastlog);
        old.in_state.extend(candidates.extract_if(.., |one| stale.contains(&one.path)));
        old.copies.extend(candidates.extract_if(.., |one| {
            is_copy_beside(placeholder, &one.path, &['.']) && real(&one.path).as_ref() != Some(&own)
        }));
    }
    Ok(old)
}

/// Takes the file of the state machine that was split from `fastlog` out of `candidates`, if it is so
/// damaged that it passes for a log.
fn take_split_state(
    fs: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    fastlog: &Path,
) -> Vec<Candidate> {
    let may_be_log = |one: &Candidate| {
        one.format == Format::Redb
            && !is_database(fs.as_ref(), one, &RedbSchema::default()).unwrap_or(false)
    };
    if !candidates.iter().any(may_be_log) {
        return Vec::new();
    }
    let split = open_unlocked(fs, fastlog).ok().and_then(|log| SplitState::of(&log));
    let Some(name) = split.as_ref().and_then(SplitState::name) else { return Vec::new() };
    // An intact log of another group may have the same name.
    let is_damaged = |path: &Path| {
        SplitState::check(fs.as_ref(), path, Level::Full, &mut |_| ControlFlow::Continue(()))
            .is_err()
    };
    candidates
        .extract_if(.., |one| one.path.ends_with(name) && may_be_log(one) && is_damaged(&one.path))
        .collect()
}

/// Opens a FastLog whose program may be running.
fn open_unlocked(fs: &Arc<dyn Fs>, path: &Path) -> Result<FastLogStore, StoreError> {
    FastLogStore::open_watched(fs, path, true, &mut unwatched)
}

/// The logs among `candidates` that are in the state machine's store, which is beside the `placeholder`.
fn stale_logs(
    fs: &Arc<dyn Fs>,
    candidates: &[Candidate],
    placeholder: &Path,
    fastlog: &Path,
) -> Vec<PathBuf> {
    // A store is a file, or a directory with files.
    let is_beside = |one: &&Candidate| {
        one.path.ancestors().take(2).any(|it| it.parent() == placeholder.parent())
    };
    let is_other = |one: &&Candidate| one.format != Format::FastLog && reads(one.format);
    let stores: Vec<&Candidate> = candidates.iter().filter(is_beside).filter(is_other).collect();
    let holds_log =
        |one: &&Candidate| !is_database(fs.as_ref(), one, &RedbSchema::default()).unwrap_or(false);
    let mut logs: Vec<&Candidate> = stores.iter().copied().filter(holds_log).collect();
    if logs.is_empty() {
        return Vec::new();
    }
    match state_store(fs, fastlog) {
        Some(StateStore::At(path)) => {
            // The directory may have been copied or restored since.
            let store = placeholder.with_file_name(path.file_name().unwrap_or_default());
            logs.retain(|one| one.path.starts_with(&store));
        }
        // The store must exist, so the only one that can be it is it.
        Some(StateStore::Unnamed { has_own_code })
            if logs.len() == 1 && (has_own_code || stores.len() == 1) => {}
        _ => logs.clear(),
    }
    logs.into_iter().map(|one| one.path.clone()).collect()
}

/// What the FastLog at `path` says about the state machine's store.
fn state_store(fs: &Arc<dyn Fs>, path: &Path) -> Option<StateStore> {
    let log = open_unlocked(fs, path);
    let groups = log.as_ref().ok().and_then(|log| log.groups().ok()).unwrap_or_default();
    match log {
        Ok(log) if !groups.is_empty() => {
            groups.iter().find_map(|group| StateStore::of(&log.state(group).ok()?))
        }
        // The damage of the FastLog must be reported, and not a choice between it and an old log.
        _ => Some(StateStore::Unnamed { has_own_code: true }),
    }
}

/// Corrects the findings for a `store` that was named directly, if it or its neighbour is the old log
/// in a state machine's store.
pub(super) fn note_stale_logs(shared: &Arc<dyn Fs>, store: &mut Recognised) {
    let is_stray = |finding: &Finding| finding.code == Rule::STRAY_FILES;
    if store.format != Format::Redb && !store.findings.iter().any(is_stray) {
        return;
    }
    let (fs, dir) = (shared.as_ref(), parent_of(&store.store));
    let is_placeholder = |path: &PathBuf| {
        fs.metadata(path).is_ok_and(|found| found.size_bytes == placeholder::BYTES as u64)
            && matches!(placeholder::read(fs, path), Ok(Some(_)))
    };
    let has_placeholder = fs.list(dir).is_ok_and(|names| names.iter().any(is_placeholder));
    let Some(Ok(mut contents)) = has_placeholder.then(|| DirectoryContents::below(fs, dir)) else {
        return;
    };
    let old = take_old_logs(shared, &mut contents.candidates, &contents.placeholders);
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
    let name = log.path.file_name().filter(|_| log.format == Format::FastLog)?.to_string_lossy();
    match name.rsplit_once(".exported")?.1 {
        "" => Some(1),
        rest => rest.strip_prefix('.')?.parse().ok(),
    }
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
    let unfinished = with_suffix(fastlog, ".importing");
    let remedy = match fs.metadata(&unfinished) {
        Ok(_) => Remedy::KeepImport(unfinished),
        Err(_) => Remedy::KeepAndRejoin { survivor: None },
    };
    let found =
        format!("the log is missing: {} records that it has moved here", placeholder.display());
    no_log_fault(fastlog, found)
        .with_precaution(Precaution::Mount(". If it is on a separate disk"))
        .with_precaution(Precaution::Refrain(
            "put the old redb file back: it is missing every later entry and vote",
        ))
        .with_remedy(remedy)
        .into()
}
