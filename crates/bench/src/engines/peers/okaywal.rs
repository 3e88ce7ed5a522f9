//! Benchmarks okaywal. Each call to `append` writes one okaywal entry, with one chunk per Raft
//! entry. okaywal always syncs, and cannot look up entries by index.

use okaywal::{LogVoid, WriteAheadLog};
use raftlog_model::Entry;

use crate::Error;
use crate::cell::Engine;
use crate::engines::Setup;

/// One log for all groups, because okaywal has no groups.
pub(super) struct Log {
    log: WriteAheadLog,
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::super::failed(Engine::OkayWal)(&error)
}

impl Log {
    pub(super) fn open(setup: &Setup<'_>) -> Result<Log, Error> {
        let log = WriteAheadLog::recover(setup.dir, LogVoid).map_err(failed)?;
        Ok(Log { log })
    }
}

impl super::super::Log for Log {
    fn append(&self, _group: u32, entries: &[Entry]) -> Result<(), Error> {
        let mut writer = self.log.begin_entry().map_err(failed)?;
        for entry in entries {
            writer.write_chunk(entry.payload_bytes()).map_err(failed)?;
        }
        writer.commit().map_err(failed)?;
        Ok(())
    }
}
