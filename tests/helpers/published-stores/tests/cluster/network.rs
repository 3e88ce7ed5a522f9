//! Calls between the nodes of one process.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use openraft::{BasicNode, Raft, RaftNetwork, RaftNetworkFactory};

use crate::stores::Types;

type Answer<T, E = RaftError<u64>> = Result<T, RPCError<u64, BasicNode, E>>;

/// The nodes that are running.
#[derive(Clone, Default)]
pub struct Network<C: Types>(Arc<Mutex<BTreeMap<u64, Raft<C>>>>);

impl<C: Types> Network<C> {
    pub fn connect(&self, id: u64, raft: Raft<C>) {
        self.0.lock().unwrap().insert(id, raft);
    }

    pub fn disconnect(&self, id: u64) {
        self.0.lock().unwrap().remove(&id);
    }

    pub fn node(&self, id: u64) -> Result<Raft<C>, Unreachable> {
        let found = self.0.lock().unwrap().get(&id).cloned();
        found.ok_or_else(|| Unreachable::new(&io::Error::other("the node is stopped")))
    }
}

impl<C: Types> RaftNetworkFactory<C> for Network<C> {
    type Network = Peer<C>;

    async fn new_client(&mut self, id: u64, _: &BasicNode) -> Peer<C> {
        Peer { id, network: self.clone() }
    }
}

pub struct Peer<C: Types> {
    id: u64,
    network: Network<C>,
}

impl<C: Types> RaftNetwork<C> for Peer<C> {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<C>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let answer = self.network.node(self.id)?.append_entries(request).await;
        Ok(answer.map_err(|error| RemoteError::new(self.id, error))?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        let answer = self.network.node(self.id)?.vote(request).await;
        Ok(answer.map_err(|error| RemoteError::new(self.id, error))?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<C>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        let answer = self.network.node(self.id)?.install_snapshot(request).await;
        Ok(answer.map_err(|error| RemoteError::new(self.id, error))?)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(Duration::from_millis(50)))
    }
}
