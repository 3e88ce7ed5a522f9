//! Reads new entries from a store while another process is writing to it.
//!
//! Nothing is locked. Every returned entry was complete when it was read. It may not have been
//! synced yet, and the writer may replace it later.

use std::ops::ControlFlow;

use crate::api::{Located, StoreError};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, Place, Severity};

/// Unreadable bytes are reported as damage once this many calls of [`Follow::look`] have found
/// them. Until then, they may be a write in progress.
#[doc(hidden)]
pub const POLLS_BEFORE_DAMAGE: u32 = 25;

/// The result of one call of [`Follow::look`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PollOutcome {
    /// Nothing was written since the previous call.
    Nothing,
    /// New entries were passed to the visitor.
    New,
    /// The log was deleted or replaced. The store must be opened again.
    Lost,
    /// The visitor asked to stop.
    Ended,
}

/// Receives entries as they become readable, and a fault for each entry that cannot be read.
pub type FollowVisit<'v> =
    dyn FnMut(&GroupId, Result<Located, Box<Finding>>) -> ControlFlow<()> + 'v;

/// A cursor that polls a growing store for new entries.
pub trait Follow {
    /// Calls `visit` for the entries that became readable since the previous call, in the order
    /// they were written. An entry replaces all older ones with the same or a higher index. If
    /// nothing was written, a call reads a few kilobytes, whatever the size of the store.
    ///
    /// # Errors
    /// When the files cannot be read. A later call may succeed, because the writer may be replacing
    /// a file.
    fn look(&mut self, visit: &mut FollowVisit<'_>) -> Result<PollOutcome, StoreError>;

    /// The bytes that the previous call of [`Follow::look`] found after the last readable entry: a
    /// write in progress, or an interrupted one. `None` if there were no such bytes.
    fn unread(&self) -> Option<Place>;
}

/// The fault for entries that were deleted before they could be read, or that never existed (R101).
pub fn skipped(group: &GroupId, first: LogIndex, last: LogIndex) -> Finding {
    let entries = IndexRange::new(first, last).map(IndexRange::words).unwrap_or_default();
    let found = format!(
        "skipped {entries}: they were compacted before raftlog read them, or never written"
    );
    let fault = Finding::note(Code::HOLE, found).in_group(group);
    fault.at_index(first).as_severity(Severity::Info)
}
