//! A program moves from redb to FastLog and back: with the adapters, or with FastLog as its guide
//! shows.

mod adapter;
mod applied_index;
mod awkward_stores;
mod commits;
mod copied_log;
mod exact_values;
mod failed_reads;
mod field;
mod forecasts;
mod guessed_codec;
mod guide;
pub(crate) mod import;
mod interrupted_import;
mod keys;
mod libraries;
pub mod lives;
mod lossy_codec;
mod many_groups;
mod own_raft;
mod own_records;
mod own_snapshot;
mod own_store;
mod purged_by_snapshot;
mod purged_members;
mod renamed_state;
mod restart;
mod restored_leader;
mod reverted_log;
mod rollback;
mod stale_log;
mod start_checks;
mod tool;
mod unconfirmed;
mod undecoded_members;
mod unreadable;
mod without_adapter;
mod young_nodes;

use std::fs::File;
use std::io::Cursor;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, RaftLogReader, Vote};
use raftlog_openraft::{Builder, Codec, LogStore};
use redb::{ReadableDatabase, ReadableTable};
use redb2::ReadableTable as _;

use crate::support::fixtures;
pub use crate::support::runtime::block_on;

openraft::declare_raft_types!(pub Types: D = String, R = String);

/// Unpacks an archive of `fixtures/embedding`.
fn unpacked(name: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let packed = File::open(fixtures().join(format!("embedding/{name}.tar.gz"))).unwrap();
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed));
    archive.set_preserve_ownerships(false);
    archive.unpack(dir.path()).unwrap();
    dir
}

/// Names the tables of a program that has the documented keys, so that its log can go back to redb.
fn with_tables<K: Codec>(
    builder: Builder<LogStore<Types, K>>,
    logs: &str,
    records: &str,
) -> Builder<LogStore<Types, K>> {
    builder
        .redb_tables(logs, records)
        .redb_key("vote")
        .redb_key("committed")
        .redb_key("last_purged")
}

/// Renames the redb log `name` in `dir`, because an adapter does not open a FastLog beside its old log.
fn set_aside(dir: &Path, name: &str) {
    std::fs::rename(dir.join(name), dir.join(format!("{name}.imported"))).unwrap();
}

pub fn log_id(term: u64, node: u64, index: u64) -> LogId<u64> {
    LogId::new(CommittedLeaderId::new(term, node), index)
}

/// A node that no vote in these tests is for.
const FOLLOWER: u64 = 99;

/// Tells the log the node's id, without running openraft.
pub fn start_as<K: Codec>(store: &LogStore<Types, K>, node: u64) {
    block_on(store.start_raft(|_, _, (), _, ()| async {}, node, Arc::default(), (), ()));
}

/// Everything that openraft reads from a log.
#[derive(Debug, PartialEq)]
struct Contents {
    vote: Option<Vote<u64>>,
    committed: Option<LogId<u64>>,
    purged: Option<LogId<u64>>,
    entries: Vec<Entry<Types>>,
}

impl Contents {
    /// What a follower reads. Its vote keeps the grant, also in a later rollback.
    fn of_store<K: Codec>(store: &mut LogStore<Types, K>) -> Contents {
        start_as(store, FOLLOWER);
        block_on(async {
            Contents {
                vote: store.read_vote().await.unwrap(),
                committed: store.read_committed().await.unwrap(),
                purged: store.get_log_state().await.unwrap().last_purged_log_id,
                entries: store.try_get_log_entries(..).await.unwrap(),
            }
        })
    }

    /// Reads a redb file as a program does: with redb, and with serde on openraft's types.
    fn of_redb<K: Codec>(path: &Path, logs: &str, records: &str) -> Contents {
        macro_rules! read {
            ($redb:ident, $database:expr) => {{
                let read = $database.begin_read().unwrap();
                let logs =
                    read.open_table($redb::TableDefinition::<u64, &[u8]>::new(logs)).unwrap();
                let records =
                    read.open_table($redb::TableDefinition::<&str, &[u8]>::new(records)).unwrap();
                let record = |key| records.get(key).unwrap().map(|value| value.value().to_vec());
                Contents {
                    vote: record("vote").map(|bytes| K::decode(&bytes).unwrap()),
                    committed: record("committed").map(|bytes| K::decode(&bytes).unwrap()),
                    purged: record("last_purged").map(|bytes| K::decode(&bytes).unwrap()),
                    entries: logs
                        .iter()
                        .unwrap()
                        .map(|row| K::decode(row.unwrap().1.value()).unwrap())
                        .collect(),
                }
            }};
        }
        match redb::Database::open(path) {
            Ok(database) => read!(redb, database),
            Err(_) => read!(redb2, redb2::Database::open(path).unwrap()),
        }
    }
}

/// Lets node `node` win the next term, and append `count` entries. Commits all but the last, and
/// purges half of them.
fn lead<K: Codec>(store: &mut LogStore<Types, K>, node: u64, count: u64) {
    block_on(async {
        let term = store.read_vote().await.unwrap().map_or(1, |vote| vote.leader_id.term + 1);
        let first = store.get_log_state().await.unwrap().last_log_id.map_or(0, |id| id.index + 1);
        store.save_vote(&Vote::new_committed(term, node)).await.unwrap();
        let entry = |index| {
            let payload = if index == first {
                EntryPayload::Blank
            } else {
                EntryPayload::Normal(format!("k{index}=v"))
            };
            Entry { log_id: log_id(term, node, index), payload }
        };
        store.blocking_append((first..first + count).map(entry).collect::<Vec<_>>()).await.unwrap();
        store.save_committed(Some(log_id(term, node, first + count - 2))).await.unwrap();
        store.purge(log_id(term, node, first + count / 2)).await.unwrap();
    });
}
