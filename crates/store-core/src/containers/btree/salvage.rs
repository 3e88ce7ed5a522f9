//! Decides which entries found in a damaged database file belong to its log.
//!
//! Here, a commit is a database transaction. Older commits and unused pages may contain entries
//! that have since been purged or replaced.

use std::collections::BTreeMap;

use crate::salvage::{KnownEntries, Salvaged};
use raftlog_model::{IndexRange, LogIndex, Term};

/// Consecutive entries of one term in one leaf page. A large log has far fewer runs than entries,
/// so runs need less memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeafRun<Leaf> {
    /// The indexes of the entries.
    pub range: IndexRange,
    /// The term of the entries.
    pub term: Term,
    /// Where the leaf is.
    pub leaf: Leaf,
}

impl<Leaf: Copy> LeafRun<Leaf> {
    /// The part of this run inside `range`.
    pub(crate) fn inside(self, range: IndexRange) -> Option<LeafRun<Leaf>> {
        Some(LeafRun { range: self.range.intersection(range)?, ..self })
    }

    /// The parts whose indexes `is_wanted` accepts, in ascending order.
    pub fn filter(self, mut is_wanted: impl FnMut(LogIndex) -> bool) -> Vec<LeafRun<Leaf>> {
        let indexes = (self.range.first().0..=self.range.last().0).map(LogIndex);
        let wanted = indexes.filter(|index| is_wanted(*index));
        LeafRun::of_entries(wanted.map(|index| (index, self.term)), self.leaf)
    }

    /// Groups the entries of a leaf, given as index and term, into runs.
    pub fn of_entries(
        entries: impl Iterator<Item = (LogIndex, Term)>,
        leaf: Leaf,
    ) -> Vec<LeafRun<Leaf>> {
        let mut runs: Vec<LeafRun<Leaf>> = Vec::new();
        for (index, term) in entries {
            if let Some(previous) = runs.last_mut()
                && (previous.term, previous.range.last().next()) == (term, Some(index))
                && let Some(longer) = IndexRange::new(previous.range.first(), index)
            {
                previous.range = longer;
            } else {
                runs.push(LeafRun { range: IndexRange::single(index), term, leaf });
            }
        }
        runs
    }
}

/// Number of entries in all runs.
pub fn count_entries<Leaf>(runs: &[LeafRun<Leaf>]) -> u64 {
    runs.iter().map(|run| run.range.count()).fold(0, u64::saturating_add)
}

/// Collects entries, and keeps the one with the highest term at each index.
#[derive(Debug)]
pub struct NewestEntries<Leaf> {
    /// Non-overlapping runs, keyed by their first index.
    runs: BTreeMap<LogIndex, LeafRun<Leaf>>,
}

impl<Leaf> Default for NewestEntries<Leaf> {
    fn default() -> NewestEntries<Leaf> {
        NewestEntries { runs: BTreeMap::new() }
    }
}

impl<Leaf: Copy> NewestEntries<Leaf> {
    /// Adds the entries of `new`, replacing known entries with a lower term. A known run of the
    /// same term is replaced only if `new` covers it completely: redb and BoltDB write a new copy
    /// of the leaf for each added entry, so the longer copy is newer.
    pub fn add(&mut self, new: LeafRun<Leaf>) {
        let before_end = self.runs.range(..=new.range.last()).rev();
        let overlapping =
            before_end.take_while(|(_, known)| known.range.last() >= new.range.first());
        let mut overlapping: Vec<LeafRun<Leaf>> = overlapping.map(|(_, known)| *known).collect();
        overlapping.reverse();
        // The first index of `new` that has been neither added nor skipped.
        let mut from = Some(new.range.first());
        for old in overlapping {
            let contains_old = new.range.intersection(old.range) == Some(old.range);
            if old.term < new.term || old.term == new.term && contains_old {
                // Only the parts of `old` before and after `new` stay.
                self.runs.remove(&old.range.first());
                self.insert(old, Some(old.range.first()), new.range.first().previous());
                self.insert(old, new.range.last().next(), Some(old.range.last()));
            } else {
                self.insert(new, from, old.range.first().previous());
                from = old.range.last().next();
            }
        }
        self.insert(new, from, Some(new.range.last()));
    }

    /// Adds the part of `run` between the indexes `from` and `to`, unless it is empty.
    fn insert(&mut self, run: LeafRun<Leaf>, from: Option<LogIndex>, to: Option<LogIndex>) {
        let range = from.zip(to).and_then(|(from, to)| IndexRange::new(from, to));
        if let Some(part) = range.and_then(|range| run.inside(range)) {
            self.runs.insert(part.range.first(), part);
        }
    }
}

/// What can be read of a log, and what is missing.
#[derive(Debug, Default)]
pub struct Recovered {
    /// The recovered entries, and the indexes at which entries may be missing.
    pub known: KnownEntries,
    /// The first index of the log, if the store records it.
    pub begin: Option<LogIndex>,
    /// Whether some recovered entries may predate the newest commit, which may have purged or
    /// replaced them.
    pub may_be_older: bool,
}

impl Recovered {
    /// A log of which nothing is known.
    pub fn unknown() -> Recovered {
        Recovered { known: KnownEntries::all_unreadable(), ..Recovered::default() }
    }

