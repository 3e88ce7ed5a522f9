//! Tests of etcd's write-ahead log and data directory. The tests that repair a damaged log are in
//! `tests/repair/etcd.rs`.
//!
//! Many tests write their log with a `WalBuilder`, here called `log`. `log.state(1, 7, 24)` writes
//! term 1, a vote for member 7 and commit index 24. `log.marker(45, 1)` writes the marker for a
//! snapshot through entry 45, term 1.

mod backup_copies;
mod damaged_records;
mod hidden_log;
mod histories;
mod key_value_store;
mod members;
mod migrate;
mod opening;
mod passwords;
mod reading;
mod segments;
mod snapshots;
mod v2_data;
mod verdicts;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::etcd::{contents, unpacked};
use crate::support::etcd_builder::WalBuilder;
use crate::support::{copy_tree, findings, inspect_entries, run_json, text};

/// Consumes a protobuf varint from the beginning of `bytes`.
fn take_varint(bytes: &mut &[u8]) -> u64 {
    let (mut value, mut shift) = (0, 0);
    loop {
        let (first, rest) = bytes.split_first().expect("a varint");
        *bytes = rest;
        value |= u64::from(first & 0x7f) << shift;
        shift += 7;
        if first & 0x80 == 0 {
            return value;
        }
    }
}

/// Parses a protobuf message into (field number, value) pairs. Varints become decimal text.
fn fields(mut bytes: &[u8]) -> Vec<(u64, Vec<u8>)> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let tag = take_varint(&mut bytes);
        match tag & 7 {
            0 => found.push((tag >> 3, take_varint(&mut bytes).to_string().into_bytes())),
            2 => {
                let len = take_varint(&mut bytes) as usize;
                let (field, rest) = bytes.split_at(len);
                found.push((tag >> 3, field.to_vec()));
                bytes = rest;
            }
            other => panic!("wire type {other}"),
        }
    }
    found
}

/// Runs `verify --json`. Returns its exit code, the codes of its warnings and errors, and its
/// output.
fn verify(data: &Path) -> (i32, Vec<String>, String) {
    let (code, report) = run_json(&["verify", text(data)]);
    let problems = findings(&report).into_iter().filter(|(_, severity)| severity != "info");
    (code, problems.map(|(code, _)| code).collect(), report.to_string())
}

/// Sets the applied index of a key-value store.
fn set_applied(database: &Path, index: u64) {
    let mut store = fs::read(database).expect("read");
    // The index follows this key.
    let key = b"consistent_index";
    for at in 0..store.len() - key.len() - 8 {
        if store[at..].starts_with(key) {
            store[at + key.len()..][..8].copy_from_slice(&index.to_be_bytes());
        }
    }
    fs::write(database, store).expect("written");
}

/// Writes a log whose last record is a state with a vote. Returns the path of its only segment, the
/// bytes of the segment, and the offset of the state.
fn write_log_with_vote(data: &Path) -> (std::path::PathBuf, Vec<u8>, usize) {
    let mut log = WalBuilder::with_entries(8, 1);
    let state_at = log.segments[0].1.len();
    log.state(7, 0x1234, 8);
    let wal = log.write(data);
    let (name, bytes) = log.segments.remove(0);
    (wal.join(name), bytes, state_at)
}

/// The indexes of the entries that `inspect` shows. The command must exit with `code`.
fn indexes(code: i32, path: &Path) -> Vec<u64> {
    let entries = inspect_entries(path, &[], &[code]).into_iter();
    entries.map(|entry| entry["index"].as_u64().expect("an index")).collect()
}

/// An archive of faulty etcd members. `fixtures/README.md` describes each of them.
const FAULTY_MEMBERS_ARCHIVE: &str = "etcd-troubles";

/// Returns a member's data directory. Tests share it, so never write to it.
fn shared_member_dir(name: &str) -> PathBuf {
    unpacked(FAULTY_MEMBERS_ARCHIVE).join(name)
}

/// Copies a member, so that a test may change it. Returns the new directory.
fn copy_member(name: &str, to: PathBuf) -> PathBuf {
    copy_tree(&shared_member_dir(name), &to);
    to
}

/// The errors and warnings in a report.
fn problems(report: &Value) -> Vec<&Value> {
    let findings = report["findings"].as_array().expect("findings").iter();
    findings.filter(|one| one["severity"] != "info").collect()
}

/// Runs `verify`, which must report exactly one problem. Returns all fields of the problem as text.
fn expect_problem(path: &Path, exit_code: i32, code: &str, severity: &str) -> String {
    let (found_exit_code, report) = run_json(&["verify", text(path)]);
    let problems = problems(&report);
    assert_eq!((found_exit_code, problems.len()), (exit_code, 1), "{report:#}");
    assert_eq!(problems[0]["code"], code, "{report:#}");
    assert_eq!(problems[0]["severity"], severity, "{report:#}");
    problems[0].to_string()
}

/// Returns the id and suffrage (voter or not) of each member that `inspect` shows, sorted.
fn members(path: &Path) -> Vec<(String, String)> {
    let (_, report) = run_json(&["inspect", text(path)]);
    let servers = &report["result"]["groups"][0]["membership"]["servers"];
    let word = |one: &Value, name: &str| one[name].as_str().expect("text").to_owned();
    let servers = servers.as_array().unwrap_or_else(|| panic!("{report:#}")).iter();
    let mut members: Vec<_> = servers.map(|one| (word(one, "id"), word(one, "suffrage"))).collect();
    members.sort();
    members
}

/// Removes the files in a directory whose names end with `suffix`. An empty suffix matches all.
fn remove_files(dir: &Path, suffix: &str) {
    for (path, _) in contents(dir) {
        if text(&path).ends_with(suffix) {
            fs::remove_file(path).expect("removed");
        }
    }
}
