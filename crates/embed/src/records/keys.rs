//! Decides under which key each record of a group is stored, and whether its value is in an `Option`.
//!
//! A rollback must write the vote and the other records exactly where the old program reads them.
//! There are three sources for the name of a key, in this order of precedence:
//!
//! 1. The old redb file has shown it. Such a key never moves, and another declaration is refused.
//! 2. The program gives it, with `redb_key` or through the published store of `redb_schema`. `declarations`
//!    replaces a key that an earlier start has given.
//! 3. The documented name is used, and is noted as *assumed*.

use std::path::Path;

use crate::error::Error;
use crate::program::Value;
use crate::settings::{Declared, Settings};
use raftlog_model::LogState;
use raftlog_store_core::formats::embedded::{GroupLayout, KeyNote, Record};
use raftlog_store_core::formats::redb::described::RecordedLayout;

/// The record that a key called `name` holds: `name` is either a known name, or contains exactly one
/// of the words that identify a record.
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
    let by_word = match (found.next(), found.next()) {
        (Some((_, record)), None) => Some(record),
        _ => None,
    };
    Record::named(name).or(by_word)
}

/// The key of one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Key {
    pub(crate) name: Vec<u8>,
    pub(crate) is_option: bool,
}

impl Settings {
    /// The key that the program has named for `record`. The last call of the builder wins.
    fn declared(&self, record: Record) -> Option<&Declared> {
        self.keys.iter().rfind(|key| key.record == Some(record))
    }

    /// Finds the key of `record`, and writes it into the note of `state`. A value that is stored
    /// under an assumed name moves to the key that the program gives.
    pub(crate) fn find_key(
        &self,
        path: &Path,
        state: &mut LogState,
        record: Record,
    ) -> Result<Key, Error> {
        let layout = self.program.layout(path, state)?;
        let noted = layout.key_note(record);
        let given = self.given_key(&layout, state, record);
        let has_value = state.stable.contains_key(&layout.key(state, record));
        // Earlier releases did not record whether a name was the program's own.
        let is_certain = given.is_some() || noted.map_or(has_value, |key| !key.assumed);
        let is_seen = has_value && self.is_from_old_file(&layout, state, record);
        if is_seen {
            self.refuse_other_key(path, &layout, state, record)?;
        }
        let is_shown = is_seen || layout.has_shown(state, record);
        let may_move = !is_shown && (!has_value || noted.is_none_or(|key| key.assumed));

        let mut key = self.stored_key(path, &layout, state, record, given.as_ref())?;
        if may_move && let Some(given) = given {
            key = self.move_value(state, record, key, given, noted.is_some());
        }

        let mut note = KeyNote::new(&key.name, key.is_option);
        note.assumed = !is_certain;
        note.shown = is_seen || noted.is_some_and(|key| key.shown);
        note.disputed_by = noted.and_then(|key| key.disputed_by.clone());
        state.note = GroupLayout::note_with_key(&state.note, record, note);
        Ok(key)
    }

    /// Whether the group has `record` under the key of its redb file, and no adapter has run on it yet.
    fn is_from_old_file(&self, layout: &GroupLayout, state: &LogState, record: Record) -> bool {
        if layout.is_opaque().is_some() || self.has_own_store {
            return false;
        }
        match layout.key_note(record) {
            Some(noted) => !noted.assumed,
            // A conversion by a layout notes the key of each record that the file has whole.
            None => {
                RecordedLayout::of_copied_rows(state).is_none() && layout.has_known_tables(state)
            }
        }
    }

    /// Refuses a declaration that contradicts the old file. The old program would not find its record.
    fn refuse_other_key(
        &self,
        path: &Path,
        layout: &GroupLayout,
        state: &LogState,
        record: Record,
    ) -> Result<(), Error> {
        let Some(Declared { name, .. }) = self.declared(record) else { return Ok(()) };
        let stored = layout.key(state, record);
        // A stable key may begin with its table and its group.
        let prefix = stored.strip_suffix(name.as_bytes());
        let is_same_row = matches!(prefix, Some([] | [.., b'/' | b',']));
        if is_same_row || state.stable.contains_key(&layout.find_key(state, name)) {
            return Ok(());
        }
        let stored = stored.escape_ascii();
        let what = format!(
            "the application declares the key \"{name}\" for the {}, but its redb file has that record \
             under \"{stored}\". Remove that `redb_key` call, because the file shows the key",
            word(record)
        );
        Err(Error::refused(path, what))
    }

    /// The key that the program gives for `record`, unless a recorded answer overrules it.
    pub(super) fn given_key(
        &self,
        layout: &GroupLayout,
        state: &LogState,
        record: Record,
    ) -> Option<Key> {
        let key = self.key_of_program(layout, state, record)?;
        if GroupLayout::is_answered_otherwise(state, record, &key.name) { None } else { Some(key) }
    }

    /// The key that the program has declared for `record`, or else the key of its published store.
    fn key_of_program(
        &self,
        layout: &GroupLayout,
        state: &LogState,
        record: Record,
    ) -> Option<Key> {
        if let Some(declared) = self.declared(record) {
            let name = layout.find_key(state, &declared.name);
            return Some(Key { name, is_option: declared.is_option });
        }
        let published = GroupLayout::key_of_project(self.tables.schema.as_deref()?, record)?;
        Some(Key { name: published.name?.into_bytes(), is_option: published.option })
    }

