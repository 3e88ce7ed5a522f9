//! A node on openraft 0.10, with the types and the state machine of the story.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendResult};
use openraft::raft::{SnapshotResponse, VoteRequest, VoteResponse};
use openraft::{BasicNode, Config, EntryPayload, ReadPolicy, SnapshotPolicy};
use raftlog_openraft::Postcard;
use raftlog_openraft::v0_10::LogStore;
use raftlog_vfs::sim::SimFs;

use super::network::{Link, Peer, RETRY, Traffic};
use super::node::{self, Node};
use super::snapshot_file;
use crate::machine::{Machine, Snapshot, State};
use crate::types::{Put, Raft, Types, Vote};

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
        let saved = snapshot_file::load(&disk)?;
        let machine =
            Machine::restore(saved, Arc::new(move |bytes| snapshot_file::save(&disk, bytes)))?;
        let config = Arc::new(config.validate()?);
        log.record_members(&mut machine.clone()).await?;
        let raft = log.start_raft(Raft::new, id, config, link, machine.clone()).await?;
        Ok(Member { raft, machine })
    }

    async fn initialize(&self) -> Result<()> {
        Ok(self
            .raft
            .initialize(BTreeMap::from(node::IDS.map(|id| (id, BasicNode::default()))))
            .await?)
    }

    fn leads(&self) -> bool {
        self.raft.is_leader()
    }

    fn voters(&self) -> Vec<BTreeSet<u64>> {
        self.raft
            .metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .get_joint_config()
            .clone()
    }

    async fn change_voters(&self, voters: BTreeSet<u64>) -> Result<()> {
        self.raft.change_membership(voters, true).await?;
        Ok(())
    }

    fn allow_elections(&self, allows: bool) {
        self.raft.runtime_config().elect(allows);
    }

    fn has_purged(&self) -> bool {
        self.raft.metrics().borrow_watched().purged.is_some()
    }

    async fn write(&self, key: usize, value: u64) -> Result<()> {
        self.raft.client_write(Put { key: key.to_string(), value: value.to_string() }).await?;
        Ok(())
    }

    async fn read(&self, key: usize) -> Result<u64> {
        self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await?;
        let state = self.machine.state.lock().await;
        Ok(state.values.get(&key.to_string()).map_or(Ok(0), |value| value.parse())?)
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

impl RaftNetworkV2<Types> for Peer<Member> {
    type SnapshotData = State;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let voters = request.entries.iter().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(members) => Some(members.get_joint_config().as_slice()),
            _ => None,
        });
        let traffic =
            Traffic::of_append(request.prev_log_id.is_some(), request.entries.len(), voters);
        let append = |peer: Member| async move { Ok(peer.raft.append_entries(request).await?) };
        Ok(self.link.send(self.id, traffic, append).await.map_err(|e| Unreachable::new(&e))?)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let vote = |peer: Member| async move { Ok(peer.raft.vote(request).await?) };
        Ok(self.link.send(self.id, Traffic::Other, vote).await.map_err(|e| Unreachable::new(&e))?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let install = move |peer: Member| async move {
            Ok(peer.raft.install_full_snapshot(vote, snapshot).await?)
        };
        let sent = self.link.send(self.id, Traffic::Replication, install).await;
        Ok(sent.map_err(|e| Unreachable::new(&e))?)
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY)))
    }
}
