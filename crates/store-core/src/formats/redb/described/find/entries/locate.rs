//! Chooses the term among its candidates, and decides whether that choice is proven.
//!
//! 1. Drop the candidates above the current term, unless that leaves no convincing candidate. A candidate
//!    that is named as a term, or that the codec decodes as the term, always stays.
//! 2. Narrow the rest by the first evidence that applies: a named codec, the name of the field, or its
//!    place at the start of a redb tuple.
//! 3. Take the candidate that clearly rises most often.
//! 4. The choice is a guess unless the codec or the rows ([`Choice::is_proven`]) prove it.
//!
//! The fields of the index and the leader follow from the field of the term.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use super::{
    Located, Numbers, Rows, TermCandidate, USUAL_TERM_END, is_named_term, is_own_member, overlap,
    range_of, width, without_shifted,
};
use crate::codec::ValueCodec;
use crate::formats::redb::described::field::{Field, Form, Step};
use crate::formats::redb::described::find::parts::{Family, prefer, skipping, with_step};
use crate::formats::redb::described::fit::compression_words;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::types::Type;
use raftlog_model::{LogIndex, SharedSort};

/// In a shorter log, any small number may seem to be the length of a text.
const TEXT_ROWS_MIN: usize = 8;
/// How many other places of the term a converted log remembers.
const LOOK_ALIKES_MAX: usize = 8;

impl Numbers {
    /// Locates term, index and leader. `current` is the current term of the first group, and `codec` is
    /// known to be the application's.
    pub fn locate(
        &self,
        rows: &Rows<'_>,
        current: Option<u64>,
        codec: Option<ValueCodec>,
    ) -> Located {
        let Some((last_index, last_row)) = rows.all().next_back() else {
            return Located::default();
        };
        let mut possible = self.possible_terms(rows, current, codec);
        narrow(&mut possible, rows, codec);
        possible.order_by_key(|candidate| {
            let is_rising = candidate.clearly_rises(rows);
            let rises = if is_rising { candidate.changes().len() } else { 0 };
            (Reverse(rises), candidate.may_be_length(rows), Some(candidate.last()) != current)
        });
        let Some(&term) = possible.first() else {
            return Located { doubt: Some(no_term(rows)), ..Located::default() };
        };
        let (alike, rivals) = possible.iter().partition(|other| other.values == term.values);
        let choice = Choice { rows, last_index: *last_index, last_row, term, alike, rivals };

        let is_decoded = term.matches_codec(rows, codec);
        let is_named = is_named_term(&term.field);
        let is_proven = is_decoded || choice.is_proven(current, &self.candidates);
        let index = choice.index_among(&self.indexes);
        Located {
            term: Some(term.field.clone()),
            index: index.cloned(),
            leader: leader(&term.field, index, rows),
            look_alikes: choice.look_alikes(),
            doubt: if is_proven { None } else { Some(choice.doubt()) },
            guessed_order: if is_named || is_decoded { None } else { choice.guessed_order() },
            is_evident: is_named || term.clearly_rises(rows),
        }
    }

    /// The candidates that the `current` term does not rule out.
    fn possible_terms(
        &self,
        rows: &Rows<'_>,
        current: Option<u64>,
        codec: Option<ValueCodec>,
    ) -> Vec<&TermCandidate> {
        let is_identified =
            |term: &TermCandidate| is_named_term(&term.field) || term.matches_codec(rows, codec);
        let within = self.candidates.iter().filter(|term| {
            current.is_none_or(|current| term.last() <= current) || is_identified(term)
        });
        let mut possible = without_shifted(within.collect());
        if !possible.iter().any(|term| is_identified(term) || term.clearly_rises(rows)) {
            // The current term may be too low, which the checks of the log report.
            let mut higher = without_shifted(self.candidates.iter().collect());
            higher.retain(|term| {
                term.clearly_rises(rows)
                    && !term.is_restless(rows)
                    && possible.first().is_none_or(|constant| term.outranks(constant, current))
            });
            possible.extend(higher);
        }
        possible
    }
}

/// Keeps the candidates that the strongest available evidence supports.
fn narrow(possible: &mut Vec<&TermCandidate>, rows: &Rows<'_>, codec: Option<ValueCodec>) {
    if possible.iter().any(|term| term.matches_codec(rows, codec)) {
        possible.retain(|term| term.matches_codec(rows, codec));
        // While the node 1 leads in term 1, its id matches too.
        prefer(possible, |term| is_named_term(&term.field));
    } else if let Some(&named) = possible.iter().find(|term| is_named_term(&term.field)) {
        // A command may have a field of this name too. The true term can then only be a rising number
        // before the structure.
        possible.retain(|term| {
            let is_in_structure = matches!(term.field.steps.last(), Some(Step::Path(..)));
            term.field == named.field || !is_in_structure && term.clearly_rises(rows)
        });
    } else if has_number_first(rows.of) && possible.iter().any(|term| is_own_member(&term.field)) {
        // A program has no other reason to keep such a number outside its encoded entry.
        possible.retain(|term| is_own_member(&term.field) || term.clearly_rises(rows));
    }
}

