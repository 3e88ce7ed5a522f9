//! Reads rows and records with a layout, and notices a layout that belongs to another file. Raft's rules
//! are not checked here: the values go through the same checks as those of any other log.
//!
//! A layout does not match the file in any of these cases:
//!
//! 1. More than half of the sampled rows lack a field or have a wrong index ([`Ends::of`]).
//! 2. A field of a record cannot be read, or is no number where its role needs a number ([`misfits`]).
//!    A field that the layout calls `unknown` is exempt, unless it belongs to the term or the vote.
//! 3. A record contradicts the log: the row of the current term exists but has no value although an entry
//!    has a term, the purge mark is impossible, or a field that repeats an end of the log has another value.
//!    An absent row is no misfit.

use crate::api::StoreError;
use crate::codec::ValueCodec;
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::field::{Field, Step, Value};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::log::Group;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::records::{Records, value_words};
use crate::formats::redb::described::rows::{Sampled, sample};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::types::Type;
use raftlog_model::{Code, Entry, EntryKind, IndexRange, LogIndex, SharedBytes, Term};

/// The first bytes of compressed data, and the name of its format.
const COMPRESSIONS: [(&[u8], &str); 4] = [
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\x04\x22\x4d\x18", "lz4"),
    (b"\x1f\x8b\x08", "gzip"),
    (b"\xff\x06\0\0sNaPpY", "snappy"),
];

/// Why a row is not the entry that its key says.
pub struct BadRow {
    pub code: Code,
    pub why: String,
}

pub struct EntryReader<'l> {
    layout: &'l LogLayout,
    value: Type,
    codec: Option<ValueCodec>,
}

