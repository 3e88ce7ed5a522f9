//! Chooses the nodes that take part in the verdict on one group.
//!
//! A node takes no part if it is no member and has no log of the group, or only a replica that awaits its
//! deletion. Without ids, the replicas beyond the number of members count as removed, beginning with the oldest.
//!
//! Only a sharded cluster has removed replicas. Such a replica still takes part if its log is newer than those of
//! the other replicas, if it has committed different entries, or if removed replicas could elect a leader.

use raftlog_model::GroupId;

use super::ComparedNode;
use super::merge::Lane;
use crate::node::{Cluster, Log, Membership};

/// The positions of these nodes, ascending. `all` is the cluster of all `nodes`.
pub(super) fn of_group(
    nodes: &[ComparedNode<'_>],
    group: &GroupId,
    all: &Cluster,
    lanes: &[Lane<'_>],
    is_sharded: bool,
) -> Vec<usize> {
    let log = |node: usize| nodes.get(node)?.content.log(group);
    let mut chosen = Vec::from_iter(0..nodes.len());
    let is_listed = |node: usize| {
        let id = all.likely_id(node)?;
        Some(lists(all.membership.as_ref()?, id))
    };
    if !is_sharded {
        let replicas = chosen.iter().filter(|node| log(**node).is_some());
        let replicas = replicas.filter(|node| is_listed(**node) != Some(false)).count();
        let lacks_replica =
            all.membership.as_ref().is_none_or(|members| replicas < members.servers.len());
        let may_be_member = |node: usize| {
            all.not_member_since(node).is_none() && is_listed(node).unwrap_or(lacks_replica)
        };
        if group.name().is_some() {
            chosen.retain(|node| log(*node).is_some() || may_be_member(*node));
        }
        return chosen;
    }
    let Some(members) = &all.membership else {
        chosen.retain(|node| log(*node).is_some());
        return chosen;
    };
    chosen.retain(|node| log(*node).is_some() || is_listed(*node) == Some(true));

    let mut removed = chosen.clone();
    removed.retain(|node| is_listed(*node) == Some(false));
    let surplus = (chosen.len() - removed.len()).saturating_sub(members.servers.len());
    let mut nameless = chosen.clone();
    nameless.retain(|node| is_listed(*node).is_none());
    nameless.sort_by_cached_key(|node| {
        let has_current_voters = log(*node).is_some_and(|log| has_voters_of(log, members));
        (has_current_voters, all.recency(*node))
    });
    removed.extend(nameless.into_iter().take(surplus));

    let remaining = chosen.iter().filter(|node| !removed.contains(node));
    let newest = remaining.map(|node| all.recency(*node)).max().flatten();
    let removed_logs = Vec::from_iter(removed.iter().filter_map(|node| log(*node)));
    let still_matters = |node: usize| {
        let has_other_commits = lanes.get(node).is_some_and(|lane| {
            lane.first_difference.is_some_and(|entry| lane.has_committed(entry.index))
        });
        let own = log(node).and_then(|log| log.membership.as_ref());
        let may_elect_alone = own.is_some_and(|own| {
            let alike = removed_logs.iter().filter(|log| has_voters_of(log, own)).count();
            own.voter_sets() != members.voter_sets() && alike > own.voter_count() / 2
        });
        all.recency(node) > newest || has_other_commits || may_elect_alone
    };
    chosen.retain(|node| !removed.contains(node) || still_matters(*node));
    chosen
}

/// Whether `id` is among the `members`, with or without a vote.
pub(super) fn lists(members: &Membership, id: &str) -> bool {
    members.servers.iter().any(|server| server.id == id)
}

fn has_voters_of(log: &Log, members: &Membership) -> bool {
    log.membership.as_ref().is_some_and(|own| own.voter_sets() == members.voter_sets())
}
