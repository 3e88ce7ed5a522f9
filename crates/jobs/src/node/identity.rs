//! Finds out which member of its cluster a node is, from its log, its files and the name of its
//! directory.

use std::collections::BTreeSet;

use raftlog_model::{Candidate, EntryKind, Server, Vote};
use raftlog_store::embedded::Marks;
use raftlog_store::raft_engine::{is_peer, peer_address};
use raftlog_store::servers::owner_of_keys;
use raftlog_store::{MemberAndCluster, Recognised};

use crate::node::{Log, Membership, NodeState, application};

/// Which member of its cluster a node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The member id, as written in the memberships.
    pub id: String,
    /// A one-line explanation of how the id was determined.
    pub why: String,
    /// The evidence for the id.
    pub evidence: Evidence,
}

/// The evidence for a node's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The log or the `node-id` file records the id.
    Files,
    /// The node's last vote went to the member that its directory is named after, or to the only
    /// member.
    Vote,
    /// Only the directory name matches a member. This proves nothing, because directories are
    /// copied and renamed.
    Directory,
    /// The log lists only one member. Other members may have joined after the end of the log.
    OnlyMember,
}

impl Identity {
    pub(super) fn stated(id: String) -> Identity {
        Identity {
            why: format!("node {id}: recorded in its log or its node-id file"),
            id,
            evidence: Evidence::Files,
        }
    }

    /// Whether files or a vote prove the identity.
    pub(crate) fn is_proven(&self) -> bool {
        matches!(self.evidence, Evidence::Files | Evidence::Vote)
    }
}

/// Looks up a node's member id in one group's `memberships`, which are ordered newest first.
///
/// TiKV calls a node a store. A store has a different member id in each group, and the address of a
/// member names its store, as in "store 4". If a store is known not to be a member of the group,
/// this name of the store is returned instead of a member id.
///
/// Returns `None` if the node's identity is unknown, or if the memberships do not show whether a
/// TiKV store is a member.
pub(super) fn member_id<'m>(
    node: &NodeState,
    memberships: impl Iterator<Item = &'m Membership>,
) -> Option<String> {
    let id = &node.identity.as_ref()?.id;
    if !node.server.is_some_and(|server| server.members.has_regions) {
        return Some(id.clone());
    }
    let store = peer_address(id);
    let mut has_all_stores = false;
    for (at, membership) in memberships.enumerate() {
        if let Some(server) = membership.servers.iter().find(|server| server.address == store) {
            return Some(server.id.clone());
        }
        has_all_stores |= at == 0 && membership.servers.iter().all(is_peer);
    }
    // No membership lists this store. That proves that it is not a member only if the newest
    // membership names the store of every member.
    has_all_stores.then_some(store)
}

/// Returns the node's identity and its cluster id. The log or the `node-id` file may record the
/// member id. If neither does, the node is assumed to be the only member, or the member whose id
/// matches the name of the data directory or its parent.
pub(super) fn find(description: &Recognised, logs: &[Log]) -> (Option<Identity>, Option<u64>) {
    let proven = |id: String, why: &str| {
        Some(Identity { why: format!("node {id}: {why}"), id, evidence: Evidence::Files })
    };
    if let [log] = logs
        && let Some(ids) = MemberAndCluster::of(&log.state)
    {
        return (proven(format!("{:x}", ids.member), "recorded in its log"), Some(ids.cluster));
    }
    let id_in_file = description.ownership.as_ref().and_then(|ownership| ownership.node.clone());
    if let Some(id) = id_in_file {
        let source = description.server().map(|server| server.members.id_source);
        return (proven(id, &format!("recorded in {}", source.unwrap_or_default())), None);
    }
    let mut servers = logs.iter().flat_map(Log::memberships).flat_map(|members| members.servers);
    if let Some(id) = application::stated_id(description, logs)
        && let Some(member) = servers.find(|server| server.id == id)
    {
        return (Some(Identity::stated(member.id)), None);
    }
    let Some(dir) = description.data_dir.as_deref() else {
        return (None, None);
    };
    let absolute = std::path::absolute(dir).unwrap_or_default();
    // A numbered directory is named after its node, so its parent is not.
    let is_numbered = absolute
        .file_name()
        .is_some_and(|name| name.as_encoded_bytes().iter().any(u8::is_ascii_digit));
    let depth = if is_numbered && description.is_of_application() { 1 } else { 2 };
    let dir_names: Vec<&str> =
        absolute.iter().rev().take(depth).filter_map(|name| name.to_str()).collect();
    let ending = description
        .server()
        .and_then(|it| it.port_of(&description.store))
        .map(|port| format!(":{port}"));
    let members = logs.iter().flat_map(|log| log.membership.iter().chain(&log.earlier));
    let ids = members.flat_map(|membership| &membership.servers).map(|server| server.id.as_str());
    let by_ending: BTreeSet<&str> =
        ids.filter(|id| ending.as_ref().is_some_and(|end| id.ends_with(end))).collect();
    let names = match by_ending.len() {
        1 => Vec::from_iter(by_ending),
        _ => dir_names,
    };
    (infer_identity(logs, &names), None)
}

