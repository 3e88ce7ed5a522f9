//! Loads one state, and applies the entries after it.
//!
//! A missing state, missing entries and an unreadable entry all have the same effect, a *gap*:
//! every key may have changed there. See [`Keys::doubt_all`]. The *machine* is raftlog's model of
//! how the server applies a request. After a gap, it is resumed before it gets the next request.

use std::ops::ControlFlow;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::{EntryKind, GroupId, IndexRange, LogIndex};
use raftlog_store::servers::keys::{
    Cause, Command, Doubt, KeyReader, Keys, Machine, Past, Scratch, Selection, Start, StateFile,
    Truth,
};

use crate::decode::Joiner;
use crate::rewind::Error;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::State;
use crate::rewind::values::{JOINED_BYTES_MAX, Values};

/// Where a replay begins. See [`Start`].
#[derive(Default)]
pub(crate) struct Origin {
    pub file: Option<StateFile>,
    pub index: LogIndex,
    pub revision: Option<u64>,
    /// Why this may not be the node's state at that entry.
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
    /// The search begins this many entries earlier. It goes wrong only if all puts in these entries
    /// were refused, and repeat earlier puts in the same order.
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
    /// A replay of every key up to the entry `last`.
    pub(super) fn of_all_keys(
        reader: &'static KeyReader,
        scratch: &'r Scratch,
        chain: &'r Chain<'r>,
        last: LogIndex,
    ) -> Self {
        let selection = const { &Selection::Prefix(Vec::new()) };
        Replay { reader, scratch, selection, chain, last, uncommitted: None, is_continued: false }
    }

    pub fn origin(&self, state: &State, observer: &mut dyn Observer) -> Result<Origin, Error> {
        let file = state
            .files
            .as_ref()
            .map(|files| files.state_file(self.scratch, observer))
            .transpose()?;
        Ok(Origin { file, index: state.end(), ..Origin::default() })
    }

