//! [`Group`]: one Raft group, with entries and records in the program's codec.

mod for_adapters;
mod purged_members;
pub(crate) mod shared;
mod start;

use std::borrow::Cow;
use std::sync::Arc;

use crate::error::Error;
use crate::group::shared::SharedLog;
use crate::records::Records;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Durability};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Position, PositionWatch, Refusal};
use raftlog_model::{
    Entry, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes, SnapshotNote, StableValue,
};
use raftlog_store_core::formats::embedded::{GroupLayout, Record, with_lookup};

/// One group of a log. The functions that take a batch only add to it; the caller submits it. They
/// look at the group's current state, so a group must have one writer.
#[derive(Clone)]
pub struct Group {
    log: Arc<SharedLog>,
    number: GroupNo,
    records: Arc<Records>,
    position: PositionWatch,
    /// The state of a group that the log does not have yet, while its first batch is being built.
    draft: Option<Arc<LogState>>,
}

impl Group {
    pub(crate) fn new(log: Arc<SharedLog>, number: GroupNo, records: Arc<Records>) -> Group {
        let position = log.engine.watch_position(number);
        Group { log, number, records, position, draft: None }
    }

    /// A handle that only serves to build the batch which creates the group with this `state`.
    pub(crate) fn draft(&self, state: LogState) -> Group {
        let position = PositionWatch::of_draft(&state);
        Group { position, draft: Some(Arc::new(state)), ..self.clone() }
    }

    /// The log that the group is in.
    pub fn engine(&self) -> &FastLog {
        &self.log.engine
    }

    /// Lets a thread of the log free the space of removed entries once their removal is written, and returns
    /// at once.
    ///
    /// # Errors
    /// Only if the log has stopped, because a Raft library stops its node at any error. The next purge
    /// may find room, and damage may be that of another group: see [`FastLog::purge_error`].
    pub fn free_space(&self) -> Result<(), Error> {
        Ok(self.engine().purge_after_flush()?)
    }

    /// The group's number in that log.
    pub fn number(&self) -> GroupNo {
        self.number
    }

    /// How the group is encoded.
    pub fn layout(&self) -> &GroupLayout {
        &self.records.layout
    }

    /// The stage at which an append is confirmed to the Raft library.
    pub fn append_mark(&self) -> Ack {
        if self.engine().settings().level == Durability::High { Ack::Durable } else { Ack::Written }
    }

    /// The state, with every submitted batch in it.
    pub fn state(&self) -> LogState {
        self.known_state().unwrap_or_default()
    }

    /// The indexes of the entries. Unlike [`Group::state`], this copies no keys.
    #[doc(hidden)]
    #[inline]
    pub fn bounds(&self) -> Option<IndexRange> {
        self.position.position()?.bounds
    }

    /// Like [`Group::state`]. A group that was removed must not look like one that has never voted.
    #[doc(hidden)]
    pub fn known_state(&self) -> Result<LogState, Error> {
        if let Some(draft) = &self.draft {
            return Ok(LogState::clone(draft));
        }
        Ok(self.engine().state(self.number).ok_or(Refusal::UnknownGroup { group: self.number })?)
    }

    /// Where the log begins and ends. It is empty if the group was removed.
    #[doc(hidden)]
    #[inline]
    pub fn position(&self) -> Position {
        self.position.position().unwrap_or_default()
    }

    /// For the answers that need no lock.
    #[doc(hidden)]
    #[inline]
    pub fn watch(&self) -> &PositionWatch {
        &self.position
    }

    /// A group that was removed must not look like one that has never voted.
    #[doc(hidden)]
    #[inline]
    pub fn hard_state(&self) -> Result<HardState, Error> {
        self.with_hard_state(HardState::clone)
    }

    /// Like [`Group::hard_state`], without a copy.
    #[doc(hidden)]
    #[inline]
    pub fn with_hard_state<T>(&self, read: impl FnOnce(&HardState) -> T) -> Result<T, Error> {
        let unknown = || Refusal::UnknownGroup { group: self.number }.into();
        self.position.with_hard_state(read).ok_or_else(unknown)
    }

    /// A record in the program's codec. The vote never needs the disk.
    ///
    /// # Errors
    /// `Codec` if another program has stored a value that this codec cannot hold.
    pub fn record(&self, record: Record) -> Result<Option<Vec<u8>>, Error> {
        let state = self.known_state()?;
        let read_entry = |index| self.engine().read(self.number, index);
        let bytes = with_lookup(read_entry, |lookup| self.layout().record(&state, record, lookup))?;
        bytes.map_err(|why| self.codec_error(&why))
    }