impl<'l> EntryReader<'l> {
    pub fn new(layout: &'l LogLayout, value: Type) -> EntryReader<'l> {
        EntryReader { layout, value, codec: layout.codec() }
    }

    /// The term in a row, or 0 if the layout has none.
    pub fn term(&self, index: LogIndex, row: &[u8]) -> Result<Term, BadRow> {
        let read = |what: &str, field: &Field| {
            field.number(&self.value, row).ok_or_else(|| BadRow {
                code: Code::UNDECODABLE,
                why: format!(
                    "has no readable {what} (layout field `{field}`){}",
                    compression_words(row)
                ),
            })
        };
        let term = match &self.layout.log.term {
            Some(field) => read("term", field)?,
            None => 0,
        };
        if let Some(field) = &self.layout.log.index {
            let found = read("index", field)?;
            if found != index.0 {
                let why = format!("says that its index is {found} (layout field `{field}`)");
                return Err(BadRow { code: Code::WRONG_INDEX, why });
            }
        }
        Ok(Term(term))
    }

    /// The entry whose payload is the whole row.
    pub fn entry(&self, index: LogIndex, row: SharedBytes) -> Result<Entry, BadRow> {
        let term = self.term(index, &row)?;
        let kind = kind_of_row(self.codec, index, &row);
        Ok(Entry {
            index,
            term,
            kind,
            kind_code: None,
            payload: Some(row),
            extra: Default::default(),
        })
    }

    /// The terms of the first and the last readable row of a sample. Fails if most rows are unreadable.
    fn terms_of(&self, sample: &[Sampled]) -> Result<Option<(Term, Term)>, Doubt> {
        let mut ends = None;
        let mut bad_rows = 0;
        for (index, row) in sample {
            match self.term(*index, row) {
                Ok(term) => {
                    let (first, _) = ends.unwrap_or((term, term));
                    ends = Some((first, term));
                }
                Err(_) if bad_rows < sample.len() / 2 => bad_rows += 1,
                Err(BadRow { why, .. }) => {
                    return Err(Doubt::misfit(Subject::Terms, format!("entry {index} {why}")));
                }
            }
        }
        Ok(if self.layout.log.term.is_some() { ends } else { None })
    }
}

/// A row that no `codec` decodes counts as a command.
pub fn kind_of_row(codec: Option<ValueCodec>, index: LogIndex, row: &SharedBytes) -> EntryKind {
    let head = codec.and_then(|codec| codec.head_in(row, 0..row.len(), index).ok());
    head.map_or(EntryKind::Command, |decoded| decoded.head.kind)
}

/// The end of a message about an unreadable row, if the row looks compressed. Otherwise empty.
pub fn compression_words(row: &[u8]) -> String {
    /// A flag or a length may stand before the compressed data.
    const HEAD_BYTES: usize = 24;
    let head = row.get(..HEAD_BYTES).unwrap_or(row);
    let found = COMPRESSIONS
        .iter()
        .find(|(magic, _)| head.windows(magic.len()).any(|bytes| bytes == *magic));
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
    /// The ends of `group`, and the doubt if its rows do not fit the layout. The terms are read only
    /// `with_terms`.
    pub fn of(
        pages: &Pages,
        layout: &LogLayout,
        group: &Group,
        with_terms: bool,
    ) -> Result<(Ends, Option<Doubt>), StoreError> {
        let Some(rows) = &group.rows else { return Ok((Ends::default(), None)) };
        let ends = Ends { bounds: Some(rows.span.range), rows: rows.span.rows, terms: None };
        if !with_terms {
            return Ok((ends, None));
        }
        let reader = EntryReader::new(layout, rows.log.value.clone());
        Ok(match reader.terms_of(&sample(pages, rows)?) {
            Ok(terms) => (Ends { terms, ..ends }, None),
            Err(doubt) => (ends, Some(doubt)),
        })
    }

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

    /// Why a field that holds `number` cannot have this role. A rollback would overwrite such a field.
    fn contradiction(self, role: Role, number: u64) -> Option<String> {
        let last = self.bounds?.last().0;
        if number == self.follower(role)? {
            return None;
        }
        Some(format!("is {number}, but the log has {} entries up to {last}", self.rows))
    }
}

/// Whether a group agrees with the purge mark that the fields of `record` read in it.
pub fn mark_agreement(records: Records<'_>, record: &Record, ends: Ends) -> Agreement {
    let index_field = record.fields.get(&Role::Purged).filter(|field| !field.is_unknown());
    let Some(index_field) = index_field else { return Agreement::Untested };
    let index = match records.read(record, index_field) {
        Some(Value::None) => return Agreement::Untested,
        value => value.and_then(|value| value.as_u64()),
    };
    let Some(index) = index else { return Agreement::Contradicted };
    // A field with a name is not inferred, so a wrong term in it is a fault of the log.
    let term_field = record.fields.get(&Role::PurgedTerm).filter(|field| !field.is_named());
    let term = term_field.and_then(|field| records.read(record, field)?.as_u64());
    let hard = records.hard_state();
    let log = LogFacts {
        bounds: ends.bounds,
        terms: ends.terms,
        current_term: hard.term,
        commit: hard.commit,
    };
    agreement(LogIndex(index), term.map(Term), log)
}

/// Why the fields of `record`, which read `index`, are not those of the purge mark.
fn contradicted_mark(
    records: Records<'_>,
    record: &Record,
    index: u64,
    ends: Ends,
) -> Option<String> {
    if mark_agreement(records, record, ends) != Agreement::Contradicted {
        return None;
    }
    if let Some(last) = ends.bounds.map(IndexRange::last).filter(|last| index > last.0) {
        return Some(format!("is {index}, but the log has {} entries up to {last}", ends.rows));
    }
    let term = records.value_in(record, Role::PurgedTerm)?;
    Some(format!("is {index}, but that entry cannot have had the term {}", value_words(&term)))
}

/// Why the current term cannot be absent from `record`. A node stores a term before it accepts an
/// entry of that term.
fn lost_term(records: Records<'_>, record: &Record, ends: Ends) -> Option<String> {
    let needed = ends.terms.map(|(_, last)| last.0).max(records.number(Role::PurgedTerm))?;
    if record.is_in(records.stable) && needed > 0 && records.number(Role::CurrentTerm).is_none() {
        return Some(format!("has no value, but the log needs at least {needed}"));
    }
    None
}

/// Why `field`, which has `role` in `record`, does not match the file.
fn misfit(
    records: Records<'_>,
    record: &Record,
    role: Role,
    field: &Field,
    ends: Ends,
) -> Option<String> {
    match records.read(record, field) {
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
            Some(index) if role == Role::Purged => contradicted_mark(records, record, index, ends),
            Some(number) => ends.contradiction(role, number),
        },
    }
}

/// The doubts about the records of a group.
pub fn misfits(records: Records<'_>, ends: Ends) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    for record in &records.description.layout.records {
        for (role, field) in &record.fields {
            let Some(why) = misfit(records, record, *role, field, ends) else { continue };
            let subject = if role.is_term_or_vote() {
                Subject::Vote
            } else {
                Subject::Record(record.stable_key())
            };
            let words = format!("{} at `{field}` in {} {why}", role.as_str(), record.words());
            doubts.push(Doubt::misfit(subject, words));
        }
    }
    doubts
}
