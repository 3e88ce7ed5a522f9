//! The section `[guessed]` of a layout. It repeats each field that raftlog has only guessed, with its value. A
//! guess is open until the user changes that field, or deletes its line. No command writes by an open guess.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::api::{RedbSchema, StoreError};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::parts::Part;
use crate::formats::redb::described::reading::{Given, Subject};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::Records;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::{SoleKey, is_independent_of_log};
use crate::formats::redb::words::topic;
use raftlog_model::{LogState, StableMap};

/// The place of the fields of `[log]`. That of a record is `TABLE/KEY`.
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
            let has_vote = record.fields.keys().any(|role| role.is_term_or_vote());
            for (role, field) in &record.fields {
                let is_meant = match subject {
                    // The position of a field rests on those of the others in its record.
                    Subject::Vote => role.is_term_or_vote() || has_vote && !field.is_named(),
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
            for (role, _) in record.fields.iter().filter(|(_, field)| field.in_bincode() != **field)
            {
                self.add_field(record, *role);
            }
        }
    }

    pub(super) fn has_field_in(&self, record: &Record) -> bool {
        self.0.get(&record.name()).is_some_and(|names| names.keys().any(|name| name != ROLE))
    }

    pub(super) fn has_role_of(&self, record: &Record) -> bool {
        self.0.get(&record.name()).is_some_and(|names| names.contains_key(ROLE))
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
    pub(super) fn lines(&self, quoted: &dyn Fn(&str) -> String) -> Vec<String> {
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

    /// Whether this layout has an open guess about a field. A record that merely has no role is none.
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
        let lines = layout.open_guesses().lines(&|text| format!("{text:?}"));
        if lines.is_empty() {
            return Ok(());
        }
        Err(StoreError::Refused {
            path: Path::new(&file).to_owned(),
            what: format!("this layout still has guesses: {}", lines.join("; ")),
            next_step: "compare each line under [guessed] with the application's source; delete the \
                line if the guess is right, and otherwise correct the field below; then run this command again"
                .to_owned(),
        })
    }
}

impl RecordedLayout {
    /// The record in which a number without a name is taken for the commit index, although it is the last
    /// index of each group too. `groups` has the records and the last index of each.
    fn ambiguous_commit(&self, groups: &[(&StableMap, Option<u64>)]) -> Option<&Record> {
        let (record, field) = self.layout.fields(Role::Commit).next()?;
        let is_positional = !field.is_named() && record.fields.contains_key(&Role::CurrentTerm);
        if !is_positional || field.is_unknown() || self.library().is_some() {
            return None;
        }
        let mut is_ambiguous = false;
        for (stable, last) in groups {
            let number = Records { description: self, stable }.number(Role::Commit);
            match (number, *last) {
                (Some(number), Some(last)) if number != last => return None,
                (Some(_), Some(_)) => is_ambiguous = true,
                _ => {}
            }
        }
        is_ambiguous.then_some(record)
    }

    /// Keeps the field of an [ambiguous commit index](Self::ambiguous_commit) only as a guess.
    pub(super) fn doubt_commit(&mut self, groups: &[(&StableMap, Option<u64>)]) {
        let Some(record) = self.ambiguous_commit(groups).cloned() else { return };
        self.guessed.add_field(&record, Role::Commit);
        for own in self.layout.records.iter_mut().filter(|own| **own == record) {
            own.fields.insert(Role::Commit, Field::unknown());
        }
    }

    /// The same for the group of a FastLog with this `state`, whose log left redb with this `last` index.
    /// Release 0.9.0 has recorded such a field as a fact. Of several groups, another may have proven it.
    pub(super) fn doubt_commit_of_earlier_release(&mut self, state: &LogState, last: Option<u64>) {
        let is_declared = self.is_confirmed || self.is_corrected;
        if !is_declared && !self.names_groups() && RedbNote::read(&state.note).files.is_none() {
            self.doubt_commit(&[(&state.stable, last)]);
        }
    }

    pub(in crate::formats::redb) fn has_record_of_log_in(&self, table: &str) -> bool {
        self.layout.records.iter().any(|record| record.is_of_log() && record.table == table)
    }

    /// Whether the row `key` of `table` is among the records of the log. In the table of the entries, a prefix
    /// such as `meta/` sets those apart from the state machine.
    pub(in crate::formats::redb) fn is_beside_vote(&self, table: &str, key: &[u8]) -> bool {
        fn prefix(key: &[u8]) -> Option<&[u8]> {
            key.get(..key.iter().position(|byte| b"/:".contains(byte))?)
        }
        let is_beside = |record: &Record| {
            table != self.layout.log.table || prefix(record.key.as_bytes()) == prefix(key)
        };
        let mut records = self.layout.records.iter().filter(|record| record.table == table);
        records.any(|record| record.is_of_log() && is_beside(record))
    }

    /// The key of the term, if the name of its table, and not that key, says what the record is.
    pub(in crate::formats::redb) fn sole_key_of_vote(&self) -> Option<SoleKey> {
        let (record, _) = self.layout.fields(Role::CurrentTerm).next()?;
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

    /// Whether `record` is a row beside the vote of which nobody has said what it is.
    pub(in crate::formats::redb) fn is_unknown(&self, record: &Record) -> bool {
        let is_declared =
            (self.is_confirmed || self.is_corrected) && !self.guessed.has_role_of(record);
        record.fields.is_empty()
            && !is_declared
            && self.has_record_of_log_in(&record.table)
            && !self.is_of_raft_rs(record)
            && !is_independent_of_log(record.key.as_bytes())
    }

    /// Whether a `record` of the log has a number among these `parts` of which nobody has said what it is.
    pub(in crate::formats::redb) fn has_unknown_member(
        &self,
        record: &Record,
        parts: &[Part<'_>],
    ) -> bool {
        let is_declared = self.is_confirmed || self.is_corrected;
        let is_unknown = |part: &Part<'_>| {
            part.is_named_number()
                && !part.path.iter().any(|name| is_independent_of_log(name.as_bytes()))
        };
        record.is_of_log() && !is_declared && parts.iter().any(is_unknown)
    }

    /// Whether a layout file with a guessed field reads the log.
    pub(super) fn reads_by_guess(&self) -> bool {
        let layout = LogLayout { guessed: self.guessed.clone(), ..self.layout.clone() };
        layout.has_guessed_fields()
    }

    pub(in crate::formats::redb) fn has_guessed_field_in(&self, record: &Record) -> bool {
        self.guessed.has_field_in(record)
    }

    /// Writes the guesses of this description into the `printed` layout, and returns a line for each.
    pub(super) fn mark_guesses_in(&self, printed: &mut LogLayout) -> Vec<String> {
        let mut doubts = Vec::new();
        for record in &mut printed.records {
            if let Some(field) = self.guessed.field(record, Role::Commit) {
                record.fields.insert(Role::Commit, field);
                printed.guessed.add_field(record, Role::Commit);
                doubts.push(format!(
                    "`commit` in the {} equals the last index. If the application stores its last \
                     index there, write `last_index` for `commit`",
                    record.words()
                ));
            }
            if self.is_unknown(record) {
                printed.guessed.add(&record.name(), ROLE, NO_ROLE.to_owned());
                doubts.push(format!(
                    "the {} has no role, so a rollback writes it back unchanged. That is wrong if the \
                     application derives it from its log",
                    record.words()
                ));
            }
        }
        doubts
    }
}
