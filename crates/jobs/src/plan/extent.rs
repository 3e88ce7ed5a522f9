//! Decides whether a log has every write of a snapshot or store.
//!
//! All that a state has applied was committed. A longer log may still lack these writes, because it may
//! end with the entries of a deposed leader.

use crate::compare::nodes::NodeView;
use crate::model::{LogIndex, Term};
use crate::plan::recovery::end_of;
use crate::rewind::input::StateEnd;

/// How far a log reaches, together with its own state.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    /// The term and the index of the last entry.
    pub end: (Term, LogIndex),
    /// The last entry in its own snapshot or store.
    pub applied: Option<LogIndex>,
    /// The stored commit index.
    pub commit: Option<LogIndex>,
}

impl Extent {
    pub fn of(view: &NodeView) -> Option<Extent> {
        let applied = view.snapshot.as_ref().map(|snapshot| snapshot.index);
        Some(Extent { end: end_of(view)?, applied, commit: view.hard_state.commit })
    }

    pub fn of_state(state: StateEnd) -> Extent {
        let end = (state.term.unwrap_or_default(), state.index);
        Extent { end, applied: Some(state.index), commit: None }
    }

    pub fn covers(&self, state: StateEnd) -> bool {
        let (last_term, last_index) = self.end;
        if last_index < state.index {
            return false;
        }
        // A cluster into which the state was restored may have lower terms.
        if self.applied >= Some(state.index) {
            return true;
        }
        match state.term {
            Some(term) => last_term >= term,
            // The stored commit index lags by one entry. A new leader would have replaced that entry with an empty one.
            None => self.commit.and_then(LogIndex::next) >= Some(state.index),
        }
    }
}
