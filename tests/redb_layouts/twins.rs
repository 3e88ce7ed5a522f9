//! Pairs of applications whose files look the same, although a rollback must write other bytes for each.

use std::fs;
use std::ops::RangeInclusive;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Candidate, GroupId, LogIndex, Term};
use serde_json::{Value, json};

use super::own_store;
use super::rules::named;
use super::tables::{Cell, Contents, Type};
use crate::support::case::Case;

const CONVERT: &str = "migrate raft.redb log --to fastlog";
const ROLL_BACK: &str = "migrate log back.redb --to redb";
const ROLL_BACK_BY_LAYOUT: &str = "migrate log back.redb --to redb --redb-layout raft.layout";

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn term_of(index: u64) -> u64 {
    index / 10 + 2
}

fn binary_entry(index: u64) -> Vec<u8> {
    [numbers(&[term_of(index), index]), b"set x".into()].concat()
}

fn contents(
    indexes: RangeInclusive<u64>,
    entry: impl Fn(u64) -> Vec<u8>,
    records: &[(&str, Vec<u8>)],
) -> Contents {
    let mut contents = Contents::new(3);
    contents.create("raft_log", Type::U64, Type::Bytes);
    for index in indexes {
        contents.set("raft_log", &Cell::number(index), Some(&Cell::Plain(entry(index))));
    }
    contents.create("raft_meta", Type::Str, Type::Bytes);
    for (key, value) in records {
        contents.set("raft_meta", &Cell::text(key), Some(&Cell::Plain(value.clone())));
    }
    contents
}

fn written(contents: &Contents) -> Case {
    let case = Case::empty();
    contents.write(&case.path("raft.redb"));
    case
}

/// Converts the log, and returns the route of its rollback.
fn convert(case: &Case) -> Value {
    case.report(0, CONVERT)["result"]["rollback"]["route"].clone()
}

fn run(case: &Case, group: &GroupId, steps: impl FnOnce(&FastLog, GroupNo)) {
    let log = FastLog::on_disk(case.path("log"), &Options::default().trial()).unwrap();
    steps(&log, log.group(group).unwrap());
    log.close().unwrap();
}

fn vote(case: &Case, node: Option<Candidate>) {
    run(case, &GroupId::Unnamed, |log, group| own_store::vote(log, group, Term(10), node).unwrap());
}

/// Saves the printed layout, with `new` in place of `old`.
fn correct_layout(case: &Case, old: &str, new: &str) {
    let layout = case.out("inspect raft.redb --layout");
    assert!(layout.contains(old), "{layout}");
    fs::write(case.path("raft.layout"), layout.replace(old, new)).unwrap();
}

fn rolled_back(case: &Case, key: &str) -> Vec<u8> {
    Contents::read(&case.path("back.redb"), &[]).tables["raft_meta"].rows[key.as_bytes()].clone()
}

/// Encodes a structure with these members.
type Encode = fn(&[(&str, Value)]) -> Vec<u8>;

fn json_object(members: &[(&str, Value)]) -> Vec<u8> {
    let members = members.iter().map(|(name, value)| format!("\"{name}\":{value}"));
    format!("{{{}}}", Vec::from_iter(members).join(",")).into()
}

fn msgpack_list(members: &[(&str, Value)]) -> Vec<u8> {
    rmp_serde::to_vec(&Vec::from_iter(members.iter().map(|(_, value)| value))).unwrap()
}

fn hard_state(encode: Encode, term: u64, vote: Value) -> Vec<u8> {
    encode(&[("term", json!(term)), ("vote", vote), ("commit", json!(38))])
}

fn with_hard_state(encode: Encode, vote: Value) -> Contents {
    let id = |index| vec![("term", json!(term_of(index))), ("idx", json!(index))];
    let entry = |index| encode(&[id(index), vec![("data", json!("set x"))]].concat());
    let records = [("hard_state", hard_state(encode, 9, vote)), ("last_purged", encode(&id(20)))];
    contents(21..=40, entry, &records)
}

