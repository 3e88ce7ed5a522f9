//! The outline of a log: the term of every entry, and digests of their contents at chosen indexes.
//!
//! The digest at an index is the sum of the hashes of all entries before it. So two logs that begin
//! at different indexes can be compared between any two indexes at which both have a digest. Those
//! are dense near both ends of a log, where logs usually differ, and sparse in the middle.
//!
//! If each node encodes its own entries, there are also digests that ignore an order (`decode::order`).

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::{Dialect, EntryRef, IndexRange, LogIndex, Term};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::decode::meaning;
use crate::decode::order::Digests;

/// Consecutive entries of one term.
pub(super) type Run = (IndexRange, Term);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Outline {
    /// Ascending.
    pub runs: Vec<Run>,
    pub digests: BTreeMap<u64, Sums>,
    /// Whether the `digests` have all their sums, and not only the exact one.
    pub ignores_order: bool,
    /// Whether an entry has extensions, which not every format can hold.
    pub has_extensions: bool,
}

/// The sums of the hashes of some entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sums {
    pub exact: u32,
    /// See [`Digests::value`].
    pub value: u32,
    /// See [`Digests::parts`].
    pub parts: u32,
}

impl Sums {
    fn minus(self, other: Sums) -> Sums {
        Sums {
            exact: self.exact.wrapping_sub(other.exact),
            value: self.value.wrapping_sub(other.value),
            parts: self.parts.wrapping_sub(other.parts),
        }
    }
}

/// The hash of `entry`, if it had this `payload`.
fn hash(entry: &EntryRef<'_>, payload: &[u8]) -> u32 {
    let parts = [entry.kind.as_str().as_bytes(), payload, entry.extensions_bytes()];
    let hash = parts.into_iter().fold(entry.index.0, |seed, part| xxh3_64_with_seed(part, seed));
    let [a, b, c, d, ..] = hash.to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

/// The indexes between the two ends of a log at which it gets a digest. This is part of the format of
/// a summary.
pub(super) fn marks(bounds: IndexRange) -> BTreeSet<u64> {
    let first = bounds.first().0;
    let end = bounds.last().0.saturating_add(1);
    // Each server of a new cluster may write its own entry 1.
    let mut marks = BTreeSet::from([first, 2, end]);
    for stride in std::iter::successors(Some(1u64), |stride| stride.checked_mul(4)) {
        let low = first.div_ceil(stride);
        let high = end / stride;
        let at_end = high.saturating_sub(if stride == 1 { 256 } else { 40 })..=high;
        let multiples = (low..low.saturating_add(16)).chain(at_end);
        marks.extend(multiples.filter_map(|n| n.checked_mul(stride)));
    }
    marks.retain(|mark| (first..=end).contains(mark));
    marks
}

/// Builds an outline from entries in ascending order.
pub(super) struct Outliner<'m> {
    outline: Outline,
    marks: &'m BTreeSet<u64>,
    next_mark: Option<u64>,
    dialect: Dialect,
    sum: Sums,
}

