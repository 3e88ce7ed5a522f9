//! Reports what is wrong with a RocksDB database: damaged or missing write-ahead logs (called logs
//! here), tables of the wrong size, and features that raftlog does not support.

use std::path::Path;
use std::sync::Arc;

use crate::api::StoreError;
use crate::containers::rocksdb::files::{Files, LogDir};
use crate::containers::rocksdb::logs::Log;
use crate::containers::rocksdb::manifest::{Family, Manifest};
use crate::containers::rocksdb::records::{Ending, Stop};
use crate::containers::rocksdb::table::Table;
use raftlog_model::Finding;
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, FaultKind, Place, Severity};

/// The faults of the logs, and whether RocksDB refuses to open the database because of them.
pub(super) fn log_faults(logs: &[Log], manifest: &Manifest) -> (Vec<Finding>, bool) {
    // `last_read` is the damaged log at which RocksDB stops reading.
    let (mut faults, mut last_read) = (Vec::new(), None);
    for (at, log) in logs.iter().enumerate() {
        let Some(stop) = log.stop() else { continue };
        // RocksDB reads a later log only if its sequence numbers continue those of this log.
        // `Log::read` follows the same rule, so a later log that RocksDB would not read has no
        // `sequences`.
        let mut later = logs.get(at + 1..).unwrap_or_default().iter();
        let is_resumed = later.clone().any(|log| log.sequences.is_some());
        let loses_later_log = later.any(|log| log.sequences.is_none() && log.source.size_bytes > 0);
        // R114 is a torn write, which is normal after a crash. R115 is damage.
        let code = match &log.ending {
            Ending::Torn(_) if !loses_later_log => Code::TORN_WRITE,
            _ => Code::DAMAGE,
        };
        let kind = match code {
            Code::TORN_WRITE => stop.kind.clone(),
            _ => describe_damage(stop),
        };
        faults.push(Finding::new(code, kind).at(stop.place.clone()));
        last_read = last_read.or((!is_resumed).then_some((log.number, stop.place.clone())));
    }
    let Some((number, place)) = last_read else { return (faults, false) };
    let is_ahead = |family: &&Family| family.log_number > number && !family.tables.is_empty();
    let ahead = manifest.families.values().find(is_ahead);
    if let Some(family) = ahead {
        let found = format!(
            "tables of the column family {} are newer than this damaged log: RocksDB does not \
             start (\"SST file is ahead of WALs\")",
            family.name.escape_debug()
        );
        let expected = "no table that is newer than a damaged log".to_owned();
        faults.push(Finding::new(Code::DAMAGE, FaultKind::Rule { expected, found }).at(place));
    }
    (faults, ahead.is_some())
}

/// A fault of a database as a finding. What RocksDB would drop in silence is lost at its next start.
pub fn finding_of(fault: &Finding) -> Finding {
    let is_in_log =
        fault.place.as_ref().is_some_and(|it| it.file.extension().is_some_and(|end| end == "log"));
    let is_dropped =
        is_in_log && fault.code == Code::DAMAGE && matches!(fault.facts, FaultKind::Broken { .. });
    fault.clone().with_precaution(is_dropped.then_some(Precaution::CopyFirst))
}

/// Describes damage to a log and how RocksDB reacts to it.
fn describe_damage(stop: &Stop) -> FaultKind {
    FaultKind::Broken {
        message: format!(
            "{}; RocksDB reads the log up to here, drops the next {} bytes and reports nothing",
            stop.kind, stop.place.len_bytes
        ),
        expected: stop.kind.expected().unwrap_or_else(|| "an intact record".to_owned()),
        found: stop.kind.found(),
    }
}

/// The faults for logs that the MANIFEST records as synced, and that are missing or shorter now.
/// RocksDB refuses to open such a database.
pub(super) fn synced_log_faults(manifest: &Manifest, files: &Files) -> Vec<Finding> {
    let fault = |(number, synced_bytes): (&u64, &u64)| {
        let usual = || files.dir.join(format!("{number:06}.log"));
        let path = files.logs.get(number).cloned().unwrap_or_else(usual);
        let size_bytes = files.size_of(&path);
        let (is, says) = match size_bytes {
            Some(size_bytes) if size_bytes >= *synced_bytes => return None,
            Some(size_bytes) => (format!("has only {size_bytes} bytes"), "Size mismatch"),
            None => ("is missing".to_owned(), "Missing WAL"),
        };
        let message = format!(
            "the write-ahead log {number:06}.log {is}, but the MANIFEST records {synced_bytes} \
             synced bytes: writes are lost, and RocksDB does not start (\"{says}\")"
        );
        let (expected, found) = (format!("{synced_bytes} bytes"), Some(is));
        let place =
            Place { file: Arc::from(path), offset_bytes: size_bytes.unwrap_or(0), len_bytes: 0 };
        Some(Finding::expecting(Code::MISSING_FILES, message, expected, found).at(place))
    };
    manifest.synced_logs.sizes.iter().filter_map(fault).collect()
}

/// Whether all writes to a database go through its logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logged {
    /// The program never bypasses them.
    Always,
    /// A state machine shares the database, and may write with `disableWAL`.
    Unknown,
}

