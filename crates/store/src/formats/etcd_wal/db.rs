//! etcd's key-value store, the BoltDB file `snap/db`. raftlog checks its pages and compares the
//! last applied entry with the log.
//!
//! | bucket | key | value |
//! |---|---|---|
//! | `meta` | `consistent_index` | the last applied entry, u64, big-endian |
//! | `meta` | `storageVersion` | the release whose layout this file has; only written since 3.6 |
//! | `meta` | `scheduledCompactRev`, `finishedCompactRev` | the revision before which old values are dropped |
//! | `alarm` | member and kind | nothing |
//! | `cluster` | `clusterVersion` | the lowest release among the members |
//! | `members` | id in hexadecimal | the member as JSON |
//! | `members_removed` | id | any value: this id was removed and can never be a member again |
//! | `key` | revision, u64, big-endian, then `_` and more | a change to a key |

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;
use xxhash_rust::xxh3::Xxh3;

use crate::api::release::Release;
use crate::api::{StateMark, StoreError, indexes, io_error};
use crate::containers::bolt::{
    Bucket, Leaf, Metas, PageId, Pages, Root, Visit, Walk, buckets, read_metas, survey,
};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::changed::Rows;
use crate::formats::etcd_wal::gaps::Gaps;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::saved::contradicts;
use crate::formats::etcd_wal::values::{Change, Values, revision_of};
use crate::formats::etcd_wal::voters;
use crate::io::files::metadata;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{Code, EntryKind, Finding, LogIndex, Place, Server, Severity, Suffrage};
use raftlog_vfs::{FileKind, Fs, OpenMode};

/// The name of the file in the snapshot directory.
pub const NAME: &str = "db";
/// Reading a bucket stops once it has yielded this many rows. That is plenty even for the bucket of
/// members, because a cluster has fewer than ten.
pub(super) const ROWS_MAX: usize = 4_096;
/// Maximum number of members that a fault lists.
pub(super) const MEMBERS_LISTED_MAX: usize = 8;
/// How many entries at the start of a log are searched for the changes that add the initial
/// members.
const FIRST_ENTRIES: u64 = 64;
/// The bucket of former members. Only etcd has a bucket with this name.
const REMOVED_MEMBERS_BUCKET: &str = "members_removed";
/// How many pages are searched for etcd's keys if the root bucket is damaged.
const PAGES_SEARCHED: u64 = 64;
/// The length of a key in the bucket `key`, unless its row is a deletion.
const PUT_KEY_BYTES: usize = 17;

/// A key and its value.
type Row = (Vec<u8>, Vec<u8>);
/// Gets the key and the value of a row.
pub type VisitRow<'v> = dyn FnMut(&[u8], &[u8]) -> Result<(), StoreError> + 'v;

/// Whether etcd takes its members and the cluster's version from the store. Through 3.5 it takes them from
/// the `.snap` file and the log (`Recover` in `membership/cluster.go`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MembersRead {
    No,
    /// A member that runs 3.6 in a cluster of 3.5 leaves the same store as one that runs 3.5.
    Perhaps,
    Yes,
}

/// An opened key-value store.
pub struct Database {
    pages: Pages,
    metas: Metas,
    list: Vec<Bucket>,
    /// The last applied index, if the file records it.
    pub applied: Option<u64>,
    /// Raft's members after the last applied entry, as far as the files that were read show them.
    pub members: Vec<Server>,
    /// The rows of the bucket `members`; empty if they cannot be read.
    pub(super) member_rows: Vec<Server>,
    /// See [`voters::stored_voters`].
    stored_voters: BTreeSet<String>,
    pub(super) members_read: MembersRead,
    /// The ids of former members.
    removed: Vec<String>,
    /// The etcd release that the file records, if it does. The release that actually wrote the file
    /// may be newer.
    pub release: Option<Release>,
    /// Faults in the meta pages and the root bucket.
    pub faults: Vec<Finding>,
}

