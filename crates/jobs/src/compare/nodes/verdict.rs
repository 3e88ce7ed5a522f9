//! Decides which nodes may lead and what may be committed, once a group's logs have been compared.
//!
//! A `Lane` holds the result of comparing one node's log with the others. Lanes and nodes have the
//! same order, so one position selects both.

use crate::compare::nodes::merge::{Lane, LogMerge};
use crate::compare::nodes::subject::Entrant;
use crate::compare::nodes::{
    ComparedNode, ConflictKind, GroupVerdict, Joint, LeftOut, NodeView, WhyNot, WhyNotKind,
};
use crate::model::{GroupId, HardStateView, IndexRange, LogIndex, SnapshotView, Term};
use crate::node::{self, Cluster, Hindrance, Log};

/// Maximum number of ranges of missing entries that a message lists.
const RANGES_LISTED_MAX: usize = 4;

/// Selects nodes by their positions.
type NodeFilter<'f> = dyn Fn(usize) -> bool + 'f;

/// Returns a report row for each node, the verdict on the group, and the old and new voters if the
/// group is in joint consensus.
pub(super) fn judge(
    nodes: &[ComparedNode<'_>],
    cluster: &Cluster,
    group: &GroupId,
    merge: LogMerge<'_>,
) -> (Vec<NodeView>, GroupVerdict, Option<Joint>) {
    let committed_through = cluster.committed();
    let lanes = &merge.lanes;
    let has_terms = merge.has_terms();
    // Returns the last index through which the logs of enough nodes agree. `are_enough` is given a
    // filter that selects the nodes that agree, and decides whether these nodes are enough.
    let agreed_through = |are_enough: &dyn Fn(&NodeFilter<'_>) -> bool| {
        let is_agreed = |index: LogIndex| {
            are_enough(&|node| {
                lanes.get(node).is_some_and(|lane| lane.agrees_through >= Some(index))
            })
        };
        lanes.iter().filter_map(|lane| lane.agrees_through).filter(|index| is_agreed(*index)).max()
    };
    let equal_on_majority = agreed_through(&|nodes| cluster.is_majority(nodes));
    let majority_through = equal_on_majority.max(committed_through);
    let may_be_committed_through =
        agreed_through(&|nodes| cluster.can_be_majority(nodes)).max(committed_through);
    // Without compaction, most logs begin at index 1, but openraft logs begin at 0.
    let firsts = nodes.iter().filter_map(|node| Some(node.content.log(group)?.first?.index));
    let lowest = firsts.fold(LogIndex(1), LogIndex::min);
    let mut views = Vec::new();
    for (at, (node, lane)) in nodes.iter().zip(lanes).enumerate() {
        // A node whose entry differs from a committed one must not lead: it would overwrite the
        // committed entry.
        let contradicts_committed =
            lane.first_difference.is_some_and(|id| Some(id.index) <= committed_through);
        let mut view = NodeView::of(node.path, node.content, group);
        view.format = node.traits.format.as_str().to_owned();
        view.last_index = lane.last.map(|id| id.index).or(view.last_index);
        view.last_term = lane.last.map(|id| id.term).or(view.last_term);
        view.agrees_through = lane.agrees_through;
        view.compared_from = lane.compared_from;
        view.differs_from = lane.first_difference.map(|id| id.index);
        view.differs_term = lane.first_difference.map(|id| id.term);
        if !node.traits.holds_terms {
            view.last_term = None;
            view.differs_term = None;
        }
        view.may_lead = has_terms.then(|| !contradicts_committed && cluster.may_lead(at));
        view.votes = cluster.is_voter(at);
        view.why_not = cluster.hindrance(at).as_ref().map(|hindrance| why_not(hindrance, cluster));
        view.member = cluster.likely_id(at).map(ToOwned::to_owned);
        view.no_member_since = cluster.not_member_since(at);
        // This flag is set if the membership comes from a `peers.json` that leaves this node out.
        view.is_left_out_by_file = cluster.is_replaced && view.no_member_since.is_some();
        view.lacks = missing_entries(
            node.content,
            node.content.log(group),
            lane,
            (lowest, may_be_committed_through),
        );
        views.push(view);
    }
    // Find the entries that only non-voters have: those past the end of every voter's log.
    let voters = lanes.iter().enumerate().filter(|(at, _)| cluster.is_voter(*at));
    let voter_ends =
        voters.filter_map(|(_, lane)| lane.last.map(|id| id.index).max(lane.covered_through));
    if let Some(next) = voter_ends.max().and_then(LogIndex::next) {
        for (at, view) in views.iter_mut().enumerate() {
            // A node that may be a voter may have helped to commit its entries.
            if view.votes || cluster.is_doubtful(at) || view.differs_from.is_some() {
                continue;
            }
            view.alone = view.last_index.and_then(|last| IndexRange::new(next, last));
        }
    }
    let mut conflict = merge.impossible.or(merge.diverged);
    if let Some(conflict) = conflict.as_mut().filter(|one| one.kind == ConflictKind::Diverged) {
        let log = |at: usize| nodes.get(at).and_then(|node| node.content.log(group));
        let has_wrong_id = |at: usize| log(at).is_some_and(|log| cluster.has_wrong_id(at, log));
        // A former member that has entries at or after the conflict may have continued on its own.
        let continued_alone = |(at, view): (usize, &NodeView)| {
            view.no_member_since.is_some()
                && view.last_index >= Some(conflict.index)
                && !has_wrong_id(at)
                && !log(at).is_some_and(|log| was_deposed(at, log, lanes, cluster))
        };
        // A wrong id takes a node's vote from now on, but its entries have counted.
        let were_majority = |holds: &NodeFilter<'_>| {
            cluster.is_majority(holds)
                || (0..nodes.len()).any(|at| holds(at) && has_wrong_id(at))
                    && cluster
                        .membership
                        .as_ref()
                        .is_some_and(|it| cluster.were_majority_of(it, holds))
        };
        let outvoted = merge.higher_term_in_minority.as_ref();
        if views.iter().enumerate().any(continued_alone)
            || are_both_committed(lanes, outvoted, &were_majority)
        {
            conflict.kind = ConflictKind::Forked;
            // Each side may have committed entries that the other side lacks. Whichever node leads,
            // some of them are lost, so the report names no leader.
            views.iter_mut().for_each(|view| view.may_lead = Some(false));
        }
    }
    if let Some(conflict) = conflict.as_ref().filter(|one| one.kind == ConflictKind::Impossible) {
        // One of the logs was changed outside of Raft. If a majority of the nodes have equal logs,
        // only the nodes that differ from this majority must not lead. Without such a majority,
        // there is no way to tell which log was changed, so no node may lead.
        let has_equal_majority = equal_on_majority >= Some(conflict.index);
        let may_be_changed =
            |view: &&mut NodeView| !has_equal_majority || view.differs_from.is_some();
        for view in views.iter_mut().filter(may_be_changed) {
            view.may_lead = Some(false);
        }
    }
    let missing_count = |at: usize| {
        let lacks = views.get(at).map(|view| view.lacks.as_slice()).unwrap_or_default();
        lacks.iter().fold(0u64, |sum, range| sum.saturating_add(range.count()))
    };
    let is_resolvable = conflict.as_ref().is_none_or(|one| one.kind == ConflictKind::Diverged);
    let best = match is_resolvable && has_terms {
        true => cluster.most_complete(missing_count),
        false => Vec::new(),
    };
    let path = |at: &usize| nodes.get(*at).map(|node| node.path.to_owned());
    let may_lead = views.iter().filter(|view| view.may_lead == Some(true));
    let verdict = GroupVerdict {
        group: group.clone(),
        servers: cluster.server_count() as u64,
        given: cluster.given_voter_count() as u64,
        majority: cluster.majority_size() as u64,
        voters: cluster.voter_count().map(|voters| voters as u64),
        common_through: lanes.iter().map(|lane| lane.agrees_through).min().flatten(),
        majority_through,
        may_be_committed_through,
        committed_through,
        most_complete: best.iter().filter_map(path).collect(),
        may_lead: may_lead.map(|view| view.path.clone()).collect(),
        conflict,
    };
    let voters = cluster.membership.as_ref().and_then(|known| known.joint.clone().try_into().ok());
    let joint =
        voters.map(|voters| Joint { voters, is_majority_given: cluster.may_elect(|_| true) });
    (views, verdict, joint)
}

