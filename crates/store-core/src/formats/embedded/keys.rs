//! The names under which a program keeps its records.

use crate::api::{Store, StoreError};
use crate::codec::ValueCodec;
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::other_tables::LogView;
use crate::formats::redb::schemas;
use raftlog_model::{GroupId, LogState, SharedBytes};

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
}

impl NamedKey {
    /// The key `name` has this role.
    pub fn new(role: KeyRole, name: &str) -> NamedKey {
        NamedKey { role, name: name.to_owned() }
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
}

impl GroupLayout {
    /// Whether a record has a key in which a reader of the redb file would not look for it.
    pub(super) fn has_unusual_key(&self, state: &LogState) -> bool {
        let is_unusual =
            |record| Record::of(&self.key(state, record), &self.tables.confs) != Some(record);
        Record::ALL.into_iter().any(|record| self.key_note(record).is_some() && is_unusual(record))
    }
}

/// Shows a FastLog whose groups have these keys.
///
/// # Errors
/// If the state of a group cannot be read.
pub fn with_keys<'s>(store: &'s dyn Store, keys: &[NamedKey]) -> Result<LogView<'s>, StoreError> {
    LogView::new(store, |group, mut state| {
        for NamedKey { role, name } in keys {
            let Some(layout) = GroupLayout::in_store(&state, store, group) else { break };
            let (mut note, key) = (RedbNote::read(&state.note), layout.find_key(&state, name));
            let mut option = false;
            if let KeyRole::Record(record) = *role {
                let noted = layout.key_note(record).map(|key| key.option);
                option = noted.or(layout.wraps(&state, record)).unwrap_or_default();
                if let Some(value) = state.stable.remove(&layout.key(&state, record)) {
                    state.stable.insert(key.clone(), value);
                }
            }
            match role {
                KeyRole::Other => note.unrelated.push(String::from_utf8_lossy(&key).into_owned()),
                _ => _ = note.keys.insert(role.as_str().to_owned(), KeyNote::new(&key, option)),
            }
            state.note = note.write();
        }
        state
    })
}

/// The records that go back to redb under their documented names, because nothing has shown the
/// program's own: the role and the name of each.
///
/// # Errors
/// If the groups cannot be listed.
pub fn assumed_keys(store: &dyn Store) -> Result<Vec<(&'static str, String)>, StoreError> {
    let of_group = |group: &GroupId| {
        let state = store.state(group).ok()?;
        let layout = GroupLayout::in_store(&state, store, group)?;
        let is_openraft = layout.codec().is_of_openraft();
        let is_assumed = |record: &Record| {
            let has_key = state.stable.contains_key(&layout.key(&state, *record));
            let has_field = match record {
                Record::Vote => state.hard.term.is_some() && layout.codec() != ValueCodec::RaftLog,
                Record::Committed => state.hard.commit.is_some() && is_openraft,
                Record::Purged => state.compacted.is_some() && is_openraft,
                Record::Members | Record::Snapshot => false,
            };
            match layout.key_note(*record) {
                Some(key) => key.assumed && (has_key || has_field),
                None => !has_key && has_field && layout.writes_records() && !layout.schema.known,
            }
        };
        let name = |record| String::from_utf8_lossy(&layout.key(&state, record)).into_owned();
        let records = Record::ALL.into_iter().filter(is_assumed);
        Some(records.map(|record| (record.role(), name(record))).collect::<Vec<_>>())
    };
    let mut found: Vec<_> = store.groups()?.iter().filter_map(of_group).flatten().collect();
    found.sort();
    found.dedup();
    Ok(found)
}
