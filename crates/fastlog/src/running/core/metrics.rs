//! Hands the counters to the crate `metrics`. That is mostly left to the thread of the chore that syncs.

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
        let is_open = self.state().lock.is_some();
        let is_poisoned = matches!(self.syncs.check(), Err(crate::error::Error::Poisoned { .. }));
        meter.reporter.report(self.clock.monotonic(), Condition { is_open, is_poisoned }, || {
            let counters = self.counters();
            let kept_bytes = if is_open { self.state().cache.held_bytes() } else { 0 };
            Report { counters, kept_bytes, time: self.clock.wall() }
        });
    }
}
