//! The trait through which every format is written.

use crate::api::{EntryBatch, Profile, StoreError};
use crate::new_store::Sealed;
use raftlog_model::{Entry, GroupId, LogState};

/// Writes a log into a new target, under a temporary name. [`Sealed::publish`] gives the
/// target its final name. Dropping the sink before `seal` removes everything. After an error, a
/// sink can only be dropped, because it may have lost entries.
#[doc(hidden)]
pub trait LogSink {
    /// What the target can hold.
    fn profile(&self) -> &'static Profile;
    /// Begins the next group with its state. Groups must come in ascending order. `state.bounds` is
    /// ignored.
    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError>;
    /// Appends entries to the current group. Their indexes must ascend.
    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError>;
    /// As [`LogSink::append`], for the entries of a batch.
    fn append_batch(&mut self, batch: &EntryBatch) -> Result<(), StoreError> {
        self.append(&Vec::from_iter(batch.owned_entries()))
    }
    /// Completes and syncs everything under the temporary name.
    fn seal(self: Box<Self>) -> Result<Sealed, StoreError>;
}
