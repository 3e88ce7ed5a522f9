//! What a rollback does with the records in which a store of raft-rs describes its snapshot, its members
//! and the start of its log. A decoded or declared record gets its current value. An opaque record is
//! never replaced or supplemented, so the rollback is refused once the log has outgrown it.

use crate::codec::raft_protobuf::{snapshot, write_snapshot_metadata};
use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::guesses::SNAPSHOT_METADATA;
use crate::formats::embedded::own_records::Boundary;
use crate::formats::embedded::purge_record::{MarkWriter, SharedEncodings};
use crate::formats::embedded::raft_rs::{STORED_WHOLE, is_only_metadata, is_opaque};
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::Whereabouts;
use crate::formats::redb::words::{Topic, may_name_mark, parts_of_key};
use raftlog_model::bytes::crc32;
use raftlog_model::{LogId, LogIndex, LogState, StableMap, StableValue};

/// The records of one group, in the FastLog and in the file of its state machine.
pub(in crate::formats::embedded) struct OldRecords<'r> {
    layout: &'r GroupLayout,
    flavor: Flavor,
    state: &'r LogState,
    note: RedbNote,
    /// The rows that a split has moved out of the log's tables, if that file was given.
    in_file: Option<&'r StableMap>,
    boundaries: Vec<Boundary<'r>>,
}

/// A stable key and its new value.
pub(in crate::formats::embedded) struct NewRecord {
    pub key: Vec<u8>,
    pub value: StableValue,
}

fn outgrown(key: &[u8]) -> String {
    format!(
        "raftlog cannot write the record \"{}\" in the application's encoding",
        key.escape_ascii()
    )
}

