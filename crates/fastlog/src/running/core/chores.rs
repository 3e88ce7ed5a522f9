//! Chores: the background work of a log. Each kind of chore has a thread. With [`Stepping::Caller`]
//! there are no threads, and the caller runs the chores with `FastLog::step`.

use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use super::Core;
use crate::error::Error;
use crate::options::{Memory, Options, Stepping};
use crate::read::cache::load;
use crate::running::state::State;
use crate::support::threads::{Condvar, current};
use raftlog_model::IoError;

/// The longest that a thread sleeps before it looks for work again.
const SLEEP_MAX: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Chore {
    /// Writes accepted batches.
    Flush,
    /// Syncs what is written. This is a separate chore, so that a slow sync does not delay a flush.
    Sync,
    /// Creates the next segment in advance; that file is called a spare. Also purges on request, and
    /// finds room for a batch that `try_submit` has handed back.
    Space,
    /// Loads frames that readers did not find in memory.
    Load,
}

impl Chore {
    pub(crate) const ALL: [Chore; 4] = [Chore::Flush, Chore::Sync, Chore::Space, Chore::Load];

    fn thread_name(self) -> &'static str {
        match self {
            Chore::Flush => "fastlog",
            Chore::Sync => "fastlog-sync",
            Chore::Space => "fastlog-spare",
            Chore::Load => "fastlog-load",
        }
    }
}

/// One condition variable for the thread of each chore.
#[derive(Default)]
pub(super) struct Chores([Condvar; Chore::ALL.len()]);

/// The earlier of two times; `None` means never.
pub(super) fn earlier(one: Option<Duration>, other: Option<Duration>) -> Option<Duration> {
    [one, other].into_iter().flatten().min()
}

impl Core {
    pub(crate) fn step(self: &Arc<Self>) -> Result<Option<Duration>, Error> {
        let mut due = None;
        for chore in Chore::ALL {
            // If the log has background threads, creating segments and loading frames is left to
            // those threads.
            if self.stepping == Stepping::Caller || matches!(chore, Chore::Flush | Chore::Sync) {
                due = earlier(due, self.work(chore)?);
            }
        }
        let mut state = self.state();
        for chore in Chore::ALL {
            due = earlier(due, self.due(&state, chore));
        }
        let now = state.clock.now();
        Ok(due.map(|due| due.max(now)))
    }

    /// Runs a chore if it is due.
    ///
    /// Once the log is idle, the sync chore also writes a sync point, which is a record of how far
    /// the log is durable. [`Core::due`] does not take sync points into account. So for the sync
    /// chore, this function returns the time at which the next sync point is due, or `None` if no
    /// sync point is waiting to be written. For all other chores it returns `None`.
    fn work(self: &Arc<Self>, chore: Chore) -> Result<Option<Duration>, Error> {
        let mut state = self.state();
        let now = state.clock.now();
        let is_due = self.due(&state, chore).is_some_and(|due| due <= now);
        if chore == Chore::Space
            && let Some(demand) = state.wanted_room.take()
        {
            drop(state);
            let _shows_in_the_state = self.find_room(demand);
            return Ok(None);
        }
        if chore == Chore::Space && std::mem::take(&mut state.is_purge_wanted) {
            drop(state);
            let _shows_in_the_state = self.purge();
            return Ok(None);
        }
        match chore {
            Chore::Flush if is_due => match self.flush(state, 0) {
                Err(error @ Error::Poisoned { .. }) => Err(error),
                // Other errors do not stop the log. The callers of the failed batches get them.
                _ => Ok(None),
            },
            Chore::Sync => {
                let has_only_riders = state.has_only_riders();
                drop(state);
                self.check_files(now).map_err(|error| self.notify_failure(error))?;
                if is_due {
                    self.sync_written()?;
                }
                if has_only_riders {
                    // Their flush would make the sync point outdated at once.
                    return self.syncs.check().map(|()| None);
                }
                self.syncs.sync_point_when_idle(now).map_err(|error| self.notify_failure(error))
            }
            Chore::Space if is_due => {
                drop(state);
                let written = self.spares.write_piece(&self.syncs);
                written.map(|()| None).map_err(|error| self.notify_failure(error))
            }
            Chore::Load if is_due => {
                let missing = state.cache.next_miss();
                drop(state);
                let block =
                    missing.and_then(|(place, len)| load(&self.files, self.uid, place, len));
                if let Some(block) = block {
                    self.state().cache.insert(block);
                }
                Ok(None)
            }
            _ => Ok(None),
        }
    }

