//! Finds the index and the term in the rows of a log.
//!
//! 1. Every place at which a row has a number is a possible field (`positions`).
//! 2. The index is a field that equals the key in every row ([`find_indexes`]).
//! 3. A candidate for the term is a field that is named as a term, or another small number that never
//!    falls and may come from the same serialiser as the index ([`term_candidates`]).
//! 4. The current term, a named codec, a name or the way in which it rises selects one candidate. If
//!    nothing proves that choice, it is a guess (`locate`).
//! 5. A few damaged rows can hide the index or the term. `outliers` finds them, so that the search can
//!    be repeated without them, and the checks of the log report them.

mod locate;
mod outliers;

use std::collections::BTreeSet;
use std::ops::Range;

use super::parts::{Family, entrances, prefer, tree_in};
use super::positions::positions;
use crate::codec::{Flavor, ValueCodec};
use crate::formats::redb::described::field::{Field, Form, Number, Step, member};
use crate::formats::redb::described::reading::Doubt;
use crate::formats::redb::described::rows::Sampled;
use crate::formats::redb::types::Type;
use crate::formats::redb::words::Words;
use raftlog_model::{EntryKind, SharedSort};

/// Terms stay far below this, and times in seconds above it.
pub const TERM_END: u64 = 1 << 30;
/// A higher number in a positional field more likely includes a byte of the neighbouring field.
pub const USUAL_TERM_END: u64 = 1 << 24;
/// In a shorter log, too many numbers equal the index by chance.
const INDEX_ROWS_MIN: usize = 3;
/// A program has fewer kinds of entries.
const KINDS_END: u64 = 8;
/// Most places are ruled out by this many rows from all over the sample.
const PROBED_ROWS: usize = 12;
/// The years 2017 to 2049, in seconds and in milliseconds.
const TIMES: [Range<u64>; 2] = [1_500_000_000..2_500_000_000, 1_500_000_000_000..2_500_000_000_000];
/// The sampled rows of one or more groups, each in order.
pub struct Rows<'r> {
    /// The type of the values.
    pub of: &'r Type,
    pub groups: Vec<&'r [Sampled]>,
}

impl Rows<'_> {
    fn all(&self) -> impl DoubleEndedIterator<Item = &Sampled> + Clone {
        self.groups.iter().flat_map(|rows| rows.iter())
    }

    pub fn len(&self) -> usize {
        self.groups.iter().map(|rows| rows.len()).sum()
    }

    /// The last row, followed by rows from all over the sample.
    fn probes(&self) -> Vec<&Sampled> {
        let spread = self.all().step_by(self.len().div_ceil(PROBED_ROWS).max(1));
        self.all().next_back().into_iter().chain(spread).collect()
    }

    fn is_index(&self, field: &Field, (index, row): &Sampled) -> bool {
        field.number(self.of, row) == Some(index.0)
    }

    /// The values of a field in every row, group by group; `None` if a row lacks it.
    fn values(&self, field: &Field) -> Option<Vec<Vec<u64>>> {
        let of_group =
            |rows: &&[Sampled]| rows.iter().map(|(_, row)| field.number(self.of, row)).collect();
        self.groups.iter().map(of_group).collect()
    }

    /// Where `row` has the lowest bytes of `field`, if the field is a timestamp in every row. Each of
    /// these bytes may rise like a term.
    fn low_bytes_of_time(&self, field: &Field, row: &[u8]) -> Option<Range<usize>> {
        const LOW_BYTES: usize = 3;
        let is_time = |(_, row): &Sampled| {
            let number = field.number(self.of, row);
            number.is_some_and(|number| TIMES.iter().any(|times| times.contains(&number)))
        };
        if width(field) != Some(8) || !self.all().all(is_time) {
            return None;
        }
        let Range { start, end } = range_of(field, row)?;
        if Family::of(field) == Some(Family::Big) {
            return Some(end - LOW_BYTES..end);
        }
        Some(start..start + LOW_BYTES)
    }

    /// Whether two positional fields have a byte of `row` in common, also inside a member of a tuple.
    fn share_bytes(&self, one: &Field, other: &Field, row: &[u8]) -> bool {
        if let ([Step::Member(at), one @ ..], [Step::Member(other_at), other @ ..]) =
            (&one.steps[..], &other.steps[..])
            && at == other_at
            && let Some((_, bytes)) = member(self.of, row, *at)
        {
            let range = |steps: &[Step]| range_of(&steps.to_vec().into(), bytes);
            return overlap(&range(one), &range(other));
        }
        overlap(&range_of(one, row), &range_of(other, row))
    }

    /// Whether `codec` decodes every row as the entry with its index.
    pub fn fit(&self, codec: ValueCodec) -> bool {
        let has_known_kind = |(index, row): &Sampled| {
            let found = codec.term_and_kind_if_index_matches(row, *index);
            found.is_some_and(|(_, kind)| kind != EntryKind::Unknown)
        };
        // A program's own message may have its index where raft-rs has it, and a time in place of the kind.
        if matches!(codec, ValueCodec::Protobuf(_))
            && self.len() > 0
            && !self.all().any(has_known_kind)
        {
            return false;
        }
        // hashicorp/raft has no entry 0, and its codec reads the index 0 in any map without an index.
        if codec == ValueCodec::RaftLog
            && self.len() == 1
            && self.all().any(|(index, _)| index.0 == 0)
        {
            return false;
        }
        self.all().all(|(index, row)| codec.term_if_index_matches(row, *index).is_some())
    }
}

