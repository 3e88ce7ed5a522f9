//! The locks of the engine. Usually they are those of the standard library. If `cfg(shuttle)` is
//! set, they are those of Shuttle, which runs threads in many different orders
//! (`tests/interleavings/`).

use std::sync::PoisonError;

#[cfg(shuttle)]
pub(super) use shuttle::sync::{Condvar, Mutex, MutexGuard};
#[cfg(not(shuttle))]
pub(super) use std::sync::{Condvar, Mutex, MutexGuard};

/// Locks `mutex`, even if a thread panicked while it held the lock.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