impl<'m> Outliner<'m> {
    /// The outline gets digests at `marks`, and at both ends of each run.
    pub fn new(marks: &'m BTreeSet<u64>, dialect: Dialect, ignores_order: bool) -> Outliner<'m> {
        Outliner {
            outline: Outline { ignores_order, ..Outline::default() },
            marks,
            next_mark: marks.first().copied(),
            dialect,
            sum: Sums::default(),
        }
    }

    pub fn add(&mut self, entry: &EntryRef<'_>) {
        let index = entry.index;
        let runs = &mut self.outline.runs;
        match runs.last_mut() {
            Some((range, _)) if index <= range.last() => return,
            Some((range, term)) if range.last().next() == Some(index) && *term == entry.term => {
                *range = IndexRange::new(range.first(), index).unwrap_or(*range);
            }
            _ => {
                self.end_run();
                self.outline.digests.insert(index.0, self.sum);
                self.outline.runs.push((IndexRange::single(index), entry.term));
            }
        }
        if self.next_mark.is_some_and(|mark| mark <= index.0) {
            if self.marks.contains(&index.0) {
                self.outline.digests.insert(index.0, self.sum);
            }
            self.next_mark = self.marks.range(index.0..).find(|mark| **mark > index.0).copied();
        }
        let meant = meaning(self.dialect, entry.kind, entry.payload_bytes());
        let payload = meant.as_ref().map_or(entry.payload_bytes(), String::as_bytes);
        let sum = &mut self.sum;
        sum.exact = sum.exact.wrapping_add(hash(entry, payload));
        if self.outline.ignores_order {
            let Digests { value, parts } =
                Digests::of(self.dialect, entry.kind, entry.payload_bytes());
            sum.value = sum.value.wrapping_add(hash(entry, &value.to_le_bytes()));
            sum.parts = sum.parts.wrapping_add(hash(entry, &parts.to_le_bytes()));
        }
        self.outline.has_extensions |= !entry.extensions_bytes().is_empty();
    }

    fn end_run(&mut self) {
        let end = self.outline.runs.last().map(|(range, _)| range.last().0.saturating_add(1));
        self.outline.digests.extend(end.map(|end| (end, self.sum)));
    }

    pub fn finish(mut self) -> Outline {
        self.end_run();
        self.outline
    }
}

/// How the contents of two logs compare where their terms are the same.
#[derive(Default)]
pub(super) struct Contents {
    /// In each of these ranges, some entry differs.
    pub different: Vec<IndexRange>,
    /// No digests cover these.
    pub unknown: Vec<IndexRange>,
    /// In each of these, some entry differs, but only in an order that may mean nothing.
    pub reordered: Vec<IndexRange>,
    /// In each of these, some entry has other bytes, and an outline lacks the digests that would show more.
    pub unproven: Vec<IndexRange>,
}

/// What the digests of two logs can show.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    /// Nothing, so that all shared entries are unknown.
    Nothing,
    /// Entries with other bytes differ.
    Bytes,
    /// Each node has encoded its own entries.
    Values,
}

impl Outline {
    /// The indexes at which a summary has the digests of a log with these runs.
    pub fn summary_marks(runs: &[Run]) -> BTreeSet<u64> {
        let ends = runs.first().zip(runs.last());
        let bounds =
            ends.and_then(|((first, _), (last, _))| IndexRange::new(first.first(), last.last()));
        let mut all = bounds.map(marks).unwrap_or_default();
        all.retain(|mark| term_in(runs, LogIndex(*mark)).is_some());
        all.extend(
            runs.iter().flat_map(|(range, _)| [range.first().0, range.last().0.saturating_add(1)]),
        );
        all
    }

    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        term_in(&self.runs, index)
    }

    /// The ranges in which both logs have entries, of the same term if `by_terms`.
    fn shared(&self, other: &Outline, by_terms: bool) -> Vec<IndexRange> {
        let mut shared = Vec::new();
        for &(range, term) in &self.runs {
            let earlier = other.runs.partition_point(|(theirs, _)| theirs.last() < range.first());
            for (their_range, their_term) in other.runs.iter().skip(earlier) {
                let Some(overlap) = their_range.intersection(range) else { break };
                if !by_terms || *their_term == term {
                    shared.push(overlap);
                }
            }
        }
        shared
    }

    pub fn compare(&self, other: &Outline, by_terms: bool, proof: Proof) -> Contents {
        let mut contents = Contents::default();
        let between =
            |from: u64, end: u64| IndexRange::new(LogIndex(from), LogIndex(end.checked_sub(1)?));
        for shared in self.shared(other, by_terms) {
            if proof == Proof::Nothing {
                contents.unknown.push(shared);
                continue;
            }
            let mut from = shared.first().0;
            let end = shared.last().0.saturating_add(1);
            let mut before = None;
            for (mark, own) in self.digests.range(from..=end) {
                let Some(gap) = other.digests.get(mark).map(|theirs| own.minus(*theirs)) else {
                    continue;
                };
                let range = between(from, *mark);
                match before.replace(gap).map(|before| gap.minus(before)) {
                    None => contents.unknown.extend(range),
                    Some(Sums { exact: 0, .. }) => {}
                    Some(_) if proof == Proof::Bytes => contents.different.extend(range),
                    Some(_) if !self.ignores_order || !other.ignores_order => {
                        contents.unproven.extend(range);
                    }
                    Some(Sums { value: 0, .. }) => {}
                    Some(Sums { parts: 0, .. }) => contents.reordered.extend(range),
                    Some(_) => contents.different.extend(range),
                }
                from = *mark;
            }
            contents.unknown.extend(between(from, end));
        }
        contents
    }
}

fn term_in(runs: &[Run], index: LogIndex) -> Option<Term> {
    let (range, term) = runs.get(runs.partition_point(|(range, _)| range.last() < index))?;
    range.contains(index).then_some(*term)
}