/// A number that may be the term.
struct TermCandidate {
    field: Field,
    /// Its value in every row, group by group.
    values: Vec<Vec<u64>>,
    /// Where it is in the last row, unless it is inside a structure.
    range: Option<Range<usize>>,
}

impl TermCandidate {
    fn all(&self) -> impl DoubleEndedIterator<Item = u64> + '_ {
        self.values.iter().flatten().copied()
    }

    /// The value in the last row of the first group.
    fn last(&self) -> u64 {
        self.values.first().and_then(|values| values.last()).copied().unwrap_or_default()
    }

    /// Whether it is the term that `codec` decodes in every row. False without a codec.
    fn matches_codec(&self, rows: &Rows<'_>, codec: Option<ValueCodec>) -> bool {
        let terms =
            rows.all().map(|(index, row)| Some(codec?.term_if_index_matches(row, *index)?.0));
        terms.eq(self.all().map(Some))
    }

    fn equals_index(&self, rows: &Rows<'_>) -> bool {
        rows.all().map(|(index, _)| index.0).eq(self.all())
    }

    /// The positions of the rows at which the value changes within a group.
    fn changes(&self) -> Vec<usize> {
        let rises = self.values.iter().flat_map(|values| {
            [false].into_iter().chain(values.windows(2).map(|pair| pair.first() != pair.last()))
        });
        rises.enumerate().filter(|(_, rises)| *rises).map(|(at, _)| at).collect()
    }

    /// Whether it only rises where the rows get longer, as the length of a key with a counter does.
    fn may_be_length(&self, rows: &Rows<'_>) -> bool {
        let lengths: Vec<usize> = rows.all().map(|(_, row)| row.len()).collect();
        let changes = self.changes();
        !changes.is_empty() && changes.into_iter().all(|at| lengths.get(at) > lengths.get(at - 1))
    }

    /// Whether it rises so often that it is neither a version, nor a kind of entry, nor a length.
    fn clearly_rises(&self, rows: &Rows<'_>) -> bool {
        // One blank entry before many commands changes the kind once.
        let changes = self.changes();
        let is_kind = matches!(changes[..], [at] if at <= 2 || at + 1 == rows.len());
        !changes.is_empty() && !is_kind && !self.may_be_length(rows)
    }

    /// Whether it changes in more than half of the rows. No cluster elects a leader for every other
    /// entry, but the bytes beside the index rise that often.
    fn is_restless(&self, rows: &Rows<'_>) -> bool {
        self.changes().len() > rows.len() / 2
    }

    /// Whether it may be a byte for the kind or the version, and then the first bytes of `term`.
    fn may_be_kind_before(&self, term: &TermCandidate) -> bool {
        overlap(&self.range, &term.range)
            && self
                .all()
                .zip(term.all())
                .all(|(own, term)| own / 256 == term && own % 256 < KINDS_END)
    }

    /// Whether it may be the last bytes of another value, and then the first bytes of `term`.
    fn may_be_shifted(&self, term: &TermCandidate) -> bool {
        let Some((own, other)) = self.range.as_ref().zip(term.range.as_ref()) else { return false };
        own.start < other.start && other.start < own.end && term.last() < self.last()
    }

    /// Whether it is the upper part of a varint that `other` skips in `row`. The upper part of a
    /// timestamp rises too.
    fn is_inside_number_before(&self, other: &TermCandidate, row: &[u8]) -> bool {
        let Some(own) = &self.range else { return false };
        let steps = &other.field.steps;
        (1..steps.len()).any(|len| {
            let (before, _) = steps.split_at(len);
            let passed = Field::from(before.to_vec());
            let is_number = matches!(before.last(), Some(Step::Plain(Form::Number(_))));
            let is_varint = is_number && width(&passed).is_none();
            let range = range_of(&passed, row);
            is_varint && range.is_some_and(|range| range.start < own.start && own.end <= range.end)
        })
    }

    /// Whether a number that rises beyond the `current` term is a likelier term than a `constant` that
    /// stays within it. A narrower number after the term is usually the kind of the entry.
    fn outranks(&self, constant: &TermCandidate, current: Option<u64>) -> bool {
        let is_before = matches!((&self.range, &constant.range), (Some(own), Some(other)) if own.end <= other.start);
        // Kinds and versions are often 1.
        let is_confirmed = Some(constant.last()) == current && constant.last() > 1;
        is_before && width(&self.field) > width(&constant.field) && !is_confirmed
    }
}

