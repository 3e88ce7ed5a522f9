//! Compares and judges the groups of the compared nodes, one group at a time. `conclusion` then
//! combines the results.

mod conclusion;

use raftlog_model::GroupId;
use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_store::servers::questions::Objection;

use super::ahead::GroupsAhead;
use super::given_members::Template;
use super::histories::Separation;
use super::merge::{Fields, LogMerge};
use super::shards::Shard;
use super::{
    Cluster, ComparedNode, Comparison, GroupVerdict, JointGroups, NodeView, Untold, lost_commits,
    objections, old_leaders, outlines, participants, quorums, verdict, without_groups,
};
use crate::compare::chosen_groups;
use crate::compare::group::Side;
use crate::compare::side_by_side::Failure;
use crate::node::{self, application};

/// The results of the groups that have been judged so far.
#[derive(Default)]
struct Results<'n> {
    nodes: &'n [ComparedNode<'n>],
    is_sharded: bool,
    /// Found before the entries were compared.
    separation: Option<&'n Separation>,
    /// The rows of the nodes, and the verdict on each group.
    cluster: Cluster,
    objections: Vec<Objection>,
    /// The groups in which the order of the starts may matter.
    ordered_groups: Vec<old_leaders::Group<'n>>,
    /// The members of each group of an application.
    application_groups: Vec<node::Cluster>,
    /// The replicas of each group of an application.
    shards: Vec<Shard>,
    // These become the fields of the same names in the `Comparison`.
    joint_groups: JointGroups,
    untold: Vec<Untold>,
    template: Template,
    has_all_members: bool,
}

