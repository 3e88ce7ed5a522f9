//! The data that threads share under one lock, and the steps of an operation that change several of
//! its parts: accepting a batch, and recording its flush, its sync or its failure.
//!
//! Readers see an operation once it has reached the mark [`Promise::visible`]. At that moment it is
//! applied to the tables.

mod admission;
mod room;

use std::sync::Arc;
use std::time::Duration;

use crate::counters::Counters;
use crate::error::{ApplyError, Error};
use crate::files::directory::Files;
use crate::files::syncs::{REST_AFTER, Syncs};
use crate::format::{FRAMES_OFFSET, FramePlace, GroupNo, Payload};
use crate::options::{Options, Stepping};
use crate::policy::{Ack, Promise};
use crate::read::cache::FrameCache;
use crate::running::callback_commit::{CallbackCommit, PreviousBatch};
use crate::running::chore::ChoreThreads;
use crate::running::disk_space::{DiskSpace, FixedSizes};
use crate::running::gathering::Gathering;
use crate::running::group_commit::GroupCommit;
use crate::running::hold::Hold;
use crate::running::open::Opened;
use crate::running::pending::{Context, PendingGroups};
use crate::running::progress::{Failure, Progress};
use crate::running::queue::{Amount, Queue};
use crate::running::segments::Segments;
use crate::running::waiters::Waiters;
use crate::support::monotonic_clock::MonotonicClock;
use crate::support::threads::ThreadId;
use crate::support::watermarks::{OpNo, Watermarks};
use crate::tables::batch::Batch;
use crate::tables::groups::Tables;
use crate::write::disk::{Copies, Needs};
use crate::write::reserve::{Claim, Reserve, Shares};
use crate::write::space::Space;
use crate::write::tail::{Accepted, Tail, check_size};
use crate::write::writer::Writer;
use raftlog_vfs::Held;
use raftlog_vfs::os::processors;

/// How a caller has submitted a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Submission {
    /// The caller waits for the acknowledgement at once, so the batch is never a rider.
    Blocking,
    /// The caller gets a ticket, and may never wait.
    WithTicket,
    /// Like `WithTicket`, and the batch causes no flush for a while; see [`Hold`].
    Held,
    /// Like `WithTicket`, and the batch may be one of a pass; see [`Gathering`].
    Gathered,
}

/// What a caller needs to wait for the batch that it has submitted.
#[derive(Clone)]
pub(crate) struct Receipt {
    pub(super) op: OpNo,
    /// The mark at which the batch is acknowledged.
    pub(super) ack: Ack,
    pub(super) failure: Arc<Failure>,
    /// Whether the batch was accepted as a rider. The log must then learn of each waiter.
    pub(super) rides: bool,
}

/// Who purges, and what the last purge has left to report.
#[derive(Default)]
pub(super) struct Purging {
    /// The thread that is purging.
    pub(super) thread: Option<ThreadId>,
    /// Whether the log's own thread is to purge.
    pub(super) is_wanted: bool,
    /// Until this operation is written, each flush requests a purge.
    pub(super) wanted_after: Option<OpNo>,
    /// The error of the last purge.
    pub(super) error: Option<Error>,
    /// The last operation with a ticket that removes entries; see [`State::purge_must_flush`].
    pub(super) submitted_removal: OpNo,
}

pub(crate) struct State {
    promise: Promise,
    files: Arc<Files>,
    syncs: Arc<Syncs>,
    pub(crate) clock: MonotonicClock,
    /// What readers see.
    pub(crate) tables: Tables,
    pub(crate) cache: FrameCache,
    pub(crate) pending: PendingGroups,
    pub(super) queue: Queue,
    pub(crate) gathering: Gathering,
    /// The end of the last batch that was accepted.
    pub(crate) tail: Tail,
    /// `None` while a thread has taken the writer. That thread writes the batches of all waiting
    /// threads.
    pub(crate) writer: Option<Box<Writer>>,
    pub(crate) progress: Progress,
    pub(crate) waiters: Waiters,
    pub(crate) segments: Segments,
    pub(super) space: DiskSpace,
    pub(super) purging: Purging,
    pub(crate) chore_threads: ChoreThreads,
    /// The counts of flushes, entries and purges; see [`State::counters`].
    pub(super) counted: Counters,
    pub(super) is_closed: bool,
    /// Keeps other processes from opening the log.
    pub(super) lock: Option<Box<dyn Held>>,
}

