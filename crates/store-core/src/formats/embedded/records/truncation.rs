//! Adjusts the state of a group whose last entries have been removed.

use crate::codec::ValueCodec;
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::described::{RecordedLayout, holds_number};
use crate::formats::redb::other_tables::{applied, other_keys};
use raftlog_model::{Entry, IndexRange, LogIndex, LogState, StableValue};

/// The state of a group whose log ended at `old_last`, and now ends with `last`. `None` if raftlog cannot
/// write the program's records, or if another key may depend on the entries that are gone.
#[doc(hidden)]
pub fn state_after_truncation(
    old: &LogState,
    last: &Entry,
    old_last: LogIndex,
) -> Option<LogState> {
    if may_depend_on_removed_entries(old, last.index, old_last) {
        return None;
    }
    let mut state = old.clone();
    state.bounds = old.bounds.and_then(|bounds| IndexRange::new(bounds.first(), last.index));
    let lowers_commit = old.hard.commit > Some(last.index);
    if lowers_commit {
        state.hard.commit = Some(last.index);
        state.committed_term = old.committed_term.and(Some(last.term));
    }
    let layout = GroupLayout::of(old).filter(|layout| layout.codec() != ValueCodec::RaftLog);
    let Some(layout) = layout else {
        // Without a codec for records, a record of the commit index could not be lowered.
        let is_commit_key = |key: &Vec<u8>| Record::of(key, &[]) == Some(Record::Committed);
        return if old.stable.keys().any(is_commit_key) { None } else { Some(state) };
    };
    if !layout.writes_records() || layout.has_foreign_records(old) {
        return None;
    }
    // With a granted vote, openraft would resume as the leader of its old term, and would give new
    // entries the ids of the removed ones.
    if let Some(vote) = layout.ungranted_vote(old) {
        state.stable.insert(layout.key(old, Record::Vote), StableValue::bytes(&vote));
    }
    // A whole record with the old commit index would override the lowered field.
    let commit_record = if layout.is_protobuf() { Record::Vote } else { Record::Committed };
    if lowers_commit && let Some(whole) = layout.whole_record(old, commit_record) {
        let supplement = layout.supplement_of(commit_record, whole)?;
        let lookup = |index: LogIndex| if index == last.index { Some(last.clone()) } else { None };
        let bytes = layout.encode_record(&state, commit_record, &supplement, &lookup)?;
        state.stable.insert(layout.key(old, commit_record), StableValue::bytes(&bytes));
    }
    Some(state)
}

/// Whether the program may have stored anything that refers to an entry after `new_last`.
fn may_depend_on_removed_entries(old: &LogState, new_last: LogIndex, old_last: LogIndex) -> bool {
    let may_have_applied_them =
        applied(old).is_some_and(|applied| applied.index.is_none_or(|index| index > new_last));
    let holds_old_last = |key: &[u8]| {
        old.stable.get(key).is_some_and(|value| holds_number(&value.bytes, old_last.0))
    };
    may_have_applied_them
        || RecordedLayout::of(old).is_some()
        || other_keys(old).into_iter().any(holds_old_last)
}
