//! In-memory file locks for the overlay and the simulated disk.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::{Held, Holder, LockError, LockMode, LockState};

/// The lock state of one file, shared between clones.
#[derive(Clone, Default)]
pub(crate) struct Locks(Arc<Mutex<Holders>>);

#[derive(Default)]
struct Holders {
    /// Number of shared locks.
    shared: u32,
    /// Whether there is an exclusive lock.
    exclusive: bool,
}

/// A lock, released when it is dropped.
struct MemoryLock {
    locks: Locks,
    mode: LockMode,
}

impl Locks {
    fn holders(&self) -> MutexGuard<'_, Holders> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn lock(&self, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        let mut holders = self.holders();
        match mode {
            LockMode::Shared if !holders.exclusive => holders.shared += 1,
            LockMode::Exclusive if !holders.exclusive && holders.shared == 0 => {
                holders.exclusive = true;
            }
            _ => return Err(LockError::Held(Holder::default())),
        }
        Ok(Box::new(MemoryLock { locks: self.clone(), mode }))
    }

    /// Whether the file is locked exclusively.
    pub(crate) fn state(&self) -> LockState {
        if self.holders().exclusive { LockState::Held(Holder::default()) } else { LockState::Free }
    }
}

impl Held for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut holders = self.locks.holders();
        match self.mode {
            LockMode::Shared => holders.shared -= 1,
            LockMode::Exclusive => holders.exclusive = false,
        }
    }
}
