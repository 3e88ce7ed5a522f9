//! The two engines of the experiment, behind one interface.

use std::sync::Arc;
use std::time::Duration;

use super::{Error, Experiment, Load};
use crate::engine;
use crate::mode::Mode;
use crate::options::Engine;
use crate::oracle::{Change, SYNC_INTERVAL, TERM_KEY, VOTE_KEYS};
use crate::raft_fastlog::{self, Writer};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{Batch, FastLog, OpNo, Options, SEGMENT_BYTES};
use raftlog_model::{Durability, Entry, HardState, IndexRange, StableValue};
use raftlog_vfs::Clock;
use raftlog_vfs::sim::{Disk, SimClock, SimFs};

/// The size at which raft-fastlog rewrites its file.
const REWRITE_BYTES: u64 = 64 << 20;
/// The candidate of the vote in raft-fastlog, which stores an address.
const CANDIDATE: &[u8] = b"10.0.0.1:8300";

/// A log that is being written. `append` and `store` return when the log acknowledges.
pub(super) trait Log {
    fn append(&mut self, entries: &[Entry]) -> Result<(), Error>;
    fn store(&mut self, state: &HardState) -> Result<(), Error>;
    /// Does the background work that is due, and returns when more is due.
    fn step(&mut self) -> Result<Option<Duration>, Error>;
    /// How many entries the log has written, and how many it has synced.
    fn written_and_synced(&self) -> (usize, usize);
    fn close(self: Box<Self>) -> Result<(), Error>;
}

/// Creates a log that holds the state before the vote, and no entries.
pub(super) fn create(
    experiment: &Experiment<'_>,
    mode: &Mode,
    fs: &SimFs,
    clock: &SimClock,
) -> Result<Box<dyn Log>, Error> {
    let mut log: Box<dyn Log> = match experiment.engine {
        Engine::Fastlog => {
            let vfs = (experiment.mount)(fs.clone());
            let log = FastLog::create(vfs, Arc::new(clock.clone()), engine::dir(), &options(mode))?;
            let group = log.create_group(&experiment.load.group)?;
            Box::new(Fastlog { log, group, appends: Vec::new() })
        }
        Engine::RaftFastlog => Box::new(RaftFastlog {
            writer: Writer::create(fs, mode.durability, REWRITE_BYTES)?,
            clock: clock.clone(),
            next_sync: (mode.durability == Durability::Mid).then_some(SYNC_INTERVAL),
            written: 0,
            synced: 0,
        }),
    };
    log.store(&experiment.load.state_before_vote())?;
    log.step()?;
    Ok(log)
}

/// FastLog's defaults, except that the log has no threads and a fixed uid.
fn options(mode: &Mode) -> Options {
    let Options { level, strategy, flush, stepping, uid, .. } =
        engine::options(mode, SEGMENT_BYTES);
    Options { level, strategy, flush, stepping, uid, ..Options::default() }
}

struct Fastlog {
    log: FastLog,
    group: GroupNo,
    /// For each append: its operation number, and how many entries the log has after it.
    appends: Vec<(OpNo, usize)>,
}

impl Fastlog {
    fn entries_through(&self, last: OpNo) -> usize {
        let end = self.appends.partition_point(|(op, _)| *op <= last);
        self.appends[..end].last().map_or(0, |(_, count)| *count)
    }
}

impl Log for Fastlog {
    fn append(&mut self, entries: &[Entry]) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.append(self.group, entries).map_err(raftlog_fastlog::Error::from)?;
        self.log.write(batch)?;
        let op = self.log.watermarks().accepted;
        self.appends.push((op, self.entries_through(op) + entries.len()));
        Ok(())
    }

    fn store(&mut self, state: &HardState) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.hard_state(self.group, state).map_err(raftlog_fastlog::Error::from)?;
        Ok(self.log.write(batch)?)
    }

    fn step(&mut self) -> Result<Option<Duration>, Error> {
        Ok(self.log.step()?)
    }

    fn written_and_synced(&self) -> (usize, usize) {
        let marks = self.log.watermarks();
        (self.entries_through(marks.written), self.entries_through(marks.durable))
    }

    fn close(self: Box<Self>) -> Result<(), Error> {
        Ok(self.log.close()?)
    }
}

