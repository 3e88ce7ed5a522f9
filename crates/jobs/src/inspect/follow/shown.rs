//! `inspect --entries --follow` shows new entries of a log as they are appended. This module
//! remembers which entries of a group were shown, and finds the first index at which the log now
//! differs from them. That happens when the log is replaced or its tail is rewritten.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

use raftlog_model::{Entry, GroupId, IndexRange, LogIndex, Term};
use raftlog_store::{HeadPiece, Store};

use crate::inspect::{Error, fault_or_error};

/// Maximum number of [`Run`]s that are remembered. If there are more, the newest ones are kept. A
/// log has about one run for each leader.
const RUNS_MAX: usize = 4_096;
/// Maximum number of entries whose contents are remembered. If there are more, the newest ones are
/// kept.
const CONTENTS_MAX: usize = 256;

/// Entries with consecutive indexes and the same term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    first: LogIndex,
    last: LogIndex,
    term: Term,
}

/// The terms and contents of the entries that were shown.
#[derive(Debug, Default)]
pub(super) struct ShownEntries {
    /// The terms of the entries, in index order.
    runs: VecDeque<Run>,
    /// Indexes of the newest entries, each with the digest of kind and payload.
    contents: VecDeque<(LogIndex, u64)>,
}

fn digest(entry: &Entry) -> u64 {
    let mut hasher = DefaultHasher::new();
    (entry.kind.as_str(), entry.payload_bytes()).hash(&mut hasher);
    hasher.finish()
}

impl ShownEntries {
    /// Records an entry as shown. It replaces all recorded entries at and above its index.
    pub(super) fn add_entry(&mut self, entry: &Entry) {
        self.add_term(entry.index, entry.term);
        while self.contents.back().is_some_and(|(index, _)| *index >= entry.index) {
            self.contents.pop_back();
        }
        if self.contents.len() >= CONTENTS_MAX {
            self.contents.pop_front();
        }
        self.contents.push_back((entry.index, digest(entry)));
    }

    /// The first index in `common` whose contents differ from what was shown. The terms are already
    /// known to match. Only the newest entries can be compared, because older contents are not
    /// remembered. If the first compared entry differs, older entries may differ too, so the first
    /// index of `common` is returned.
    fn first_content_difference(
        &self,
        store: &dyn Store,
        group: &GroupId,
        common: IndexRange,
    ) -> Result<Option<LogIndex>, Error> {
        let ends = self.contents.front().zip(self.contents.back());
        let remembered = ends.and_then(|((first, _), (last, _))| IndexRange::new(*first, *last));
        let Some(range) = remembered.and_then(|remembered| remembered.intersection(common)) else {
            return Ok(None);
        };
        let mut any_equal = false;
        for located in store.entries(group, range)? {
            let entry = match located {
                Ok(located) => located.entry,
                Err(error) => {
                    fault_or_error(error)?;
                    continue;
                }
            };
            let at = self.contents.binary_search_by_key(&entry.index, |(index, _)| *index);
            let Some((_, shown)) = at.ok().and_then(|at| self.contents.get(at)) else {
                continue;
            };
            if *shown != digest(&entry) {
                return Ok(Some(if any_equal { entry.index } else { common.first() }));
            }
            any_equal = true;
        }
        Ok(None)
    }

    /// Records an entry's index and term. The entry replaces all entries at and above its index.
    fn add_term(&mut self, index: LogIndex, term: Term) {
        while self.runs.back().is_some_and(|run| run.first >= index) {
            self.runs.pop_back();
        }
        if let Some(run) = self.runs.back_mut() {
            let previous = index.previous().unwrap_or(index);
            run.last = run.last.min(previous);
            if (run.last, run.term) == (previous, term) {
                run.last = index;
                return;
            }
        }
        if self.runs.len() >= RUNS_MAX {
            self.runs.pop_front();
        }
        self.runs.push_back(Run { first: index, last: index, term });
    }

