//! The nodes and the network between them. There is no clock: elections and heartbeats are explicit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use raft::prelude::{Message, MessageType, RawNode};
use raft::{SnapshotStatus, StateRole};

use crate::ids::{node_of, slot_of, NODES, SLOT_MODULUS};
use crate::machine::Machine;
use crate::node::{Node, Region};
use crate::round::{Envelope, Outbox};
use crate::settings::{settings, Ids};
use crate::store::Store;
use crate::Result;

pub const REPLICAS: u64 = 3;
/// Ends an exchange of messages that makes no progress.
const ROUNDS_MAX: u32 = 99;

pub struct Cluster {
    pub nodes: BTreeMap<u64, Node>,
    pub disconnected: BTreeSet<u64>,
    pub acknowledged: Vec<u64>,
    /// Writes, groups and replicas draw their ids from one counter.
    pub last_id: u64,
    random_state: u64,
}

impl Cluster {
    pub fn open(root: &Path, last_id: u64, acknowledged: Vec<u64>) -> Result<Cluster> {
        let mut nodes = BTreeMap::new();
        for id in (1..=NODES).filter(|id| !settings().absent.contains(id)) {
            nodes.insert(id, Node::open(root, id)?);
        }
        let random_state = settings().seed;
        Ok(Cluster { nodes, disconnected: BTreeSet::new(), acknowledged, last_id, random_state })
    }

    /// Creates the groups 1 to `count`, each on three consecutive nodes.
    pub fn create_groups(&mut self, count: u64) -> Result<()> {
        let id_bases: Vec<u64> = (0..count).map(|_| self.new_id_base()).collect();
        for node in self.nodes.values_mut() {
            let writing = node.database.begin_write()?;
            for (group, id_base) in (1..).zip(&id_bases) {
                let hosts = (0..REPLICAS).map(|offset| 1 + (group + offset) % NODES);
                let mut voters = Vec::from_iter(hosts.map(|host| id_base + slot_of(group, host)));
                voters.sort();
                let replica = id_base + slot_of(group, node.id);
                if voters.contains(&replica) {
                    let machine = Machine::of_new_group(voters, BTreeSet::new());
                    node.create(&writing, Region { group, replica, machine })?;
                }
            }
            writing.commit()?;
        }
        Ok(())
    }

    /// A number below `bound`, from Knuth's linear congruential generator.
    pub fn random(&mut self, bound: usize) -> usize {
        let product = self.random_state.wrapping_mul(6364136223846793005);
        self.random_state = product.wrapping_add(1442695040888963407);
        (self.random_state >> 33) as usize % bound
    }

    pub fn choose(&mut self, choices: &[u64]) -> u64 {
        choices[self.random(choices.len())]
    }

    pub fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// The id of a new replica is this number plus its slot.
    pub fn new_id_base(&mut self) -> u64 {
        if settings().ids == Ids::Peer {
            self.new_id() * SLOT_MODULUS
        } else {
            0
        }
    }

    pub fn groups(&self) -> Vec<u64> {
        let groups = self.nodes.values().flat_map(|node| node.replicas.keys().copied());
        Vec::from_iter(BTreeSet::from_iter(groups))
    }

    pub fn replica_mut(&mut self, node: u64, group: u64) -> &mut RawNode<Store> {
        let node = self.nodes.get_mut(&node).expect("a node");
        node.active_groups.insert(group);
        node.replicas.get_mut(&group).expect("a replica")
    }

    pub fn machine(&self, node: u64, group: u64) -> Machine {
        self.nodes[&node].replicas[&group].store().machine()
    }

    /// The nodes that are connected, and their replicas of `group`.
    fn reachable_replicas(&self, group: u64) -> impl Iterator<Item = (u64, &RawNode<Store>)> {
        let connected = self.nodes.values().filter(|node| !self.disconnected.contains(&node.id));
        connected.filter_map(move |node| Some((node.id, node.replicas.get(&group)?)))
    }

