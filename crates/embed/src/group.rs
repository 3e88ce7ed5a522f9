//! [`Group`]: one Raft group, with entries and records in the program's codec.

use std::borrow::Cow;
use std::path::Path;
use std::sync::{Arc, MutexGuard};

use crate::groups::Log;
use crate::purged_members::MembershipPlaces;
use crate::records::{Change, Records, has_grant};
use crate::{Error, Value};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Durability};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog, Refusal, Ticket};
use raftlog_model::{
    Entry, HardState, IoError, LogId, LogIndex, LogState, SharedBytes, SnapshotNote, StableValue,
};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{
    GroupLayout, PurgedMembership, Record, RestartVote, with_lookup,
};

/// One group of a log. The functions that take a batch only add to it; the caller submits it. They
/// look at the group's current state, so a group must have one writer.
#[derive(Clone)]
pub struct Group {
    log: Arc<Log>,
    number: GroupNo,
    records: Arc<Records>,
}

impl Group {
    pub(crate) fn new(log: Arc<Log>, number: GroupNo, records: Arc<Records>) -> Group {
        Group { log, number, records }
    }

    /// The log that the group is in.
    pub fn engine(&self) -> &FastLog {
        self.log.engine()
    }

    /// Lets a thread of the log free the space of removed entries, and returns at once.
    ///
    /// # Errors
    /// Only if the log has stopped, because a Raft library stops its node at any error. The next purge
    /// may find room, and damage may be that of another group: see [`FastLog::purge_error`].
    pub fn free_space(&self) -> Result<(), Error> {
        Ok(self.engine().purge_in_background()?)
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
        self.engine().state(self.number).unwrap_or_default()
    }

    /// Like [`Group::state`]. A group that was removed must not look like one that has never voted.
    #[doc(hidden)]
    pub fn known_state(&self) -> Result<LogState, Error> {
        Ok(self.engine().state(self.number).ok_or(Refusal::UnknownGroup { group: self.number })?)
    }

    /// A record in the program's codec. The vote never needs the disk.
    ///
    /// # Errors
    /// `Codec` if another program has stored a value that this codec cannot hold.
    pub fn record(&self, record: Record) -> Result<Option<Vec<u8>>, Error> {
        let state = self.known_state()?;
        let read = |index| self.engine().read(self.number, index);
        with_lookup(read, |lookup| self.layout().record(&state, record, lookup))?
            .map_err(|why| self.codec_error(&why))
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
        state.hard = HardState { commit: hard.commit.or(state.hard.commit), ..hard };
        batch.hard_state(self.number, &state.hard)?;
        self.set_key(batch, &state, Record::Vote, self.layout().fold(&state, Record::Vote, bytes))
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
        if let Some(change) = self.records.change().as_mut().filter(|it| it.index >= first) {
            // An earlier change may still be open.
            *change = Change { index: first, is_joint: false };
        }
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
        state.compacted = Some(self.compact(batch, last)?);
        self.set_key(
            batch,
            &state,
            Record::Purged,
            self.layout().fold(&state, Record::Purged, bytes),
        )
    }

    /// Removes the entries through `last`, and returns the id that the log has for it.
    fn compact(&self, batch: &mut Batch, last: LogId) -> Result<LogId, Error> {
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
        Ok(stored.unwrap_or(last))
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
        let key = self.layout().key(state, record);
        if state.stable.get(&key) != Some(&value) {
            batch.set_stable(self.number, &key, &value)?;
        }
        Ok(())
    }
}

/// What the adapters of this repository use. All values come from the program's own types.
#[doc(hidden)]
impl Group {
    /// The directory of the log.
    pub fn path(&self) -> &Path {
        &self.log.settings.path
    }

    /// The stage that a new commit index must reach before the node acts on it.
    pub fn commit_mark(&self) -> Ack {
        if self.log.settings.syncs_commits { Ack::Durable } else { Ack::Written }
    }

    /// What to wait for until `write` and every earlier write that came here have reached their stages.
    pub fn after_earlier(&self, write: Option<(Ticket, Ack)>) -> Vec<(Arc<Ticket>, Ack)> {
        let mut awaited = self.records.awaited();
        if let Some((ticket, mark)) = write {
            // The log passes each stage in order.
            awaited.retain(|(_, earlier)| *earlier > mark);
            awaited.push((Arc::new(ticket), mark));
        }
        awaited.clone()
    }

    /// Says that the entry `index`, which is about to be appended, changes the members.
    pub fn note_change(&self, index: LogIndex, is_joint: bool) {
        *self.records.change() = Some(Change { index, is_joint });
        self.membership_places().appended.insert(index);
    }

