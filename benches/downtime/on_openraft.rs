//! An application on openraft that keeps its log in redb.

use std::collections::BTreeSet;
use std::io::{self, Cursor};
use std::marker::PhantomData;
use std::ops::RangeBounds;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::storage::{LogFlushed, RaftLogStorage, RaftLogStorageExt};
use openraft::{
    CommittedLeaderId, Entry, EntryPayload, LogId, LogState, Membership, RaftLogReader,
    StorageError, Vote,
};
use raftlog_openraft::{Codec, LogStore, Switch};
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};
use serde::{Deserialize, Serialize};

use crate::application::{Application, ENTRIES_OF_A_READ, TERM, fastlog_of, values};

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("raft_log");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("raft_meta");

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    Set { key: String, value: String },
}

openraft::declare_raft_types!(pub Types: D = Request, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

pub struct OnOpenraft<K>(PhantomData<K>);

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime").block_on(work)
}

async fn open<K>(path: PathBuf) -> io::Result<RedbStore<K>> {
    let database = Database::create(path).map_err(io::Error::other)?;
    let store = RedbStore(Arc::new(database), PhantomData);
    store.write(|_, _| {});
    Ok(store)
}

fn entries(count: u64) -> Vec<Entry<Types>> {
    let members = Membership::new(vec![BTreeSet::from([1, 2, 3])], None);
    let first = Entry { log_id: LogId::default(), payload: EntryPayload::Membership(members) };
    let commands = (1..count).zip(values()).map(|(index, value)| Entry {
        log_id: LogId::new(CommittedLeaderId::new(TERM, 1), index),
        payload: EntryPayload::Normal(Request::Set { key: format!("key{index}"), value }),
    });
    [first].into_iter().chain(commands).collect()
}

impl<K: Codec> Application for OnOpenraft<K> {
    const NAME: &'static str = K::NAME;

    fn bulk_append(path: &Path, count: u64) -> crate::Result<Duration> {
        let entries = entries(count);
        block_on(async {
            let start = Instant::now();
            let mut store = open::<K>(path.to_owned()).await?;
            store.save_vote(&Vote::new_committed(TERM, 1)).await?;
            store.blocking_append(entries).await?;
            drop(store);
            Ok(start.elapsed())
        })
    }

    fn bulk_read(path: &Path) -> crate::Result<Duration> {
        block_on(async {
            let start = Instant::now();
            let mut store = open::<K>(path.to_owned()).await?;
            let mut next = 0;
            while !store.try_get_log_entries(next..next + ENTRIES_OF_A_READ).await?.is_empty() {
                next += ENTRIES_OF_A_READ;
            }
            drop(store);
            Ok(start.elapsed())
        })
    }

    fn import(path: &Path) -> crate::Result<Duration> {
        block_on(async {
            let start = Instant::now();
            let builder = LogStore::<Types, K>::builder(fastlog_of(path));
            let log = builder.allow_lossy_codec().import_from(path, open::<K>).await?;
            let time = start.elapsed();
            log.close().await?;
            Ok(time)
        })
    }

    fn export(path: &Path) -> crate::Result<Duration> {
        let start = Instant::now();
        block_on(LogStore::<Types, K>::builder(fastlog_of(path)).export_to(path, open::<K>))?;
        Ok(start.elapsed())
    }
}

type LogTable<'t> = redb::Table<'t, u64, &'static [u8]>;
type MetaTable<'t> = redb::Table<'t, &'static str, &'static [u8]>;

struct RedbStore<K>(Arc<Database>, PhantomData<fn() -> K>);

impl<K> RedbStore<K> {
    fn write(&self, change: impl FnOnce(&mut LogTable<'_>, &mut MetaTable<'_>)) {
        let transaction = self.0.begin_write().expect("a transaction");
        change(
            &mut transaction.open_table(LOG).expect("the log"),
            &mut transaction.open_table(META).expect("the records"),
        );
        transaction.commit().expect("a commit");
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
        let records =
            self.0.begin_read().expect("a transaction").open_table(META).expect("the records");
        let row = records.get("vote").expect("a row");
        Ok(row.map(|row| K::decode(row.value()).expect("a vote")))
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.write(|_, records| {
            records.insert("vote", K::encode(vote).expect("a vote").as_slice()).expect("a row");
        });
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>>,
    {
        self.write(|log, _| {
            for entry in entries {
                let row = K::encode(&entry).expect("an entry");
                log.insert(entry.log_id.index, row.as_slice()).expect("a row");
            }
        });
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("the log has no conflict")
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("the log was never purged")
    }
}
