//! Leaves the keys of a state machine out of `diff` when they are not kept with one of the logs.

use std::collections::BTreeSet;

use raftlog_store::redb::other_tables::{Whereabouts, other_keys, whereabouts, without_other_keys};
use raftlog_store::{Format, Store};

use crate::compare::group::GroupStates;

/// Whether one store is a FastLog, and the other a redb file that also holds a state machine. Only
/// the redb file then has current values for the keys of that state machine.
pub(super) fn is_in_one_only(a: &dyn Store, b: &dyn Store) -> bool {
    [(a, b), (b, a)].into_iter().any(|(log, shared)| {
        (log.format(), shared.format()) == (Format::FastLog, Format::Redb)
            && !shared.other_contents().is_empty()
    })
}

/// Removes the keys of the state machine from both states, if it `is_in_one_only` or was split off
/// from one of the logs. Adds the keys whose values differ to `left_out`, as field names.
pub(super) fn leave_out(
    states: &mut GroupStates,
    is_in_one_only: bool,
    left_out: &mut BTreeSet<String>,
) {
    let is_split_off =
        states.iter().flatten().any(|state| whereabouts(state) == Some(Whereabouts::SplitOff));
    if !is_in_one_only && !is_split_off {
        return;
    }
    for key in states.iter().flatten().flat_map(other_keys) {
        let [in_a, in_b] = states.each_ref().map(|state| state.as_ref()?.stable.get(key));
        if in_a != in_b {
            left_out.insert(format!("state:{}", String::from_utf8_lossy(key)));
        }
    }
    let is_in_both = states.iter().all(Option::is_some);
    for slot in states {
        let Some(state) = slot.take() else { continue };
        let had_keys = !other_keys(&state).is_empty();
        let state = without_other_keys(state);
        // A group that one store has only for such keys is no log.
        let had_only_keys = had_keys && state.bounds.is_none() && state.stable.is_empty();
        if is_in_both || !had_only_keys {
            *slot = Some(state);
        }
    }
}
