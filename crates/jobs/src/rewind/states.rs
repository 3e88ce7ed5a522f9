//! Chooses the state from which the new node starts, or says why there is none.
//!
//! The candidates are [`Chain::states`]: the sound states of the node and of the bases, whether
//! proven or not. [`Chain::choose_state`] has the rule.

use std::cmp::Reverse;

use raftlog_model::{IndexRange, LogIndex};
use raftlog_store::servers::undo::Undo;

use crate::rewind::Refusal;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{next, previous};
use crate::rewind::input::State;

impl<'s> Chain<'s> {
    /// Chooses a state that ends before the entry `cut`, and from which the server can replay the
    /// log up to `last`.
    ///
    /// Of equally good states, the first in [`Chain::states`] wins: the node's state, or else the
    /// state of the newest base.
    pub fn choose_state(
        &self,
        cut: LogIndex,
        last: LogIndex,
        undo: &Undo,
    ) -> Result<&'s State, Refusal> {
        let candidates = self.states.iter().copied();
        let usable = candidates.filter(|state| state.index < cut && self.leads_to(state, last));
        let chosen = if undo.has_loose_snapshots {
            // Such a snapshot may contain writes from after its index, so the oldest state is the
            // least likely to contain the writes that are to be undone.
            usable.min_by_key(|state| state.index)
        } else {
            let last_doubtful = self.last_doubtful(last);
            usable.min_by_key(|state| {
                // The criteria, most important first. `false` sorts before `true`.
                let replays_doubtful_entry =
                    last_doubtful.is_some_and(|doubtful| state.index < doubtful);
                // A saved file has no log that ties it to this history, so it ranks lower even if it
                // is proven.
                (replays_doubtful_entry, state.is_saved_file(), Reverse(state.index))
            })
        };
        chosen.ok_or_else(|| self.why_no_state(cut, last))
    }

    /// Whether the chain has every entry that a server needs to get from `state` to `last`.
    fn leads_to(&self, state: &State, last: LogIndex) -> bool {
        self.complete_after(last) <= state.needs_after
    }

    /// The last entry up to `last` that can be read, but may be damaged. See `flawed`.
    fn last_doubtful(&self, last: LogIndex) -> Option<LogIndex> {
        let runs = self.flawed(|flawed| &flawed.doubtful).filter(|run| run.first() <= last);
        runs.map(|run| run.last().min(last)).max()
    }

    /// The first of these reasons that applies.
    fn why_no_state(&self, cut: LogIndex, last: LogIndex) -> Refusal {
        // A base has the last entry to keep, but its log could not be joined.
        if !self.has(last)
            && let Some(base) = self.bases.iter().find(|base| base.part_with(last).is_some())
        {
            return Refusal::Apart(base.name.clone());
        }
        // A base already is the requested state, but no log reaches it.
        if let Some(state) = self.unlinked.iter().find(|state| state.index == last)
            && let Some(files) = &state.files
        {
            return Refusal::IsState(files.source.clone());
        }
        // A state is early enough, but entries after it are missing or broken.
        let early = self.states.iter().chain(&self.unlinked).filter(|state| state.index < cut);
        if let Some(newest) = early.max_by_key(|state| state.index)
            && let Some(gap) = self.gap_after(newest, last)
        {
            return gap;
        }
        // A base has only damaged states.
        for base in self.bases {
            if !base.has_stored_state()
                && let Some(why) = base.state_fault.clone()
            {
                return Refusal::UnsoundBase { base: base.name.clone(), why };
            }
        }
        Refusal::NoState { index: cut, earliest: self.earliest() }
    }

    /// Reports the entries that are missing between `state` and `last`.
    fn gap_after(&self, state: &State, last: LogIndex) -> Option<Refusal> {
        let gap_end = self.complete_after(last);
        let gap_start = self.first_missing_after(state.needs_after).min(gap_end.max(LogIndex(1)));
        let is_broken = |index| self.broken.iter().any(|link| link.range.contains(index));
        if is_broken(gap_start) && is_broken(gap_end) {
            return Some(Refusal::Undecodable { first: gap_start, last: gap_end });
        }
        Some(Refusal::Missing {
            from: state.files.as_ref().map_or(&self.node.name, |files| &files.source).clone(),
            index: state.needs_after,
            missing: IndexRange::new(gap_start, gap_end)?,
        })
    }

    /// The earliest possible rewind point.
    pub fn earliest(&self) -> Option<LogIndex> {
        let usable = self.states.iter().filter(|state| self.leads_to(state, state.index));
        usable.map(|state| next(state.index)).min()
    }

    /// The lowest index from which on every entry is a possible rewind point.
    pub fn every_index_from(&self) -> Option<LogIndex> {
        let usable = self.states.iter().filter(|state| self.leads_to(state, self.node.last()));
        usable.map(|state| next(state.index)).min()
    }

    /// The last entry that a server can reach from any state. A replay stops at a hole, and at an
    /// entry that a later leader has replaced.
    pub fn last_reachable(&self) -> Option<LogIndex> {
        let mut furthest = None;
        for state in &self.states {
            let mut stop = self.first_missing_after(state.needs_after);
            for replaced in &self.replaced {
                if replaced.range.last() >= state.index {
                    stop = stop.min(replaced.range.first());
                }
            }
            let end = previous(stop);
            if end >= state.index {
                furthest = furthest.max(Some(end));
            }
        }
        furthest
    }
}
