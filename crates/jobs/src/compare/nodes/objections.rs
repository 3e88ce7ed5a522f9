//! Asks the server of a cluster whether its nodes fit together.

use crate::compare::nodes::merge::LogMerge;
use crate::compare::nodes::procedures::forgotten_skip;
use crate::compare::nodes::{ComparedNode, ConflictKind, Outcome};
use crate::model::GroupId;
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
            files: node.source.store().map(|source| (source.store, source.snapshots)),
        })
    });
    let Some((server, nodes)) = server.zip(peers.collect()) else { return Vec::new() };
    server
        .ask()
        .check_cluster(&Peers { nodes, partings: merge.partings.values().copied().collect() })
}

pub(super) fn apply(
    Objection { finding, keep_only, explains_conflict }: Objection,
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
    if explains_conflict {
        let conflicts = cluster.groups.iter_mut().filter_map(|it| it.conflict.as_mut());
        conflicts.chain(&mut cluster.conflict).for_each(|it| it.kind = ConflictKind::Impossible);
    }
}