impl<'r> OldRecords<'r> {
    /// `None` unless the records of the group are in protobuf.
    pub fn of(
        layout: &'r GroupLayout,
        state: &'r LogState,
        in_file: Option<&'r StableMap>,
    ) -> Option<OldRecords<'r>> {
        let ValueCodec::Protobuf(flavor) = layout.codec() else { return None };
        let note = RedbNote::read(&state.note);
        let mut boundaries = Boundary::all_in(&state.stable);
        let moved = in_file.into_iter().flat_map(Boundary::all_in);
        boundaries.extend(moved.filter(|record| !state.stable.contains_key(record.key)));
        boundaries.retain(|record| note.unrelated.iter().all(|name| name.as_bytes() != record.key));
        Some(OldRecords { layout, flavor, state, note, in_file, boundaries })
    }

    fn value(&self, key: &[u8]) -> Option<&'r [u8]> {
        let value = self.state.stable.get(key).or_else(|| self.in_file?.get(key))?;
        Some(&value.bytes)
    }

    fn has(&self, topic: Topic) -> bool {
        self.boundaries.iter().any(|record| record.topic == topic)
    }

    fn members(&self) -> &[u8] {
        self.layout.whole_record(self.state, Record::Members).unwrap_or_default()
    }

    fn snapshot_index(&self) -> Option<LogIndex> {
        let (id, _) = snapshot(self.layout.whole_record(self.state, Record::Snapshot)?)?;
        Some(id.index)
    }

    /// The index before the first entry at the conversion.
    fn old_start(&self) -> Option<LogIndex> {
        self.note.left_with.map(|(first, _)| LogIndex(first.saturating_sub(1)))
    }

    /// The entry before the first one, if entries were removed since the conversion.
    fn new_start(&self) -> Option<LogId> {
        let is_before_log =
            |id: &LogId| self.state.bounds.is_none_or(|bounds| id.index < bounds.first());
        let start = self.state.compacted.or(self.state.snapshot_id().filter(is_before_log))?;
        (Some(start.index) > self.old_start()).then_some(start)
    }

    /// Says why the application would misread its records, apart from the purge mark.
    pub fn refuse_outgrown(&self) -> Result<(), String> {
        for record in STORED_WHOLE {
            if self.has_other_encoding(record) {
                return Err(outgrown(&self.layout.key(self.state, record)));
            }
        }
        let has_new_snapshot = self.snapshot_index().map(|index| index.0) > self.note.left_snapshot;
        let mut keys =
            self.state.stable.keys().chain(self.in_file.into_iter().flat_map(StableMap::keys));
        let is_check =
            |key: &&Vec<u8>| parts_of_key(key).any(|name| name.names_check_of_snapshot());
        if let Some(key) = keys.find(is_check)
            && self.layout.opaque.is_some()
            && self.note.left_snapshot.is_some()
            && (has_new_snapshot || self.new_start().is_some())
        {
            return Err(outgrown(key));
        }
        let Some(start) = self.new_start() else { return Ok(()) };
        if let Some(record) =
            self.boundaries.iter().find(|record| self.is_outdated_snapshot(record, start))
        {
            return Err(outgrown(record.key));
        }
        if self.may_need_base_row() && self.snapshot_index() <= Some(start.index) {
            return Err(
                "the application's store may need the row before its first entry, and a compaction \
                on FastLog removes that row"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Whether an adapter has written `record` otherwise than the application's own store did.
    fn has_other_encoding(&self, record: Record) -> bool {
        let current = self.layout.whole_record(self.state, record);
        let Some(current) = current.filter(|bytes| !is_opaque(record, bytes)) else { return false };
        let moved = self.in_file.and_then(|rows| rows.get(&self.layout.key(self.state, record)));
        let was_opaque = self.note.opaque_records.contains(record.role())
            || moved.is_some_and(|old| is_opaque(record, &old.bytes));
        let was_metadata = record == Record::Snapshot && self.note.snapshot_is_metadata;
        was_opaque || was_metadata && !is_only_metadata(current)
    }

    /// Whether `record` describes a snapshot, and nothing brings it up to a log that begins after `start`.
    fn is_outdated_snapshot(&self, record: &Boundary<'_>, start: LogId) -> bool {
        if record.topic != Topic::Snapshot || self.declared_mark().as_deref() == Some(record.key) {
            return false;
        }
        let is_written = record.key == SNAPSHOT_METADATA
            || record.key == self.layout.key(self.state, Record::Snapshot);
        if is_written && !is_opaque(Record::Snapshot, record.value) {
            return false;
        }
        // The application can update the file of its state machine, and a FastLog that has no adapter.
        if self.state.stable.contains_key(record.key) {
            return self.layout.opaque.is_some() || !record.holds(start.index.0);
        }
        let old_boundaries = [self.old_start().map(|old| old.0), self.note.left_snapshot];
        let has_old_start =
            old_boundaries.into_iter().flatten().any(|old| old > 0 && record.holds(old));
        let is_unchanged = self.note.split_snapshots.contains(&crc32(record.value));
        (is_unchanged || has_old_start || record.is_blank()) && !record.holds(start.index.0)
    }

    /// Whether the store may take its first row for the entry before its log, as etcd's `MemoryStorage`
    /// does. Such a store has no record of its start, and that row has the index 0 or is in the snapshot.
    fn may_need_base_row(&self) -> bool {
        let Some((first, _)) = self.note.left_with else { return false };
        let lacks_rows =
            self.in_file.is_none() && self.note.other_tables == Some(Whereabouts::SplitOff);
        if lacks_rows
            || self.has(Topic::First)
            || self.has(Topic::Purge)
            || self.declared_mark().is_some()
        {
            return false;
        }
        // Many stores keep entries from before their snapshot. But a store that records its last index
        // would record the first one too, unless a row serves that purpose.
        let snapshot = self.note.left_snapshot.unwrap_or_default();
        first == 0 || first == snapshot || first < snapshot && self.has(Topic::Last)
    }

    /// The key that the application or the operator has declared for the purge mark.
    pub fn declared_mark(&self) -> Option<Vec<u8>> {
        let key = self.layout.key_note(Record::Purged).filter(|key| !key.assumed)?;
        Some(self.layout.find_key(self.state, key.name.as_ref()?))
    }

    /// Adds what the purge marks of this group show about their encoding.
    pub fn add_marks_to(&self, shared: &mut SharedEncodings) {
        let named = self.boundaries.iter().filter(|record| record.topic == Topic::Purge);
        let declared = self.declared_mark();
        if let Some(example) = &self.note.purge_mark {
            shared.add_example(example);
        }
        let unnamed = declared.as_deref().into_iter().chain([SNAPSHOT_METADATA]);
        for key in named.map(|record| record.key).chain(unnamed) {
            if let Some(old) = self.value(key) {
                shared.add(key, old, self.state);
            }
        }
    }

    /// The current value of the purge mark that is declared, stored, or shown by other groups. `None` if it
    /// needs no change.
    pub fn current_mark(&self, shared: &SharedEncodings) -> Result<Option<NewRecord>, String> {
        let Some(start) = self.state.compacted.or(self.new_start()) else { return Ok(None) };
        let writer =
            MarkWriter { state: self.state, shared, flavor: self.flavor, members: self.members() };
        let updated = |key: &[u8], old: &[u8]| match self.new_start() {
            Some(start) => {
                writer.rewritten(key, old, start).or_else(|| self.maintained(key, start))
            }
            None => Some(old.to_vec()),
        };
        let declared = self.declared_mark();
        let mut mark = None;
        if let Some(key) = declared.clone() {
            let bytes = match self.value(&key) {
                None | Some([]) => writer.created(&key, start),
                Some(old) => updated(&key, old),
            };
            let bytes = bytes.ok_or_else(|| outgrown(&key))?;
            mark = Some(NewRecord { key, value: StableValue::bytes(&bytes) });
        }
        for record in &self.boundaries {
            if record.topic != Topic::Purge || declared.as_deref() == Some(record.key) {
                continue;
            }
            let may_be_maintained =
                self.layout.opaque.is_none() || !self.state.stable.contains_key(record.key);
            // The term may have a record of its own. But an old mark may also have the current term.
            let is_old = self.old_start().is_some_and(|old| old.0 > 0 && record.holds(old.0))
                && !parts_of_key(record.key).any(|name| name.says_term());
            let is_current = may_be_maintained
                && (record.holds(start.index.0) || record.holds(start.term.0) && !is_old);
            if let Some(bytes) = updated(record.key, record.value).filter(|_| mark.is_none()) {
                mark =
                    Some(NewRecord { key: record.key.to_vec(), value: StableValue::bytes(&bytes) });
            } else if may_name_mark(record.key) && !is_current && self.new_start().is_some() {
                return Err(outgrown(record.key));
            }
        }
        Ok(mark.or_else(|| self.first_mark(&writer)))
    }

    /// The mark that the application itself has written into the file of its state machine, after a split
    /// had taken the old one out.
    fn maintained(&self, key: &[u8], start: LogId) -> Option<Vec<u8>> {
        let value = &self.in_file?.get(key)?.bytes;
        let is_current = Boundary { topic: Topic::Purge, key, value }.holds(start.index.0);
        (is_current && self.state.stable.contains_key(key)).then(|| value.to_vec())
    }

    /// The key of the purge mark, if a rollback can write it and the store has shown no record of a snapshot.
    pub fn only_mark(&self, shared: &SharedEncodings) -> Option<Vec<u8>> {
        let of_adapter = self.layout.key(self.state, Record::Snapshot);
        let is_own_snapshot = |record: &Boundary<'_>| {
            let is_moved = self.in_file.is_some_and(|rows| rows.contains_key(record.key));
            record.topic == Topic::Snapshot && (record.key != of_adapter || is_moved)
        };
        if self.note.left_snapshot.is_some() || self.boundaries.iter().any(is_own_snapshot) {
            return None;
        }
        Some(self.current_mark(shared).ok()??.key)
    }

    /// The mark of a group that had none in redb, under the key and in the encoding that the other groups
    /// show. `None` unless they show exactly one such record.
    fn first_mark(&self, writer: &MarkWriter<'_>) -> Option<NewRecord> {
        let start = self.new_start()?;
        let shared = writer.shared;
        // The documented mark is due only if no snapshot says where the log begins.
        let may_be_mark = |key: &&[u8]| {
            *key != SNAPSHOT_METADATA && (may_name_mark(key) || shared.is_confirmed(key))
        };
        let keys = Vec::from_iter(shared.keys().filter(may_be_mark));
        let [key] = keys[..] else { return None };
        let has_table = self.layout.tables.confs.iter().any(|table| table.row_key(key).is_some());
        if !shared.is_confirmed(key) || !has_table || self.value(key).is_some() {
            return None;
        }
        let bytes = writer.created(key, start)?;
        Some(NewRecord { key: key.to_vec(), value: StableValue::bytes(&bytes) })
    }

    /// Whether the store has shown that it finds a log that begins after its snapshot without a purge mark.
    fn needs_no_mark(&self) -> bool {
        if self.note.stores_no_purge_mark() && !self.has(Topic::Purge) {
            return true;
        }
        let records_first = self.note.left_snapshot.is_some() && self.has(Topic::First);
        self.state.bounds.is_some() && (records_first || self.note.had_outrun_snapshot())
    }

    /// The documented purge mark for a store that has none, unless its snapshot says where the log begins.
    pub fn documented_mark(&self) -> Option<NewRecord> {
        let covered = self.state.covered_id()?;
        let stored = self.value(SNAPSHOT_METADATA).and_then(snapshot).map(|(id, _)| id.index);
        if stored.or(self.snapshot_index()) >= Some(covered.index)
            || stored.is_none() && self.needs_no_mark()
        {
            return None;
        }
        let bytes = write_snapshot_metadata(self.flavor, covered, self.members());
        Some(NewRecord { key: SNAPSHOT_METADATA.to_vec(), value: StableValue::bytes(&bytes) })
    }
}
