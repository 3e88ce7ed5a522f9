//! Lists the tables and records of a redb log, so that a rollback can tell which of those that it writes
//! the application has written too.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::formats::embedded::{GroupLayout, KeyRole, NamedKey, Record};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::{KeyForm, ValueForm};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::words::{Topic, boundary_of};
use raftlog_model::LogState;

/// A table, or a record that has a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RedbPlace {
    /// The name of the table. `{}` stands for the group.
    pub table: String,
    /// The key of a record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// `entries` or `records` for a table, and otherwise the role of the record.
    pub role: String,
    /// The types of a table, or whether a record is in an `Option`.
    #[serde(skip)]
    pub form: Option<String>,
}

impl fmt::Display for RedbPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.key {
            Some(key) => write!(f, "the record {}/{key}", self.table),
            None => write!(f, "the table {}", self.table),
        }
    }
}

impl RedbPlace {
    /// The role of a table without entries.
    pub const RECORDS: &str = "records";

    pub(crate) fn table(table: String, is_log: bool, key: &str, value: &str) -> RedbPlace {
        let role = if is_log { "entries" } else { RedbPlace::RECORDS }.to_owned();
        RedbPlace { table, key: None, role, form: Some(format!("{key} -> {value}")) }
    }

    pub(super) fn is_at(&self, other: &RedbPlace) -> bool {
        self.table == other.table && self.key == other.key
    }

    pub(super) fn is_log_with_byte_keys(&self) -> bool {
        let has_byte_keys = self.form.as_ref().is_some_and(|types| types.starts_with("&[u8] "));
        has_byte_keys && self.role != RedbPlace::RECORDS
    }

    /// The places of a group with this `state` in redb.
    pub fn all_of(state: &LogState) -> Vec<RedbPlace> {
        let mut state = state.clone();
        // An absent `Option` does not show how a value is written.
        state.stable.retain(|_, it| !matches!(&*it.bytes, b"null" | [0 | 0xc0 | 0xf6]));
        match RecordedLayout::of(&state) {
            Some(description) => description.places(&state.stable),
            None => GroupLayout::of(&state).map(|it| it.places(&state)).unwrap_or_default(),
        }
    }

    /// The name of the table with the entries. `{}` stands for the group.
    pub fn log_table(state: &LogState) -> Option<String> {
        let is_log = |place: &RedbPlace| place.key.is_none() && place.role != RedbPlace::RECORDS;
        Some(RedbPlace::all_of(state).into_iter().find(is_log)?.table)
    }

    /// The table of the entries and its pattern, such as `log_7` and `log_{}`, if the table was read as
    /// the only log although a part of its name is a number, which may be a group.
    pub fn numbered_log(state: &LogState) -> Option<(String, String)> {
        let table = RedbPlace::log_table(state)?;
        let pattern = RedbPlace::pattern_of(&table)?;
        Some((table, pattern))
    }

    /// The name of a `table` with `{}` for its last number. `None` if it has no number, or is a pattern.
    pub fn pattern_of(table: &str) -> Option<String> {
        const SEPARATORS: [char; 5] = ['-', '.', '/', '_', ':'];
        let mut start = 0;
        let mut pattern = None;
        for part in table.split(SEPARATORS) {
            let end = start + part.len();
            if !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()) {
                pattern = Some(format!("{}{{}}{}", table.get(..start)?, table.get(end..)?));
            }
            start = end + 1;
        }
        pattern.filter(|_| !table.contains("{}"))
    }

    /// Whether the group with this `state` records which places a redb file has shown.
    pub fn are_recorded(state: &LogState) -> bool {
        !RedbNote::read(&state.note).seen.is_empty()
    }

    /// The places that a group in FastLog had at its conversion, which is now to be `written`.
    pub fn seen(state: &LogState, written: &[RedbPlace]) -> Vec<RedbPlace> {
        let RedbNote { seen, left_with, .. } = RedbNote::read(&state.note);
        let (Some((first, _)), []) = (left_with, &seen[..]) else { return seen };
        // Earlier releases recorded only the ends of the log.
        let marks = [Record::Purged, Record::Snapshot].map(Record::role);
        written.iter().filter(|it| first > 1 || !marks.contains(&&*it.role)).cloned().collect()
    }
}

