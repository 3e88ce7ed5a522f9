//! Recognises a sharded cluster, in which each node has only some of the groups, and may have another id in each.

use std::collections::BTreeMap;

use raftlog_model::GroupId;

use crate::node::{Evidence, Log, NodeState, is_placeholder};

/// Ids are wrong if more than one replica in this many is up to date although its group does not list it.
const UNLISTED_DIVISOR: usize = 10;
/// Ids are wrong if more than one member in this many has no log of its group.
const ABSENT_DIVISOR: usize = 4;

impl NodeState {
    /// Whether any of its groups has an entry or a snapshot.
    pub(crate) fn has_data(&self) -> bool {
        self.logs.iter().any(|log| log.recency().is_some())
    }

    /// Whether it is the node of an application whose other nodes may have other groups.
    pub(crate) fn has_named_groups(&self) -> bool {
        self.application.is_some() && self.logs.iter().any(|log| has_own_name(&log.group))
    }
}

/// A group whose name is lost may be any of the others.
fn has_own_name(group: &GroupId) -> bool {
    group.name().is_some_and(|name| !is_placeholder(name))
}

/// The most recent log of each group that has been used.
fn newest_logs<'n>(nodes: &[&'n NodeState]) -> BTreeMap<&'n GroupId, &'n Log> {
    let rank = |log: &Log| (log.recency(), log.committed_index());
    let mut newest = BTreeMap::new();
    for log in nodes.iter().flat_map(|node| &node.logs).filter(|log| log.recency().is_some()) {
        let known = newest.entry(&log.group).or_insert(log);
        if rank(log) > rank(known) {
            *known = log;
        }
    }
    newest
}

/// Whether the groups of an application have different voters, or live on different nodes.
pub(crate) fn is_sharded(nodes: &[&NodeState]) -> bool {
    if !nodes.iter().any(|node| node.application.is_some() && node.logs.len() > 1) {
        return false;
    }
    let newest = newest_logs(nodes);
    if newest.len() < 2 || newest.contains_key(&GroupId::Unnamed) {
        return false;
    }
    let memberships = Vec::from_iter(newest.values().filter_map(|log| log.membership.as_ref()));
    let first = memberships.first();
    let first_voters = first.map(|members| members.voter_sets());
    if memberships.iter().any(|members| Some(members.voter_sets()) != first_voters) {
        return true;
    }
    // Ids that count within each group look the same in all groups.
    let with_data = Vec::from_iter(nodes.iter().filter(|node| node.has_data()));
    let lacks_group = |node: &NodeState| {
        newest.keys().any(|group| has_own_name(group) && node.log(group).is_none())
    };
    // Damage can hide a group, so only an intact node shows that it has no replica.
    if with_data.iter().any(|node| node.damage.errors() == 0 && lacks_group(node)) {
        return true;
    }
    let has_all_groups = |node: &NodeState| newest.keys().all(|group| node.log(group).is_some());
    let complete = with_data.iter().filter(|node| has_all_groups(node)).count();
    if complete == with_data.len() {
        return false;
    }
    complete == 0 || first.is_none_or(|members| with_data.len() > members.servers.len())
}

/// Whether the logs of a sharded cluster show that the ids of its nodes are not those of their replicas. A single
/// mismatch does not: a removed replica may await its deletion, and a new one may not exist yet.
pub(crate) fn contradicts_ids(nodes: &[&NodeState]) -> bool {
    let with_data = Vec::from_iter(nodes.iter().filter(|node| node.has_data()));
    let mut replicas = 0;
    let mut all_unlisted = 0;
    let mut all_absent = 0;
    for (group, newest) in newest_logs(nodes) {
        let Some(members) = &newest.membership else { continue };
        let mut unlisted = 0;
        let mut absent = 0;
        for node in &with_data {
            let Some(identity) = &node.identity else { continue };
            let is_listed = members.servers.iter().any(|server| server.id == identity.id);
            if let Some(log) = node.log(group) {
                replicas += 1;
                unlisted += usize::from(!is_listed && log.recency() == newest.recency());
            } else {
                absent += usize::from(is_listed);
            }
        }
        // One node has the replica that the ids assign to another.
        if unlisted > 0 && absent > 0 {
            return true;
        }
        all_unlisted += unlisted;
        all_absent += absent;
    }
    let has_no_ids = replicas == 0 && nodes.iter().any(|node| node.logs.iter().any(has_members));
    has_no_ids
        || (all_unlisted > 1 && all_unlisted * UNLISTED_DIVISOR > replicas)
        || all_absent * ABSENT_DIVISOR > all_absent + replicas
}

/// For nodes that may be a few survivors of a sharded cluster: whether the names of their directories would leave
/// the most recent log of a group to nodes that are no members.
pub(crate) fn contradicts_names(nodes: &[&NodeState]) -> bool {
    if !nodes.iter().any(|node| node.has_named_groups()) {
        return false;
    }
    newest_logs(nodes).into_iter().any(|(group, newest)| {
        let Some(members) = &newest.membership else { return false };
        let has_newest = |node: &&&NodeState| {
            node.log(group).is_some_and(|log| log.recency() == newest.recency())
        };
        nodes.iter().filter(has_newest).all(|node| {
            let Some(identity) = &node.identity else { return false };
            let is_listed = members.servers.iter().any(|server| server.id == identity.id);
            identity.evidence == Evidence::Directory && !is_listed
        })
    })
}

fn has_members(log: &Log) -> bool {
    log.membership.is_some()
}
