//! How far the operations of a log have got, and which of them have failed.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::error::Error;
use crate::policy::Ack;
use crate::support::watermarks::{OpNo, Watermarks};

/// A slot for the error of a flush. All operations share one empty slot until a flush fails. The
/// error is then stored in that slot. Operations that are accepted afterwards get a new, empty slot.
#[derive(Default)]
pub(crate) struct Failure(OnceLock<FailedFlush>);

struct FailedFlush {
    /// The last operation that is still in the log. The later operations of the slot have failed.
    last_written: OpNo,
    error: Error,
}

impl Failure {
    /// The error of the operation `op`, if it has failed.
    pub(super) fn of(&self, op: OpNo) -> Option<&Error> {
        let failed = self.0.get()?;
        if op > failed.last_written { Some(&failed.error) } else { None }
    }

    /// The error of `op` if it has failed, `Ok` if `watermark` has reached it, and `None` otherwise.
    pub(super) fn outcome(&self, op: OpNo, watermark: OpNo) -> Option<Result<(), Error>> {
        match self.of(op) {
            Some(error) => Some(Err(error.clone())),
            None if watermark >= op => Some(Ok(())),
            None => None,
        }
    }
}

#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) marks: Watermarks,
    /// The last operation in the current or previous flush.
    pub(super) flushing: OpNo,
    /// The last operation in the current or previous sync.
    syncing: OpNo,
    /// When the last sync began.
    pub(super) synced_at: Duration,
    /// When the last flush that skips its sync began.
    pub(super) skipped_sync_at: Duration,
    /// The error slot of the queued batches and of those being flushed.
    pub(super) failure: Arc<Failure>,
    /// The last operation whose ticket was dropped before the operation was written.
    abandoned: OpNo,
    /// The error of an operation whose ticket was dropped. The next `sync` or `close` returns it.
    pub(super) unreported: Option<Error>,
}

impl Progress {
    pub(super) fn new(now: Duration) -> Progress {
        Progress { synced_at: now, ..Progress::default() }
    }

    /// `Ok` if an operation has reached `mark`, its error if it has failed, and `None` otherwise.
    pub(super) fn outcome(
        &self,
        op: OpNo,
        mark: Ack,
        failure: &Failure,
    ) -> Option<Result<(), Error>> {
        failure.outcome(op, self.marks.at(mark))
    }

    /// Whether `op` is accepted, and no flush has taken it yet.
    pub(super) fn is_queued(&self, op: OpNo) -> bool {
        self.flushing < op && op <= self.marks.accepted
    }

    /// The watermarks for written and durable operations, and the values to which a running flush or
    /// sync will move them.
    pub(super) fn current_and_next_watermarks(&self) -> [OpNo; 4] {
        let Watermarks { durable, written, .. } = self.marks;
        [durable, self.syncing.max(durable), written, self.flushing]
    }

    /// Records the start of a sync of everything written so far. Returns the last operation that
    /// the sync covers.
    pub(super) fn begin_sync(&mut self, now: Duration) -> OpNo {
        self.synced_at = now;
        self.syncing = self.marks.written;
        self.syncing
    }

    /// Records that the ticket of `op` was dropped without having reported an error. If `op` has
    /// failed or fails later, the next `sync` or `close` returns its error.
    pub(super) fn abandon(&mut self, op: OpNo, failure: &Failure) {
        if let Some(error) = failure.of(op) {
            self.unreported = Some(error.clone());
        } else if op > self.marks.written {
            self.abandoned = self.abandoned.max(op);
        }
    }

    /// Fails all operations that are accepted but not written.
    pub(super) fn fail_unwritten(&mut self, error: &Error) {
        let last_written = self.marks.written;
        let slot = std::mem::take(&mut self.failure);
        slot.0.get_or_init(|| FailedFlush { last_written, error: error.clone() });
        let abandoned = std::mem::take(&mut self.abandoned);
        if abandoned > last_written {
            self.unreported = Some(error.clone());
        }
    }
}