    /// The node that leads `group`.
    pub fn leader(&self, group: u64) -> Option<u64> {
        let replicas = self.reachable_replicas(group);
        let leaders = replicas.filter(|(_, replica)| replica.raft.state == StateRole::Leader);
        leaders.max_by_key(|(_, replica)| replica.raft.term).map(|(node, _)| node)
    }

    /// Runs the nodes until they have nothing more to send.
    pub fn exchange_messages(&mut self) -> Result<()> {
        for _ in 0..ROUNDS_MAX {
            let mut outbox = Outbox::default();
            let mut is_busy = false;
            for node in self.nodes.values_mut() {
                is_busy |= node.run_round(&mut outbox)?;
            }
            self.acknowledged.extend(outbox.acknowledged);
            for envelope in outbox.messages {
                self.send(envelope)?;
            }
            if !is_busy {
                break;
            }
        }
        Ok(())
    }

    fn send(&mut self, Envelope { group, message }: Envelope) -> Result<()> {
        let sender = node_of(group, message.from);
        let receiver = node_of(group, message.to);
        let receiving_replica = message.to;
        let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
        let is_cut = self.disconnected.contains(&sender) || self.disconnected.contains(&receiver);
        let is_delivered = match self.nodes.get_mut(&receiver) {
            Some(node) if !is_cut => deliver(node, group, message)?,
            _ => false,
        };
        if is_snapshot && self.nodes[&sender].replicas.contains_key(&group) {
            let status =
                if is_delivered { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
            self.replica_mut(sender, group).report_snapshot(receiving_replica, status);
        }
        Ok(())
    }

    /// In each attempt, a random voter of each group without a leader campaigns.
    pub fn elect(&mut self, groups: &[u64], attempts: u32) -> Result<()> {
        for _ in 0..attempts {
            let mut leaderless = groups.to_vec();
            leaderless.retain(|group| self.leader(*group).is_none());
            for group in leaderless {
                let replicas = self.reachable_replicas(group);
                let voters = replicas.filter(|(_, replica)| replica.raft.promotable());
                let candidates = Vec::from_iter(voters.map(|(node, _)| node));
                if !candidates.is_empty() {
                    let candidate = self.choose(&candidates);
                    let _ = self.replica_mut(candidate, group).campaign();
                }
            }
            self.exchange_messages()?;
        }
        Ok(())
    }

    pub fn send_heartbeats(&mut self, groups: &[u64]) -> Result<()> {
        for &group in groups {
            if let Some(leader) = self.leader(group) {
                self.replica_mut(leader, group).ping();
            }
        }
        self.exchange_messages()
    }
}

/// Returns whether a replica has received the message. As in TiKV, some messages create their receiver.
fn deliver(node: &mut Node, group: u64, message: Message) -> Result<bool> {
    let may_create = match message.get_msg_type() {
        MessageType::MsgHeartbeat => message.commit == 0,
        // A removed replica must not help a lagging one to a majority of their former voters.
        MessageType::MsgRequestVote => {
            settings().empty_nodes_vote && !node.tombstones.contains_key(&group)
        }
        _ => false,
    };
    if may_create {
        let existing = node.replicas.get(&group);
        if existing.is_some_and(|replica| replica.raft.id < message.to) {
            node.destroy(group)?;
        }
        let is_stale = node.tombstones.get(&group).is_some_and(|term| message.term < *term);
        if !node.replicas.contains_key(&group) && !is_stale {
            let writing = node.database.begin_write()?;
            let region = Region { group, replica: message.to, machine: Machine::default() };
            node.create(&writing, region)?;
            writing.commit()?;
        }
    }
    let replica = node.replicas.get_mut(&group);
    let Some(replica) = replica.filter(|replica| replica.raft.id == message.to) else {
        return Ok(false);
    };
    // raft-rs rejects messages from replicas that it no longer knows.
    let _ = replica.step(message);
    node.active_groups.insert(group);
    Ok(true)
}
