//! The search for a log tries many encodings, but must not read large rows again for each of them.

use std::fs;

use protobuf::Message;
use raft::prelude::{Entry, HardState};

use crate::support::case::Case;
use crate::support::redb_builder::write_redb;

#[test]
fn verify_reads_large_rows_only_a_few_times() {
    let case = Case::empty();
    let mut rows = Vec::new();
    for index in 1..=20 {
        let data = vec![7; 200_000].into();
        let entry = Entry { index, term: 2, data, ..Entry::default() };
        rows.push((index, entry.write_to_bytes().unwrap()));
    }
    let hard_state = HardState { term: 2, vote: 1, commit: 20, ..HardState::default() };
    let records = vec![("hard_state", hard_state.write_to_bytes().unwrap())];
    write_redb(&case.path("raft.redb"), &[("entries", rows)], &[("state", records)]);

    // The counters of a shell include those of its finished children.
    let counters = case.stdout(0, "raftlog verify raft.redb --quiet && cat /proc/$$/io");
    let read_bytes = counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap();
    let read_bytes: u64 = read_bytes.parse().unwrap();
    let file_bytes = fs::metadata(case.path("raft.redb")).unwrap().len();
    assert!(read_bytes < 8 * file_bytes, "{read_bytes} of {file_bytes}");
}
