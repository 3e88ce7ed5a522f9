//! Notices that a node on FastLog has lost the store that its log once shared with the state machine.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::api::{Format, Store, fault_with_message};
use crate::formats::embedded::StateStore;
use crate::target::placeholder;
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

/// The finding is only a warning, because the application may have been given another path since.
pub(super) fn lost_state_store(fs: &dyn Fs, log: &dyn Store, path: &Path) -> Option<Finding> {
    if log.format() != Format::FastLog {
        return None;
    }
    let state = log.state(log.groups().ok()?.first()?).ok()?;
    let store = parent_of(path).join(StateStore::required_by(&state)?);
    if !fs.metadata(&store).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return None;
    }
    // No placeholder points to a copy of the log, or to a log that was exported.
    let real = fs.canonicalize(path).ok();
    let points_here = |file: &PathBuf| {
        fs.metadata(file).is_ok_and(|it| it.size_bytes == placeholder::BYTES as u64)
            && matches!(placeholder::read(fs, file), Ok(Some(to)) if fs.canonicalize(&to).ok() == real)
    };
    if !fs.list(parent_of(&store)).ok()?.iter().any(points_here) {
        return None;
    }
    let message = format!("the store of the state machine, {}, is missing", store.display());
    let finding = Finding::from(fault_with_message(Code::STATE_MISMATCH, message));
    let precaution = Precaution::Refrain("start or roll back the node until that store is back");
    Some(finding.as_severity(Severity::Warning).with_precaution(precaution))
}
