//! Carries messages between nodes, late and out of order, and lets nothing out of a dead node.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Result, ensure};
use raftlog_vfs::sim::{Dice, Seed};
use tokio::time::{Instant, sleep, sleep_until};

/// One life of a node, from a start to a fault.
///
/// A task cannot be killed as a process can, so a dead node runs on for a moment. Its life ends
/// before its disk is copied, and all that it says is checked against its life after it was said.
/// So whatever a peer or a client has heard, the node did before the copy.
#[derive(Clone, Default)]
pub struct Life {
    has_ended: Arc<AtomicBool>,
}

impl Life {
    pub fn end(&self) {
        self.has_ended.store(true, SeqCst);
    }

    fn check(&self) -> Result<()> {
        ensure!(!self.has_ended.load(SeqCst), "the node is dead");
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Traffic {
    /// An append that can tell the leader how much of its log a follower has.
    Replication,
    /// An append with a configuration that has a single voter.
    Handover,
    /// A vote, or an append that only confirms the leader.
    Other,
}

impl Traffic {
    /// `voters` are those of the last configuration among the entries.
    pub fn of_append(
        has_previous_id: bool,
        entries: usize,
        voters: Option<&[BTreeSet<u64>]>,
    ) -> Traffic {
        match voters {
            Some([only]) if only.len() == 1 => Traffic::Handover,
            _ if has_previous_id || entries > 0 => Traffic::Replication,
            _ => Traffic::Other,
        }
    }
}

pub struct Network<N>(Mutex<State<N>>);

struct State<N> {
    nodes: BTreeMap<u64, (N, Life)>,
    dice: Dice,
    replication_resumes: Instant,
    /// While handovers are lost: whether one was.
    withheld: Option<bool>,
}

impl<N: Clone> Network<N> {
    pub fn new(seed: Seed) -> Network<N> {
        let (nodes, dice) = (BTreeMap::new(), Dice::new(seed));
        Network(Mutex::new(State {
            nodes,
            dice,
            replication_resumes: Instant::now(),
            withheld: None,
        }))
    }

    fn state(&self) -> MutexGuard<'_, State<N>> {
        self.0.lock().expect("not poisoned")
    }

    pub fn connect(&self, id: u64, node: N, life: Life) {
        self.state().nodes.insert(id, (node, life));
    }

    /// Ends the life of a node. From here on nobody hears of it.
    pub fn disconnect(&self, id: u64) -> Option<N> {
        let (node, life) = self.state().nodes.remove(&id)?;
        life.end();
        Some(node)
    }

    pub fn nodes(&self) -> Vec<(u64, N)> {
        self.state().nodes.iter().map(|(id, (node, _))| (*id, node.clone())).collect()
    }

    /// Holds replication back, so that a restarted leader has only its own disk to go by.
    pub fn stall_replication(&self, time: Duration) {
        self.state().replication_resumes = Instant::now() + time;
    }

    pub fn withhold_handover(&self, withholds: bool) {
        self.state().withheld = withholds.then_some(false);
    }

    pub fn has_withheld(&self) -> bool {
        self.state().withheld == Some(true)
    }

    /// Takes a request to node `id`, and brings the answer back.
    pub async fn call<T, F>(&self, id: u64, request: impl FnOnce(N) -> F) -> Result<T>
    where
        F: Future<Output = Result<T>>,
    {
        sleep(self.delay()).await;
        let found = self.state().nodes.get(&id).cloned();
        let (node, life) = found.ok_or(io::Error::from(io::ErrorKind::ConnectionRefused))?;
        let answer = request(node).await?;
        life.check()?;
        sleep(self.delay()).await;
        Ok(answer)
    }

    /// Most messages are quick, and others overtake the few slow ones.
    fn delay(&self) -> Duration {
        let dice = &mut self.state().dice;
        let longest = if dice.below(40) == 0 { 60 } else { 3 };
        Duration::from_millis(dice.below(longest))
    }
}

/// The network as one life of a node sees it.
#[derive(Clone)]
pub struct Link<N> {
    pub network: Arc<Network<N>>,
    pub life: Life,
}

impl<N: Clone + Send + 'static> Link<N> {
    pub async fn send<T, F>(
        &self,
        to: u64,
        traffic: Traffic,
        request: impl FnOnce(N) -> F + Send + 'static,
    ) -> io::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T>> + Send,
    {
        if traffic == Traffic::Handover
            && let Some(withheld) = &mut self.network.state().withheld
        {
            *withheld = true;
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.life.check().map_err(io::Error::other)?;
        let network = self.network.clone();
        // In a task of its own, a message arrives even if its sender has given up or died.
        let delivery = tokio::spawn(async move {
            if traffic == Traffic::Replication {
                let resumes = network.state().replication_resumes;
                sleep_until(resumes).await;
            }
            network.call(to, request).await
        });
        delivery.await?.map_err(io::Error::other)
    }
}

/// One node's connection to another.
pub struct Peer<N> {
    pub link: Link<N>,
    pub id: u64,
}

/// How long a node waits before it tries a dead peer again.
pub const RETRY: Duration = Duration::from_millis(20);
