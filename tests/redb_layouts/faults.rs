//! A log that breaks a rule of Raft gets the same finding in every layout.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::check_each;
use super::rules::goes_on;
use crate::support::archives::unpack;
use crate::support::redb_builder::{Rows, TextRows, write_redb};
use crate::support::{problem_codes, raftlog_in};

fn home_made() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    unpack("redb-broken-rules", dir.path());
    dir
}

#[track_caller]
fn report(dir: &Path, code: i32, command: &str) -> Value {
    let (found, out, err) =
        raftlog_in(dir, &Vec::from_iter(command.split_whitespace().chain(["--json"])));
    assert_eq!(found, code, "{command}\n{out}{err}");
    serde_json::from_str(&out).unwrap()
}

const FAULTS: [(&str, &str); 5] = [
    ("commit-beyond", "R105"),
    ("wrong-index", "R120"),
    ("term-decreases", "R102"),
    ("low-current-term", "R106"),
    ("bad-row", "R122"),
];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn each_fault_is_an_error_with_and_without_a_layout_file() {
    let temp = home_made();
    let dir = temp.path();
    for flags in ["", "--redb-layout app.layout"] {
        report(dir, 0, &format!("verify healthy.redb {flags}"));
        for (name, code) in FAULTS {
            let verified = report(dir, 1, &format!("verify {name}.redb {flags}"));
            assert_eq!(problem_codes(&verified), [code], "{name} {flags}");
            report(dir, 1, &format!("verify {name}.redb --before-start {flags}"));
            report(dir, 1, &format!("migrate {name}.redb new --to fastlog {flags}"));
        }
    }
}