/// Whether the entries in which the node `at` differs were never committed: a majority of its own members
/// went on with others. Those must still have the entries before, because a node that was forced into a new
/// cluster, or joined it empty, has forgotten what it had acknowledged.
fn was_deposed(at: usize, log: &Log, lanes: &[Lane<'_>], cluster: &Cluster) -> bool {
    let Some((lane, members)) = lanes.get(at).zip(log.membership.as_ref()) else { return false };
    let Some(own) = lane.first_difference else { return false };
    let went_on = |other: &Lane<'_>| {
        let has_earlier_entries = other.compared_from.is_some_and(|first| first < own.index);
        let has_later_term = other.last.is_some_and(|last| last.term > own.term);
        has_earlier_entries && has_later_term && other.agrees_through >= Some(own.index)
    };
    cluster.were_majority_of(members, |at| lanes.get(at).is_some_and(went_on))
        && !lane.has_committed(own.index)
}

/// Whether two different histories were committed. Either of these cases proves it:
///
/// - Two nodes have different entries at one index, and each proves that its own is committed.
/// - At one index, a majority has the same entry, while another node has an entry of a newer term.
///   Also, no log of that majority ends in a term later than this newer term. The nodes with the
///   older entry would not have voted for the leader that wrote the newer entry, so that leader was
///   elected by a different set of members.
///
/// For the second case, `outvoted` holds the newer term and one flag per node, which says whether
/// that node has the older entry.
fn are_both_committed(
    lanes: &[Lane<'_>],
    outvoted: Option<&(Term, Vec<bool>)>,
    were_majority: &dyn Fn(&NodeFilter<'_>) -> bool,
) -> bool {
    let are_proven_by_two = lanes.iter().any(|lane| {
        let Some(index) = lane.first_difference.map(|id| id.index) else { return false };
        let has_other = |other: &Lane<'_>| {
            let has_common_entry = other.first_difference.is_none_or(|id| index < id.index);
            has_common_entry
                && (other.has_committed(index) || other.snapshot_term_at(index).is_some())
        };
        lane.has_committed(index) && lanes.iter().any(has_other)
    });
    let is_proven_by_majority = outvoted.is_some_and(|(newer_term, holders)| {
        let holds_older = |at: usize| holders.get(at) == Some(&true);
        let last_term = |at: usize| lanes.get(at).and_then(|lane| lane.last).map(|id| id.term);
        were_majority(&holds_older)
            && !(0..lanes.len()).any(|at| holds_older(at) && last_term(at) > Some(*newer_term))
    });
    are_proven_by_two || is_proven_by_majority
}

/// The message that explains why a node cannot lead.
fn why_not(hindrance: &Hindrance, cluster: &Cluster) -> WhyNot {
    let list = |ranges: &[IndexRange]| {
        let listed = ranges.iter().take(RANGES_LISTED_MAX).map(|range| range.words());
        let more = (ranges.len() > RANGES_LISTED_MAX).then(|| "and more".to_owned());
        listed.chain(more).collect::<Vec<String>>().join(", ")
    };
    let (kind, reason) = match hindrance {
        Hindrance::Fault(fault) => (WhyNotKind::Fault, fault.clone()),
        Hindrance::OtherMembers(_) => {
            let advice = match cluster.can_go_on_without_peers_json() {
                true => "Remove this file to keep the old cluster",
                false => {
                    "Put the same file next to the log of every node that it lists, or remove it"
                }
            };
            let reason = format!(
                "it would start a separate cluster, because the other nodes do not have its \
                 peers.json. {advice}"
            );
            (WhyNotKind::OtherMembers, reason)
        }
        Hindrance::NoVote => (WhyNotKind::NoVote, "it is not a voter".to_owned()),
        Hindrance::Unknown(ids) => {
            let have = if ids.len() == 1 { "has" } else { "have" };
            let reason = format!(
                "its files do not record which member it is. It may be {}, which {have} no vote: \
                 look up its name in the server's configuration before you start it",
                ids.join(" or ")
            );
            (WhyNotKind::UnknownMember, reason)
        }
        Hindrance::Copy => (
            WhyNotKind::UnknownMember,
            "its files do not record which member it is, so it may be a copy of another of these \
             nodes and is not counted. If it is a different server, name its directory after its \
             member id"
                .to_owned(),
        ),
        Hindrance::Empty => (
            WhyNotKind::Empty,
            "its log is empty. If it ever had entries, it has lost them, and its vote could elect \
             a node that is missing committed entries"
                .to_owned(),
        ),
        Hindrance::Outdated(term) => (
            WhyNotKind::Outdated,
            format!(
                "it is an old copy, or its name is wrong: another node voted for it in term \
                 {term}, but its own files end in an earlier term. It has lost later entries, and \
                 its vote could elect a node that is missing committed entries"
            ),
        ),
        Hindrance::LostVote(term) => (
            WhyNotKind::LostVote,
            format!(
                "it has entries of term {term}, but lost its own term and vote, so it could vote \
                 twice in one term. If the other nodes are a majority, start it only after they \
                 have a leader"
            ),
        ),
        Hindrance::Gaps(ranges) => {
            (WhyNotKind::Incomplete, format!("its log is missing {}", list(ranges)))
        }
        Hindrance::Behind(index) => (
            WhyNotKind::Incomplete,
            format!("its log ends before entry {index}, which another node shows to be committed"),
        ),
    };
    WhyNot { kind, reason }
}

/// The entries from `lowest` through `end` that a node lacks: the [gaps](Log::gaps) in its log,
/// everything from its first conflicting entry onwards, and everything after its last entry.
fn missing_entries(
    node: &node::NodeState,
    log: Option<&Log>,
    lane: &Lane<'_>,
    (lowest, end): (LogIndex, Option<LogIndex>),
) -> Vec<IndexRange> {
    let Some(end) = end else { return Vec::new() };
    let last = log.and_then(Log::recency).map(|(_, last)| last);
    let own_end = match lane.first_difference {
        Some(entry) => entry.index.previous(),
        None => last,
    };
    let gaps = log.map(|log| node.gaps_in(log)).unwrap_or_default().into_iter();
    let next = own_end.map_or(Some(lowest), LogIndex::next);
    let rest = next.and_then(|first| IndexRange::new(first, end));
    let is_before = |gap: &IndexRange| rest.is_none_or(|rest| gap.first() < rest.first());
    gaps.filter(is_before).chain(rest).collect()
}

impl NodeView {
    /// A node's report row, without the results of the comparison.
    fn of(path: &str, content: &node::NodeState, group: &GroupId) -> NodeView {
        let log = content.log(group);
        let state = log.map(|log| &log.state);
        let snapshot = log.and_then(|log| {
            let known = log.state.snapshot.as_ref()?;
            Some(SnapshotView { size_bytes: log.snapshot_bytes, ..SnapshotView::from(known) })
        });
        NodeView {
            group: group.clone(),
            path: path.to_owned(),
            format: "unknown".to_owned(),
            member: content.identity.as_ref().map(|identity| identity.id.clone()),
            first_index: log.and_then(|log| Some(log.first?.index)),
            last_index: log.and_then(|log| Some(log.last?.index)),
            last_term: log.and_then(|log| log.last_term()),
            hard_state: state.map(|state| HardStateView::from(&state.hard)).unwrap_or_default(),
            // Whether this is an etcd log.
            is_etcds: state.is_some() && content.keys.has_hex_votes,
            snapshot,
            other_logs: content.other_logs.clone(),
            recovery: content.recovery.as_ref().map(|recovery| recovery.told.clone()),
            ..NodeView::default()
        }
    }

    /// The row of a node that [takes no part](NodeView::takes_part) in the verdict on `group`.
    pub(super) fn outside(
        node: &ComparedNode<'_>,
        group: &GroupId,
        no_member_since: Option<LogIndex>,
    ) -> NodeView {
        let mut view = NodeView::of(node.path, node.content, group);
        view.format = node.traits.format.as_str().to_owned();
        view.may_lead = Some(false);
        if node.content.log(group).is_some() {
            view.no_member_since = no_member_since;
        }
        view
    }

    /// The row of a node that was excluded from the comparison.
    pub(super) fn left_out(
        node: &Entrant<'_>,
        content: Option<&node::NodeState>,
        reason: LeftOut,
    ) -> NodeView {
        let empty = node::NodeState::default();
        let content = content.unwrap_or(&empty);
        let group = content.logs.first().map(|log| log.group.clone()).unwrap_or_default();
        let mut view = NodeView::of(node.path, content, &group);
        if let Ok(source) = node.opened {
            view.format = source.traits().format.as_str().to_owned();
        }
        NodeView { left_out: Some(reason), ..view }
    }
}
