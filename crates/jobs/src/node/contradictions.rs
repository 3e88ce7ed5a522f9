//! Finds contradictions in one data directory: between the node's identity, the members in its log,
//! its vote, and a `peers.json`. An operator writes that file to replace the membership of a
//! hashicorp/raft cluster, and the server reads it at its next start.

use raftlog_model::remedy::{Precaution, Rejoin, Remedy};
use raftlog_model::{Code, FaultKind, Finding, GroupId, Server, Severity};
use raftlog_store::Snapshots;
use raftlog_store::servers::IdFile;

use crate::node::identity::{candidate_name, has_hex_ids, is_vote_for};
use crate::node::{Evidence, Identity, Log, Membership, NodeState, Recovery};

// Values of [`Recovery::is_obstacle`].
const OBSTACLE: bool = true;
const NO_OBSTACLE: bool = false;

/// Returns the effect of the node's `peers.json`, if it has one, and all contradictions.
pub(super) fn find(
    node: &NodeState,
    snapshots: Option<&Snapshots>,
) -> (Option<Recovery>, Vec<Finding>) {
    let log = node.log(&GroupId::Unnamed);
    let members = log.and_then(|log| log.membership.as_ref());
    let recovery = snapshots.and_then(|snapshots| recovery(node, members, snapshots));
    let not_a_member = members.and_then(|members| not_a_member(node, members));
    let vote = log.zip(members).and_then(|(log, members)| vote_for_nonmember(log, members));
    let (recovery, recovery_fault) = recovery.unzip();
    // With a `peers.json`, the operator starts the node with an empty log on purpose.
    let empty_log = log.filter(|_| recovery.is_none()).and_then(|log| empty_log(node, log));
    let faults = recovery_fault.into_iter().chain(not_a_member).chain(vote).chain(empty_log);
    (recovery, faults.map(|fault| fault.in_group(&GroupId::Unnamed)).collect())
}

/// The server ids, separated by commas.
fn ids(servers: &[Server]) -> String {
    let ids: Vec<&str> = servers.iter().map(|server| server.id.as_str()).collect();
    ids.join(", ")
}

/// The `expected` text of a finding about a server that is missing from `servers`.
fn one_of(servers: &[Server]) -> String {
    match servers {
        [only] => only.id.clone(),
        _ => format!("one of {}", ids(servers)),
    }
}

/// A finding with the code R110 (problems with the membership).
fn membership_fault(message: String, expected: String, found: &str) -> Finding {
    let kind = FaultKind::Broken { message, expected, found: Some(found.to_owned()) };
    Finding::new(Code::DOUBTFUL_MEMBERS, kind)
}

impl NodeState {
    /// Whether the node has been a member, and a leader adds it again after a removal.
    pub(crate) fn is_added_again(&self) -> bool {
        let Some(identity) = &self.identity else { return false };
        let memberships =
            self.logs.iter().flat_map(|log| log.membership.iter().chain(&log.earlier));
        let mut servers = memberships.flat_map(|members| &members.servers);
        self.server.is_some_and(|server| server.members.joins_by_gossip)
            && servers.any(|server| server.id == identity.id)
    }
}

/// The finding that the node is not a member of its own cluster.
fn not_a_member(node: &NodeState, members: &Membership) -> Option<Finding> {
    let Identity { id, evidence, .. } = node.identity.as_ref()?;
    let lists_node = |it: &Membership| it.servers.iter().any(|server| server.id == *id);
    // hashicorp/raft takes the snapshot's copy of an entry, whatever has become of that in the log.
    let has_id_file = node.server.is_some_and(|server| server.members.id_file.is_some());
    let earlier = node.logs.iter().flat_map(|log| &log.earlier);
    let mut copies = earlier.filter(|it| has_id_file && it.since.index == members.since.index);
    let is_member = lists_node(members) || copies.any(lists_node);
    // If `node.cluster` is set, the log is in etcd's format, because no other format records the
    // cluster. etcd itself always writes the addresses of the members. So if no member has an
    // address, another program wrote this log, and that program may use different ids for the
    // members.
    let is_from_another_program =
        node.cluster.is_some() && members.servers.iter().all(|it| it.address.is_empty());
    if *evidence != Evidence::Files || !members.has_ids() || is_member || is_from_another_program {
        return None;
    }
    if node.is_added_again() {
        let message = format!(
            "this node is {id}, which is not a member since entry {}: it has left or was removed",
            members.since.index
        );
        let detail =
            "If it starts unchanged and joins the other servers, their leader adds it again";
        return Some(membership_fault(message, one_of(&members.servers), id).with_detail(detail));
    }
    // A server that takes any text as its id is usually given one in its configuration.
    let unless = match node.server.and_then(|server| server.members.id_file) {
        Some(IdFile { can_be_configured: true, needs_uuid: false }) => {
            ", unless its configuration sets another node_id"
        }
        _ => "",
    };
    let message = format!(
        "this node is {id}, which is not a member according to its log: it will never vote or \
         become leader{unless}"
    );
    Some(membership_fault(message, one_of(&members.servers), id))
}

