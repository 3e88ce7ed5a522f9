//! Which key holds each record of a group. The program's word counts, then what its log shows, and
//! only then the documented name.

use std::path::Path;

use crate::builder::Settings;
use crate::{Error, Value};
use raftlog_model::{IndexRange, LogIndex, LogState};
use raftlog_store_core::formats::embedded::{GroupLayout, KeyNote, Record};
use raftlog_store_core::formats::redb::other_tables::other_keys;

/// A key that the program has named.
#[derive(Clone)]
pub(crate) struct Declared {
    /// `None` if the name does not say which record it is.
    pub(crate) record: Option<Record>,
    pub(crate) name: String,
    pub(crate) is_option: bool,
}

/// The one record whose word is in `name`.
pub(crate) fn record_in(name: &str) -> Option<Record> {
    let words = [
        ("vote", Record::Vote),
        ("hardstate", Record::Vote),
        ("commit", Record::Committed),
        ("purge", Record::Purged),
        ("confstate", Record::Members),
    ];
    let letters = name.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "");
    let mut found = words.into_iter().filter(|(word, _)| letters.contains(word));
    let only = found.next().filter(|_| found.next().is_none());
    Record::named(name).or(only.map(|(_, record)| record))
}

/// The key of one record.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) name: Vec<u8>,
    pub(crate) is_option: bool,
}

impl Settings {
    fn declared(&self, record: Record) -> Option<&Declared> {
        self.keys.iter().rfind(|key| key.record == Some(record))
    }

    /// Finds the key of `record`, and writes it into the note of `state`. A value under a name that
    /// was only assumed moves to the program's own.
    pub(crate) fn find_key(
        &self,
        path: &Path,
        state: &mut LogState,
        record: Record,
    ) -> Result<Key, Error> {
        let layout = self.program.layout(path, state)?;
        let (noted, current) = (layout.key_note(record), layout.key(state, record));
        let documented = GroupLayout::documented_name(record, self.program.is_raft_rs());
        let project = self.tables.schema.as_deref();
        let project = project.and_then(|schema| GroupLayout::key_of_project(schema, record));
        let given = match self.declared(record) {
            Some(key) => Some((layout.find_key(state, &key.name), key.is_option)),
            None => project.and_then(|key| Some((key.name?.into_bytes(), key.option))),
        };
        let has_value = state.stable.contains_key(&current);
        // Earlier releases did not record whether a name was the program's own.
        let is_certain = noted.map_or(has_value, |key| !key.assumed);
        let may_move = !has_value || noted.is_none_or(|key| key.assumed);
        let known_option =
            noted.map(|key| key.option).or(given.as_ref().map(|(_, option)| *option));
        let mut key = Key { name: current, is_option: known_option.unwrap_or_default() };
        if let Some((name, _)) = given.as_ref().filter(|(name, _)| state.stable.contains_key(name))
        {
            key.name.clone_from(name);
        } else if !has_value && noted.is_none() {
            key.name = layout.key_named(documented);
        }
        match (state.stable.get(&key.name), self.types) {
            (Some(_), _)
                if key.name == layout.key(state, record)
                    && layout.whole_record(state, record).is_none() =>
            {
                key.is_option = layout.wraps(state, record).unwrap_or(key.is_option);
            }
            (Some(value), Some(_)) => {
                key.is_option =
                    self.is_option(path, (record, &value.bytes), known_option, state)?;
            }
            _ => {}
        }
        if let Some((name, is_option)) = given.clone().filter(|_| may_move) {
            self.move_value(state, record, &mut key, Key { name, is_option }, noted.is_some());
        }
        let mut note = KeyNote::new(&key.name, key.is_option);
        note.assumed = !is_certain && given.is_none();
        state.note = GroupLayout::note_with_key(&state.note, record, note);
        Ok(key)
    }

    /// Gives a record the key `wanted`. Its form changes only if it has no value, or if that form was
    /// assumed.
    fn move_value(
        &self,
        state: &mut LogState,
        record: Record,
        key: &mut Key,
        wanted: Key,
        is_assumed: bool,
    ) {
        let Some(mut value) = state.stable.remove(&key.name) else { return *key = wanted };
        let wrapped = self.types.filter(|_| is_assumed && wanted.is_option && !key.is_option);
        if let Some(Ok(bytes)) = wrapped.map(|types| (types.wrap)(record, &value.bytes)) {
            (value.bytes, key.is_option) = (bytes.into(), true);
        }
        key.name = wanted.name;
        state.stable.insert(key.name.clone(), value);
    }

