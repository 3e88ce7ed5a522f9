//! A node with many groups, on any of the stores. Its state machines never touch the disk.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use openraft::Config;
use raftlog_openraft::{LogStore, Postcard};
use redb::Database;
use tokio::sync::oneshot;

use super::raft_log_store::RaftLogStore;
use crate::machine::Machine;
use crate::network::Network;
use crate::redb_log::RedbLog;
use crate::server::{self, Group};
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
}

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
        }
    }
}

#[derive(clap::Args)]
pub struct Options {
    store: Store,
    groups: usize,
    id: u64,
    address: SocketAddr,
    dir: PathBuf,
}

pub async fn run(options: Options) -> Result<()> {
    let dir = &options.dir;
    let names = (0..options.groups).map(|group| group.to_string());
    let is_unsynced = Store::REDB_UNSYNCED.contains(&options.store);
    let tune = |log: RedbLog| if is_unsynced { log.with_unsynced_commit_index() } else { log };
    match options.store {
        Store::Fastlog => {
            let builder = LogStore::<Types, Postcard>::builder(dir.join("log.fastlog"));
            let groups = builder.open_groups().await?;
            let mut logs = Vec::new();
            for name in names {
                logs.push(groups.create(&name).await?);
            }
            // The groups share one log, and so its counters.
            let first = logs.first().cloned();
            run_on(logs, &options, move || Some(first.as_ref()?.counters().syncs)).await
        }
        Store::RedbFiles | Store::RedbFilesUnsynced => {
            let open = |name| {
                let database = Database::create(dir.join(format!("{name}.redb")))?;
                RedbLog::new(Arc::new(database), "logs", "meta").map(tune)
            };
            run_on(names.map(open).collect::<Result<_>>()?, &options, || None).await
        }
        Store::RedbShared | Store::RedbSharedUnsynced => {
            let database = Arc::new(Database::create(dir.join("log.redb"))?);
            let open = |name| {
                RedbLog::new(database.clone(), &format!("logs-{name}"), &format!("meta-{name}"))
                    .map(tune)
            };
            run_on(names.map(open).collect::<Result<_>>()?, &options, || None).await
        }
        Store::RaftLog | Store::RaftLogNoWait => {
            // By default it waits 1 ms for more writes. openraft 0.9 sends none before the sync.
            let wait = (options.store == Store::RaftLogNoWait).then_some(Duration::ZERO);
            let open = |name| RaftLogStore::open(&dir.join(name), wait);
            run_on(names.map(open).collect::<Result<_>>()?, &options, || None).await
        }
    }
}

impl StartRaft for RaftLogStore {}

/// Answers each line of input with the count of syncs, and ends with the input.
async fn run_on(
    logs: Vec<impl StartRaft>,
    options: &Options,
    syncs: impl Fn() -> Option<u64> + Send + 'static,
) -> Result<()> {
    let config = Config {
        heartbeat_interval: 2000,
        election_timeout_min: 20_000,
        election_timeout_max: 30_000,
        install_snapshot_timeout: 10_000,
        ..Config::default()
    };
    let config = Arc::new(config.validate()?);
    let mut groups = Vec::new();
    for (group, log) in logs.into_iter().enumerate() {
        let (network, machine) = (Network { group }, Machine::default());
        let raft = log.start(options.id, config.clone(), network, machine.clone()).await?;
        groups.push(Group { raft, machine });
    }
    let listener = server::listen(options.address)?;
    println!("ready");

    let (closed, end_of_input) = oneshot::channel();
    std::thread::spawn(move || {
        for _ in std::io::stdin().lines().map_while(Result::ok) {
            println!("{}", syncs().map(|count| count.to_string()).unwrap_or_default());
        }
        closed.send(())
    });
    tokio::select! {
        result = server::serve(listener, groups) => result,
        _ = end_of_input => Ok(()),
    }
}
