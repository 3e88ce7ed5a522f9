//! The names under which a program keeps its records.

use crate::api::Names;
use crate::formats::embedded::{GroupLayout, Record, raft_rs};
use crate::formats::redb::layout::{KeyForm, RecordTables, ValueForm};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::other_tables::StateFile;
use crate::formats::redb::schemas;
use crate::formats::redb::words::{Topic, boundary_of};
use raftlog_model::{LogId, LogState, SharedBytes};

/// What a key of a program's redb store holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyRole {
    /// One of the records of the log.
    Record(Record),
    /// The index of the first entry.
    FirstIndex,
    /// The index of the last entry.
    LastIndex,
    /// Nothing that depends on the log.
    Other,
}

impl KeyRole {
    /// Every role.
    pub fn all() -> impl Iterator<Item = KeyRole> {
        let others = [KeyRole::FirstIndex, KeyRole::LastIndex, KeyRole::Other];
        Record::ALL.into_iter().map(KeyRole::Record).chain(others)
    }

    /// The word for the role.
    pub fn as_str(self) -> &'static str {
        match self {
            KeyRole::Record(record) => record.role(),
            KeyRole::FirstIndex => "first-index",
            KeyRole::LastIndex => "last-index",
            KeyRole::Other => "other",
        }
    }
}

/// What the operator says about a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedKey {
    role: KeyRole,
    name: String,
    is_option: bool,
}

impl NamedKey {
    /// The key `name` has this role.
    pub fn new(role: KeyRole, name: &str) -> NamedKey {
        NamedKey { role, name: name.to_owned(), is_option: false }
    }

    /// The key `name` holds `record` in an `Option`.
    pub fn optional(record: Record, name: &str) -> NamedKey {
        NamedKey { is_option: true, ..NamedKey::new(KeyRole::Record(record), name) }
    }
}

#[doc(hidden)]
impl GroupLayout {
    /// What the group's note says about the key of a record.
    pub fn key_note(&self, record: Record) -> Option<&KeyNote> {
        self.keys.get(record.role())
    }

    /// The key that the known project `schema` has for a record.
    pub fn key_of_project(schema: &str, record: Record) -> Option<KeyNote> {
        // Programs with the same tables encode their snapshots differently.
        if record == Record::Snapshot {
            return None;
        }
        let layout = GroupLayout::new(schemas::named(schema).filter(|one| one.known)?, &[]);
        Some(KeyNote::new(&layout.key(&LogState::default(), record), layout.usually_wraps(record)))
    }

    /// The stable key of the row `name`, in whichever table of the group it is.
    pub fn find_key(&self, state: &LogState, name: &str) -> Vec<u8> {
        let is_row = |key: &&Vec<u8>| {
            self.tables.confs.iter().any(|table| table.row_key(key) == Some(name.as_bytes()))
        };
        state.stable.keys().find(is_row).cloned().unwrap_or_else(|| self.key_named(name))
    }

    /// Whether the program has stored anything that raftlog's codec does not read. `None` until an
    /// adapter has looked.
    pub fn is_opaque(&self) -> Option<bool> {
        self.opaque
    }

    /// Returns the `note` of a group with the key of a record.
    pub fn note_with_key(note: &[u8], record: Record, key: KeyNote) -> SharedBytes {
        let mut note = RedbNote::read(note);
        note.keys.insert(record.role().to_owned(), key);
        note.write()
    }

    /// Returns the `note` of a group with the answer to [`GroupLayout::is_opaque`].
    pub fn note_with_opaque(note: &[u8], is_opaque: bool) -> SharedBytes {
        let mut note = RedbNote::read(note);
        note.opaque = Some(is_opaque);
        note.write()
    }

    /// The number of groups that were imported together with this one, including itself.
    #[doc(hidden)]
    pub fn imported_groups(state: &LogState) -> Option<usize> {
        RedbNote::read(&state.note).imported_groups
    }

    /// Records that number.
    #[doc(hidden)]
    pub fn set_imported_groups(state: &mut LogState, count: usize) {
        let mut note = RedbNote::read(&state.note);
        note.imported_groups = Some(count);
        state.note = note.write();
    }
}

impl GroupLayout {
    /// Whether a record has a key in which a reader of the redb file would not look for it.
    pub(super) fn has_unusual_key(&self, state: &LogState) -> bool {
        let is_unusual = |record| {
            let key = self.key(state, record);
            let usual = Record::of(&key, &self.tables.confs);
            if record == Record::Purged && self.is_protobuf() {
                // The purge mark of raft-rs may be the metadata of a snapshot.
                let is_found = usual.is_none() && boundary_of(&key) == Some(Topic::Purge);
                return !is_found && usual != Some(Record::Snapshot);
            }
            usual != Some(record) && self.unusual_key(state, record) != Some(&key)
        };
        Record::ALL.into_iter().any(|record| self.key_note(record).is_some() && is_unusual(record))
    }
}