/// The width of a plain number, if it is fixed.
pub(super) fn width(field: &Field) -> Option<usize> {
    match field.steps.last()? {
        Step::Plain(Form::Number(number)) => number.width(),
        _ => None,
    }
}

/// Where a positional field is in `row`.
fn range_of(field: &Field, row: &[u8]) -> Option<Range<usize>> {
    let is_positional =
        |step: &Step| !matches!(step, Step::Member(_) | Step::Path(..) | Step::Protobuf(_));
    if !field.steps.iter().all(is_positional) {
        return None;
    }
    let (last, leading) = field.steps.split_last()?;
    let start = leading.iter().try_fold(0, |at, step| Some(at + step.take(row.get(at..)?)?.1))?;
    Some(start..start + last.take(row.get(start..)?)?.1)
}

fn overlap(one: &Option<Range<usize>>, other: &Option<Range<usize>>) -> bool {
    matches!((one, other), (Some(one), Some(other)) if one.start < other.end && other.start < one.end)
}

/// The sort key for fields that read the same numbers. The field that a serialiser has most likely
/// written comes first.
fn rank(field: &Field) -> impl Ord + use<> {
    let kind = match (Family::of(field), width(field)) {
        (Some(Family::Tree(_)), _) => 0,
        (Some(Family::Protobuf), _) => 1,
        (_, Some(8)) => 2,
        (_, Some(_)) => 3,
        _ => 4,
    };
    let is_varint = kind == 4;
    let cost = |step: &Step| match step {
        Step::Length(_) => 0,
        // An offset does not hold once a varint before it has grown.
        Step::Skip(len) if is_varint => 250 + len,
        Step::Skip(len) => *len,
        Step::Plain(Form::Text(_)) => 110,
        Step::End(_) => 150,
        Step::Path(_, path) => path.len(),
        _ => 100,
    };
    (!field.is_named(), kind, field.steps.iter().map(cost).sum::<usize>(), field.clone())
}

fn last_name(field: &Field) -> Option<Words> {
    let Some(Step::Path(_, path)) = field.steps.last() else { return None };
    if !field.is_named() {
        return None;
    }
    Some(Words::of(path.last()?.as_bytes()))
}

fn is_named_term(field: &Field) -> bool {
    last_name(field).is_some_and(|name| name.says_term())
}

/// What the rows show before the current term is known.
pub struct Numbers {
    /// Every field that holds a number.
    all: BTreeSet<Field>,
    /// The fields that hold the index, the likeliest first.
    indexes: Vec<Field>,
    candidates: Vec<TermCandidate>,
}

/// Where the facts of an entry are.
#[derive(Default)]
pub struct Located {
    pub term: Option<Field>,
    pub index: Option<Field>,
    pub leader: Option<Field>,
    /// Other fields that have the same value as the term in every row.
    pub look_alikes: Vec<Field>,
    pub doubt: Option<Doubt>,
    /// What the user must check if the fields of term and index may be swapped.
    pub guessed_order: Option<Doubt>,
    /// Whether the field is named as a term, or rises as only a term does.
    pub is_evident: bool,
}

