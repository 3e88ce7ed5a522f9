//! Reads the state of one group of a redb log with the program's types, and decides which of its
//! entries an import copies.

use std::path::Path;

use crate::error::Error;
use crate::program::{Program, Types};
use crate::records::Records;
use crate::records::keys::word;
use crate::settings::Settings;
use raftlog_model::{GroupId, HardState, IndexRange, LogIndex, LogState, SnapshotNote};
use raftlog_store_core::api::{HeadPiece, Store};
use raftlog_store_core::formats::embedded::{
    GroupLayout, Record, USE_IMPORT_FROM, read_purge_record,
};
use raftlog_store_core::formats::redb::described::RecordedLayout;
use raftlog_store_core::formats::redb::other_tables::is_log_key;

/// One group of the old log.
pub(super) struct OldGroup {
    /// The state as the program's types read it, with the program's keys in its note.
    pub(super) state: LogState,
    /// The state as a layout reads it, if no named encoding does. The copy gets this state, as it does
    /// from a conversion by the tool, and `state` is what the adapter then makes of it.
    pub(super) by_layout: Option<LogState>,
    pub(super) layout: GroupLayout,
    /// The entries to copy. A crash during a purge may have left purged entries before them.
    pub(super) range: IndexRange,
}

impl OldGroup {
    /// Reads the group `id` of the log at `path`. Refuses a group on which the program cannot run.
    pub(super) fn read(
        settings: &Settings,
        path: &Path,
        store: &dyn Store,
        id: &GroupId,
    ) -> Result<OldGroup, Error> {
        let program = &settings.program;
        let mut state = store.state(id)?;
        let by_layout = RecordedLayout::for_adapter(&state, program.codec)
            .map(|for_adapter| std::mem::replace(&mut state, for_adapter));
        if settings.types.is_some() {
            // raftlog's codec has decoded these fields, but only the program's types are reliable.
            state.hard = HardState::default();
            state.compacted = None;
            state.committed_term = None;
        }
        for record in program.records() {
            settings.find_key(path, &mut state, record)?;
        }
        settings.note_compaction_key(&mut state);
        let layout = program.layout(path, &state)?;
        match &settings.types {
            Some(types) => decode_with_types(program, types, path, &layout, &mut state)?,
            None => decode_without_types(program, path, &layout, &mut state)?,
        }
        if let Some(stored) = &by_layout {
            state.compacted = stored.compacted;
            state.snapshot.clone_from(&stored.snapshot);
        }

        let first = state.compacted.and_then(|purged| purged.index.next()).unwrap_or_default();
        let range = IndexRange::new(first, IndexRange::ALL.last()).unwrap_or(IndexRange::ALL);
        let mut group = OldGroup { state, by_layout, layout, range };
        group.check_layout(program, path)?;
        group.check_records(settings, path)?;
        group.skip_holes(path, store, id)?;
        Ok(group)
    }

    /// The state from which the copies are made.
    pub(super) fn source_state(&self) -> &LogState {
        self.by_layout.as_ref().unwrap_or(&self.state)
    }

    /// Refuses a group whose layout shows a hole, or does not give the adapter each record whole.
    fn check_layout(&self, program: &Program, path: &Path) -> Result<(), Error> {
        let Some(stored) = &self.by_layout else { return Ok(()) };
        if let Some((mark, bounds)) = stored.compacted.zip(stored.bounds)
            && mark.index.next() != Some(bounds.first())
        {
            let obstacle = format!("entries are missing before {}", bounds.first());
            return Err(cannot_import(path, &obstacle));
        }
        for record in program.records() {
            let is_lost = match self.layout.whole_record(&self.state, record) {
                Some(_) => !is_log_key(stored, &self.layout.key(&self.state, record)),
                None => record == Record::Vote && stored.hard.term.is_some(),
            };
            if is_lost {
                let obstacle = format!("the {} would not reach the FastLog", word(record));
                return Err(cannot_import(path, &obstacle));
            }
        }
        Ok(())
    }

    /// The index of the last entry, or 0.
    pub(super) fn last_index(&self) -> u64 {
        self.state.bounds.map_or(0, |bounds| bounds.last().0)
    }

