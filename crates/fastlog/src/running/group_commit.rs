//! Helps threads share a sync. When a synced flush ends, the threads that waited for it usually
//! submit their next batches at once. The next flush waits for these batches, because syncing all
//! of them together costs no more than syncing the first batch alone.

use std::time::Duration;

/// For flushes up to this duration, sleeping and waking would cost a large part of the flush time.
/// The waiting threads poll instead, yielding the processor in a loop.
const POLLED_FLUSH_MAX: Duration = Duration::from_micros(500);
/// Threads poll only if at least this many threads per processor wait for a flush. With fewer
/// threads, polling would keep many processors busy and save little.
const THREADS_PER_PROCESSOR: usize = 4;
/// If a polling thread gets the processor back this late, other work needs the processor. Sleeping
/// is better then, because the scheduler favours a woken thread over one that has yielded.
pub(super) const LATE: Duration = Duration::from_millis(1);
/// Threads stop polling for a while if delays of at least [`LATE`] take more than
/// `1 / DELAY_SHARE_DIVISOR` of the time.
const DELAY_SHARE_DIVISOR: u32 = 50;
/// The share of delays is measured over this period, so a single short delay causes no pause. A
/// pause is never longer than this period.
const DELAY_PERIOD: Duration = Duration::from_secs(1);

/// Uses the previous synced flush to decide how long to wait for batches, and whether to poll.
#[derive(Default)]
pub(crate) struct GroupCommit {
    /// `None` disables polling.
    processors: Option<usize>,
    /// Number of threads that waited for the previous flush.
    threads: usize,
    /// When that flush ended, and how long it took.
    ended: Duration,
    took: Duration,
    /// Nobody polls before this time.
    paused_until: Duration,
    /// When the last counted delay ended. A poll that began earlier saw the same delay, so it is
    /// not counted again.
    delayed_until: Duration,
}

impl GroupCommit {
    /// `processors` is `None` if threads must not poll.
    pub(crate) fn new(processors: Option<u32>) -> GroupCommit {
        let processors = processors.and_then(|count| usize::try_from(count).ok());
        GroupCommit { processors, ..GroupCommit::default() }
    }

    /// Records a synced flush for which `threads` threads waited.
    pub(crate) fn record_flush(&mut self, threads: usize, ended: Duration, took: Duration) {
        self.threads = threads;
        self.ended = ended;
        self.took = took;
    }

    /// The time until which a flush that has `batches` batches waits for more. It waits at most as
    /// long as the previous flush took. One batch is expected from each thread that waited for the
    /// previous flush. Returns `None` if that many batches have arrived, so a thread that writes
    /// alone never waits.
    pub(crate) fn wait_for_batches_until(&self, batches: usize) -> Option<Duration> {
        if batches >= self.threads {
            return None;
        }
        Some(self.ended.saturating_add(self.took))
    }

    /// The time until which a waiting thread polls before it sleeps: long enough to collect and
    /// write the next flush. `None` if the thread should not poll: polling is disabled or paused,
    /// too few threads wait, or the previous flush was too slow.
    pub(crate) fn polls_until(&self) -> Option<Duration> {
        let are_many = self.threads >= self.processors?.saturating_mul(THREADS_PER_PROCESSOR);
        if !are_many || !self.is_polling_worthwhile() {
            return None;
        }
        Some(self.ended.saturating_add(3 * self.took))
    }

    /// Whether the log's own thread may poll while it waits for batches. The writers must have another
    /// processor.
    pub(crate) fn flusher_may_poll(&self) -> bool {
        self.processors.is_some_and(|count| count > 1) && self.is_polling_worthwhile()
    }

    fn is_polling_worthwhile(&self) -> bool {
        let is_paused = self.ended < self.paused_until;
        !is_paused && self.took <= POLLED_FLUSH_MAX
    }

