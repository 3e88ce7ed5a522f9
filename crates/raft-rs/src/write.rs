//! Writes what raft-rs hands out. Each write has a function `submit_NAME`, and `NAME` adds the wait.
//! A loop that awaits its `Ready`s elsewhere also calls `set_commit` and the compactions, so their blocking
//! forms wait only for their own batch.

use protobuf::Message;
use raft::Ready;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};

use crate::early_commit::EarlyCommit;
use crate::{Error, LogStore, Persisting, log_id};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{AppliedAndSynced, Batch, Refusal};
use raftlog_model::{IndexRange, LogIndex, SharedBytes, SnapshotNote};
use raftlog_store_core::codec::raft_hard_state;
use raftlog_store_core::formats::embedded::Record;

impl LogStore {
    pub(crate) fn encoded(&self, message: &impl Message) -> Result<Vec<u8>, Error> {
        message.write_to_bytes().map_err(|why| self.group.codec_error(&why.to_string()))
    }

    /// Stores the snapshot, the entries and the HardState of `ready`, and waits until they are
    /// durable. A crash keeps all of them or none.
    ///
    /// # Errors
    /// As [`LogStore::submit`] and [`Persisting::wait`].
    pub fn persist(&self, ready: &Ready) -> Result<(), Error> {
        self.submit(ready)?.wait()
    }

    /// Like [`LogStore::persist`], but waits only while too much data is queued for the disk.
    /// [`Persisting`] says when the write begins.
    ///
    /// # Errors
    /// If the entries do not continue the log, or the log has failed.
    pub fn submit(&self, ready: &Ready) -> Result<Persisting, Error> {
        *self.early_commit() = None;
        let snapshot = Some(ready.snapshot()).filter(|snapshot| !snapshot.is_empty());
        match self.batch_of_parts(snapshot, ready.entries(), ready.hs())? {
            Some((batch, mark)) => {
                self.keeping(ready.entries(), || self.group.submit_ready(batch, mark))
            }
            // The messages of this `Ready` may repeat what an earlier one has promised.
            None => Ok(self.group.earlier_writes()),
        }
    }

    /// Submits what is only a part of a `Ready`.
    pub(crate) fn submit_part(
        &self,
        entries: &[Entry],
        hard_state: Option<&HardState>,
    ) -> Result<Persisting, Error> {
        match self.batch_of_parts(None, entries, hard_state)? {
            Some((batch, mark)) => self.keeping(entries, || self.group.submit_held(batch, mark)),
            None => Ok(self.group.earlier_writes()),
        }
    }

    /// Calls `submit`, and keeps its `entries` for the state machine if they only extend the log.
    #[inline]
    fn keeping(
        &self,
        entries: &[Entry],
        submit: impl FnOnce() -> Result<Persisting, Error>,
    ) -> Result<Persisting, Error> {
        let epoch = self.group.watch().epoch();
        let persisting = submit()?;
        if self.group.watch().epoch() != epoch {
            self.remembered.unapplied.clear();
        } else if self.has_rows_of_raft_rs {
            self.remembered.unapplied.add(entries, epoch);
        }
        Ok(persisting)
    }

    /// The parts of a `Ready` as one batch, and the stage that it must reach. `None` if they change nothing.
    #[inline(always)]
    fn batch_of_parts(
        &self,
        snapshot: Option<&Snapshot>,
        entries: &[Entry],
        hard_state: Option<&HardState>,
    ) -> Result<Option<(Batch, Ack)>, Error> {
        let group = &self.group;
        let mut batch = Batch::new();
        // The latest stage that one of the parts must reach before the node acts on it.
        let mut mark = None;
        if let Some(snapshot) = snapshot {
            self.add_installed_snapshot(&mut batch, snapshot)?;
            mark = Some(Ack::Durable);
        }
        self.add_entries(&mut batch, entries)?;
        if !entries.is_empty() {
            mark = mark.max(Some(group.append_mark()));
        }
        if let Some(hard_state) = hard_state {
            let mark_of_hard_state = self.add_hard_state(&mut batch, hard_state)?;
            mark = mark.max(Some(mark_of_hard_state));
        }
        Ok(mark.filter(|_| !batch.is_empty()).map(|mark| (batch, mark)))
    }

