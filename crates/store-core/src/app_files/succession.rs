//! Compares a redb log with its FastLog. While both exist, the application may have run on either.

use std::collections::BTreeSet;

use crate::api::{Format, Store, StoreError};
use crate::formats::embedded::{current_candidate, entry_at, last_index};
use crate::formats::redb::note::RedbNote;
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogIndex, LogState, Term};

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

/// Whether the files prove that the `old` log has every entry of its `fastlog`, or what a later leader has
/// put in its place.
pub fn continues_history(old: &dyn Store, fastlog: &dyn Store) -> bool {
    /// A later leader replaces only the last few entries.
    const SEARCHED_MAX: usize = 64;
    let is_unproven = |group: &GroupId, state: &LogState, old_state: &LogState| {
        let copy = Side { log: fastlog, group, state };
        let old = Side { log: old, group, state: old_state };
        let Some(last) = last_index(state) else { return false };
        let is_shared =
            |index| state.schema == old_state.schema && copy.differs_at(old, index) == Some(false);
        // Only in a trial copy are the last entries certain to have been in the old log.
        let searched = if is_unused_trial(state) { SEARCHED_MAX } else { 1 };
        let mut indexes = (0..=last.0).rev().take(searched).map(LogIndex);
        !indexes.any(is_shared)
    };
    matches!(any_group(fastlog, old, &is_unproven), Ok(false))
}

/// Whether a log with this `state` lacks a commit index or a purge mark that it had in the `earlier` state.
/// That tells a log that was created again from one that a snapshot has emptied.
pub fn has_lost_records(state: &LogState, earlier: &LogState) -> bool {
    state.hard.commit < earlier.hard.commit
        || (state.compacted.is_none() && earlier.compacted.is_some())
        || state.hard.term < earlier.hard.term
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
    let is_lost = |group: &GroupId, state: &LogState, other_state: &LogState| {
        Side { log, group, state }.has_own_writes(Side { log: other, group, state: other_state })
    };
    is_damaged(log) || any_group(log, other, &is_lost).unwrap_or(true)
}

/// Which of a redb log and its FastLog has an entry or a vote that the other lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Succession {
    /// At most the FastLog has one.
    FastLogIsCurrent,
    /// Only the redb log has one.
    FastLogIsOutdated,
    /// Both have one.
    Diverged,
}

impl Succession {
    /// `None` if damage may hide the end of a log. Unlike [`has_own_writes`], this counts only the writes
    /// that the files show. A group that only one log has shows none, because groups can be removed.
    pub fn of(old: &dyn Store, fastlog: &dyn Store) -> Option<Succession> {
        if is_damaged(old) || is_damaged(fastlog) {
            return None;
        }
        let old_groups = BTreeSet::from_iter(old.groups().ok()?);
        let mut old_has_writes = false;
        let mut fastlog_has_writes = false;
        for group in fastlog.groups().ok()?.iter().filter(|group| old_groups.contains(group)) {
            let old = Side { log: old, group, state: &old.state(group).ok()? };
            let copy = Side { log: fastlog, group, state: &fastlog.state(group).ok()? };
            if may_have_installed_snapshot(old, copy) {
                old_has_writes = true;
                continue;
            }
            let has_two_votes = has_voted_twice(old.state, copy.state);
            old_has_writes |= has_two_votes || has_written_since(old, copy);
            fastlog_has_writes |= has_two_votes || is_needed_beside(copy, old);
        }
        Some(match (old_has_writes, fastlog_has_writes) {
            (false, _) => Succession::FastLogIsCurrent,
            (true, false) => Succession::FastLogIsOutdated,
            (true, true) => Succession::Diverged,
        })
    }
}

/// A group in one of two logs.
#[derive(Clone, Copy)]
struct Side<'s> {
    log: &'s dyn Store,
    group: &'s GroupId,
    state: &'s LogState,
}

impl Side<'_> {
    fn entry(self, index: LogIndex) -> Option<Entry> {
        entry_at(self.log, self.group, index)
    }

    fn last_term(self) -> Option<Term> {
        Some(self.entry(last_index(self.state)?)?.term)
    }

    /// The lowest index at which both logs may have an entry.
    fn first_common_index(self, other: Side<'_>) -> Option<LogIndex> {
        Some(self.state.bounds?.first().max(other.state.bounds?.first()))
    }

    /// Whether `other` has another entry at `index`. `None` unless both have an entry there.
    fn differs_at(self, other: Side<'_>, index: LogIndex) -> Option<bool> {
        let own = self.entry(index)?;
        let others = other.entry(index)?;
        let are_read_alike = self.state.schema == other.state.schema;
        let differs = own.term != others.term || own.payload_bytes() != others.payload_bytes();
        Some(are_read_alike && differs)
    }

    fn has_own_writes(self, other: Side<'_>) -> bool {
        if is_further(self.state, other.state) {
            return true;
        }
        let is_fastlog = self.log.format() == Format::FastLog;
        let was_used = has_moved_on(self.state, if is_fastlog { self.state } else { other.state });
        // A later leader may have replaced the last entries of a log that was never used again.
        let Some(last) = last_index(self.state).filter(|_| was_used != Some(false)) else {
            return false;
        };
        // A rollback carries the entries of a FastLog into the old log, which may have purged them
        // since. Nothing carries them the other way.
        let is_unmatched =
            !is_fastlog && was_used == Some(true) && last_index(other.state) != Some(last);
        self.differs_at(other, last).unwrap_or(is_unmatched)
    }
}

