//! Finds a FastLog that has continued a redb log under a name that the runbook was not given.
//!
//! After a conversion side by side, no placeholder leads to the FastLog. A runbook that took the redb
//! log for the node's log would start the server without its later writes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_store::journal::resolved;
use raftlog_store::open::app_files::{has_own_writes, is_same_place};
use raftlog_store::redb::placeholder;
use raftlog_store::{Input, OpenError, OpenStore};
use raftlog_vfs::{FileKind, Fs, parent_of};

use crate::runbook::places::is_fastlog;

/// A FastLog other than `new_log` that may have later writes than the redb file `log`. It is searched
/// beside that file and in `data_dir`.
///
/// # Errors
/// If there is another FastLog, and the redb file cannot be opened.
pub fn later_fastlog(
    fs: &Arc<dyn Fs>,
    data_dir: &Path,
    log: &Path,
    new_log: &Path,
    open: &mut dyn FnMut(&Path) -> Result<OpenStore, OpenError>,
) -> Result<Option<PathBuf>, OpenError> {
    let is_file = |path: &Path| fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    let moved_to = |file: &Path| placeholder::read(fs.as_ref(), file).ok().flatten();
    if !is_file(log) || moved_to(log).is_some() {
        return Ok(None);
    }
    let dirs = BTreeSet::from([parent_of(log), data_dir]);
    let listed = dirs.into_iter().flat_map(|dir| fs.list(dir).unwrap_or_default());
    let (files, mut fastlogs): (Vec<PathBuf>, Vec<PathBuf>) = listed.partition(|it| is_file(it));
    // A FastLog with a placeholder has replaced another log of the application.
    let known = files.iter().filter_map(|file| moved_to(file)).chain([new_log.to_owned()]);
    let known = BTreeSet::from_iter(known.map(|path| resolved(fs.as_ref(), &path)));
    fastlogs.retain(|path| !known.contains(&resolved(fs.as_ref(), path)) && is_fastlog(fs, path));
    if fastlogs.is_empty() {
        return Ok(None);
    }
    let own = open(log)?;
    for path in fastlogs {
        let is_later = open(&path).map(|other| {
            let source = Input::from(&other).app_files(fs.as_ref()).and_then(|files| files.old_log);
            let is_other_log = |source: PathBuf| {
                is_file(&source)
                    && parent_of(&source) == parent_of(log)
                    && !is_same_place(fs.as_ref(), &source, log)
            };
            !source.is_some_and(is_other_log)
                && has_own_writes(other.store.as_ref(), own.store.as_ref())
        });
        // An unreadable log may have them too.
        if is_later.unwrap_or(true) {
            return Ok(Some(path));
        }
    }
    Ok(None)
}
