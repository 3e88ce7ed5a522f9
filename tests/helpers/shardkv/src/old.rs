//! The log store on redb.
use crate::{Res, Stored, Types, database, dec, enc, rows, set, stored};
use openraft::storage::{LogFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{Entry, LogId, Vote};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, WriteTransaction};
use serde::{Serialize, de::DeserializeOwned};
use std::{fmt::Debug, ops::Bound, ops::RangeBounds, path::PathBuf, sync::Arc};

#[derive(Clone)]
pub struct RedbLog {
    pub db: Arc<Database>,
    pub shard: u64,
}

pub fn write(db: &Database, work: impl FnOnce(&WriteTransaction) -> Res<()>) -> Res<()> {
    let tx = db.begin_write()?;
    work(&tx)?;
    Ok(tx.commit()?)
}

const NODE: TableDefinition<&str, &str> = TableDefinition::new("node");

/// With `cluster=NAME`, a new file records the cluster that it belongs to, and an existing file must have that record.
pub fn open(path: PathBuf) -> Res<Arc<Database>> {
    let is_new = !path.exists();
    let db = database(path)?;
    if is_new && !set("cluster").is_empty() {
        write(&db, |tx| Ok(drop(tx.open_table(NODE)?.insert("cluster", set("cluster"))?)))?;
    }
    if cluster(&db)?.unwrap_or_default() == set("cluster") {
        Ok(db)
    } else {
        Err("the log belongs to another cluster".into())
    }
}

pub fn cluster(db: &Database) -> Res<Option<String>> {
    let Ok(table) = db.begin_read()?.open_table(NODE) else { return Ok(None) };
    Ok(table.get("cluster")?.map(|name| name.value().to_owned()))
}

impl RedbLog {
    fn get<V: DeserializeOwned>(&self, name: &str) -> Res<Option<V>> {
        rows::record(&self.db.begin_read()?, "raft", self.shard, name)?
            .map(|row| dec(&row))
            .transpose()
    }
    fn put(&self, name: &str, value: &impl Serialize) -> Stored<()> {
        stored(write(&self.db, |tx| rows::put_record(tx, "raft", self.shard, name, &enc(value))))
    }
    fn read(&self, first: u64, last: u64) -> Res<Vec<Entry<Types>>> {
        rows::entries(&self.db.begin_read()?, self.shard, first, last)?
            .iter()
            .map(|row| dec(row))
            .collect()
    }
}

impl RaftLogReader<Types> for RedbLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        let first = match range.start_bound() {
            Bound::Included(i) => *i,
            Bound::Excluded(i) => i + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(i) => i.saturating_add(1),
            Bound::Excluded(i) => *i,
            Bound::Unbounded => u64::MAX,
        };
        if first >= end { Ok(vec![]) } else { stored(self.read(first, end - 1)) }
    }
}

impl RaftLogStorage<Types> for RedbLog {
    type LogReader = RedbLog;
    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let purged = stored(self.get("last_purged"))?;
        let last = stored(self.read(0, u64::MAX))?.pop().map(|entry| entry.log_id);
        Ok(LogState { last_log_id: last.or(purged), last_purged_log_id: purged })
    }
    async fn get_log_reader(&mut self) -> RedbLog {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.put("vote", vote)
    }
    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        stored(self.get("vote"))
    }
    async fn save_committed(&mut self, id: Option<LogId<u64>>) -> Stored<()> {
        self.put("committed", &id)
    }
    async fn read_committed(&mut self) -> Stored<Option<LogId<u64>>> {
        Ok(stored(self.get::<Option<_>>("committed"))?.flatten())
    }
    async fn append<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        entries: I,
        done: LogFlushed<Types>,
    ) -> Stored<()> {
        stored(write(&self.db, |tx| {
            entries
                .into_iter()
                .try_for_each(|e| rows::put_entry(tx, self.shard, e.log_id.index, &enc(&e)))
        }))?;
        done.log_io_completed(Ok(()));
        Ok(())
    }
    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        stored(write(&self.db, |tx| rows::delete_entries(tx, self.shard, from.index, u64::MAX)))
    }
    async fn purge(&mut self, last: LogId<u64>) -> Stored<()> {
        stored(write(&self.db, |tx| {
            rows::put_record(tx, "raft", self.shard, "last_purged", &enc(&last))?;
            rows::delete_entries(tx, self.shard, 0, last.index)
        }))
    }
}
