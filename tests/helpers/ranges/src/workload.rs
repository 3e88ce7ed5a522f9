//! The random steps of a history: writes, splits, moves, and nodes that are cut off.

use std::collections::BTreeSet;

use raft::prelude::{ConfChange, ConfChangeType};

use crate::cluster::{Cluster, REPLICAS};
use crate::ids::{node_of, slot_of, NODES};
use crate::machine::Command;
use crate::settings::{settings, Ids};
use crate::Result;

const ACTIONS_PER_STEP: usize = 6;
/// These groups get most of the actions, so that they are compacted while the others stay idle.
const HOT_GROUPS: usize = 5;

impl Cluster {
    pub fn step(&mut self) -> Result<()> {
        let all_groups = self.groups();
        if settings().disconnects && self.random(5) == 0 {
            self.disconnected = if self.disconnected.is_empty() {
                BTreeSet::from([1 + self.random(NODES as usize) as u64])
            } else {
                BTreeSet::new()
            };
        }
        let hot_groups = &all_groups[..all_groups.len().min(HOT_GROUPS)];
        let mut groups = Vec::new();
        for _ in 0..ACTIONS_PER_STEP {
            let choices = if self.random(5) > 0 { hot_groups } else { &all_groups };
            groups.push(self.choose(choices));
        }
        self.elect(&groups, 3)?;
        for &group in &groups {
            let Some(leader) = self.leader(group) else { continue };
            match self.random(20) {
                0 if settings().splits => self.split(leader, group),
                1..=5 if settings().moves => self.change_members(leader, group),
                _ => self.write(leader, group),
            }
        }
        self.exchange_messages()?;
        self.send_heartbeats(&groups)?;
        if self.random(4) == 0 {
            self.collect_garbage()?;
        }
        Ok(())
    }

    /// A proposal may be dropped, as only its application acknowledges it.
    fn propose(&mut self, leader: u64, group: u64, command: Command) {
        let _ = self.replica_mut(leader, group).propose(vec![], command.encode());
    }

    fn write(&mut self, leader: u64, group: u64) {
        for _ in 0..1 + self.random(3) {
            let id = self.new_id();
            self.propose(leader, group, Command::Write { id });
        }
    }

    fn split(&mut self, leader: u64, group: u64) {
        let mut child = self.new_id();
        if settings().ids == Ids::Replica {
            // The child must map its replicas to the same nodes as its parent.
            child = child * NODES + group % NODES;
        }
        let id_base = self.new_id_base();
        self.propose(leader, group, Command::Split { child, id_base });
    }

    /// Removes the replica of an absent node or a surplus replica. Otherwise it adds a replica.
    fn change_members(&mut self, leader: u64, group: u64) {
        let voters = self.machine(leader, group).voters;
        let mut removable = voters.clone();
        removable.retain(|voter| !self.nodes.contains_key(&node_of(group, *voter)));
        if removable.is_empty() && voters.len() > REPLICAS as usize {
            removable = voters.clone();
            removable.retain(|voter| node_of(group, *voter) != leader);
        }

        let mut change = ConfChange::default();
        if removable.is_empty() {
            let Some(replica) = self.choose_new_replica(group, &voters) else { return };
            change.set_change_type(ConfChangeType::AddNode);
            change.node_id = replica;
        } else {
            change.set_change_type(ConfChangeType::RemoveNode);
            change.node_id = self.choose(&removable);
        }
        let _ = self.replica_mut(leader, group).propose_conf_change(vec![], change);
    }

    fn choose_new_replica(&mut self, group: u64, voters: &[u64]) -> Option<u64> {
        let hosts = Vec::from_iter(voters.iter().map(|voter| node_of(group, *voter)));
        let mut free_nodes = Vec::from_iter(self.nodes.keys().copied());
        free_nodes.retain(|node| !self.disconnected.contains(node) && !hosts.contains(node));
        if free_nodes.is_empty() {
            return None;
        }
        let node = self.choose(&free_nodes);
        // A removed replica may not have been destroyed yet.
        if self.nodes[&node].replicas.contains_key(&group) {
            return None;
        }
        Some(self.new_id_base() + slot_of(group, node))
    }

    /// Destroys the replicas that have missed their own removal.
    pub fn collect_garbage(&mut self) -> Result<()> {
        if !settings().collects_garbage {
            return Ok(());
        }
        for group in self.groups() {
            let Some(leader) = self.leader(group) else { continue };
            let raft = &self.nodes[&leader].replicas[&group].raft;
            let has_applied_all = raft.raft_log.applied == raft.raft_log.last_index();
            if !raft.apply_to_current_term() || !has_applied_all {
                continue;
            }
            let voters = self.machine(leader, group).voters;
            for node in self.nodes.values_mut() {
                let replica = node.replicas.get(&group);
                let is_removed = replica.is_some_and(|replica| !voters.contains(&replica.raft.id));
                if is_removed && !self.disconnected.contains(&node.id) {
                    node.destroy(group)?;
                }
            }
        }
        Ok(())
    }
}
