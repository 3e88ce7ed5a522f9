//! Finds the index and the term in the rows of a log.
//!
//! The index is the field that equals the key in every row. The term is another small number that
//! never falls and stays at or below the current term. If several numbers behave like that, a name or a
//! known codec decides. Otherwise the result is a guess. A few rows that break these rules are left out
//! of the search, so that the checks of the log report them.

mod outliers;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use crate::codec::{Flavor, ValueCodec};
use crate::formats::redb::described::field::{Field, Form, Number, Step, member};
use crate::formats::redb::described::find::parts::{
    Family, entrances, skipping, tree_in, with_step,
};
use crate::formats::redb::described::find::positions::positions;
use crate::formats::redb::described::fit::compression_words;
use crate::formats::redb::described::reading::{Doubt, Subject};
use crate::formats::redb::described::rows::Sampled;
use crate::formats::redb::types::Type;
use crate::formats::redb::words::Words;
use raftlog_model::EntryKind;

/// Terms stay far below this, and times in seconds above it.
pub const TERM_END: u64 = 1 << 30;
/// A higher number at a position has more likely taken a byte of its neighbour.
pub const USUAL_TERM_END: u64 = 1 << 24;
/// In a shorter log, too many numbers equal the index by chance.
const INDEX_ROWS_MIN: usize = 3;
/// In a shorter log, any small number may seem to be the length of a text.
const TEXT_ROWS_MIN: usize = 8;
/// A program has fewer kinds of entries.
const KINDS_END: u64 = 8;
/// Most places are ruled out by this many rows from all over the sample.
const PROBED_ROWS: usize = 12;
/// The years 2017 to 2049, in seconds and in milliseconds.
const TIMES: [Range<u64>; 2] = [1_500_000_000..2_500_000_000, 1_500_000_000_000..2_500_000_000_000];
/// How many other places of the term a converted log remembers.
const LOOK_ALIKES_MAX: usize = 8;

/// The sampled rows of one or more groups, each in order.
pub struct Rows<'r> {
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

    /// Where `row` has the lowest bytes of `field`, if that is a time in every row. Each of them may rise
    /// as a term does.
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
        (codec != ValueCodec::RaftLog
            || self.len() != 1
            || self.all().all(|(index, _)| index.0 > 0))
            && self.all().all(|(index, row)| codec.term_if_index_matches(row, *index).is_some())
    }
}

/// A number that may be the term.
#[derive(Clone)]
struct Candidate {
    field: Field,
    values: Vec<Vec<u64>>,
    /// Where it is in the last row, unless it is inside a structure.
    range: Option<Range<usize>>,
}

impl Candidate {
    fn all(&self) -> impl DoubleEndedIterator<Item = u64> + '_ {
        self.values.iter().flatten().copied()
    }

    /// The value in the last row of the first group.
    fn last(&self) -> u64 {
        self.values.first().and_then(|values| values.last()).copied().unwrap_or_default()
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

    /// No cluster elects a leader for every other entry, but bytes beside the index rise that often.
    fn is_restless(&self, rows: &Rows<'_>) -> bool {
        self.changes().len() > rows.len() / 2
    }

    /// Whether it may be a byte for the kind or the version, and then the first bytes of `term`.
    fn may_be_kind_before(&self, term: &Candidate) -> bool {
        let is_inside = |(value, term): (u64, u64)| value / 256 == term && value % 256 < KINDS_END;
        overlap(&self.range, &term.range) && self.all().zip(term.all()).all(is_inside)
    }

    /// Whether it may be the last bytes of another value, and then the first bytes of `term`.
    fn may_be_shifted(&self, term: &Candidate) -> bool {
        let Some((own, other)) = self.range.as_ref().zip(term.range.as_ref()) else { return false };
        own.start < other.start && other.start < own.end && term.last() < self.last()
    }

    /// Whether it is the upper part of a varint that `other` passes in `row`. That of a time rises too.
    fn is_inside_number_before(&self, other: &Candidate, row: &[u8]) -> bool {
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
    fn outranks(&self, constant: &Candidate, current: Option<u64>) -> bool {
        let is_before = matches!((&self.range, &constant.range), (Some(own), Some(other)) if own.end <= other.start);
        // Kinds and versions are often 1.
        let is_confirmed = Some(constant.last()) == current && constant.last() > 1;
        is_before && width(&self.field) > width(&constant.field) && !is_confirmed
    }
}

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
    let (last, leading) =
        field.steps.split_last().filter(|_| field.steps.iter().all(is_positional))?;
    let start = leading.iter().try_fold(0, |at, step| Some(at + step.take(row.get(at..)?)?.1))?;
    Some(start..start + last.take(row.get(start..)?)?.1)
}