    /// From time to time, looks at what others may have done to the log's files and to its disk.
    fn check_files(&self, now: Duration) -> Result<(), Error> {
        if !self.syncs.check_directory(now)? {
            return Ok(());
        }
        self.follow_free_space();
        self.check_segments()
    }

    /// The time at which a chore is due: zero means now, and `None` means that there is no work
    /// until something changes.
    pub(super) fn due(&self, state: &State, chore: Chore) -> Option<Duration> {
        let now_if = |has_work: bool| has_work.then_some(Duration::ZERO);
        match chore {
            Chore::Space if state.wanted_room.is_some() || state.is_purge_wanted => {
                Some(Duration::ZERO)
            }
            Chore::Flush => {
                let due = state.flush_due().filter(|_| state.writer.is_some());
                due.map(|due| due.max(state.retry_at))
            }
            Chore::Sync => state.sync_due(),
            Chore::Space => now_if(self.spares.has_work()),
            Chore::Load => now_if(state.cache.has_misses()),
        }
    }

    /// Wakes a chore's thread if the chore is due before the thread's sleep would end.
    pub(super) fn wake_thread(&self, state: &mut State, chore: Chore) {
        self.thread_to_wake(state, chore).into_iter().for_each(Condvar::notify_one);
    }

    /// Like [`Core::wake_thread`], but the caller must notify the returned condition variable.
    pub(super) fn thread_to_wake(&self, state: &mut State, chore: Chore) -> Option<&Condvar> {
        let number = chore as usize;
        let until = (*state.sleeping_until.get(number)?)?;
        self.due(state, chore).filter(|due| *due < until)?;
        *state.sleeping_until.get_mut(number)? = None;
        self.chores.0.get(number)
    }

    /// The loop of a chore's thread. It ends when the chore fails or the log is dropped.
    fn serve(self: &Arc<Self>, chore: Chore) {
        while self.work(chore).is_ok() {
            let mut state = self.state();
            if state.stopping && !(chore == Chore::Space && state.is_purge_wanted) {
                return;
            }
            let now = state.clock.now();
            let due = self.due(&state, chore).map_or(SLEEP_MAX, |due| due.saturating_sub(now));
            if due.is_zero() {
                continue;
            }
            let sleep = due.min(SLEEP_MAX);
            let number = chore as usize;
            if let (Some(until), Some(condvar)) =
                (state.sleeping_until.get_mut(number), self.chores.0.get(number))
            {
                *until = Some(now.saturating_add(sleep));
                let woken = condvar.wait_timeout(state, sleep);
                let mut state = woken.unwrap_or_else(PoisonError::into_inner).0;
                state.sleeping_until.get_mut(number).into_iter().for_each(|until| *until = None);
            }
        }
    }

    fn stop(&self) {
        let mut state = self.state();
        state.stopping = true;
        // A purge's callback may be closing the log, while a thread that it joins waits for the purge.
        state.purger.take_if(|purger| *purger == current().id());
        self.wake(state);
        self.chores.0.iter().for_each(Condvar::notify_all);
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
        let is_needed = |chore: &Chore| match chore {
            Chore::Flush | Chore::Sync | Chore::Space => true,
            Chore::Load => matches!(options.memory, Memory::Lazy { .. }),
        };
        for chore in Chore::ALL.into_iter().filter(is_needed) {
            let core = Arc::clone(core);
            let thread = std::thread::Builder::new().name(chore.thread_name().to_owned());
            let started = thread.spawn(move || core.serve(chore));
            threads.running.push(started.map_err(|e| IoError::new("start", "a thread", e))?);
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
