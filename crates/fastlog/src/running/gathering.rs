//! Lets the batches of one *pass* share a sync. In a pass, a node submits a batch for each group that has news,
//! and then waits for them.
//!
//! Nothing says whether a batch is the last of its pass, so the previous pass decides. If that had a single
//! batch, the flush begins at once. Otherwise it is held until somebody waits, or until the batches stop coming.
//!
//! A *busy* node has waited right after its previous pass, and begins the next one soon. It flushes for itself,
//! sooner than a thread could wake up. So the log's thread is not woken for each pass, but looks at intervals.

use std::time::Duration;

use crate::support::watermarks::OpNo;

/// A pass is held for at most this long.
pub(super) const AGE_MAX: Duration = Duration::from_millis(5);
/// A node that lets this long pass between its last batch and its wait does other work meanwhile, such as
/// sending messages. The disk should then work too.
const OTHER_WORK_MIN: Duration = Duration::from_micros(20);
/// The flush for such a node waits only for `1 / PAUSE_DIVISOR` of the duration of a sync.
const PAUSE_DIVISOR: u32 = 4;
/// A node is busy until this many times the duration of a sync after its last batch.
const BUSY_SYNCS: u32 = 3;

#[derive(Default)]
pub(crate) struct Gathering {
    /// The batches of the current pass, the first of them, and when the last one came.
    batches: usize,
    first_op: OpNo,
    last_arrival: Duration,
    /// The batches of the previous pass, and whether the node did other work before it waited for them.
    previous_batches: usize,
    did_other_work: bool,
    /// How long the previous synced flush took.
    pub(crate) sync_time: Duration,
}

impl Gathering {
    /// Records a batch. Returns how long its flush waits for the next one, or `None` if it begins now.
    #[inline]
    pub(super) fn record_batch(&mut self, op: OpNo, now: Duration) -> Option<Duration> {
        let is_busy = self.interval_of_looks(now).is_some();
        if self.batches == 0 {
            self.first_op = op;
        }
        self.batches += 1;
        self.last_arrival = now;
        if self.did_other_work {
            return (self.batches < self.previous_batches).then(|| self.sync_time / PAUSE_DIVISOR);
        }
        let is_awaited_alone = is_busy && self.batches == 1;
        (self.previous_batches > 1 || is_awaited_alone).then_some(self.sync_time)
    }

    /// How often the log's thread looks for batches while the node is busy.
    #[inline]
    pub(super) fn interval_of_looks(&self, now: Duration) -> Option<Duration> {
        let is_busy = self.previous_batches > 0
            && !self.did_other_work
            && self.sync_time <= AGE_MAX
            && now < self.last_arrival.saturating_add(self.sync_time * BUSY_SYNCS);
        is_busy.then_some(self.sync_time)
    }

    /// The last operation for which a wait does not end the current pass. A node with asynchronous writes
    /// waits for the previous pass while it submits this one.
    #[inline]
    pub(super) fn last_before_pass(&self) -> OpNo {
        if self.batches == 0 { OpNo(u64::MAX) } else { OpNo(self.first_op.0 - 1) }
    }

    /// Records that somebody waits for `op`. `now` is only called if that ends a pass.
    #[inline]
    pub(super) fn record_wait(&mut self, op: OpNo, now: impl FnOnce() -> Duration) {
        if op <= self.last_before_pass() {
            return;
        }
        self.previous_batches = std::mem::take(&mut self.batches);
        self.did_other_work = now().saturating_sub(self.last_arrival) >= OTHER_WORK_MIN;
    }
}
