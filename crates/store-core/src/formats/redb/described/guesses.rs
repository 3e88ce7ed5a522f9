//! The section `[guessed]` of a layout. It repeats each field that raftlog has only guessed, with its value. A
//! guess is open until the user changes that field, or deletes its line. No command writes by an open guess.
//!
//! Five things are guessed:
//!
//! - The fields that a doubt of the search is about ([`Guesses::add_subject`]).
//! - That numbers are varints, while bincode 2 would have written the same bytes ([`Guesses::add_varints`]).
//! - That a number without a name beside the term is the commit index, while it always equals the last
//!   index ([`RecordedLayout::doubt_commit`]).
//! - Which of two numbers is the term, if an earlier release has chosen one
//!   ([`RecordedLayout::ambiguous_term`]).
//! - That a row without fields, in a table with records of the log, has no role
//!   ([`RecordedLayout::is_unknown`]).

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::api::{RedbSchema, StoreError};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::parts::Part;
use crate::formats::redb::described::reading::{Given, Subject, depends_on_vote};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::{SoleKey, is_independent_of_log};
use crate::formats::redb::words::topic;
use raftlog_model::{LogState, StableMap};

/// The place of the fields of `[log]`. The place of a record is `TABLE/KEY`.
const LOG: &str = "log";
/// With the value [`NO_ROLE`], the guess that a record has nothing to do with the log.
const ROLE: &str = "role";
const NO_ROLE: &str = "none";

/// The guessed values, by their place and their name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guesses(BTreeMap<String, BTreeMap<String, String>>);

impl Guesses {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add(&mut self, place: &str, name: &str, value: String) {
        self.0.entry(place.to_owned()).or_default().insert(name.to_owned(), value);
    }

    pub(super) fn add_field(&mut self, record: &Record, role: Role) {
        if let Some(field) = record.fields.get(&role).filter(|field| !field.is_unknown()) {
            self.add(&record.name(), role.as_str(), field.to_string());
        }
    }

    /// Adds the fields of `layout` that a doubt about `subject` leaves unproven.
    pub(super) fn add_subject(&mut self, layout: &LogLayout, subject: &Subject) {
        let names_in_log: &[&str] = match subject {
            Subject::Keys | Subject::Emptiness => &["key"],
            Subject::Terms => &["term", "leader"],
            Subject::Vote | Subject::Record(_) => &[],
        };
        for name in names_in_log {
            if let Some(value) = layout.value_at(LOG, name) {
                self.add(LOG, name, value);
            }
        }
        for record in &layout.records {
            let has_vote = record.has_term_or_vote();
            for (role, field) in &record.fields {
                let is_meant = match subject {
                    Subject::Vote => depends_on_vote(*role, field, has_vote),
                    Subject::Record(key) => *key == record.stable_key(),
                    _ => false,
                };
                if is_meant {
                    self.add_field(record, *role);
                }
            }
        }
    }

    /// Adds the fields of `layout` that postcard and bincode 2 would write differently.
    pub(super) fn add_varints(&mut self, layout: &LogLayout) {
        for record in &layout.records {
            for (role, field) in &record.fields {
                if field.in_bincode() != *field {
                    self.add_field(record, *role);
                }
            }
        }
    }

    /// Whether it is only a guess that `record` has no role.
    fn has_role_of(&self, record: &Record) -> bool {
        self.0.get(&record.name()).is_some_and(|names| names.contains_key(ROLE))
    }

    /// Whether the field `name` of `[log]` is a guess.
    pub(super) fn has_field_of_log(&self, name: &str) -> bool {
        self.0.get(LOG).is_some_and(|names| names.contains_key(name))
    }

    /// The guessed field with this `role` in `record`.
    pub(super) fn field(&self, record: &Record, role: Role) -> Option<Field> {
        Field::try_from(self.0.get(&record.name())?.get(role.as_str())?.clone()).ok()
    }

    fn all(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.0.iter().flat_map(|(place, names)| {
            names.iter().map(move |(name, value)| (place.as_str(), name.as_str(), value.as_str()))
        })
    }

    /// The guessed fields, for a message.
    pub(super) fn names_of_fields(&self) -> Vec<String> {
        let fields = self.all().filter(|(_, name, _)| *name != ROLE);
        fields.map(|(place, name, _)| format!("`{name}` of {}", place.escape_debug())).collect()
    }

