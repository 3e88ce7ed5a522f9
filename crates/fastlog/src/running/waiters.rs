//! The threads and callbacks that wait for operations.

use crate::policy::Ack;
use crate::running::callback_commit::CallbackCommit;
use crate::running::deliveries::Deliveries;
use crate::running::group_commit::GroupCommit;
use crate::running::watchers::Watchers;

/// Why a thread waits or flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It waits for its own batch, and so will probably submit another one soon.
    Submitter,
    /// It waits for something else, or flushes only the batches of others.
    Other,
}

pub(crate) struct Waiters {
    pub(super) watchers: Watchers,
    pub(super) deliveries: Deliveries,
    pub(crate) group_commit: GroupCommit,
    /// `None` if the log's own thread never delays a flush for callbacks.
    pub(super) callback_commit: Option<CallbackCommit>,
    /// Number of threads that sleep until operations make progress.
    pub(crate) sleepers: usize,
    /// Number of threads that sleep or poll with [`Role::Submitter`].
    submitters: usize,
    /// Number of threads that have paused submissions, because they wait for the writer or need it
    /// exclusively.
    pub(crate) pauses: u32,
}

impl Waiters {
    pub(super) fn new(
        group_commit: GroupCommit,
        callback_commit: Option<CallbackCommit>,
    ) -> Waiters {
        Waiters {
            watchers: Watchers::default(),
            deliveries: Deliveries::default(),
            group_commit,
            callback_commit,
            sleepers: 0,
            submitters: 0,
            pauses: 0,
        }
    }

    /// The group commit of callbacks, unless a callback waits only for a write, as it does for a commit
    /// index. Its node stands still until then, and gains nothing from a shared sync.
    pub(super) fn active_callback_commit(&self) -> Option<&CallbackCommit> {
        if self.watchers.first(Ack::Written).is_some() {
            None
        } else {
            self.callback_commit.as_ref()
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.pauses > 0
    }

    pub(super) fn has_submitters(&self) -> bool {
        self.submitters > 0
    }

    pub(super) fn begin_wait(&mut self, role: Role) {
        if role == Role::Submitter {
            self.submitters += 1;
        }
    }

    pub(super) fn end_wait(&mut self, role: Role) {
        if role == Role::Submitter {
            self.submitters -= 1;
        }
    }

    /// How many threads wait for their own batch during a flush, including the thread that flushes.
    pub(super) fn submitters_with(&self, flusher: Role) -> usize {
        match flusher {
            Role::Submitter => self.submitters + 1,
            Role::Other => self.submitters,
        }
    }
}
