//! Implements d-engine's storage engine, which consists of a log store and a meta store, with a
//! FastLog.

use std::ops::RangeInclusive;
use std::sync::Arc;

use async_trait::async_trait;
use d_engine_core::{Error, HardState, LogStore, MetaStore, StorageEngine, StorageError};
use d_engine_proto::common::{Entry, LogId};
use d_engine_proto::server::election::VotedFor;
use prost::Message;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Refusal};
use raftlog_model::{
    Candidate, EntryExtra, EntryKind, GroupId, HardState as FastLogHardState, IndexRange, LogIndex,
    LogState, SharedBytes, SnapshotNote, StableValue, Term, Vote,
};

/// The key that records whether the node we voted for is known to have become leader.
const VOTE_COMMITTED: &[u8] = b"vote committed";

/// The storage engine of one node.
pub struct Engine(Arc<Stores>);

/// d-engine's log store and meta store. Entries are in one FastLog group, and the term and vote in
/// another, because d-engine can remove all entries but keep the term and vote.
pub struct Stores {
    log: FastLog,
    entries_id: GroupId,
    meta_group: GroupNo,
}

impl Engine {
    /// Uses the groups `name` and `name meta` of `log`. Creates them if they do not exist.
    ///
    /// # Errors
    /// If the log cannot create a group.
    pub fn new(log: FastLog, name: &str) -> Result<Engine, Error> {
        let entries_id = GroupId::named(name);
        find_or_create(&log, &entries_id)?;
        let meta_group = find_or_create(&log, &GroupId::named(&format!("{name} meta")))?;
        Ok(Engine(Arc::new(Stores { log, entries_id, meta_group })))
    }
}

fn find_or_create(log: &FastLog, id: &GroupId) -> Result<GroupNo, Error> {
    log.group(id).map_or_else(|| log.create_group(id).map_err(storage_error), Ok)
}

impl StorageEngine for Engine {
    type LogStore = Stores;
    type MetaStore = Stores;

    fn log_store(&self) -> Arc<Stores> {
        Arc::clone(&self.0)
    }

    fn meta_store(&self) -> Arc<Stores> {
        Arc::clone(&self.0)
    }
}

fn storage_error(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    StorageError::IoError(std::io::Error::other(error)).into()
}

impl Stores {
    fn entries_group(&self) -> Result<GroupNo, Error> {
        let missing = || StorageError::LogStorage("the group was removed".to_owned()).into();
        self.log.group(&self.entries_id).ok_or_else(missing)
    }

    fn state(&self) -> Result<LogState, Error> {
        Ok(self.log.state(self.entries_group()?).unwrap_or_default())
    }

    /// Writes the batch that the callback `fill` builds, and waits until it is durable.
    fn write(
        &self,
        group: GroupNo,
        fill: impl FnOnce(&mut Batch, GroupNo) -> Result<(), Refusal>,
    ) -> Result<(), Error> {
        let mut batch = Batch::new();
        fill(&mut batch, group).map_err(storage_error)?;
        if batch.is_empty() {
            return Ok(());
        }
        self.log.submit(batch).map_err(storage_error)?.wait_for(Ack::Durable).map_err(storage_error)
    }

    fn read(&self, range: RangeInclusive<u64>) -> Result<Vec<Entry>, Error> {
        let first = LogIndex(*range.start());
        let Some(range) = IndexRange::new(first, LogIndex(*range.end())) else {
            return Ok(Vec::new());
        };
        let found = self.log.entries(self.entries_group()?, range);
        let decoded = found.map(|placed| {
            Entry::decode(placed.map_err(storage_error)?.entry.payload_bytes())
                .map_err(storage_error)
        });
        decoded.collect()
    }
}

fn to_fastlog_entry(entry: &Entry) -> raftlog_model::Entry {
    raftlog_model::Entry {
        index: LogIndex(entry.index),
        term: Term(entry.term),
        kind: EntryKind::Command,
        kind_code: None,
        payload: Some(SharedBytes::from(entry.encode_to_vec())),
        extra: EntryExtra::default(),
    }
}

#[async_trait]
impl LogStore for Stores {
    async fn persist_entries(&self, entries: Vec<Entry>) -> Result<(), Error> {
        let entries: Vec<_> = entries.iter().map(to_fastlog_entry).collect();
        self.write(self.entries_group()?, |batch, group| batch.append(group, &entries))
    }