    /// The nearest proven state after the last entry to apply.
    pub fn later_state(&self) -> Option<&'r State> {
        self.chain
            .proven_states()
            .filter(|state| state.end() > self.last)
            .min_by_key(|state| state.index)
    }

    /// What the key history in [`Replay::later_state`] shows about the last entry to apply, and the
    /// point in that history at which a replay can begin.
    pub fn history(
        &self,
        observer: &mut dyn Observer,
    ) -> Result<(Option<Past>, Option<Origin>), Error> {
        let Some(state) = self.reader.earlier_point.and(self.later_state()) else {
            return Ok((None, None));
        };
        let file = self.origin(state, observer)?.file;
        let past = past_of(self.chain, self.reader, file.clone(), self.last, observer)?;
        let origin = past.and_then(|past| past.point).map(|point| Origin {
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
        let mut values =
            Values::new(self.chain.node.server().and_then(|server| server.entries.decoder));
        let offsets = origin.file.as_ref().map(|file| values.add_state(file)).transpose()?;
        let machine =
            Meter::over(Phase::Reading, offsets.unwrap_or_default().end, observer, |progress| {
                origin
                    .with_start(self.chain, |start| (self.reader.load)(start, &mut keys, progress))
            })??;
        keys.end_loading()?;
        let is_state_damaged = !keys.doubts().is_empty();
        if let Some(why) = &origin.doubt {
            keys.doubt_all(why);
        }
        let mut replayed =
            Replayed { keys, values, machine, later: None, index: self.last, is_state_damaged };
        let resumed_gap = match range {
            Some(range) => self.apply(range, 0, &mut replayed, observer)?,
            None => 0,
        };
        // No request has followed the last gap, so the machine does not know of that gap yet.
        if resumed_gap < replayed.keys.last_gap() {
            Origin::default().with_start(self.chain, |start| replayed.machine.resume(start))?;
        }
        replayed.machine.finish(&mut replayed.keys)?;
        Ok(replayed)
    }

    /// Applies the entries of `run`, which follow lost entries. The machine keeps its rules, and
    /// the caller decides what the gap means for the keys.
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

    /// Whether `range` has a command. An entry that cannot be read may be one.
    fn has_command(&self, range: Option<IndexRange>) -> bool {
        self.chain.links.iter().any(|link| {
            let Some(opened) = link.input.opened() else { return false };
            let Some(range) = link.within(range) else { return false };
            let Ok(mut heads) = opened.store.heads(&GroupId::Unnamed, range) else { return true };
            heads.any(|read| read.map_or(true, |one| one.head.kind == EntryKind::Command))
        })
    }

    /// Applies the entries in `range`. `resumed_gap` is the last gap after which the machine was
    /// resumed. Returns its new value.
    fn apply(
        &self,
        range: IndexRange,
        mut resumed_gap: u64,
        replayed: &mut Replayed,
        observer: &mut dyn Observer,
    ) -> Result<u64, Error> {
        let Replayed { keys, values, machine, .. } = replayed;
        let chain = self.chain;
        let decoder = values.decoder;
        // The later state is used only once, because the machine reads the rest of the log with it.
        let mut later = self.later_state();
        let mut meter =
            Meter::start(Phase::Reading, None, Some(EntryCount(range.count())), observer)?;
        let damage = Damage::of(chain);
        let mut joiner = Joiner::new(JOINED_BYTES_MAX);
        let read = |index| chain.entry(index).ok()?;
        let read_value = &|record: &_| values.read(chain, record);
        let mut expected = range.first();
        for entry in chain.entries(Some(range)) {
            let entry = entry?;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            doubt_missing(chain, IndexRange::new(expected, previous(entry.index)), keys);
            let index = entry.index;
            // The entries in `chain.apart` may have another history. Where they end, their effect
            // becomes uncertain.
            if !chain.apart.iter().any(|link| link.range.contains(index))
                && expected > range.first()
            {
                doubt_apart(chain, previous(expected), keys);
            }
            expected = next(index);
            if entry.kind == EntryKind::Unknown {
                keys.doubt_all(Doubt { entry: index, cause: Cause::UnknownRequest });
            }
            // A request in chunks is applied at its last chunk.
            let chunk = decoder.and_then(|decoder| decoder.chunk(&entry));
            let is_early_chunk = chunk.is_some_and(|chunk| !chunk.is_last());
            if entry.kind != EntryKind::Command
                || entry.payload_bytes().is_empty()
                || is_early_chunk
            {
                continue;
            }
            let joined = decoder.and_then(|decoder| joiner.join(&entry, decoder, &read));
            let (payload, parts) = match joined {
                Some((_, joined)) => (joined.payload.as_deref(), joined.indexes.as_slice()),
                None => (Some(entry.payload_bytes()), std::slice::from_ref(&index)),
            };
            let Some(payload) = payload else {
                keys.doubt_all(format!(
                    "entry {index} is the last chunk of a request whose other chunks cannot be read"
                ));
                continue;
            };
            let mut doubt = damage.doubt_request(index, parts, keys);
            if doubt.is_none() && self.uncommitted.is_some_and(|first| first <= index) {
                doubt = Some(Doubt { entry: index, cause: Cause::Uncommitted });
            }
            if resumed_gap < keys.last_gap() {
                resumed_gap = keys.last_gap();
                let state = later.take_if(|state| chain.complete_after(state.index) < index);
                self.resume(machine.as_mut(), state, index, observer)?;
            }
            let is_applied = Truth::unless(doubt, true);
            machine.apply(&Command { index, payload, is_applied, read_value }, keys)?;
        }
        doubt_missing(chain, IndexRange::new(expected, range.last()), keys);
        doubt_apart(chain, range.last(), keys);
        meter.finish(observer)?;
        Ok(resumed_gap)
    }

    /// Tells `machine` that the replay continues at the entry `index` after a gap. It may consult a
    /// `later` state.
    fn resume(
        &self,
        machine: &mut dyn Machine,
        later: Option<&State>,
        index: LogIndex,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let origin = later.map(|state| self.origin(state, observer)).transpose()?;
        let origin = Origin { index: previous(index), ..origin.unwrap_or_default() };
        Ok(origin.with_start(self.chain, |start| machine.resume(start))?)
    }
}

/// The entries of a chain that can be read, but may be damaged. See `flawed`.
struct Damage {
    doubtful: Vec<IndexRange>,
    changed: Vec<IndexRange>,
}

impl Damage {
    fn of(chain: &Chain<'_>) -> Damage {
        Damage {
            doubtful: chain.flawed(|flawed| &flawed.doubtful).collect(),
            changed: chain.flawed(|flawed| &flawed.changed).collect(),
        }
    }

    /// The doubt about the request that ends at `index`, if any of its `parts` may be damaged.
    fn doubt_request(&self, index: LogIndex, parts: &[LogIndex], keys: &mut Keys) -> Option<Doubt> {
        let part = parts.iter().find(|part| is_in(&self.doubtful, **part))?;
        let doubt = Doubt { entry: *part, cause: Cause::Damaged };
        // The name of a key may be the damaged part, so any key may have changed. But zeros that
        // leave an unchunked request sound are in a value.
        if parts.len() > 1 || is_in(&self.changed, index) {
            keys.doubt_all(doubt);
        }
        Some(doubt)
    }
}

fn is_in(runs: &[IndexRange], index: LogIndex) -> bool {
    runs.iter().any(|run| run.contains(index))
}

fn doubt_missing(chain: &Chain<'_>, missing: Option<IndexRange>, keys: &mut Keys) {
    if let Some(missing) = missing {
        let is_trimmed = missing.last() < chain.node.first();
        let why = if is_trimmed { ", because the log begins later" } else { "" };
        keys.doubt_all(format!("{} cannot be read{why}", missing.words()));
    }
}

/// Records a gap if the entry `applied` comes from a base that may have another history.
fn doubt_apart(chain: &Chain<'_>, applied: LogIndex, keys: &mut Keys) {
    if let Some(link) = chain.apart.iter().find(|link| link.range.contains(applied)) {
        keys.doubt_all(unproven(&link.input.name));
    }
}

/// The warning about a base that is not known to have the node's history.
pub(crate) fn unproven(base: &std::path::Path) -> String {
    format!(
        "{} may be from another history, because it cannot be compared with a state of this node",
        base.display()
    )
}
