//! Reads the stable keys of a group and interprets them. Stable keys hold everything other than
//! entries: the term, the vote and other records. A redb file keeps them in separate record tables.

use crate::api::StoreError;
use crate::codec::{ValueCodec, hard_state, integer_fault, stable_value};
use crate::containers::btree::PageBuffer;
use crate::formats::embedded::raft_rs::unusual_key;
use crate::formats::embedded::{Record, read_purge_record};
use crate::formats::redb::layout::{KeyForm, RecordTables};
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::unread::is_in_other_encoding;
use crate::formats::redb::words::{Topic, boundary_of, record_named};
use raftlog_model::{
    ByteOrder, Candidate, Code, FaultKind, Finding, GroupId, HardState, LogId, LogIndex, LogState,
    Place, Severity, SharedBytes, SnapshotNote, StableMap, StableValue, Term, Vote,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateRecord {
    /// Term and vote, and perhaps the commit index.
    HardState,
    /// The last committed entry.
    Committed,
    /// The last purged entry.
    Purged,
    /// The last index of the newest snapshot.
    SnapshotIndex,
    /// The term of the newest snapshot.
    SnapshotTerm,
    /// The newest snapshot, or its metadata.
    Snapshot,
}

impl StateRecord {
    /// The record that a stable key names, in any of the usual spellings.
    ///
    /// A key may begin with the label of its table and a slash; that prefix is ignored. Any other
    /// prefix that ends in a slash counts as part of the name, because application keys contain
    /// slashes too. In a table with only one row per group, the key is just the label, so the label
    /// names the record.
    pub fn of(key: &[u8], record_tables: &[RecordTables]) -> Option<StateRecord> {
        let record_key = record_tables.iter().find_map(|records| match records.key {
            KeyForm::Unit | KeyForm::Group => {
                records.row_key(key).map(|_| records.label.as_bytes())
            }
            _ => records.row_key(key),
        });
        record_named(record_key.unwrap_or(key))
    }

    /// Whether `value` decodes as this kind of record in `codec`. A value that means "none yet" is
    /// valid too.
    pub fn is_valid(self, codec: ValueCodec, value: &[u8]) -> bool {
        match self {
            StateRecord::HardState => codec.hard_state(value).is_some(),
            StateRecord::Committed => {
                codec.log_id(value).is_some() || codec.number(value).is_some()
            }
            StateRecord::Purged => codec.log_id(value).is_some(),
            StateRecord::SnapshotIndex | StateRecord::SnapshotTerm => codec.number(value).is_some(),
            StateRecord::Snapshot => codec.snapshot(value).is_some(),
        }
    }

    fn name(self) -> &'static str {
        match self {
            StateRecord::HardState => "vote or hard state",
            StateRecord::Committed => "committed",
            StateRecord::Purged => "last purged",
            StateRecord::SnapshotIndex => "snapshot index",
            StateRecord::SnapshotTerm => "snapshot term",
            StateRecord::Snapshot => "snapshot",
        }
    }
}

/// Reads the stable keys of `group` from its record tables. Also returns any faults found. Clones
/// of `buffer` share one limit on how much is read.
pub fn read(
    pages: &Pages,
    record_tables: &[(RecordTables, Table)],
    (group, codec): (&GroupId, ValueCodec),
    buffer: PageBuffer,
) -> Result<(StableMap, Vec<Finding>), StoreError> {
    let mut stable = StableMap::new();
    let mut faults = Vec::new();
    for (records, table) in record_tables {
        let mut walk = table.walk(pages, CONF_PAGE_NAME).with_buffer(buffer.clone());
        // If several groups share the table, read only this group's pages.
        let name = if records.key.contains_group() { group.name() } else { None };
        let group_number: Option<u64> = name.and_then(|name| name.parse().ok());
        if let Some(number) = group_number {
            // If the number does not fit into a key, the table has no rows for this group.
            let first_key = records.key.record_key(number, b"", table.is_of_redb_2());
            let Ok(first_key) = first_key else { continue };
            walk = walk.starting_at(&first_key);
        }
        while let Some(visit) = walk.step() {
            let leaf = match visit? {
                Visit::Branch(_) => continue,
                Visit::Leaf(leaf) => leaf,
                Visit::Damaged(damaged) => {
                    faults.push(damaged.fault.in_group(group));
                    continue;
                }
            };
            for row in 0..leaf.row_count() {
                let Some(key) = key_in_group(records, table, leaf.key(row), group) else {
                    continue;
                };
                let key = records.stable_key(key);
                let stored = leaf.value(row);
                // A value that does not fit its type is kept unchanged. It is a finding only if the
                // meaning of the key is known.
                let content = records.value.content(&stored).unwrap_or(0..stored.len());
                let start = leaf.value_range(row).unwrap_or_default().start;
                let place = pages.place_in(&leaf, &(start + content.start..start + content.end));
                let value = stored.slice(content).unwrap_or_default();
                let (value, fault) = decode_value(records, &key, &value, codec, place);
                if let Some(fault) = fault {
                    faults.push(fault.in_group(group));
                }
                stable.insert(key, value);
            }
            // Keys are sorted by group, so the rows of this group end where a later group begins.
            let last_key = leaf.key(leaf.row_count().saturating_sub(1));
            let last_group = records.key.split_group(last_key, table.is_of_redb_2());
            if group_number.zip(last_group).is_some_and(|(own, (last, _))| last > own) {
                break;
            }
        }
    }
    Ok((stable, faults))
}

