//! etcd's `.snap` files as the snapshots of a log.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Level, StoreError};
use crate::servers::snapshots::Snapshot;
use crate::servers::snapshots::state::CheckResult;
use raftlog_model::{Code, FaultKind, Finding, LogId, LogIndex, Place, Severity, Term};
use raftlog_vfs::Fs;

pub use crate::containers::etcd_snap::*;

/// The snapshots in `dir`, and a fault of the given `severity` for each file that is not a
/// snapshot. Checksums are not verified here.
///
/// # Errors
/// When the directory cannot be listed or a file cannot be read.
pub(super) fn snapshots(
    fs: &dyn Fs,
    dir: &Path,
    severity: Severity,
) -> Result<(Vec<Snapshot>, Vec<Finding>), StoreError> {
    let (mut found, mut faults) = (Vec::new(), Vec::new());
    for file in list(fs, dir)? {
        match read_without_checksum(fs, &file)? {
            Ok(contents) => found.push(Snapshot {
                id: file.name.clone(),
                index: LogIndex(file.index),
                term: Term(file.term),
                servers: members(&contents.members),
                membership_index: LogIndex(file.index),
                size_bytes: file.size_bytes,
                verify_method: Some(super::VerifyMethod::Snap(file, severity)),
            }),
            Err(kind) => faults.push(fault(&file, kind, severity)),
        }
    }
    Ok((found, faults))
}

/// The term and the index in the name of a `.snap` file.
pub(super) fn id_in_name(path: &Path) -> Option<LogId> {
    let (term, index) = path.file_name()?.to_str()?.strip_suffix(".snap")?.split_once('-')?;
    let [term, index] = [term, index].map(|digits| u64::from_str_radix(digits, 16).ok());
    Some(LogId { index: LogIndex(index?), term: Term(term?) })
}

fn fault(file: &SnapFile, kind: FaultKind, severity: Severity) -> Finding {
    let place = Arc::from(file.path.as_path());
    let place = Place { file: place, offset_bytes: 0, len_bytes: file.size_bytes };
    Finding::new(Code::BROKEN_SNAPSHOT, kind).at(place).as_severity(severity)
}

impl SnapFile {
    /// Checks the file, and reports damage with the given `severity`. `Level::Quick` skips the
    /// checksum of a large file.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub(super) fn check(
        &self,
        severity: Severity,
        fs: &dyn Fs,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<CheckResult, StoreError> {
        let read = match level.reads_whole(self.size_bytes) {
            true => verify_snap_file(fs, self, progress)?,
            false => read_without_checksum(fs, self)?,
        };
        Ok(match read {
            Ok(contents) => CheckResult {
                read_bytes: contents.read_bytes,
                fault: contents.fault(self).map(|kind| fault(self, kind, severity)),
                stopped: contents.stopped,
            },
            Err(kind) => {
                CheckResult { fault: Some(fault(self, kind, severity)), ..CheckResult::default() }
            }
        })
    }
}