    pub(crate) fn membership_places(&self) -> MutexGuard<'_, MembershipPlaces> {
        self.records.membership_places()
    }

    /// Completes a batch with entries or a commit index. Returns whether it must be durable before the
    /// node acts on it, because the node would resume as the leader after any crash.
    pub fn prepare_for_crash(&self, batch: &mut Batch) -> Result<bool, Error> {
        let (settings, mut state) = (&self.log.settings, self.known_state()?);
        let Some(restart) = RestartVote::of(&state) else { return Ok(false) };
        let (kept, keeps) = (has_grant(&restart), self.records.keeps_grant(settings));
        if kept != keeps {
            self.records.write_restart_vote(
                (settings, self.engine()),
                (batch, self.number),
                &mut state,
            )?;
        }
        Ok(kept || keeps)
    }

    /// Must be called after each write, before the node acts on it. Never waits for the disk.
    pub fn tell_witness(&self) -> Result<(), Error> {
        let Some(witness) = &self.log.witness else { return Ok(()) };
        let noted = witness.note(self.number, &self.known_state()?);
        Ok(noted.map_err(|error| IoError::new("write the shared memory of", self.path(), error))?)
    }

    /// Appends entries that the program has encoded.
    pub fn append(&self, batch: &mut Batch, rows: Vec<(LogId, Vec<u8>)>) -> Result<(), Error> {
        let entries: Vec<_> =
            rows.into_iter().map(|(id, row)| self.layout().entry(id, row)).collect();
        self.mark_unless(batch, entries.iter().all(|entry| !entry.extra.note.is_empty()))?;
        Ok(batch.append(self.number, &entries)?)
    }

    /// Unless raftlog's codec reads a value, tells the tool to treat the group's values as bytes.
    fn mark_unless(&self, batch: &mut Batch, is_read: bool) -> Result<(), Error> {
        if !is_read
            && let Some(LogState { schema, note, .. }) = self.records.opaque_note(|| self.state())
            && let Some(id) = self.log.id_of(self.number)
        {
            batch.name_group(self.number, &id, schema.as_deref(), &note)?;
        }
        Ok(())
    }

    fn write(
        &self,
        batch: &mut Batch,
        state: &mut LogState,
        record: Record,
        value: &Value,
    ) -> Result<(), Error> {
        let is_read =
            self.records.write(&self.log.settings, (batch, self.number), state, (record, value))?;
        if !is_read && self.layout().codec() != ValueCodec::Raw {
            // A later change of the note in this batch must keep the mark.
            state.note = GroupLayout::note_with_opaque(&state.note, true);
        }
        self.mark_unless(batch, is_read)
    }

    /// The vote, the committed or the last purged entry. Never needs the disk.
    pub fn value(&self, record: Record) -> Result<Option<Value>, Error> {
        let state = self.known_state()?;
        match record {
            Record::Committed => Ok(self.records.committed().clone()),
            _ => self.records.read(&self.log.settings, &state, record),
        }
    }

    /// Replaces the vote.
    pub fn save_vote(&self, batch: &mut Batch, vote: &Value) -> Result<(), Error> {
        let (settings, mut state) = (&self.log.settings, self.known_state()?);
        let stored = self.records.stored_form(settings, Record::Vote, &vote.bytes)?;
        let hard = Records::hard_state(self.layout(), &stored, vote);
        batch.hard_state(self.number, &HardState { commit: state.hard.commit, ..hard })?;
        self.write(batch, &mut state, Record::Vote, vote)?;
        self.records.write_restart_vote((settings, self.engine()), (batch, self.number), &mut state)
    }

    /// Replaces the committed entry. `is_in_log` says whether the log has this very entry. A snapshot can
    /// commit one that it lacks, and the log then stores that with the purge that follows.
    pub fn save_committed(
        &self,
        batch: &mut Batch,
        committed: Option<Value>,
        is_in_log: bool,
    ) -> Result<(), Error> {
        let mut state = self.known_state()?;
        let index = committed.as_ref().map(|value| value.id.index);
        let is_purged = index <= state.compacted.map(|id| id.index);
        if (is_in_log || is_purged) && index != state.hard.commit {
            batch.hard_state(self.number, &HardState { commit: index, ..state.hard.clone() })?;
        }
        self.records.change().take_if(|change| !change.is_joint && Some(change.index) <= index);
        let keeps_grant = self.records.keeps_grant(&self.log.settings);
        // The index alone would not give this value again, here or on the way back.
        if is_purged || (is_in_log && (keeps_grant || index < state.hard.commit)) {
            match &committed {
                Some(value) => self.write(batch, &mut state, Record::Committed, value)?,
                None if self.records.committed().is_none() => {}
                None => batch.remove_stable(self.number, self.records.key(Record::Committed))?,
            }
        }
        *self.records.committed() = committed;
        Ok(())
    }

    /// Removes the entries through `last`, which may be beyond the end of the log. `members` is the
    /// membership at that entry, if it is known.
    pub fn save_purged(
        &self,
        batch: &mut Batch,
        last: &Value,
        members: Option<PurgedMembership>,
    ) -> Result<(), Error> {
        let mut state = self.known_state()?;
        if state.compacted.is_some_and(|known| known.index >= last.id.index) {
            return Ok(());
        }
        self.compact(batch, last.id)?;
        // A snapshot may hold the entry that ends a change.
        self.records.change().take_if(|change| change.index <= last.id.index);
        self.write(batch, &mut state, Record::Purged, last)?;
        let committed = self.records.committed().clone();
        if let Some(committed) = committed.filter(|value| value.id.index <= last.id.index) {
            batch.hard_state(
                self.number,
                &HardState { commit: Some(committed.id.index), ..state.hard.clone() },
            )?;
            self.write(batch, &mut state, Record::Committed, &committed)?;
        }
        self.membership_places().appended.retain(|index| *index > last.id.index);
        // The purge mark is a key, so this batch is synced anyway.
        let note = PurgedMembership::note_with(&state.note, members);
        if note != state.note
            && let Some(id) = self.log.id_of(self.number)
        {
            batch.name_group(self.number, &id, state.schema.as_deref(), &note)?;
        }
        Ok(())
    }

    /// Makes everything durable. If this is the log's only group, also closes the log.
    pub fn close(&self) -> Result<(), Error> {
        if self.log.is_shared() { Ok(self.engine().sync().map(drop)?) } else { self.log.close() }
    }
}
