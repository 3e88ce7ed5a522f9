//! A committed entry stays, in whichever order a loop stores the parts of a `Ready`.

use std::ops::RangeInclusive;

use raft::Storage;
use raft::eraftpb::{Entry, HardState};
use raftlog_raft_rs::LogStore;

fn entries(indexes: RangeInclusive<u64>, term: u64) -> Vec<Entry> {
    indexes.map(|index| Entry { index, term, ..Entry::default() }).collect()
}

/// A follower with ten entries of term 1, which has just learnt in term 2 that the commit index is 8 and
/// no longer 5.
fn follower(dir: &tempfile::TempDir) -> LogStore {
    let store = LogStore::open(dir.path().join("log")).unwrap();
    store.append(&entries(1..=10, 1)).unwrap();
    store.set_hardstate(&HardState { term: 1, commit: 5, ..HardState::default() }).unwrap();
    store.set_hardstate(&HardState { term: 2, commit: 8, ..HardState::default() }).unwrap();
    store
}

#[test]
fn the_entries_of_a_ready_may_follow_its_hard_state() {
    let dir = tempfile::tempdir().unwrap();
    follower(&dir).append(&entries(7..=9, 2)).unwrap();
    let store = LogStore::open(dir.path().join("log")).unwrap();
    assert_eq!((store.term(6), store.term(7), store.last_index()), (Ok(1), Ok(2), Ok(9)));
    assert_eq!(store.initial_state().unwrap().hard_state.commit, 8);
}

#[test]
fn entries_that_cannot_be_from_that_ready_replace_no_committed_entry() {
    for wrong in [entries(5..=9, 2), entries(5..=5, 2), entries(7..=9, 3)] {
        let dir = tempfile::tempdir().unwrap();
        let store = follower(&dir);
        assert!(store.append(&wrong).is_err(), "{wrong:?}");
        assert_eq!((store.term(7), store.last_index()), (Ok(1), Ok(10)));
        assert_eq!(store.initial_state().unwrap().hard_state.commit, 8);
    }
}

#[test]
fn the_commit_index_follows_the_parts_of_a_ready() {
    let dir = tempfile::tempdir().unwrap();
    let store = follower(&dir);
    store.append(&[]).unwrap();
    for (index, commit) in [(6, 6), (7, 7), (8, 8), (9, 8)] {
        store.append(&entries(index..=index, 2)).unwrap();
        assert_eq!(store.initial_state().unwrap().hard_state.commit, commit);
        assert_eq!((store.term(index), store.last_index()), (Ok(2), Ok(index)));
    }
    assert!(store.append(&entries(7..=9, 1)).is_err());
}

#[test]
fn a_later_commit_index_ends_the_ready() {
    let dir = tempfile::tempdir().unwrap();
    let store = follower(&dir);
    store.set_commit(9).unwrap();
    assert!(store.append(&entries(7..=9, 2)).is_err());
}
