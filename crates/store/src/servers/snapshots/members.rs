//! hashicorp/raft takes its members from the snapshot, even if the log still has their entry. No
//! checksum covers that copy.

use std::collections::BTreeSet;

use crate::api::place_of;
use crate::servers::Log;
use crate::servers::node_id::differ_in_one_byte;
use crate::servers::snapshots::procedures::write_peers;
use crate::servers::snapshots::{Snapshot, Snapshots};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, Finding, Server, Severity, Suffrage};

/// Whether the server starts from `snapshot`.
pub(super) fn is_used(snapshot: &Snapshot, log: &Log) -> bool {
    log.state.snapshot.as_ref().is_some_and(|used| used.id.as_ref() == Some(&snapshot.id))
}

/// Whether neither a later entry nor a `peers.json` replaces the members of `snapshot`.
pub(super) fn are_in_force(all: &Snapshots, snapshot: &Snapshot, log: &Log) -> bool {
    let is_replaced = log.membership.as_ref().is_some_and(|it| it.since.index > snapshot.index);
    is_used(snapshot, log) && !is_replaced && all.recovery_servers().is_none()
}

/// The members in the entry from which `snapshot` has its own, if the log has it and they differ.
pub(super) fn in_log<'l>(snapshot: &Snapshot, log: &'l Log) -> &'l [Server] {
    // The memberships of a log include that of the snapshot in use.
    let mut known = log.membership.iter().chain(&log.earlier).filter(|_| is_used(snapshot, log));
    let entry = known
        .find(|it| it.since.index == snapshot.membership_index && it.servers != snapshot.servers);
    entry.map(|it| it.servers.as_slice()).unwrap_or_default()
}

pub(super) fn voters(servers: &[Server]) -> BTreeSet<&str> {
    servers.iter().filter(|it| it.suffrage == Suffrage::Voter).map(|it| it.id.as_str()).collect()
}

/// The finding for a `file` that no longer gives the server the `right` members. It is an error if no
/// other voter can lead.
pub(super) fn changed(file: &str, right: &[Server]) -> Finding {
    let (effect, severity) = match voters(right).len() {
        1 => ("the sole voter is never elected", Severity::Error),
        _ => ("this node may never be elected", Severity::Warning),
    };
    let found = format!("the membership in {file} is damaged, so {effect}");
    Finding::note(Code::DOUBTFUL_MEMBERS, found).as_severity(severity)
}

/// The finding for a `vault.db` that has lost its members, or the vote or the id of the only one.
pub(super) fn changed_in_state_file(
    all: &Snapshots,
    state: &Snapshot,
    log: &Log,
    own_id: Option<&str>,
) -> Option<Finding> {
    let right = &log.membership.as_ref().filter(|_| are_in_force(all, state, log))?.servers;
    let is_lost = voters(&state.servers).is_empty() || state.membership_index.0 == 0;
    // Only `node-id` shows that it is not the entry that has changed.
    let has_other_id = matches!(
        (state.servers.as_slice(), in_log(state, log)),
        ([stored], [logged]) if own_id == Some(logged.id.as_str()) && differ_in_one_byte(&stored.id, &logged.id)
    );
    if !is_lost && !has_other_id {
        return None;
    }
    let remedy = match right.as_slice() {
        [only] => write_peers(&all.dir, &only.id, &only.address),
        _ => Remedy::Rejoin(Rejoin::default()),
    };
    Some(changed(&state.id, right).at(place_of(&all.path_of(state))).with_remedy(remedy))
}

/// The warning for an only member whose id differs between `snapshot` and the log, if no `node-id`
/// shows which is right.
pub(super) fn disputed(
    all: &Snapshots,
    snapshot: &Snapshot,
    log: &Log,
    own_id: Option<&str>,
) -> Option<Finding> {
    let ([stored], [logged]) = (snapshot.servers.as_slice(), in_log(snapshot, log)) else {
        return None;
    };
    let is_confirmed = stored.id == logged.id || own_id == Some(stored.id.as_str());
    (!is_confirmed && stored.address == logged.address && are_in_force(all, snapshot, log)).then(
        || {
            let found = format!(
                "the sole member has the id {:?} in the log but {:?} in {}, and the server can be \
             elected only with the second id",
                logged.id, stored.id, snapshot.id
            );
            Finding::note(Code::DOUBTFUL_MEMBERS, found).at(place_of(&all.path_of(snapshot)))
        },
    )
}
