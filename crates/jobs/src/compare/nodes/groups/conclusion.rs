//! Combines the results of all groups into a [`Comparison`].
//!
//! 1. The most serious conflict of any group becomes the conflict of the cluster.
//! 2. The objections get a start order. A node starts with all its groups, so the order must be safe
//!    for each of them.
//! 3. The findings of the single nodes are collected.
//! 4. The objections are applied. They override the verdicts on all groups.

use std::collections::BTreeMap;

use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Finding, Findings, GroupId, LogIndex, Severity};
use raftlog_store::servers::Recovers;

use super::Results;
use crate::compare::group::Side;
use crate::compare::nodes::empty_voters::ApplicationCluster;
use crate::compare::nodes::shards::Shards;
use crate::compare::nodes::subject::Origin;
use crate::compare::nodes::{
    Cluster, ComparedNode, Comparison, Conflict, ConflictKind, GroupVerdict, Obstacles, Outcome,
    Untold, UntoldKind, objections, old_leaders, procedures, unknown_members,
};
use crate::compare::recover;
use crate::node::advise;

impl Results<'_> {
    pub(super) fn conclude(self, groups: &[GroupId], sides: Vec<Side<'_>>) -> Comparison {
        let Results { nodes, is_sharded, mut cluster, mut objections, mut ordered_groups, .. } =
            self;
        if let [only] = cluster.groups.as_slice() {
            cluster.majority_through = only.majority_through;
        }
        cluster.conflict = worst_conflict(&cluster.groups).cloned();

        old_leaders::doubt_names(&mut ordered_groups);
        let shards = Shards::of(nodes, self.shards, &ordered_groups, is_sharded);
        let sharded = shards.as_ref().filter(|shards| shards.is_sharded);
        if let Some(shards) = sharded {
            old_leaders::object_separately(&ordered_groups, &mut objections);
            shards.advise(&mut objections);
        } else {
            old_leaders::object(nodes, &ordered_groups, &mut objections);
        }
        let application = ApplicationCluster::of(nodes, self.application_groups);
        if !is_sharded && let Some(application) = &application {
            unknown_members::object(nodes, application, &cluster, &mut objections);
        }
        old_leaders::offer_withdrawal(&ordered_groups, &mut objections);

        let mut outcome = outcome_with_damage(cluster, nodes, sides);
        let obstacles = add_obstacles(nodes, groups, &mut outcome.findings);
        let has_outdated_voters = add_doubts_about_members(nodes, groups, &mut outcome.findings);
        if let Some(shards) = sharded {
            shards.keep_needed_copies(&mut outcome.findings);
        }

        let mut wrong_data = Vec::new();
        for objection in objections {
            wrong_data.extend_from_slice(&objection.unfit);
            objections::apply(objection, &mut outcome);
        }

        let old_summaries = old_summaries(nodes, &self.untold);
        if !old_summaries.is_empty() {
            outcome.findings.push(warning_of_old_summaries(&old_summaries));
        }

        let waiting = ordered_groups.iter().flat_map(old_leaders::Group::waiting_paths);
        let mut servers = nodes.iter().filter_map(|node| node.content.server);
        Comparison {
            own_way: own_way(nodes, &outcome.cluster),
            returning: returning(nodes, &outcome.cluster),
            outcome,
            joint_groups: self.joint_groups,
            obstacles,
            wrong_data,
            old_leaders: waiting.map(str::to_owned).collect(),
            application,
            shards,
            template: self.template,
            has_all_members: self.has_all_members,
            group_counts: group_counts(nodes, groups),
            why_separate: self.separation.map(|separation| separation.why.clone()),
            untold: self.untold,
            old_summaries,
            compared_state: compared_state(nodes),
            has_outdated_voters,
            without_voter: way_without_voter(nodes),
            own_recovery: own_recovery(nodes),
            is_recovered_by_steps: servers
                .any(|server| server.operation.recovers == Recovers::BySteps),
            without_id_file: without_id_file(nodes),
            way_to_new_address: nodes.iter().find_map(|node| {
                node.content.server?.operation.new_address_of_node?(node.source.description())
            }),
            chunks: nodes
                .iter()
                .filter_map(|node| procedures::around_chunks(node.path, node.content))
                .collect(),
            // The callers set these.
            superseded_backups: Vec::new(),
            is_running: false,
            doubt_about_history: None,
        }
    }
}

/// The paths of the summaries that lack the digests which would explain a difference.
fn old_summaries(nodes: &[ComparedNode<'_>], untold: &[Untold]) -> Vec<String> {
    if untold.iter().all(|untold| untold.kind != UntoldKind::OldSummary) {
        return Vec::new();
    }
    let is_old = |node: &&ComparedNode<'_>| match node.source {
        Origin::Summary(_, read) => read.outlines.values().any(|outline| !outline.ignores_order),
        Origin::Store(_) => false,
    };
    nodes.iter().filter(is_old).map(|node| node.path.to_owned()).collect()
}

fn warning_of_old_summaries(paths: &[String]) -> Finding {
    let found = format!("{}: {}", paths.join(", "), recover::OLD_SUMMARY);
    Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning)
}

/// The first conflict of the most serious kind.
fn worst_conflict(verdicts: &[GroupVerdict]) -> Option<&Conflict> {
    let conflicts = verdicts.iter().flat_map(|verdict| &verdict.conflict);
    conflicts.min_by_key(|conflict| match conflict.kind {
        ConflictKind::Impossible => 0,
        ConflictKind::Forked => 1,
        ConflictKind::Diverged => 2,
    })
}