    async fn entry(&self, index: u64) -> Result<Option<Entry>, Error> {
        Ok(self.read(index..=index)?.pop())
    }

    fn get_entries(&self, range: RangeInclusive<u64>) -> Result<Vec<Entry>, Error> {
        self.read(range)
    }

    /// FastLog may only remove entries whose effect the application has applied and synced. That is
    /// the case here, because d-engine purges only entries that a saved snapshot covers.
    async fn purge(&self, cutoff_index: LogId) -> Result<(), Error> {
        let compacted = self.state()?.compacted.map_or(0, |compacted| compacted.index.0);
        if cutoff_index.index <= compacted {
            return Ok(());
        }
        let (index, term) = (LogIndex(cutoff_index.index), Term(cutoff_index.term));
        let snapshot = SnapshotNote { index, term, id: None, note: SharedBytes::default() };
        let applied = AppliedAndSynced::through(index);
        self.write(self.entries_group()?, |batch, group| {
            batch.snapshot_marker(group, &snapshot, applied)
        })?;
        self.log.purge().map_err(storage_error)?;
        Ok(())
    }

    async fn truncate(&self, from_index: u64) -> Result<(), Error> {
        self.write(self.entries_group()?, |batch, group| {
            batch.truncate(group, LogIndex(from_index));
            Ok(())
        })
    }

    /// Uses one batch, so that a crash leaves either the old entries or the new ones.
    async fn replace_range(&self, from_index: u64, new_entries: Vec<Entry>) -> Result<(), Error> {
        let entries: Vec<_> = new_entries.iter().map(to_fastlog_entry).collect();
        self.write(self.entries_group()?, |batch, group| {
            batch.truncate(group, LogIndex(from_index));
            batch.append(group, &entries)
        })
    }

    fn is_write_durable(&self) -> bool {
        true
    }

    /// Removes and recreates the group that holds the entries. If the process dies in between,
    /// [`Engine::new`] creates the group.
    async fn reset(&self) -> Result<(), Error> {
        self.write(self.entries_group()?, |batch, group| {
            batch.remove_group(group);
            Ok(())
        })?;
        find_or_create(&self.log, &self.entries_id).map(|_| ())
    }

    fn last_index(&self) -> u64 {
        let state = self.state().unwrap_or_default();
        let compacted = state.compacted.map(|compacted| compacted.index);
        state.bounds.map(IndexRange::last).or(compacted).map_or(0, |last| last.0)
    }

    fn load_purge_boundary(&self) -> Result<Option<LogId>, Error> {
        let compacted = self.state()?.compacted;
        Ok(compacted.map(|id| LogId { index: id.index.0, term: id.term.0 }))
    }
}

#[async_trait]
impl MetaStore for Stores {
    fn save_hard_state(&self, state: &HardState) -> Result<(), Error> {
        let vote = state.voted_for.as_ref().map(|vote| Vote {
            term: Some(Term(vote.voted_for_term)),
            candidate: Some(Candidate::Id(u64::from(vote.voted_for_id))),
        });
        let committed = state.voted_for.as_ref().is_some_and(|vote| vote.committed);
        let hard = FastLogHardState { term: Some(Term(state.current_term)), vote, commit: None };
        self.write(self.meta_group, |batch, group| {
            batch.hard_state(group, &hard)?;
            batch.set_stable(group, VOTE_COMMITTED, &StableValue::bytes(&[u8::from(committed)]))
        })
    }

    fn load_hard_state(&self) -> Result<Option<HardState>, Error> {
        let state = self.log.state(self.meta_group).unwrap_or_default();
        let Some(term) = state.hard.term else { return Ok(None) };
        let committed = state.stable.get(VOTE_COMMITTED).is_some_and(|value| *value.bytes == [1]);
        let voted_for = match state.hard.vote {
            Some(Vote { term: Some(term), candidate: Some(Candidate::Id(id)) }) => {
                let voted_for_id = u32::try_from(id).map_err(storage_error)?;
                Some(VotedFor { voted_for_id, voted_for_term: term.0, committed })
            }
            _ => None,
        };
        Ok(Some(HardState { current_term: term.0, voted_for }))
    }
}
