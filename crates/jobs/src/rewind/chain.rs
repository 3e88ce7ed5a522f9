//! Joins the logs of the node and of its bases into one. `history` decides what may be joined.

use std::cmp::Reverse;
use std::ptr;

use crate::event::Observer;
use crate::model::{Entry, IndexRange, LogIndex};
use crate::node::Log;
use crate::rewind::flawed::Flawed;
use crate::rewind::indexes::{next, previous};
use crate::rewind::input::{Input, State};
use crate::rewind::{Error, history};
use crate::store::StoreError;
use crate::store::salvage::indexes_not_kept;

/// Entries without a hole, from one log.
#[derive(Clone, Copy)]
pub(crate) struct Link<'s> {
    pub range: IndexRange,
    pub input: &'s Input,
}

pub(crate) struct Chain<'s> {
    pub node: &'s Input,
    pub bases: &'s [Input],
    /// The bases, without those whose end a later leader has replaced.
    pub agreeing: Vec<&'s Input>,
    /// Ascending, and without overlap.
    pub links: Vec<Link<'s>>,
    /// The states that the entries reach.
    pub states: Vec<&'s State>,
    /// Those of them that may be of another history. See [`super::proof`].
    pub unproven: Vec<&'s State>,
    /// The links that may be of another history. See [`Chain::add_apart`].
    pub apart: Vec<Link<'s>>,
    /// The states that no entry reaches.
    pub unlinked: Vec<&'s State>,
    /// Entries that were never committed, each range with the base that shows it.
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
        let links = node.parts.iter().map(|range| Link { range: *range, input: node }).collect();
        let states = node.states.iter().collect();
        let (agreeing, unproven, apart, unlinked, replaced, restored, broken) = Default::default();
        let mut chain = Chain {
            node,
            bases,
            agreeing,
            links,
            states,
            unproven,
            apart,
            unlinked,
            replaced,
            restored,
            broken,
        };
        // An older base may reach the node only through a newer one.
        let mut newest_first: Vec<&Input> = bases.iter().collect();
        newest_first.sort_by_key(|base| Reverse(base.last()));
        let mut overlaps = Vec::new();
        for base in &newest_first {
            history::refuse_stranger(node, base)?;
            let overlap = history::compare_logs(&chain, base, observer)?;
            let proven = match overlap.last_common {
                None => history::continued_end(&chain, base)?,
                Some(common) => history::end_in_hole(&chain, base, common)?.or(Some(common)),
            };
            for range in overlap.intact.iter().filter(|_| overlap.last_common.is_some()) {
                let own = chain.remove(*range).into_iter().filter(|it| ptr::eq(it.input, node));
                chain.restored.extend(own.map(|it| Link { input: base, ..it }));
            }
            // This also fills the gaps that were just made.
            proven.into_iter().for_each(|last| chain.add_entries(base, last));
            chain.replaced.extend(overlap.replaced.map(|range| Link { range, input: base }));
            chain.agreeing.extend((!overlap.is_base_replaced).then_some(*base));
            overlaps.push(overlap);
        }
        for (base, overlap) in newest_first.into_iter().zip(overlaps) {
            // Every restore writes the same first entries, whichever snapshot it restores.
            let has_common_entry = overlap.last_common > Some(LogIndex(base.reach.needs_state_at));
            chain.add_states(base, has_common_entry)?;
        }
        chain.remove_broken(skipped);
        // After a restore or a downgrade, the log alone does not give the state.
        let needs_state = chain.links.iter().any(|link| link.input.reach.needs_state_at > 0);
        chain.states.retain(|state| state.files.is_some() || !needs_state);
        Ok(chain)
    }

    /// Takes the entries in `range` out of the links, and returns them.
    fn remove(&mut self, range: IndexRange) -> Vec<Link<'s>> {
        let removed =
            |link: &Link<'s>| Some(Link { range: link.range.intersection(range)?, ..*link });
        let removed = self.links.iter().filter_map(removed).collect();
        let rest = |link: &Link<'s>| {
            let Link { range: all, input } = *link;
            indexes_not_kept(all, all.intersection(range)).map(move |range| Link { range, input })
        };
        self.links = self.links.iter().flat_map(rest).collect();
        removed
    }

    fn remove_broken(&mut self, skipped: Option<LogIndex>) {
        let skipped = skipped.map(IndexRange::single);
        let broken = self.flawed(|flawed| &flawed.broken);
        let not_skipped = |range: IndexRange| {
            indexes_not_kept(range, skipped.and_then(|it| it.intersection(range)))
        };
        for range in broken.flat_map(not_skipped).collect::<Vec<_>>() {
            let removed = self.remove(range);
            self.broken.extend(removed);
        }
    }

    /// The entries of the links that their logs have in this `list`.
    pub fn flawed(&self, list: fn(&Flawed) -> &[IndexRange]) -> impl Iterator<Item = IndexRange> {
        self.links.iter().flat_map(move |link| {
            list(&link.input.flawed).iter().filter_map(|it| it.intersection(link.range))
        })
    }

    /// Adds the entries of `base` up to `last` that the chain lacks.
    fn add_entries(&mut self, base: &'s Input, last: LogIndex) {
        let proven = |part: &IndexRange| IndexRange::new(part.first(), part.last().min(last));
        let missing = base.parts.iter().filter_map(proven).flat_map(|part| self.missing_in(part));
        let added: Vec<Link<'s>> = missing.map(|range| Link { range, input: base }).collect();
        self.links.extend(added);
        self.links.sort_by_key(|link| link.range.first());
    }

    fn add_states(&mut self, base: &'s Input, has_common_entry: bool) -> Result<(), Error> {
        for state in &base.states {
            let touches_log = self.has(state.index) || self.has(next(state.index));
            if !touches_log {
                self.unlinked.push(state);
                continue;
            }
            if !has_common_entry {
                history::refuse_state(self, &base.name, history::contradiction(self, state)?)?;
                self.unproven.extend(state.files.is_some().then_some(state));
            }
            self.states.push(state);
        }
        Ok(())
    }

    pub fn is_proven(&self, state: &State) -> bool {
        !self.unproven.iter().chain(&self.unlinked).any(|it| ptr::eq(*it, state))
    }

    pub fn proven_states(&self) -> impl Iterator<Item = &'s State> {
        self.states.iter().copied().filter(|it| self.is_proven(it))
    }

    /// Adds the entries of the bases that end before the log begins. Only a reader that marks their effect as
    /// uncertain may use them.
    pub fn add_apart(&mut self) -> Result<(), Error> {
        let first = self.links.first().map_or(self.node.last(), |it| it.range.first());
        for base in self.agreeing.clone().into_iter().filter(|it| it.last() < first) {
            for state in &base.states {
                history::refuse_state(self, &base.name, history::contradiction(self, state)?)?;
            }
            self.add_entries(base, base.last());
        }
        self.apart = self.links.iter().copied().filter(|it| it.range.last() < first).collect();
        Ok(())
    }

    /// The parts of `range` that no link has.
    fn missing_in(&self, range: IndexRange) -> Vec<IndexRange> {
        let (mut missing, mut first) = (Vec::new(), Some(range.first()));
        for present in self.links.iter().filter_map(|link| link.range.intersection(range)) {
            let ends = first.zip(present.first().previous());
            missing.extend(ends.and_then(|(first, last)| IndexRange::new(first, last)));
            first = present.last().next();
        }
        missing.extend(first.and_then(|first| IndexRange::new(first, range.last())));
        missing
    }

    pub fn has(&self, index: LogIndex) -> bool {
        self.links.iter().any(|link| link.range.contains(index))
    }

    /// The lowest index after which every entry up to `last` is there.
    pub fn complete_after(&self, last: LogIndex) -> LogIndex {
        let reach = |after, link: &Link<'_>| match link.range.contains(after) {
            true => previous(link.range.first()),
            false => after,
        };
        self.links.iter().rev().fold(last, reach)
    }

    pub fn first_missing_after(&self, index: LogIndex) -> LogIndex {
        let reach = |first, link: &Link<'_>| match link.range.contains(first) {
            true => next(link.range.last()),
            false => first,
        };
        self.links.iter().fold(next(index), reach)
    }

    /// The entries in `range` that can be read.
    pub fn entries(
        &self,
        range: Option<IndexRange>,
    ) -> impl Iterator<Item = Result<Entry, StoreError>> {
        self.links.iter().flat_map(move |link| {
            link.input.entries(range.and_then(|it| it.intersection(link.range)))
        })
    }

    pub fn entry(&self, index: LogIndex) -> Result<Option<Entry>, StoreError> {
        self.entries(Some(IndexRange::single(index))).next().transpose()
    }

    /// What was read of the log with the newest membership: the node's, unless damage has taken that entry.
    pub fn log_with_members(&self) -> Option<&'s Log> {
        let inputs = [self.node].into_iter().chain(self.links.iter().rev().map(|link| link.input));
        let logs = inputs.filter_map(Input::summary);
        let since = |log: &'s Log| Some((log.last_known_membership()?.since.index, log));
        logs.filter_map(since)
            .min_by_key(|(since, _)| std::cmp::Reverse(*since))
            .map(|(_, log)| log)
    }

    /// The indexes of the entries that change the members.
    pub fn changes(&self) -> impl Iterator<Item = LogIndex> {
        self.links.iter().flat_map(|link| {
            link.input.changes.iter().copied().filter(|index| link.range.contains(*index))
        })
    }
}
