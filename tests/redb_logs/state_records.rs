//! Tests the state records that Rust programs store alongside their logs in redb: terms, votes,
//! snapshots and membership. Some programs use one table for all groups, keyed by group. Others use
//! table names that match no known schema. raftlog must assign each record to the right group, and
//! must not drop it silently.

use std::path::{Path, PathBuf};

use redb::{Key, TableDefinition};
use serde_json::{Value, json};

use crate::support;
use crate::support::codes::IMPOSSIBLE_VALUE;
use crate::support::redb_builder::{Rows, openraft_vote, write_redb_format_2};
use crate::support::{run_json, text};

/// The `result` in the JSON that a command prints.
fn result(arguments: &[&str]) -> Value {
    let (code, out, err) = support::result_of(&support::raftlog([arguments, &["--json"]].concat()));
    assert!(code == 0 || code == 3, "{arguments:?}: {code}\n{out}{err}");
    serde_json::from_str::<Value>(&out).unwrap_or_else(|_| panic!("{out}{err}"))["result"].clone()
}

/// The groups of a file with their states, as `inspect` shows them.
fn groups(path: &Path, flags: &[&str]) -> Vec<Value> {
    let shown = result(&[&["inspect", "--state", text(path)], flags].concat());
    shown["groups"].as_array().expect("groups").clone()
}

/// Converts the file to FastLog and back to redb. The new file must have the same log.
fn round_trip(path: &Path, flags: &[&str]) -> PathBuf {
    let (fastlog, back) = (path.with_extension("fastlog"), path.with_extension("back"));
    let losses = ["--allow-loss", "other-tables,term"];
    for (from, into, to) in [(path, &fastlog, "fastlog"), (&fastlog, &back, "redb")] {
        result(&[&["migrate", text(from), text(into), "--to", to], &losses[..], flags].concat());
    }
    result(&[&["diff", text(path), text(&back)], flags].concat());
    back
}

/// An entry as the program blixard writes it: index, term, type, data, context and a flag.
fn blixard_entry(index: u64, term: u64, data: &[u8]) -> Vec<u8> {
    let len = u32::try_from(data.len()).expect("small");
    let head = [index.to_le_bytes(), term.to_le_bytes()].concat();
    [&head[..], &[0], &len.to_le_bytes(), data, &0u32.to_le_bytes(), &[0]].concat()
}

#[test]
fn the_hard_state_of_blixard_has_term_vote_and_commit_index() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("blixard.redb");
    let rows: Rows = (1..=9).map(|index| (index, blixard_entry(index, 4, b"x"))).collect();
    // Term 4, a vote for node 2, and commit index 8.
    let hard = [4u64.to_le_bytes(), 2u64.to_le_bytes(), 8u64.to_le_bytes()].concat();
    // Voter 2, three empty member lists, and a flag.
    let members = [&1u32.to_le_bytes()[..], &2u64.to_le_bytes(), &[0; 12], &[0]].concat();
    let records = [
        ("raft_hard_state", vec![("hard_state", hard.clone())]),
        ("raft_conf_state", vec![("conf_state", members)]),
    ];
    write_redb_format_2(&path, &[("raft_log", rows.clone())], &records);
    for file in [&path, &round_trip(&path, &[])] {
        let group = &groups(file, &[])[0];
        let state = &group["hard_state"];
        assert_eq!((&state["term"], &state["commit"]), (&json!(4), &json!(8)), "{group}");
        assert_eq!(state["vote"]["candidate"], "2", "{group}");
        assert_eq!(group["entries"], 9);
    }
    // A record of the wrong length cannot be decoded.
    let short = dir.path().join("short.redb");
    let records = [("raft_hard_state", vec![("hard_state", hard[..20].to_vec())])];
    write_redb_format_2(&short, &[("raft_log", rows)], &records);
    let (out, _) = support::expect_exit(1, &["verify", text(&short)]);
    assert!(out.contains(IMPOSSIBLE_VALUE), "{out}");
}

