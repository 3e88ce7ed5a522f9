//! Syncs a large new file in the background while it is still being written.
//!
//! The final sync then finds little left to do. Starting the writeback is not enough for that,
//! because a disk or the host of a virtual machine may keep the data in a cache of its own.

use std::panic::resume_unwind;
use std::thread::{Builder, JoinHandle};

/// A sync is due after this many bytes.
const STEP_BYTES: u64 = 16 << 20;

/// At most one running sync, whose error has the type `E`.
pub struct EarlySync<E> {
    running: Option<JoinHandle<Result<(), E>>>,
    unsynced_bytes: u64,
}

impl<E> Default for EarlySync<E> {
    fn default() -> Self {
        EarlySync { running: None, unsynced_bytes: 0 }
    }
}

/// Waits for the running sync. Its thread has the file open, which would keep the file's space in
/// use after the file is removed.
impl<E> Drop for EarlySync<E> {
    fn drop(&mut self) {
        if let Some(thread) = self.running.take() {
            // The file is abandoned, so the result of its sync does not matter.
            let _ignored = thread.join();
        }
    }
}

impl<E: Send + 'static> EarlySync<E> {
    /// Counts `bytes` that were written, and starts `sync` if a sync is due and none is running.
    ///
    /// # Errors
    /// As [`EarlySync::finish`].
    pub fn after_write(
        &mut self,
        bytes: u64,
        sync: impl FnOnce() -> Result<(), E> + Send + 'static,
    ) -> Result<(), E> {
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(bytes);
        let is_idle = self.running.as_ref().is_none_or(JoinHandle::is_finished);
        if self.unsynced_bytes >= STEP_BYTES && is_idle {
            self.finish()?;
            self.unsynced_bytes = 0;
            // Without a thread, the final sync does all the work.
            self.running = Builder::new().name("early-sync".to_owned()).spawn(sync).ok();
        }
        Ok(())
    }

    /// Waits for the running sync. Call this before the final one.
    ///
    /// # Errors
    /// The error of that sync. The file must then be abandoned, because the system reports lost
    /// pages only once, and a later sync may succeed without them.
    pub fn finish(&mut self) -> Result<(), E> {
        match self.running.take() {
            Some(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_sync_does_not_hide_a_failure() {
        let mut early = EarlySync::default();
        assert_eq!(early.after_write(STEP_BYTES - 1, || Err("too early")), Ok(()));
        assert_eq!(early.after_write(1, || Err("lost")), Ok(()));
        while early.running.as_ref().is_some_and(|thread| !thread.is_finished()) {
            std::thread::yield_now();
        }
        assert_eq!(early.after_write(STEP_BYTES, || Ok(())), Err("lost"));
    }
}
