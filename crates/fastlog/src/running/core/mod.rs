//! [`Core`]: the part of a running log that takes the lock, waits, and makes the disk calls. The
//! handle of a log, its tickets and its background threads all share one core.

mod accept;
mod chores;
mod flush;
mod metrics;
mod presence;
mod purge;
mod reads;
mod wait;
mod watch;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use crossbeam_utils::CachePadded;

use self::purge::Purges;
use crate::archive::Archive;
use crate::counters::Counters;
use crate::error::Error;
use crate::files::directory::Files;
use crate::files::syncs::Syncs;
use crate::format::{GroupNo, LogUid, Settings};
use crate::options::{Memory, Options, Stepping};
use crate::policy::{Durability, Promise};
use crate::read::cache::{FrameCache, load_uncompacted};
use crate::read::runs::Runs;
use crate::reports::RecoveryReport;
use crate::running::chore::PerChore;
use crate::running::open::Opened;
use crate::running::state::State;
use crate::running::waiters::Role;
use crate::support::monotonic_clock::MonotonicClock;
use crate::support::threads::{Condvar, Mutex, MutexGuard, lock};
use crate::tables::groups::Group;
use crate::write::spare::Spares;
use crate::write::writer::Writer;
use raftlog_vfs::Clock;

pub(crate) use self::chores::Threads;
pub(crate) use self::wait::Wait;

/// How many groups [`Core::each_group`] visits before it releases the lock for other threads.
const GROUPS_AT_ONCE: usize = 1000;

pub(crate) struct Core {
    state: Mutex<State>,
    runs: Arc<Runs>,
    /// Wakes the threads that wait for operations to make progress.
    progress_made: Condvar,
    /// Incremented whenever operations make progress, provided that some thread is waiting for its
    /// own batch. Polling threads watch this counter without taking the lock.
    wakeups: CachePadded<AtomicU64>,
    /// Like `wakeups`, for the thread of [`Chore::Flush`](crate::running::chore::Chore::Flush).
    flush_wakeups: CachePadded<AtomicU64>,
    /// Incremented when callbacks become ready. The thread that runs callbacks watches it.
    new_callbacks: CachePadded<AtomicU64>,
    /// A wait for this operation or an earlier one has nothing to do, and so needs no lock.
    finished_op: CachePadded<AtomicU64>,
    /// Wakes the log's own threads.
    chore_is_due: PerChore<Condvar>,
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

/// How a log is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Closing {
    /// Syncs everything, whatever the durability level, and records that the log ends here.
    Seal,
    /// Syncs only if the durability level requires it. The next start recovers the log.
    Drop,
}

impl Core {
    /// With [`Memory::Eager`], this loads the entries, and records that in `report`.
    pub(crate) fn new(
        opened: Opened,
        clock: Arc<dyn Clock>,
        options: &Options,
        report: &mut RecoveryReport,
    ) -> Core {
        let writer = &opened.writer;
        let Settings { level, strategy, flush, .. } = opened.settings;
        let promise = Promise::of(level, strategy, flush, options.queue_entries);
        let mut time = MonotonicClock::new(Arc::clone(&clock));
        let load_begun = time.now();
        let mut cache = FrameCache::new(options.memory, writer.end().place);
        if let Memory::Eager { budget_bytes } = options.memory {
            for block in load_uncompacted(&writer.files, writer.uid, &opened.tables, budget_bytes) {
                cache.insert(block);
            }
        }
        report.loaded_bytes = cache.held_bytes();
        report.load = time.now().saturating_sub(load_begun);
        Core {
            runs: cache.runs(),
            progress_made: Condvar::new(),
            wakeups: CachePadded::default(),
            flush_wakeups: CachePadded::default(),
            new_callbacks: CachePadded::default(),
            finished_op: CachePadded::default(),
            chore_is_due: PerChore::default(),
            syncs: Arc::clone(&writer.syncs),
            spares: Arc::clone(&writer.spares),
            files: Arc::clone(&writer.files),
            uid: writer.uid,
            clock,
            promise,
            level,
            stepping: options.stepping,
            memory: options.memory,
            purges: Mutex::new(Purges::new(writer)),
            archive: Mutex::new(None),
            state: Mutex::new(State::new(opened, cache, time, promise, options)),
        }
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.files.dir
    }

