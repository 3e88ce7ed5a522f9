//! The codec, the redb tables and the keys of one group.

use std::collections::BTreeMap;

use crate::api::{LogSource, Names, RedbFormat};
use crate::codec::ValueCodec;
use crate::formats::embedded::raft_rs;
use crate::formats::embedded::rows::entry_at;
use crate::formats::redb::StateRecord;
use crate::formats::redb::layout::{KeyForm, Layout, RecordTables, ValueForm};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::other_tables::{Whereabouts, is_key_of_raftlog};
use crate::formats::redb::schemas::{self, Schema};
use raftlog_model::{GroupId, LogState, SharedBytes};

/// Begins the schema name of a group in a codec that raftlog cannot read. The codec's name follows.
const OWN_CODEC: &str = "raw:";

/// What a program stores beside its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Record {
    /// openraft's Vote, or the HardState of raft-rs.
    Vote,
    /// openraft's last committed LogId.
    Committed,
    /// openraft's last purged LogId.
    Purged,
    /// The ConfState of raft-rs.
    Members,
    /// The newest Snapshot of raft-rs, or only its metadata.
    Snapshot,
}

impl Record {
    /// The record that a key names, in any of the usual spellings.
    pub fn named(key: &str) -> Option<Record> {
        Record::of(key.as_bytes(), &[])
    }

    /// The word under which a group's note describes the key of this record.
    pub(crate) fn role(self) -> &'static str {
        match self {
            Record::Vote => "vote",
            Record::Committed => "committed",
            Record::Purged => "purged",
            Record::Members => "conf-state",
            Record::Snapshot => "snapshot",
        }
    }

    pub(crate) const ALL: [Record; 5] =
        [Record::Vote, Record::Committed, Record::Purged, Record::Members, Record::Snapshot];

    pub(super) fn of(key: &[u8], tables: &[RecordTables]) -> Option<Record> {
        match StateRecord::of(key, tables) {
            Some(StateRecord::HardState) => Some(Record::Vote),
            Some(StateRecord::Committed) => Some(Record::Committed),
            Some(StateRecord::Purged) => Some(Record::Purged),
            Some(StateRecord::Snapshot) => Some(Record::Snapshot),
            Some(StateRecord::SnapshotIndex | StateRecord::SnapshotTerm) => None,
            None => {
                let name = key.rsplit(|byte| *byte == b'/').next()?;
                let letters = name.iter().filter(|byte| byte.is_ascii_alphanumeric());
                let is_members = letters.map(u8::to_ascii_lowercase).eq(*b"confstate");
                is_members.then_some(Record::Members)
            }
        }
    }
}

/// The redb tables into which a rollback writes a log that has not recorded any tables yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RedbTables {
    /// The schema of a known project. It implies the other fields.
    pub schema: Option<String>,
    /// The table of the entries, with keys `u64` and values `&[u8]`. `{}` stands for the group.
    pub logs: Option<String>,
    /// The table of the records, with keys `&str` and values `&[u8]`. `{}` stands for the group.
    pub records: Option<String>,
    /// The file format.
    pub format: Option<RedbFormat>,
}

/// How one group is encoded.
#[derive(Clone)]
pub struct GroupLayout {
    pub(super) schema: &'static Schema,
    pub(super) tables: Layout,
    /// The program's keys, by the role of each.
    pub(super) keys: BTreeMap<String, KeyNote>,
    /// Whether the program stores anything that the codec cannot read. `None` until an adapter has
    /// opened the group.
    pub(super) opaque: Option<bool>,
}

impl GroupLayout {
    pub(super) fn new(schema: &'static Schema, note: &[u8]) -> GroupLayout {
        let RedbNote { layout, keys, opaque, .. } = RedbNote::read(note);
        let tables = layout.unwrap_or_else(|| schema.layout_for_new_log());
        GroupLayout { schema, tables, keys, opaque }
    }

    /// The layout that a group records. `None` if it records no redb schema.
    pub fn of(state: &LogState) -> Option<GroupLayout> {
        let schema = match GroupLayout::own_codec(state) {
            Some(_) => schemas::of_codec(ValueCodec::Raw),
            None => schemas::named(state.schema.as_deref()?)?,
        };
        Some(GroupLayout::new(schema, &state.note))
    }

