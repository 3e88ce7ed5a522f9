//! Reads term, vote, commit index and purge mark from the records of a group.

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
        match self.stable.get(&record.stable_key()) {
            Some(it) => record.read(field, &self.description.value_type(&record.table)?, &it.bytes),
            None => Some(Value::None),
        }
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
        let (description, mut examples) = (self.description, Examples::default());
        let log = &description.layout.log;
        if let Some((row, of)) = row.zip(description.value_type(&log.table)) {
            log.term.iter().for_each(|term| examples.add_parents(term, (&of, row), false));
            log.leader.iter().for_each(|leader| examples.add_node(leader, (&of, row)));
        }
        for other in &description.layout.records {
            let stored = self.stable.get(&other.stable_key());
            let Some((it, of)) = stored.zip(description.value_type(&other.table)) else { continue };
            for (role, field) in &other.fields {
                if role.is_node() {
                    examples.add_node(field, (&of, &it.bytes));
                }
                if role.is_part_of_id() && !role.is_of_state_machine() {
                    let is_one_id = other.fields.keys().all(|it| it.family() == role.family());
                    examples.add_parents(field, (&of, &it.bytes), is_one_id);
                }
            }
        }
        let old = self.stable.get(&record.stable_key()).map(|it| &*it.bytes).unwrap_or_default();
        record.write(&description.value_type(&record.table)?, old, changes, &examples)
    }

    /// Whether `record` has members that would be missing if it were written from its fields.
    pub fn is_partial(self, record: &Record) -> bool {
        let mut others = self.stable.clone();
        let Some(stored) = others.remove(&record.stable_key()) else { return false };
        let value = |(role, field): (&Role, _)| Some((*role, self.read(record, field)?));
        let values: Vec<_> = record.fields.iter().filter_map(value).collect();
        let len = |bytes: &[u8]| bytes.iter().filter(|byte| !byte.is_ascii_whitespace()).count();
        let written = Records { stable: &others, ..self }.written(record, &values, None);
        // The one field of such a mark stands for two equal numbers.
        let copies = if record.has_unordered_mark() { 2 } else { 1 };
        written.is_some_and(|written| len(&written) * copies < len(&stored.bytes))
    }

    /// The values of all fields with this role.
    pub fn values(self, role: Role) -> impl Iterator<Item = Value<'r>> {
        let fields = self.description.layout.fields(role);
        fields.filter_map(move |(record, field)| self.read(record, field))
    }

    pub fn number(self, role: Role) -> Option<u64> {
        self.values(role).filter_map(|value| value.as_u64()).max()
    }

    pub fn hard_state(self) -> HardState {
        let term = self.number(Role::CurrentTerm).map(Term);
        // Of several records with a vote, the one with the highest term is the newest.
        let vote_in = |(record, field): (&Record, &Field)| {
            let own = |role| self.read(record, record.fields.get(&role)?)?.as_u64();
            let own =
                own(Role::VoteTerm).or(self.number(Role::VoteTerm)).or(own(Role::CurrentTerm));
            let candidate = Some(candidate_of(self.read(record, field)?)?);
            Some(Vote { term: own.map(Term).or(term), candidate })
        };
        let votes = self.description.layout.fields(Role::Vote).filter_map(vote_in);
        let vote = votes.reduce(|newest, vote| if vote.term > newest.term { vote } else { newest });
        HardState { term, vote, commit: self.number(Role::Commit).map(LogIndex) }
    }

    /// The entry before the first one, by the purge mark or else by the snapshot.
    fn compacted(self, bounds: Option<IndexRange>) -> Option<LogId> {
        let id = |index, term| {
            Some(LogId { index: LogIndex(self.number(index)?), term: Term(self.number(term)?) })
        };
        // Stores write zeros for "nothing yet". And a mark may be saved before its entries are removed.
        let is_mark = |id: &LogId| id.index.0 > 0 && bounds.is_none_or(|it| id.index < it.first());
        let ends_at_log = |id: &LogId| bounds.is_none_or(|it| id.index.next() == Some(it.first()));
        let snapshot = || id(Role::Snapshot, Role::SnapshotTerm).filter(ends_at_log);
        id(Role::Purged, Role::PurgedTerm).or_else(snapshot).filter(is_mark)
    }
}

impl RecordedLayout {
    /// Fills in what the stable keys of `state` say.
    pub(in crate::formats) fn interpret(&self, state: &mut LogState) {
        let records = Records { description: self, stable: &state.stable };
        // Beside entries without terms, the term of a mark would seem to fall.
        let has_terms = self.layout.log.term.is_some() || state.bounds.is_none();
        (state.hard, state.compacted) =
            (records.hard_state(), records.compacted(state.bounds).filter(|_| has_terms));
    }

    /// How far the state machine has applied the log, if a record in `stable` says so.
    pub(in crate::formats) fn applied(&self, stable: &StableMap) -> Option<Applied> {
        let records = Records { description: self, stable };
        let claim = |(record, field): (&Record, &Field)| {
            let index = records.read(record, field)?.as_u64().filter(|index| *index > 0)?;
            let key = record.stable_key().escape_ascii().to_string();
            Some(Applied { key, index: Some(LogIndex(index)) })
        };
        self.layout.fields(Role::Applied).filter_map(claim).max_by_key(|applied| applied.index)
    }
}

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
            match shown.iter().all(|byte| (b' '..=b'~').contains(byte)) {
                true => format!("{}{more}", String::from_utf8_lossy(shown)),
                false => shown.iter().map(|it| format!("{it:02x}")).chain([more.into()]).collect(),
            }
        }
    }
}
