//! The core of a running log, which many threads share. One lock guards its [`State`]. No thread
//! holds this lock during a disk call.
//!
//! An operation is a batch that a caller submits. It is accepted, then written, then durable. Each
//! of these stages is called a mark ([`Ack`]). The thread that takes the [`Writer`] out of the
//! state writes the batches of all waiting threads; this is a flush. A watcher is a callback that
//! runs when an operation reaches a mark, and a chore is background work.
//!
//! The functions on the append path are inlined and rare cases are marked as cold, because the
//! processor often mispredicts jumps and returns after a system call.
//!
//! At level 1 with disk first, `FastLog::write` takes these steps:
//!
//! 1. The caller collects its entries in a batch. `Batch::append` encodes them in their on-disk
//!    form.
//! 2. `Core::accept` locks the state. `State::accept` validates the batch against all previously
//!    accepted batches. `Tail::add` assigns the batch its position and completes its frame headers.
//! 3. One of the calling threads takes the writer out of the state (`Core::take_writer`), together
//!    with all waiting batches. The other threads wait in `Core::wait`.
//! 4. The thread with the writer unlocks the state. `Writer::write` writes all batches and then
//!    syncs once.
//! 5. The same thread locks the state again and makes the entries visible to readers
//!    (`State::record_flush`). It then releases the writer and wakes the other threads.

mod chores;
mod memory;
mod presence;
mod purge;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use crate::counters::Counters;
use crate::error::Error;
use crate::files::archive::Archive;
use crate::files::directory::Files;
use crate::files::syncs::Syncs;
use crate::format::{FramePlace, GroupNo, LogUid, Settings};
use crate::options::{Memory, Options, Stepping};
use crate::policy::{Ack, Durability, Promise};
use crate::read::block::Block;
use crate::read::cache::{FrameCache, load_uncompacted};
use crate::read::range::{Lookup, RangeReader, Source};
use crate::read::runs::Runs;
use crate::running::core::chores::{Chores, earlier};
use crate::running::core::purge::Purges;
use crate::running::open::Opened;
use crate::running::state::{Failure, Receipt, State};
use crate::running::ticket::Ticket;
use crate::running::watchers::Watcher;
use crate::support::monotonic_clock::MonotonicClock;
use crate::support::threads::{Condvar, Mutex, MutexGuard, lock};
use crate::support::watermarks::OpNo;
use crate::tables::batch::Batch;
use crate::tables::groups::Group;
use crate::tables::index::{Chunk, Span};
use crate::write::spare::Spares;
use crate::write::tail::Accepted;
use crate::write::writer::Writer;
use raftlog_model::{GroupId, IndexRange, IoError, LogIndex};
use raftlog_vfs::Clock;

pub(crate) use crate::running::core::chores::{Chore, Threads};

/// How many groups [`Core::each_group`] visits before it releases the lock for other threads.
const GROUPS_AT_ONCE: usize = 1000;

pub(crate) struct Core {
    state: Mutex<State>,
    runs: Arc<Runs>,
    /// Wakes the threads that wait for operations to make progress.
    progress: Condvar,
    /// Incremented whenever operations make progress, provided that some thread is waiting for its
    /// own batch. Polling threads watch this counter without taking the lock.
    wakeups: AtomicU64,
    /// Wakes the log's own threads.
    chores: Chores,
    syncs: Arc<Syncs>,
    spares: Arc<Spares>,
    files: Arc<Files>,
    pub(crate) uid: LogUid,
    clock: Arc<dyn Clock>,
    pub(crate) promise: Promise,
    level: Durability,
    stepping: Stepping,
    memory: Memory,
    purges: Mutex<Purges>,
    /// Gets a copy of each segment before a purge removes it.
    pub(crate) archive: Mutex<Option<Arc<dyn Archive>>>,
}

type Locked<'c> = MutexGuard<'c, State>;

