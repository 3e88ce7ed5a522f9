//! From redb to FastLog and back, node by node, while clients write.

use std::collections::BTreeMap;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use tokio::time::timeout;

use crate::client::{Client, PATIENCE};
use crate::cluster::{Cluster, reserve_port};
use crate::load::Load;
use crate::prometheus;
use crate::raftlog::Raftlog;
use crate::wire::Request;

const REDB: &[&str] = &["node", "redb"];
const FASTLOG: &[&str] = &["node", "fastlog"];
const ROLLBACK: &[&str] = &["node", "rollback"];

pub async fn run() -> Result<()> {
    let raftlog = Raftlog::find().await?;
    let mut cluster = Cluster::new(tempfile::Builder::new().prefix("kv-cluster-").tempdir()?, 4)?;
    let mut client = Client::new(&cluster.nodes);

    println!("1. Three nodes start on redb. Clients write from now until the last step.");
    let mut founders = cluster.nodes.clone();
    founders.remove(&4);
    for (id, node) in &founders {
        cluster.start(*id, REDB).await?;
        println!("   node {id} listens on {}", node.addr);
    }
    client.tell(1, 0, &Request::Initialize(founders)).await?;
    let mut load = Load::start(&cluster.nodes);
    println!("   {} writes acknowledged", load.more(450).await?);

    let mut story = Story { load, client, cluster, raftlog };
    println!("2. One by one, they switch to FastLog.");
    for id in 1..=3 {
        story.switch_to_fastlog(id).await?;
    }
    println!("3. The leader gets kill -9.");
    story.kill_the_leader().await?;
    println!("4. A fourth node, born on FastLog, joins.");
    story.join(4).await?;
    println!("5. One by one, all four go back to redb.");
    for id in 1..=4 {
        story.go_back_to_redb(id).await?;
    }
    println!("6. The clients stop, and every node is checked.");
    story.check().await
}

struct Story {
    load: Load,
    client: Client,
    cluster: Cluster,
    raftlog: Raftlog,
}

impl Story {
    async fn switch_to_fastlog(&mut self, id: u64) -> Result<()> {
        let left = self.stop(id).await?;
        println!("     it imports log.redb when it starts");
        self.restart(id, FASTLOG, &left).await?;
        println!("     on FastLog it finds the same, and catches up");

        // A node that started on its old log would vote with a stale memory. It is tried while the
        // node is down, so that no lock can be the reason for the refusal.
        let left = self.cluster.stop(id).await?;
        let mut old = self.cluster.command(id, REDB)?;
        let old = timeout(PATIENCE, old.stdin(Stdio::null()).output()).await??;
        ensure!(!old.status.success() && old.stdout.is_empty(), "node {id} still starts on redb");
        let said = String::from_utf8_lossy(&old.stderr);
        println!("     on redb it now refuses to start: {}", said.lines().next().unwrap_or(""));
        self.restart(id, FASTLOG, &left).await
    }

    async fn kill_the_leader(&mut self) -> Result<()> {
        let (id, term) = self.leader().await?;
        self.cluster.kill(id).await?;
        println!("   node {id}, leader in term {term}, is dead");
        self.load.more(50).await?;
        let (next, term) = self.leader().await?;
        println!("   node {next} leads in term {term}, and writes go on");
        let found = self.cluster.start(id, FASTLOG).await?;
        println!("   node {id} starts again with {found}");
        self.catch_up(id).await
    }

    async fn join(&mut self, id: u64) -> Result<()> {
        // Once every log has lost its beginning, only a snapshot can bring the new node in.
        for member in 1..id {
            self.client.wait(member, |status| status.purged.is_some()).await?;
        }
        let metrics_port = reserve_port()?;
        let metrics = metrics_port.local_addr()?;
        self.cluster.start(id, &["node", "--metrics", &metrics.to_string(), "fastlog"]).await?;
        self.client.tell_leader(0, &Request::Join(id, self.cluster.nodes[&id].clone())).await?;
        let status = self.client.wait(id, |status| status.applied.is_some()).await?;
        ensure!(status.snapshots_installed > 0, "node {id} joined without a snapshot");
        println!("   node {id} installed a snapshot, and votes");
        self.catch_up(id).await?;
        let text = prometheus::scrape(metrics).await?;
        let syncs =
            text.lines().find(|line| line.starts_with("fastlog_sync_duration_seconds_count"));
        println!("   its metrics have {}", syncs.context("the metrics have no syncs")?);
        Ok(())
    }

    async fn go_back_to_redb(&mut self, id: u64) -> Result<()> {
        let left = self.stop(id).await?;
        let dir = self.cluster.dir(id);
        self.raftlog.run(&dir, "verify log.fastlog").await?;
        println!("     it exports log.fastlog when it starts");
        self.restart(id, ROLLBACK, &left).await?;
        let left = self.cluster.stop(id).await?;
        self.raftlog.run(&dir, "verify log.redb").await?;
        self.restart(id, REDB, &left).await?;
        println!("     the old application finds the same, and catches up");
        Ok(())
    }

    async fn check(mut self) -> Result<()> {
        let acknowledged = self.load.stop().await?;
        // The node that acknowledged the last write has applied them all.
        let mut applied = None;
        for id in 1..=4 {
            applied = applied.max(self.client.status(id).await?.applied);
        }
        for id in 1..=4 {
            self.client.wait(id, |status| status.applied >= applied).await?;
            let values: BTreeMap<String, String> = self.client.ask(id, 0, &Request::Values).await?;
            let lost = acknowledged.iter().find(|put| values.get(&put.key) != Some(&put.value));
            ensure!(lost.is_none(), "node {id} lost {lost:?}");
            println!("   node {id} has all {} acknowledged writes", acknowledged.len());
        }
        for id in 1..=4 {
            self.cluster.stop(id).await?;
        }
        Ok(())
    }

    /// Stops a node, and sees that the others go on without it.
    async fn stop(&mut self, id: u64) -> Result<String> {
        let left = self.cluster.stop(id).await?;
        println!("   node {id} stops with {left}");
        self.load.more(20).await?;
        Ok(left)
    }

    /// Starts a node, which must find the log that it `left`.
    async fn restart(&mut self, id: u64, store: &[&str], left: &str) -> Result<()> {
        let found = self.cluster.start(id, store).await?;
        ensure!(found == left, "node {id} left {left}, but found {found}");
        self.catch_up(id).await
    }

    /// Lets the clients write on, and waits until the node has those writes too.
    async fn catch_up(&mut self, id: u64) -> Result<()> {
        let total = self.load.more(50).await?;
        // Each write is an entry, and the log begins with entries that are no writes.
        self.client.wait(id, |status| status.applied > Some(total as u64)).await?;
        Ok(())
    }

    /// The id and term of the newest leader.
    async fn leader(&mut self) -> Result<(u64, u64)> {
        let newest = async {
            loop {
                // A write shows that there is a leader, although it may fall at once.
                self.load.more(1).await?;
                let mut leaders = Vec::new();
                for &id in self.cluster.running.keys() {
                    let status = self.client.status(id).await?;
                    leaders.extend(status.leads.then_some((id, status.term)));
                }
                if let Some(leader) = leaders.into_iter().max_by_key(|(_, term)| *term) {
                    return Ok(leader);
                }
            }
        };
        timeout(PATIENCE, newest).await.context("no node leads")?
    }
}
