//! The store of an application's redb build, for both Raft libraries. It has a table of entries and a table
//! of records.

use std::marker::PhantomData;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{Entry, LogId, RaftLogReader, StorageError, Vote};
use protobuf::Message;
use raft::eraftpb::{self, ConfState, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage};
use raftlog_openraft::Codec;
use raftlog_raft_rs::WritableStorage;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

use crate::embedding::Types;

/// The tables and keys of a store.
#[derive(Clone, Copy, Debug)]
pub struct Names {
    pub logs: &'static str,
    pub records: &'static str,
    pub vote: &'static str,
    /// On raft-rs, the key of the ConfState.
    pub committed: &'static str,
    /// On raft-rs, the key of the snapshot.
    pub purged: &'static str,
    /// Whether openraft's committed entry is stored in an `Option`.
    pub has_option: bool,
}

/// The log of one group. `K` is the codec on openraft.
pub struct RedbLog<K> {
    database: Arc<Database>,
    names: Names,
    group: String,
    codec: PhantomData<fn() -> K>,
}

impl<K> RedbLog<K> {
    /// Opens or creates the file and the tables.
    pub fn open(path: &Path, names: Names) -> RedbLog<K> {
        RedbLog::in_database(Arc::new(Database::create(path).unwrap()), names, "")
    }

    /// `group` takes the place of `{}` in the names of the tables.
    pub fn in_database(database: Arc<Database>, names: Names, group: &str) -> RedbLog<K> {
        let log = RedbLog { database, names, group: group.to_owned(), codec: PhantomData };
        log.write(|_, _| {});
        log
    }

    fn table_names(&self) -> [String; 2] {
        [self.names.logs, self.names.records].map(|name| name.replace("{}", &self.group))
    }

    fn write(
        &self,
        change: impl FnOnce(&mut redb::Table<u64, &[u8]>, &mut redb::Table<&str, &[u8]>),
    ) {
        let [logs, records] = self.table_names();
        let transaction = self.database.begin_write().unwrap();
        change(
            &mut transaction.open_table(TableDefinition::new(&logs)).unwrap(),
            &mut transaction.open_table(TableDefinition::new(&records)).unwrap(),
        );
        transaction.commit().unwrap();
    }

    pub fn rows(&self) -> Vec<(u64, Vec<u8>)> {
        let [logs, _] = self.table_names();
        let transaction = self.database.begin_read().unwrap();
        let table = transaction.open_table(TableDefinition::<u64, &[u8]>::new(&logs)).unwrap();
        let rows = table.iter().unwrap().map(Result::unwrap);
        rows.map(|(index, row)| (index.value(), row.value().to_vec())).collect()
    }

    pub fn records(&self) -> Vec<(String, Vec<u8>)> {
        let [_, records] = self.table_names();
        let transaction = self.database.begin_read().unwrap();
        let table = transaction.open_table(TableDefinition::<&str, &[u8]>::new(&records)).unwrap();
        let rows = table.iter().unwrap().map(Result::unwrap);
        rows.map(|(key, value)| (key.value().to_owned(), value.value().to_vec())).collect()
    }

    pub fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.records().into_iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub fn put(&self, key: &str, value: &[u8]) {
        self.write(|_, records| drop(records.insert(key, value).unwrap()));
    }

    fn insert(&self, rows: impl Iterator<Item = (u64, Vec<u8>)>) {
        self.write(|logs, _| {
            for (index, row) in rows {
                logs.insert(index, &*row).unwrap();
            }
        });
    }

    fn keep(&self, is_kept: impl Fn(u64) -> bool) {
        self.write(|logs, _| logs.retain(|index, _| is_kept(index)).unwrap());
    }

    fn message<M: Message>(&self, key: &str) -> M {
        M::parse_from_bytes(&self.get(key).unwrap_or_default()).unwrap()
    }

    fn put_message(&self, key: &str, message: &impl Message) {
        self.put(key, &message.write_to_bytes().unwrap());
    }

    fn stored_snapshot(&self) -> Snapshot {
        self.message(self.names.purged)
    }
}

type Outcome<T> = Result<T, StorageError<u64>>;

