//! The log of one group in the node's redb file, in each `Style`. A copy in memory serves the reads.

use std::sync::{Arc, Mutex, MutexGuard};

use protobuf::Message;
use raft::prelude::{ConfState, Entry, HardState, RaftState, Snapshot, SnapshotMetadata, Storage};
use raft::{GetEntriesContext, StorageError};
use raftlog_raft_rs::WritableStorage;
use redb2::{
    Database, Key, ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, TableError,
    TableHandle, Value, WriteTransaction,
};

use crate::settings::{settings, Style};
use crate::{Error, Result};

pub const HARD_STATE: &str = "hard_state";
pub const CONF_STATE: &str = "conf_state";
pub const TRUNCATED_STATE: &str = "truncated_state";

type Bytes = &'static [u8];
type TableByName<'a> = TableDefinition<'a, &'static str, Bytes>;
type TableByNumber<'a> = TableDefinition<'a, u64, Bytes>;

const TUPLE_LOG: TableDefinition<(u64, u64), Bytes> = TableDefinition::new("raft_log");
const TUPLE_RECORDS: TableDefinition<(u64, &str), Bytes> = TableDefinition::new("raft_state");
const BYTES_LOG: TableDefinition<Bytes, Bytes> = TableDefinition::new("raft_log");

fn bytes_key(group: u64, index: u64) -> Vec<u8> {
    [group.to_be_bytes(), index.to_be_bytes()].concat()
}

