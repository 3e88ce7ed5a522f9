//! [`Counters`]: what a running log has done, for monitoring.

#[cfg(feature = "metrics")]
pub(crate) mod reporter;

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::format::GroupNo;
use crate::support::events;
use raftlog_vfs::Clock;

/// What a log has done since it began to open, and what it holds now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counters {
    /// Number of syncs of the segments and the anchor, including those that failed. A write that
    /// bypasses the page cache is its own sync and counts as one. Syncs of directories and of the
    /// archive are not counted.
    pub syncs: u64,
    /// How long these syncs took together.
    pub sync_time: Duration,
    /// How long the longest of them took.
    pub sync_time_max: Duration,
    /// Number of entries that the syncs made durable. Divide it by `syncs` to see how well writers
    /// share a sync.
    pub synced_entries: u64,
    /// Number of flushes that wrote at least one batch.
    pub flushes: u64,
    /// Number of entries that the flushes wrote.
    pub written_entries: u64,
    /// Bytes of the batches that the flushes wrote, without zeros that are written in advance.
    pub written_bytes: u64,
    /// Number of entries that are accepted and whose flush has not ended. As for
    /// [`Options::queue_entries`](crate::Options::queue_entries), a batch without entries counts as
    /// one, unless it is a commit index that nobody waits for.
    pub queued_entries: u64,
    /// Bytes of the batches that are accepted and whose flush has not ended.
    pub queued_bytes: u64,
    /// Number of segment files in use, without spares.
    pub segments: u64,
    /// Bytes of the batches in these segments, whether they are still needed or not.
    pub log_bytes: u64,
    /// Bytes of `log_bytes` that hold entries which are neither compacted nor truncated. If only
    /// some entries of an append were removed, the size of the others is estimated, and may be too
    /// low.
    pub live_bytes: u64,
    /// Approximate size of the names, stable keys and snapshot notes of all groups. Each purge
    /// writes them again.
    pub state_bytes: u64,
    /// Bytes of `written_bytes` that purges wrote to copy entries forward.
    pub copied_bytes: u64,
    /// Free space on the log's file system when it was last measured, which is done ten times a
    /// second. Appends fail when it is used up. With a size limit, this is at most the room below
    /// the limit. `None` if the system does not report it.
    pub free_bytes: Option<u64>,
    /// Size of the reserve: disk space that the log keeps for votes, compactions and purges.
    pub reserve_bytes: u64,
    /// Whether the disk is full, so that appends are refused. The log checks again at each append
    /// and each purge.
    pub is_full: bool,
    /// Number of purges that failed or freed too little, including those that an append began.
    pub failed_purges: u64,
    /// The group that had the most live bytes at the last purge, or whose entries that purge could
    /// not read. Compact it to let the next purge go further.
    pub needed_by: Option<GroupNo>,
}

/// Counts and times the syncs of a log's files.
pub(super) struct SyncMeter {
    clock: Arc<dyn Clock>,
    /// Only the fields about the number and the time of syncs are used.
    counted: Mutex<Counters>,
    #[cfg(feature = "metrics")]
    pub(crate) reporter: reporter::Reporter,
}

impl SyncMeter {
    #[cfg_attr(not(feature = "metrics"), expect(unused_variables))]
    pub(super) fn new(clock: Arc<dyn Clock>, dir: &Path) -> SyncMeter {
        SyncMeter {
            clock,
            counted: Mutex::default(),
            #[cfg(feature = "metrics")]
            reporter: reporter::Reporter::new(dir),
        }
    }

    /// Runs `sync` and counts it, unless the file system does not support the call.
    pub(super) fn measure(
        &self,
        file: &Path,
        sync: impl FnOnce() -> std::io::Result<()>,
    ) -> std::io::Result<()> {
        let begun = self.clock.monotonic();
        let synced = sync();
        let is_unsupported =
            synced.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::Unsupported);
        if is_unsupported {
            return synced;
        }
        let took = self.clock.monotonic().saturating_sub(begun);
        if synced.is_ok() {
            events::synced(file, took);
        }
        #[cfg(feature = "metrics")]
        self.reporter.record_sync(took);
        let mut counted = self.counted.lock().unwrap_or_else(PoisonError::into_inner);
        counted.syncs += 1;
        counted.sync_time = counted.sync_time.saturating_add(took);
        counted.sync_time_max = counted.sync_time_max.max(took);
        synced
    }

    /// `others`, with the number and the time of the syncs filled in.
    pub(super) fn complete(&self, others: Counters) -> Counters {
        let Counters { syncs, sync_time, sync_time_max, .. } =
            *self.counted.lock().unwrap_or_else(PoisonError::into_inner);
        Counters { syncs, sync_time, sync_time_max, ..others }
    }
}
