//! Serves the callers that do not block: their operations are flushed and synced by the log's own
//! threads, and their callbacks are called afterwards.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Core, Locked};
use crate::error::Error;
use crate::options::Stepping;
use crate::policy::Ack;
use crate::running::chore::Chore;
use crate::running::group_commit::LATE;
use crate::running::state::{Receipt, State};
use crate::running::waiters::Role;
use crate::running::watchers::Watcher;
use crate::support::threads::{Condvar, current};

/// About the time that it takes to put a thread to sleep and to wake it up. A write to the page cache
/// takes a fraction of that.
const IMMINENT_POLL_MAX: Duration = Duration::from_micros(30);

/// The sleeping threads that have work because of a new watcher.
#[must_use]
pub(super) struct ThreadsToWake<'c>([Option<&'c Condvar>; 2]);

impl ThreadsToWake<'_> {
    pub(super) fn wake(self) {
        for sleeper in self.0.into_iter().flatten() {
            sleeper.notify_one();
        }
    }
}

impl Core {
    /// Adds a watcher. If its operation is already finished, this thread calls it, unless other
    /// callbacks come first.
    ///
    /// Returns whether the operation is about to finish: the log's thread is awake, and needs no sync.
    pub(crate) fn watch(&self, watcher: Watcher) -> bool {
        let mut state = self.state();
        let is_finished = watcher.outcome(&state.progress.marks).is_some();
        let needs_sync = watcher.mark == Ack::Durable;
        let is_callback = !watcher.only_wakes;
        let sleepers = self.add_watcher(&mut state, watcher);
        // This check catches earlier failures. If a sync fails later, the thread that ran the sync
        // calls the watcher.
        let broken = self.check_can_progress(&state).err();
        if is_finished || broken.is_some() {
            sleepers.wake();
            let own_callbacks = usize::from(is_callback);
            self.notify_with(state, broken.as_ref(), own_callbacks);
            return false;
        }
        let is_imminent =
            !needs_sync && state.chore_threads.is_flusher_polling && state.queue.flush_skips_sync();
        // Release the lock first, or the threads would wake up only to wait for it.
        drop(state);
        sleepers.wake();
        is_imminent
    }

    /// Yields the processor until `is_finished`, for at most [`IMMINENT_POLL_MAX`].
    pub(in crate::running) fn poll_briefly(&self, is_finished: impl Fn() -> bool) {
        let begun = self.clock.monotonic();
        let mut took = Duration::ZERO;
        while !is_finished() && took < IMMINENT_POLL_MAX {
            std::thread::yield_now();
            took = self.clock.monotonic().abs_diff(begun);
        }
        if took >= LATE {
            let mut state = self.state();
            let now = state.clock.now();
            let begun = now.saturating_sub(took);
            state.waiters.group_commit.record_yields(begun, begun, now);
        }
    }

