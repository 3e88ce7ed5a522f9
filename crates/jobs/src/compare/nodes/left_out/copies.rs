//! Decides whether a node is a copy of another node of its cluster.
//!
//! 1. If their ids or paths show that two nodes are the same node, the one with the lower [`rank`] is
//!    the copy.
//! 2. Most logs do not record their node's id. Logs that have the same bytes (*twins*) and contain a
//!    membership count as one node, with two exceptions. They have different ids, and their files do not
//!    prove a copy. Or they are an application's logs, and the cluster has room for both.

use std::cmp::Reverse;
use std::path::Path;

use raftlog_store::Format;
use raftlog_store::servers::has_word_for_copy;

use super::{Readable, member_count, member_id};
use crate::compare::nodes::backups;
use crate::node::{Identity, Log, Membership, NodeState};

/// Why `node` counts as a copy of another node of its `cluster`. `None` if it is no copy.
pub(super) fn reason(node: &Readable<'_>, cluster: &[Readable<'_>]) -> Option<String> {
    cluster.iter().find_map(|other| as_copy_of(node, other)).or_else(|| as_twin(node, cluster))
}

/// Rule 1.
fn as_copy_of(node: &Readable<'_>, original: &Readable<'_>) -> Option<String> {
    let why = same_node_evidence(node, original)?;
    if rank(original) <= rank(node) {
        return None;
    }
    // Such a backup is no older copy, and the comparison shows where it differs.
    if node.content.application.is_some() && backups::is_contradicted(node, original) {
        return None;
    }
    let path = original.given.path;
    if are_twins(node, original) {
        return Some(format!("a copy of node {path}"));
    }
    let own_end = describe_end(node.content);
    let other_end = describe_end(original.content);
    let which = if own_end == other_end { "a" } else { "an older" };
    Some(format!(
        "{which} copy of node {path}: {why}; this log {own_end}, the other {other_end}. If they are two servers, \
         each needs a directory with its own name"
    ))
}

/// Rule 2.
fn as_twin(node: &Readable<'_>, cluster: &[Readable<'_>]) -> Option<String> {
    // Keep the twin that says which member it is, because only that twin counts as a voter.
    let twins = cluster.iter().filter(|other| are_twins(node, other));
    let kept = twins.max_by_key(|twin| (member_id(twin.content).is_some(), rank(twin)))?;
    if kept.position == node.position {
        return None;
    }
    // Rule 1 may leave out that twin as a copy of this node.
    if rank(node) > rank(kept) && same_node_evidence(kept, node).is_some() {
        return None;
    }

    // `is_clone` compares each twin with the first of them, which has no `same_as`.
    let is_clone =
        [node, kept].iter().all(|twin| twin.given.same_as.is_none() || twin.given.is_clone);
    // Two members that write in lockstep can have the same bytes, unless the format records when its
    // files were made.
    let can_be_equal = matches!(node.source.traits().format, Format::BoltDb | Format::Redb);
    // Different ids do not help if the files can only be a copy.
    let is_one_node =
        (is_clone && !can_be_equal) || !have_different_ids(node.content, kept.content);
    let logs = &node.content.logs;
    let has_members = logs.iter().any(|log| log.last_known_membership().is_some());
    let has_room = cluster
        .iter()
        .any(|other| member_count(other).is_none_or(|members| cluster.len() <= members));
    if !has_members
        || !is_one_node
        || may_be_two_members([kept, node], cluster.len(), can_be_equal && has_room)
    {
        return None;
    }

    let path = kept.given.path;
    Some(if is_clone {
        format!("all log files are identical to those in {path}: counted as a copy")
    } else if is_application(node) || logs.iter().any(|log| log.snapshots_in_view) {
        format!(
            "identical to {path}: counted as a copy. If they are two nodes, name each directory after \
             its member id"
        )
    } else {
        format!(
            "identical to {path}: counted as a copy. If they are two nodes, specify their data \
             directories"
        )
    })
}

fn are_twins(a: &Readable<'_>, b: &Readable<'_>) -> bool {
    // Nodes with the same bytes all refer to the first of them.
    a.given.same_as.unwrap_or(a.position) == b.given.same_as.unwrap_or(b.position)
}

fn is_application(node: &Readable<'_>) -> bool {
    node.source.traits().is_redb_or_fastlog()
}

/// Whether `twins` are needed to make the `count` given nodes a whole cluster. An application's log records
/// neither a time nor the node's id, so two followers often write the same bytes. With `may_be_part`, the nodes
/// need not be the whole cluster.
fn may_be_two_members(twins: [&Readable<'_>; 2], count: usize, may_be_part: bool) -> bool {
    let [is_one_marked, is_other_marked] =
        twins.map(|twin| has_word_for_copy(Path::new(""), Path::new(twin.given.path)));
    let [one_name, other_name] = twins.map(|twin| backups::directory_name(twin.source));
    let may_be_own_backup = twins.iter().any(|twin| twin.given.is_backup) && one_name == other_name;
    if may_be_own_backup || is_one_marked != is_other_marked {
        return false;
    }
    // Two members may both be called `data`, but hardly both `n1`.
    let has_same_number = one_name == other_name
        && one_name.is_some_and(|name| name.to_string_lossy().contains(char::is_numeric));
    let is_whole =
        |members: &Membership| (members.voter_count()..=members.servers.len()).contains(&count);
    twins.iter().all(|twin| {
        let is_part = may_be_part && !has_same_number && twin.content.application.is_some();
        let mut memberships = twin.content.logs.iter().filter_map(Log::last_known_membership);
        is_application(twin) && (is_part || memberships.any(is_whole))
    })
}

/// Of several copies of a node, the one with the highest rank is kept. The newest copy ranks first: by
/// its current term, and then by the end of its log. Among equally new copies, one without errors ranks
/// higher, then one that says which member it is, and then one in a data directory. No two nodes have
/// the same rank.
fn rank(node: &Readable<'_>) -> impl Ord + use<> {
    let content = node.content;
    let recency = content.logs.iter().map(|log| (log.state.hard.term, log.recency())).max();
    let is_sound = content.logs.iter().all(|log| content.obstacle(&log.group).is_none());
    let is_in_directory = content.logs.iter().any(|log| log.snapshots_in_view);
    // A copy is usually named after its original, so the shorter path wins a tie.
    let tie = Reverse((node.given.path.len(), node.position));
    (recency.unwrap_or_default(), is_sound, member_id(content).is_some(), is_in_directory, tie)
}

fn describe_end(node: &NodeState) -> String {
    match node.logs.iter().filter_map(Log::recency).max() {
        Some((term, index)) => format!("ends with entry {index} of term {term}"),
        None => "is empty".to_owned(),
    }
}

/// Describes the evidence, if any, that `a` and `b` are the same node: their ids, or the paths of
/// their logs.
fn same_node_evidence(a: &Readable<'_>, b: &Readable<'_>) -> Option<String> {
    if let Some(id) = member_id(a.content)
        && member_id(b.content) == Some(id)
    {
        let is_proven = a.content.identity.as_ref().is_some_and(Identity::is_proven);
        let who = if is_proven { "both are" } else { "both directories are named" };
        return Some(format!("{who} {id}"));
    }
    let why = a.source.why_same_node_as(b.source)?;
    if have_different_ids(a.content, b.content) { None } else { Some(why.to_owned()) }
}

fn have_different_ids(a: &NodeState, b: &NodeState) -> bool {
    member_id(a).zip(member_id(b)).is_some_and(|(a, b)| a != b)
}
