//! Tracks which indexes of a damaged log have been recovered, and in which index ranges entries may
//! be missing because of damage.

use raftlog_model::{IndexRange, LogIndex, Term};

/// The recovered entries of a damaged log, and the index ranges in which others may be missing.
#[derive(Debug, Default)]
pub struct KnownEntries {
    /// Recovered entries in ascending order. Each run has consecutive indexes and one term.
    pub runs: Vec<(IndexRange, Term)>,
    /// Half-open index ranges with unreadable data, in ascending order. An unknown start is 0, and
    /// an unknown end is `None`.
    pub damaged: Vec<(LogIndex, Option<LogIndex>)>,
}

impl KnownEntries {
    /// A completely unreadable log.
    pub fn all_unreadable() -> KnownEntries {
        KnownEntries { runs: Vec::new(), damaged: vec![(LogIndex(0), None)] }
    }

    /// The first known index.
    pub fn first(&self) -> Option<LogIndex> {
        self.runs.first().map(|(range, _)| range.first())
    }

    /// The last known index.
    pub fn last(&self) -> Option<LogIndex> {
        self.runs.last().map(|(range, _)| range.last())
    }

    /// Whether all data is readable.
    pub fn is_undamaged(&self) -> bool {
        self.damaged.is_empty()
    }

    /// Adds entries with consecutive indexes. Runs must come in ascending order.
    pub fn add_run(&mut self, run: IndexRange, run_term: Term) {
        if let Some((range, term)) = self.runs.last_mut()
            && *term == run_term
            && range.last().next() == Some(run.first())
            && let Some(longer) = IndexRange::new(range.first(), run.last())
        {
            *range = longer;
        } else {
            self.runs.push((run, run_term));
        }
    }

    /// Adds entries that were found elsewhere, in any order.
    pub fn add_found(&mut self, found: impl Iterator<Item = (IndexRange, Term)>) {
        let mut all = std::mem::take(&mut self.runs);
        all.extend(found);
        all.sort_by_key(|(range, _)| range.first());
        all.into_iter().for_each(|(range, term)| self.add_run(range, term));
    }

    /// Marks `from..end` as unreadable. Ranges must come in ascending order.
    pub fn add_damage(&mut self, from: LogIndex, end: Option<LogIndex>) {
        if let Some((_, previous_end)) = self.damaged.last_mut()
            && previous_end.is_none_or(|previous_end| from <= previous_end)
        {
            *previous_end = previous_end.zip(end).map(|(a, b)| a.max(b));
        } else {
            self.damaged.push((from, end));
        }
    }

    /// Forgets damage before `begin`, the index at which the log starts.
    pub fn forget_damage_before(&mut self, begin: LogIndex) {
        self.damaged.retain(|(_, end)| end.is_none_or(|end| begin < end));
        if let Some((from, _)) = self.damaged.first_mut() {
            *from = begin.max(*from);
        }
    }

    /// Whether the entry at `index` is known.
    pub fn contains(&self, index: LogIndex) -> bool {
        let at = self.runs.partition_point(|(range, _)| range.last() < index);
        self.runs.get(at).is_some_and(|(range, _)| range.contains(index))
    }

    /// Whether an entry at `index` may be missing because of damage.
    pub fn may_be_missing(&self, index: LogIndex) -> bool {
        let after = self.damaged.partition_point(|(from, _)| *from <= index);
        let nearest = after.checked_sub(1).and_then(|at| self.damaged.get(at));
        let is_damaged = nearest.is_some_and(|(_, end)| end.is_none_or(|end| index < end));
        is_damaged && !self.contains(index)
    }

    /// Whether an entry of `term` can be at `index`, given that terms never decrease along the log.
    pub fn can_have_term_at(&self, index: LogIndex, term: Term) -> bool {
        let at = self.runs.partition_point(|(range, _)| range.last() < index);
        let before = at.checked_sub(1).and_then(|at| self.runs.get(at));
        let after = self.runs.get(at);
        before.is_none_or(|(_, before)| *before <= term)
            && after.is_none_or(|(_, after)| term <= *after)
    }
}
