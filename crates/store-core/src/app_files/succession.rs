//! Judges the [`Relation`] of a redb log and its FastLog, with what their conversion has recorded. While both
//! exist, the application may have run on either.

use std::collections::BTreeSet;

use crate::api::{Format, Store, StoreError};
use crate::formats::embedded::{
    Marks, RustLibrary, current_candidate, entry_at, is_new_group, last_index, vote_order,
};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{LAYOUT_KEY, is_vote_key};
use crate::relation::{Match, Relation, Side, has_later_term};
use raftlog_model::{EntryKind, GroupId, IndexRange, LogIndex, LogState, Term};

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
        let other_state = other.state(group).ok()?;
        if state.schema != other_state.schema {
            return None;
        }
        let own = Side::new(log, group, &state);
        let found =
            Relation::of(own, Side::new(other, group, &other_state)).at(last_index(&state)?)?;
        Some(found == Match::Equal)
    };
    log.groups().ok()?.iter().filter_map(is_same).reduce(|all, next| all && next)
}

/// Whether the files prove that the `old` log has every entry of its `fastlog`, or what a later leader has
/// put in its place.
pub fn continues_history(old: &dyn Store, fastlog: &dyn Store) -> bool {
    /// A later leader replaces only the last few entries.
    const SEARCHED_MAX: usize = 64;
    let is_unproven = |group: &GroupId, state: &LogState, old_state: &LogState| {
        let copy = Side::new(fastlog, group, state);
        let old = Side::new(old, group, old_state);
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
    any_group(log, other, &|group, state, other_state| {
        Side::new(log, group, state).is_further_than(Side::new(other, group, other_state))
    })
}

/// Like [`is_ahead`], but leaves out the groups that `other` lacks, because it may have removed them.
///
/// # Errors
/// As [`is_ahead`].
pub fn is_ahead_in_shared_groups(log: &dyn Store, other: &dyn Store) -> Result<bool, StoreError> {
    let shared = BTreeSet::from_iter(other.groups()?);
    any_group(log, other, &|group, state, other_state| {
        shared.contains(group)
            && Side::new(log, group, state).is_further_than(Side::new(other, group, other_state))
    })
}

/// Whether giving up `log` for `other` may lose an entry or a vote: `log` is ahead, has diverged, or has
/// damage that may hide its end.
pub fn has_own_writes(log: &dyn Store, other: &dyn Store) -> bool {
    let is_lost = |group: &GroupId, state: &LogState, other_state: &LogState| {
        Side::new(log, group, state).has_own_writes(Side::new(other, group, other_state))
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
            let old_state = old.state(group).ok()?;
            let old = Side::new(old, group, &old_state);
            let copy_state = fastlog.state(group).ok()?;
            let copy = Side::new(fastlog, group, &copy_state);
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

/// Whether an application has opened `fastlog`, as far as the log shows that.
pub fn has_run(fastlog: &dyn Store) -> bool {
    let shows_start = |group: &GroupId| {
        let Ok(state) = fastlog.state(group) else { return false };
        let note = RedbNote::read(&state.note);
        let has_later_term =
            note.left_terms.is_some_and(|(_, term)| state.hard.term > Some(Term(term)));
        // The engine of 0.9.0 wrote this member at a start that left no other trace.
        let has_mark = state.note.starts_with(br#"{"has_started":"#);
        !is_unused(&state)
            || has_later_term
            || has_mark
            || note.opaque.is_some()
            || state.stable.contains_key(LAYOUT_KEY)
    };
    fastlog.removed_groups() > 0 || fastlog.groups().unwrap_or_default().iter().any(shows_start)
}

/// Whether a group in FastLog shows that a program has created it without an adapter.
pub fn was_never_converted(state: &LogState) -> bool {
    // The earliest conversions of hashicorp/raft's encoding wrote neither a schema nor a note.
    state.schema.is_none()
        && RedbNote::read(&state.note).is_of_new_log()
        && !state.stable.contains_key(b"CurrentTerm".as_slice())
}

/// Whether the `old` log has gained entries since its conversion that `fastlog` lacks, or has a purge mark
/// beyond the end of `fastlog`. Unlike [`Succession::of`], this ignores the votes, which can be merged.
///
/// # Errors
/// If the state of a group cannot be read.
pub fn has_gained_entries(old: &dyn Store, fastlog: &dyn Store) -> Result<bool, StoreError> {
    let has_run = has_run(fastlog);
    let removed_groups = fastlog.removed_groups();
    let groups = BTreeSet::from_iter(fastlog.groups()?);
    let mut missing_groups = 0;
    for group in &old.groups()? {
        let old_state = old.state(group)?;
        let old = Side::new(old, group, &old_state);
        let state = if groups.contains(group) { Some(fastlog.state(group)?) } else { None };
        let has_returned = |state: &LogState| removed_groups > 0 && is_new_group(group, state);
        let Some(state) = &state.filter(|state| !has_returned(state)) else {
            missing_groups += u64::from(last_index(old.state).is_some());
            continue;
        };
        let copy = Side::new(fastlog, group, state);
        let end = last_index(state).max(state.snapshot_id().map(|id| id.index)).unwrap_or_default();
        if purge_mark(old.state) > Some(end) || has_later_entry(old, copy) {
            return Ok(true);
        }
        if has_old_build_committed(old.state, state) {
            return Ok(true);
        }
        // Once the FastLog has run, its state machine may take snapshots in the old file, and empty the log.
        let covered = old.state.covered_id().map(|id| id.index).max(old.state.hard.commit);
        let is_beyond_end = covered > Some(end).max(state.hard.commit);
        if !has_run && (is_beyond_end || may_have_installed_snapshot(old, copy)) {
            return Ok(true);
        }
    }
    Ok(missing_groups > removed_groups)
}

/// Whether the old build has committed entries since the conversion, even if it has compacted them all. An
/// application on an adapter keeps its commit index in the FastLog, so only the old build moves it in the
/// `old` log. A purge mark proves nothing, because a mere start purges up to the state machine's snapshot.
fn has_old_build_committed(old: &LogState, copy: &LogState) -> bool {
    let note = RedbNote::read(&copy.note);
    let Some(source_end) = note.source_end.map(LogIndex) else { return false };
    let is_of_adapter = note.opaque.is_some();
    if !is_of_adapter || old.hard.commit <= Some(source_end) {
        return false;
    }
    // On raft-rs, a snapshot of the state machine can move it too, but it holds no election.
    let library = Marks::of(old).and_then(|marks| marks.library());
    let has_elected = note.left_terms.is_some_and(|(_, term)| old.hard.term > Some(Term(term)));
    library == Some(RustLibrary::Openraft) || has_elected
}

/// The index in the purge mark of a redb log. A snapshot does not count.
fn purge_mark(state: &LogState) -> Option<LogIndex> {
    match RecordedLayout::of(state) {
        Some(description) => description.purged_index(&state.stable),
        None => state.compacted.map(|id| id.index),
    }
}

/// Whether the `old` log ends with an entry that its `copy` never had.
fn has_later_entry(old: Side<'_>, copy: Side<'_>) -> bool {
    let Some(last) = old.state.bounds.map(IndexRange::last) else { return false };
    let term = old.entry(last).map(|entry| entry.term);
    let own_term = copy.entry(last).map(|entry| entry.term);
    if own_term.is_some() && own_term == term {
        return copy.differs_at(old, last) == Some(true);
    }
    if was_never_converted(copy.state) {
        return true;
    }
    let note = RedbNote::read(&copy.state.note);
    let source_end = note.source_end.or(note.left_with.map(|(_, last)| last)).map(LogIndex);
    let left_term = note.left_terms.map(|(last, _)| Term(last));
    if source_end.is_some_and(|end| last > end) {
        return true;
    }
    if source_end == Some(last) && left_term.is_some() {
        return term > left_term;
    }
    // The FastLog has compacted or replaced the entry, so its term there is no lower.
    let compacted_term = copy.state.compacted.filter(|id| id.index >= last).map(|id| id.term);
    let reached_term = own_term.or(compacted_term).or(copy.last_term());
    let is_beyond_end = Some(last) > last_index(copy.state);
    (left_term.is_some() && term > left_term)
        || term > reached_term
        || (term == reached_term && is_beyond_end)
}

/// Whether a group with this `state` is in a later term than `other`, or has voted in the same term while
/// `other` has not. openraft may also vote again in a term, for a higher node. Unlike in [`has_later_vote`],
/// a term that `other` lacks counts as an earlier one.
pub(super) fn has_newer_vote(state: &LogState, other: &LogState) -> bool {
    // An adapter leaves out a vote that only the application can read.
    let is_opaque = RedbNote::read(&other.note).opaque == Some(true);
    let lacks_vote = current_candidate(&other.hard).is_none() && !is_opaque;
    let adds_vote = lacks_vote && current_candidate(&state.hard).is_some();
    let term = state.hard.term.unwrap_or_default();
    let other_term = other.hard.term.unwrap_or_default();
    let library = Marks::of(state).and_then(|marks| marks.library());
    let is_for_higher_node = library == Some(RustLibrary::Openraft)
        && !is_opaque
        && vote_order(&state.hard) > vote_order(&other.hard);
    term > other_term || (term == other_term && (adds_vote || is_for_higher_node))
}

/// Gives a group in FastLog the term and the vote that it has in the `old` redb file, if those are newer.
/// Returns whether they are.
pub fn take_newer_vote(state: &mut LogState, old: &LogState) -> bool {
    if !has_newer_vote(old, state) {
        return false;
    }
    state.hard.term = old.hard.term;
    state.hard.vote.clone_from(&old.hard.vote);
    // The application may read its own records instead of the HardState.
    for (key, value) in &old.stable {
        let has_place = state.schema == old.schema || state.stable.contains_key(key);
        if has_place && is_vote_key(old, key) {
            state.stable.insert(key.clone(), value.clone());
        }
    }
    true
}

impl Side<'_> {
    fn last_term(self) -> Option<Term> {
        Some(self.entry(last_index(self.state)?)?.term)
    }

    /// The lowest index at which both logs may have an entry.
    fn first_common_index(self, other: Side<'_>) -> Option<LogIndex> {
        Some(self.state.bounds?.first().max(other.state.bounds?.first()))
    }

    /// Whether `other` is known to have another entry at `index`. `None` unless both have an entry there.
    fn differs_at(self, other: Side<'_>, index: LogIndex) -> Option<bool> {
        let found = Relation::of(self, other).at(index)?;
        Some(matches!(found, Match::OtherTerm | Match::OtherContents))
    }

    fn has_own_writes(self, other: Side<'_>) -> bool {
        if self.is_further_than(other) {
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
    let is_unchanged = is_unused(copy.state) && has_later_term(copy.state, old.state) != Some(true);
    // The old log gets shorter if a later leader replaces its last entries, or a snapshot all of them.
    let is_superseded = old.last_term().zip(copy.last_term()).is_some_and(|(old, own)| old > own)
        || old.state.hard.commit >= last_index(copy.state);
    !(is_unchanged && is_superseded) && copy.has_own_writes(old)
}

/// Whether a group with this `state` is in a later term than its `copy`, or has since voted in the same
/// term. A node that starts on that copy could vote twice.
pub(crate) fn has_later_vote(state: &LogState, copy: &LogState) -> bool {
    let has_copy_voted = current_candidate(&copy.hard).is_some();
    has_later_term(state, copy) == Some(true) || (!has_copy_voted && has_other_vote(state, copy))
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
    let shares_command = |group: &GroupId, state: &LogState, other_state: &LogState| {
        let indexes = (0..=last_index(state).unwrap_or_default().0).rev().take(SEARCHED_MAX);
        let mut entries = indexes.filter_map(|index| entry_at(copy, group, LogIndex(index)));
        let command = entries
            .find(|entry| entry.kind == EntryKind::Command && !entry.payload_bytes().is_empty());
        let relation =
            Relation::of(Side::new(copy, group, state), Side::new(original, group, other_state));
        command.is_some_and(|own| relation.at(own.index) == Some(Match::Equal))
    };
    !has_own_writes(copy, original) && any_group(copy, original, &shares_command).unwrap_or(false)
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
