//! A server that is told to keep its log elsewhere ignores a log at the usual place. This module
//! decides, for every command, whether that hidden log is harmless or must keep the server from starting.

use std::path::Path;
use std::sync::Arc;

use crate::formats::etcd_wal::{LogDirectories, has_segments};
use crate::journal;
use crate::servers::usual_place_of_log;
use raftlog_model::Finding;
use raftlog_vfs::Fs;

/// The finding for a log at the usual place in `node`, whose server keeps its log in `log_dir`. It is
/// an error if the server must not start, and otherwise a note. `None` if there is no such log.
///
/// `fs` must show the usual place with its own contents.
pub fn hidden_log(fs: &Arc<dyn Fs>, node: &Path, log_dir: &Path) -> Option<Finding> {
    let usual = usual_place_of_log(fs.as_ref(), node)?;
    let identity = |dir: &Path| fs.metadata(dir).ok().map(|found| found.identity);
    if !has_segments(fs.as_ref(), &usual) || identity(&usual) == identity(log_dir) {
        return None;
    }
    let directories = LogDirectories { fs, node, usual: &usual, given: log_dir };
    // In these two states a part of the log is elsewhere, and the steps that recover it come first.
    if has_unfinished_change(fs.as_ref(), node) || has_unfinished_change(fs.as_ref(), log_dir) {
        return Some(
            directories.note("another log, which is compared once the change is finished"),
        );
    }
    let finding = directories.judge();
    if finding.is_error() && fs.deleted_file(log_dir).is_some() {
        return Some(
            directories.note("another log, which is compared once the deleted files are saved"),
        );
    }
    Some(finding)
}

/// The error of [`hidden_log`], if `fs` shows another directory at the usual place in `node`.
pub(super) fn covered_log(fs: &dyn Fs, node: &Path) -> Option<Finding> {
    let covered = fs.covered(&usual_place_of_log(fs, node)?)?;
    hidden_log(&covered.fs, node, &covered.by).filter(Finding::is_error)
}

fn has_unfinished_change(fs: &dyn Fs, path: &Path) -> bool {
    let changes = journal::concerning(fs, path).unwrap_or_default();
    changes.iter().any(|change| !change.status.is_finished())
}