    /// Whether a stored record is in an `Option`. In postcard and bincode, some bytes are a value in
    /// both forms.
    fn is_option(
        &self,
        path: &Path,
        (record, bytes): (Record, &[u8]),
        known: Option<bool>,
        state: &LogState,
    ) -> Result<bool, Error> {
        let read =
            |is_option| self.types.and_then(|types| (types.read)(record, bytes, is_option).ok());
        let (bare, wrapped) = match (read(false).flatten(), read(true)) {
            (None, None) => return Ok(known.unwrap_or_default()),
            (None, Some(_)) => return Ok(true),
            (Some(_), None) => return Ok(false),
            (Some(bare), Some(wrapped)) if wrapped.as_ref() == Some(&bare) => {
                return Ok(known.unwrap_or_default());
            }
            (Some(bare), Some(wrapped)) => (bare, wrapped),
        };
        let fits = |value: &Value| match record {
            Record::Vote => state.hard.term == Some(value.id.term),
            Record::Purged => state.compacted == Some(value.id),
            _ => state.hard.commit == Some(value.id.index),
        };
        let by_fields = (fits(&bare), wrapped.as_ref().is_some_and(fits));
        let by_fields = (by_fields.0 != by_fields.1).then_some(by_fields.1);
        // A codec that ignores trailing bytes reads nearly every `Option` as a bare value too.
        let by_length = (bare.bytes != bytes).then_some(true);
        by_length.or(known).or(by_fields).ok_or_else(|| Error::Import {
            path: path.to_owned(),
            what: format!(
                "expected an unambiguous record, but the {} decodes both with and without an \
                 `Option`. Specify its key with `redb_key` or `redb_optional_key`",
                word(record)
            ),
        })
    }

    /// Whether `bytes` are a value of the program's type for `record`.
    fn decodes_as(&self, record: Record, bytes: &[u8]) -> bool {
        match self.types {
            Some(types) => [false, true]
                .into_iter()
                .any(|is_option| matches!((types.read)(record, bytes, is_option), Ok(Some(_)))),
            None => {
                let has_term =
                    |hard: raftlog_model::HardState| hard.term.is_some_and(|term| term.0 > 0);
                record == Record::Vote && (self.program.vote)(bytes).is_ok_and(has_term)
            }
        }
    }

    /// Says which record of a group that comes from redb may be under a key that nobody has named.
    /// `has` tells which records were found. `has_run` says that an adapter has opened the group before.
    pub(crate) fn lost_record(
        &self,
        state: &LogState,
        has: impl Fn(Record) -> bool,
        has_run: bool,
    ) -> Option<String> {
        let others = other_keys(state);
        for record in self.program.records().into_iter().filter(|record| !has(*record)) {
            let holds_it = |key: &&&[u8]| {
                let is_named = record_in(&String::from_utf8_lossy(key)) == Some(record);
                let decodes = state
                    .stable
                    .get(**key)
                    .is_some_and(|value| self.decodes_as(record, &value.bytes));
                match record {
                    Record::Vote => decodes || (is_named && self.declared(record).is_none()),
                    // The last applied entry is a log id too.
                    Record::Committed | Record::Purged => is_named && decodes,
                    _ => is_named && self.declared(record).is_none(),
                }
            };
            if let Some(key) = others.iter().find(holds_it) {
                let (word, key) = (word(record), key.escape_ascii());
                return Some(format!(
                    "expected the {word} under a key that raftlog knows, but the key \"{key}\" may hold \
                     it. If it does, add `.redb_key_of(Record::{record:?}, \"{key}\")`; if not, use \
                     `import_from`"
                ));
            }
        }
        // The program has then written these entries, and may have been killed before its first vote.
        if has_run {
            return None;
        }
        let first = state.bounds.map(IndexRange::first).filter(|first| *first > LogIndex(1));
        // Only the first entry of a new cluster is written before a vote.
        let missing = if !has(Record::Vote)
            && state.bounds.is_some_and(|bounds| bounds.last() > LogIndex(1))
        {
            "expected a vote in addition to the entries, found none".to_owned()
        } else {
            let first = first.filter(|_| !has(Record::Purged) && !self.program.is_raft_rs())?;
            format!(
                "expected the last purged entry, since the log begins at {first}, but found none"
            )
        };
        Some(format!("{missing}. {NAME_IT}"))
    }

    /// Notes the key in which a store of raft-rs records a compaction. Only a rollback writes it.
    pub(crate) fn note_compaction_key(&self, state: &mut LogState) {
        if let Some(key) = self.declared(Record::Purged).filter(|_| self.program.is_raft_rs()) {
            let in_table = GroupLayout::of(state).map(|layout| layout.find_key(state, &key.name));
            let key = KeyNote::new(in_table.as_deref().unwrap_or(key.name.as_bytes()), false);
            state.note = GroupLayout::note_with_key(&state.note, Record::Purged, key);
        }
    }

    pub(crate) fn has_declared(&self, record: Record) -> bool {
        self.declared(record).is_some()
    }
}

/// What to do about a record that was not found.
pub(crate) const NAME_IT: &str = "Specify its table with `redb_tables` and its key with \
    `redb_key_of`, or let the application's own store read the log, with `import_from`. A layout \
    applies only if the tool converts the file first";

pub(crate) fn word(record: Record) -> &'static str {
    match record {
        Record::Vote => "vote",
        Record::Committed => "committed entry",
        Record::Purged => "last purged entry",
        Record::Members => "ConfState",
        _ => "snapshot",
    }
}
