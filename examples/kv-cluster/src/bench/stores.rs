//! The stores that are measured, and how each one is opened for many groups.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use raftlog_openraft::Postcard;
use raftlog_openraft::v0_10::LogStore;
use redb::Database;

use super::memory_store::MemoryStore;
use super::raft_log_store::RaftLogStore;
use crate::redb_log::RedbLog;
use crate::start::StartRaft;
use crate::types::Types;

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum Store {
    Fastlog,
    RedbFiles,
    RedbShared,
    RedbFilesUnsynced,
    RedbSharedUnsynced,
    RaftLog,
    RaftLogNoWait,
    Memory,
}

/// Work that runs on the logs of any store.
pub trait Workload {
    type Output;

    /// `syncs` counts the syncs of all `logs`, if the store does that.
    async fn run(
        self,
        logs: Vec<impl StartRaft>,
        syncs: impl Fn() -> Option<u64> + Send + 'static,
    ) -> Result<Self::Output>;
}

impl StartRaft for RaftLogStore {}
impl StartRaft for MemoryStore {}

impl Store {
    pub const REDB: [Store; 2] = [Store::RedbFiles, Store::RedbShared];
    pub const REDB_UNSYNCED: [Store; 2] = [Store::RedbFilesUnsynced, Store::RedbSharedUnsynced];
    pub const RAFT_LOG: [Store; 2] = [Store::RaftLog, Store::RaftLogNoWait];

    pub fn choices(groups: usize) -> Vec<Store> {
        let all = <Store as clap::ValueEnum>::value_variants().iter().copied();
        let shared = [Store::RedbShared, Store::RedbSharedUnsynced];
        all.filter(|store| groups > 1 || !shared.contains(store)).collect()
    }

    pub fn label(self) -> &'static str {
        match self {
            Store::Fastlog => "FastLog",
            Store::RedbFiles => "redb, a file per group",
            Store::RedbShared => "redb, one shared file",
            Store::RedbFilesUnsynced => "redb, a file per group, commit index unsynced",
            Store::RedbSharedUnsynced => "redb, one shared file, commit index unsynced",
            Store::RaftLog => "raft-log, defaults",
            Store::RaftLogNoWait => "raft-log, `flush_batch_wait` 0",
            Store::Memory => "memory",
        }
    }

    /// Creates the logs of `groups` groups in `dir`, and runs `workload` on them.
    pub async fn run<W: Workload>(
        self,
        dir: &Path,
        groups: usize,
        workload: W,
    ) -> Result<W::Output> {
        let names = (0..groups).map(|group| group.to_string());
        let is_unsynced = Store::REDB_UNSYNCED.contains(&self);
        let tune = |log: RedbLog| if is_unsynced { log.with_unsynced_commit_index() } else { log };
        match self {
            Store::Fastlog => {
                let builder = LogStore::<Types, Postcard>::builder(dir.join("log.fastlog"));
                let groups = builder.open_groups().await?;
                let mut logs = Vec::new();
                for name in names {
                    logs.push(groups.create(&name).await?);
                }
                workload.run(logs, move || Some(groups.counters().syncs)).await
            }
            Store::RedbFiles | Store::RedbFilesUnsynced => {
                let open = |name| {
                    let database = Database::create(dir.join(format!("{name}.redb")))?;
                    RedbLog::new(Arc::new(database), "logs", "meta").map(tune)
                };
                workload.run(names.map(open).collect::<Result<_>>()?, || None).await
            }
            Store::RedbShared | Store::RedbSharedUnsynced => {
                let database = Arc::new(Database::create(dir.join("log.redb"))?);
                let open = |name| {
                    RedbLog::new(database.clone(), &format!("logs-{name}"), &format!("meta-{name}"))
                        .map(tune)
                };
                workload.run(names.map(open).collect::<Result<_>>()?, || None).await
            }
            Store::RaftLog | Store::RaftLogNoWait => {
                // By default it waits 1 ms for more writes.
                let wait = (self == Store::RaftLogNoWait).then_some(Duration::ZERO);
                let open = |name| RaftLogStore::open(&dir.join(name), wait);
                workload.run(names.map(open).collect::<Result<_>>()?, || None).await
            }
            Store::Memory => {
                workload.run(names.map(|_| MemoryStore::default()).collect(), || None).await
            }
        }
    }
}
