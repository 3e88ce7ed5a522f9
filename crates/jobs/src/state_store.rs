//! Judges the store of an application's state machine, for `verify`, `backup` and `discard` alike.
//!
//! A FastLog records where its application keeps that store. The store must exist, be readable and fit
//! the log. A log that was never purged can rebuild the store, but a purged log cannot. A finding with
//! the severity `Info` is about a store that was not checked, or that was not identified with certainty and
//! may still be missing or outdated.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{Code, Finding, LogState, Remedy, Severity};
use raftlog_store::embedded::StoreKind;
use raftlog_store::node_files::is_reserved;
use raftlog_store::open::app_files::{
    AppFiles, OldState, Resemblance, StateCheck, StateFault, StateStore, has_moved_on,
    kind_of_store, purged_up_to, states_of,
};
use raftlog_store::redb::other_tables::Progress;
use raftlog_store::{Input, Level, Store, StoreError, place_of};
use raftlog_vfs::{Fs, LockState, parent_of};

use crate::live;

const HAS_OTHER_TABLES: &str = "has none of the tables that the conversion moved to it";

/// Reads a store whose application is running.
pub(crate) trait LiveCopy {
    /// A file system that shows `store` as it was at one instant.
    fn copy(
        &self,
        fs: &Arc<dyn Fs>,
        store: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Arc<dyn Fs>, live::Error>;
}

/// The finding about the state machine's store of the FastLog `log`, if there is one. A warning becomes
/// a note if the application has since started without declaring that store.
pub(crate) fn check(
    fs: &Arc<dyn Fs>,
    log: Input<'_>,
    level: Level,
    running: Option<&dyn LiveCopy>,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let finding = check_recorded(fs, log, level, running, observer)?;
    let is_dropped =
        || log.app_files(fs.as_ref()).is_some_and(|files| files.has_dropped_state(fs.as_ref()));
    // Damage is still reported, because the application may open the store without declaring it.
    if let Some(warning) = finding.as_ref().filter(|finding| finding.severity == Severity::Warning)
        && let Some(path) = warning.file()
        && is_dropped()
    {
        let what = "is missing or outdated, but the application has started without declaring it";
        return Ok(Some(remark(path, what)));
    }
    Ok(finding)
}

/// Whether [`check`], which has returned `finding`, has read the application's state.
pub(crate) fn was_checked(fs: &dyn Fs, log: Input<'_>, finding: Option<&Finding>) -> bool {
    if finding.is_some_and(|finding| finding.severity == Severity::Info) {
        return false;
    }
    let Some(files) = log.app_files(fs) else { return false };
    let has_state = |state: &StateStore| !state.was_empty && state.existing(fs).is_some();
    files.state.as_ref().is_some_and(has_state) && !files.has_dropped_state(fs)
}

/// As [`check`], even if the application no longer declares the store. The files of an application that has
/// dropped its store look like those of one that has lost it.
pub(crate) fn check_recorded(
    fs: &Arc<dyn Fs>,
    log: Input<'_>,
    level: Level,
    running: Option<&dyn LiveCopy>,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(files) = log.app_files(fs.as_ref()) else { return Ok(None) };
    let Some(state) = &files.state else { return Ok(None) };
    let Some(path) = state.existing(fs.as_ref()) else {
        let is_log_purged = is_purged(log.store);
        let mut finding = missing(state, &files.fastlog, is_log_purged);
        if is_log_purged && !may_be_unrecognised(fs.as_ref(), state, &files.fastlog) {
            finding = finding.as_severity(Severity::Warning);
        }
        if files.is_detached || !state.is_needed(is_log_purged) {
            return Ok(None);
        }
        return Ok(Some(finding));
    };
    let mut fs = Arc::clone(fs);
    // The live copy of the log includes the store only if both are in the same directory. Otherwise the
    // store is still in use, and is copied now. That later copy may have applied more entries, but not
    // fewer.
    let is_running = is_in_use(fs.as_ref(), path);
    if is_running {
        let Some(running) = running else {
            return Ok(Some(remark(path, "is in use, and was not checked")));
        };
        match running.copy(&fs, path, observer) {
            Ok(live_copy) => fs = live_copy,
            Err(live::Error::Store(StoreError::Stopped)) => return Err(StoreError::Stopped),
            Err(error) => return Ok(Some(unreadable(path, &error))),
        }
    }
    let how = StateCheck { level, may_be_later: is_running };
    let finding = check_contents(fs.as_ref(), &files, state, path, log.store, how, observer)?;
    if finding.is_none() && !state.is_certain {
        return Ok(Some(remark(
            path,
            "is inferred to be this file, because the log does not record this path",
        )));
    }
    Ok(finding)
}

/// The path of the state machine's store of `log`, if that file turns out to be another store.
/// It is compared with the state in the first of the `old_logs` that has one, which is the log from which
/// `log` was converted.
pub(crate) fn foreign_store(
    fs: &Arc<dyn Fs>,
    log: Input<'_>,
    old_logs: &[PathBuf],
    running: &dyn LiveCopy,
    observer: &mut dyn Observer,
) -> Result<Option<PathBuf>, live::Error> {
    let Some(files) = log.app_files(fs.as_ref()) else { return Ok(None) };
    let Some(state) = files.state.as_ref().filter(|state| state.is_split) else { return Ok(None) };
    let Some(path) = state.existing(fs.as_ref()) else { return Ok(None) };
    // The more the application may have changed the store, the less it must resemble the old state.
    let required = if !has_started(&files, log.store) {
        Resemblance::Equal
    } else if !state.is_certain {
        Resemblance::Continued
    } else if is_purged(log.store) {
        Resemblance::NotReset
    } else {
        // The application can rebuild its store from the log.
        return Ok(None);
    };
    for old_log in old_logs {
        let Some(old) = OldState::open(fs, old_log, log.store)? else { continue };
        let is_running = is_in_use(fs.as_ref(), path);
        let current = if is_running { running.copy(fs, path, observer)? } else { Arc::clone(fs) };
        let is_foreign = with_progress(fs.as_ref(), old_log, observer, |progress| {
            old.rules_out(current.as_ref(), path, required, progress)
        })?;
        return Ok(if is_foreign { Some(path.to_owned()) } else { None });
    }
    Ok(None)
}

/// Whether an adapter has opened the FastLog, or a group no longer ends where its source ended.
fn has_started(files: &AppFiles, log: &dyn Store) -> bool {
    let has_new_end = |group: &LogState| has_moved_on(group, group) == Some(true);
    files.was_opened || states_of(log).iter().any(|(_, group)| has_new_end(group))
}

/// Runs `read`, and reports its progress in the file at `path` to `observer`.
pub(crate) fn with_progress<T>(
    fs: &dyn Fs,
    path: &Path,
    observer: &mut dyn Observer,
    read: impl FnOnce(&mut Progress<'_>) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let size_bytes = fs.metadata(path).map_or(0, |found| found.size_bytes);
    let result = Meter::over(Phase::Verifying, size_bytes, observer, |progress| {
        let mut read_bytes = 0u64;
        read(&mut |more_bytes| {
            read_bytes = read_bytes.saturating_add(more_bytes);
            progress(read_bytes)
        })
    });
    result.map_err(|_| StoreError::Stopped)?
}

/// Whether a store that was not found may lie beside the `fastlog`, in a format that raftlog does not know.
fn may_be_unrecognised(fs: &dyn Fs, state: &StateStore, fastlog: &Path) -> bool {
    let mut beside = fs.list(parent_of(fastlog)).unwrap_or_default();
    beside.retain(|path| path.file_name() != fastlog.file_name() && !is_reserved(fs, path));
    // The placeholder and an imported store show that the rest of the node is here too.
    let is_in_node = beside.iter().any(|path| kind_of_store(fs, path) == Some(StoreKind::Redb));
    let has_unknown = beside.iter().any(|path| kind_of_store(fs, path) == Some(StoreKind::Other));
    !is_in_node || (has_unknown && state.kind != Some(StoreKind::Redb))
}

/// Whether any group lacks its first entries.
pub(crate) fn is_purged(log: &dyn Store) -> bool {
    let groups = log.groups().unwrap_or_default();
    groups.iter().any(|group| log.state(group).is_ok_and(|state| purged_up_to(&state).is_some()))
}

/// Whether another process may change the pages while they are read. A store may be a directory.
fn is_in_use(fs: &dyn Fs, store: &Path) -> bool {
    let files = fs.list(store).unwrap_or_else(|_| vec![store.to_owned()]);
    let mut redb_files =
        files.iter().filter(|file| kind_of_store(fs, file) == Some(StoreKind::Redb));
    redb_files.any(|file| match fs.probe_lock(file) {
        Ok(LockState::Held(holder)) => holder.pid != Some(std::process::id()),
        _ => false,
    })
}

fn check_contents(
    fs: &dyn Fs,
    files: &AppFiles,
    state: &StateStore,
    path: &Path,
    log: &dyn Store,
    how: StateCheck,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let checked =
        with_progress(fs, path, observer, |progress| state.check(fs, path, log, how, progress));
    match checked {
        // An application may replace its tables, so only before its first start is the file surely wrong.
        Ok(Some(StateFault::OtherTables)) if has_started(files, log) => {
            Ok(Some(remark(path, HAS_OTHER_TABLES)))
        }
        Ok(fault) => Ok(fault.map(|fault| finding_for(fault, path))),
        Err(StoreError::Stopped) => Err(StoreError::Stopped),
        Err(StoreError::Fault(fault)) => {
            Ok(Some(unusable(path, &format!("is damaged: {}", fault.facts), Severity::Error)))
        }
        Err(error) => Ok(Some(unreadable(path, &error))),
    }
}

fn finding_for(fault: StateFault, path: &Path) -> Finding {
    // The application may fill the gap from a snapshot that raftlog does not know.
    let behind = |what: String| {
        let what = format!("{what}.\nThe application starts only if it first loads a snapshot");
        unusable(path, &what, Severity::Warning)
    };
    match fault {
        StateFault::Unchecked => remark(path, "exists, but raftlog cannot check its format"),
        StateFault::NotRedb => unusable(path, "is not a redb file", Severity::Error),
        StateFault::Replaced => {
            unusable(path, "is another kind of database than at the last start", Severity::Warning)
        }
        StateFault::OtherTables => unusable(path, HAS_OTHER_TABLES, Severity::Warning),
        StateFault::Reset => {
            let what = "has no bytes, so the application will rebuild it from the log, without any keys \
                that do not come from the log, such as a cluster id";
            let rebuild = "Otherwise, if there is no current copy, start the application";
            remark(path, what).as_severity(Severity::Warning).with_remedy(find_state(rebuild))
        }
        StateFault::Empty(purged) => {
            behind(format!("is empty, but the log is purged up to {purged}"))
        }
        StateFault::Outdated(applied, purged) => behind(applied.behind(purged)),
        StateFault::Ahead(applied, last) => {
            let what = format!(
                "is newer than the log: its key {} is {}, but the log ends at {last}",
                applied.key,
                applied.index.unwrap_or_default()
            );
            unusable(path, &what, Severity::Warning)
        }
    }
}

/// A missing store is at most a warning, because the application may
/// have been given another path since its last start.
fn missing(state: &StateStore, fastlog: &Path, is_log_purged: bool) -> Finding {
    let recorded_path = if state.is_certain { state.path.as_deref() } else { None };
    match recorded_path {
        Some(path) if !is_log_purged && state.kind == Some(StoreKind::Redb) => {
            let rebuild = "Otherwise, if there is no current copy, create an empty file at that \
                path. The application then rebuilds the store from the log, which loses any keys \
                that do not come from the log";
            remark(path, "is missing")
                .as_severity(Severity::Warning)
                .with_remedy(find_state(rebuild))
        }
        Some(path) => unusable(path, "is missing", Severity::Warning),
        None => remark(
            fastlog,
            "was not found, and the earlier release that wrote this log did not record its path",
        ),
    }
}

fn unreadable(path: &Path, error: &dyn std::error::Error) -> Finding {
    remark(path, &format!("cannot be checked: {error}")).as_severity(Severity::Warning)
}

fn remark(path: &Path, what: &str) -> Finding {
    Finding::note(Code::STATE_MISMATCH, format!("the store of the state machine {what}"))
        .at(place_of(path))
        .as_severity(Severity::Info)
}

fn unusable(path: &Path, what: &str, severity: Severity) -> Finding {
    let rejoin = "Otherwise, if there is no current copy, let the node rejoin its cluster under a \
        new id, or restore it from a backup or from the old files of the conversion. If the node \
        has several Raft groups, it may have the only copy of one, so compare all nodes before you \
        empty it";
    remark(path, what).as_severity(severity).with_remedy(find_state(rejoin))
}

/// The remedy for a missing or unusable store. `without_copy` is the step for an operator who has no
/// current copy of the store.
fn find_state(without_copy: &str) -> Remedy {
    let steps = [
        "Before you start the application, put the current copy of this store back",
        "If the application now keeps its state elsewhere, only move any old store out of the \
         directory, and start the application",
        without_copy,
    ];
    Remedy::from(Procedure::sentences("find-state", Loss::Nothing, steps))
}
