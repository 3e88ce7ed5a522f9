//! The state is always the node's own, but the bases show how likely it is to be the newest.
//!
//! Lost records of `fastlog` or `raft-fastlog` may have included a vote or a key. The log may then
//! be installed with consent if the node has written its vote again since, or has continued in the
//! same term and no base knows of a later leader. Otherwise a node with other voters must rejoin.

use std::collections::BTreeSet;

use crate::model::LogState;
use crate::node::MembershipReader;
use crate::repair::bases::replica::OWN;
use crate::repair::bases::table::Table;
use crate::store::embedded::{GroupLayout, StoredConfState};
use crate::store::salvage::{Salvaged, StateOrigin};

/// `salvaged` describes the completed group, and `alone` is the origin without any base.
pub(super) fn origin(table: &Table<'_>, salvaged: &Salvaged, alone: StateOrigin) -> StateOrigin {
    let remnant = &table.replica(OWN).remnant;
    // After the lost records, the node went on with entries of its saved term, and no base knows of a later
    // leader. So a lost vote has not elected anybody.
    let last_term = |replica: usize| table.end_of(replica).map(|(term, _)| term);
    let term = remnant.state.hard.term;
    let is_term_current = remnant.is_state_before_loss
        && salvaged.open_end.is_none()
        && last_term(OWN) == term
        && table.bases().into_iter().all(|base| last_term(base) <= term);
    let origin = match salvaged.state {
        StateOrigin::CommitBefore if is_term_current => StateOrigin::Unproven,
        origin => origin,
    };
    let is_refuted = has_other_members(table) || (origin < alone && has_outdated_key(table));
    if origin == StateOrigin::Unproven && is_refuted { StateOrigin::CommitBefore } else { origin }
}

fn states_of_bases<'t>(table: &'t Table<'_>) -> Vec<&'t LogState> {
    table.bases().into_iter().map(|base| &table.replica(base).remnant.state).collect()
}

/// A node of raft-rs has its membership in a key, which the lost records may have changed.
fn has_other_members(table: &Table<'_>) -> bool {
    let members = |state: &LogState| {
        StoredConfState::of(state)?;
        let stored = MembershipReader::new(table.replica(OWN).format(), state).stored(&[])?;
        Some(BTreeSet::from_iter(stored.servers.into_iter().map(|server| server.id)))
    };
    let of_bases = Vec::from_iter(states_of_bases(table).into_iter().filter_map(members).map(Some));
    !of_bases.is_empty() && !of_bases.contains(&members(&table.replica(OWN).remnant.state))
}

/// Whether the bases agree on another value for one of the application's keys.
pub(super) fn has_outdated_key(table: &Table<'_>) -> bool {
    let (own, bases) = (&table.replica(OWN).remnant.state, states_of_bases(table));
    // An adapter's other keys repeat the vote and the ends of the log, which differ between nodes.
    if GroupLayout::of(own).is_some() {
        return has_other_members(table);
    }
    let mut keys = own.stable.iter().filter(|(key, _)| !own.repeats_hard_state(key));
    keys.any(|(key, value)| {
        let mut values = bases.iter().filter_map(|base| base.stable.get(key));
        values
            .next()
            .is_some_and(|first| !first.means_same(value) && values.all(|it| it.means_same(first)))
    })
}
