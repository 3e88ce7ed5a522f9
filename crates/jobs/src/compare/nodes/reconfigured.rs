//! Two troubles of dqlite that only a comparison shows.

use crate::compare::nodes::{ComparedNode, ConflictKind, NodeView, Outcome};
use crate::model::{Code, Fault, FaultKind, GroupId, Severity, Term};
use crate::node::Log;
use crate::store::servers::Recovery;

pub(super) fn add_findings(nodes: &[ComparedNode<'_>], outcome: &mut Outcome) {
    let is_dqlite = |node: &&ComparedNode<'_>| {
        node.content.product.is_some_and(|it| it.rules().recovery() == Some(Recovery::Reconfigure))
    };
    let logs = nodes
        .iter()
        .filter(is_dqlite)
        .filter_map(|node| Some((node, node.content.log(&GroupId::Unnamed)?)));
    let logs: Vec<_> = logs.collect();
    note_shift(&logs, outcome);
    for (node, log) in &logs {
        note_stale_peers((node, log), &logs, outcome);
    }
}

fn finding(code: Code, found: String) -> Fault {
    Fault::new(code, FaultKind::Note { found })
}

/// If a closed segment is lost, the first entry of the open ones takes the index of another.
fn note_shift(logs: &[(&ComparedNode<'_>, &Log)], outcome: &mut Outcome) {
    let cluster = &mut outcome.cluster;
    let Some(conflict) = cluster.conflict.clone() else { return };
    let common = cluster.groups.first().and_then(|it| it.common_through?.next());
    let is_decided =
        cluster.nodes.len() > 2 && cluster.nodes.iter().any(|it| it.differs_from.is_some());
    let shifted_from = |node: &ComparedNode<'_>| {
        let open_from = node.content.broken.kept().find(|it| it.code == Code::R128)?.index?;
        let view = cluster.nodes.iter().find(|it| it.path == node.path)?;
        let is_side = [&conflict.a, &conflict.b].iter().any(|side| side.path == node.path);
        let differs = match view.differs_from {
            Some(from) => from == open_from,
            None => {
                !is_decided && is_side && [Some(conflict.index), common].contains(&Some(open_from))
            }
        };
        // A shifted entry comes from later in the log, so the other node reaches its term too.
        let is_from_later =
            [(&conflict.a, &conflict.b), (&conflict.b, &conflict.a)].iter().any(|(own, other)| {
                let reaches =
                    |it: &NodeView| it.path == other.path && it.last_term >= Some(own.term);
                own.path == node.path && own.term > other.term && cluster.nodes.iter().any(reaches)
            });
        (differs && (conflict.kind != ConflictKind::Diverged || is_from_later)).then_some(open_from)
    };
    let suspects: Vec<_> =
        logs.iter().filter_map(|(node, _)| Some((node.path, shifted_from(node)?))).collect();
    let [(path, index)] = suspects[..] else { return };
    let found = format!(
        "the entries of {path} differ from the first one in its open segments on, so they have probably \
         shifted: the closed segment before them is lost. Do not start it before it is filled again"
    );
    outcome.findings.add(finding(Code::R116, found).at_index(index));
    cluster.nodes.iter_mut().for_each(|view| view.may_lead = Some(false));
    for verdict in &mut cluster.groups {
        (verdict.most_complete, verdict.may_lead) = (Vec::new(), Vec::new());
    }
    let conflicts = cluster
        .groups
        .iter_mut()
        .filter_map(|it| it.conflict.as_mut())
        .chain(&mut cluster.conflict);
    conflicts.for_each(|it| it.kind = ConflictKind::Impossible);
}

/// `.reconfigure` appends an entry of term 1, so every node of a later term looks newer.
fn note_stale_peers(
    (node, log): (&ComparedNode<'_>, &Log),
    all: &[(&ComparedNode<'_>, &Log)],
    outcome: &mut Outcome,
) {
    let Some(forced) =
        log.membership.as_ref().filter(|it| Some(it.since) == log.last && it.since.term == Term(1))
    else {
        return;
    };
    let is_member = |other: &ComparedNode<'_>| {
        let id = other.content.identity.as_ref().map(|identity| &identity.id);
        id.is_none_or(|id| forced.servers.iter().any(|server| server.id == *id))
    };
    let is_stale = |(_, its): &&(&ComparedNode<'_>, &Log)| {
        let had_term = |term| log.state.hard.term >= Some(term);
        // A node that has gone on from this entry has the same members.
        let has_entry =
            its.membership.iter().chain(&its.earlier).any(|it| it.since == forced.since);
        !has_entry && its.recency().is_some_and(|(term, _)| term > Term(1) && had_term(term))
    };
    let (stale, path): (Vec<_>, _) = (all.iter().filter(is_stale).collect(), node.path);
    if stale.is_empty() {
        return;
    }
    for (other, _) in stale {
        let stale = other.path;
        let found = match is_member(other) {
            true => format!(
                "{path} was reconfigured, but {stale} did not get its files and would win the election. The entries \
                 that only {path} has would be lost, and the old members would be back. Start no node yet: replace \
                 the segments and snapshots of {stale} with those of {path}, and remove its metadata files"
            ),
            false => format!(
                "{path} was reconfigured without {stale}, which still has the old members and can form a second \
                 cluster with them. Start {path} alone, and let {stale} join only with an empty directory"
            ),
        };
        let fault = finding(Code::R130, found).as_severity(Severity::Error);
        outcome.findings.add(fault.at_index(forced.since.index));
    }
    outcome.cluster.nodes.iter_mut().for_each(|view| view.may_lead = Some(false));
    for verdict in &mut outcome.cluster.groups {
        (verdict.most_complete, verdict.may_lead) = (vec![path.to_owned()], Vec::new());
    }
}