impl State {
    pub(super) fn new(
        opened: Opened,
        cache: FrameCache,
        mut clock: MonotonicClock,
        promise: Promise,
        options: &Options,
    ) -> State {
        let Opened { mut writer, mut tables, segments, settings, lock, .. } = opened;
        tables.begin_counting();
        let segments = Segments::new(segments, writer.end());
        let space = measure_space(&mut writer, &tables, &segments, settings.segment_bytes);
        let adapts_to_writers = options.follow_load && options.stepping == Stepping::Thread;
        let group_commit = GroupCommit::new(if adapts_to_writers { processors() } else { None });
        // Below level 1, a flush has no sync to share.
        let waits_for_callbacks = adapts_to_writers && promise.flush_to == Ack::Durable;
        let callback_commit = waits_for_callbacks.then(CallbackCommit::default);
        State {
            promise,
            files: Arc::clone(&writer.files),
            syncs: Arc::clone(&writer.syncs),
            progress: Progress::new(clock.now()),
            clock,
            pending: PendingGroups::new(&tables, options),
            tables,
            cache,
            queue: Queue::new(promise, &settings, options),
            gathering: Gathering::default(),
            tail: writer.tail(),
            writer: Some(Box::new(writer)),
            waiters: Waiters::new(group_commit, callback_commit),
            segments,
            space,
            purging: Purging::default(),
            chore_threads: ChoreThreads::default(),
            counted: Counters::default(),
            is_closed: false,
            lock: Some(lock),
        }
    }

    /// The last operation that readers see.
    pub(super) fn last_visible(&self) -> OpNo {
        self.progress.marks.at(self.promise.visible)
    }

    pub(crate) fn group_watermarks(&self, group: GroupNo) -> Watermarks {
        self.pending.watermarks(group, &self.progress.marks)
    }

    /// All counters except the free space, and the number and the time of the syncs.
    pub(super) fn counters(&self) -> Counters {
        let unwritten = self.queue.unwritten();
        Counters {
            queued_entries: unwritten.entries,
            queued_bytes: unwritten.bytes,
            segments: self.segments.files(),
            log_bytes: self.segments.total_bytes,
            live_bytes: self.tables.live.total,
            state_bytes: self.tables.state_bytes,
            reserve_bytes: self.space.room.reserve_bytes,
            is_full: self.space.room.is_full,
            ..self.counted
        }
    }

    /// Whether [`State::accept`] can decide about a batch now, without a flush or a purge first.
    #[inline(always)]
    pub(super) fn is_ready_for(&self, batch: &Batch) -> bool {
        !self.must_wait_to_check_size(batch)
            && self.queue.has_room_for(batch)
            && self.fits_on_disk(batch)
            && !self.pending.must_wait_for_tables(batch, &self.tables, self.last_visible())
    }

