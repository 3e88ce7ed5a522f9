//! Decides whether a cluster needs a recovery, and which node it keeps.

use raftlog_model::remedy::{Procedure, Remedy};
use raftlog_model::{Finding, Findings};
use raftlog_store::etcd_wal::START_FROM_COPY;
use raftlog_store::servers::steps_to_rejoin;

use crate::compare::nodes::{
    Cluster, GroupVerdict, JointGroups, LeftOut, LeftOutKind, NodeView, WhyNotKind,
};
use crate::compare::recover::Refusal;

/// Chooses the node to keep: the one that lacks the fewest possibly committed entries. The first
/// node wins a tie. A group in `joint_groups` needs a majority of both voter sets.
///
/// # Errors
/// See [`Refusal`].
pub(crate) fn choose_survivor<'c>(
    cluster: &'c Cluster,
    joint_groups: &JointGroups,
) -> Result<(&'c GroupVerdict, &'c NodeView), Refusal> {
    let verdict = one_history(cluster)?;
    if let Some(path) = verdict.may_lead.first() {
        if verdict.voters.is_none() {
            let why = "no log or snapshot records the voters, so raftlog cannot determine whether the \
            cluster needs a recovery. First try to start its nodes, following the steps of `compare`";
            return Err(Refusal::doubtful(path, why));
        }
        refuse_trouble_in_other_groups(cluster)?;
        return Err(Refusal::CanLead(verdict.may_lead.clone()));
    }
    let best = cluster.nodes.iter().find(|node| verdict.most_complete.contains(&node.path));
    let best = best.ok_or(Refusal::NoLog)?;
    // `one_history` has refused every node that the comparison left out.
    for node in &cluster.nodes {
        if node.path != best.path
            && let Some(why_not) = &node.why_not
            && why_not.kind == WhyNotKind::UnknownMember
        {
            let reason = &why_not.reason;
            let why = format!("{reason}. If it is a non-voter or a copy, omit it from the command");
            return Err(Refusal::doubtful(&node.path, why));
        }
    }
    if !best.other_logs.is_empty() {
        let why = steps_to_rejoin(None, &best.other_logs, None).join(". ");
        return Err(Refusal::doubtful(&best.path, why));
    }
    startable(best)?;
    // A majority may be able to elect a leader without a recovery, once its voters are repaired.
    if verdict.is_majority_given(joint_groups.get(&verdict.group)) {
        for voter in cluster.nodes.iter().filter(|node| node.votes) {
            startable(voter)?;
        }
    }
    Ok((verdict, best))
}

/// That the first group can elect a leader says nothing about the others, which share its nodes.
fn refuse_trouble_in_other_groups(cluster: &Cluster) -> Result<(), Refusal> {
    if cluster.groups.len() < 2 {
        return Ok(());
    }
    for node in &cluster.nodes {
        startable(node)?;
    }
    let without_leader = cluster.groups.iter().find(|group| group.may_lead.is_empty());
    if let Some(path) = without_leader.and_then(|group| group.most_complete.first()) {
        let why = "some of its groups can elect a leader and others cannot, but a recovery changes \
            all of them";
        return Err(Refusal::doubtful(path, why));
    }
    Ok(())
}

/// The verdict on nodes that can all be read, are of one cluster, and have no serious conflict.
pub(crate) fn one_history(cluster: &Cluster) -> Result<&GroupVerdict, Refusal> {
    let unreadable = cluster.nodes.iter().find(|node| {
        node.left_out.as_ref().is_some_and(|left_out| left_out.kind == LeftOutKind::Unreadable)
    });
    if let Some(node) = unreadable {
        return Err(Refusal::Unreadable { path: node.path.clone() });
    }
    let prepared = cluster.nodes.iter().find_map(|node| Some((node, node.recovery.clone()?)));
    if let Some((node, told)) = prepared {
        // The refusal offers a start with that file, which may be what crashes the server.
        startable(node)?;
        return Err(Refusal::Prepared { path: node.path.clone(), told });
    }
    // The steps tell the operator to move away the data of all other nodes, so a node of another
    // cluster must not be among them.
    let left_out = cluster.nodes.iter().find_map(|node| Some((node, node.left_out.as_ref()?)));
    if let Some((node, LeftOut { kind, reason })) = left_out {
        let advice = match kind {
            LeftOutKind::Copy => "If it is a copy, omit it from the command",
            _ => "Omit it from the command, and keep its directory",
        };
        let why = format!("{reason}. {advice}");
        return Err(Refusal::doubtful(&node.path, why));
    }
    let verdict = cluster.groups.first().ok_or(Refusal::NoLog)?;
    if verdict.has_serious_conflict() {
        return Err(Refusal::TwoHistories);
    }
    Ok(verdict)
}

pub(crate) fn startable(node: &NodeView) -> Result<&NodeView, Refusal> {
    match &node.why_not {
        Some(why) if matches!(why.kind, WhyNotKind::Fault | WhyNotKind::Incomplete) => {
            Err(Refusal::DoesNotStart { path: node.path.clone(), why: why.reason.clone() })
        }
        _ => Ok(node),
    }
}

/// The given node, if it is a sole voter whose log records an id other than `member`. Such a node
/// needs a recovery, although it could lead under its old id.
pub(crate) fn renamed_voter<'c>(
    cluster: &'c Cluster,
    member: &str,
) -> Option<(&'c GroupVerdict, &'c NodeView)> {
    let (verdict, node) = only_log(cluster)?;
    let is_renamed = node.member.as_deref().is_some_and(|id| id != member);
    let leads_alone = verdict.voters == Some(1) && !verdict.may_lead.is_empty();
    if leads_alone && is_renamed { Some((verdict, node)) } else { None }
}

/// The node, if it is the only one given, and its only error is that it is a copy which needs a recovery
/// before its first start. `findings` are those of the comparison.
pub(crate) fn lone_copy<'c>(
    cluster: &'c Cluster,
    findings: &Findings,
) -> Option<(&'c GroupVerdict, &'c NodeView)> {
    let is_copy =
        findings.errors() == 1 && findings.iter().any(|finding| start_from_copy(finding).is_some());
    if is_copy { only_log(cluster) } else { None }
}

/// The group and the node, if a single node with a single group was given.
fn only_log(cluster: &Cluster) -> Option<(&GroupVerdict, &NodeView)> {
    let [verdict] = cluster.groups.as_slice() else { return None };
    let [node] = cluster.nodes.as_slice() else { return None };
    Some((verdict, node))
}

/// The steps with which a copied node starts, if `finding` prescribes them.
pub(super) fn start_from_copy(finding: &Finding) -> Option<&Procedure> {
    match finding.remedy()? {
        Remedy::Procedure(procedure) if procedure.name == START_FROM_COPY => Some(procedure),
        _ => None,
    }
}
