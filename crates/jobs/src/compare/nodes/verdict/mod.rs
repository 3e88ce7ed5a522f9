//! Decides what may be committed and which nodes may lead, once a group's logs have been compared.
//!
//! 1. An entry *is* committed if a snapshot, a compaction or a recorded commit index proves that. It
//!    *may be* committed if the nodes that agree on it could be a majority together with the servers
//!    that were not given.
//! 2. A node may lead if the given voters could elect it ([`Cluster::may_lead`]), and none of its
//!    entries differs from a committed entry. This is unknown if a store does not record terms.
//! 3. The conflict of the group is the first impossible conflict, or else the first other conflict:
//!    - `Diverged`: Raft resolves it, so it changes nothing. It becomes `Forked` if both sides may
//!      have committed their entries (`forks`).
//!    - `Forked`: no node may lead.
//!    - `Impossible`: if a majority has equal logs through that index, the nodes that differ from
//!      this majority must not lead. Otherwise no node may lead.
//! 4. The most complete nodes are those that lack the fewest possibly committed entries. There are
//!    none if the conflict is serious, or if a store does not record terms.
//!
//! [`objections::apply`](super::objections::apply) can later override rules 2 to 4: it can forbid nodes
//! to lead, relabel every conflict as `Impossible`, and replace the most complete nodes.
//!
//! A [`Lane`] holds the result of comparing one node's log with the others. Lanes, nodes and report
//! rows (views) have the same order, so one position selects all three.

mod forks;

use raftlog_model::{GroupId, IndexRange, LogIndex};

use super::merge::{Lane, LogMerge};
use super::{ComparedNode, Conflict, ConflictKind, GroupVerdict, Joint, NodeView};
use crate::node::{Cluster, Log};

/// Selects nodes by their positions.
type NodeFilter<'f> = dyn Fn(usize) -> bool + 'f;

