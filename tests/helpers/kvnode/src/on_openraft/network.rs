//! The messages between the members. A sole voter sends none.

use anyhow::Result;
use openraft::error::{Infallible, InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{AnyError, BasicNode, Raft, RaftNetwork, RaftNetworkFactory};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Types;
use crate::member::{ClusterSettings, read_answer, send};

type Reply<T, E = Infallible> = Result<T, RPCError<u64, BasicNode, RaftError<u64, E>>>;

#[derive(Serialize, Deserialize)]
enum Message {
    Append(AppendEntriesRequest<Types>),
    Snapshot(InstallSnapshotRequest<Types>),
    Vote(VoteRequest<u64>),
}

pub async fn receive(raft: &Raft<Types>, message: &[u8]) -> Result<Vec<u8>> {
    Ok(match postcard::from_bytes(message)? {
        Message::Append(request) => postcard::to_stdvec(&raft.append_entries(request).await?)?,
        Message::Snapshot(request) => postcard::to_stdvec(&raft.install_snapshot(request).await?)?,
        Message::Vote(request) => postcard::to_stdvec(&raft.vote(request).await?)?,
    })
}

impl RaftNetworkFactory<Types> for ClusterSettings {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, _: &BasicNode) -> Peer {
        Peer { id, port: self.port_of(id) }
    }
}

#[derive(Clone, Copy)]
pub struct Peer {
    id: u64,
    port: u16,
}

impl Peer {
    async fn call<T: DeserializeOwned>(self, message: Message) -> Result<T> {
        let bytes = postcard::to_stdvec(&message)?;
        let exchange = move || read_answer(send(self.port, self.id, &bytes)?);
        Ok(postcard::from_bytes(&tokio::task::spawn_blocking(exchange).await??)?)
    }
}

fn unreachable(error: anyhow::Error) -> Unreachable {
    Unreachable::new(&AnyError::error(error))
}

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendEntriesResponse<u64>> {
        Ok(self.call(Message::Append(request)).await.map_err(unreachable)?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Reply<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        Ok(self.call(Message::Snapshot(request)).await.map_err(unreachable)?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Reply<VoteResponse<u64>> {
        Ok(self.call(Message::Vote(request)).await.map_err(unreachable)?)
    }
}
