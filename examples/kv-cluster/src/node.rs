//! One node of the cluster.

use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Result, bail};
use openraft::async_runtime::WatchReceiver;
use openraft::storage::{RaftLogReader, RaftLogStorage};
use openraft::{Config, LogIdOptionExt, SnapshotPolicy};
use raftlog_openraft::v0_10::{LogStore, Switch};
use raftlog_openraft::{Builder, Postcard};
use redb::Database;
use tokio::sync::oneshot;

use crate::machine::Machine;
use crate::network::Network;
use crate::prometheus;
use crate::redb_log::RedbLog;
use crate::server::{self, Group};
use crate::start::StartRaft;
use crate::types::Types;

#[derive(Clone, Copy, clap::ValueEnum)]
enum Store {
    /// The old application
    Redb,
    /// Imports the redb log at the first start
    Fastlog,
    /// Exports the FastLog, if there is one, and runs on redb
    Rollback,
}

#[derive(clap::Args)]
pub struct Options {
    store: Store,
    id: u64,
    address: SocketAddr,
    dir: PathBuf,
    /// Serve the metrics of FastLog to Prometheus at this address
    #[arg(long)]
    metrics: Option<SocketAddr>,
}

/// These arms are all that differs between a node on redb and a node on FastLog.
pub async fn run(options: Options) -> Result<()> {
    if let Some(address) = options.metrics {
        prometheus::start(address)?;
    }
    let old = options.dir.join("log.redb");
    let builder = LogStore::<Types, Postcard>::builder(options.dir.join("log.fastlog"));
    match options.store {
        Store::Redb => run_on(open_redb(old).await?, &options).await,
        Store::Fastlog => {
            let log = with_redb_names(builder).import_from(old, open_redb).await?;
            run_on(log, &options).await
        }
        Store::Rollback => {
            builder.export_to(&old, open_redb).await?;
            run_on(open_redb(old).await?, &options).await
        }
    }
}

async fn open_redb(path: PathBuf) -> Result<RedbLog> {
    RedbLog::new(Arc::new(Database::create(path)?), "logs", "meta")
}

/// Optional: with these names, `raftlog rollback` can roll back too.
fn with_redb_names(
    builder: Builder<LogStore<Types, Postcard>>,
) -> Builder<LogStore<Types, Postcard>> {
    builder
        .redb_tables("logs", "meta")
        .redb_key("vote")
        .redb_key("committed")
        .redb_key("last_purged")
}

async fn run_on(mut log: impl StartRaft + Clone, options: &Options) -> Result<()> {
    let config = Config {
        heartbeat_interval: 300,
        election_timeout_min: 1000,
        election_timeout_max: 2000,
        // Small numbers, so that a short run purges its log.
        snapshot_policy: SnapshotPolicy::LogsSinceLast(200),
        max_in_snapshot_log_to_keep: 200,
        ..Config::default()
    };
    let config = Arc::new(config.validate()?);
    let found = describe(&mut log).await?;
    let machine = Machine::open(options.dir.join("state.bin"))?;
    let network = Network { group: 0 };
    let raft = log.clone().start(options.id, config, network, machine.clone()).await?;
    let listener = server::listen(options.address)?;
    println!("{found}");

    let mut metrics = raft.metrics();
    tokio::select! {
        result = server::serve(listener, vec![Group { raft: raft.clone(), machine }]) => result?,
        _ = metrics.wait_until(|metrics| metrics.running_state.is_err()) => {
            bail!("Raft stopped: {:?}", raft.metrics().borrow_watched().running_state);
        }
        _ = end_of_input() => {}
    }
    raft.shutdown().await?;
    let left = describe(&mut log).await?;
    // The reader may be gone, which is no reason to panic.
    _ = writeln!(std::io::stdout(), "{left}");
    Ok(())
}

/// The story compares what a node leaves in one store with what it finds in the other.
async fn describe(log: &mut impl RaftLogStorage<Types>) -> Result<String> {
    let state = log.get_log_state().await?;
    let (first, end) = (state.last_purged_log_id.next_index(), state.last_log_id.next_index());
    let vote = log.get_log_reader().await.read_vote().await?;
    let vote = vote.map_or("none".into(), |vote| vote.leader_id.to_string());
    Ok(format!("entries {first}..{end}, vote {vote}"))
}

/// A node stops when its input closes, so it cannot outlive the process that started it.
async fn end_of_input() {
    let (closed, receiver) = oneshot::channel();
    std::thread::spawn(|| closed.send(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    _ = receiver.await;
}
