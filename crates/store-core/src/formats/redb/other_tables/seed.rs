//! Gives an application's own store the keys that a conversion has carried into FastLog with the vote,
//! such as a cluster id. The traits of a Raft library cannot write those.

use crate::api::StoreError;
use crate::formats::redb::RedbSink;
use crate::formats::redb::described::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::keys::{origin_of, other_keys};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::words::{Topic, Words};
use crate::new_store::Target;
use raftlog_model::{GroupId, LogState};

/// Groups without entries or a vote, which have only those keys.
pub struct Seed(Vec<(GroupId, LogState)>);

impl Seed {
    /// `None` if none of these sorted groups of a FastLog has such a key.
    pub fn of(groups: impl Iterator<Item = (GroupId, LogState)>) -> Option<Seed> {
        let mut seeded = Vec::new();
        for (group, state) in groups {
            let state = as_converted(state);
            let mut keys = other_keys(&state);
            keys.retain(|key| !follows_from_entries(key));
            if keys.is_empty() || RedbNote::read(&state.note).left_with.is_none() {
                continue;
            }
            let mut stable = state.stable.clone();
            stable.retain(|key, _| keys.contains(&key.as_slice()));
            let LogState { schema, note, .. } = state;
            seeded.push((group, LogState { schema, note, stable, ..LogState::default() }));
        }
        (!seeded.is_empty()).then_some(Seed(seeded))
    }

    /// The keys of the first group, for a message.
    pub fn names(&self) -> Vec<String> {
        let keys = self.0.iter().take(1).flat_map(|(_, state)| state.stable.keys());
        keys.map(|key| key.escape_ascii().to_string()).collect()
    }

    /// Writes and publishes a redb file with the tables that the log had before its conversion.
    ///
    /// # Errors
    /// If the file cannot be written, or the FastLog does not record those tables.
    pub fn write(&self, target: Target) -> Result<(), StoreError> {
        let first = self.0.first().map(|(_, state)| state);
        let Some((first, schema)) = first.zip(first.and_then(schema_of)) else {
            return Err(StoreError::Unsupported {
                path: target.path().to_owned(),
                what: "the FastLog does not record the tables of these keys".to_owned(),
                next_step: "roll back with a layout file".to_owned(),
            });
        };
        let format = RedbNote::read(&first.note).format(schema);
        let mut groups = Vec::new();
        for (group, state) in &self.0 {
            let note = RedbNote::read(&state.note).after_writing(schema, &state.stable).write();
            groups.push((group.clone(), LogState { note, ..state.clone() }));
        }
        RedbSink::write_records(target, schema, format, &groups)?.publish().map(drop)
    }
}

/// A group that was converted by a layout has its keys in the tables of that layout, and not in those of the
/// schema that an adapter has given it since.
fn as_converted(state: LogState) -> LogState {
    let note = RedbNote::read(&state.note);
    let adapted = origin_of(&state).filter(|_| note.described.is_some());
    let Some((schema, _)) = adapted else { return state };
    let format = note.format(schema);
    let note = note.with_format(schemas::described(true), format).write();
    LogState { schema: Some(SCHEMA_NAME.to_owned()), note, ..state }
}

fn schema_of(state: &LogState) -> Option<&'static Schema> {
    if RecordedLayout::of(state).is_some() {
        return Some(schemas::described(true));
    }
    origin_of(state).map(|(schema, _)| schema)
}

/// The store writes such a key itself when it gets the entries, and the old value would mislead it.
fn follows_from_entries(key: &[u8]) -> bool {
    let words = Words::of(key);
    match words.topic() {
        Some(Topic::First | Topic::Last | Topic::Next) => true,
        Some(Topic::Count) => words.says_log() || words.names_entries(),
        _ => false,
    }
}
