//! Restarts in a cluster of openraft with its default timeouts and backoff.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, Raft, RaftLogReader};
use raftlog_openraft::{Fill, LogStore, Postcard};
use raftlog_vfs::sim::{Profile, SimClock, SimFs};

use super::openraft_cluster::{Cluster, Machine, Types};

type Log = LogStore<Types, Postcard>;

const IDS: [u64; 3] = [1, 2, 3];
/// The leader has noticed the stop by then, and tries again 500 ms after it.
const DOWNTIME: Duration = Duration::from_millis(200);
/// Longer than a lease, an election timeout and the leader's backoff together.
const UPTIME: Duration = Duration::from_millis(1200);

struct Nodes {
    cluster: Cluster,
    disks: BTreeMap<u64, SimFs>,
    logs: BTreeMap<u64, Log>,
    /// Whether the application calls `start_raft`.
    gives_id: bool,
}

impl Nodes {
    async fn new(gives_id: bool) -> Nodes {
        let disks = BTreeMap::from(IDS.map(|id| (id, SimFs::new(Profile::Drop))));
        let mut nodes =
            Nodes { cluster: Cluster::default(), disks, logs: BTreeMap::new(), gives_id };
        for id in IDS {
            nodes.start(id).await;
        }
        nodes.cluster.node(1).initialize(BTreeSet::from(IDS)).await.unwrap();
        nodes.write("first").await;
        nodes
    }

    async fn start(&mut self, id: u64) {
        let builder =
            Log::builder("/log").on(Arc::new(self.disks[&id].clone()), Arc::new(SimClock::new()));
        let log = builder.options(|options| options.fill = Fill::Never).open().await.unwrap();
        if self.gives_id {
            self.cluster.start_on(&log, id, Config::default()).await.unwrap();
        } else {
            let network = self.cluster.clone();
            let node =
                Raft::new(id, Arc::default(), network, log.clone(), Machine::default()).await;
            self.cluster.insert(id, node.unwrap());
        }
        self.logs.insert(id, log);
    }

    async fn stop(&mut self, id: u64) {
        self.cluster.node(id).shutdown().await.unwrap();
        self.logs.remove(&id).unwrap().close().await.unwrap();
    }

    /// Writes through whichever node leads, and returns that node.
    async fn write(&self, key: &str) -> u64 {
        for _ in 0..1000 {
            for id in IDS {
                if self.cluster.node(id).client_write((key.to_owned(), String::new())).await.is_ok()
                {
                    pass(UPTIME).await;
                    return id;
                }
            }
            pass(Duration::from_millis(50)).await;
        }
        panic!("the cluster has no leader");
    }

    fn terms(&self) -> [u64; 3] {
        IDS.map(|id| self.cluster.node(id).metrics().borrow().current_term)
    }
}

async fn pass(duration: Duration) {
    tokio::time::sleep(duration).await;
}

/// Runs `work` on a clock that advances in small steps, so that a busy machine causes no election.
fn run<T>(work: impl Future<Output = T>) -> T {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.unwrap().block_on(async {
        tokio::spawn(async {
            loop {
                // The threads of the logs need real time.
                std::thread::sleep(Duration::from_micros(200));
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        });
        work.await
    })
}

/// How many of 25 restarts of a follower change a term.
async fn disturbing_restarts(gives_id: bool) -> usize {
    let mut nodes = Nodes::new(gives_id).await;
    let mut disturbing = 0;
    for _ in 0..25 {
        let follower = nodes.write("key").await % 3 + 1;
        let before = nodes.terms();
        nodes.stop(follower).await;
        pass(DOWNTIME).await;
        nodes.start(follower).await;
        pass(UPTIME).await;
        disturbing += usize::from(nodes.terms() != before);
    }
    disturbing
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_restart_of_a_follower_changes_a_term() {
    assert_eq!(run(disturbing_restarts(true)), 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_its_id_a_restarted_follower_deposes_the_leader() {
    assert!(run(disturbing_restarts(false)) > 0);
}

#[test]
fn a_cluster_whose_leader_is_restored_from_the_oldest_backup_does_not_diverge() {
    run(async {
        let mut nodes = Nodes::new(true).await;
        let leader = nodes.write("in every backup").await;
        let backup = SimFs::on(nodes.disks[&leader].disk());
        nodes.write("in the later backups").await;
        for id in IDS {
            nodes.stop(id).await;
        }
        nodes.disks.insert(leader, backup);
        for id in IDS {
            nodes.start(id).await;
        }
        nodes.write("after the restore").await;

        let mut logs = Vec::new();
        for log in nodes.logs.values_mut() {
            logs.push(log.try_get_log_entries(..).await.unwrap());
        }
        assert!(logs.iter().all(|log| *log == logs[0]), "{logs:#?}");
    });
}
