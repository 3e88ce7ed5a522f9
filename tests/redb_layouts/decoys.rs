//! Files with something that resembles a term, a vote or a log. Each node is in term 9 and has voted for
//! node 3, and its last entry has the term 7.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::{Candidate, GroupId, Term};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::rules::{
    FASTLOG, SOURCE, assert_not_damaged, convert, go_back, goes_on, logs_in_fastlog, read_fastlog,
};
use super::tables::{Cell, Contents, Type};
use super::{check_each, own_store};
use crate::support::raftlog_in;

/// Table, key and value.
type Record = (&'static str, &'static str, Vec<u8>);

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn meta(key: &'static str, values: &[u64]) -> Record {
    ("raft_meta", key, numbers(values))
}

fn meta_json(key: &'static str, value: Value) -> Record {
    ("raft_meta", key, value.to_string().into())
}

fn term_of(index: u64) -> u64 {
    [1, 2, 4, 7][(index as usize / 10).min(3)]
}

fn entry(index: u64) -> Vec<u8> {
    [numbers(&[term_of(index), index]), b"set x".into()].concat()
}

fn contents(
    indexes: RangeInclusive<u64>,
    row: impl Fn(u64) -> Vec<u8>,
    records: &[Record],
) -> Contents {
    let mut contents = Contents::new(3);
    contents.create("raft_log", Type::U64, Type::Bytes);
    indexes.for_each(|it| contents.set("raft_log", &Cell::number(it), Some(&Cell::Plain(row(it)))));
    for (table, key, value) in records {
        contents.create(table, Type::Str, Type::Bytes);
        contents.set(table, &Cell::text(key), Some(&Cell::Plain(value.clone())));
    }
    contents
}

fn written(contents: &Contents) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    contents.write(&dir.path().join(SOURCE));
    dir
}

fn migrate(dir: &Path, flags: &[&str]) -> (i32, String) {
    let command = ["migrate", SOURCE, FASTLOG, "--to", "fastlog", "--other-tables-to", "rest.redb"];
    let (code, out, err) = raftlog_in(dir, &[&command, flags].concat());
    (code, out + &err)
}

