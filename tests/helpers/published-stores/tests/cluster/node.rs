//! The three versions of the program. They differ only in how they open the log.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::RaftLogStorage;
use openraft::{Config, LogId, Raft, SnapshotPolicy, Vote};
use raftlog_openraft::{Adaptor, Json, LogStore, Switch};

use crate::network::Network;
use crate::stores::Store;
use crate::story::until;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Program {
    Old,
    OnFastLog,
    Back,
}

/// What a log must still hold after a move.
#[derive(Debug, PartialEq)]
pub struct Held {
    vote: Option<Vote<u64>>,
    purged: Option<LogId<u64>>,
    last: Option<LogId<u64>>,
    entries: Vec<serde_json::Value>,
}

async fn held<S: Store>(log: &mut impl RaftLogStorage<S::Types>) -> Held {
    let ends = log.get_log_state().await.unwrap();
    let entries = log.try_get_log_entries(..).await.unwrap();
    Held {
        vote: log.read_vote().await.unwrap(),
        purged: ends.last_purged_log_id,
        last: ends.last_log_id,
        entries: entries.iter().map(|entry| serde_json::to_value(entry).unwrap()).collect(),
    }
}

pub struct Node<S: Store> {
    pub raft: Raft<S::Types>,
    pub store: S,
    fastlog: Option<LogStore<S::Types, Json>>,
}

impl<S: Store> Node<S> {
    /// Returns the node, and what its log held before it ran.
    pub async fn start(
        id: u64,
        dir: &Path,
        program: Program,
        network: Network<S::Types>,
    ) -> Result<(Node<S>, Held), Box<dyn Error>> {
        let config = Arc::new(Config {
            heartbeat_interval: 200,
            election_timeout_min: 600,
            election_timeout_max: 1200,
            install_snapshot_timeout: 10_000,
            // The story decides when.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: 0,
            ..Config::default()
        });
        let (old, state) = (dir.join("db"), dir.join("state"));
        let open = |path| async { S::open(path).await.map(|store| Adaptor::new(store).0) };
        let builder =
            LogStore::<S::Types, Json>::builder(dir.join("log.fastlog")).other_tables_to(&state);

        if program == Program::OnFastLog {
            let mut log = builder.allow_lossy_codec().import_from(old, open).await?;
            let store = S::open(state).await?;
            let (_, machine) = Adaptor::new(store.clone());
            let held = held::<S>(&mut log).await;
            let raft = log.start_raft(Raft::new, id, config, network, machine).await?;
            return Ok((Node { raft, store, fastlog: Some(log) }, held));
        }
        if program == Program::Back {
            builder.export_to(&old, open).await?;
        }
        let store = S::open(old).await?;
        let (mut log, machine) = Adaptor::new(store.clone());
        let held = held::<S>(&mut log).await;
        let raft = Raft::new(id, config, network, log, machine).await?;
        Ok((Node { raft, store, fastlog: None }, held))
    }

    /// Closes all files, as the end of a process would. Returns what the log holds.
    pub async fn stop(self) -> Held {
        self.raft.shutdown().await.unwrap();
        until("the tasks of the node end", async || self.store.is_last_handle()).await;
        let Some(mut log) = self.fastlog else {
            return held::<S>(&mut Adaptor::new(self.store).0).await;
        };
        let held = held::<S>(&mut log).await;
        log.close().await.unwrap();
        held
    }
}
