//! Decides whether logs with entries of different terms are forked: both sides may have committed
//! their entries. Otherwise one side has only uncommitted entries, which the next leader removes.
//!
//! Any of these shows a fork:
//!
//! 1. A former member has entries at or after the conflict, so it may have continued on its own. This
//!    does not count if only its id is wrong, or if it was merely deposed as the leader.
//! 2. Two nodes have different entries at one index, and each proves that its own is committed.
//! 3. At one index, a majority has the same entry, while another node has an entry of a newer term.
//!    Also, no log of that majority ends in a term later than this newer term. The nodes with the
//!    older entry would not have voted for the leader that wrote the newer entry, so that leader was
//!    elected by a different set of members.

use raftlog_model::{GroupId, LogId, LogIndex};

use crate::compare::nodes::merge::{Lane, Outvoted};
use crate::compare::nodes::{ComparedNode, NodeView};
use crate::node::{Cluster, Log};

/// The compared logs of one group.
pub(super) struct Logs<'n> {
    pub nodes: &'n [ComparedNode<'n>],
    pub group: &'n GroupId,
    pub lanes: &'n [Lane<'n>],
    pub cluster: &'n Cluster,
}

impl Logs<'_> {
    /// `conflict` is the first index at which two logs differ.
    pub fn are_forked(
        &self,
        views: &[NodeView],
        conflict: LogIndex,
        outvoted: Option<&Outvoted>,
    ) -> bool {
        let has_continued_alone = views.iter().enumerate().any(|(node, view)| {
            view.no_member_since.is_some()
                && view.last_index >= Some(conflict)
                && !self.has_wrong_id(node)
                && !self.was_deposed(node)
        });
        has_continued_alone
            || self.are_both_committed()
            || outvoted.is_some_and(|outvoted| self.was_elected_by_others(outvoted))
    }

    fn log(&self, node: usize) -> Option<&Log> {
        self.nodes.get(node)?.content.log(self.group)
    }

    fn has_wrong_id(&self, node: usize) -> bool {
        self.log(node).is_some_and(|log| self.cluster.has_wrong_id(node, log))
    }

    /// Whether the entries in which `node` differs were never committed: a majority of its own members
    /// continued with other entries. These members must still have the earlier entries, because a node
    /// that was forced into a new cluster, or joined it empty, has forgotten what it had acknowledged.
    fn was_deposed(&self, node: usize) -> bool {
        let members = self.log(node).and_then(|log| log.membership.as_ref());
        let Some((lane, members)) = self.lanes.get(node).zip(members) else { return false };
        let Some(own) = lane.first_difference else { return false };
        let has_continued = |other: &Lane<'_>| {
            let has_earlier_entries = other.compared_from.is_some_and(|first| first < own.index);
            let has_later_term = other.last.is_some_and(|last| last.term > own.term);
            has_earlier_entries && has_later_term && other.agrees_through >= Some(own.index)
        };
        self.cluster
            .were_majority_of(members, |other| self.lanes.get(other).is_some_and(has_continued))
            && !lane.has_committed(own.index)
    }

    /// Rule 2.
    fn are_both_committed(&self) -> bool {
        self.lanes.iter().any(|lane| {
            let Some(LogId { index, .. }) = lane.first_difference else { return false };
            let has_committed_other = |other: &Lane<'_>| {
                let has_common_entry = other.first_difference.is_none_or(|id| index < id.index);
                has_common_entry
                    && (other.has_committed(index) || other.snapshot_term_at(index).is_some())
            };
            lane.has_committed(index) && self.lanes.iter().any(has_committed_other)
        })
    }

    /// Rule 3.
    fn was_elected_by_others(&self, outvoted: &Outvoted) -> bool {
        let cluster = self.cluster;
        let has_older = |node: usize| outvoted.has_older_entry.get(node) == Some(&true);
        // A wrong id takes a node's vote from now on, but its entries have counted.
        let were_majority = cluster.is_majority(has_older)
            || (0..self.nodes.len()).any(|node| has_older(node) && self.has_wrong_id(node))
                && cluster
                    .membership
                    .as_ref()
                    .is_some_and(|members| cluster.were_majority_of(members, has_older));
        let has_later_term = self.lanes.iter().enumerate().any(|(node, lane)| {
            has_older(node) && lane.last.is_some_and(|last| last.term > outvoted.newer_term)
        });
        were_majority && !has_later_term
    }
}
