//! Compares two logs of one member, to find the writes that only one of them has.

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, unwatched};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::{Request, operations};
use crate::formats::etcd_wal::segments::open_segments;
use crate::formats::etcd_wal::v2::method_and_path;
use raftlog_model::{Entry, EntryKind, Term};
use raftlog_vfs::Fs;

/// The term of the entries with which every new log lists its members.
const FOUNDING_TERM: Term = Term(1);

/// What one log has, and another lacks.
#[derive(Clone, Copy, Default)]
pub(super) struct Surplus {
    /// The writes that the other log does not have.
    pub writes: u64,
    /// The writes that cannot be compared, because the other log has a snapshot in their place.
    pub unchecked_writes: u64,
    /// Whether both logs have the same write at some index, which proves a common history.
    pub shares_write: bool,
}

impl Log {
    /// Reads the log in `dir` without a lock, and without the files around it.
    pub(super) fn in_directory(fs: &Arc<dyn Fs>, dir: &Path) -> Result<Log, StoreError> {
        let (segments, _) = open_segments(fs, dir)?;
        Log::read(segments, None, &mut unwatched)
    }

    /// Whether the log may have had entries that cannot be read.
    pub(super) fn may_lack_entries(&self) -> bool {
        self.replay.metadata.is_none() || self.replay.faults.iter().any(is_damage)
    }

    pub(super) fn term(&self) -> u64 {
        self.replay.state.map_or(0, |state| state.term)
    }

    /// Whether the segments of `later` are the next segments of this log.
    pub(super) fn is_continued_by(&self, later: &Log) -> bool {
        let (Some(last), Some(next)) = (self.segments.last(), later.segments.first()) else {
            return false;
        };
        self.replay.metadata == later.replay.metadata
            && last.name.sequence.checked_add(1) == Some(next.name.sequence)
            && self.last_index().checked_add(1) == Some(next.name.index)
    }

    /// The writes of this log that `other` lacks.
    pub(super) fn surplus_over(&self, other: &Log) -> Result<Surplus, StoreError> {
        let is_same_member = self.replay.metadata == other.replay.metadata;
        let snapshot =
            other.committed_snapshot_markers().next_back().map_or(0, |marker| marker.index);
        let (own_entries, other_entries) = (self.all_entries(), other.all_entries());
        let mut others = other_entries.read();
        let mut next_other = others.next().transpose()?;
        let mut surplus = Surplus::default();
        let mut has_parted = false;
        for entry in own_entries.read() {
            let entry = entry?;
            while next_other.as_ref().is_some_and(|other| other.index < entry.index) {
                next_other = others.next().transpose()?;
            }
            let counterpart = next_other.as_ref().filter(|other| other.index == entry.index);
            let write = u64::from(is_write(&entry));
            match counterpart {
                Some(other) if is_same(&entry, other) => surplus.shares_write |= write > 0,
                Some(other) => {
                    // A later leader replaces the uncommitted end of a log, which no client relies on.
                    let was_replaced = is_same_member
                        && !has_parted
                        && entry.index.0 > self.commit_index()
                        && other.term > entry.term;
                    if was_replaced {
                        break;
                    }
                    has_parted = true;
                    surplus.writes += write;
                }
                None if is_same_member && !has_parted && entry.index.0 <= snapshot => {
                    surplus.unchecked_writes += write;
                }
                None => surplus.writes += write,
            }
        }
        Ok(surplus)
    }
}

fn is_same(one: &Entry, other: &Entry) -> bool {
    one.term == other.term && one.kind == other.kind && one.payload_bytes() == other.payload_bytes()
}

/// Whether `entry` changes data or members. The entries that etcd writes at every start do not.
fn is_write(entry: &Entry) -> bool {
    let request = entry.payload_bytes();
    if entry.kind != EntryKind::Command {
        return entry.kind != EntryKind::Noop && entry.term > FOUNDING_TERM;
    }
    if let Some((method, path)) = method_and_path(request) {
        return !matches!(method, b"QGET" | b"SYNC") && !path.starts_with(b"/0/");
    }
    match Request::read(request) {
        Request::Keys(_) => operations(request).into_iter().any(|operation| operation.may_write()),
        Request::Cluster | Request::ReadRules | Request::Checkpoint => false,
        _ => !request.is_empty(),
    }
}
