//! Joins the logs of the node and of its bases into one log, and collects the candidate states.
//!
//! [`Chain::of`] begins with the node's entries and states, and then takes these steps:
//! 1. For each base, newest first: refuse it if it has another history. Otherwise add the entries
//!    that the chain lacks or has only in damaged form, as far as `history` trusts the base's log.
//! 2. For each base in the same order: add its states that the chain now reaches. If the base
//!    shares no entry with the chain, or only the entries that every restore writes, they must pass
//!    `state_checks`, and all but the empty state are unproven.
//! 3. Remove the entries that the server cannot apply. They count as holes.
//! 4. Remove the empty states if a log in the chain cannot be replayed from its beginning.

use std::cmp::Reverse;
use std::{mem, ptr};

use raftlog_model::event::Observer;
use raftlog_model::{Entry, IndexRange, LogIndex};
use raftlog_store::StoreError;
use raftlog_store::salvage::indexes_not_kept;

use crate::node::{Log, Membership};
use crate::rewind::flawed::Flawed;
use crate::rewind::indexes::{next, previous};
use crate::rewind::input::{Input, State};
use crate::rewind::{Error, history, state_checks};

/// Consecutive entries, and the input that they come from.
#[derive(Clone, Copy)]
pub(crate) struct Link<'s> {
    pub range: IndexRange,
    pub input: &'s Input,
}

impl Link<'_> {
    /// The part of this link that is in `range`.
    pub fn within(&self, range: Option<IndexRange>) -> Option<IndexRange> {
        range?.intersection(self.range)
    }
}

pub(crate) struct Chain<'s> {
    pub node: &'s Input,
    pub bases: &'s [Input],
    /// The bases, newest first, without those whose last entries a later leader has replaced.
    pub agreeing: Vec<&'s Input>,
    /// The joined log. Ascending, and without overlap.
    pub links: Vec<Link<'s>>,
    /// The candidates for the state to start from: the node's sound states, and then the states of
    /// the bases that the links reach, newest base first.
    pub states: Vec<&'s State>,
    /// The candidates that may have another history. See [`super::proof`].
    pub unproven: Vec<&'s State>,
    /// The links that may have another history. Empty in a rewind: see [`Chain::add_apart`].
    pub apart: Vec<Link<'s>>,
    /// The states of bases that no link reaches. They are not candidates.
    pub unlinked: Vec<&'s State>,
    /// Entries of the links that were never committed, each range with the base that shows this.
    pub replaced: Vec<Link<'s>>,
    /// Entries that are damaged in the node, each range with the base that has them intact.
    pub restored: Vec<Link<'s>>,
    /// Entries that no log has intact. They are in no link, and so count as holes. Ascending.
    pub broken: Vec<Link<'s>>,
}

