//! The overview and the statistics of a store, as `inspect` prints them in JSON.

use std::collections::BTreeMap;

use raftlog_model::{
    EntryKind, GroupId, HardStateView, IndexRange, LogId, LogIndex, LogState, Server, SnapshotView,
    StableValue, Term,
};
use raftlog_store::etcd_wal::NODE_ID_KEY;
use raftlog_store::{Snapshots, Space};
use schemars::JsonSchema;
use serde::Serialize;

use crate::archive::Sha;
use crate::inspect::UtcTime;
use crate::node::{Log, Membership};

/// The `result` field of the overview and of `--state`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Overview {
    /// One for each group. The unnamed group comes first.
    pub groups: Vec<GroupView>,
    /// How the space in the files is used.
    pub space: SpaceView,
    /// Tables of the store that are not part of a Raft log, with their row counts.
    pub other_contents: BTreeMap<String, u64>,
    /// Only with `--stats`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stats: Option<Stats>,
}

/// The summary of a group. Null means that the store does not record a value, which is different
/// from 0.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct GroupView {
    /// The group name; null for the unnamed group.
    pub group: GroupId,
    /// First index present.
    pub first_index: Option<LogIndex>,
    /// Last index present.
    pub last_index: Option<LogIndex>,
    /// Term of the first entry.
    pub first_term: Option<Term>,
    /// Term of the last entry.
    pub last_term: Option<Term>,
    /// Number of entries that could be read.
    pub entries: u64,
    /// Total payload size of those entries.
    pub payload_bytes: u64,
    /// The first 1,000 holes. A hole is a range of missing indexes between entries.
    pub holes: Vec<IndexRange>,
    /// Total number of holes.
    pub holes_total: u64,
    /// Entries by kind.
    pub by_kind: BTreeMap<String, u64>,
    /// Term, vote and commit index.
    pub hard_state: HardStateView,
    /// State keys, in which a node stores its term, its vote and similar facts. A key that is not
    /// UTF-8 is shown as `hex:` followed by its bytes.
    pub stable: BTreeMap<String, StableView>,
    /// The last compacted entry. The log begins after it.
    pub compacted: Option<LogIdView>,
    /// The entries that the node itself no longer has. They are read from the log's archive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archived: Option<IndexRange>,
    /// The last entry applied to the database next to the log, such as etcd's; null if there is no
    /// database.
    pub applied: Option<LogIndex>,
    /// The newest known snapshot, in the store or next to it. Its contents are not verified here.
    pub snapshot: Option<SnapshotView>,
    /// Number of snapshots next to the log; null if it is not known where the server keeps them.
    pub snapshots: Option<u64>,
    /// The newest membership that decodes, in the log or in the snapshot.
    pub membership: Option<MembershipView>,
    /// If there is a `peers.json` next to the log, what the server will do with this file when it
    /// next starts; null if there is no such file.
    pub recovery: Option<String>,
}

impl GroupView {
    /// The summary of `log`. `recovery` describes the effect of a pending `peers.json`.
    pub(super) fn of(log: Log, snapshots: Option<&Snapshots>, recovery: Option<&str>) -> GroupView {
        let is_unnamed = log.group == GroupId::Unnamed;
        let snapshots = snapshots.filter(|_| is_unnamed);
        let snapshots_in_known_dir = snapshots.filter(|snapshots| snapshots.is_location_known());
        let snapshot = log.state.snapshot.as_ref().map(|known| SnapshotView {
            size_bytes: log.snapshot_bytes,
            ..SnapshotView::from(known)
        });
        // Where a layout does not locate the terms, the entries have a 0 in their place.
        let has_terms = log.last_term().is_some();
        GroupView {
            group: log.group,
            first_index: log.first.map(|id| id.index),
            last_index: log.last.map(|id| id.index),
            first_term: log.first.map(|id| id.term).filter(|_| has_terms),
            last_term: log.last.map(|id| id.term).filter(|_| has_terms),
            entries: log.entries,
            payload_bytes: log.payload_bytes,
            holes: log.holes,
            holes_total: log.holes_total,
            by_kind: kind_counts(&log.by_kind),
            hard_state: HardStateView::from(&log.state.hard),
            stable: stable_views(&log.state),
            compacted: log.state.compacted.map(Into::into),
            archived: None,
            applied: log.applied,
            snapshot,
            snapshots: snapshots_in_known_dir.map(|snapshots| snapshots.list().len() as u64),
            membership: log.membership.map(Into::into),
            recovery: recovery.filter(|_| is_unnamed).map(str::to_owned),
        }
    }

    /// Leaves only the size and the digest of each stable value that may be the application's data.
    pub fn hide_stable_values(&mut self) {
        for view in self.stable.values_mut().filter(|view| !view.is_hard_state) {
            view.hex = None;
            view.u64 = None;
            view.text = None;
        }
    }

    /// Whether this is an etcd log. etcd writes member ids in hexadecimal.
    pub fn is_from_etcd(&self) -> bool {
        self.stable.keys().any(|key| key.as_bytes() == NODE_ID_KEY)
    }
}

/// The value of a state key.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct StableView {
    /// Its size.
    pub size_bytes: u64,
    /// Its SHA-256, in hexadecimal.
    pub sha256: String,
    /// The bytes, in hexadecimal. They may be secret, so without `--state` this field and the next two are
    /// null, except for the term, the vote and the keys of a known server.
    pub hex: Option<String>,
    /// The value as a number, if it is one.
    pub u64: Option<u64>,
    /// The text, if it is printable UTF-8 and not a number.
    pub text: Option<String>,
    /// Whether it only repeats the term or the vote.
    #[serde(skip)]
    is_hard_state: bool,
}

