//! [`Group`]: one Raft group, with entries and records in the program's codec.

use std::borrow::Cow;
use std::sync::Arc;

use crate::Error;
use crate::groups::Log;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Durability};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog};
use raftlog_model::{
    Entry, HardState, LogId, LogIndex, LogState, SharedBytes, SnapshotNote, StableValue,
};
use raftlog_store::embedded::{GroupLayout, Record};

/// One group of a log. The functions that take a batch only add to it; the caller submits it. They
/// look at the group's current state, so a group must have one writer.
#[derive(Clone)]
pub struct Group {
    log: Arc<Log>,
    number: GroupNo,
    layout: Arc<GroupLayout>,
}

impl Group {
    pub(crate) fn new(log: Arc<Log>, number: GroupNo, layout: GroupLayout) -> Group {
        Group { log, number, layout: Arc::new(layout) }
    }

    /// The log that the group is in.
    pub fn engine(&self) -> &FastLog {
        self.log.engine()
    }

    /// The group's number in that log.
    pub fn number(&self) -> GroupNo {
        self.number
    }

    /// How the group is encoded.
    pub fn layout(&self) -> &GroupLayout {
        &self.layout
    }

    /// The stage at which an append is confirmed to the Raft library.
    pub fn append_mark(&self) -> Ack {
        if self.engine().settings().level == Durability::High { Ack::Durable } else { Ack::Written }
    }

    /// The state, with every submitted batch in it.
    pub fn state(&self) -> LogState {
        let mut state = self.engine().state(self.number).unwrap_or_default();
        self.layout.settle(&mut state);
        state
    }

    /// A record in the program's codec. The vote never needs the disk.
    ///
    /// # Errors
    /// `Codec` if another program has stored a value that this codec cannot hold.
    pub fn record(&self, record: Record) -> Result<Option<Vec<u8>>, Error> {
        let lookup = |index| self.engine().read(self.number, index).ok()?;
        self.layout.record(&self.state(), record, &lookup).map_err(|why| self.codec_error(&why))
    }

    /// An entry in the program's codec.
    ///
    /// # Errors
    /// `Codec` if another program has stored the entry in another form.
    pub fn row<'e>(&self, entry: &'e Entry) -> Result<Cow<'e, [u8]>, Error> {
        let missing = || self.codec_error(&format!("entry {} is in another codec", entry.index));
        self.layout.row(entry, None).ok_or_else(missing)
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
        state.hard = HardState { commit: hard.commit.or(state.hard.commit), ..hard };
        batch.hard_state(self.number, &state.hard)?;
        self.set_key(batch, &state, Record::Vote, self.layout.fold(&state, Record::Vote, bytes))
    }

    /// Replaces the commit index. Alone in a batch that nobody waits for, this costs no sync.
    ///
    /// # Errors
    /// If the stored vote is too large.
    pub fn set_commit(&self, batch: &mut Batch, commit: Option<LogIndex>) -> Result<(), Error> {
        Ok(batch.hard_state(self.number, &HardState { commit, ..self.state().hard })?)
    }

    /// Removes the entries from `first` on.
    pub fn truncate(&self, batch: &mut Batch, first: LogIndex) {
        if let Some(bounds) = self.state().bounds.filter(|bounds| first <= bounds.last()) {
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
        let applied = AppliedAndSynced::through(last.index);
        // A log that was converted without its terms has others than the program.
        let stored = self.engine().term(self.number, last.index).map(|term| LogId { term, ..last });
        match stored {
            Some(stored) => batch.compact(self.number, stored, applied),
            None => {
                let (LogId { index, term }, note) = (last, SharedBytes::default());
                batch.snapshot_marker(
                    self.number,
                    &SnapshotNote { index, term, id: None, note },
                    applied,
                )?;
            }
        }
        state.compacted = stored.or(Some(last));
        self.set_key(batch, &state, Record::Purged, self.layout.fold(&state, Record::Purged, bytes))
    }

    /// Replaces a record that FastLog has no field for.
    ///
    /// # Errors
    /// If the record is too large.
    pub fn set_record(&self, batch: &mut Batch, record: Record, bytes: &[u8]) -> Result<(), Error> {
        self.set_key(batch, &self.state(), record, StableValue::bytes(bytes))
    }

    /// A changed key needs a sync, so one that stays the same is left out.
    fn set_key(
        &self,
        batch: &mut Batch,
        state: &LogState,
        record: Record,
        value: StableValue,
    ) -> Result<(), Error> {
        let key = self.layout.key(state, record);
        if state.stable.get(&key) != Some(&value) {
            batch.set_stable(self.number, &key, &value)?;
        }
        Ok(())
    }
}
