//! The steps of an operator, and the client that goes on writing meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use openraft::{BasicNode, RaftMetrics};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::network::Network;
use crate::node::{Held, Node, Program};
use crate::stores::Store;

const IDS: [u64; 3] = [1, 2, 3];

pub async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    while !is_so().await {
        assert!(start.elapsed() < Duration::from_secs(60), "waited in vain until {what}");
        sleep(Duration::from_millis(10)).await;
    }
}

fn pair(number: u64) -> (String, String) {
    (format!("key {number}"), format!("value {number}"))
}

/// Writes one pair after the other, and counts those that a leader has acknowledged.
async fn client<S: Store>(network: Network<S::Types>, acknowledged: Arc<AtomicU64>) {
    for id in IDS.into_iter().cycle() {
        while let Ok(raft) = network.node(id) {
            let (key, value) = pair(acknowledged.load(SeqCst));
            let write = timeout(Duration::from_secs(2), raft.client_write(S::set(key, value)));
            let Ok(Ok(_)) = write.await else { break };
            acknowledged.fetch_add(1, SeqCst);
            sleep(Duration::from_millis(5)).await;
        }
        sleep(Duration::from_millis(10)).await;
    }
}

struct Cluster<S: Store> {
    dirs: BTreeMap<u64, TempDir>,
    network: Network<S::Types>,
    running: BTreeMap<u64, Node<S>>,
    stopped: BTreeMap<u64, Held>,
    acknowledged: Arc<AtomicU64>,
}

impl<S: Store> Cluster<S> {
    async fn start(&mut self, id: u64, program: Program) {
        let started = Node::<S>::start(id, self.dirs[&id].path(), program, self.network.clone());
        let (node, held) = started.await.unwrap();
        if let Some(before) = self.stopped.remove(&id) {
            assert_eq!(held, before, "the log of node {id} in {program:?}");
        }
        self.network.connect(id, node.raft.clone());
        self.running.insert(id, node);
    }

    async fn stop(&mut self, id: u64) {
        self.network.disconnect(id);
        let held = self.running.remove(&id).unwrap().stop().await;
        self.stopped.insert(id, held);
    }

    fn metrics(&self, id: u64) -> RaftMetrics<u64, BasicNode> {
        self.running[&id].raft.metrics().borrow().clone()
    }

    /// Waits for more writes, and then until every running node has all that were ever acknowledged.
    async fn takes_writes(&self, count: u64) {
        let goal = self.acknowledged.load(SeqCst) + count;
        until("writes are acknowledged", async || self.acknowledged.load(SeqCst) >= goal).await;
        self.has_every_write().await;
    }

    async fn has_every_write(&self) {
        let count = self.acknowledged.load(SeqCst);
        for (id, node) in &self.running {
            let (last, _) = pair(count - 1);
            until("a node catches up", async || node.store.get(&last).await.is_some()).await;
            for (key, value) in (0..count).map(pair) {
                assert_eq!(node.store.get(&key).await, Some(value), "node {id}");
            }
        }
    }

    /// Each running node takes a snapshot and purges its log.
    async fn purge(&self) {
        for (&id, node) in &self.running {
            let applied = self.metrics(id).last_applied;
            node.raft.trigger().snapshot().await.unwrap();
            until("the log is purged", async || self.metrics(id).purged >= applied).await;
        }
    }

    /// One of the three is the leader when its turn comes.
    async fn restart_one_by_one(&mut self, program: Program) {
        for id in IDS {
            self.stop(id).await;
            self.takes_writes(10).await;
            self.start(id, program).await;
            self.takes_writes(10).await;
        }
    }
}

pub async fn there_and_back<S: Store>() {
    let mut cluster = Cluster::<S> {
        dirs: IDS.map(|id| (id, TempDir::new().unwrap())).into(),
        network: Network::default(),
        running: BTreeMap::new(),
        stopped: BTreeMap::new(),
        acknowledged: Arc::default(),
    };
    for id in IDS {
        cluster.start(id, Program::Old).await;
    }
    cluster.running[&1].raft.initialize(BTreeSet::from(IDS)).await.unwrap();
    let client =
        tokio::spawn(client::<S>(cluster.network.clone(), Arc::clone(&cluster.acknowledged)));
    cluster.takes_writes(20).await;
    cluster.purge().await;
    // More entries than an import or an export reads at once.
    cluster.takes_writes(300).await;

    cluster.restart_one_by_one(Program::OnFastLog).await;

    // The others purge what node 3 misses, so it can only catch up by a snapshot.
    cluster.stop(3).await;
    let old = Node::<S>::start(3, cluster.dirs[&3].path(), Program::Old, cluster.network.clone());
    assert!(old.await.is_err(), "the old program has started on a stale log");
    cluster.takes_writes(20).await;
    cluster.purge().await;
    let purged = cluster.metrics(1).purged.min(cluster.metrics(2).purged);
    cluster.start(3, Program::OnFastLog).await;
    until("node 3 has a snapshot", async || cluster.metrics(3).purged >= purged).await;
    cluster.takes_writes(300).await;

    cluster.restart_one_by_one(Program::Back).await;
    cluster.purge().await;
    cluster.takes_writes(20).await;

    // The old program needs nothing but its own store.
    for id in IDS {
        cluster.stop(id).await;
        std::fs::remove_dir_all(cluster.dirs[&id].path().join("log.fastlog.exported")).unwrap();
    }
    for id in IDS {
        cluster.start(id, Program::Old).await;
    }
    cluster.takes_writes(20).await;

    client.abort();
    assert!(client.await.unwrap_err().is_cancelled());
    cluster.has_every_write().await;
    for id in IDS {
        cluster.stop(id).await;
    }
    println!("each node has all {} acknowledged writes", cluster.acknowledged.load(SeqCst));
}
