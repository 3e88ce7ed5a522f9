//! Finds a state machine that an application on openraft or raft-rs keeps in keys beside its vote.
//!
//! An adapter gives the application no access to such a key, so on FastLog the key keeps its value from the
//! conversion. A conversion therefore moves it to the file of the state machine, and a rollback refuses a
//! value that the log no longer continues.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::formats::embedded::{Marks, Record, RustLibrary};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::described::own_records::has_own_records;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::UNKNOWN_ROWS_MAX;
use crate::formats::redb::other_tables::keys::{
    applied, is_key_of_raftlog, names_applied, other_keys,
};
use crate::formats::redb::words::{Topic, Words, boundary_of, parts_of_key, plain};
use raftlog_model::{LogIndex, LogState};

/// A shorter value under the name of a snapshot is only a counter or a setting.
const SNAPSHOT_BYTES_MIN: usize = 9;
const SETTING_BYTES_MAX: usize = 64;

/// The keys of one group that hold its state machine, a snapshot of it, or its applied index.
pub struct StateKeys<'s> {
    state: &'s LogState,
    keys: Vec<&'s [u8]>,
    library: RustLibrary,
}

impl<'s> StateKeys<'s> {
    /// `None` unless the group with this `state` has such a key.
    pub fn of(state: &'s LogState) -> Option<StateKeys<'s>> {
        let mut keys = other_keys(state);
        // An application with own records keeps its keys up to date.
        if keys.is_empty() || has_own_records(state) {
            return None;
        }
        let library = library_of(state)?;
        if keys.len() <= UNKNOWN_ROWS_MAX {
            keys.retain(|key| holds_state(library, key, value_of(state, key)));
        }
        if keys.is_empty() {
            return None;
        }
        Some(StateKeys { state, keys, library })
    }

    pub(crate) fn has(&self, key: &[u8]) -> bool {
        self.keys.contains(&key)
    }

    /// The first keys, for a message: `the keys "snapshot", "state_machine"`.
    pub fn words(&self) -> String {
        const NAMES_MAX: usize = 4;
        let mut names = Vec::new();
        for key in self.keys.iter().take(NAMES_MAX) {
            names.push(format!("\"{}\"", key.escape_ascii()));
        }
        if self.keys.len() > NAMES_MAX {
            names.push(format!("and {} more", self.keys.len() - NAMES_MAX));
        }
        let noun = if self.keys.len() == 1 { "key" } else { "keys" };
        format!("the {noun} {}", names.join(", "))
    }

    /// Whether the state may lack entries that a log which is now `purged` no longer has. On redb, that log was
    /// purged up to `purged_on_redb`, and `was_on_redb` recognises the values that the keys had then.
    ///
    /// If no value shows how far it has applied the log, only the application can have kept it current, and that
    /// would have changed a value.
    pub fn is_outdated(
        &self,
        purged: LogIndex,
        purged_on_redb: LogIndex,
        was_on_redb: impl Fn(&[u8]) -> bool,
    ) -> bool {
        if purged <= purged_on_redb || self.snapshot_of_log() >= Some(purged) {
            return false;
        }
        match self.reached() {
            Some(reached) => reached < purged,
            None => self.keys.iter().all(|key| was_on_redb(value_of(self.state, key))),
        }
    }

    /// raft-rs keeps a snapshot with its log, from which the application can restore its state.
    fn snapshot_of_log(&self) -> Option<LogIndex> {
        if self.library != RustLibrary::RaftRs {
            return None;
        }
        self.state.snapshot_id().map(|id| id.index)
    }

    /// The highest index that a key records as applied.
    fn reached(&self) -> Option<LogIndex> {
        let mut reached = applied(self.state).and_then(|applied| applied.index);
        for key in &self.keys {
            reached = reached.max(position_in_json(value_of(self.state, key)));
        }
        reached
    }
}

/// Whether the group with this `state` has a key beside its records that is too long for a setting, and has
/// no name of an id or a version. It may be a state machine in an encoding that raftlog cannot read.
pub fn has_long_unknown_key(state: &LogState) -> bool {
    other_keys(state).into_iter().any(|key| {
        value_of(state, key).len() > SETTING_BYTES_MAX
            && !parts_of_key(key).any(|name| name.names_identity())
    })
}

/// The keys of the group with this `state` that are neither records of its log nor raftlog's own.
pub fn application_keys(state: &LogState) -> Vec<&[u8]> {
    if state.schema.is_some() && !has_own_records(state) {
        return other_keys(state);
    }
    let layout = RecordedLayout::of(state);
    let is_of_log = |key: &[u8]| {
        is_key_of_raftlog(key)
            || state.repeats_hard_state(key)
            || layout.as_ref().is_some_and(|layout| layout.describes(key))
    };
    state.stable.keys().map(Vec::as_slice).filter(|key| !is_of_log(key)).collect()
}

/// Whether any key of the group with this `state` could be a state machine or a snapshot.
pub fn may_have_state_in_keys(state: &LogState) -> bool {
    let is_snapshot = |key: &[u8]| boundary_of(key) == Some(Topic::Snapshot);
    let is_position = |key: &[u8]| {
        let len = value_of(state, key).len();
        let describes_snapshot = parts_of_key(key).any(|name| name.names_snapshot_metadata());
        (boundary_of(key).is_some() && len < SNAPSHOT_BYTES_MIN)
            || (len <= SETTING_BYTES_MAX && (describes_snapshot || names_applied(&plain(key))))
    };
    let is_identity = |key: &[u8]| parts_of_key(key).any(|name| name.names_identity());
    let snapshots = state.stable.keys().map(Vec::as_slice).filter(|key| is_snapshot(key));
    let others = application_keys(state).into_iter().filter(|key| !is_identity(key));
    !snapshots.chain(others).all(is_position)
}

/// The last index that was purged when the group with this `state` was in redb, or 0.
pub fn purged_on_redb(state: &LogState) -> LogIndex {
    let first = RedbNote::read(&state.note).left_with.map_or(0, |(first, _)| first);
    LogIndex(first.saturating_sub(1))
}

/// Whether the conversion of the group with this `state` has recorded that a key had this `value`.
pub fn had_value_on_redb(state: &LogState, value: &[u8]) -> bool {
    RedbNote::read(&state.note).leftovers.is_some_and(|leftovers| leftovers.has_value(value))
}

/// In a codec that raftlog cannot read, only the keys that an adapter has noted show the library.
fn library_of(state: &LogState) -> Option<RustLibrary> {
    if let Some(library) = Marks::of(state)?.library() {
        return Some(library);
    }
    let noted = RedbNote::read(&state.note).keys;
    if noted.contains_key(Record::Members.role()) {
        return Some(RustLibrary::RaftRs);
    }
    noted.contains_key(Record::Vote.role()).then_some(RustLibrary::Openraft)
}

fn value_of<'s>(state: &'s LogState, key: &[u8]) -> &'s [u8] {
    state.stable.get(key).map_or(&[], |value| &value.bytes)
}

