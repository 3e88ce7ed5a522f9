//! Builds the row of the report for one node and group.

use raftlog_model::{GroupId, HardStateView, LogIndex, SnapshotView};

use super::merge::Lane;
use super::subject::Entrant;
use super::{ComparedNode, LeftOut, NodeView, WhyNot, WhyNotKind};
use crate::node::{Cluster, Hindrance, NodeState};

/// Maximum number of ranges of missing entries that a message lists.
const RANGES_LISTED_MAX: usize = 4;

impl NodeView {
    /// A node's report row, without the results of the comparison.
    fn of(path: &str, format: &str, content: &NodeState, group: &GroupId) -> NodeView {
        let log = content.log(group);
        let state = log.map(|log| &log.state);
        let snapshot = log.and_then(|log| {
            let known = log.state.snapshot.as_ref()?;
            Some(SnapshotView { size_bytes: log.snapshot_bytes, ..SnapshotView::from(known) })
        });
        NodeView {
            group: group.clone(),
            path: path.to_owned(),
            format: format.to_owned(),
            member: content.identity.as_ref().map(|identity| identity.id.clone()),
            first_index: log.and_then(|log| Some(log.first?.index)),
            last_index: log.and_then(|log| Some(log.last?.index)),
            last_term: log.and_then(|log| log.last_term()),
            hard_state: state.map(|state| HardStateView::from(&state.hard)).unwrap_or_default(),
            is_etcds: state.is_some() && content.keys.has_hex_votes,
            snapshot,
            other_logs: content.other_logs.clone(),
            recovery: content.recovery.as_ref().map(|recovery| recovery.told.clone()),
            ..NodeView::default()
        }
    }

    /// The row of the node at `position` in `cluster`. The verdict adds whether the node may lead, and
    /// which entries it lacks or has alone.
    pub(super) fn compared(
        node: &ComparedNode<'_>,
        group: &GroupId,
        lane: &Lane<'_>,
        cluster: &Cluster,
        position: usize,
    ) -> NodeView {
        let mut view = NodeView::of(node.path, node.traits.format.as_str(), node.content, group);
        if let Some(last) = lane.last {
            view.last_index = Some(last.index);
            view.last_term = Some(last.term);
        }
        view.agrees_through = lane.agrees_through;
        view.compared_from = lane.compared_from;
        view.differs_from = lane.first_difference.map(|id| id.index);
        view.differs_term = lane.first_difference.map(|id| id.term);
        if !node.traits.holds_terms {
            view.last_term = None;
            view.differs_term = None;
        }
        view.votes = cluster.is_voter(position);
        view.why_not = cluster.hindrance(position).map(|hindrance| why_not(&hindrance, cluster));
        view.member = cluster.likely_id(position).map(str::to_owned);
        view.no_member_since = cluster.not_member_since(position);
        view.is_left_out_by_file = cluster.is_replaced && view.no_member_since.is_some();
        view
    }

    /// The row of a node that [takes no part](NodeView::takes_part) in the verdict on `group`.
    pub(super) fn outside(
        node: &ComparedNode<'_>,
        group: &GroupId,
        no_member_since: Option<LogIndex>,
    ) -> NodeView {
        let mut view = NodeView::of(node.path, node.traits.format.as_str(), node.content, group);
        view.may_lead = Some(false);
        if node.content.log(group).is_some() {
            view.no_member_since = no_member_since;
        }
        view
    }

    /// The row of a node that was excluded from the comparison.
    pub(super) fn left_out(node: &Entrant<'_>, content: &NodeState, reason: LeftOut) -> NodeView {
        let group = content.logs.first().map(|log| log.group.clone()).unwrap_or_default();
        let format = node.opened.map_or("unknown", |source| source.traits().format.as_str());
        NodeView { left_out: Some(reason), ..NodeView::of(node.path, format, content, &group) }
    }
}

/// The message that explains why a node cannot lead.
fn why_not(hindrance: &Hindrance, cluster: &Cluster) -> WhyNot {
    let (kind, reason) = match hindrance {
        Hindrance::Fault(fault) => (WhyNotKind::Fault, fault.clone()),
        Hindrance::OtherMembers(_) => {
            let advice = if cluster.can_go_on_without_peers_json() {
                "Remove this file to keep the old cluster"
            } else {
                "Put the same file next to the log of every node that it lists, or remove it"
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
            let mut listed =
                Vec::from_iter(ranges.iter().take(RANGES_LISTED_MAX).map(|range| range.words()));
            if ranges.len() > RANGES_LISTED_MAX {
                listed.push("and more".to_owned());
            }
            (WhyNotKind::Incomplete, format!("its log is missing {}", listed.join(", ")))
        }
        Hindrance::Behind(index) => (
            WhyNotKind::Incomplete,
            format!("its log ends before entry {index}, which another node shows to be committed"),
        ),
    };
    WhyNot { kind, reason }
}