    /// An entry in the program's codec.
    ///
    /// # Errors
    /// `Codec` if another program has stored the entry in another form.
    pub fn row<'e>(&self, entry: &'e Entry) -> Result<Cow<'e, [u8]>, Error> {
        let missing = || self.codec_error(&format!("entry {} uses a different codec", entry.index));
        self.log.settings.program.row(self.layout(), entry).ok_or_else(missing)
    }

    /// The error for a value of this group that cannot be encoded or decoded.
    pub fn codec_error(&self, why: &str) -> Error {
        Error::Codec(format!("{}: {why}", self.log.settings.path.display()))
    }

    /// Replaces the vote, which the program encodes as `bytes`. `hard` has the same term and vote. If
    /// it has no commit index, the stored one stays.
    ///
    /// # Errors
    /// If the record is too large.
    pub fn set_vote(&self, batch: &mut Batch, hard: HardState, bytes: &[u8]) -> Result<(), Error> {
        let mut state = self.state();
        if hard.commit.is_some() {
            batch.hard_state(self.number, &hard)?;
        } else {
            batch.term_and_vote(self.number, hard.term, hard.vote.clone())?;
        }
        state.hard = HardState { commit: hard.commit.or(state.hard.commit), ..hard };
        // The key gets only what the HardState cannot hold, if the two give `bytes` again.
        let value = self.layout().fold(&state, Record::Vote, bytes);
        self.set_key(batch, &state, Record::Vote, value)
    }

    /// Replaces the commit index. Alone in a batch that nobody waits for, this costs no sync.
    #[inline]
    pub fn set_commit(&self, batch: &mut Batch, commit: Option<LogIndex>) {
        batch.commit_index(self.number, commit);
    }

    /// Removes the entries from `first` on.
    pub fn truncate(&self, batch: &mut Batch, first: LogIndex) {
        self.membership_places().known.retain(|index| *index < first);
        self.records.newest_entries().forget_from(first);
        if let Some(bounds) = self.bounds()
            && first <= bounds.last()
        {
            batch.truncate(self.number, first.max(bounds.first()));
        }
    }

    /// Removes the entries through `last`, which may be beyond the end of the log. The program
    /// encodes that id as `bytes`, and its state machine or a snapshot holds these entries.
    ///
    /// # Errors
    /// If the record is too large.
    pub fn purge(&self, batch: &mut Batch, last: LogId, bytes: &[u8]) -> Result<(), Error> {
        let mut state = self.state();
        if state.compacted.is_some_and(|known| known.index >= last.index) {
            return Ok(());
        }
        state.compacted = Some(self.compact(batch, last)?);
        let value = self.layout().fold(&state, Record::Purged, bytes);
        self.set_key(batch, &state, Record::Purged, value)
    }

    /// Removes the entries through `last`, and returns the id that the log has for that entry.
    fn compact(&self, batch: &mut Batch, last: LogId) -> Result<LogId, Error> {
        let applied = AppliedAndSynced::through(last.index);
        // A log that was converted without its terms stores other terms than the program has.
        if let Some(term) = self.engine().term(self.number, last.index) {
            let stored = LogId { term, ..last };
            batch.compact(self.number, stored, applied);
            return Ok(stored);
        }
        // The log lacks that entry, so a snapshot has replaced the whole log.
        let note = SharedBytes::default();
        let snapshot = SnapshotNote { index: last.index, term: last.term, id: None, note };
        batch.snapshot_marker(self.number, &snapshot, applied)?;
        Ok(last)
    }

    /// Replaces a record that FastLog has no field for.
    ///
    /// # Errors
    /// If the record is too large.
    pub fn set_record(&self, batch: &mut Batch, record: Record, bytes: &[u8]) -> Result<(), Error> {
        self.set_key(batch, &self.state(), record, StableValue::bytes(bytes))
    }

    /// A batch with a stable key needs a sync, so a key whose value stays the same is left out.
    fn set_key(
        &self,
        batch: &mut Batch,
        state: &LogState,
        record: Record,
        value: StableValue,
    ) -> Result<(), Error> {
        let key = self.layout().key(state, record);
        if state.stable.get(&key) != Some(&value) {
            batch.set_stable(self.number, &key, &value)?;
        }
        Ok(())
    }
}
