//! [`FastLog`], the public interface of a running log.
//!
//! A log's mode (its durability level, strategy and flush policy) determines when an operation is
//! acknowledged. With the memory-first strategy, an operation is acknowledged before it is written.

mod opening;
mod replacing;

pub use replacing::REDB_LAYOUT_KEY;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use crate::counters::Counters;
use crate::error::{Error, Refusal};
use crate::format::{GroupNo, Settings};
use crate::policy::{Ack, Promise};
use crate::read::loans::MemoryLoan;
use crate::read::range::PlacedEntry;
use crate::reports::{Purged, RecoveryReport};
use crate::running::core::{Closing, Core, Threads, Wait};
use crate::running::ticket::Ticket;
use crate::running::watchers::Watcher;
use crate::support::threads::{Mutex, lock};
use crate::support::watermarks::{OpNo, Watermarks};
use crate::tables::batch::Batch;
use crate::tables::positions::PositionWatch;
use raftlog_model::{
    Entry, EntryRef, GroupId, HardState, IndexRange, LogIndex, LogState, SharedBytes, Term,
};

/// A log for many Raft groups in one directory. Share it by reference or in an `Arc`; all methods
/// may be called at the same time, and readers do not wait for disk writes.
///
/// Dropping the log without calling [`FastLog::close`] writes all accepted batches if possible, and
/// leaves the log to be recovered when it is next opened. The mode's guarantees still hold.
pub struct FastLog {
    pub(super) core: Arc<Core>,
    report: RecoveryReport,
    settings: Settings,
    threads: Mutex<Option<Threads>>,
}

impl FastLog {
    /// The report of the recovery that ran when the log was opened.
    pub fn recovery(&self) -> &RecoveryReport {
        &self.report
    }

    /// The log's mode and segment size.
    pub fn settings(&self) -> Settings {
        self.settings
    }

    /// The guarantees of the log's mode.
    pub fn promise(&self) -> Promise {
        self.core.promise
    }

    /// The number of a group, or `None` when there is no such group.
    pub fn group(&self, id: &GroupId) -> Option<GroupNo> {
        self.core.state().tables.names.get(id).copied()
    }

    /// All groups with their numbers, sorted by name.
    pub fn groups(&self) -> Vec<(GroupId, GroupNo)> {
        let mut groups = Vec::new();
        self.core.each_group(|number, group| groups.push((group.id.clone(), number)));
        groups.sort_unstable();
        groups
    }

    /// The first `limit` names of [`FastLog::groups`], and the number of all groups. The time does not depend
    /// on that number.
    #[doc(hidden)]
    pub fn first_groups(&self, limit: usize) -> (Vec<GroupId>, usize) {
        let state = self.core.state();
        let names = &state.tables.names;
        (names.keys().take(limit).cloned().collect(), names.len())
    }

    /// Creates a group and returns its number. Waits for the acknowledgement, as [`FastLog::write`]
    /// does.
    ///
    /// # Errors
    /// `Refused` if the group exists or its name is too long; otherwise as [`FastLog::write`].
    pub fn create_group(&self, id: &GroupId) -> Result<GroupNo, Error> {
        self.create_group_with(id, None, &[])
    }

    /// Like [`FastLog::create_group`], but also stores the group's schema and note. They are in the
    /// same record as the name, so no crash leaves the group without them.
    ///
    /// # Errors
    /// As [`FastLog::create_group`]; `Refused` also if the schema or the note is too long.
    pub fn create_group_with(
        &self,
        id: &GroupId,
        schema: Option<&str>,
        note: &[u8],
    ) -> Result<GroupNo, Error> {
        let number = self.core.reserve_group(id)?;
        let mut batch = Batch::new();
        batch.name_group(number, id, schema, note)?;
        self.submit(batch)?.wait()?;
        Ok(number)
    }

    /// Like [`FastLog::create_group`], but the group begins with the term, the vote and the commit
    /// index of `hard`. No crash leaves the group without them, so a replica that is created again
    /// with the HardState of its tombstone cannot vote twice.
    ///
    /// # Errors
    /// As [`FastLog::create_group`].
    pub fn create_group_with_hard_state(
        &self,
        id: &GroupId,
        hard: &HardState,
    ) -> Result<GroupNo, Error> {
        let number = self.core.reserve_group(id)?;
        let mut batch = Batch::new();
        batch.name_group(number, id, None, &[])?;
        batch.hard_state(number, hard)?;
        self.write(batch)?;
        Ok(number)
    }