/// The right to write to the log. [`Core::return_writer`] gives the writer back.
struct WriterGuard<'c> {
    core: &'c Core,
    writer: Option<Box<Writer>>,
}

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        // The writer was not given back, so the thread has panicked. The batches that it was
        // writing may be lost.
        if let Some(writer) = self.writer.take() {
            let why = std::io::Error::other("a thread panicked while it had the writer");
            let error = self.core.syncs.poison(IoError::new("write", &self.core.files.dir, why));
            self.core.state().writer = Some(writer);
            self.core.notify_failure(error);
        }
    }
}

impl Core {
    /// Returns the core, how many bytes were loaded into the frame cache, and how long that took.
    pub(crate) fn new(
        opened: Opened,
        clock: Arc<dyn Clock>,
        options: &Options,
    ) -> (Core, u64, Duration) {
        let (writer, Settings { level, strategy, flush, .. }) = (&opened.writer, opened.settings);
        let promise = Promise::of(level, strategy, flush, options.queue_entries);
        let (files, uid) = (Arc::clone(&writer.files), writer.uid);
        let (syncs, spares) = (Arc::clone(&writer.syncs), Arc::clone(&writer.spares));
        let mut time = MonotonicClock::new(Arc::clone(&clock));
        let begun = time.now();
        let mut cache = FrameCache::new(options.memory, writer.end().place);
        if let Memory::Eager { budget_bytes } = options.memory {
            let blocks = load_uncompacted(&files, uid, &opened.tables, budget_bytes);
            blocks.into_iter().for_each(|block| cache.insert(block));
        }
        let (loaded_bytes, took) = (cache.held_bytes(), time.now().saturating_sub(begun));
        let core = Core {
            purges: Mutex::new(Purges::new(writer)),
            runs: cache.runs(),
            state: Mutex::new(State::new(opened, cache, time, promise, options)),
            progress: Condvar::new(),
            wakeups: AtomicU64::new(0),
            chores: Chores::default(),
            syncs,
            spares,
            files,
            uid,
            clock,
            promise,
            level,
            stepping: options.stepping,
            memory: options.memory,
            archive: Mutex::new(None),
        };
        (core, loaded_bytes, took)
    }

