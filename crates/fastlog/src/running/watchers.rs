//! The callbacks that wait for operations. They are sorted, so that adding one or finding the
//! finished ones does not visit all the others.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use crate::error::Error;
use crate::policy::Ack;
use crate::running::progress::Failure;
use crate::support::watermarks::{OpNo, Watermarks};

pub(crate) type Callback = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// A callback that runs when `op` has reached `mark` or has failed.
pub(crate) struct Watcher {
    pub(crate) op: OpNo,
    pub(crate) mark: Ack,
    pub(crate) failure: Arc<Failure>,
    pub(crate) callback: Callback,
    /// Whether the callback only wakes a task or a thread. It then does not wait for other callbacks,
    /// because one of them may be waiting for that task.
    pub(crate) only_wakes: bool,
}

impl Watcher {
    pub(super) fn outcome(&self, marks: &Watermarks) -> Option<Result<(), Error>> {
        self.failure.outcome(self.op, marks.at(self.mark))
    }
}

/// A watcher whose operation is finished, with the result.
pub(super) struct Notification {
    pub(super) op: OpNo,
    /// See [`Watcher::only_wakes`].
    pub(super) only_wakes: bool,
    callback: Callback,
    result: Result<(), Error>,
}

impl Notification {
    fn new(watcher: Watcher, result: Result<(), Error>) -> Notification {
        let Watcher { op, only_wakes, callback, .. } = watcher;
        Notification { op, only_wakes, callback, result }
    }

    /// Calls the callback. The caller must not hold the lock, because the callback may use the log.
    pub(super) fn deliver(self) {
        // A panic must not end a thread of the log, or strand the callbacks of other groups.
        let call = AssertUnwindSafe(|| (self.callback)(self.result));
        let _reported_by_the_panic_hook = catch_unwind(call);
    }
}

/// A list for each mark, ascending by operation.
#[derive(Default)]
pub(super) struct Watchers {
    accepted: VecDeque<Watcher>,
    written: VecDeque<Watcher>,
    durable: VecDeque<Watcher>,
    /// Whether a watcher's operation may have failed. Such a watcher can be anywhere in its list.
    has_failures: bool,
}

impl Watchers {
    fn of(&self, mark: Ack) -> &VecDeque<Watcher> {
        match mark {
            Ack::Accepted => &self.accepted,
            Ack::Written => &self.written,
            Ack::Durable => &self.durable,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.accepted.is_empty() && self.written.is_empty() && self.durable.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.accepted.len() + self.written.len() + self.durable.len()
    }

    pub(super) fn add(&mut self, watcher: Watcher) {
        self.has_failures |= watcher.failure.of(watcher.op).is_some();
        let list = match watcher.mark {
            Ack::Accepted => &mut self.accepted,
            Ack::Written => &mut self.written,
            Ack::Durable => &mut self.durable,
        };
        if list.back().is_none_or(|last| last.op <= watcher.op) {
            list.push_back(watcher);
        } else {
            list.insert(list.partition_point(|known| known.op <= watcher.op), watcher);
        }
    }

    /// Whether a watcher waits for `op` to reach `mark`.
    pub(super) fn has(&self, op: OpNo, mark: Ack) -> bool {
        let list = self.of(mark);
        list.back().is_some_and(|last| op <= last.op)
            && list.binary_search_by_key(&op, |known| known.op).is_ok()
    }

    /// The latest mark for which a watcher of `op` waits.
    #[inline]
    pub(super) fn mark_of(&self, op: OpNo) -> Option<Ack> {
        if self.is_empty() {
            return None;
        }
        [Ack::Durable, Ack::Written, Ack::Accepted].into_iter().find(|mark| self.has(op, *mark))
    }

    /// The oldest operation that is awaited at `mark`.
    pub(super) fn first(&self, mark: Ack) -> Option<OpNo> {
        self.of(mark).front().map(|watcher| watcher.op)
    }

    /// Must be called when operations have failed.
    pub(super) fn record_failure(&mut self) {
        self.has_failures = true;
    }

    /// Removes the watchers of finished operations, and returns them with the results, in log order.
    /// If the log is closed or poisoned, all other watchers get the error `broken`.
    pub(super) fn take_finished(
        &mut self,
        marks: &Watermarks,
        broken: Option<&Error>,
    ) -> Vec<Notification> {
        // Usually the finished watchers are at the front of each list.
        let visits_all = std::mem::take(&mut self.has_failures) || broken.is_some();
        let mut finished = Vec::new();
        for list in [&mut self.accepted, &mut self.written, &mut self.durable] {
            for _ in 0..list.len() {
                let Some(watcher) = list.pop_front() else { break };
                match watcher.outcome(marks).or_else(|| broken.cloned().map(Err)) {
                    Some(result) => finished.push(Notification::new(watcher, result)),
                    // Once every watcher has been visited, the list is in order again.
                    None if visits_all => list.push_back(watcher),
                    None => {
                        list.push_front(watcher);
                        break;
                    }
                }
            }
        }
        finished.sort_by_key(|notification| notification.op);
        finished
    }
}
