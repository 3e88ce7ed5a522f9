//! A program runs on its converted log with the engine alone, and then goes back to redb.

use std::fs;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog};
use raftlog::model::{Candidate, GroupId, LogId, LogIndex, StableValue, Term, Vote};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::own_store;
use super::rules::{FASTLOG, convert, go_back, named};
use super::samples::Sample;
use super::tables::{Cell, Contents, Type};
use crate::support::{fixtures, raftlog_in};

/// Every log ends at this index, and the node has voted in term 9.
const OLD_LAST: u64 = 340;
/// The leader of term 10 replaces the entries from here on, which were not committed.
const CONFLICT: u64 = 338;
const NEW_LAST: u64 = 1_005;
const NEW_TERM: u64 = 300;
/// Node 3 led the term of this entry.
const PURGED: LogId = LogId { index: LogIndex(100), term: Term(2) };

/// A program on its FastLog, and the redb file that it would have written in its place.
struct Node {
    dir: TempDir,
    log: FastLog,
    group: GroupNo,
    table: &'static str,
    expected: Contents,
}

impl Node {
    /// Converts a sample, and checks that the program finds its rows, term and vote.
    fn start(name: &str, table: &'static str) -> Node {
        let sample = Sample::named(name);
        let (dir, expected) = sample.unpack();
        let layout = fixtures().join(format!("../tests/redb_layouts/layouts/{name}.toml"));
        fs::copy(layout, dir.path().join("raft.layout")).unwrap();
        convert(dir.path(), "--redb-layout raft.layout");
        let (log, group) = own_store::open_copy(&dir.path().join(FASTLOG)).unwrap();
        let old = &expected.tables[table];
        for (key, stored) in &old.rows {
            let index = u64::from_le_bytes(key[..].try_into().unwrap());
            let row = own_store::row(&log, group, index).unwrap().expect("a row").to_vec();
            let row = if old.value == Type::Vec { Cell::Vec(row) } else { Cell::Plain(row) };
            assert_eq!(&row.stored(expected.format), stored, "row {index}");
        }
        let hard = own_store::term_and_vote(&log, group).unwrap();
        let candidate = sample.truth[&GroupId::Unnamed].vote.clone();
        let vote = Vote { term: Some(Term(9)), candidate };
        assert_eq!((hard.term, hard.vote), (Some(Term(9)), Some(vote)));
        Node { dir, log, group, table, expected }
    }

    fn truncate(&mut self) {
        own_store::replace(&self.log, self.group, CONFLICT, &[]).unwrap();
        self.expect_removed(CONFLICT..=OLD_LAST);
    }

    /// Follows the leader of term 10, whose rows `row` makes from index and term.
    fn grow(&mut self, row: impl Fn(u64, u64) -> Cell) {
        self.vote(10, None);
        self.truncate();
        let mut rows = Vec::new();
        for index in CONFLICT..=NEW_LAST {
            let row = row(index, 10);
            rows.push((Term(10), row.payload(self.expected.format)));
            self.expected.set(self.table, &Cell::number(index), Some(&row));
        }
        own_store::replace(&self.log, self.group, CONFLICT, &rows).unwrap();
    }

    fn vote(&self, term: u64, node: Option<Candidate>) {
        own_store::vote(&self.log, self.group, Term(term), node).unwrap();
    }

    /// Compacts through `PURGED`, together with what `batch` already holds.
    fn compact(&mut self, mut batch: Batch) {
        batch.compact(self.group, PURGED, AppliedAndSynced::through(PURGED.index));
        self.log.write(batch).unwrap();
        self.expect_removed(0..=PURGED.index.0);
    }

    fn expect_removed(&mut self, indexes: impl Iterator<Item = u64>) {
        for index in indexes {
            self.expected.set(self.table, &Cell::number(index), None);
        }
    }

    fn expect(&mut self, table: &str, key: &str, value: Option<Cell>) {
        self.expected.set(table, &Cell::text(key), value.as_ref());
    }

    /// Returns the expected file, and the one that the way back wrote.
    fn go_back(self) -> (Contents, Contents) {
        self.log.close().unwrap();
        let found = go_back(self.dir.path(), &self.expected);
        (self.expected, found)
    }

    fn assert_comes_back(self) {
        let (expected, found) = self.go_back();
        expected.assert_same(&found);
    }

    fn assert_rollback_is_refused(self) {
        self.log.close().unwrap();
        let command = ["migrate", FASTLOG, "back.redb", "--to", "redb"];
        let (code, out, err) = raftlog_in(self.dir.path(), &command);
        assert_eq!(code, 12, "{out}{err}");
        assert!(!self.dir.path().join("back.redb").exists());
    }
}

fn little_endian(numbers: &[u64], rest: &[u8]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).chain(rest.iter().copied()).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn rows_with_a_term_in_front_and_records_that_are_numbers() {
    for vote in [Some(2), None] {
        let mut node = Node::start("unixwal", "raft_log");
        node.grow(|_, term| Cell::Vec(little_endian(&[term], b"set job 1")));
        node.vote(NEW_TERM, vote.map(Candidate::Id));
        let snapshot = little_endian(&[PURGED.index.0, PURGED.term.0], b"a newer state");
        let mut batch = Batch::new();
        let key = b"raft_snapshot/snapshot";
        batch.set_stable(node.group, key, &StableValue::bytes(&snapshot)).unwrap();
        node.compact(batch);

        node.expect("raft_snapshot", "snapshot", Some(Cell::Vec(snapshot)));
        node.expect("raft_metadata", "current_term", Some(Cell::number(NEW_TERM)));
        node.expect("raft_metadata", "voted_for", vote.map(Cell::number));
        node.expect("raft_metadata", "length", Some(Cell::number(NEW_LAST)));
        node.assert_comes_back();
    }
}

