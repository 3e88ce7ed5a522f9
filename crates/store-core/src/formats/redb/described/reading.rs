//! A layout with the reasons for it, and with what is only a guess.

use std::collections::BTreeMap;

use crate::api::{PrintedLayout, RedbSchema};
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::types::TableTypes;

/// A layout in the options for opening a file.
#[derive(Clone, PartialEq, Eq)]
pub struct Given {
    pub layout: LogLayout,
    /// Where the user keeps it.
    pub file: Option<String>,
    /// Whether it takes the place of the layout that a FastLog records.
    pub corrects: bool,
    /// Whether a named encoding that agrees with the layout reads the file in its place.
    pub is_optional: bool,
    /// Whether it is a [`ConfirmedLayout`](super::ConfirmedLayout).
    pub is_recorded: bool,
    /// See [`ConfirmedLayout::is_of_own_records`](super::ConfirmedLayout).
    pub is_of_own_records: bool,
    /// The tables that go with the log, if a converted log records them.
    pub types: Option<BTreeMap<String, TableTypes>>,
}

impl Given {
    pub fn in_schema(schema: &RedbSchema) -> Option<Given> {
        schema.layout_as().cloned()
    }
}

impl From<Given> for RedbSchema {
    fn from(given: Given) -> RedbSchema {
        RedbSchema::of_layout(given)
    }
}

/// The part of a layout that a doubt is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The form of the keys, in a log without entries.
    Keys,
    /// Whether a log in which no key fits the layout is really empty.
    Emptiness,
    /// The terms of the entries.
    Terms,
    /// The current term and the vote.
    Vote,
    /// The other fields of the record with this stable key.
    Record(Vec<u8>),
}

/// A reason not to trust a part of a layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    pub subject: Subject,
    /// What raftlog reads, and why it is not sure: one line.
    pub words: String,
    /// Whether the layout is a guess that the user can confirm. Otherwise it does not fit the file.
    pub is_guess: bool,
    /// Whether the guess gives a value that hardly any node has.
    pub is_implausible: bool,
    /// Whether it only follows from another doubt, which then says what is unknown.
    pub is_dependent: bool,
}

impl Doubt {
    pub fn guess(subject: Subject, words: String) -> Doubt {
        Doubt { subject, words, is_guess: true, is_implausible: false, is_dependent: false }
    }

    /// Whether the terms of the entries, or the current term, are a guess.
    pub(super) fn is_guessed_term(&self) -> bool {
        self.is_guess && matches!(self.subject, Subject::Terms | Subject::Vote)
    }

    pub fn misfit(subject: Subject, words: String) -> Doubt {
        Doubt { subject, words, is_guess: false, is_implausible: false, is_dependent: false }
    }
}

/// A layout for one file, with the doubts about it.
#[derive(Clone, Debug)]
pub struct Reading {
    pub layout: LogLayout,
    pub doubts: Vec<Doubt>,
    /// Other fields that hold the term in all rows so far.
    pub look_alikes: Vec<Field>,
    /// Why a purge mark, or the order of two equal numbers, is a guess. The printed layout shows these doubts.
    /// They stop no conversion, because the rows are copied unchanged.
    pub guessed_fields: Vec<Doubt>,
    /// Whether the user has given the layout.
    pub is_given: bool,
    /// See [`Given::is_of_own_records`].
    pub is_of_own_records: bool,
    /// See [`Given::types`].
    pub types: Option<BTreeMap<String, TableTypes>>,
}

impl Reading {
    /// For a file that has none of the tables yet. `None` unless each group has its own table for entries,
    /// and the layout gives the types of that table.
    pub fn before_first_group(self) -> Option<Reading> {
        let types = self.layout.file_types();
        let table = &self.layout.log.table;
        if !table.contains(GROUP) || !types.contains_key(table) {
            return None;
        }
        Some(Reading { types: Some(types), ..self })
    }