#[test]
fn a_raft_rs_snapshot_record_is_read_and_written_back_byte_for_byte() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("arrow.redb");
    let entry = |index: u8| vec![16, 5, 24, index, 34, 2, b'h', b'i'];
    let rows: Rows = (61..=80u8).map(|index| (index.into(), entry(index))).collect();
    // Three bytes of data, then member 7, index 60 and term 4.
    let snapshot = [&[10, 3, 1, 2, 3, 18, 9][..], &[10, 3, 10, 1, 7, 16, 60, 24, 4]].concat();
    let records = [
        // Term 5, a vote for node 3, and commit index 79.
        ("raft_hard_state", vec![("hard_state", vec![8, 5, 16, 3, 24, 79])]),
        ("raft_conf_state", vec![("conf_state", vec![10, 1, 7])]),
        ("raft_snapshot", vec![("snapshot", snapshot.clone())]),
    ];
    support::redb_builder::write_redb(&path, &[("raft_entries", rows)], &records);
    let back = round_trip(&path, &[]);
    for file in [&path, &back] {
        let group = &groups(file, &[])[0];
        let found = &group["snapshot"];
        assert_eq!((&found["index"], &found["term"]), (&json!(60), &json!(4)), "{group}");
        assert_eq!(group["hard_state"]["commit"], 79);
    }
    let database = redb::Database::open(&back).expect("redb opens it");
    let transaction = redb::ReadableDatabase::begin_read(&database).expect("begin");
    let definition = redb::TableDefinition::<&str, &[u8]>::new("raft_snapshot");
    let table = transaction.open_table(definition).expect("the same table");
    assert_eq!(
        redb::ReadableTable::get(&table, "snapshot").expect("read").expect("there").value(),
        snapshot
    );
}

/// An entry as the Raft library sorock writes it: previous term, index, term, and a barrier as the
/// command.
fn sorock_entry(index: u64, term: u64) -> Vec<u8> {
    let numbers = [term, index, term, 4].map(u64::to_le_bytes).concat();
    [&numbers[..], &0u32.to_le_bytes()].concat()
}

#[test]
fn votes_in_a_shared_table_belong_to_their_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("sorock.redb");
    let database = redb::Database::create(&path).expect("create");
    let transaction = database.begin_write().expect("begin");
    // sorock calls a group a shard, and a vote a ballot.
    for shard in [0u64, 3] {
        let name = format!("log.{shard}");
        let definition = redb::TableDefinition::<u64, Vec<u8>>::new(&name);
        let mut table = transaction.open_table(definition).expect("table");
        for index in 1..=10 + shard {
            table.insert(index, sorock_entry(index, 2)).expect("row");
        }
    }
    {
        let definition = redb::TableDefinition::<u32, Vec<u8>>::new("ballot");
        let mut table = transaction.open_table(definition).expect("table");
        // Shard 7 has voted but has no entries yet.
        for shard in [0u32, 3, 7] {
            // A term, and no candidate.
            let ballot = [&u64::from(2 + shard).to_le_bytes()[..], &[0]].concat();
            table.insert(shard, ballot).expect("row");
        }
    }
    transaction.commit().expect("commit");
    drop(database);
    for file in [&path, &round_trip(&path, &[])] {
        let found = groups(file, &[]);
        let summary =
            |group: &Value| json!([group["group"], group["entries"], group["hard_state"]["term"]]);
        let groups: Vec<Value> = found.iter().map(summary).collect();
        assert_eq!(groups, [json!(["0", 10, 2]), json!(["3", 13, 5]), json!(["7", 0, 9])]);
    }
    let shown = result(&["inspect", text(&path)]);
    assert_eq!(shown["other_contents"], json!({}));
}

