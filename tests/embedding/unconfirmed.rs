//! A rollback by command says which of its bytes the application has never shown, and refuses those that
//! contradict what it has shown.

use std::fs;
use std::path::Path;

use openraft::{Entry, EntryPayload, Vote};
use raftlog::store::redb::placeholder;
use raftlog_openraft::{Codec, Json, LogStore, Postcard};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{Contents, Types, block_on, lead, log_id, with_tables};
use crate::support::raftlog_in;
use crate::support::redb_builder::{TextRows, write_redb};

const OLD: &str = "raft.redb";
const NEW: &str = "raft.redb.fastlog";
const THERE: &str = "migrate raft.redb --to fastlog --in-place";
const BACK: &str = "migrate raft.redb.fastlog --to redb --in-place";

#[track_caller]
fn run(dir: &Path, code: i32, command: &str) -> String {
    let (found, out, err) = raftlog_in(dir, &Vec::from_iter(command.split_whitespace()));
    assert_eq!(found, code, "{command}\n{out}{err}");
    out
}

fn unconfirmed_by_rollback(dir: &Path) -> Value {
    let report: Value = serde_json::from_str(&run(dir, 0, &format!("{BACK} --json"))).unwrap();
    report["result"]["unconfirmed"].clone()
}

fn encoded(value: impl serde::Serialize) -> Vec<u8> {
    Postcard::encode(&value).unwrap()
}

/// A node in postcard with the entries from `first` to 140, a vote, a commit index and `more` records.
fn old_node(first: u64, more: TextRows) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let entry =
        |index| Entry::<Types> { log_id: log_id(2, 3, index), payload: EntryPayload::Blank };
    let rows = (first..=140).map(|index| (index, encoded(entry(index)))).collect();
    let records = vec![
        ("vote", encoded(Vote::new_committed(2, 3u64))),
        ("committed", encoded(log_id(2, 3, 140))),
    ];
    write_redb(&dir.path().join(OLD), &[("logs", rows)], &[("meta", [records, more].concat())]);
    dir
}

fn open<K: Codec>(dir: &Path) -> LogStore<Types, K> {
    let builder = with_tables(LogStore::<Types, K>::builder(dir.join(NEW)), "logs", "meta");
    block_on(builder.import_redb(dir.join(OLD)).open()).unwrap()
}

fn run_on_fastlog<K: Codec>(dir: &Path) -> Contents {
    let mut store = open::<K>(dir);
    lead(&mut store, 1, 20);
    let contents = Contents::of_store(&mut store);
    block_on(store.close()).unwrap();
    contents
}

/// A version byte before JSON, which raftlog cannot read.
struct Versioned;

type CodecResult<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

impl Codec for Versioned {
    const NAME: &'static str = "versioned";

    fn encode<V: serde::Serialize>(value: &V) -> CodecResult<Vec<u8>> {
        Ok([vec![1], Json::encode(value)?].concat())
    }

    fn decode<V: serde::de::DeserializeOwned>(bytes: &[u8]) -> CodecResult<V> {
        Json::decode(bytes.strip_prefix(&[1]).ok_or("no version byte")?)
    }
}

#[test]
fn a_joined_node_is_unconfirmed_and_reverts_after_a_failed_start() {
    join_roll_back_and_revert::<Postcard>();
    join_roll_back_and_revert::<Versioned>();
}

fn join_roll_back_and_revert<K: Codec>() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let contents = run_on_fastlog::<K>(dir);
    assert!(run(dir, 0, &format!("{BACK} --dry-run")).starts_with("unconfirmed"));
    let expected = json!([
        { "table": "logs", "key": null },
        { "table": "meta", "key": null },
        { "table": "meta", "key": "committed" },
        { "table": "meta", "key": "last_purged" },
        { "table": "meta", "key": "vote" },
    ]);
    assert_eq!(unconfirmed_by_rollback(dir), expected);

    // The old application creates a table, and then finds other key types than its own.
    let database = redb::Database::create(dir.join(OLD)).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(redb::TableDefinition::<&str, &[u8]>::new("snapshots")).unwrap();
    assert!(write.open_table(redb::TableDefinition::<&[u8], &[u8]>::new("meta")).is_err());
    write.commit().unwrap();
    drop(database);

    run(dir, 0, "revert .");
    assert!(redb::Database::open(dir.join(OLD)).is_err());
    assert_eq!(Contents::of_store(&mut open::<K>(dir)), contents);
}

#[test]
fn a_purge_mark_is_unconfirmed_unless_the_node_had_one_in_redb() {
    let mark = json!([{ "table": "meta", "key": "last_purged" }]);
    for is_converted_by_command in [true, false] {
        let purged = old_node(101, vec![("last_purged", encoded(log_id(2, 3, 100)))]);
        for (node, expected) in [(old_node(0, vec![]), &mark), (purged, &Value::Null)] {
            if is_converted_by_command {
                run(node.path(), 0, THERE);
            }
            run_on_fastlog::<Postcard>(node.path());
            run(node.path(), 12, &format!("{BACK} --redb-key optional-committed=committed"));
            assert_eq!(unconfirmed_by_rollback(node.path()), *expected);
        }
    }
}

/// The files of a node that `import_from` has moved from the `old` node to a FastLog in the codec `K`.
fn imported<K: Codec>(old: &TempDir) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    run_on_fastlog::<K>(dir.path());
    fs::write(dir.path().join(OLD), placeholder::bytes(Path::new(NEW))).unwrap();
    fs::copy(old.path().join(OLD), dir.path().join("raft.redb.imported")).unwrap();
    dir
}

#[test]
fn a_rollback_that_contradicts_the_imported_store_is_refused() {
    let old = old_node(0, vec![]);
    run(imported::<Json>(&old).path(), 12, BACK);
    let with_option = old_node(0, vec![("committed", encoded(Some(log_id(2, 3, 140))))]);
    run(imported::<Postcard>(&with_option).path(), 12, BACK);
    let same = imported::<Postcard>(&old);
    run(same.path(), 12, &format!("{BACK} --redb-key vote=hard_state"));
    assert_eq!(
        unconfirmed_by_rollback(same.path()),
        json!([{ "table": "meta", "key": "last_purged" }])
    );
}

#[test]
fn a_record_is_updated_only_if_its_original_bytes_are_reproduced() {
    for (code, id) in [(0, (2u64, 3u64, 140u64)), (12, (140, 2, 3)), (12, (3, 2, 140))] {
        let node = old_node(0, vec![("top", encoded(id))]);
        run(node.path(), 0, THERE);
        run_on_fastlog::<Postcard>(node.path());
        run(node.path(), code, &format!("{BACK} --dry-run --redb-key last-index=top"));
        run(node.path(), code, &format!("{BACK} --dry-run --redb-key committed=top"));
    }
}

#[test]
fn an_unchanged_log_rolls_back_even_if_all_its_entries_are_purged() {
    for first in [101, 141] {
        let mark = ("last_purged", encoded(log_id(2, 3, first - 1)));
        let node = old_node(first, vec![mark, ("last_index", vec![0xfe, 0x81, 7])]);
        let read = || Contents::of_redb::<Postcard>(&node.path().join(OLD), "logs", "meta");
        let before = read();
        run(
            node.path(),
            0,
            &format!("{THERE} --redb-codec openraft-postcard --redb-logs-table logs"),
        );
        run(node.path(), 0, "migrate raft.redb.fastlog raft.redb --to redb");
        assert_eq!(read(), before);
    }
}
