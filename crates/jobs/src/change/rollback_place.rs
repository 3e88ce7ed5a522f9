//! Finds the path at which the old application looks for its redb log. The first of these decides:
//!
//! 1. A placeholder near the FastLog shows the path.
//! 2. The FastLog records the path from which it was converted, and that path is in the node. Unless a
//!    placeholder confirms it, it must agree with the name of the FastLog.
//! 3. The name of the FastLog is derived from that of a redb log.
//! 4. The FastLog itself is at that path, if no application has opened it, or it is named as a database.
//!
//! A FastLog without files of an application, or a recorded copy beside its original, is replaced at its own
//! path before rules 2 to 4 are tried.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_store::journal::resolved;
use raftlog_store::open::app_files::{AppFiles, app_files_at, is_same_place, namesake};
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Recognised, StoreError, quoted_path};
use raftlog_vfs::{Fs, parent_of};

/// Where the rollback of the FastLog `own` is installed.
///
/// # Errors
/// `Refused` if an application has used the FastLog, and nothing shows that path.
pub(super) fn rollback_place(
    shared: &Arc<dyn Fs>,
    own: &Recognised,
) -> Result<PathBuf, StoreError> {
    let fs = shared.as_ref();
    let fastlog = &own.store;
    if let Some(placeholder) = Placeholder::near(fs, fastlog, &own.path) {
        return Ok(placeholder.path);
    }
    let Some(files) = app_files_at(shared, fastlog, &own.path) else { return Ok(fastlog.clone()) };
    if files.is_beside_original && files.record.is_some() {
        return Ok(fastlog.clone());
    }
    // The source of a conversion into another directory may be the log of a node that was never moved.
    let is_in_node = |old_log: &PathBuf| {
        files.placeholder.is_some()
            || is_same_place(fs, parent_of(old_log), parent_of(fastlog))
            || resolved(fs, old_log).starts_with(resolved(fs, &own.path))
    };
    let recorded = files.old_log.clone().filter(is_in_node);
    let named =
        namesake(fastlog).filter(|path| is_named_as_database(path) || fs.metadata(path).is_ok());
    match (recorded, named) {
        (Some(recorded), _) if files.placeholder.is_some() => Ok(recorded),
        (Some(recorded), Some(named)) if !is_same_place(fs, &recorded, &named) => {
            Err(unknown(&files))
        }
        (Some(recorded), _) => Ok(recorded),
        (None, Some(named)) if files.old_log.is_none() || fs.metadata(&named).is_ok() => Ok(named),
        // The runbooks before 0.5.0 put the FastLog at the path of the redb log.
        (None, _) if !files.was_opened || is_named_as_database(fastlog) => Ok(fastlog.clone()),
        (None, _) => Err(unknown(&files)),
    }
}

fn is_named_as_database(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "redb" || ending == "db")
}

fn unknown(files: &AppFiles) -> StoreError {
    let mut next_step = "specify the path of that log as the target, after the FastLog".to_owned();
    if let Some(old_log) = &files.old_log {
        next_step += &format!("; the FastLog was converted from {}", quoted_path(old_log));
    }
    StoreError::Refused {
        path: files.fastlog.clone(),
        what: "no placeholder shows where the old application looks for its redb log".to_owned(),
        next_step,
    }
}