// Writes a log in an unknown encoding, as some message broker might. This is a macro because the
// two redb versions share no traits.
macro_rules! write_broker {
    ($redb:ident, $path:expr) => {{
        let database = $redb::Database::create($path).expect("create");
        let transaction = database.begin_write().expect("begin");
        {
            let definition = $redb::TableDefinition::<(u64, u64), &[u8]>::new("raft_log");
            let mut log = transaction.open_table(definition).expect("table");
            let definition = $redb::TableDefinition::<(u64, &str), &[u8]>::new("raft_meta");
            let mut meta = transaction.open_table(definition).expect("table");
            for group in [5u64, 300] {
                for index in 1..=group.min(20) {
                    log.insert((group, index), &b"opaque"[..]).expect("row");
                }
                meta.insert((group, "vote"), &group.to_le_bytes()[..]).expect("row");
                meta.insert((group, "purged"), &b"p"[..]).expect("row");
            }
            let definition = $redb::TableDefinition::<&str, u64>::new("raft_groups");
            let mut names = transaction.open_table(definition).expect("table");
            names.insert("orders", 5).expect("row");
        }
        transaction.commit().expect("commit");
    }};
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn group_and_string_tuple_keys_are_read_from_both_redb_versions() {
    let dir = tempfile::tempdir().expect("directory");
    let (older, newer) = (dir.path().join("older.redb"), dir.path().join("newer.redb"));
    write_broker!(redb2, &older);
    write_broker!(redb, &newer);
    for path in [older, newer] {
        // The rows have no terms, so the file converts only as bytes.
        support::expect_exit(3, &["inspect", text(&path)]);
        let flags = ["--redb-logs-table", "raft_log", "--redb-codec", "raw"];
        let flags = [&flags[..], &["--redb-conf-table", "raft_meta"]].concat();
        let back = round_trip(&path, &flags);
        for file in [&path, &back] {
            let found = groups(file, &flags);
            let groups: Vec<_> =
                found.iter().map(|one| json!([one["group"], one["entries"]])).collect();
            assert_eq!(groups, [json!(["300", 20]), json!(["5", 5])], "{found:?}");
            assert_eq!(found[1]["stable"]["vote"]["hex"], "0500000000000000", "{found:?}");
            assert_eq!(found[0]["stable"]["vote"]["hex"], "2c01000000000000", "{found:?}");
            assert!(found[0]["stable"]["purged"].is_object());
        }
        let shown = result(&[&["inspect", text(&path)], &flags[..]].concat());
        assert_eq!(shown["other_contents"], json!({ "raft_groups": 1 }));
    }
}

#[test]
fn keys_of_type_string_are_read_and_written_back_with_that_type() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("strings.redb");
    let database = redb::Database::create(&path).expect("create");
    let transaction = database.begin_write().expect("begin");
    {
        let definition = redb::TableDefinition::<u64, &[u8]>::new("mine");
        let mut log = transaction.open_table(definition).expect("table");
        for (index, value) in support::redb_builder::openraft_json(12) {
            log.insert(index, value.as_slice()).expect("row");
        }
        let definition = redb::TableDefinition::<String, &[u8]>::new("records");
        let mut meta = transaction.open_table(definition).expect("table");
        let vote = support::redb_builder::openraft_vote(3, 2);
        meta.insert("vote".to_owned(), &*vote).expect("row");
    }
    transaction.commit().expect("commit");
    drop(database);
    let back = round_trip(&path, &[]);
    assert_eq!(groups(&back, &[])[0]["hard_state"]["term"], 3);
    let database = redb::Database::open(&back).expect("redb opens it");
    let transaction = redb::ReadableDatabase::begin_read(&database).expect("begin");
    let definition = redb::TableDefinition::<String, &[u8]>::new("records");
    assert!(transaction.open_table(definition).is_ok());
}

/// A builder that adds tables to a new redb file.
struct RedbFile {
    path: PathBuf,
    database: redb::Database,
    _dir: tempfile::TempDir,
}

impl RedbFile {
    fn new() -> RedbFile {
        let dir = tempfile::tempdir().expect("directory");
        let path = dir.path().join("made.redb");
        let database = redb::Database::create(&path).expect("create");
        RedbFile { path, database, _dir: dir }
    }

