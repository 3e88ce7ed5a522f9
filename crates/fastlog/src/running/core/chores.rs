//! Runs the background work of a log. With [`Stepping::Caller`] there are no threads, and the caller
//! runs the chores with `FastLog::step`.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::Core;
use crate::error::Error;
use crate::options::{Memory, Options, Stepping};
use crate::read::cache::load;
use crate::running::chore::Chore;
use crate::running::state::State;
use crate::running::waiters::Role;
use crate::support::threads::{Condvar, current};
use raftlog_model::IoError;

/// The longest that a thread sleeps before it looks for work again. Some work relies on this: the
/// flush of a ticket that nobody waits for, the sync point of an idle log, and the checks of the files.
const SLEEP_MAX: Duration = Duration::from_millis(100);
/// While the log is dormant, only the thread that checks the files wakes up, and only this often.
const DORMANT_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The other threads then sleep until they are woken.
const DORMANT_SLEEP: Duration = Duration::from_hours(24);

/// The earlier of two times; `None` means never.
pub(super) fn earlier(one: Option<Duration>, other: Option<Duration>) -> Option<Duration> {
    [one, other].into_iter().flatten().min()
}

impl Core {
    /// Runs the chores that are due, and returns when the next one is.
    pub(crate) fn step(self: &Arc<Self>) -> Result<Option<Duration>, Error> {
        let synced = self.flush_if_due().and_then(|()| self.sync_if_due());
        self.report_metrics();
        let mut due = synced?;
        // If the log has background threads, creating segments and loading frames is left to those
        // threads.
        if self.stepping == Stepping::Caller {
            self.manage_space()?;
            self.load_missed_frames();
        }
        let mut state = self.state();
        for chore in Chore::ALL {
            due = earlier(due, self.due(&state, chore));
        }
        let now = state.clock.now();
        Ok(due.map(|due| due.max(now)))
    }

    /// Runs a chore if it is due.
    fn work(self: &Arc<Self>, chore: Chore) -> Result<(), Error> {
        match chore {
            Chore::Flush => self.flush_if_due(),
            Chore::Sync => {
                self.report_metrics();
                self.sync_if_due().map(drop)
            }
            Chore::Space => self.manage_space(),
            Chore::Load => {
                self.load_missed_frames();
                Ok(())
            }
        }
    }

    fn flush_if_due(&self) -> Result<(), Error> {
        let mut state = self.state();
        let now = state.clock.now();
        if !self.is_due(&state, Chore::Flush, now) {
            return Ok(());
        }
        state.queue.release_lone_riders();
        match self.flush(state, Role::Other) {
            Err(error @ Error::Poisoned { .. }) => Err(error),
            // Other errors do not stop the log. The callers of the failed batches get them.
            _ => Ok(()),
        }
    }

    /// Syncs if that is due. Once the log is idle, also writes a sync point, which is a record of how
    /// far the log is durable. Returns when the next sync point is due, which [`Core::due`] does not
    /// take into account.
    fn sync_if_due(&self) -> Result<Option<Duration>, Error> {
        let mut state = self.state();
        let now = state.clock.now();
        let is_due = self.is_due(&state, Chore::Sync, now);
        let is_flush_delayed = state.queue.has_only_riders() || state.queue.is_held();
        let has_rested = is_due && state.has_rested(now);
        drop(state);
        self.check_files(now).map_err(|error| self.notify_failure(error))?;
        if is_due {
            self.sync_written()?;
        }
        if is_flush_delayed {
            // That flush would make the sync point outdated at once.
            self.syncs.check()?;
            return Ok(None);
        }
        if has_rested {
            self.syncs.write_sync_point().map_err(|error| self.notify_failure(error))?;
        }
        self.syncs.sync_point_when_idle(now).map_err(|error| self.notify_failure(error))
    }

    /// Does the most urgent of these: finds room for a batch, purges, or writes a piece of a spare.
    fn manage_space(self: &Arc<Self>) -> Result<(), Error> {
        let mut state = self.state();
        if let Some(demand) = state.space.wanted.take() {
            drop(state);
            let _recorded_in_the_state = self.find_room(demand);
            return Ok(());
        }
        if state.purging.is_wanted {
            state.purging.is_wanted = false;
            drop(state);
            let _recorded_in_the_state = self.purge();
            return Ok(());
        }
        let has_spare_to_write = self.spares.has_work();
        drop(state);
        if has_spare_to_write {
            self.spares.write_piece(&self.syncs).map_err(|error| self.notify_failure(error))?;
        }
        Ok(())
    }

