//! The terms of a log's entries. Two logs of one cluster that have the same term at an index are equal up
//! to that index.

use std::collections::VecDeque;

use raftlog_model::{GroupId, HeadRun, IndexRange, LogIndex, Term};
use raftlog_store::{HeadPiece, Store, StoreError};

/// Of a log with more elections or holes, only the newest are remembered.
const RUNS_MAX: usize = 4_096;

/// Runs of consecutive entries with one term, in ascending order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms(VecDeque<(IndexRange, Term)>);

impl Terms {
    /// Damaged entries are left out.
    pub fn read(store: &dyn Store, group: &GroupId) -> Result<Terms, StoreError> {
        let mut terms = Terms::default();
        for piece in store.head_runs(group, IndexRange::ALL)? {
            let run = match piece {
                Ok(HeadPiece::Run(run)) => run,
                Ok(HeadPiece::One(one)) => HeadRun::single(&one.head),
                Err(StoreError::Fault(_)) => continue,
                Err(error) => return Err(error),
            };
            terms.add(run.range, run.term);
        }
        Ok(terms)
    }

    pub fn add(&mut self, entries: IndexRange, term: Term) {
        if let Some((last_run, last_term)) = self.0.back_mut()
            && *last_term == term
            && last_run.last().next() == Some(entries.first())
            && let Some(joined) = IndexRange::new(last_run.first(), entries.last())
        {
            *last_run = joined;
            return;
        }
        if self.0.len() == RUNS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((entries, term));
    }

    /// `None` if the log has no such entry, or if its term was not remembered.
    pub fn at(&self, index: LogIndex) -> Option<Term> {
        let (_, term) = self.0.iter().find(|(run, _)| run.contains(index))?;
        Some(*term)
    }

    pub fn last(&self) -> Option<Term> {
        self.0.back().map(|(_, term)| *term)
    }

    /// The last entry that cannot be of one history with a committed entry at `index` of `term`.
    pub fn last_replaced_by(&self, index: LogIndex, term: Term) -> Option<LogIndex> {
        // Entries of an earlier term may be followed by those of the leader that has sent a snapshot.
        let has_later_term_there = self.at(index) > Some(term);
        let is_replaced = |(run, own): &&(IndexRange, Term)| {
            run.last() >= index && (*own < term || has_later_term_there)
        };
        let (run, _) = self.0.iter().rfind(is_replaced)?;
        Some(run.last())
    }

    pub fn within(&self, range: IndexRange) -> impl Iterator<Item = (IndexRange, Term)> {
        self.0.iter().filter_map(move |(run, term)| Some((run.intersection(range)?, *term)))
    }
}

impl FromIterator<(IndexRange, Term)> for Terms {
    fn from_iter<Runs: IntoIterator<Item = (IndexRange, Term)>>(runs: Runs) -> Terms {
        let mut terms = Terms::default();
        for (entries, term) in runs {
            terms.add(entries, term);
        }
        terms
    }
}