/// Returns a report row for each node, and the verdict on the group.
pub(super) fn judge(
    nodes: &[ComparedNode<'_>],
    cluster: &Cluster,
    group: &GroupId,
    merge: LogMerge<'_>,
) -> (Vec<NodeView>, GroupVerdict) {
    let lanes = &merge.lanes;
    let has_terms = merge.fields.entry.term;

    // Rule 1.
    let committed_through = cluster.committed();
    let equal_on_majority = agreed_through(lanes, |agrees| cluster.is_majority(agrees));
    let may_be_committed_through =
        agreed_through(lanes, |agrees| cluster.can_be_majority(agrees)).max(committed_through);

    // Without compaction, most logs begin at index 1, but openraft logs begin at 0.
    let firsts = nodes.iter().filter_map(|node| Some(node.content.log(group)?.first?.index));
    let lowest = firsts.fold(LogIndex(1), LogIndex::min);

    // Rule 2.
    let mut views = Vec::new();
    for (position, (node, lane)) in nodes.iter().zip(lanes).enumerate() {
        let mut view = NodeView::compared(node, group, lane, cluster, position);
        // As the leader, such a node would overwrite the committed entry.
        let contradicts_committed =
            lane.first_difference.is_some_and(|id| Some(id.index) <= committed_through);
        if has_terms {
            view.may_lead = Some(!contradicts_committed && cluster.may_lead(position));
        }
        if let Some(end) = may_be_committed_through {
            view.lacks = missing_entries(node, group, lane, lowest, end);
        }
        views.push(view);
    }
    mark_entries_of_non_voters(&mut views, lanes, cluster);

    // Rule 3.
    let mut conflict = merge.impossible.or(merge.other_conflict);
    if let Some(conflict) = &mut conflict
        && conflict.kind == ConflictKind::Diverged
    {
        let logs = forks::Logs { nodes, group, lanes, cluster };
        if logs.are_forked(&views, conflict.index, merge.outvoted.as_ref()) {
            conflict.kind = ConflictKind::Forked;
            // Each side may have committed entries that the other side lacks. Whichever node leads,
            // some of them are lost, so the report names no leader.
            for view in &mut views {
                view.may_lead = Some(false);
            }
        }
    }
    if let Some(conflict) = &conflict
        && conflict.kind == ConflictKind::Impossible
    {
        exclude_changed_logs(&mut views, equal_on_majority >= Some(conflict.index));
    }

    // Rule 4.
    let mut most_complete = Vec::new();
    if has_terms && !conflict.as_ref().is_some_and(Conflict::is_serious) {
        most_complete = paths_of_most_complete(&views, cluster);
    }
    let may_lead = views.iter().filter(|view| view.may_lead == Some(true));
    let verdict = GroupVerdict {
        group: group.clone(),
        servers: cluster.server_count() as u64,
        given: cluster.given_voter_count() as u64,
        majority: cluster.majority_size() as u64,
        voters: cluster.voter_count().map(|voters| voters as u64),
        common_through: lanes.iter().map(|lane| lane.agrees_through).min().flatten(),
        majority_through: equal_on_majority.max(committed_through),
        may_be_committed_through,
        committed_through,
        most_complete,
        may_lead: may_lead.map(|view| view.path.clone()).collect(),
        conflict,
    };
    (views, verdict)
}

/// The old and the new voters, if the group is in joint consensus.
pub(super) fn joint(cluster: &Cluster) -> Option<Joint> {
    let voters = cluster.membership.as_ref()?.joint.clone().try_into().ok()?;
    Some(Joint { voters, is_majority_given: cluster.may_elect(|_| true) })
}

/// The last index through which the logs of enough nodes agree. `are_enough` is given a filter that
/// selects the nodes that agree.
fn agreed_through(
    lanes: &[Lane<'_>],
    are_enough: impl Fn(&NodeFilter<'_>) -> bool,
) -> Option<LogIndex> {
    let is_agreed = |index: &LogIndex| {
        are_enough(&|node| lanes.get(node).is_some_and(|lane| lane.agrees_through >= Some(*index)))
    };
    lanes.iter().filter_map(|lane| lane.agrees_through).filter(is_agreed).max()
}

/// The entries from `lowest` through `end` that a node lacks: the gaps in its log, everything from its
/// first conflicting entry onwards, and everything after its last entry.
fn missing_entries(
    node: &ComparedNode<'_>,
    group: &GroupId,
    lane: &Lane<'_>,
    lowest: LogIndex,
    end: LogIndex,
) -> Vec<IndexRange> {
    let log = node.content.log(group);
    let own_end = match lane.first_difference {
        Some(entry) => entry.index.previous(),
        None => log.and_then(Log::recency).map(|(_, last)| last),
    };
    let gaps = log.map(|log| node.content.gaps_in(log)).unwrap_or_default().into_iter();
    let next = own_end.map_or(Some(lowest), LogIndex::next);
    let rest = next.and_then(|first| IndexRange::new(first, end));
    let is_before = |gap: &IndexRange| rest.is_none_or(|rest| gap.first() < rest.first());
    gaps.filter(is_before).chain(rest).collect()
}

/// Marks the entries that only non-voters have: those past the end of every voter's log.
fn mark_entries_of_non_voters(views: &mut [NodeView], lanes: &[Lane<'_>], cluster: &Cluster) {
    let voters = views.iter().zip(lanes).filter(|(view, _)| view.votes);
    let voter_ends =
        voters.filter_map(|(_, lane)| lane.last.map(|id| id.index).max(lane.covered_through));
    let Some(next) = voter_ends.max().and_then(LogIndex::next) else { return };
    for (position, view) in views.iter_mut().enumerate() {
        // A node that may be a voter may have helped to commit its entries.
        let may_vote = view.votes || cluster.is_doubtful(position);
        if !may_vote && view.differs_from.is_none() {
            view.alone = view.last_index.and_then(|last| IndexRange::new(next, last));
        }
    }
}

/// After an impossible conflict, one of the logs was changed outside of Raft. If a majority of the
/// nodes have equal logs, only the nodes that differ from this majority must not lead. Without such a
/// majority, there is no way to tell which log was changed, so no node may lead.
fn exclude_changed_logs(views: &mut [NodeView], has_equal_majority: bool) {
    for view in views {
        if !has_equal_majority || view.differs_from.is_some() {
            view.may_lead = Some(false);
        }
    }
}

fn paths_of_most_complete(views: &[NodeView], cluster: &Cluster) -> Vec<String> {
    let best = cluster.most_complete(|node| {
        let lacks = views.get(node).into_iter().flat_map(|view| &view.lacks);
        lacks.fold(0, |sum, range| sum.saturating_add(range.count()))
    });
    best.into_iter().filter_map(|node| Some(views.get(node)?.path.clone())).collect()
}