const ENCODINGS: [(Encode, &str); 2] = [(json_object, "json vote"), (msgpack_list, "msgpack 1")];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_vote_is_not_guessed_for_a_record_of_term_vote_and_commit() {
    for (encode, field) in ENCODINGS {
        for none in [json!(null), json!(0)] {
            let case = written(&with_hard_state(encode, json!(3)));
            assert_eq!(convert(&case), "migrate-with-layout", "{field}");
            vote(&case, None);
            case.raftlog(12, ROLL_BACK);
            let line = format!("vote = \"{field}");
            correct_layout(&case, &line, &format!("{line}, none {none}"));
            case.raftlog(0, ROLL_BACK_BY_LAYOUT);
            assert_eq!(rolled_back(&case, "hard_state"), hard_state(encode, 10, none));
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_vote_is_0_if_the_file_shows_that_number_or_a_conf_state() {
    for (encode, field) in ENCODINGS {
        let case = written(&with_hard_state(encode, json!(0)));
        assert_eq!(convert(&case), "migrate", "{field}");
        vote(&case, None);
        case.raftlog(0, ROLL_BACK);
        assert_eq!(rolled_back(&case, "hard_state"), hard_state(encode, 10, json!(0)));

        let mut contents = with_hard_state(encode, json!(3));
        let members = Cell::Plain(encode(&[("voters", json!([1, 2, 3]))]));
        contents.set("raft_meta", &Cell::text("conf_state"), Some(&members));
        let layout = written(&contents).out("inspect raft.redb --layout");
        assert!(layout.contains(&format!("vote = \"{field}, none 0\"")), "{layout}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn rows_in_the_applications_own_json_roll_back_without_a_layout() {
    let id = |index| vec![("term", json!(term_of(index))), ("index", json!(index))];
    let entry = |index| json_object(&[id(index), vec![("data", json!("set x"))]].concat());
    let state = |term| hard_state(json_object, term, json!(3));
    let contents = contents(1..=40, entry, &[("hard_state", state(9))]);
    let case = written(&contents);
    assert_eq!(convert(&case), "migrate-with-layout", "the purge mark is unknown");
    vote(&case, Some(Candidate::Id(3)));
    case.raftlog(0, ROLL_BACK);
    assert_eq!(rolled_back(&case, "hard_state"), state(10));
}

/// A term, `Some(3)` as the vote, and `number`.
fn vote_before(term: u64, number: u64) -> Vec<u8> {
    [numbers(&[term]), vec![1], numbers(&[3, number])].concat()
}

/// A converted log of the entries up to `last`, which has voted and committed one more entry since.
fn after_commit(last: u64, number: u64) -> Case {
    let records = [("hard_state", vote_before(9, number))];
    // `number` is below the term of the entries, so it cannot be the current term.
    let entry = |index| [numbers(&[8, index]), b"set x".into()].concat();
    let case = written(&contents(1..=last, entry, &records));
    convert(&case);
    vote(&case, Some(Candidate::Id(3)));
    run(&case, &GroupId::Unnamed, |log, group| {
        own_store::replace(log, group, last + 1, &[(Term(10), numbers(&[10, last + 1]))]).unwrap();
        let mut batch = Batch::new();
        batch.commit_index(group, LogIndex(last + 1));
        log.write(batch).unwrap();
    });
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_small_number_beside_a_short_log_is_not_overwritten_as_its_commit_index() {
    let case = after_commit(6, 2);
    let report = case.json("inspect raft.redb");
    assert_eq!(report["result"]["groups"][0]["hard_state"]["commit"], Value::Null);
    case.says(ROLL_BACK, 12, &["commit-index"]);
    case.raftlog(0, &format!("{ROLL_BACK} --allow-loss commit-index"));
    assert_eq!(rolled_back(&case, "hard_state"), vote_before(10, 2));

    fs::remove_file(case.path("back.redb")).unwrap();
    correct_layout(&case, "commit = \"unknown\"", "commit = \"u64le, option u64le, u64le\"");
    case.raftlog(0, ROLL_BACK_BY_LAYOUT);
    assert_eq!(rolled_back(&case, "hard_state"), vote_before(10, 7));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_a_number_below_the_last_index_shows_that_it_is_the_commit_index() {
    after_commit(3, 3).says(ROLL_BACK, 12, &["only guessed `commit`"]);
    let case = after_commit(6, 4);
    case.raftlog(0, ROLL_BACK);
    assert_eq!(rolled_back(&case, "hard_state"), vote_before(10, 7));
}

#[test]
fn a_big_endian_number_before_the_term_does_not_hide_it() {
    // The node 3 has led in the term 1, and the current term is 3.
    let entry = |index: u64| [index, 3, 1].map(u64::to_be_bytes).concat();
    let state = json_object(&[("term", json!(3)), ("voted_for", json!(5))]);
    let case = written(&contents(1..=50, entry, &[("hard_state", state)]));
    case.says(CONVERT, 12, &["cannot tell which field of entry 50 is the term"]);
}

/// Encodes an entry with an index and a term.
type Row = fn(u64, u64) -> Vec<u8>;

const ROWS: [(Row, &str); 2] = [
    (|index, term| [numbers(&[term, index]), b"set x".into()].concat(), "u64le"),
    (|index, term| [numbers(&[index, term]), b"set x".into()].concat(), "skip 8, u64le"),
];

/// Groups from 10 on, each with the entries of one term.
fn groups(row: Row, logs: &[(RangeInclusive<u64>, u64)]) -> Contents {
    let mut contents = Contents::new(3);
    contents.create("raft_log", Type::U64U64, Type::Bytes);
    contents.create("raft_meta", Type::U64Str, Type::Bytes);
    for (group, (indexes, term)) in (10..).zip(logs) {
        for index in indexes.clone() {
            let key = Cell::Plain(numbers(&[group, index]));
            contents.set("raft_log", &key, Some(&Cell::Plain(row(index, *term))));
        }
        let state = json_object(&[("term", json!(term)), ("voted_for", json!(3))]);
        let key = Cell::U64Str(group, "hard_state".into());
        contents.set("raft_meta", &key, Some(&Cell::Plain(state)));
    }
    contents
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_order_of_an_index_and_an_equal_term_is_a_guess_until_an_entry_shows_it() {
    for (row, _) in ROWS {
        for (count, grown) in [(1, 0), (3, 0), (3, 1)] {
            let mut logs = vec![(1..=1, 1); count];
            let case = written(&groups(row, &logs));
            case.raftlog(3, "inspect raft.redb --layout");
            convert(&case);
            run(&case, &GroupId::Named((10 + grown).to_string().into()), |log, group| {
                own_store::replace(log, group, 2, &[(Term(1), row(2, 1))]).unwrap();
            });
            logs[grown].0 = 1..=2;
            case.raftlog(0, ROLL_BACK);
            let found = Contents::read(&case.path("back.redb"), &[]);
            assert_eq!(found.tables, groups(row, &logs).tables);
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_of_many_groups_shows_the_order_of_index_and_term() {
    for (row, field) in ROWS {
        let mut logs = vec![(1..=1, 1); 12];
        logs.push((1..=5, 1));
        let layout = written(&groups(row, &logs)).out("inspect raft.redb --layout");
        assert!(layout.contains(&format!("\nterm = \"{field}\"")), "{layout}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_typed_term_does_not_show_the_byte_order_of_a_vote() {
    const OLD_NODE: u128 = 0x8f3a_91c4_e7b2_d605_a1f9_c3e8_b7d4_9286;
    const NEW_NODE: u128 = OLD_NODE / 3;
    // The bytes before the id, and its field in the printed layout.
    for (tag, field, form) in
        [(&[][..], "rest\"", "u128le"), (&[], "rest\"", "u128be"), (&[1], "bytes 16\"", "u128le")]
    {
        let id = if form == "u128le" { u128::to_le_bytes } else { u128::to_be_bytes };
        let encode = |node| [tag, &id(node)[..]].concat();
        for node in [OLD_NODE, NEW_NODE] {
            let mark = numbers(&[term_of(20), 20]);
            let records = [("voted_for", encode(OLD_NODE)), ("last_purged", mark)];
            let mut contents = contents(21..=40, binary_entry, &records);
            contents.create("raft_state", Type::Str, Type::U64);
            contents.set("raft_state", &Cell::text("current_term"), Some(&Cell::number(9)));
            let case = written(&contents);
            assert_eq!(convert(&case), "migrate-with-layout");
            vote(&case, Some(named(node.to_string())));
            if node == OLD_NODE {
                case.raftlog(0, ROLL_BACK);
            } else {
                case.raftlog(12, ROLL_BACK);
                correct_layout(&case, field, &format!("{form}\""));
                case.raftlog(0, ROLL_BACK_BY_LAYOUT);
            }
            assert_eq!(rolled_back(&case, "voted_for"), encode(node));
        }
    }
}