    /// Checks a batch, assigns it an operation number and a position in the log, and queues it. In
    /// memory-first mode, also makes the batch visible to readers.
    ///
    /// # Errors
    /// `Refused`, or `Io` if the state would be too large (nothing was changed); `Poisoned` if the
    /// batch cannot be applied.
    pub(super) fn accept(
        &mut self,
        batch: &mut Batch,
        submission: Submission,
    ) -> Result<Receipt, Error> {
        if batch.has_deferred() {
            *batch = self.tables.complete(batch)?;
        }
        let demand = self.demand(batch);
        self.check_state_size(demand).inspect_err(|error| self.record_rejected(batch, error))?;
        let op = OpNo(self.progress.marks.accepted.0 + 1);
        let context = Context {
            tables: &self.tables,
            op,
            visible: self.last_visible(),
            durable: self.progress.marks.durable,
        };
        let checked = self.pending.check(batch, &context)?;
        self.pending.record_accepted(batch, op, &self.progress.current_and_next_watermarks());
        self.progress.marks.accepted = op;
        self.space.take_room(demand, self.segments.total_bytes);

        let is_memory_first = self.promise.is_memory_first();
        let only_moves_commits = !checked.changes_more_than_commits && !batch.is_empty();
        let rides = only_moves_commits && submission != Submission::Blocking;
        let mut amount = Amount::of(batch);
        if rides {
            // Riders must not take the room of entries in the queue. Their memory limits them.
            amount.entries = 0;
            amount.riders = 1;
        }
        if !is_memory_first {
            amount.growth_bytes = demand.growth_bytes;
        }

        let ack = self.promise.ack_of(batch.entries, checked.is_vote);
        let claim = match demand.claim {
            // These entries are acknowledged before the write can find the disk full.
            Claim::Append if is_memory_first => Claim::Compaction,
            claim => claim,
        };
        let is_joined =
            demand.claim == Claim::Append && self.join_with_last(batch, op, ack, claim)?;
        if is_joined {
            self.queue.record_joined(amount);
        } else {
            let placed = self.place(std::mem::take(&mut batch.payload));
            let accepted = Accepted { op, ack, entries: batch.entries, rides, claim, ..placed };
            self.enqueue(accepted, amount)?;
        }
        if !rides {
            self.count_for_callback_commit(batch, op);
        }
        self.update_hold(op, submission, rides);

        if ack > self.promise.ack {
            // A vote, for example, is acknowledged at a later mark than is usual in this mode. It
            // should not also wait for the flush interval.
            self.queue.hurry();
        }
        // A watcher may have been added before its operation was submitted.
        if let Some(mark) = self.waiters.watchers.mark_of(op) {
            self.record_waiter(op, mark);
        }
        Ok(Receipt { op, ack, failure: Arc::clone(&self.progress.failure), rides })
    }

    /// Adds an append to the last queued batch, if [`Tail::join`] can. Returns whether it did.
    #[inline(always)]
    fn join_with_last(
        &mut self,
        batch: &mut Batch,
        op: OpNo,
        ack: Ack,
        claim: Claim,
    ) -> Result<bool, Error> {
        let Some(last) = self.queue.last_append(ack, claim) else { return Ok(false) };
        if !self.tail.may_join(last, &batch.payload) {
            return Ok(false);
        }
        let is_visible = self.promise.is_memory_first();
        let earlier_frames = last.frames();
        if is_visible {
            self.cache.pop();
        }
        let is_joined = self.tail.join(last, &mut batch.payload, &self.syncs);
        if is_visible {
            self.cache.push(last.place, &last.bytes);
        }
        if !is_joined {
            return Ok(false);
        }
        last.op = op;
        last.entries += batch.entries;
        if is_visible {
            let applied = last.apply_from(earlier_frames, &mut self.tables);
            self.publish(applied)?;
        }
        Ok(true)
    }

    #[inline(always)]
    fn update_hold(&mut self, op: OpNo, submission: Submission, rides: bool) {
        match submission {
            Submission::Held => self.queue.hold.add(self.clock.now()),
            _ if rides => {}
            Submission::Gathered => {
                let now = self.clock.now();
                match self.gathering.record_batch(op, now) {
                    Some(pause) => self.queue.hold.gather(now, pause),
                    None => self.queue.hold = Hold::Released,
                }
            }
            Submission::Blocking | Submission::WithTicket => self.queue.hold = Hold::Released,
        }
    }

