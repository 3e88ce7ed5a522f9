//! How a thread waits for an operation. If no other thread is flushing, the waiting thread flushes and
//! syncs for all waiters.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use super::chores::earlier;
use super::{Core, Locked};
use crate::error::Error;
use crate::options::Stepping;
use crate::policy::Ack;
use crate::running::chore::Chore;
use crate::running::progress::Failure;
use crate::running::state::State;
use crate::running::waiters::Role;
use crate::running::watchers::Watcher;
use crate::support::watermarks::OpNo;

/// A wait until `op` has reached `mark` or has failed.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'w> {
    pub(crate) op: OpNo,
    pub(crate) mark: Ack,
    pub(crate) failure: &'w Arc<Failure>,
    pub(crate) deadline: Option<Duration>,
}

/// What a waiting thread does next.
enum Action {
    /// The operation has reached its mark or has failed.
    Finish(Result<(), Error>),
    TimeOut,
    /// Leave the flush and the sync to the log's own threads, and sleep.
    Delegate,
    /// The operation is written, and only the sync is missing.
    Sync,
    Flush,
    /// Sleep until another thread has made progress, or until the given time.
    Sleep(Option<Duration>),
    /// The log has no threads, so sleep at most until the given time, and then do their work.
    RunChores(Duration),
}

impl Core {
    /// Whether `op` is known to be durable. The tickets of a pass are awaited one by one, after the same sync.
    #[inline]
    pub(crate) fn has_finished(&self, op: OpNo, failure: &Failure) -> bool {
        op.0 <= self.finished_op.load(Ordering::Acquire) && failure.of(op).is_none()
    }