/// The stable value for the `bytes` of a row at `place`, and the fault if they do not decode as the
/// `key` requires.
fn decode_value(
    records: &RecordTables,
    key: &[u8],
    bytes: &SharedBytes,
    codec: ValueCodec,
    place: Place,
) -> (StableValue, Option<Finding>) {
    if codec == ValueCodec::RaftLog {
        let fault = integer_fault(key, bytes, ByteOrder::Big, place);
        return (stable_value(key, bytes.detached(), ByteOrder::Big), fault);
    }
    let record = StateRecord::of(key, std::slice::from_ref(records));
    let fault = fault_in_page(record, bytes, codec).map(|fault| fault.at(place));
    (StableValue { bytes: bytes.detached(), integer: None }, fault)
}

/// Interprets the records of one table, and returns their faults too.
pub fn read_table(
    pages: &Pages,
    table: &(RecordTables, Table),
    codec: ValueCodec,
    buffer: PageBuffer,
) -> Result<(LogState, Vec<Finding>), StoreError> {
    let record_tables = std::slice::from_ref(table);
    let (stable, faults) = read(pages, record_tables, (&GroupId::Unnamed, codec), buffer)?;
    Ok((state_of_keys(stable, codec, std::slice::from_ref(&table.0)), faults))
}

/// The part of a row's key that names the record, or `None` if the row belongs to another group. If
/// `group` is the unnamed group, the rows of all groups are accepted. This is how a table is read
/// before its groups have been discovered.
fn key_in_group<'k>(
    records: &RecordTables,
    table: &Table,
    key: &'k [u8],
    group: &GroupId,
) -> Option<&'k [u8]> {
    if !records.key.contains_group() {
        return Some(key);
    }
    let (row_group, rest) = records.key.split_group(key, table.is_of_redb_2())?;
    let is_in_group = group.name().is_none_or(|name| name.parse() == Ok(row_group));
    if is_in_group { Some(rest) } else { None }
}

/// Returns the fault if the value of a stable key does not decode as the record that the key names.
/// This function is for stores without separate record tables, such as RocksDB.
pub fn record_fault(key: &[u8], value: &[u8], codec: ValueCodec) -> Option<Finding> {
    fault_of(StateRecord::of(key, &[]), value, codec)
}

/// Like [`fault_of`]. The checksum of the page shows that the program wrote this value, so another
/// encoding is only a warning.
fn fault_in_page(record: Option<StateRecord>, value: &[u8], codec: ValueCodec) -> Option<Finding> {
    let fault = fault_of(record, value, codec)?;
    if is_in_other_encoding(record?, value, codec) {
        return Some(fault.as_severity(Severity::Warning));
    }
    Some(fault)
}

/// The fault (R125) for a record that does not decode, if the codec defines a format for records.
fn fault_of(record: Option<StateRecord>, value: &[u8], codec: ValueCodec) -> Option<Finding> {
    // Applications write snapshots in their own formats, so these are not checked.
    let record = record.filter(|record| *record != StateRecord::Snapshot)?;
    if !codec.has_records() || record.is_valid(codec, value) {
        return None;
    }
    let kind = FaultKind::Field {
        what: record.name(),
        expected: format!("a record in {}", codec.as_str()),
        found: format!("{} bytes that raftlog cannot read", value.len()),
    };
    Some(Finding::new(Code::IMPOSSIBLE_STATE, kind))
}