    /// raft-rs hands out a snapshot only if it replaces the whole log and the members.
    fn add_installed_snapshot(&self, batch: &mut Batch, snapshot: &Snapshot) -> Result<(), Error> {
        self.group.truncate(batch, LogIndex(0));
        let marker = self.marker_of(snapshot)?;
        let applied = AppliedAndSynced::through(marker.index);
        batch.install_snapshot(self.group.number(), &marker, applied)?;
        self.set_snapshot(batch, snapshot)?;
        let members = self.encoded(snapshot.get_metadata().get_conf_state())?;
        self.group.set_record(batch, Record::Members, &members)
    }

    /// Returns the stage that the batch must reach. A new term or vote needs a sync. By default, a commit
    /// index does not.
    pub(crate) fn add_hard_state(
        &self,
        batch: &mut Batch,
        hard_state: &HardState,
    ) -> Result<Ack, Error> {
        let new = raft_hard_state(hard_state.term, hard_state.vote, Some(hard_state.commit));
        let (has_new_vote, old_commit) = self
            .group
            .with_hard_state(|old| (old.term != new.term || old.vote != new.vote, old.commit))?;
        if has_new_vote || new.commit < old_commit {
            self.group.set_vote(batch, new, &self.encoded(hard_state)?)?;
        } else {
            // The usual HardState of a busy node. It needs no look at the stable keys.
            self.group.set_commit(batch, new.commit);
        }
        Ok(if has_new_vote { Ack::Durable } else { self.group.commit_mark() })
    }

    /// Appends entries, and waits until they are durable. Entries from the first new index on are
    /// replaced. [`LogStore::persist`] needs only one sync for a whole `Ready`.
    ///
    /// # Errors
    /// As [`LogStore::persist`].
    pub fn append(&self, entries: &[Entry]) -> Result<(), Error> {
        self.submit_append(entries)?.wait()
    }

    /// Like [`LogStore::append`], but does not wait for the disk.
    ///
    /// # Errors
    /// As [`LogStore::submit`].
    pub fn submit_append(&self, entries: &[Entry]) -> Result<Persisting, Error> {
        self.submit_entries(entries)
    }

    /// Replaces the HardState. Waits for a sync if the term or the vote is new.
    ///
    /// # Errors
    /// If the write or the sync fails.
    pub fn set_hardstate(&self, hard: &HardState) -> Result<(), Error> {
        self.submit_set_hardstate(hard)?.wait()
    }