fn overlap(one: &Option<Range<usize>>, other: &Option<Range<usize>>) -> bool {
    matches!((one, other), (Some(one), Some(other)) if one.start < other.end && other.start < one.end)
}

/// Orders fields that read the same numbers: the one that a serialiser has most likely written, first.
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
    path.last().filter(|_| field.is_named()).map(|name| Words::of(name.as_bytes()))
}

/// What the rows show before the current term is known.
pub struct Numbers {
    /// Every field that holds a number.
    all: BTreeSet<Field>,
    /// The fields that hold the index, the likeliest first.
    indexes: Vec<Field>,
    candidates: Vec<Candidate>,
}

/// Where the facts of an entry are.
#[derive(Default)]
pub struct Located {
    pub term: Option<Field>,
    pub index: Option<Field>,
    pub leader: Option<Field>,
    pub look_alikes: Vec<Field>,
    pub doubt: Option<Doubt>,
    /// What the user must check if the fields of term and index may be swapped.
    pub guessed_order: Option<String>,
    /// Whether the term has that name, or rises as only a term does.
    pub is_evident: bool,
}

impl Located {
    /// How the program's serialiser writes numbers, as far as the entries show it.
    pub fn family(&self, rows: &Rows<'_>) -> Option<Family> {
        let of_serialiser =
            [&self.index, &self.term].into_iter().flatten().find(|it| !is_own_member(it));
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
        let is_index = |field: &&Field| {
            let has_proof =
                rows.len() >= INDEX_ROWS_MIN || last_name(field).is_some_and(|it| it.says_index());
            has_proof
                && probes.iter().copied().chain(rows.all()).all(|row| rows.is_index(field, row))
        };
        let mut indexes: Vec<Field> = all.iter().filter(is_index).cloned().collect();
        indexes.sort_by_key(rank);
        // A small number reads the same as a u64, a u32 and a varint. The widest is the program's.
        let best = indexes.first().map(|field| (Family::of(field), width(field)));
        indexes.retain(|field| {
            best.is_some_and(|best| is_akin(field, best) && width(field) == best.1)
        });
        let last_row = probes.first().map_or(&[][..], |(_, row)| row);
        // From 128 on, an index shows that the serialiser is not bincode 2.
        let has_only_varint_index = !indexes.is_empty()
            && probes.first().is_some_and(|(index, _)| index.0 >= 128)
            && indexes.iter().all(|index| Family::of(index) == Some(Family::Varint));
        let times: Vec<_> = all
            .iter()
            .filter_map(|field| rows.low_bytes_of_time(field, last_row))
            .map(Some)
            .collect();
        let candidate = |field: &Field| {
            let is_named = last_name(field).is_some_and(|name| name.says_term());
            let says_other = |name: Words| name.has(&["kind", "type", "version", "op", "len"]);
            if !is_named && last_name(field).is_some_and(says_other) {
                return None;
            }
            let is_small =
                |(_, row): &&Sampled| field.number(rows.of, row).is_some_and(|it| it < TERM_END);
            let range = range_of(field, last_row);
            if width(field).is_none() && times.iter().any(|time| overlap(time, &range)) {
                return None;
            }
            let is_the_index = || {
                let is_part =
                    |index: &Field| index == field || rows.share_bytes(index, field, last_row);
                !indexes.is_empty() && indexes.iter().all(is_part)
            };
            let is_beside_index = best.is_none_or(|best| is_akin(field, best))
                && !(has_only_varint_index && Family::of(field) == Some(Family::Bincode));
            let has_begun = field.number(rows.of, last_row).is_some_and(|term| term > 0);
            let may_be_term =
                || has_begun && is_beside_index && probes.iter().all(is_small) && !is_the_index();
            if !is_named && !may_be_term() {
                return None;
            }
            let found = Candidate { field: field.clone(), values: rows.values(field)?, range };
            (is_named || behaves_as_term(&found, rows)).then_some(found)
        };
        let mut candidates: Vec<Candidate> = all.iter().filter_map(candidate).collect();
        let is_like_index =
            |field: &Field| indexes.iter().any(|index| Family::of(index) == Family::of(field));
        candidates.sort_by_cached_key(|it| {
            (!it.field.is_named() && !is_like_index(&it.field), rank(&it.field))
        });
        Numbers { all, candidates, indexes }
    }

