//! The engine's locks. They normally come from the standard library. Under `cfg(shuttle)` they come
//! from Shuttle, which tries many thread interleavings (see `tests/helpers/interleavings/`).

use std::sync::PoisonError;

#[cfg(shuttle)]
pub(crate) use shuttle::sync::{Condvar, Mutex, MutexGuard, atomic::AtomicU64};
#[cfg(shuttle)]
pub(crate) use shuttle::thread::{ThreadId, current};
#[cfg(not(shuttle))]
pub(crate) use std::sync::{Condvar, Mutex, MutexGuard, atomic::AtomicU64};
#[cfg(not(shuttle))]
pub(crate) use std::thread::{ThreadId, current};

/// Locks `mutex`, even if a thread panicked while it held the lock.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