/// Whether the `old` log looks as it does after a snapshot, in an application that stores no purge mark,
/// while its `copy` was never used.
fn may_have_installed_snapshot(old: Side<'_>, copy: Side<'_>) -> bool {
    last_index(old.state).is_none()
        && copy.state.bounds.is_some()
        && is_unused_trial(copy.state)
        && !has_lost_records(old.state, copy.state)
}

/// Whether a group in FastLog still ends where it ended when it was converted.
fn is_unused(state: &LogState) -> bool {
    has_moved_on(state, state) == Some(false)
}

/// Whether a group in FastLog is unused, and no placeholder has replaced its old log.
fn is_unused_trial(state: &LogState) -> bool {
    let record = RedbNote::read(&state.note).node;
    is_unused(state) && record.is_some_and(|record| !record.has_placeholder)
}

/// Whether the `old` log has got an entry or a vote since the conversion that its `copy` lacks.
fn has_written_since(old: Side<'_>, copy: Side<'_>) -> bool {
    if has_later_vote(old.state, copy.state) {
        return true;
    }
    // A snapshot may show only in the commit index.
    if old.state.hard.commit > last_index(copy.state).max(copy.state.hard.commit)
        && copy.state.bounds.is_some()
    {
        return true;
    }
    match has_moved_on(old.state, copy.state) {
        Some(false) => false,
        Some(true) if is_cleaned_up(old.state, copy.state) => has_other_vote(old.state, copy.state),
        Some(true) => old.has_own_writes(copy) || has_other_vote(old.state, copy.state),
        None => last_index(old.state) > last_index(copy.state),
    }
}

/// Whether the FastLog build may have deleted the entries of the `old` log, after it appended to its `copy`.
/// A snapshot in the old log would have moved its purge mark or its commit index beyond the converted entries.
fn is_cleaned_up(old: &LogState, copy: &LogState) -> bool {
    let source_end = RedbNote::read(&copy.note).source_end.map(LogIndex);
    let has_no_later_index = last_index(old) < source_end && old.hard.commit <= source_end;
    old.bounds.is_none() && has_no_later_index && !is_unused(copy)
}

/// Whether the FastLog `copy` has an entry or a vote that the `old` log lacks, and has not superseded.
fn is_needed_beside(copy: Side<'_>, old: Side<'_>) -> bool {
    // An application that has started without its log has begun another history.
    let first = copy.state.bounds.map(IndexRange::first);
    if first.and_then(|first| copy.differs_at(old, first)) == Some(true) {
        return true;
    }
    // No leader writes two entries with the same index and term.
    if let Some(index) = copy.first_common_index(old)
        && copy.differs_at(old, index) == Some(true)
        && copy.entry(index).map(|own| own.term) == old.entry(index).map(|other| other.term)
    {
        return true;
    }
    let is_unchanged = is_unused(copy.state) && !has_later_term(copy.state, old.state);
    // The old log gets shorter if a later leader replaces its last entries, or a snapshot all of them.
    let is_superseded = old.last_term().zip(copy.last_term()).is_some_and(|(old, own)| old > own)
        || old.state.hard.commit >= last_index(copy.state);
    !(is_unchanged && is_superseded) && copy.has_own_writes(old)
}

/// Whether a group with this `state` is in a later term than its `copy`, or has since voted in the same
/// term. A node that starts on that copy could vote twice.
pub fn has_later_vote(state: &LogState, copy: &LogState) -> bool {
    let has_copy_voted = current_candidate(&copy.hard).is_some();
    has_later_term(state, copy) || (!has_copy_voted && has_other_vote(state, copy))
}

/// Whether both logs have entered the same term since the conversion, and have voted for different nodes.
fn has_voted_twice(old: &LogState, copy: &LogState) -> bool {
    let left_term = RedbNote::read(&copy.note).left_terms.map(|(_, current)| Term(current));
    let is_new_term = left_term.is_some() && old.hard.term > left_term;
    is_new_term && has_other_vote(old, copy) && current_candidate(&copy.hard).is_some()
}

fn has_other_vote(state: &LogState, other: &LogState) -> bool {
    let vote = current_candidate(&state.hard);
    let is_comparable = state.schema == other.schema && state.hard.term == other.hard.term;
    is_comparable && vote.is_some() && vote != current_candidate(&other.hard)
}

fn is_damaged(log: &dyn Store) -> bool {
    log.opening_findings().iter().any(|finding| finding.is_error())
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
    last_index(state) > last_index(other) || has_later_term(state, other)
}

fn has_later_term(state: &LogState, other: &LogState) -> bool {
    // Without its layout, a redb log may not show its term.
    other.hard.term.is_some() && state.hard.term > other.hard.term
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
