//! An application on raft-rs that keeps its log in redb.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};
use raftlog_raft_rs::{LogStore, Switch, WritableStorage};
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};

use crate::application::{Application, ENTRIES_OF_A_READ, TERM, fastlog_of, values};

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("raft_log");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("raft_meta");

pub struct OnRaftRs;

impl Application for OnRaftRs {
    const NAME: &'static str = "protobuf";

    fn bulk_append(path: &Path, count: u64) -> crate::Result<Duration> {
        let entries = Vec::from_iter((1..=count).zip(values()).map(|(index, value)| {
            let data = format!("key{index}={value}").into();
            Entry { index, term: TERM, data, ..Entry::default() }
        }));
        let start = Instant::now();
        let mut store = RedbStore::open(path.to_owned())?;
        store.set_conf_state(&ConfState::from(([1, 2, 3], [])))?;
        store.append(&entries)?;
        store.set_hardstate(&HardState {
            term: TERM,
            vote: 1,
            commit: count,
            ..HardState::default()
        })?;
        drop(store);
        Ok(start.elapsed())
    }

    fn bulk_read(path: &Path) -> crate::Result<Duration> {
        let start = Instant::now();
        let store = RedbStore::open(path.to_owned())?;
        let end = store.last_index()? + 1;
        for low in (1..end).step_by(ENTRIES_OF_A_READ as usize) {
            let high = end.min(low + ENTRIES_OF_A_READ);
            store.entries(low, high, None, GetEntriesContext::empty(false))?;
        }
        drop(store);
        Ok(start.elapsed())
    }

    fn import(path: &Path) -> crate::Result<Duration> {
        let start = Instant::now();
        let log = LogStore::builder(fastlog_of(path)).import_from(path, RedbStore::open)?;
        let time = start.elapsed();
        log.close()?;
        Ok(time)
    }

    fn export(path: &Path) -> crate::Result<Duration> {
        let start = Instant::now();
        LogStore::builder(fastlog_of(path)).export_to(path, RedbStore::open)?;
        Ok(start.elapsed())
    }
}

struct RedbStore(Database);

impl RedbStore {
    fn open(path: PathBuf) -> crate::Result<RedbStore> {
        let database = Database::create(path)?;
        let transaction = database.begin_write()?;
        transaction.open_table(LOG)?;
        transaction.open_table(META)?;
        transaction.commit()?;
        Ok(RedbStore(database))
    }

    fn log(&self) -> ReadOnlyTable<u64, &'static [u8]> {
        self.0.begin_read().expect("a transaction").open_table(LOG).expect("the log")
    }

    fn record<M: Message + Default>(&self, key: &str) -> M {
        let records =
            self.0.begin_read().expect("a transaction").open_table(META).expect("the records");
        let row = records.get(key).expect("a row");
        row.map(|row| M::parse_from_bytes(row.value()).expect("a record")).unwrap_or_default()
    }

    fn set_record(&self, key: &str, record: &impl Message) -> Result<(), Infallible> {
        let bytes = record.write_to_bytes().expect("a record");
        let transaction = self.0.begin_write().expect("a transaction");
        transaction.open_table(META).expect("the records").insert(key, &*bytes).expect("a row");
        transaction.commit().expect("a commit");
        Ok(())
    }
}

impl Storage for RedbStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.record("hard_state"), self.record("conf_state")))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let max_size = max_size.into().unwrap_or(u64::MAX);
        let mut entries = Vec::new();
        let mut size = 0;
        for row in self.log().range(low..high).expect("rows") {
            let (_, bytes) = row.expect("a row");
            size += bytes.value().len() as u64;
            if size > max_size && !entries.is_empty() {
                break;
            }
            entries.push(Entry::parse_from_bytes(bytes.value())?);
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        Ok(if index == 0 { 0 } else { TERM })
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.log().last().expect("a row").map_or(0, |(index, _)| index.value()))
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}

impl WritableStorage for RedbStore {
    type Error = Infallible;

    fn append(&mut self, entries: &[Entry]) -> Result<(), Infallible> {
        let transaction = self.0.begin_write().expect("a transaction");
        let mut log = transaction.open_table(LOG).expect("the log");
        for entry in entries {
            let row = entry.write_to_bytes().expect("an entry");
            log.insert(entry.index, row.as_slice()).expect("a row");
        }
        drop(log);
        transaction.commit().expect("a commit");
        Ok(())
    }

    fn set_hardstate(&mut self, hard: &HardState) -> Result<(), Infallible> {
        self.set_record("hard_state", hard)
    }

    fn set_conf_state(&mut self, members: &ConfState) -> Result<(), Infallible> {
        self.set_record("conf_state", members)
    }

    fn apply_snapshot(&mut self, _: &Snapshot) -> Result<(), Infallible> {
        unreachable!("the log was never compacted")
    }

    fn save_snapshot(&mut self, _: &Snapshot) -> Result<(), Infallible> {
        unreachable!("the log has no snapshot")
    }
}
