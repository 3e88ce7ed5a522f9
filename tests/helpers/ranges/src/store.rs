//! What raft-rs reads: the log on either engine, and snapshots that are made from the state machine.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use raft::prelude::{Entry, RaftState, Snapshot, Storage};
use raft::{GetEntriesContext, StorageError};
use raftlog_raft_rs::{Builder, Groups, LogStore, Record, Switch};
use redb2::Database;

use crate::machine::Machine;
use crate::redb_log::{self, RedbLog, CONF_STATE, HARD_STATE, TRUNCATED_STATE};
use crate::settings::{settings, Import, Style};
use crate::Result;

pub const REDB_FILE: &str = "db.redb";
pub const STATE_FILE: &str = "state.redb";

#[derive(Clone)]
pub enum Log {
    Redb(RedbLog),
    Fast(LogStore),
}

#[derive(Clone)]
pub struct Store {
    pub log: Log,
    machine: Arc<Mutex<Machine>>,
}

impl Store {
    pub fn new(log: Log, machine: Machine) -> Store {
        Store { log, machine: Arc::new(Mutex::new(machine)) }
    }

    pub fn machine(&self) -> Machine {
        self.machine.lock().unwrap().clone()
    }

    pub fn set_machine(&self, machine: Machine) {
        *self.machine.lock().unwrap() = machine;
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        match &self.log {
            Log::Redb(log) => log.initial_state(),
            Log::Fast(log) => log.initial_state(),
        }
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        match &self.log {
            Log::Redb(log) => log.entries(low, high, max_size, context),
            Log::Fast(log) => log.entries(low, high, max_size, context),
        }
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match &self.log {
            Log::Redb(log) => log.term(index),
            Log::Fast(log) => log.term(index),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        match &self.log {
            Log::Redb(log) => log.first_index(),
            Log::Fast(log) => log.first_index(),
        }
    }

    fn last_index(&self) -> raft::Result<u64> {
        match &self.log {
            Log::Redb(log) => log.last_index(),
            Log::Fast(log) => log.last_index(),
        }
    }

    fn snapshot(&self, lowest_index: u64, receiver: u64) -> raft::Result<Snapshot> {
        let machine = self.machine();
        if machine.applied < lowest_index || !machine.voters.contains(&receiver) {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(machine.snapshot())
    }
}

fn builder(dir: &Path) -> Builder<LogStore> {
    let mut builder = LogStore::builder(dir.join("db.redb.fastlog"))
        .other_tables_to(dir.join(STATE_FILE))
        .allow_missing_snapshot();
    if settings().import != Import::FromRedb {
        return builder;
    }
    builder = builder.import_redb(dir.join(REDB_FILE)).redb_2();
    if matches!(settings().style, Style::Tables | Style::Meta) {
        builder = builder
            .redb_tables("raft_log_{}", "raft_meta_{}")
            .redb_key(HARD_STATE)
            .redb_key(CONF_STATE)
            .redb_key_of(Record::Purged, TRUNCATED_STATE);
    }
    builder
}

pub fn open_fastlog(dir: &Path) -> Result<Groups<LogStore>> {
    if settings().import == Import::FromRedb {
        return Ok(builder(dir).open_groups()?);
    }
    let open_old_logs = |path: PathBuf| -> Result<Vec<(String, RedbLog)>> {
        let database = Arc::new(Database::create(path)?);
        let mut logs = Vec::new();
        for group in redb_log::groups(&database)? {
            logs.push((group.to_string(), RedbLog::load(&database, group)?));
        }
        Ok(logs)
    };
    Ok(builder(dir).import_groups_from(dir.join(REDB_FILE), open_old_logs)?)
}

pub fn export(dir: &Path) -> Result<()> {
    builder(dir).export_groups_to(dir.join(REDB_FILE), |path, names| -> Result<Vec<RedbLog>> {
        let database = Arc::new(Database::create(path)?);
        names.iter().map(|name| RedbLog::load(&database, name.parse()?)).collect()
    })?;
    Ok(())
}