    /// Adds missing entries from pages that the newest commit uses, and returns them. All of them
    /// belong to the log.
    pub fn add_from_used_pages<Leaf: Copy>(
        &mut self,
        found: NewestEntries<Leaf>,
    ) -> Vec<LeafRun<Leaf>> {
        let fits = |run: LeafRun<Leaf>| {
            run.filter(|index| {
                self.known.may_be_missing(index) && self.known.can_have_term_at(index, run.term)
            })
        };
        let added: Vec<LeafRun<Leaf>> = found.runs.into_values().flat_map(fits).collect();
        self.mark_known(&added);
        added
    }

    /// Adds missing entries from the previous commit, and returns them. `runs` is the log of the
    /// previous commit, and `begin` is its first index. The entries before `begin` were already
    /// purged at that time, so the log of the newest commit cannot begin before `begin` either.
    ///
    /// Terms never decrease in a Raft log, so an entry whose term does not fit the terms around it
    /// was replaced, and is left out. `terms_may_fall` disables this check, for programs whose logs
    /// break the rule.
    pub fn add_from_previous_commit<Leaf: Copy>(
        &mut self,
        runs: Vec<LeafRun<Leaf>>,
        begin: Option<LogIndex>,
        terms_may_fall: bool,
    ) -> Vec<LeafRun<Leaf>> {
        let mut highest = Term(0);
        let mut added = Vec::new();
        for run in runs {
            let is_ascending = run.term >= highest;
            let fits = |index| {
                terms_may_fall || is_ascending && self.known.can_have_term_at(index, run.term)
            };
            let fitting = run.filter(|index| fits(index) && self.known.may_be_missing(index));
            if !fitting.is_empty() {
                highest = run.term;
            }
            added.extend(fitting);
        }
        if let Some(begin) = begin {
            self.known.forget_damage_before(begin);
        }
        self.may_be_older |= !added.is_empty();
        self.mark_known(&added);
        added
    }

    /// Adds missing entries from unused pages, and returns them. If at least one entry of the log
    /// is known, an entry is added only if the log has a later entry of the same term. The later
    /// entry proves that the earlier one belongs to the log: the same leader wrote both, and a log
    /// that contains one of a leader's entries also contains that leader's earlier entries.
    pub fn add_from_unused_pages<Leaf: Copy>(
        &mut self,
        found: NewestEntries<Leaf>,
        salvaged: &mut Salvaged,
    ) -> Vec<LeafRun<Leaf>> {
        // If no entry of the log is known, nothing can be proven. In that case, use the entry with
        // the highest term at each index. Skip it if an earlier index has a higher term, which
        // shows that the entry was replaced.
        let has_no_entry = self.known.runs.is_empty();
        let mut highest = Term(0);
        let last_of_term: BTreeMap<Term, LogIndex> =
            self.known.runs.iter().map(|(range, term)| (*term, range.last())).collect();
        let mut added = Vec::new();
        let missing = |run: LeafRun<Leaf>| run.filter(|index| self.known.may_be_missing(index));
        for run in found.runs.into_values().flat_map(missing) {
            let last = last_of_term.get(&run.term);
            let fits = |index| {
                last.is_some_and(|last| index <= *last)
                    && self.known.can_have_term_at(index, run.term)
            };
            let is_likely = has_no_entry && run.term >= highest;
            let fitting = run.filter(|index| is_likely || fits(index));
            if !fitting.is_empty() {
                highest = run.term;
            }
            salvaged.unproven += run.range.count() - count_entries(&fitting);
            added.extend(fitting);
        }
        self.may_be_older |= !added.is_empty();
        self.mark_known(&added);
        added
    }

    fn mark_known<Leaf>(&mut self, runs: &[LeafRun<Leaf>]) {
        self.known.add_found(runs.iter().map(|run| (run.range, run.term)));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn run(first: u64, count: u64, term: u64, leaf: u64) -> LeafRun<u64> {
        let range = IndexRange::new(LogIndex(first), LogIndex(first + count - 1)).expect("a range");
        LeafRun { range, term: Term(term), leaf }
    }

    proptest! {
        #[test]
        fn the_highest_term_is_kept_for_each_index(
            all in proptest::collection::vec((1u64..60, 1u64..20, 1u64..5), 0..40),
        ) {
            let (mut newest, mut expected) = (NewestEntries::default(), BTreeMap::new());
            for (page, (first, count, term)) in all.into_iter().enumerate() {
                newest.add(run(first, count, term, page as u64));
                for index in first..first + count {
                    let known = expected.entry(index).or_insert(term);
                    *known = term.max(*known);
                }
            }
            let mut found = Vec::new();
            for run in newest.runs.into_values() {
                let range = run.range;
                found.extend((range.first().0..=range.last().0).map(|at| (at, run.term.0)));
            }
            prop_assert_eq!(found, expected.into_iter().collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_longer_copy_of_a_leaf_replaces_a_shorter_one() {
        let mut newest = NewestEntries::default();
        (1..=30).for_each(|count| newest.add(run(1, count, 1, count)));
        (1..30).for_each(|count| newest.add(run(1, count, 1, 100 + count)));
        assert_eq!(newest.runs.into_values().collect::<Vec<_>>(), [run(1, 30, 1, 30)]);
    }
}
