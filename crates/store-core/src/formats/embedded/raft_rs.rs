//! Finds and classifies the ConfState and the snapshot of raft-rs. Each is absent, decoded or *opaque*,
//! which means that the application has encoded the record itself.

use crate::codec::raft_protobuf::{any_snapshot, has_voters, snapshot, snapshot_metadata};
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::words::{Topic, boundary_of, parts_of_key};
use raftlog_model::{LogState, StableMap};

/// What to do if an adapter cannot run on the application's records or rows.
pub const USE_IMPORT_FROM: &str =
    "let the application's own store read the log, with `import_from`";

/// What to do if raftlog cannot write the application's records or rows.
pub(crate) const USE_EXPORT_TO: &str =
    "call the adapter's `export_to` in the application's code, which then writes its own store";

/// The records of raft-rs that have no field in FastLog.
pub(crate) const STORED_WHOLE: [Record; 2] = [Record::Members, Record::Snapshot];

/// Whether `bytes` are not the protobuf message of this record.
pub(crate) fn is_opaque(record: Record, bytes: &[u8]) -> bool {
    match record {
        Record::Members => has_voters(bytes).is_none(),
        Record::Snapshot => any_snapshot(bytes).is_none(),
        _ => false,
    }
}

/// Whether `bytes` are the metadata of a snapshot, without the message around it.
pub(crate) fn is_only_metadata(bytes: &[u8]) -> bool {
    snapshot_metadata(bytes).is_some_and(|(id, _)| id.index.0 > 0)
}

/// Whether the name and the value of a row show that it is `record`. `key` may be `TABLE/KEY`.
pub(crate) fn is_record(record: Record, key: &[u8], value: &[u8]) -> bool {
    let is_of_snapshot = boundary_of(key) == Some(Topic::Snapshot);
    if record == Record::Snapshot {
        return is_of_snapshot && snapshot(value).is_some();
    }
    if is_of_snapshot {
        return false;
    }
    parts_of_key(key).any(|part| {
        part.names_conf_state() || part.may_name_members() && has_voters(value) == Some(true)
    })
}

/// The key of a ConfState or a snapshot that does not have its usual name.
pub(crate) fn unusual_key(stable: &StableMap, record: Record) -> Option<&Vec<u8>> {
    let is_usual = |key: &Vec<u8>| {
        let row_key = key.rsplit(|byte| *byte == b'/').next().unwrap_or(key);
        Record::of(row_key, &[]) == Some(record)
    };
    if !STORED_WHOLE.contains(&record) || stable.keys().any(is_usual) {
        return None;
    }
    let candidates = stable.iter().filter(|(key, value)| is_record(record, key, &value.bytes));
    let (key, _) = candidates.min_by_key(|(_, value)| is_opaque(record, &value.bytes))?;
    Some(key)
}

#[doc(hidden)]
impl GroupLayout {
    /// Whether this is a log of raft-rs whose `record` is opaque.
    pub fn has_opaque(&self, state: &LogState, record: Record) -> bool {
        let stored = self.whole_record(state, record);
        self.is_protobuf() && stored.is_some_and(|bytes| is_opaque(record, bytes))
    }

    /// Why raft-rs could not run on a group that has left redb with this `state`.
    pub fn obstacle_to_raft_rs(&self, state: &LogState) -> Option<String> {
        for record in STORED_WHOLE {
            if self.whole_record(state, record).is_some_and(|bytes| is_opaque(record, bytes)) {
                let key = self.key(state, record);
                return Some(format!("the record \"{}\" is not in protobuf", key.escape_ascii()));
            }
        }
        let covered = state.covered_id().map(|id| id.index);
        let last = state.bounds.map(|bounds| bounds.last()).or(covered).unwrap_or_default();
        let commit = state.hard.commit.filter(|commit| *commit > last)?;
        Some(format!("entry {commit} is committed, but the entries in the log end at {last}"))
    }

    /// Notes which records the application has not stored as an adapter does, before an adapter can
    /// replace them.
    pub fn note_own_encodings(&self, state: &mut LogState) {
        let mut note = RedbNote::read(&state.note);
        for record in STORED_WHOLE {
            if self.has_opaque(state, record) {
                note.opaque_records.insert(record.role().to_owned());
            }
        }
        note.snapshot_is_metadata |=
            self.whole_record(state, Record::Snapshot).is_some_and(is_only_metadata);
        state.note = note.write();
    }
}
