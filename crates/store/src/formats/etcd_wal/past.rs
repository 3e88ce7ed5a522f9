//! What a log shows of its member's past. That decides whether the log alone can rebuild the
//! key-value store.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use crate::api::release::Release;
use crate::formats::etcd_wal::db::parse_release;
use crate::formats::etcd_wal::format::EntryParts;
use crate::formats::etcd_wal::request::bytes_in;
use crate::formats::etcd_wal::v2::is_refused_request;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{IndexRange, LogIndex};
use raftlog_vfs::{Fs, parent_of};
use xxhash_rust::xxh32::xxh32;

/// An entry that sets the cluster's version is shorter.
const VERSION_ENTRY_BYTES_MAX: usize = 128;
/// So many changes of the version are kept. A cluster has one for each upgrade.
const VERSIONS_MAX: usize = 256;
/// So many of the newest requests of the v2 API are kept, because a new leader may replace some.
const V2_REQUESTS_MAX: usize = 256;
/// So many changes of the members are kept. Real clusters see a few in a year.
const MEMBER_CHANGES_MAX: usize = 1_024;
const NORMAL_ENTRY: u64 = 0;

/// A new cluster's first leader has term 2, so only a restore makes a snapshot of this term.
const TERM_OF_RESTORE: u64 = 1;

/// What the names of a member's `.snap` files show about a restore.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
pub struct SnapshotSigns {
    pub has_restore: bool,
    /// Whether the member has taken no snapshot since.
    pub is_restore_newest: bool,
}

impl SnapshotSigns {
    /// Looks beside the path of the key-value store, which need not exist. `None` if there is no snapshot.
    pub fn beside(fs: &dyn Fs, store: &Path) -> Option<SnapshotSigns> {
        let term_of = |path: &PathBuf| {
            let name = path.file_name()?.to_str()?.strip_suffix(".snap")?;
            let (term, _) = name.split_once('-')?;
            u64::from_str_radix(term, 16).ok()
        };
        let files = fs.list(parent_of(store)).ok()?;
        let terms = Vec::from_iter(files.iter().filter_map(term_of));
        Some(SnapshotSigns {
            has_restore: terms.contains(&TERM_OF_RESTORE),
            is_restore_newest: *terms.iter().max()? == TERM_OF_RESTORE,
        })
    }
}

/// Collected while the records are read.
#[derive(Debug, Default)]
pub struct Past {
    /// The entries that set the cluster's version, by ascending index.
    versions: Vec<(u64, Release)>,
    /// The last entries with a request of the v2 API, by ascending index.
    v2_requests: VecDeque<u64>,
    /// The entries that change the members, by ascending index.
    member_changes: Vec<u64>,
    /// The last entry that changes the members, or 0.
    pub members_changed_at: u64,
    /// If the member was restored from a saved snapshot: the entry up to which its store stands in
    /// for the log. The restored keys are in no entry.
    pub restored_at: Option<u64>,
    /// The index and the XXH32 of the oldest request in the files.
    pub first_request: Option<(u64, u32)>,
}

impl Past {
    #[inline]
    pub fn see_entry(&mut self, entry: &EntryParts, record: &[u8]) {
        // A new leader has replaced the entries from here on.
        while self.versions.pop_if(|(index, _)| *index >= entry.index).is_some() {}
        while self.v2_requests.pop_back_if(|index| *index >= entry.index).is_some() {}
        while self.member_changes.pop_if(|index| *index >= entry.index).is_some() {}
        let payload = entry.payload.clone().and_then(|it| record.get(it)).unwrap_or_default();
        if self.first_request.is_none_or(|(index, _)| index >= entry.index) {
            let is_request = entry.code == NORMAL_ENTRY && !payload.is_empty();
            self.first_request = is_request.then(|| (entry.index, xxh32(payload, 0)));
        }
        if entry.code != NORMAL_ENTRY {
            self.members_changed_at = entry.index;
            if self.member_changes.len() < MEMBER_CHANGES_MAX {
                self.member_changes.push(entry.index);
            }
        } else if is_refused_request(payload) {
            self.v2_requests.drain(..self.v2_requests.len().saturating_sub(V2_REQUESTS_MAX));
            self.v2_requests.push_back(entry.index);
        } else if record.len() < VERSION_ENTRY_BYTES_MAX
            && let Some(version) = version_in(payload)
        {
            self.versions.drain(..self.versions.len().saturating_sub(VERSIONS_MAX));
            self.versions.push((entry.index, version));
        }
    }

    /// `commit` is the commit index that precedes the marker in the files.
    pub fn see_marker(&mut self, index: u64, term: u64, commit: u64) {
        if term == TERM_OF_RESTORE && index > 0 {
            self.restored_at.get_or_insert(index);
        }
        // A leader's snapshot replaces the uncommitted entries, although they stay in the files.
        self.first_request.take_if(|(request_index, _)| *request_index > commit);
    }

    /// The entries that change the members. `None` if there are too many.
    pub fn member_changes(&self) -> Option<&[u64]> {
        (self.member_changes.len() < MEMBER_CHANGES_MAX).then_some(&self.member_changes)
    }

    /// The last entry with a request of the v2 API that is not one of etcd's own.
    pub fn last_v2_request(&self) -> Option<u64> {
        self.v2_requests.back().copied()
    }

    /// The newest version of the cluster, if the log still has the entry that set it.
    pub fn version(&self) -> Option<Release> {
        Some(self.versions.last()?.1)
    }

    /// Whether one of the `applied` entries sets the version, but no entry sets it to `stored`.
    pub fn contradicts_version(&self, stored: Release, applied: IndexRange) -> bool {
        self.versions.iter().any(|(index, _)| applied.contains(LogIndex(*index)))
            && self.versions.iter().all(|(_, version)| *version != stored)
    }

    /// The last entry that sets a version above `release`, with that version. etcd dies with "invalid
    /// downgrade" if it applies such an entry.
    pub fn too_new_for(&self, release: Release) -> Option<(u64, Release)> {
        self.versions.iter().rev().find(|(_, version)| *version > release).copied()
    }
}

/// The version that a request sets. Through 3.5 that is a write to the v2 store.
pub fn version_in(request: &[u8]) -> Option<Release> {
    const V2_ID: u8 = 0x08;
    const HIGH_FIELD: u8 = 0xa2;
    let text = match *request.first()? {
        V2_ID if bytes_in(request, 3)? == b"/0/version" => bytes_in(request, 4),
        HIGH_FIELD => bytes_in(bytes_in(request, 1300)?, 1),
        _ => None,
    };
    parse_release(text?)
}

/// Whether a request is a plain write of one key.
pub fn is_put(request: &[u8]) -> bool {
    bytes_in(request, 4).is_some() && request.first() == Some(&0x22)
}

/// Whether a request is a transaction that writes a key if its conditions hold.
pub fn may_put(request: &[u8]) -> bool {
    let is_put =
        |field| matches!(field, (2, Field::Bytes(operation)) if bytes_in(operation, 2).is_some());
    bytes_in(request, 6).is_some_and(|txn| fields(txn).map_while(Result::ok).any(is_put))
}