impl Located {
    /// How the program's serialiser writes numbers, as far as the entries show it.
    pub fn family(&self, rows: &Rows<'_>) -> Option<Family> {
        let of_serialiser =
            [&self.index, &self.term].into_iter().flatten().find(|field| !is_own_member(field));
        let of_contents = || {
            let (_, row) = rows.all().next_back()?;
            entrances(rows.of, row)
                .into_iter()
                .find_map(|(.., bytes)| Some(Family::Tree(tree_in(bytes)?.0)))
        };
        of_serialiser.and_then(Family::of).or_else(of_contents)
    }
}

/// Whether a field is a number that redb itself stores, as a member of a tuple.
fn is_own_member(field: &Field) -> bool {
    matches!(field.steps[..], [Step::Member(0), Step::Plain(Form::Number(Number::Little(_)))])
}

impl Numbers {
    pub fn find(rows: &Rows<'_>) -> Numbers {
        let probes = rows.probes();
        // A field that is zero may be left out of a row, and a command may hide what follows it.
        let seeds = probes.iter().take(3);
        let all: BTreeSet<Field> = seeds.flat_map(|(_, row)| positions(rows.of, row)).collect();
        let indexes = find_indexes(rows, &probes, &all);
        let candidates = term_candidates(rows, &probes, &all, &indexes);
        Numbers { all, candidates, indexes }
    }

    /// The highest number that may be the term of the last entry.
    pub fn highest_last_term(&self) -> Option<u64> {
        without_shifted(self.candidates.iter().collect()).into_iter().map(TermCandidate::last).max()
    }

    /// The current term is at least this.
    pub fn lowest_last_term(&self) -> u64 {
        // A named term proves itself, so the current term need not confirm it.
        if self.candidates.iter().all(|term| term.field.is_named()) {
            return 0;
        }
        self.candidates.iter().map(TermCandidate::last).min().unwrap_or_default()
    }
}

/// The `fields` that equal the key in every row, the likeliest first.
fn find_indexes(rows: &Rows<'_>, probes: &[&Sampled], fields: &BTreeSet<Field>) -> Vec<Field> {
    let mut indexes = Vec::new();
    for field in fields {
        let has_proof =
            rows.len() >= INDEX_ROWS_MIN || last_name(field).is_some_and(|name| name.says_index());
        // The probes come first, because they rule out most fields quickly.
        if has_proof
            && probes.iter().copied().chain(rows.all()).all(|row| rows.is_index(field, row))
        {
            indexes.push(field.clone());
        }
    }
    indexes.order_by_key(rank);
    // A small number reads the same as a u64, a u32 and a varint. The widest is the program's.
    if let Some(best) = indexes.first().cloned() {
        indexes.retain(|field| is_akin(field, &best) && width(field) == width(&best));
    }
    indexes
}

/// The `fields` that may be the term, the likeliest first.
fn term_candidates(
    rows: &Rows<'_>,
    probes: &[&Sampled],
    fields: &BTreeSet<Field>,
    indexes: &[Field],
) -> Vec<TermCandidate> {
    let Some((last_index, last_row)) = probes.first() else { return Vec::new() };
    // From 128 on, an index shows that the serialiser is not bincode 2.
    let rules_out_bincode = !indexes.is_empty()
        && last_index.0 >= 128
        && indexes.iter().all(|index| Family::of(index) == Some(Family::Varint));
    let times = Vec::from_iter(
        fields.iter().filter_map(|field| rows.low_bytes_of_time(field, last_row)).map(Some),
    );
    let mut candidates = Vec::new();
    for field in fields {
        let range = range_of(field, last_row);
        if width(field).is_none() && times.iter().any(|time| overlap(time, &range)) {
            continue;
        }
        let is_named = is_named_term(field);
        // A field without the name of a term has to pass these quick tests before all its values are read.
        if !is_named {
            let has_other_name = last_name(field)
                .is_some_and(|name| name.has(&["kind", "type", "version", "op", "len"]));
            let has_other_serialiser = indexes.first().is_some_and(|index| !is_akin(field, index))
                || rules_out_bincode && Family::of(field) == Some(Family::Bincode);
            let has_begun = field.number(rows.of, last_row) > Some(0);
            if has_other_name || has_other_serialiser || !has_begun {
                continue;
            }
            let is_small = probes
                .iter()
                .all(|(_, row)| field.number(rows.of, row).is_some_and(|term| term < TERM_END));
            let is_part_of = |index| index == field || rows.share_bytes(index, field, last_row);
            if !is_small || !indexes.is_empty() && indexes.iter().all(is_part_of) {
                continue;
            }
        }
        let Some(values) = rows.values(field) else { continue };
        let candidate = TermCandidate { field: field.clone(), values, range };
        if is_named || behaves_as_term(&candidate, rows) {
            candidates.push(candidate);
        }
    }
    candidates.order_by_key(|TermCandidate { field, .. }| {
        let is_like_index = indexes.iter().any(|index| Family::of(index) == Family::of(field));
        (!field.is_named() && !is_like_index, rank(field))
    });
    candidates
}

