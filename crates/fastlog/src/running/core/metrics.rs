//! Hands the counters to the crate `metrics`. The thread that syncs does so, and no writer waits for it.

use super::Core;

#[cfg(not(feature = "metrics"))]
impl Core {
    #[inline(always)]
    pub(crate) fn report_metrics(&self) {}
}

#[cfg(feature = "metrics")]
impl Core {
    /// The caller must not hold the lock.
    pub(crate) fn report_metrics(&self) {
        use crate::counters::reporter::{Condition, Report};

        let Some(meter) = &self.files.meter else { return };
        let has_released_files = self.state().lock.is_none();
        let condition = if has_released_files {
            Condition::Closed
        } else if matches!(self.syncs.check(), Err(crate::error::Error::Poisoned { .. })) {
            Condition::Poisoned
        } else {
            Condition::Running
        };
        meter.reporter.report(self.clock.monotonic(), condition, || {
            let counters = self.counters();
            let kept_bytes = if has_released_files { 0 } else { self.state().cache.held_bytes() };
            Report { counters, kept_bytes, condition }
        });
    }
}
