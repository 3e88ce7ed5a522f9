//! The calls of a [`Group`] that only the adapters of this repository use. All values come from the program's
//! own types.

use std::path::Path;
use std::sync::{Arc, MutexGuard};

use crate::error::Error;
use crate::group::Group;
use crate::persisting::{AwaitedWrite, Persisting};
use crate::program::Value;
use crate::records::membership_places::MembershipPlaces;
use crate::records::resume::ResumeRule;
use crate::records::{Readability, Records};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, MemoryLoan, Ticket};
use raftlog_model::{LogId, LogIndex, LogState};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{GroupLayout, PurgedMembership, Record, is_new_group};

#[doc(hidden)]
impl Group {
    /// The directory of the log.
    pub fn path(&self) -> &Path {
        &self.log.settings.path
    }

    /// Whether the group was created on FastLog, beside others.
    pub fn is_new(&self) -> bool {
        self.log.id_of(self.number()).is_some_and(|id| is_new_group(&id, &self.state()))
    }

    /// The cache that all handles of the group share. The first call creates it.
    pub fn cache<C: Send + Sync + 'static>(&self, new: impl Fn(MemoryLoan) -> C) -> Arc<C> {
        let create = || Arc::new(new(self.engine().memory_loan()));
        let shared = self.records.cache.get_or_init(|| create());
        // A log has one adapter, so the type is always the same.
        Arc::clone(shared).downcast().unwrap_or_else(|_| create())
    }

    /// The stage that a new commit index must reach before the node acts on it.
    pub fn commit_mark(&self) -> Ack {
        if self.log.settings.syncs_commits { Ack::Durable } else { Ack::Written }
    }

    /// The stage for which a write that needs `mark` must wait. No node acts on the copy of an import before
    /// it is closed, which syncs it.
    pub fn stage_to_await(&self, mark: Ack) -> Ack {
        if self.log.settings.is_unfinished_copy { Ack::Accepted } else { mark }
    }

    /// Submits `batch`, which must reach `mark` before the node acts on it. Its write begins at once.
    pub fn submit(&self, batch: Batch, mark: Ack) -> Result<Persisting, Error> {
        Ok(self.add_awaited_write(self.engine().submit(batch)?, mark))
    }

    /// Like [`Group::submit`], for a `Ready`. Those of several groups share their write.
    #[inline]
    pub fn submit_ready(&self, batch: Batch, mark: Ack) -> Result<Persisting, Error> {
        Ok(self.add_awaited_write(self.engine().submit_gathered(batch)?, mark))
    }

    /// Like [`Group::submit`], but the write waits a while for the batches of other groups.
    pub fn submit_held(&self, batch: Batch, mark: Ack) -> Result<Persisting, Error> {
        if !self.log.has_many_groups() {
            return self.submit(batch, mark);
        }
        Ok(self.add_awaited_write(self.engine().submit_held(batch)?, mark))
    }

    /// Adds a write to those of this group that must each reach a stage, and returns them all.
    pub(crate) fn add_awaited_write(&self, ticket: Ticket, mark: Ack) -> Persisting {
        let mark = self.stage_to_await(mark);
        let mut newest = self.records.newest_write();
        *newest = Some(AwaitedWrite::after(newest.take(), ticket, mark));
        Persisting { newest: newest.clone() }
    }

    /// The result of a call that has nothing to write. An earlier call may have submitted the same change, so
    /// it is done only when the earlier writes are.
    pub fn earlier_writes(&self) -> Persisting {
        Persisting { newest: self.records.newest_write().clone() }
    }

    /// Says that the entry `index`, which is about to be appended, changes the members.
    pub fn note_membership(&self, index: LogIndex) {
        self.membership_places().known.insert(index);
    }

    /// Says that the log now ends with the entry `last`, which the encoded `leader` has created.
    pub fn note_last_entry(&self, last: LogIndex, leader: Vec<u8>) {
        self.records.newest_entries().record_append(last, leader);
    }

    /// Whether the log is known, without a read, to have an entry of the encoded `leader` at `index`.
    pub fn has_new_entry(&self, index: LogIndex, leader: &[u8]) -> bool {
        self.records.newest_entries().contains(index, leader)
            && self.bounds().is_some_and(|bounds| bounds.contains(index))
    }

    pub(crate) fn membership_places(&self) -> MutexGuard<'_, MembershipPlaces> {
        self.records.membership_places()
    }

    pub(super) fn resume_rule(&self) -> Option<ResumeRule<'_>> {
        self.log.resume_rule(&self.records)
    }

    /// Must be called for each batch that changes the entries or the commit index, before it is submitted.
    /// Returns the stage that the batch must reach: the `usual` one, unless the members are changing.
    pub fn follow_membership(&self, batch: &mut Batch, usual: Ack) -> Result<Ack, Error> {
        let Some(rule) = self.resume_rule() else { return Ok(usual) };
        let needs_sync = rule.update_restart_vote(batch)?;
        Ok(if needs_sync { Ack::Durable } else { usual })
    }

    /// Appends entries that the program has encoded.
    pub fn append(&self, batch: &mut Batch, rows: Vec<(LogId, Vec<u8>)>) -> Result<(), Error> {
        let entries: Vec<_> =
            rows.into_iter().map(|(id, row)| self.layout().entry(id, row)).collect();
        if let Some(first) = entries.first() {
            self.records.newest_entries().forget_from(first.index);
        }
        // An entry gets a note if raftlog's codec has read its row.
        let has_unread_row = entries.iter().any(|entry| entry.extra.note.is_empty());
        if has_unread_row {
            self.mark_as_opaque(batch)?;
        }
        Ok(batch.append(self.number, &entries)?)
    }

    /// Tells the raftlog tool to treat the group's values as bytes, because its codec does not read them all.
    fn mark_as_opaque(&self, batch: &mut Batch) -> Result<(), Error> {
        if let Some(marked) = self.records.state_with_opaque_mark(|| self.state())
            && let Some(id) = self.log.id_of(self.number)
        {
            batch.name_group(self.number, &id, marked.schema.as_deref(), &marked.note)?;
        }
        Ok(())
    }

    /// Puts `value` into the key of `record`, in both `batch` and `state`.
    fn write_record(
        &self,
        batch: &mut Batch,
        state: &mut LogState,
        record: Record,
        value: &Value,
    ) -> Result<(), Error> {
        let readability = self.records.write(&self.log.settings, batch, state, record, value)?;
        if readability == Readability::Readable {
            return Ok(());
        }
        if self.layout().codec() != ValueCodec::Raw {
            // A later change of the note in this batch must keep the mark.
            state.note = GroupLayout::note_with_opaque(&state.note, true);
        }
        self.mark_as_opaque(batch)
    }

    /// The vote, the committed entry or the last purged entry. Never needs the disk.
    pub fn value(&self, record: Record) -> Result<Option<Value>, Error> {
        let state = self.known_state()?;
        match record {
            Record::Vote => self.resume_rule().map_or(Ok(None), |rule| rule.vote(&state)),
            Record::Committed => {
                // `Raft::new` always reads this. An application often reads the vote before it starts.
                self.warn_of_missing_id();
                Ok(self.records.committed().clone())
            }
            _ => self.records.read(&self.log.settings, &state, record),
        }
    }

    /// Replaces the vote, and the restart vote with it.
    pub fn save_vote(&self, batch: &mut Batch, vote: &Value) -> Result<(), Error> {
        let mut state = self.known_state()?;
        let stored = self.records.stored_form(&self.log.settings, Record::Vote, &vote.bytes)?;
        let of_vote = Records::hard_state(self.layout(), &stored, vote);
        batch.term_and_vote(self.number, of_vote.term, of_vote.vote)?;
        self.write_record(batch, &mut state, Record::Vote, vote)?;
        self.records.run().is_grant_withdrawn = false;
        self.resume_rule().map_or(Ok(()), |rule| rule.write_restart_vote(batch, &mut state))
    }

    /// Replaces the committed entry. `is_in_log` says whether the log has this very entry. A snapshot can
    /// commit an entry that the log lacks, and [`Group::save_purged`] then stores it with the purge that follows.
    pub fn save_committed(
        &self,
        batch: &mut Batch,
        committed: Option<Value>,
        is_in_log: bool,
    ) -> Result<(), Error> {
        let stored = self.hard_state()?.commit;
        let index = committed.as_ref().map(|value| value.id.index);
        // This also holds if nothing is committed.
        let is_purged = index <= self.position().compacted.map(|id| id.index);
        let can_be_stored = is_in_log || is_purged;
        if can_be_stored && index != stored {
            batch.commit_index(self.number, index);
        }

        // Usually the index is enough, which saves a sync: the next start takes the log id from the entry. That
        // fails for a purged entry, and for an index that has fallen, because the key would then be ahead of
        // it. And if the leader resumes after a rollback, the old store needs the whole id.
        let is_changing_members = self.resume_rule().is_some_and(ResumeRule::is_changing_members);
        let is_synced_anyway = is_changing_members || self.log.settings.syncs_commits;
        let has_fallen = index < stored;
        let needs_key = is_purged || (is_in_log && (is_synced_anyway || has_fallen));
        if needs_key {
            self.write_committed_key(batch, committed.as_ref())?;
        }
        *self.records.committed() = committed;
        Ok(())
    }

    fn write_committed_key(
        &self,
        batch: &mut Batch,
        committed: Option<&Value>,
    ) -> Result<(), Error> {
        if let Some(committed) = committed {
            let mut state = self.known_state()?;
            return self.write_record(batch, &mut state, Record::Committed, committed);
        }
        let had_committed_entry = self.records.committed().is_some();
        if had_committed_entry {
            batch.remove_stable(self.number, self.records.key(Record::Committed))?;
        }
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
        let last_index = last.id.index;
        if state.compacted.is_some_and(|known| known.index >= last_index) {
            return Ok(());
        }
        self.compact(batch, last.id)?;
        self.write_record(batch, &mut state, Record::Purged, last)?;
        self.keep_purged_commit(batch, &mut state, last_index)?;
        self.membership_places().known.retain(|index| *index > last_index);
        let is_kept = PurgedMembership::of(&state).is_some_and(|kept| kept.purged >= last_index.0);
        // An older record becomes void by itself. To erase it could erase one that the state machine is writing.
        match members {
            Some(members) if !is_kept => self.keep_purged_membership(batch, &state, members),
            _ => Ok(()),
        }
    }

    /// If the purge through `last` removes the committed entry, only its key can keep its log id.
    fn keep_purged_commit(
        &self,
        batch: &mut Batch,
        state: &mut LogState,
        last: LogIndex,
    ) -> Result<(), Error> {
        let Some(committed) = self.records.committed().clone() else { return Ok(()) };
        if committed.id.index > last {
            return Ok(());
        }
        batch.commit_index(self.number, committed.id.index);
        self.write_record(batch, state, Record::Committed, &committed)
    }

    /// Records the `members` in the group's note, for the raftlog tool. That costs a purge no further sync,
    /// because its batch has a stable key already.
    pub(crate) fn keep_purged_membership(
        &self,
        batch: &mut Batch,
        state: &LogState,
        members: PurgedMembership,
    ) -> Result<(), Error> {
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
        if !self.log.has_many_groups() {
            return self.log.close();
        }
        self.engine().sync()?;
        Ok(())
    }
}