impl NamedKey {
    pub(super) fn is_of(&self, record: Record) -> bool {
        self.role == KeyRole::Record(record)
    }

    /// Writes the role into the note of a group, and moves the value of a record to this key. `layout`
    /// is `None` for a group without an adapter, whose layout file names its records.
    pub(super) fn apply(
        &self,
        state: &mut LogState,
        layout: Option<GroupLayout>,
        file: Option<&StateFile>,
    ) -> Result<(), String> {
        let (NamedKey { role, name, is_option }, mut note) = (self, RedbNote::read(&state.note));
        let key = layout.as_ref().map(|layout| layout.find_key(state, name));
        match (*role, layout.zip(key)) {
            (KeyRole::Other, found) => {
                let key = found.map(|(_, key)| String::from_utf8_lossy(&key).into_owned());
                note.unrelated.extend(key.into_iter().chain([name.clone()]));
            }
            (_, None) => {
                let role = role.as_str();
                return Err(format!(
                    "its records are described by a layout, so a key cannot be given the role {role}"
                ));
            }
            (KeyRole::Record(record), Some((layout, key))) => {
                let key = layout.key_in_table(name, state, file, &mut note).unwrap_or(key);
                let noted = layout.key_note(record).map(|key| key.option);
                let option = noted.or(layout.wraps(state, record)).unwrap_or_default();
                let bare = layout.whole_record(state, record).filter(|_| *is_option && !option);
                let was_bare = !option && note.seen.iter().any(|it| it.role == record.role());
                let replaced = state.stable.get(&key).map(|it| &*it.bytes);
                if *is_option && was_bare && layout.shows_options()
                    || key != layout.key(state, record)
                        && replaced.is_some_and(|old| !layout.was_record(record, old, &note))
                {
                    return Err(not_reproduced(&key));
                }
                let wrapped = bare.map(|bare| layout.in_option(bare)).transpose()?;
                if let Some(value) = state.stable.remove(&layout.key(state, record)) {
                    state.stable.insert(key.clone(), wrapped.unwrap_or(value));
                }
                let option = option || *is_option;
                note.keys.insert(role.as_str().to_owned(), KeyNote::new(&key, option));
            }
            (_, Some((_, key))) => {
                note.keys.insert(role.as_str().to_owned(), KeyNote::new(&key, false));
            }
        }
        state.note = note.write();
        Ok(())
    }
}

pub(super) fn not_reproduced(key: &[u8]) -> String {
    format!("raftlog's encoder does not reproduce the original record \"{}\"", key.escape_ascii())
}

impl GroupLayout {
    /// Whether raftlog would have written `old` as this log id at the conversion.
    fn was_record(&self, record: Record, old: &[u8], note: &RedbNote) -> bool {
        if self.is_protobuf() {
            return !raft_rs::is_opaque(record, old);
        }
        let ((first, last), (term, _)) =
            note.left_with.zip(note.left_terms).unwrap_or(((0, u64::MAX), (u64::MAX, 0)));
        let was_in_log =
            |id: LogId| id.term.0 <= term && (first.saturating_sub(1)..=last).contains(&id.index.0);
        let is_id =
            matches!(record, Record::Committed | Record::Purged) && self.codec().is_of_openraft();
        !is_id
            || self.opaque == Some(true)
            || self.reproduces(record, old)
                && self.codec().log_id(old).flatten().is_none_or(was_in_log)
    }

    /// The stable key for a `name` of the form `TABLE/KEY`. A table that only `file` has becomes one of
    /// the log, in `note`. `None` if the name does not begin with a table.
    fn key_in_table(
        &self,
        name: &str,
        state: &LogState,
        file: Option<&StateFile>,
        note: &mut RedbNote,
    ) -> Option<Vec<u8>> {
        let (table, row) = name.split_once('/')?;
        if let Some(own) = self.tables.confs.iter().find(|it| it.names.pattern() == table) {
            // Some programs begin each key with the name of its table.
            let prefix = [table.as_bytes(), b"/"].concat();
            let is_prefix =
                own.label.is_empty() && state.stable.keys().any(|it| it.starts_with(&prefix));
            return (!is_prefix).then(|| own.stable_key(row.as_bytes()));
        }
        let found = file?.table(table)?;
        let (key, value) = KeyForm::of(found).zip(ValueForm::of(found))?;
        let (names, label) = (Names::of_pattern(table), table.to_owned().into());
        let (own, mut tables) = (RecordTables { names, key, value, label }, self.tables.clone());
        let stable_key = own.stable_key(row.as_bytes());
        tables.confs.to_mut().insert(0, own);
        note.layout = Some(tables);
        Some(stable_key)
    }
}