    /// A number for the new group `id`. The group exists once a batch has named it, and that batch may
    /// also give the group its first state.
    ///
    /// # Errors
    /// `Refused` if the group exists.
    #[doc(hidden)]
    pub fn reserve_group(&self, id: &GroupId) -> Result<GroupNo, Error> {
        self.core.reserve_group(id)
    }

    /// The number of a group. Creates the group if it does not exist.
    ///
    /// # Errors
    /// `Refused` if the name is too long; otherwise as [`FastLog::write`].
    pub fn group_or_create(&self, id: &GroupId) -> Result<GroupNo, Error> {
        let find_or_create = || self.group(id).map_or_else(|| self.create_group(id), Ok);
        match find_or_create() {
            // Another thread is creating the group. Writing an empty batch waits until the group is
            // visible.
            Err(Error::Refused(Refusal::GroupExists { .. })) => {
                self.write(Batch::new()).and_then(|()| find_or_create())
            }
            result => result,
        }
    }

    /// Accepts a batch: checks it against all earlier batches and assigns its position in the log.
    /// Blocks while the write queue is full. In memory-first mode, readers see the batch as soon as
    /// it is accepted.
    ///
    /// A batch that only moves commit indexes (a HardState with unchanged term and vote) causes no
    /// flush unless somebody waits for it. It goes out with the next flush, or after 100 ms (or the
    /// interval of the flush policy, if that is longer). With disk first, readers see it only then.
    ///
    /// When a batch fails, so does every batch already queued after it. A batch that is submitted
    /// after the failure does not fail with it, and the caller may not know of the failure yet. So
    /// if a batch depends on an earlier one, wait for the earlier batch to succeed before you
    /// submit the later one.
    ///
    /// A batch whose ticket is dropped is written in the background, but is not acknowledged, so the
    /// compiler warns of an unused ticket. For a commit index, use [`FastLog::submit_commit_index`].
    ///
    /// # Errors
    /// `Refused` (nothing was changed); `Io` if the disk is full, or if the queue was full and
    /// flushing it failed;
    /// `Poisoned`.
    pub fn submit(&self, batch: Batch) -> Result<Ticket, Error> {
        let receipt = self.core.submit(batch)?;
        Ok(Ticket::new(&self.core, receipt))
    }

