//! Corrects the verdict of the comparison with what only the planner has found out.

use raftlog_model::{Code, Finding, Severity};

use crate::compare::nodes::{Comparison, WhyNot, WhyNotKind};
use crate::recover::plan::hindrance;
use crate::recover::plan::majority::StateAhead;

/// Counts the nodes that look like copies only beside a backup, as the plan does. The verdict would otherwise
/// say that the nodes which the plan starts cannot elect a leader.
pub(super) fn count_as_voters(comparison: &mut Comparison, of_voters: &Comparison) {
    let cluster = &mut comparison.outcome.cluster;
    let [verdict] = cluster.groups.as_mut_slice() else { return };
    if verdict.conflict.is_some() {
        return;
    }
    for view in &mut cluster.nodes {
        if hindrance(view) != Some(WhyNotKind::UnknownMember) {
            continue;
        }
        let voters = &of_voters.outcome.cluster.nodes;
        let Some(voter) = voters.iter().find(|voter| voter.path == view.path) else { continue };
        // A backup may have entries that this node lacks.
        if voter.may_lead == Some(true) && verdict.most_complete.contains(&view.path) {
            view.votes = voter.votes;
            view.may_lead = voter.may_lead;
            view.why_not = None;
            verdict.may_lead.push(view.path.clone());
        }
    }
}

/// Adds what only the journal of the node at `path` shows: the others need its vote, but must not get it.
pub(super) fn keep_out_of_election(comparison: &mut Comparison, path: &str) {
    let_nobody_lead(comparison);
    let views = &mut comparison.outcome.cluster.nodes;
    let last = views.iter().filter_map(|view| view.last_index).max().unwrap_or_default();
    for view in views {
        if view.path == path {
            let reason = "since its repair, it must wait for a leader".to_owned();
            view.why_not = Some(WhyNot { kind: WhyNotKind::Fault, reason });
        }
    }
    let found = format!(
        "{path} may have lost what it had acknowledged, and the other given voters cannot elect a leader \
         without it: starting these nodes loses any write after entry {last}"
    );
    comparison
        .outcome
        .findings
        .extend([Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning)]);
}

/// Reports that the voters must not elect a leader, because they lack the writes of a damaged node.
pub(super) fn report_outdated_voters(
    comparison: &mut Comparison,
    StateAhead { node, last }: &StateAhead,
) {
    let_nobody_lead(comparison);
    for verdict in &mut comparison.outcome.cluster.groups {
        verdict.most_complete.clear();
    }
    let node = node.display();
    let found = format!(
        "{node} has an intact state with the committed entries up to {last}, which no intact voter has. \
         These voters are old copies, or have lost writes"
    );
    comparison.outcome.findings.extend([Finding::note(Code::LOST_COMMIT, found)]);
}

fn let_nobody_lead(comparison: &mut Comparison) {
    let cluster = &mut comparison.outcome.cluster;
    for verdict in &mut cluster.groups {
        verdict.may_lead.clear();
    }
    for view in &mut cluster.nodes {
        // An unknown answer stays unknown.
        view.may_lead = view.may_lead.and(Some(false));
    }
}