    pub(crate) fn state(&self) -> Locked<'_> {
        lock(&self.state)
    }

    /// Calls `visit` for every group, ascending by number. Releases the lock from time to time.
    pub(crate) fn each_group<E>(
        &self,
        mut visit: impl FnMut(GroupNo, &Group) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut next = GroupNo(0);
        loop {
            let state = self.state();
            let groups = state.tables.groups.iter_from(next).take(GROUPS_AT_ONCE);
            let mut following = None;
            for (number, group) in groups {
                visit(number, group)?;
                following = number.0.checked_add(1);
            }
            let Some(following) = following else { return Ok(()) };
            next = GroupNo(following);
        }
    }

    pub(crate) fn range_reader(
        self: &Arc<Self>,
        group: GroupNo,
        range: IndexRange,
    ) -> Option<RangeReader> {
        let bounds = self.state().tables.group(group)?.bounds?;
        let lookup = Arc::<Core>::clone(self);
        let source = Source { files: Arc::clone(&self.files), lookup, uid: self.uid, live: true };
        Some(RangeReader::new(source, group, bounds.intersection(range)?))
    }

    /// Names the group in an error that reports damage to its entries.
    #[cold]
    pub(crate) fn with_group(&self, group: GroupNo, mut error: Error) -> Error {
        if let Error::Fault(fault) = &mut error {
            fault.group = self.state().tables.group(group).map(|group| group.id.clone());
        }
        error
    }

    pub(crate) fn create_group(
        self: &Arc<Self>,
        id: &GroupId,
        schema: Option<&str>,
        note: &[u8],
    ) -> Result<(GroupNo, Ticket), Error> {
        let group = self.state().reserve_group(id)?;
        let mut batch = Batch::new();
        batch.name_group(group, id, schema, note)?;
        Ok((group, self.submit(batch)?))
    }

    pub(crate) fn counters(&self) -> Counters {
        let counters = Counters { free_bytes: self.files.free_bytes(), ..self.state().counters() };
        self.files.meter.as_ref().map_or(counters, |meter| meter.complete(counters))
    }

    /// Accepts a batch. If too much data is already queued, flushes the queue first.
    #[inline(always)]
    fn accept(
        self: &Arc<Self>,
        batch: &mut Batch,
        may_ride: bool,
    ) -> Result<(Locked<'_>, Receipt), Error> {
        self.measure_before(batch);
        let mut state = self.state();
        self.check_open(&state)?;
        let receipt = if state.pauses == 0 && state.has_room(batch) {
            state.accept(batch, may_ride)?
        } else {
            let receipt = self.accept_with_room(state, batch, may_ride)?;
            state = self.state();
            receipt
        };
        Ok((state, receipt))
    }

    /// Releases the lock after a batch was accepted for which the caller does not wait. With memory
    /// first, no later wait is to be expected, so a background thread has to flush the batch.
    #[inline(always)]
    fn leave_to_background(&self, mut state: Locked<'_>) {
        if self.promise.visible == Ack::Accepted {
            let sleeper = self.thread_to_wake(&mut state, Chore::Flush);
            // Release the lock first, or the thread would wake up only to wait for it.
            drop(state);
            sleeper.into_iter().for_each(Condvar::notify_one);
        }
    }

    /// Accepts the batch once the queue and the disk have room for it.
    #[cold]
    fn accept_with_room<'c>(
        self: &'c Arc<Self>,
        mut state: Locked<'c>,
        batch: &mut Batch,
        may_ride: bool,
    ) -> Result<Receipt, Error> {
        loop {
            if let Some(receipt) = self.accept_after_flush(state, batch, may_ride)? {
                return Ok(receipt);
            }
            state = self.state();
            if state.must_wait_to_check_size(batch) {
                continue;
            }
            let demand = state.demand(batch);
            state.check_state_size(demand)?;
            drop(state);
            let found = self.find_room(demand);
            state = self.state();
            match found {
                Err(error) if error.is_full() && state.fits_in_reserve(demand) => {}
                found => found?,
            }
        }
    }

    /// Waits until no other thread has paused submissions, flushes to make room in the queue, and
    /// accepts the batch. `None` if the disk has no room for it.
    fn accept_after_flush<'c>(
        &'c self,
        mut state: Locked<'c>,
        batch: &mut Batch,
        may_ride: bool,
    ) -> Result<Option<Receipt>, Error> {
        let (mut guard, mut has_paused) = (None, false);
        let made_room = loop {
            if let Err(error) = self.check_open(&state) {
                break Err(error);
            }
            let others_pause = state.pauses > u32::from(has_paused);
            if !others_pause {
                if state.has_room(batch) {
                    break Ok(());
                }
                // The pause keeps other threads from submitting batches before this one. Otherwise
                // small batches could overtake a large one forever.
                state.pauses = 1;
                has_paused = true;
                guard = self.take_writer(&mut state);
                if let Some(guard) = &mut guard {
                    let (after, flushed) = self.flush_with(state, guard, 0);
                    state = after;
                    break flushed;
                }
            }
            state = self.sleep(state, None, true);
        };
        // If the flush of earlier batches has failed, this batch must not follow them.
        let receipt = made_room.and_then(|()| {
            state.fits_on_disk(batch).then(|| state.accept(batch, may_ride)).transpose()
        });
        state.pauses -= u32::from(has_paused);
        match guard {
            Some(guard) => self.return_writer(state, guard),
            None if has_paused => self.wake(state),
            None => {}
        }
        receipt
    }

    pub(crate) fn submit(self: &Arc<Self>, mut batch: Batch) -> Result<Ticket, Error> {
        let (state, receipt) = self.accept(&mut batch, true)?;
        Ok(self.ticket(state, &batch, receipt))
    }

    pub(crate) fn try_submit(
        self: &Arc<Self>,
        mut batch: Batch,
    ) -> Result<Result<Ticket, Batch>, Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        if state.pauses > 0 {
            return Ok(Err(batch));
        }
        if !state.has_room(&batch) {
            // The caller will try again, and should not have to wait out the flush interval.
            state.hurry();
            self.wake_thread(&mut state, Chore::Flush);
            if state.fits_on_disk(&batch) || state.must_wait_to_check_size(&batch) {
                return Ok(Err(batch));
            }
            let demand = state.demand(&batch);
            state.check_state_size(demand)?;
            if state.wanted_room.is_none_or(|it| it.room_bytes() < demand.room_bytes()) {
                state.wanted_room = Some(demand);
            }
            self.wake_thread(&mut state, Chore::Space);
            return match &state.refusal_of_appends {
                Some(error) if !state.fits_in_reserve(demand) => Err(error.clone()),
                _ => Ok(Err(batch)),
            };
        }
        let receipt = state.accept(&mut batch, true)?;
        Ok(Ok(self.ticket(state, &batch, receipt)))
    }

    /// The ticket of a batch that was just accepted.
    fn ticket(self: &Arc<Self>, mut state: Locked<'_>, batch: &Batch, receipt: Receipt) -> Ticket {
        let Receipt { op, ack, failure, rides } = receipt;
        if batch.removes_entries() {
            state.submitted_removal = state.submitted_removal.max(op);
        }
        self.leave_to_background(state);
        Ticket { core: Arc::clone(self), op, ack, failure, rides, reports_error: false.into() }
    }

    #[inline]
    pub(crate) fn write(self: &Arc<Self>, mut batch: Batch) -> Result<(), Error> {
        let (mut state, Receipt { op, ack, failure, .. }) = self.accept(&mut batch, false)?;
        if ack == Ack::Accepted {
            self.leave_to_background(state);
            return Ok(());
        }
        if self.promise.visible == Ack::Accepted {
            // This thread may wait for other writers, but the age of unflushed entries is limited.
            self.wake_thread(&mut state, Chore::Flush);
        }
        // Without a deadline, this never returns `None`.
        self.wait(Some(state), op, ack, &failure, None).unwrap_or(Err(Error::Closed))
    }

    /// Waits until `op` has reached `mark` or has failed; returns `None` if `deadline` comes first.
    /// If no other thread is flushing, this thread flushes for all waiters, and syncs if `mark`
    /// requires it. `locked` is the state lock, if the caller holds it.
    #[inline(always)]
    pub(crate) fn wait<'c>(
        self: &'c Arc<Self>,
        mut locked: Option<Locked<'c>>,
        op: OpNo,
        mark: Ack,
        failure: &Arc<Failure>,
        deadline: Option<Duration>,
    ) -> Option<Result<(), Error>> {
        // With a deadline, the log's own threads flush and sync. If this thread did it, a disk that
        // hangs could block it beyond the deadline.
        let delegates = self.stepping == Stepping::Thread && deadline.is_some();
        loop {
            let mut state = locked.take().unwrap_or_else(|| self.state());
            state.record_waiter(op, mark);
            if mark == Ack::Accepted {
                // This thread will not flush, and the operation may have been a rider until now.
                self.wake_thread(&mut state, Chore::Flush);
            }
            if let Some(known) = state.reached(op, mark, failure) {
                return Some(known);
            }
            // A closed or failed log makes no more progress.
            if let Err(error) = self.check_open(&state) {
                return Some(Err(error));
            }
            if deadline.is_some_and(|deadline| state.clock.now() >= deadline) {
                return None;
            }
            // A caller without a ticket may wait for an operation that nobody has submitted yet.
            let has_batch = op <= state.marks.accepted;
            if delegates {
                // The watcher tells the log's threads what to flush or sync. Its callback is empty,
                // because any progress wakes this thread anyway.
                if !state.watchers.has(op, mark) {
                    let (failure, callback) = (Arc::clone(failure), Box::new(|_| {}));
                    self.add_watcher(&mut state, Watcher { op, mark, failure, callback })
                        .for_each(Condvar::notify_one);
                }
                locked = Some(self.sleep(state, deadline, has_batch));
                continue;
            }
            if state.marks.written >= op {
                // Only the sync that `mark` requires is missing.
                drop(state);
                match self.sync_written() {
                    // If the log was closed meanwhile, everything was synced or the error was
                    // recorded. The next iteration finds out which.
                    Ok(()) | Err(Error::Closed) => continue,
                    Err(error) => return Some(Err(error)),
                }
            }
            let due = state.flush_due();
            let is_due = due.is_some_and(|due| due.is_zero() || due <= state.clock.now());
            let mut until = due.filter(|_| !is_due);
            if is_due && state.writer.is_some() {
                // Other threads may submit batches in a moment, and then this flush includes them.
                until = state.batches_deadline();
                if until.is_none() {
                    match self.flush(state, 1) {
                        Ok(()) if has_batch && mark <= self.promise.flush_to => {
                            return Some(Ok(()));
                        }
                        // The batches were put back, and may wait for a long time.
                        Err(error @ Error::Io(_)) if self.promise.visible == Ack::Accepted => {
                            let reached = self.state().reached(op, mark, failure);
                            return reached.or(Some(Err(error)));
                        }
                        // After an error, the next iteration finds out whether `op` is affected.
                        _ => continue,
                    }
                }
            }
            locked = match earlier(until, deadline) {
                // If the log has no threads, the waiting thread does their work.
                Some(until) if self.stepping == Stepping::Caller && state.writer.is_some() => {
                    let due =
                        earlier(self.due(&state, Chore::Flush), self.due(&state, Chore::Sync));
                    let until = due.map_or(until, |due| due.min(until));
                    let left = until.saturating_sub(state.clock.now());
                    drop(state);
                    self.clock.sleep(left);
                    let _reported_to_waiters = self.step();
                    None
                }
                until => Some(self.sleep(state, until, has_batch)),
            };
        }
    }

    /// Sleeps until operations have made progress, or until the time `until`. `has_batch` is set if
    /// the thread waits for its own batch, and so will probably submit another one.
    #[inline(never)]
    fn sleep<'c>(
        &'c self,
        mut state: Locked<'c>,
        until: Option<Duration>,
        has_batch: bool,
    ) -> Locked<'c> {
        let polls_until = state.group_commit.polls_until().filter(|_| has_batch);
        let now = if until.or(polls_until).is_some() { state.clock.now() } else { Duration::ZERO };
        state.waiting_submitters += usize::from(has_batch);
        if let Some(end) = polls_until.filter(|end| now < *end) {
            let end = until.map_or(end, |until| until.min(end));
            state = self.poll(state, end.saturating_sub(now));
            let ended = state.clock.now();
            state.group_commit.record_poll(now, end, ended);
        } else {
            state.sleepers += 1;
            state = match until {
                Some(until) => {
                    let woken = self.progress.wait_timeout(state, until.saturating_sub(now));
                    woken.unwrap_or_else(PoisonError::into_inner).0
                }
                None => self.progress.wait(state).unwrap_or_else(PoisonError::into_inner),
            };
            state.sleepers -= 1;
        }
        state.waiting_submitters -= usize::from(has_batch);
        state
    }

    /// Yields the processor until operations have made progress, for at most `timeout`.
    fn poll<'c>(&'c self, state: Locked<'c>, timeout: Duration) -> Locked<'c> {
        let (seen, begun) = (self.wakeups.load(Ordering::Relaxed), self.clock.monotonic());
        drop(state);
        while self.wakeups.load(Ordering::Relaxed) == seen
            && self.clock.monotonic().abs_diff(begun) < timeout
        {
            std::thread::yield_now();
        }
        self.state()
    }

    fn check_open(&self, state: &State) -> Result<(), Error> {
        if state.closed { Err(Error::Closed) } else { self.syncs.check() }
    }

    pub(crate) fn watch(&self, watcher: Watcher) {
        let mut state = self.state();
        let is_finished = state.reached(watcher.op, watcher.mark, &watcher.failure).is_some();
        let sleepers = self.add_watcher(&mut state, watcher);
        // The check below catches earlier failures. If a sync fails later, the thread that ran the
        // sync calls the watcher.
        let broken = self.check_open(&state).err();
        if is_finished || broken.is_some() {
            sleepers.for_each(Condvar::notify_one);
            return self.notify(state, broken.as_ref());
        }
        // Release the lock first, or the threads would wake up only to wait for it.
        drop(state);
        sleepers.for_each(Condvar::notify_one);
    }

    /// Returns the threads that the caller must wake.
    fn add_watcher<'c>(
        &'c self,
        state: &mut State,
        watcher: Watcher,
    ) -> impl Iterator<Item = &'c Condvar> + use<'c> {
        state.record_waiter(watcher.op, watcher.mark);
        state.watchers.add(watcher);
        [Chore::Flush, Chore::Sync]
            .map(|chore| self.thread_to_wake(state, chore))
            .into_iter()
            .flatten()
    }

    /// Like [`State::reached`]. The caller does not flush, so this wakes the flush thread if the
    /// operation is not written yet.
    pub(crate) fn outcome(
        &self,
        op: OpNo,
        mark: Ack,
        failure: &Failure,
    ) -> Option<Result<(), Error>> {
        let mut state = self.state();
        state.record_waiter(op, mark);
        if op > state.marks.written {
            self.wake_thread(&mut state, Chore::Flush);
        }
        state.reached(op, mark, failure)
    }

    /// Called when the ticket of `op` is dropped. If `op` is not written yet, a background thread
    /// will write it. Unless the ticket has reported an error, the log keeps the error of `op` for
    /// the next `sync` or `close`.
    pub(crate) fn abandon(&self, op: OpNo, failure: &Failure, is_reported: bool) {
        let mut state = self.state();
        match failure.of(op) {
            Some(error) if !is_reported => state.unreported = Some(error.clone()),
            None if op > state.marks.written => {
                if !is_reported {
                    state.abandoned = state.abandoned.max(op);
                }
                self.wake_thread(&mut state, Chore::Flush);
            }
            _ => {}
        }
    }

    /// Wakes all waiting threads. Must be called after every change that they may wait for.
    fn wake(&self, state: Locked<'_>) {
        let (has_sleepers, has_submitters) = (state.sleepers > 0, state.waiting_submitters > 0);
        // Release the lock first, because the threads need it as soon as they wake up.
        drop(state);
        if has_submitters {
            self.wakeups.fetch_add(1, Ordering::Relaxed);
        }
        if has_sleepers {
            self.progress.notify_all();
        }
    }

    /// Wakes all waiting threads and calls the watchers of finished operations. If the log is
    /// closed or poisoned, all other watchers get the error `broken`.
    fn notify(&self, mut state: Locked<'_>, broken: Option<&Error>) {
        if state.watchers.is_empty() {
            return self.wake(state);
        }
        let notifications = state.notifications(broken);
        self.wake(state);
        notifications.into_iter().for_each(|(callback, result)| callback(result));
    }

    /// Fails all unfinished watchers with `error`, and returns it.
    fn notify_failure(&self, error: Error) -> Error {
        self.notify(self.state(), Some(&error));
        error
    }

    /// Takes the writer, unless another thread has it.
    fn take_writer(&self, state: &mut State) -> Option<WriterGuard<'_>> {
        let writer = state.writer.take()?;
        Some(WriterGuard { core: self, writer: Some(writer) })
    }

    /// Waits for the writer and takes it. Submissions are paused meanwhile, or other threads could
    /// keep the writer busy forever.
    fn wait_for_writer(&self) -> (Locked<'_>, WriterGuard<'_>) {
        let mut state = self.state();
        state.pauses += 1;
        loop {
            if let Some(guard) = self.take_writer(&mut state) {
                state.pauses -= 1;
                return (state, guard);
            }
            state = self.sleep(state, None, false);
        }
    }

    /// Gives the writer back and calls the watchers of finished operations.
    fn return_writer(&self, mut state: Locked<'_>, mut guard: WriterGuard<'_>) {
        state.writer = guard.writer.take();
        if !state.watchers.is_empty() || self.promise.visible == Ack::Accepted {
            self.wake_thread(&mut state, Chore::Flush);
        }
        self.wake_thread(&mut state, Chore::Sync);
        self.notify(state, self.syncs.check().err().as_ref());
    }

    /// Writes all accepted batches, and syncs them if the mode or one of the batches requires it.
    /// `waiting` is 1 if the calling thread waits for one of these batches, otherwise 0. It is
    /// needed because `State::waiting_submitters` does not count this thread.
    #[inline(always)]
    fn flush(&self, mut state: Locked<'_>, waiting: usize) -> Result<(), Error> {
        let Some(mut guard) = self.take_writer(&mut state) else { return Ok(()) };
        let (state, flushed) = self.flush_with(state, &mut guard, waiting);
        self.return_writer(state, guard);
        flushed
    }

    /// Like [`Core::flush`], but the calling thread already has the writer.
    #[inline(always)]
    fn flush_with<'c>(
        &'c self,
        mut state: Locked<'c>,
        guard: &mut WriterGuard<'_>,
        waiting: usize,
    ) -> (Locked<'c>, Result<(), Error>) {
        let Some(writer) = &mut guard.writer else { return (state, Ok(())) };
        let skips_sync = state.flush_skips_sync();
        let (mut taken, needs) = (state.take_waiting(), state.needs());
        let needs_sync = |accepted: &Accepted| accepted.ack == Ack::Durable;
        let durably =
            (self.promise.flush_to == Ack::Durable && !skips_sync) || taken.iter().any(needs_sync);
        let durably = durably && !taken.is_empty();
        let begun = if durably { state.clock.now() } else { Duration::ZERO };
        drop(state);
        let (done, mut flushed) = writer.write(begun, &taken, durably);
        let needs_spare = writer.request_spare();
        let flushed_bytes = taken.iter().map(|accepted| accepted.bytes.len() as u64).sum();
        let is_sound = flushed_bytes > 0 && !matches!(flushed, Err(Error::Poisoned { .. }));
        let room = is_sound.then(|| writer.watch_room(needs, flushed_bytes)).flatten();
        let mut puts_back = false;
        if let (Err(error @ Error::Io(cause)), Ack::Accepted) = (&flushed, self.promise.visible)
            && taken.last().is_some_and(|last| last.op > OpNo(0))
        {
            // These batches were already acknowledged, so the log cannot continue without them.
            puts_back = error.is_full() || writer.lacks_file;
            if !puts_back {
                flushed = Err(self.syncs.poison(Arc::clone(cause)));
            }
        }
        let mut state = self.state();
        let reached = if durably { Ack::Durable } else { Ack::Written };
        if let Err(error) = state.record_flush(&taken, done, reached) {
            flushed = flushed.and(Err(error));
        }
        match &flushed {
            Ok(()) => {}
            Err(_) if puts_back => state.put_back(taken.split_off(done)),
            Err(error) => state.fail_batches(error, writer.tail()),
        }
        room.into_iter().for_each(|room| state.record_room(room, needs));
        if durably {
            let (ended, threads) = (state.clock.now(), state.waiting_submitters + waiting);
            let took = ended.saturating_sub(begun);
            writer.record_time(took);
            state.group_commit.record_flush(threads, ended, took);
        }
        if needs_spare {
            self.wake_thread(&mut state, Chore::Space);
        }
        let to_free = state.keep_for_reuse(taken, waiting > 0);
        if !to_free.is_empty() {
            // Freeing this memory takes time, so the lock is released first.
            drop(state);
            drop(to_free);
            state = self.state();
        }
        (state, flushed)
    }

    /// Syncs everything that was written. Other threads can write meanwhile.
    fn sync_written(&self) -> Result<(), Error> {
        let mut state = self.state();
        if state.closed {
            return Err(Error::Closed);
        }
        let (op, now) = state.begin_sync();
        let entries = state.counted.written_entries;
        drop(state);
        let mut synced = self.syncs.sync(now);
        if self.level == Durability::Low {
            // The sync point is a record on disk that tells recovery how far the log is synced.
            // This durability level writes it here. The other levels write it when the log is idle.
            synced = synced.and_then(|()| self.syncs.write_sync_point());
        }
        synced.map_err(|error| self.notify_failure(error))?;
        let mut state = self.state();
        state.record_sync(op);
        state.counted.synced_entries = state.counted.synced_entries.max(entries);
        self.notify(state, None);
        Ok(())
    }

    /// Writes all batches that are accepted now.
    fn flush_all(&self) -> Result<(), Error> {
        let (state, mut guard) = self.wait_for_writer();
        let (state, flushed) = self.flush_with(state, &mut guard, 0);
        self.return_writer(state, guard);
        flushed
    }

    pub(crate) fn sync(&self) -> Result<(), Error> {
        self.flush_all()?;
        self.sync_written()
    }

    /// Writes all accepted batches if possible, and accepts no more. If `seals` is set, also syncs
    /// the batches, whatever the durability level, and records that the log ends here.
    pub(crate) fn close(&self, seals: bool) -> Result<(), Error> {
        // A purge must not touch the files once another process can open them.
        let _no_purge = self.wait_for_purge();
        let (mut state, mut guard) = self.wait_for_writer();
        if std::mem::replace(&mut state.closed, true) {
            self.return_writer(state, guard);
            return Ok(());
        }
        let (mut state, flushed) = self.flush_with(state, &mut guard, 0);
        if let (Err(error), Some(writer)) = (&flushed, &guard.writer) {
            // Batches that were put back must not be written once another process can have the log.
            state.fail_batches(error, writer.tail());
        }
        let now = state.clock.now();
        drop(state);
        // Earlier batches must be synced even if this flush failed, for example on a full disk.
        let ended = match &mut guard.writer {
            Some(writer) if seals && self.syncs.check().is_ok() => writer.seal(now, false),
            // This is the last chance to sync the log.
            Some(_) if self.level != Durability::Low && self.syncs.check().is_ok() => {
                self.syncs.sync(now).and_then(|()| self.syncs.write_sync_point())
            }
            _ => Ok(()),
        };
        let ended = flushed.and(ended).and_then(|()| self.check_segments());
        self.syncs.close();
        let mut state = self.state();
        if ended.is_ok() && self.syncs.written() <= self.syncs.durable() {
            let written = state.marks.written;
            state.record_sync(written);
        }
        // From now on, other processes can open the store.
        drop(state.lock.take());
        state.writer = guard.writer.take();
        self.notify(state, Some(&Error::Closed));
        ended
    }
}

impl Lookup for Core {
    fn chunk(&self, group: GroupNo, index: LogIndex) -> Option<Arc<Chunk>> {
        self.state().tables.chunk(group, index)
    }

    fn was_only_moved(&self, group: GroupNo, index: LogIndex, old: FramePlace) -> bool {
        self.state().tables.group(group).is_some_and(|group| group.was_only_moved(index, old))
    }

    fn was_replaced(&self, group: GroupNo, index: LogIndex, old: &Span) -> bool {
        self.state().tables.group(group).is_none_or(|group| group.was_replaced(index, old))
    }

    fn knows_all_purges(&self) -> bool {
        true
    }

    fn block(&self, place: FramePlace) -> Option<Block> {
        if self.memory == Memory::Index && self.promise.visible != Ack::Accepted {
            return None;
        }
        self.state().cache.find(place).cloned()
    }

    fn loads_frames(&self) -> bool {
        matches!(self.memory, Memory::Lazy { .. })
    }

    fn request_load(&self, place: FramePlace, len: u64) {
        let mut state = self.state();
        if state.cache.request_load(place, len) {
            self.wake_thread(&mut state, Chore::Load);
        }
    }
}
