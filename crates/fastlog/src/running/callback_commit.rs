//! Helps groups share a sync if their writers wait with callbacks or futures. The log's own thread
//! flushes for them. When a flush ends, they usually submit their next batches at once, so that thread
//! waits until it has a batch from as many groups as before, or until no more batches arrive.
//!
//! It counts groups and not callbacks, because a group has one writer, which may have several batches
//! in flight. Such a writer must not wait for itself. If its next batch usually follows at once, the log's
//! thread polls for that batch, which saves the time of a wake-up.

use std::time::Duration;

/// A flush stops waiting when no batch has arrived for `1 / PAUSE_DIVISOR` of the previous flush's
/// duration, or for [`PAUSE_MAX`]. A single writer loses this much once, if it writes just after a
/// busy period.
const PAUSE_DIVISOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_micros(100);
/// The first new batch may take as long as the previous flush took, but no longer than this, because
/// its writer must first wake up. Only batches that were queued during that flush wait for it.
const FIRST_BATCH_MAX: Duration = Duration::from_micros(250);
/// While batches keep arriving, a flush waits at most this many times as long as the previous one took.
const WAIT_FACTOR: u32 = 3;

/// Where the previous batch of a group is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PreviousBatch {
    Queued,
    /// A flush is writing it.
    InFlight,
    /// It is written, or there is none.
    Written,
}

#[derive(Default)]
pub(super) struct CallbackCommit {
    /// The groups with a queued batch.
    queued_groups: usize,
    /// Those of them that have no batch in the running flush.
    other_groups: usize,
    /// The groups in the running or the previous flush.
    flushed_groups: usize,
    /// The groups that waited with a callback when the previous synced flush ended.
    waiting_groups: usize,
    /// Whether that flush left batches in the queue.
    has_left_batches: bool,
    /// The groups for which the next flush waits.
    expected_groups: usize,
    /// When the previous synced flush ended, and how long it took.
    ended: Duration,
    took: Duration,
    /// The duration of the longest synced flush.
    pub(super) longest: Duration,
    /// When the last expected batch arrived; `None` if none has since `ended`.
    last_arrival: Option<Duration>,
    /// Whether the previous synced flush began within [`FIRST_BATCH_MAX`] of the end of the one before it.
    is_busy: bool,
}

impl CallbackCommit {
    /// Records that a batch which needs a flush was queued. `now` is only called if a flush waits.
    #[inline]
    pub(super) fn record_batch(&mut self, previous: PreviousBatch, now: impl FnOnce() -> Duration) {
        if previous == PreviousBatch::Queued {
            return;
        }
        self.queued_groups += 1;
        if previous == PreviousBatch::Written {
            self.other_groups += 1;
        }
        if self.queued_groups < self.expected_groups {
            self.last_arrival = Some(now());
        }
    }

    /// Records that a flush has taken the queue.
    pub(super) fn begin_flush(&mut self) {
        self.flushed_groups = std::mem::take(&mut self.queued_groups);
        self.other_groups = 0;
    }

    /// Records the end of a synced flush, before it has called any of the `callbacks` that wait.
    pub(super) fn record_flush(&mut self, callbacks: usize, ended: Duration, took: Duration) {
        let waiting_groups = callbacks.min(self.flushed_groups + self.other_groups);
        // If this flush wrote the rest of a round, the next round is as large as the whole one.
        let whole_round = if self.has_left_batches { self.waiting_groups } else { 0 };
        self.expected_groups = waiting_groups.max(whole_round);
        self.waiting_groups = waiting_groups;
        self.has_left_batches = self.queued_groups > 0;
        let begun = ended.saturating_sub(took);
        self.is_busy = begun <= self.ended.saturating_add(FIRST_BATCH_MAX);
        self.ended = ended;
        self.took = took;
        self.longest = self.longest.max(took);
        self.last_arrival = None;
    }

    /// The time until which more batches are expected; `None` if all have arrived, or if the previous
    /// flush had a single writer.
    fn expects_batches_until(&self) -> Option<Duration> {
        if self.queued_groups.max(1) >= self.expected_groups {
            return None;
        }
        let Some(last_arrival) = self.last_arrival else {
            return Some(self.ended.saturating_add(self.took.min(FIRST_BATCH_MAX)));
        };
        let pause = (self.took / PAUSE_DIVISOR).min(PAUSE_MAX);
        let limit = self.ended.saturating_add(self.took.saturating_mul(WAIT_FACTOR));
        Some(last_arrival.saturating_add(pause).min(limit))
    }