/// Reads a term and vote stored as JSON under hashicorp/raft's key names. Terms are numbers. A
/// candidate is a number or an address.
fn hard_state_in_json(stable: &StableMap) -> HardState {
    let value = |key: &[u8]| -> Option<serde_json::Value> {
        serde_json::from_slice(&stable.get(key)?.bytes).ok()
    };
    let term = |key: &[u8]| value(key).and_then(|value| value.as_u64()).map(Term);
    let candidate = value(b"LastVoteCand").and_then(|value| match value {
        serde_json::Value::String(text) if !text.is_empty() => {
            Some(Candidate::Bytes(SharedBytes::from(text.into_bytes())))
        }
        other => other.as_u64().map(Candidate::Id),
    });
    let vote = Vote { term: term(b"LastVoteTerm"), candidate };
    let vote = if vote == Vote::default() { None } else { Some(vote) };
    HardState { term: term(b"CurrentTerm"), vote, commit: None }
}

/// The state of a group that has only these stable keys.
pub fn state_of_keys(
    stable: StableMap,
    codec: ValueCodec,
    record_tables: &[RecordTables],
) -> LogState {
    let mut state = LogState { stable, ..LogState::default() };
    interpret(&mut state, codec, record_tables);
    state
}

/// Interprets the stable keys of a state, which come from `record_tables`, and fills in the hard
/// state, the last purged entry and the snapshot.
pub fn interpret(state: &mut LogState, codec: ValueCodec, record_tables: &[RecordTables]) {
    if codec == ValueCodec::RaftLog {
        state.hard = hard_state(&state.stable);
        return;
    }
    if codec == ValueCodec::JsonObject {
        state.hard = hard_state_in_json(&state.stable);
    }
    let mut commit = None;
    let mut committed = None;
    let mut snapshot_index = None;
    let mut snapshot_term = None;
    let is_protobuf = matches!(codec, ValueCodec::Protobuf(_));
    // A Snapshot of raft-rs is also recognised by its value, under a key with any name.
    let snapshot_key =
        if is_protobuf { unusual_key(&state.stable, Record::Snapshot) } else { None };
    for (key, value) in &state.stable {
        let bytes = &value.bytes;
        let by_value = if snapshot_key == Some(key) { Some(StateRecord::Snapshot) } else { None };
        match StateRecord::of(key, record_tables).or(by_value) {
            Some(StateRecord::HardState) => {
                if let Some(hard) = codec.hard_state(bytes).flatten() {
                    state.hard = hard;
                }
            }
            Some(StateRecord::Committed) => {
                committed = codec.log_id(bytes).flatten();
                let index = committed.map(|id| id.index);
                commit = index.or_else(|| codec.number(bytes).map(LogIndex));
            }
            Some(StateRecord::Purged) => state.compacted = codec.log_id(bytes).flatten(),
            Some(StateRecord::SnapshotIndex) => snapshot_index = codec.number(bytes),
            Some(StateRecord::SnapshotTerm) => snapshot_term = codec.number(bytes),
            Some(StateRecord::Snapshot) => {
                if let Some((LogId { index, term }, members)) = codec.snapshot(bytes) {
                    let note = SharedBytes::from(members);
                    state.snapshot = Some(SnapshotNote { index, term, id: None, note });
                }
            }
            None => {}
        }
    }
    state.hard.commit = state.hard.commit.or(commit);
    let committed = committed.filter(|id| state.hard.commit == Some(id.index));
    state.committed_term = committed.map(|id| id.term);
    if is_protobuf {
        let mut marks =
            state.stable.iter().filter(|(key, _)| boundary_of(key) == Some(Topic::Purge));
        let mark = marks.find_map(|(_, value)| read_purge_record(&value.bytes, state));
        state.compacted = mark.or(state.compacted);
    }
    // A snapshot through index 0 means that there is none yet.
    if let (Some(index @ 1..), Some(term)) = (snapshot_index, snapshot_term) {
        let note = SharedBytes::default();
        state.snapshot =
            Some(SnapshotNote { index: LogIndex(index), term: Term(term), id: None, note });
    }
}
