//! Waits until no other process is writing to a store, and then keeps writers out.

use std::io;
use std::path::Path;
use std::time::Duration;

use crate::api::{StoreError, io_error};
use raftlog_vfs::{Clock, Fs, Held, Holder, LockError, LockMode, LockState, Writers};

/// Time between two attempts to get a lock.
const RETRY: Duration = Duration::from_millis(50);

/// Repeats `attempt` until it succeeds, or until `timeout` has passed. `attempt` returns a
/// [`Holder`] while another process uses `path`.
pub(crate) fn wait_for<T>(
    clock: &dyn Clock,
    path: &Path,
    timeout: Duration,
    mut attempt: impl FnMut() -> Result<Result<T, Holder>, StoreError>,
) -> Result<T, StoreError> {
    let start = clock.monotonic();
    loop {
        let holder = match attempt()? {
            Ok(result) => return Ok(result),
            Err(holder) => holder,
        };
        let waited = clock.monotonic().saturating_sub(start);
        let Some(remaining) = timeout.checked_sub(waited).filter(|remaining| !remaining.is_zero())
        else {
            return Err(StoreError::Locked { path: path.to_owned(), holder });
        };
        clock.sleep(remaining.min(RETRY));
    }
}

/// Waits until no process is writing to `path`, then returns a lock that keeps writers out until it
/// is dropped. Returns `None` if the file system does not support locks.
pub fn lock_shared(
    fs: &dyn Fs,
    clock: &dyn Clock,
    path: &Path,
    timeout: Duration,
) -> Result<Option<Box<dyn Held>>, StoreError> {
    wait_for(clock, path, timeout, || {
        match fs.probe_lock(path).map_err(io_error("check the lock of", path))? {
            LockState::Held(holder) => return Ok(Err(holder)),
            LockState::Free => {}
        }
        match fs.lock(path, LockMode::Shared) {
            Ok(held) => Ok(Ok(Some(held))),
            Err(LockError::Held(holder)) => Ok(Err(holder)),
            Err(LockError::Io(error)) if error.kind() == io::ErrorKind::Unsupported => Ok(Ok(None)),
            Err(LockError::Io(error)) => Err(io_error("lock", path)(error)),
        }
    })
}

/// Like [`lock_shared`], but returns `None` if the file is missing.
pub(crate) fn lock_if_there(
    fs: &dyn Fs,
    clock: &dyn Clock,
    path: &Path,
    timeout: Duration,
) -> Result<Option<Box<dyn Held>>, StoreError> {
    match fs.symlink_metadata(path) {
        Ok(_) => lock_shared(fs, clock, path, timeout),
        Err(_) => Ok(None),
    }
}

/// For formats without a lock: waits until no visible process has `path` open for writing. The
/// result records whether some processes could not be inspected.
pub fn wait_for_writers(
    fs: &dyn Fs,
    clock: &dyn Clock,
    path: &Path,
    timeout: Duration,
) -> Result<Writers, StoreError> {
    wait_for(clock, path, timeout, || {
        Ok(match fs.writers(path).map_err(io_error("find processes that use", path))? {
            Writers::Seen(holder) => Err(holder),
            found => Ok(found),
        })
    })
}

/// Describes what is known about the writers of a store whose format has no lock.
pub fn describe_writers(writers: &Writers) -> String {
    let seen = match writers {
        Writers::Seen(_) => "a process has the log open for writing".to_owned(),
        Writers::NoneSeen { hidden: 0 } => {
            "no visible process has the log open for writing".to_owned()
        }
        Writers::NoneSeen { hidden: 1 } => {
            "no visible process has the log open for writing; 1 process could not be checked"
                .to_owned()
        }
        Writers::NoneSeen { hidden } => format!(
            "no visible process has the log open for writing; {hidden} processes could not be \
             checked"
        ),
        Writers::Unknown => "this system does not report who has the log open".to_owned(),
    };
    format!("this format has no lock, so a running server may go unnoticed: {seen}")
}
