//! Reads term, vote, commit index and purge mark from the records of a group, and encodes new values.
//!
//! If several fields have the same role, the highest number counts. Of several votes, the first with the
//! highest term counts.

use crate::formats::redb::described::field::{Examples, Field, Value};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::other_tables::Applied;
use raftlog_model::{
    Candidate, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, StableMap, Term, Vote,
};

/// The records of one group, and how they are read.
#[derive(Clone, Copy)]
pub struct Records<'r> {
    pub description: &'r RecordedLayout,
    pub stable: &'r StableMap,
}

impl<'r> Records<'r> {
    /// `None` if the field cannot be read. A record that does not exist has no value.
    pub fn read(self, record: &Record, field: &Field) -> Option<Value<'r>> {
        let Some(bytes) = record.bytes_in(self.stable) else { return Some(Value::None) };
        record.read(field, &self.description.value_type(&record.table)?, bytes)
    }

    /// The value of the field with `role` in `record`. `None` if there is no such field, or it cannot be read.
    pub fn value_in(self, record: &Record, role: Role) -> Option<Value<'r>> {
        self.read(record, record.fields.get(&role)?)
    }

    pub fn number_in(self, record: &Record, role: Role) -> Option<u64> {
        self.value_in(record, role)?.as_u64()
    }

    /// The values of all fields of `record` that can be read.
    pub fn values_in(self, record: &Record) -> Vec<(Role, Value<'r>)> {
        record
            .fields
            .keys()
            .filter_map(|role| Some((*role, self.value_in(record, *role)?)))
            .collect()
    }

    /// The bytes of `record` with the values of `changes`. An absent `Option`, a null object or a
    /// missing record is written with all its members. `row` is any entry of the log, as an example
    /// of how the program writes a log id. `None` if the layout's fields cannot build the value.
    pub fn written(
        self,
        record: &Record,
        changes: &[(Role, Value<'_>)],
        row: Option<&[u8]>,
    ) -> Option<Vec<u8>> {
        let old = record.bytes_in(self.stable).unwrap_or_default();
        record.write(
            &self.description.value_type(&record.table)?,
            old,
            changes,
            &self.examples(row),
        )
    }

    /// The log ids and node ids that the application has written in the records, and in the entry `row`.
    fn examples(self, row: Option<&'r [u8]>) -> Examples<'r> {
        let mut examples = Examples::default();
        let log = &self.description.layout.log;
        if let Some(row) = row
            && let Some(of) = self.description.value_type(&log.table)
        {
            if let Some(term) = &log.term {
                examples.add_parents(term, (&of, row), false);
            }
            if let Some(leader) = &log.leader {
                examples.add_node(leader, (&of, row));
            }
        }
        for record in &self.description.layout.records {
            let Some(bytes) = record.bytes_in(self.stable) else { continue };
            let Some(of) = self.description.value_type(&record.table) else { continue };
            for (role, field) in &record.fields {
                if role.is_node() {
                    examples.add_node(field, (&of, bytes));
                }
                if role.is_part_of_id() && !role.is_of_state_machine() {
                    let is_one_id =
                        record.fields.keys().all(|other| other.family() == role.family());
                    examples.add_parents(field, (&of, bytes), is_one_id);
                }
            }
        }
        examples
    }

    /// Whether `record` has members that would be missing if it were written from its fields.
    pub fn is_partial(self, record: &Record) -> bool {
        let mut others = self.stable.clone();
        let Some(stored) = others.remove(&record.stable_key()) else { return false };
        let values = self.values_in(record);
        let len = |bytes: &[u8]| bytes.iter().filter(|byte| !byte.is_ascii_whitespace()).count();
        let written = self.description.records(&others).written(record, &values, None);
        // The one field of such a mark stands for two equal numbers.
        let copies = if record.has_unordered_mark() { 2 } else { 1 };
        written.is_some_and(|written| len(&written) * copies < len(&stored.bytes))
    }

    /// The values of all fields with this role.
    pub fn values(self, role: Role) -> impl Iterator<Item = Value<'r>> {
        let fields = self.description.layout.fields(role);
        fields.filter_map(move |(record, field)| self.read(record, field))
    }

    /// Whether each field with this role can be read, and has no value.
    pub fn has_no_value(self, role: Role) -> bool {
        let mut fields = self.description.layout.fields(role);
        fields.all(|(record, field)| self.read(record, field) == Some(Value::None))
    }

    /// The highest number in the fields with this role.
    pub fn number(self, role: Role) -> Option<u64> {
        self.values(role).filter_map(|value| value.as_u64()).max()
    }

    pub fn hard_state(self) -> HardState {
        let term = self.number(Role::CurrentTerm).map(Term);
        let mut vote: Option<Vote> = None;
        for (record, field) in self.description.layout.fields(Role::Vote) {
            let Some(candidate) = self.read(record, field).and_then(candidate_of) else { continue };
            let vote_term = self
                .number_in(record, Role::VoteTerm)
                .or(self.number(Role::VoteTerm))
                .or(self.number_in(record, Role::CurrentTerm))
                .map(Term)
                .or(term);
            if vote.as_ref().is_none_or(|newest| vote_term > newest.term) {
                vote = Some(Vote { term: vote_term, candidate: Some(candidate) });
            }
        }
        HardState { term, vote, commit: self.number(Role::Commit).map(LogIndex) }
    }

    /// The entry before the first one, by the purge mark or else by the snapshot.
    fn compacted(self, bounds: Option<IndexRange>) -> Option<LogId> {
        let id = |index, term| {
            Some(LogId { index: LogIndex(self.number(index)?), term: Term(self.number(term)?) })
        };
        let first = bounds.map(IndexRange::first);
        let mark = match id(Role::Purged, Role::PurgedTerm) {
            Some(mark) => mark,
            // A snapshot only stands in for the mark if the log begins right after it.
            None => id(Role::Snapshot, Role::SnapshotTerm)
                .filter(|snapshot| first.is_none() || snapshot.index.next() == first)?,
        };
        // Stores write zeros for "nothing yet". And a mark may be saved before its entries are removed.
        let is_in_effect = mark.index.0 > 0 && first.is_none_or(|first| mark.index < first);
        is_in_effect.then_some(mark)
    }
}

impl RecordedLayout {
    /// The records in `stable`, as this layout reads them.
    pub(super) fn records<'r>(&'r self, stable: &'r StableMap) -> Records<'r> {
        Records { description: self, stable }
    }

    /// Fills in what the stable keys of `state` say.
    pub(in crate::formats) fn interpret(&self, state: &mut LogState) {
        let records = self.records(&state.stable);
        // Beside entries without terms, the term of a mark would seem to fall.
        let has_terms = self.layout.log.term.is_some() || state.bounds.is_none();
        state.hard = records.hard_state();
        state.compacted = if has_terms { records.compacted(state.bounds) } else { None };
    }

    /// How far the state machine has applied the log, if a record in `stable` says so.
    pub(in crate::formats) fn applied(&self, stable: &StableMap) -> Option<Applied> {
        let records = self.records(stable);
        let claim = |(record, field): (&Record, &Field)| {
            let index = records.read(record, field)?.as_u64().filter(|index| *index > 0)?;
            let key = record.stable_key().escape_ascii().to_string();
            Some(Applied { key, index: Some(LogIndex(index)) })
        };
        self.layout.fields(Role::Applied).filter_map(claim).max_by_key(|applied| applied.index)
    }
}

/// The node in a vote. An id above `u64::MAX` becomes its digits.
pub fn candidate_of(value: Value<'_>) -> Option<Candidate> {
    match value {
        Value::None => None,
        Value::Bytes(bytes) if bytes.is_empty() => None,
        Value::Bytes(bytes) => Some(Candidate::Bytes(SharedBytes::from(&*bytes))),
        Value::Number(number) => Some(match u64::try_from(number) {
            Ok(id) => Candidate::Id(id),
            Err(_) => Candidate::Bytes(number.to_string().into_bytes().into()),
        }),
    }
}

pub fn value_of(candidate: &Candidate) -> Value<'_> {
    match candidate {
        Candidate::Id(id) => Value::Number((*id).into()),
        Candidate::Bytes(bytes) => Value::Bytes((&**bytes).into()),
    }
}

/// A value as a person would write it.
pub fn value_words(value: &Value<'_>) -> String {
    /// Enough for the longest node id that is in use, a public key in hexadecimal.
    const SHOWN_BYTES: usize = 64;
    match value {
        Value::None => "none".to_owned(),
        Value::Number(number) => number.to_string(),
        Value::Bytes(bytes) => {
            let shown = bytes.get(..SHOWN_BYTES).unwrap_or(bytes);
            let more = if shown.len() < bytes.len() { "..." } else { "" };
            if shown.iter().all(|byte| (b' '..=b'~').contains(byte)) {
                format!("{}{more}", String::from_utf8_lossy(shown))
            } else {
                shown.iter().map(|byte| format!("{byte:02x}")).chain([more.into()]).collect()
            }
        }
    }
}
