//! Keeps the purge marks of raft-rs with their log. That library defines no key for them, and a mark in the
//! file of the state machine would outlive its group.

use crate::api::{LogSource, StoreError};
use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::{GroupLayout, Record, read_purge_record};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::words::{Topic, boundary_of, end_named, may_name_mark};
use raftlog_model::LogState;

/// The key under which a group of a redb file has a purge mark that its log confirms.
pub struct MarkKey(Option<Vec<u8>>);

impl MarkKey {
    /// # Errors
    /// If the state of a group cannot be read for a reason other than damage.
    pub fn of(source: &dyn LogSource) -> Result<MarkKey, StoreError> {
        for group in source.groups()? {
            let state = match source.state(&group) {
                Err(StoreError::Fault(_)) => continue,
                state => state?,
            };
            let codec = GroupLayout::of(&state).map(|layout| layout.codec());
            if codec != Some(ValueCodec::Protobuf(Flavor::Eraftpb)) {
                break;
            }
            for (key, value) in &state.stable {
                if names_purge_mark(key) && read_purge_record(&value.bytes, &state).is_some() {
                    return Ok(MarkKey(Some(key.clone())));
                }
            }
        }
        Ok(MarkKey(None))
    }

    /// Makes the key one of the log in `state`, unless another one is declared.
    pub fn note_in(&self, state: &mut LogState) {
        let Some(key) = &self.0 else { return };
        let mut note = RedbNote::read(&state.note);
        let found = KeyNote { assumed: true, ..KeyNote::new(key, false) };
        note.keys.entry(Record::Purged.role().to_owned()).or_insert(found);
        state.note = note.write();
    }
}

pub(crate) fn names_purge_mark(key: &[u8]) -> bool {
    boundary_of(key) == Some(Topic::Purge) && may_name_mark(key)
}

/// Whether a row in the file of the state machine describes a log that was removed. `now` is the group that
/// was created with its name since, if there is one, and whether it is purged. The application may maintain such rows for that group.
pub(crate) fn is_of_removed_log(key: &[u8], value: &[u8], now: Option<(&LogState, bool)>) -> bool {
    let names_end = key.rsplit(|byte| *byte == b'/').next().and_then(end_named).is_some();
    let Some((now, is_purged)) = now else { return names_end || names_purge_mark(key) };
    let is_blank = value.iter().all(|byte| *byte == 0);
    !is_purged && !is_blank && (names_purge_mark(key) || names_end && now.bounds.is_none())
}
