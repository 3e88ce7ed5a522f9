//! The node on openraft.

mod member;
mod network;
mod old_store;
mod start;
mod state_machine;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::ready;
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use openraft::{AnyError, BasicNode, Config, Raft, RaftMetrics, SnapshotPolicy, StorageIOError};
use raftlog_openraft::{LogStore, Postcard, Switch};
use tokio::runtime::Runtime;

use crate::machine::Data;
use crate::settings::{Mode, Settings, configure};
use crate::tables::RedbLog;
use crate::{Group, serve};
use start::StartRaft;
use state_machine::StateMachine;

openraft::declare_raft_types!(pub Types: D = String, R = (), NodeId = u64, Node = BasicNode);

type Entry = openraft::Entry<Types>;
type LogId = openraft::LogId<u64>;
type StorageError = openraft::StorageError<u64>;

/// How many entries a purge leaves in the log.
const KEPT: u64 = 2;

fn failed(error: impl Display) -> StorageError {
    StorageIOError::write(AnyError::error(format!("{error:#}"))).into()
}

pub fn main(settings: &Settings) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
    let names = settings.group_names();
    let old = &settings.log;
    let builder = configure!(LogStore::<Types, Postcard>::builder(&settings.fastlog), settings)
        .redb_key("vote")
        .redb_key("committed")
        .redb_key("last_purged");
    match settings.mode {
        Mode::Redb => {
            let logs = RedbLog::open_groups(old, &names)?;
            run(&runtime, settings, Data::open(settings, logs.first())?, logs)?;
        }
        Mode::ExportTo if settings.groups => runtime.block_on(
            builder.export_groups_to(old, |path, names| ready(RedbLog::open_groups(&path, &names))),
        )?,
        Mode::ExportTo => {
            runtime.block_on(builder.export_to(old, |path| ready(RedbLog::open(&path))))?;
        }
        mode if settings.groups => {
            let groups = if mode == Mode::ImportFrom {
                runtime
                    .block_on(builder.import_groups_from(old, |path| {
                        ready(RedbLog::open_named(&path, &names))
                    }))?
            } else {
                runtime.block_on(builder.open_groups())?
            };
            let mut logs = Vec::new();
            for name in &names {
                let log = if groups.names().contains(name) {
                    groups.open(name)
                } else {
                    groups.create(name)
                };
                logs.push(runtime.block_on(log)?);
            }
            run(&runtime, settings, Data::open(settings, None)?, logs)?;
            runtime.block_on(groups.close())?;
        }
        mode => {
            let log = if mode == Mode::ImportFrom {
                runtime.block_on(builder.import_from(old, |path| ready(RedbLog::open(&path))))?
            } else {
                runtime.block_on(builder.open())?
            };
            run(&runtime, settings, Data::open(settings, None)?, vec![log.clone()])?;
            runtime.block_on(log.close())?;
        }
    }
    Ok(())
}

fn run(
    runtime: &Runtime,
    settings: &Settings,
    data: Data,
    logs: Vec<impl StartRaft>,
) -> Result<()> {
    let config = Arc::new(Config {
        enable_tick: false,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: KEPT,
        ..Config::default()
    });
    let mut nodes = Vec::new();
    for (log, machine) in logs.into_iter().zip(data.machines) {
        let machine = StateMachine::open(machine, &settings.state)?;
        if let Some(id) = settings.cluster.member {
            return runtime.block_on(member::run(id, &settings.cluster, log, machine));
        }
        let network = settings.cluster.clone();
        let raft = runtime.block_on(log.start(1, Arc::clone(&config), network, machine.clone()))?;
        let node = Node { runtime, raft, machine };
        runtime.block_on(node.lead())?;
        nodes.push(node);
    }
    serve(&mut nodes, data.cluster_id.as_deref())?;
    for node in nodes {
        runtime.block_on(node.raft.shutdown())?;
    }
    Ok(())
}

async fn wait_until(
    raft: &Raft<Types>,
    goal: &str,
    is_reached: fn(&RaftMetrics<u64, BasicNode>) -> bool,
) -> Result<()> {
    raft.wait(Some(Duration::from_secs(30))).metrics(is_reached, goal).await?;
    Ok(())
}

async fn purge(raft: &Raft<Types>) -> Result<()> {
    raft.trigger().snapshot().await?;
    wait_until(raft, "the log is purged", |metrics| {
        metrics.purged.map(|id| id.index + KEPT) >= metrics.last_log_index
    })
    .await
}

struct Node<'r> {
    runtime: &'r Runtime,
    raft: Raft<Types>,
    machine: StateMachine,
}

impl Node<'_> {
    async fn lead(&self) -> Result<()> {
        if !self.raft.is_initialized().await? {
            self.raft.initialize(BTreeMap::from([(1, BasicNode::new("node-1"))])).await?;
        } else if !self.raft.with_raft_state(|state| state.server_state.is_leader()).await? {
            self.raft.trigger().elect().await?;
        }
        wait_until(&self.raft, "the leader has applied its log", |metrics| {
            metrics.state.is_leader()
                && metrics.last_applied.map(|id| id.index) == metrics.last_log_index
        })
        .await
    }
}

impl Group for Node<'_> {
    fn put(&mut self, key: &str) -> Result<()> {
        self.runtime.block_on(self.raft.client_write(key.to_owned()))?;
        Ok(())
    }

    fn purge(&mut self) -> Result<()> {
        self.runtime.block_on(purge(&self.raft))
    }

    fn keys(&self) -> Vec<String> {
        self.machine.lock().keys()
    }
}