    /// Refuses the group if a record may have been overlooked, or if raft-rs cannot start from it.
    fn check_records(&self, settings: &Settings, path: &Path) -> Result<(), Error> {
        let has = |record| match record {
            Record::Vote => self.state.hard.term.is_some(),
            Record::Purged => self.state.compacted.is_some(),
            _ => self.layout.whole_record(&self.state, record).is_some(),
        };
        if let Some(what) = settings.lost_record(&self.state, has, false) {
            return Err(Error::refused(path, what));
        }
        if settings.program.is_raft_rs()
            && let Some(obstacle) = self.layout.obstacle_to_raft_rs(&self.state)
        {
            return Err(cannot_import(path, &obstacle));
        }
        Ok(())
    }

    /// Handles missing entries. If an installed snapshot covers a hole, the copy begins after the
    /// hole. Any other hole is refused.
    fn skip_holes(&mut self, path: &Path, store: &dyn Store, id: &GroupId) -> Result<(), Error> {
        let snapshot_index = self.state.snapshot_id().map(|snapshot| snapshot.index);
        let mut previous_end = None;
        for piece in store.head_runs(id, IndexRange::ALL)? {
            let run = match piece? {
                HeadPiece::Run(run) => run.range,
                HeadPiece::One(located) => IndexRange::single(located.head.index),
            };
            let before_run = run.first().previous();
            let follows_hole = previous_end.is_some() && previous_end != before_run;
            // A hole among the purged entries does not matter.
            if follows_hole && run.first() > self.range.first() {
                if snapshot_index < before_run {
                    let obstacle = format!("entries are missing before {}", run.first());
                    return Err(cannot_import(path, &obstacle));
                }
                self.range = IndexRange::new(run.first(), self.range.last()).unwrap_or(self.range);
                self.state.compacted = None;
            }
            previous_end = Some(run.last());
        }
        Ok(())
    }
}

/// The error for a log that only the program's own store can import.
pub(super) fn cannot_import(path: &Path, obstacle: &str) -> Error {
    Error::refused(path, format!("{obstacle}. The file is unchanged; {USE_IMPORT_FROM}"))
}

/// Sets the fields of `state` from openraft's records.
fn decode_with_types(
    program: &Program,
    types: &Types,
    path: &Path,
    layout: &GroupLayout,
    state: &mut LogState,
) -> Result<(), Error> {
    let decode = |record| {
        let is_option = layout.key_note(record).is_some_and(|key| key.option);
        let Some(bytes) = layout.whole_record(state, record) else { return Ok(None) };
        (types.read)(record, bytes, is_option)
            .map_err(|why| program.other_record(path, record, &why))
    };
    let mut hard = HardState::default();
    if let Some(vote) = decode(Record::Vote)?
        && let Some(bytes) = layout.whole_record(state, Record::Vote)
    {
        hard = Records::hard_state(layout, bytes, &vote);
    }
    let purged = decode(Record::Purged)?;
    hard.commit = match decode(Record::Committed) {
        Ok(Some(committed)) => Some(committed.id.index),
        // Some programs store the commit index as a plain number.
        Ok(None) | Err(_) => {
            let bytes = layout.whole_record(state, Record::Committed);
            bytes.and_then(|bytes| layout.codec().number(bytes)).map(LogIndex)
        }
    };
    state.hard = hard;
    state.compacted = purged.map(|purged| purged.id);
    Ok(())
}

/// Sets the fields of `state` from the records of raft-rs, whatever their keys are called.
fn decode_without_types(
    program: &Program,
    path: &Path,
    layout: &GroupLayout,
    state: &mut LogState,
) -> Result<(), Error> {
    if let Some(bytes) = layout.whole_record(state, Record::Vote) {
        state.hard =
            (program.vote)(bytes).map_err(|why| program.other_record(path, Record::Vote, &why))?;
    }
    if let Some(bytes) = layout.whole_record(state, Record::Purged) {
        state.compacted = if program.is_raft_rs() {
            read_purge_record(bytes, state)
        } else {
            (program.purged)(bytes)
                .map_err(|why| program.other_record(path, Record::Purged, &why))?
        };
    }
    if let Some(bytes) = layout.whole_record(state, Record::Snapshot)
        && let Some((id, members)) = program.codec.snapshot(bytes)
    {
        state.snapshot =
            Some(SnapshotNote { index: id.index, term: id.term, id: None, note: members.into() });
    }
    Ok(())
}
