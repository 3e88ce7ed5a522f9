//! Sorts nodes into clusters, and chooses the cluster to compare.
//!
//! The first evidence that both nodes have decides whether they are in different clusters: programs
//! that cannot share a cluster, the cluster ids, and then the members of the groups that both have.

use std::cmp::Reverse;

use raftlog_model::{LogIndex, Server};

use super::{Readable, member_count};
use crate::node::{Log, Membership, NodeState};

/// The cluster with the most nodes. A tie goes to the cluster with the most members, then to the one
/// with the shortest path, and then to the first.
pub(super) fn largest<'n>(nodes: impl Iterator<Item = Readable<'n>>) -> Vec<Readable<'n>> {
    let mut clusters: Vec<Vec<Readable<'n>>> = Vec::new();
    for node in nodes {
        let own = clusters.iter_mut().find(|cluster| {
            cluster.iter().all(|other| !are_in_different_clusters(other.content, node.content))
        });
        match own {
            Some(cluster) => cluster.push(node),
            None => clusters.push(vec![node]),
        }
    }
    let largest = clusters.into_iter().min_by_key(|cluster| {
        let members = cluster.iter().filter_map(member_count).max();
        let shortest_path = cluster.iter().map(|node| node.given.path.len()).min();
        (Reverse((cluster.len(), members)), shortest_path)
    });
    largest.unwrap_or_default()
}

/// Whether two nodes cannot belong to one cluster.
pub fn are_in_different_clusters(a: &NodeState, b: &NodeState) -> bool {
    if incompatible_products(a, b).is_some() {
        return true;
    }
    if let (Some(a), Some(b)) = (a.cluster, b.cluster) {
        return a != b;
    }
    // Such nodes need not have the same first entry, so their founders cannot be compared.
    let may_begin_differently =
        a.writes_own_first_entry() || b.writes_own_first_entry() || a.has_other_encoding_than(b);
    let differ =
        if may_begin_differently { have_no_common_member } else { have_incompatible_members };
    let shared = Vec::from_iter(a.logs.iter().filter_map(|log| Some((log, b.log(&log.group)?))));
    let differing = shared.iter().filter(|(log_a, log_b)| differ(log_a, log_b)).count();
    let most_groups = a.logs.len().max(b.logs.len());
    // A group may have replaced all its members since it has left one of the nodes.
    if a.application.is_some() && most_groups > 1 && shared.len() < most_groups {
        return differing > 1 && differing == shared.len();
    }
    differing > 0
}

/// Whether the memberships of two logs show that the logs belong to different clusters.
fn have_incompatible_members(a: &Log, b: &Log) -> bool {
    // The first entry lists the initial members (the founders), and is the same on all nodes of a
    // cluster.
    if let (Some(a), Some(b)) = (&a.founders, &b.founders) {
        return a.since.index == b.since.index && !a.means_same(b);
    }
    // A compacted log no longer has the first entry. But its snapshot still lists the founders if
    // nobody joined or left. After a recovery with `peers.json`, the snapshot lists the members in
    // that file, a subset of the founders.
    if let (Some(founders_a), Some(founders_b)) = (founders(a), founders(b)) {
        let may_be_recovered = (a.founders.is_none() && is_subset(founders_a, founders_b))
            || (b.founders.is_none() && is_subset(founders_b, founders_a));
        return !founders_a.means_same(founders_b) && !may_be_recovered;
    }
    have_no_common_member(a, b)
}

/// The founders in the first entry, or else those in a snapshot.
fn founders(log: &Log) -> Option<&Membership> {
    let in_snapshot = log.membership.as_ref().filter(|known| known.since.index <= LogIndex(1));
    log.founders.as_ref().or(in_snapshot)
}

fn is_subset(some: &Membership, all: &Membership) -> bool {
    some.servers.iter().all(|one| all.servers.iter().any(|other| is_same_server(one, other)))
}

fn have_no_common_member(a: &Log, b: &Log) -> bool {
    let (Some(a), Some(b)) = (&a.membership, &b.membership) else { return false };
    !a.servers.iter().any(|one| b.servers.iter().any(|other| is_same_server(one, other)))
}

/// Whether `a` and `b` are the same server. Servers are compared by id. If one of them has only its
/// address as id, they are also compared by address.
fn is_same_server(a: &Server, b: &Server) -> bool {
    let has_no_id = a.id == a.address || b.id == b.address;
    a.id == b.id || (has_no_id && a.address == b.address)
}

/// The names of the programs that two nodes run, if those programs cannot share a cluster.
fn incompatible_products(a: &NodeState, b: &NodeState) -> Option<[&'static str; 2]> {
    let a = a.server.filter(|server| server.is_known)?;
    let b = b.server.filter(|server| server.is_known)?;
    // A cluster can be migrated to a fork of its server node by node.
    (a.fork_of.unwrap_or(a) != b.fork_of.unwrap_or(b)).then_some([a.name, b.name])
}

pub(super) fn other_cluster_reason(
    node: &NodeState,
    chosen: &NodeState,
    chosen_path: &str,
) -> String {
    if let Some([own, other]) = incompatible_products(node, chosen) {
        return format!("a node of {own}, but {chosen_path} belongs to {other}");
    }
    if let (Some(own), Some(other)) = (node.cluster, chosen.cluster) {
        return format!(
            "a node of cluster {own:x}, but {chosen_path} belongs to cluster {other:x}"
        );
    }
    let members = |node: &NodeState| {
        let membership = node.logs.iter().find_map(|log| log.membership.as_ref());
        let servers = membership.iter().flat_map(|known| &known.servers);
        Vec::from_iter(servers.map(|server| server.id.as_str())).join(", ")
    };
    format!(
        "a node of another cluster: its members are {}, those of {chosen_path} are {}",
        members(node),
        members(chosen)
    )
}
