//! A store without a cluster: each group makes the calls with which openraft serves one client.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use openraft::storage::RaftLogStorageExt;
use openraft::{CommittedLeaderId, EntryPayload, RaftLogReader};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::measure::{Sample, VALUE_BYTES};
use super::stores::{Store, Workload};
use crate::start::StartRaft;
use crate::types::{Entry, LogId, Put, Vote};

/// openraft's defaults for the entries between two snapshots, and for those that a purge keeps.
const PURGE_INTERVAL: u64 = 5_000;
const KEPT_ENTRIES: u64 = 1_000;

/// Tells a group to write until `end`, and to report the number of its writes.
#[derive(Clone)]
struct Turn {
    end: Instant,
    writes: mpsc::UnboundedSender<u64>,
}

struct Groups {
    turns: Vec<mpsc::UnboundedSender<Turn>>,
    tasks: JoinSet<Result<()>>,
}

pub struct Contender {
    groups: Groups,
    dir: TempDir,
}

impl Contender {
    pub async fn start(dir: &Path, store: Store, groups: usize) -> Result<Contender> {
        let dir = tempfile::Builder::new().prefix("kv-bench-").tempdir_in(dir)?;
        let groups = store.run(dir.path(), groups, SpawnGroups).await?;
        Ok(Contender { groups, dir })
    }

    pub async fn measure(&mut self, time: Duration) -> Result<Sample> {
        let start = Instant::now();
        let (sender, mut reports) = mpsc::unbounded_channel();
        let turn = Turn { end: start + time, writes: sender };
        for group in &self.groups.turns {
            group.send(turn.clone())?;
        }
        drop(turn);
        let mut writes = 0;
        while let Some(count) = reports.recv().await {
            writes += count;
        }
        let rate = writes as f64 / start.elapsed().as_secs_f64();
        if let Some(ended) = self.groups.tasks.try_join_next() {
            ended??;
        }
        Ok(Sample { rate, syncs: Vec::new() })
    }

    pub async fn finish(self) -> Result<()> {
        drop(self.groups.turns);
        for ended in self.groups.tasks.join_all().await {
            ended?;
        }
        Ok(self.dir.close()?)
    }
}

struct SpawnGroups;

impl Workload for SpawnGroups {
    type Output = Groups;

    async fn run(
        self,
        logs: Vec<impl StartRaft>,
        _: impl Fn() -> Option<u64> + Send + 'static,
    ) -> Result<Groups> {
        let mut groups = Groups { turns: Vec::new(), tasks: JoinSet::new() };
        for log in logs {
            let (sender, turns) = mpsc::unbounded_channel();
            groups.turns.push(sender);
            groups.tasks.spawn(serve(log, turns));
        }
        Ok(groups)
    }
}

fn log_id(index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(1, 1), index)
}

async fn serve(mut log: impl StartRaft, mut turns: mpsc::UnboundedReceiver<Turn>) -> Result<()> {
    log.save_vote(&Vote::new_committed(1, 1)).await?;
    let mut reader = log.get_log_reader().await;
    let mut index = 0;
    while let Some(turn) = turns.recv().await {
        let first_index = index;
        while Instant::now() < turn.end {
            let put = Put { key: index.to_string(), value: "x".repeat(VALUE_BYTES) };
            let entry = Entry { log_id: log_id(index), payload: EntryPayload::Normal(put) };
            log.blocking_append([entry]).await?;
            log.save_committed(Some(log_id(index))).await?;
            let applied = reader.try_get_log_entries(index..index + 1).await?;
            ensure!(applied.len() == 1, "entry {index} was not read back");
            index += 1;
            if index.is_multiple_of(PURGE_INTERVAL) {
                log.purge(log_id(index - KEPT_ENTRIES)).await?;
            }
            // A store that never waits would keep the other groups from running.
            tokio::task::coop::consume_budget().await;
        }
        turn.writes.send(index - first_index)?;
    }
    Ok(())
}
