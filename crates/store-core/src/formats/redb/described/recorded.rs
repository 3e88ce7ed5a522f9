//! What a converted log records about the redb file that it came from, and what follows from that:
//!
//! - A table goes with the log if its name and both its types are recorded ([`RecordedLayout::pattern_of`]).
//! - When the state machine gets a file of its own, [`RecordedLayout::keeps`] decides which records stay
//!   with the log.
//! - The printed layout also says what the old file has shown about the application, so that it can serve
//!   a node that never had such a file ([`RecordedLayout::with_file_section`]).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::api::{Names, PrintedLayout, RedbFormat, RedbSchema};
use crate::codec::ValueCodec;
use crate::formats::embedded::{NamedKey, Record as AdapterRecord};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::file_section::FileSection;
use crate::formats::redb::described::guesses::Guesses;
use crate::formats::redb::described::key::{GROUP, KeyPattern};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::own_records;
use crate::formats::redb::described::parts::Part;
use crate::formats::redb::described::reading::{Given, print};
use crate::formats::redb::note::{RedbNote, shows_commit};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::topic;
use raftlog_model::{Dialect, Entry, LogState, SharedBytes, StableMap};

/// The schema of every log that is read by a layout.
pub const SCHEMA_NAME: &str = "layout";

/// A layout with the types of its tables, and what is known about its origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedLayout {
    pub(in crate::formats) layout: LogLayout,
    /// The tables that go with the log, by their names in the layout.
    pub(in crate::formats) types: BTreeMap<String, TableTypes>,
    /// Other fields that have held the term in all rows so far. Later rows tell them apart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) look_alikes: Vec<Field>,
    /// See [`FileSection::incomplete`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) incomplete: BTreeSet<String>,
    /// See [`FileSection::no_commit`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) no_commit: bool,
    /// See [`FileSection::no_purge_mark`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) no_purge_mark: bool,
    /// Whether the conversion has ruled out a second number that could be the term. Releases up to 0.10.0 did
    /// not look for one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::formats) has_sole_term: bool,
    /// Whether the user has given this layout at the conversion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::formats) is_confirmed: bool,
    /// What nobody has confirmed. A field that only the search has guessed is `unknown` in `layout`.
    #[serde(default, skip_serializing_if = "Guesses::is_empty")]
    pub(super) guessed: Guesses,
    /// During a rollback: the stable keys of the records that an adapter has kept with the log.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) kept: BTreeSet<Vec<u8>>,
    /// During a rollback: whether the user has given another layout than the recorded one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_corrected: bool,
}

/// The names of a table in a layout.
pub(super) fn table_names(pattern: &str) -> Names {
    match pattern.split_once(GROUP) {
        Some((before, after)) => {
            Names { bare: None, around: Some((before.to_owned().into(), after.to_owned().into())) }
        }
        None => Names { bare: Some(pattern.to_owned().into()), around: None },
    }
}

impl RecordedLayout {
    pub(super) fn new(layout: LogLayout, types: BTreeMap<String, TableTypes>) -> RecordedLayout {
        let file = layout.file.as_ref();
        let incomplete = file.map(|file| file.incomplete.clone()).unwrap_or_default();
        let no_commit = file.is_some_and(|file| file.no_commit);
        let no_purge_mark = file.is_some_and(|file| file.no_purge_mark);
        RecordedLayout {
            guessed: layout.open_guesses(),
            layout,
            types,
            look_alikes: Vec::new(),
            incomplete,
            no_commit,
            no_purge_mark,
            has_sole_term: false,
            is_confirmed: false,
            kept: BTreeSet::new(),
            is_corrected: false,
        }
    }

    /// Whether the user has given this layout, at the conversion or for the rollback.
    pub(super) fn is_declared(&self) -> bool {
        self.is_confirmed || self.is_corrected
    }

    /// The description of a group that was read by a layout.
    pub fn of(state: &LogState) -> Option<RecordedLayout> {
        if state.schema.as_deref()? != SCHEMA_NAME {
            return None;
        }
        RedbNote::read(&state.note).described
    }

