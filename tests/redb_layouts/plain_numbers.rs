//! Stores whose records are bare numbers, which also have other readings.

use std::fs;
use std::ops::RangeInclusive;

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::{Candidate, Term};
use redb::{Database, TableDefinition};
use serde_json::{Value, json};

use super::own_store;
use crate::support::case::Case;
use crate::support::problem_codes;
use crate::support::redb_builder::{Rows, TextRows, write_redb};

/// A term and a command with its length, as bincode 1 writes them.
fn row(index: u64, term: u64) -> Vec<u8> {
    let command = format!("set k{}={}", index * 7 % 13, "v".repeat(index as usize % 9));
    let length = command.len() as u64;
    [&term.to_le_bytes(), &length.to_le_bytes(), command.as_bytes()].concat()
}

/// The term is 3 up to index 100, and then 5.
fn rows(indexes: RangeInclusive<u64>) -> Rows {
    indexes.map(|index| (index, row(index, if index <= 100 { 3 } else { 5 }))).collect()
}

fn records(numbers: &[(&'static str, u64)]) -> TextRows {
    numbers.iter().map(|(key, number)| (*key, number.to_le_bytes().to_vec())).collect()
}

fn empty_node() -> Case {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    case
}

/// A node that has voted for node 3 in term 6, and has these further records.
fn node(entries: Rows, numbers: &[(&'static str, u64)]) -> Case {
    let case = empty_node();
    let mut all = records(&[("current_term", 6), ("voted_for", 3)]);
    all.extend(records(numbers));
    write_redb(&case.path("n/raft.redb"), &[("raft_log", entries)], &[("state", all)]);
    case
}

/// The FastLog build votes in term 8, and appends these rows.
fn run(case: &Case, first: u64, rows: &[(Term, Vec<u8>)]) {
    let (new, old) = (case.path("n/raft.redb.fastlog"), case.path("n/raft.redb"));
    let (log, group) = FastLog::on_disk_replacing(new, old, None, &Options::default()).unwrap();
    own_store::vote(&log, group, Term(8), Some(Candidate::Id(3))).unwrap();
    own_store::replace(&log, group, first, rows).unwrap();
}

/// The value at `pointer` in each group that `inspect` shows.
fn of_groups(case: &Case, pointer: &str) -> Vec<Value> {
    let report = case.json("inspect n");
    let groups = report["result"]["groups"].as_array().unwrap();
    groups.iter().map(|group| group.pointer(pointer).cloned().unwrap_or_default()).collect()
}

#[test]
fn a_counter_is_not_the_vote_of_a_group_that_has_not_voted() {
    let case = empty_node();
    let unvoted = records(&[("boots", 4), ("current_term", 6)]);
    let voted = records(&[("boots", 4), ("current_term", 6), ("voted_for", 2)]);
    let logs = [("log_1", rows(91..=120)), ("log_2", rows(91..=120))];
    write_redb(&case.path("n/raft.redb"), &logs, &[("meta_1", unvoted), ("meta_2", voted)]);
    let (layout, _) = case.raftlog(3, "inspect n --layout");
    assert_eq!(layout.matches("\nvote = ").count(), 1, "{layout}");
    assert!(layout.contains("key = \"voted_for\"\nvote = "), "{layout}");
}

/// A group whose entries are in protobuf, and whose records are in big-endian order.
fn big_endian_group(numbers: &[(&'static str, u64)]) -> (Rows, TextRows) {
    let row = |index: u8| (index.into(), vec![0x08, 3 + index / 20, 0x1a, 3, b's', b'e', b't']);
    let all = [("current_term", 6), ("voted_for", 3)].iter().chain(numbers);
    let records = all.map(|(key, number)| (*key, number.to_be_bytes().to_vec()));
    ((1..=40).map(row).collect(), records.collect())
}

#[test]
fn a_zero_does_not_decide_the_byte_order() {
    for later in [0, 38] {
        let case = empty_node();
        let (young_log, young) = big_endian_group(&[("commit_index", 0)]);
        let (other_log, other) = big_endian_group(&[("commit_index", later)]);
        let logs = [("log_1", young_log), ("log_2", other_log)];
        write_redb(&case.path("n/raft.redb"), &logs, &[("meta_1", young), ("meta_2", other)]);
        case.out("verify n");
        assert!(case.out("inspect n --layout").contains("commit = \"u64be\""), "{later}");
    }
}

#[test]
fn a_message_with_term_and_vote_gets_no_commit_index() {
    let case = empty_node();
    let (entries, _) = big_endian_group(&[]);
    let state = || vec![("hard_state", vec![0x08, 6, 0x10, 2])];
    let logs = [("log_1", entries), ("log_2", Rows::new())];
    write_redb(&case.path("n/raft.redb"), &logs, &[("meta_1", state()), ("meta_2", state())]);
    let layout = case.out("inspect n --layout");
    assert!(layout.contains("protobuf 2") && !layout.contains("protobuf 3"), "{layout}");
}

/// A node with the entries from 5 to `last`, which alone suggest the wrong byte order.
fn node_with_misleading_entries(last: u64) -> Case {
    let term = |index| match index {
        ..33 => 3,
        33..299 => 4,
        _ => 5,
    };
    let entries = (5..=last).map(|index| (index, row(index, term(index)))).collect();
    let mut state =
        records(&[("commit_index", 300), ("last_purged_index", 4), ("last_purged_term", 3)]);
    state.push(("hard_state", [&6_u64.to_le_bytes()[..], &[1], &3_u64.to_le_bytes()].concat()));
    let case = empty_node();
    write_redb(&case.path("n/raft.redb"), &[("raft_log", entries)], &[("state", state)]);
    case
}

#[test]
fn the_number_4_is_not_the_length_of_four_zeros() {
    let case = node_with_misleading_entries(300);
    assert!(case.out("inspect n --layout").contains("purged = \"u64le\""));
    case.says("inspect n", 0, &["up to entry 4 of term 3"]);
}

#[test]
fn a_commit_index_beyond_the_log_is_damage() {
    let case = node_with_misleading_entries(297);
    assert_eq!(problem_codes(&case.report(1, "verify n")), ["R105"]);
}

#[test]
fn a_count_of_commits_is_not_the_commit_index() {
    for key in ["commit_count", "commits"] {
        let layout = node(rows(1..=120), &[(key, 110)]).out("inspect n --layout");
        assert!(!layout.contains("\ncommit = "), "{layout}");
    }
}

#[test]
fn the_halves_of_a_number_are_not_an_index_and_a_term() {
    let case = node(rows(3..=120), &[("snapshot_meta_index", 2), ("snapshot_meta_term", 3)]);
    case.says("inspect n", 0, &["up to entry 2 of term 3"]);
}

#[test]
fn the_groups_of_an_empty_log_are_taken_from_the_keys_of_its_records() {
    let case = empty_node();
    let numbers =
        [("1/currentTerm", 4), ("1/votedFor", 3), ("7/currentTerm", 7), ("7/votedFor", 2)];
    write_redb(&case.path("n/raft.redb"), &[], &[("state", records(&numbers))]);
    let database = Database::open(case.path("n/raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    drop(transaction.open_table(TableDefinition::<(u64, u64), &[u8]>::new("wal")).unwrap());
    transaction.commit().unwrap();
    drop(database);
    assert_eq!(of_groups(&case, "/group"), [json!("1"), json!("7")]);
    assert_eq!(of_groups(&case, "/hard_state/term"), [json!(4), json!(7)]);
}

#[test]
fn the_rollback_of_a_log_without_a_purge_mark_depends_on_its_snapshot() {
    let numbers = [("last_included_index", 90), ("last_included_term", 3), ("commit_index", 118)];
    let case = node(rows(91..=120), &numbers);
    case.says("migrate n --in-place --redb-key no-vote=0", 0, &["the stored snapshot must cover"]);
    case.says("inspect n -v", 0, &["last_included_index", "at each snapshot"]);
}

#[test]
fn the_rollback_of_a_split_needs_no_flag() {
    let case = empty_node();
    let numbers =
        [("current_term", 6), ("voted_for", 3), ("commit_index", 118), ("purged_index", 90)];
    let tables = [("state", records(&numbers)), ("orders", vec![("first", b"open".to_vec())])];
    write_redb(&case.path("n/raft.redb"), &[("raft_log", rows(91..=120))], &tables);
    let line = "works, with `raftlog rollback`";
    let split = "migrate n --in-place --other-tables-to n/state.redb --redb-key no-vote=0";
    case.says(split, 0, &[line, "with its state machine in state.redb"]);
    case.says("inspect n", 0, &[line]);
    case.says("rollback n", 0, &["other tables from n/state.redb"]);
}

#[test]
fn a_row_beside_the_term_is_no_vote_merely_because_of_its_table() {
    let case = empty_node();
    let state = records(&[("current_term", 6), ("node_id", 1)]);
    write_redb(&case.path("n/raft.redb"), &[("raft_log", rows(1..=120))], &[("hard_state", state)]);
    case.says("inspect n --layout", 3, &["\"hard_state/node_id\".vote"]);
    case.raftlog(12, "migrate n --to fastlog --in-place");
}

#[test]
fn a_node_id_is_no_purge_mark() {
    let case = node(rows(91..=120), &[("node_id", 90)]);
    case.says("migrate n --in-place --redb-key no-vote=0", 0, &["works, with `raftlog rollback`"]);
}

#[test]
fn a_zero_beside_narrow_terms_may_be_two_numbers() {
    let case = empty_node();
    let row =
        |index: u64| (index, [&(1 + index as u32 / 4).to_le_bytes()[..], b"set k=v"].concat());
    let vote = json!({"term": 11, "voted_for": null}).to_string().into_bytes();
    let mut state = records(&[("last_purged", 0)]);
    state.push(("hard_state", vote));
    write_redb(
        &case.path("n/raft.redb"),
        &[("log", (1..=40).map(row).collect())],
        &[("meta", state)],
    );
    case.says("migrate n --to fastlog --in-place", 0, &["cannot write `purged`"]);
}

#[test]
fn a_zero_beside_json_has_no_byte_order() {
    let case = empty_node();
    let row = |index| {
        (index, json!({"index": index, "term": 1 + index / 20, "set": "x"}).to_string().into())
    };
    let vote = json!({"term": 3, "voted_for": null}).to_string().into_bytes();
    let mut state = records(&[("commit", 0), ("last_purged", 0)]);
    state.push(("hard_state", vote));
    write_redb(
        &case.path("n/raft.redb"),
        &[("log", (1..=40).map(row).collect())],
        &[("meta", state)],
    );
    let (_, layout, _) = crate::support::raftlog_in(&case.dir, &["inspect", "n", "--layout"]);
    assert!(layout.contains("json term") && !layout.contains("\"u64le\""), "{layout}");
}

#[test]
fn the_dry_run_of_a_rollback_finds_the_terms_of_a_log_that_was_empty() {
    let case = node(Rows::new(), &[]);
    case.out("migrate n --in-place");
    let entries = [(1, 7), (2, 7), (3, 7), (4, 8), (5, 8), (6, 8)];
    run(&case, 1, &entries.map(|(index, term)| (Term(term), row(index, term))));
    case.out("migrate n --to redb --in-place --dry-run");
    case.out("migrate n --to redb --in-place");
}

#[test]
fn a_key_that_a_split_leaves_alone_does_not_take_the_name_of_its_table() {
    let case = empty_node();
    let mut state = records(&[("schema_version", 5)]);
    state.extend(records(&[("1/term", 6), ("1/vote", 3), ("1/commit", 118)]));
    state.extend(records(&[("2/term", 6), ("2/vote", 2), ("2/commit", 118)]));
    let logs = [("log_1", rows(1..=120)), ("log_2", rows(1..=120))];
    write_redb(&case.path("n/raft.redb"), &logs, &[("hard_state", state)]);
    case.out("migrate n --in-place --other-tables-to n/state.redb");
    let log = FastLog::on_disk(case.path("n/raft.redb.fastlog"), &Options::default()).unwrap();
    let (_, group) = log.groups()[0];
    own_store::vote(&log, group, Term(8), Some(Candidate::Id(3))).unwrap();
    own_store::replace(&log, group, 121, &[(Term(8), row(121, 8))]).unwrap();
    drop(log);
    case.out("migrate n --to redb --in-place --other-tables-from n/state.redb");
}

#[test]
fn whole_rows_are_not_wrapped_in_entries_of_raft_rs() {
    let node = |payload: fn(u8) -> Vec<u8>| {
        let case = empty_node();
        let hard_state = vec![0x08, 6, 0x10, 3, 0x18, 20];
        let state = vec![("compacted", vec![0x08, 20, 0x10, 5]), ("hard_state", hard_state)];
        write_redb(&case.path("n/raft.redb"), &[("raft_log", Rows::new())], &[("meta", state)]);
        case.out("migrate n --in-place");
        run(&case, 21, &[21, 22].map(|index| (Term(8), payload(index))));
        case
    };
    let rollback = "migrate n --to redb --in-place";
    node(|index| vec![b'k', index]).out(rollback);
    let case = node(|index| vec![0x08, 8, 0x10, index, 0x1a, 1, b'k']);
    case.says(rollback, 12, &["messages of its own"]);
    case.out(&format!("{rollback} --to-redb-schema eraftpb"));
}