pub fn open_if_present<K: Key + 'static, V: Value + 'static>(
    reading: &ReadTransaction,
    definition: TableDefinition<K, V>,
) -> Result<Option<ReadOnlyTable<K, V>>> {
    match reading.open_table(definition) {
        Ok(table) => Ok(Some(table)),
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// The groups that have a log in the file.
pub fn groups(database: &Database) -> Result<Vec<u64>> {
    let reading = database.begin_read()?;
    let mut groups = Vec::new();
    match settings().style {
        Style::Tuple => {
            if let Some(table) = open_if_present(&reading, TUPLE_RECORDS)? {
                for row in table.iter()? {
                    let (group, _) = row?.0.value();
                    groups.push(group);
                }
            }
        }
        Style::Bytes => {
            if let Some(table) = open_if_present(&reading, TableByNumber::new(HARD_STATE))? {
                for row in table.iter()? {
                    groups.push(row?.0.value());
                }
            }
        }
        Style::Tables | Style::Meta => {
            for table in reading.list_tables()? {
                if let Some(group) = table.name().strip_prefix("raft_log_") {
                    groups.push(group.parse()?);
                }
            }
        }
    }
    groups.sort();
    groups.dedup();
    Ok(groups)
}

fn read_value<K: Key + 'static>(
    reading: &ReadTransaction,
    definition: TableDefinition<K, Bytes>,
    key: K::SelfType<'_>,
) -> Result<Vec<u8>> {
    let Some(table) = open_if_present(reading, definition)? else { return Ok(Vec::new()) };
    Ok(table.get(key)?.map(|value| value.value().to_vec()).unwrap_or_default())
}

fn read_entries<'a, K: Key + 'static>(
    reading: &ReadTransaction,
    definition: TableDefinition<K, Bytes>,
    keys: std::ops::Range<K::SelfType<'a>>,
) -> Result<Vec<Entry>> {
    let Some(table) = open_if_present(reading, definition)? else { return Ok(Vec::new()) };
    let mut entries = Vec::new();
    for row in table.range(keys)? {
        entries.push(Entry::parse_from_bytes(row?.1.value())?);
    }
    Ok(entries)
}

#[derive(Default)]
struct Contents {
    hard_state: HardState,
    conf_state: ConfState,
    truncated: SnapshotMetadata,
    entries: Vec<Entry>,
}

#[derive(Clone)]
pub struct RedbLog {
    database: Arc<Database>,
    group: u64,
    contents: Arc<Mutex<Contents>>,
}

impl RedbLog {
    pub fn empty(database: &Arc<Database>, group: u64) -> RedbLog {
        RedbLog { database: database.clone(), group, contents: Arc::default() }
    }

    pub fn load(database: &Arc<Database>, group: u64) -> Result<RedbLog> {
        let log = RedbLog::empty(database, group);
        let reading = database.begin_read()?;
        let contents = Contents {
            hard_state: log.read_record(&reading, HARD_STATE)?,
            conf_state: log.read_record(&reading, CONF_STATE)?,
            truncated: log.read_record(&reading, TRUNCATED_STATE)?,
            entries: log.read_entries(&reading)?,
        };
        let truncated = contents.truncated.index;
        if contents.entries.first().is_some_and(|first| first.index != truncated + 1) {
            return Err(format!("group {group}: the log does not begin after {truncated}").into());
        }
        *log.contents() = contents;
        Ok(log)
    }

    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().unwrap()
    }

    fn log_table(&self) -> String {
        format!("raft_log_{}", self.group)
    }

    fn meta_table(&self) -> String {
        format!("raft_meta_{}", self.group)
    }

    fn read_record<M: Message>(&self, reading: &ReadTransaction, name: &str) -> Result<M> {
        let bytes = match settings().style {
            Style::Tuple => read_value(reading, TUPLE_RECORDS, (self.group, name))?,
            Style::Bytes => read_value(reading, TableByNumber::new(name), self.group)?,
            Style::Tables | Style::Meta => {
                read_value(reading, TableByName::new(&self.meta_table()), name)?
            }
        };
        Ok(M::parse_from_bytes(&bytes)?)
    }

    fn read_entries(&self, reading: &ReadTransaction) -> Result<Vec<Entry>> {
        let group = self.group;
        match settings().style {
            Style::Tuple => read_entries(reading, TUPLE_LOG, (group, 0)..(group + 1, 0)),
            Style::Bytes => {
                let start = bytes_key(group, 0);
                let end = bytes_key(group + 1, 0);
                read_entries(reading, BYTES_LOG, &start[..]..&end[..])
            }
            Style::Tables | Style::Meta => {
                read_entries(reading, TableByNumber::new(&self.log_table()), 0..u64::MAX)
            }
        }
    }

    pub fn write_record(&self, writing: &WriteTransaction, name: &str, value: &[u8]) -> Result<()> {
        match settings().style {
            Style::Tuple => {
                writing.open_table(TUPLE_RECORDS)?.insert((self.group, name), value)?;
            }
            Style::Bytes => {
                writing.open_table(TableByNumber::new(name))?.insert(self.group, value)?;
            }
            Style::Tables | Style::Meta => {
                writing.open_table(TableByName::new(&self.meta_table()))?.insert(name, value)?;
            }
        }
        Ok(())
    }

    fn write_entry(&self, writing: &WriteTransaction, entry: &Entry) -> Result<()> {
        let value = entry.write_to_bytes()?;
        match settings().style {
            Style::Tuple => {
                writing.open_table(TUPLE_LOG)?.insert((self.group, entry.index), &value[..])?;
            }
            Style::Bytes => {
                let key = bytes_key(self.group, entry.index);
                writing.open_table(BYTES_LOG)?.insert(&key[..], &value[..])?;
            }
            Style::Tables | Style::Meta => {
                let mut table = writing.open_table(TableByNumber::new(&self.log_table()))?;
                table.insert(entry.index, &value[..])?;
            }
        }
        Ok(())
    }

    /// Deletes the rows of the entries from `first` to before `end`.
    fn delete_entries(&self, writing: &WriteTransaction, first: u64, end: u64) -> Result<()> {
        let group = self.group;
        match settings().style {
            Style::Tuple => {
                let mut table = writing.open_table(TUPLE_LOG)?;
                table.retain_in((group, first)..(group, end), |_, _| false)?;
            }
            Style::Bytes => {
                let first = bytes_key(group, first);
                let end = bytes_key(group, end);
                let mut table = writing.open_table(BYTES_LOG)?;
                table.retain_in::<&[u8], _>(&first[..]..&end[..], |_, _| false)?;
            }
            Style::Tables | Style::Meta => {
                let mut table = writing.open_table(TableByNumber::new(&self.log_table()))?;
                table.retain_in(first..end, |_, _| false)?;
            }
        }
        Ok(())
    }

    /// A deletion opens the table, which creates it.
    pub fn create_log_table(&self, writing: &WriteTransaction) -> Result<()> {
        self.delete_entries(writing, 0, 0)
    }

    pub fn append_in(&self, writing: &WriteTransaction, entries: &[Entry]) -> Result<()> {
        let Some(first) = entries.first().map(|entry| entry.index) else { return Ok(()) };
        let last = self.last_index()?;
        if first < self.first_index()? || first > last + 1 {
            let group = self.group;
            return Err(format!("group {group}: entry {first} does not continue the log").into());
        }
        if first <= last {
            self.delete_entries(writing, first, u64::MAX)?;
            self.contents().entries.retain(|entry| entry.index < first);
        }
        for entry in entries {
            self.write_entry(writing, entry)?;
        }
        self.contents().entries.extend_from_slice(entries);
        Ok(())
    }

    pub fn set_hard_state_in(&self, writing: &WriteTransaction, state: &HardState) -> Result<()> {
        self.contents().hard_state = state.clone();
        self.write_record(writing, HARD_STATE, &state.write_to_bytes()?)
    }

    pub fn set_commit_in(&self, writing: &WriteTransaction, index: u64) -> Result<()> {
        let mut state = self.contents().hard_state.clone();
        state.commit = state.commit.max(index);
        self.set_hard_state_in(writing, &state)
    }

    pub fn set_conf_state_in(&self, writing: &WriteTransaction, state: &ConfState) -> Result<()> {
        self.contents().conf_state = state.clone();
        self.write_record(writing, CONF_STATE, &state.write_to_bytes()?)
    }

    fn set_truncated_in(&self, writing: &WriteTransaction, index: u64, term: u64) -> Result<()> {
        let truncated = SnapshotMetadata { index, term, ..Default::default() };
        self.write_record(writing, TRUNCATED_STATE, &truncated.write_to_bytes()?)?;
        self.contents().truncated = truncated;
        Ok(())
    }

    pub fn apply_snapshot_in(&self, writing: &WriteTransaction, snapshot: &Snapshot) -> Result<()> {
        let metadata = snapshot.get_metadata();
        self.delete_entries(writing, 0, u64::MAX)?;
        self.contents().entries.clear();
        self.set_truncated_in(writing, metadata.index, metadata.term)?;
        self.set_conf_state_in(writing, metadata.get_conf_state())?;
        let mut state = self.contents().hard_state.clone();
        state.term = state.term.max(metadata.term);
        state.commit = metadata.index;
        self.set_hard_state_in(writing, &state)
    }

    pub fn compact_in(&self, writing: &WriteTransaction, first: u64) -> Result<()> {
        if first <= self.first_index()? {
            return Ok(());
        }
        let term = self.term(first - 1)?;
        self.delete_entries(writing, 0, first)?;
        self.contents().entries.retain(|entry| entry.index >= first);
        self.set_truncated_in(writing, first - 1, term)
    }

    pub fn destroy_in(&self, writing: &WriteTransaction) -> Result<()> {
        let group = self.group;
        match settings().style {
            Style::Tuple => {
                self.delete_entries(writing, 0, u64::MAX)?;
                let mut records = writing.open_table(TUPLE_RECORDS)?;
                records.retain_in((group, "")..(group + 1, ""), |_, _| false)?;
            }
            Style::Bytes => {
                self.delete_entries(writing, 0, u64::MAX)?;
                for name in [HARD_STATE, CONF_STATE, TRUNCATED_STATE] {
                    writing.open_table(TableByNumber::new(name))?.remove(group)?;
                }
            }
            Style::Tables | Style::Meta => {
                writing.delete_table(TableByNumber::new(&self.log_table()))?;
                writing.delete_table(TableByName::new(&self.meta_table()))?;
            }
        }
        Ok(())
    }

    fn in_transaction(&self, change: impl FnOnce(&WriteTransaction) -> Result<()>) -> Result<()> {
        let writing = self.database.begin_write()?;
        self.create_log_table(&writing)?;
        change(&writing)?;
        Ok(writing.commit()?)
    }
}

