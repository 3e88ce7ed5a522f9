//! Chooses the state from which the new node starts, or says why there is none.

use crate::model::{IndexRange, LogIndex};
use crate::rewind::Refusal;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{next, previous};
use crate::rewind::input::{Input, State};

impl<'s> Chain<'s> {
    /// The lowest index before which a cut is possible.
    pub fn earliest(&self) -> Option<LogIndex> {
        let usable = self.states.iter().filter(|state| self.leads_to(state, state.index));
        usable.map(|state| next(state.index)).min()
    }

    /// The lowest index from which on a cut is possible before every entry.
    pub fn every_index_from(&self) -> Option<LogIndex> {
        let usable = self.states.iter().filter(|state| self.leads_to(state, self.node.last()));
        usable.map(|state| next(state.index)).min()
    }

    /// The last entry that a server can reach from any state, without entries that were replaced.
    pub fn last_reachable(&self) -> Option<LogIndex> {
        let end_from = |state: &&State| {
            let replaced = self.replaced.iter().filter(|link| link.range.last() >= state.index);
            let stops = replaced.map(|link| link.range.first());
            let stop = stops.fold(self.first_missing_after(state.needs_after), LogIndex::min);
            Some(previous(stop)).filter(|end| *end >= state.index)
        };
        self.states.iter().filter_map(end_from).max()
    }

    /// Whether every entry is there that a server needs to get from `state` to `last`.
    fn leads_to(&self, state: &State, last: LogIndex) -> bool {
        self.complete_after(last) <= state.needs_after
    }

    /// A state from before the entry `cut`, after which every entry up to `last` is there.
    pub fn state_before(
        &self,
        cut: LogIndex,
        last: LogIndex,
        prefers_oldest: bool,
    ) -> Result<&'s State, Refusal> {
        let early = self.states.iter().copied().filter(|state| state.index < cut);
        let usable = early.filter(|state| self.leads_to(state, last));
        let doubtful = self.flawed(|it| &it.doubtful).filter(|it| it.first() <= last);
        let last_doubtful = doubtful.map(|it| it.last().min(last)).max();
        let is_past_doubts = |state: &State| Some(state.index) >= last_doubtful;
        let chosen = match prefers_oldest {
            true => usable.min_by_key(|state| state.index),
            // A saved file can be tied to this history less firmly than a log can.
            false => usable
                .rev()
                .max_by_key(|state| (is_past_doubts(state), !state.is_saved_file(), state.index)),
        };
        chosen.ok_or_else(|| self.why_no_state(cut, last))
    }

    fn why_no_state(&self, cut: LogIndex, last: LogIndex) -> Refusal {
        let has_last = |base: &&Input| base.parts.iter().any(|part| part.contains(last));
        if let Some(base) = self.bases.iter().find(has_last).filter(|_| !self.has(last)) {
            return Refusal::Apart(base.name.clone());
        }
        let wanted = self.unlinked.iter().find(|state| state.index == last);
        if let Some(files) = wanted.and_then(|state| state.files.as_ref()) {
            return Refusal::IsState(files.source.clone());
        }
        let early = self.states.iter().chain(&self.unlinked).filter(|state| state.index < cut);
        let with_gap =
            early.max_by_key(|state| state.index).and_then(|it| self.gap_after(it, last));
        let unsound = |base: &Input| {
            let has_none = base.states.iter().all(|state| state.files.is_none());
            let why = base.state_fault.clone().filter(|_| has_none)?;
            Some(Refusal::UnsoundBase { base: base.name.clone(), why })
        };
        with_gap
            .or_else(|| self.bases.iter().find_map(unsound))
            .unwrap_or(Refusal::NoState { index: cut, earliest: self.earliest() })
    }

    /// Names the entries that are missing between `state` and `last`.
    fn gap_after(&self, state: &State, last: LogIndex) -> Option<Refusal> {
        let gap_end = self.complete_after(last);
        let gap_start = self.first_missing_after(state.needs_after).min(gap_end.max(LogIndex(1)));
        let is_broken = |index| self.broken.iter().any(|it| it.range.contains(index));
        if is_broken(gap_start) && is_broken(gap_end) {
            return Some(Refusal::Undecodable { first: gap_start, last: gap_end });
        }
        Some(Refusal::Missing {
            from: state.files.as_ref().map_or(&self.node.name, |it| &it.source).clone(),
            index: state.needs_after,
            missing: IndexRange::new(gap_start, gap_end)?,
        })
    }
}
