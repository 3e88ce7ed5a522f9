//! Estimates how many bytes each part of a group's state takes in a base.

use raftlog_model::{GroupId, SnapshotNote, StableValue};

/// What a base needs for a group besides its names, notes and keys, with room for large numbers.
const GROUP_BYTES: u64 = 96;
/// What a base needs for a stable key besides the key and its value.
const KEY_BYTES: u64 = 16;

/// About what a group takes in a base, without its snapshot note and its keys.
pub(super) fn name_bytes(id: &GroupId, schema: Option<&str>, note: &[u8]) -> u64 {
    let name_len = id.name().map_or(0, str::len);
    let schema_len = schema.map_or(0, str::len);
    GROUP_BYTES + (name_len + schema_len + note.len()) as u64
}

pub(super) fn snapshot_bytes(snapshot: &SnapshotNote) -> u64 {
    (snapshot.id.as_deref().map_or(0, str::len) + snapshot.note.len()) as u64
}

pub(super) fn key_bytes(key: &[u8], value: &StableValue) -> u64 {
    KEY_BYTES + (key.len() + value.bytes.len()) as u64
}
