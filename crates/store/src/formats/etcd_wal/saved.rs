//! A file of `etcdctl snapshot save`: a copy of the key-value store, followed by its SHA-256.

use std::ops::ControlFlow;
use std::path::Path;

use serde_json::{Map, Value, json};

use crate::api::StoreError;
use crate::formats::etcd_wal::db::{Database, open_file};
use crate::formats::etcd_wal::past::{is_put, may_put};
use crate::formats::etcd_wal::values::{Change, revision_of};
use raftlog_model::bytes::{crc32c_resumed, put_bytes, put_number};
use raftlog_model::{
    Entry, EntryKind, Finding, LogId, Server, SharedBytes, SnapshotNote, Suffrage, Term,
};
use raftlog_vfs::Fs;

/// What raftlog reads from a backup made by `etcdctl snapshot save`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdctlBackup {
    /// The newest revision of all keys, deleted ones too.
    pub revision: Option<u64>,
    /// The members; empty if they cannot be read.
    pub members: Vec<Server>,
    /// Size of the file up to the end of its last used page.
    pub used_bytes: u64,
}

/// Reads the `etcdctl snapshot save` backup at `path`. `None` if another program wrote the file, or
/// if the file is so damaged that it cannot be opened as a BoltDB file.
///
/// # Errors
/// When it cannot be read.
pub fn read_etcdctl_backup(fs: &dyn Fs, path: &Path) -> Result<Option<EtcdctlBackup>, StoreError> {
    let Ok(database) = open_file(fs, path)? else { return Ok(None) };
    if !database.is_etcds()? {
        return Ok(None);
    }
    let revision = Some(database.newest_revision()?).filter(|revision| *revision > 0);
    let used_bytes = database.used_bytes();
    Ok(Some(EtcdctlBackup { revision, members: database.members, used_bytes }))
}

