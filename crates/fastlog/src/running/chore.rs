//! The kinds of background work of a log. Each kind has a thread.

use std::time::Duration;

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
pub(super) struct ChoreThreads {
    /// When each thread is due to wake up; `None` if it is not sleeping.
    pub(super) sleeping_until: PerChore<Option<Duration>>,
    /// Whether the thread of [`Chore::Flush`] is polling, and so sees a new batch at once.
    pub(super) is_flusher_polling: bool,
    /// Whether the threads must exit.
    pub(super) are_stopping: bool,
}
