//! The values in etcd's key-value store. They have no checksums, but etcd decodes them all when it
//! starts, and dies at one that does not decode.

use std::path::Path;

use xxhash_rust::xxh3::Xxh3;

use crate::api::StoreError;
use crate::containers::bolt::{Leaf, Pages};
use crate::formats::etcd_wal::changed::Rows;
use crate::formats::etcd_wal::db;
use crate::formats::etcd_wal::gaps::Gaps;
use crate::formats::etcd_wal::request::number_in;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

/// So many damaged values are reported.
const FAULTS_MAX: usize = 64;
/// The length of a key in the bucket `key`. That of a deletion has one more byte.
pub(super) const REVISION_BYTES: usize = 17;

/// Looks at every row, in the order of its bucket.
pub struct Values<'p> {
    pages: &'p Pages,
    /// Releases differ in whether they keep the deletions up to this revision.
    compacted: u64,
    /// `None` unless the store is compared with others.
    pub digest: Option<Xxh3>,
    rows: &'p mut Rows,
    gaps: Gaps,
    /// Whether etcd dies at a member that does not decode.
    pub needs_members: bool,
    pub first_gap: Option<Finding>,
    pub newest_revision: u64,
    pub faults: Vec<Finding>,
}

impl<'p> Values<'p> {
    pub fn new(pages: &'p Pages, compacted: u64, gaps: Gaps, rows: &'p mut Rows) -> Values<'p> {
        Values {
            pages,
            compacted,
            rows,
            gaps,
            needs_members: true,
            first_gap: None,
            digest: None,
            newest_revision: 0,
            faults: Vec::new(),
        }
    }

    pub fn see_leaf(&mut self, bucket: &[u8], leaf: &Leaf) {
        for (position, row) in leaf.elements().enumerate() {
            // etcd nests no buckets, but a stale page may. bbolt then returns a row without a value.
            let value = if row.is_bucket { &[] } else { leaf.slice(&row.value) };
            let key = leaf.slice(&row.key);
            let (decodes, expected) = match bucket {
                b"key" => (self.see_change(key, value), "a key with its revision and value"),
                b"lease" => (has_only_numbers(value), "a lease"),
                b"alarm" => (has_only_numbers(key), "an alarm"),
                b"authUsers" | b"authRoles" => (is_message(value), "a user or a role"),
                b"members" if self.needs_members => (db::member(value).is_some(), "a member"),
                _ => return,
            };
            if bucket == b"key"
                && !row.is_bucket
                && self.first_gap.as_ref().is_none_or(|it| it.severity < Severity::Error)
                && let Some(revision) = revision_of(key)
                && let Some(missing) = self.gaps.see(revision, key)
            {
                // A page loses rows at its end. Inside it, the number of a row within its revision has more
                // likely changed, and that number only orders the rows.
                let (verb, severity) = match missing == revision && position > 0 {
                    true => ("may be missing", Severity::Warning),
                    false => ("is missing", Severity::Error),
                };
                let message = format!(
                    "the key-value store {verb} a write of revision {missing}, which no compaction has removed"
                );
                let fault = Finding::note(Code::DAMAGED_DATABASE, message).as_severity(severity);
                self.first_gap = Some(fault.at(self.pages.value_place(leaf, &row)));
            }
            if !decodes && self.faults.len() < FAULTS_MAX {
                let message = format!(
                    "a value in the bucket {} cannot be decoded.\netcd reads every value when it \
                     starts",
                    bucket.escape_ascii()
                );
                let fault = Finding::expecting(Code::DAMAGED_DATABASE, message, expected, None);
                self.faults.push(fault.at(self.pages.value_place(leaf, &row)));
            }
        }
    }

    /// Returns whether the row decodes.
    fn see_change(&mut self, key: &[u8], value: &[u8]) -> bool {
        let Some(revision) = revision_of(key) else { return false };
        self.newest_revision = self.newest_revision.max(revision);
        // A restore with --bump-revision writes a row without a value.
        if value.is_empty() {
            return true;
        }
        let is_deletion = key.len() > REVISION_BYTES;
        if let Some(digest) =
            self.digest.as_mut().filter(|_| !is_deletion || revision > self.compacted)
        {
            digest.update(key);
            digest.update(value);
        }
        let Some(change) = Change::read(value) else { return false };
        self.rows.see(revision, &change);
        is_deletion || change.revision == revision
    }
}

/// The revision in a key of the bucket `key`, or in a value that records a compaction.
pub fn revision_of(bytes: &[u8]) -> Option<u64> {
    let is_revision = matches!(bytes.len(), REVISION_BYTES | 18) && bytes.get(8) == Some(&b'_');
    bytes.first_chunk().copied().map(u64::from_be_bytes).filter(|_| is_revision)
}

/// A value of the bucket `key`.
pub struct Change<'v> {
    pub key: &'v [u8],
    pub value: &'v [u8],
    /// 0 in a deletion.
    pub revision: u64,
    /// 1 if it creates the key, and 0 in a deletion.
    pub version: u64,
    /// The revision that has created the key.
    pub created: u64,
    pub lease: u64,
}

impl Change<'_> {
    pub fn read(value: &[u8]) -> Option<Change<'_>> {
        let mut change =
            Change { key: &[], value: &[], revision: 0, version: 0, created: 0, lease: 0 };
        for field in fields(value) {
            match field.ok()? {
                (1, Field::Bytes(key)) => change.key = key,
                (3, Field::Number(revision)) => change.revision = revision,
                (5, Field::Bytes(value)) => change.value = value,
                (4, Field::Number(version)) => change.version = version,
                (2, Field::Number(revision)) => change.created = revision,
                (6, Field::Number(id)) => change.lease = id,
                (7.., _) => {}
                _ => return None,
            }
        }
        (!change.key.is_empty()).then_some(change)
    }
}

fn is_message(bytes: &[u8]) -> bool {
    fields(bytes).all(|field| matches!(field, Ok((1.., _))))
}

fn has_only_numbers(bytes: &[u8]) -> bool {
    fields(bytes).all(|field| matches!(field, Ok((1..=3, Field::Number(_)) | (4.., _))))
}

/// An alarm that is set. Every member stores those of all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alarm {
    /// The store of this member has reached its quota.
    NoSpace(u64),
    /// The store of this member differs from those of the others.
    Corrupt(u64),
}

/// The alarms in the store in the directory `snap`.
pub fn alarms(fs: &dyn Fs, snap: &Path) -> Result<Vec<Alarm>, StoreError> {
    let Some(Ok(database)) = db::open(fs, snap)? else { return Ok(Vec::new()) };
    database.alarms()
}

impl Alarm {
    /// From the number of an `AlarmType`.
    pub(super) fn of(kind: u64, member: u64) -> Option<Alarm> {
        match kind {
            1 => Some(Alarm::NoSpace(member)),
            2 => Some(Alarm::Corrupt(member)),
            _ => None,
        }
    }
}

impl db::Database {
    pub fn alarms(&self) -> Result<Vec<Alarm>, StoreError> {
        let alarm = |(key, _): &(Vec<u8>, Vec<u8>)| Alarm::of(number_in(key, 2), number_in(key, 1));
        Ok(self.rows_of("alarm")?.iter().filter_map(alarm).collect())
    }
}