/// Infers which member a node is from its log and from `dir_names`: the names of the data directory
/// and its parent. If both names are member ids, the name of the data directory is used.
///
/// The node must have exactly one log, and its membership must be known. Also, the log must have
/// only one member, or a directory name must match a current or earlier member. Otherwise the
/// result is `None`.
fn infer_identity(logs: &[Log], dir_names: &[&str]) -> Option<Identity> {
    let [log] = logs else { return None };
    let servers = &log.membership.as_ref()?.servers;
    let earlier = log.earlier.iter().flat_map(|membership| &membership.servers);
    let all: Vec<&Server> = servers.iter().chain(earlier).collect();
    let named = |name: &&str| all.iter().find(|server| server.id == **name).copied();
    let vote = log.state.hard.vote.as_ref();
    let got_vote =
        |server: &Server| vote.is_some_and(|vote| is_vote_for(vote, server, has_hex_ids(log)));
    // The log records the members only up to its last entry. If the vote is from a later term, more
    // members may have joined in between.
    let knows_members_at_vote =
        vote.and_then(|vote| vote.term) <= log.recency().map(|(term, _)| term);
    let (server, evidence, why) = match (servers.as_slice(), dir_names.iter().find_map(named)) {
        (_, Some(server)) if got_vote(server) => {
            (server, Evidence::Vote, "matches the directory name and the last vote".into())
        }
        ([only], _) if got_vote(only) && knows_members_at_vote => {
            (only, Evidence::Vote, "the sole member of its cluster, and it voted for itself".into())
        }
        ([only], _) => (only, Evidence::OnlyMember, "the sole member of its cluster".into()),
        (_, Some(server)) => {
            let count = servers.len();
            let why = format!("guessed from the directory name; the cluster has {count} members");
            (server, Evidence::Directory, why)
        }
        (_, None) => return None,
    };
    let id = server.id.clone();
    Some(Identity { why: format!("node {id}: {why}"), id, evidence })
}

/// Whether numeric member ids are written in hexadecimal. That is the case for ids from
/// membership changes and from etcd and Dgraph snapshots. Ids are decimal in entries that hold
/// a full membership, in regions, and where the facts of the server say so.
pub(super) fn has_hex_ids(log: &Log) -> bool {
    let mut counts = EntryKind::ALL.into_iter().zip(log.by_kind);
    // If TiKV has not yet applied the change that adds a peer, that peer has no address, so
    // `is_peer` does not recognise it. Therefore check every member of every membership:
    // one recognised peer is enough.
    let memberships = log.membership.iter().chain(&log.earlier);
    let mut servers = memberships.flat_map(|membership| &membership.servers);
    !counts.any(|(kind, count)| kind == EntryKind::Configuration && count > 0)
        && !servers.any(is_peer)
        && Marks::of(&log.state).is_none_or(|marks| marks.library().is_none())
        && !owner_of_keys(&log.state).is_some_and(|server| server.members.has_decimal_ids)
}

/// The id or address of a vote's candidate, formatted as in the memberships. A numeric id is
/// hexadecimal if [`has_hex_ids`], and decimal otherwise. `None` for a vote
/// without a candidate.
pub(super) fn candidate_name(vote: &Vote, has_hex_ids: bool) -> Option<String> {
    match vote.candidate.as_ref()? {
        Candidate::Id(0) => None,
        Candidate::Id(id) if has_hex_ids => Some(format!("{id:x}")),
        Candidate::Id(id) => Some(id.to_string()),
        Candidate::Bytes(bytes) if bytes.is_empty() => None,
        Candidate::Bytes(bytes) => std::str::from_utf8(bytes).ok().map(str::to_owned),
    }
}

/// Whether a vote went to this server.
pub(super) fn is_vote_for(vote: &Vote, server: &Server, has_hex_ids: bool) -> bool {
    // SeaweedFS votes for HOST:PORT.GRPC_PORT.
    let has_second_port = |name: &str| {
        name.rsplit_once('.').is_some_and(|(id, port)| {
            id == server.id && id.contains(':') && port.parse::<u16>().is_ok()
        })
    };
    candidate_name(vote, has_hex_ids)
        .is_some_and(|name| name == server.id || name == server.address || has_second_port(&name))
}
