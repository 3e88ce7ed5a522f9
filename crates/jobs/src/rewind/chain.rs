//! Joins the logs of the node and of its bases into one history, and refuses a base of another.
//!
//! An index and a term identify an entry only within one cluster: after a restore, a log begins anew,
//! with the same numbers. So overlapping entries are compared in full.

use crate::event::{Meter, Observer, Phase};
use crate::inspect::UtcTime;
use crate::model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};
use crate::rewind::supply::{Files, Kind, State, Supply};
use crate::rewind::{Error, Refusal, saved};
use crate::store::StoreError;

/// So many entries before the end of a saved state are searched for its last write.
const PROBED_ENTRIES: u64 = 4_096;
/// An archive records its time in whole seconds.
const CLOCK_SLACK_S: i64 = 2;

/// Entries without a hole, from one log.
#[derive(Clone, Copy)]
struct Link<'s> {
    first: u64,
    last: u64,
    supply: &'s Supply,
}

pub(super) struct Chain<'s> {
    pub node: &'s Supply,
    /// Ascending, and without overlap.
    links: Vec<Link<'s>>,
    /// The states that are known to be of this history.
    states: Vec<&'s State>,
    /// Those of which no entry shows that.
    unlinked: Vec<&'s State>,
    bases: &'s [Supply],
}

fn entries_of(
    supply: &Supply,
    first: u64,
    last: u64,
) -> impl Iterator<Item = Result<Entry, StoreError>> {
    let range = supply.opened().zip(IndexRange::new(LogIndex(first), LogIndex(last)));
    range.into_iter().flat_map(|(opened, range)| {
        let (entries, error) = match opened.store.entries(&GroupId::Unnamed, range) {
            Ok(entries) => (Some(entries), None),
            Err(error) => (None, Some(Err(error))),
        };
        // The damage between two parts is known.
        let is_hole = |read: &Result<_, _>| matches!(read, Err(StoreError::Fault(_)));
        entries
            .into_iter()
            .flatten()
            .filter(move |read| !is_hole(read))
            .map(|read| Ok(read?.entry))
            .chain(error)
    })
}

fn foreign(base: &Supply, why: String) -> Error {
    Refusal::Foreign { base: base.name.clone(), why }.into()
}

