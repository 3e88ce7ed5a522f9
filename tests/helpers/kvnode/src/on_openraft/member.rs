//! A member of a cluster on openraft.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, ensure};
use openraft::error::Fatal;
use openraft::{BasicNode, ChangeMembers, Config, Raft, SnapshotPolicy};
use tokio::runtime::Handle;

use super::start::StartRaft;
use super::state_machine::StateMachine;
use super::{KEPT, Types, network, purge};
use crate::member::{ClusterSettings, Member, listen};

/// Runs until the request `stop`, or an error.
pub async fn run(
    id: u64,
    cluster: &ClusterSettings,
    log: impl StartRaft,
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
    let raft = log.start(id, config, cluster.clone(), machine.clone()).await?;
    if !cluster.founders.is_empty() {
        let nodes = cluster.founders.iter().map(|&founder| (founder, node(founder)));
        raft.initialize(BTreeMap::from_iter(nodes)).await?;
    }
    let mut metrics = raft.metrics();
    listen(
        id,
        cluster,
        Arc::new(Running { runtime: Handle::current(), raft, machine: machine.clone() }),
    )?;
    let stopped = metrics.wait_for(|metrics| metrics.running_state.is_err()).await?;
    ensure!(
        stopped.running_state == Err(Fatal::Stopped),
        "Raft has stopped: {:?}",
        stopped.running_state
    );
    machine.lock().close();
    Ok(())
}

fn node(id: u64) -> BasicNode {
    BasicNode::new(format!("node-{id}"))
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

    fn leader(&self) -> Option<u64> {
        self.raft.metrics().borrow().current_leader
    }

    fn stop(&self) -> Result<()> {
        Ok(self.runtime.block_on(self.raft.shutdown())?)
    }

    fn receive(&self, message: &[u8]) -> Result<Vec<u8>> {
        self.runtime.block_on(network::receive(&self.raft, message))
    }
}
