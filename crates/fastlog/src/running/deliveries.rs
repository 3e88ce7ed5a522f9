//! The callbacks whose operations are finished, and that have not run yet. One thread at a time runs
//! them, so they keep their order and never nest.

use std::collections::VecDeque;

use crate::running::watchers::Notification;
use crate::support::threads::{ThreadId, current};

/// Callbacks, ascending by operation. Those of one operation are in the order in which they were added.
#[derive(Default)]
pub(super) struct ReadyCallbacks(VecDeque<Notification>);

impl ReadyCallbacks {
    pub(super) fn add(&mut self, notification: Notification) {
        if self.0.back().is_none_or(|last| last.op <= notification.op) {
            self.0.push_back(notification);
        } else {
            let position = self.0.partition_point(|known| known.op <= notification.op);
            self.0.insert(position, notification);
        }
    }

    pub(super) fn take_first(&mut self) -> Option<Notification> {
        self.0.pop_front()
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Default)]
pub(super) struct Deliveries {
    /// Without those that `thread` has taken.
    pub(super) ready: ReadyCallbacks,
    /// The thread that is running callbacks.
    pub(super) thread: Option<ThreadId>,
}

impl Deliveries {
    /// Whether callbacks are ready, and no thread is running them.
    #[inline]
    pub(super) fn needs_thread(&self) -> bool {
        !self.ready.is_empty() && self.thread.is_none()
    }

    /// Whether the calling thread is inside a callback.
    pub(super) fn is_in_callback(&self) -> bool {
        self.thread.is_some_and(|thread| thread == current().id())
    }
}
