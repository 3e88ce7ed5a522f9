//! Runs work that waits for the disk on other threads, so that it blocks no task of any runtime.

use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::thread;
use std::time::Duration;

/// The largest number of threads. Further work waits in the queue.
const THREADS_MAX: usize = 500;
/// A thread ends after it has had nothing to do for so long.
const IDLE_MAX: Duration = Duration::from_millis(500);

struct Pool {
    queue: VecDeque<Box<dyn FnOnce() + Send>>,
    /// All running threads, including the idle threads.
    threads: usize,
    /// The threads that are waiting for work.
    idle: usize,
}

static POOL: Mutex<Pool> = Mutex::new(Pool { queue: VecDeque::new(), threads: 0, idle: 0 });
static QUEUED: Condvar = Condvar::new();

/// A future for work that runs on another thread, such as opening a log. The work has already
/// started, and continues if the future is dropped. Any executor can poll the future.
#[must_use = "the result may be an error"]
pub struct Task<T>(Arc<Mutex<Slot<T>>>);

impl<T> fmt::Debug for Task<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Task").finish_non_exhaustive()
    }
}

struct Slot<T> {
    result: Option<thread::Result<T>>,
    waker: Option<Waker>,
}

/// Begins `work` on another thread. If it panics, so does the task that awaits it.
pub(crate) fn unblock<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    let slot = Arc::new(Mutex::new(Slot { result: None, waker: None }));
    let task = Task(Arc::clone(&slot));
    run(Box::new(move || {
        let result = catch_unwind(AssertUnwindSafe(work));
        let waker = {
            let mut slot = lock(&slot);
            slot.result = Some(result);
            slot.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }));
    task
}

/// Queues `work`, and wakes an idle thread for it or starts a new thread.
fn run(work: Box<dyn FnOnce() + Send>) {
    let mut pool = lock(&POOL);
    pool.queue.push_back(work);
    if pool.queue.len() <= pool.idle {
        QUEUED.notify_one();
    } else if pool.threads < THREADS_MAX {
        let is_started = thread::Builder::new().name("raftlog-io".to_owned()).spawn(serve).is_ok();
        if is_started {
            pool.threads += 1;
        }
    }
    // If the system allows no thread at all, blocking is better than never answering.
    if pool.threads == 0
        && let Some(work) = pool.queue.pop_back()
    {
        drop(pool);
        work();
    }
}

/// The loop of a thread: runs queued work until none arrives for [`IDLE_MAX`].
fn serve() {
    let mut pool = lock(&POOL);
    loop {
        pool.idle += 1;
        let waited = QUEUED.wait_timeout_while(pool, IDLE_MAX, |pool| pool.queue.is_empty());
        pool = waited.unwrap_or_else(PoisonError::into_inner).0;
        pool.idle -= 1;
        let Some(work) = pool.queue.pop_front() else { break };
        drop(pool);
        work();
        pool = lock(&POOL);
    }
    pool.threads -= 1;
}

/// No code that can panic runs under these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut slot = lock(&self.0);
        let Some(result) = slot.result.take() else {
            slot.waker = Some(context.waker().clone());
            return Poll::Pending;
        };
        drop(slot);
        Poll::Ready(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[tokio::test]
    async fn work_that_blocks_holds_up_no_other_work() {
        for round in 0..20 {
            let all_run = Arc::new(Barrier::new(8));
            let begin = |number| {
                let all_run = Arc::clone(&all_run);
                unblock(move || (all_run.wait(), round + number).1)
            };
            for (number, task) in (0..8).map(begin).collect::<Vec<_>>().into_iter().enumerate() {
                assert_eq!(task.await, round + number);
            }
        }
    }

    #[tokio::test]
    async fn a_panic_reaches_the_task_that_waits_and_the_threads_go_on() {
        let failed = tokio::spawn(unblock(|| resume_unwind(Box::new("on purpose")))).await;
        assert!(failed.is_err_and(|error| error.is_panic()));
        assert_eq!(unblock(|| 7).await, 7);
    }
}
