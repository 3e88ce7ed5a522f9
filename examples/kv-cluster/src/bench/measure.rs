//! A cluster on one store, and clients that each wait for a write before they send the next.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use tokio::io::AsyncWriteExt;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::stores::Store;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::types::Put;
use crate::wire::{Request, Status};

pub const VALUE_BYTES: usize = 128;
/// Few keys keep the snapshots small.
const KEYS: usize = 100;
/// Lets the cluster that ran before come to rest.
const WARM_UP: Duration = Duration::from_millis(30);

pub struct Sample {
    /// Acknowledged writes a second.
    pub rate: f64,
    /// Syncs for one write, on each node. Only FastLog counts them.
    pub syncs: Vec<f64>,
}

pub struct Contender {
    groups: usize,
    cluster: Cluster,
    /// Each is a client and its place: it takes the groups in turn.
    writers: Vec<(Client, usize)>,
}

impl Contender {
    pub async fn start(dir: &Path, store: Store, groups: usize, clients: usize) -> Result<Self> {
        let root = tempfile::Builder::new().prefix("kv-bench-").tempdir_in(dir)?;
        let mut cluster = Cluster::new(root, 3)?;
        let name = store.to_possible_value().context("a store without a name")?;
        for id in 1..=3 {
            cluster.start(id, &["bench-node", name.get_name(), &groups.to_string()]).await?;
        }
        // The leaders are spread over the nodes, where a client looks first.
        let mut admin = Client::new(&cluster.nodes);
        for group in 0..groups {
            admin.tell(leader(group), group, &Request::Initialize(cluster.nodes.clone())).await?;
        }
        for group in 0..groups {
            admin.tell_leader(group, &put(0)).await?;
        }
        let writer = |number| (Client::new(&cluster.nodes), number * groups / clients);
        let writers = (0..clients).map(writer).collect();
        Ok(Contender { groups, cluster, writers })
    }

    pub async fn measure(&mut self, time: Duration) -> Result<Sample> {
        write_for(WARM_UP, &mut self.writers, self.groups).await?;
        let before = syncs(&mut self.cluster).await?;
        let start = Instant::now();
        let writes = write_for(time, &mut self.writers, self.groups).await? as f64;
        let rate = writes / start.elapsed().as_secs_f64();
        let after = syncs(&mut self.cluster).await?;
        let each = after.iter().zip(before).map(|(after, before)| (after - before) as f64 / writes);
        Ok(Sample { rate, syncs: each.collect() })
    }

    pub async fn finish(mut self) -> Result<()> {
        // An election would count against the store that happened to meet it.
        let mut admin = Client::new(&self.cluster.nodes);
        for group in 0..self.groups {
            let status: Status = admin.ask(leader(group), group, &Request::Status).await?;
            ensure!(status.leads, "group {group} changed its leader; try a quieter machine");
        }
        for id in 1..=3 {
            self.cluster.kill(id).await?;
        }
        Ok(())
    }
}

fn leader(group: usize) -> u64 {
    group as u64 % 3 + 1
}

fn put(n: usize) -> Request {
    Request::Put(Put { key: format!("key-{}", n % KEYS), value: value(n) })
}

/// Hex digits without a pattern, so that no store gains much by compression.
fn value(n: usize) -> String {
    let random = RandomState::new();
    (0..VALUE_BYTES / 16).map(|part| format!("{:016x}", random.hash_one((n, part)))).collect()
}

/// Returns the count of writes.
async fn write_for(
    time: Duration,
    writers: &mut Vec<(Client, usize)>,
    groups: usize,
) -> Result<usize> {
    let end = Instant::now() + time;
    let write = |(mut client, first): (Client, usize)| async move {
        let mut n = first;
        while n == first || Instant::now() < end {
            client.tell_leader(n % groups, &put(n)).await?;
            n += 1;
        }
        anyhow::Ok(((client, n), n - first))
    };
    let tasks: JoinSet<_> = writers.drain(..).map(write).collect();
    let mut total = 0;
    for ended in tasks.join_all().await {
        let (writer, writes) = ended?;
        writers.push(writer);
        total += writes;
    }
    Ok(total)
}

/// The syncs so far, of each node that counts them.
async fn syncs(cluster: &mut Cluster) -> Result<Vec<u64>> {
    let mut counts = Vec::new();
    for process in cluster.running.values_mut() {
        process.child.stdin.as_mut().context("no pipe")?.write_all(b"\n").await?;
        let line = process.line().await?;
        if !line.is_empty() {
            counts.push(line.parse()?);
        }
    }
    Ok(counts)
}