    /// Loads the next frames that a reader did not find in memory.
    fn load_missed_frames(&self) {
        let mut state = self.state();
        if !state.cache.has_misses() {
            return;
        }
        let missed = state.cache.next_miss();
        drop(state);
        if let Some((place, len)) = missed
            && let Some(block) = load(&self.files, self.uid, place, len)
        {
            self.state().cache.insert(block);
        }
    }

    /// From time to time, checks what other programs have done to the log's files and to its disk.
    fn check_files(&self, now: Duration) -> Result<(), Error> {
        let was_time_to_check = self.syncs.check_directory(now)?;
        if !was_time_to_check {
            return Ok(());
        }
        self.follow_free_space();
        self.check_segments()
    }

    fn is_due(&self, state: &State, chore: Chore, now: Duration) -> bool {
        self.due(state, chore).is_some_and(|due| due <= now)
    }

    /// The time at which a chore is due: zero means now, and `None` means that there is no work
    /// until something changes.
    pub(super) fn due(&self, state: &State, chore: Chore) -> Option<Duration> {
        let has_work = match chore {
            Chore::Flush if state.writer.is_none() => false,
            Chore::Flush => return state.background_flush_due(),
            Chore::Sync => return state.sync_due(),
            Chore::Space => {
                state.space.wanted.is_some() || state.purging.is_wanted || self.spares.has_work()
            }
            Chore::Load => state.cache.has_misses(),
        };
        if has_work { Some(Duration::ZERO) } else { None }
    }

    /// Wakes a chore's thread if the chore is due before the thread's sleep would end.
    pub(super) fn wake_thread(&self, state: &mut State, chore: Chore) {
        if let Some(sleeper) = self.thread_to_wake(state, chore) {
            sleeper.notify_one();
        }
    }

    /// Like [`Core::wake_thread`], but the caller must notify the returned condition variable.
    pub(super) fn thread_to_wake(&self, state: &mut State, chore: Chore) -> Option<&Condvar> {
        let stand_in_from = state.chore_threads.stand_in_from(chore);
        let thread = if stand_in_from.is_some() { chore.stand_in()? } else { chore };
        let sleeps_until = (*state.chore_threads.sleeping_until.get(thread))?;
        if self.due(state, chore)?.max(stand_in_from.unwrap_or_default()) >= sleeps_until {
            return None;
        }
        state.chore_threads.sleeping_until.set(thread, None);
        if thread == Chore::Flush {
            self.flush_wakeups.fetch_add(1, Ordering::Relaxed);
        }
        Some(self.chore_is_due.get(thread))
    }

    /// When the thread of `chore` must do the work of the thread for which it stands in.
    fn due_as_stand_in(&self, state: &State, chore: Chore) -> Option<Duration> {
        let other = chore.stand_in()?;
        let from = state.chore_threads.stand_in_from(other)?;
        Some(self.due(state, other)?.max(from))
    }

