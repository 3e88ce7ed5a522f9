//! The main job from end to end: a cluster with its own Raft moves from redb to `RecordStore` node by
//! node, lives there, and rolls back. The judge checks every message and every start on the way.

mod judge;
mod machine;
mod network;
mod raft;
mod storage;

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_fastlog::policy::Durability;

use self::machine::{Build, Crash, Machine};
use self::network::{Cluster, Covered};
use self::raft::Event;
use self::storage::{Command, FIRST_VOTERS, NodeId};
use super::operator::{self, Failure, Operator};
use crate::support::ci_or_deep;

const NEW_NODE: NodeId = 4;

/// Runs `command` on a stopped node, and starts `build`, which must find everything as it was.
fn switch(
    cluster: &mut Cluster,
    id: NodeId,
    command: fn(&mut Operator, &Path) -> Result<(), Failure>,
    build: &Build,
) {
    let machine = cluster.machines.get_mut(&id).unwrap();
    let before = machine.open_copy().load();
    machine.operate(|dir| command(&mut cluster.operator, dir)).unwrap();
    machine.build = build.clone();
    assert_eq!(machine.open_copy().load(), before, "node {id}");
    cluster.start(id);
}

/// Returns the cluster and its new build.
fn converted_cluster(seed: u64, level: Durability) -> (Cluster, Build) {
    let mut cluster = Cluster::on_redb(seed);
    cluster.run_with_faults(10);
    cluster.settle();
    cluster.run_without_faults(4);
    cluster.stop(1);
    let layout = cluster.machine(1).operate(operator::layout).unwrap();
    cluster.start(1);
    let build = Build::RecordStore { layout, level };
    for id in FIRST_VOTERS {
        cluster.stop(id);
        cluster.run_without_faults(2);
        switch(&mut cluster, id, Operator::migrate, &build);
        cluster.run_without_faults(3);
    }
    (cluster, build)
}

fn installed_snapshots(cluster: &Cluster) -> u64 {
    cluster.covered.get(&Covered::Raft(Event::InstalledSnapshot)).copied().unwrap_or(0)
}

fn let_a_node_lag(cluster: &mut Cluster) {
    let lagging = cluster.settle();
    cluster.stop(lagging);
    cluster.run_without_faults(30);
    let before = installed_snapshots(cluster);
    cluster.start(lagging);
    cluster.settle();
    assert!(installed_snapshots(cluster) > before);
}

fn add_node(cluster: &mut Cluster, build: Build) {
    let leader = cluster.settle();
    cluster.machines.insert(NEW_NODE, Machine::new(build));
    cluster.start(NEW_NODE);
    cluster.act(leader, |raft| raft.propose(Command::AddVoter(NEW_NODE)));
    cluster.run_without_faults(3);
    cluster.settle();
    assert!(cluster.running[&NEW_NODE].voters().contains(&NEW_NODE));
}

fn cut_the_power_of_all_nodes(cluster: &mut Cluster) {
    for id in Vec::from_iter(cluster.running.keys().copied()) {
        cluster.crash(id, Crash::PowerCut);
    }
    cluster.settle();
}

/// A rollback is often urgent, so only one node is stopped cleanly before it.
fn roll_back_all_nodes(cluster: &mut Cluster, seed: u64) {
    let mut endings =
        [None, Some(Crash::Kill), Some(Crash::PowerCut), Some(Crash::PartialPowerCut)];
    endings.rotate_left(seed as usize % 4);
    for (id, ending) in (1..=NEW_NODE).zip(endings) {
        match ending {
            Some(crash) => cluster.crash(id, crash),
            None => cluster.stop(id),
        }
        switch(cluster, id, Operator::roll_back, &Build::Redb);
        cluster.run_with_faults(3);
    }
}

fn live_and_roll_back(seed: u64) -> Cluster {
    let (mut cluster, build) = converted_cluster(seed, Durability::High);
    cluster.run_with_faults(60);
    let_a_node_lag(&mut cluster);
    add_node(&mut cluster, build);
    cluster.run_with_faults(40);
    cut_the_power_of_all_nodes(&mut cluster);
    cluster.run_with_faults(40);
    roll_back_all_nodes(&mut cluster, seed);

    // What the nodes serve now comes from their redb files alone.
    cut_the_power_of_all_nodes(&mut cluster);
    assert!(cluster.judge.acknowledged.len() > 80, "{}", cluster.judge.acknowledged.len());
    assert_eq!(cluster.running.len(), 4);
    for raft in cluster.running.values() {
        assert_eq!(raft.state_machine.values, cluster.judge.acknowledged);
    }
    cluster
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
#[allow(clippy::print_stdout, reason = "a failure needs its seed")]
fn a_cluster_moves_to_the_store_and_back_and_keeps_every_write_and_vote() {
    let expected = [
        Covered::Raft(Event::WonElection),
        Covered::Raft(Event::ReplacedEntries),
        Covered::Raft(Event::Compacted),
        Covered::Raft(Event::InstalledSnapshot),
        Covered::Crash(Crash::Kill),
        Covered::Crash(Crash::PowerCut),
        Covered::Crash(Crash::PartialPowerCut),
        Covered::LostUnsyncedData,
    ];
    let mut covered = BTreeSet::new();
    let mut questions = Vec::new();
    for seed in 0..ci_or_deep(2, 40) {
        println!("seed {seed}");
        let cluster = live_and_roll_back(seed);
        println!("{} writes, {:?}", cluster.judge.acknowledged.len(), cluster.covered);
        covered.extend(cluster.covered.into_keys());
        questions.extend(cluster.operator.questions);
    }
    assert_eq!(Vec::from_iter(covered), expected);
    assert_eq!(questions, [""; 0]);
}

/// Shows that the power cuts lose unsynced data, and that the judge notices.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
#[should_panic(expected = "has forgotten its term or its vote")]
fn a_cluster_that_never_syncs_fails_the_same_checks() {
    let (mut cluster, _) = converted_cluster(0, Durability::Low);
    cluster.act(1, raft::Raft::campaign);
    cut_the_power_of_all_nodes(&mut cluster);
}
