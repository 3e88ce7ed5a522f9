//! Holds a layout against rows and records. What does not fit is a doubt about the layout, and never
//! damage: the checksums say that the program wrote it this way.

use crate::codec::ValueCodec;
use crate::formats::redb::described::field::{Field, Step, Value};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::records::{Records, value_words};
use crate::formats::redb::described::rows::Sampled;
use crate::formats::redb::types::Type;
use raftlog_model::{Entry, EntryKind, IndexRange, LogIndex, SharedBytes, Term};

/// The first bytes of compressed data, and the name of its format.
const COMPRESSIONS: [(&[u8], &str); 4] = [
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\x04\x22\x4d\x18", "lz4"),
    (b"\x1f\x8b\x08", "gzip"),
    (b"\xff\x06\0\0sNaPpY", "snappy"),
];

/// Reads the entries of one group, in order.
pub struct EntryReader<'l> {
    layout: &'l LogLayout,
    value: Type,
    codec: Option<ValueCodec>,
    /// The highest term that an entry can have.
    current: Option<Term>,
    previous: Term,
}

impl<'l> EntryReader<'l> {
    pub fn new(layout: &'l LogLayout, value: Type, current: Option<Term>) -> EntryReader<'l> {
        EntryReader { layout, value, codec: layout.codec(), current, previous: Term(0) }
    }

    /// The term of the next row, or why the layout does not fit it. A term with a name is what it
    /// says, and the rules of Raft judge it. One at a position is only the term if it behaves as one.
    pub fn term(&mut self, index: LogIndex, row: &[u8]) -> Result<Term, String> {
        let read = |what: &str, field: &Field| {
            let number = field.number(&self.value, row);
            number.ok_or_else(|| format!("has no {what} at `{field}`{}", compression_words(row)))
        };
        if let Some(field) = &self.layout.log.index {
            let found = read("index", field)?;
            if found != index.0 {
                return Err(format!("has {found} at `{field}`, which is not its index"));
            }
        }
        let Some(field) = &self.layout.log.term else { return Ok(Term(0)) };
        let term = Term(read("term", field)?);
        if !field.is_named() && term < self.previous {
            return Err(format!("has {term} at `{field}`, after the term {}", self.previous));
        }
        if let Some(current) = self.current.filter(|current| !field.is_named() && term > *current) {
            return Err(format!("has {term} at `{field}`, above the current term {current}"));
        }
        self.previous = term;
        Ok(term)
    }

    /// The entry whose payload is the whole row. If that does not fit, it gets the term before it.
    pub fn entry(&mut self, index: LogIndex, row: SharedBytes) -> (Entry, Option<String>) {
        let misfit = self.term(index, &row).err();
        let head = self.codec.and_then(|codec| codec.head_in(&row, 0..row.len(), index).ok());
        let kind = head.map_or(EntryKind::Command, |decoded| decoded.head.kind);
        let (term, extra) = (self.previous, Default::default());
        (Entry { index, term, kind, kind_code: None, payload: Some(row), extra }, misfit)
    }
}

pub fn compression_words(row: &[u8]) -> String {
    /// A flag or a length may stand before the compressed data.
    const HEAD_BYTES: usize = 24;
    let head = row.get(..HEAD_BYTES).unwrap_or(row);
    let found =
        COMPRESSIONS.iter().find(|(magic, _)| head.windows(magic.len()).any(|it| it == *magic));
    found.map_or(String::new(), |(_, name)| {
        format!(": it is compressed with {name}, and raftlog cannot read compressed entries")
    })
}

/// What the entries of a group say about its records.
#[derive(Clone, Copy, Default)]
pub struct Ends {
    pub bounds: Option<IndexRange>,
    pub rows: u64,
    /// The terms of the first and the last entry, if they are known.
    pub terms: Option<(Term, Term)>,
}

impl Ends {
    /// The value that a field with this role has if it follows the log. `None` for any other role.
    pub fn follower(self, role: Role) -> Option<u64> {
        match role {
            Role::FirstIndex => Some(self.bounds?.first().0),
            Role::LastIndex => Some(self.bounds?.last().0),
            Role::NextIndex => Some(self.bounds?.last().next()?.0),
            Role::LastTerm => self.terms.map(|(_, last)| last.0),
            Role::Entries => Some(self.rows),
            _ => None,
        }
    }

