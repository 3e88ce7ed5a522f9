//! Tells the stable keys of a log from those of the state machine, and records in a group's note
//! what became of the state machine.

use serde::{Deserialize, Serialize};

use crate::api::{Store, StoreError};
use crate::codec::{Encoding, Flavor, LeaderIdForm, ValueCodec};
use crate::formats::embedded::{is_key_of_hashicorp, raft_rs};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::{KeyForm, Layout, RecordTables};
use crate::formats::redb::note::{KeyNote, RedbNote, ends_of};
use crate::formats::redb::other_tables::stale::Position;
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::stable::StateRecord;
use crate::formats::redb::words::{Topic, boundary_of, plain};
use raftlog_model::bytes::crc32;
use raftlog_model::{LogIndex, LogState};

/// What became of the other tables when a log left its redb file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Whereabouts {
    /// The file had none. All its keys are in the log.
    NoneExisted,
    /// They were not copied, but the keys of the state machine are still in the log.
    LeftBehind,
    /// They are in a file of their own, with the keys of the state machine.
    SplitOff,
}

/// A key that says how far the state machine has applied the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Applied {
    /// The key, for messages.
    pub key: String,
    /// The last applied index; `None` if raftlog cannot read the value.
    pub index: Option<LogIndex>,
}

impl Applied {
    /// Says that a store with this key is older than a log that is `purged` up to a later entry.
    #[doc(hidden)]
    pub fn behind(&self, purged: LogIndex) -> String {
        format!(
            "is older than the log: the key {} records that the entries up to {} are applied, but \
             the log is purged up to {purged}",
            self.key,
            self.index.unwrap_or_default()
        )
    }
}

/// The redb schema and the tables of a log; `None` if it has no redb schema.
pub(crate) fn origin_of(state: &LogState) -> Option<(&'static Schema, Layout)> {
    let name = state.schema.as_deref()?;
    let schema = schemas::named(name.split_once(':').map_or(name, |(raw, _)| raw))?;
    let layout = RedbNote::read(&state.note).layout;
    Some((schema, layout.unwrap_or_else(|| schema.layout_for_new_log())))
}

/// The name of a record: its key without the label of its table, or the label if there is no key.
pub(super) fn record_name(key: &[u8], record_tables: &[RecordTables]) -> String {
    let row = record_tables.iter().find_map(|records| records.row_key(key));
    plain(row.filter(|row| !row.is_empty()).unwrap_or(key))
}

/// The stable key in which an adapter keeps a second form of the vote while its log is open.
pub(crate) const RESTART_KEY: &[u8] = b"raftlog.restart-vote";

/// The stable key in which a program gives the text of its layout file.
pub const LAYOUT_KEY: &[u8] = raftlog_fastlog::REDB_LAYOUT_KEY;

/// Whether a stable key is none of the program's, so that no redb file gets it.
pub(crate) fn is_key_of_raftlog(key: &[u8]) -> bool {
    [RESTART_KEY, LAYOUT_KEY].contains(&key)
}

/// Tells the keys of a log from others, by the names that its program gave and the usual ones.
#[derive(Clone)]
pub(super) struct LogKeys {
    codec: ValueCodec,
    named: Vec<Vec<u8>>,
}

impl LogKeys {
    /// The keys of a log in `codec` with this `state`.
    pub(super) fn new(codec: ValueCodec, state: &LogState) -> LogKeys {
        let RedbNote { mut keys, layout, .. } = RedbNote::read(&state.note);
        // The ends of the log are in keys of the old store alone.
        keys.retain(|role, _| !role.ends_with("-index"));
        // Only the Raft library matters here, and the keys show it where the codec does not.
        let codec = match codec {
            ValueCodec::Raw if keys.contains_key("conf-state") => {
                ValueCodec::Protobuf(Flavor::Eraftpb)
            }
            ValueCodec::Raw if keys.contains_key("purged") => {
                ValueCodec::Openraft(Encoding::Json, LeaderIdForm::Term)
            }
            codec => codec,
        };
        if matches!(codec, ValueCodec::Protobuf(_)) {
            for record in raft_rs::STORED_WHOLE {
                if let Some(key) = raft_rs::unusual_key(&state.stable, record)
                    && !layout.as_ref().is_some_and(|layout| is_outside_groups(layout, key))
                {
                    keys.entry(record.role().to_owned()).or_insert(KeyNote::new(key, false));
                }
            }
        }
        let named = keys.into_values().filter_map(|key| key.name.map(String::into_bytes));
        LogKeys { codec, named: named.collect() }
    }