    /// The layout file of a converted group, also after an adapter has opened it.
    pub fn printed(state: &LogState) -> Option<PrintedLayout> {
        let note = RedbNote::read(&state.note);
        let format = note.format(state.schema.as_deref().and_then(schemas::recorded)?);
        let last = note.left_with.map(|(_, last)| last);
        let mut description = note.described.clone()?;
        description.doubt_commit_of_earlier_release(state, last);
        description.doubt_term_of_earlier_release(state, &note);
        description.add_answers(&note.answers);
        let mut layout = description.with_file_section(format, last, [&state.stable]);
        own_records::complete_file_section(state, &mut layout);
        let mut doubts = description.mark_guesses_in(&mut layout);
        if !description.is_confirmed
            && let Some(doubt) = description.doubt_about_varints(last, [&state.stable])
        {
            layout.guessed.add_varints(&description.layout);
            doubts.push(doubt);
        }
        Some(print(&layout, &layout, doubts, &|_| Vec::new()))
    }

    /// Makes the `answers` part of the layout, so that a node that joins with it is not asked again.
    fn add_answers(&mut self, answers: &[NamedKey]) {
        let denies = |record| answers.iter().any(|answer| answer.denies(record));
        self.no_commit |= denies(AdapterRecord::Committed);
        self.no_purge_mark |= denies(AdapterRecord::Purged);
        if let Some(none) = NamedKey::no_vote_in(answers) {
            self.layout.declare_no_vote(none);
        }
    }

    /// Whether no record in `stable` has a number in which postcard and bincode 2 differ.
    pub(super) fn reads_same_in_bincode(&self, stable: &StableMap) -> bool {
        let records = self.records(stable);
        self.layout.records.iter().all(|record| {
            let read = |field: &Field| records.read(record, field);
            record.fields.values().all(|field| read(field) == read(&field.in_bincode()))
        })
    }

