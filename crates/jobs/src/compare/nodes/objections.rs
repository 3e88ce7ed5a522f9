//! Collects the objections to the nodes of one group, and applies objections to the verdicts.
//!
//! An objection comes from the rules of the nodes' server, from a command that only some nodes have
//! skipped, or from a damaged id. `histories`, `quorums`, `lost_commits`, `old_leaders` and
//! `unknown_members` raise their own.

use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, GroupId};
use raftlog_store::servers::questions::{Objection, Peer, Peers};
use raftlog_store::servers::{differ_in_one_byte, is_uuid};

use super::merge::LogMerge;
use super::procedures::{doubtful_skip, forgotten_skip};
use super::{ComparedNode, ConflictKind, NodeView, Outcome};

/// The objections that follow from comparing the entries of `group`.
pub(super) fn of(
    nodes: &[ComparedNode<'_>],
    group: &GroupId,
    merge: &LogMerge<'_>,
) -> Vec<Objection> {
    let mut objections = of_server(nodes, group, merge);
    objections.extend(skipped_command(nodes, merge).map(Objection::of));
    objections
}

/// The finding for a command that one node has replaced with a no-op, or else for a no-op that may be
/// such a replacement.
fn skipped_command(nodes: &[ComparedNode<'_>], merge: &LogMerge<'_>) -> Option<Finding> {
    if let Some((index, skipper, other)) = merge.skipped {
        return Some(forgotten_skip(index, nodes.get(skipper)?.path, nodes.get(other)?.path));
    }
    let lanes = nodes.iter().zip(&merge.lanes);
    for (node, lane) in lanes.clone() {
        let can_skip = node.content.server.is_some_and(|server| server.operation.undo.is_some());
        if can_skip && let Some(index) = lane.lone_noop {
            let ahead = lanes.filter(|(_, lane)| lane.covered_through >= Some(index));
            let ahead = Vec::from_iter(ahead.map(|(node, _)| node.path));
            return Some(doubtful_skip(index, node.path, &ahead.join(" and ")));
        }
    }
    None
}

/// Empty unless all nodes run the same server, and have a log of `group`.
fn of_server(nodes: &[ComparedNode<'_>], group: &GroupId, merge: &LogMerge<'_>) -> Vec<Objection> {
    let server = nodes.first().and_then(|first| first.content.server);
    let peers = nodes.iter().zip(&merge.lanes).map(|(node, lane)| {
        let content = Some(node.content).filter(|content| content.server == server)?;
        Some(Peer {
            path: node.path,
            id: content.identity.as_ref().map(|identity| identity.id.as_str()),
            log: content.log(group)?,
            notes: &content.broken,
            before_fall: lane.before_fall,
            state: content.state,
            has_changed_value: content.damage.with_code(Code::CHANGED_VALUE) > 0,
            files: node.source.store().map(|source| (source.store, source.snapshots)),
        })
    });
    let Some((server, nodes)) = server.zip(peers.collect()) else { return Vec::new() };
    server
        .ask()
        .check_cluster(&Peers { nodes, partings: merge.partings.values().copied().collect() })
}

/// A warning for each node that would be a member but for one character of its id. Two real UUIDs are
/// never so alike.
pub(super) fn changed_ids(
    nodes: &[ComparedNode<'_>],
    views: &[NodeView],
) -> impl Iterator<Item = Objection> {
    nodes.iter().zip(views).filter_map(|(node, view)| {
        let id = view.no_member_since.and(view.member.as_ref())?;
        let servers = &node.content.log(&view.group)?.membership.as_ref()?.servers;
        let mut ids = servers.iter().map(|server| &server.id);
        if ids.clone().any(|listed| listed == id) {
            return None;
        }
        let member = ids.find(|listed| is_uuid(listed) && differ_in_one_byte(id, listed))?;
        let found = format!(
            "{}: its id {id} differs from the id of member {member} in one character, so it is \
             most likely that member with a damaged id",
            view.path
        );
        let text =
            format!("Keep its data, write {member} into its node-id file, and compare again");
        let remedy = Remedy::from(Procedure::sentence("write-id", Loss::Nothing, &text));
        let finding = Finding::note(Code::DOUBTFUL_MEMBERS, found).with_remedy(remedy);
        Some(Objection::of(finding.in_group(&view.group)))
    })
}

/// Adds the finding of an objection to the `outcome`. The objection's effects apply to all groups,
/// whichever group has raised it.
pub(super) fn apply(objection: Objection, outcome: &mut Outcome) {
    outcome.findings.push(objection.finding);
    let cluster = &mut outcome.cluster;
    // No node may start as it is.
    if let Some(keep) = objection.keep_only {
        for view in &mut cluster.nodes {
            view.may_lead = Some(false);
        }
        for verdict in &mut cluster.groups {
            verdict.most_complete = keep.clone();
            verdict.may_lead.clear();
        }
    }
    for path in objection.unfit {
        for view in cluster.nodes.iter_mut().filter(|view| view.path == path) {
            view.may_lead = Some(false);
        }
        for verdict in &mut cluster.groups {
            verdict.may_lead.retain(|leader| *leader != path);
        }
    }
    // The logs differ for a reason that Raft cannot resolve, so every conflict is serious.
    if objection.explains_conflict {
        let conflicts = cluster.groups.iter_mut().flat_map(|verdict| &mut verdict.conflict);
        for conflict in conflicts.chain(&mut cluster.conflict) {
            conflict.kind = ConflictKind::Impossible;
        }
    }
}
