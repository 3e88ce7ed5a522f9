//! What a recovery and a purge report to their caller.

use std::time::Duration;

use crate::format::{GroupNo, Sequence};
use raftlog_model::{FaultKind, Place};

/// What recovery found and repaired when a log was opened, and how long each step took.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// Whether the log was closed properly and needed no recovery.
    pub clean: bool,
    /// What was cut off the end of the log, if anything.
    pub torn: Option<TornTail>,
    /// Number of segments removed because an interrupted purge had left them behind.
    pub leftovers_removed: u64,
    /// Number of removed spares: empty segments that were created in advance.
    pub spares_removed: u64,
    /// Number of frames that were read.
    pub frames: u64,
    /// Total size of the frames that were read, in bytes.
    pub frame_bytes: u64,
    /// Time spent locking the log, reading its anchor and listing its segments.
    pub look: Duration,
    /// Time spent reading and verifying the log.
    pub replay: Duration,
    /// Time spent classifying what follows the last frame: nothing, a torn write or damage.
    pub judge: Duration,
    /// Time spent cutting off the torn tail and syncing.
    pub repair: Duration,
    /// Time spent loading entries into memory.
    pub load: Duration,
    /// Bytes loaded into memory. Only frames with uncompacted entries are loaded.
    pub loaded_bytes: u64,
}

/// The incomplete writes at the end of a log, which recovery removes after a crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The bytes that are cut off, in the last segment that recovery keeps.
    pub place: Place,
    /// Sequence number of the last frame that recovery keeps.
    pub last: Sequence,
    /// Number of valid frames after the first invalid one. These can exist because disks reorder
    /// writes.
    pub frames_behind: u64,
    /// Number of later segments, which are not part of the log.
    pub segments_behind: u64,
    /// Whether the bytes could also be frames that were acknowledged just before the crash and were
    /// damaged later.
    pub ambiguous: bool,
    /// Why the log does not continue there.
    pub reason: FaultKind,
}

/// What a purge did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Purged {
    /// Number of segment files that were removed.
    pub segments: u64,
    /// The group with the most live bytes, which need not be the one that keeps the oldest segment.
    /// `None` if only the active segment is needed.
    pub needed_by: Option<GroupNo>,
}
