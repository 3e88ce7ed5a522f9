//! [`Ticket`]: waits for an accepted batch by blocking, with a callback or as a future.

use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::Error;
use crate::core::Core;
use crate::policy::Ack;
use crate::state::{Failure, Watcher};
use crate::watermarks::OpNo;

/// A batch that was accepted, as one operation of the log. Dropping the ticket does not cancel the
/// batch. If the batch fails and the ticket is dropped without having reported that, the next
/// [`FastLog::sync`](crate::FastLog::sync) or `close` returns the error, whichever thread
/// calls it.
///
/// [`Ticket::wait`] waits for the acknowledgement. The other functions wait until the batch is
/// accepted, written or durable, as their argument `mark` says: [`Ticket::wait_for`] blocks,
/// [`Ticket::wait_until`] blocks until a deadline, [`Ticket::when`] calls a callback, and
/// [`Ticket::reaching`] returns a future, which works with every executor.
pub struct Ticket {
    pub(super) core: Arc<Core>,
    pub(super) op: OpNo,
    pub(super) ack: Ack,
    pub(super) failure: Arc<Failure>,
    /// Whether the ticket has returned the error of its batch, or has a callback that gets it.
    pub(super) reports_error: AtomicBool,
}

impl Ticket {
    /// The number of the operation, in the order of acceptance.
    pub fn op(&self) -> OpNo {
        self.op
    }

    /// What its acknowledgement waits for.
    pub fn ack(&self) -> Ack {
        self.ack
    }

    /// Whether it is acknowledged, or why it failed; `None` until that is known. With
    /// [`Ack::Accepted`] it was already acknowledged, so the result is always `Some(Ok(()))`.
    pub fn outcome(&self) -> Option<Result<(), Error>> {
        if self.ack == Ack::Accepted {
            return Some(Ok(()));
        }
        self.report(self.core.outcome(self.op, self.ack, &self.failure))
    }

    /// Waits for the acknowledgement. The first thread that waits flushes for all.
    ///
    /// # Errors
    /// As [`FastLog::write`](crate::FastLog::write).
    pub fn wait(&self) -> Result<(), Error> {
        match self.failure.of(self.op) {
            None if self.ack == Ack::Accepted => Ok(()),
            _ => self.wait_for(self.ack),
        }
    }

    /// Waits until the operation has reached `mark`, no matter what its acknowledgement waits for.
    ///
    /// # Errors
    /// As [`Ticket::wait`].
    pub fn wait_for(&self, mark: Ack) -> Result<(), Error> {
        self.report(self.core.wait(None, self.op, mark, &self.failure, None))
            .unwrap_or(Err(Error::Closed))
    }

    /// Like [`Ticket::wait_for`], but returns `None` when [`FastLog::now`](crate::FastLog::now)
    /// reaches `deadline` first.
    ///
    /// # Errors
    /// As [`Ticket::wait`].
    pub fn wait_until(&self, mark: Ack, deadline: Duration) -> Option<Result<(), Error>> {
        self.report(self.core.wait(None, self.op, mark, &self.failure, Some(deadline)))
    }

    fn report(&self, result: Option<Result<(), Error>>) -> Option<Result<(), Error>> {
        if matches!(result, Some(Err(_))) {
            self.reports_error.store(true, Ordering::Relaxed);
        }
        result
    }

    /// Calls `callback` once the operation has reached `mark` or has failed: at once, or later in a
    /// thread of the log or in one that waits. The callback should be short and must not panic. It
    /// may use the log.
    pub fn when(&self, mark: Ack, callback: impl FnOnce(Result<(), Error>) + Send + 'static) {
        let (op, failure) = (self.op, Arc::clone(&self.failure));
        self.reports_error.fetch_or(mark > Ack::Accepted, Ordering::Relaxed);
        self.core.watch(Watcher { op, mark, failure, callback: Box::new(callback) });
    }

    /// [`Ticket::when`] as a future. It counts as another ticket: if it is dropped without having
    /// reported the batch's error, the next `sync` or `close` returns that error.
    pub fn reaching(&self, mark: Ack) -> Reaching {
        let (core, failure) = (Arc::clone(&self.core), Arc::clone(&self.failure));
        let reports_error = AtomicBool::new(mark == Ack::Accepted);
        let ticket = Ticket { core, op: self.op, ack: self.ack, failure, reports_error };
        let future = Reaching { shared: Arc::default(), ticket };
        let shared = Arc::clone(&future.shared);
        self.when(mark, move |result| {
            let waker = {
                let mut reached = shared.lock().unwrap_or_else(PoisonError::into_inner);
                reached.result = Some(result);
                reached.waker.take()
            };
            if let Some(waker) = waker {
                waker.wake();
            }
        });
        future
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        // A thread of the log must write the batch now, because no caller will wait for it. With
        // `Ack::Accepted`, `submit` already woke that thread.
        if self.ack != Ack::Accepted {
            self.core.abandon(self.op, &self.failure, *self.reports_error.get_mut());
        }
    }
}

#[derive(Default)]
struct Reached {
    result: Option<Result<(), Error>>,
    waker: Option<Waker>,
}

/// A future that is ready when an operation has reached the requested mark or has failed. Any
/// executor can poll it.
pub struct Reaching {
    shared: Arc<Mutex<Reached>>,
    /// Passes the error on to the log if the future is dropped before it has returned it.
    ticket: Ticket,
}

impl Future for Reaching {
    type Output = Result<(), Error>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let mut reached = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        match self.ticket.report(reached.result.clone()) {
            Some(result) => Poll::Ready(result),
            None => {
                reached.waker = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