/// The fault for a log whose sequence numbers do not continue those of the previous log. Either
/// another log is missing, or the MANIFEST was truncated and lacks the table that has the missing
/// writes, or those writes bypassed the logs. Returns `None` if no numbers are missing.
pub(super) fn missing_writes_fault(
    logs: &[Log],
    manifest: &Manifest,
    logged: Logged,
) -> Option<Finding> {
    let mut previous = manifest.sequence;
    for log in logs {
        let Some((first, last)) = log.sequences else { continue };
        let expected = previous.saturating_add(1);
        if first > expected {
            let (count, place) = (first - expected, log.source.place(0, log.used_bytes));
            if logs.iter().any(|log| log.skips_sequences) {
                let found = "this application also writes without the write-ahead log \
                    (disableWAL), so raftlog cannot determine whether an earlier log file is \
                    missing";
                return Some(Finding::note(Code::UNCHECKED, found).at(place));
            }
            let (or, severity) = match logged {
                Logged::Always => ("", Severity::Error),
                Logged::Unknown => (
                    ", unless the application wrote them without the log (disableWAL)",
                    Severity::Warning,
                ),
            };
            let message = format!(
                "writes are missing before this write-ahead log file ({count} in total).\nAn \
                 earlier log file is missing, or the MANIFEST is older than the tables{or}"
            );
            let (expected, found) = (expected.to_string(), Some(first.to_string()));
            let fault = Finding::expecting(Code::MISSING_FILES, message, expected, found);
            return Some(fault.at(place).as_severity(severity));
        }
        previous = previous.max(last);
    }
    None
}

/// The fault for a database without a write-ahead log. RocksDB always keeps one.
pub(super) fn missing_logs_fault(manifest: &Manifest, files: &Files) -> Finding {
    let has_tables = manifest.families.values().any(|family| !family.tables.is_empty());
    let named_dir = files.log_dir.as_ref().filter(|dir| !matches!(dir, LogDir::Used(_)));
    let found = match (named_dir, has_tables) {
        (Some(LogDir::OtherDatabase(dir)), _) => format!(
            "the write-ahead log is missing: the OPTIONS file places it in {}, but that is \
             another database, probably the original of this copy.\nThe newest entries are \
             missing, because the *.log files were not copied",
            dir.display()
        ),
        (Some(LogDir::Empty(dir)), _) => format!(
            "the write-ahead log is missing: the OPTIONS file places it in {}, but no log is \
             there.\nThe newest entries are missing",
            dir.display()
        ),
        (_, true) => {
            "no write-ahead log (*.log) next to the tables.\nThat is normal for a checkpoint; \
             otherwise the newest entries are missing"
                .to_owned()
        }
        (_, false) => "no write-ahead log (*.log) and no table: all entries are missing.\nThe \
            files may be on a disk that is not mounted, or somebody may have deleted them: they \
            contain the entries, not diagnostic messages"
            .to_owned(),
    };
    let expected = "a write-ahead log".to_owned();
    let severity =
        if has_tables && named_dir.is_none() { Severity::Warning } else { Severity::Error };
    let place = Place { file: Arc::clone(&manifest.path), offset_bytes: 0, len_bytes: 0 };
    Finding::new(Code::MISSING_FILES, FaultKind::Rule { expected, found })
        .as_severity(severity)
        .at(place)
}

/// The warning for a database in `dir` whose logs were read from `log_dir`. If only `dir` is
/// copied, the OPTIONS file of the copy still points to the logs of the original. The copy then
/// looks complete, but only as long as those logs exist.
pub(super) fn logs_elsewhere_fault(dir: &Path, log_dir: &Path) -> Finding {
    let found = format!(
        "the newest entries are not in {}: raftlog read the write-ahead logs in {}, which the \
         OPTIONS file specifies, and cannot check that they belong to this database.\nA copy or \
         backup needs both directories",
        dir.display(),
        log_dir.display()
    );
    let place = Place { file: Arc::from(log_dir), offset_bytes: 0, len_bytes: 0 };
    Finding::note(Code::UNCHECKED, found).at(place).as_severity(Severity::Warning)
}

/// The fault for a table whose size differs from the one in the MANIFEST. RocksDB refuses to open
/// such a database.
pub(super) fn size_fault(table: &Table) -> Option<Finding> {
    let (expected, found) = (table.file.size_bytes, table.size_bytes);
    let kind = FaultKind::Count { what: "bytes of a table", expected, found };
    let place = Place { file: Arc::from(&*table.path), offset_bytes: 0, len_bytes: found };
    (expected != found).then(|| Finding::new(Code::DAMAGED_DATABASE, kind).at(place))
}

pub(super) fn unsupported_key_order(dir: &Path, family: &Family) -> StoreError {
    StoreError::Unsupported {
        path: dir.to_owned(),
        what: format!(
            "the keys of the column family {} use the custom comparator {}",
            family.name.escape_debug(),
            family.comparator.as_deref().unwrap_or_default().escape_debug()
        ),
        next_step:
            "raftlog reads only databases whose keys are sorted bytewise. Read this database \
            with the application that wrote it"
                .to_owned(),
    }
}

pub(super) fn unsupported_blob_files(dir: &Path, family: &Family) -> StoreError {
    let name = family.name.escape_debug();
    StoreError::Unsupported {
        path: dir.to_owned(),
        what: format!("the column family {name} keeps values in blob files"),
        next_step:
            "raftlog does not read blob files. Read this database with the application that \
            wrote it"
                .to_owned(),
    }
}
