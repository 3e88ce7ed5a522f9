//! The adapter for openraft keeps the last membership that a purge removes.

use std::collections::BTreeSet;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, Membership, Vote};
use raftlog_openraft::{LogStore, Postcard};
use serde_json::Value;

use super::{Types, block_on, log_id, with_tables};
use crate::support::case::Case;

type Store = LogStore<Types, Postcard>;

fn open(case: &Case) -> Store {
    block_on(with_tables::<Postcard>(LogStore::builder(case.path("log")), "rows", "state").open())
        .unwrap()
}

/// Appends ten entries. The first has this many `voters`, unless that is 0.
fn append(store: &mut Store, first: u64, voters: u64) {
    let blank = |index| Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank };
    let mut entries = Vec::from_iter((first..first + 10).map(blank));
    if voters > 0 {
        entries[0].payload =
            EntryPayload::Membership(Membership::new(vec![BTreeSet::from_iter(1..=voters)], None));
    }
    block_on(store.save_vote(&Vote::new_committed(1, 1))).unwrap();
    block_on(store.blocking_append(entries)).unwrap();
}

fn voters_after_purge(case: &Case, mut store: Store, last: u64) -> Value {
    block_on(store.purge(log_id(1, 1, last))).unwrap();
    block_on(store.close()).unwrap();
    case.json("compare log")["result"]["groups"][0]["voters"].take()
}

#[test]
fn it_lasts_until_a_snapshot_is_installed() {
    let case = Case::empty();
    let mut store = open(&case);
    append(&mut store, 0, 3);
    assert_eq!(voters_after_purge(&case, store, 4), 3);

    // A truncated membership does not count.
    let mut store = open(&case);
    append(&mut store, 10, 4);
    block_on(store.truncate(log_id(1, 1, 10))).unwrap();
    append(&mut store, 10, 0);
    assert_eq!(voters_after_purge(&case, store, 15), 3);

    // An earlier run has appended this one, as a conversion does.
    append(&mut open(&case), 20, 5);
    assert_eq!(voters_after_purge(&case, open(&case), 25), 5);
    case.run(0, "raftlog migrate log back.redb --to redb && ! grep -a configs back.redb");
    case.run(0, "raftlog migrate log copy --to fastlog");
    assert_eq!(case.json("compare copy")["result"]["groups"][0]["voters"], 5);

    assert_eq!(voters_after_purge(&case, open(&case), 99), Value::Null);
    let mut store = open(&case);
    append(&mut store, 100, 0);
    assert_eq!(voters_after_purge(&case, store, 105), Value::Null);
}

#[test]
fn it_costs_no_sync() {
    let syncs_of_purge = |voters| {
        let case = Case::empty();
        let mut store = open(&case);
        append(&mut store, 0, voters);
        block_on(store.sync()).unwrap();
        let before = store.counters().syncs;
        block_on(store.purge(log_id(1, 1, 5))).unwrap();
        block_on(store.sync()).unwrap();
        store.counters().syncs - before
    };
    assert_eq!(syncs_of_purge(3), syncs_of_purge(0));
}