    /// Like [`LogStore::set_hardstate`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn submit_set_hardstate(&self, hard: &HardState) -> Result<Persisting, Error> {
        let stored = self.group.hard_state()?;
        *self.early_commit() = Some(EarlyCommit::Replaced(stored.commit.unwrap_or_default()));
        self.submit_part(&[], Some(hard))
    }

    /// Replaces the whole log and the members with a snapshot that a leader has sent, and waits until
    /// that is durable. As in `MemStorage`, the snapshot becomes the commit index, and raises the term.
    ///
    /// # Errors
    /// If the log begins after the snapshot, or the write or the sync fails.
    pub fn apply_snapshot(&self, snapshot: &Snapshot) -> Result<(), Error> {
        self.submit_apply_snapshot(snapshot)?.wait()
    }

    /// Like [`LogStore::apply_snapshot`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log begins after the snapshot, or has failed.
    pub fn submit_apply_snapshot(&self, snapshot: &Snapshot) -> Result<Persisting, Error> {
        *self.early_commit() = None;
        let mut batch = Batch::new();
        let mark = self.add_applied_snapshot(&mut batch, snapshot)?;
        self.keeping(&[], || self.group.submit_held(batch, mark))
    }

    /// Adds `snapshot` and the HardState that follows from it. Returns the stage that the batch must reach.
    pub(crate) fn add_applied_snapshot(
        &self,
        batch: &mut Batch,
        snapshot: &Snapshot,
    ) -> Result<Ack, Error> {
        let metadata = snapshot.get_metadata();
        let index = LogIndex(metadata.index);
        let compacted = LogIndex(self.base().0);
        if index <= compacted {
            return Err(Refusal::Compacted { index, compacted }.into());
        }
        let mut hard = self.hard_state()?;
        hard.term = hard.term.max(metadata.term);
        hard.commit = metadata.index;
        self.add_installed_snapshot(batch, snapshot)?;
        self.add_hard_state(batch, &hard)?;
        Ok(Ack::Durable)
    }

    /// Raises the commit index, as a `LightReady` asks. It is handed to the operating system at once, and
    /// becomes durable with the next sync.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn set_commit(&self, index: u64) -> Result<(), Error> {
        self.write_alone(self.commit_batch(index)?, self.group.commit_mark())
    }

    /// Like [`LogStore::set_commit`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn submit_set_commit(&self, index: u64) -> Result<Persisting, Error> {
        self.submit_if_any(self.commit_batch(index)?, self.group.commit_mark())
    }

    fn commit_batch(&self, index: u64) -> Result<Option<Batch>, Error> {
        let commit = Some(LogIndex(index));
        if commit <= self.group.hard_state()?.commit {
            return Ok(None);
        }
        *self.early_commit() = None;
        let mut batch = Batch::new();
        self.group.set_commit(&mut batch, commit);
        Ok(Some(batch))
    }

    /// Waits until `batch` has reached `mark`, but not for the syncs that earlier writes need.
    fn write_alone(&self, batch: Option<Batch>, mark: Ack) -> Result<(), Error> {
        let Some(batch) = batch else { return Ok(()) };
        let ticket = self.group.engine().submit(batch)?;
        Ok(ticket.wait_for(self.group.stage_to_await(mark))?)
    }

    fn submit_if_any(&self, batch: Option<Batch>, mark: Ack) -> Result<Persisting, Error> {
        match batch {
            Some(batch) => self.group.submit_held(batch, mark),
            None => Ok(self.group.earlier_writes()),
        }
    }

    /// Stores the members, at the first start and after `apply_conf_change`. Waits until they are
    /// durable.
    ///
    /// # Errors
    /// If the write or the sync fails.
    pub fn set_conf_state(&self, members: &ConfState) -> Result<(), Error> {
        self.submit_set_conf_state(members)?.wait()
    }

    /// Like [`LogStore::set_conf_state`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn submit_set_conf_state(&self, members: &ConfState) -> Result<Persisting, Error> {
        let mut batch = Batch::new();
        self.group.set_record(&mut batch, Record::Members, &self.encoded(members)?)?;
        self.group.submit_held(batch, Ack::Durable)
    }

    /// Replaces the entries through the index of `snapshot` with it, and frees their space. Nodes that
    /// need these entries get the snapshot. Does nothing if the log begins after that index.
    ///
    /// # Errors
    /// If the entry at that index has another term, or the write or the sync fails.
    pub fn compact(&self, snapshot: &Snapshot) -> Result<(), Error> {
        self.write_alone(self.compact_batch(snapshot)?, Ack::Durable)?;
        self.group.free_space()
    }

    /// Like [`LogStore::compact`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the entry at the snapshot's index has another term, or the log has failed.
    pub fn submit_compact(&self, snapshot: &Snapshot) -> Result<Persisting, Error> {
        self.submit_compaction(self.compact_batch(snapshot)?)
    }

    fn compact_batch(&self, snapshot: &Snapshot) -> Result<Option<Batch>, Error> {
        let index = snapshot.get_metadata().index;
        if index < self.base().0 {
            return Ok(None);
        }
        let mut batch = Batch::new();
        self.add_marker(&mut batch, snapshot)?;
        // `save_snapshot` may have stored a newer one, on which a later compaction relies.
        if index >= self.newest_snapshot_index()? {
            self.set_snapshot(&mut batch, snapshot)?;
        }
        Ok(Some(batch))
    }

    /// Submits the `batch` of a compaction, if there is anything to compact, and lets the log free the space.
    fn submit_compaction(&self, batch: Option<Batch>) -> Result<Persisting, Error> {
        let compaction = self.submit_if_any(batch, Ack::Durable)?;
        self.group.free_space()?;
        Ok(compaction)
    }

    /// Stores the snapshot that nodes get from now on, and keeps all entries. Does nothing if the log has
    /// a newer one, or begins after it.
    ///
    /// # Errors
    /// If the log ends before the snapshot, or the write or the sync fails.
    pub fn save_snapshot(&self, snapshot: &Snapshot) -> Result<(), Error> {
        self.write_alone(self.save_snapshot_batch(snapshot)?, Ack::Durable)
    }

    /// Like [`LogStore::save_snapshot`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log ends before the snapshot, or has failed.
    pub fn submit_save_snapshot(&self, snapshot: &Snapshot) -> Result<Persisting, Error> {
        self.submit_if_any(self.save_snapshot_batch(snapshot)?, Ack::Durable)
    }

    fn save_snapshot_batch(&self, snapshot: &Snapshot) -> Result<Option<Batch>, Error> {
        let index = LogIndex(snapshot.get_metadata().index);
        let last = self.group.bounds().map_or(LogIndex(self.base().0), IndexRange::last);
        if index > last {
            return Err(Refusal::BeyondEnd { index, last }.into());
        }
        if index.0 < self.newest_snapshot_index()? {
            return Ok(None);
        }
        let mut batch = Batch::new();
        self.set_snapshot(&mut batch, snapshot)?;
        Ok(Some(batch))
    }

    fn newest_snapshot_index(&self) -> Result<u64, Error> {
        // Releases up to 0.7.0 started on a snapshot in the application's own encoding.
        if self.group.layout().has_opaque(&self.group.state(), Record::Snapshot) {
            return Ok(self.base().0);
        }
        Ok(self.stored_snapshot()?.get_metadata().index.max(self.base().0))
    }

    /// Removes the entries before `first` and frees their space, as `MemStorageCore::compact` does. A
    /// durable state machine or a snapshot must hold them, so they count as committed: call this on the
    /// thread that stores each `Ready`, and never beyond the applied index. Nodes that need them get a snapshot from
    /// [`LogStore::save_snapshot`] or [`LogStore::with_snapshots`].
    ///
    /// # Errors
    /// If the log ends before `first - 1`, or the write or the sync fails.
    pub fn compact_before(&self, first: u64) -> Result<(), Error> {
        self.write_alone(self.compact_before_batch(first)?, Ack::Durable)?;
        self.group.free_space()
    }

    /// Like [`LogStore::compact_before`], but does not wait for the disk.
    ///
    /// # Errors
    /// If the log ends before `first - 1`, or has failed.
    pub fn submit_compact_before(&self, first: u64) -> Result<Persisting, Error> {
        self.submit_compaction(self.compact_before_batch(first)?)
    }

    fn compact_before_batch(&self, first: u64) -> Result<Option<Batch>, Error> {
        let group = &self.group;
        let last = LogIndex(first.saturating_sub(1));
        if last.0 <= self.base().0 {
            return Ok(None);
        }
        let mut batch = Batch::new();
        // The engine refuses an index that it does not have.
        let term = group.engine().term(group.number(), last).unwrap_or_default();
        batch.compact(group.number(), log_id(last.0, term.0), AppliedAndSynced::through(last));
        // raft-rs does not start with a commit index before its log.
        if group.state().hard.commit < Some(last) {
            group.set_commit(&mut batch, Some(last));
        }
        Ok(Some(batch))
    }

    /// Removes the entries through the index of `snapshot`, unless the log begins after that index.
    /// Unlike an installation, this is refused if the log has another entry there.
    fn add_marker(&self, batch: &mut Batch, snapshot: &Snapshot) -> Result<(), Error> {
        let marker = self.marker_of(snapshot)?;
        if self.group.state().compacted.is_some_and(|known| known.index >= marker.index) {
            return Ok(());
        }
        let applied = AppliedAndSynced::through(marker.index);
        Ok(batch.snapshot_marker(self.group.number(), &marker, applied)?)
    }

    fn marker_of(&self, snapshot: &Snapshot) -> Result<SnapshotNote, Error> {
        let metadata = snapshot.get_metadata();
        let id = log_id(metadata.index, metadata.term);
        let note = SharedBytes::from(self.encoded(metadata.get_conf_state())?);
        Ok(SnapshotNote { index: id.index, term: id.term, id: None, note })
    }

    /// Replaces the snapshot record. A program that kept only the metadata in redb finds it in that form again
    /// after a rollback.
    fn set_snapshot(&self, batch: &mut Batch, snapshot: &Snapshot) -> Result<(), Error> {
        let state = self.group.state();
        let stored = self.group.layout().whole_record(&state, Record::Snapshot);
        let stores_only_metadata = stored.is_some_and(|bytes| {
            crate::decode_known::<raft::eraftpb::SnapshotMetadata>(bytes).is_ok()
        });
        let bytes = if stores_only_metadata && snapshot.data.is_empty() {
            self.encoded(snapshot.get_metadata())?
        } else {
            self.encoded(snapshot)?
        };
        self.group.set_record(batch, Record::Snapshot, &bytes)
    }
}
