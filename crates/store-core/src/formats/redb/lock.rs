//! Locks a redb file against writers. Older redb releases lock the whole file with `flock`. redb
//! 4.5 and newer lock single bytes far beyond the end of the file, and each byte has its own
//! meaning. The two kinds of lock do not exclude each other, so raftlog takes both.
//!
//! Every program that may write locks the byte [`WRITERS`]. A reader locks the byte [`READERS`].
//! While [`READERS`] is locked, no program opens the file for writing.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use crate::api::{StoreError, io_error};
use crate::io::lock::{lock_shared, wait_for};
use crate::io::reader_lock::ReaderLock;
use raftlog_vfs::{Clock, Fs, Held, Holder, Writers};

/// `SHARED_WRITER_BYTE` in redb's `src/db.rs`.
const WRITERS: u64 = (1 << 62) + 1;
/// `WHOLE_FILE_READER_BYTE` in redb's `src/db.rs`.
const READERS: u64 = (1 << 62) + 3;

/// The whole-file lock and the single-byte lock.
struct Locks {
    _whole: Option<Box<dyn Held>>,
    _byte: ReaderLock,
}

impl Held for Locks {}

/// Waits until no program is writing to the file at `path`, and keeps writers out. `None` if the
/// file system has no locks.
pub fn lock_file(
    fs: &dyn Fs,
    clock: &dyn Clock,
    path: &Path,
    timeout: Duration,
) -> Result<Option<Box<dyn Held>>, StoreError> {
    let start = clock.monotonic();
    let whole = lock_shared(fs, clock, path, timeout)?;
    let waited = clock.monotonic().saturating_sub(start);
    let byte = wait_for(clock, path, timeout.saturating_sub(waited), || {
        let Some(file) = fs.system_file(path).map_err(io_error("open", path))? else {
            return Ok(Ok(None));
        };
        match ReaderLock::take(file, READERS, WRITERS) {
            Ok(Some(lock)) => Ok(Ok(Some(lock))),
            Ok(None) => Ok(Err(
                match fs.writers(path).map_err(io_error("find processes that use", path))? {
                    Writers::Seen(holder) => holder,
                    Writers::NoneSeen { .. } | Writers::Unknown => Holder::default(),
                },
            )),
            Err(error) if error.kind() == ErrorKind::Unsupported => Ok(Ok(None)),
            Err(error) => Err(io_error("lock", path)(error)),
        }
    })?;
    Ok(match byte {
        Some(byte) => Some(Box::new(Locks { _whole: whole, _byte: byte })),
        None => whole,
    })
}