    #[inline(always)]
    fn enqueue(&mut self, accepted: Accepted, amount: Amount) -> Result<(), Error> {
        if accepted.place.offset == FRAMES_OFFSET {
            self.space.reduce_room(self.space.segment_overhead_bytes());
        }
        if self.promise.is_memory_first() {
            self.make_visible(&accepted)?;
        }
        self.queue.push(accepted, amount, &mut self.clock);
        Ok(())
    }

    /// A batch for several groups has one writer, so it counts only for its first group.
    #[inline(always)]
    fn count_for_callback_commit(&mut self, batch: &Batch, op: OpNo) {
        let Some(commit) = &mut self.waiters.callback_commit else { return };
        let Some(effect) = batch.effects.as_slice().first() else { return };
        let previous_op = self.pending.replace_leading_op(effect.group, op);
        let previous = if previous_op > self.progress.flushing {
            PreviousBatch::Queued
        } else if previous_op > self.progress.marks.written {
            PreviousBatch::InFlight
        } else {
            PreviousBatch::Written
        };
        commit.record_batch(previous, || self.clock.now());
    }

    /// Accepts a base or the copies of a purge, and returns the place of that batch. The queue must be
    /// empty, and stay so until the batch is written. The batch is not an operation, and takes effect
    /// when it is written, in every mode.
    pub(super) fn accept_from_purge(
        &mut self,
        payload: Payload,
        claim: Claim,
    ) -> Result<FramePlace, Error> {
        check_size(&payload)?;
        let mut accepted = self.place(payload);
        accepted.claim = claim;
        let place = accepted.place;
        self.queue.push(accepted, Amount::default(), &mut self.clock);
        Ok(place)
    }

    /// Assigns a batch its position at the end of the log.
    #[inline(always)]
    fn place(&mut self, payload: Payload) -> Accepted {
        self.tail.add(payload, &self.syncs, self.queue.take_reusable())
    }

    #[inline(always)]
    fn make_visible(&mut self, accepted: &Accepted) -> Result<(), Error> {
        if self.promise.is_memory_first() || self.cache.keeps_written() {
            self.cache.push(accepted.place, &accepted.bytes);
        }
        // A base only repeats the current state. An operation gets this claim only with memory first,
        // and only after it was made visible.
        if accepted.claim == Claim::Base {
            return Ok(());
        }
        let applied = accepted.apply(&mut self.tables);
        self.publish(applied)
    }

    /// Shows the batch that was just `applied` to those who read without the lock.
    #[inline(always)]
    fn publish(&mut self, applied: Result<(), ApplyError>) -> Result<(), Error> {
        if self.tables.edits.is_some() {
            self.cache.follow_edits(&mut self.tables);
        }
        self.tables.publish_positions();
        applied.map_err(|_| self.syncs.apply_failed())
    }

    /// Records that somebody waits for `op` to reach `mark`.
    #[inline]
    pub(super) fn record_waiter(&mut self, op: OpNo, mark: Ack) {
        self.gathering.record_wait(op, || self.clock.now());
        if self.progress.is_queued(op) {
            self.queue.record_waiter(op, mark);
        }
    }

    /// The time until which a due flush should wait for more batches; `None` to flush now.
    pub(crate) fn group_commit_deadline(&mut self) -> Option<Duration> {
        let batches = self.queue.ordinary_batches();
        let until = self.waiters.group_commit.wait_for_batches_until(batches)?;
        if self.clock.now() < until { Some(until) } else { None }
    }

    /// When the log's own thread is to flush: zero means now, and `None` means that the queue is empty.
    pub(super) fn background_flush_due(&self) -> Option<Duration> {
        let due = self.queue.flush_due()?.max(self.queue.retry_at);
        let Some(commit) = self.waiters.active_callback_commit() else { return Some(due) };
        let Some(mut until) = commit.delays_flush_until() else { return Some(due) };
        if self.promise.is_memory_first() {
            // The promise lets an entry wait for one flush before its own begins, and no longer.
            until = until.min(self.queue.oldest_accepted_at.saturating_add(commit.longest));
        }
        Some(due.max(until))
    }

