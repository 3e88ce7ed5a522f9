//! Finds the FastLog that has replaced a redb log. It is usually beside the log's placeholder, but the
//! runbooks before release 0.5.0 put it at the path of the log itself.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_store::open::app_files::{app_files_at, usual_fastlog};
use raftlog_store::open::recognise;
use raftlog_store::redb::placeholder;
use raftlog_store::{Format, Found, OpenOptions};
use raftlog_vfs::Fs;

use crate::runbook::Name;

/// The FastLog that has replaced the redb log at `log`, if there is one.
pub fn fastlog_of(fs: &Arc<dyn Fs>, log: &Path) -> Option<PathBuf> {
    let moved = placeholder::read(fs.as_ref(), log).ok().flatten();
    moved.or_else(|| is_fastlog(fs, log).then(|| log.to_owned()))
}

/// The state machine that must leave the node in `data_dir` together with a `fastlog` that was rolled back.
pub fn abandoned_state(fs: &Arc<dyn Fs>, fastlog: &Path, data_dir: &Path) -> Option<PathBuf> {
    let files = app_files_at(fs, fastlog, data_dir)?;
    let state = files.own_split_state().filter(|state| fs.metadata(state).is_ok())?;
    (files.was_opened && files.placeholder.is_none()).then(|| state.to_owned())
}

/// Whether `new_log` is where a FastLog goes by default, if it replaces `log`.
pub fn is_usual_place(log: &Path, new_log: &Path) -> bool {
    new_log == usual_fastlog(log.components().as_path())
}

/// The path of a node's new log, if the script's settings are `log` and `new_log`.
pub fn new_log_of_node(fs: &Arc<dyn Fs>, procedure: Name, log: &Path, new_log: PathBuf) -> PathBuf {
    let is_default = procedure == Name::RedbToFastlog && is_usual_place(log, &new_log);
    if is_default && is_fastlog(fs, log) { log.to_owned() } else { new_log }
}

pub(super) fn is_fastlog(fs: &Arc<dyn Fs>, path: &Path) -> bool {
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    match recognise(fs, path, &alone) {
        Ok(Found::Store(found)) => found.format == Format::FastLog && found.store == path,
        _ => false,
    }
}
