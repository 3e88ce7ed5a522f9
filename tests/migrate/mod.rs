//! Tests of `migrate`, which copies its source while it checks it, and compares the target by digests.

mod batches;
mod beside_redb;
mod command;
mod early_copy;
mod early_sync;
mod in_place;
mod planted;
mod scripts;
mod trials;

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::event::Unobserved;
use raftlog::migrate::{self, Options, Outcome, RealTargets, Source, TargetMaker};
use raftlog::model::{
    AppendInstant, AppendTime, Entry, GroupId, HardState, IndexRange, LogIndex, LogState, Term,
    TimeForm, Zone,
};
use raftlog::store::open::{SinkOptions, create_sink};
use raftlog::store::target::{Sealed, Target};
use raftlog::store::{Format, LogSink, OpenOptions, Profile, SpaceEstimator, Store, StoreError};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

const FORMATS: [Format; 3] = [Format::Redb, Format::FastLog, Format::BoltDb];
const REPLACE_PARTIAL: bool = false;

fn os_fs() -> Arc<dyn Fs> {
    Arc::new(OsFs)
}

/// An entry with every field of hashicorp/raft.
fn entry(index: u64) -> Entry {
    let mut entry =
        Entry::command(LogIndex(index), Term(2), format!("payload {index:05}").as_bytes());
    entry.kind_code = Some(0);
    entry.extra.extensions = Some(Vec::new().into());
    entry.extra.appended_at = AppendTime::At(AppendInstant {
        unix_seconds: 1_700_000_000,
        nanoseconds: 5,
        form: TimeForm::Old,
        zone: Zone::Utc,
    });
    entry
}

fn state() -> LogState {
    LogState {
        hard: HardState { term: Some(Term(2)), ..HardState::default() },
        ..LogState::default()
    }
}

fn write(format: Format, path: &Path, groups: &[(GroupId, LogState, Vec<Entry>)]) {
    let target = Target::check(os_fs(), path, REPLACE_PARTIAL).unwrap();
    let mut sink = create_sink(format, target, &SinkOptions::default()).unwrap();
    for (group, state, entries) in groups {
        sink.begin_group(group, state).unwrap();
        sink.append(entries).unwrap();
    }
    sink.seal().unwrap().publish().unwrap();
}

fn write_log(format: Format, path: &Path, indexes: impl Iterator<Item = u64>) {
    write(format, path, &[(GroupId::Unnamed, state(), indexes.map(entry).collect())]);
}

fn opened(path: &Path) -> Box<dyn Store> {
    open(&os_fs(), &OsClock, path, &OpenOptions::default()).unwrap().store
}

fn entries_of(store: &dyn Store, group: &GroupId) -> Vec<Entry> {
    store.entries(group, IndexRange::ALL).unwrap().map(|read| read.unwrap().entry).collect()
}

/// A change to the entry with this index.
type Plant = (u64, fn(&mut Entry));

fn plant((index, change): Plant, entries: &mut [Entry]) {
    entries.iter_mut().filter(|entry| entry.index.0 == index).for_each(change);
}

/// Makes real targets, counts them, and can make them wrong.
#[derive(Default)]
struct Targets<'t> {
    created: Cell<u32>,
    in_writer: Option<Plant>,
    /// Changes the synced target before it is opened again.
    on_disk: Option<&'t dyn Fn(&Path)>,
}

impl Targets<'_> {
    fn migrate(
        &self,
        from: &Path,
        to: &Path,
        options: &Options,
    ) -> Result<Outcome, migrate::Error> {
        let store = opened(from);
        let source = Source { store: store.as_ref(), path: from, snapshots: None };
        let target = Target::check(os_fs(), to, REPLACE_PARTIAL).unwrap();
        migrate::run(source, target, options, self, &OsClock, &mut Unobserved)
    }
}

fn real(fs: &Arc<dyn Fs>) -> RealTargets<'_> {
    RealTargets { fs, clock: &OsClock }
}

impl TargetMaker for Targets<'_> {
    fn profile(&self, options: &Options, target: &Path) -> Result<&'static Profile, StoreError> {
        real(&os_fs()).profile(options, target)
    }

    fn room(&self, options: &Options) -> SpaceEstimator {
        real(&os_fs()).room(options)
    }

    fn notes(&self, _: &Options) -> Vec<String> {
        Vec::new()
    }

    fn create(&self, options: &Options, target: Target) -> Result<Box<dyn LogSink>, StoreError> {
        self.created.set(self.created.get() + 1);
        let sink = real(&os_fs()).create(options, target)?;
        Ok(match self.in_writer {
            Some(plant) => Box::new(WrongWriter { sink, plant }),
            None => sink,
        })
    }

    fn reopen(&self, options: &Options, partial: &Path) -> Result<Box<dyn Store>, StoreError> {
        if let Some(change) = self.on_disk {
            change(partial);
        }
        real(&os_fs()).reopen(options, partial)
    }
}

struct WrongWriter {
    sink: Box<dyn LogSink>,
    plant: Plant,
}

impl LogSink for WrongWriter {
    fn profile(&self) -> &'static Profile {
        self.sink.profile()
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        self.sink.begin_group(group, state)
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        let mut entries = batch.to_vec();
        plant(self.plant, &mut entries);
        self.sink.append(&entries)
    }

    fn seal(self: Box<Self>) -> Result<Sealed, StoreError> {
        self.sink.seal()
    }
}