    /// The highest number that may be the term of the last entry.
    pub fn highest_last_term(&self) -> Option<u64> {
        without_shifted(self.candidates.iter().collect()).into_iter().map(Candidate::last).max()
    }

    /// The current term is at least this.
    pub fn lowest_last_term(&self) -> u64 {
        // A named term proves itself, so the current term need not confirm it.
        if self.candidates.iter().all(|it| it.field.is_named()) {
            return 0;
        }
        self.candidates.iter().map(Candidate::last).min().unwrap_or_default()
    }

    /// Chooses the term. `current` is the current term of the first group, and `codec` one that is known
    /// to be the program's.
    pub fn locate(
        &self,
        rows: &Rows<'_>,
        current: Option<u64>,
        codec: Option<ValueCodec>,
    ) -> Located {
        let Some((last_index, last_row)) = rows.all().next_back() else {
            return Located::default();
        };
        let is_named = |it: &Candidate| last_name(&it.field).is_some_and(|name| name.says_term());
        let by_codec = |it: &&Candidate| {
            let terms =
                rows.all().map(|(index, row)| Some(codec?.term_if_index_matches(row, *index)?.0));
            terms.eq(it.all().map(Some))
        };
        let is_possible = |it: &&Candidate| {
            is_named(it) || current.is_none_or(|current| it.last() <= current) || by_codec(it)
        };
        let mut possible = without_shifted(self.candidates.iter().filter(is_possible).collect());
        if !possible.iter().any(|it| is_named(it) || by_codec(it) || it.clearly_rises(rows)) {
            // The current term may be too low, which the checks of the log report.
            let mut higher = without_shifted(self.candidates.iter().collect());
            higher.retain(|it| it.clearly_rises(rows) && !it.is_restless(rows));
            higher.retain(|it| possible.first().is_none_or(|other| it.outranks(other, current)));
            possible.extend(higher);
        }
        if possible.iter().any(by_codec) {
            possible.retain(by_codec);
            // While the node 1 leads in term 1, its id fits too.
            if possible.iter().any(|it| is_named(it)) {
                possible.retain(|it| is_named(it));
            }
        } else if let Some(named) = possible.iter().copied().find(|it| is_named(it)) {
            // A command may have a field of this name too. Only a number before it can be the true term.
            let is_before = |it: &Candidate| {
                !matches!(it.field.steps.last(), Some(Step::Path(..))) && it.clearly_rises(rows)
            };
            possible.retain(|it| it.field == named.field || is_before(it));
        } else if has_number_first(rows.of) && possible.iter().any(|it| is_own_member(&it.field)) {
            // A program has no other reason to keep such a number outside its encoded entry.
            possible.retain(|it| is_own_member(&it.field) || it.clearly_rises(rows));
        }
        possible.sort_by_key(|it| {
            let is_rising = it.clearly_rises(rows);
            (
                !is_rising,
                Reverse(if is_rising { it.changes().len() } else { 0 }),
                it.may_be_length(rows),
                Some(it.last()) != current,
            )
        });
        let Some(best) = possible.first() else {
            let compressed =
                rows.all().map(|(_, row)| compression_words(row)).find(|words| !words.is_empty());
            let words = format!(
                "no number in the rows looks like a term{}",
                compressed.map_or(String::new(), |it| format!("; one row cannot be read{it}"))
            );
            return Located {
                doubt: Some(Doubt::misfit(Subject::Terms, words)),
                ..Located::default()
            };
        };
        let (alike, rivals): (Vec<&Candidate>, Vec<_>) =
            possible.iter().partition(|it| it.values == best.values);
        let is_within_best = |term: &Candidate| {
            width(&term.field) == width(&best.field)
                && (best.may_be_kind_before(term) || best.may_be_shifted(term))
        };
        let is_of_message = |it: &&Candidate| Family::of(&it.field) == Some(Family::Protobuf);
        let is_proven = match rivals.is_empty() {
            _ if by_codec(best) => true,
            _ if best.range.is_some() && best.last() >= USUAL_TERM_END => false,
            _ if follows_text(&best.field) && rows.len() < TEXT_ROWS_MIN => false,
            _ if is_digit_of_text(best, last_row) => false,
            _ if rivals.iter().any(|rival| best.is_inside_number_before(rival, last_row)) => false,
            // The tags and numbers of a protobuf message also read as a row of varints.
            _ if best.range.is_some() && rivals.iter().any(is_of_message) => false,
            // Only the current term shows at which byte the term begins.
            _ if current.is_none() && self.candidates.iter().any(is_within_best) => false,
            // The entry that creates a cluster of openraft has the term 0, which shows no place.
            true if last_index.0 == 0 => is_named(best),
            true => {
                // In a single row, a kind or a version equals a young term by chance.
                is_named(best)
                    || best.clearly_rises(rows)
                    || Some(best.last()) == current && rows.len() > 1
                    || width(&best.field) == Some(8)
            }
            false => {
                best.clearly_rises(rows)
                    && rivals.iter().all(|it| !it.clearly_rises(rows) && !is_named(it))
            }
        };
        let doubt = (!is_proven).then(|| {
            let (term, field) =
                (best.field.number(rows.of, last_row).unwrap_or_default(), &best.field);
            let words = match rivals.first() {
                Some(rival) => format!(
                    "cannot tell which field of entry {last_index} is the term: {} ({term}) or {} ({})",
                    place_of(field),
                    place_of(&rival.field),
                    rival.all().next_back().unwrap_or_default()
                ),
                None => {
                    let why = if term >= USUAL_TERM_END {
                        "that is very high for a term"
                    } else if rows.len() < TEXT_ROWS_MIN {
                        "there are too few entries to confirm it"
                    } else {
                        "that number never changes, so it may be something else"
                    };
                    format!("raftlog reads term {term} in {} of entry {last_index}, but {why}", place_of(field))
                }
            };
            Doubt { is_implausible: term >= USUAL_TERM_END, ..Doubt::guess(Subject::Terms, words) }
        });
        let fits_term = |index: &&Field| {
            **index != best.field
                && !overlap(&range_of(index, last_row), &best.range)
                && !skips_as_text(index, last_row, &best.range)
        };
        let same_family = self
            .indexes
            .iter()
            .filter(fits_term)
            .find(|it| Family::of(it) == Family::of(&best.field));
        let index = same_family.or(self.indexes.iter().find(fits_term)).cloned();
        let mut places = BTreeSet::from([best.range.as_ref().map(|it| it.start)]);
        let elsewhere = alike
            .iter()
            .skip(1)
            .filter(|it| it.range.is_none() || places.insert(it.range.as_ref().map(|it| it.start)));
        let is_identified = is_named(best) || by_codec(best);
        Located {
            guessed_order: guessed_order(best, &alike, rows).filter(|_| !is_identified),
            leader: leader(&best.field, index.as_ref(), rows),
            look_alikes: elsewhere.take(LOOK_ALIKES_MAX).map(|it| it.field.clone()).collect(),
            term: Some(best.field.clone()),
            is_evident: is_named(best) || best.clearly_rises(rows),
            index,
            doubt,
        }
    }
}

