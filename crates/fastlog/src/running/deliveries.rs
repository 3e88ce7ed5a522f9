//! The callbacks whose operations are finished, and that have not run yet. One thread at a time runs
//! them, so they keep their order and never nest.

use std::collections::VecDeque;

use crate::running::watchers::Notification;
use crate::support::threads::{ThreadId, current};

#[derive(Default)]
pub(super) struct Deliveries {
    /// Ascending by operation.
    pub(super) ready: VecDeque<Notification>,
    /// The thread that is running callbacks.
    pub(super) thread: Option<ThreadId>,
}

impl Deliveries {
    pub(super) fn add(&mut self, notification: Notification) {
        let position = self.ready.partition_point(|known| known.op() <= notification.op());
        self.ready.insert(position, notification);
    }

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
