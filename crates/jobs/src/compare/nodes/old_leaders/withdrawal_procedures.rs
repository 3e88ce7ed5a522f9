//! Offers to withdraw the grants in redb logs, after which no old leader resumes, whenever it starts.

use std::collections::BTreeMap;

use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};
use raftlog_model::{Code, Verb};
use raftlog_store::Format;
use raftlog_store::servers::questions::Objection;

use super::Group;
use crate::compare::nodes::procedures::{DELETE_AHEAD, MEND_FIRST};
use crate::compare::nodes::subject::Origin;
use crate::compare::nodes::{ComparedNode, START_IN_ORDER};

const COMMAND: &str = "`raftlog repair DIR --in-place --withdraw-grants`";

/// If one of the `groups` is at risk, the withdrawal becomes the remedy of the `objections`. Where these have a
/// safe start order, it is an alternative to that order.
pub(in crate::compare::nodes) fn offer_withdrawal(
    groups: &[Group<'_>],
    objections: &mut [Objection],
) {
    let nodes = nodes_with_grants(groups);
    if nodes.is_empty() {
        return;
    }
    for Objection { finding, .. } in objections {
        let is_about_order =
            [Code::LOST_COMMIT, Code::RESUMING_LEADER, Code::UNCHECKED].contains(&finding.code);
        let Some(Remedy::Procedure(old)) = finding.remedy() else { continue };
        if !is_about_order || [MEND_FIRST, DELETE_AHEAD].contains(&old.name) {
            continue;
        }
        let new = if old.name == START_IN_ORDER { beside(old) } else { withdrawal(&nodes) };
        *finding = finding.clone().with_remedy(Remedy::from(new));
    }
}

/// The nodes on which a withdrawal stops a possible leader from resuming. Empty unless one of them is a risk.
fn nodes_with_grants<'n>(groups: &[Group<'n>]) -> Vec<ComparedNode<'n>> {
    let mut nodes = BTreeMap::new();
    let mut removes_risk = false;
    for group in groups {
        for node in group.waiting().filter_map(|suspect| group.nodes.get(suspect.node)) {
            let is_redb = node.traits.format == Format::Redb;
            if is_redb && node.content.keys.withdrawable.contains(&group.id) {
                nodes.insert(node.path, *node);
                removes_risk |= group.is_at_risk();
            }
        }
    }
    if removes_risk { nodes.into_values().collect() } else { Vec::new() }
}

fn beside(order: &Procedure) -> Procedure {
    let mut both = Procedure::new(START_IN_ORDER, Loss::Nothing).say(&format!(
        "either keep all nodes stopped, run {COMMAND} on each, and compare again, or take the following steps"
    ));
    both.steps.extend(order.steps.iter().cloned());
    both
}

fn withdrawal(nodes: &[ComparedNode<'_>]) -> Procedure {
    let mut steps = Procedure::new("withdraw-grants", Loss::Nothing)
        .say("keep all nodes stopped: no start order is safe while an old leader can resume");
    for node in nodes {
        let path = node.path;
        if node.is_backup {
            steps = steps.say(&format!("restore {path} into a directory DIR, and run {COMMAND}"));
        } else if let Origin::Summary(..) = node.source {
            steps =
                steps.say(&format!("on the node of {path}, run {COMMAND}, and make a new summary"));
        } else {
            let command = [
                Word::Raftlog(Verb::Repair),
                Word::Node(path.into()),
                Word::Switch("in-place"),
                Word::Switch("withdraw-grants"),
            ];
            steps = steps.step(&format!("force an election on {path}"), command);
        }
    }
    steps.say("then compare again, and follow the start order if there is one")
}