/// Opens the key-value store in the directory `snap`; `None` if it is missing or empty. The inner
/// error says why nothing in it can be read.
pub fn open(
    fs: &dyn Fs,
    snap: &Path,
) -> Result<Option<Result<Database, Box<Finding>>>, StoreError> {
    let path = snap.join(NAME);
    match metadata(fs, &path)? {
        Some(found) if found.kind == FileKind::File && found.size_bytes > 0 => {
            let mut opened = open_file(fs, &path)?;
            if let Ok(database) = &mut opened {
                voters::drop_replaced(fs, snap, database)?;
            }
            Ok(Some(opened))
        }
        _ => Ok(None),
    }
}

/// Whether the directory `snap` contains the key-value store that a leader sent with the snapshot
/// at `index`.
pub fn was_received(fs: &dyn Fs, snap: &Path, index: u64) -> Result<bool, StoreError> {
    Ok(metadata(fs, &snap.join(format!("{index:016x}.snap.db")))?.is_some())
}

/// Like [`open`], for the file at `path`.
pub fn open_file(fs: &dyn Fs, path: &Path) -> Result<Result<Database, Box<Finding>>, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let name: Arc<Path> = Arc::from(path);
    let opened = read_metas(file.as_ref(), &name, size_bytes).and_then(|metas| {
        let pages = Pages::new(file, name, size_bytes, &metas.used);
        let (list, mut faults) = buckets(&pages, Root::Page(metas.used.root))?;
        faults.extend(metas.faults.iter().cloned());
        let buckets = Buckets { pages: &pages, list: &list };
        let applied = buckets.value("meta", "consistent_index")?;
        let applied =
            applied.and_then(|value| value.first_chunk().copied().map(u64::from_be_bytes));
        let mut release = None;
        for (bucket, key) in [("meta", "storageVersion"), ("cluster", "clusterVersion")] {
            let value = buckets.value(bucket, key)?.unwrap_or_default();
            release = release.max(parse_release(&value));
        }
        let (member_rows, removed) = buckets.members()?;
        let conf_state = buckets.value("meta", "confState")?.unwrap_or_default();
        let stored_voters = voters::stored_voters(&conf_state).unwrap_or_default();
        let mut members = member_rows.clone();
        for member in members.iter_mut().filter(|it| stored_voters.contains(&it.id)) {
            member.suffrage = Suffrage::Voter;
        }
        // The term is written from 3.5 on.
        let members_read = match buckets.value("meta", "term")? {
            _ if release >= Some(Release(3, 6, 0)) => MembersRead::Yes,
            None if release < Some(Release(3, 5, 0)) => MembersRead::No,
            _ => MembersRead::Perhaps,
        };
        Ok(Database {
            pages,
            metas,
            list,
            applied,
            members,
            member_rows,
            stored_voters,
            members_read,
            removed,
            release,
            faults,
        })
    });
    match opened {
        Ok(database) => Ok(Ok(database)),
        Err(StoreError::Fault(fault)) => Ok(Err(fault)),
        Err(error) => Err(error),
    }
}

