//! Implements raft-rs's storage with one group of a FastLog. Several groups can share the FastLog.
//!
//! raft-rs reads through its storage, but writes nothing itself. It returns everything that must be
//! written in a `Ready`, and the caller adds that to a batch with the functions of [`GroupStore`].

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use protobuf::{Message as _, ProtobufEnum as _};
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError, util};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Refusal};
use raftlog_model::{
    Candidate, EntryExtra, EntryKind, HardState as FastLogHardState, IndexRange, LogIndex,
    LogState, SharedBytes, SnapshotNote, Term, Vote,
};

/// One group of a FastLog. The FastLog records only a snapshot's index and term. The caller
/// stores the snapshot data.
#[derive(Clone)]
pub struct GroupStore {
    log: Arc<FastLog>,
    group: GroupNo,
    voters: Vec<u64>,
    /// A copy of the newest snapshot, for nodes that need compacted entries.
    snapshot: Arc<Mutex<Snapshot>>,
}

impl GroupStore {
    /// The group `group` of `log`, with a fixed set of voters.
    pub fn new(log: Arc<FastLog>, group: GroupNo, voters: Vec<u64>) -> GroupStore {
        GroupStore { log, group, voters, snapshot: Arc::default() }
    }

    fn state(&self) -> LogState {
        self.log.state(self.group).unwrap_or_default()
    }

    fn lock_snapshot(&self) -> MutexGuard<'_, Snapshot> {
        self.snapshot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the snapshot that is sent to nodes that need compacted entries.
    pub fn keep_snapshot(&self, data: Vec<u8>, index: u64, term: u64) {
        let mut snapshot = self.lock_snapshot();
        snapshot.set_data(data.into());
        let metadata = snapshot.mut_metadata();
        metadata.set_conf_state(conf_state(&self.voters));
        (metadata.index, metadata.term) = (index, term);
    }

    /// Adds a snapshot's index and term to `batch`. The snapshot must be installed and synced. It
    /// replaces all entries of the group.
    ///
    /// # Errors
    /// If the batch refuses it.
    pub fn put_snapshot(&self, batch: &mut Batch, snapshot: &Snapshot) -> Result<(), Refusal> {
        let metadata = snapshot.get_metadata();
        if let Some(bounds) = self.state().bounds {
            batch.truncate(self.group, bounds.first());
        }
        let (index, term) = (LogIndex(metadata.index), Term(metadata.term));
        let note = SnapshotNote { index, term, id: None, note: SharedBytes::default() };
        batch.snapshot_marker(self.group, &note, AppliedAndSynced::through(index))
    }

    /// Adds entries and, if it changed, the HardState to `batch`.
    ///
    /// # Errors
    /// If the batch refuses the entries or the HardState.
    pub fn put_entries(
        &self,
        batch: &mut Batch,
        entries: &[Entry],
        hard: Option<&HardState>,
    ) -> Result<(), Refusal> {
        let entries: Vec<_> = entries.iter().map(to_fastlog_entry).collect();
        batch.append(self.group, &entries)?;
        if let Some(hard) = hard {
            // raft-rs uses 0 for no vote.
            let candidate = Some(hard.vote).filter(|vote| *vote != 0).map(Candidate::Id);
            let term = Some(Term(hard.term));
            let vote = candidate.map(|id| Vote { term, candidate: Some(id) });
            let commit = Some(LogIndex(hard.commit));
            batch.hard_state(self.group, &FastLogHardState { term, vote, commit })?;
        }
        Ok(())
    }

    /// Adds a compaction to `batch`, which removes all entries through `index`. The state machine
    /// must have applied and synced them.
    pub fn put_compaction(&self, batch: &mut Batch, index: u64, term: u64) {
        let through = raftlog_model::LogId { index: LogIndex(index), term: Term(term) };
        batch.compact(self.group, through, AppliedAndSynced::through(LogIndex(index)));
    }
}

fn conf_state(voters: &[u64]) -> ConfState {
    ConfState::from((voters.to_vec(), Vec::new()))
}

