//! Prepares the state of a group whose log leaves redb.

use crate::api::{LogSource, StoreError};
use crate::formats::embedded::rows::entry_at;
use crate::formats::embedded::{GroupLayout, Marks, Record, RedbPlace, RustLibrary};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::record_ends;
use raftlog_model::{GroupId, IndexRange, LogId, LogState};

/// Turns the state of a redb log in `store` into the state to write to FastLog: notes the first and
/// last index, and replaces each whole record with its supplement where that loses nothing.
pub fn fold_records(state: &mut LogState, store: &dyn LogSource, group: &GroupId) {
    if may_repeat_ends(state) {
        record_ends(state);
    }
    let Some(layout) = GroupLayout::of(state).filter(GroupLayout::writes_records) else { return };
    let lookup = |index| entry_at(store, group, index);
    for record in [Record::Purged, Record::Vote, Record::Committed] {
        if let Some(bytes) = layout.whole_record(state, record) {
            let value = layout.fold_with(state, record, bytes, &lookup);
            state.stable.insert(layout.key(state, record), value);
        }
    }
}

/// Writes into the group's note what a rollback needs to know about the log as it leaves redb: its
/// first and last index, its terms, its snapshot, and its tables and records.
///
/// # Errors
/// If the last entry cannot be read for a reason other than damage.
#[doc(hidden)]
pub fn record_departure(
    state: &mut LogState,
    store: &dyn LogSource,
    group: &GroupId,
) -> Result<(), StoreError> {
    let has_note_of_other_format =
        !state.note.is_empty() && RedbNote::read(&state.note) == RedbNote::default();
    if has_note_of_other_format || !may_repeat_ends(state) {
        return Ok(());
    }
    record_ends(state);
    let last = last_log_id(state, store, group)?;
    let mut note = RedbNote::read(&state.note);
    note.left_terms = last.zip(state.hard.term).map(|(last, term)| (last.term.0, term.0));
    note.seen = RedbPlace::all_of(state);
    note.is_seen_certain = true;
    let snapshot_by_layout =
        note.described.as_ref().and_then(|layout| layout.snapshot_index(&state.stable));
    note.left_snapshot = state.snapshot_id().map(|id| id.index.0).or(snapshot_by_layout);
    // An empty table does not show how an index is written in a key of bytes.
    if state.bounds.is_none()
        && Marks::of(state).and_then(|marks| marks.library()) == Some(RustLibrary::RaftRs)
    {
        note.seen.retain(|place| !place.is_log_with_byte_keys());
    }
    state.note = note.write();
    Ok(())
}

/// The id of the last entry, or of the last purged entry if the log is empty. `None` if the last entry
/// is damaged.
fn last_log_id(
    state: &LogState,
    store: &dyn LogSource,
    group: &GroupId,
) -> Result<Option<LogId>, StoreError> {
    let Some(bounds) = state.bounds else { return Ok(state.compacted) };
    let entries = store.entries(group, IndexRange::single(bounds.last()));
    match entries.and_then(|mut entries| entries.next().transpose()) {
        Ok(last) => Ok(last.map(|located| located.entry.id())),
        Err(StoreError::Fault(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether the program may also store the first or last index of its log in other rows of its redb file.
fn may_repeat_ends(state: &LogState) -> bool {
    GroupLayout::of(state).is_some() || RecordedLayout::of(state).is_some()
}
