//! A rollback by command says which of its bytes the application has never shown, and refuses those that
//! contradict what it has shown.

use std::fs;
use std::path::Path;

use openraft::{Entry, EntryPayload, Vote};
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{self, Candidate, GroupId, HardState, LogIndex, Term};
use raftlog_openraft::{Codec, Json, LogStore, Postcard, Switch};
use redb::{ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{Contents, Types, block_on, lead, log_id, with_tables};
use crate::support::raftlog_in;
use crate::support::redb_builder::{TextRows, openraft_json, write_redb};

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

/// A record as an application with text keys reads it.
fn record_in(file: &Path, key: &str) -> Vec<u8> {
    let database = redb::Database::create(file).unwrap();
    let table = database
        .begin_read()
        .unwrap()
        .open_table(TableDefinition::<&str, &[u8]>::new("meta"))
        .unwrap();
    ReadableTable::get(&table, key).unwrap().unwrap().value().to_vec()
}

/// The old application expects an `Option` of a log id in the record `key`.
fn fail_to_read_option(dir: &Path, key: &str) {
    let bytes = record_in(&dir.join(OLD), key);
    assert!(Postcard::decode::<Option<openraft::LogId<u64>>>(&bytes).is_err());
}

#[test]
fn a_joined_node_reverts_if_its_commit_index_should_have_been_an_option() {
    join_roll_back_and_revert::<Postcard>(|dir| fail_to_read_option(dir, "committed"));
}

#[test]
fn a_joined_node_reverts_if_its_keys_should_have_been_bytes() {
    join_roll_back_and_revert::<Versioned>(|dir| {
        let database = redb::Database::create(dir.join(OLD)).unwrap();
        let write = database.begin_write().unwrap();
        write.open_table(TableDefinition::<&str, &[u8]>::new("snapshots")).unwrap();
        assert!(write.open_table(TableDefinition::<&[u8], &[u8]>::new("meta")).is_err());
        write.commit().unwrap();
    });
}

#[test]
fn a_converted_node_reverts_if_its_first_purge_mark_should_have_been_an_option() {
    let node = old_node(0, vec![("committed", encoded(Some(log_id(2, 3, 140))))]);
    let dir = node.path();
    run(dir, 0, THERE);
    let contents = run_on_fastlog::<Postcard>(dir);
    assert_eq!(unconfirmed_by_rollback(dir), json!([{ "table": "meta", "key": "last_purged" }]));
    assert_eq!(record_in(&dir.join(OLD), "committed"), encoded(contents.committed));
    fail_to_read_option(dir, "last_purged");
    run(dir, 0, "revert .");
    assert_eq!(Contents::of_store(&mut open::<Postcard>(dir)), contents);
}

fn join_roll_back_and_revert<K: Codec>(fail_to_start: fn(&Path)) {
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

    fail_to_start(dir);
    run(dir, 0, "revert .");
    assert!(redb::Database::open(dir.join(OLD)).is_err());
    assert_eq!(Contents::of_store(&mut open::<K>(dir)), contents);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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

/// Moves `node` to a FastLog in the codec `K` with `import_from`, and runs it there.
fn imported<K: Codec>(node: TempDir) -> TempDir {
    // A conversion of the same file stands in for the application's code that reads it.
    let (dir, copy) = (node.path(), tempfile::tempdir().unwrap());
    fs::copy(dir.join(OLD), copy.path().join(OLD)).unwrap();
    let old = open::<Postcard>(copy.path());
    let builder = LogStore::<Types, K>::builder(dir.join(NEW));
    let mut store = block_on(
        builder.allow_lossy_codec().import_from(dir.join(OLD), |_| async { Ok::<_, String>(old) }),
    )
    .unwrap();
    lead(&mut store, 1, 20);
    block_on(store.close()).unwrap();
    node
}

/// Rolls back with the flags that the hints ask for, and returns the report.
#[track_caller]
fn roll_back_imported(node: &TempDir, code: i32, vote_key: &str) -> Value {
    let command = format!(
        "{BACK} --json --redb-logs-table logs --redb-conf-table meta --redb-key vote={vote_key} \
         --redb-key committed=committed --redb-key purged=last_purged"
    );
    let report = serde_json::from_str(&run(node.path(), code, &command)).unwrap();
    assert_eq!(node.path().join(NEW).exists(), code != 0);
    report
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_that_contradicts_the_imported_store_is_refused() {
    roll_back_imported(&imported::<Json>(old_node(0, vec![])), 12, "vote");
    let with_option = old_node(0, vec![("committed", encoded(Some(log_id(2, 3, 140))))]);
    roll_back_imported(&imported::<Postcard>(with_option), 12, "vote");
    let same = imported::<Postcard>(old_node(0, vec![]));
    roll_back_imported(&same, 12, "hard_state");
    assert_eq!(
        roll_back_imported(&same, 0, "vote")["result"]["unconfirmed"],
        json!([{ "table": "meta", "key": "last_purged" }])
    );
}

#[test]
fn a_rollback_is_compared_with_the_file_in_an_imported_directory() {
    let node = imported::<Json>(old_node(0, vec![]));
    let [store, file] = ["raft.redb.imported", "file"].map(|name| node.path().join(name));
    fs::rename(&store, &file).unwrap();
    fs::create_dir(&store).unwrap();
    fs::rename(&file, store.join(OLD)).unwrap();
    roll_back_imported(&node, 12, "vote");
}

#[test]
fn a_rollback_is_compared_with_the_store_of_the_last_import() {
    let bare = || old_node(0, vec![]);
    let with_option = || old_node(0, vec![("committed", encoded(Some(log_id(2, 3, 140))))]);
    for (earlier, last, code) in [(bare(), with_option(), 12), (with_option(), bare(), 0)] {
        fs::copy(earlier.path().join(OLD), last.path().join("raft.redb.imported")).unwrap();
        let node = imported::<Postcard>(last);
        assert!(node.path().join("raft.redb.imported.2").exists());
        roll_back_imported(&node, code, "vote");
    }
}

/// Votes in term 9 through the engine, which leaves the application's records as they are.
fn vote_without_adapter(dir: &Path) {
    let log = FastLog::on_disk(dir.join(NEW), &Options::default()).unwrap();
    let (group, term) = (log.group(&GroupId::Unnamed).unwrap(), Some(Term(9)));
    let vote = Some(model::Vote { term, candidate: Some(Candidate::Id(2)) });
    let mut batch = Batch::new();
    batch.hard_state(group, &HardState { term, vote, commit: None }).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vote_with_a_member_that_raftlog_would_drop_is_not_rewritten() {
    for (more, code) in [("", 0), (r#","lease":7"#, 12)] {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let vote = format!(r#"{{"leader_id":{{"term":3,"node_id":1}},"committed":true{more}}}"#);
        write_redb(
            &dir.join(OLD),
            &[("logs", openraft_json(40))],
            &[("meta", vec![("vote", vote.into())])],
        );
        run(dir, 0, THERE);
        run(dir, 0, &format!("{BACK} --dry-run"));
        vote_without_adapter(dir);
        let report = run(dir, code, &format!("{BACK} --json"));
        assert!(code == 0 || report.contains("reproduce"), "{report}");
    }
}

fn little(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|it| it.to_le_bytes()).collect()
}

/// Converts a log of 40 entries in term 2 by a layout that has these `fields` for the record `extra`.
fn converted_by_layout(extra: Vec<u8>, fields: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let rows = (1..=40).map(|index| (index, little(&[2, index]))).collect();
    let records = vec![("vote", little(&[2, 1])), ("extra", extra)];
    write_redb(&dir.path().join(OLD), &[("logs", rows)], &[("meta", records)]);
    write_layout(dir.path(), fields);
    run(dir.path(), 0, &format!("{THERE} --redb-layout layout"));
    dir
}

fn write_layout(dir: &Path, fields: &str) {
    let layout = r#"version = 1
        [log]
        table = "logs"
        key = "{index}"
        term = "u64le"
        index = "u64le, u64le"
        [[record]]
        table = "meta"
        key = "vote"
        current_term = "u64le"
        vote = "u64le, u64le"
        [[record]]
        table = "meta"
        key = "extra"
    "#;
    fs::write(dir.join("layout"), [layout, fields].concat()).unwrap();
}

fn append_without_adapter(dir: &Path) {
    let log = FastLog::on_disk(dir.join(NEW), &Options::default()).unwrap();
    let entry = model::Entry::command(LogIndex(41), Term(2), &little(&[2, 41]));
    let mut batch = Batch::new();
    batch.append(log.group(&GroupId::Unnamed).unwrap(), &[entry]).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
}

#[test]
fn a_layout_file_that_swaps_the_index_and_the_term_of_a_record_is_refused() {
    let node = converted_by_layout(little(&[40, 2]), "");
    append_without_adapter(node.path());
    let back = format!("{BACK} --json --redb-layout layout");
    write_layout(node.path(), "last_term = \"u64le\"\nlast_index = \"u64le, u64le\"");
    assert!(run(node.path(), 12, &back).contains("reproduce"));
    write_layout(node.path(), "last_index = \"u64le\"\nlast_term = \"u64le, u64le\"");
    run(node.path(), 0, &back);
    assert_eq!(record_in(&node.path().join(OLD), "extra"), little(&[41, 2]));
}

#[test]
fn a_layout_that_would_drop_leading_zeros_is_refused() {
    for (digits, code) in [("40", 0), ("00000040", 12)] {
        let node = converted_by_layout(digits.into(), "last_index = \"decimal\"");
        append_without_adapter(node.path());
        run(node.path(), code, &format!("{BACK} --dry-run"));
    }
}

#[test]
fn an_unchanged_log_gets_back_a_record_that_its_layout_would_update() {
    // The application has no value here, although it has entries.
    let extra = br#"{"last":null}"#;
    for flags in ["", "--redb-layout layout"] {
        let node = converted_by_layout(extra.to_vec(), "last_index = \"json last\"");
        run(node.path(), 0, &format!("migrate {NEW} {OLD} --to redb {flags}"));
        assert_eq!(record_in(&node.path().join(OLD), "extra"), extra, "{flags}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_is_updated_only_if_its_original_bytes_are_reproduced() {
    for (code, id) in [(0, (2u64, 3u64, 140u64)), (12, (140, 2, 3)), (12, (3, 2, 140))] {
        let node = old_node(0, vec![("top", encoded(id))]);
        run(node.path(), 0, THERE);
        run_on_fastlog::<Postcard>(node.path());
        run(node.path(), code, &format!("{BACK} --dry-run --redb-key last-index=top"));
        run(node.path(), 12, &format!("{BACK} --dry-run --redb-key committed=top"));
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