    pub fn in_schema(schema: &RedbSchema) -> Option<Reading> {
        let Given { layout, types, corrects, is_of_own_records, .. } = Given::in_schema(schema)?;
        Some(Reading {
            layout,
            types,
            doubts: Vec::new(),
            look_alikes: Vec::new(),
            guessed_fields: Vec::new(),
            is_given: corrects,
            is_of_own_records,
        })
    }

    /// The reading of another file, or of another commit.
    pub fn recorded(description: &RecordedLayout) -> Reading {
        let RecordedLayout { layout, types, look_alikes, .. } = description.clone();
        Reading {
            layout,
            types: Some(types),
            doubts: Vec::new(),
            look_alikes,
            guessed_fields: Vec::new(),
            is_given: false,
            is_of_own_records: false,
        }
    }

    /// The reading in which the fields of the records that do not fit are unknown, apart from term and
    /// vote. `None` if all records fit.
    pub(super) fn without_misfit_marks(&self) -> Option<Reading> {
        let mut reading = self.clone();
        for record in &mut reading.layout.records {
            let subject = Subject::Record(record.stable_key());
            if self.doubts.iter().any(|doubt| doubt.subject == subject) {
                record.fields.retain(|role, _| !role.is_part_of_id());
                for (role, field) in &mut record.fields {
                    if !role.is_term_or_vote() {
                        *field = Field::unknown();
                    }
                }
            }
        }
        reading.doubts.retain(|doubt| !matches!(doubt.subject, Subject::Record(_)));
        (reading.doubts.len() < self.doubts.len()).then_some(reading)
    }

    /// The layout without what is in doubt. A guess is never shown as a fact.
    pub(super) fn proven(&self) -> LogLayout {
        self.without(self.doubts.iter())
    }

    /// The layout without the guesses that nobody should confirm by accident.
    /// With `breaks_rules`, that is every guess about a term.
    pub(super) fn plausible(&self, breaks_rules: bool) -> LogLayout {
        let is_left_out =
            |doubt: &&Doubt| doubt.is_implausible || (breaks_rules && doubt.is_guessed_term());
        self.without(self.doubts.iter().filter(is_left_out))
    }

    /// The layout without the fields that these `doubts` are about.
    fn without<'d>(&self, doubts: impl Iterator<Item = &'d Doubt>) -> LogLayout {
        let mut layout = self.layout.clone();
        for Doubt { subject, .. } in doubts {
            if *subject == Subject::Terms {
                layout.log.term = None;
                layout.log.index = None;
                layout.log.codec = None;
            }
            for record in &mut layout.records {
                let is_meant = *subject == Subject::Record(record.stable_key());
                let has_vote = record.has_term_or_vote();
                record.fields.retain(|role, field| match subject {
                    Subject::Vote => !depends_on_vote(*role, field, has_vote),
                    // The commit index cannot be compared with entries that were not found.
                    Subject::Emptiness => role.family() != Role::Commit,
                    _ => role.is_term_or_vote() || !is_meant,
                });
            }
        }
        layout
    }
}

/// Whether a doubt about the term and the vote extends to `field`. `is_beside_vote` says that its record
/// has the term or the vote: the position of a field without a name then depends on theirs.
pub(super) fn depends_on_vote(role: Role, field: &Field, is_beside_vote: bool) -> bool {
    role.is_term_or_vote() || (is_beside_vote && !field.is_named())
}

/// The layout file. `evidence` gives the comment for the log (`None`) or a record. Fields that
/// `plausible` lacks are commented out.
pub(super) fn print(
    layout: &LogLayout,
    plausible: &LogLayout,
    doubts: Vec<String>,
    evidence: &dyn Fn(Option<&Record>) -> Vec<String>,
) -> PrintedLayout {
    let mut head = vec![
        "Where this redb file keeps its Raft log. Pass this file to any command with --redb-layout."
            .to_owned(),
        "The topic `layout` of raftlog's `explain` describes each line.".to_owned(),
    ];
    if !doubts.is_empty() {
        head.push("CHECK these points against the application's source:".to_owned());
        head.extend(doubts.iter().map(|doubt| format!("- {doubt}")));
    }
    PrintedLayout { text: layout.text(plausible, &head, evidence), doubts }
}