/// The finding that the node voted for a server that is not a member.
fn vote_for_nonmember(log: &Log, members: &Membership) -> Option<Finding> {
    let vote = log.state.hard.vote.as_ref()?;
    let has_hex_ids = has_hex_ids(log);
    let name = candidate_name(vote, has_hex_ids)?;
    let is_member = members.servers.iter().any(|server| is_vote_for(vote, server, has_hex_ids));
    let message = format!("its last vote went to {name}, which is not a member");
    let fault = membership_fault(message, one_of(&members.servers), &name);
    (!is_member).then(|| fault.as_severity(Severity::Info))
}

/// The finding that the server created an empty log next to an old snapshot. It is returned only if
/// the log has no current term. If the log has a current term that is too low, the rule checker
/// reports that as R106.
fn empty_log(node: &NodeState, log: &Log) -> Option<Finding> {
    let snapshot = log.state.snapshot.as_ref().filter(|_| node.began_empty_log(log))?;
    // An R117 error can mean that the server keeps its log somewhere else.
    let is_misplaced_log =
        |fault: &Finding| (fault.code, fault.severity) == (Code::STRAY_FILES, Severity::Error);
    let remedy = match node.damage.iter().any(is_misplaced_log) {
        true => Remedy::FindLog,
        false => Remedy::Rejoin(Rejoin::new(None, &node.other_logs)),
    };
    let message = format!(
        "the log is empty and has no current term, but its snapshot ends at {} of term {}: the \
         server created a new log and has lost its vote and all later entries",
        snapshot.index, snapshot.term
    );
    let expected = format!("at least {}", snapshot.term);
    let kind = FaultKind::Broken { message, expected, found: None };
    let fault = Finding::new(Code::MISSING_TERM, kind).at_term(snapshot.term);
    log.state.hard.term.is_none().then(|| {
        fault
            .with_precaution(Precaution::StayStopped { server: "it", harm: "" })
            .with_remedy(remedy)
    })
}

/// What the server will do with a `peers.json` at its next start, and the finding about the file.
/// Returns `None` if the node has no such file.
fn recovery(
    node: &NodeState,
    members: Option<&Membership>,
    snapshots: &Snapshots,
) -> Option<(Recovery, Finding)> {
    let fault = snapshots.peers_finding()?.clone();
    let servers = snapshots.recovery_servers().unwrap_or_default();
    let with_recovery = |fault: Finding, is_obstacle| {
        let told = fault.facts.to_string();
        (Recovery { told, members: servers.to_vec(), is_obstacle }, fault)
    };
    if servers.is_empty() {
        return Some(with_recovery(fault, snapshots.refuses_recovery()));
    }
    // If members have no ids, only addresses tell them apart. This node's address is unknown, so
    // the node cannot be matched to a member.
    let known = members.filter(|members| members.has_ids());
    let has_ids = members.is_none() || known.is_some();
    let id = node.identity.as_ref().map(|identity| &identity.id).filter(|_| has_ids);
    let is_named = |id: &String| servers.iter().any(|server| server.id == *id);
    let place = fault.place.clone();
    let placed = |mut finding: Finding| {
        finding.place.clone_from(&place);
        finding
    };
    if let Some(id) = id.filter(|id| !is_named(id)) {
        let effect = "after the next start it will never vote or become leader, and a snapshot \
            will replace its log";
        let is_guess = node.identity.as_ref().is_some_and(|it| it.evidence != Evidence::Files);
        let message = match is_guess {
            true => format!(
                "peers.json does not list {id}, which is probably this node.\nThat is correct if \
                 the node's configuration now has one of the ids in the file. If its id is still \
                 {id}, then {effect}"
            ),
            false => format!("peers.json does not list this node, {id}: {effect}"),
        };
        return Some(with_recovery(
            placed(membership_fault(message, id.clone(), &ids(servers))),
            OBSTACLE,
        ));
    }
    let Some(members) = known.map(|members| &members.servers) else {
        return Some(with_recovery(fault, NO_OBSTACLE));
    };
    let is_new = |server: &&Server| members.iter().all(|member| member.id != server.id);
    let new: Vec<Server> = servers.iter().filter(is_new).cloned().collect();
    if new.is_empty() {
        return Some(with_recovery(fault, NO_OBSTACLE));
    }
    let message = format!(
        "peers.json lists servers that are not members according to this log: {}.\nThe next start \
         replaces the members {} with {}. Omitted members may continue as a separate cluster, and \
         new members count towards the majority before they have any entries",
        ids(&new),
        ids(members),
        ids(servers)
    );
    let expected = format!("some of {}", ids(members));
    Some(with_recovery(placed(membership_fault(message, expected, &ids(servers))), NO_OBSTACLE))
}
