//! A log that breaks a rule of Raft gets the same finding in every layout.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::check_each;
use super::rules::goes_on;
use crate::support::archives::unpack;
use crate::support::redb_builder::{Rows, write_redb};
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

#[test]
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
    assert!(dump("healthy.redb").contains("base64:"));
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
