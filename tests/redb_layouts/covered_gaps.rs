//! A decoded snapshot record accounts only for the entries that its index covers.

use std::fs;

use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, SnapshotMetadata};

use crate::support::case::Case;
use crate::support::problem_codes;
use crate::support::redb_builder::{Rows, TextRows, write_redb};

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn node(rows: Rows, records: TextRows) -> Case {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    write_redb(&case.path("n/raft.redb"), &[("raft_log", rows)], &[("raft_state", records)]);
    case
}

/// A node in bincode with commit index 130, whose snapshot record has this `id` before its `data`.
fn bincode_node(indexes: impl Iterator<Item = u64>, id: [u64; 2], data: &[u8]) -> Case {
    let row = |index: u64| {
        let term = if index < 108 { 1 } else { 3 };
        (index, [&numbers(&[index, term, 5])[..], b"set x"].concat())
    };
    let snapshot = [&numbers(&[id[0], id[1], data.len() as u64])[..], data].concat();
    let records = vec![
        ("current_term", numbers(&[4])),
        ("voted_for", numbers(&[3])),
        ("commit_index", numbers(&[130])),
        ("snapshot", snapshot),
    ];
    node(indexes.map(row).collect(), records)
}

/// The exit code of `verify` with and without the printed layout is 1, because of `code`.
#[track_caller]
fn assert_damaged(case: &Case, code: &str) {
    case.run(0, "raftlog inspect n --layout > layout");
    for command in ["verify n", "verify n --redb-layout layout"] {
        assert_eq!(problem_codes(&case.report(1, command)), [code], "{command}");
    }
}

#[test]
fn a_number_in_the_data_of_a_snapshot_excuses_no_hole() {
    // The letter `n` is 110.
    for snapshot in [100, 105] {
        let indexes = (101..=130).filter(|index| *index != 110);
        let case = bincode_node(indexes, [snapshot, 1], br#"{"name":"x"}"#);
        assert_damaged(&case, "R101");
        let report = case.json("migrate n --to fastlog --in-place --dry-run");
        assert_eq!(report["exit_code"], 12, "{report}");
        let losses = report["result"]["plan"]["losses"].as_array().into_iter().flatten();
        assert_eq!(losses.filter(|loss| loss["accepted"] == true).count(), 0, "{report}");
    }
}

#[test]
fn the_length_of_a_snapshot_excuses_no_lost_entries() {
    for snapshot in [100, 105] {
        assert_damaged(&bincode_node(101..=110, [snapshot, 1], &[b'.'; 130]), "R105");
    }
}

#[test]
fn a_protobuf_tag_excuses_no_hole() {
    let row = |index: u64| {
        let term = if index < 8 { 1 } else { 3 };
        let entry = Entry { index, term, data: b"set x".to_vec().into(), ..Entry::default() };
        (index, entry.write_to_bytes().unwrap())
    };
    let members = ConfState::from(([1, 2, 3], []));
    let mut snapshot = SnapshotMetadata { index: 5, term: 1, ..SnapshotMetadata::default() };
    snapshot.set_conf_state(members.clone());
    let hard_state = HardState { term: 4, vote: 3, commit: 10, ..HardState::default() };
    let records = vec![
        ("hard_state", hard_state.write_to_bytes().unwrap()),
        ("conf_state", members.write_to_bytes().unwrap()),
        ("snapshot_meta", snapshot.write_to_bytes().unwrap()),
    ];
    assert_damaged(&node([6, 7, 9, 10].map(row).into(), records), "R101");
}

#[test]
fn a_store_that_leaves_its_old_entries_at_a_snapshot_is_not_damaged() {
    let steady = bincode_node(101..=130, [100, 1], b"state of the machine");
    let layout = steady.out("inspect n --layout");
    let installed = bincode_node(101..=110, [130, 3], b"state of the machine");
    let resumed = bincode_node((101..=110).chain(121..=130), [120, 3], b"state of the machine");
    for case in [steady, installed, resumed] {
        fs::write(case.path("layout"), &layout).unwrap();
        case.raftlog(0, "verify n");
        case.raftlog(0, "verify n --redb-layout layout");
    }
}

#[test]
fn a_reading_that_an_old_entry_fits_by_chance_is_no_proof_of_damage() {
    // The record has the snapshot's serial number, its term and its index. Entry 2 has that term too.
    let row = |index: u64| (index, [&numbers(&[index, 1, 5])[..], b"set x"].concat());
    let records = vec![
        ("current_term", numbers(&[1])),
        ("voted_for", numbers(&[3])),
        ("commit_index", numbers(&[130])),
        ("snapshot", [&numbers(&[2, 1, 130, 5])[..], b"state"].concat()),
    ];
    let report = node((1..=20).map(row).collect(), records).json("verify n");
    assert_eq!(report["exit_code"], 0, "{report}");
}
