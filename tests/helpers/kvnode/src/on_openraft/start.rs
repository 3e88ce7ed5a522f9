//! Starts Raft on either log store.

use std::sync::Arc;

use anyhow::Result;
use openraft::storage::RaftLogStorage;
use openraft::{Config, Raft};
use raftlog_openraft::{LogStore, Postcard};

use super::Types;
use super::state_machine::StateMachine;
use crate::member::ClusterSettings;
use crate::tables::RedbLog;

pub trait StartRaft: RaftLogStorage<Types> + Sized {
    async fn start(
        self,
        id: u64,
        config: Arc<Config>,
        network: ClusterSettings,
        machine: StateMachine,
    ) -> Result<Raft<Types>> {
        Ok(Raft::new(id, config, network, self, machine).await?)
    }
}

impl StartRaft for RedbLog {}

impl StartRaft for LogStore<Types, Postcard> {
    async fn start(
        self,
        id: u64,
        config: Arc<Config>,
        network: ClusterSettings,
        machine: StateMachine,
    ) -> Result<Raft<Types>> {
        Ok(self.start_raft(Raft::new, id, config, network, machine).await?)
    }
}