    /// Returns the result of the operation, or `None` if the deadline comes first. `locked` is the
    /// state lock, if the caller holds it.
    #[inline(always)]
    pub(crate) fn wait<'c>(
        self: &'c Arc<Self>,
        mut locked: Option<Locked<'c>>,
        wait: Wait<'_>,
    ) -> Option<Result<(), Error>> {
        loop {
            let mut state = locked.take().unwrap_or_else(|| self.state());
            state.record_waiter(wait.op, wait.mark);
            if wait.mark == Ack::Accepted {
                // This thread will not flush, and the operation may have been a rider until now.
                self.wake_thread(&mut state, Chore::Flush);
            }
            // A caller without a ticket may wait for an operation that nobody has submitted yet.
            let is_accepted = wait.op <= state.progress.marks.accepted;
            let role = if is_accepted { Role::Submitter } else { Role::Other };
            match self.next_action(&mut state, wait) {
                Action::Finish(result) => {
                    let finished =
                        state.progress.marks.durable.min(state.gathering.last_before_pass());
                    self.finished_op.store(finished.0, Ordering::Release);
                    return Some(result);
                }
                Action::TimeOut => return None,
                Action::Delegate => {
                    self.delegate(&mut state, wait);
                    locked = Some(self.sleep(state, wait.deadline, role));
                }
                Action::Sync => {
                    drop(state);
                    match self.sync_written() {
                        // If the log was closed meanwhile, everything was synced or the error was
                        // recorded. The next iteration finds out which.
                        Ok(()) | Err(Error::Closed) => {}
                        Err(error) => return Some(Err(error)),
                    }
                }
                Action::Flush => {
                    if let Some(result) = self.flush_for(state, wait, is_accepted) {
                        return Some(result);
                    }
                }
                Action::Sleep(until) => locked = Some(self.sleep(state, until, role)),
                Action::RunChores(until) => self.sleep_and_run_chores(state, until),
            }
        }
    }

    #[inline(always)]
    fn next_action(&self, state: &mut State, wait: Wait<'_>) -> Action {
        if let Some(result) = state.progress.outcome(wait.op, wait.mark, wait.failure) {
            return Action::Finish(result);
        }
        if let Err(error) = self.check_can_progress(state) {
            return Action::Finish(Err(error));
        }
        if let Some(deadline) = wait.deadline {
            if state.clock.now() >= deadline {
                return Action::TimeOut;
            }
            // If this thread made the disk calls, a disk that hangs could block it beyond the deadline.
            // But a callback may be running on the very thread to which it would leave them.
            if self.stepping == Stepping::Thread && !state.waiters.deliveries.is_in_callback() {
                return Action::Delegate;
            }
        }
        if state.is_closed {
            // The closing thread makes the last flush and sync, and then wakes this thread.
            return Action::Sleep(wait.deadline);
        }
        if state.progress.marks.written >= wait.op {
            return Action::Sync;
        }
        let is_writer_free = state.writer.is_some();
        let flush_at = match state.queue.flush_due() {
            None => None,
            Some(due) if !due.is_zero() && due > state.clock.now() => Some(due),
            // The thread that has the writer wakes this one when it returns the writer.
            Some(_) if !is_writer_free => None,
            // Other threads may submit batches in a moment, and then this flush includes them.
            Some(_) => match state.group_commit_deadline() {
                None => return Action::Flush,
                until => until,
            },
        };
        match earlier(flush_at, wait.deadline) {
            Some(until) if self.stepping == Stepping::Caller && is_writer_free => {
                Action::RunChores(until)
            }
            until => Action::Sleep(until),
        }
    }

    /// Flushes the queue. Returns the result of the wait if the flush decides it, which saves taking the
    /// lock again. `is_accepted` tells whether the awaited operation is part of this flush.
    #[inline(always)]
    fn flush_for(
        &self,
        state: Locked<'_>,
        wait: Wait<'_>,
        is_accepted: bool,
    ) -> Option<Result<(), Error>> {
        match self.flush(state, Role::Submitter) {
            Ok(()) if is_accepted && wait.mark <= self.promise.flush_to => Some(Ok(())),
            // The batches were put back and may stay in the queue for a long time, so the caller gets
            // the error, unless its own batch was written.
            Err(error @ Error::Io(_)) if self.promise.is_memory_first() => {
                let outcome = self.state().progress.outcome(wait.op, wait.mark, wait.failure);
                Some(outcome.unwrap_or(Err(error)))
            }
            // A sync may still be missing, and an error may concern only later batches.
            _ => None,
        }
    }

    /// Adds a watcher, which tells the log's threads what to flush or sync. Its callback is empty,
    /// because any progress wakes the waiting thread anyway.
    fn delegate(&self, state: &mut State, wait: Wait<'_>) {
        let Wait { op, mark, failure, .. } = wait;
        if !state.waiters.watchers.has(op, mark) {
            let failure = Arc::clone(failure);
            let watcher =
                Watcher { op, mark, failure, callback: Box::new(|_| {}), only_wakes: true };
            self.add_watcher(state, watcher).wake();
        }
    }

    /// Sleeps until `until`, or until a flush or a sync is due, and then runs the chores.
    fn sleep_and_run_chores(self: &Arc<Self>, mut state: Locked<'_>, until: Duration) {
        let chore_due = earlier(self.due(&state, Chore::Flush), self.due(&state, Chore::Sync));
        let until = chore_due.map_or(until, |due| due.min(until));
        let time_left = until.saturating_sub(state.clock.now());
        drop(state);
        self.clock.sleep(time_left);
        let _reported_to_waiters = self.step();
    }

    /// Sleeps until operations have made progress, or until the time `until`. If the group commit
    /// advises it, a submitter polls instead. The caller must check again what it waits for.
    #[inline(never)]
    pub(super) fn sleep<'c>(
        &'c self,
        mut state: Locked<'c>,
        until: Option<Duration>,
        role: Role,
    ) -> Locked<'c> {
        let polls_until = match role {
            Role::Submitter => state.waiters.group_commit.polls_until(),
            Role::Other => None,
        };
        // Reading the clock takes time, so it is only read if it is needed.
        let needs_time = until.is_some() || polls_until.is_some();
        let now = if needs_time { state.clock.now() } else { Duration::ZERO };
        state.waiters.begin_wait(role);
        match polls_until {
            Some(polls_until) if now < polls_until => {
                let planned_end = until.map_or(polls_until, |until| until.min(polls_until));
                state = self.poll(state, &self.wakeups, planned_end.saturating_sub(now));
                let ended = state.clock.now();
                state.waiters.group_commit.record_poll(now, planned_end, ended);
            }
            _ => state = self.block(state, until.map(|until| until.saturating_sub(now))),
        }
        state.waiters.end_wait(role);
        state
    }

    /// Blocks until operations have made progress, for at most `timeout`.
    #[inline(always)]
    fn block<'c>(&'c self, mut state: Locked<'c>, timeout: Option<Duration>) -> Locked<'c> {
        state.waiters.sleepers += 1;
        state = match timeout {
            Some(timeout) => {
                let woken = self.progress_made.wait_timeout(state, timeout);
                woken.unwrap_or_else(PoisonError::into_inner).0
            }
            None => self.progress_made.wait(state).unwrap_or_else(PoisonError::into_inner),
        };
        state.waiters.sleepers -= 1;
        state
    }

    /// Releases the lock, and yields the processor until `signal` changes, for at most `timeout`.
    pub(super) fn poll<'c>(
        &'c self,
        state: Locked<'c>,
        signal: &AtomicU64,
        timeout: Duration,
    ) -> Locked<'c> {
        let seen = signal.load(Ordering::Relaxed);
        let begun = self.clock.monotonic();
        drop(state);
        while signal.load(Ordering::Relaxed) == seen
            && self.clock.monotonic().abs_diff(begun) < timeout
        {
            std::thread::yield_now();
        }
        self.state()
    }

    /// Wakes all waiting threads. Must be called after every change that they may wait for.
    pub(super) fn wake(&self, state: Locked<'_>) {
        let has_sleepers = state.waiters.sleepers > 0;
        let may_have_pollers = state.waiters.has_submitters();
        // Release the lock first, because the threads need it as soon as they wake up.
        drop(state);
        if may_have_pollers {
            self.wakeups.fetch_add(1, Ordering::Relaxed);
        }
        if has_sleepers {
            self.progress_made.notify_all();
        }
    }
}
