//! Serves the callers that do not block: their operations are flushed and synced by the log's own
//! threads, and their callbacks are called afterwards.

use super::{Core, Locked};
use crate::error::Error;
use crate::running::chore::Chore;
use crate::running::state::{Receipt, State};
use crate::running::watchers::Watcher;
use crate::support::threads::Condvar;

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
    /// Adds a watcher. If its operation is already finished, this thread calls it.
    pub(crate) fn watch(&self, watcher: Watcher) {
        let mut state = self.state();
        let is_finished = watcher.outcome(&state.progress.marks).is_some();
        let sleepers = self.add_watcher(&mut state, watcher);
        // This check catches earlier failures. If a sync fails later, the thread that ran the sync
        // calls the watcher.
        let broken = self.check_can_progress(&state).err();
        if is_finished || broken.is_some() {
            sleepers.wake();
            self.notify(state, broken.as_ref());
            return;
        }
        // Release the lock first, or the threads would wake up only to wait for it.
        drop(state);
        sleepers.wake();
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
    pub(super) fn notify(&self, mut state: Locked<'_>, broken: Option<&Error>) {
        if state.waiters.watchers.is_empty() {
            self.wake(state);
            return;
        }
        let marks = state.progress.marks;
        let finished = state.waiters.watchers.take_finished(&marks, broken);
        self.wake(state);
        for notification in finished {
            notification.deliver();
        }
    }

    /// Fails all unfinished watchers with `error`, and returns it.
    pub(super) fn notify_failure(&self, error: Error) -> Error {
        self.notify(self.state(), Some(&error));
        error
    }
}