/// Index and term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LogIdView {
    /// The index.
    pub index: LogIndex,
    /// The term.
    pub term: Term,
}

/// A membership.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct MembershipView {
    /// Index of the entry that introduced the membership.
    pub index: LogIndex,
    /// The servers.
    pub servers: Vec<Server>,
    /// During joint consensus, the ids of the old and the new voters: a majority of each set must
    /// agree. Otherwise empty.
    pub joint: Vec<Vec<String>>,
}

/// How file space is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SpaceView {
    /// Size of the store's files.
    pub file_bytes: u64,
    /// Bytes of live records or reachable pages.
    pub live_bytes: u64,
    /// Free bytes that will be reused; null if the format does not record them.
    pub free_bytes: Option<u64>,
}

/// The `result.stats` field of `--stats`, covering all groups shown.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Stats {
    /// Entries by kind.
    pub by_kind: BTreeMap<String, u64>,
    /// Entries by group and term, ascending; at most 10,000 rows.
    pub by_term: Vec<TermStats>,
    /// Payload sizes.
    pub size_bytes: SizeStats,
    /// Size of the store's files.
    pub file_bytes: u64,
    /// Bytes of live records or reachable pages.
    pub live_bytes: u64,
    /// Free bytes that will be reused; null if the format does not record them.
    pub free_bytes: Option<u64>,
    /// Entries by payload size, in power-of-two buckets.
    pub size_histogram: Vec<SizeBucket>,
    /// Entries by request type. The type with the most bytes comes first.
    pub by_request: Vec<RequestStats>,
    /// The period in which the log was written; null if its entries have no times.
    pub times: Option<TimesView>,
}

/// The entries of one request type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RequestStats {
    /// The program's name for the request type, or the entry kind for entries without a request.
    pub request: String,
    /// Number of entries.
    pub entries: u64,
    /// Total payload size.
    pub bytes: u64,
    /// Size of the largest payload.
    pub largest_bytes: u64,
    /// Index of the entry with the largest payload.
    pub largest_index: LogIndex,
    /// The first release of the program that supports the type; null if all releases do, or if
    /// raftlog does not know the release.
    pub known_from: Option<String>,
    /// Number of entries in each step of `times`. Empty if the log has no append times.
    pub over_time: Vec<u64>,
}

/// The period in which a log was written, divided into equal steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct TimesView {
    /// When the first entry was appended.
    pub first: UtcTime,
    /// When the last entry was appended.
    pub last: UtcTime,
    /// Length of a step.
    pub step_seconds: u64,
}

impl TimesView {
    /// Seconds from the first entry to the last.
    pub fn seconds(&self) -> u64 {
        self.last.seconds_since(self.first)
    }
}

/// The entries of one term.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct TermStats {
    /// The group.
    pub group: GroupId,
    /// The term.
    pub term: Term,
    /// Number of entries.
    pub entries: u64,
    /// First index of the term.
    pub first_index: LogIndex,
    /// Last index of the term.
    pub last_index: LogIndex,
}

/// Payload sizes in bytes. Percentiles are upper bounds, at most 1.6 % above the exact value; `min`
/// and `max` are exact. All are zero if there are no entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SizeStats {
    /// Smallest.
    pub min: u64,
    /// Median.
    pub p50: u64,
    /// 90th percentile.
    pub p90: u64,
    /// 99th percentile.
    pub p99: u64,
    /// Largest.
    pub max: u64,
    /// Sum.
    pub total: u64,
}

/// Entries whose payload is at most `up_to_bytes` long, and too large for the previous bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SizeBucket {
    /// Largest size in this bucket.
    pub up_to_bytes: u64,
    /// Number of entries.
    pub entries: u64,
}

impl From<Space> for SpaceView {
    fn from(space: Space) -> SpaceView {
        SpaceView {
            file_bytes: space.file_bytes,
            live_bytes: space.live_bytes,
            free_bytes: space.free_bytes,
        }
    }
}

impl From<LogId> for LogIdView {
    fn from(id: LogId) -> LogIdView {
        LogIdView { index: id.index, term: id.term }
    }
}

impl From<Membership> for MembershipView {
    fn from(membership: Membership) -> MembershipView {
        let Membership { since, servers, joint } = membership;
        MembershipView { index: since.index, servers, joint }
    }
}

impl StableView {
    fn of(value: &StableValue, is_hard_state: bool) -> StableView {
        let text = match value.integer {
            Some(_) => None,
            None => printable(&value.bytes),
        };
        StableView {
            size_bytes: value.bytes.len() as u64,
            sha256: Sha::of(&[&value.bytes]).to_string(),
            hex: Some(hex(&value.bytes)),
            u64: value.as_u64(),
            text,
            is_hard_state,
        }
    }
}

/// The state keys and their values, as they are printed.
fn stable_views(state: &LogState) -> BTreeMap<String, StableView> {
    let mut views = BTreeMap::new();
    for (key, value) in &state.stable {
        let name = match std::str::from_utf8(key) {
            Ok(text) => text.to_owned(),
            Err(_) => format!("hex:{}", hex(key)),
        };
        views.insert(name, StableView::of(value, state.repeats_hard_state(key)));
    }
    views
}

/// The counts of all kinds that occur.
pub(super) fn kind_counts(counts: &[u64; EntryKind::ALL.len()]) -> BTreeMap<String, u64> {
    EntryKind::ALL
        .iter()
        .zip(counts)
        .filter(|(_, count)| **count > 0)
        .map(|(kind, count)| (kind.as_str().to_owned(), *count))
        .collect()
}

fn printable(bytes: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(bytes).ok()?;
    (!text.chars().any(char::is_control)).then(|| text.to_owned())
}

fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}
