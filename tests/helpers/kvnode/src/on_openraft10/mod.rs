//! A member of a cluster on openraft 0.10, whose voters never change.

mod network;
mod old_store;
mod state_machine;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use openraft10::async_runtime::WatchReceiver;
use openraft10::errors::Fatal;
use openraft10::storage::RaftLogStorage;
use openraft10::type_config::alias::SnapshotOf;
use openraft10::{Config, EmptyNode, SnapshotPolicy};
use raftlog_openraft::Postcard;
use raftlog_openraft::v0_10::LogStore;
use tokio::runtime::Handle;

use crate::machine::Data;
use crate::member::{Member, listen};
use crate::settings::{Mode, Settings, configure};
use crate::tables::RedbLog;
use state_machine::StateMachine;

openraft10::declare_raft_types!(pub Types: D = String, R = (), Node = EmptyNode);

type Raft = openraft10::Raft<Types, StateMachine>;
type Snapshot = SnapshotOf<Types, Vec<u8>>;

/// How many entries a purge leaves in the log.
const KEPT: u64 = 2;

pub fn main(settings: &Settings) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    match settings.mode {
        Mode::Redb => {
            let log = RedbLog::open(&settings.log)?;
            runtime.block_on(run(settings, Data::open(settings, Some(&log))?, log))
        }
        Mode::Open => {
            let builder =
                configure!(LogStore::<Types, Postcard>::builder(&settings.fastlog), settings);
            let log = runtime.block_on(builder.open())?;
            runtime.block_on(run(settings, Data::open(settings, None)?, log.clone()))?;
            Ok(runtime.block_on(log.close())?)
        }
        _ => bail!("openraft10 has only the modes redb and open"),
    }
}

/// Runs until the request `stop`, or an error.
async fn run(settings: &Settings, mut data: Data, log: impl RaftLogStorage<Types>) -> Result<()> {
    let cluster = &settings.cluster;
    let id = cluster.member.context("openraft10 needs --member")?;
    let machine = StateMachine::open(data.machines.remove(0), &settings.state)?;
    let config = Arc::new(Config {
        heartbeat_interval: 200,
        election_timeout_min: 500,
        election_timeout_max: 1000,
        install_snapshot_timeout: 5000,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: KEPT,
        ..Config::default()
    });
    let raft = Raft::new(id, config, cluster.clone(), log, machine.clone()).await?;
    if !cluster.founders.is_empty() {
        raft.initialize(BTreeSet::from_iter(cluster.founders.clone())).await?;
    }
    let mut metrics = raft.metrics();
    listen(
        id,
        cluster,
        Arc::new(Running { runtime: Handle::current(), raft, machine: machine.clone() }),
    )?;
    loop {
        let state = metrics.borrow_watched().running_state.clone();
        if let Err(reason) = state {
            ensure!(matches!(reason, Fatal::Stopped), "Raft has stopped: {reason}");
            machine.lock().close();
            return Ok(());
        }
        metrics.changed().await.ok().context("Raft has stopped without a reason")?;
    }
}

struct Running {
    runtime: Handle,
    raft: Raft,
    machine: StateMachine,
}

impl Member for Running {
    fn put(&self, key: &str) -> Result<()> {
        self.runtime.block_on(self.raft.client_write(key.to_owned()))?;
        Ok(())
    }

    fn add(&self, _: u64) -> Result<()> {
        bail!("openraft10 cannot add a member")
    }

    fn remove(&self, _: u64) -> Result<()> {
        bail!("openraft10 cannot remove a member")
    }

    fn purge(&self) -> Result<()> {
        self.runtime.block_on(self.raft.trigger().snapshot())?;
        let wait = self.raft.wait(Some(Duration::from_secs(30)));
        self.runtime.block_on(wait.metrics(
            |metrics| metrics.purged.map(|id| id.index() + KEPT) >= metrics.last_log_index,
            "the log is purged",
        ))?;
        Ok(())
    }

    fn keys(&self) -> Vec<String> {
        self.machine.lock().keys()
    }

    fn leader(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().current_leader
    }

    fn stop(&self) -> Result<()> {
        Ok(self.runtime.block_on(self.raft.shutdown())?)
    }

    fn receive(&self, message: &[u8]) -> Result<Vec<u8>> {
        self.runtime.block_on(network::receive(&self.raft, message))
    }
}