/// The damage to the pages and values of such a backup. Its SHA-256 does not show damage that the
/// store had when it was saved.
///
/// # Errors
/// When it cannot be read, or `progress` stops the check.
pub fn check_etcdctl_backup(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Vec<Finding>, StoreError> {
    let database = match open_file(fs, path)? {
        Ok(database) => database,
        Err(fault) => return Ok(vec![*fault]),
    };
    let mut faults = database.faults.clone();
    database.check(&mut faults, progress)?.ok_or(StoreError::Stopped)?;
    Ok(faults)
}

/// Such a backup, as the state from which a member starts.
pub struct SavedStore(Database);

impl SavedStore {
    /// `None` unless the file at `path` says what it has applied.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn open(fs: &dyn Fs, path: &Path) -> Result<Option<SavedStore>, StoreError> {
        Ok(open_file(fs, path)?.ok().filter(|it| it.applied.is_some()).map(SavedStore))
    }

    /// The last entry that it holds.
    pub fn applied(&self) -> u64 {
        self.0.applied.unwrap_or_default()
    }

    /// The term of that entry, which etcd records from 3.5 on.
    ///
    /// # Errors
    /// When it cannot be read.
    #[doc(hidden)]
    pub fn term(&self) -> Result<Option<Term>, StoreError> {
        Ok(self.0.number("meta", "term")?.filter(|term| *term > 0).map(Term))
    }

    /// Its newest revision.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn revision(&self) -> Result<u64, StoreError> {
        Ok(self.0.newest_revision()?.max(self.0.compacted_revision()?))
    }

    /// Whether it has another write at the newest revision of `other`. That is unknown, and so false, if it
    /// has not reached that revision, or has compacted it.
    ///
    /// # Errors
    /// When a store cannot be read.
    #[doc(hidden)]
    pub fn has_diverged_from(&self, other: &SavedStore) -> Result<bool, StoreError> {
        let Some((key, value)) = other.0.newest_row()? else { return Ok(false) };
        let revision = revision_of(&key).unwrap_or_default();
        if revision <= self.0.compacted_revision()? || revision > self.0.newest_revision()? {
            return Ok(false);
        }
        Ok(self.0.row(&key)? != Some(value))
    }

    /// Whether it has compacted the newest revision of `other`, so that their writes cannot be compared.
    ///
    /// # Errors
    /// When a store cannot be read.
    #[doc(hidden)]
    pub fn has_compacted_end_of(&self, other: &SavedStore) -> Result<bool, StoreError> {
        let compacted = self.0.compacted_revision()?;
        let revision = other.revision()?;
        // A compaction of both stores at one revision is a write that they share.
        Ok(revision <= compacted && other.0.compacted_revision()? != compacted)
    }

    /// Whether it ends with a SHA-256, which a member's own store does not.
    pub fn has_checksum(&self) -> bool {
        self.0.is_saved_snapshot()
    }

    /// The members at that entry.
    pub fn members(&self) -> &[Server] {
        &self.0.members
    }

    /// The size of the store, without the SHA-256.
    pub(crate) fn store_bytes(&self) -> u64 {
        self.0.size_bytes() / 512 * 512
    }

    /// Whether its newest key comes from none of `entries`, which end with the last one that it claims to
    /// have applied, although they write keys.
    ///
    /// # Errors
    /// When it or an entry cannot be read.
    pub fn contradicts(
        &self,
        entries: impl Iterator<Item = Result<Entry, StoreError>>,
    ) -> Result<bool, StoreError> {
        contradicts(&self.0, entries)
    }

    /// A snapshot at `id` with the members in this store, and its `.snap` file. As after a restore, the v2
    /// store in it has nothing else.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub(crate) fn snapshot(&self, id: LogId) -> Result<(SnapshotNote, Vec<u8>), StoreError> {
        let mut conf_state = Vec::new();
        for member in self.members() {
            let field = if member.suffrage == Suffrage::Voter { 1 } else { 2 };
            put_number(
                &mut conf_state,
                field,
                u64::from_str_radix(&member.id, 16).unwrap_or_default(),
            );
        }
        let (mut metadata, mut snapshot, mut file) = Default::default();
        put_bytes(&mut metadata, 1, &conf_state);
        put_number(&mut metadata, 2, id.index.0);
        put_number(&mut metadata, 3, id.term.0);
        put_bytes(&mut snapshot, 1, self.v2_store()?.as_bytes());
        put_bytes(&mut snapshot, 2, &metadata);
        put_number(&mut file, 1, crc32c_resumed(0, &snapshot).into());
        put_bytes(&mut file, 2, &snapshot);
        let name = format!("{:016x}-{:016x}.snap", id.term.0, id.index.0);
        let note = SharedBytes::from(conf_state);
        Ok((SnapshotNote { index: id.index, term: id.term, id: Some(name), note }, file))
    }

    fn v2_store(&self) -> Result<String, StoreError> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let (mut members, mut removed) = (Map::new(), Map::new());
        for (id, member) in self.0.rows_of("members")? {
            let member: Value = serde_json::from_slice(&member).unwrap_or_default();
            let part = |names: [&str; 2]| {
                let present = names
                    .into_iter()
                    .filter_map(|name| Some((name.to_owned(), member.get(name)?.clone())));
                Value::Object(present.collect()).to_string()
            };
            let (raft, other) = (part(["peerURLs", "isLearner"]), part(["name", "clientURLs"]));
            members.insert(text(&id), json!({ "raftAttributes": raft, "attributes": other }));
        }
        for (id, _) in self.0.rows_of("members_removed")? {
            members.remove(&text(&id));
            removed.insert(text(&id), "".into());
        }
        let version =
            self.0.rows_of("cluster")?.into_iter().find(|(key, _)| key == b"clusterVersion");
        let mut cluster =
            Map::from_iter(version.map(|(_, it)| ("version".to_owned(), text(&it).into())));
        cluster.extend([
            ("members".to_owned(), members.into()),
            ("removed_members".to_owned(), removed.into()),
        ]);
        let root = v2_node("/", &json!({ "0": cluster, "1": {} }));
        Ok(format!("{{\"Root\":{root},\"CurrentIndex\":1,\"CurrentVersion\":2}}"))
    }
}

/// A directory of the v2 store for an object, and otherwise a file.
fn v2_node(path: &str, content: &Value) -> Value {
    let child = |(name, content): (&String, &Value)| {
        (name.clone(), v2_node(&format!("{}/{name}", path.trim_end_matches('/')), content))
    };
    let children = content.as_object().map(|names| names.iter().map(child).collect::<Map<_, _>>());
    let value = content.as_str().unwrap_or_default();
    json!({ "Path": path, "CreatedIndex": 1, "ModifiedIndex": 1, "Value": value, "Children": children })
}

/// See [`SavedStore::contradicts`].
pub(super) fn contradicts(
    database: &Database,
    entries: impl Iterator<Item = Result<Entry, StoreError>>,
) -> Result<bool, StoreError> {
    let Some((_, value)) = database.newest_row()? else { return Ok(false) };
    let Some(newest) = Change::read(&value).filter(|it| it.revision > 0) else { return Ok(false) };
    let (mut has_writes, mut transactions) = (false, 0_u64);
    for entry in entries {
        let entry = match entry {
            Err(StoreError::Fault(_)) => return Ok(false),
            entry => entry?,
        };
        let has = |part: &[u8]| {
            part.is_empty() || entry.payload_bytes().windows(part.len()).any(|it| it == part)
        };
        if has(newest.key) && has(newest.value) {
            return Ok(false);
        }
        if entry.kind == EntryKind::Command {
            has_writes |= is_put(entry.payload_bytes());
            transactions += u64::from(may_put(entry.payload_bytes()));
        }
    }
    // Single transactions may have failed.
    Ok(has_writes || transactions >= 8)
}