    /// The lines of the section after its heading. `quoted` makes a string of TOML.
    pub(super) fn lines(&self, quoted: fn(&str) -> String) -> Vec<String> {
        self.all()
            .map(|(place, name, value)| format!("{}.{name} = {}", quoted(place), quoted(value)))
            .collect()
    }
}

impl LogLayout {
    /// The value that a line of `[guessed]` with this `place` and `name` is about.
    fn value_at(&self, place: &str, name: &str) -> Option<String> {
        if place == LOG {
            let field = match name {
                "key" => return Some(self.log.key.clone()),
                "term" => &self.log.term,
                "leader" => &self.log.leader,
                _ => return None,
            };
            return field.as_ref().map(Field::to_string);
        }
        let record = self.record(place.as_bytes())?;
        if name == ROLE {
            return record.fields.is_empty().then(|| NO_ROLE.to_owned());
        }
        let (_, field) = record.fields.iter().find(|(role, _)| role.as_str() == name)?;
        Some(field.to_string())
    }

    /// The guesses that the user has neither confirmed nor corrected.
    pub(super) fn open_guesses(&self) -> Guesses {
        let mut open = Guesses::default();
        for (place, name, value) in self.guessed.all() {
            if self.value_at(place, name).as_deref() == Some(value) {
                open.add(place, name, value.to_owned());
            }
        }
        open
    }

    /// Whether this layout has an open guess about a field. A record without a role does not count.
    #[doc(hidden)]
    pub fn has_guessed_fields(&self) -> bool {
        !self.open_guesses().names_of_fields().is_empty()
    }

    /// Refuses the layout file in `schema` for a command that writes, if it has an open guess.
    ///
    /// # Errors
    /// `Refused`.
    #[doc(hidden)]
    pub fn refuse_guesses_in(schema: &RedbSchema) -> Result<(), StoreError> {
        let Some(Given { layout, file: Some(file), .. }) = Given::in_schema(schema) else {
            return Ok(());
        };
        let lines = layout.open_guesses().lines(|text| format!("{text:?}"));
        if lines.is_empty() {
            return Ok(());
        }
        Err(StoreError::Refused {
            path: Path::new(&file).to_owned(),
            what: format!("this layout still has guesses: {}", lines.join("; ")),
            next_step: "compare each line under [guessed] with the application's source; if the guess is \
                wrong, correct the field below; then delete the line to mark it as checked, and run this \
                command again"
                .to_owned(),
        })
    }
}

impl RecordedLayout {
    /// The record in which a number without a name is taken for the commit index, although it also equals
    /// the last index in each group that has both. `groups` has the records and the last index of each group.
    fn ambiguous_commit<'g>(
        &self,
        groups: impl IntoIterator<Item = (&'g StableMap, Option<u64>)>,
    ) -> Option<&Record> {
        let (record, field) = self.layout.fields(Role::Commit).next()?;
        let is_positional = !field.is_named() && record.has(Role::CurrentTerm);
        if !is_positional || field.is_unknown() || self.library().is_some() {
            return None;
        }
        let mut ambiguous = None;
        for (stable, last) in groups {
            if let Some(last) = last
                && let Some(commit) = self.records(stable).number(Role::Commit)
            {
                if commit != last {
                    return None;
                }
                ambiguous = Some(record);
            }
        }
        ambiguous
    }

    /// Keeps the field of an [ambiguous commit index](Self::ambiguous_commit) only as a guess.
    pub(super) fn doubt_commit<'g>(
        &mut self,
        groups: impl IntoIterator<Item = (&'g StableMap, Option<u64>)>,
    ) {
        let Some(record) = self.ambiguous_commit(groups).cloned() else { return };
        self.guessed.add_field(&record, Role::Commit);
        for own in self.layout.records.iter_mut().filter(|own| **own == record) {
            own.fields.insert(Role::Commit, Field::unknown());
        }
    }

    /// Like [`Self::doubt_commit`], for the group of a FastLog with this `state`, whose log left redb with
    /// this `last` index. Release 0.9.0 recorded such a field as a fact.
    pub(super) fn doubt_commit_of_earlier_release(&mut self, state: &LogState, last: Option<u64>) {
        // If there are several groups, another group may have proven the field.
        if !self.is_declared()
            && !self.names_groups()
            && RedbNote::read(&state.note).files.is_none()
        {
            self.doubt_commit([(&state.stable, last)]);
        }
    }

