//! Determines which snapshot an etcd node would start from if it opened the log now.
//!
//! A marker is a record in the log that names a snapshot by index and term. etcd ignores markers
//! above the commit index. Releases after 3.6 start from the newest marker. Releases through 3.6
//! start from a marker only if an intact `.snap` file has the same index and term. If there is no
//! such file, these releases begin at index 1. So does raftlog, unless entries are missing from the
//! log: then it begins after the newest marker, which is the only explanation for their absence.
//! The module `server` determines whether a server starts at all.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::containers::etcd_snap as etcd;
use crate::containers::etcd_snap::{Contents, SnapFile};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::replay::{LocatedMarker, is_damage};
use raftlog_model::{Code, Finding, LogId, LogIndex, Severity, SharedBytes, SnapshotNote, Term};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// How many snapshots are tried as the start of a damaged log. etcd keeps five.
const SNAPSHOTS_MAX: usize = 8;
/// Name of the snapshot directory, a sibling of the log directory.
pub const SNAP_DIR: &str = "snap";

#[derive(Clone, Debug, Default)]
pub struct Start {
    /// The snapshot that covers everything before the log; `None` if the log begins with the first
    /// entry.
    pub snapshot: Option<SnapshotNote>,
    /// Whether an etcd server made the snapshot, rather than another program that uses etcd's
    /// packages.
    pub is_from_server: bool,
    /// Whether the snapshot's contents are lost: a marker names it, but neither a `.snap` file nor
    /// a key-value store holds its data.
    pub is_state_lost: bool,
    /// Where the log begins and why, in one line.
    pub evidence: String,
}

impl Start {
    /// Index of the snapshot, or 0.
    pub fn index(&self) -> u64 {
        self.snapshot.as_ref().map_or(0, |snapshot| snapshot.index.0)
    }

    /// Whether the log begins after a marker without a `.snap` file.
    pub fn has_no_snap_file(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|note| note.id.is_none())
    }

    /// An informational finding (R121): the snapshot may exist in a directory that raftlog did not
    /// examine.
    pub fn unseen_snapshot_fault(&self) -> Finding {
        let found = format!(
            "the log begins after a snapshot up to {}; raftlog read neither its .snap file, which \
             etcd 3.6 and earlier need, nor a key-value store",
            self.index()
        );
        Finding::note(Code::REFUSED_DATA, found)
            .at_index(LogIndex(self.index()))
            .as_severity(Severity::Info)
    }

    /// Index and term of the snapshot.
    pub fn log_id(&self) -> Option<LogId> {
        self.snapshot.as_ref().map(|note| LogId { index: note.index, term: note.term })
    }
}

/// The snapshot directory for the log in `dir`: `snap` beside `wal`, and `snap-v3-encrypted` beside
/// `wal-v3-encrypted`. `None` if there is no such directory, or if `dir` has another name.
pub fn snap_dir(fs: &dyn Fs, dir: &Path) -> Option<PathBuf> {
    let suffix = dir.file_name()?.to_str()?.strip_prefix("wal");
    let suffix = suffix.filter(|suffix| matches!(*suffix, "" | "-v3-encrypted"))?;
    let snap = parent_of(dir).join(format!("{SNAP_DIR}{suffix}"));
    fs.metadata(&snap).is_ok_and(|found| found.kind == FileKind::Dir).then_some(snap)
}

