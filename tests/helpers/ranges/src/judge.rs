//! Checks that every group has a leader and equal replicas, and that no acknowledged write is lost.

use std::collections::BTreeSet;

use crate::cluster::Cluster;
use crate::ids::node_of;
use crate::Result;

impl Cluster {
    /// Connects all nodes, and lets them elect leaders and catch up.
    fn settle(&mut self) -> Result<()> {
        self.disconnected.clear();
        self.exchange_messages()?;
        for _ in 0..4 {
            let groups = self.groups();
            self.elect(&groups, 8)?;
            self.send_heartbeats(&groups)?;
        }
        self.collect_garbage()
    }

    /// Prints the verdict as JSON, and fails if it lists anything.
    pub fn judge(&mut self) -> Result<()> {
        self.settle()?;
        let mut leaderless = Vec::new();
        let mut differing = Vec::new();
        let mut served_writes = BTreeSet::new();
        for group in self.groups() {
            let Some(leader) = self.leader(group) else {
                leaderless.push(group);
                continue;
            };
            let machine = self.machine(leader, group);
            for voter in &machine.voters {
                let Some(node) = self.nodes.get(&node_of(group, *voter)) else { continue };
                let replica = node.replicas.get(&group);
                if replica.is_none_or(|replica| replica.store().machine().data != machine.data) {
                    differing.push(group);
                }
            }
            served_writes.extend(machine.data);
        }
        let mut lost = self.acknowledged.clone();
        lost.retain(|write| !served_writes.contains(write));
        let verdict = serde_json::json!({
            "acknowledged": self.acknowledged.len(),
            "lost": lost,
            "leaderless": leaderless,
            "differing": differing,
        });
        println!("{verdict}");
        if lost.is_empty() && leaderless.is_empty() && differing.is_empty() {
            return Ok(());
        }
        Err("the judge is not satisfied".into())
    }
}