impl<K: Codec> RaftLogReader<Types> for RedbLog<K> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> Outcome<Vec<Entry<Types>>> {
        let rows = self.rows().into_iter().filter(|(index, _)| range.contains(index));
        Ok(rows.map(|(_, row)| K::decode(&row).unwrap()).collect())
    }
}

impl<K: Codec> RaftLogStorage<Types> for RedbLog<K> {
    type LogReader = RedbLog<K>;

    async fn get_log_reader(&mut self) -> RedbLog<K> {
        RedbLog::in_database(Arc::clone(&self.database), self.names, &self.group)
    }

    async fn get_log_state(&mut self) -> Outcome<LogState<Types>> {
        let purged = self.get(self.names.purged).map(|bytes| K::decode(&bytes).unwrap());
        let last = self.try_get_log_entries(..).await?.pop().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.or(purged) })
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Outcome<()> {
        self.put(self.names.vote, &K::encode(vote).unwrap());
        Ok(())
    }

    async fn read_vote(&mut self) -> Outcome<Option<Vote<u64>>> {
        Ok(self.get(self.names.vote).map(|bytes| K::decode(&bytes).unwrap()))
    }

    async fn save_committed(&mut self, id: Option<LogId<u64>>) -> Outcome<()> {
        let Some(bare) = id else { return Ok(()) };
        let bytes = if self.names.has_option { K::encode(&id) } else { K::encode(&bare) };
        self.put(self.names.committed, &bytes.unwrap());
        Ok(())
    }

    async fn read_committed(&mut self) -> Outcome<Option<LogId<u64>>> {
        let Some(bytes) = self.get(self.names.committed) else { return Ok(None) };
        if self.names.has_option {
            return Ok(K::decode(&bytes).unwrap());
        }
        Ok(Some(K::decode(&bytes).unwrap()))
    }

    async fn append<I>(&mut self, entries: I, done: LogFlushed<Types>) -> Outcome<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let row = |entry: Entry<Types>| (entry.log_id.index, K::encode(&entry).unwrap());
        self.insert(entries.into_iter().map(row));
        done.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Outcome<()> {
        self.keep(|index| index < first.index);
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Outcome<()> {
        self.put(self.names.purged, &K::encode(&last).unwrap());
        self.keep(|index| index > last.index);
        Ok(())
    }
}

impl<K> Storage for RedbLog<K> {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.message(self.names.vote), self.message(self.names.committed)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        _: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<eraftpb::Entry>> {
        let rows = self.rows().into_iter().filter(|(index, _)| (low..high).contains(index));
        Ok(rows.map(|(_, row)| Message::parse_from_bytes(&row).unwrap()).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let snapshot = self.stored_snapshot();
        if index == snapshot.get_metadata().index {
            return Ok(snapshot.get_metadata().term);
        }
        let entries = self.entries(index, index + 1, None, GetEntriesContext::empty(false))?;
        Ok(entries.first().ok_or(raft::StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.stored_snapshot().get_metadata().index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.rows().pop().map_or(self.first_index()? - 1, |(index, _)| index))
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(self.stored_snapshot())
    }
}

impl<K> WritableStorage for RedbLog<K> {
    type Error = String;

    fn append(&mut self, entries: &[eraftpb::Entry]) -> Result<(), String> {
        self.keep(|index| index < entries[0].index);
        self.insert(entries.iter().map(|entry| (entry.index, entry.write_to_bytes().unwrap())));
        Ok(())
    }

    fn set_hardstate(&mut self, hard: &HardState) -> Result<(), String> {
        self.put_message(self.names.vote, hard);
        Ok(())
    }

    fn set_conf_state(&mut self, members: &ConfState) -> Result<(), String> {
        self.put_message(self.names.committed, members);
        Ok(())
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        self.keep(|_| false);
        self.save_snapshot(snapshot)
    }

    /// Also removes the entries that the snapshot replaces.
    fn save_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        self.put_message(self.names.purged, snapshot);
        self.keep(|index| index > snapshot.get_metadata().index);
        Ok(())
    }

    fn compact_to(&mut self, first: u64) -> Result<bool, String> {
        Ok(self.first_index() == Ok(first))
    }
}