#[track_caller]
fn assert_term_and_vote(dir: &Path) {
    let log = &logs_in_fastlog(dir)[&GroupId::Unnamed];
    assert_eq!((log.current_term, &log.vote), (Some(9), &Some(Candidate::Id(3))));
    assert_eq!(log.terms.last().map(|run| run.2), Some(7));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_exact_name_wins_over_one_that_resembles_it() {
    let state = |decoy: &str, value: Value| {
        vec![meta_json("state", json!({decoy: value, "term": 9, "voted_for": 3}))]
    };
    let hard_state =
        ("raft_meta", "hard_state", [numbers(&[9]), vec![1], numbers(&[3, 38])].concat());
    let cases = [
        state("prev_term", json!(8)),
        state("pre_vote", json!(2)),
        state("vote_timeout_ms", json!(150)),
        state("candidates_seen", json!(2)),
        state("num_votes", json!([1, 2])),
        vec![meta("current_term", &[9]), meta("voted_at", &[17]), meta("voted_for", &[3])],
        vec![meta("current_term", &[9]), meta("voted_member", &[3])],
        vec![meta("current_term", &[9]), ("election", "candidate", numbers(&[3]))],
        vec![hard_state, ("kv", "term", b"12".into()), ("kv", "vote", b"1".into())],
    ];
    check_each(0..cases.len(), |case| {
        let dir = written(&contents(1..=40, entry, &cases[*case]));
        let (code, output) = migrate(dir.path(), &[]);
        assert_eq!(code, 0, "{output}");
        assert_term_and_vote(dir.path());
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn what_no_exact_name_proves_stops_the_conversion() {
    let unnamed = ("raft_meta", "state", [numbers(&[9]), vec![1], numbers(&[3])].concat());
    let newer = json!({"current_term": 9, "voted_for": 3}).to_string();
    let cases = [
        vec![meta("current_term", &[9]), meta("voted_at", &[17])],
        vec![meta("current_term", &[9]), meta("vf", &[3])],
        vec![meta("current_term", &[9]), meta("vf", &[3]), meta("x", &[1])],
        vec![meta_json("current_term", json!({"term": 9, "choice": 3}))],
        vec![meta_json("vote", json!({"node_id": 1, "term": 9, "choice": 3}))],
        vec![meta_json("hard_state", json!({"term": 9, "vote": 0, "commit_index": 35}))],
        vec![unnamed, ("kv", "term", b"12".into())],
        vec![
            meta_json("hard_state", json!({"current_term": 8, "voted_for": 1})),
            ("raft_state", "state", newer.into()),
        ],
        vec![meta("current_term", &[9]), ("node", "last_choice", numbers(&[3]))],
        // No vote, and then the term: with the last byte as the vote, the term would be 2,304.
        vec![("raft_meta", "hard_state", [vec![0], numbers(&[9])].concat())],
        // Term, commit index and vote in protobuf: raft-rs has the last two the other way round.
        vec![("raft_meta", "hard_state", vec![0x08, 9, 0x10, 38, 0x18, 3])],
    ];
    check_each(0..cases.len(), |case| {
        let dir = written(&contents(1..=40, entry, &cases[*case]));
        let (code, output) = migrate(dir.path(), &[]);
        assert_eq!(code, 12, "{output}");
    });
}

#[test]
fn the_only_row_beside_the_term_is_offered_as_the_vote() {
    let dir = written(&contents(1..=40, entry, &[meta("current_term", &[9]), meta("vf", &[3])]));
    assert!(convert(dir.path(), "").used_a_layout_file());
    assert_term_and_vote(dir.path());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vote_is_found_among_the_many_keys_of_the_state_machine() {
    let vote = ("kv", "raft/voted_for", numbers(&[3]));
    let mut contents = contents(1..=40, entry, &[meta("current_term", &[9]), vote]);
    for key in 0..21_000 {
        contents.set("kv", &Cell::text(&format!("k{key}")), Some(&Cell::text("v")));
    }
    let dir = written(&contents);
    convert(dir.path(), "");
    assert_term_and_vote(dir.path());
}

/// A layout file with these keys of `raft_meta`, each with the lines of its fields.
fn save_layout(dir: &Path, records: &[(&str, &str)]) {
    let log = "version = 1\n[log]\ntable = 'raft_log'\nkey = '{index}'\nterm = 'u64le'\n";
    let record = |(key, fields): &(&str, &str)| {
        format!("[[record]]\ntable = 'raft_meta'\nkey = '{key}'\n{fields}\n")
    };
    let records: String = records.iter().map(record).collect();
    fs::write(dir.join("raft.layout"), log.to_owned() + &records).unwrap();
}

const WITH_LAYOUT: [&str; 2] = ["--redb-layout", "raft.layout"];
const TERM: &str = "current_term = 'u64le'";
const VOTE: &str = "vote = 'u64le'";
const BOTH: &str = "current_term = 'u64le'\nvote = 'skip 8, u64le'";

#[test]
fn a_layout_file_that_lacks_a_record_of_this_node_is_refused() {
    let (two_rows, one_row) = (vec![meta("t", &[9]), meta("v", &[3])], vec![meta("s", &[9, 3])]);
    let purged = vec![meta("s", &[9, 3]), meta("last_purged", &[4, 1])];
    let elsewhere = vec![("node", "epoch", numbers(&[9])), ("node", "choice", numbers(&[3]))];
    let cases = [
        (&elsewhere, &[][..]),
        (&elsewhere, &[("epoch", TERM), ("choice", VOTE)]),
        (&two_rows, &[("t", TERM)]),
        (&two_rows, &[("t", TERM), ("v", "")]),
        (&two_rows, &[("t", TERM), ("V", VOTE)]),
        (&one_row, &[("s", TERM)]),
        (&one_row, &[("S", BOTH)]),
        (&purged, &[("s", BOTH)]),
    ];
    check_each(0..cases.len(), |case| {
        let dir = written(&contents(5..=40, entry, cases[*case].0));
        save_layout(dir.path(), cases[*case].1);
        let (code, output) = migrate(dir.path(), &WITH_LAYOUT);
        assert_eq!(code, 12, "{output}");
    });
}

#[test]
fn of_two_slots_the_one_with_the_higher_term_has_the_vote() {
    let dir = written(&contents(1..=40, entry, &[meta("a", &[8, 1]), meta("b", &[9, 3])]));
    save_layout(dir.path(), &[("a", BOTH), ("b", BOTH)]);
    let (code, output) = migrate(dir.path(), &WITH_LAYOUT);
    assert_eq!(code, 0, "{output}");
    assert_term_and_vote(dir.path());
}

#[test]
fn the_rollback_refuses_a_layout_by_which_it_would_leave_an_old_term() {
    let checksum = 0x9a7b_c3d1_u32.to_le_bytes().to_vec();
    let sealed = ("raft_meta", "sealed", [numbers(&[8, 1]), checksum].concat());
    let dir =
        written(&contents(1..=40, entry, &[meta("s", &[9, 3]), meta("old", &[8, 1]), sealed]));
    let (dir, commit) = (dir.path(), "commit = 'u64le'");
    save_layout(dir, &[("s", BOTH), ("old", commit), ("sealed", commit)]);
    assert_eq!(migrate(dir, &WITH_LAYOUT).0, 0);
    // Before the node has voted, any layout that reads another term is refused.
    fs::remove_file(dir.join(SOURCE)).unwrap();
    let opened =
        FastLog::on_disk_replacing(dir.join(FASTLOG), dir.join(SOURCE), None, &Options::default());
    let (log, group) = opened.unwrap();
    own_store::vote(&log, group, Term(10), Some(Candidate::Id(3))).unwrap();
    log.close().unwrap();
    let cases = [
        &[("S", BOTH)][..],
        &[("s", ""), ("old", "current_term = 'unknown'\nvote = 'unknown'")],
        &[("s", ""), ("old", "current_term = 'u64le'\nvote = 'u64le'")],
        &[("s", ""), ("sealed", BOTH)],
    ];
    let back =
        ["migrate", FASTLOG, "back.redb", "--to", "redb", "--other-tables-from", "rest.redb"];
    let go_back = |records: &[(&str, &str)]| {
        save_layout(dir, records);
        raftlog_in(dir, &[&back[..], &WITH_LAYOUT].concat())
    };
    check_each(0..cases.len(), |case| {
        let (code, out, err) = go_back(cases[*case]);
        assert_eq!((code, dir.join("back.redb").exists()), (12, false), "{out}{err}");
    });
    let (code, out, err) = go_back(&[("s", ""), ("old", BOTH), ("sealed", "")]);
    assert_eq!(code, 0, "{out}{err}");
    let rows = &Contents::read(&dir.join("back.redb"), &[]).tables["raft_meta"].rows;
    assert_eq!(rows[&b"old"[..]], numbers(&[10, 3]));
}

#[test]
fn a_table_of_terms_is_not_taken_for_the_log_beside_it() {
    let records = [meta("current_term", &[9]), meta("voted_for", &[3])];
    let mut contents = contents(1..=40, |_| b"set x".into(), &records);
    contents.create("raft_terms", Type::U64, Type::U64);
    for index in 1..=40 {
        contents.set("raft_terms", &Cell::number(index), Some(&Cell::number(term_of(index))));
    }
    let (code, output) = migrate(written(&contents).path(), &[]);
    assert_eq!(code, 12, "{output}");
}

fn log_id(index: u64) -> Value {
    json!({"leader_id": {"term": term_of(index), "node_id": 1}, "index": index})
}

fn openraft_entry(index: u64) -> Vec<u8> {
    json!({"log_id": log_id(index), "payload": "Blank"}).to_string().into()
}

fn openraft_vote() -> Record {
    meta_json("vote", json!({"leader_id": {"term": 9, "node_id": 3}, "committed": false}))
}

#[test]
fn a_log_that_is_not_understood_whole_is_not_damaged() {
    let one_binary_row =
        contents(40..=40, entry, &[openraft_vote(), meta_json("last_purged", log_id(39))]);
    let unnamed_mark = contents(21..=40, openraft_entry, &[openraft_vote(), meta("floor", &[20])]);
    for contents in [one_binary_row, unnamed_mark] {
        assert_not_damaged(written(&contents).path());
    }
}

#[test]
fn a_record_of_both_the_log_and_the_state_machine_comes_back() {
    let state = meta_json("state", json!({"last_applied": log_id(38), "last_purged": log_id(20)}));
    let records = [openraft_vote(), state, ("kv", "x", b"1".into())];
    let dir = written(&contents(21..=40, openraft_entry, &records));
    let source = Contents::read(&dir.path().join(SOURCE), &[]);
    let trail = convert(dir.path(), "--other-tables-to rest.redb");
    assert_term_and_vote(dir.path());
    let back = format!("migrate {FASTLOG} joined.redb --to redb --other-tables-from rest.redb");
    let (code, out, err) = raftlog_in(dir.path(), &back.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{trail}{out}{err}");
    source.assert_same(&go_back(dir.path(), &source));
}

#[test]
fn an_empty_log_in_the_table_of_its_records_has_a_hint() {
    let mut contents =
        contents(1..=1, entry, &[meta("current_term", &[9]), meta("voted_for", &[3])]);
    contents.tables.remove("raft_log");
    let dir = written(&contents);
    let (code, _, err) = raftlog_in(dir.path(), &["verify", SOURCE]);
    assert!(code == 10 && err.contains("--redb-logs-table raft_meta"), "{err}");
    convert(dir.path(), "--redb-logs-table raft_meta");
    assert_eq!(logs_in_fastlog(dir.path())[&GroupId::Unnamed].vote, Some(Candidate::Id(3)));
}

/// The layout that raftlog prints for a file.
fn printed(contents: &Contents) -> toml::Table {
    goes_on(written(contents).path(), &format!("inspect {SOURCE} --layout")).parse().unwrap()
}

#[test]
fn the_term_of_an_entry_is_neither_its_leader_nor_its_kind() {
    let young = contents(1..=5, openraft_entry, &[openraft_vote()]);
    assert_eq!(printed(&young)["log"]["term"].as_str(), Some("json log_id.leader_id.term"));
    let with_kind = |index: u64| [vec![u8::from(!index.is_multiple_of(10))], entry(index)].concat();
    assert_eq!(
        printed(&contents(1..=40, with_kind, &[]))["log"]["term"].as_str(),
        Some("skip 1, u64le")
    );
}

#[test]
fn the_tag_of_an_option_is_no_part_of_the_purge_mark() {
    let postcard = |index: u64| vec![7, 1, 0x80 | index as u8, 1, 0];
    let vote = ("raft_meta", "vote", vec![9, 3, 0]);
    // `Some` of term 4, node 1 and index 130.
    let records = [vote, ("raft_meta", "last_purged", vec![1, 4, 1, 0x82, 1])];
    for last in [140, 130] {
        let dir = written(&contents(131..=last, postcard, &records));
        let trail = convert(dir.path(), "--redb-logs-table raft_log");
        let mark = read_fastlog(dir.path())[&GroupId::Unnamed].state.compacted;
        assert_eq!(mark.map(|id| (id.index.0, id.term.0)), Some((130, 4)), "{trail}");
    }
}

#[test]
fn a_later_vote_under_another_key_stops_the_conversion() {
    let old = meta_json("vote", json!({"leader_id": {"term": 7, "node_id": 1}, "committed": true}));
    let new = ("raft_meta", "vote_v2", openraft_vote().2);
    let (code, output) =
        migrate(written(&contents(1..=40, openraft_entry, &[old, new])).path(), &[]);
    assert_eq!(code, 12, "{output}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_under_the_highest_key_is_no_entry() {
    for last in [40, 100] {
        let mut contents = contents(1..=last, entry, &[]);
        let state = json!({"term": 9, "voted_for": 3}).to_string();
        contents.set("raft_log", &Cell::number(u64::MAX), Some(&Cell::text(&state)));
        let dir = written(&contents);
        let source = Contents::read(&dir.path().join(SOURCE), &[]);
        assert_not_damaged(dir.path());
        convert(dir.path(), "");
        assert_term_and_vote(dir.path());
        source.assert_same(&go_back(dir.path(), &source));
    }
}

#[test]
fn a_known_encoding_of_the_entries_does_not_prove_the_order_of_term_and_vote() {
    let of_raft_rs =
        |index: u64| vec![0x10, term_of(index) as u8, 0x18, index as u8, 0x22, 1, b'x'];
    let swapped = ("raft_meta", "hard_state", vec![0x08, 9, 0x10, 38, 0x18, 3]);
    let (code, output) = migrate(written(&contents(1..=40, of_raft_rs, &[swapped])).path(), &[]);
    assert_eq!(code, 12, "{output}");
}