    /// The time until which the log's own thread polls for batches instead of sleeping.
    pub(super) fn background_flush_polls_until(&self) -> Option<Duration> {
        if self.writer.is_none() || !self.waiters.group_commit.flusher_may_poll() {
            return None;
        }
        self.waiters.active_callback_commit()?.polls_until()
    }

    /// Whether a purge must flush first. This is so in two cases: the caller of the purge may have
    /// submitted a compaction that is not visible yet, or batches are queued and no other thread is
    /// about to flush them. Held batches stay in the queue, unless the purge has something to write.
    pub(super) fn purge_must_flush(&self) -> bool {
        let has_unseen_removal = self.purging.submitted_removal > self.last_visible();
        let nobody_flushes = self.writer.is_some() && !self.waiters.has_submitters();
        has_unseen_removal || (nobody_flushes && !self.queue.is_empty() && !self.queue.is_held())
    }

    /// Takes all queued batches to flush them.
    pub(super) fn take_queued(&mut self) -> Vec<Accepted> {
        if self.queue.flush_skips_sync() {
            self.progress.skipped_sync_at = self.clock.now();
        }
        if let Some(commit) = &mut self.waiters.callback_commit {
            commit.begin_flush();
        }
        self.progress.flushing = self.progress.marks.accepted;
        self.queue.take()
    }

    /// Records the result of a flush: the first `written_count` of the batches that it has `taken` are
    /// in the log, and have reached the mark `reached`. If that is not all of them, the caller must
    /// [put the others back](State::put_back) or [fail them](State::fail_batches).
    pub(super) fn record_flush(
        &mut self,
        taken: &[Accepted],
        written_count: usize,
        reached: Ack,
    ) -> Result<(), Error> {
        let written = taken.get(..written_count).unwrap_or(taken);
        for batch in written {
            let is_visible_already = self.promise.is_memory_first() && batch.is_operation();
            if !is_visible_already {
                self.make_visible(batch)?;
            }
        }
        self.record_written_bytes(written);
        let last_op = written.iter().map(|batch| batch.op).max().unwrap_or_default();
        self.progress.marks.written = self.progress.marks.written.max(last_op);
        if reached == Ack::Durable {
            self.record_sync(last_op);
        }
        if written.len() == taken.len() {
            self.queue.end_flush();
        }
        if self.queue.is_empty() {
            self.pending.forget_names();
        }
        Ok(())
    }

    /// Tells the cache, the segments and the counters about the batches of one flush.
    #[inline(always)]
    fn record_written_bytes(&mut self, written: &[Accepted]) {
        let Some(last) = written.last() else { return };
        self.cache.record_written(&mut self.tables, written.len(), last.end.place);
        self.counted.flushes += 1;
        if !last.bytes.is_empty() {
            self.segments.newest_header = last.place;
        }
        for in_segment in written.chunk_by(|one, next| one.place.segment == next.place.segment) {
            if let Some(last_in_segment) = in_segment.last() {
                self.segments.extend_to(last_in_segment.end);
            }
        }
        for batch in written {
            let bytes = batch.bytes.len() as u64;
            self.counted.written_entries += u64::from(batch.entries);
            self.counted.written_bytes += bytes;
            let has_copies = !batch.is_operation() && batch.claim == Claim::Compaction;
            if has_copies {
                self.counted.copied_bytes += bytes;
                self.space.copies.written_bytes += bytes;
            }
        }
    }

    /// Puts batches that could not be written back at the head of the queue.
    #[cold]
    pub(super) fn put_back(&mut self, batches: Vec<Accepted>) {
        self.progress.flushing = self.progress.marks.written;
        self.queue.put_back(batches, self.clock.now());
    }