impl<'s> Chain<'s> {
    pub fn of(
        node: &'s Supply,
        bases: &'s [Supply],
        observer: &mut dyn Observer,
    ) -> Result<Chain<'s>, Error> {
        let links = node.parts.iter().map(|(first, last)| Link {
            first: *first,
            last: *last,
            supply: node,
        });
        let mut chain = Chain {
            node,
            links: links.collect(),
            states: node.states.iter().collect(),
            unlinked: Vec::new(),
            bases,
        };
        let mut bases: Vec<&Supply> = bases.iter().collect();
        bases.sort_by_key(|base| std::cmp::Reverse(base.last()));
        let mut overlaps = Vec::new();
        for base in &bases {
            chain.refuse_stranger(base)?;
            overlaps.push(chain.add_log(base, observer)?);
        }
        for (base, has_overlap) in bases.into_iter().zip(overlaps) {
            for state in &base.states {
                let is_linked = chain.has(state.index) || chain.has(state.index + 1);
                if is_linked && !has_overlap {
                    chain.refuse_state(base, state)?;
                }
                if is_linked { &mut chain.states } else { &mut chain.unlinked }.push(state);
            }
        }
        // After a restore or a downgrade, the log alone does not give the state.
        let floor = chain.links.iter().map(|link| link.supply.reach.needs_state_at).max();
        chain.states.retain(|state| state.files.is_some() || floor.unwrap_or_default() == 0);
        Ok(chain)
    }

    /// Refuses a base by what it says of itself.
    fn refuse_stranger(&self, base: &Supply) -> Result<(), Error> {
        let family = |supply: &Supply| {
            supply.server().filter(|it| it.is_known).map(|it| it.fork_of.unwrap_or(it))
        };
        let is_same_server = match base.saved {
            Some(form) => self.node.server().is_some_and(|own| form.servers().contains(&own)),
            None => family(base).is_none_or(|it| Some(it) == family(self.node)),
        };
        let cluster = |supply: &Supply| supply.log.as_ref().and_then(|(_, node)| node.cluster);
        let oldest = base
            .states
            .iter()
            .map(|state| state.index)
            .chain(base.parts.first().map(|it| it.0))
            .min();
        Err(foreign(
            base,
            match oldest {
                _ if !is_same_server => "it is of another server".to_owned(),
                _ if cluster(base).is_some_and(|id| Some(id) != cluster(self.node)) => {
                    "it has another cluster id".to_owned()
                }
                Some(oldest) if oldest > self.node.last() => format!(
                    "it is at entry {oldest}, and this log ends at {}. A restored cluster begins anew at index 1",
                    self.node.last()
                ),
                _ => return Ok(()),
            },
        ))
    }

    /// Adds the entries of `base` that are proven to be of this history. Returns whether the logs overlap.
    fn add_log(&mut self, base: &'s Supply, observer: &mut dyn Observer) -> Result<bool, Error> {
        let mut agreed = None;
        let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
        let overlaps = base.parts.iter().flat_map(|(first, last)| {
            self.links
                .iter()
                .map(|link| (link.supply, link.first.max(*first), link.last.min(*last)))
        });
        'overlaps: for (supply, first, last) in overlaps {
            for (own, other) in entries_of(supply, first, last).zip(entries_of(base, first, last)) {
                let (own, other) = (own?, other?);
                meter.entry(own.payload_bytes().len() as u64, observer)?;
                let is_committed = base.states.iter().any(|state| state.index >= own.index.0);
                // A leader may have replaced the end of an older log.
                if own.term != other.term && !is_committed && agreed.is_some() {
                    break 'overlaps;
                }
                // Vault's nodes each write their own first entry, and an entry may have been skipped.
                let is_exempt = own.index.0 == 1 && own.kind != EntryKind::Command
                    || (own.kind == EntryKind::Noop) != (other.kind == EntryKind::Noop)
                        && agreed.is_some();
                if own.term != other.term
                    || own.payload_bytes() != other.payload_bytes() && !is_exempt
                    || times_differ(&own, &other) && !is_exempt
                {
                    return Err(foreign(base, format!("its entry {} is another one", own.index)));
                }
                agreed = Some(own.index.0);
            }
        }
        meter.finish(observer)?;
        let has_overlap = agreed.is_some();
        // One leader has written both of two neighbours with the same term.
        if let (None, Some((_, end))) = (agreed, base.parts.last()) {
            let (last, next) =
                (entries_of(base, *end, *end).next().transpose()?, self.entry(end + 1)?);
            agreed = last.zip(next).filter(|(last, next)| last.term == next.term).map(|_| *end);
        }
        for (first, last) in &base.parts {
            let (mut next, last) = (*first, agreed.unwrap_or_default().min(*last));
            let mut added = Vec::new();
            for link in
                self.links.iter().chain([&Link { first: last + 1, last: u64::MAX, supply: base }])
            {
                let end = link.first.saturating_sub(1).min(last);
                added.extend((next <= end).then_some(Link {
                    first: next,
                    last: end,
                    supply: base,
                }));
                next = next.max(link.last.saturating_add(1));
            }
            self.links.extend(added);
            self.links.sort_by_key(|link| link.first);
        }
        Ok(has_overlap)
    }

    /// Refuses a state without a log of its own, if the entries around its end contradict it.
    fn refuse_state(&self, base: &Supply, state: &State) -> Result<(), Error> {
        let (at, next) = (self.entry(state.index)?, self.entry(state.index + 1)?);
        let has_other_term = state.term.is_some_and(|term| {
            at.as_ref().is_some_and(|it| it.term != term) || next.is_some_and(|it| it.term < term)
        });
        let logs = self
            .links
            .iter()
            .map(|link| link.supply)
            .chain([self.node])
            .filter_map(|it| it.log.as_ref()?.1.logs.first());
        let lists =
            logs.flat_map(|log| log.membership.iter().chain(&log.earlier).chain(&log.founders));
        let known: Vec<&String> =
            lists.flat_map(|it| &it.servers).map(|server| &server.id).collect();
        let has_other_members = !known.is_empty()
            && !state.members.is_empty()
            && !state.members.iter().any(|it| known.contains(&&it.id));
        let earlier = || {
            self.entries(
                self.complete_after(state.index).max(state.index.saturating_sub(PROBED_ENTRIES))
                    + 1,
                state.index,
            )
        };
        let appended_s =
            at.as_ref().and_then(|it| it.extra.appended_at.instant()).map(|it| it.unix_seconds);
        let why = match &state.files {
            _ if has_other_members => "it has other members",
            _ if has_other_term => "its last entry has another term",
            Some(Files { kind: Kind::Archive(saved_s @ 1..), .. })
                if appended_s.is_some_and(|it| it - CLOCK_SLACK_S > saved_s.cast_signed()) =>
            {
                "it was saved before its last entry was written to this log"
            }
            Some(Files { kind: Kind::SavedStore(store), .. }) if store.contradicts(earlier())? => {
                "its newest key was written by no entry of this log"
            }
            Some(files @ Files { kind: Kind::Archive(_), .. })
                if self.node.server().is_some_and(|it| it.state_file.is_some())
                    && saved::lacks_last_write(files, earlier())? =>
            {
                "it lacks the last write of this log before its index"
            }
            _ => return Ok(()),
        };
        Err(foreign(base, format!("{why}. A restored cluster begins anew at index 1")))
    }

    fn has(&self, index: u64) -> bool {
        self.links.iter().any(|link| (link.first..=link.last).contains(&index))
    }

    /// The lowest index after which every entry up to `last` is there.
    pub fn complete_after(&self, last: u64) -> u64 {
        let reach = |after: u64, link: &Link<'_>| {
            if (link.first..=link.last).contains(&after) { link.first - 1 } else { after }
        };
        self.links.iter().rev().fold(last, reach)
    }

    /// The entries from `first` to `last` that can be read.
    pub fn entries(
        &self,
        first: u64,
        last: u64,
    ) -> impl Iterator<Item = Result<Entry, StoreError>> {
        self.links.iter().flat_map(move |link| {
            entries_of(link.supply, link.first.max(first), link.last.min(last))
        })
    }

    pub fn entry(&self, index: u64) -> Result<Option<Entry>, StoreError> {
        self.entries(index, index).next().transpose()
    }

    /// The indexes of the entries that change the members.
    pub fn changes(&self) -> impl Iterator<Item = u64> {
        self.links.iter().flat_map(|link| {
            link.supply.changes.iter().copied().filter(|it| (link.first..=link.last).contains(it))
        })
    }

    /// The first entry that was appended after `time`, or the index after the last one.
    pub fn first_after(&self, time: UtcTime, observer: &mut dyn Observer) -> Result<u64, Error> {
        let (mut meter, mut has_times) =
            (Meter::start(Phase::Reading, None, None, observer)?, false);
        let mut later = None;
        for entry in self.entries(1, u64::MAX) {
            let entry = entry?;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            let appended = entry.extra.appended_at.instant().and_then(UtcTime::of);
            has_times |= appended.is_some();
            if appended > Some(time) {
                later = Some(entry.index);
                break;
            }
        }
        meter.finish(observer)?;
        match later {
            Some(index) if index.0 > 1 && !self.has(index.0 - 1) => {
                Err(Refusal::TimeInGap(index).into())
            }
            Some(index) => Ok(index.0),
            None if has_times => Ok(self.node.last() + 1),
            None => Err(Refusal::NoTimes.into()),
        }
    }

    /// The lowest index before which a cut is possible.
    pub fn earliest(&self) -> Option<LogIndex> {
        let usable = self
            .states
            .iter()
            .filter(|state| self.complete_after(state.index) <= state.needs_after);
        usable.map(|state| LogIndex(state.index + 1)).min()
    }

    /// The lowest index from which on a cut is possible before every entry.
    pub fn every_index_from(&self) -> Option<LogIndex> {
        let after = self.complete_after(self.node.last());
        let usable = self.states.iter().filter(|state| after <= state.needs_after);
        usable.map(|state| LogIndex(state.index + 1)).min()
    }

    /// A state from before the entry `cut`, after which every entry up to `last` is there.
    pub fn state_before(
        &self,
        cut: u64,
        last: u64,
        prefers_oldest: bool,
    ) -> Result<&'s State, Refusal> {
        let (after, is_early) = (self.complete_after(last), |state: &&State| state.index < cut);
        let usable =
            self.states.iter().copied().filter(is_early).filter(|state| after <= state.needs_after);
        let chosen = if prefers_oldest {
            usable.min_by_key(|it| it.index)
        } else {
            // A saved file can be tied to this history less firmly than a log can.
            let is_saved = |it: &State| {
                matches!(it.files, Some(Files { kind: Kind::Archive(_) | Kind::SavedStore(_), .. }))
            };
            usable.rev().max_by_key(|it| (!is_saved(it), it.index))
        };
        chosen.ok_or_else(|| {
            let has_last = |base: &&Supply| {
                base.parts.iter().any(|(first, end)| (*first..=*end).contains(&last))
            };
            if let Some(base) = self.bases.iter().find(has_last).filter(|_| !self.has(last)) {
                return Refusal::Apart(base.name.clone());
            }
            let exact = self
                .unlinked
                .iter()
                .find(|state| state.index == last)
                .and_then(|it| it.files.as_ref());
            if let Some(files) = exact {
                return Refusal::IsState(files.source.clone());
            }
            let early = self.states.iter().chain(&self.unlinked).copied().filter(is_early);
            let with_gap = early.max_by_key(|it| it.index).and_then(|state| {
                let first = self.first_missing_after(state.needs_after);
                let missing = IndexRange::new(LogIndex(first.min(after.max(1))), LogIndex(after))?;
                Some(Refusal::Missing {
                    from: state.files.as_ref().map_or(&self.node.name, |it| &it.source).clone(),
                    index: LogIndex(state.needs_after),
                    missing,
                })
            });
            with_gap.unwrap_or(Refusal::NoState { index: LogIndex(cut), earliest: self.earliest() })
        })
    }

    fn first_missing_after(&self, index: u64) -> u64 {
        let reach = |next: u64, link: &Link<'_>| {
            if (link.first..=link.last).contains(&next) { link.last + 1 } else { next }
        };
        self.links.iter().fold(index + 1, reach)
    }
}

/// The leader stamps an entry, so every node has the same time, unless its format has none.
fn times_differ(one: &Entry, other: &Entry) -> bool {
    let time = |entry: &Entry| {
        entry.extra.appended_at.instant().map(|it| (it.unix_seconds, it.nanoseconds))
    };
    time(one).zip(time(other)).is_some_and(|(one, other)| one != other)
}