    /// The time until which the log's thread should look for batches, and not sleep. Unlike
    /// [`CallbackCommit::delays_flush_until`], this holds back no batch.
    pub(super) fn polls_until(&self) -> Option<Duration> {
        if let Some(until) = self.expects_batches_until() {
            return Some(until);
        }
        if self.is_busy && self.waiting_groups > 0 {
            return Some(self.ended.saturating_add(FIRST_BATCH_MAX));
        }
        None
    }

    /// The time until which the flush of the queue waits; `None` if it does not.
    pub(super) fn delays_flush_until(&self) -> Option<Duration> {
        if self.queued_groups == 0 { None } else { self.expects_batches_until() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn us(microseconds: u64) -> Duration {
        Duration::from_micros(microseconds)
    }

    fn submit(commit: &mut CallbackCommit, groups: usize, now: Duration) {
        for _ in 0..groups {
            commit.record_batch(PreviousBatch::Written, || now);
        }
    }

    /// The state after a flush for 16 groups, which took 200 µs and ended at 1,000 µs.
    fn busy() -> CallbackCommit {
        let mut commit = CallbackCommit::default();
        submit(&mut commit, 16, us(800));
        commit.begin_flush();
        commit.record_flush(16, us(1000), us(200));
        commit
    }

    #[test]
    fn a_flush_waits_for_all_groups_of_the_previous_one() {
        let mut commit = busy();
        submit(&mut commit, 15, us(1030));
        assert_eq!(commit.delays_flush_until(), Some(us(1080)));
        submit(&mut commit, 1, us(1040));
        assert_eq!(commit.delays_flush_until(), None);
    }

    #[test]
    fn batches_that_trickle_in_do_not_delay_a_flush_for_long() {
        let mut commit = busy();
        submit(&mut commit, 1, us(1590));
        assert_eq!(commit.delays_flush_until(), Some(us(1600)));
    }

    #[test]
    fn a_batch_that_was_queued_during_a_stall_does_not_wait_as_long_again() {
        let mut commit = busy();
        submit(&mut commit, 16, us(1010));
        commit.begin_flush();
        commit.record_batch(PreviousBatch::InFlight, || us(5000));
        commit.record_flush(17, us(2_000_000), us(1_998_000));
        assert_eq!(commit.delays_flush_until(), Some(us(2_000_250)));
    }

    #[test]
    fn a_round_that_was_split_is_expected_whole() {
        let mut commit = CallbackCommit::default();
        submit(&mut commit, 1, us(0));
        commit.begin_flush();
        submit(&mut commit, 15, us(10));
        commit.record_flush(16, us(200), us(200));
        commit.begin_flush();
        commit.record_flush(15, us(600), us(200));
        submit(&mut commit, 15, us(610));
        assert!(commit.delays_flush_until().is_some());
    }

    #[test]
    fn the_thread_polls_for_a_single_writer_only_while_it_writes_without_a_pause() {
        let mut commit = CallbackCommit::default();
        for (ended, polls_until) in [(1000, None), (1250, Some(us(1500))), (2000, None)] {
            submit(&mut commit, 1, us(ended - 200));
            assert_eq!(commit.delays_flush_until(), None);
            commit.begin_flush();
            commit.record_flush(1, us(ended), us(200));
            assert_eq!(commit.polls_until(), polls_until, "after the flush at {ended}");
        }
    }

    #[test]
    fn a_single_writer_is_not_delayed_by_its_own_batches_or_by_an_earlier_busy_period() {
        let mut commit = busy();
        submit(&mut commit, 1, us(1010));
        for round in 1..=3 {
            commit.begin_flush();
            commit.record_batch(PreviousBatch::InFlight, || us(1100 * round));
            commit.record_batch(PreviousBatch::Queued, || us(1100 * round));
            commit.record_flush(3, us(1200 * round), us(200));
            assert_eq!(commit.delays_flush_until(), None);
        }
    }
}
