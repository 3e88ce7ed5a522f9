//! What nodes and clients say to each other: postcard behind a length, over TCP.

use std::collections::BTreeMap;
use std::io;

use openraft::BasicNode;
use openraft::raft::{AppendEntriesRequest, AppendError, ConflictHint, VoteRequest};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::machine::State;
use crate::types::{LogId, Put, Types, Vote};

const LARGEST_MESSAGE: u32 = 64 << 20;

/// Travels with the number of its Raft group. The story has only group 0.
#[derive(Serialize, Deserialize)]
pub enum Request {
    // From peers. The answer is openraft's own, or an error as text.
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<Types>),
    Snapshot(Vote, State),
    // From clients. The answer is a `Result<(), String>`.
    Initialize(BTreeMap<u64, BasicNode>),
    Join(u64, BasicNode),
    Put(Put),
    /// The answer is a [`Status`].
    Status,
    /// The answer is the node's whole map.
    Values,
}

/// openraft's `AppendError`, which has no encoding of its own.
#[derive(Serialize, Deserialize)]
pub enum Rejection {
    Conflict { log_id: LogId, hint: Option<Vec<LogId>> },
    HigherVote(Vote),
}

impl From<AppendError<Types>> for Rejection {
    fn from(error: AppendError<Types>) -> Rejection {
        match error {
            AppendError::Conflict { log_id, hint } => {
                Rejection::Conflict { log_id, hint: hint.map(|hint| hint.log_ids) }
            }
            AppendError::HigherVote(vote) => Rejection::HigherVote(vote),
        }
    }
}

impl From<Rejection> for AppendError<Types> {
    fn from(rejection: Rejection) -> AppendError<Types> {
        match rejection {
            Rejection::Conflict { log_id, hint } => {
                AppendError::Conflict { log_id, hint: hint.map(ConflictHint::new) }
            }
            Rejection::HigherVote(vote) => AppendError::HigherVote(vote),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Status {
    pub leads: bool,
    pub term: u64,
    pub applied: Option<u64>,
    pub purged: Option<u64>,
    pub snapshots_installed: u64,
}

pub struct Stream(BufReader<TcpStream>);

impl Stream {
    pub fn new(socket: TcpStream) -> io::Result<Stream> {
        socket.set_nodelay(true)?;
        Ok(Stream(BufReader::new(socket)))
    }

    pub async fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let mut frame = vec![0; 4];
        postcard::to_extend(message, &mut frame).map_err(io::Error::other)?;
        let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
        frame[..4].copy_from_slice(&length.to_be_bytes());
        self.0.write_all(&frame).await
    }

    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let length = self.0.read_u32().await?;
        if length > LARGEST_MESSAGE {
            return Err(io::Error::other(format!("a message of {length} bytes is too long")));
        }
        let mut bytes = vec![0; length as usize];
        self.0.read_exact(&mut bytes).await?;
        postcard::from_bytes(&bytes).map_err(io::Error::other)
    }
}

/// Connects when it is needed, and again after a failure.
pub struct Connection {
    address: String,
    idle: Option<Stream>,
}

impl Connection {
    pub fn new(node: &BasicNode) -> Connection {
        Connection { address: node.addr.clone(), idle: None }
    }

    pub async fn call<T>(&mut self, group: usize, request: &Request) -> io::Result<T>
    where
        T: DeserializeOwned,
    {
        // A call that fails or times out drops the stream, so no later call gets its answer.
        let mut stream = match self.idle.take() {
            Some(stream) => stream,
            None => Stream::new(TcpStream::connect(&self.address).await?)?,
        };
        stream.send(&(group, request)).await?;
        let answer = stream.receive().await?;
        self.idle = Some(stream);
        Ok(answer)
    }
}
