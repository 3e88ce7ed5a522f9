//! The groups of a FastLog come from one store, so what one group has shown about that store holds for all.
//! A group that was created on FastLog has shown nothing, and gets its tables and keys from the others.

use std::collections::BTreeMap;

use crate::api::Store;
use crate::codec::ValueCodec;
use crate::formats::embedded::{GroupLayout, KeyNote, Record};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::note::RedbNote;
use raftlog_model::{GroupId, LogState};

/// The file in a FastLog's directory that keeps the application's tables while the log has no group.
pub const TABLES_FILE: &str = "redb-tables";

/// What the named groups of a FastLog record about the application's redb store.
pub struct Siblings {
    /// The layout and the note of one group that records the tables.
    layout: GroupLayout,
    note: RedbNote,
    /// The key of each record that some group has shown or declared, by its role.
    keys: BTreeMap<&'static str, KeyNote>,
    has_shown_commit: bool,
}

/// Whether a group was created on FastLog. Rows with its name in an older file are from an earlier life.
pub fn is_new_group(group: &GroupId, state: &LogState) -> bool {
    group.name().is_some() && RedbNote::read(&state.note).is_of_new_log()
}

/// Whether this is no Raft group, but only records the tables of a node that has no group. A log has no other
/// place for that. An adapter removes it when it opens the groups.
pub fn stands_for_no_group(group: &GroupId, state: &LogState) -> bool {
    let is_empty = state.bounds.is_none()
        && state.compacted.is_none()
        && state.hard.term.is_none()
        && state.stable.is_empty();
    if group.name().is_some() || !is_empty {
        return false;
    }
    RedbNote::read(&state.note).described.is_some_and(|description| description.names_groups())
}

/// Whether `store` has nothing but a group that [stands for no group](stands_for_no_group).
pub fn records_only_tables(store: &dyn Store) -> bool {
    let group = GroupId::Unnamed;
    store.groups().is_ok_and(|groups| groups == [GroupId::Unnamed])
        && store.state(&group).is_ok_and(|state| stands_for_no_group(&group, &state))
}

impl Siblings {
    /// `None` unless one of the `groups` records tables that have room for further groups.
    pub fn of(groups: impl IntoIterator<Item = (GroupId, LogState)>) -> Option<Siblings> {
        let mut siblings: Option<Siblings> = None;
        for (group, state) in groups {
            if group.name().is_none() && !stands_for_no_group(&group, &state) {
                continue;
            }
            let state = RecordedLayout::for_adapter(&state, ValueCodec::Raw).unwrap_or(state);
            let note = RedbNote::read(&state.note);
            let Some(layout) = GroupLayout::of(&state).filter(|layout| is_model(layout, &note))
            else {
                continue;
            };
            let has_shown_commit = note.has_shown_commit();
            // A new group has only second-hand knowledge.
            let takes_precedence = !note.is_of_new_log();
            let siblings = siblings.get_or_insert_with(|| Siblings {
                layout: layout.clone(),
                note,
                keys: BTreeMap::new(),
                has_shown_commit,
            });
            siblings.has_shown_commit |= has_shown_commit;
            for record in Record::ALL {
                let Some(key) = known_key(&layout, &state, record) else { continue };
                let is_better = match siblings.keys.get(record.role()) {
                    Some(known) if known.shown != key.shown => key.shown,
                    Some(_) => takes_precedence,
                    None => true,
                };
                if is_better {
                    siblings.keys.insert(record.role(), key);
                }
            }
        }
        siblings
    }