    /// What the user must check if the log up to `last` and the records of its `groups` have shown no
    /// number in which postcard and bincode 2 differ. A rollback would write such numbers.
    pub(super) fn doubt_about_varints<'g>(
        &self,
        last: Option<u64>,
        groups: impl IntoIterator<Item = &'g StableMap>,
    ) -> Option<String> {
        /// Both write a smaller number as one byte.
        const DIFFERENT_FROM: u64 = 128;
        let mut fields = self.layout.records.iter().flat_map(|record| record.fields.values());
        let has_varints = fields.any(|field| field.in_bincode() != *field);
        let is_shown_by_rows = self.layout.log.index.is_some() && last >= Some(DIFFERENT_FROM);
        if !has_varints
            || is_shown_by_rows
            || groups.into_iter().any(|stable| !self.reads_same_in_bincode(stable))
        {
            return None;
        }
        let doubt = "raftlog cannot determine whether the numbers are `varint` or `bincode`: if the \
             application uses bincode 2, replace each `varint`";
        Some(doubt.to_owned())
    }

    /// The layout with the section `[file]`, for a file with this `format`, this `last` index and these
    /// records in its `groups`.
    pub(super) fn with_file_section<'g>(
        &self,
        format: RedbFormat,
        last: Option<u64>,
        groups: impl IntoIterator<Item = &'g StableMap>,
    ) -> LogLayout {
        let mut incomplete = self.incomplete.clone();
        for stable in groups {
            for (record, parts) in self.undescribed(stable) {
                if record.is_of_log()
                    && (!parts.is_empty() || self.records(stable).is_partial(record))
                {
                    incomplete.insert(record.name());
                }
            }
        }
        // A record whose name says nothing may be the commit index.
        let has_unexplained_record = self.layout.records.iter().any(|record| {
            record.fields.values().all(Field::is_unknown) && topic(&record.key).is_none()
        });
        let shows_no_commit = shows_commit(last) && !has_unexplained_record;
        let no_commit = (self.no_commit || shows_no_commit) && !self.layout.has(Role::Commit);
        let mut file = FileSection::new(format, &self.types, incomplete, no_commit);
        file.no_purge_mark = self.no_purge_mark && !self.layout.has_purge_mark();
        LogLayout { file: Some(file), ..self.layout.clone() }
    }

    /// Each record in `stable` that no adapter has kept, with the parts that its fields do not describe.
    pub(in crate::formats::redb) fn undescribed<'r>(
        &'r self,
        stable: &'r StableMap,
    ) -> impl Iterator<Item = (&'r Record, Vec<Part<'r>>)> {
        self.layout.records.iter().filter_map(|record| {
            let key = record.stable_key();
            if self.kept.contains(&key) {
                return None;
            }
            Some((record, self.parts(record, &stable.get(&key)?.bytes)))
        })
    }

    /// The parts of the `bytes` of a record that its fields do not describe.
    pub(super) fn parts<'b>(&self, record: &Record, bytes: &'b [u8]) -> Vec<Part<'b>> {
        let of = self.value_type(&record.table).unwrap_or(Type::Bytes(None));
        Part::of(bytes, record.resolved(&of, bytes).fields.values())
    }

    /// Whether the user has given this `layout` at the conversion.
    pub(in crate::formats) fn was_given_as(&self, layout: &LogLayout) -> bool {
        let adds_no_commit =
            layout.file.as_ref().is_some_and(|file| file.no_commit) && !self.no_commit;
        let adds_no_mark =
            layout.file.as_ref().is_some_and(|file| file.no_purge_mark) && !self.no_purge_mark;
        let adds_table = layout.file_types().keys().any(|table| !self.types.contains_key(table));
        self.is_confirmed
            && !adds_table
            && self.layout.log == layout.log
            && layout.records.iter().all(|record| self.layout.records.contains(record))
            && !adds_no_commit
            && !adds_no_mark
    }

    /// Whether the record has bytes that no field describes, so that it cannot be created.
    pub(super) fn is_incomplete(&self, record: &Record) -> bool {
        self.incomplete.contains(&record.name())
    }

    /// The layout of a group in a redb file, as the user would give it for another node.
    pub(in crate::formats) fn as_given(state: &LogState) -> Option<LogLayout> {
        let format = RedbNote::read(&state.note).format(schemas::described(true));
        let last = state.bounds.map(|bounds| bounds.last().0);
        Some(RecordedLayout::of(state)?.with_file_section(format, last, [&state.stable]))
    }

    pub(in crate::formats) fn log_tables(&self) -> Names {
        table_names(&self.layout.log.table)
    }

    /// The layout by which rows were copied into the group, also once an adapter runs on it.
    #[doc(hidden)]
    pub fn of_copied_rows(state: &LogState) -> Option<RecordedLayout> {
        RedbNote::read(&state.note).described
    }

    pub(in crate::formats) fn entry_codec(&self) -> Option<ValueCodec> {
        self.layout.codec()
    }

    /// The payload of an entry and the dialect of its memberships, if the layout names a codec.
    pub fn payload_of(&self, entry: &Entry) -> Option<(SharedBytes, Dialect)> {
        let codec = self.layout.codec()?;
        let row = entry.payload.as_ref()?;
        let payload = codec.decode_in(row, 0..row.len(), entry.index).ok()?.entry.payload?;
        Some((payload, codec.membership_dialect()))
    }

    /// Whether the vote has the flag of openraft.
    pub(in crate::formats) fn has_grant(&self) -> bool {
        self.layout.has(Role::Granted)
    }

    /// Whether the layout says where the entries have their terms.
    pub(crate) fn has_terms(&self) -> bool {
        self.layout.log.term.is_some()
    }

    /// The options that read a redb file exactly as this log was read.
    pub fn as_schema(&self) -> RedbSchema {
        Given {
            layout: LogLayout { file: None, ..self.layout.clone() },
            file: None,
            corrects: self.is_corrected,
            is_optional: false,
            is_recorded: false,
            is_of_own_records: false,
            types: Some(self.types.clone()),
        }
        .into()
    }

    /// Whether the tables or the keys of the entries name their group.
    pub(in crate::formats) fn names_groups(&self) -> bool {
        let log = &self.layout.log;
        log.table.contains(GROUP)
            || self.key_pattern(&log.table, &log.key).is_some_and(|key| key.has_group())
    }

    /// How many fields of records the layout can read and write.
    pub(in crate::formats) fn known_fields(&self) -> usize {
        let fields = self.layout.records.iter().flat_map(|record| record.fields.values());
        fields.filter(|field| !field.has_unknown_form()).count()
    }

    /// Whether a table with this name goes with the log, whatever its types are.
    pub(in crate::formats) fn has_name(&self, table: &str) -> bool {
        self.types.keys().any(|pattern| table_names(pattern).group(table).is_some())
    }

    /// Whether a table has entries.
    pub(in crate::formats) fn is_log_table(&self, table: &Table) -> bool {
        self.pattern_of(table) == Some(&self.layout.log.table)
    }

    /// What a reader of the redb file knows, if it is given the layout.
    pub(in crate::formats) fn into_redb(self) -> RecordedLayout {
        let layout = LogLayout { file: None, guessed: Guesses::default(), ..self.layout };
        RecordedLayout::new(layout, self.types)
    }

    /// The types that the tables have on redb 2, or else on a newer release. `None` if their bytes
    /// differ there, because rows and records are copied as they are.
    pub(in crate::formats) fn in_release(mut self, for_redb_2: bool) -> Option<RecordedLayout> {
        for TableTypes { key, value } in self.types.values_mut() {
            *key = key.in_release(for_redb_2)?;
            *value = value.in_release(for_redb_2).filter(|new| new.parsed() == value.parsed())?;
        }
        Some(self)
    }

    pub(super) fn value_type(&self, table: &str) -> Option<Type> {
        self.types.get(table).map(|types| types.value.parsed())
    }

    pub(super) fn key_pattern(&self, table: &str, key: &str) -> Option<KeyPattern> {
        KeyPattern::new(key, &self.types.get(table)?.key.parsed())
    }

    /// Whether a table goes with the log, as a whole or with some of its rows.
    pub(in crate::formats) fn has_table(&self, table: &Table) -> bool {
        self.pattern_of(table).is_some()
    }

    /// The name that a table has in the layout.
    pub(super) fn pattern_of(&self, table: &Table) -> Option<&str> {
        let fits = |(pattern, types): &(&String, &TableTypes)| {
            table_names(pattern).group(&table.name).is_some()
                && !table.definition.is_multimap
                && types.key.name == table.definition.key_type.name
                && types.value.name == table.definition.value_type.name
        };
        self.types.iter().find(fits).map(|(pattern, _)| pattern.as_str())
    }

    /// Whether a record stays with the log when the state machine gets a file of its own. Rows whose
    /// order raftlog does not know could not be merged again, so they all stay.
    pub(super) fn keeps(&self, record: &Record) -> bool {
        let is_unordered = |types: &TableTypes| !types.key.parsed().has_known_order();
        record.is_of_log()
            || self.kept.contains(&record.stable_key())
            || self.is_of_raft_rs(record)
            || self.types.get(&record.table).is_some_and(is_unordered)
    }

    /// Whether a split gives `record`, or a copy of it, to the file of the state machine.
    fn goes_to_state_machine(&self, record: &Record) -> bool {
        !self.keeps(record) || record.is_shared()
    }

    /// Whether the table of the entries has a record that a split gives to the state machine.
    pub(in crate::formats) fn splits_log_table(&self) -> bool {
        let mut records = self.layout.records.iter();
        records.any(|record| {
            record.table == self.layout.log.table && self.goes_to_state_machine(record)
        })
    }

    /// Whether only records that stay with the log say how far the state machine has applied it.
    pub(in crate::formats) fn keeps_applied(&self) -> bool {
        self.layout.fields(Role::Applied).all(|(record, _)| self.keeps(record))
    }

    /// The description of a `layout` that no conversion has recorded.
    pub(in crate::formats) fn of_layout(layout: &LogLayout) -> RecordedLayout {
        RecordedLayout::new(layout.clone(), layout.file_types())
    }

    /// The same tables, in which only the entries count as rows of the log.
    pub(in crate::formats) fn without_records(&self) -> RecordedLayout {
        let mut description = self.clone();
        description.layout.records.clear();
        description
    }

    /// Whether a record with this stable key has the term or the vote.
    pub(crate) fn has_vote_at(&self, key: &[u8]) -> bool {
        self.layout.record(key).is_some_and(Record::has_term_or_vote)
    }

    /// Whether a stable key is a record of the layout.
    pub(in crate::formats) fn describes(&self, key: &[u8]) -> bool {
        self.layout.record(key).is_some()
    }

    /// Whether a stable key belongs to the log, and not to the state machine.
    pub(in crate::formats) fn is_log_key(&self, key: &[u8]) -> bool {
        self.layout.record(key).is_none_or(|record| self.keeps(record))
    }

    /// Tells whether a row of `table`, given by its key, is an entry or a record of the layout. With
    /// `is_split`, the records of the state machine do not count.
    pub(in crate::formats) fn has_row(
        &self,
        table: &Table,
        is_split: bool,
    ) -> impl Fn(&[u8]) -> bool + Send + Sync + use<> {
        let name = self.pattern_of(table).unwrap_or_default();
        let mut patterns = Vec::new();
        for record in &self.layout.records {
            if record.table == name && !(is_split && self.goes_to_state_machine(record)) {
                patterns.extend(self.key_pattern(name, &record.key));
            }
        }
        let log = &self.layout.log;
        if log.table == name {
            patterns.extend(self.key_pattern(name, &log.key));
        }
        move |key| patterns.iter().any(|pattern| pattern.read(key).is_some())
    }
}
