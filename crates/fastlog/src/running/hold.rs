//! Delays the flush of *held* batches, whose caller is going to submit more before it waits.
//!
//! With memory first, the log's own thread flushes each batch at once. A caller that submits a batch for
//! each of many groups would race with that thread, and on a fast disk would pay a sync for each group.

use std::time::Duration;

use crate::running::gathering;

/// Held batches are flushed when no further one has arrived for this long. It is far longer than a
/// busy machine keeps a thread from running.
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Held batches are flushed at this age, even if further ones keep arriving.
const AGE_MAX: Duration = Duration::from_secs(5);

/// Whether the queued batches are held.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Hold {
    /// The queue is empty, or has only riders.
    #[default]
    Undecided,
    /// The queue has only held batches and riders. These are the arrival times of the held batches.
    Held { oldest: Duration, newest: Duration },
    /// The queue also has batches of a pass; see [`gathering`]. The oldest of those came at this time.
    Gathered { oldest: Duration, until: Duration },
    /// The queue has another batch, or somebody waits for it.
    Released,
}

impl Hold {
    /// Records that a held batch was queued.
    pub(super) fn add(&mut self, now: Duration) {
        match self {
            Hold::Undecided => *self = Hold::Held { oldest: now, newest: now },
            Hold::Held { newest, .. } => *newest = now,
            Hold::Gathered { .. } | Hold::Released => {}
        }
    }

    /// Records that a batch of a pass was queued, whose flush waits for `pause`.
    #[inline]
    pub(super) fn gather(&mut self, now: Duration, pause: Duration) {
        let oldest = match *self {
            Hold::Undecided | Hold::Held { .. } => now,
            Hold::Gathered { oldest, .. } => oldest,
            Hold::Released => return,
        };
        let until = now.saturating_add(pause).min(oldest.saturating_add(gathering::AGE_MAX));
        *self = Hold::Gathered { oldest, until };
    }

    /// When the hold ends by itself; `None` if the queue is not held.
    pub(super) fn end(self) -> Option<Duration> {
        match self {
            Hold::Held { oldest, newest } => {
                Some(newest.saturating_add(PAUSE_MAX).min(oldest.saturating_add(AGE_MAX)))
            }
            Hold::Gathered { until, .. } => Some(until),
            Hold::Undecided | Hold::Released => None,
        }
    }
}