    /// Submits a group's commit index without a ticket, because Raft can recover a lost commit index.
    /// It is written with the next flush; see [`Batch::commit_index`].
    ///
    /// # Errors
    /// As [`FastLog::submit`]. If the write fails, the next `sync` or `close` returns the error.
    pub fn submit_commit_index(&self, group: GroupNo, index: LogIndex) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.commit_index(group, index);
        self.submit(batch).map(drop)
    }

    /// Like [`FastLog::submit`], for a caller that submits many batches before it waits. The batch is
    /// flushed when somebody waits for a queued batch, with any other flush, or when the queue fills up.
    /// Otherwise it is flushed 500 ms after the newest held batch, and at the latest after 5 s. The
    /// [`Promise`] limits its age only once somebody waits for it.
    ///
    /// # Errors
    /// As [`FastLog::submit`].
    #[doc(hidden)]
    pub fn submit_held(&self, batch: Batch) -> Result<Ticket, Error> {
        let receipt = self.core.submit_held(batch)?;
        Ok(Ticket::new(&self.core, receipt))
    }

    /// Like [`FastLog::submit`], for a caller that may submit a batch for each of many groups before it waits.
    /// If it did so before its previous wait, or if it is busy and waits at once, the flush begins at its next wait, and otherwise at most the
    /// duration of a sync after its last batch, and within 5 ms.
    ///
    /// # Errors
    /// As [`FastLog::submit`].
    #[doc(hidden)]
    pub fn submit_gathered(&self, batch: Batch) -> Result<Ticket, Error> {
        let receipt = self.core.submit_gathered(batch)?;
        Ok(Ticket::new(&self.core, receipt))
    }

    /// Like [`FastLog::submit`], but never waits for the disk, a purge or room in the queue. Where
    /// `submit` would wait, this hands the batch back unchanged. An async task can then call
    /// `submit` on a thread that may block.
    ///
    /// # Errors
    /// `Refused` (nothing was changed); `Io` if the disk was full when the log last looked, and the log
    /// then looks again; `Poisoned`.
    pub fn try_submit(&self, batch: Batch) -> Result<Result<Ticket, Batch>, Error> {
        let accepted = self.core.try_submit(batch)?;
        Ok(accepted.map(|receipt| Ticket::new(&self.core, receipt)))
    }

    /// Calls [`FastLog::submit`], then waits for the acknowledgement that the mode promises.
    ///
    /// # Errors
    /// As `submit`; `Io` if the write failed (the batch is not in the log, but with memory first it
    /// is written once the trouble has passed); `Poisoned` if a sync failed (the batch may or may not
    /// be in the log when it is reopened).
    pub fn write(&self, batch: Batch) -> Result<(), Error> {
        self.core.write(batch)
    }

    /// Writes and syncs everything accepted so far, regardless of the durability level.
    ///
    /// # Errors
    /// `Io`, `Poisoned`. `Io` may also come from an earlier batch whose [`Ticket`] was dropped
    /// before it could report the error. A live ticket reports its own error.
    pub fn sync(&self) -> Result<Watermarks, Error> {
        // The unreported error is taken even if the sync fails, because it is usually the same error.
        self.core.sync().and(self.core.take_unreported())?;
        Ok(self.watermarks())
    }

    /// Bytes of entries that are kept in memory; see [`Options::memory`](crate::Options::memory).
    pub fn kept_bytes(&self) -> u64 {
        self.core.state().cache.held_bytes()
    }

    /// What the log has done and what it holds now, for monitoring. Never waits for the disk.
    pub fn counters(&self) -> Counters {
        self.core.counters()
    }

    /// The progress of the log: the numbers of the newest accepted, written and durable operation.
    /// Operations are numbered in the order in which they were accepted.
    pub fn watermarks(&self) -> Watermarks {
        self.core.state().progress.marks
    }

    /// The progress of one group: the numbers of its newest accepted, written and durable
    /// operation. All three are 0 once the group's removal is durable, or if it has had no operation
    /// since the log was opened.
    pub fn group_watermarks(&self, group: GroupNo) -> Watermarks {
        self.core.state().group_watermarks(group)
    }

    /// Waits until all operations up to `op` have reached the stage `mark`: accepted, written or
    /// durable. Returns `None` if [`FastLog::now`] reaches `deadline` first. `op` is a number from
    /// [`FastLog::watermarks`] or [`FastLog::group_watermarks`], or a higher one that is not
    /// assigned yet. If the operation `op` failed, this waits until a later operation has reached
    /// `mark`.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn wait_until(&self, op: OpNo, mark: Ack, deadline: Duration) -> Option<Result<(), Error>> {
        self.core.wait(None, Wait { op, mark, failure: &Arc::default(), deadline: Some(deadline) })
    }

    /// Calls `callback` once all operations up to `op` have reached `mark`, as [`Ticket::when`]
    /// does.
    pub fn when(
        &self,
        op: OpNo,
        mark: Ack,
        callback: impl FnOnce(Result<(), Error>) + Send + 'static,
    ) {
        self.core.watch(Watcher {
            op,
            mark,
            failure: Arc::default(),
            callback: Box::new(callback),
            only_wakes: false,
        });
    }

    /// The current time on the clock that deadlines use. It never goes backwards, even if the
    /// underlying clock does.
    pub fn now(&self) -> Duration {
        self.core.state().clock.now()
    }

    /// The index of a group's first entry. If the group has no entries, this is the index after the last
    /// compacted one. `None` if it has neither, or if there is no such group.
    ///
    /// Like every read, this sees a batch only once it is [visible](Promise::visible). It copies
    /// nothing, and never touches a file.
    pub fn first_index(&self, group: GroupNo) -> Option<LogIndex> {
        self.core.state().tables.group(group)?.first_index()
    }

    /// The index of a group's last entry. If the group has no entries, this is the last compacted
    /// index, and so it is less than [`FastLog::first_index`]. Otherwise as that function.
    pub fn last_index(&self, group: GroupNo) -> Option<LogIndex> {
        self.core.state().tables.group(group)?.last_index()
    }

    /// A group's state, without its entries; `None` if there is no such group. This copies every
    /// stable key, so it is meant for the start of a node.
    ///
    /// With disk first, the state lacks the batches that are accepted but not written yet, so do not
    /// build a batch from it. [`Batch::commit_index`], [`Batch::term_and_vote`],
    /// [`Batch::install_snapshot`] and [`Batch::clear`] need no read.
    pub fn state(&self, group: GroupNo) -> Option<LogState> {
        let (mut state, stable) = self.core.state().tables.group(group)?.state();
        state.stable = Arc::unwrap_or_clone(stable);
        Some(state)
    }

    /// The parts of [`FastLog::state`] that a node needs for each entry. The group need not exist yet.
    #[doc(hidden)]
    pub fn watch_position(&self, group: GroupNo) -> PositionWatch {
        self.core.state().tables.watch_position(group)
    }

    /// An empty part of the memory budget, for a cache of an adapter.
    #[doc(hidden)]
    pub fn memory_loan(&self) -> MemoryLoan {
        self.core.state().cache.new_loan()
    }

    /// The range of a group's entries; `None` if there are none.
    pub(crate) fn bounds(&self, group: GroupNo) -> Option<IndexRange> {
        self.core.state().tables.group(group)?.bounds
    }

    /// The value of one stable key.
    pub(crate) fn stable_value(&self, group: GroupNo, key: &[u8]) -> Option<SharedBytes> {
        Some(self.core.state().tables.group(group)?.keys().get(key)?.bytes.clone())
    }

    /// The stable keys that begin with `prefix`, without that prefix.
    pub(crate) fn stable_with_prefix(
        &self,
        group: GroupNo,
        prefix: &[u8],
    ) -> BTreeMap<Vec<u8>, SharedBytes> {
        let state = self.core.state();
        let Some(group) = state.tables.group(group) else { return BTreeMap::new() };
        let from_prefix = group.keys().range(prefix.to_vec()..);
        from_prefix
            .map_while(|(key, value)| {
                Some((key.strip_prefix(prefix)?.to_vec(), value.bytes.clone()))
            })
            .collect()
    }

    /// A group's part of [`Counters::live_bytes`]; 0 if there is no such group.
    pub fn live_bytes(&self, group: GroupNo) -> u64 {
        self.core.state().tables.live.of_group(group)
    }

    /// One entry, or `None` if it does not exist. Its payload may share memory with entries that
    /// were written together with it; see [`raftlog_model::SharedBytes::detached`].
    ///
    /// # Errors
    /// `Io`; `Fault` if the entry is damaged or its file is missing; `Gone` if the log removed it
    /// during the read.
    pub fn read(&self, group: GroupNo, index: LogIndex) -> Result<Option<Entry>, Error> {
        if let Some(entry) = self.core.entry_in_memory(group, index) {
            return Ok(Some(entry));
        }
        let reader = self.core.range_reader(group, IndexRange::single(index));
        match reader.and_then(|mut reader| reader.next_entry()) {
            Some(Ok(placed)) => Ok(Some(placed.entry)),
            Some(Err(error)) => Err(self.core.with_group(group, error)),
            None => Ok(None),
        }
    }

    /// The term of an entry, or of the last compacted one; `None` for every other index. Never
    /// touches a file.
    pub fn term(&self, group: GroupNo, index: LogIndex) -> Option<Term> {
        self.core.term(group, index)
    }

    /// The entries of `range` that are visible now, as one consistent view. The result is empty if
    /// there are none, and `None` if one of them is not in memory (see [`Options::memory`](crate::Options::memory)); use
    /// [`FastLog::entries`] then. Never touches a file. Payloads may share memory, as those of
    /// [`FastLog::read`] do.
    pub fn entries_in_memory(&self, group: GroupNo, range: IndexRange) -> Option<Vec<Entry>> {
        self.core.entries_in_memory(group, range)
    }

    /// Like [`FastLog::entries_in_memory`], for entries that are read only a few times. It takes the lock,
    /// but spares each append the work of keeping its entries readable without the lock.
    #[doc(hidden)]
    pub fn entries_under_lock(&self, group: GroupNo, range: IndexRange) -> Option<Vec<Entry>> {
        self.core.entries_under_lock(group, range)
    }

    /// Like [`FastLog::entries_under_lock`], but lends each entry to `visit`. It ends at the first entry that
    /// the group lacks, or that is not in memory. A write may fall between two entries.
    #[doc(hidden)]
    #[inline]
    pub fn visit_in_memory(
        &self,
        group: GroupNo,
        range: IndexRange,
        visit: impl FnMut(EntryRef<'_>) -> ControlFlow<()>,
    ) {
        self.core.visit_in_memory(group, range, visit);
    }

    /// Streams the entries of `range` that are visible now, in index order. Payloads may share
    /// memory, as those of [`FastLog::read`] do.
    ///
    /// Indexes that the group does not have are left out without an error, so the first entry may be
    /// later than `range` begins. The result is also empty if there is no such group.
    ///
    /// An entry that is truncated or purged during iteration may still be returned, or may yield
    /// `Gone`.
    ///
    /// # Errors
    /// Each item can be an error, as for [`FastLog::read`].
    pub fn entries(
        &self,
        group: GroupNo,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<PlacedEntry, Error>> + use<> {
        let mut reader = self.core.range_reader(group, range);
        let core = Arc::clone(&self.core);
        let entries = std::iter::from_fn(move || reader.as_mut()?.next_entry());
        entries.map(move |entry| entry.map_err(|error| core.with_group(group, error)))
    }

    /// Removes the segments that are mostly dead, after copying their live entries forward. If the
    /// log has an archive, the segments are copied there first. Before any segment is removed, the
    /// state of every group is written and synced, because the segments may hold the only record of
    /// that state. A purge that would free little more than it writes does nothing.
    ///
    /// # Errors
    /// `Io`, `Poisoned`; `Fault`, with group, index and file, if an entry to copy cannot be read.
    /// Segments that could not be copied or archived are kept. If the disk is still full afterwards,
    /// [`Error::is_full`] is true, and [`Counters::needed_by`] names the group to compact.
    pub fn purge(&self) -> Result<Purged, Error> {
        self.core.purge()
    }

    /// Leaves a [purge](FastLog::purge) to a thread of the log, and returns at once. With
    /// [`Stepping::Caller`](crate::Stepping::Caller), the next step does it. A log that is closed meanwhile ends it early.
    /// [`FastLog::purge_error`] has its error.
    ///
    /// # Errors
    /// `Poisoned`, also by an earlier purge; `Closed`.
    pub fn purge_in_background(&self) -> Result<(), Error> {
        self.core.request_purge()
    }

    /// Like [`FastLog::purge_in_background`], once the batches that are accepted now are written. An
    /// earlier purge would flush them, and would have to be repeated for each further compaction.
    ///
    /// # Errors
    /// As [`FastLog::purge_in_background`].
    #[doc(hidden)]
    pub fn purge_after_flush(&self) -> Result<(), Error> {
        self.core.request_purge_after_flush()
    }

    /// The error of the last purge, whichever thread ran it; `None` if it succeeded.
    pub fn purge_error(&self) -> Option<Error> {
        self.core.purge_error()
    }

    /// If less room is left than a quarter of a segment (at most 512 KiB), frees that much. If that
    /// takes a purge, a full purge follows in the background.
    ///
    /// # Errors
    /// `Io` if the disk stays full; `Poisoned`, `Closed`.
    #[doc(hidden)]
    pub fn purge_if_full(&self) -> Result<(), Error> {
        self.core.purge_if_full()
    }

    /// Does the work that is due in a log opened with [`Stepping::Caller`](crate::Stepping::Caller), such as flushes and
    /// syncs. Returns the time (see [`FastLog::now`]) at which to call this again, or `None` if no
    /// work is waiting. Submitting a batch in the meantime may make work due earlier.
    ///
    /// # Errors
    /// `Poisoned`.
    pub fn step(&self) -> Result<Option<Duration>, Error> {
        self.core.step()
    }

    /// Makes everything durable and records that the log ends here. All callbacks have run when this
    /// returns. If a callback closes the log, the remaining ones run after that callback.
    ///
    /// # Errors
    /// As [`FastLog::sync`]. After an error, the log may need recovery when it is next opened.
    pub fn close(self) -> Result<(), Error> {
        self.close_shared()
    }

    /// Like [`FastLog::close`], for a log that others may still hold. Their writes then fail with
    /// `Closed`.
    ///
    /// # Errors
    /// As [`FastLog::close`].
    #[doc(hidden)]
    pub fn close_shared(&self) -> Result<(), Error> {
        self.stop_threads();
        self.core.close(Closing::Seal).and(self.core.take_unreported())
    }

    fn stop_threads(&self) {
        // A thread may be running a callback that closes the log too, so the lock is released first.
        let threads = lock(&self.threads).take();
        drop(threads);
    }
}

impl fmt::Debug for FastLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("FastLog");
        fields.field("dir", &self.core.dir()).field("settings", &self.settings);
        fields.finish_non_exhaustive()
    }
}

impl Drop for FastLog {
    fn drop(&mut self) {
        self.stop_threads();
        let _waiting_callers_get_the_error = self.core.close(Closing::Drop);
    }
}
