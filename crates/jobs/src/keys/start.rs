//! Chooses the state from which the entries are applied.

use std::cell::RefCell;
use std::cmp::Reverse;

use crate::event::{Meter, Observer, Phase};
use crate::keys::replay::{Origin, Replay, Replayed};
use crate::keys::source::state_file;
use crate::keys::{Error, KeySources, Moment, commits};
use crate::model::{Entry, IndexRange, LogIndex, Rule};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::State;
use crate::rewind::plan::refuse_replaced;
use crate::rewind::{Refusal, until};
use crate::store::servers::keys::StateFile;
use crate::store::servers::snapshots::is_hashicorp_format;

const FIRST_PROBE_ENTRIES: u64 = 4_096;

/// Reads entries in blocks, because a log finds a single one only by passing those before it.
#[derive(Default)]
struct Block {
    first: Option<u64>,
    entries: Vec<Entry>,
}

impl Block {
    const ENTRIES: u64 = 128;
    const BYTES_MAX: usize = 1 << 20;

    fn entry(&mut self, chain: &Chain<'_>, index: LogIndex) -> Option<Entry> {
        let first = index.0 - index.0 % Block::ENTRIES;
        if self.first.replace(first) != Some(first) {
            let range = IndexRange::new(LogIndex(first), LogIndex(first + (Block::ENTRIES - 1)));
            let mut bytes = 0;
            let fits = |entry: &Entry| {
                bytes += entry.payload_bytes().len();
                bytes <= Block::BYTES_MAX
            };
            self.entries = chain.entries(range).map_while(Result::ok).take_while(fits).collect();
        }
        let at = self.entries.binary_search_by_key(&index, |it| it.index).ok();
        at.and_then(|at| self.entries.get(at).cloned()).or_else(|| chain.entry(index).ok()?)
    }
}

/// The last entry whose effect `state` has. The empty state has none.
fn end_of(state: &State) -> LogIndex {
    if state.files.is_some() { state.index } else { LogIndex(0) }
}

pub(super) fn replay_best(
    opened: &KeySources,
    chain: &Chain<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let end = chain.node.last();
    let cut = match opened.request.moment {
        Moment::End => next(end),
        Moment::Before(index) => index,
        Moment::Until(time) => until::first_after(chain, time, observer)?,
    };
    if cut > next(end) {
        return Err(Refusal::BeyondLog { index: cut, last: end }.into());
    }
    let mut states: Vec<&State> = chain.states.clone();
    states.retain(|state| end_of(state) < cut);
    states.sort_by_key(|state| Reverse(end_of(state)));
    if !opened.reader.replays {
        return newest_state(opened, chain, &states, cut, observer);
    }
    let last = previous(cut);
    refuse_replaced(chain, last)?;
    let replay = Replay { opened, chain, last, uncommitted: commits::first_doubtful(chain, last)? };
    let mut replayed = replay.best_of(&states, observer)?;
    if last == end {
        doubts_about_end(chain).for_each(|why| replayed.keys.doubt_all(why));
    }
    Ok(replayed)
}

/// For a server whose entries raftlog does not apply.
fn newest_state(
    opened: &KeySources,
    chain: &Chain<'_>,
    states: &[&State],
    cut: LogIndex,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let is_wanted = |it: &&&State| opened.request.moment == Moment::End || next(it.index) == cut;
    let found = states.iter().filter(|it| it.files.is_some()).find(is_wanted);
    let state = found.ok_or(Error::NoReplay(opened.server))?;
    let replay = Replay { opened, chain, last: state.index, uncommitted: None };
    let mut replayed = replay.run(&replay.origin(state, observer)?, observer)?;
    if let Some(later) = after(state.index, previous(cut)) {
        let index = state.index;
        replayed.keys.note(&format!(
            "this is the snapshot at entry {index}; it does not include {}",
            later.words()
        ));
    }
    Ok(replayed)
}

/// Why the log may have had entries after its last one.
fn doubts_about_end(chain: &Chain<'_>) -> impl Iterator<Item = String> {
    let (node, last) = (chain.node, chain.node.last());
    let beyond = after(last, node.last_known()).filter(|_| node.log.is_some());
    let damage = node.damage.iter().filter(|it| it.is_error() || it.code == Rule::OLDER_COMMIT);
    let at_end = damage.into_iter().find(|it| {
        it.code == Rule::OLDER_COMMIT || it.index.map_or(node.parts.len() <= 1, |it| it >= last)
    });
    let lost =
        beyond.map(|it| format!("the node had {}, which the log does not contain", it.words()));
    lost.or(at_end.map(|it| format!("entries after {last} may be lost: {it}"))).into_iter()
}

