//! The names under which a program keeps its records.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::api::Names;
use crate::formats::embedded::guesses::meaning;
use crate::formats::embedded::{GroupLayout, Record, raft_rs};
use crate::formats::redb::described::Field;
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
    /// In place of a key: what the record of the vote holds in a term without a vote.
    NoVote,
}

impl KeyRole {
    /// Every role.
    pub fn all() -> impl Iterator<Item = KeyRole> {
        let others = [KeyRole::FirstIndex, KeyRole::LastIndex, KeyRole::Other, KeyRole::NoVote];
        Record::ALL.into_iter().map(KeyRole::Record).chain(others)
    }

    /// The word for the role.
    pub fn as_str(self) -> &'static str {
        match self {
            KeyRole::Record(record) => record.role(),
            KeyRole::FirstIndex => "first-index",
            KeyRole::LastIndex => "last-index",
            KeyRole::Other => "other",
            KeyRole::NoVote => "no-vote",
        }
    }
}

/// In place of a name, this says that the application does not store the record.
const NO_KEY: &str = "none";
const OPTIONAL: &str = "optional-";

/// What the operator says about a key. Its text is `ROLE=NAME`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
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

    fn names_key(&self) -> bool {
        self.name != NO_KEY && self.role != KeyRole::NoVote
    }

    /// What these `answers` declare as "no vote", in the form that a field of a layout has for it.
    pub(crate) fn no_vote_in(answers: &[NamedKey]) -> Option<u128> {
        Field::none_named(&answers.iter().rfind(|answer| answer.role == KeyRole::NoVote)?.name)
    }

    /// Adds the `new` answers to the `known` ones. Each replaces an earlier one for its role or its key.
    pub(crate) fn add_all(known: &mut Vec<NamedKey>, new: &[NamedKey]) {
        for key in new {
            if known.contains(key) {
                continue;
            }
            known.retain(|old| {
                let has_same_role = old.role == key.role && key.role != KeyRole::Other;
                let has_same_name = old.name == key.name && old.names_key() && key.names_key();
                !has_same_role && !has_same_name
            });
            known.push(key.clone());
        }
    }
}

impl fmt::Display for NamedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let optional = if self.is_option { OPTIONAL } else { "" };
        write!(f, "{optional}{}={}", self.role.as_str(), self.name)
    }
}

impl FromStr for NamedKey {
    type Err = String;

    fn from_str(text: &str) -> Result<NamedKey, String> {
        let (word, name) = text.split_once('=').unwrap_or((text, ""));
        let optional = word.strip_prefix(OPTIONAL);
        let role = KeyRole::all().find(|role| role.as_str() == optional.unwrap_or(word));
        match (role, optional) {
            (Some(KeyRole::NoVote), None) if Field::none_named(name).is_none() => {
                Err("expected absent, null, empty or a number after no-vote=".to_owned())
            }
            (Some(role), None) if !name.is_empty() => Ok(NamedKey::new(role, name)),
            (Some(KeyRole::Record(record)), Some(_)) if !name.is_empty() => {
                Ok(NamedKey::optional(record, name))
            }
            _ => {
                let roles = Vec::from_iter(KeyRole::all().map(KeyRole::as_str));
                Err(format!("expected ROLE=NAME, where ROLE is one of {}", roles.join(", ")))
            }
        }
    }
}

impl TryFrom<String> for NamedKey {
    type Error = String;

    fn try_from(text: String) -> Result<NamedKey, String> {
        text.parse()
    }
}

impl From<NamedKey> for String {
    fn from(key: NamedKey) -> String {
        key.to_string()
    }
}

#[doc(hidden)]
impl GroupLayout {
    /// What the group's note says about the key of a record.
    pub fn key_note(&self, record: Record) -> Option<&KeyNote> {
        self.keys.get(record.role())
    }

    /// Whether the tables of the group are those of a redb file, and not only the usual ones.
    pub fn has_known_tables(&self, state: &LogState) -> bool {
        state.schema.is_some() && !RedbNote::read(&state.note).tables_unknown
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
    /// Whether this says that the application does not store `record`.
    pub(crate) fn denies(&self, record: Record) -> bool {
        self.role == KeyRole::Record(record) && self.name == NO_KEY
    }

    pub(super) fn has_role(&self, role: &str) -> bool {
        self.role.as_str() == role
    }

    pub(super) fn names_table_of(&self, record: Record) -> bool {
        self.role == KeyRole::Record(record) && self.name.contains('/')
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
            // The layout takes this answer from the note.
            (KeyRole::NoVote, _) => return Ok(()),
            (KeyRole::Other, found) => {
                let key = found.map(|(_, key)| String::from_utf8_lossy(&key).into_owned());
                note.unrelated.extend(key.into_iter().chain([name.clone()]));
            }
            (KeyRole::Record(record), _) if self.denies(record) => {
                return refuse_denial(record, &note);
            }
            (_, None) => {
                let role = role.as_str();
                return Err(format!(
                    "its records are described by a layout, so a key cannot be given the role {role}"
                ));
            }
            (KeyRole::Record(record), Some((layout, key))) => {
                let in_table = layout.key_in_table(name, state, file, &mut note);
                if in_table.is_none() {
                    layout.refuse_unknown_table(name, state, &note)?;
                }
                let key = in_table.unwrap_or(key);
                if let Some(seen) = layout.seen_key(state, record).filter(|seen| *seen != key) {
                    return Err(format!(
                        "the old file has {} under the key \"{}\", and not under \"{name}\"",
                        meaning(record),
                        seen.escape_ascii()
                    ));
                }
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

/// Refuses the answer that an application does not store `record`, if that cannot be true.
fn refuse_denial(record: Record, note: &RedbNote) -> Result<(), String> {
    if !matches!(record, Record::Purged | Record::Committed) {
        return Err(format!("a rollback cannot leave out {}", meaning(record)));
    }
    // A field that raftlog could not read has got its role by a guess.
    if note.described.as_ref().is_some_and(|description| !description.has_known_field(record)) {
        return Ok(());
    }
    match note.seen.iter().find(|place| place.role == record.role()) {
        Some(place) => Err(format!("the old file has {} in {place}", meaning(record))),
        None => Ok(()),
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

    /// Refuses a `name` that begins like `TABLE/KEY`, although the old file has neither such a table nor a key
    /// with that prefix.
    fn refuse_unknown_table(
        &self,
        name: &str,
        state: &LogState,
        note: &RedbNote,
    ) -> Result<(), String> {
        let Some((table, _)) = name.split_once('/') else { return Ok(()) };
        let prefix = format!("{table}/");
        let has_prefix = |key: &Vec<u8>| {
            let mut rows = self.tables.confs.iter().filter_map(|it| it.row_key(key));
            rows.any(|row| row.starts_with(prefix.as_bytes()))
        };
        if note.seen.is_empty() || state.stable.keys().any(has_prefix) {
            return Ok(());
        }
        let tables = self.tables_for_records().join(" or ");
        Err(format!("the old file has no table \"{table}\"; in TABLE/KEY, TABLE is {tables}"))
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