/// Writes 100 entries in the terms 2 to 4, with a `fault` in the entry `at`.
fn plant(path: &Path, style: &str, fault: &str, at: u64) {
    let number = |it: u64| match style {
        "big" => it.to_be_bytes().to_vec(),
        "little" => it.to_le_bytes().to_vec(),
        "varint" => postcard::to_stdvec(&it).unwrap(),
        _ => it.to_string().into_bytes(),
    };
    let row = |key: u64| {
        let has = |name| fault == name && key == at;
        let index = if has("wrong-index") { key + 7 } else { key };
        let term = if has("term-decreases") { 1 } else { 2 + key / 40 };
        let command = format!("set k{}", key * 7919 % 1000);
        match style {
            _ if has("bad-row") => vec![0xff; 3],
            "json" => {
                json!({ "id": { "term": term, "index": index }, "do": command }).to_string().into()
            }
            _ => [number(term), number(index), command.into()].concat(),
        }
    };
    let records = vec![
        ("current_term", number(if fault == "low-current-term" { 3 } else { 4 })),
        ("voted_for", number(2)),
        ("commit_index", number(if fault == "commit-beyond" { 150 } else { 98 })),
    ];
    write_redb(
        path,
        &[("logs", (1..=100).map(|key| (key, row(key))).collect())],
        &[("meta", records)],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn faults_are_found_in_other_encodings_and_in_the_last_row() {
    check_each(["big", "little", "varint", "json"], |style| {
        let dir = tempfile::tempdir().unwrap();
        for (fault, code) in FAULTS {
            for at in [50, 100] {
                let name = format!("{fault}-at-{at}.redb");
                plant(&dir.path().join(&name), style, fault, at);
                assert_eq!(
                    problem_codes(&report(dir.path(), 1, &format!("verify {name}"))),
                    [code],
                    "{name}"
                );
            }
        }
    });
}

fn little(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|it| it.to_le_bytes()).collect()
}

/// The codes of the errors in a log with these `rows`, the `current` term and `more` records.
fn errors_in(
    rows: impl Iterator<Item = (u64, Vec<u8>)>,
    current: u64,
    more: TextRows,
) -> Vec<Value> {
    let dir = tempfile::tempdir().unwrap();
    let vote = vec![("current_term", little(&[current])), ("voted_for", little(&[2]))];
    write_redb(
        &dir.path().join("raft.redb"),
        &[("logs", rows.collect())],
        &[("meta", [vote, more].concat())],
    );
    let (code, out, err) = raftlog_in(dir.path(), &["verify", "raft.redb", "--json"]);
    assert!([0, 1, 3].contains(&code), "{out}{err}");
    let report: Value = serde_json::from_str(&out).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    findings.filter(|it| it["severity"] == "error").map(|it| it["code"].clone()).collect()
}

#[test]
fn a_number_that_blank_entries_lack_is_neither_the_index_nor_the_term() {
    // A blank entry has only the first number.
    let designs: [fn(u64) -> [u64; 2]; 3] =
        [|index| [2, index], |index| [2, 1 + index / 30], |index| [index, 1]];
    for design in designs {
        let row = |index| (index, little(&design(index)[..if index == 1 { 1 } else { 2 }]));
        assert_eq!(errors_in((1..=50).map(row), 4, vec![]), [""; 0], "{:?}", design(50));
    }
}

#[test]
fn a_log_without_terms_is_not_damaged_because_of_a_blank_entry() {
    let row = |index| match index {
        1 => (index, [little(&[index]), vec![0; 4]].concat()),
        _ => (index, [little(&[index]), vec![1, 0, 0, 0], little(&[1 + index / 30])].concat()),
    };
    assert_eq!(errors_in((1..=50).map(row), 4, vec![]), [""; 0]);
}

#[test]
fn a_wrong_index_is_found_in_a_short_log() {
    let row = |key| (key, little(&[2 + key / 4, if key == 5 { 12 } else { key }]));
    assert_eq!(errors_in((1..=8).map(row), 4, vec![]), ["R120"]);
}

#[test]
fn the_kind_of_the_entries_does_not_hide_a_low_current_term() {
    let row = |index| (index, [&little(&[index, 3 + index / 40]), &b"\x01\0\0\0set"[..]].concat());
    for current in [1, 4] {
        assert_eq!(errors_in((1..=100).map(row), current, vec![]), ["R106"], "{current}");
    }
}

#[test]
fn a_log_id_beyond_an_end_of_the_log_is_an_error() {
    let row = |index| (index, [&little(&[2 + index / 40, index]), &b"set"[..]].concat());
    let errors = |key, id: [u64; 2]| errors_in((21..=100).map(row), 4, vec![(key, little(&id))]);
    assert_eq!(errors("committed", [4, 99]), [""; 0]);
    assert_eq!(errors("committed", [4, 150]), ["R105"]);
    assert_eq!(errors("last_purged", [2, 20]), [""; 0]);
    assert_eq!(errors("last_purged", [2, 10]), ["R101"]);
}

#[test]
fn a_commit_index_below_the_snapshot_of_raft_rs_is_a_warning() {
    use protobuf::Message;
    use raft::eraftpb::{Entry, HardState, Snapshot};

    for (commit, code, expected) in [(40, 0, vec![]), (30, 3, vec!["R125"])] {
        let dir = tempfile::tempdir().unwrap();
        let entry = |index| Entry { index, term: 2, ..Entry::default() };
        let rows = (41..=60).map(|index| (index, entry(index).write_to_bytes().unwrap()));
        let hard = HardState { term: 2, vote: 1, commit, ..HardState::default() };
        let mut snapshot = Snapshot::default();
        (snapshot.mut_metadata().index, snapshot.mut_metadata().term) = (40, 2);
        let records = vec![
            ("hard_state", hard.write_to_bytes().unwrap()),
            ("snapshot", snapshot.write_to_bytes().unwrap()),
        ];
        write_redb(
            &dir.path().join("raft.redb"),
            &[("raft_log", rows.collect())],
            &[("raft_state", records)],
        );
        assert_eq!(problem_codes(&report(dir.path(), code, "verify raft.redb")), expected);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_reports_a_bad_row_as_lost() {
    for at in [1, 50, 100] {
        let dir = tempfile::tempdir().unwrap();
        plant(&dir.path().join("raft.redb"), "big", "bad-row", at);
        report(dir.path(), 4, "repair raft.redb --out new.redb");
    }
}

#[test]
fn entries_without_a_vote_are_a_log() {
    let dir = home_made();
    assert_eq!(problem_codes(&report(dir.path(), 3, "verify entries-only.redb")), ["R113"]);
}

#[test]
fn automatic_payloads_are_readable_in_text_output() {
    let dir = home_made();
    let dump = |more: &str| goes_on(dir.path(), &format!("dump --payload auto {more}"));
    assert!(dump("json-rows.redb").contains(r#"json {"index":1,"term":1,"#));
    assert!(dump("json-rows.redb --json").contains("data_b64"));
    assert!(dump("healthy.redb").contains("binary ·"));
}

#[test]
fn an_implausible_term_is_commented_out() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let numbers = |one: u64, other: u64| [one.to_be_bytes(), other.to_be_bytes()].concat();
    let rows: Rows = (1..=40).map(|index| (index, numbers(1, index))).collect();
    let vote = numbers(27_259_826, 0xa03f_5971_8b9b_5d03);
    write_redb(
        &dir.join("raft.redb"),
        &[("raft_log", rows)],
        &[("raft_meta", vec![("vote", vote)])],
    );
    let layout = goes_on(dir, "inspect raft.redb --layout");
    assert!(layout.contains("27259826") && layout.contains("\n# current_term = "), "{layout}");
    fs::write(dir.join("raft.layout"), layout).unwrap();
    let refused = report(dir, 12, "migrate raft.redb new --to fastlog --redb-layout raft.layout");
    assert!(
        refused["result"]["plan"]["losses"]
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it["name"] == "term")
    );
}
