//! Compares a redb log with its FastLog. While both exist, the application may have run on either.

use std::collections::BTreeSet;

use crate::api::{Format, Store, StoreError};
use crate::formats::embedded::{entry_at, last_index};
use crate::formats::redb::note::RedbNote;
use raftlog_model::{EntryKind, GroupId, LogIndex, LogState};

/// Whether a group with this `state` no longer ends where it ended when it was copied to the FastLog in
/// which it has the state `in_fastlog`. `None` if that FastLog does not record it.
pub fn has_moved_on(state: &LogState, in_fastlog: &LogState) -> Option<bool> {
    let note = RedbNote::read(&in_fastlog.note);
    let source_end = note.source_end.or(note.left_with.map(|(_, last)| last))?;
    Some(last_index(state).unwrap_or_default().0 != source_end)
}

/// Whether `old` still ends where the log ended from which `fastlog` was made.
pub fn is_source_of(old: &dyn Store, fastlog: &dyn Store) -> bool {
    let differs =
        any_group(old, fastlog, &|_, state, copy| has_moved_on(state, copy) != Some(false));
    matches!(differs, Ok(false))
}

/// Whether `other` has the last entries of `log`. `None` if none of them can be compared.
pub fn has_same_last_entries(log: &dyn Store, other: &dyn Store) -> Option<bool> {
    let is_same = |group: &GroupId| {
        let state = log.state(group).ok()?;
        if state.schema != other.state(group).ok()?.schema {
            return None;
        }
        let own = entry_at(log, group, last_index(&state)?)?;
        let others = entry_at(other, group, own.index)?;
        Some(own.term == others.term && own.payload_bytes() == others.payload_bytes())
    };
    log.groups().ok()?.iter().filter_map(is_same).reduce(|all, next| all && next)
}

/// Whether any group has got further in `log` than in `other`, by its last index or its current term.
///
/// # Errors
/// If the state of a group cannot be read.
pub fn is_ahead(log: &dyn Store, other: &dyn Store) -> Result<bool, StoreError> {
    any_group(log, other, &|_, state, other_state| is_further(state, other_state))
}

/// Whether giving up `log` for `other` may lose an entry or a vote: `log` is ahead, has diverged, or has
/// damage that may hide its end.
pub fn has_own_writes(log: &dyn Store, other: &dyn Store) -> bool {
    let has_diverged = |group: &GroupId, state: &LogState, other_state: &LogState| {
        let is_fastlog = log.format() == Format::FastLog;
        let was_used = has_moved_on(state, if is_fastlog { state } else { other_state });
        // A later leader may have replaced the last entries of a log that was never used again.
        let Some(last) = last_index(state).filter(|_| was_used != Some(false)) else {
            return false;
        };
        match (entry_at(log, group, last), entry_at(other, group, last)) {
            (Some(own), Some(others)) => {
                let are_read_alike = state.schema == other_state.schema;
                are_read_alike
                    && (own.term != others.term || own.payload_bytes() != others.payload_bytes())
            }
            // A rollback carries the entries of a FastLog into the old log, which may have purged them
            // since. Nothing carries them the other way.
            _ => !is_fastlog && was_used == Some(true) && last_index(other_state) != Some(last),
        }
    };
    let is_lost = |group: &GroupId, state: &LogState, other_state: &LogState| {
        is_further(state, other_state) || has_diverged(group, state, other_state)
    };
    let is_damaged = log.opening_findings().iter().any(|finding| finding.is_error());
    is_damaged || any_group(log, other, &is_lost).unwrap_or(true)
}

/// Whether `copy` is an earlier state of `original`: it has nothing of its own, and they share a command.
pub fn is_earlier_copy(copy: &dyn Store, original: &dyn Store) -> bool {
    /// Elections and changes of members may follow the last command.
    const SEARCHED_MAX: usize = 64;
    let shares_command = |group: &GroupId, state: &LogState, _: &LogState| {
        let indexes = (0..=last_index(state).unwrap_or_default().0).rev().take(SEARCHED_MAX);
        let mut entries = indexes.filter_map(|index| entry_at(copy, group, LogIndex(index)));
        let command = entries
            .find(|entry| entry.kind == EntryKind::Command && !entry.payload_bytes().is_empty());
        command.is_some_and(|own| {
            entry_at(original, group, own.index)
                .is_some_and(|other| other.payload_bytes() == own.payload_bytes())
        })
    };
    !has_own_writes(copy, original) && any_group(copy, original, &shares_command).unwrap_or(false)
}

fn is_further(state: &LogState, other: &LogState) -> bool {
    // Without its layout, a redb log may not show its term.
    let has_later_term = other.hard.term.is_some() && state.hard.term > other.hard.term;
    last_index(state) > last_index(other) || has_later_term
}

/// Whether `test` holds for a group of `log`, with its state there and in `other`.
fn any_group(
    log: &dyn Store,
    other: &dyn Store,
    test: &dyn Fn(&GroupId, &LogState, &LogState) -> bool,
) -> Result<bool, StoreError> {
    let other_groups = BTreeSet::from_iter(other.groups()?);
    for group in log.groups()? {
        let other_state =
            if other_groups.contains(&group) { other.state(&group)? } else { LogState::default() };
        if test(&group, &log.state(&group)?, &other_state) {
            return Ok(true);
        }
    }
    Ok(false)
}
