//! How a node answers peers and clients.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, Result};
use openraft::async_runtime::WatchReceiver;
use openraft::{BasicNode, ChangeMembers};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::machine::Machine;
use crate::types::Raft;
use crate::wire::{Rejection, Request, Status, Stream};

pub struct Group {
    pub raft: Raft,
    pub machine: Machine,
}

pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v4()?;
    // The story holds the port too, so that nobody takes it while the node is down.
    socket.set_reuseport(true)?;
    // Otherwise closed connections keep other programs off the port for a minute.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(1024)
}

/// Ends only with an error.
pub async fn serve(listener: TcpListener, groups: Vec<Group>) -> Result<()> {
    let groups: Arc<[Group]> = groups.into();
    let mut connections = JoinSet::new();
    loop {
        let (socket, _) = listener.accept().await?;
        connections.spawn(answer(socket, groups.clone()));
        while connections.try_join_next().is_some() {}
    }
}

async fn answer(socket: TcpStream, groups: Arc<[Group]>) -> Result<()> {
    let mut stream = Stream::new(socket)?;
    loop {
        let (group, request): (usize, Request) = stream.receive().await?;
        let Group { raft, machine } = groups.get(group).context("no such group")?;
        match request {
            Request::Append(request) => {
                let answer = with_text(raft.append_entries(request).await);
                stream.send(&answer.map(|appended| appended.map_err(Rejection::from))).await
            }
            Request::Vote(request) => stream.send(&with_text(raft.vote(request).await)).await,
            Request::Snapshot(vote, state) => {
                let installed = raft.install_full_snapshot(vote, state.into_snapshot()).await;
                stream.send(&with_text(installed)).await
            }
            Request::Initialize(nodes) => stream.send(&done(raft.initialize(nodes).await)).await,
            Request::Join(id, node) => stream.send(&done(join(raft, id, node).await)).await,
            Request::Put(put) => stream.send(&done(raft.client_write(put).await)).await,
            Request::Status => stream.send(&status(raft, machine).await).await,
            Request::Values => {
                let values = machine.state.lock().await.values.clone();
                stream.send(&values).await
            }
        }?;
    }
}

fn with_text<T>(result: Result<T, impl ToString>) -> Result<T, String> {
    result.map_err(|error| error.to_string())
}

fn done<T>(result: Result<T, impl ToString>) -> Result<(), String> {
    with_text(result).map(drop)
}

async fn join(raft: &Raft, id: u64, node: BasicNode) -> Result<()> {
    raft.add_learner(id, node, true).await?;
    raft.change_membership(ChangeMembers::AddVoterIds([id].into()), false).await?;
    Ok(())
}

async fn status(raft: &Raft, machine: &Machine) -> Status {
    let metrics = raft.metrics().borrow_watched().clone();
    let applied = machine.state.lock().await.applied;
    Status {
        leads: metrics.state.is_leader(),
        term: metrics.current_term,
        applied: applied.map(|id| id.index),
        purged: metrics.purged.map(|id| id.index),
        snapshots_installed: *machine.installed.lock().await,
    }
}