    /// The loop of a chore's thread. It ends when the chore fails or the log is dropped.
    fn serve(self: &Arc<Self>, chore: Chore) {
        self.state().chore_threads.ids.set(chore, Some(current().id()));
        while self.work(chore).is_ok() {
            let mut state = self.state();
            if chore == Chore::Flush && state.waiters.deliveries.needs_thread() {
                self.run_callbacks(state);
                continue;
            }
            // A purge that was requested before the close still runs.
            let owes_purge = chore == Chore::Space && state.purging.is_wanted;
            if state.chore_threads.are_stopping && !owes_purge {
                return;
            }
            let now = state.clock.now();
            let due_as_stand_in = self.due_as_stand_in(&state, chore);
            if due_as_stand_in.is_some_and(|due| due <= now)
                && let Some(other) = chore.stand_in()
            {
                drop(state);
                if self.work(other).is_err() {
                    return;
                }
                continue;
            }
            if chore == Chore::Sync {
                self.follow_activity(&mut state, now);
            }
            let sleep_max = match chore {
                Chore::Flush if let Some(interval) = state.gathering.interval_of_looks(now) => {
                    interval
                }
                _ if !state.chore_threads.is_dormant => SLEEP_MAX,
                Chore::Sync => DORMANT_CHECK_INTERVAL,
                _ => DORMANT_SLEEP,
            };
            let timeout = match earlier(self.due(&state, chore), due_as_stand_in) {
                Some(due) if due <= now => continue,
                Some(due) => (due - now).min(sleep_max),
                None => sleep_max,
            };
            let wakes_at = now.saturating_add(timeout);
            if chore == Chore::Flush
                && let Some(polls_until) = state.background_flush_polls_until()
                && now < polls_until
            {
                let until = polls_until.min(wakes_at);
                state.chore_threads.sleeping_until.set(chore, Some(until));
                state.chore_threads.is_flusher_polling = true;
                state = self.poll(state, &self.flush_wakeups, until.saturating_sub(now));
                let ended = state.clock.now();
                state.waiters.group_commit.record_yields(now, until, ended);
                state.chore_threads.is_flusher_polling = false;
            } else {
                state.chore_threads.sleeping_until.set(chore, Some(wakes_at));
                let woken = self.chore_is_due.get(chore).wait_timeout(state, timeout);
                state = woken.unwrap_or_else(PoisonError::into_inner).0;
            }
            state.chore_threads.sleeping_until.set(chore, None);
        }
    }

    /// Makes the log dormant if it has had no operation for a while, and has nothing left to do.
    fn follow_activity(&self, state: &mut State, now: Duration) {
        let accepted = state.progress.marks.accepted;
        let (last_seen, seen_at) = state.chore_threads.last_activity;
        if accepted != last_seen {
            state.chore_threads.last_activity = (accepted, now);
        }
        let is_quiet = accepted == last_seen
            && now >= seen_at.saturating_add(SLEEP_MAX)
            && state.queue.is_empty()
            && state.writer.is_some()
            && Chore::ALL.iter().all(|chore| self.due(state, *chore).is_none())
            && !self.syncs.owes_sync_point();
        if is_quiet {
            state.chore_threads.is_dormant = true;
        } else {
            self.end_dormancy(state);
        }
    }

    /// Must be called for work that no thread is woken for, because [`SLEEP_MAX`] is soon enough.
    #[inline(always)]
    pub(super) fn end_dormancy(&self, state: &mut State) {
        if state.chore_threads.is_dormant {
            state.chore_threads.is_dormant = false;
            for chore in Chore::ALL {
                self.chore_is_due.get(chore).notify_one();
            }
        }
    }

    /// Tells the threads of all chores to exit.
    fn stop(&self) {
        let mut state = self.state();
        state.chore_threads.are_stopping = true;
        // This thread may be closing the log from a callback that its own purge has called. It must give
        // up its turn to purge, because a thread that it is about to join may wait for that turn.
        if state.purging.thread == Some(current().id()) {
            state.purging.thread = None;
        }
        self.flush_wakeups.fetch_add(1, Ordering::Relaxed);
        self.wake(state);
        for chore in Chore::ALL {
            self.chore_is_due.get(chore).notify_all();
        }
    }
}

/// The threads of a log. Dropping this value stops and joins them.
pub(crate) struct Threads {
    core: Arc<Core>,
    running: Vec<JoinHandle<()>>,
}

impl Threads {
    /// Fails with `Io` if the system cannot start a thread.
    pub(crate) fn start(core: &Arc<Core>, options: &Options) -> Result<Threads, Error> {
        let mut threads = Threads { core: Arc::clone(core), running: Vec::new() };
        for chore in Chore::ALL {
            if chore == Chore::Load && !matches!(options.memory, Memory::Lazy { .. }) {
                continue;
            }
            let core = Arc::clone(core);
            let thread = std::thread::Builder::new().name(chore.thread_name().to_owned());
            let started = thread.spawn(move || {
                core.serve(chore);
                // The chore may have ended because the log is poisoned.
                core.report_metrics();
            });
            threads
                .running
                .push(started.map_err(|error| IoError::new("start", "a thread", error))?);
        }
        Ok(threads)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.core.stop();
        let here = std::thread::current().id();
        for thread in self.running.drain(..) {
            // If a callback drops the log, this runs on a log thread. That thread cannot join
            // itself, and ends when the callback returns.
            if thread.thread().id() != here {
                let _ended = thread.join();
            }
        }
    }
}
