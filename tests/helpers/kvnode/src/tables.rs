//! The redb tables of the old log store.

use std::ops::RangeBounds;
use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use redb::{Database, ReadableDatabase, ReadableTable, Table, TableDefinition, TableError};
use serde::Serialize;
use serde::de::DeserializeOwned;

type Bytes = &'static [u8];

pub fn name_in_group(stem: &str, group: &str) -> String {
    if group.is_empty() { stem.to_owned() } else { format!("{stem}-{group}") }
}

pub fn records(name: &str) -> TableDefinition<'_, &'static str, Bytes> {
    TableDefinition::new(name)
}

fn entries(name: &str) -> TableDefinition<'_, u64, Bytes> {
    TableDefinition::new(name)
}

pub fn read_record(database: &Database, table: &str, key: &str) -> Result<Option<Vec<u8>>> {
    match database.begin_read()?.open_table(records(table)) {
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        table => Ok(table?.get(key)?.map(|row| row.value().to_vec())),
    }
}

/// The entries and records of one group. Each Raft library has its own encoding for them.
#[derive(Clone)]
pub struct RedbLog {
    pub database: Arc<Database>,
    logs: String,
    pub meta: String,
}

impl RedbLog {
    pub fn open(path: &Path) -> Result<RedbLog> {
        RedbLog::new(Arc::new(Database::create(path)?), "")
    }

    pub fn open_groups(path: &Path, names: &[String]) -> Result<Vec<RedbLog>> {
        let database = Arc::new(Database::create(path)?);
        names.iter().map(|name| RedbLog::new(Arc::clone(&database), name)).collect()
    }

    pub fn open_named(path: &Path, names: &[String]) -> Result<Vec<(String, RedbLog)>> {
        Ok(names.iter().cloned().zip(RedbLog::open_groups(path, names)?).collect())
    }

    fn new(database: Arc<Database>, group: &str) -> Result<RedbLog> {
        let logs = name_in_group("logs", group);
        let meta = name_in_group("meta", group);
        let log = RedbLog { database, logs, meta };
        if log.last_row().is_err() {
            log.write(|_, _| Ok(()))?;
        }
        Ok(log)
    }

    /// Changes the entries and the records in one transaction, which creates their tables.
    pub fn write(
        &self,
        change: impl FnOnce(&mut Table<u64, Bytes>, &mut Table<&str, Bytes>) -> Result<()>,
    ) -> Result<()> {
        let transaction = self.database.begin_write()?;
        change(
            &mut transaction.open_table(entries(&self.logs))?,
            &mut transaction.open_table(records(&self.meta))?,
        )?;
        Ok(transaction.commit()?)
    }

    pub fn record(&self, key: &str) -> Result<Option<Vec<u8>>> {
        read_record(&self.database, &self.meta, key)
    }

    pub fn set_record(&self, key: &str, value: &[u8]) -> Result<()> {
        self.write(|_, meta| Ok(meta.insert(key, value).map(drop)?))
    }

    pub fn rows(&self, range: impl RangeBounds<u64>) -> Result<Vec<Vec<u8>>> {
        let table = self.database.begin_read()?.open_table(entries(&self.logs))?;
        let rows = table.range((range.start_bound().cloned(), range.end_bound().cloned()))?;
        rows.map(|row| Ok(row?.1.value().to_vec())).collect()
    }

    pub fn last_row(&self) -> Result<Option<(u64, Vec<u8>)>> {
        let table = self.database.begin_read()?.open_table(entries(&self.logs))?;
        Ok(table.last()?.map(|(index, row)| (index.value(), row.value().to_vec())))
    }
}

/// Reads a record in postcard.
pub fn get<T: DeserializeOwned>(log: &RedbLog, key: &str) -> Result<Option<T>> {
    Ok(log.record(key)?.map(|bytes| postcard::from_bytes(&bytes)).transpose()?)
}

pub fn set(log: &RedbLog, key: &str, value: &impl Serialize) -> Result<()> {
    log.set_record(key, &postcard::to_stdvec(value)?)
}
