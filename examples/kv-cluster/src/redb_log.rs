//! The log store that the cluster starts with: postcard in two redb tables.
//!
//! It knows nothing of raftlog.

use std::io;
use std::ops::RangeBounds;
use std::sync::Arc;

use anyhow::Result;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogIdOptionExt, LogState, RaftLogReader};
use redb::{Database, Durability, ReadableDatabase, ReadableTable};
use redb::{TableDefinition, WriteTransaction};
use serde::{Serialize, de::DeserializeOwned};
use tokio::task::block_in_place;

use crate::types::{Entry, LogId, Types, Vote};

#[derive(Clone)]
pub struct RedbLog {
    database: Arc<Database>,
    logs: String,
    meta: String,
    syncs_committed: bool,
}

impl RedbLog {
    /// Keeps entries in the table `logs`, and `vote`, `committed` and `last_purged` in `meta`.
    pub fn new(database: Arc<Database>, logs: &str, meta: &str) -> Result<RedbLog> {
        let log = RedbLog { database, logs: logs.into(), meta: meta.into(), syncs_committed: true };
        log.write_synced(|transaction| {
            transaction.open_table(log.logs())?;
            transaction.open_table(log.meta())?;
            Ok(())
        })?;
        Ok(log)
    }

    /// Saves a sync for each write: see `save_committed`.
    #[cfg(feature = "bench")]
    pub fn with_unsynced_commit_index(self) -> RedbLog {
        RedbLog { syncs_committed: false, ..self }
    }

    fn logs(&self) -> TableDefinition<'_, u64, &'static [u8]> {
        TableDefinition::new(&self.logs)
    }

    fn meta(&self) -> TableDefinition<'_, &'static str, &'static [u8]> {
        TableDefinition::new(&self.meta)
    }

    fn write(
        &self,
        durability: Durability,
        change: impl FnOnce(&WriteTransaction) -> Result<()>,
    ) -> Result<()> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(durability)?;
        change(&transaction)?;
        Ok(transaction.commit()?)
    }

    fn write_synced(&self, change: impl FnOnce(&WriteTransaction) -> Result<()>) -> Result<()> {
        block_in_place(|| self.write(Durability::Immediate, change))
    }

    fn set(&self, transaction: &WriteTransaction, key: &str, value: impl Serialize) -> Result<()> {
        transaction.open_table(self.meta())?.insert(key, &*postcard::to_vec(&value)?)?;
        Ok(())
    }

    fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>> {
        let table = self.database.begin_read()?.open_table(self.meta())?;
        Ok(table.get(key)?.map(|row| postcard::from_bytes(row.value())).transpose()?)
    }

    fn entries(&self, range: impl RangeBounds<u64>) -> Result<Vec<Entry>> {
        let table = self.database.begin_read()?.open_table(self.logs())?;
        let rows = table.range((range.start_bound().cloned(), range.end_bound().cloned()))?;
        rows.map(|row| Ok(postcard::from_bytes(row?.1.value())?)).collect()
    }

    fn last_entry(&self) -> Result<Option<Entry>> {
        let table = self.database.begin_read()?.open_table(self.logs())?;
        Ok(table.last()?.map(|(_, row)| postcard::from_bytes(row.value())).transpose()?)
    }
}

impl RaftLogReader<Types> for RedbLog {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Send,
    {
        self.entries(range).map_err(io::Error::other)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.get("vote").map_err(io::Error::other)
    }
}

impl RaftLogStorage<Types> for RedbLog {
    type LogReader = RedbLog;

    async fn get_log_reader(&mut self) -> RedbLog {
        self.clone()
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let last_purged_log_id = self.get("last_purged").map_err(io::Error::other)?;
        let last = self.last_entry().map_err(io::Error::other)?.map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id, last_log_id: last.or(last_purged_log_id) })
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if self.read_vote().await?.is_some_and(|stored| stored > *vote) {
            return Err(io::Error::other("a vote must never fall"));
        }
        self.write_synced(|transaction| self.set(transaction, "vote", vote))
            .map_err(io::Error::other)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        let change = |transaction: &WriteTransaction| self.set(transaction, "committed", committed);
        // Without the sync, a restarted node applies fewer entries than it has before, until it hears from a
        // leader. FastLog prevents that after a kill.
        if self.syncs_committed {
            self.write_synced(change).map_err(io::Error::other)
        } else {
            self.write(Durability::None, change).map_err(io::Error::other)
        }
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.get("committed").map_err(io::Error::other)
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
    {
        self.write_synced(|transaction| {
            let mut table = transaction.open_table(self.logs())?;
            for entry in entries {
                table.insert(entry.log_id.index, &*postcard::to_vec(&entry)?)?;
            }
            Ok(())
        })
        .map_err(io::Error::other)?;
        done.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.write_synced(|transaction| {
            Ok(transaction.open_table(self.logs())?.retain_in(last.next_index().., |_, _| false)?)
        })
        .map_err(io::Error::other)
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.write_synced(|transaction| {
            transaction.open_table(self.logs())?.retain_in(..=last.index, |_, _| false)?;
            self.set(transaction, "last_purged", last)
        })
        .map_err(io::Error::other)
    }
}