    /// Why a field with this role cannot hold `number`, if it cannot.
    fn contradiction(self, role: Role, number: u64) -> Option<String> {
        let (last, terms) = (self.bounds?.last().0, self.terms);
        let (expected, is_met) = match role {
            Role::CurrentTerm => terms.map(|(_, it)| (format!("at least {it}"), number >= it.0))?,
            Role::PurgedTerm => terms.map(|(_, it)| (format!("at most {it}"), number <= it.0))?,
            Role::Commit | Role::Purged => (format!("at most {last}"), number <= last),
            _ => self.follower(role).map(|wanted| (wanted.to_string(), number == wanted))?,
        };
        (!is_met).then(|| format!("is {number}, but the entries need {expected}"))
    }
}

/// The terms at the ends of a sample, or the first row that does not fit.
pub fn terms_of(
    mut reader: EntryReader<'_>,
    sample: &[Sampled],
) -> Result<Option<(Term, Term)>, Doubt> {
    let mut ends = None;
    for (index, row) in sample {
        let misfit = |why| Doubt::misfit(Subject::Terms, format!("entry {index} {why}"));
        let term = reader.term(*index, row).map_err(misfit)?;
        ends = Some((ends.map_or(term, |(first, _)| first), term));
    }
    Ok(ends.filter(|_| reader.layout.log.term.is_some()))
}

/// Why the current term cannot be absent from `record`. A node stores a term before it accepts an
/// entry of that term.
fn lost_term(records: Records<'_>, record: &Record, ends: Ends) -> Option<String> {
    let needed = ends.terms.map(|(_, last)| last.0).max(records.number(Role::PurgedTerm))?;
    let is_stored = records.stable.contains_key(&record.stable_key());
    (is_stored && needed > 0 && records.number(Role::CurrentTerm).is_none())
        .then(|| format!("has no value, but the log needs at least {needed}"))
}

/// The doubts about the records of a group.
pub fn misfits(records: Records<'_>, ends: Ends) -> Vec<Doubt> {
    let of_field = |record: &Record, role: Role, field: &Field| {
        // The rules of Raft judge a term or a commit index that has a name.
        let is_evident = field.is_named() && matches!(role, Role::CurrentTerm | Role::Commit);
        let why = match records.read(record, field) {
            None if field.is_unknown() && !role.is_term_or_vote() => None,
            None if field.steps.contains(&Step::Some) => Some(
                "cannot be read; if a `some` is an Option that the field skips, add the number of \
                 steps inside it, as in `some 3`"
                    .to_owned(),
            ),
            None => Some("cannot be read".to_owned()),
            Some(Value::None) if role == Role::CurrentTerm => lost_term(records, record, ends),
            Some(Value::None) => None,
            Some(_) if role.is_node() => None,
            Some(value) => match value.as_u64() {
                None => Some(format!("is {}, which is not a number", value_words(&value))),
                Some(number) => ends.contradiction(role, number).filter(|_| !is_evident),
            },
        };
        let subject = if role.is_term_or_vote() {
            Subject::Vote
        } else {
            Subject::Record(record.stable_key())
        };
        let words = format!("{} at `{field}` in {} {}", role.as_str(), record.words(), why?);
        Some(Doubt::misfit(subject, words))
    };
    let all = records.description.layout.records.iter();
    let fields = all.flat_map(|record| record.fields.iter().map(move |field| (record, field)));
    fields.filter_map(|(record, (role, field))| of_field(record, *role, field)).collect()
}