    /// The key under which the group has `record` now, or would have it if it had a value.
    fn stored_key(
        &self,
        path: &Path,
        layout: &GroupLayout,
        state: &LogState,
        record: Record,
        given: Option<&Key>,
    ) -> Result<Key, Error> {
        let noted = layout.key_note(record);
        let name_in_layout = layout.key(state, record);
        let is_new = noted.is_none() && !state.stable.contains_key(&name_in_layout);
        let name = match given {
            Some(given) if state.stable.contains_key(&given.name) => given.name.clone(),
            _ if is_new => {
                layout.key_named(GroupLayout::documented_name(record, self.program.is_raft_rs()))
            }
            _ => name_in_layout.clone(),
        };

        let known_option = noted.map(|key| key.option).or(given.map(|key| key.is_option));
        let expects_option = known_option.unwrap_or(false);
        let Some(value) = state.stable.get(&name) else {
            return Ok(Key { name, is_option: expects_option });
        };
        // The layout knows the form of a record that was split into the fields of `state`.
        let is_split = name == name_in_layout && layout.whole_record(state, record).is_none();
        let is_option = if is_split {
            layout.wraps(state, record).unwrap_or(expects_option)
        } else {
            self.is_option(path, state, record, &value.bytes, known_option)?
        };
        Ok(Key { name, is_option })
    }

    /// Moves the value of `record` from the key `from` to the key `to`, and returns its new key.
    ///
    /// A stored value keeps its form, with one exception: if its bare form was only assumed, and the
    /// program expects an `Option`, the value is wrapped in one.
    fn move_value(
        &self,
        state: &mut LogState,
        record: Record,
        from: Key,
        to: Key,
        is_form_assumed: bool,
    ) -> Key {
        let Some(mut value) = state.stable.remove(&from.name) else { return to };
        let mut is_option = from.is_option;
        let needs_wrapping = is_form_assumed && to.is_option && !from.is_option;
        if needs_wrapping
            && let Some(types) = self.types
            && let Ok(wrapped) = (types.wrap)(record, &value.bytes)
        {
            value.bytes = wrapped.into();
            is_option = true;
        }
        state.stable.insert(to.name.clone(), value);
        Key { name: to.name, is_option }
    }

    /// Whether the stored `bytes` of `record` are an `Option`. `known` is what the group's note or
    /// the program says. In postcard and bincode, some bytes decode in both forms.
    fn is_option(
        &self,
        path: &Path,
        state: &LogState,
        record: Record,
        bytes: &[u8],
        known: Option<bool>,
    ) -> Result<bool, Error> {
        let expects_option = known.unwrap_or(false);
        let Some(types) = self.types else { return Ok(expects_option) };
        let as_bare = (types.read)(record, bytes, false).ok().flatten();
        let as_option = (types.read)(record, bytes, true).ok();
        let (bare, wrapped) = match (as_bare, as_option) {
            (None, None) => return Ok(expects_option),
            (None, Some(_)) => return Ok(true),
            (Some(_), None) => return Ok(false),
            (Some(bare), Some(wrapped)) => (bare, wrapped),
        };
        // In a codec such as JSON, both forms of a value have the same bytes.
        if wrapped.as_ref() == Some(&bare) {
            return Ok(expects_option);
        }
        // A codec that ignores trailing bytes reads nearly every `Option` as a bare value too, but
        // that value then encodes to other bytes.
        if bare.bytes != bytes {
            return Ok(true);
        }
        if let Some(is_option) = known {
            return Ok(is_option);
        }
        let bare_agrees = agrees_with_fields(state, record, &bare);
        let option_agrees = wrapped.is_some_and(|value| agrees_with_fields(state, record, &value));
        if bare_agrees != option_agrees {
            return Ok(option_agrees);
        }
        let what = format!(
            "expected an unambiguous record, but the {} decodes both with and without an \
             `Option`. Specify its key with `redb_key` or `redb_optional_key`",
            word(record)
        );
        Err(Error::refused(path, what))
    }

    /// Notes the key in which a store of raft-rs records a compaction. Only a rollback writes it.
    pub(crate) fn note_compaction_key(&self, state: &mut LogState) {
        if !self.program.is_raft_rs() {
            return;
        }
        let Some(declared) = self.declared(Record::Purged) else { return };
        let in_table = GroupLayout::of(state).map(|layout| layout.find_key(state, &declared.name));
        let name = in_table.as_deref().unwrap_or(declared.name.as_bytes());
        if !GroupLayout::is_answered_otherwise(state, Record::Purged, name) {
            let key = KeyNote::new(name, false);
            state.note = GroupLayout::note_with_key(&state.note, Record::Purged, key);
        }
    }

    pub(crate) fn has_declared(&self, record: Record) -> bool {
        self.declared(record).is_some()
    }
}

/// Whether a decoded `value` of `record` equals the field of `state` that repeats it.
fn agrees_with_fields(state: &LogState, record: Record, value: &Value) -> bool {
    match record {
        Record::Vote => state.hard.term == Some(value.id.term),
        Record::Purged => state.compacted == Some(value.id),
        _ => state.hard.commit == Some(value.id.index),
    }
}

/// What messages call `record`.
pub(crate) fn word(record: Record) -> &'static str {
    match record {
        Record::Vote => "vote",
        Record::Committed => "committed entry",
        Record::Purged => "last purged entry",
        Record::Members => "ConfState",
        _ => "snapshot",
    }
}
