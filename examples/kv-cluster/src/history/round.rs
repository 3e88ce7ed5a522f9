//! One round: clients work on a key before, during and after a fault.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use raftlog_vfs::sim::Dice;
use tokio::time::sleep;

use super::clients::{Clients, find_leader};
use super::cluster::Cluster;
use super::fault::{Fault, Moment, Victims};
use super::node::{ELECTION_MAX, IDS, Node, SNAPSHOT_EVERY};
use super::record::Record;

/// Long enough for a read on a busy machine, and no longer than an election.
const STALL: Duration = Duration::from_millis(ELECTION_MAX);

/// Every step waits for answers and not for time, so a slow machine checks as much as a fast one.
pub async fn play<N: Node>(
    cluster: &mut Cluster<N>,
    record: &Arc<Record>,
    key: usize,
    fault: Fault,
    dice: &mut Dice,
) -> Result<()> {
    if fault.moment == Moment::AmidHandover {
        return super::handover::play(cluster, record, key, fault, dice).await;
    }
    let clients = Clients::start(&cluster.network, record, key, dice);
    clients.wait_for_writes(8 + dice.below(8)).await;

    // The pause lasts beyond the restart, since a new write would cover up a lost one.
    let pause = match fault.moment {
        Moment::AfterWrites => Some(clients.pause_writes().await),
        Moment::AmidWrites | Moment::AmidHandover => None,
    };
    let leader = find_leader(&cluster.network, dice).await;
    let followers: Vec<u64> = IDS.into_iter().filter(|id| *id != leader).collect();
    let victims = match fault.victims {
        Victims::Follower => vec![followers[dice.index(followers.len())]],
        Victims::Leader => vec![leader],
        Victims::All => IDS.to_vec(),
    };
    cluster.check_health().await?;
    record.note(key, format!("the fault strikes nodes {victims:?}; node {leader} leads"));
    cluster.strike(&victims, fault, dice).await;

    // Sometimes the others go on alone. Else a leader is back before anybody has missed it.
    if pause.is_none() && victims.len() == 1 && dice.below(2) == 0 {
        clients.wait_for_writes(SNAPSHOT_EVERY).await;
    } else {
        sleep(Duration::from_millis(dice.below(20))).await;
    }
    if victims.contains(&leader) {
        cluster.network.stall_replication(STALL);
    }
    record.note(key, format!("nodes {victims:?} start again"));
    cluster.start_nodes(&victims).await?;

    clients.wait_for_reads(8).await;
    drop(pause);
    clients.wait_for_writes(4).await;
    clients.wait_for_reads(4).await;
    clients.stop().await;
    Ok(())
}
