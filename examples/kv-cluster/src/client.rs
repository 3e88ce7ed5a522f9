//! A client that finds the leader by itself.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use openraft::BasicNode;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout};

use crate::wire::{Connection, Request, Status};

/// How long anything may take. Only a failure waits that long.
pub const PATIENCE: Duration = Duration::from_secs(90);
/// The time between two tries.
pub const PAUSE: Duration = Duration::from_millis(20);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Client {
    nodes: BTreeMap<u64, Connection>,
    /// For each group, the node that last led it.
    leaders: HashMap<usize, u64>,
}

impl Client {
    /// The nodes are numbered from 1, without gaps.
    pub fn new(nodes: &BTreeMap<u64, BasicNode>) -> Client {
        let nodes = nodes.iter().map(|(id, node)| (*id, Connection::new(node))).collect();
        Client { nodes, leaders: HashMap::new() }
    }

    pub async fn ask<T>(&mut self, id: u64, group: usize, request: &Request) -> Result<T>
    where
        T: DeserializeOwned,
    {
        let node = self.nodes.get_mut(&id).context("no such node")?;
        let answer = async { anyhow::Ok(timeout(CALL_TIMEOUT, node.call(group, request)).await??) };
        answer.await.with_context(|| format!("node {id} does not answer"))
    }

    /// Has one node carry out a request.
    pub async fn tell(&mut self, id: u64, group: usize, request: &Request) -> Result<()> {
        let answer: Result<(), String> = self.ask(id, group, request).await?;
        answer.map_err(|refusal| anyhow!("node {id} refuses: {refusal}"))
    }

    /// Tries node after node until one acknowledges the request, which must be safe to repeat.
    pub async fn tell_leader(&mut self, group: usize, request: &Request) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        let count = self.nodes.len() as u64;
        loop {
            let id = *self.leaders.entry(group).or_insert(group as u64 % count + 1);
            match self.tell(id, group, request).await {
                Err(_) if Instant::now() < deadline => self.leaders.insert(group, id % count + 1),
                result => return result.context("found no leader"),
            };
            sleep(PAUSE).await;
        }
    }

    pub async fn status(&mut self, id: u64) -> Result<Status> {
        self.ask(id, 0, &Request::Status).await
    }

    /// Waits until the status of a node is the wanted one.
    pub async fn wait(&mut self, id: u64, wanted: impl Fn(&Status) -> bool) -> Result<Status> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            match self.status(id).await {
                Ok(status) if wanted(&status) => return Ok(status),
                _ if Instant::now() < deadline => sleep(PAUSE).await,
                last => return Err(anyhow!("node {id} is stuck: {last:?}")),
            }
        }
    }
}