struct RaftFastlog {
    writer: Writer,
    clock: SimClock,
    /// Only level 0 syncs in the background.
    next_sync: Option<Duration>,
    written: usize,
    synced: usize,
}

impl Log for RaftFastlog {
    fn append(&mut self, entries: &[Entry]) -> Result<(), Error> {
        self.writer.append(&raft_fastlog::entries_record(entries))?;
        self.written += entries.len();
        if !self.writer.is_dirty {
            self.synced = self.written;
        }
        Ok(())
    }

    fn store(&mut self, state: &HardState) -> Result<(), Error> {
        let term = state.term.unwrap_or_default().0.to_le_bytes();
        let mut keys = vec![(TERM_KEY, term.as_slice())];
        if state.vote.is_some() {
            let [vote_term, vote_for] = VOTE_KEYS;
            keys.extend([(vote_term, term.as_slice()), (vote_for, CANDIDATE)]);
        }
        for (key, value) in keys {
            self.writer.apply(&Change::Put(key.to_vec(), StableValue::bytes(value)), None)?;
        }
        Ok(())
    }

    fn step(&mut self) -> Result<Option<Duration>, Error> {
        let now = self.clock.monotonic();
        if self.next_sync.is_some_and(|due| due <= now) {
            self.writer.sync_if_dirty()?;
            self.synced = self.written;
            self.next_sync = Some(now + SYNC_INTERVAL);
        }
        Ok(self.next_sync)
    }

    fn written_and_synced(&self) -> (usize, usize) {
        (self.written, self.synced)
    }

    fn close(mut self: Box<Self>) -> Result<(), Error> {
        Ok(self.writer.sync_if_dirty()?)
    }
}

/// What a log holds after a crash.
pub(super) struct Reopened {
    /// How many entries of the load it has, up to the first that is missing or different.
    pub entries: usize,
    pub has_vote: bool,
}

/// Opens the log on `disk` as its engine does. Returns its contents, or `None` if it does not open,
/// and the disk afterwards.
pub(super) fn reopen(
    experiment: &Experiment<'_>,
    mode: &Mode,
    disk: Disk,
) -> (Option<Reopened>, Disk) {
    match experiment.engine {
        Engine::Fastlog => {
            let fs = SimFs::on(disk);
            (reopen_fastlog(experiment.load, mode, &fs), fs.disk())
        }
        Engine::RaftFastlog => (reopen_raft_fastlog(experiment.load, disk.clone()), disk),
    }
}

fn reopen_fastlog(load: &Load, mode: &Mode, fs: &SimFs) -> Option<Reopened> {
    let clock = Arc::new(SimClock::new());
    let log = FastLog::open(Arc::new(fs.clone()), clock, engine::dir(), &options(mode)).ok()?;
    let mut reopened = Reopened { entries: 0, has_vote: false };
    if let Some(group) = log.group(&load.group) {
        let found = log.entries(group, IndexRange::ALL).map_while(Result::ok);
        reopened.entries = matching(load, found.map(|placed| placed.entry));
        reopened.has_vote = log.state(group)?.hard == load.state_after_vote();
    }
    log.close().ok()?;
    Some(reopened)
}

fn reopen_raft_fastlog(load: &Load, disk: Disk) -> Option<Reopened> {
    let log = raft_fastlog::read(disk).ok()?.state.into_values().next()?;
    let has_vote = VOTE_KEYS.iter().all(|key| log.state.stable.contains_key(*key));
    Some(Reopened { entries: matching(load, log.entries.into_iter()), has_vote })
}

fn matching(load: &Load, found: impl Iterator<Item = Entry>) -> usize {
    let is_same = |(found, appended): &(Entry, &Entry)| {
        found.id() == appended.id() && found.payload_bytes() == appended.payload_bytes()
    };
    found.zip(&load.entries).take_while(is_same).count()
}
