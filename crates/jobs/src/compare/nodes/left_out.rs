//! Finds nodes that must not be compared: they belong to another cluster, or are copies of other
//! nodes.
//!
//! Two logs with identical bytes usually count as one voter. Both can count if they are identified
//! as different members, if they are an application's redb logs, or if they are FastLogs and as
//! many nodes were given as the cluster has.

use std::cmp::Reverse;
use std::path::Path;

use crate::compare::nodes::subject::Entrant;
use crate::compare::nodes::{LeftOut, LeftOutKind};
use crate::model::{LogIndex, Server, Term};
use crate::node::{Evidence, Identity, Log, Membership, NodeState};
use crate::store::Format;
use crate::store::servers::has_word_for_copy;

/// For each node, the reason why it is left out of the comparison; `None` if it is compared. A node
/// is left out if it belongs to a different cluster from most nodes, or if it is a copy of another
/// node, because a copy must not count towards a majority. Most logs do not record their node's id.
/// Such a log counts as a copy if it contains a membership and has the same bytes as another log.
pub(super) fn left_out(
    nodes: &[Option<NodeState>],
    given: &[Entrant<'_>],
    superseded_backups: &[String],
) -> Vec<Option<LeftOut>> {
    let path = |at: &usize| given.get(*at).map(|node| node.path).unwrap_or_default();
    let is_superseded = |at: usize| superseded_backups.iter().any(|backup| backup == path(&at));
    let mut clusters: Vec<Vec<usize>> = Vec::new();
    for (at, node) in nodes.iter().enumerate() {
        let Some(node) = node.as_ref().filter(|_| !is_superseded(at)) else { continue };
        let belongs_to = |cluster: &&mut Vec<usize>| {
            let mut others = cluster.iter().filter_map(|other| nodes.get(*other)?.as_ref());
            others.all(|other| !are_in_different_clusters(other, node))
        };
        match clusters.iter_mut().find(belongs_to) {
            Some(cluster) => cluster.push(at),
            None => clusters.push(vec![at]),
        }
    }
    let shortest_name = |cluster: &[usize]| cluster.iter().map(|at| path(at).len()).min();
    // Keep the cluster of most nodes, then the one with the most members, the shortest name, and
    // then the first: `max_by_key` returns the last, so reverse the order.
    let member_count = |at: &usize| {
        Some(nodes.get(*at)?.as_ref()?.logs.first()?.membership.as_ref()?.servers.len())
    };
    let chosen = clusters
        .into_iter()
        .rev()
        .max_by_key(|it| {
            (it.len(), it.iter().filter_map(member_count).max(), Reverse(shortest_name(it)))
        })
        .unwrap_or_default();
    // A copy is usually named after its original, so the shorter name wins a tie.
    let rank = |node: &NodeState, at: usize| (rank_by_files(node), Reverse((path(&at).len(), at)));
    // Nodes with the same bytes all refer to the first of them.
    let first_twin = |at: usize| given.get(at).and_then(|node| node.same_as).unwrap_or(at);
    let is_like_first =
        |at: usize| given.get(at).is_some_and(|it| it.same_as.is_none() || it.is_clone);
    let reason = |at: usize| {
        let node = nodes.get(at)?.as_ref()?;
        if is_superseded(at) {
            let reason = "a backup of a given node, which is at least as recent".to_owned();
            return Some(LeftOut { kind: LeftOutKind::Copy, reason });
        }
        if !chosen.contains(&at) {
            let first = nodes.get(*chosen.first()?)?.as_ref()?;
            let first_path = chosen.first().map(path).unwrap_or_default();
            let reason = other_cluster_reason(node, first, first_path);
            return Some(LeftOut { kind: LeftOutKind::OtherCluster, reason });
        }
        let newer_copy_reason = |other: &usize| {
            let known = nodes.get(*other)?.as_ref()?;
            let is_newer = *other != at && rank(known, *other) > rank(node, at);
            let pair = [(node, given.get(at)?), (known, given.get(*other)?)];
            let why = same_node_evidence(pair).filter(|_| is_newer)?;
            // Such a backup is no older copy, and the comparison shows where it differs.
            if node.application.is_some() && super::backups::is_contradicted(pair) {
                return None;
            }
            let is_equal = first_twin(at) == first_twin(*other);
            Some(copy_reason((node, is_equal), known, path(other), &why))
        };
        if let Some(reason) = chosen.iter().find_map(newer_copy_reason) {
            return Some(LeftOut { kind: LeftOutKind::Copy, reason });
        }
        // Keep the twin that says which member it is: only that one counts as a voter.
        let twins = chosen.iter().copied().filter(|other| first_twin(*other) == first_twin(at));
        let kept = twins.max_by_key(|other| {
            let twin = nodes.get(*other)?.as_ref()?;
            Some((member_id(twin).is_some(), rank(twin, *other)))
        });
        let equal = kept.filter(|kept| *kept != at)?;
        let is_clone = is_like_first(at) && is_like_first(equal);
        // The other one may be the copy that is left out.
        let twin = nodes.get(equal)?.as_ref()?;
        let pair = [(twin, given.get(equal)?), (node, given.get(at)?)];
        if rank(node, at) > rank(twin, equal) && same_node_evidence(pair).is_some() {
            return None;
        }
        let has_members = node.logs.iter().any(|log| log.last_known_membership().is_some());
        let are_two_nodes = have_different_ids(node, twin);
        // Two members that write in lockstep can have the same bytes, unless the format records when its
        // files were made.
        let format = given.get(at)?.opened.ok()?.traits().format;
        let can_be_equal = matches!(format, Format::BoltDb | Format::Redb);
        let is_copy = has_members && (is_clone && !can_be_equal || !are_two_nodes);
        let has_room = chosen
            .iter()
            .any(|other| member_count(other).is_none_or(|members| chosen.len() <= members));
        if !is_copy || may_be_two_members(pair, chosen.len(), can_be_equal && has_room) {
            return None;
        }
        let path = path(&equal);
        let reason = match is_clone {
            true => format!("all log files are identical to those in {path}: counted as a copy"),
            false
                if is_application(given.get(at)?)
                    || node.logs.iter().any(|log| log.snapshots_in_view) =>
            {
                format!(
                    "identical to {path}: counted as a copy. If they are two nodes, name each \
                 directory after its member id"
                )
            }
            false => format!(
                "identical to {path}: counted as a copy. If they are two nodes, specify their data \
                 directories"
            ),
        };
        Some(LeftOut { kind: LeftOutKind::Copy, reason })
    };
    (0..nodes.len()).map(reason).collect()
}

fn is_application(given: &Entrant<'_>) -> bool {
    given.opened.is_ok_and(|source| source.traits().is_redb_or_fastlog())
}

/// Whether `twins` are needed to make the `count` given nodes a whole cluster. An application's log records
/// neither a time nor the node's id, so two followers often write the same bytes. With `may_be_part`, the nodes
/// need not be the whole cluster.
fn may_be_two_members(
    twins: [(&NodeState, &Entrant<'_>); 2],
    count: usize,
    may_be_part: bool,
) -> bool {
    let is_whole =
        |members: &Membership| (members.voter_count()..=members.servers.len()).contains(&count);
    let [is_one_marked, is_other_marked] =
        twins.map(|(_, given)| has_word_for_copy(Path::new(""), Path::new(given.path)));
    let [one_name, other_name] =
        twins.map(|(_, given)| given.opened.ok().and_then(super::backups::directory_name));
    let may_be_own_backup =
        twins.iter().any(|(_, given)| given.is_backup) && one_name == other_name;
    // Two members may both be called `data`, but hardly both `n1`.
    let has_same_number = one_name == other_name
        && one_name
            .is_some_and(|name| Path::new(&name).to_string_lossy().contains(char::is_numeric));
    !may_be_own_backup
        && is_one_marked == is_other_marked
        && twins.iter().all(|(node, given)| {
            is_application(given)
                && (may_be_part && !has_same_number && node.application.is_some()
                    || node.logs.iter().filter_map(Log::last_known_membership).any(is_whole))
        })
}

/// Of several copies of a node, the one with the highest rank is kept. The newest copy ranks first.
/// Among equally new copies, one without errors ranks higher, then one that says which member
/// it is, and then one in a data directory.
fn rank_by_files(node: &NodeState) -> impl Ord + use<> {
    let is_sound = node.logs.iter().all(|log| node.obstacle(&log.group).is_none());
    let is_in_directory = node.logs.iter().any(|log| log.snapshots_in_view);
    (term_and_log_end(node), is_sound, member_id(node).is_some(), is_in_directory)
}

/// A node's current term, and the term and index at which its log ends. If there are two copies of
/// a node, the result is higher for the more recent copy.
fn term_and_log_end(node: &NodeState) -> (Option<Term>, Option<(Term, LogIndex)>) {
    node.logs.iter().map(|log| (log.state.hard.term, log.recency())).max().unwrap_or_default()
}

/// The id of a node, if its files or the name of its directory reveal it.
pub(super) fn member_id(node: &NodeState) -> Option<&str> {
    let identity = node.identity.as_ref()?;
    (identity.evidence != Evidence::OnlyMember).then_some(&identity.id)
}

/// The message for a `node` that is left out as a copy of `known`, which is at `path`. `why` is the
/// evidence, and `is_equal` is set if both logs have the same bytes.
fn copy_reason(
    (node, is_equal): (&NodeState, bool),
    known: &NodeState,
    path: &str,
    why: &str,
) -> String {
    if is_equal {
        return format!("a copy of node {path}");
    }
    let end = |node: &NodeState| match node.logs.iter().filter_map(Log::recency).max() {
        Some((term, index)) => format!("ends with entry {index} of term {term}"),
        None => "is empty".to_owned(),
    };
    let which = if end(node) == end(known) { "a" } else { "an older" };
    format!(
        "{which} copy of node {path}: {why}; this log {}, the other {}. If they are two servers, \
         each needs a directory with its own name",
        end(node),
        end(known)
    )
}

/// Describes the evidence, if any, that `a` and `b` are the same node: their ids, or the paths of
/// their logs.
fn same_node_evidence(
    [(a, given_a), (b, given_b)]: [(&NodeState, &Entrant<'_>); 2],
) -> Option<String> {
    if let Some((id, _)) = member_id(a).zip(member_id(b)).filter(|(a, b)| a == b) {
        let is_proven = a.identity.as_ref().is_some_and(Identity::is_proven);
        let who = if is_proven { "both are" } else { "both directories are named" };
        return Some(format!("{who} {id}"));
    }
    let why = given_a.opened.ok()?.why_same_node_as(given_b.opened.ok()?);
    why.filter(|_| !have_different_ids(a, b)).map(ToOwned::to_owned)
}

fn have_different_ids(a: &NodeState, b: &NodeState) -> bool {
    member_id(a).zip(member_id(b)).is_some_and(|(a, b)| a != b)
}

/// Whether two nodes cannot belong to one cluster.
pub(super) fn are_in_different_clusters(a: &NodeState, b: &NodeState) -> bool {
    if incompatible_products(a, b).is_some() {
        return true;
    }
    if let (Some(a), Some(b)) = (a.cluster, b.cluster) {
        return a != b;
    }
    let differ = match a.writes_own_first_entry()
        || b.writes_own_first_entry()
        || a.has_other_encoding_than(b)
    {
        true => have_no_common_member,
        false => have_incompatible_members,
    };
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
    let snapshot_founders = |log: &Log| {
        let is_first = |known: &Membership| known.since.index <= LogIndex(1);
        log.membership.clone().filter(is_first).filter(|_| log.founders.is_none())
    };
    let is_subset = |some: &Option<Membership>, all: &Membership| {
        let is_there = |one: &Server| all.servers.iter().any(|other| is_same_server(one, other));
        some.as_ref().is_some_and(|some| some.servers.iter().all(is_there))
    };
    let (snapshot_a, snapshot_b) = (snapshot_founders(a), snapshot_founders(b));
    let founders =
        |log: &Log, in_snapshot: &Option<Membership>| log.founders.clone().or(in_snapshot.clone());
    if let (Some(a), Some(b)) = (founders(a, &snapshot_a), founders(b, &snapshot_b)) {
        return !a.means_same(&b) && !is_subset(&snapshot_a, &b) && !is_subset(&snapshot_b, &a);
    }
    have_no_common_member(a, b)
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
    let (a, b) = (a.server.filter(|it| it.is_known)?, b.server.filter(|it| it.is_known)?);
    // A cluster can be migrated to a fork of its server node by node.
    (a.fork_of.unwrap_or(a) != b.fork_of.unwrap_or(b)).then_some([a.name, b.name])
}

fn other_cluster_reason(node: &NodeState, chosen: &NodeState, chosen_path: &str) -> String {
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
        let ids = membership.map(|known| known.servers.iter().map(|one| one.id.as_str()).collect());
        let ids: Vec<&str> = ids.unwrap_or_default();
        ids.join(", ")
    };
    format!(
        "a node of another cluster: its members are {}, those of {chosen_path} are {}",
        members(node),
        members(chosen)
    )
}