/// Begins the outcome with the damage that was found in the entries of each node.
fn outcome_with_damage(
    cluster: Cluster,
    nodes: &[ComparedNode<'_>],
    sides: Vec<Side<'_>>,
) -> Outcome {
    let mut unreadable = sides.iter().any(|side| side.unreadable);
    let mut findings = Findings::default();
    let mut sides = sides.into_iter();
    for node in nodes {
        match node.source {
            Origin::Store(source) => {
                let mut damage = sides.next().map(|side| side.findings).unwrap_or_default();
                advise(source, &mut damage);
                findings.merge(damage);
            }
            Origin::Summary(_, read) => {
                unreadable |= read.has_unreadable;
                findings.merge(read.entry_findings.clone());
            }
        }
    }
    Outcome { cluster, findings, unreadable }
}

/// For each node and group, finds the fault that keeps the server from starting, or else a fault that
/// needs a repair. Adds it to the `findings` unless they already have it.
fn add_obstacles(
    nodes: &[ComparedNode<'_>],
    groups: &[GroupId],
    findings: &mut Findings,
) -> Obstacles {
    let mut obstacles = Obstacles::new();
    for node in nodes {
        for group in groups {
            let fault = node.content.obstacle(group).or_else(|| node.content.faults(group).next());
            let Some(fault) = fault else { continue };
            obstacles.insert((node.path.to_owned(), group.clone()), fault.clone().without_remedy());
            let is_same =
                |known: &Finding| (known.code, &known.place) == (fault.code, &fault.place);
            // A ghost is a deleted entry that the server restores when it starts. It concerns only this
            // node, and the node's row in the report explains it.
            if fault.code != Code::GHOST && !findings.iter().any(is_same) {
                findings.push(fault.clone());
            }
        }
    }
    obstacles
}

/// Adds the findings about member lists that differ or may be outdated. Returns whether a log has a
/// membership change that raftlog cannot interpret.
fn add_doubts_about_members(
    nodes: &[ComparedNode<'_>],
    groups: &[GroupId],
    findings: &mut Findings,
) -> bool {
    let mut has_outdated_voters = false;
    for ComparedNode { path, content, .. } in nodes {
        let damage = content.damage.iter();
        findings
            .extend(damage.filter(|finding| finding.code == Code::MEMBER_LISTS_DIFFER).cloned());
        for log in groups.iter().filter_map(|group| content.log(group)) {
            if let Some(known) = log.last_known_membership()
                && log.membership.is_none()
            {
                has_outdated_voters = true;
                let found = format!(
                    "{path}: raftlog cannot interpret the membership changes after entry {}, so the list of \
                     voters may be outdated",
                    known.since.index
                );
                findings.push(Finding::note(Code::DOUBTFUL_MEMBERS, found).in_group(&log.group));
            }
        }
    }
    has_outdated_voters
}

/// The server's own recovery, from the node that lacks the fewest entries of the first group.
fn own_way(nodes: &[ComparedNode<'_>], cluster: &Cluster) -> Option<Advice> {
    let path = cluster.groups.first()?.most_complete.first()?;
    let node = nodes.iter().find(|node| node.path == path)?;
    recover::own_way(node.content, path)
}

/// The paths of the former members that a leader adds again when they start. A node that a recovery or a
/// rewind has left behind must not start.
fn returning(nodes: &[ComparedNode<'_>], cluster: &Cluster) -> Vec<String> {
    let [verdict] = cluster.groups.as_slice() else { return Vec::new() };
    if verdict.conflict.is_some() || verdict.may_lead.is_empty() {
        return Vec::new();
    }
    let mut paths = Vec::new();
    for (node, view) in nodes.iter().zip(&cluster.nodes) {
        let knows_of_removal = view.last_index >= view.no_member_since;
        if node.content.is_added_again()
            && node.content.obstacle(&view.group).is_none()
            && view.no_member_since > Some(LogIndex(1))
            && !view.is_left_out_by_file
            && (knows_of_removal || verdict.servers > 1)
        {
            paths.push(node.path.to_owned());
        }
    }
    paths
}

/// What the server has compared besides the logs. That takes the state of every node, and at least two.
fn compared_state(nodes: &[ComparedNode<'_>]) -> Option<&'static str> {
    let server = nodes.iter().find_map(|node| node.content.server)?;
    let has_state = |node: &ComparedNode<'_>| {
        let can_read_state =
            server.operation.state_machine.is_some() && node.source.store().is_some();
        node.content.state.is_some() || can_read_state
    };
    if nodes.len() > 1 && nodes.iter().all(has_state) {
        server.operation.compared_state
    } else {
        None
    }
}

fn group_counts(nodes: &[ComparedNode<'_>], groups: &[GroupId]) -> BTreeMap<String, usize> {
    let counts = nodes.iter().map(|node| {
        let own = groups.iter().filter_map(|group| node.content.log(group));
        (node.path.to_owned(), own.count())
    });
    counts.collect()
}

fn own_recovery(nodes: &[ComparedNode<'_>]) -> Option<&'static str> {
    nodes.iter().find_map(|node| match node.content.server?.operation.recovers {
        Recovers::OwnWay(way) => Some(way),
        Recovers::Unknown | Recovers::BySteps => None,
    })
}

fn without_id_file(nodes: &[ComparedNode<'_>]) -> Vec<String> {
    let without_id = nodes.iter().filter(|node| {
        node.source.description().ownership.as_ref().is_some_and(|owner| owner.node.is_none())
    });
    without_id.map(|node| node.path.to_owned()).collect()
}

fn way_without_voter(nodes: &[ComparedNode<'_>]) -> Option<String> {
    let server = nodes.iter().find_map(|node| node.content.server)?;
    let way = server.operation.without_voter?;
    Some(match server.step_after_going_back() {
        Some(last) => format!("{way}. Finally, {last}"),
        None => way.to_owned(),
    })
}
