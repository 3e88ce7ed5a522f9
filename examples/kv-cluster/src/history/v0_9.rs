//! A node on openraft 0.9.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Result;
use openraft9::error::{InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft9::network::{Backoff, RPCOption};
use openraft9::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use openraft9::raft::{InstallSnapshotRequest, InstallSnapshotResponse};
use openraft9::{BasicNode, Config, EntryPayload, RaftNetwork, RaftNetworkFactory, SnapshotPolicy};
use raftlog_openraft::{LogStore, Postcard};
use raftlog_vfs::sim::SimFs;

use super::network::{Link, Peer, RETRY, Traffic};
use super::node::{self, Node};
use super::v0_9_machine::{Machine, Types};
use crate::types::Put;

type Raft = openraft9::Raft<Types>;
type Answer<T, E = RaftError<u64>> = Result<T, RPCError<u64, BasicNode, E>>;

#[derive(Clone)]
pub struct Member {
    raft: Raft,
    machine: Machine,
}

impl Node for Member {
    async fn start(id: u64, disk: SimFs, link: Link<Member>) -> Result<Member> {
        let config = Config {
            heartbeat_interval: node::HEARTBEAT,
            election_timeout_min: node::ELECTION_MIN,
            election_timeout_max: node::ELECTION_MAX,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(node::SNAPSHOT_EVERY),
            max_in_snapshot_log_to_keep: node::KEPT_ENTRIES,
            ..Config::default()
        };
        let (fs, clock) = node::disk_and_clock(disk.clone());
        let builder = LogStore::<Types, Postcard>::builder(node::LOG).on(fs, clock);
        let log = builder.options(node::small_segments).open().await?;
        let machine = Machine::open(disk)?;
        let config = Arc::new(config.validate()?);
        let raft = log.start_raft(Raft::new, id, config, link, machine.clone()).await?;
        Ok(Member { raft, machine })
    }

    async fn initialize(&self) -> Result<()> {
        Ok(self.raft.initialize(BTreeSet::from(node::IDS)).await?)
    }

    fn leads(&self) -> bool {
        self.raft.metrics().borrow().state.is_leader()
    }

    fn voters(&self) -> Vec<BTreeSet<u64>> {
        self.raft.metrics().borrow().membership_config.membership().get_joint_config().clone()
    }

    async fn change_voters(&self, voters: BTreeSet<u64>) -> Result<()> {
        self.raft.change_membership(voters, true).await?;
        Ok(())
    }

    fn allow_elections(&self, allows: bool) {
        self.raft.runtime_config().elect(allows);
    }

    fn has_purged(&self) -> bool {
        self.raft.metrics().borrow().purged.is_some()
    }

    async fn write(&self, key: usize, value: u64) -> Result<()> {
        self.raft.client_write(Put { key: key.to_string(), value: value.to_string() }).await?;
        Ok(())
    }

    async fn read(&self, key: usize) -> Result<u64> {
        self.raft.ensure_linearizable().await?;
        Ok(self.machine.value(&key.to_string()).await.map_or(Ok(0), |value| value.parse())?)
    }

    async fn check_health(&self) -> Result<()> {
        Ok(self.raft.with_raft_state(|_| ()).await?)
    }

    async fn stop(&self) {
        _ = self.raft.shutdown().await;
    }
}

impl RaftNetworkFactory<Types> for Link<Member> {
    type Network = Peer<Member>;

    async fn new_client(&mut self, id: u64, _: &BasicNode) -> Peer<Member> {
        Peer { link: self.clone(), id }
    }
}

impl RaftNetwork<Types> for Peer<Member> {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<u64>> {
        let voters = request.entries.iter().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(members) => Some(members.get_joint_config().as_slice()),
            _ => None,
        });
        let traffic =
            Traffic::of_append(request.prev_log_id.is_some(), request.entries.len(), voters);
        let append = |peer: Member| async move { Ok(peer.raft.append_entries(request).await?) };
        Ok(self.link.send(self.id, traffic, append).await.map_err(|e| Unreachable::new(&e))?)
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Answer<VoteResponse<u64>> {
        let vote = |peer: Member| async move { Ok(peer.raft.vote(request).await?) };
        Ok(self.link.send(self.id, Traffic::Other, vote).await.map_err(|e| Unreachable::new(&e))?)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Answer<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        let install =
            move |peer: Member| async move { Ok(peer.raft.install_snapshot(request).await?) };
        let sent = self.link.send(self.id, Traffic::Replication, install).await;
        Ok(sent.map_err(|e| Unreachable::new(&e))?)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY))
    }
}
