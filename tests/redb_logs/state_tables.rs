//! Tests redb files that keep a vote or another state record in a separate table, mostly under
//! table names that match no known schema. raftlog must assign the record to the right group, and
//! must not drop it silently.

use std::path::{Path, PathBuf};

use redb::{Key, TableDefinition};
use serde_json::{Value, json};

use crate::support;
use crate::support::redb_builder::openraft_vote;
use crate::support::{run_json, text};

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
    assert_eq!(run_json(&to_fastlog).0, 0);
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