fn holds_state(library: RustLibrary, key: &[u8], value: &[u8]) -> bool {
    let mut names = key.split(|byte| *byte == b'/');
    if names.any(|name| names_applied(&plain(name))) || applied_member(value).is_some() {
        return true;
    }
    if parts_of_key(key).any(|name| name.names_state_machine()) {
        return true;
    }
    // The snapshots of raft-rs are records of its log.
    library == RustLibrary::Openraft
        && boundary_of(key) == Some(Topic::Snapshot)
        && value.len() >= SNAPSHOT_BYTES_MIN
}

/// The members of a JSON object, which stay unparsed because a state machine may be large.
fn members_of(json: &[u8]) -> BTreeMap<String, &RawValue> {
    serde_json::from_slice(json).unwrap_or_default()
}

/// The member in which a state machine in JSON records its last applied entry.
fn applied_member(value: &[u8]) -> Option<&RawValue> {
    let mut members = members_of(value).into_iter();
    members.find(|(name, _)| names_applied(&plain(name.as_bytes()))).map(|(_, member)| member)
}

/// The last entry of a snapshot of openraft in JSON, or of its metadata.
fn snapshot_member(value: &[u8]) -> Option<&RawValue> {
    let mut members = members_of(value);
    let metadata = members.iter().find(|(name, _)| Words::of(name.as_bytes()).has(&["meta"]));
    if let Some((_, &metadata)) = metadata {
        members = members_of(metadata.get().as_bytes());
    }
    members.remove("last_log_id")
}

/// How far the state machine or the snapshot in `value` reaches, if it is JSON that says so.
fn position_in_json(value: &[u8]) -> Option<LogIndex> {
    let position = applied_member(value).or_else(|| snapshot_member(value))?;
    let of_log_id = members_of(position.get().as_bytes()).remove("index");
    let index: Option<u64> = serde_json::from_str(of_log_id.unwrap_or(position).get()).ok()?;
    Some(LogIndex(index.unwrap_or_default()))
}
