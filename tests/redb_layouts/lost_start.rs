//! A log that has lost its first entries is damaged if the meaning of its purge mark is certain. Otherwise
//! the verdict says that it cannot tell them from compacted entries.

use std::fs;

use protobuf::Message;
use raft::eraftpb::{Entry, HardState, Snapshot};

use super::generator::{Grouping, History, MarkEncoding, RaftRsStore};
use crate::support::case::Case;
use crate::support::problem_codes;
use crate::support::redb_builder::{TextRows, write_redb};

/// A node of raft-rs with the entries from `first` to 300, and these further `records`.
fn node(first: u64, mut records: TextRows) -> Case {
    let row = |index| {
        let term = if index < 250 { 3 } else { 4 };
        let entry = Entry { index, term, data: b"set x".to_vec().into(), ..Entry::default() };
        (index, entry.write_to_bytes().unwrap())
    };
    let hard_state = HardState { term: 5, vote: 2, commit: 298, ..HardState::default() };
    records.push(("hard_state", hard_state.write_to_bytes().unwrap()));
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    let rows = (first..=300).map(row).collect();
    write_redb(&case.path("n/raft.redb"), &[("entries", rows)], &[("meta", records)]);
    case
}

fn is_unchecked(case: &Case, path: &str) -> bool {
    let report = case.report(0, &format!("verify {path}"));
    report["result"]["stores"][0]["compaction_unchecked"] == true
}

/// Records that say that the entries up to 200 were compacted.
fn records() -> [(&'static str, Vec<u8>); 5] {
    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = 200;
    snapshot.mut_metadata().term = 3;
    snapshot.mut_metadata().mut_conf_state().voters = vec![1, 2, 3];
    [
        ("snapshot", snapshot.write_to_bytes().unwrap()),
        // Index, term, voters, learners and data in postcard.
        ("snapshot", b"\xc8\x01\x03\x03\x01\x02\x03\x00\x05state".to_vec()),
        ("truncated", [200_u64, 3].map(u64::to_be_bytes).concat()),
        ("compacted_index", 200_u64.to_le_bytes().into()),
        ("first_index", 201_u64.to_be_bytes().into()),
    ]
}

#[test]
fn a_record_that_may_be_outdated_limits_the_verdict() {
    for record in records() {
        assert!(!is_unchecked(&node(201, vec![record.clone()]), "n"), "{record:?}");
        let case = node(211, vec![record.clone()]);
        assert!(is_unchecked(&case, "n"), "{record:?}");
        case.says("verify n", 0, &["entries before 211 may be compacted or lost"]);
    }
}

#[test]
fn a_log_without_any_record_of_its_start_keeps_that_limit_on_fastlog() {
    assert!(!is_unchecked(&node(1, Vec::new()), "n"));
    let case = node(11, Vec::new());
    assert!(is_unchecked(&case, "n"));
    case.out("migrate n copy --to fastlog");
    assert!(is_unchecked(&case, "copy"));
}

#[test]
fn a_declared_mark_needs_no_term_to_show_lost_entries() {
    let mark = || vec![("compacted_index", 200_u64.to_le_bytes().into())];
    let healthy = node(201, mark());
    let layout = healthy.out("inspect n --layout");
    let damaged = node(211, mark());
    for case in [&healthy, &damaged] {
        fs::write(case.path("layout"), &layout).unwrap();
    }
    healthy.out("verify n --redb-layout layout");
    assert_eq!(problem_codes(&damaged.report(1, "verify n --redb-layout layout")), ["R101"]);
}

/// A node with three groups, of which the first `count` lack two entries after their purge marks.
fn groups_with_gaps(grouping: Grouping, mark: MarkEncoding, count: usize) -> Case {
    let mut histories = [1, 2, 3].map(|group| History::after(Some(group), (40 * group, 6), 9));
    for history in histories.iter_mut().take(count) {
        history.entries.drain(..2);
    }
    node_of(grouping, mark, &histories)
}

fn node_of(grouping: Grouping, mark: MarkEncoding, histories: &[History]) -> Case {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    RaftRsStore::plain(grouping, mark).files(histories).contents.write(&case.path("n/raft.redb"));
    case
}

#[test]
fn a_mark_that_other_groups_confirm_shows_lost_entries() {
    for grouping in [Grouping::TablesPerGroup, Grouping::Tuples, Grouping::TablePerRecord] {
        for mark in [MarkEncoding::Metadata, MarkEncoding::Entry, MarkEncoding::BigEndian] {
            assert!(!is_unchecked(&groups_with_gaps(grouping, mark, 0), "n"));
            let report = groups_with_gaps(grouping, mark, 1).json("verify n");
            assert_eq!(problem_codes(&report), ["R101"], "{grouping:?} {mark:?}");
        }
    }
}

#[test]
fn the_initial_mark_of_new_groups_confirms_nothing() {
    // The application has compacted the last group, and updates its mark only at a snapshot.
    let mut histories = [1, 2, 3, 4].map(|group| History::after(Some(group), (5, 4), 9));
    histories[3].entries.drain(..2);
    let case = node_of(Grouping::TablesPerGroup, MarkEncoding::Metadata, &histories);
    assert!(is_unchecked(&case, "n --redb-schema eraftpb"));
}

#[test]
fn a_mark_that_no_group_confirms_may_be_outdated() {
    let case = groups_with_gaps(Grouping::TablesPerGroup, MarkEncoding::Metadata, 3);
    assert!(is_unchecked(&case, "n"));
    case.says("verify n", 0, &["3 groups may be compacted or lost"]);
}

#[test]
fn the_groups_confirm_a_mark_in_a_named_encoding_too() {
    let node = |count| groups_with_gaps(Grouping::TablesPerGroup, MarkEncoding::Metadata, count);
    assert_eq!(problem_codes(&node(1).report(1, "verify n --redb-schema eraftpb")), ["R101"]);
    // The application may update this record only when it installs a snapshot.
    assert!(is_unchecked(&node(2), "n --redb-schema eraftpb"));
}
