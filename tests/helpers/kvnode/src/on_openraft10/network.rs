//! The messages between the members.

use anyhow::Result;
use openraft10::EmptyNode;
use openraft10::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft10::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft10::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft10::type_config::alias::{LogIdOf, SnapshotMetaOf, VoteOf};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Raft, Snapshot, Types};
use crate::member::{ClusterSettings, read_answer, send};

#[derive(Serialize, Deserialize)]
enum Message {
    Append(AppendEntriesRequest<Types>),
    Snapshot(VoteOf<Types>, SnapshotMetaOf<Types>, Vec<u8>),
    Vote(VoteRequest<Types>),
}

/// An [`AppendError`], which has no encoding of its own.
#[derive(Serialize, Deserialize)]
enum Rejection {
    Conflict(LogIdOf<Types>),
    HigherVote(VoteOf<Types>),
}

pub async fn receive(raft: &Raft, message: &[u8]) -> Result<Vec<u8>> {
    Ok(match postcard::from_bytes(message)? {
        Message::Append(request) => {
            let answer = raft.append_entries(request).await?.map_err(|error| match error {
                AppendError::Conflict { log_id, .. } => Rejection::Conflict(log_id),
                AppendError::HigherVote(vote) => Rejection::HigherVote(vote),
            });
            postcard::to_stdvec(&answer)?
        }
        Message::Snapshot(vote, meta, snapshot) => postcard::to_stdvec(
            &raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await?,
        )?,
        Message::Vote(request) => postcard::to_stdvec(&raft.vote(request).await?)?,
    })
}

impl RaftNetworkFactory<Types> for ClusterSettings {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, _: &EmptyNode) -> Peer {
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

fn unreachable(error: anyhow::Error) -> Unreachable<Types> {
    Unreachable::new(&std::io::Error::other(error))
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let answer: Result<_, Rejection> =
            self.call(Message::Append(request)).await.map_err(unreachable)?;
        Ok(answer.map_err(|rejection| match rejection {
            Rejection::Conflict(log_id) => AppendError::Conflict { log_id, hint: None },
            Rejection::HigherVote(vote) => AppendError::HigherVote(vote),
        }))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.call(Message::Vote(request)).await.map_err(unreachable)?)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let message = Message::Snapshot(vote, snapshot.meta, snapshot.snapshot);
        Ok(self.call(message).await.map_err(unreachable)?)
    }
}
