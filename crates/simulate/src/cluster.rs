//! Counts the committed entries that a cluster loses if all its nodes have the same log and lose
//! power at the same moment. A committed entry is lost if no majority of the nodes still has it.

use schemars::JsonSchema;
use serde::Serialize;

use crate::oracle::{Loss, OpNumber};
use crate::tally::Histogram;
use raftlog_vfs::sim::{Dice, Seed};

/// How many random clusters are tried for each moment at which the simulator cuts the power.
const CLUSTERS_TRIED: u64 = 32;

/// What a power cut does to a cluster whose nodes all had the same log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ClusterResult {
    /// How many nodes the cluster has.
    pub nodes: u32,
    /// Power cuts tried. Each one hits all nodes at the same moment.
    pub cuts: u64,
    /// Cuts after which no majority had every committed entry.
    pub cuts_with_loss: u64,
    /// Median number of committed entries lost in a cut. A node whose log does not open counts as
    /// having no entries.
    pub committed_lost_p50: u64,
    /// 99th percentile of the number of committed entries lost in a cut.
    pub committed_lost_p99: u64,
    /// The most committed entries that one cut lost.
    pub committed_lost_max: u64,
    /// Cuts after which a node could vote twice in one term.
    pub double_votes: u64,
}

/// Counts what power cuts do to clusters.
#[derive(Clone, Debug, Default)]
pub struct ClusterLossCounter {
    /// All results except the numbers of lost entries, which are in `lost`.
    counts: ClusterResult,
    /// How many committed entries each cut lost.
    lost: Histogram,
}

impl ClusterLossCounter {
    /// Starts counting for clusters of `nodes` nodes.
    pub fn new(nodes: u32) -> ClusterLossCounter {
        let counts = ClusterResult { nodes, ..ClusterResult::default() };
        ClusterLossCounter { counts, lost: Histogram::default() }
    }

    /// Simulates a power cut at one moment on several random clusters. Each node is left with a
    /// random image: one of the disk states that the cut may leave.
    ///
    /// `kept_in_images` holds the number of operations that survive in each image, or `None` if the
    /// log does not open. `losses[n]` is what a node has lost if it kept `n` operations.
    pub fn cut_power(&mut self, losses: &[Loss], kept_in_images: &[Option<OpNumber>], seed: Seed) {
        if kept_in_images.is_empty() {
            return;
        }
        let mut dice = Dice::new(seed);
        for _ in 0..CLUSTERS_TRIED {
            let any_image = |_| kept_in_images[dice.index(kept_in_images.len())];
            let mut nodes: Vec<Option<OpNumber>> = (0..self.counts.nodes).map(any_image).collect();
            // Sort by surviving operations, descending. Nodes that do not start (`None`) come last.
            nodes.sort_unstable_by(|a, b| b.cmp(a));
            // The nodes up to and including the middle one are the majority that kept the most.
            // Each of them has at least the operations of the middle one.
            let kept = nodes.get(nodes.len() / 2).copied().flatten().unwrap_or_default();
            let lost = losses[kept.0].entries;
            self.counts.cuts += 1;
            self.counts.cuts_with_loss += u64::from(lost > 0);
            // A node that does not start does not vote either.
            let forgot_vote = |node: &OpNumber| losses[node.0].votes > 0;
            self.counts.double_votes += u64::from(nodes.iter().flatten().any(forgot_vote));
            self.lost.add(lost);
        }
    }

    pub fn result(&self) -> ClusterResult {
        ClusterResult {
            committed_lost_p50: self.lost.quantile(500),
            committed_lost_p99: self.lost.quantile(990),
            committed_lost_max: self.lost.max(),
            ..self.counts.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::mode::Mode;
    use crate::oracle::{Change, GroupContents, History, promise_of};
    use crate::workload::next_entry;
    use raftlog_model::{Durability, GroupId};

    /// A log with four acknowledged operations: the first creates a group, and each of the others
    /// appends an entry. Item `n` of the result is what is lost if `n` operations survive.
    fn losses_of_three_entries() -> Vec<Loss> {
        let mode = Mode { durability: Durability::Low, ..Mode::default() };
        let mut history = History::new(promise_of(&mode, 8));
        let id = GroupId::named("g");
        let mut accept = |change| {
            let op = history.accept(vec![(id.clone(), change)]);
            history.acknowledge(op, Duration::from_millis(1));
        };
        accept(Change::Create);
        let mut held = GroupContents::default();
        for _ in 0..3 {
            let entry = next_entry(&held);
            held.entries.push(entry.clone());
            accept(Change::Append(vec![entry]));
        }
        history.losses(&history.promises(Duration::from_millis(5)).0)
    }

    #[test]
    fn entries_that_two_of_three_nodes_keep_are_not_lost() {
        let losses = losses_of_three_entries();
        let cut_power = |kept_in_images: &[Option<OpNumber>]| {
            let mut clusters = ClusterLossCounter::new(3);
            clusters.cut_power(&losses, kept_in_images, Seed(1));
            clusters.result()
        };
        assert_eq!(cut_power(&[Some(OpNumber(4))]).cuts_with_loss, 0);
        let result = cut_power(&[Some(OpNumber(2))]);
        assert_eq!((result.cuts_with_loss, result.committed_lost_max), (CLUSTERS_TRIED, 2));
        // If some nodes keep everything and others do not, only some clusters lose entries.
        let result = cut_power(&[Some(OpNumber(4)), Some(OpNumber(2))]);
        assert!((1..CLUSTERS_TRIED).contains(&result.cuts_with_loss), "{result:?}");
        let result = cut_power(&[None]);
        assert_eq!((result.committed_lost_max, result.double_votes), (3, 0), "no node starts");
    }
}