    /// Adds the keys that another group of the same store has named.
    pub(super) fn extend(&mut self, other: &LogKeys) {
        for key in &other.named {
            if !self.named.contains(key) {
                self.named.push(key.clone());
            }
        }
    }

    /// Like [`is_log_key`], for a key of one of these tables.
    pub(super) fn has(&self, tables: &[RecordTables], key: &[u8]) -> bool {
        is_key_of_raftlog(key)
            || self.named.iter().any(|named| named == key)
            || belongs_to_log(self.codec, tables, key)
    }
}

/// Whether each group has a log table of its own, and `key` is in a table that names no group. Such a key is
/// no record of a log, even if its value looks like one: the state machine may keep its members there.
fn is_outside_groups(layout: &Layout, key: &[u8]) -> bool {
    let has_key = |records: &RecordTables| {
        let names_group = records.names.around.is_some() || records.key.contains_group();
        !names_group && !records.label.is_empty() && records.row_key(key).is_some()
    };
    layout.logs.names.bare.is_none() && layout.confs.iter().any(has_key)
}

/// Whether a key of one of these tables has a usual name for a record of the log.
fn belongs_to_log(codec: ValueCodec, tables: &[RecordTables], key: &[u8]) -> bool {
    match StateRecord::of(key, tables) {
        _ if codec == ValueCodec::RaftLog => true,
        Some(StateRecord::HardState | StateRecord::Committed | StateRecord::Purged) => true,
        // In openraft, snapshots are the business of the state machine.
        Some(_) => !codec.is_of_openraft(),
        None if codec.is_of_raft_rs() => record_name(key, tables).ends_with("confstate"),
        None => !codec.is_of_openraft() && is_key_of_hashicorp(key),
    }
}

/// Whether a table of this kind can hold a key of the state machine.
pub(super) fn may_be_shared(codec: ValueCodec, records: &RecordTables) -> bool {
    let has_one_key = matches!(records.key, KeyForm::Unit | KeyForm::Group);
    let is_of_log =
        || belongs_to_log(codec, std::slice::from_ref(records), records.label.as_bytes());
    codec != ValueCodec::RaftLog && !(has_one_key && is_of_log())
}

/// Whether a stable key of the log with this `state` belongs to the log: the vote or hard state,
/// the commit index, and the last purged entry; except in openraft also the snapshot record, and in
/// raft-rs the conf state. In hashicorp's encoding, and in a log without a redb schema, every key
/// belongs to the log.
pub fn is_log_key(state: &LogState, key: &[u8]) -> bool {
    log_keys(state)(key)
}

/// Whether a stable key of the redb log with this `state` has its term or its vote.
pub(crate) fn is_vote_key(state: &LogState, key: &[u8]) -> bool {
    if let Some(description) = RecordedLayout::of(state) {
        return description.has_vote_at(key);
    }
    let record = origin_of(state).and_then(|(_, layout)| StateRecord::of(key, &layout.confs));
    record == Some(StateRecord::HardState) || is_key_of_hashicorp(key)
}

/// [`is_log_key`] for many keys.
fn log_keys(state: &LogState) -> impl Fn(&[u8]) -> bool + use<> {
    let named =
        origin_of(state).map(|(schema, layout)| (LogKeys::new(schema.codec, state), layout));
    let described = RecordedLayout::of(state);
    move |key| match (&described, &named) {
        (Some(description), _) => description.is_log_key(key),
        (None, Some((own, layout))) => own.has(&layout.confs, key),
        (None, None) => true,
    }
}

/// The stable keys of `state` that do not belong to the log.
pub fn other_keys(state: &LogState) -> Vec<&[u8]> {
    let is_own = log_keys(state);
    state.stable.keys().map(Vec::as_slice).filter(|key| !is_own(key)).collect()
}

/// Whether a store holds anything besides its logs: another table, or a key that is not a log's.
///
/// # Errors
/// If the state of a group cannot be read.
pub fn has_other_tables(store: &dyn Store) -> Result<bool, StoreError> {
    for group in store.groups()? {
        if !other_keys(&store.state(&group)?).is_empty() {
            return Ok(true);
        }
    }
    Ok(!store.other_contents().is_empty())
}

/// `state` without the keys that do not belong to the log.
pub fn without_other_keys(mut state: LogState) -> LogState {
    let is_own = log_keys(&state);
    state.stable.retain(|key, _| is_own(key));
    state
}

/// What the note of a group says about the other tables. `None` if that is unknown, as in a log
/// that an earlier release converted.
pub fn whereabouts(state: &LogState) -> Option<Whereabouts> {
    RedbNote::read(&state.note).other_tables
}