/// The doubt about rows in which no number may be the term.
fn no_term(rows: &Rows<'_>) -> Doubt {
    let mut words = "no number in the rows looks like a term".to_owned();
    if let Some(compression) =
        rows.all().map(|(_, row)| compression_words(row)).find(|words| !words.is_empty())
    {
        words += &format!("; one row cannot be read{compression}");
    }
    Doubt::misfit(Subject::Terms, words)
}

/// The candidate that is taken as the term, and the other possible candidates.
struct Choice<'c> {
    rows: &'c Rows<'c>,
    last_index: LogIndex,
    last_row: &'c [u8],
    term: &'c TermCandidate,
    /// The candidates with the same values as `term`, which is the first of them.
    alike: Vec<&'c TermCandidate>,
    /// The candidates with other values.
    rivals: Vec<&'c TermCandidate>,
}

impl Choice<'_> {
    /// Whether the rows prove the choice without a codec. `all` includes the candidates that were dropped.
    fn is_proven(&self, current: Option<u64>, all: &[TermCandidate]) -> bool {
        let Choice { rows, term, .. } = *self;
        // Only the current term shows at which byte the term begins.
        let may_begin_later = current.is_none()
            && all.iter().any(|other| {
                width(&other.field) == width(&term.field)
                    && (term.may_be_kind_before(other) || term.may_be_shifted(other))
            });
        if may_begin_later || self.may_be_misread() {
            return false;
        }
        if !self.rivals.is_empty() {
            return term.clearly_rises(rows)
                && self
                    .rivals
                    .iter()
                    .all(|rival| !rival.clearly_rises(rows) && !is_named_term(&rival.field));
        }
        if is_named_term(&term.field) {
            return true;
        }
        // In a single row, a kind or a version equals a young term by chance.
        let equals_current = Some(term.last()) == current && rows.len() > 1;
        // The entry 0, which creates a cluster of openraft, has the term 0. That shows no place.
        self.last_index.0 > 0
            && (term.clearly_rises(rows) || equals_current || width(&term.field) == Some(8))
    }

    /// Whether the bytes of the term may be part of another value.
    fn may_be_misread(&self) -> bool {
        let Choice { term, last_row, .. } = *self;
        let is_positional = term.range.is_some();
        // The tags and numbers of a protobuf message also read as a row of varints.
        let may_be_message =
            self.rivals.iter().any(|rival| Family::of(&rival.field) == Some(Family::Protobuf));
        is_positional && (term.last() >= USUAL_TERM_END || may_be_message)
            || follows_text(&term.field) && self.rows.len() < TEXT_ROWS_MIN
            || is_digit_of_text(term, last_row)
            || self.rivals.iter().any(|rival| term.is_inside_number_before(rival, last_row))
    }

    /// Tells the user why the choice is only a guess.
    fn doubt(&self) -> Doubt {
        let Choice { rows, last_index, .. } = *self;
        let term = self.term.field.number(rows.of, self.last_row).unwrap_or_default();
        let place = place_of(&self.term.field);
        let is_implausible = term >= USUAL_TERM_END;
        let words = if let Some(rival) = self.rivals.first() {
            format!(
                "cannot tell which field of entry {last_index} is the term: {place} ({term}) or {} ({})",
                place_of(&rival.field),
                rival.all().next_back().unwrap_or_default()
            )
        } else {
            let why = if is_implausible {
                "that is very high for a term"
            } else if rows.len() < TEXT_ROWS_MIN {
                "there are too few entries to confirm it"
            } else {
                "that number never changes, so it may be something else"
            };
            format!("raftlog reads term {term} in {place} of entry {last_index}, but {why}")
        };
        Doubt { is_implausible, ..Doubt::guess(Subject::Terms, words) }
    }

    /// The first of `indexes` that does not use the bytes of the term, preferably in the same family.
    fn index_among<'i>(&self, indexes: &'i [Field]) -> Option<&'i Field> {
        let Choice { term, last_row, .. } = *self;
        let apart = indexes.iter().filter(|index| {
            **index != term.field
                && !overlap(&range_of(index, last_row), &term.range)
                && !skips_as_text(index, last_row, &term.range)
        });
        apart.min_by_key(|index| Family::of(index) != Family::of(&term.field))
    }

    /// The other fields with the values of the term. Of those that begin at the same byte, one is enough.
    fn look_alikes(&self) -> Vec<Field> {
        let mut starts = BTreeSet::from_iter(self.term.range.as_ref().map(|range| range.start));
        let others = self.alike.iter().skip(1);
        let elsewhere = others
            .filter(|other| other.range.as_ref().is_none_or(|range| starts.insert(range.start)));
        elsewhere.take(LOOK_ALIKES_MAX).map(|other| other.field.clone()).collect()
    }

    /// If every term equals its index, the two fields may be swapped. Describes that other reading.
    fn guessed_order(&self) -> Option<Doubt> {
        let term = self.term;
        if !term.equals_index(self.rows) {
            return None;
        }
        let other = self.alike.iter().find(|other| {
            other.field != term.field
                && Family::of(&other.field) == Family::of(&term.field)
                && width(&other.field) == width(&term.field)
                && !overlap(&other.range, &term.range)
        })?;
        let words = format!(
            "index and term of each entry are equal, so their order is unknown. If the application \
             stores the term at `{}`, set `term` to that field, and `index` to the field of the index. \
             A node with more entries usually shows the order",
            other.field
        );
        Some(Doubt::guess(Subject::Terms, words))
    }
}

