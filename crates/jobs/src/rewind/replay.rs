//! Loads one state, and applies the entries after it. A missing start, missing entries and an unreadable entry are
//! the same event, a gap: see [`Keys::doubt_all`].

use std::ops::ControlFlow;

use crate::decode::Joiner;
use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};
use crate::rewind::Error;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::State;
use crate::rewind::values::{JOINED_BYTES_MAX, Values};
use crate::store::servers::keys::{
    Cause, Command, Doubt, KeyReader, Keys, Machine, Past, Scratch, Selection, Start, StateFile,
    Truth,
};

/// Where a replay begins. See [`Start`].
#[derive(Default)]
pub(crate) struct Origin {
    pub file: Option<StateFile>,
    pub index: LogIndex,
    pub revision: Option<u64>,
    /// Why it may not be the node's state at that entry.
    pub doubt: Option<String>,
}

impl Origin {
    fn with_start<T>(&self, chain: &Chain<'_>, call: impl FnOnce(&Start<'_>) -> T) -> T {
        let Origin { ref file, index, revision, .. } = *self;
        let entries = || chain.entries(after(index, chain.node.last())).flatten();
        call(&Start { file: file.as_ref(), index, revision, later: &|| Box::new(entries()) })
    }
}

/// What the history in `file` shows about the moment after the entry `last`.
pub(super) fn past_of(
    chain: &Chain<'_>,
    reader: &KeyReader,
    file: Option<StateFile>,
    last: LogIndex,
    observer: &mut dyn Observer,
) -> Result<Option<Past>, Error> {
    /// The search begins so many entries earlier. It goes wrong only if all their puts were refused, and repeat
    /// earlier ones in their order.
    const MARGIN_ENTRIES: u64 = 16_384;
    let Some(find) = reader.earlier_point else { return Ok(None) };
    let index = chain.complete_after(last).max(LogIndex(last.0.saturating_sub(MARGIN_ENTRIES)));
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let progress = &mut |bytes| {
        meter.reached(bytes, observer).map_or(ControlFlow::Break(()), ControlFlow::Continue)
    };
    let origin = Origin { file, index, ..Origin::default() };
    let past = origin.with_start(chain, |start| find(start, next(last), progress))?;
    meter.finish(observer)?;
    Ok(past)
}

#[derive(Clone, Copy)]
pub(crate) struct Replay<'r> {
    pub reader: &'static KeyReader,
    pub scratch: &'r Scratch,
    pub selection: &'r Selection,
    pub chain: &'r Chain<'r>,
    /// The last entry to apply.
    pub last: LogIndex,
    /// The first entry that may never have been committed.
    pub uncommitted: Option<LogIndex>,
    /// Whether [`Replay::continue_after_gap`] follows.
    pub is_continued: bool,
}

pub(crate) struct Replayed {
    pub keys: Keys,
    pub values: Values,
    pub machine: Box<dyn Machine>,
    /// The machine of a later state from which keys were added.
    pub later: Option<Box<dyn Machine>>,
    pub index: LogIndex,
    pub is_state_damaged: bool,
}

impl<'r> Replay<'r> {
    pub fn origin(&self, state: &State, observer: &mut dyn Observer) -> Result<Origin, Error> {
        let file =
            state.files.as_ref().map(|it| it.state_file(self.scratch, observer)).transpose()?;
        Ok(Origin { file, index: state.end(), ..Origin::default() })
    }