/// Whether a split has found no row to move, so that the application may keep its state elsewhere.
pub fn was_split_empty(state: &LogState) -> bool {
    RedbNote::read(&state.note).split_was_empty
}

/// Records what became of the other tables. Does nothing if the log has no redb schema, or has the
/// note of another format.
pub fn set_whereabouts(state: &mut LogState, whereabouts: Whereabouts) {
    let mut note = RedbNote::read(&state.note);
    let is_of_redb = origin_of(state).is_some() || note.described.is_some();
    if is_of_redb && (state.note.is_empty() || note != RedbNote::default()) {
        note.other_tables = Some(whereabouts);
        state.note = note.write();
        record_ends(state);
    }
}

/// Records where a log that leaves its redb file begins and ends, because other keys may say so too.
pub(crate) fn record_ends(state: &mut LogState) {
    let mut note = RedbNote::read(&state.note);
    if note.left_with.is_none() && (state.note.is_empty() || note != RedbNote::default()) {
        note.left_with = ends_of(state, Position::of(state).purged);
        state.note = note.write();
    }
}

/// The `state` of a group of `source` without the keys that are split off, and with a note of what was.
pub fn after_split(state: LogState, source: &dyn Store) -> LogState {
    const NAMES_MAX: usize = 8;
    let had_keys = !other_keys(&state).is_empty();
    let snapshots =
        state.stable.iter().filter(|(key, _)| boundary_of(key) == Some(Topic::Snapshot));
    let snapshots = snapshots.map(|(_, value)| crc32(&value.bytes)).take(NAMES_MAX).collect();
    let mut state = without_other_keys(state);
    set_whereabouts(&mut state, Whereabouts::SplitOff);
    let mut note = RedbNote::read(&state.note);
    if note.other_tables.is_some() {
        let with_rows = source.other_contents().into_iter().filter(|(_, rows)| *rows > 0);
        note.split_tables = with_rows.map(|(name, _)| name).take(NAMES_MAX).collect();
        note.split_snapshots = snapshots;
        note.split_was_empty = note.split_tables.is_empty() && !had_keys;
        state.note = note.write();
    }
    state
}

/// The stable key, such as `last_applied`, which says that the state machine has applied entries.
pub fn applied(state: &LogState) -> Option<Applied> {
    if let Some(description) = RecordedLayout::of(state) {
        return description.applied(&state.stable);
    }
    let (schema, layout) = origin_of(state)?;
    let claims = state.stable.iter().filter_map(|(key, value)| {
        applied_in(&record_name(key, &layout.confs), &value.bytes, schema.codec)
            .map(|index| Applied { key: key.escape_ascii().to_string(), index })
    });
    claims.max_by_key(|applied| applied.index)
}

/// Like [`applied`], for a row of a table that is not the log's. Such a table may hold the data of
/// users, so only a readable value under an unmistakable name counts.
pub(super) fn applied_in_row(key: &[u8], value: &[u8], codec: ValueCodec) -> Option<Applied> {
    let index = claim_in_row(key, value, codec)??;
    Some(Applied { key: key.escape_ascii().to_string(), index: Some(index) })
}

/// Like [`applied_in`], for a row with an unmistakable name.
pub(super) fn claim_in_row(
    key: &[u8],
    value: &[u8],
    codec: ValueCodec,
) -> Option<Option<LogIndex>> {
    let name = Some(plain(key))
        .filter(|name| name.starts_with("lastapplied") || name == "appliedindex")?;
    applied_in(&name, value, codec)
}

/// Whether a record with this plain `name` has the last applied entry.
pub(super) fn names_applied(name: &str) -> bool {
    name.split_once("applied").is_some_and(|(_, after)| {
        matches!(after, "" | "id" | "idx" | "index" | "log" | "logid" | "logindex" | "state")
    })
}

/// The index that a record claims as applied, or `Some(None)` if its value cannot be read. `None`
/// if the record is of another kind, or says that nothing was applied.
fn applied_in(name: &str, value: &[u8], codec: ValueCodec) -> Option<Option<LogIndex>> {
    if !names_applied(name)
        || value.iter().all(|byte| *byte == 0)
        || matches!(value, b"null" | b"0" | [0xc0])
    {
        return None;
    }
    match codec.log_id(value) {
        Some(id) => id.map(|id| Some(id.index)),
        // Eight bytes may be a number in either byte order. The smaller reading is the likely one.
        None => Some(match <[u8; 8]>::try_from(value) {
            Ok(bytes) if bytes.contains(&0) => {
                Some(LogIndex(u64::from_le_bytes(bytes).min(u64::from_be_bytes(bytes))))
            }
            _ => codec.number(value).map(LogIndex),
        }),
    }
}
