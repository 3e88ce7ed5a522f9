//! Implements `Storage`, the trait through which raft-rs reads the log.

use std::num::NonZeroU64;
use std::ops::{ControlFlow, Range};

use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use crate::unapplied::Read;
use crate::{Error, LogStore, decode, decode_known, log_id};
use raftlog_model::{Candidate, IndexRange, LogIndex, Term};
use raftlog_store_core::formats::embedded::Record;

/// Up to this many entries, setting up a stream costs more than taking them all from memory.
const SHORT_READ_ENTRIES: u64 = 32;

type StoredEntry = Result<raftlog_model::Entry, raftlog_fastlog::Error>;

/// The answer to `Storage::entries`, as far as it is read.
struct LimitedEntries {
    entries: Vec<Entry>,
    /// The entries that are still wanted.
    rest: Option<IndexRange>,
    bytes: u64,
    bytes_max: u64,
}

impl LimitedEntries {
    fn new(range: IndexRange, bytes_max: u64) -> LimitedEntries {
        let entries = Vec::with_capacity(range.count().min(SHORT_READ_ENTRIES) as usize);
        LimitedEntries { entries, rest: Some(range), bytes: 0, bytes_max }
    }

    /// Adds the next entry, unless it exceeds the size, or a compaction has removed the one before it.
    #[inline]
    fn add(&mut self, entry: Entry, row_bytes: u64) -> ControlFlow<()> {
        let Some(rest) = self.rest.take() else { return ControlFlow::Break(()) };
        self.bytes = self.bytes.saturating_add(row_bytes);
        // raft-rs wants at least one entry, however large it is.
        let is_too_much = self.bytes > self.bytes_max && !self.entries.is_empty();
        if is_too_much || entry.index != rest.first().0 {
            return ControlFlow::Break(());
        }
        self.entries.push(entry);
        self.rest = rest.first().next().and_then(|next| IndexRange::new(next, rest.last()));
        ControlFlow::Continue(())
    }
}

fn failed(error: impl Into<Error>) -> raft::Error {
    StorageError::Other(Box::new(error.into())).into()
}

impl LogStore {
    /// The error for a failed read that began at `low`. It is `Compacted` only if another thread has
    /// compacted the log meanwhile. For any other failure, `Compacted` would make a leader send a
    /// snapshot, and so hide the damage.
    fn unreadable(&self, low: u64, error: raftlog_fastlog::Error) -> raft::Error {
        if low <= self.base().0 { StorageError::Compacted.into() } else { failed(error) }
    }

    /// Decodes `bytes`. An error calls them `what`.
    pub(crate) fn decoded<M: Message + Default>(
        &self,
        what: &str,
        bytes: &[u8],
    ) -> Result<M, Error> {
        decode(bytes)
            .map_err(|why| self.group.codec_error(&format!("{what} does not decode: {why}")))
    }

    /// Decodes `record`, if the group has it.
    fn decoded_record<M: Message + Default>(
        &self,
        what: &str,
        record: Record,
    ) -> Result<Option<M>, Error> {
        self.group.record(record)?.map(|bytes| self.decoded(what, &bytes)).transpose()
    }

    pub(crate) fn hard_state(&self) -> Result<HardState, Error> {
        let stored = self.group.hard_state()?;
        let mut hard = HardState::default();
        // A vote from another term no longer counts, and raft-rs uses 0 for no vote.
        let vote = stored.vote.filter(|vote| vote.term.is_none() || vote.term == stored.term);
        hard.vote = match vote.and_then(|vote| vote.candidate) {
            None => 0,
            Some(Candidate::Id(id)) => id,
            Some(Candidate::Bytes(_)) => {
                return Err(self
                    .group
                    .codec_error("the vote is for a node whose id is not a number"));
            }
        };
        hard.term = stored.term.unwrap_or_default().0;
        hard.commit = stored.commit.unwrap_or_default().0;
        Ok(hard)
    }

    /// The index before the first entry that raft-rs may read, and its term. This is usually the last
    /// compacted entry, but a log from redb may not record that entry.
    pub(crate) fn base(&self) -> (u64, Option<Term>) {
        let position = self.group.position();
        let covered = position.compacted.or(position.snapshot).unwrap_or(log_id(0, 0));
        match position.bounds.map(IndexRange::first) {
            // The log is complete.
            Some(LogIndex(1)) => (0, Some(Term(0))),
            // A snapshot covers the first entry, so that entry can serve as the base.
            Some(first) if first <= covered.index => {
                (first.0, self.group.engine().term(self.group.number(), first))
            }
            // The first entry may still have to be applied, so it must stay readable. The term before
            // it is unknown, as in `MemStorage`.
            Some(first) if covered.index.next() != Some(first) => (first.0 - 1, None),
            // The log is empty, or begins right after the compacted entries.
            _ => (covered.index.0, Some(covered.term)),
        }
    }

    #[inline(never)]
    fn older_term(&self, index: u64) -> raft::Result<u64> {
        if let Some(term) = self.group.engine().term(self.group.number(), LogIndex(index)) {
            return Ok(term.0);
        }
        match self.base() {
            (base, _) if index > base => Err(StorageError::Unavailable.into()),
            (base, Some(term)) if index == base => Ok(term.0),
            _ => Err(StorageError::Compacted.into()),
        }
    }

