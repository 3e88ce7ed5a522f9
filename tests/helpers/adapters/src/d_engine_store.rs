//! Implements d-engine's storage engine, which consists of a log store and a meta store, with one
//! group of a FastLog. It uses only documented calls of the engine.

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use d_engine_core::{Error, HardState, LogStore, MetaStore, StorageEngine, StorageError};
use d_engine_proto::common::entry_payload::Payload;
use d_engine_proto::common::{Entry, EntryPayload, LogId, MembershipChange, Noop};
use d_engine_proto::server::election::VotedFor;
use prost::Message;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::model::{
    self, Candidate, EntryExtra, EntryKind, IndexRange, LogIndex, LogState, SharedBytes,
    SnapshotNote, StableValue, Term, Vote,
};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use tokio::task::spawn_blocking;

/// The stable key with d-engine's own record of term and vote, as `raftlog migrate` names it for the
/// file store. Only this record has the vote's flag `committed`.
const RECORD_KEY: &[u8] = b"d-engine.hard_state";
/// The same record in a log that was converted from RocksDB.
const ROCKSDB_RECORD_KEY: &[u8] = b"hard_state";

/// The storage engine of one node.
pub struct Engine(Arc<Store>);

/// d-engine's log store and meta store.
pub struct Store {
    log: Arc<FastLog>,
    group: GroupNo,
}

impl Engine {
    /// Opens the FastLog in `dir`. Creates it only if the node has no earlier store at `old`.
    pub fn open(dir: &Path, old: &Path) -> Result<Engine, Error> {
        let (log, group) = FastLog::on_disk_replacing(dir, old, None, &Options::default())
            .map_err(storage_error)?;
        Ok(Engine(Arc::new(Store { log: Arc::new(log), group })))
    }
}

impl StorageEngine for Engine {
    type LogStore = Store;
    type MetaStore = Store;

    fn log_store(&self) -> Arc<Store> {
        Arc::clone(&self.0)
    }

    fn meta_store(&self) -> Arc<Store> {
        Arc::clone(&self.0)
    }
}

impl Store {
    /// Writes `batch` and waits until it is durable, without blocking the executor.
    async fn write(&self, batch: Batch) -> Result<(), Error> {
        match self.log.try_submit(batch).map_err(storage_error)? {
            Ok(ticket) => ticket.await.map_err(storage_error),
            Err(batch) => self.on_blocking_thread(|log| log.write(batch)).await,
        }
    }

    async fn on_blocking_thread<T: Send + 'static>(
        &self,
        call: impl FnOnce(&FastLog) -> Result<T, raftlog_fastlog::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let log = Arc::clone(&self.log);
        let result = spawn_blocking(move || call(&log)).await.map_err(storage_error)?;
        result.map_err(storage_error)
    }

    fn append(&self, batch: &mut Batch, entries: Vec<Entry>) -> Result<(), Error> {
        let entries: Vec<_> = entries.into_iter().map(to_fastlog_entry).collect();
        batch.append(self.group, &entries).map_err(storage_error)
    }

    fn state(&self) -> Result<LogState, Error> {
        self.log.state(self.group).ok_or_else(|| storage_error("the group was removed"))
    }
}

#[async_trait]
impl LogStore for Store {
    async fn persist_entries(&self, entries: Vec<Entry>) -> Result<(), Error> {
        let mut batch = Batch::new();
        self.append(&mut batch, entries)?;
        self.write(batch).await
    }

    async fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        let group = self.group;
        let entry = self.on_blocking_thread(move |log| log.read(group, LogIndex(index))).await?;
        entry.as_ref().map(from_fastlog_entry).transpose()
    }

    fn get_entries(&self, range: RangeInclusive<u64>) -> Result<Vec<Entry>, Error> {
        let Some(range) = IndexRange::new(LogIndex(*range.start()), LogIndex(*range.end())) else {
            return Ok(Vec::new());
        };
        let entries = self.log.entries(self.group, range);
        entries.map(|placed| from_fastlog_entry(&placed.map_err(storage_error)?.entry)).collect()
    }

    /// d-engine purges the entries that a saved snapshot covers, whether the node has taken or received
    /// the snapshot. The cutoff may therefore be beyond the end of the log.
    async fn purge(&self, cutoff: LogId) -> Result<(), Error> {
        let snapshot = SnapshotNote {
            index: LogIndex(cutoff.index),
            term: Term(cutoff.term),
            id: None,
            note: SharedBytes::default(),
        };
        let applied = AppliedAndSynced::through(snapshot.index);
        let mut batch = Batch::new();
        batch.install_snapshot(self.group, &snapshot, applied).map_err(storage_error)?;
        self.write(batch).await?;
        self.log.purge_in_background().map_err(storage_error)
    }

    async fn truncate(&self, from_index: u64) -> Result<(), Error> {
        self.replace_range(from_index, Vec::new()).await
    }

    /// Uses one batch, so that a crash leaves either the old entries or the new ones.
    async fn replace_range(&self, from_index: u64, new_entries: Vec<Entry>) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.truncate(self.group, LogIndex(from_index));
        self.append(&mut batch, new_entries)?;
        self.write(batch).await
    }

    fn is_write_durable(&self) -> bool {
        true
    }

    async fn reset(&self) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.clear(self.group);
        self.write(batch).await
    }

    fn last_index(&self) -> u64 {
        self.log.last_index(self.group).map_or(0, |last| last.0)
    }

    fn load_purge_boundary(&self) -> Result<Option<LogId>, Error> {
        let compacted = self.state()?.compacted;
        Ok(compacted.map(|id| LogId { index: id.index.0, term: id.term.0 }))
    }
}