/// Determines where `log` begins. `snap` is the snapshot directory, if there is one. `from_marker`
/// says that the server is a release that starts from the newest marker, regardless of which
/// `.snap` files exist. Damaged `.snap` files are ignored.
pub fn find_start(
    fs: &dyn Fs,
    snap: Option<&Path>,
    log: &Log,
    from_marker: bool,
) -> Result<Start, StoreError> {
    let newest = log.committed_snapshot_markers().next_back();
    if let Some(snap) = snap {
        let wanted = newest.filter(|_| from_marker).map(|marker| (marker.index, marker.term));
        for file in etcd::list(fs, snap)? {
            if wanted.is_some_and(|wanted| wanted != (file.index, file.term)) {
                continue;
            }
            let Some((marker, contents)) = valid_snap_file(fs, &file, log)? else { continue };
            let store = if contents.is_v2_store { ", with a v2 store inside" } else { "" };
            let evidence = format!(
                "begins after {}, the newest snapshot that the log records{store}",
                file.name
            );
            let members = match contents.members.is_empty() {
                true => marker.members.clone(),
                false => SharedBytes::from(contents.members),
            };
            return Ok(Start {
                snapshot: Some(snapshot_note(marker, Some(file.name), members)),
                is_from_server: contents.is_v2_store,
                is_state_lost: false,
                evidence,
            });
        }
    }
    let has_missing_entries = has_missing_entries(log);
    let evidence = match newest.filter(|_| from_marker || has_missing_entries) {
        Some(marker) => {
            return Ok(Start {
                snapshot: Some(snapshot_note(marker, None, marker.members.clone())),
                evidence: format!("begins after the marker of a snapshot up to {}", marker.index),
                ..Start::default()
            });
        }
        None if has_missing_entries => {
            "entries are missing, and the log records no snapshot that covers them"
        }
        None => "begins with index 1: no snapshot is in use",
    };
    Ok(Start { evidence: evidence.to_owned(), ..Start::default() })
}

/// Whether entries are missing. In an undamaged log, either a snapshot from a leader replaced them,
/// or they were in segments that etcd removed.
fn has_missing_entries(log: &Log) -> bool {
    let is_purged = log.segments.first().is_some_and(|segment| segment.name.index > 1);
    let begins_later = log.entries.bounds().is_some_and(|bounds| bounds.first().0 > 1);
    (is_purged && begins_later)
        || log.entries.hole_before_first(1).is_some()
        || log.entries.holes().next().is_some()
        || ends_with_snapshot(log)
}

/// Whether the node stopped after receiving a snapshot from a leader but before receiving a later
/// entry. The log then still holds older entries, which may never have been committed.
fn ends_with_snapshot(log: &Log) -> bool {
    let reached = log.replay.ends.last().map(|end| end.reached).unwrap_or_default();
    let is_after_last_entry = |marker: &LocatedMarker| {
        let index = Some(marker.index);
        reached.entry < index && index <= reached.entry_or_snapshot
    };
    // In a damaged log, the entries before the marker may simply be unreadable.
    log.committed_snapshot_markers().next_back().is_some_and(is_after_last_entry)
        && !log.replay.faults.iter().any(is_damage)
}

/// The marker that names a `.snap` file, and the contents of the file; `None` if no marker names
/// the file, or if the file is damaged.
fn valid_snap_file<'l>(
    fs: &dyn Fs,
    file: &SnapFile,
    log: &'l Log,
) -> Result<Option<(&'l LocatedMarker, Contents)>, StoreError> {
    let names_file =
        |marker: &&LocatedMarker| (marker.index, marker.term) == (file.index, file.term);
    let Some(marker) = log.committed_snapshot_markers().find(names_file) else { return Ok(None) };
    let proven = etcd::verify_snap_file(fs, file, &mut |_| ControlFlow::Continue(()))?;
    let contents = proven.ok().filter(|contents| contents.fault(file).is_none());
    Ok(contents.map(|contents| (marker, contents)))
}

/// The indexes of the newest snapshots with a valid `.snap` file, newest first.
pub fn valid_snapshots(fs: &dyn Fs, snap: &Path, log: &Log) -> Result<Vec<LogIndex>, StoreError> {
    let mut found = Vec::new();
    for file in etcd::list(fs, snap)? {
        if found.len() < SNAPSHOTS_MAX && valid_snap_file(fs, &file, log)?.is_some() {
            found.push(LogIndex(file.index));
        }
    }
    Ok(found)
}

pub fn snapshot_note(
    marker: &LocatedMarker,
    id: Option<String>,
    note: SharedBytes,
) -> SnapshotNote {
    SnapshotNote { index: LogIndex(marker.index), term: Term(marker.term), id, note }
}