fn to_fastlog_entry(entry: &Entry) -> raftlog_model::Entry {
    let kind = match entry.get_entry_type() {
        EntryType::EntryNormal => EntryKind::Command,
        EntryType::EntryConfChange => EntryKind::ConfChange,
        EntryType::EntryConfChangeV2 => EntryKind::ConfChangeV2,
    };
    let context = Some(entry.get_context()).filter(|context| !context.is_empty());
    raftlog_model::Entry {
        index: LogIndex(entry.index),
        term: Term(entry.term),
        kind,
        kind_code: u32::try_from(entry.get_entry_type().value()).ok(),
        payload: Some(SharedBytes::from(entry.get_data())),
        extra: EntryExtra { extensions: context.map(SharedBytes::from), ..EntryExtra::default() },
    }
}

fn to_raft_entry(stored: &raftlog_model::Entry) -> Entry {
    let mut entry = Entry::default();
    (entry.index, entry.term) = (stored.index.0, stored.term.0);
    entry.set_entry_type(match stored.kind {
        EntryKind::ConfChange => EntryType::EntryConfChange,
        EntryKind::ConfChangeV2 => EntryType::EntryConfChangeV2,
        _ => EntryType::EntryNormal,
    });
    entry.set_data(stored.payload_bytes().to_vec().into());
    entry.set_context(stored.extensions_bytes().to_vec().into());
    entry
}

fn storage_error(error: raftlog_fastlog::Error) -> raft::Error {
    raft::Error::Store(StorageError::Other(Box::new(error)))
}

impl Storage for GroupStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let hard = self.state().hard;
        let mut state = HardState::default();
        state.term = hard.term.map_or(0, |term| term.0);
        state.commit = hard.commit.map_or(0, |commit| commit.0);
        if let Some(Vote { candidate: Some(Candidate::Id(id)), .. }) = hard.vote {
            state.vote = id;
        }
        Ok(RaftState::new(state, conf_state(&self.voters)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.first_index()? {
            return Err(raft::Error::Store(StorageError::Compacted));
        }
        if high > self.last_index()? + 1 {
            return Err(raft::Error::Store(StorageError::Unavailable));
        }
        let Some(range) = IndexRange::new(LogIndex(low), LogIndex(high.saturating_sub(1))) else {
            return Ok(Vec::new());
        };
        let (limit, mut size) = (max_size.into().unwrap_or(u64::MAX), 0);
        let mut found: Vec<Entry> = Vec::new();
        for placed in self.log.entries(self.group, range) {
            let entry = to_raft_entry(&placed.map_err(storage_error)?.entry);
            size += u64::from(entry.compute_size());
            if !found.is_empty() && size > limit {
                break;
            }
            found.push(entry);
        }
        util::limit_size(&mut found, Some(limit));
        Ok(found)
    }

    fn term(&self, idx: u64) -> raft::Result<u64> {
        let compacted = self.state().compacted;
        match compacted {
            Some(compacted) if idx == compacted.index.0 => return Ok(compacted.term.0),
            Some(compacted) if idx < compacted.index.0 => {
                return Err(raft::Error::Store(StorageError::Compacted));
            }
            None if idx == 0 => return Ok(0),
            _ => {}
        }
        let entry = self.log.read(self.group, LogIndex(idx)).map_err(storage_error)?;
        entry.map(|entry| entry.term.0).ok_or(raft::Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.state().compacted.map_or(1, |compacted| compacted.index.0 + 1))
    }

    fn last_index(&self) -> raft::Result<u64> {
        let state = self.state();
        let compacted = state.compacted.map(|compacted| compacted.index);
        Ok(state.bounds.map(IndexRange::last).or(compacted).map_or(0, |last| last.0))
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let snapshot = self.lock_snapshot();
        let index = snapshot.get_metadata().index;
        if index == 0 || index < request_index {
            return Err(raft::Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(snapshot.clone())
    }
}