    /// The nearest state after the last entry to apply.
    pub fn later_state(&self) -> Option<&'r State> {
        self.chain.proven_states().filter(|it| it.end() > self.last).min_by_key(|it| it.index)
    }

    /// What the history in that state shows, and the origin that it provides.
    pub fn history(
        &self,
        observer: &mut dyn Observer,
    ) -> Result<(Option<Past>, Option<Origin>), Error> {
        let Some(state) = self.reader.earlier_point.and(self.later_state()) else {
            return Ok((None, None));
        };
        let file = self.origin(state, observer)?.file;
        let past = past_of(self.chain, self.reader, file.clone(), self.last, observer)?;
        let origin = past.and_then(|it| it.point).map(|point| Origin {
            file,
            index: point.index,
            revision: Some(point.revision),
            doubt: None,
        });
        Ok((past, origin))
    }

    /// Reads a state as it is.
    pub fn load(&self, origin: &Origin, observer: &mut dyn Observer) -> Result<Replayed, Error> {
        Replay { last: origin.index, ..*self }.run(origin, observer)
    }

    pub fn run(&self, origin: &Origin, observer: &mut dyn Observer) -> Result<Replayed, Error> {
        let range = after(origin.index, self.last);
        let is_replayed = self.is_continued || self.has_command(range);
        let mut keys = Keys::new(self.scratch, self.selection.clone(), is_replayed);
        let mut values = Values::new(self.chain.node.server().and_then(|it| it.entries.decoder));
        let offsets = origin.file.as_ref().map(|it| values.add_state(it)).transpose()?;
        let machine =
            Meter::over(Phase::Reading, offsets.unwrap_or_default().end, observer, |progress| {
                origin
                    .with_start(self.chain, |start| (self.reader.load)(start, &mut keys, progress))
            })??;
        keys.end_loading()?;
        let is_state_damaged = !keys.doubts().is_empty();
        origin.doubt.iter().for_each(|why| keys.doubt_all(why));
        let mut replayed =
            Replayed { keys, values, machine, later: None, index: self.last, is_state_damaged };
        let resumed_gap = range.map_or(Ok(0), |it| self.apply(it, 0, &mut replayed, observer))?;
        if resumed_gap < replayed.keys.last_gap() {
            Origin::default().with_start(self.chain, |start| replayed.machine.resume(start))?;
        }
        replayed.machine.finish(&mut replayed.keys)?;
        Ok(replayed)
    }

    /// Applies the entries of `run`, which follow lost entries. The machine keeps its rules, and the caller
    /// decides what the gap means for the keys.
    pub fn continue_after_gap(
        &self,
        run: IndexRange,
        replayed: &mut Replayed,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let origin = Origin { index: previous(run.first()), ..Origin::default() };
        origin.with_start(self.chain, |start| replayed.machine.resume_with_same_rules(start))?;
        // A further gap must not make the machine forget these rules either.
        let every_gap = u64::MAX;
        self.apply(run, every_gap, replayed, observer)?;
        replayed.index = run.last();
        Ok(replayed.machine.finish(&mut replayed.keys)?)
    }

    fn has_command(&self, range: Option<IndexRange>) -> bool {
        self.chain.links.iter().any(|link| {
            let range = range.and_then(|it| it.intersection(link.range));
            link.input.opened().zip(range).is_some_and(|(opened, range)| {
                opened.store.heads(&GroupId::Unnamed, range).map_or(true, |mut heads| {
                    heads.any(|it| it.map_or(true, |it| it.head.kind == EntryKind::Command))
                })
            })
        })
    }

    /// Takes and returns the last gap of which the machine knows.
    fn apply(
        &self,
        range: IndexRange,
        mut resumed_gap: u64,
        replayed: &mut Replayed,
        observer: &mut dyn Observer,
    ) -> Result<u64, Error> {
        let Replayed { keys, values, machine, .. } = replayed;
        let (chain, decoder) = (self.chain, values.decoder);
        // It serves only once, because a machine reads the rest of the log with it.
        let mut later = self.later_state();
        let mut meter =
            Meter::start(Phase::Reading, None, Some(EntryCount(range.count())), observer)?;
        let suspect: Vec<IndexRange> = chain.flawed(|it| &it.doubtful).collect();
        let changed: Vec<IndexRange> = chain.flawed(|it| &it.changed).collect();
        let (mut joiner, read) =
            (Joiner::new(JOINED_BYTES_MAX), |index| chain.entry(index).ok()?);
        let read_value = &|record: &_| values.read(chain, record);
        let mut expected = range.first();
        for entry in chain.entries(Some(range)) {
            let entry: Entry = entry?;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            doubt_missing(chain, IndexRange::new(expected, previous(entry.index)), keys);
            let index = entry.index;
            if !chain.apart.iter().any(|it| it.range.contains(index)) && expected > range.first() {
                doubt_apart(chain, previous(expected), keys);
            }
            expected = next(index);
            if entry.kind == EntryKind::Unknown {
                keys.doubt_all(Doubt { entry: index, cause: Cause::UnknownRequest });
            }
            let is_early_chunk =
                decoder.and_then(|it| it.chunk(&entry)).is_some_and(|it| !it.is_last());
            if entry.kind != EntryKind::Command
                || entry.payload_bytes().is_empty()
                || is_early_chunk
            {
                continue;
            }
            let (payload, parts) = match decoder.and_then(|it| joiner.join(&entry, it, &read)) {
                Some((_, joined)) => (joined.payload.as_deref(), joined.indexes.as_slice()),
                None => (Some(entry.payload_bytes()), std::slice::from_ref(&index)),
            };
            let Some(payload) = payload else {
                keys.doubt_all(format!(
                    "entry {index} is the last chunk of a request whose other chunks cannot be read"
                ));
                continue;
            };
            let damaged = parts.iter().find(|part| suspect.iter().any(|it| it.contains(**part)));
            // The name of a key may be the damaged part. Zeros that leave a whole request sound are in a value.
            let is_changed = parts.len() > 1 || changed.iter().any(|it| it.contains(index));
            if is_changed && let Some(entry) = damaged {
                keys.doubt_all(Doubt { entry: *entry, cause: Cause::Damaged });
            }
            if resumed_gap < keys.last_gap() {
                resumed_gap = keys.last_gap();
                let state = later.take_if(|it| chain.complete_after(it.index) < index);
                let origin = state.map(|it| self.origin(it, observer)).transpose()?;
                let origin = Origin { index: previous(index), ..origin.unwrap_or_default() };
                origin.with_start(chain, |start| machine.resume(start))?;
            }
            let is_uncommitted = self.uncommitted.is_some_and(|first| first <= index);
            let doubt = damaged
                .map(|entry| Doubt { entry: *entry, cause: Cause::Damaged })
                .or(is_uncommitted.then_some(Doubt { entry: index, cause: Cause::Uncommitted }));
            let is_applied = Truth::unless(doubt, true);
            machine.apply(&Command { index, payload, is_applied, read_value }, keys)?;
        }
        doubt_missing(chain, IndexRange::new(expected, range.last()), keys);
        doubt_apart(chain, range.last(), keys);
        meter.finish(observer)?;
        Ok(resumed_gap)
    }
}

fn doubt_missing(chain: &Chain<'_>, missing: Option<IndexRange>, keys: &mut Keys) {
    if let Some(missing) = missing {
        let is_trimmed = missing.last() < chain.node.first();
        let why = if is_trimmed { ", because the log begins later" } else { "" };
        keys.doubt_all(format!("{} cannot be read{why}", missing.words()));
    }
}

fn doubt_apart(chain: &Chain<'_>, applied: LogIndex, keys: &mut Keys) {
    if let Some(link) = chain.apart.iter().find(|it| it.range.contains(applied)) {
        keys.doubt_all(unproven(&link.input.name));
    }
}

pub(crate) fn unproven(base: &std::path::Path) -> String {
    format!(
        "{} may be from another history, because it cannot be compared with a state of this node",
        base.display()
    )
}
