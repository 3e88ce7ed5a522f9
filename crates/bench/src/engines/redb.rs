//! Benchmarks redb, with one transaction per call. redb leaves syncing to the caller, so durability
//! level 0 is implemented by syncing one transaction per second.

use std::any::Any;
use std::path::Path;

use raftlog_model::{Durability, Entry, IndexRange, LogIndex};
use redb::{
    Database, ReadableDatabase, ReadableTable, ReadableTableMetadata, TableDefinition,
    WriteTransaction,
};

use crate::Error;
use crate::cell::Engine;
use crate::engines::{Setup, SyncSchedule, log_path};

/// The table with the stable keys, which hold metadata such as the current term.
const CONF: TableDefinition<'_, &'static [u8], &'static [u8]> = TableDefinition::new("conf");
/// The entry table in the logs that `LogShape::write` creates for [`reopen`].
const LOGS: TableDefinition<'_, u64, &'static [u8]> = TableDefinition::new("logs");
/// The entries of all groups, keyed by group and index. A transaction that appends to every group
/// uses this table, so that it does not have to open and update a table for each group.
const ALL_GROUPS: TableDefinition<'_, (u64, u64), &'static [u8]> = TableDefinition::new("groups");

/// A database with one table for each group.
pub(super) struct Log {
    database: Database,
    tables: Vec<String>,
    sync_schedule: SyncSchedule,
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::failed(Engine::Redb)(&error)
}

fn table(name: &str) -> TableDefinition<'_, u64, &'static [u8]> {
    TableDefinition::new(name)
}

impl Log {
    pub(super) fn create(
        setup: &Setup<'_>,
        path: &Path,
        durability: Durability,
    ) -> Result<Log, Error> {
        let database = Database::create(path).map_err(failed)?;
        let tables: Vec<String> =
            (0..setup.group_count()).map(|number| format!("logs/{number}")).collect();
        let transaction = database.begin_write().map_err(failed)?;
        for name in &tables {
            transaction.open_table(table(name)).map_err(failed)?;
        }
        transaction.open_table(CONF).map_err(failed)?;
        transaction.commit().map_err(failed)?;
        Ok(Log { database, tables, sync_schedule: SyncSchedule::new(setup, durability) })
    }

    fn table_name(&self, group: u32) -> Result<&str, Error> {
        let name = usize::try_from(group).ok().and_then(|at| self.tables.get(at));
        name.map(String::as_str).ok_or_else(|| failed("no such group"))
    }

    /// Makes a change in a transaction of its own.
    fn write(
        &self,
        is_synced: bool,
        change: impl FnOnce(&WriteTransaction) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut transaction = self.database.begin_write().map_err(failed)?;
        if !is_synced {
            transaction.set_durability(redb::Durability::None).map_err(failed)?;
        }
        change(&transaction)?;
        transaction.commit().map_err(failed)
    }

    /// Stores `value` under `key` in the group's table.
    pub(super) fn put(
        &self,
        is_synced: bool,
        group: u32,
        key: u64,
        value: &[u8],
    ) -> Result<(), Error> {
        let name = self.table_name(group)?;
        self.write(is_synced, |transaction| {
            let mut table = transaction.open_table(table(name)).map_err(failed)?;
            table.insert(key, value).map_err(failed)?;
            Ok(())
        })
    }

    fn drop_range(&self, group: u32, first: u64, last: u64) -> Result<(), Error> {
        let name = self.table_name(group)?;
        self.write(self.sync_schedule.is_due(), |transaction| {
            let mut table = transaction.open_table(table(name)).map_err(failed)?;
            table.retain_in(first..=last, |_, _| false).map_err(failed)
        })
    }
}

impl super::Log for Log {
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        let name = self.table_name(group)?;
        self.write(self.sync_schedule.is_due(), |transaction| {
            let mut table = transaction.open_table(table(name)).map_err(failed)?;
            for entry in entries {
                table.insert(entry.index.0, entry.payload_bytes()).map_err(failed)?;
            }
            Ok(())
        })
    }

    fn append_to_all(&self, entries: &[Entry]) -> Result<(), Error> {
        let is_synced = true;
        self.write(is_synced, |transaction| {
            let mut table = transaction.open_table(ALL_GROUPS).map_err(failed)?;
            for group in 0..self.tables.len() as u64 {
                for entry in entries {
                    table.insert((group, entry.index.0), entry.payload_bytes()).map_err(failed)?;
                }
            }
            Ok(())
        })
    }

    fn truncate(&self, first_removed: LogIndex) -> Result<(), Error> {
        self.drop_range(0, first_removed.0, u64::MAX)
    }

    fn compact_after_snapshot(&self, group: u32, through: LogIndex) -> Result<(), Error> {
        self.drop_range(group, 0, through.0)
    }

    fn compact(&self, through: LogIndex) -> Result<(), Error> {
        self.drop_range(0, 0, through.0)
    }

    fn read(&self, range: IndexRange) -> Result<u64, Error> {
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(table(self.table_name(0)?)).map_err(failed)?;
        if range.count() == 1 {
            let found = table.get(range.first().0).map_err(failed)?;
            return Ok(found.map_or(0, |found| found.value().len() as u64));
        }
        let mut bytes = 0;
        for found in table.range(range.first().0..=range.last().0).map_err(failed)? {
            bytes += found.map_err(failed)?.1.value().len() as u64;
        }
        Ok(bytes)
    }

    fn bounds(&self) -> Result<Option<IndexRange>, Error> {
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(table(self.table_name(0)?)).map_err(failed)?;
        let first = table.first().map_err(failed)?.map(|(key, _)| LogIndex(key.value()));
        let last = table.last().map_err(failed)?.map(|(key, _)| LogIndex(key.value()));
        Ok(first.zip(last).and_then(|(first, last)| IndexRange::new(first, last)))
    }

    fn set(&self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.write(self.sync_schedule.is_due(), |transaction| {
            let mut table = transaction.open_table(CONF).map_err(failed)?;
            table.insert(key, value).map_err(failed)?;
            Ok(())
        })
    }

    fn get(&self, key: &[u8]) -> Result<u64, Error> {
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(CONF).map_err(failed)?;
        Ok(table.get(key).map_err(failed)?.map_or(0, |value| value.value().len() as u64))
    }
}

/// Opens an existing database. FastLog verifies every checksum on open, but redb skips that after a
/// clean shutdown, so this function runs redb's integrity check explicitly, to make both engines do
/// the same work. If `reads_entries` is set, all entries are also read into memory. Returns the
/// number of entries, and an object that keeps the database open.
pub(super) fn reopen(setup: &Setup<'_>, reads_entries: bool) -> Result<(u64, Box<dyn Any>), Error> {
    let mut database = Database::open(log_path(Engine::Redb, setup.dir)).map_err(failed)?;
    database.check_integrity().map_err(failed)?;
    let transaction = database.begin_read().map_err(failed)?;
    let table = transaction.open_table(LOGS).map_err(failed)?;
    let entries = table.len().map_err(failed)?;
    let mut in_memory = Vec::new();
    if reads_entries {
        for row in table.iter().map_err(failed)? {
            in_memory.push(row.map_err(failed)?.1.value().to_vec());
        }
    }
    drop(table);
    drop(transaction);
    Ok((entries, Box::new((database, in_memory))))
}