    pub(crate) fn state(&self) -> Locked<'_> {
        lock(&self.state)
    }

    /// Calls `visit` for every group, ascending by number. Releases the lock from time to time.
    pub(crate) fn each_group(&self, mut visit: impl FnMut(GroupNo, &Group)) {
        let mut next = Some(GroupNo(0));
        while let Some(first) = next.take() {
            let state = self.state();
            for (number, group) in state.tables.groups.iter_from(first).take(GROUPS_AT_ONCE) {
                visit(number, group);
                next = number.0.checked_add(1).map(GroupNo);
            }
        }
    }

    pub(crate) fn counters(&self) -> Counters {
        let counters = Counters { free_bytes: self.files.free_bytes(), ..self.state().counters() };
        self.files.meter.as_ref().map_or(counters, |meter| meter.complete(counters))
    }

    /// Returns the error of an operation whose ticket was dropped before it could report it, once.
    pub(crate) fn take_unreported(&self) -> Result<(), Error> {
        self.state().progress.unreported.take().map_or(Ok(()), Err)
    }

    /// Fails if the log is closed or poisoned.
    fn check_open(&self, state: &State) -> Result<(), Error> {
        if state.is_closed { Err(Error::Closed) } else { self.syncs.check() }
    }

    /// Fails if no operation can reach another mark. Unlike [`Core::check_open`], this succeeds while
    /// [`Core::close`] still flushes and syncs, which ends when it releases the lock on the files.
    fn check_can_progress(&self, state: &State) -> Result<(), Error> {
        if state.lock.is_none() { Err(Error::Closed) } else { self.syncs.check() }
    }

    /// Writes all accepted batches if possible, and accepts no more.
    pub(crate) fn close(&self, closing: Closing) -> Result<(), Error> {
        // A purge must not touch the files once another process can open them.
        let no_purge = self.wait_for_purge();
        let (mut state, mut guard) = self.wait_for_writer();
        if state.is_closed {
            self.return_writer(state, guard);
            return Ok(());
        }
        state.is_closed = true;
        let (mut state, flushed) = self.flush_with(state, &mut guard, Role::Other);
        if let Err(error) = &flushed
            && let Some(writer) = &guard.writer
        {
            // Batches that were put back must not be written once another process can have the log.
            state.fail_batches(error, writer.tail());
        }
        let now = state.clock.now();
        drop(state);
        // Earlier batches must be synced even if this flush failed, for example on a full disk.
        let synced = match &mut guard.writer {
            Some(writer) => self.sync_for_close(writer, closing, now),
            None => Ok(()),
        };
        let synced = synced.and_then(|()| self.check_segments());
        self.syncs.close();

        let mut state = self.state();
        let is_intact = synced.is_ok() && self.syncs.check().is_ok();
        if is_intact && self.syncs.written() <= self.syncs.durable() {
            let written = state.progress.marks.written;
            state.record_sync(written);
        }
        // From now on, other processes can open the store.
        drop(state.lock.take());
        state.writer = guard.writer.take();
        self.notify(state, Some(&Error::Closed));
        self.report_metrics();
        // A callback on another thread may be waiting for its turn to purge.
        drop(no_purge);
        self.wait_for_callbacks();
        flushed.and(synced)
    }

    fn sync_for_close(
        &self,
        writer: &mut Writer,
        closing: Closing,
        now: Duration,
    ) -> Result<(), Error> {
        if self.syncs.check().is_err() {
            // A poisoned log must not sync again. Its last flush has reported the error.
            return Ok(());
        }
        match closing {
            Closing::Seal => writer.seal(now, false),
            Closing::Drop if self.level == Durability::Low => Ok(()),
            // No background thread will sync the log later.
            Closing::Drop => {
                self.syncs.sync(now)?;
                self.syncs.write_sync_point()
            }
        }
    }
}
