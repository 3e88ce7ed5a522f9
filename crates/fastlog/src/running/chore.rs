//! The kinds of background work of a log. Each kind has a thread.

use std::time::Duration;

use crate::support::threads::ThreadId;
use crate::support::watermarks::OpNo;

/// After this time in callbacks, a thread's work is left to its stand-in. Under load, the stand-in wakes up
/// this often, and usually finds nothing to do.
const CALLBACK_PATIENCE: Duration = Duration::from_millis(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Chore {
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
    pub(super) const ALL: [Chore; 4] = [Chore::Flush, Chore::Sync, Chore::Space, Chore::Load];

    /// Only the threads that flush and sync run callbacks, and only one at a time. Each stands in for the
    /// other meanwhile, so that a slow callback delays no write.
    pub(super) fn stand_in(self) -> Option<Chore> {
        match self {
            Chore::Flush => Some(Chore::Sync),
            Chore::Sync => Some(Chore::Flush),
            Chore::Space | Chore::Load => None,
        }
    }

    pub(super) fn thread_name(self) -> &'static str {
        match self {
            Chore::Flush => "fastlog",
            Chore::Sync => "fastlog-sync",
            Chore::Space => "fastlog-spare",
            Chore::Load => "fastlog-load",
        }
    }
}

/// One value for each chore.
#[derive(Default)]
pub(super) struct PerChore<T> {
    flush: T,
    sync: T,
    space: T,
    load: T,
}

impl<T> PerChore<T> {
    pub(super) fn get(&self, chore: Chore) -> &T {
        match chore {
            Chore::Flush => &self.flush,
            Chore::Sync => &self.sync,
            Chore::Space => &self.space,
            Chore::Load => &self.load,
        }
    }

    pub(super) fn set(&mut self, chore: Chore, value: T) {
        match chore {
            Chore::Flush => self.flush = value,
            Chore::Sync => self.sync = value,
            Chore::Space => self.space = value,
            Chore::Load => self.load = value,
        }
    }
}

/// What the shared state knows about the threads of the chores.
#[derive(Default)]
pub(crate) struct ChoreThreads {
    /// When each thread is due to wake up; `None` if it is not sleeping.
    pub(super) sleeping_until: PerChore<Option<Duration>>,
    /// Whether the thread of [`Chore::Flush`] is polling, and so sees a new batch at once.
    pub(super) is_flusher_polling: bool,
    /// Whether the log has nothing queued or unsynced, so that its threads need not look for work.
    pub(crate) is_dormant: bool,
    /// The newest operation that the thread of [`Chore::Sync`] has seen, and when it first saw it.
    pub(super) last_activity: (OpNo, Duration),
    /// Whether the threads must exit.
    pub(super) are_stopping: bool,
    pub(super) ids: PerChore<Option<ThreadId>>,
    /// The thread that is running callbacks, and since when.
    pub(super) in_callbacks: Option<(Chore, Duration)>,
}

impl ChoreThreads {
    /// The chore of `thread`, if that is one of the threads that run callbacks.
    pub(super) fn caller_of_callbacks(&self, thread: ThreadId) -> Option<Chore> {
        [Chore::Flush, Chore::Sync].into_iter().find(|chore| *self.ids.get(*chore) == Some(thread))
    }

    /// The time from which the stand-in does `chore`; `None` unless its own thread is running callbacks.
    pub(super) fn stand_in_from(&self, chore: Chore) -> Option<Duration> {
        let (_, since) = self.in_callbacks.filter(|(busy, _)| *busy == chore)?;
        Some(since.saturating_add(CALLBACK_PATIENCE))
    }
}
