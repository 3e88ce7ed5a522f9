//! The redb log store. `style=one` keeps all records in one table, and `style=many` has a table for each record.
use crate::{T, bad, dec, enc, set};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use serde::{Serialize, de::DeserializeOwned};
use std::{fmt::Debug, io, ops::RangeBounds, sync::Arc};

#[derive(Clone)]
pub struct Old {
    db: Arc<Database>,
    logs: String,
    group: String,
}

pub fn named(table: &str, group: &str) -> String {
    if group.is_empty() { table.into() } else { format!("{table}-{group}") }
}

impl Old {
    pub fn new(db: Arc<Database>, group: &str) -> io::Result<Old> {
        let old = Old {
            db,
            logs: named(if set("style") == "many" { "raft_log" } else { "logs" }, group),
            group: group.into(),
        };
        let tx = old.db.begin_write().map_err(bad)?;
        tx.open_table(old.logs()).map_err(bad)?;
        for key in ["vote", "committed", "last_purged"] {
            tx.open_table(TableDefinition::<&str, &[u8]>::new(&old.table_of(key))).map_err(bad)?;
        }
        tx.commit().map_err(bad)?;
        Ok(old)
    }
    fn logs(&self) -> TableDefinition<'_, u64, &'static [u8]> {
        TableDefinition::new(&self.logs)
    }
    fn table_of(&self, key: &str) -> String {
        named(
            &if set("style") == "many" { format!("raft_{key}") } else { "meta".into() },
            &self.group,
        )
    }
    fn get<V: DeserializeOwned>(&self, key: &str) -> io::Result<Option<V>> {
        let tx = self.db.begin_read().map_err(bad)?;
        let table =
            tx.open_table(TableDefinition::<&str, &[u8]>::new(&self.table_of(key))).map_err(bad)?;
        table.get(key).map_err(bad)?.map(|v| dec(v.value())).transpose()
    }
    fn put(
        &self,
        tx: &redb::WriteTransaction,
        key: &str,
        value: &impl Serialize,
    ) -> io::Result<()> {
        let mut table =
            tx.open_table(TableDefinition::<&str, &[u8]>::new(&self.table_of(key))).map_err(bad)?;
        table.insert(key, &enc(value)[..]).map(drop).map_err(bad)
    }
    fn write(
        &self,
        work: impl FnOnce(&redb::WriteTransaction) -> io::Result<()>,
    ) -> io::Result<()> {
        let tx = self.db.begin_write().map_err(bad)?;
        work(&tx)?;
        tx.commit().map_err(bad)
    }
}

impl RaftLogReader<T> for Old {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<T>>> {
        let table = self.db.begin_read().map_err(bad)?.open_table(self.logs()).map_err(bad)?;
        table
            .range((range.start_bound().cloned(), range.end_bound().cloned()))
            .map_err(bad)?
            .map(|row| dec(row.map_err(bad)?.1.value()))
            .collect()
    }
    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<T>>> {
        self.get("vote")
    }
}

impl RaftLogStorage<T> for Old {
    type LogReader = Old;
    async fn get_log_state(&mut self) -> io::Result<LogState<T>> {
        let purged: Option<LogIdOf<T>> = self.get("last_purged")?;
        let table = self.db.begin_read().map_err(bad)?.open_table(self.logs()).map_err(bad)?;
        let last: Option<EntryOf<T>> =
            table.last().map_err(bad)?.map(|row| dec(row.1.value())).transpose()?;
        Ok(LogState {
            last_log_id: last.map(|e| e.log_id).or(purged.clone()),
            last_purged_log_id: purged,
        })
    }
    async fn get_log_reader(&mut self) -> Old {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &VoteOf<T>) -> io::Result<()> {
        self.write(|tx| self.put(tx, "vote", vote))
    }
    async fn save_committed(&mut self, id: Option<LogIdOf<T>>) -> io::Result<()> {
        if set("commit") == "no" { Ok(()) } else { self.write(|tx| self.put(tx, "committed", &id)) }
    }
    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<T>>> {
        Ok(self.get::<Option<_>>("committed")?.flatten())
    }
    async fn append<I: IntoIterator<Item = EntryOf<T>> + Send>(
        &mut self,
        entries: I,
        done: IOFlushed<T>,
    ) -> io::Result<()> {
        self.write(|tx| {
            let mut table = tx.open_table(self.logs()).map_err(bad)?;
            entries
                .into_iter()
                .try_for_each(|e| table.insert(e.log_id.index, &enc(&e)[..]).map(drop).map_err(bad))
        })?;
        done.io_completed(Ok(()));
        Ok(())
    }
    async fn truncate_after(&mut self, last: Option<LogIdOf<T>>) -> io::Result<()> {
        let from = last.map_or(0, |id| id.index + 1);
        self.write(|tx| {
            tx.open_table(self.logs()).map_err(bad)?.retain(|index, _| index < from).map_err(bad)
        })
    }
    async fn purge(&mut self, last: LogIdOf<T>) -> io::Result<()> {
        self.write(|tx| {
            self.put(tx, "last_purged", &last)?;
            tx.open_table(self.logs())
                .map_err(bad)?
                .retain(|index, _| index > last.index)
                .map_err(bad)
        })
    }
}