    fn with_table<'k, K: Key + 'static>(
        self,
        name: &str,
        rows: impl IntoIterator<Item = (K::SelfType<'k>, Vec<u8>)>,
    ) -> RedbFile {
        let transaction = self.database.begin_write().expect("begin");
        {
            let definition = TableDefinition::<K, &[u8]>::new(name);
            let mut table = transaction.open_table(definition).expect("table");
            for (key, value) in rows {
                table.insert(key, value.as_slice()).expect("row");
            }
        }
        transaction.commit().expect("commit");
        self
    }

    fn with_log(self, name: &str, last: u64) -> RedbFile {
        self.with_table::<u64>(name, (1..=last).map(|index| (index, entry(index))))
    }

    /// Closes the database. The file exists until the returned directory is dropped.
    fn close(self) -> (PathBuf, tempfile::TempDir) {
        (self.path, self._dir)
    }
}

/// A blank openraft entry in JSON.
fn entry(index: u64) -> Vec<u8> {
    let id = json!({ "leader_id": { "term": 3, "node_id": 1 }, "index": index });
    json!({ "log_id": id, "payload": "Blank" }).to_string().into_bytes()
}

/// Name, term, and vote of each group that `inspect` shows.
fn votes(path: &Path, flags: &[&str]) -> Vec<(Value, Value, Value)> {
    let (code, shown) = run_json(&[&["inspect", text(path)], flags].concat());
    assert_eq!(code, 0, "{shown}");
    let groups = shown["result"]["groups"].as_array().expect("groups");
    let vote = |group: &Value| {
        let hard = &group["hard_state"];
        (group["group"].clone(), hard["term"].clone(), hard["vote"]["candidate"].clone())
    };
    groups.iter().map(vote).collect()
}

#[test]
fn a_vote_table_with_a_known_name_is_read_even_if_the_project_is_unknown() {
    // The project is unknown, but one of its tables has the same name as in a known project.
    for logs in ["raft_logs", "entries", "log_entries_2"] {
        let file = RedbFile::new().with_log(logs, 9);
        let (path, _dir) =
            file.with_table::<&str>("raft_meta", [("vote", openraft_vote(5, 2))]).close();
        assert_eq!(votes(&path, &[]), [(Value::Null, json!(5), json!("2"))], "{logs}");
    }
}

#[test]
fn each_group_keeps_the_records_of_its_own_table() {
    let file = RedbFile::new().with_log("log.0", 9).with_log("log.1", 7);
    let file = file.with_table::<&str>("meta.0", [("vote", openraft_vote(5, 2))]);
    let (path, dir) = file.with_table::<&str>("meta.1", [("vote", openraft_vote(6, 1))]).close();
    let expected = [(json!("0"), json!(5), json!("2")), (json!("1"), json!(6), json!("1"))];
    assert_eq!(votes(&path, &[]), expected);
    let (fastlog, back) = (dir.path().join("x.fastlog"), dir.path().join("back.redb"));
    let to_fastlog = ["migrate", text(&path), text(&fastlog), "--to", "fastlog"];
    assert_eq!(run_json(&to_fastlog).0, 0);
    assert_eq!(run_json(&["migrate", text(&fastlog), text(&back), "--to", "redb"]).0, 0);
    assert_eq!(votes(&back, &[]), expected);
    assert_eq!(run_json(&["diff", text(&path), text(&back)]).0, 0);
    let repaired = dir.path().join("repaired.redb");
    assert_eq!(run_json(&["repair", text(&path), "--out", text(&repaired)]).0, 0);
}

#[test]
fn application_keys_are_not_read_as_votes() {
    let rows = [
        ("sm/poll/vote", b"yes".to_vec()),
        ("sm/purged", b"never".to_vec()),
        ("vote", openraft_vote(3, 1)),
        ("x/vote", openraft_vote(1, 7)),
    ];
    let (path, _dir) =
        RedbFile::new().with_log("raft_log", 9).with_table::<&str>("raft_meta", rows).close();
    assert_eq!(votes(&path, &[]), [(Value::Null, json!(3), json!("1"))]);
    let (code, shown) = run_json(&["verify", text(&path)]);
    let summary = &shown["summary"];
    assert_eq!((code, &summary["errors"], &summary["warnings"]), (0, &json!(0), &json!(0)));
}

#[test]
fn records_without_a_group_are_reported_as_a_loss() {
    // Two groups share one log table, and nothing identifies which group the vote belongs to.
    let rows = (0..20u64).map(|row| ((row / 10, 1 + row % 10), entry(1 + row % 10)));
    let file = RedbFile::new().with_table::<(u64, u64)>("entries", rows);
    let (path, dir) = file.with_table::<&str>("raft_meta", [("vote", openraft_vote(5, 2))]).close();
    let (_, shown) = run_json(&["inspect", text(&path)]);
    assert_eq!(shown["result"]["other_contents"], json!({ "raft_meta": 1 }));
    let target = dir.path().join("x.fastlog");
    let to_fastlog = ["migrate", text(&path), text(&target), "--to", "fastlog"];
    assert_eq!(run_json(&to_fastlog).0, 12);
    let to_fastlog = [&to_fastlog[..], &["--allow-loss", "other-tables"]].concat();
    assert_eq!(run_json(&to_fastlog).0, 12, "the vote has a name of its own");
    let to_fastlog = [&to_fastlog[..], &["--allow-loss", "term"]].concat();
    assert_eq!(run_json(&to_fastlog).0, 3);
    let back = dir.path().join("back.redb");
    assert_eq!(run_json(&["migrate", text(&target), text(&back), "--to", "redb"]).0, 0);
}

#[test]
fn the_name_of_the_log_table_is_enough_to_find_encoding_and_vote() {
    let file = RedbFile::new().with_log("first", 9).with_log("second", 7);
    let (path, _dir) =
        file.with_table::<&str>("raft_meta", [("vote", openraft_vote(5, 2))]).close();
    let expected = [(Value::Null, json!(5), json!("2"))];
    assert_eq!(votes(&path, &["--redb-logs-table", "second"]), expected);
    let flags = ["--redb-logs-table", "first", "--redb-codec", "openraft-json"];
    assert_eq!(votes(&path, &flags), expected);
}

#[test]
fn a_table_with_bytes_as_keys_is_written_back_with_that_type() {
    let rows = [(&b"vote"[..], openraft_vote(5, 2))];
    let (path, dir) =
        RedbFile::new().with_log("raft_log", 9).with_table::<&[u8]>("raft_meta", rows).close();
    let back = dir.path().join("back.redb");
    assert_eq!(run_json(&["migrate", text(&path), text(&back), "--to", "redb"]).0, 0);
    assert_eq!(votes(&back, &[]), [(Value::Null, json!(5), json!("2"))]);
    let database = redb::Database::open(&back).expect("opens");
    let transaction = redb::ReadableDatabase::begin_read(&database).expect("begin");
    let definition = TableDefinition::<&[u8], &[u8]>::new("raft_meta");
    transaction.open_table(definition).expect("of the type it had");
}

#[test]
fn empty_tables_of_a_known_project_are_an_empty_log() {
    let file = RedbFile::new().with_log("raft_log", 0);
    let (path, _dir) = file.with_table::<&str>("raft_meta", []).close();
    let (code, shown) = run_json(&["inspect", text(&path)]);
    assert_eq!((code, &shown["result"]["groups"][0]["entries"]), (0, &json!(0)), "{shown}");
}

#[test]
fn a_wrong_schema_is_not_reported_as_damage() {
    let path = support::redb("redb-real", "real-mocra-purged");
    for command in ["inspect", "verify"] {
        let (code, shown) = run_json(&[command, text(&path), "--redb-logs-table", "raft_logs"]);
        assert_eq!(code, 0, "{shown}");
        let flags = ["--redb-schema", "rivven"];
        let (code, shown) = run_json(&[&[command, text(&path)][..], &flags].concat());
        assert_eq!(code, 10, "{shown}");
        let seen = shown["error"]["seen"].as_array().expect("the tables that are there");
        assert!(seen.iter().any(|line| line.as_str().is_some_and(|l| l.contains("raft_logs"))));
    }
}

#[test]
fn the_choice_between_two_logs_is_also_reported_in_json() {
    // An empty table is not a second log.
    let (path, _dir) = RedbFile::new().with_log("first", 9).with_table::<u64>("x", []).close();
    assert_eq!(run_json(&["inspect", text(&path)]).0, 0);
    let (path, _dir) = RedbFile::new().with_log("first", 9).with_log("another", 7).close();
    let (code, shown) = run_json(&["inspect", text(&path)]);
    let error = &shown["error"];
    assert_eq!((code, error["seen"].as_array().map(Vec::len)), (12, Some(2)), "{shown}");
    assert!(error["hint"].as_str().is_some_and(|hint| hint.contains("--redb-logs-table")));
}