#[test]
fn a_length_follows_a_log_that_has_shrunk() {
    let mut node = Node::start("unixwal", "raft_log");
    node.truncate();
    node.expect("raft_metadata", "length", Some(Cell::number(CONFLICT - 1)));
    node.assert_comes_back();
}

/// The program would restore the old state, and miss the entries between it and the log.
#[test]
fn a_log_that_was_compacted_past_its_snapshot_does_not_go_back() {
    let mut node = Node::start("unixwal", "raft_log");
    node.compact(Batch::new());
    node.assert_rollback_is_refused();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn rows_and_a_vote_that_are_tuples() {
    // A longer name moves the member after it.
    for vote in [Some("node-twelve"), None] {
        let mut node = Node::start("daccord", "raft_log");
        node.grow(|_, term| Cell::U64Str(term, "\"set job 1\"".to_owned()));
        node.vote(NEW_TERM, vote.map(named));

        node.expect("raft_term", "k", Some(Cell::number(NEW_TERM)));
        node.expect("raft_voted_for", "k", vote.map(|name| Cell::StrU64(name.to_owned(), 1)));
        node.assert_comes_back();
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn rows_in_json_and_one_record_for_everything_else() {
    for vote in [Some("node \"12\""), None] {
        let mut node = Node::start("coord-json", "raft_log");
        node.grow(|index, term| {
            Cell::text(&json!({"index": index, "term": term, "command": "Noop"}).to_string())
        });
        node.vote(NEW_TERM, vote.map(named));
        if vote.is_none() {
            // The file has not shown how the program writes "no vote".
            let layout =
                raftlog_in(node.dir.path(), &["inspect", super::rules::SOURCE, "--layout"]).1;
            let layout = layout.replace("json voted_for", "json voted_for, none null");
            let (key, mut batch) = (raftlog::fastlog::REDB_LAYOUT_KEY, Batch::new());
            batch.set_stable(node.group, key, &StableValue::bytes(layout.as_bytes())).unwrap();
            node.log.write(batch).unwrap();
        }

        let (mut expected, mut found) = node.go_back();
        // The program does not depend on the order of the fields.
        let take = |contents: &mut Contents| {
            let rows = &mut contents.tables.get_mut("raft_meta").unwrap().rows;
            serde_json::from_slice::<Value>(&rows.remove(&b"metadata"[..]).unwrap()).unwrap()
        };
        let mut metadata = take(&mut expected);
        metadata["current_term"] = json!(NEW_TERM);
        metadata["voted_for"] = json!(vote);
        metadata["last_log_index"] = json!(NEW_LAST);
        assert_eq!(take(&mut found), metadata);
        expected.assert_same(&found);
    }
}

#[test]
fn types_of_the_program_and_a_record_of_the_last_log_id() {
    let mut node = Node::start("platoon", "log");
    // A blank entry of the leader 1.
    node.grow(|index, term| Cell::Plain(little_endian(&[term, 1, index], &[0; 4])));
    node.vote(NEW_TERM, Some(Candidate::Id(2)));
    node.compact(Batch::new());

    for (table, key, value) in [
        ("vote", 0, little_endian(&[NEW_TERM, 2], &[0])),
        ("purged", 0, little_endian(&[10, 1, NEW_LAST], &[])),
        ("purged", 1, little_endian(&[PURGED.term.0, 3, PURGED.index.0], &[])),
    ] {
        node.expected.set(table, &Cell::number(key), Some(&Cell::Plain(value)));
    }
    node.assert_comes_back();
}

/// The record would keep an older term, or claim a vote that the node never gave.
#[test]
fn a_term_without_a_vote_does_not_go_back_into_a_record_that_needs_one() {
    let node = Node::start("platoon", "log");
    node.vote(NEW_TERM, None);
    node.assert_rollback_is_refused();
}

#[test]
fn a_new_node_creates_its_log_and_refuses_a_hole() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().join("var/data").join(FASTLOG);
    let (log, group) = own_store::open(&dir, Some("first")).unwrap();
    assert_eq!(log.last_index(group), None);
    let rows = vec![(Term(1), b"row".to_vec()); 3];
    own_store::replace(&log, group, 1, &rows).unwrap();
    let hole = own_store::replace(&log, group, 5, &rows).unwrap_err();
    assert!(matches!(hole.downcast_ref(), Some(raftlog::fastlog::Error::Refused(_))), "{hole}");
    drop(log);

    let (log, group) = own_store::open(&dir, Some("second")).unwrap();
    let stable = log.state(group).unwrap().stable;
    assert_eq!(&*stable[&b"raftlog.redb-layout"[..]].bytes, b"second");
    assert_eq!(log.last_index(group), Some(LogIndex(3)));
}

#[test]
fn a_node_does_not_start_empty_beside_its_unconverted_log() {
    let (dir, _) = Sample::named("platoon").unpack();
    let error = own_store::open(&dir.path().join(FASTLOG), None).map(drop).unwrap_err();
    assert!(
        matches!(error.downcast_ref(), Some(raftlog::fastlog::Error::NotFound { .. })),
        "{error}"
    );
    assert!(!dir.path().join(FASTLOG).exists());
}