    /// The layout of a group in `codec` that records no tables.
    pub fn in_codec(codec: ValueCodec) -> GroupLayout {
        GroupLayout::new(schemas::of_codec(codec), &[])
    }

    /// Like [`GroupLayout::of`], but also recognises a group that a program on openraft wrote
    /// without a schema: its vote and its first and last entry must be in one codec.
    pub(crate) fn in_store(
        state: &LogState,
        store: &dyn LogSource,
        group: &GroupId,
    ) -> Option<GroupLayout> {
        if state.schema.is_some() {
            return GroupLayout::of(state);
        }
        let is_vote = |key: &[u8]| Record::of(key, &[]) == Some(Record::Vote);
        let (_, vote) = state.stable.iter().find(|(key, _)| is_vote(key))?;
        let ends = state.bounds.into_iter().flat_map(|bounds| [bounds.first(), bounds.last()]);
        let ends: Vec<_> =
            ends.map(|index| entry_at(store, group, index)).collect::<Option<_>>()?;
        let codecs = ValueCodec::IN_REDB.iter().filter(|codec| codec.is_of_openraft());
        codecs.map(|codec| GroupLayout::in_codec(*codec)).find(|layout| {
            layout.codec().hard_state(&vote.bytes).is_some()
                && ends.iter().all(|entry| layout.stored_row(entry).is_some())
        })
    }

    /// The `state` of a group that was converted without any entry or record, in the `codec` of the
    /// first program that opens it. The conversion had only the names of the tables to go by.
    #[doc(hidden)]
    pub fn empty_in(state: &LogState, codec: ValueCodec) -> Option<LogState> {
        let is_empty =
            state.bounds.is_none() && state.stable.is_empty() && state.hard.term.is_none();
        let own = GroupLayout::of(state)?;
        let was_opened = own.opaque.is_some();
        if !is_empty || was_opened {
            return None;
        }
        let is_either_raw = own.codec() == ValueCodec::Raw || codec == ValueCodec::Raw;
        if own.codec() == codec || is_either_raw || RedbNote::read(&state.note).tables_unknown {
            return None;
        }
        Some(own.with_codec(state, codec))
    }

    /// `state` with another codec, but the same tables and file format.
    fn with_codec(&self, state: &LogState, codec: ValueCodec) -> LogState {
        let schema = schemas::of_codec(codec);
        let mut note = RedbNote::read(&state.note);
        let format = note.format(self.schema);
        note.layout = Some(self.tables.clone());
        let note = note.with_format(schema, format).write();
        LogState { schema: Some(schema.name().to_owned()), note, ..state.clone() }
    }

    /// The layout of a converted group of openraft that no program has opened yet.
    #[doc(hidden)]
    pub fn guessed(state: &LogState) -> Option<GroupLayout> {
        GroupLayout::of(state)
            .filter(|layout| layout.opaque.is_none() && layout.codec().is_of_openraft())
    }

    /// The `state` of a group with this guessed layout, for a program whose codec has this `name`.
    #[doc(hidden)]
    pub fn for_program(&self, state: &LogState, name: &str, codec: ValueCodec) -> LogState {
        let mut note = RedbNote::read(&state.note);
        if codec.is_of_openraft() && !note.tables_unknown {
            return self.with_codec(state, codec);
        }
        // The conversion has split each row into the fields of an entry. Only the guessed codec can join
        // them again, so the schema stays, and the program's codec is noted beside it.
        note.program_codec = Some(name.to_owned());
        LogState { note: note.write(), ..state.clone() }
    }

    /// The name that [`GroupLayout::for_program`] has recorded beside a guessed codec.
    #[doc(hidden)]
    pub fn program_codec(state: &LogState) -> Option<String> {
        RedbNote::read(&state.note).program_codec
    }

    /// The codec of the rows. [`ValueCodec::Raw`] stands for one that raftlog cannot read.
    pub fn codec(&self) -> ValueCodec {
        self.schema.codec
    }