/// Whether a BoltDB file with the buckets `list` belongs to etcd. `list` is empty if the root
/// bucket is damaged. In that case, the first pages of the file are searched for keys in etcd's
/// format.
pub fn is_etcd_database(pages: &Pages, list: &[Bucket]) -> Result<bool, StoreError> {
    if !list.is_empty() {
        return Ok(list.iter().any(|bucket| bucket.name == REMOVED_MEMBERS_BUCKET.as_bytes()));
    }
    // A key in the bucket `key` has 8 bytes, `_` and at least 8 more bytes.
    for page in pages.first().0..pages.end().0.min(PAGES_SEARCHED) {
        match pages.read_orphan(PageId(page)) {
            Ok((Some(leaf), _)) if leaf.key(0).len() >= 17 && leaf.key(0).get(8) == Some(&b'_') => {
                return Ok(true);
            }
            Ok(_) | Err(StoreError::Fault(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

/// The release that is assumed if nothing records one.
pub const OLDEST: Release = Release(3, 0, 0);

/// Parses a release such as `3.7.0`. The file always has 0 as the patch number.
pub fn parse_release(text: &[u8]) -> Option<Release> {
    let mut numbers = std::str::from_utf8(text).ok()?.split('.').map(str::parse);
    Some(Release(numbers.next()?.ok()?, numbers.next()?.ok()?, 0))
}

/// The buckets of a key-value store.
struct Buckets<'p> {
    pages: &'p Pages,
    list: &'p [Bucket],
}

impl Buckets<'_> {
    /// The first key-value pairs of a bucket, and whether every page read was intact.
    fn rows(&self, name: impl AsRef<[u8]>) -> Result<(Vec<Row>, bool), StoreError> {
        let (mut rows, mut is_undamaged) = (Vec::new(), true);
        let bucket = self.list.iter().find(|bucket| bucket.name == name.as_ref());
        let mut walk = bucket.map(|bucket| Walk::new(self.pages, bucket.root.clone()));
        while rows.len() < ROWS_MAX
            && let Some(visited) = walk.as_mut().and_then(Walk::step)
        {
            match visited? {
                Visit::Branch(_) => {}
                Visit::Damaged(_) => is_undamaged = false,
                Visit::Leaf(leaf) => {
                    let values = leaf.elements().filter(|element| !element.is_bucket);
                    rows.extend(values.map(|row| {
                        (leaf.slice(&row.key).to_vec(), leaf.slice(&row.value).to_vec())
                    }));
                }
            }
        }
        Ok((rows, is_undamaged))
    }

    /// The value of a key in a small bucket.
    fn value(&self, bucket: &str, key: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let (rows, _) = self.rows(bucket)?;
        Ok(rows.into_iter().find(|(name, _)| name == key.as_bytes()).map(|(_, value)| value))
    }

    /// The members as etcd reads them when it starts, and the ids of former members. The member
    /// list is empty if any member cannot be read.
    fn members(&self) -> Result<(Vec<Server>, Vec<String>), StoreError> {
        let (rows, has_all_members) = self.rows("members")?;
        let (former, has_all_former) = self.rows(REMOVED_MEMBERS_BUCKET)?;
        let former = former.iter().filter_map(|(id, _)| {
            let id = u64::from_str_radix(std::str::from_utf8(id).ok()?, 16).ok()?;
            Some(format!("{id:x}"))
        });
        let former: Vec<String> = former.collect();
        let members: Option<Vec<Server>> = rows.iter().map(|(_, value)| member(value)).collect();
        let is_complete = has_all_members && has_all_former && rows.len() < ROWS_MAX;
        let mut members = members.filter(|_| is_complete).unwrap_or_default();
        members.retain(|member| !former.contains(&member.id));
        Ok((members, former))
    }
}

/// Parses a member from JSON.
pub fn member(json: &[u8]) -> Option<Server> {
    let member: Value = serde_json::from_slice(json).ok()?;
    let address = member.pointer("/peerURLs/0").and_then(Value::as_str).unwrap_or_default();
    let suffrage = match member.get("isLearner").and_then(Value::as_bool) {
        Some(true) => Suffrage::Nonvoter,
        _ => Suffrage::Voter,
    };
    let id = format!("{:x}", member.get("id")?.as_u64()?);
    Some(Server { id, address: address.to_owned(), suffrage })
}

/// Whether one of the first entries of the log adds `member`. The log of a new cluster begins with
/// entries that add its initial members. Only entries up to `applied` are searched.
fn is_initial_member(member: u64, applied: u64, log: &Log) -> Result<bool, StoreError> {
    let Some(range) = indexes(1, applied.min(FIRST_ENTRIES)) else { return Ok(false) };
    for located in log.walk(range, &[]).entries() {
        let entry = match located {
            Ok(located) => located.entry,
            Err(StoreError::Fault(_)) => continue,
            Err(error) => return Err(error),
        };
        let change = if entry.kind == EntryKind::ConfChange { entry.payload_bytes() } else { &[] };
        // Field 3 of a ConfChange is the member id.
        if fields(change).any(|field| matches!(field, Ok((3, Field::Number(id))) if id == member)) {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Database {
    pub fn path(&self) -> PathBuf {
        self.pages.place(0, 0).file.to_path_buf()
    }

    pub fn size_bytes(&self) -> u64 {
        self.pages.size_bytes()
    }

    /// Size of the file up to the end of its last used page.
    pub fn used_bytes(&self) -> u64 {
        self.metas.used.end.0.saturating_mul(self.metas.used.page_bytes)
    }

    /// Whether the file is a saved snapshot, which ends with a SHA-256.
    pub fn is_saved_snapshot(&self) -> bool {
        self.size_bytes() % 512 == 32
    }

    /// Whether `place` is in the meta page that BoltDB ignores, and overwrites at its next commit.
    pub(super) fn is_in_unused_meta(&self, place: &Place) -> bool {
        let page = place.offset_bytes.checked_div(self.metas.used.page_bytes);
        *place.file == *self.path() && page == Some(u64::from(self.metas.used_slot == 0))
    }

    pub(super) fn has_freelist(&self) -> bool {
        self.metas.used.freelist.is_some()
    }

    pub(super) fn tree_of(&self, bucket: &[u8]) -> Option<(&Pages, Root)> {
        Some((&self.pages, self.list.iter().find(|it| it.name == bucket)?.root.clone()))
    }

    pub fn is_etcds(&self) -> Result<bool, StoreError> {
        is_etcd_database(&self.pages, &self.list)
    }

    fn buckets(&self) -> Buckets<'_> {
        Buckets { pages: &self.pages, list: &self.list }
    }

    pub fn bucket_names(&self) -> impl Iterator<Item = &[u8]> {
        self.list.iter().map(|bucket| bucket.name.as_slice())
    }

    /// The rows of a small bucket.
    pub fn rows_of(&self, bucket: impl AsRef<[u8]>) -> Result<Vec<Row>, StoreError> {
        Ok(self.buckets().rows(bucket)?.0)
    }

    pub(super) fn has_rows(&self, bucket: &[u8]) -> Result<bool, StoreError> {
        let Some(bucket) = self.list.iter().find(|it| it.name == bucket) else { return Ok(false) };
        let walk = Walk::new(&self.pages, bucket.root.clone());
        Ok(walk.find_leaf(|leaf| leaf.elements().next().map(|_| ()))?.is_some())
    }

    /// The value of a key in a small bucket.
    pub fn value(&self, bucket: &str, key: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.buckets().value(bucket, key)
    }

    /// The revision before which old values may be gone, or 0.
    pub fn compacted_revision(&self) -> Result<u64, StoreError> {
        let value = self.buckets().value("meta", "scheduledCompactRev")?;
        Ok(value.as_deref().and_then(revision_of).unwrap_or_default())
    }

    /// Visits every row of a bucket. Returns whether all could be read.
    pub fn each_row(&self, bucket: &str, visit: &mut VisitRow<'_>) -> Result<bool, StoreError> {
        let root = self.tree_of(bucket.as_bytes()).map(|(_, root)| root);
        let (mut walk, mut is_complete) = (Walk::new(&self.pages, root), true);
        while let Some(visited) = walk.step() {
            match visited? {
                Visit::Branch(_) => {}
                Visit::Damaged(_) => is_complete = false,
                Visit::Leaf(leaf) => leaf
                    .elements()
                    .try_for_each(|row| visit(leaf.slice(&row.key), leaf.slice(&row.value)))?,
            }
        }
        Ok(is_complete)
    }

    /// Whether `applied` counts every request. Before 3.5, leases, alarms and compactions do not raise it.
    pub fn counts_every_request(&self) -> bool {
        self.members_read != MembersRead::No
    }

    /// The row of `revision` that `is_wanted`, and where it lies.
    pub fn find_row(
        &self,
        revision: u64,
        is_wanted: impl Fn(&Change<'_>) -> bool,
    ) -> Result<Option<(Vec<u8>, Place)>, StoreError> {
        let root = self.list.iter().find(|it| it.name == b"key").map(|it| it.root.clone());
        Walk::new(&self.pages, root).starting_at(&revision.to_be_bytes()).find_leaf(|leaf| {
            let row = leaf.elements().find(|row| {
                revision_of(leaf.slice(&row.key)) == Some(revision)
                    && Change::read(leaf.slice(&row.value)).is_some_and(|it| is_wanted(&it))
            })?;
            Some((leaf.slice(&row.value).to_vec(), self.pages.value_place(leaf, &row)))
        })
    }

    /// The value of the row with this `key` in the bucket `key`.
    pub(super) fn row(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let root = self.tree_of(b"key").map(|(_, root)| root);
        Walk::new(&self.pages, root).starting_at(key).find_leaf(|leaf| {
            let row = leaf.elements().find(|row| leaf.slice(&row.key) == key)?;
            Some(leaf.slice(&row.value).to_vec())
        })
    }

    /// Whether all rows after `start` can be read, and `holds` for the revision and value of each.
    pub(super) fn all_rows_after(
        &self,
        start: u64,
        mut holds: impl FnMut(u64, &[u8]) -> Result<bool, StoreError>,
    ) -> Result<bool, StoreError> {
        let Some(bucket) = self.list.iter().find(|it| it.name == b"key") else { return Ok(false) };
        let mut walk =
            Walk::new(&self.pages, bucket.root.clone()).starting_at(&start.to_be_bytes());
        while let Some(visited) = walk.step() {
            let leaf = match visited? {
                Visit::Branch(_) => continue,
                Visit::Damaged(_) => return Ok(false),
                Visit::Leaf(leaf) => leaf,
            };
            for row in leaf.elements() {
                let Some(revision) = revision_of(leaf.slice(&row.key)) else { return Ok(false) };
                if revision > start && !holds(revision, leaf.slice(&row.value))? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// The number under `key` in a small bucket.
    pub fn number(&self, bucket: &str, key: &str) -> Result<Option<u64>, StoreError> {
        let value = self.buckets().value(bucket, key)?;
        Ok(value.and_then(|value| value.first_chunk().copied().map(u64::from_be_bytes)))
    }

    /// The revision of the newest row, or 0. `etcdutl snapshot status` shows the same.
    pub fn newest_revision(&self) -> Result<u64, StoreError> {
        Ok(self.newest_row()?.and_then(|(key, _)| revision_of(&key)).unwrap_or_default())
    }

    /// The row of the newest revision.
    pub fn newest_row(&self) -> Result<Option<Row>, StoreError> {
        self.newest_with(|_| true)
    }

    /// The newest row that is no deletion, if the last page has one, and no compaction can have removed
    /// a newer one.
    pub fn newest_put(&self) -> Result<Option<Row>, StoreError> {
        let compacted = self.buckets().value("meta", "scheduledCompactRev")?;
        let compacted = compacted.as_deref().and_then(revision_of);
        self.newest_with(|key| key.len() == PUT_KEY_BYTES && revision_of(key) >= compacted)
    }

    /// The newest row on the last page that is neither a deletion nor the mark of `--bump-revision`.
    pub fn newest_remaining_put(&self) -> Result<Option<Row>, StoreError> {
        let mark = self.newest_row()?.filter(|(_, value)| value.is_empty()).unwrap_or_default().0;
        self.newest_with(|key| key.len() == PUT_KEY_BYTES && key != mark)
    }

    fn newest_with(&self, has_key: impl Fn(&[u8]) -> bool) -> Result<Option<Row>, StoreError> {
        let bucket = self.list.iter().find(|bucket| bucket.name == b"key");
        let Some(bucket) = bucket else { return Ok(None) };
        // Start at the last page, which holds the highest revisions.
        let mut walk = Walk::new(&self.pages, bucket.root.clone()).starting_at(&[0xff; 8]);
        let mut newest = None;
        while let Some(visited) = walk.step() {
            if let Visit::Leaf(leaf) = visited? {
                let last = leaf.elements().filter(|it| has_key(leaf.slice(&it.key))).last();
                newest =
                    last.map(|it| (leaf.slice(&it.key).to_vec(), leaf.slice(&it.value).to_vec()));
            }
        }
        Ok(newest)
    }

    /// Checks all pages and values. Returns the number of bytes read and, if the store is sound, how
    /// far it has come. `None` if `progress` cancelled the check.
    pub fn check(
        &self,
        faults: &mut Vec<Finding>,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<(u64, Option<StateMark>)>, StoreError> {
        let is_compared = false;
        self.check_and_collect(&mut Rows::default(), is_compared, faults, progress)
    }

    /// As [`Database::check`], and shows each change of a key to `rows`. Only a store that
    /// `is_compared` gets the digest of its contents, which takes a fifth of the time.
    pub(super) fn check_and_collect(
        &self,
        rows: &mut Rows,
        is_compared: bool,
        faults: &mut Vec<Finding>,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<(u64, Option<StateMark>)>, StoreError> {
        let compaction = |key| {
            let value = self.buckets().value("meta", key)?;
            Ok::<_, StoreError>(value.as_deref().and_then(revision_of).unwrap_or_default())
        };
        let (begun, compacted) =
            (compaction("scheduledCompactRev")?, compaction("finishedCompactRev")?);
        let mut values =
            Values::new(&self.pages, compacted, Gaps::above(begun.max(compacted)), rows);
        values.digest = (is_compared && begun <= compacted).then(Xxh3::new);
        values.needs_members = self.members_read == MembersRead::Yes;
        let see = &mut |bucket: &[u8], leaf: &Leaf| values.see_leaf(bucket, leaf);
        let Some(mut found) = survey(&self.pages, &self.metas.used, see, progress)? else {
            return Ok(None);
        };
        found.faults.append(&mut values.faults);
        // A damaged page explains a gap.
        if found.faults.iter().all(|fault| fault.severity < Severity::Error) {
            found.faults.extend(values.first_gap.take());
        }
        let is_sound = found.faults.iter().all(|fault| fault.severity < Severity::Error);
        let mark = self.applied.filter(|_| is_sound).map(|applied| StateMark {
            applied,
            // An empty store is at revision 1.
            revision: values.newest_revision.max(begun).max(compacted).max(1),
            contents: values.digest.as_ref().map(|it| (compacted, it.digest())),
        });
        faults.extend(found.faults.into_iter().filter(|fault| !self.faults.contains(fault)));
        if found.unreported_faults > 0 {
            let found =
                format!("{} more errors in the references between pages", found.unreported_faults);
            faults.push(
                Finding::note(Code::DAMAGED_DATABASE, found)
                    .at(self.pages.place(0, self.size_bytes())),
            );
        }
        Ok(Some((found.used_bytes, mark)))
    }

    /// Whether its members can be read, and nothing in it shows that the node ever was one.
    pub(super) fn has_never_added(&self, node: u64) -> bool {
        !self.member_rows.is_empty()
            && !self.knows_member(node)
            && !self.stored_voters.contains(&format!("{node:x}"))
    }

    pub fn has_removed(&self, node: u64) -> bool {
        self.removed.contains(&format!("{node:x}"))
    }

    /// Whether the node is or was a member.
    pub fn knows_member(&self, node: u64) -> bool {
        let id = format!("{node:x}");
        self.removed.contains(&id) || self.member_rows.iter().any(|one| one.id == id)
    }

    /// The fault (R110) for a key-value store that belongs to a different cluster than the log.
    /// Such a store does not list the member that wrote the log, even though the store's applied
    /// index is at or after the entry that added this member. `None` if nothing shows that the
    /// store is foreign. The fault has an index only if the files also prove that etcd would lack writes.
    pub fn fault_if_foreign(&self, log: &Log) -> Result<Option<Finding>, StoreError> {
        let member = log.replay.metadata.map_or(0, |metadata| metadata.node);
        let (id, applied) = (format!("{member:x}"), self.applied.unwrap_or_default());
        if member == 0 || self.knows_member(member) || self.members.is_empty() {
            return Ok(None);
        }
        if voters::may_be_only_rows(self, log)? {
            return Ok(None);
        }
        // A store that has not yet applied the entry that added the member cannot list the member
        // either. So find out whether the store has applied that entry. Any of these shows it:
        // - the store has applied entries beyond the end of the log (the member wrote this log, so
        //   the entry that added it comes before the end),
        // - a snapshot at or below the applied index lists the member, or
        // - the store has applied one of the first entries of the log, and that entry adds the
        //   member.
        let was_added = log.entries.bounds().is_some_and(|bounds| bounds.last().0 < applied)
            || log.committed_snapshot_markers().any(|marker| {
                let mut members = etcd::members(&marker.members).into_iter();
                marker.index <= applied && members.any(|one| one.id == id)
            });
        if !was_added && !is_initial_member(member, applied, log)? {
            return Ok(None);
        }
        let ids: Vec<&str> =
            self.members.iter().take(MEMBERS_LISTED_MAX).map(|one| one.id.as_str()).collect();
        let message = format!(
            "the key-value store {} belongs to another cluster: member {id}, which wrote this log, \
             was never part of it",
            self.path().display()
        );
        let fault = Finding::expecting(
            Code::DOUBTFUL_MEMBERS,
            message,
            format!("member {id}"),
            Some(ids.join(", ")),
        );
        let fault = fault.at(self.pages.place(0, self.size_bytes())).as_severity(Severity::Error);
        Ok(Some(if self.skips_writes(log)? { fault.at_index(LogIndex(applied)) } else { fault }))
    }

    /// Whether the applied index makes etcd skip writes that this store lacks. Other members alone do not
    /// prove that, because one changed digit of an id looks the same.
    fn skips_writes(&self, log: &Log) -> Result<bool, StoreError> {
        let applied = self.applied.unwrap_or_default();
        // The next term begins with an empty entry.
        if applied > log.last_index().saturating_add(1) {
            return Ok(true);
        }
        let has_every_write = log.entries.complete_after() == 0
            && log.entries.bounds().is_some_and(|bounds| bounds.first().0 == 1)
            && log.replay.past.restored_at.is_none();
        let entries = indexes(1, applied).into_iter().flat_map(|it| log.walk(it, &[]).entries());
        Ok(has_every_write && contradicts(self, entries.map(|it| Ok(it?.entry)))?)
    }

    /// The fault (R118) for a store that has applied entries after the log's last index `last`, or
    /// after the log's commit index `commit`. The second case is not damage: etcd does not sync a
    /// record that only changes the commit index. `None` if the applied index is unknown, or is not
    /// above `commit`.
    pub fn fault_if_ahead(&self, commit: u64, last: u64) -> Option<Finding> {
        let applied = self.applied.filter(|applied| *applied > commit)?;
        let (message, limit, severity) = match applied > last {
            true => {
                let message = format!(
                    "the key-value store applied entries up to {applied}, but the log ends at \
                     {last}; missing: {}",
                    indexes(last + 1, applied)?.words()
                );
                (message, last, Severity::Error)
            }
            false => {
                let message = format!(
                    "the key-value store applied entries up to {applied}, but the log records a \
                     commit index of {commit}; this is normal, because etcd does not sync a \
                     record that only changes the commit index"
                );
                (message, commit, Severity::Info)
            }
        };
        let found = Some(applied.to_string());
        let fault =
            Finding::expecting(Code::STATE_MISMATCH, message, format!("at most {limit}"), found);
        let fault = fault.at_index(LogIndex(applied)).as_severity(severity);
        Some(fault.at(self.pages.place(0, self.size_bytes())))
    }
}