    pub(in crate::formats::redb) fn has_record_of_log_in(&self, table: &str) -> bool {
        self.layout.records.iter().any(|record| record.is_of_log() && record.table == table)
    }

    /// Whether the row `key` of `table` is among the records of the log. In the table of the entries, a prefix
    /// such as `meta/` sets these records apart from the state machine.
    pub(in crate::formats::redb) fn is_beside_vote(&self, table: &str, key: &[u8]) -> bool {
        fn prefix(key: &[u8]) -> Option<&[u8]> {
            key.get(..key.iter().position(|byte| b"/:".contains(byte))?)
        }
        self.layout.records.iter().any(|record| {
            record.table == table
                && record.is_of_log()
                && (table != self.layout.log.table || prefix(record.key.as_bytes()) == prefix(key))
        })
    }

    /// The key of the term, if the name of its table, and not that key, says what the record is.
    pub(in crate::formats::redb) fn sole_key_of_vote(&self) -> Option<SoleKey> {
        let record = self.layout.record_with(Role::CurrentTerm)?;
        let key = self.key_pattern(&record.table, &record.key)?;
        if topic(&record.key).is_some() {
            return None;
        }
        Some(if key.has_group() {
            SoleKey::Group
        } else {
            SoleKey::Fixed(record.key.clone().into())
        })
    }

    /// Whether `record` is in a table with records of the log, and neither the user, a library nor its name
    /// explains it.
    pub(in crate::formats::redb) fn is_unknown(&self, record: &Record) -> bool {
        let is_declared = self.is_declared() && !self.guessed.has_role_of(record);
        record.fields.is_empty()
            && !is_declared
            && self.has_record_of_log_in(&record.table)
            && !self.is_of_raft_rs(record)
            && !is_independent_of_log(record.key.as_bytes())
    }

    /// Whether a `record` of the log has a number among these `parts` that nothing explains.
    pub(in crate::formats::redb) fn has_unknown_member(
        &self,
        record: &Record,
        parts: &[Part<'_>],
    ) -> bool {
        let is_unknown = |part: &Part<'_>| {
            part.is_named_number()
                && !part.path.iter().any(|name| is_independent_of_log(name.as_bytes()))
        };
        record.is_of_log() && !self.is_declared() && parts.iter().any(is_unknown)
    }

    /// Whether a layout file with a guessed field reads the log.
    pub(super) fn reads_by_guess(&self) -> bool {
        let layout = LogLayout { guessed: self.guessed.clone(), ..self.layout.clone() };
        layout.has_guessed_fields()
    }

    pub(in crate::formats::redb) fn has_guessed_field_in(&self, record: &Record) -> bool {
        let names = self.guessed.0.get(&record.name());
        names.is_some_and(|names| names.keys().any(|name| name != ROLE))
    }

    /// Writes the guesses of this description into the `printed` layout, and returns a line for each.
    pub(super) fn mark_guesses_in(&self, printed: &mut LogLayout) -> Vec<String> {
        let mut doubts = Vec::new();
        for record in &mut printed.records {
            if let Some(field) = self.guessed.field(record, Role::Commit) {
                record.fields.insert(Role::Commit, field);
                printed.guessed.add_field(record, Role::Commit);
                doubts.push(format!(
                    "the field guessed as `commit` in the {} equals the last index. If the application \
                     stores its last index there, rename `commit` to `last_index` in the layout",
                    record.words()
                ));
            }
            if self.guessed.field(record, Role::CurrentTerm).is_some() {
                printed.guessed.add_field(record, Role::CurrentTerm);
                doubts.push(format!(
                    "the field guessed as `current_term` in the {} may be another number, such as a \
                     version",
                    record.words()
                ));
            }
            if self.is_unknown(record) {
                printed.guessed.add(&record.name(), ROLE, NO_ROLE.to_owned());
                doubts.push(format!(
                    "raftlog does not know what the {} means, so a rollback writes it back unchanged. \
                     Check that the application does not derive it from its log, because it would then be \
                     outdated",
                    record.words()
                ));
            }
        }
        doubts
    }
}
