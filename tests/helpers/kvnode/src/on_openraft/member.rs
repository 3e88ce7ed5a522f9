//! A member of a cluster on openraft.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, bail};
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{
    BasicNode, ChangeMembers, CommittedLeaderId, Config, EntryPayload, Raft, SnapshotPolicy, Vote,
};
use tokio::runtime::Handle;

use super::state_machine::StateMachine;
use super::{Entry, KEPT, LogId, Types, network, purge};
use crate::member::{ClusterSettings, Member, listen};

/// Ends only with an error.
pub async fn run(
    id: u64,
    cluster: &ClusterSettings,
    mut log: impl RaftLogStorage<Types>,
    machine: StateMachine,
) -> Result<()> {
    let config = Arc::new(Config {
        heartbeat_interval: 200,
        election_timeout_min: 500,
        election_timeout_max: 1000,
        install_snapshot_timeout: 5000,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: KEPT,
        ..Config::default()
    });
    if !cluster.force_voters.is_empty() {
        force_voters(&mut log, id, &cluster.force_voters).await?;
    }
    let raft = Raft::new(id, config, cluster.clone(), log, machine.clone()).await?;
    let mut metrics = raft.metrics();
    listen(id, cluster, Arc::new(Running { runtime: Handle::current(), raft, machine }))?;
    let stopped = metrics.wait_for(|metrics| metrics.running_state.is_err()).await?;
    bail!("Raft has stopped: {:?}", stopped.running_state)
}

fn node(id: u64) -> BasicNode {
    BasicNode::new(format!("node-{id}"))
}

/// Appends a membership. In an empty log, this is the entry that `Raft::initialize` writes.
async fn force_voters(log: &mut impl RaftLogStorage<Types>, id: u64, voters: &[u64]) -> Result<()> {
    let mut log_id = LogId::default();
    if let Some(last) = log.get_log_state().await?.last_log_id {
        let vote = log.read_vote().await?.unwrap_or_default();
        let term = vote.leader_id.term.max(last.leader_id.term) + 1;
        log.save_vote(&Vote::new(term, id)).await?;
        log_id = LogId::new(CommittedLeaderId::new(term, id), last.index + 1);
    }
    let nodes: BTreeMap<_, _> = voters.iter().map(|&voter| (voter, node(voter))).collect();
    let payload = EntryPayload::Membership(nodes.into());
    Ok(log.blocking_append([Entry { log_id, payload }]).await?)
}

struct Running {
    runtime: Handle,
    raft: Raft<Types>,
    machine: StateMachine,
}

impl Running {
    fn change(&self, change: ChangeMembers<u64, BasicNode>) -> Result<()> {
        self.runtime.block_on(self.raft.change_membership(change, false))?;
        Ok(())
    }
}

impl Member for Running {
    fn put(&self, key: &str) -> Result<()> {
        self.runtime.block_on(self.raft.client_write(key.to_owned()))?;
        Ok(())
    }

    fn add(&self, id: u64) -> Result<()> {
        self.runtime.block_on(self.raft.add_learner(id, node(id), true))?;
        self.change(ChangeMembers::AddVoterIds([id].into()))
    }

    fn remove(&self, id: u64) -> Result<()> {
        self.change(ChangeMembers::RemoveVoters([id].into()))
    }

    fn purge(&self) -> Result<()> {
        self.runtime.block_on(purge(&self.raft))
    }

    fn keys(&self) -> Vec<String> {
        self.machine.lock().keys()
    }

    fn receive(&self, message: &[u8]) -> Result<Vec<u8>> {
        self.runtime.block_on(network::receive(&self.raft, message))
    }
}
