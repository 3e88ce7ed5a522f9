//! [`Ticket`]: waits for an accepted batch by blocking, with a callback or as a future.

use std::fmt;
use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::error::Error;
use crate::policy::Ack;
use crate::running::core::{Core, Wait};
use crate::running::state::Receipt;
use crate::running::watchers::{Callback, Watcher};
use crate::support::watermarks::OpNo;

/// A handle to an accepted batch. Each batch is one operation of the log.
///
/// Dropping the ticket does not cancel the batch. If the batch fails and the ticket is dropped
/// before it has reported the error, the next [`FastLog::sync`](crate::FastLog::sync) or `close` on
/// any thread returns that error.
///
/// A batch that only moves commit indexes waits for the next flush, and causes none. Each way to
/// wait for it, and [`Ticket::outcome`], makes it an ordinary batch.
///
/// [`Ticket::wait`] and `ticket.await` wait for the acknowledgement. The other ways to wait take a `mark`, the stage
/// to wait for (accepted, written or durable): [`Ticket::wait_for`] blocks, [`Ticket::wait_until`]
/// blocks until a deadline, [`Ticket::when`] calls a callback, and [`Ticket::reaching`] returns a
/// future that works with any executor.
#[must_use = "the batch is not acknowledged until its ticket is awaited; use `let _ =` if it may be lost"]
pub struct Ticket {
    core: Arc<Core>,
    receipt: Receipt,
    /// Whether the log need not learn that the ticket is dropped: the caller has seen the batch
    /// written or failed, or has a callback that will.
    is_settled: AtomicBool,
}

impl Ticket {
    pub(crate) fn new(core: &Arc<Core>, receipt: Receipt) -> Ticket {
        Ticket { core: Arc::clone(core), receipt, is_settled: AtomicBool::new(false) }
    }

    /// The operation number. Operations are numbered in the order in which they are accepted.
    pub fn op(&self) -> OpNo {
        self.receipt.op
    }

    /// The stage at which the batch is acknowledged.
    pub fn ack(&self) -> Ack {
        self.receipt.ack
    }

    /// `Ok` if the batch is acknowledged, its error if it failed, or `None` while it is pending.
    /// With [`Ack::Accepted`] it is already acknowledged, so the result is always `Some(Ok(()))`.
    pub fn outcome(&self) -> Option<Result<(), Error>> {
        if self.ack() == Ack::Accepted {
            if self.receipt.rides {
                // Asking makes a rider an ordinary batch.
                self.core.outcome(&self.receipt);
            }
            return Some(Ok(()));
        }
        self.report(self.ack(), self.core.outcome(&self.receipt))
    }

    /// Waits for the acknowledgement. The first thread to wait flushes on behalf of all waiters.
    ///
    /// # Errors
    /// As [`FastLog::write`](crate::FastLog::write).
    pub fn wait(&self) -> Result<(), Error> {
        let Receipt { op, ack, ref failure, rides } = self.receipt;
        let is_acknowledged = ack == Ack::Accepted && failure.of(op).is_none();
        // The log must learn that somebody waits for a rider.
        if is_acknowledged && !rides {
            return Ok(());
        }
        self.wait_for(ack)
    }

    /// Waits until the operation has reached `mark`, regardless of when it is acknowledged. At level
    /// -1, a wait for [`Ack::Durable`] takes three syncs, because it also records the sync point.
    ///
    /// # Errors
    /// As [`Ticket::wait`].
    pub fn wait_for(&self, mark: Ack) -> Result<(), Error> {
        let result = if self.core.has_finished(self.op(), &self.receipt.failure) {
            Some(Ok(()))
        } else {
            self.core.wait(None, self.wait_at(mark, None))
        };
        // Without a deadline, the result is never `None`.
        self.report(mark, result).unwrap_or(Err(Error::Closed))
    }

    /// Like [`Ticket::wait_for`], but returns `None` if [`FastLog::now`](crate::FastLog::now)
    /// reaches `deadline` first.
    ///
    /// # Errors
    /// As [`Ticket::wait`].
    pub fn wait_until(&self, mark: Ack, deadline: Duration) -> Option<Result<(), Error>> {
        self.report(mark, self.core.wait(None, self.wait_at(mark, Some(deadline))))
    }

