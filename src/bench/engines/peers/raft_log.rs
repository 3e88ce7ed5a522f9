//! Benchmarks raft-log, Databend's log engine, with one log per group and one flush per call.

use std::io;
use std::path::Path;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_log::api::raft_log_writer::RaftLogWriter;
use raft_log::{Config, RaftLog, Types};

use crate::bench::Error;
use crate::bench::cell::Engine;
use crate::bench::engines::peers::find_by_group;
use crate::bench::engines::{Setup, SyncSchedule};
use crate::model::{Entry, IndexRange};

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
    type Callback = SyncSender<Result<(), io::Error>>;
    type UserData = String;

    fn log_index(log_id: &(u64, u64)) -> u64 {
        log_id.1
    }

    fn payload_size(payload: &Vec<u8>) -> u64 {
        payload.len() as u64
    }
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::super::failed(Engine::RaftLog)(&error)
}

impl Log {
    pub(super) fn open(setup: &Setup<'_>) -> Result<Log, Error> {
        let open = |number: u32| -> Result<Mutex<RaftLog<ByteStringTypes>>, Error> {
            let dir = setup.dir.join(format!("group-{number}"));
            let created = setup.fs.create_dir(&dir);
            created.map_err(|error| crate::model::IoError::new("create", &dir, error))?;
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
        let encode =
            |entry: &Entry| ((entry.term.0, entry.index.0), entry.payload_bytes().to_vec());
        log.append(entries.iter().map(encode)).map_err(failed)?;
        let (sender, receiver) = sync_channel(1);
        log.flush(self.sync_schedule.is_due(), Some(sender)).map_err(failed)?;
        receiver.recv().map_err(failed)?.map_err(failed)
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
