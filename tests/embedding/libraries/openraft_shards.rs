//! The manual's example for many groups, on openraft 0.9.

use std::io::Cursor;
use std::sync::Arc;

use openraft::storage::RaftStateMachine;
use openraft::{Config, Raft, RaftNetworkFactory};
use raftlog_openraft::{Groups, LogStore, Postcard};

openraft::declare_raft_types!(pub Types: D = (String, String), R = String);

type Log = Groups<LogStore<Types, Postcard>>;

/// Starts the replica of `shard` on the node `id`. `log` is from `LogStore::builder(path).open_groups()`.
pub async fn start_replica(
    log: &Log,
    shard: u64,
    id: u64,
    config: Arc<Config>,
    network: impl RaftNetworkFactory<Types>,
    mut machine: impl RaftStateMachine<Types>,
) -> Result<Raft<Types>, Box<dyn std::error::Error>> {
    let name = shard.to_string();
    // A replica that has applied entries must find its log.
    let store = match machine.applied_state().await? {
        (Some(_), _) => log.open(&name).await?,
        (None, _) => log.open_or_create(&name).await?,
    };
    store.record_members(&mut machine).await?;
    Ok(store.start_raft(Raft::new, id, config, network, machine).await?)
}

/// The shard whose snapshot would free the most space.
pub fn largest_shard(log: &Log) -> Option<String> {
    log.names().into_iter().max_by_key(|name| log.live_bytes(name))
}