#[async_trait]
impl MetaStore for Store {
    fn save_hard_state(&self, state: &HardState) -> Result<(), Error> {
        let vote = state.voted_for.map(|vote| Vote {
            term: Some(Term(vote.voted_for_term)),
            candidate: Some(Candidate::Id(u64::from(vote.voted_for_id))),
        });
        let record = StableValue::bytes(&bincode::serialize(state).map_err(storage_error)?);
        let mut batch = Batch::new();
        batch.term_and_vote(self.group, Term(state.current_term), vote).map_err(storage_error)?;
        batch.set_stable(self.group, RECORD_KEY, &record).map_err(storage_error)?;
        self.log.write(batch).map_err(storage_error)
    }

    /// Term and vote come from the log's HardState, because the record of a node that crashed before
    /// its conversion is outdated.
    fn load_hard_state(&self) -> Result<Option<HardState>, Error> {
        let state = self.state()?;
        let Some(Term(current_term)) = state.hard.term else { return Ok(None) };
        let voted_for = match state.hard.vote {
            None => None,
            Some(Vote { term: Some(term), candidate: Some(Candidate::Id(id)) }) => {
                let voted_for_id = u32::try_from(id).map_err(storage_error)?;
                let as_committed =
                    VotedFor { voted_for_id, voted_for_term: term.0, committed: true };
                let committed = recorded_vote(&state)? == Some(as_committed);
                Some(VotedFor { committed, ..as_committed })
            }
            Some(_) => return Err(storage_error("d-engine did not write this vote")),
        };
        Ok(Some(HardState { current_term, voted_for }))
    }
}

fn recorded_vote(state: &LogState) -> Result<Option<VotedFor>, Error> {
    let record = state.stable.get(RECORD_KEY).or(state.stable.get(ROCKSDB_RECORD_KEY));
    let Some(record) = record else { return Ok(None) };
    let recorded: HardState = bincode::deserialize(&record.bytes).map_err(storage_error)?;
    Ok(recorded.voted_for)
}

/// Stores an entry in the same form as `raftlog migrate`.
fn to_fastlog_entry(entry: Entry) -> model::Entry {
    let (kind, bytes) = match entry.payload.and_then(|outer| outer.payload) {
        Some(Payload::Noop(_)) => (EntryKind::Noop, Vec::new()),
        Some(Payload::Command(command)) => (EntryKind::Command, command.into()),
        Some(Payload::Config(change)) => (EntryKind::ConfChange, change.encode_to_vec()),
        None => (EntryKind::Unknown, Vec::new()),
    };
    model::Entry {
        index: LogIndex(entry.index),
        term: Term(entry.term),
        kind,
        kind_code: None,
        payload: Some(SharedBytes::from(bytes)),
        extra: EntryExtra::default(),
    }
}

fn from_fastlog_entry(entry: &model::Entry) -> Result<Entry, Error> {
    let bytes = entry.payload_bytes();
    let payload = match entry.kind {
        EntryKind::Noop => Some(Payload::Noop(Noop {})),
        EntryKind::Command => Some(Payload::Command(bytes.to_vec().into())),
        EntryKind::ConfChange => {
            Some(Payload::Config(MembershipChange::decode(bytes).map_err(storage_error)?))
        }
        EntryKind::Unknown if bytes.is_empty() => None,
        _ => return Err(storage_error(format!("d-engine did not write entry {}", entry.index))),
    };
    let payload = payload.map(|payload| EntryPayload { payload: Some(payload) });
    Ok(Entry { index: entry.index.0, term: entry.term.0, payload })
}

fn storage_error(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    StorageError::IoError(std::io::Error::other(error)).into()
}
