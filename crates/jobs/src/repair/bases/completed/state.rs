//! The state is always the node's own, but the bases show how likely it is to be the newest.
//!
//! Lost records of `fastlog` or `raft-fastlog` may have included a vote or a key. The log may then
//! be installed with consent if the node has written its vote again since, or has continued in the
//! same term and no base knows of a later leader. Otherwise a node with other voters must rejoin.

use std::collections::BTreeSet;

use raftlog_model::{Candidate, HardState, LogState, Term};
use raftlog_store::embedded::{GroupLayout, StoredConfState};
use raftlog_store::salvage::{Salvaged, StateOrigin};

use crate::node::MembershipReader;
use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::Table;

/// Where the state of the completed group counts as coming from.
/// `salvaged` describes the completed group, and `alone` is the origin without any base.
pub(super) fn origin(table: &Table<'_>, salvaged: &Salvaged, alone: StateOrigin) -> StateOrigin {
    let remnant = &table.own().remnant;
    // After the lost records, the node went on with entries of its saved term, and no base knows of a later
    // leader. So a lost vote has not elected anybody.
    let term = remnant.state.hard.term;
    let is_term_current = remnant.is_state_before_loss
        && salvaged.open_end.is_none()
        && table.last_term(OWN) == term
        && table.bases().into_iter().all(|base| table.last_term(base) <= term);
    let origin = match salvaged.state {
        StateOrigin::CommitBefore if is_term_current => StateOrigin::Unproven,
        origin => origin,
    };
    let is_refuted = has_other_members(table) || (origin < alone && has_outdated_key(table));
    if origin == StateOrigin::Unproven && is_refuted { StateOrigin::CommitBefore } else { origin }
}

/// Whether a base knows of an election in which the node may have cast a vote that is lost.
pub(super) fn may_lack_vote(table: &Table<'_>, is_torn: bool) -> bool {
    let own = &table.own().remnant;
    if !is_torn && own.salvaged.state <= StateOrigin::Unproven {
        return false;
    }
    let last_term = table.last_term(OWN);
    states_of_bases(table)
        .iter()
        .any(|base| is_other_election(&base.hard, &own.state.hard, last_term))
}

/// Whether `other` shows a later term than `own`, or another candidate. In openraft, several nodes can
/// lead one term in turn. `last_term` is that of the node's last entry.
fn is_other_election(other: &HardState, own: &HardState, last_term: Option<Term>) -> bool {
    // A conversion may have written a number as text.
    let candidate = |hard: &HardState| match hard.vote.as_ref()?.candidate.as_ref()? {
        Candidate::Id(number) => Some(number.to_string().into_bytes()),
        Candidate::Bytes(bytes) => Some(bytes.to_vec()),
    };
    let has_other_candidate = match (candidate(other), candidate(own)) {
        (Some(other), Some(own)) => other != own,
        // A node that has an entry of this term grants no vote in it to a node that lacks the entry.
        (Some(_), None) => last_term < own.term,
        (None, _) => false,
    };
    other.term > own.term || (other.term == own.term && has_other_candidate)
}

fn states_of_bases<'t>(table: &'t Table<'_>) -> Vec<&'t LogState> {
    table.bases().into_iter().map(|base| &table.replica(base).remnant.state).collect()
}

/// Whether bases store a membership, and none of them stores the node's. A node of raft-rs has its
/// membership in a key, which the lost records may have changed.
fn has_other_members(table: &Table<'_>) -> bool {
    let members = |state: &LogState| {
        StoredConfState::of(state)?;
        let stored = MembershipReader::new(table.own().format(), state).stored(&[])?;
        Some(BTreeSet::from_iter(stored.servers.into_iter().map(|server| server.id)))
    };
    let of_bases = Vec::from_iter(states_of_bases(table).into_iter().filter_map(members).map(Some));
    !of_bases.is_empty() && !of_bases.contains(&members(&table.own().remnant.state))
}

/// Whether the bases agree on another value for one of the application's keys.
pub(super) fn has_outdated_key(table: &Table<'_>) -> bool {
    let own = &table.own().remnant.state;
    // An adapter's other keys repeat the vote and the ends of the log, which differ between nodes.
    if GroupLayout::of(own).is_some() {
        return has_other_members(table);
    }
    let bases = states_of_bases(table);
    let mut keys = own.stable.iter().filter(|(key, _)| !own.repeats_hard_state(key));
    keys.any(|(key, value)| {
        let mut values = bases.iter().filter_map(|base| base.stable.get(key));
        let Some(first) = values.next() else { return false };
        !first.means_same(value) && values.all(|other| other.means_same(first))
    })
}
