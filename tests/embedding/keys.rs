//! Programs whose keys are not the usual ones, or describe the log.

use std::path::Path;

use openraft::storage::RaftLogStorage;
use openraft::{Entry, EntryPayload, Vote};
use raft::Storage;
use raft::eraftpb::{ConfState, Snapshot};
use raftlog_openraft::{Bincode, Builder, Codec, Error, Json, LogStore, Postcard, Record};
use redb::{ReadableDatabase, TableDefinition};

use super::field::go_back;
use super::{Types, block_on, lead, log_id};
use crate::support::{names_in, raftlog_in};

const BACK: [&str; 5] = ["migrate", "log", "log.redb", "--to", "redb"];
const WITH_STATE: [&str; 2] = ["--other-tables-from", "state.redb"];
/// The keys that a young log does not have yet.
const LATER_KEYS: [&str; 4] =
    ["--redb-key", "committed=committed", "--redb-key", "purged=last_purged"];

/// Writes `log.redb` with these rows in `raft_log`, and with keys in their tables.
fn write_redb(dir: &Path, rows: &[(u64, Vec<u8>)], keys: &[(&str, &str, Vec<u8>)]) {
    let database = redb::Database::create(dir.join("log.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let mut log = write.open_table(TableDefinition::<u64, &[u8]>::new("raft_log")).unwrap();
    for (index, row) in rows {
        log.insert(index, &**row).unwrap();
    }
    drop(log);
    for (table, key, value) in keys {
        let mut table = write.open_table(TableDefinition::<&str, &[u8]>::new(table)).unwrap();
        table.insert(key, &**value).unwrap();
    }
    write.commit().unwrap();
}

fn key_in(path: &Path, key: &str) -> Option<Vec<u8>> {
    let database = redb::Database::open(path).unwrap();
    let read = database.begin_read().unwrap();
    let table = read.open_table(TableDefinition::<&str, &[u8]>::new("raft_meta")).unwrap();
    redb::ReadableTable::get(&table, key).unwrap().map(|value| value.value().to_vec())
}

fn blanks<K: Codec>(count: u64) -> Vec<(u64, Vec<u8>)> {
    let entry =
        |index| Entry::<Types> { log_id: log_id(7, 2, index), payload: EntryPayload::Blank };
    (0..count).map(|index| (index, K::encode(&entry(index)).unwrap())).collect()
}

fn vote<K: Codec>() -> Vec<u8> {
    K::encode(&Vote::<u64>::new_committed(7, 2)).unwrap()
}

fn importing<K: Codec>(dir: &Path) -> Builder<LogStore<Types, K>> {
    LogStore::builder(dir.join("log"))
        .import_redb(dir.join("log.redb"))
        .redb_tables("raft_log", "raft_meta")
}

#[test]
fn a_key_that_the_log_never_had_goes_back_only_under_a_given_name() {
    for key in ["last_purged", "gone"] {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        // aspen has the same tables and codec, and another name for the key.
        write_redb(dir, &blanks::<Bincode>(20), &[("raft_meta", "vote", vote::<Bincode>())]);
        lead(&mut block_on(importing::<Bincode>(dir).open()).unwrap(), 1, 10);
        assert_eq!(raftlog_in(dir, &BACK).0, 12);
        let flags = ["--redb-key", &format!("purged={key}")];
        let (code, out, errors) = raftlog_in(dir, &[&BACK[..], &flags].concat());
        assert_eq!(code, 0, "{out}{errors}");
        assert_eq!(key_in(&dir.join("log.redb"), key), Bincode::encode(&log_id(8, 1, 25)).ok());
    }
}

#[test]
fn a_name_that_the_program_gives_later_replaces_the_assumed_one() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    lead(&mut block_on(importing::<Postcard>(dir).open()).unwrap(), 1, 10);
    drop(block_on(importing::<Postcard>(dir).redb_optional_key("purged").open()).unwrap());
    go_back(
        dir,
        "log",
        "log.redb",
        &["--redb-key", "vote=vote", "--redb-key", "committed=committed"],
    );
    let found = ["purged", "last_purged"].map(|key| key_in(&dir.join("log.redb"), key));
    assert_eq!(found, [Postcard::encode(&Some(log_id(1, 1, 5))).ok(), None]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vote_under_any_key_is_found_once_it_is_named_and_is_never_split_off() {
    // No state machine follows the log in this test.
    let accepted = ["--allow-loss", "stale-state-machine"];
    for (table, key, entries) in [
        ("raft_meta", "raft_vote", 0),
        ("raft_meta", "x", 1),
        ("raft_meta", "x", 20),
        ("mine", "x", 1),
    ] {
        let temp = tempfile::tempdir().unwrap();
        let (dir, state) = (temp.path(), temp.path().join("state.redb"));
        write_redb(
            dir,
            &blanks::<Json>(entries),
            &[(table, key, vote::<Json>()), ("raft_meta", "last_applied", b"null".into())],
        );
        let builder = || importing::<Json>(dir).other_tables_to(&state);
        let refused = block_on(builder().open());
        assert!(matches!(refused, Err(Error::Import { .. })), "{table} {key}: {refused:?}");
        // The tool either finds the vote, and the adapter then starts with it, or writes nothing.
        let copy = tempfile::tempdir().unwrap();
        std::fs::copy(dir.join("log.redb"), copy.path().join("old.redb")).unwrap();
        let split =
            ["migrate", "old.redb", "log", "--to", "fastlog", "--other-tables-to", "state.redb"];
        if raftlog_in(copy.path(), &split).0 == 0 {
            std::fs::remove_file(copy.path().join("old.redb")).unwrap();
            let builder = importing::<Json>(copy.path()).redb_key_of(Record::Vote, key);
            let mut store = block_on(builder.open()).unwrap();
            super::start_as(&store, super::FOLLOWER);
            assert_eq!(block_on(store.read_vote()).unwrap(), Some(Vote::new_committed(7, 2)));
            lead(&mut store, 1, 10);
            drop(store);
            let back = [&BACK[..], &WITH_STATE, &LATER_KEYS, &accepted].concat();
            let (code, out, errors) = raftlog_in(copy.path(), &back);
            assert_eq!(code, 0, "{out}{errors}");
            let vote = Json::encode(&Vote::<u64>::new_committed(8, 1)).ok();
            assert_eq!(key_in(&copy.path().join("log.redb"), key), vote);
        } else {
            assert_ne!(key, "raft_vote");
            assert_eq!(names_in(copy.path()), ["old.redb"]);
        }

        let builder = || builder().redb_tables("raft_log", table).redb_key_of(Record::Vote, key);
        let mut store = block_on(builder().open()).unwrap();
        super::start_as(&store, super::FOLLOWER);
        assert_eq!(block_on(store.read_vote()).unwrap(), Some(Vote::new_committed(7, 2)));
        assert_eq!(key_in(&state, key), None);
        lead(&mut store, 1, 10);
        drop(store);
        if table == "raft_meta" {
            let (code, out, errors) =
                raftlog_in(dir, &[&BACK[..], &WITH_STATE, &LATER_KEYS, &accepted].concat());
            assert_eq!(code, 0, "{out}{errors}");
            assert_eq!(
                key_in(&dir.join("log.redb"), key),
                Json::encode(&Vote::<u64>::new_committed(8, 1)).ok()
            );
        }
    }
}

#[test]
fn no_log_is_created_beside_a_real_one() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    write_redb(dir, &blanks::<Json>(20), &[("raft_meta", "vote", vote::<Json>())]);
    let builder = || LogStore::<Types, Json>::builder(dir.join("log"));
    for wrong in [builder(), builder().import_redb(dir.join("raft.redb"))] {
        assert!(matches!(block_on(wrong.open()), Err(Error::Import { .. })));
        assert_eq!(names_in(dir), ["log.redb"]);
    }
    block_on(builder().beside_other_logs().open()).unwrap();
}

/// Imports a log of raft-rs with the entries 1 to 10 and this key, and lets it become 32 to 40.
fn moved_log_with(dir: &Path, key: (&str, &str, Vec<u8>)) {
    let rows: Vec<_> = (1..=10).map(|index| (index.into(), vec![0x10, 1, 0x18, index])).collect();
    write_redb(dir, &rows, &[("raft_meta", "hard_state", vec![8, 1, 0x10, 1, 0x18, 10]), key]);
    let builder =
        raftlog_raft_rs::LogStore::builder(dir.join("log")).import_redb(dir.join("log.redb"));
    let store = builder.other_tables_to(dir.join("state.redb")).open().unwrap();
    let entries: Vec<_> = (11..=40)
        .map(|index| raft::eraftpb::Entry { index, term: 1, ..Default::default() })
        .collect();
    store.append(&entries).and_then(|()| store.set_commit(40)).unwrap();
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (31, 1);
    metadata.set_conf_state(ConfState::from((vec![1], vec![])));
    store.compact(&snapshot).unwrap();
    assert_eq!((store.first_index(), store.last_index()), (Ok(32), Ok(40)));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_key_that_describes_the_log_is_brought_up_to_date_or_refused() {
    let back = [&BACK[..], &WITH_STATE, &["--redb-key", "snapshot=snapshot"]].concat();
    let (big, little) =
        (|number: u64| number.to_be_bytes().to_vec(), |number: u64| number.to_le_bytes().to_vec());
    let cases = [
        ("raft_meta", "first_index", big(1), None, big(32)),
        ("raft_meta", "last_log_index", little(10), None, little(40)),
        ("raft_meta", "version", big(1), None, big(1)),
        ("raft_meta", "top", b"10".to_vec(), Some("last-index=top"), b"40".to_vec()),
        ("raft_meta", "head", big(1), Some("first-index=head"), big(32)),
        ("raft_meta", "answer", big(10), Some("other=answer"), big(10)),
        ("bounds", "last_index", big(10), Some("other=last_index"), Vec::new()),
    ];
    for (table, key, before, flag, after) in cases {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        moved_log_with(dir, (table, key, before));
        let (mut code, _, mut errors) = raftlog_in(dir, &back);
        if let Some(flag) = flag {
            assert!(code == 12 && errors.contains("--redb-key"), "{key}: {errors}");
            (code, _, errors) = raftlog_in(dir, &[&back[..], &["--redb-key", flag]].concat());
        }
        assert_eq!(code, 0, "{key}: {errors}");
        assert_eq!(key_in(&dir.join("log.redb"), key).unwrap_or_default(), after, "{key}");
    }
}
