//! Repeats a call for the duration of a cell (one measurement of one engine), and records the call
//! latencies.

use std::ops::Range;
use std::time::Duration;

use raftlog_jobs::histogram::Histogram;
use raftlog_vfs::Clock;

use crate::cell::Cell;
use crate::measure::Outcome;
use crate::{Error, Latency};

/// Warm-up time, as a fraction of the measurement time.
const WARM_UP_SHARE: f64 = 0.1;
/// Minimum number of calls in the warm-up. FastLog uses its first calls to compare buffered with
/// direct writes, and these calls should not be part of the measurement.
const WARM_UP_CALLS_MIN: u32 = 50;
/// Fast calls are sampled, one in eight, to keep the cost of reading the clock low.
const CALLS_PER_SAMPLE: u32 = 8;

/// What one call did.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Step {
    /// Number of entries that the call handled; 1 for calls that do not handle entries.
    pub(super) operations: u64,
    /// Payload bytes that the call wrote.
    pub(super) bytes: u64,
}

/// The totals of a series of calls.
pub(super) struct Tally {
    /// Latencies of the timed calls, in nanoseconds.
    pub(super) histogram: Histogram,
    /// The sum of [`Step::operations`].
    pub(super) operations: u64,
    /// When the calls began and ended.
    pub(super) time: Range<Duration>,
}

impl Tally {
    pub(super) fn outcome(&self) -> Outcome {
        Outcome {
            operations: self.operations,
            seconds: self.time.end.saturating_sub(self.time.start).as_secs_f64(),
            latency_us: Latency::of(&self.histogram),
            ..Outcome::default()
        }
    }
}

pub(super) fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Repeats a call until time runs out or the byte budget is spent.
#[derive(Clone, Copy)]
pub(super) struct Repeater<'a> {
    clock: &'a dyn Clock,
    seconds: f64,
    /// The byte budget: the calls stop early once they have written this much.
    bytes_max: u64,
    calls_per_sample: u32,
}

impl<'a> Repeater<'a> {
    /// Repeats a call for the time that the cell specifies. Calls that wait for the disk are slow,
    /// so each of them is timed.
    pub(super) fn new(clock: &'a dyn Clock, cell: &Cell, waits_for_disk: bool) -> Repeater<'a> {
        let calls_per_sample = if waits_for_disk { 1 } else { CALLS_PER_SAMPLE };
        Repeater { clock, seconds: cell.seconds, bytes_max: cell.bytes_max(), calls_per_sample }
    }

    /// Divides the byte budget among writers, each of which repeats its own call.
    pub(super) fn shared_by(self, writers: u32) -> Repeater<'a> {
        Repeater { bytes_max: self.bytes_max / u64::from(writers.max(1)), ..self }
    }

    /// Warms up, and measures.
    pub(super) fn measure(
        &self,
        call: &mut dyn FnMut() -> Result<Option<Step>, Error>,
    ) -> Result<Outcome, Error> {
        self.warm_up(call)?;
        Ok(self.run(call)?.outcome())
    }

    /// Repeats `call` without recording anything.
    pub(super) fn warm_up(
        &self,
        call: &mut dyn FnMut() -> Result<Option<Step>, Error>,
    ) -> Result<(), Error> {
        let seconds = self.seconds * WARM_UP_SHARE;
        let mut calls = 0;
        Repeater { seconds, bytes_max: self.bytes_max / 10, ..*self }.run(&mut || {
            calls += 1;
            call()
        })?;
        while calls < WARM_UP_CALLS_MIN && call()?.is_some() {
            calls += 1;
        }
        Ok(())
    }

    /// Repeats `call` until time runs out, the byte budget is spent, or `call` returns `None`
    /// because nothing is left to do.
    pub(super) fn run(
        &self,
        call: &mut dyn FnMut() -> Result<Option<Step>, Error>,
    ) -> Result<Tally, Error> {
        let mut histogram = Histogram::default();
        let (mut operations, mut bytes) = (0, 0);
        let start = self.clock.monotonic();
        let end = start + Duration::from_secs_f64(self.seconds);
        let mut now = start;
        'time: while now < end && bytes < self.bytes_max {
            let before = now;
            for number in 0..self.calls_per_sample {
                let Some(step) = call()? else { break 'time };
                operations += step.operations;
                bytes += step.bytes;
                if number == 0 {
                    now = self.clock.monotonic();
                    histogram.add(nanoseconds(now.saturating_sub(before)));
                }
            }
            if self.calls_per_sample > 1 {
                now = self.clock.monotonic();
            }
        }
        Ok(Tally { histogram, operations, time: start..self.clock.monotonic() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::os::OsClock;

    fn repeater(seconds: f64) -> Repeater<'static> {
        Repeater {
            clock: &OsClock,
            seconds,
            bytes_max: 1 << 20,
            calls_per_sample: CALLS_PER_SAMPLE,
        }
    }

    #[test]
    fn calls_stop_when_the_byte_budget_or_the_work_runs_out() {
        let mut large = || Ok(Some(Step { operations: 2, bytes: 1 << 17 }));
        let tally = repeater(3600.0).run(&mut large).expect("no error");
        assert_eq!(tally.operations, 16);
        let mut remaining = 5;
        let mut few = || {
            remaining -= 1;
            Ok((remaining > 0).then_some(Step { operations: 1, bytes: 0 }))
        };
        assert_eq!(repeater(3600.0).run(&mut few).expect("no error").operations, 4);
    }

    #[test]
    fn calls_stop_at_the_deadline_or_the_first_error() {
        let mut forever = || Ok(Some(Step { operations: 1, bytes: 0 }));
        let tally = repeater(0.01).run(&mut forever).expect("no error");
        let outcome = tally.outcome();
        assert!(outcome.seconds >= 0.01 && outcome.operations >= 1, "{outcome:?}");
        let mut fails = || Err(Error::Cancelled);
        assert!(repeater(3600.0).warm_up(&mut fails).is_err());
    }
}
