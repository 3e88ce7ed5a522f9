//! FastLog as an ageing log, with its default options.

use std::sync::Arc;

use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog_model::{Durability, Entry, GroupId, IndexRange, LogId, LogIndex, SharedBytes, Term};

use crate::Error;
use crate::ageing::workload::Setup;
use crate::ageing::{Log, Position};
use crate::cell::Engine;

fn failed(error: impl std::fmt::Display) -> Error {
    crate::engines::failed(Engine::FastLog)(&error)
}

fn number(group: u32) -> GroupNo {
    GroupNo(group + 1)
}

pub(super) fn open(setup: &Setup<'_>, new_groups: u32) -> Result<Box<dyn Log>, Error> {
    let level = Some(if setup.syncs { Durability::High } else { Durability::Mid });
    let options = Options { level, segment_bytes: Some(setup.segment_bytes), ..Options::default() };
    let options = Options { size_limit: setup.disk_bytes, ..options };
    let (fs, clock) = (Arc::clone(setup.fs), Arc::clone(setup.clock));
    let log = options.beside_other_logs().open_or_create(fs, clock, setup.dir).map_err(failed)?;
    for group in 0..new_groups {
        log.create_group(&GroupId::named(&format!("group-{group}"))).map_err(failed)?;
    }
    Ok(Box::new(log))
}

impl Log for FastLog {
    fn append(&self, positions: &[Position], payload: &SharedBytes) -> Result<(), Error> {
        let mut batch = Batch::new();
        for (group, index) in positions {
            let entry = Entry::command(LogIndex(*index), Term(1), &[]);
            let entry = Entry { payload: Some(payload.clone()), ..entry };
            batch.append(number(*group), &[entry]).map_err(failed)?;
        }
        self.write(batch).map_err(failed)
    }

    fn compact(&self, positions: &[Position]) -> Result<(), Error> {
        let mut batch = Batch::new();
        for (group, index) in positions {
            let through = LogId { index: LogIndex(*index), term: Term(1) };
            batch.compact(number(*group), through, AppliedAndSynced::through(through.index));
        }
        self.write(batch).map_err(failed)
    }

    fn read_through(&self, (group, last): Position) -> Result<(), Error> {
        let Some(range) = IndexRange::new(LogIndex(1), LogIndex(last)) else { return Ok(()) };
        let entries: Result<Vec<_>, _> = self.entries(number(group), range).collect();
        entries.map(drop).map_err(failed)
    }

    fn purge(&self) -> Result<(), Error> {
        FastLog::purge(self).map(drop).map_err(failed)
    }

    fn copied_bytes(&self) -> Option<u64> {
        Some(self.counters().copied_bytes)
    }

    /// Its size limit makes it fail instead.
    fn has_exceeded_disk(&self) -> bool {
        false
    }
}
