//! The operations whose records depend on the entries or the keys that their group has when the log
//! accepts them.

use super::{AppliedAndSynced, Batch, Change};
use crate::error::Refusal;
use crate::format::{GroupNo, Payload};
use raftlog_model::{GroupId, IndexRange, LogIndex, LogState, SnapshotNote, StableMap, Term};

/// The term of an entry that was converted from a log in which raftlog could not read the terms.
pub(crate) const UNKNOWN_TERM: Term = Term(0);

#[derive(Clone, Debug)]
pub(crate) struct Deferred {
    /// The batch's records since its start, or since the previous deferred operation.
    pub(crate) records_before: Payload,
    pub(crate) op: DeferredOp,
}

#[derive(Clone, Debug)]
pub(crate) enum DeferredOp {
    Install { snapshot: SnapshotNote, applied: AppliedAndSynced },
    Clear,
}

impl Batch {
    /// The plain operations that install `snapshot` in a group with `state`. `stored_term` is the term
    /// of the group's entry at the snapshot's index.
    pub(in crate::tables) fn of_install(
        group: GroupNo,
        state: &LogState,
        stored_term: Option<Term>,
        snapshot: &SnapshotNote,
        applied: AppliedAndSynced,
    ) -> Result<Batch, Refusal> {
        let mut batch = Batch::new();
        let newer_note = state.snapshot.as_ref().filter(|known| known.index > snapshot.index);
        if begins_after(state, snapshot.index) {
            // If the log begins even later, the note would claim that the entries in between are lost.
            let is_at_start = state.compacted.is_some_and(|last| last.index == snapshot.index);
            if is_at_start && newer_note.is_none() {
                batch.snapshot_note(group, snapshot)?;
            }
            return Ok(batch);
        }
        let conflicts =
            stored_term.is_some_and(|term| term != snapshot.term && term != UNKNOWN_TERM);
        if conflicts && let Some(bounds) = state.bounds {
            batch.truncate(group, bounds.first());
        }
        batch.add_marker(group, snapshot, applied, stored_term.unwrap_or(snapshot.term))?;
        if let Some(note) = newer_note {
            batch.snapshot_note(group, note)?;
        }
        Ok(batch)
    }

    /// The records that clear a group. No record moves a compaction back, so the group is removed and
    /// defined again. The log adds the hard state at the end of the batch.
    pub(in crate::tables) fn of_clear(
        group: GroupNo,
        id: &GroupId,
        state: &LogState,
        stable: &StableMap,
    ) -> Result<Batch, Refusal> {
        let mut batch = Batch::new();
        if state.compacted.is_none() && state.snapshot.is_none() {
            batch.payload.truncation(group, LogIndex(0));
            batch.effects.push(group, Change::Clear);
            return Ok(batch);
        }
        batch.payload.group_removal(group);
        batch.payload.group(group, id, state.schema.as_deref(), &state.note)?;
        for (key, value) in stable {
            batch.payload.stable_put(group, key, value)?;
        }
        batch.effects.push(group, Change::Clear);
        Ok(batch)
    }
}

/// Whether a snapshot at `index` would remove no entry, and could not mark where the log begins.
fn begins_after(state: &LogState, index: LogIndex) -> bool {
    if let Some(compacted) = state.compacted {
        return compacted.index >= index;
    }
    // A converted log may lack its compaction. The entry before its first one can still be marked.
    let before_first = state.bounds.map(IndexRange::first).and_then(LogIndex::previous);
    before_first.is_some_and(|before_first| before_first > index)
}
