//! Gives an application's cluster a start order if a node lags, and the files do not show who votes. The node
//! may be from before a change of the members, and may then elect itself.

use std::cmp::Reverse;

use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding};
use raftlog_store::servers::questions::Objection;

use super::empty_voters::ApplicationCluster;
use super::{Cluster, ComparedNode, Conflict, START_IN_ORDER};

/// Adds such an order to the `objections` unless they have one, and says what each order assumes.
pub(super) fn object(
    nodes: &[ComparedNode<'_>],
    application: &ApplicationCluster,
    cluster: &Cluster,
    objections: &mut Vec<Objection>,
) {
    let has_serious_conflict = cluster.conflict.as_ref().is_some_and(Conflict::is_serious);
    if has_serious_conflict || nodes.iter().all(|node| node.is_live) {
        return;
    }
    let may_be_outdated = |node: &usize| may_have_other_members(nodes, application, cluster, *node);
    let outdated = Vec::from_iter((0..nodes.len()).filter(may_be_outdated));
    let mut cautions = Vec::from_iter(application.assumption());
    if !outdated.is_empty() {
        cautions.push(format!(
            "if {} was restored from a backup that is older than a change of the voters, move its data aside, \
             and compare again with its empty directory",
            application.names(&outdated).join(" or ")
        ));
    }
    let lagging = Vec::from_iter((0..nodes.len()).filter(|node| application.lags(*node)));
    if cautions.is_empty() || lagging.is_empty() {
        return;
    }
    let has_steps = objections.iter().any(|objection| objection.finding.remedy().is_some());
    if !has_steps && let Some(order) = most_recent_first(nodes, application, cluster) {
        let found = format!(
            "raftlog cannot check whether {} could elect a leader that lacks the latest entries, which is \
             possible only after a restore",
            application.names(&lagging).join(" and ")
        );
        objections.push(Objection::of(Finding::note(Code::UNCHECKED, found).with_remedy(order)));
    }
    for Objection { finding, .. } in objections {
        if let Some(Remedy::Procedure(order)) = finding.remedy()
            && order.name == START_IN_ORDER
        {
            let mut whole = Procedure::new(START_IN_ORDER, Loss::Nothing);
            for caution in &cautions {
                whole = whole.say(caution);
            }
            whole.steps.extend(order.steps.iter().cloned());
            if cluster.groups.iter().any(|verdict| verdict.voters.is_none()) {
                whole = whole.say("if the first nodes elect no leader, the cluster has more voters: add them one at a time");
            }
            *finding = finding.clone().with_remedy(Remedy::from(whole));
        }
    }
}

/// Whether the members may have changed after the last entry of a node, which has not shown that this is harmless.
fn may_have_other_members(
    nodes: &[ComparedNode<'_>],
    application: &ApplicationCluster,
    cluster: &Cluster,
    node: usize,
) -> bool {
    application.groups.iter().zip(&cluster.groups).any(|(group, verdict)| {
        let Some(log) = nodes.get(node).and_then(|node| node.content.log(&verdict.group)) else {
            return false;
        };
        let Some((_, last)) = log.recency() else { return false };
        match &group.membership {
            Some(newest) => last < newest.since.index && log.membership.is_none(),
            None => Some(last) < verdict.committed_through,
        }
    })
}

/// `None` if too few voters can start.
fn most_recent_first(
    nodes: &[ComparedNode<'_>],
    application: &ApplicationCluster,
    cluster: &Cluster,
) -> Option<Remedy> {
    let groups = &application.groups;
    let can_start = |node: &ComparedNode<'_>| {
        cluster.groups.iter().all(|verdict| node.content.obstacle(&verdict.group).is_none())
    };
    let mut voters = Vec::from_iter(0..nodes.len());
    voters.retain(|node| {
        nodes.get(*node).is_some_and(can_start) && groups.iter().any(|group| group.is_voter(*node))
    });
    voters.sort_by_cached_key(|node| {
        let newest_logs = groups.iter().filter(|group| application.is_newest(group, *node)).count();
        Reverse((newest_logs, groups.first().and_then(|group| group.recency(*node))))
    });
    let is_enough =
        |first: &&[usize]| groups.iter().all(|group| group.may_elect(|node| first.contains(&node)));
    let first = (1..=voters.len()).filter_map(|count| voters.get(..count)).find(is_enough)?;
    let order = Procedure::new(START_IN_ORDER, Loss::Nothing)
        .say(&format!("start only {}", application.names(first).join(" and ")))
        .say("wait until they have a leader and a write succeeds")
        .say("then start the other nodes, and send them no client requests until they follow that leader");
    Some(order.into())
}
