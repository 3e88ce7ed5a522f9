//! The redb log of an application on openraft, as far as an import reads it.

use std::collections::BTreeSet;
use std::error::Error;
use std::io::{self, Cursor};
use std::marker::PhantomData;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{
    CommittedLeaderId, Entry, EntryPayload, LogId, LogState, Membership, RaftLogReader,
    StorageError, Vote,
};
use raftlog_openraft::Codec;
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};
use serde::{Deserialize, Serialize};

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("raft_log");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("raft_meta");
const VALUE_BYTES: usize = 128;
const TERM: u64 = 3;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    Set { key: String, value: String },
}

openraft::declare_raft_types!(pub Types: D = Request, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

fn vote() -> Vote<u64> {
    Vote::new_committed(TERM, 1)
}

pub fn write<K: Codec>(path: &Path, entries: u64) -> Result<(), Box<dyn Error>> {
    let database = Database::create(path)?;
    let transaction = database.begin_write()?;
    let mut log = transaction.open_table(LOG)?;
    let mut random = fastrand::Rng::with_seed(1);
    for index in 0..entries {
        let entry: Entry<Types> = if index == 0 {
            let members = Membership::new(vec![BTreeSet::from([1, 2, 3])], None);
            Entry { log_id: LogId::default(), payload: EntryPayload::Membership(members) }
        } else {
            let value = (0..VALUE_BYTES).map(|_| random.alphanumeric()).collect();
            let request = Request::Set { key: format!("key{index}"), value };
            Entry {
                log_id: LogId::new(CommittedLeaderId::new(TERM, 1), index),
                payload: EntryPayload::Normal(request),
            }
        };
        log.insert(index, K::encode(&entry).expect("an entry").as_slice())?;
    }
    drop(log);
    transaction.open_table(META)?.insert("vote", K::encode(&vote()).expect("a vote").as_slice())?;
    Ok(transaction.commit()?)
}

pub struct RedbStore<K>(Arc<Database>, PhantomData<fn() -> K>);

impl<K> RedbStore<K> {
    pub fn open(path: &Path) -> io::Result<Self> {
        Ok(RedbStore(Arc::new(Database::open(path).map_err(io::Error::other)?), PhantomData))
    }

    fn log(&self) -> ReadOnlyTable<u64, &'static [u8]> {
        self.0.begin_read().expect("a transaction").open_table(LOG).expect("the log")
    }
}

impl<K: Codec> RaftLogReader<Types> for RedbStore<K> {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        let log = self.log();
        let rows =
            log.range((range.start_bound().cloned(), range.end_bound().cloned())).expect("rows");
        Ok(rows.map(|row| K::decode(row.expect("a row").1.value()).expect("an entry")).collect())
    }
}

impl<K: Codec> RaftLogStorage<Types> for RedbStore<K> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let log = self.log();
        let last = log
            .last()
            .expect("a row")
            .map(|(_, row)| K::decode::<Entry<Types>>(row.value()).expect("an entry"));
        Ok(LogState { last_purged_log_id: None, last_log_id: last.map(|entry| entry.log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        RedbStore(Arc::clone(&self.0), PhantomData)
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(Some(vote()))
    }

    async fn save_vote(&mut self, _: &Vote<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn append<I>(&mut self, _: I, _: LogFlushed<Types>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn truncate(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("an import only reads")
    }
}