    pub(super) fn add_watcher(&self, state: &mut State, watcher: Watcher) -> ThreadsToWake<'_> {
        state.record_waiter(watcher.op, watcher.mark);
        state.waiters.watchers.add(watcher);
        let flusher = self.thread_to_wake(state, Chore::Flush);
        let syncer = self.thread_to_wake(state, Chore::Sync);
        ThreadsToWake([flusher, syncer])
    }

    /// `Ok` if an operation is acknowledged, its error if it has failed, and `None` otherwise. The
    /// caller does not flush, so this wakes the flush thread if the operation is not written yet.
    pub(in crate::running) fn outcome(&self, receipt: &Receipt) -> Option<Result<(), Error>> {
        let mut state = self.state();
        state.record_waiter(receipt.op, receipt.ack);
        if receipt.op > state.progress.marks.written {
            self.wake_thread(&mut state, Chore::Flush);
        }
        state.progress.outcome(receipt.op, receipt.ack, &receipt.failure)
    }

    /// Called when a ticket is dropped that has not reported an outcome. If its operation is not written
    /// yet, a background thread will write it. The next `sync` or `close` reports its error.
    pub(in crate::running) fn abandon(&self, receipt: &Receipt) {
        let Receipt { op, ref failure, .. } = *receipt;
        let mut state = self.state();
        state.progress.abandon(op, failure);
        if op > state.progress.marks.written && failure.of(op).is_none() {
            self.wake_thread(&mut state, Chore::Flush);
        }
    }

    /// Wakes all waiting threads and calls the watchers of finished operations. If the log is
    /// closed or poisoned, all other watchers get the error `broken`.
    pub(super) fn notify(&self, state: Locked<'_>, broken: Option<&Error>) {
        self.notify_with(state, broken, 0);
    }

    /// A thread of the application runs only its `own_callbacks`, because a slow one must not hold up its write.
    fn notify_with(&self, mut state: Locked<'_>, broken: Option<&Error>, own_callbacks: usize) {
        if state.waiters.watchers.is_empty() && !state.waiters.deliveries.needs_thread() {
            self.wake(state);
            return;
        }
        let marks = state.progress.marks;
        let mut wakeups = state.waiters.watchers.take_finished(&marks, broken);
        for notification in wakeups.extract_if(.., |notification| !notification.only_wakes) {
            state.waiters.deliveries.ready.add(notification);
        }
        if !state.waiters.deliveries.ready.is_empty() {
            self.new_callbacks.fetch_add(1, Ordering::Relaxed);
        }
        let has_callbacks = state.waiters.deliveries.needs_thread();
        let runs_callbacks = has_callbacks
            && (state.chore_threads.caller_of_callbacks(current().id()).is_some()
                || state.waiters.deliveries.ready.len() <= own_callbacks
                || !self.has_flush_thread(&state));
        self.wake(state);
        for wakeup in wakeups {
            wakeup.deliver();
        }
        if runs_callbacks {
            self.run_callbacks(self.state());
        } else if has_callbacks {
            self.leave_callbacks_to_flush_thread();
        }
    }

    fn leave_callbacks_to_flush_thread(&self) {
        self.flush_wakeups.fetch_add(1, Ordering::Relaxed);
        self.chore_is_due.get(Chore::Flush).notify_one();
    }

    /// Runs the callbacks that are ready, unless a thread does that already. That may be this thread,
    /// further up in its stack.
    pub(super) fn run_callbacks<'c>(&'c self, mut state: Locked<'c>) {
        if !state.waiters.deliveries.needs_thread() {
            return;
        }
        let thread = current().id();
        state.waiters.deliveries.thread = Some(thread);
        if let Some(chore) = state.chore_threads.caller_of_callbacks(thread) {
            state.chore_threads.in_callbacks = Some((chore, state.clock.now()));
            self.wake_thread(&mut state, chore);
        }
        // They run without a lock in between, for which they would compete with the writers that they wake.
        let mut taken = std::mem::take(&mut state.waiters.deliveries.ready);
        // Callbacks may become ready as fast as they run, and this thread has its own work to return to.
        let mut share = taken.len();
        while !taken.is_empty() && (share > 0 || !self.has_flush_thread(&state)) {
            let seen = self.new_callbacks.load(Ordering::Relaxed);
            drop(state);
            while let Some(notification) = taken.take_first() {
                notification.deliver();
                share = share.saturating_sub(1);
                // A new callback may have to run before the remaining ones.
                if share == 0 || self.new_callbacks.load(Ordering::Relaxed) != seen {
                    break;
                }
            }
            state = self.state();
            while let Some(notification) = state.waiters.deliveries.ready.take_first() {
                taken.add(notification);
            }
        }
        state.waiters.deliveries.ready = taken;
        state.waiters.deliveries.thread = None;
        state.chore_threads.in_callbacks = None;
        if state.waiters.deliveries.needs_thread() {
            self.leave_callbacks_to_flush_thread();
        }
        if state.is_closed {
            self.wake(state);
        }
    }

    /// Whether the thread of [`Chore::Flush`] is still there to run the remaining callbacks.
    fn has_flush_thread(&self, state: &State) -> bool {
        self.stepping == Stepping::Thread
            && !state.chore_threads.are_stopping
            && self.check_open(state).is_ok()
    }

    /// Waits until the callbacks of a closed log have run, unless this thread is inside one of them.
    pub(super) fn wait_for_callbacks(&self) {
        let mut state = self.state();
        while state.waiters.deliveries.thread.is_some_and(|thread| thread != current().id()) {
            state = self.sleep(state, None, Role::Other);
        }
        self.run_callbacks(state);
    }

    /// Fails all unfinished watchers with `error`, and returns it.
    pub(super) fn notify_failure(&self, error: Error) -> Error {
        self.notify(self.state(), Some(&error));
        error
    }
}
