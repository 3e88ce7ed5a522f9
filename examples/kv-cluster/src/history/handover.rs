//! A round in which the only voter hands the cluster to another node.
//!
//! The fault comes when only the leader has the final configuration. By that it is a learner, which
//! never stands for election, and its heir needs its vote. So it has to resume as the leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use raftlog_vfs::sim::Dice;
use tokio::time::{sleep, timeout};

use super::clients::{Clients, find_leader};
use super::cluster::Cluster;
use super::fault::Fault;
use super::network::{Network, RETRY};
use super::node::{IDS, Node};
use super::record::Record;

/// A leader that resumes needs a few messages.
const PATIENCE: Duration = Duration::from_secs(20);

pub async fn play<N: Node>(
    cluster: &mut Cluster<N>,
    record: &Arc<Record>,
    key: usize,
    fault: Fault,
    dice: &mut Dice,
) -> Result<()> {
    let network = cluster.network.clone();
    let clients = Clients::start(&network, record, key, dice);
    clients.wait_for_writes(4).await;
    let leader = find_leader(&network, dice).await;
    let heir = leader % IDS.len() as u64 + 1;
    set_voters(&network, [leader].into()).await;

    // If the heir stood for election before the leader is back, openraft would be stuck on any store.
    network.nodes().iter().for_each(|(id, node)| node.allow_elections(*id == leader));
    network.withhold_handover(true);
    while !network.has_withheld() {
        propose(&network, &[heir].into()).await;
    }
    record.note(key, format!("the fault strikes node {leader}, which hands over to node {heir}"));
    cluster.strike(&[leader], fault, dice).await;
    network.withhold_handover(false);
    cluster.start_nodes(&[leader]).await?;
    let finished = timeout(PATIENCE, set_voters(&network, [heir].into())).await;
    finished.context("NO LEADER: the change of members is never finished")?;
    network.nodes().iter().for_each(|(_, node)| node.allow_elections(true));

    clients.wait_for_reads(4).await;
    set_voters(&network, IDS.into()).await;
    clients.wait_for_writes(4).await;
    clients.stop().await;
    Ok(())
}

/// Returns when every node has these voters.
async fn set_voters<N: Node>(network: &Network<N>, voters: BTreeSet<u64>) {
    while network.nodes().iter().any(|(_, node)| node.voters() != [voters.clone()]) {
        propose(network, &voters).await;
    }
}

/// Takes a change one step further, if a leader can. The caller looks at the effect.
async fn propose<N: Node>(network: &Network<N>, voters: &BTreeSet<u64>) {
    for (_, node) in network.nodes() {
        if node.leads() && node.voters() != [voters.clone()] {
            _ = timeout(RETRY, node.change_voters(voters.clone())).await;
        }
    }
    sleep(RETRY).await;
}
