//! Asks the server of a cluster whether its nodes fit together.

use crate::compare::nodes::merge::LogMerge;
use crate::compare::nodes::procedures::{doubtful_skip, forgotten_skip};
use crate::compare::nodes::{ComparedNode, ConflictKind, Outcome};
use crate::model::{Code, GroupId};
use crate::store::servers::questions::{Objection, Peer, Peers};

pub(super) fn of(
    nodes: &[ComparedNode<'_>],
    group: &GroupId,
    merge: &LogMerge<'_>,
) -> Vec<Objection> {
    let mut objections = of_server(nodes, group, merge);
    objections.extend(merge.skipped.and_then(|(index, skipper, other)| {
        Some(Objection::of(forgotten_skip(index, nodes.get(skipper)?.path, nodes.get(other)?.path)))
    }));
    let can_skip =
        |node: &ComparedNode<'_>| node.content.server.is_some_and(|it| it.operation.undo.is_some());
    let lanes = || nodes.iter().zip(&merge.lanes);
    objections.extend(lanes().filter(|(node, _)| can_skip(node)).find_map(|(skipper, lane)| {
        let index = lane.lone_noop.filter(|_| merge.skipped.is_none())?;
        let ahead = lanes().filter(|(_, lane)| lane.covered_through >= Some(index));
        let ahead: Vec<&str> = ahead.map(|(node, _)| node.path).collect();
        Some(Objection::of(doubtful_skip(index, skipper.path, &ahead.join(" and "))))
    }));
    objections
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

pub(super) fn apply(
    Objection { finding, keep_only, explains_conflict, unfit }: Objection,
    outcome: &mut Outcome,
) {
    outcome.findings.push(finding);
    let cluster = &mut outcome.cluster;
    if let Some(keep) = keep_only {
        cluster.nodes.iter_mut().for_each(|view| view.may_lead = Some(false));
        for verdict in &mut cluster.groups {
            (verdict.most_complete, verdict.may_lead) = (keep.clone(), Vec::new());
        }
    }
    for path in unfit {
        cluster
            .nodes
            .iter_mut()
            .filter(|view| view.path == path)
            .for_each(|view| view.may_lead = Some(false));
        cluster.groups.iter_mut().for_each(|verdict| verdict.may_lead.retain(|it| *it != path));
    }
    if explains_conflict {
        let conflicts = cluster.groups.iter_mut().filter_map(|it| it.conflict.as_mut());
        conflicts.chain(&mut cluster.conflict).for_each(|it| it.kind = ConflictKind::Impossible);
    }
}