impl Storage for RedbLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let contents = self.contents();
        Ok(RaftState::new(contents.hard_state.clone(), contents.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let first = self.first_index()?;
        if low < first {
            return Err(StorageError::Compacted.into());
        }
        let positions = (low - first) as usize..(high - first) as usize;
        let contents = self.contents();
        let mut entries =
            contents.entries.get(positions).ok_or(StorageError::Unavailable)?.to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let contents = self.contents();
        match index.checked_sub(contents.truncated.index) {
            None => Err(StorageError::Compacted.into()),
            Some(0) => Ok(contents.truncated.term),
            Some(distance) => {
                let entry = contents.entries.get(distance as usize - 1);
                Ok(entry.ok_or(StorageError::Unavailable)?.term)
            }
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.contents().truncated.index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        let contents = self.contents();
        Ok(contents.truncated.index + contents.entries.len() as u64)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}

impl WritableStorage for RedbLog {
    type Error = Error;

    fn append(&mut self, entries: &[Entry]) -> Result<()> {
        self.in_transaction(|writing| self.append_in(writing, entries))
    }

    fn set_hardstate(&mut self, state: &HardState) -> Result<()> {
        self.in_transaction(|writing| self.set_hard_state_in(writing, state))
    }

    fn set_conf_state(&mut self, state: &ConfState) -> Result<()> {
        self.in_transaction(|writing| self.set_conf_state_in(writing, state))
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.in_transaction(|writing| self.apply_snapshot_in(writing, snapshot))
    }

    fn save_snapshot(&mut self, _: &Snapshot) -> Result<()> {
        Ok(())
    }

    fn compact_to(&mut self, first: u64) -> Result<bool> {
        self.in_transaction(|writing| self.compact_in(writing, first))?;
        Ok(true)
    }
}
