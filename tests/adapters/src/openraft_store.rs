//! Implements openraft's log storage with one group of a FastLog.
//!
//! The FastLog must use `Strategy::MemFirst`, because openraft requires that appended entries can
//! be read at once. A callback notifies openraft when they are durable.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{Entry, LogId, OptionalSend, RaftLogReader, StorageError, StorageIOError, Vote};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog};
use raftlog_model::{
    EntryExtra, EntryKind, GroupId, IndexRange, LogIndex, SharedBytes, SnapshotNote, StableValue,
    Term,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

openraft::declare_raft_types!(
    /// Commands and responses are strings.
    pub Types: D = String, R = String, SnapshotData = io::Cursor<Vec<u8>>
);

type Failure = StorageError<u64>;

// Keys in the group's key-value state. Their values are JSON.
const VOTE: &[u8] = b"vote";
const COMMITTED: &[u8] = b"committed";
/// The full id of the last purged entry. An openraft log id includes the node id of the leader that
/// wrote the entry, which FastLog does not record.
const PURGED: &[u8] = b"purged";

/// One group of a FastLog.
#[derive(Clone)]
pub struct LogStore {
    log: Arc<FastLog>,
    group: GroupNo,
}

impl LogStore {
    /// Uses the group `id`. Creates it if it does not exist.
    ///
    /// # Errors
    /// If the log cannot create the group.
    pub fn new(log: Arc<FastLog>, id: &GroupId) -> Result<LogStore, raftlog_fastlog::Error> {
        let group = match log.group(id) {
            Some(group) => group,
            None => log.create_group(id)?,
        };
        Ok(LogStore { log, group })
    }

    /// Writes `batch` and waits until it is durable.
    fn write(&self, batch: Batch) -> Result<(), Failure> {
        let ticket = self.log.submit(batch).map_err(|error| StorageIOError::write(&error))?;
        Ok(ticket.wait_for(Ack::Durable).map_err(|error| StorageIOError::write(&error))?)
    }

    fn set_key(
        &self,
        batch: &mut Batch,
        key: &[u8],
        value: &impl Serialize,
    ) -> Result<(), Failure> {
        let json = serde_json::to_vec(value).map_err(|error| StorageIOError::write(&error))?;
        let added = batch.set_stable(self.group, key, &StableValue::bytes(&json));
        Ok(added.map_err(|error| StorageIOError::write(&error))?)
    }

    fn get_key<T: DeserializeOwned>(&self, key: &[u8]) -> Result<Option<T>, Failure> {
        let state = self.log.state(self.group).unwrap_or_default();
        let value = state.stable.get(key).map(|value| serde_json::from_slice(&value.bytes));
        Ok(value.transpose().map_err(|error| StorageIOError::read(&error))?)
    }

    fn read(&self, range: IndexRange) -> Result<Vec<Entry<Types>>, Failure> {
        let mut found = Vec::new();
        for placed in self.log.entries(self.group, range) {
            let entry = placed.map_err(|error| StorageIOError::read_logs(&error))?.entry;
            let decoded = serde_json::from_slice(entry.payload_bytes());
            found.push(decoded.map_err(|error| StorageIOError::read_logs(&error))?);
        }
        Ok(found)
    }

    /// The highest index that was purged.
    fn purged_index(&self) -> Option<u64> {
        Some(self.log.state(self.group)?.compacted?.index.0)
    }

    fn last_index(&self) -> Option<LogIndex> {
        Some(self.log.state(self.group)?.bounds?.last())
    }
}

/// Converts an openraft range. Returns `None` if the range is empty.
fn to_index_range(range: &impl RangeBounds<u64>) -> Option<IndexRange> {
    let first = match range.start_bound() {
        Bound::Included(first) => *first,
        Bound::Excluded(before) => before.checked_add(1)?,
        Bound::Unbounded => 0,
    };
    let last = match range.end_bound() {
        Bound::Included(last) => *last,
        Bound::Excluded(after) => after.checked_sub(1)?,
        Bound::Unbounded => u64::MAX,
    };
    IndexRange::new(LogIndex(first), LogIndex(last))
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<Types>>, Failure> {
        to_index_range(&range).map_or(Ok(Vec::new()), |range| self.read(range))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, Failure> {
        let last_purged_log_id: Option<LogId<u64>> = self.get_key(PURGED)?;
        let last_entry = match self.last_index() {
            Some(last) => self.read(IndexRange::single(last))?.pop(),
            None => None,
        };
        let last_log_id = last_entry.map(|entry| entry.log_id).or(last_purged_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), Failure> {
        let mut batch = Batch::new();
        self.set_key(&mut batch, VOTE, vote)?;
        self.write(batch)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, Failure> {
        self.get_key(VOTE)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Result<(), Failure> {
        let mut batch = Batch::new();
        self.set_key(&mut batch, COMMITTED, &committed)?;
        self.write(batch)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId<u64>>, Failure> {
        Ok(self.get_key::<Option<LogId<u64>>>(COMMITTED)?.flatten())
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> Result<(), Failure>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Vec::new();
        // Skip entries that have been purged: they are already in the state machine, and a
        // FastLog does not accept them again.
        let purged = self.purged_index();
        for entry in entries {
            if purged.is_some_and(|purged| entry.log_id.index <= purged) {
                continue;
            }
            let json = serde_json::to_vec(&entry).map_err(|e| StorageIOError::write_logs(&e))?;
            encoded.push(raftlog_model::Entry {
                index: LogIndex(entry.log_id.index),
                term: Term(entry.log_id.leader_id.term),
                kind: EntryKind::Command,
                kind_code: None,
                payload: Some(SharedBytes::from(json)),
                extra: EntryExtra::default(),
            });
        }
        let mut batch = Batch::new();
        let appended = batch.append(self.group, &encoded);
        appended.map_err(|error| StorageIOError::write_logs(&error))?;
        if batch.is_empty() {
            callback.log_io_completed(Ok(()));
            return Ok(());
        }
        let ticket = self.log.submit(batch).map_err(|e| StorageIOError::write_logs(&e))?;
        ticket.when(Ack::Durable, move |result| {
            callback.log_io_completed(result.map_err(io::Error::other));
        });
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<u64>) -> Result<(), Failure> {
        let mut batch = Batch::new();
        batch.truncate(self.group, LogIndex(log_id.index));
        self.write(batch)
    }

    /// openraft purges only entries that its state machine or a snapshot contains, so they are
    /// applied and synced.
    async fn purge(&mut self, log_id: LogId<u64>) -> Result<(), Failure> {
        let (index, term) = (LogIndex(log_id.index), Term(log_id.leader_id.term));
        if self.purged_index().is_some_and(|purged| index.0 <= purged) {
            return Ok(());
        }
        let snapshot = SnapshotNote { index, term, id: None, note: SharedBytes::default() };
        let mut batch = Batch::new();
        let marked = batch.snapshot_marker(self.group, &snapshot, AppliedAndSynced::through(index));
        marked.map_err(|error| StorageIOError::write_logs(&error))?;
        self.set_key(&mut batch, PURGED, &log_id)?;
        self.write(batch)?;
        self.log.purge().map_err(|error| StorageIOError::write_logs(&error))?;
        Ok(())
    }
}
