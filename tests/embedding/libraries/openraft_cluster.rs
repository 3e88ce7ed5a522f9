//! Nodes of openraft on FastLog, in one process.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::error::{Fatal, InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, Config, Entry, EntryPayload, LogId, Raft, RaftNetwork, RaftNetworkFactory,
    RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StoredMembership,
};
use raftlog_openraft::{LogStore, Postcard};

// A command is a key and a value, as in `examples/kv-cluster`.
pub use super::openraft_shards::Types;

const PATIENCE: Duration = Duration::from_secs(60);

type Meta = SnapshotMeta<u64, BasicNode>;
type Stored<T> = Result<T, StorageError<u64>>;
type Sent<T, E = RaftError<u64>> = Result<T, RPCError<u64, BasicNode, E>>;

/// A state machine that has only its position and the members.
#[derive(Clone, Default)]
pub(super) struct Machine(Arc<Mutex<Meta>>);

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let meta = self.0.lock().unwrap().clone();
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(vec![0])) })
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(
        &mut self,
    ) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        let meta = self.0.lock().unwrap();
        Ok((meta.last_log_id, meta.last_membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        entries: I,
    ) -> Stored<Vec<String>> {
        let mut meta = self.0.lock().unwrap();
        let mut answers = Vec::new();
        for entry in entries {
            meta.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(members) = entry.payload {
                meta.last_membership = StoredMembership::new(Some(entry.log_id), members);
            }
            answers.push(String::new());
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, _: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        *self.0.lock().unwrap() = meta.clone();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        let snapshot = self.build_snapshot().await?;
        Ok(snapshot.meta.last_log_id.map(|_| snapshot))
    }
}

#[derive(Clone, Default)]
pub(super) struct Cluster(Arc<Mutex<BTreeMap<u64, Raft<Types>>>>);

pub(super) struct Link(Cluster, u64);

impl RaftNetworkFactory<Types> for Cluster {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &BasicNode) -> Link {
        Link(self.clone(), target)
    }
}

fn stopped(error: impl ToString) -> Unreachable {
    Unreachable::new(&io::Error::other(error.to_string()))
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Sent<AppendEntriesResponse<u64>> {
        Ok(self.0.node(self.1).append_entries(request).await.map_err(stopped)?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Sent<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        Ok(self.0.node(self.1).install_snapshot(request).await.map_err(stopped)?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Sent<VoteResponse<u64>> {
        Ok(self.0.node(self.1).vote(request).await.map_err(stopped)?)
    }
}

impl Cluster {
    pub(super) fn node(&self, id: u64) -> Raft<Types> {
        self.0.lock().unwrap()[&id].clone()
    }

    async fn start(&self, id: u64, log: &Path) -> Result<(), Box<Fatal<u64>>> {
        let config = Config {
            // A new leader would forget the positions of its followers.
            enable_elect: false,
            heartbeat_interval: 500,
            election_timeout_min: 20_000,
            election_timeout_max: 30_000,
            install_snapshot_timeout: 20_000,
            max_in_snapshot_log_to_keep: 5,
            ..Config::default()
        };
        let log = LogStore::<Types, Postcard>::builder(log).beside_other_logs().open().await;
        self.start_on(&log.unwrap(), id, config).await
    }

    pub(super) async fn start_on(
        &self,
        log: &LogStore<Types, Postcard>,
        id: u64,
        config: Config,
    ) -> Result<(), Box<Fatal<u64>>> {
        let node =
            log.start_raft(Raft::new, id, config.into(), self.clone(), Machine::default()).await?;
        self.insert(id, node);
        Ok(())
    }

    pub(super) fn insert(&self, id: u64, node: Raft<Types>) {
        self.0.lock().unwrap().insert(id, node);
    }

    async fn write_and_wait_for(&self, id: u64) {
        let written = self.node(1).client_write(Default::default()).await.unwrap();
        let wait = self.node(id).wait(Some(PATIENCE));
        wait.applied_index_at_least(Some(written.log_id.index), "a write").await.unwrap();
    }

    /// Three nodes, whose leader 1 has purged its log, and of which node 3 is stopped.
    async fn without_third(dir: &Path) -> Cluster {
        let cluster = Cluster::default();
        for id in 1..=3 {
            cluster.start(id, &dir.join(id.to_string())).await.unwrap();
        }
        let leader = cluster.node(1);
        leader.initialize(BTreeSet::from([1, 2, 3])).await.unwrap();
        let wait = leader.wait(Some(PATIENCE));
        wait.current_leader(1, "an election").await.unwrap();
        for _ in 0..20 {
            cluster.write_and_wait_for(3).await;
        }
        leader.trigger().snapshot().await.unwrap();
        wait.metrics(|metrics| metrics.purged.is_some(), "a purge").await.unwrap();
        cluster.node(3).shutdown().await.unwrap();
        cluster
    }
}

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

/// Whether openraft starts on the FastLog at `log`, with an empty state machine.
pub fn starts(log: &Path) -> bool {
    run(Cluster::default().start(1, log)).is_ok()
}

#[test]
fn a_removed_member_rejoins_under_a_new_id() {
    let dir = tempfile::tempdir().unwrap();
    run(async {
        let cluster = Cluster::without_third(dir.path()).await;
        let leader = cluster.node(1);
        leader.change_membership([1, 2], false).await.unwrap();
        cluster.start(4, &dir.path().join("empty")).await.unwrap();
        leader.add_learner(4, BasicNode::default(), true).await.unwrap();
        leader.change_membership([1, 2, 4], false).await.unwrap();
        cluster.node(2).shutdown().await.unwrap();
        cluster.write_and_wait_for(4).await;
    });
}

#[test]
fn an_empty_node_under_its_old_id_stops_itself_or_the_leader() {
    let dir = tempfile::tempdir().unwrap();
    run(async {
        let cluster = Cluster::without_third(dir.path()).await;
        cluster.start(3, &dir.path().join("empty")).await.unwrap();
        let failure = async {
            while cluster.node(1).client_write(Default::default()).await.is_ok()
                && cluster.node(3).with_raft_state(|_| ()).await.is_ok()
            {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::time::timeout(PATIENCE, failure).await.unwrap();
    });
}
