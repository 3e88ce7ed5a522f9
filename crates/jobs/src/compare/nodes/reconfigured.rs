//! Two troubles of dqlite that only a comparison shows.

use crate::compare::nodes::{ComparedNode, ConflictKind, Outcome};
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
    for (node, log) in &logs {
        note_shift(node, outcome);
        note_stale_peers((node, log), &logs, outcome);
    }
}

fn finding(code: Code, found: String) -> Fault {
    Fault::new(code, FaultKind::Note { found })
}

/// If a closed segment is lost, the first entry of the open ones takes the index of another.
fn note_shift(node: &ComparedNode<'_>, outcome: &mut Outcome) {
    let conflict = outcome.cluster.conflict.as_ref().filter(|it| it.kind != ConflictKind::Diverged);
    let Some(conflict) = conflict else { return };
    let differs = outcome
        .cluster
        .nodes
        .iter()
        .any(|it| it.path == node.path && it.differs_from == Some(conflict.index))
        || [&conflict.a, &conflict.b].iter().any(|side| side.path == node.path);
    let mut notes = node.content.broken.kept().filter(|fault| fault.code == Code::R128);
    if differs && notes.any(|fault| fault.index == Some(conflict.index)) {
        let found = format!(
            "the entries of {} differ from the first one in its open segments on, so they have probably \
             shifted: the closed segment before them is lost. Do not start it before it is filled again",
            node.path
        );
        outcome.findings.add(finding(Code::R116, found).at_index(conflict.index));
    }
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
    let is_stale = |(other, its): &&(&ComparedNode<'_>, &Log)| {
        let id = other.content.identity.as_ref().map(|identity| &identity.id);
        let is_member = id.is_none_or(|id| forced.servers.iter().any(|server| server.id == *id));
        let had_term = |term| log.state.hard.term >= Some(term);
        // A node that has gone on from this entry has the same members.
        let has_entry =
            its.membership.iter().chain(&its.earlier).any(|it| it.since == forced.since);
        is_member
            && !has_entry
            && its.recency().is_some_and(|(term, _)| term > Term(1) && had_term(term))
    };
    let stale: Vec<&str> = all.iter().filter(is_stale).map(|(other, _)| other.path).collect();
    if stale.is_empty() {
        return;
    }
    let (path, stale) = (node.path, stale.join(", "));
    let found = format!(
        "{path} was reconfigured, but {stale} did not get its files and would win the election. The entries \
         that only {path} has would be lost, and the old members would be back. Start no node yet: replace \
         the segments and snapshots of {stale} with those of {path}, and remove its metadata files"
    );
    outcome
        .findings
        .add(finding(Code::R130, found).as_severity(Severity::Error).at_index(forced.since.index));
    outcome.cluster.nodes.iter_mut().for_each(|view| view.may_lead = Some(false));
    for verdict in &mut outcome.cluster.groups {
        (verdict.most_complete, verdict.may_lead) = (vec![path.to_owned()], Vec::new());
    }
}
