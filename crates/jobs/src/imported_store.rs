//! Checks the store that an application has imported. The node runs without it, but an export starts from it.

use std::path::Path;

use raftlog_model::event::Observer;
use raftlog_model::remedy::{Loss, Procedure};
use raftlog_model::{Code, Finding, Remedy, Severity};
use raftlog_store::embedded::StoreKind;
use raftlog_store::open::app_files::{check_redb_pages, has_moved_on, kind_of_store, states_of};
use raftlog_store::redb::RedbStore;
use raftlog_store::{Input, Level, RedbSchema, Store, StoreError, place_of};
use raftlog_vfs::Fs;

use crate::state_store::with_progress;

/// A warning if the imported store of the FastLog `log` is damaged, and a note if it is gone or another node's.
pub(crate) fn check(
    fs: &dyn Fs,
    log: Input<'_>,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(files) = log.app_files(fs) else { return Ok(None) };
    let is_needed = files.record.as_ref().is_none_or(|record| !record.is_imported_whole);
    let Some(path) = files.base.as_deref().filter(|_| is_needed && !files.is_detached) else {
        return Ok(None);
    };
    let Ok(found) = fs.metadata(path) else { return Ok(Some(note(path, "is missing"))) };
    // With an empty file, the operator has accepted that only the log is exported.
    if found.size_bytes == 0 {
        return Ok(None);
    }
    for file in fs.list(path).unwrap_or_else(|_| vec![path.to_owned()]) {
        if level == Level::Quick || kind_of_store(fs, &file) != Some(StoreKind::Redb) {
            continue;
        }
        match with_progress(fs, &file, observer, |progress| check_redb_pages(fs, &file, progress)) {
            Err(StoreError::Fault(fault)) => return Ok(Some(damaged(&file, &fault))),
            Err(StoreError::Stopped) => return Err(StoreError::Stopped),
            // Only the application can judge a file that raftlog does not read.
            _ => {}
        }
    }
    Ok(is_foreign(fs, path, log.store)
        .then(|| note(path, "is not the one that this node imported")))
}

/// Whether the log at `path` ends at another entry than the one that was imported into `fastlog`.
fn is_foreign(fs: &dyn Fs, path: &Path, fastlog: &dyn Store) -> bool {
    let Ok(old) = RedbStore::open(fs, path, &RedbSchema::default(), None) else { return false };
    states_of(&old).iter().any(|(group, state)| {
        let imported = fastlog.state(group).ok().filter(|_| state.bounds.is_some());
        imported.is_some_and(|imported| has_moved_on(state, &imported) == Some(true))
    })
}

fn note(path: &Path, what: &str) -> Finding {
    let found =
        format!("the imported store {what}. The node runs without it, but an export needs it");
    Finding::note(Code::STRAY_FILES, found).at(place_of(path)).as_severity(Severity::Info)
}

fn damaged(path: &Path, fault: &Finding) -> Finding {
    let step = "Put an intact copy of this file in its place, from any backup since the import";
    note(path, &format!("is damaged: {}", fault.facts)).as_severity(Severity::Warning).with_remedy(
        Remedy::from(Procedure::sentence("restore-imported-store", Loss::Nothing, step)),
    )
}