    /// The entries of `range`. A long range is streamed, because the caller may stop after a few entries.
    fn stored_entries(&self, range: IndexRange) -> Box<dyn Iterator<Item = StoredEntry>> {
        let engine = self.group.engine();
        if range.count() <= SHORT_READ_ENTRIES
            && let Some(entries) = engine.entries_under_lock(self.group.number(), range)
        {
            return Box::new(entries.into_iter().map(Ok));
        }
        Box::new(engine.entries(self.group.number(), range).map(|placed| Ok(placed?.entry)))
    }

    #[inline]
    fn read_entries(&self, read: &Read) -> raft::Result<Vec<Entry>> {
        let Range { start: low, end: high } = read.indexes;
        if low < self.first_index()? {
            return Err(StorageError::Compacted.into());
        }
        if high > self.last_index()?.saturating_add(1) {
            return Err(StorageError::Unavailable.into());
        }
        let Some(range) = IndexRange::new(LogIndex(low), LogIndex(high.saturating_sub(1))) else {
            return Ok(Vec::new());
        };
        match self.remembered.unapplied.read(read) {
            Some(entries) => Ok(entries),
            None => self.read_from_log(range, read.bytes_max),
        }
    }

    fn read_from_log(&self, range: IndexRange, bytes_max: u64) -> raft::Result<Vec<Entry>> {
        let low = range.first().0;
        let mut found = LimitedEntries::new(range, bytes_max);
        self.group.engine().visit_in_memory(self.group.number(), range, |stored| {
            match self.command_in(&stored) {
                Some((entry, row_bytes)) => found.add(entry, row_bytes),
                None => ControlFlow::Break(()),
            }
        });
        if let Some(rest) = found.rest {
            for stored in self.stored_entries(rest) {
                let stored = stored.map_err(|error| self.unreadable(low, error))?;
                let (entry, row_bytes) = self.entry_of(&stored).map_err(failed)?;
                if found.add(entry, row_bytes).is_break() {
                    break;
                }
            }
        }
        // A compaction may have removed the first entries since the check above.
        if found.entries.is_empty() {
            return Err(self.unreadable(low, raftlog_fastlog::Error::Gone { index: LogIndex(low) }));
        }
        Ok(found.entries)
    }

    /// The stored snapshot. A log from redb may have only its metadata.
    pub(crate) fn stored_snapshot(&self) -> Result<Snapshot, Error> {
        let bytes = self.group.record(Record::Snapshot)?.unwrap_or_default();
        let Ok(metadata) = decode_known::<SnapshotMetadata>(&bytes) else {
            return self.decoded("the snapshot", &bytes);
        };
        let mut snapshot = Snapshot::default();
        snapshot.set_metadata(metadata);
        Ok(snapshot)
    }
}

impl Storage for LogStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let members: ConfState =
            match self.decoded_record("the ConfState", Record::Members).map_err(failed)? {
                Some(members) => members,
                None => self.stored_snapshot().map_err(failed)?.take_metadata().take_conf_state(),
            };
        Ok(RaftState::new(self.hard_state().map_err(failed)?, members))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let bytes_max = max_size.into().unwrap_or(u64::MAX);
        // Only the reads for a follower may be asynchronous. Nearly all others are for the state machine.
        let is_last = !context.can_async();
        // Another thread may replace entries during the read, which must not mix the old and the new ones.
        loop {
            let truncations = self.group.watch().truncations();
            let epoch = self.group.watch().epoch();
            let read = Read { indexes: low..high, bytes_max, epoch, is_last };
            let entries = self.read_entries(&read);
            if self.group.watch().truncations() == truncations {
                return entries;
            }
        }
    }

    #[inline]
    fn term(&self, index: u64) -> raft::Result<u64> {
        match self.group.watch().recent_term(LogIndex(index)) {
            Some(term) => Ok(term.0),
            None => self.older_term(index),
        }
    }

    #[inline]
    fn first_index(&self) -> raft::Result<u64> {
        let usual = self.group.watch().first_uncovered();
        Ok(usual.map_or_else(|| self.base().0.saturating_add(1), NonZeroU64::get))
    }

    #[inline]
    fn last_index(&self) -> raft::Result<u64> {
        if let Some(last) = self.group.watch().last_entry() {
            return Ok(last.get());
        }
        Ok(self.group.bounds().map_or_else(|| self.base().0, |bounds| bounds.last().0))
    }

    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let lowest = request_index.max(self.base().0).max(1);
        if let Some(make) = &self.make_snapshot {
            let snapshot = make(lowest, to)?;
            if snapshot.get_metadata().index < lowest {
                return Err(StorageError::SnapshotTemporarilyUnavailable.into());
            }
            return Ok(snapshot);
        }
        // A program that stored only the metadata kept the snapshot's data elsewhere. A follower would
        // install an empty state from this record.
        let record = self.group.record(Record::Snapshot).map_err(failed)?;
        let has_only_metadata =
            decode_known::<SnapshotMetadata>(&record.unwrap_or_default()).is_ok();
        if has_only_metadata {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        let snapshot = self.stored_snapshot().map_err(failed)?;
        let metadata = snapshot.get_metadata();
        // A node ignores a snapshot that does not list it, so it has to wait for a newer one.
        let is_for_node = to == 0 || is_member(metadata.get_conf_state(), to);
        if metadata.index < lowest || !is_for_node {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(snapshot)
    }
}

/// Whether `node` is a voter or a learner, in either half of a joint configuration.
fn is_member(members: &ConfState, node: u64) -> bool {
    let lists =
        [&members.voters, &members.learners, &members.voters_outgoing, &members.learners_next];
    lists.iter().any(|list| list.contains(&node))
}