impl Replay<'_> {
    fn file_of(
        &self,
        state: &State,
        observer: &mut dyn Observer,
    ) -> Result<Option<StateFile>, Error> {
        let KeySources { own, lone_state, scratch, .. } = self.opened;
        match (&state.files, lone_state) {
            (Some(files), Some(file)) if files.source == own.name && state.index == own.last() => {
                Ok(Some(file.clone()))
            }
            (files, _) => files.as_ref().map(|it| state_file(it, scratch, observer)).transpose(),
        }
    }

    fn origin(&self, state: &State, observer: &mut dyn Observer) -> Result<Origin, Error> {
        let file = self.file_of(state, observer)?;
        let is_foreign = file.as_ref().is_some_and(|it| !(self.opened.reader.is_own_state)(it));
        match state.files.as_ref().filter(|it| is_foreign && it.source != self.opened.own.name) {
            Some(files) => {
                let why = "it belongs to another kind of server".to_owned();
                Err(Refusal::Foreign { base: files.source.clone(), why }.into())
            }
            None => Ok(Origin { file, index: end_of(state), revision: None }),
        }
    }

    /// The first answer without a doubt, or else the first answer. `states` are the early ones, newest first.
    fn best_of(&self, states: &[&State], observer: &mut dyn Observer) -> Result<Replayed, Error> {
        let complete_after = self.chain.complete_after(self.last);
        let mut usable: Vec<&State> = states.to_vec();
        usable.retain(|state| complete_after <= end_of(state));
        // Such a snapshot may hold later writes, so the oldest state is the most exact.
        let is_loose = self.opened.server.operation.undo.is_some_and(|it| it.has_loose_snapshots);
        if is_loose && self.last < self.chain.node.last() {
            usable.reverse();
        }
        let mut first = None;
        for state in usable {
            let replayed = self.run(&self.origin(state, observer)?, observer)?;
            if !replayed.keys.has_doubts() {
                return Ok(replayed);
            }
            let is_worth_another = replayed.is_state_damaged;
            first = first.filter(|_| is_worth_another).or(Some(replayed));
            if !is_worth_another {
                break;
            }
        }
        if let Some(origin) = self.in_history(observer)? {
            let replayed = self.run(&origin, observer)?;
            if first.is_none() || !replayed.keys.has_doubts() {
                return Ok(replayed);
            }
        }
        match (first, self.before_damage(states)) {
            (Some(first), _) => Ok(first),
            (None, Some(state)) => self.run(&self.origin(state, observer)?, observer),
            (None, None) => Err(self.why_none(observer)?),
        }
    }

    /// A later state, as it was at the last point up to the wanted one that its history shows.
    fn in_history(&self, observer: &mut dyn Observer) -> Result<Option<Origin>, Error> {
        let Some(find) = self.opened.reader.earlier_point else { return Ok(None) };
        let mut later: Vec<&State> = self.chain.states.clone();
        later.retain(|state| end_of(state) > self.last);
        later.sort_by_key(|state| state.index);
        for state in later {
            let Some(file) = self.file_of(state, observer)? else { continue };
            let meter = Meter::start(Phase::Reading, None, None, observer)?;
            let watch = RefCell::new((meter, &mut *observer, Ok(())));
            let block = RefCell::new(Block::default());
            let point = find(&file, next(self.last), &|index| {
                let (meter, observer, stopped) = &mut *watch.borrow_mut();
                *stopped = stopped.and_then(|()| meter.entry(0, *observer));
                stopped.ok().and_then(|()| block.borrow_mut().entry(self.chain, index))
            });
            let (meter, observer, stopped) = watch.into_inner();
            stopped.and_then(|()| meter.finish(observer))?;
            if let Some(point) = point {
                let revision = Some(point.revision);
                return Ok(Some(Origin { file: Some(file), index: point.index, revision }));
            }
        }
        Ok(None)
    }

    /// The newest state after which only damage has taken entries. Entries that were trimmed are too many to guess.
    fn before_damage<'s>(&self, states: &[&'s State]) -> Option<&'s State> {
        let is_damaged = !self.chain.broken.is_empty() || !self.chain.node.damage.is_empty();
        let reaches_log = |state: &&State| next(end_of(state)) >= self.chain.node.first();
        states.iter().copied().find(reaches_log).filter(|_| is_damaged)
    }

    fn why_none(&self, observer: &mut dyn Observer) -> Result<Error, Error> {
        let (chain, before) = (self.chain, next(self.last));
        Ok(match chain.state_before(before, self.last, false) {
            Ok(_) | Err(Refusal::NoState { .. }) => {
                let earliest = chain.states.iter().map(|state| next(end_of(state))).min();
                let earliest = earliest.map(|it| self.earliest_cut(it, observer)).transpose()?;
                Error::TooEarly { before, earliest, state_fault: chain.node.state_fault.clone() }
            }
            Err(Refusal::Missing { missing, .. }) if let Some(readable) = self.after_restore() => {
                Error::Gap { missing, readable }
            }
            Err(refusal) => refusal.into(),
        })
    }

    /// The cut after the next snapshot, if a gap before it may be that of a restore.
    fn after_restore(&self) -> Option<LogIndex> {
        self.chain.node.opened().filter(|it| is_hashicorp_format(it.description.format))?;
        let ends = self.chain.states.iter().map(|state| end_of(state));
        ends.filter(|end| *end > self.last).min().map(next)
    }

    /// Searches the history for a cut between the refused one and `works`.
    fn earliest_cut(
        &self,
        LogIndex(mut works): LogIndex,
        observer: &mut dyn Observer,
    ) -> Result<LogIndex, Error> {
        // A probe reads the log back to its cut, so the near ones come first.
        let (mut fails, mut step) = (next(self.last).0, FIRST_PROBE_ENTRIES);
        while self.opened.reader.earlier_point.is_some() && works.saturating_sub(fails) > 1 {
            let cut = fails.midpoint(works).max(works.saturating_sub(step));
            match (Replay { last: previous(LogIndex(cut)), ..*self }).in_history(observer)? {
                Some(_) => (works, step) = (cut, step.saturating_mul(4)),
                None => fails = cut,
            }
        }
        Ok(LogIndex(works))
    }
}
