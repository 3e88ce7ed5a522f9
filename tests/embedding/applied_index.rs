//! On raft-rs, a durable state machine may be ahead of the commit index after a power cut.

use raft::prelude::{ConfState, Config, Entry, HardState, RawNode, Storage};
use raftlog_raft_rs::{Error, LogStore};

use super::{Types, block_on};
use crate::support::case::Case;

/// Stores the entries 1 to 20, of which the log knows 15 to be committed.
fn fill(log: &LogStore) {
    log.set_conf_state(&ConfState::from((vec![1], vec![]))).unwrap();
    let entries = (1..=20).map(|index| Entry { index, term: 1, ..Entry::default() });
    log.append(&Vec::from_iter(entries)).unwrap();
    log.set_hardstate(&HardState { term: 1, vote: 1, commit: 15, ..HardState::default() }).unwrap();
}

fn commit_of(log: &LogStore) -> u64 {
    log.initial_state().unwrap().hard_state.commit
}

#[test]
fn the_commit_index_rises_to_the_applied_index_and_never_falls() {
    let case = Case::empty();
    let open = |applied| LogStore::builder(case.path("log")).applied_index(applied).open();
    fill(&open(0).unwrap());
    assert_eq!(commit_of(&open(10).unwrap()), 15);

    let log = open(20).unwrap();
    assert_eq!(commit_of(&log), 20);
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    RawNode::new(&Config { applied: 20, ..Config::new(1) }, log.clone(), &logger).unwrap();
    log.compact_before(21).unwrap();
    log.close().unwrap();
    assert_eq!(commit_of(&open(20).unwrap()), 20);
    assert!(matches!(open(21), Err(Error::Import { .. })));
}

#[test]
fn each_of_many_groups_gets_its_own_applied_index() {
    let case = Case::empty();
    let builder = || LogStore::builder(case.path("log"));
    assert!(matches!(builder().applied_index(1).open_groups(), Err(Error::Settings(_))));
    let groups = builder().open_groups().unwrap();
    for (name, applied) in [("eu", 18), ("us", 20)] {
        let log = groups.create(name).unwrap();
        fill(&log);
        assert!(log.set_applied(21).is_err());
        log.set_applied(applied).unwrap();
        assert_eq!(commit_of(&log), applied);
    }
}

#[test]
fn openraft_takes_no_applied_index() {
    let case = Case::empty();
    let builder =
        raftlog_openraft::LogStore::<Types, raftlog_openraft::Json>::builder(case.path("log"));
    assert!(matches!(block_on(builder.applied_index(0).open()), Err(Error::Settings(_))));
}