/// Compares the logs of `group`, or of all groups.
pub(super) fn compare_logs(
    nodes: &[ComparedNode<'_>],
    group: Option<&GroupId>,
    separation: Option<&Separation>,
    observer: &mut dyn Observer,
) -> Result<Comparison, Failure> {
    let mut present = Vec::from_iter(nodes.iter().flat_map(ComparedNode::groups).cloned());
    // A group whose name is lost is compared only if there is no other, or if the operator names it.
    if present.is_empty() || group.is_some() {
        let logs = nodes.iter().flat_map(|node| &node.content.logs);
        present = logs.map(|log| log.group.clone()).collect();
    }
    let groups = chosen_groups(present, group)?;

    // A side reads the entries of one store, and collects the damage in them. A summary has no side.
    let stores = nodes.iter().filter_map(|node| node.source.store());
    let mut sides = Vec::from_iter(stores.map(|source| Side::new(source.store)));
    let has_summaries = sides.len() < nodes.len();

    let longest_logs = groups.iter().filter_map(|group| {
        nodes.iter().filter_map(|node| node.content.log(group)).map(|log| log.entries).max()
    });
    let total = EntryCount(longest_logs.fold(0, u64::saturating_add));
    let mut meter = Meter::start(Phase::Comparing, None, Some(total), observer)?;

    let fields = Fields::of(nodes);
    let mut results = Results {
        nodes,
        is_sharded: nodes.iter().any(|node| node.has_replica_ids)
            || application::is_sharded(&Vec::from_iter(nodes.iter().map(|node| node.content))),
        separation,
        template: Template::of(nodes),
        has_all_members: !groups.is_empty(),
        ..Results::default()
    };
    results.cluster.not_comparable = fields.not_comparable();
    std::thread::scope(|scope| {
        let mut ahead = GroupsAhead::start(scope, nodes, &groups);
        for group in &groups {
            let mut merge = LogMerge::new(nodes, group, fields);
            if has_summaries {
                let outlines = outlines::read(nodes, group, &mut sides, &mut meter, observer)?;
                results.untold.extend(outlines::merge(&mut merge, nodes, group, &outlines));
            } else {
                merge.run(&mut sides, ahead.next_group(), &mut meter, observer)?;
            }
            results.untold.extend(Untold::of_order(&merge, nodes, group));
            results.collect_objections(group, &mut merge);
            results.judge_group(group, merge);
        }
        Ok::<(), Failure>(())
    })?;
    meter.finish(observer)?;
    Ok(results.conclude(&groups, sides))
}

impl<'n> Results<'n> {
    /// A separation in this group replaces a `Diverged` conflict between its entries, and the objections
    /// that its entries and its server would raise.
    fn collect_objections(&mut self, group: &GroupId, merge: &mut LogMerge<'_>) {
        // An impossible conflict is better evidence than a separation that does not explain it.
        self.separation
            .take_if(|separation| merge.impossible.is_some() && !separation.explains_conflict);
        if let Some(separation) = self.separation
            && separation.conflict.group == *group
        {
            merge.other_conflict = Some(separation.conflict.clone());
            self.objections.push(separation.objection());
        } else {
            self.objections.extend(objections::of(self.nodes, group, merge));
        }
    }

    /// Adds the verdict on `group`, and a row for each node.
    fn judge_group(&mut self, group: &GroupId, mut merge: LogMerge<'_>) {
        let nodes = self.nodes;
        let mut members = node::Cluster::of_nodes(nodes.iter().map(|node| node.content), group);

        // From here on, only the nodes that take part in this group count.
        let positions =
            participants::of_group(nodes, group, &members, &merge.lanes, self.is_sharded);
        let mut taking_part = Vec::with_capacity(positions.len());
        for (position, node) in nodes.iter().enumerate() {
            if positions.contains(&position) {
                taking_part.push(*node);
            } else {
                let no_member_since = members.not_member_since(position);
                self.cluster.nodes.push(NodeView::outside(node, group, no_member_since));
            }
        }
        if taking_part.len() < nodes.len() {
            merge.keep_lanes(&positions);
            members = node::Cluster::of_nodes(taking_part.iter().map(|node| node.content), group);
        }
        let live = taking_part.iter().enumerate().filter(|(_, node)| node.is_live);
        members.live_copies = live.map(|(position, _)| position).collect();

        let (mut views, mut verdict) = verdict::judge(&taking_part, &members, group, merge);

        if let Some(joint) = verdict::joint(&members) {
            self.joint_groups.insert(group.clone(), joint);
        }
        self.has_all_members &= without_groups::are_all_members(group, &members, positions.len());
        if members.is_application {
            if members.membership.is_none() {
                self.template.ask_for(group, nodes);
            }
            self.shards.push(Shard::of(nodes, &positions, &members, &views, &verdict));
            self.application_groups.push(members.clone());
        }

        // No order of starts helps if the operator must first resolve a serious conflict, or if an
        // objection in this or an earlier group forbids every start.
        let may_start = self.objections.iter().all(|objection| objection.keep_only.is_none());
        if may_start && !verdict.has_serious_conflict() {
            self.check_start(&taking_part, members, &mut views, &mut verdict);
        }
        self.objections.extend(objections::changed_ids(&taking_part, &views));
        self.cluster.nodes.extend(views);
        self.cluster.groups.push(verdict);
    }

    /// Checks whether starting the nodes of one group would lose acknowledged writes, and removes the
    /// nodes that must not start first from the possible leaders.
    fn check_start(
        &mut self,
        nodes: &[ComparedNode<'n>],
        members: node::Cluster,
        views: &mut [NodeView],
        verdict: &mut GroupVerdict,
    ) {
        let mut risk = None;
        // The members in a `peers.json` replace those in the logs, and have not committed anything.
        if !members.is_replaced {
            risk = quorums::check(nodes, &members, views, verdict)
                .or_else(|| lost_commits::check(nodes, &members, views, verdict));
        }
        let ordered = old_leaders::Group::of(nodes, members, views, &verdict.group, risk.as_ref());
        if let Some(ordered) = ordered {
            ordered.exclude_from_leaders(views, verdict);
            self.ordered_groups.push(ordered);
        }
        self.objections.extend(risk.map(Objection::of));
    }
}
