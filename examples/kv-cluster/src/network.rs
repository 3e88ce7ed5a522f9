//! How a Raft group calls its peers.

use std::io;
use std::time::Duration;

use openraft::BasicNode;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use openraft::raft::{SnapshotResponse, VoteRequest, VoteResponse};
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::machine::{Snapshot, State};
use crate::types::{Types, Vote};
use crate::wire::{Connection, Rejection, Request};

/// openraft leaves it to the network to give up on a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Network {
    pub group: usize,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Peer {
        Peer { group: self.group, connection: Connection::new(node) }
    }
}

pub struct Peer {
    group: usize,
    connection: Connection,
}

impl Peer {
    async fn call<T: DeserializeOwned>(&mut self, request: Request) -> io::Result<T> {
        let call = self.connection.call::<Result<T, String>>(self.group, &request);
        timeout(CALL_TIMEOUT, call).await??.map_err(io::Error::other)
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = State;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let answer = self.call::<Result<_, Rejection>>(Request::Append(request)).await;
        Ok(answer.map_err(|error| Unreachable::new(&error))?.map_err(Into::into))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call(Request::Vote(request)).await.map_err(|error| Unreachable::new(&error))?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let request = Request::Snapshot(vote, snapshot.snapshot);
        Ok(self.call(request).await.map_err(|error| Unreachable::new(&error))?)
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::from_millis(100))))
    }
}