    fn wait_at(&self, mark: Ack, deadline: Option<Duration>) -> Wait<'_> {
        Wait { op: self.op(), mark, failure: &self.receipt.failure, deadline }
    }

    /// Returns the `result` of a wait for `mark`, and records if it settles the ticket.
    fn report(&self, mark: Ack, result: Option<Result<(), Error>>) -> Option<Result<(), Error>> {
        let is_settled = match result {
            Some(Ok(())) => mark > Ack::Accepted,
            Some(Err(_)) => true,
            None => false,
        };
        if is_settled {
            self.is_settled.store(true, Ordering::Relaxed);
        }
        result
    }

    /// Calls `callback` once the operation has reached `mark` or has failed. The callback runs
    /// immediately, or later on a thread of the log. A log without threads uses a waiting thread.
    ///
    /// The callbacks of a log run one at a time and never inside one another, so a slow one delays the
    /// later ones, but nothing else. A callback cannot wait for another callback. Those that are ready run in log order.
    /// A callback may submit, wait, sync and close. A panic ends only that callback.
    pub fn when(&self, mark: Ack, callback: impl FnOnce(Result<(), Error>) + Send + 'static) {
        self.watch(mark, Box::new(callback), false);
    }

    /// Returns whether the operation is about to finish; see [`Core::watch`].
    fn watch(&self, mark: Ack, callback: Callback, only_wakes: bool) -> bool {
        // A callback for `Accepted` is called before the batch can fail.
        if mark > Ack::Accepted {
            self.is_settled.store(true, Ordering::Relaxed);
        }
        let failure = Arc::clone(&self.receipt.failure);
        self.core.watch(Watcher { op: self.op(), mark, failure, callback, only_wakes })
    }

    /// [`Ticket::when`] as a future. It counts as another ticket: if it is dropped without having
    /// reported the batch's error, the next `sync` or `close` returns that error.
    pub fn reaching(&self, mark: Ack) -> Reaching {
        let ticket = Ticket::new(&self.core, self.receipt.clone());
        // For `Accepted`, the original ticket stays responsible for the error.
        ticket.is_settled.store(mark == Ack::Accepted, Ordering::Relaxed);
        let future = Reaching { shared: Arc::default(), ticket, mark };
        let shared = Arc::clone(&future.shared);
        let wake = move |result| {
            let waker = {
                let mut reached = shared.lock().unwrap_or_else(PoisonError::into_inner);
                reached.result = Some(result);
                reached.waker.take()
            };
            if let Some(waker) = waker {
                waker.wake();
            }
        };
        let is_imminent = self.watch(mark, Box::new(wake), true);
        if is_imminent {
            // The future is then ready at its first poll, and its task needs no wake-up.
            self.core.poll_briefly(|| {
                future.shared.try_lock().is_ok_and(|reached| reached.result.is_some())
            });
        }
        future
    }
}

/// Waits for the acknowledgement, as [`Ticket::wait`] does, but without blocking the thread.
impl IntoFuture for Ticket {
    type Output = Result<(), Error>;
    type IntoFuture = Reaching;

    fn into_future(self) -> Reaching {
        self.reaching(self.ack())
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket").field("op", &self.op()).field("ack", &self.ack()).finish()
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        // A background thread must write the batch now, because no caller will wait for it. With
        // `Ack::Accepted`, `submit` already woke that thread.
        if self.ack() != Ack::Accepted && !*self.is_settled.get_mut() {
            self.core.abandon(&self.receipt);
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
#[must_use = "the batch is not acknowledged until this future is ready"]
pub struct Reaching {
    shared: Arc<Mutex<Reached>>,
    /// Hands the batch's error to the log if the future is dropped without having returned it.
    ticket: Ticket,
    mark: Ack,
}

impl fmt::Debug for Reaching {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reaching").field("op", &self.ticket.op()).finish_non_exhaustive()
    }
}

impl Future for Reaching {
    type Output = Result<(), Error>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let mut reached = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        match self.ticket.report(self.mark, reached.result.clone()) {
            Some(result) => Poll::Ready(result),
            None => {
                reached.waker = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}