impl<'s> Chain<'s> {
    /// The `skipped` entry stays even if it is broken, because a no-op takes its place.
    pub fn of(
        node: &'s Input,
        bases: &'s [Input],
        skipped: Option<LogIndex>,
        observer: &mut dyn Observer,
    ) -> Result<Chain<'s>, Error> {
        let mut chain = Chain {
            node,
            bases,
            agreeing: Vec::new(),
            links: node.parts.iter().map(|range| Link { range: *range, input: node }).collect(),
            states: node.states.iter().collect(),
            unproven: Vec::new(),
            apart: Vec::new(),
            unlinked: Vec::new(),
            replaced: Vec::new(),
            restored: Vec::new(),
            broken: Vec::new(),
        };
        // An older base may reach the node only through a newer one.
        let mut newest_first = Vec::from_iter(bases);
        newest_first.sort_by_key(|base| Reverse(base.last()));
        let mut joined = Vec::new();
        for base in newest_first {
            joined.push((base, chain.add_log(base, observer)?));
        }
        // A state may be reached through the entries of any base, so the states come second.
        for (base, last_common) in joined {
            chain.add_states(base, last_common)?;
        }
        chain.remove_broken(skipped);
        // After a restore or a downgrade, the log alone does not give the state.
        if chain.links.iter().any(|link| link.input.reach.needs_state_at > 0) {
            chain.states.retain(|state| state.files.is_some());
        }
        Ok(chain)
    }

    /// Adds the trusted entries of `base`. Returns the last entry that the base and the chain
    /// already had in common.
    fn add_log(
        &mut self,
        base: &'s Input,
        observer: &mut dyn Observer,
    ) -> Result<Option<LogIndex>, Error> {
        history::refuse_stranger(self.node, base)?;
        let overlap = history::compare_logs(self, base, observer)?;
        if let Some(common) = overlap.last_common {
            let last_trusted = history::last_trusted(self, base, common)?;
            // Remove the damaged entries, so that `add_entries` takes them from the base.
            for damaged in overlap.intact {
                for Link { range, input } in self.remove(damaged) {
                    if ptr::eq(input, self.node) {
                        self.restored.push(Link { range, input: base });
                    }
                }
            }
            self.add_entries(base, last_trusted);
        } else if let Some(end) = history::continued_end(self, base)? {
            self.add_entries(base, end);
        }
        if let Some(range) = overlap.replaced {
            self.replaced.push(Link { range, input: base });
        }
        if !overlap.is_base_replaced {
            self.agreeing.push(base);
        }
        Ok(overlap.last_common)
    }

    /// Adds the entries of `base` up to `last` that the chain lacks.
    fn add_entries(&mut self, base: &'s Input, last: LogIndex) {
        let trusted = base
            .parts
            .iter()
            .filter_map(|part| IndexRange::new(part.first(), part.last().min(last)));
        let missing = Vec::from_iter(trusted.flat_map(|part| self.missing_in(part)));
        self.links.extend(missing.into_iter().map(|range| Link { range, input: base }));
        self.links.sort_by_key(|link| link.range.first());
    }

    fn add_states(&mut self, base: &'s Input, last_common: Option<LogIndex>) -> Result<(), Error> {
        // Every restore writes the same first entries, whichever snapshot it restores. Only a later
        // common entry shows that the base has the node's history.
        let shares_history = last_common > Some(LogIndex(base.reach.needs_state_at));
        for state in &base.states {
            let touches_log = self.has(state.index) || self.has(next(state.index));
            if !touches_log {
                self.unlinked.push(state);
                continue;
            }
            if !shares_history {
                state_checks::check_members_and_term(self, &base.name, state)?;
                // The empty state has no contents that could come from another history.
                if state.files.is_some() {
                    self.unproven.push(state);
                }
            }
            self.states.push(state);
        }
        Ok(())
    }

    fn remove_broken(&mut self, skipped: Option<LogIndex>) {
        for run in Vec::from_iter(self.flawed(|flawed| &flawed.broken)) {
            let kept = skipped.filter(|index| run.contains(*index)).map(IndexRange::single);
            for range in indexes_not_kept(run, kept) {
                let removed = self.remove(range);
                self.broken.extend(removed);
            }
        }
    }

    /// Takes the entries in `unwanted` out of the links, and returns them.
    fn remove(&mut self, unwanted: IndexRange) -> Vec<Link<'s>> {
        let mut removed = Vec::new();
        for link in mem::take(&mut self.links) {
            let shared = link.range.intersection(unwanted);
            if let Some(range) = shared {
                removed.push(Link { range, ..link });
            }
            for range in indexes_not_kept(link.range, shared) {
                self.links.push(Link { range, ..link });
            }
        }
        removed
    }

    /// Adds the entries of the bases that end before the chain begins. Nothing shows that these
    /// entries have the node's history, so only a reader that marks their effect as uncertain may
    /// use them. A rewind does not.
    pub fn add_apart(&mut self) -> Result<(), Error> {
        let first = self.links.first().map_or(self.node.last(), |link| link.range.first());
        for base in self.agreeing.clone().into_iter().filter(|base| base.last() < first) {
            for state in &base.states {
                state_checks::check_members_and_term(self, &base.name, state)?;
            }
            self.add_entries(base, base.last());
        }
        self.apart = self.links.iter().copied().filter(|link| link.range.last() < first).collect();
        Ok(())
    }

    /// Whether `state` is known to have the node's history. The node's own states always are.
    pub fn is_proven(&self, state: &State) -> bool {
        !self.unproven.iter().chain(&self.unlinked).any(|listed| ptr::eq(*listed, state))
    }

    pub fn proven_states(&self) -> impl Iterator<Item = &'s State> {
        self.states.iter().copied().filter(|state| self.is_proven(state))
    }

    pub fn agreeing_and_node(&self) -> impl Iterator<Item = &'s Input> {
        self.agreeing.iter().copied().chain([self.node])
    }

    /// The entries of the links that have the kind of flaw that `list` selects.
    pub fn flawed(&self, list: fn(&Flawed) -> &[IndexRange]) -> impl Iterator<Item = IndexRange> {
        self.links.iter().flat_map(move |link| {
            list(&link.input.flawed).iter().filter_map(|run| run.intersection(link.range))
        })
    }

    /// The parts of `range` that no link has.
    fn missing_in(&self, range: IndexRange) -> Vec<IndexRange> {
        let mut missing = Vec::new();
        let mut first = range.first();
        for present in self.links.iter().filter_map(|link| link.range.intersection(range)) {
            if first < present.first() {
                missing.extend(IndexRange::new(first, previous(present.first())));
            }
            let Some(following) = present.last().next() else { return missing };
            first = following;
        }
        missing.extend(IndexRange::new(first, range.last()));
        missing
    }

    pub fn has(&self, index: LogIndex) -> bool {
        self.links.iter().any(|link| link.range.contains(index))
    }

    /// The lowest index after which the chain has every entry up to `last`. That is `last` itself
    /// if the chain lacks the entry `last`.
    pub fn complete_after(&self, last: LogIndex) -> LogIndex {
        let mut missing = last;
        for link in self.links.iter().rev() {
            if link.range.contains(missing) {
                missing = previous(link.range.first());
            }
        }
        missing
    }

    pub fn first_missing_after(&self, index: LogIndex) -> LogIndex {
        let mut missing = next(index);
        for link in &self.links {
            if link.range.contains(missing) {
                missing = next(link.range.last());
            }
        }
        missing
    }

    /// The entries in `range` that can be read.
    pub fn entries(
        &self,
        range: Option<IndexRange>,
    ) -> impl Iterator<Item = Result<Entry, StoreError>> {
        self.links.iter().flat_map(move |link| link.input.entries(link.within(range)))
    }

    pub fn entry(&self, index: LogIndex) -> Result<Option<Entry>, StoreError> {
        self.entries(Some(IndexRange::single(index))).next().transpose()
    }

    /// The summary of the log with the newest membership. That is the node's log, unless damage has
    /// destroyed the node's copy of that entry.
    pub fn log_with_members(&self) -> Option<&'s Log> {
        let inputs = [self.node].into_iter().chain(self.links.iter().rev().map(|link| link.input));
        let since = |log: &Log| log.last_known_membership().map(|members| members.since.index);
        // `min_by_key` takes the first of equals, so the node wins a tie.
        let logs = inputs.filter_map(Input::summary).filter(|log| since(log).is_some());
        logs.min_by_key(|log| Reverse(since(log)))
    }

    pub fn last_known_membership(&self) -> Option<&'s Membership> {
        self.log_with_members()?.last_known_membership()
    }

    /// The indexes of the entries that change the members.
    pub fn changes(&self) -> impl Iterator<Item = LogIndex> {
        self.links.iter().flat_map(|link| {
            link.input.changes.iter().copied().filter(|index| link.range.contains(*index))
        })
    }
}
