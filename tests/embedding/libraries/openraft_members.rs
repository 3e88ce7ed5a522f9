//! The state machine gives the adapter the members that the log has never had.

use std::collections::BTreeSet;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::{Entry, EntryPayload, Membership, Vote};
use raftlog_openraft::{LogStore, Postcard};
use serde_json::Value;

use super::openraft_cluster::{Cluster, Machine, Types};
use super::openraft_shards::{largest_shard, start_replica};
use crate::embedding::{block_on, log_id};
use crate::support::case::Case;

type Store = LogStore<Types, Postcard>;

fn blank(index: u64) -> Entry<Types> {
    Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Blank }
}

/// A state machine with this many `voters` since entry 1.
fn machine(voters: u64, applied: u64) -> Machine {
    let members = Membership::new(vec![BTreeSet::from_iter(1..=voters)], None);
    let change = Entry { log_id: log_id(1, 1, 1), payload: EntryPayload::Membership(members) };
    let mut machine = Machine::default();
    block_on(machine.apply([change, blank(applied)])).unwrap();
    machine
}

/// Opens the log, lets `work` use it, and returns the number of voters that `compare` then finds.
fn voters_after(case: &Case, work: impl AsyncFnOnce(&mut Store)) -> Value {
    block_on(async {
        let mut store = Store::open(case.path("log")).await.unwrap();
        work(&mut store).await;
        store.close().await.unwrap();
    });
    case.json("compare log")["result"]["groups"][0]["voters"].take()
}

/// A log with the entries 21 to 30, which has never had a membership.
fn purged_log() -> Case {
    let case = Case::empty();
    let voters = voters_after(&case, async |store| {
        store.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
        store.purge(log_id(1, 1, 20)).await.unwrap();
        store.blocking_append((21..=30).map(blank)).await.unwrap();
    });
    assert_eq!(voters, Value::Null);
    case
}

#[test]
fn they_stay_known_through_later_purges() {
    let case = purged_log();
    let mut state = machine(3, 25);
    assert_eq!(
        voters_after(&case, async |store| store.record_members(&mut state).await.unwrap()),
        3
    );
    for last in [22, 25, 28] {
        let purge = async |store: &mut Store| store.purge(log_id(1, 1, last)).await.unwrap();
        assert_eq!(voters_after(&case, purge), 3, "after the purge of {last}");
    }
}

#[test]
fn a_state_machine_from_before_the_log_tells_nothing() {
    let case = purged_log();
    for mut state in [machine(3, 19), Machine::default()] {
        let record = async |store: &mut Store| store.record_members(&mut state).await.unwrap();
        assert_eq!(voters_after(&case, record), Value::Null);
    }
}

#[test]
fn those_of_a_snapshot_are_kept_whether_the_purge_comes_first_or_last() {
    let case = purged_log();
    let mut state = machine(5, 100);
    let purge_last = async |store: &mut Store| {
        store.record_members(&mut state).await.unwrap();
        store.purge(log_id(1, 1, 100)).await.unwrap();
    };
    assert_eq!(voters_after(&case, purge_last), 5);
    let mut state = machine(7, 200);
    let purge_first = async |store: &mut Store| {
        store.purge(log_id(1, 1, 200)).await.unwrap();
        store.record_members(&mut state).await.unwrap();
    };
    assert_eq!(voters_after(&case, purge_first), 7);
}

#[test]
fn replicas_start_on_the_groups_of_one_log() {
    let case = Case::empty();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let has_applied = machine(1, 5);
    runtime.block_on(async {
        let log = Store::builder(case.path("log")).open_groups().await.unwrap();
        let start = async |shard, machine| {
            start_replica(&log, shard, 1, Default::default(), Cluster::default(), machine).await
        };
        assert!(start(7, has_applied).await.is_err());
        for shard in [7, 8, 7] {
            start(shard, Machine::default()).await.unwrap().shutdown().await.unwrap();
        }
        assert_eq!(log.names(), ["7", "8"]);
        log.open("7").await.unwrap().blocking_append((0..9).map(blank)).await.unwrap();
        assert_eq!(largest_shard(&log).unwrap(), "7");
        assert_eq!([log.live_bytes("8"), log.live_bytes("9")], [Some(0), None]);
        let numbers = (0..9).map(raftlog_fastlog::format::GroupNo);
        assert_eq!(Vec::from_iter(numbers.filter_map(|number| log.name_of(number))), ["7", "8"]);
    });
}