    /// Records the poll of a thread that waits for a flush. It began at `begun`, should have ended by `until`,
    /// and ended at `now`.
    pub(crate) fn record_poll(&mut self, begun: Duration, until: Duration, now: Duration) {
        // A slow flush may also keep the thread from running. But the thread has to wait for the
        // flush anyway, so the flush time does not count as a delay.
        let flush_has_ended = self.ended > begun;
        if flush_has_ended {
            self.record_yields(begun, until.saturating_add(self.took), now);
        }
    }

    /// Like [`GroupCommit::record_poll`], for a thread that would have had work at `until`.
    pub(crate) fn record_yields(&mut self, begun: Duration, until: Duration, now: Duration) {
        let delay = now.saturating_sub(until);
        let is_counted_already = begun < self.delayed_until;
        if delay >= LATE && !is_counted_already {
            // Each delay moves the end of the pause by `DELAY_SHARE_DIVISOR` times its length, starting
            // at most one period ago. So the pause reaches the present only if delays exceed their share.
            let from = self.paused_until.max(now.saturating_sub(DELAY_PERIOD));
            let until = from.saturating_add(delay.saturating_mul(DELAY_SHARE_DIVISOR));
            self.paused_until = until.min(now.saturating_add(DELAY_PERIOD));
            self.delayed_until = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn us(microseconds: u64) -> Duration {
        Duration::from_micros(microseconds)
    }

    #[test]
    fn writers_poll_only_if_they_are_many_and_the_disk_is_fast() {
        let mut group_commit = GroupCommit::new(Some(2));
        for (writers, took, until) in [(16, 100, Some(us(1300))), (7, 100, None), (16, 501, None)] {
            group_commit.record_flush(writers, us(1000), us(took));
            assert_eq!(group_commit.polls_until(), until, "{writers} writers, {took} us");
        }
    }

    /// Lets 16 writers poll for ten seconds. Each flush takes `took`. After a flush, the time
    /// `delay` passes before the polling writers get the processor back. Returns the number of
    /// flushes during which they polled.
    fn count_polls(took: Duration, delay: Duration) -> u32 {
        let mut group_commit = GroupCommit::new(Some(2));
        let mut now = us(5_000_000);
        let mut polls = 0;
        while now < us(15_000_000) {
            group_commit.record_flush(16, now, us(100));
            let begun = now;
            now += took;
            if group_commit.polls_until().is_some() {
                group_commit.record_flush(16, now, took);
                now += delay;
                for _ in 0..16 {
                    group_commit.record_poll(begun, begun + took.min(us(100)), now);
                }
                polls += 1;
            }
        }
        polls
    }

    #[test]
    fn polling_pauses_if_other_work_keeps_the_processor() {
        // Delays may take 2 % of the ten seconds and of the `DELAY_PERIOD` before them. That is
        // 220 ms, or 55 delays of 4 ms.
        assert!((50..=60).contains(&count_polls(us(100), us(4100))));
    }

    #[test]
    fn the_thread_that_flushes_pauses_too_although_no_flush_ends_while_it_polls() {
        let mut group_commit = GroupCommit::new(Some(2));
        let mut now = us(5_000_000);
        let mut polls = 0;
        while now < us(15_000_000) {
            now += us(100);
            group_commit.record_flush(0, now, us(100));
            if group_commit.flusher_may_poll() {
                group_commit.record_yields(now, now + us(100), now + us(4100));
                now += us(4100);
                polls += 1;
            }
        }
        assert!((50..=60).contains(&polls), "{polls}");
    }

    #[test]
    fn polling_resumes_soon_after_the_process_was_stopped_for_a_minute() {
        let mut group_commit = GroupCommit::new(Some(2));
        group_commit.record_flush(16, us(200), us(100));
        group_commit.record_poll(us(100), us(400), us(60_000_000));
        group_commit.record_flush(16, us(61_000_000), us(100));
        assert!(group_commit.polls_until().is_some());
    }

    #[test]
    fn polling_does_not_pause_after_slow_flushes() {
        assert_eq!(count_polls(us(5000), us(0)), 2000);
    }
}