    /// The first shown index at which the log now has a different term or different contents.
    /// `bounds` are the first and last index of the log. `None` if no difference is found.
    ///
    /// # Errors
    /// When the log cannot be read. Damaged parts are skipped.
    pub(super) fn first_difference(
        &self,
        store: &dyn Store,
        group: &GroupId,
        bounds: IndexRange,
    ) -> Result<Option<LogIndex>, Error> {
        let (Some(first), Some(last)) = (self.runs.front(), self.runs.back()) else {
            return Ok(None);
        };
        let shown = IndexRange::new(first.first, last.last);
        let Some(common) = shown.and_then(|shown| shown.intersection(bounds)) else {
            return Ok(None);
        };
        for piece in store.head_runs(group, common)? {
            let (range, term) = match piece {
                Ok(HeadPiece::Run(run)) => (run.range, run.term),
                Ok(HeadPiece::One(one)) => {
                    let index = one.head.index;
                    let range = IndexRange::single(index);
                    (range, one.head.term)
                }
                Err(error) => {
                    fault_or_error(error)?;
                    continue;
                }
            };
            if let Some(index) = self.first_term_difference(range, term) {
                return Ok(Some(index));
            }
        }
        self.first_content_difference(store, group, common)
    }

    /// The first index in `range` that was shown with a term other than `term`.
    fn first_term_difference(&self, range: IndexRange, term: Term) -> Option<LogIndex> {
        let from = self.runs.partition_point(|run| run.last < range.first());
        let mut overlapping = self.runs.range(from..).take_while(|run| run.first <= range.last());
        let other = overlapping.find(|run| run.term != term)?;
        Some(other.first.max(range.first()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `entries` are pairs of index and term.
    fn shown(entries: &[(u64, u64)]) -> ShownEntries {
        let mut shown = ShownEntries::default();
        entries.iter().for_each(|(index, term)| shown.add_term(LogIndex(*index), Term(*term)));
        shown
    }

    /// First index, last index and term of each run.
    fn runs(shown: &ShownEntries) -> Vec<(u64, u64, u64)> {
        shown.runs.iter().map(|run| (run.first.0, run.last.0, run.term.0)).collect()
    }

    fn range(first: u64, last: u64) -> IndexRange {
        IndexRange::new(LogIndex(first), LogIndex(last)).expect("a range")
    }

    #[test]
    fn entries_of_one_term_are_one_run_and_replaced_entries_are_removed() {
        let plain = shown(&[(1, 1), (2, 1), (3, 1), (4, 2), (7, 2)]);
        assert_eq!(runs(&plain), [(1, 3, 1), (4, 4, 2), (7, 7, 2)]);
        let mut replaced = shown(&[(1, 1), (2, 1), (3, 1), (4, 2), (5, 2)]);
        replaced.add_term(LogIndex(3), Term(3));
        assert_eq!(runs(&replaced), [(1, 2, 1), (3, 3, 3)]);
        replaced.add_term(LogIndex(1), Term(4));
        assert_eq!(runs(&replaced), [(1, 1, 4)]);
        let mut same = shown(&[(1, 1), (2, 1), (3, 1)]);
        same.add_term(LogIndex(2), Term(1));
        assert_eq!(runs(&same), [(1, 2, 1)]);
    }

    #[test]
    fn the_first_index_with_a_different_term_is_found() {
        let shown = shown(&[(1, 1), (2, 1), (3, 1), (4, 2), (5, 2), (9, 2)]);
        assert_eq!(shown.first_term_difference(range(1, 3), Term(1)), None);
        assert_eq!(shown.first_term_difference(range(1, 5), Term(1)), Some(LogIndex(4)));
        assert_eq!(shown.first_term_difference(range(2, 5), Term(7)), Some(LogIndex(2)));
        // Indexes that were never shown cannot differ.
        assert_eq!(shown.first_term_difference(range(6, 8), Term(7)), None);
        assert_eq!(shown.first_term_difference(range(6, 9), Term(7)), Some(LogIndex(9)));
    }

    #[test]
    fn only_the_newest_runs_are_remembered() {
        // Each entry has its own term, so each is a run.
        let entries: Vec<(u64, u64)> = (1..=RUNS_MAX as u64 + 5).map(|at| (at, at)).collect();
        let shown = shown(&entries);
        assert_eq!((shown.runs.len(), runs(&shown)[0]), (RUNS_MAX, (6, 6, 6)));
    }
}
