//! The log's clock. It never goes backwards, even if the underlying clock does.

use std::sync::Arc;
use std::time::Duration;

use raftlog_vfs::Clock;

/// Accumulates the time that elapses on a clock, ignoring backward jumps. Without this, timers
/// would stall until the clock caught up.
pub(crate) struct MonotonicClock {
    clock: Arc<dyn Clock>,
    previous_reading: Duration,
    now: Duration,
}

impl MonotonicClock {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> MonotonicClock {
        let reading = clock.monotonic();
        MonotonicClock { clock, previous_reading: reading, now: reading }
    }

    pub(crate) fn now(&mut self) -> Duration {
        let reading = self.clock.monotonic();
        self.now = self.now.saturating_add(reading.saturating_sub(self.previous_reading));
        self.previous_reading = reading;
        self.now
    }
}