/// Describes the other reading of rows whose `term` equals their index. `alike` have the same values.
fn guessed_order(term: &Candidate, alike: &[&Candidate], rows: &Rows<'_>) -> Option<String> {
    if !rows.all().map(|(index, _)| index.0).eq(term.all()) {
        return None;
    }
    let other = alike.iter().find(|other| {
        other.field != term.field
            && Family::of(&other.field) == Family::of(&term.field)
            && width(&other.field) == width(&term.field)
            && !overlap(&other.range, &term.range)
    })?;
    Some(format!(
        "index and term of each entry are equal, so their order is unknown. If the application \
         stores the term at `{}`, set `term` to that field, and `index` to the field of the index. \
         A node with more entries usually shows the order",
        other.field
    ))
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
fn is_digit_of_text(candidate: &Candidate, row: &[u8]) -> bool {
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

/// Whether a field may come from the serialiser that wrote the index, which has this family and width.
fn is_akin(field: &Field, (family, index_width): (Option<Family>, Option<usize>)) -> bool {
    match (family, Family::of(field)) {
        _ if matches!(field.steps[..], [Step::Member(_), Step::Plain(_)]) => true,
        // A term may stand in a header before the structure.
        (Some(Family::Tree(_)), _) => true,
        (Some(Family::Varint), own) => matches!(own, Some(Family::Varint | Family::Bincode)),
        // Both byte orders read a small number between zeros.
        (Some(Family::Little | Family::Big), Some(Family::Little | Family::Big)) => {
            width(field) == index_width || Family::of(field) == family
        }
        (family, own) => family == own,
    }
}

fn behaves_as_term(candidate: &Candidate, rows: &Rows<'_>) -> bool {
    // Only the entries that create a cluster have the term 0.
    let has_term =
        |((index, _), term): (&Sampled, u64)| term < TERM_END && (term > 0 || index.0 <= 1);
    // New groups begin alike, so each may have a single entry whose term equals its index.
    let has_sequence = rows.groups.iter().any(|group| group.len() > 1);
    let is_index = has_sequence
        && rows.len() >= INDEX_ROWS_MIN
        && rows.all().map(|(index, _)| index.0).eq(candidate.all());
    // An idle group has one entry for each election, so its term changes in every row.
    let is_restless =
        rows.len() >= 16 && candidate.is_restless(rows) && !is_term_of_raft_rs(candidate, rows);
    !is_index
        && !is_restless
        && candidate.values.iter().all(|values| values.is_sorted())
        && rows.all().zip(candidate.all()).all(has_term)
}

fn is_term_of_raft_rs(candidate: &Candidate, rows: &Rows<'_>) -> bool {
    let codec = ValueCodec::Protobuf(Flavor::Eraftpb);
    let terms = rows.all().map(|(index, row)| Some(codec.term_if_index_matches(row, *index)?.0));
    terms.eq(candidate.all().map(Some))
}

/// Leaves out the readings that take a part of another candidate, or more than it. `candidates` has the
/// likeliest first.
fn without_shifted(mut candidates: Vec<&Candidate>) -> Vec<&Candidate> {
    let is_shifted_up = |it: &&Candidate| {
        it.range.is_some()
            && (it.all().all(|value| value % 256 == 0) || it.last() >= USUAL_TERM_END)
    };
    if !candidates.iter().all(is_shifted_up) {
        candidates.retain(|it| !is_shifted_up(it));
    }
    // A byte for the kind before the term makes a number that rises as the term does.
    let all = candidates.clone();
    let begins_with_kind = |wider: &Candidate, term: &Candidate| {
        wider.may_be_kind_before(term) && !term.changes().is_empty()
    };
    candidates.retain(|it| !all.iter().any(|term| begins_with_kind(it, term)));
    let mut kept: Vec<&Candidate> = Vec::new();
    for candidate in candidates {
        let covers = |wider: &&Candidate| {
            width(&wider.field).is_some()
                && overlap(&wider.range, &candidate.range)
                && wider.values != candidate.values
        };
        if !kept.iter().any(covers) {
            kept.push(candidate);
        }
    }
    kept
}

/// The node that proposed an entry: what stands between the term and the index, or beside the term in a
/// structure of their own, as in openraft.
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
                Some(steps) != index.map(|it| &it.steps)
                    && Field::from(steps.clone()).read(rows.of, row).is_some()
            };
            ["node_id", "1"].map(beside).into_iter().find(is_leader)?
        }
        _ => {
            let index = index?;
            let (start, end) = (range_of(term, row)?.end, range_of(index, row)?.start);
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
