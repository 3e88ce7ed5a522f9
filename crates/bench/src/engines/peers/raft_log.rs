//! Benchmarks raft-log, Databend's log engine, with one log per group and one flush per call.

use std::io;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::{Callback, Config, RaftLog, Types};
use raftlog_model::{Entry, IndexRange};

use crate::Error;
use crate::cell::Engine;
use crate::engines::peers::find_by_group;
use crate::engines::{Completion, Completions, Setup, SyncSchedule};

/// One log for each group, because raft-log has no groups.
pub(super) struct Log {
    groups: Vec<Mutex<RaftLog<ByteStringTypes>>>,
    sync_schedule: SyncSchedule,
}

/// The raft-log type configuration: entries are byte strings, keyed by term and index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ByteStringTypes;

impl Types for ByteStringTypes {
    type LogId = (u64, u64);
    type LogPayload = Vec<u8>;
    type Vote = (u64, u64);
    type Callback = Flushed;
    type UserData = String;

    fn log_index(log_id: &(u64, u64)) -> u64 {
        log_id.1
    }

    fn payload_size(payload: &Vec<u8>) -> u64 {
        payload.len() as u64
    }
}

/// Receives the result of a flush.
enum Flushed {
    /// A thread that waits for this flush alone.
    Waiter(SyncSender<Result<(), io::Error>>),
    /// A thread that waits for the flushes of many groups.
    Completion(Completion),
}

impl Callback for Flushed {
    fn send(self, result: Result<(), io::Error>) {
        match self {
            Flushed::Waiter(sender) => Callback::send(sender, result),
            Flushed::Completion(completion) => completion.finish(result),
        }
    }
}

fn encode(entry: &Entry) -> ((u64, u64), Vec<u8>) {
    ((entry.term.0, entry.index.0), entry.payload_bytes().to_vec())
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::super::failed(Engine::RaftLog)(&error)
}

impl Log {
    pub(super) fn open(setup: &Setup<'_>) -> Result<Log, Error> {
        let open = |number: u32| -> Result<Mutex<RaftLog<ByteStringTypes>>, Error> {
            let dir = setup.dir.join(format!("group-{number}"));
            let created = setup.fs.create_dir(&dir);
            created.map_err(|error| raftlog_model::IoError::new("create", &dir, error))?;
            let mut config = Config::new(Path::display(&dir));
            // By default, each flush waits 1 ms for more writes. With one writer for each log, none
            // can come.
            config.wal.flush_batch_wait = Some(std::time::Duration::ZERO);
            Ok(Mutex::new(RaftLog::open(Arc::new(config)).map_err(failed)?))
        };
        let groups: Result<Vec<_>, Error> = (0..setup.group_count()).map(open).collect();
        Ok(Log { groups: groups?, sync_schedule: SyncSchedule::new(setup, setup.cell.durability) })
    }

    fn group(&self, group: u32) -> Result<MutexGuard<'_, RaftLog<ByteStringTypes>>, Error> {
        let log = find_by_group(&self.groups, group, Engine::RaftLog)?;
        Ok(log.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl super::super::Log for Log {
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        let mut log = self.group(group)?;
        log.append(entries.iter().map(encode)).map_err(failed)?;
        let (sender, receiver) = sync_channel(1);
        log.flush(self.sync_schedule.is_due(), Some(Flushed::Waiter(sender))).map_err(failed)?;
        receiver.recv().map_err(failed)?.map_err(failed)
    }

    /// Starts the flushes of all logs before it waits, so that their syncs overlap.
    fn append_to_all(&self, entries: &[Entry]) -> Result<(), Error> {
        let completions = Completions::new(Engine::RaftLog);
        for group in (0..).take(self.groups.len()) {
            self.append_with_callback(group, entries, completions.for_group(group))?;
        }
        self.groups.iter().try_for_each(|_| completions.wait().map(drop))
    }

    fn has_callbacks(&self) -> bool {
        true
    }

    fn append_with_callback(
        &self,
        group: u32,
        entries: &[Entry],
        completion: Completion,
    ) -> Result<(), Error> {
        let mut log = self.group(group)?;
        log.append(entries.iter().map(encode)).map_err(failed)?;
        let is_synced = true;
        log.flush(is_synced, Some(Flushed::Completion(completion))).map_err(failed)
    }

    fn syncs(&self) -> Option<u64> {
        let syncs_of = |log: &Mutex<RaftLog<ByteStringTypes>>| {
            let log = log.lock().unwrap_or_else(PoisonError::into_inner);
            log.stat().flush_metrics.sync_batch_count
        };
        Some(self.groups.iter().map(syncs_of).sum())
    }

    fn read(&self, range: IndexRange) -> Result<u64, Error> {
        let log = self.group(0)?;
        let mut bytes = 0;
        for found in log.read(range.first().0, range.last().0 + 1) {
            bytes += found.map_err(failed)?.1.len() as u64;
        }
        Ok(bytes)
    }
}