#[doc(hidden)]
impl GroupLayout {
    /// Whether a conversion has read the group with this `state` from a redb file.
    pub fn has_left_redb(state: &LogState) -> bool {
        RedbNote::read(&state.note).left_with.is_some()
    }

    /// Whether the noted key of `record` is the one that a redb file has shown.
    pub fn has_shown(&self, state: &LogState, record: Record) -> bool {
        let Some(noted) = self.key_note(record).filter(|key| !key.assumed) else { return false };
        let is_seen = |place: &RedbPlace| place.role == record.role();
        noted.shown || RedbNote::read(&state.note).seen.iter().any(is_seen)
    }

    /// Whether a recorded answer gives `record` another key than `name`, or none.
    pub fn is_answered_otherwise(state: &LogState, record: Record, name: &[u8]) -> bool {
        let name = String::from_utf8_lossy(name);
        let mut answers = RedbNote::read(&state.note).answers.into_iter();
        let Some(answer) = answers.find(|answer| answer.has_role(record.role())) else {
            return false;
        };
        // An answer has the form `ROLE=KEY` or `ROLE=TABLE/KEY`.
        let answer = answer.to_string();
        !answer.strip_suffix(&*name).is_some_and(|before| before.ends_with(['=', '/']))
    }

    /// Each key of the group that the application has disputed, and that none of the recorded or `given`
    /// answers settles: the key as it is stored, and as the application now declares it.
    pub fn disputed_keys(state: &LogState, given: &[NamedKey]) -> Vec<(NamedKey, NamedKey)> {
        let note = RedbNote::read(&state.note);
        let mut disputed = Vec::new();
        for record in Record::ALL {
            let Some(noted) = note.keys.get(record.role()) else { continue };
            let Some((name, declared)) = noted.name.as_ref().zip(noted.disputed_by.clone()) else {
                continue;
            };
            if !note.answers.iter().chain(given).any(|answer| answer.has_role(record.role())) {
                disputed.push((NamedKey::new(KeyRole::Record(record), name), declared));
            }
        }
        disputed
    }
}

impl GroupLayout {
    fn places(&self, state: &LogState) -> Vec<RedbPlace> {
        let table = |name, is_log, key: KeyForm, value: ValueForm| {
            RedbPlace::table(name, is_log, key.redb_type().0, value.redb_type())
        };
        // Each search looks at all keys.
        let unusual_keys = Record::ALL.map(|record| (record, self.unusual_key(state, record)));
        let record = |key: &Vec<u8>| {
            let unusual = unusual_keys.iter().find(|(_, unusual)| *unusual == Some(key));
            let record = self.record_of(key).or(unusual.map(|(record, _)| *record));
            let is_mark = self.is_protobuf() && boundary_of(key) == Some(Topic::Purge);
            let record = record.or(is_mark.then_some(Record::Purged))?;
            let (own, row) =
                self.tables.confs.iter().find_map(|it| Some((it, it.row_key(key)?)))?;
            let wraps = if self.shows_options() { self.wraps(state, record) } else { None };
            Some(RedbPlace {
                table: own.names.pattern(),
                key: Some(String::from_utf8_lossy(row).into_owned()),
                role: record.role().to_owned(),
                form: wraps
                    .map(|it| if it { "in an Option" } else { "without an Option" }.to_owned()),
            })
        };
        let (logs, confs) = (&self.tables.logs, self.tables.confs.iter());
        let mut places = vec![table(logs.names.pattern(), true, logs.key, logs.value)];
        places.extend(confs.map(|it| table(it.names.pattern(), false, it.key, it.value)));
        places.extend(state.stable.keys().filter_map(record));
        places
    }
}