    /// The name of the group's codec, if raftlog cannot read it.
    pub fn own_codec(state: &LogState) -> Option<&str> {
        state.schema.as_deref()?.strip_prefix(OWN_CODEC)
    }

    /// The schema name of a group in the codec `name`, which raftlog cannot read.
    pub fn own_schema(name: &str) -> String {
        format!("{OWN_CODEC}{name}")
    }

    /// The schema name and the note of a new group in `codec`.
    ///
    /// # Errors
    /// Says why, if `tables` names a schema that does not exist or has another codec.
    pub fn describe(
        codec: ValueCodec,
        tables: &RedbTables,
    ) -> Result<(String, SharedBytes), String> {
        let schema = match tables.schema.as_deref().map(|name| (name, schemas::named(name))) {
            None => schemas::of_codec(codec),
            Some((_, Some(schema))) if schema.codec == codec => schema,
            Some((name, Some(schema))) => {
                let found = schema.codec.as_str();
                let expected = codec.as_str();
                return Err(format!("the schema {name} uses the encoding {found}, not {expected}"));
            }
            Some((name, None)) => return Err(format!("there is no schema {name:?}")),
        };
        if let (Some(logs), Some(records)) = (&tables.logs, &tables.records)
            && logs.contains("{}") != records.contains("{}")
        {
            return Err(format!(
                "each group needs both its tables, but only one of {logs:?} and {records:?} has {{}}"
            ));
        }
        let mut layout = schema.layout_for_new_log();
        if let Some(logs) = &tables.logs {
            layout.logs.names = Names::of_pattern(logs);
        }
        if let Some(records) = &tables.records {
            let table = RecordTables {
                names: Names::of_pattern(records),
                key: KeyForm::Text,
                value: ValueForm::Bytes,
                label: "".into(),
            };
            layout.confs = vec![table].into();
        }
        let mut note = RedbNote::new(schema, &layout, tables.format.unwrap_or(schema.redb_format));
        if tables.logs.is_none() && tables.records.is_none() && tables.schema.is_none() {
            note.layout = None;
            note.tables_unknown = true;
        }
        Ok((schema.name().to_owned(), note.write()))
    }

    /// The `state` of a group with the `declared` tables and file format in place of an earlier declaration. `None`
    /// if that changes nothing, or if a redb file has shown the tables.
    #[doc(hidden)]
    pub fn with_declared_tables(state: &LogState, declared: &RedbTables) -> Option<LogState> {
        let old = GroupLayout::of(state)?;
        let mut note = RedbNote::read(&state.note);
        if note.has_examples() || note.described.is_some() {
            return None;
        }
        let mut changed = state.clone();
        let mut schema = old.schema;
        if declared.schema.is_some() || declared.logs.is_some() {
            let (name, described) = GroupLayout::describe(old.codec(), declared).ok()?;
            schema = schemas::named(&name)?;
            note.layout = RedbNote::read(&described).layout;
            note.tables_unknown = false;
            if GroupLayout::own_codec(state).is_none() {
                changed.schema = Some(name);
            }
        }
        if let Some(format) = declared.format {
            note = note.with_format(schema, format);
        }
        changed.note = note.write();
        let new = GroupLayout::new(schema, &changed.note);
        if new.tables != old.tables {
            old.move_keys_into(&new, &mut changed);
        }
        (changed != *state).then_some(changed)
    }

    /// Whether two states of a group record the same tables, or both none.
    #[doc(hidden)]
    pub fn have_same_tables(one: &LogState, other: &LogState) -> bool {
        let tables = |state: &LogState| {
            let is_known = !RedbNote::read(&state.note).tables_unknown;
            GroupLayout::of(state).filter(|_| is_known).map(|layout| layout.tables)
        };
        tables(one) == tables(other)
    }