/// Whether `field` may come from the serialiser that wrote `index`.
fn is_akin(field: &Field, index: &Field) -> bool {
    match (Family::of(index), Family::of(field)) {
        _ if matches!(field.steps[..], [Step::Member(_), Step::Plain(_)]) => true,
        // A term may stand in a header before the structure.
        (Some(Family::Tree(_)), _) => true,
        (Some(Family::Varint), own) => matches!(own, Some(Family::Varint | Family::Bincode)),
        // Both byte orders read a small number between zeros.
        (Some(Family::Little | Family::Big), Some(Family::Little | Family::Big)) => {
            width(field) == width(index) || Family::of(field) == Family::of(index)
        }
        (family, own) => family == own,
    }
}

fn behaves_as_term(candidate: &TermCandidate, rows: &Rows<'_>) -> bool {
    // New groups begin alike, so each may have a single entry whose term equals its index.
    let has_sequence = rows.groups.iter().any(|group| group.len() > 1);
    let is_index = has_sequence && rows.len() >= INDEX_ROWS_MIN && candidate.equals_index(rows);
    // An idle group has one entry for each election, so its term changes in every row.
    let is_restless = rows.len() >= 16
        && candidate.is_restless(rows)
        && !candidate.matches_codec(rows, Some(ValueCodec::Protobuf(Flavor::Eraftpb)));
    !is_index
        && !is_restless
        && candidate.values.iter().all(|values| values.is_sorted())
        // Only the entries that create a cluster have the term 0.
&& rows.all().zip(candidate.all()).all(|((index, _), term)| term < TERM_END && (term > 0 || index.0 <= 1))
}

/// Removes the candidates that read the bytes of another candidate at a wrong offset or with a wrong
/// width. `candidates` has the likeliest first.
fn without_shifted(mut candidates: Vec<&TermCandidate>) -> Vec<&TermCandidate> {
    // A term that is read at a wrong offset is a multiple of 256, or very high.
    prefer(&mut candidates, |candidate| {
        let is_shifted_up = candidate.range.is_some()
            && (candidate.all().all(|value| value % 256 == 0)
                || candidate.last() >= USUAL_TERM_END);
        !is_shifted_up
    });
    // A byte for the kind before the term makes a number that rises as the term does.
    let all = candidates.clone();
    candidates.retain(|wider| {
        !all.iter().any(|term| wider.may_be_kind_before(term) && !term.changes().is_empty())
    });
    let mut kept: Vec<&TermCandidate> = Vec::new();
    let mut covering: Vec<&TermCandidate> = Vec::new();
    for candidate in candidates {
        let covers = |wider: &&TermCandidate| {
            width(&wider.field).is_some()
                && overlap(&wider.range, &candidate.range)
                && wider.values != candidate.values
        };
        if covering.iter().any(covers) {
            continue;
        }
        kept.push(candidate);
        // The other byte order reads the same small number with the zeros of the next field, which it must
        // not hide.
        let mirrors = |earlier: &&TermCandidate| {
            let families = [earlier, &candidate].map(|it| Family::of(&it.field));
            overlap(&earlier.range, &candidate.range)
                && families == [Some(Family::Big), Some(Family::Little)]
        };
        if !covering.iter().any(mirrors) {
            covering.push(candidate);
        }
    }
    kept
}