    /// Reports `error` to all batches that were taken but not written. The queued batches fail too,
    /// because they build on those. The next batch is placed at `tail`.
    #[cold]
    pub(super) fn fail_batches(&mut self, error: &Error, tail: Tail) {
        self.progress.fail_unwritten(error);
        self.waiters.watchers.record_failure();
        drop(self.take_queued());
        self.queue.end_flush();
        self.tail = tail;
        self.pending.forget_failed(self.progress.marks.written, &self.tables);
    }

    /// Records that `batch` has failed with `error` before it was accepted. Another thread may build on it
    /// just as on an accepted one.
    #[cold]
    pub(super) fn record_rejected(&mut self, batch: &Batch, error: &Error) {
        if self.promise.is_memory_first() || !matches!(error, Error::Io(_)) {
            return;
        }
        let completed = if batch.has_deferred() { self.tables.complete(batch).ok() } else { None };
        self.pending.record_rejected(completed.as_ref().unwrap_or(batch), &self.tables);
    }

    /// When to sync what is written: zero means now, and `None` means that no sync is planned. The
    /// time may be in the past.
    pub(super) fn sync_due(&self) -> Option<Duration> {
        let Watermarks { written, durable, .. } = self.progress.marks;
        if durable >= written {
            return None;
        }
        let is_awaited = self.waiters.watchers.first(Ack::Durable).is_some_and(|op| op <= written);
        if is_awaited {
            return Some(Duration::ZERO);
        }
        if self.promise.flush_to == Ack::Durable {
            // At level 1, only a flush of commit indexes skips its sync. The next ordinary flush syncs
            // them too, so they need a sync of their own only once the log is at rest.
            let is_idle = self.queue.ordinary_batches() == 0 && self.writer.is_some();
            if !is_idle {
                return None;
            }
            return Some(self.progress.skipped_sync_at.saturating_add(REST_AFTER));
        }
        let interval = self.promise.sync_interval?;
        Some(self.progress.synced_at.saturating_add(interval))
    }

    /// Whether commit indexes have waited for their sync until the log is at rest.
    pub(super) fn has_rested(&self, now: Duration) -> bool {
        self.promise.flush_to == Ack::Durable
            && now >= self.progress.skipped_sync_at.saturating_add(REST_AFTER)
    }

    /// Records that all operations up to `op` are durable.
    pub(crate) fn record_sync(&mut self, op: OpNo) {
        let marks = &mut self.progress.marks;
        marks.durable = marks.durable.max(op);
        if op >= marks.written {
            self.counted.synced_entries = self.counted.written_entries;
        }
        self.pending.forget_removed(marks.durable, &self.tables);
    }
}

/// Gives the writer its reserve if the disk can fill up, and measures the room for the first time.
fn measure_space(
    writer: &mut Writer,
    tables: &Tables,
    segments: &Segments,
    segment_bytes: u64,
) -> DiskSpace {
    if writer.files.vfs.can_fill_up() || writer.files.limit.is_some() {
        let reserve = Reserve::open(Arc::clone(&writer.files));
        writer.space = Some(Space::new(reserve, segment_bytes));
    }
    let disk_bytes = writer.files.disk_bytes().unwrap_or(u64::MAX);
    let margin = Shares::margin_for(segment_bytes, disk_bytes);
    let shares = Shares::new(margin, tables.groups.len() as u64, tables.state_bytes, disk_bytes);
    let room = writer.measure_room(Needs {
        shares,
        log_bytes: segments.total_bytes,
        largest_segment_bytes: segments.largest_bytes,
        base_bytes: tables.state_bytes,
        copies: Copies::default(),
    });
    // A log that is too large for its limit must be able to purge. That happens if the limit is new or
    // lower, or if an earlier release has let a large value take the reserve.
    if let Some(limit) = &writer.files.limit
        && !limit.has_room(room.reserve_bytes, shares.kept_from(Claim::Vote))
    {
        limit.lift();
    }
    DiskSpace::new(FixedSizes { disk_bytes, segment_bytes, margin }, room)
}