    /// Gives each noted record the stable key that its row has in the tables of `new`. Such a key may begin with
    /// the label of its table.
    fn move_keys_into(&self, new: &GroupLayout, state: &mut LogState) {
        for record in Record::ALL {
            let Some(noted) = self.key_note(record) else { continue };
            let old_key = self.key(state, record);
            let row = self.tables.confs.iter().find_map(|table| table.row_key(&old_key));
            let row = row.filter(|row| !row.is_empty()).unwrap_or(&old_key);
            let new_key = new.key_named(&String::from_utf8_lossy(row));
            if let Some(value) = state.stable.remove(&old_key) {
                state.stable.insert(new_key.clone(), value);
            }
            let moved = KeyNote { name: String::from_utf8(new_key).ok(), ..noted.clone() };
            state.note = GroupLayout::note_with_key(&state.note, record, moved);
        }
    }

    /// The record that `key` holds. If the group's note gives a key to a record, the usual spellings no
    /// longer stand for that record.
    pub(super) fn record_of(&self, key: &[u8]) -> Option<Record> {
        let has_this_key = |record: &Record| self.named_key(*record) == Some(key);
        if let Some(record) = Record::ALL.into_iter().find(has_this_key) {
            return Some(record);
        }
        Record::of(key, &self.tables.confs).filter(|record| self.named_key(*record).is_none())
    }

    /// The key that the group's note gives to a record.
    fn named_key(&self, record: Record) -> Option<&[u8]> {
        self.keys.get(record.role())?.name.as_ref().map(String::as_bytes)
    }

    /// Whether the tables have these names or patterns.
    #[doc(hidden)]
    pub fn has_names(&self, logs: &str, records: &str) -> bool {
        let fits =
            |names: &Names, given: &str| names.pattern() == given || names.group(given).is_some();
        fits(&self.tables.logs.names, logs)
            && self.tables.confs.iter().any(|table| fits(&table.names, records))
    }

    /// Whether a conversion may have missed a record, because it had a key that raftlog does not know.
    pub fn may_lack_records(&self, state: &LogState) -> bool {
        RedbNote::read(&state.note).other_tables == Some(Whereabouts::SplitOff)
            || state
                .stable
                .keys()
                .any(|key| !is_key_of_raftlog(key) && self.record_of(key).is_none())
    }

    /// The stable key of a record: the one that the group has, or else the schema's usual one.
    pub fn key(&self, state: &LogState, record: Record) -> Vec<u8> {
        if let Some(named) = self.named_key(record) {
            return named.to_vec();
        }
        let found = state.stable.keys().find(|key| self.record_of(key) == Some(record));
        let found = found.or_else(|| self.unusual_key(state, record));
        found.cloned().unwrap_or_else(|| self.key_named(self.usual_name(record)))
    }

    /// The key under which a reader recognises a record of raft-rs by its value.
    pub(super) fn unusual_key<'s>(
        &self,
        state: &'s LogState,
        record: Record,
    ) -> Option<&'s Vec<u8>> {
        if self.is_protobuf() { raft_rs::unusual_key(&state.stable, record) } else { None }
    }

    fn usual_name(&self, record: Record) -> &'static str {
        match record {
            Record::Purged if self.schema.name() == "aspen" => "last_purged_log_id",
            _ => GroupLayout::documented_name(record, self.is_protobuf()),
        }
    }

    /// The name of a record in a program that has not shown its own.
    #[doc(hidden)]
    pub fn documented_name(record: Record, is_raft_rs: bool) -> &'static str {
        match record {
            Record::Vote if is_raft_rs => "hard_state",
            Record::Vote => "vote",
            Record::Committed => "committed",
            Record::Purged => "last_purged",
            Record::Members => "conf_state",
            Record::Snapshot => "snapshot",
        }
    }

    /// Whether the schema's programs wrap a record in an `Option`.
    pub(super) fn usually_wraps(&self, record: Record) -> bool {
        record == Record::Committed && self.schema.name() == "hirnd"
    }

    /// The stable key of the row `name`. Some schemas have a table of their own for a record.
    pub fn key_named(&self, name: &str) -> Vec<u8> {
        let table = self.tables.confs.iter().find(|table| table.label.ends_with(name));
        table.map_or_else(|| name.as_bytes().to_vec(), |table| table.stable_key(name.as_bytes()))
    }
}
