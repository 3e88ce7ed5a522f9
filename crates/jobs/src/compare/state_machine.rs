//! Leaves the keys of a state machine out of `diff` when they are not kept with one of the logs.

use std::collections::BTreeSet;

use crate::compare::group::GroupState;
use crate::model::{GroupId, LogState};
use crate::store::redb::other_tables::{Whereabouts, other_keys, whereabouts, without_other_keys};
use crate::store::{Format, Store, StoreError};

/// Whether one store is a FastLog, and the other a redb file that also holds a state machine. Only
/// the redb file then has current values for the keys of that state machine.
pub(super) fn is_in_one_only(a: &dyn Store, b: &dyn Store) -> bool {
    [(a, b), (b, a)].into_iter().any(|(log, shared)| {
        (log.format(), shared.format()) == (Format::FastLog, Format::Redb)
            && !shared.other_contents().is_empty()
    })
}

/// `state` is what a rollback of `fastlog` would write. It lacks the compaction mark if the application
/// derives that from a key of its state machine, so the FastLog's own mark is compared with `other`.
pub(super) fn restore_mark(
    fastlog: &dyn Store,
    group: &GroupId,
    state: &mut LogState,
    other: &LogState,
) -> Result<(), StoreError> {
    if state.compacted.is_none() && other.compacted.is_some() {
        match fastlog.state(group) {
            Ok(own) => state.compacted = own.compacted,
            // The first read has reported the damage.
            Err(StoreError::Fault(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Removes the keys of the state machine from both states, if it `is_in_one_only` or was split off
/// from one of the logs. Adds the keys whose values differ to `left_out`, as field names.
pub(super) fn leave_out(
    (a, b): &mut (GroupState, GroupState),
    is_in_one_only: bool,
    left_out: &mut BTreeSet<String>,
) {
    let both = || [&a.0, &b.0].into_iter().flatten();
    if !is_in_one_only && !both().any(|state| whereabouts(state) == Some(Whereabouts::SplitOff)) {
        return;
    }
    for key in both().flat_map(other_keys) {
        let [in_a, in_b] = [&a.0, &b.0].map(|state| state.as_ref()?.stable.get(key));
        if in_a != in_b {
            left_out.insert(format!("state:{}", String::from_utf8_lossy(key)));
        }
    }
    // A group that one store has only for such keys is no log.
    let is_in_both = a.0.is_some() && b.0.is_some();
    for GroupState(state) in [a, b] {
        let had_keys = state.as_ref().is_some_and(|state| !other_keys(state).is_empty());
        let is_log = |state: &LogState| {
            is_in_both || !had_keys || state.bounds.is_some() || !state.stable.is_empty()
        };
        *state = state.take().map(without_other_keys).filter(is_log);
    }
}