    /// Adds to the `state` of one group what only the others have shown, and moves its records to their keys.
    pub fn complete(&self, state: &mut LogState) {
        let Some(old) = GroupLayout::of(state).filter(|own| own.codec() != ValueCodec::RaftLog)
        else {
            return;
        };
        let mut note = RedbNote::read(&state.note);
        let is_new = note.is_of_new_log();
        let gets_tables = !note.has_examples();
        if gets_tables {
            note = self.with_tables(&old, state, note);
        }
        if self.has_shown_commit && !note.has_shown_commit() {
            note.sibling_has_shown_commit = true;
        }
        state.note = note.write();
        let Some(new) = GroupLayout::of(state) else { return };
        for record in Record::ALL {
            let Some(own) = old.key_note(record) else { continue };
            let is_shown = self.keys.get(record.role()).is_some_and(|key| key.shown);
            let is_overruled = is_shown && !old.has_shown(state, record);
            if !is_new && !own.assumed && !is_overruled {
                continue;
            }
            let key = match (self.keys.get(record.role()), &own.name) {
                (Some(shown), _) => shown.clone(),
                // The keys of a table may begin with its label.
                (None, Some(name)) if gets_tables => {
                    KeyNote { name: String::from_utf8(new.key_named(name)).ok(), ..own.clone() }
                }
                (None, _) => continue,
            };
            if key != *own && move_record(&old, state, record, &key).is_some() {
                note.keys.insert(record.role().to_owned(), key);
            }
        }
        // A group that no adapter has opened yet has no keys of its own.
        for (role, key) in self.keys.iter().filter(|_| is_new && old.opaque.is_none()) {
            note.keys.entry((*role).to_owned()).or_insert_with(|| key.clone());
        }
        state.note = note.write();
    }

    /// The `note` of a new group with the tables of the others, and with all that is known about them.
    fn with_tables(&self, own: &GroupLayout, state: &mut LogState, note: RedbNote) -> RedbNote {
        let model = self.note.clone();
        let format = model.format(self.layout.schema);
        let mut schema = own.schema;
        if own.codec() == self.layout.codec() && own.codec() != ValueCodec::Raw {
            schema = self.layout.schema;
            state.schema = Some(schema.name().to_owned());
        }
        let mut note = note.with_format(schema, format);
        note.layout = model.layout;
        if schema.name() != self.layout.schema.name() && model.described.is_none() {
            note.layout = Some(self.layout.tables.clone());
        }
        note.described = model.described;
        note.tables_unknown = model.tables_unknown;
        note.files = model.files;
        note.seen = model.seen;
        note.is_seen_certain = model.is_seen_certain;
        note.purge_mark = model.purge_mark;
        note.opaque_records = model.opaque_records;
        note.snapshot_is_metadata = model.snapshot_is_metadata;
        note.answers = model.answers;
        note.answered_layout = model.answered_layout;
        note.other_tables = model.other_tables.or(note.other_tables);
        note.split_tables = model.split_tables;
        note.split_was_empty = model.split_was_empty;
        note
    }
}

/// Whether a group has come from tables in which another group would have a place too.
fn is_model(layout: &GroupLayout, note: &RedbNote) -> bool {
    let logs = &layout.tables.logs;
    let names_groups =
        logs.key == KeyForm::Pair || logs.names.around.is_some() || note.files.is_some();
    let has_room = note.described.is_some() || !note.tables_unknown && names_groups;
    has_room && note.has_examples() && layout.codec() != ValueCodec::RaftLog
}

/// The key of `record`, unless it is only assumed.
fn known_key(layout: &GroupLayout, state: &LogState, record: Record) -> Option<KeyNote> {
    if let Some(key) = layout.key_note(record) {
        // The purge mark of raft-rs is known only by its name, which proves nothing.
        let is_only_named = record == Record::Purged && layout.is_protobuf();
        let shown = !is_only_named && layout.has_shown(state, record);
        let key = KeyNote { shown, ..key.clone() };
        return Some(key).filter(|key| !key.assumed && key.name.is_some());
    }
    // raft-rs defines no purge mark, so the name alone does not show one.
    if record == Record::Purged && layout.is_protobuf() {
        return None;
    }
    let key = layout.key(state, record);
    let is_option = layout.wraps(state, record).unwrap_or_default();
    state
        .stable
        .contains_key(&key)
        .then(|| KeyNote { shown: true, ..KeyNote::new(&key, is_option) })
}

/// Moves the value of `record`, if it has one, to the key `to`. `None` if it cannot get the form of that key.
fn move_record(
    layout: &GroupLayout,
    state: &mut LogState,
    record: Record,
    to: &KeyNote,
) -> Option<()> {
    let name = to.name.clone()?.into_bytes();
    let from = layout.key(state, record);
    let Some(mut value) = state.stable.get(&from).cloned() else { return Some(()) };
    let is_option = layout.key_note(record).is_some_and(|key| key.option);
    if is_option && !to.option {
        return None;
    }
    if to.option && !is_option {
        value = layout.in_option(layout.whole_record(state, record)?).ok()?;
    }
    state.stable.remove(&from);
    state.stable.insert(name, value);
    Some(())
}
