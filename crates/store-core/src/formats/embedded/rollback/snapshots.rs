//! Some stores of raft-rs have no record for a snapshot: they give its data to the state machine, and keep
//! only a purge mark and the ConfState. An adapter stores every snapshot, so a rollback leaves that record out.

use crate::api::{Store, StoreError};
use crate::codec::raft_protobuf::{snapshot, snapshot_has_data};
use crate::formats::embedded::rollback::old_records::OldRecords;
use crate::formats::embedded::{GroupLayout, Record, Rollback};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{AppliedKeys, Whereabouts};
use raftlog_model::{GroupId, LogIndex, LogState};

/// A snapshot for which the application has no record.
pub(super) struct SpareSnapshot {
    key: Vec<u8>,
    /// Its index, if it has data that the state machine may not have applied yet.
    pending: Option<LogIndex>,
}

impl Rollback<'_> {
    /// `None` unless the purge mark can stand for the snapshot of a group with this `state`.
    fn spare_snapshot(
        &self,
        group: &GroupId,
        state: &LogState,
    ) -> Result<Option<SpareSnapshot>, StoreError> {
        let layout = GroupLayout::of(state).filter(GroupLayout::is_protobuf);
        let Some(layout) = layout.filter(|_| self.omits_snapshots) else { return Ok(None) };
        let Some(bytes) = layout.whole_record(state, Record::Snapshot) else { return Ok(None) };
        let Some(((id, _), start)) = snapshot(bytes).zip(state.compacted) else { return Ok(None) };
        let note = RedbNote::read(&state.note);
        if id.index > start.index
            || !layout.is_guessed(state, Record::Snapshot)
            || layout.whole_record(state, Record::Members).is_none()
        {
            return Ok(None);
        }
        let recorded = note.described.as_ref().map(|description| &description.layout);
        let written_by = self.instructions.layout.as_ref().or(recorded);
        let is_mark_shown = match written_by.filter(|_| self.has_layout(state)) {
            Some(written_by) if !RecordedLayout::has_only_purge_mark(written_by) => {
                return Ok(None);
            }
            Some(_) => true,
            None => {
                let in_file = self.records_in_file(group, &layout, state)?;
                let shared = self.mark_encodings()?;
                let old = OldRecords::of(&layout, state, in_file.as_ref());
                let Some(key) = old.and_then(|old| old.only_mark(shared)) else { return Ok(None) };
                shared.is_confirmed(&key)
            }
        };
        // A later compaction shows that the state machine has got further than the snapshot.
        let is_pending = id.index == start.index && snapshot_has_data(bytes);
        // Without any sign of another place for the state, the snapshot may be all that the node has.
        if is_pending && !is_mark_shown && note.other_tables != Some(Whereabouts::SplitOff) {
            return Ok(None);
        }
        let key = layout.key(state, Record::Snapshot);
        Ok(Some(SpareSnapshot { key, pending: is_pending.then_some(id.index) }))
    }

    pub(super) fn omit_spare_snapshot(
        &self,
        group: &GroupId,
        state: &mut LogState,
    ) -> Result<(), StoreError> {
        if let Some(spare) = self.spare_snapshot(group, state)? {
            state.stable.remove(&spare.key);
        }
        Ok(())
    }

    /// The groups whose snapshot is left out, although it has data and the state machine does not show that
    /// it has applied it.
    ///
    /// # Errors
    /// Those of the store and of the file with the other tables.
    #[doc(hidden)]
    pub fn unproven_snapshots(&self) -> Result<Vec<GroupId>, StoreError> {
        let mut unproven = Vec::new();
        let mut applied_keys = None;
        for group in self.store.groups()? {
            let state = self.declared_state(&group, self.store.state(&group)?)?;
            let spare = self.spare_snapshot(&group, &state)?;
            let Some(index) = spare.and_then(|spare| spare.pending) else { continue };
            if applied_keys.is_none()
                && let Some((file, layout)) =
                    self.instructions.file.as_ref().zip(GroupLayout::of(&state))
            {
                applied_keys = Some(AppliedKeys::read(file, layout.codec())?);
            }
            let applied = applied_keys.as_ref().and_then(|keys| keys.highest(Some(&group))?.index);
            if applied < Some(index) {
                unproven.push(group);
            }
        }
        Ok(unproven)
    }

    /// The groups that begin at a snapshot with data which the `later` log has not stored, and which the file
    /// in the instructions does not show to be applied. Unlike [`Rollback::unproven_snapshots`], this does not
    /// depend on the layout that the rollback was given.
    ///
    /// # Errors
    /// Those of the two stores and of that file.
    #[doc(hidden)]
    pub fn snapshots_missing_from(&self, later: &dyn Store) -> Result<Vec<GroupId>, StoreError> {
        let later_groups = later.groups()?;
        let mut missing = Vec::new();
        let mut applied_keys = None;
        for group in self.store.groups()?.into_iter().filter(|group| later_groups.contains(group)) {
            let state = self.completed_state(&group)?;
            let Some(layout) = GroupLayout::of(&state).filter(GroupLayout::is_protobuf) else {
                continue;
            };
            let index = layout.whole_record(&state, Record::Snapshot).and_then(index_of_data);
            let start = state.compacted.map(|start| start.index);
            if index.is_none() || index != start || !layout.is_guessed(&state, Record::Snapshot) {
                continue;
            }
            let records = later.state(&group)?.stable;
            if records.values().any(|value| index_of_data(&value.bytes) >= index) {
                continue;
            }
            if applied_keys.is_none()
                && let Some(file) = &self.instructions.file
            {
                applied_keys = Some(AppliedKeys::read(file, layout.codec())?);
            }
            let applied = applied_keys.as_ref().and_then(|keys| keys.highest(Some(&group))?.index);
            if applied < index {
                missing.push(group);
            }
        }
        Ok(missing)
    }
}

/// The index of the snapshot in `record`, if that snapshot has data.
fn index_of_data(record: &[u8]) -> Option<LogIndex> {
    let (id, _) = snapshot(record)?;
    snapshot_has_data(record).then_some(id.index)
}