/// Names a field for a reader who has not seen a layout file: by its position, if it has a plain one.
fn place_of(field: &Field) -> String {
    if !field.steps.iter().all(|step| matches!(step, Step::Plain(_))) {
        return format!("`{field}`");
    }
    let position = field.steps.len();
    let ending = match (position % 10, position % 100) {
        (_, 11..=13) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("the {position}{ending} field")
}

/// Whether `field` takes the bytes at `range` for a text. A version byte before the term looks like the
/// length of a text, until the term needs another byte.
fn skips_as_text(field: &Field, row: &[u8], range: &Option<Range<usize>>) -> bool {
    let mut leading = Vec::new();
    field.steps.iter().any(|step| {
        leading.push(step.clone());
        matches!(step, Step::Plain(Form::Text(_)))
            && overlap(&range_of(&leading.clone().into(), row), range)
    })
}

/// Whether the number is a digit in a text, such as a counter in the command. In a few rows, that rises
/// as a term does.
fn is_digit_of_text(candidate: &TermCandidate, row: &[u8]) -> bool {
    const TEXT_BYTES_MIN: usize = 4;
    let Some(range) = candidate.range.as_ref().filter(|range| range.len() == 1) else {
        return false;
    };
    let text = row.get(..range.end).and_then(<[u8]>::last_chunk::<TEXT_BYTES_MIN>);
    !follows_text(&candidate.field)
        && !candidate.field.is_named()
        && candidate
            .all()
            .all(|number| u8::try_from(number).is_ok_and(|byte| byte.is_ascii_digit()))
        && text.is_some_and(|text| text.iter().all(|byte| (b' '..=b'~').contains(byte)))
}

fn follows_text(field: &Field) -> bool {
    field.steps.iter().any(|step| matches!(step, Step::Plain(Form::Text(_))))
}

fn has_number_first(of: &Type) -> bool {
    matches!(of, Type::Tuple(tuple) if matches!(tuple.members.first(), Some(Type::Unsigned(_))))
}

/// The field of the node that proposed an entry. It is between the term and the index, or it shares a
/// nested structure with the term, as in openraft.
fn leader(term: &Field, index: Option<&Field>, rows: &Rows<'_>) -> Option<Field> {
    let (_, row) = rows.all().next_back()?;
    let (last, leading) = term.steps.split_last()?;
    let steps = match last {
        Step::Path(syntax, path) => {
            let (_, parent) = path.split_last().filter(|(_, parent)| !parent.is_empty())?;
            let beside = |name: &str| {
                with_step(leading, Step::Path(*syntax, [parent, &[name.to_owned()]].concat()))
            };
            let is_leader = |steps: &Vec<Step>| {
                Some(steps) != index.map(|index| &index.steps)
                    && Field::from(steps.clone()).read(rows.of, row).is_some()
            };
            ["node_id", "1"].map(beside).into_iter().find(is_leader)?
        }
        _ => {
            let index = index?;
            let start = range_of(term, row)?.end;
            let end = range_of(index, row)?.start;
            let (_, before_index) = index.steps.split_last()?;
            let family = Family::of(term)?;
            let form = match (before_index.last()?, end.checked_sub(start)?) {
                (_, 0) => return None,
                // The last step before the index reads a text or a varint.
                (Step::Plain(_), len) => {
                    let field = Field::from(before_index.to_vec());
                    return (range_of(&field, row)?.len() == len).then_some(field);
                }
                (_, width @ (4 | 8)) => Form::Number(*family.numbers(&[width]).first()?),
                (_, width @ (16 | 20 | 32)) => Form::Bytes(width),
                _ => return None,
            };
            with_step(&skipping(&[], start), Step::Plain(form))
        }
    };
    let field = Field::from(steps);
    rows.all().all(|(_, row)| field.read(rows.of, row).is_some()).then_some(field)
}
