//! Loads one state, and applies the entries after it.

use crate::decode::Joiner;
use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::keys::values::{JOINED_BYTES_MAX, Values};
use crate::keys::{Cause, Doubt, Error, KeySources};
use crate::model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::store::servers::keys::{Command, Keys, Machine, Start, StateFile, Truth};

/// Where a replay begins. See [`Start`].
pub(super) struct Origin {
    pub file: Option<StateFile>,
    pub index: LogIndex,
    pub revision: Option<u64>,
}

pub(super) struct Replay<'r> {
    pub opened: &'r KeySources,
    pub chain: &'r Chain<'r>,
    /// The last entry to apply.
    pub last: LogIndex,
    /// The first entry that may never have been committed.
    pub uncommitted: Option<LogIndex>,
}

pub(super) struct Replayed {
    pub keys: Keys,
    pub values: Values,
    pub index: LogIndex,
    pub revision: Option<u64>,
    pub is_state_damaged: bool,
}

impl Replay<'_> {
    pub fn run(&self, origin: &Origin, observer: &mut dyn Observer) -> Result<Replayed, Error> {
        let KeySources { reader, request, scratch, .. } = self.opened;
        let (chain, range) = (self.chain, after(origin.index, self.last));
        let mut keys = Keys::new(scratch, request.selection.clone(), self.has_command(range));
        let values = Values::open(origin.file.as_ref(), self.opened.server.entries.decoder)?;
        let later = after(origin.index, chain.node.last());
        let start = Start {
            file: origin.file.as_ref(),
            index: origin.index,
            revision: origin.revision,
            later: &|| Box::new(chain.entries(later).flatten()),
        };
        let load = |progress: &mut dyn FnMut(u64) -> _| (reader.load)(&start, &mut keys, progress);
        let mut machine = Meter::over(Phase::Reading, values.state_bytes(), observer, load)??;
        keys.end_loading()?;
        let is_state_damaged = !keys.doubts().is_empty();
        if let Some(range) = range {
            self.apply(range, machine.as_mut(), (&mut keys, &values), observer)?;
        }
        machine.finish(&mut keys)?;
        Ok(Replayed {
            keys,
            values,
            index: self.last,
            revision: machine.revision(),
            is_state_damaged,
        })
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

    fn apply(
        &self,
        range: IndexRange,
        machine: &mut dyn Machine,
        (keys, values): (&mut Keys, &Values),
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (chain, decoder) = (self.chain, self.opened.server.entries.decoder);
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
            doubt_missing(IndexRange::new(expected, previous(entry.index)), keys);
            let index = entry.index;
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
            if let Some(entry) = damaged.filter(|_| is_changed) {
                keys.doubt_all(Doubt { entry: *entry, cause: Cause::Damaged });
            }
            let is_uncommitted = self.uncommitted.is_some_and(|first| first <= index);
            let doubt = damaged
                .map(|entry| Doubt { entry: *entry, cause: Cause::Damaged })
                .or(is_uncommitted.then_some(Doubt { entry: index, cause: Cause::Uncommitted }));
            let is_applied = Truth::unless(doubt, true);
            machine.apply(&Command { index, payload, is_applied, read_value }, keys)?;
        }
        doubt_missing(IndexRange::new(expected, range.last()), keys);
        Ok(meter.finish(observer)?)
    }
}

fn doubt_missing(missing: Option<IndexRange>, keys: &mut Keys) {
    if let Some(missing) = missing {
        keys.doubt_all(format!("{} cannot be read", missing.words()));
    }
}
