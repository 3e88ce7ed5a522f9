//! Starts Raft on any of the example's log stores.

use std::sync::Arc;

use anyhow::Result;
use openraft::Config;
use openraft::storage::RaftLogStorage;
use raftlog_openraft::Codec;
use raftlog_openraft::v0_10::LogStore;

use crate::machine::Machine;
use crate::network::Network;
use crate::redb_log::RedbLog;
use crate::types::{Raft, Types};

pub trait StartRaft: RaftLogStorage<Types> + Sized {
    async fn start(
        self,
        id: u64,
        config: Arc<Config>,
        network: Network,
        machine: Machine,
    ) -> Result<Raft> {
        Ok(Raft::new(id, config, network, self, machine).await?)
    }
}

impl StartRaft for RedbLog {}

/// With the node's id, `raftlog compare` can tell a learner from a voter. With the members, `raftlog recover` can
/// plan for a log whose membership entries are purged.
impl<K: Codec> StartRaft for LogStore<Types, K> {
    async fn start(
        self,
        id: u64,
        config: Arc<Config>,
        network: Network,
        mut machine: Machine,
    ) -> Result<Raft> {
        self.record_members(&mut machine).await?;
        Ok(self.start_raft(Raft::new, id, config, network, machine).await?)
    }
}
