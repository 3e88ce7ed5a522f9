//! Judges the store of an application's state machine, for `verify`, `backup` and `discard` alike.

use std::path::Path;
use std::sync::Arc;

use crate::event::{Meter, Observer, Phase};
use crate::live;
use crate::model::remedy::{Loss, Precaution, Procedure};
use crate::model::{Finding, Remedy, Rule, Severity};
use crate::store::embedded::StoreKind;
use crate::store::open::app_files::{StateFault, StateStore, kind_of_store};
use crate::store::{Input, Level, Store, StoreError, place_of};
use crate::vfs::{Fs, LockState};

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

/// What is wrong with the state machine of the FastLog `log`, or is not known of it.
pub(crate) fn check(
    fs: &Arc<dyn Fs>,
    log: Input<'_>,
    level: Level,
    running: Option<&dyn LiveCopy>,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(files) = log.app_files(fs.as_ref()) else { return Ok(None) };
    let Some(state) = &files.state else { return Ok(None) };
    let Some(path) = state.existing(fs.as_ref()) else {
        let is_missed = !files.is_detached && state.is_needed(is_purged(log.store));
        return Ok(is_missed.then(|| missing(state, &files.fastlog)));
    };
    let mut fs = Arc::clone(fs);
    // The copy of the log has the store only if it is in the same directory. A later copy of the store
    // has applied no fewer entries.
    if is_in_use(fs.as_ref(), path) {
        let Some(running) = running else {
            return Ok(Some(remark(path, "is in use, and was not checked")));
        };
        match running.copy(&fs, path, observer) {
            Ok(caught) => fs = caught,
            Err(live::Error::Store(StoreError::Stopped)) => return Err(StoreError::Stopped),
            Err(error) => return Ok(Some(unreadable(path, &error))),
        }
    }
    let finding = check_contents(fs.as_ref(), state, path, log.store, level, observer)?;
    if finding.is_none() && !state.is_certain {
        return Ok(Some(remark(
            path,
            "is inferred to be this file, because the log does not record this path",
        )));
    }
    Ok(finding)
}

/// Whether any group lacks its first entries.
pub(crate) fn is_purged(log: &dyn Store) -> bool {
    let groups = log.groups().unwrap_or_default();
    groups.iter().any(|group| log.state(group).is_ok_and(|state| state.compacted.is_some()))
}

/// Whether another process may change the pages while they are read. A store may be a directory.
fn is_in_use(fs: &dyn Fs, store: &Path) -> bool {
    let files = fs.list(store).unwrap_or_else(|_| vec![store.to_owned()]);
    let mut redb_files =
        files.iter().filter(|file| kind_of_store(fs, file) == Some(StoreKind::Redb));
    redb_files.any(|file| {
        matches!(fs.probe_lock(file), Ok(LockState::Held(holder)) if holder.pid != Some(std::process::id()))
    })
}

fn check_contents(
    fs: &dyn Fs,
    state: &StateStore,
    path: &Path,
    log: &dyn Store,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let size_bytes = fs.metadata(path).map_or(0, |found| found.size_bytes);
    let checked = Meter::over(Phase::Verifying, size_bytes, observer, |progress| {
        let mut read_bytes = 0u64;
        state.check(fs, path, log, level, &mut |more_bytes| {
            read_bytes = read_bytes.saturating_add(more_bytes);
            progress(read_bytes)
        })
    });
    // The application may fill the gap from a snapshot that raftlog does not know.
    let behind = |what: String| {
        let what = format!("{what}.\nThe application starts only if it first loads a snapshot");
        unusable(path, &what, Severity::Warning)
    };
    Ok(Some(match checked.map_err(|_| StoreError::Stopped)? {
        Ok(None) => return Ok(None),
        Ok(Some(StateFault::Unchecked)) => {
            remark(path, "exists, but raftlog cannot check its format")
        }
        Ok(Some(StateFault::NotRedb)) => unusable(path, "is not a redb file", Severity::Error),
        Ok(Some(StateFault::Empty(purged))) => {
            behind(format!("is empty, but the log is purged up to {purged}"))
        }
        Ok(Some(StateFault::Outdated(applied, purged))) => behind(format!(
            "is older than the log: its key {} is {}, but the log is purged up to {purged}",
            applied.key,
            applied.index.unwrap_or_default()
        )),
        Err(StoreError::Stopped) => return Err(StoreError::Stopped),
        Err(StoreError::Fault(fault)) => {
            unusable(path, &format!("is damaged: {}", fault.kind), Severity::Error)
        }
        Err(error) => unreadable(path, &error),
    }))
}

/// This is only a warning, because the application may have been given another path since its last start.
fn missing(state: &StateStore, fastlog: &Path) -> Finding {
    match state.path.as_deref().filter(|_| state.is_certain) {
        Some(path) => unusable(path, "is missing", Severity::Warning).with_precaution(
            Precaution::Refrain("start or roll back the node until that store is back"),
        ),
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
    Finding::note(Rule::STATE_MISMATCH, format!("the store of the state machine {what}"))
        .at(place_of(path))
        .as_severity(Severity::Info)
}

fn unusable(path: &Path, what: &str, severity: Severity) -> Finding {
    let step = "If the application still uses this store, put its current copy back. Without one, let \
        the node rejoin its cluster under a new id, or restore it from a backup or from the old files \
        of the conversion";
    remark(path, what).as_severity(severity).with_remedy(Remedy::from(Procedure::sentence(
        "find-state",
        Loss::Nothing,
        step,
    )))
}
