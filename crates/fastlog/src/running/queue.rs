//! The accepted batches that wait for a flush, and the rules for when that flush is due.
//!
//! A batch that only moves commit indexes is a *rider* for as long as nobody waits for it. Raft can
//! learn a commit index again, so a rider is not worth a flush: it stays in the queue until another
//! batch causes one, or until the log has been idle for a while.

use std::sync::Arc;
use std::time::Duration;

use crate::files::syncs::IDLE_AFTER;
use crate::format::{REUSABLE_BYTES_MAX, Settings, keep_for_reuse};
use crate::options::Options;
use crate::policy::{Ack, Durability, Flush, Promise};
use crate::running::hold::Hold;
use crate::running::waiters::Role;
use crate::support::monotonic_clock::MonotonicClock;
use crate::support::watermarks::OpNo;
use crate::tables::batch::Batch;
use crate::write::reserve::Claim;
use crate::write::tail::Accepted;

/// How long batches are held back so that several can be written together. This is only done at
/// level -1 in memory-first mode, where a crash may lose acknowledged entries of any age.
const COLLECT_TIME: Duration = Duration::from_millis(1);
/// Once this many bytes are queued, they are written without waiting for [`COLLECT_TIME`].
const COLLECT_BYTES: u64 = 1 << 20;
/// If the last batch of a flush is at least this large, the flushing thread keeps the batch's
/// buffer. The thread's next batch then uses memory that is still in the CPU cache.
const LARGE_BYTES: usize = 16 << 10;
/// About how much memory a queued rider takes besides its bytes, which are far fewer.
const RIDER_OVERHEAD_BYTES: u64 = 256;
/// How long the background thread waits before it writes batches that were put back.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// An amount of data that waits to be written.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amount {
    pub(super) entries: u64,
    pub(super) bytes: u64,
    /// What the batches add to the base, unless the tables show that already.
    pub(super) growth_bytes: u64,
    /// The batches that were accepted as riders. No limit on entries applies to them.
    pub(super) riders: u64,
}

impl Amount {
    /// The amount of a batch. A batch without entries counts as one entry, so that the queue's
    /// limit also applies to such batches.
    fn new(entries: u32, bytes: usize) -> Amount {
        Amount { entries: entries.max(1).into(), bytes: bytes as u64, ..Amount::default() }
    }

    pub(super) fn of(batch: &Batch) -> Amount {
        Amount::new(batch.entries, batch.bytes())
    }

    fn plus(self, other: Amount) -> Amount {
        Amount {
            entries: self.entries.saturating_add(other.entries),
            bytes: self.bytes.saturating_add(other.bytes),
            growth_bytes: self.growth_bytes.saturating_add(other.growth_bytes),
            riders: self.riders.saturating_add(other.riders),
        }
    }

    /// What counts against the queue's limit in bytes.
    fn memory_bytes(self) -> u64 {
        self.bytes.saturating_add(self.riders.saturating_mul(RIDER_OVERHEAD_BYTES))
    }
}

/// The limits and flush thresholds of a queue. They do not change while the log is open.
struct Rules {
    /// How many entries and bytes may be accepted but not written.
    entries_max: u64,
    bytes_max: u64,
    /// When this many entries or bytes are queued, a flush is due at once.
    flush_at_entries: u64,
    flush_at_bytes: u64,
    /// Otherwise a flush is due this long after the oldest queued batch was accepted.
    flush_delay: Duration,
    /// Whether a flush is due at once when somebody waits for it.
    follows_load: bool,
    is_memory_first: bool,
    /// Whether the age of the oldest batch limits how long a flush is delayed.
    needs_age: bool,
}

impl Rules {
    fn new(promise: Promise, settings: &Settings, options: &Options) -> Rules {
        let is_memory_first = promise.is_memory_first();
        let entries_max = u64::from(promise.unflushed_entries);
        let mut rules = Rules {
            entries_max,
            bytes_max: options.queue_bytes,
            flush_at_entries: 1,
            flush_at_bytes: options.queue_bytes / 2,
            flush_delay: Duration::ZERO,
            follows_load: options.follow_load,
            is_memory_first,
            needs_age: false,
        };
        match settings.flush {
            // Writers that wait for the disk share a flush without any delay.
            Flush::Batch { .. } if !is_memory_first && options.follow_load => {}
            Flush::Batch { threshold_entries, interval } => {
                rules.flush_at_entries = threshold_entries.max(1).into();
                rules.flush_delay = interval;
            }
            Flush::Immediate => {
                rules.flush_at_bytes = rules.flush_at_bytes.min(COLLECT_BYTES);
                if settings.level == Durability::Low && is_memory_first {
                    rules.flush_at_entries = (entries_max / 2).max(1);
                    rules.flush_delay = COLLECT_TIME;
                }
            }
        }
        let may_wait_for_callbacks = is_memory_first && promise.flush_to == Ack::Durable;
        rules.needs_age = !rules.flush_delay.is_zero() || may_wait_for_callbacks;
        rules
    }
}

pub(super) struct Queue {
    rules: Rules,
    /// Accepted batches that no flush has taken yet, in the order of the log.
    batches: Vec<Accepted>,
    /// How many further batches were joined with these.
    joined: usize,
    /// How many of these batches are riders.
    riders: usize,
    /// How many of them were riders until somebody began to wait for their write, but not for their
    /// sync.
    without_sync: usize,
    /// The amount of `batches`.
    queued: Amount,
    /// The amount of the batches that a flush is writing.
    in_flight: Amount,
    /// When the oldest queued batch was accepted. Only set if its age matters.
    pub(super) oldest_accepted_at: Duration,
    /// Whether the queue must be flushed without delay, unless it holds only riders.
    is_urgent: bool,
    /// Whether the flush waits for further batches, even if it is urgent.
    pub(super) hold: Hold,
    /// After a flush whose batches were put back, the background thread waits until this time.
    pub(super) retry_at: Duration,
    /// With memory first, the most bytes that were ever acknowledged and not written.
    pub(super) peak_bytes: u64,
    /// Flushed batches whose memory can be reused.
    reusable: Vec<Accepted>,
}

impl Queue {
    pub(super) fn new(promise: Promise, settings: &Settings, options: &Options) -> Queue {
        Queue {
            rules: Rules::new(promise, settings, options),
            batches: Vec::new(),
            joined: 0,
            riders: 0,
            without_sync: 0,
            queued: Amount::default(),
            in_flight: Amount::default(),
            oldest_accepted_at: Duration::ZERO,
            is_urgent: false,
            hold: Hold::Undecided,
            retry_at: Duration::ZERO,
            peak_bytes: 0,
            reusable: Vec::new(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// The number of queued batches that are not riders.
    pub(super) fn ordinary_batches(&self) -> usize {
        self.batches.len() + self.joined - self.riders
    }

    /// Whether the queue holds riders and nothing else.
    pub(super) fn has_only_riders(&self) -> bool {
        self.riders > 0 && self.ordinary_batches() == 0
    }

    /// The amount of the batches that no flush has taken yet.
    pub(super) fn queued(&self) -> Amount {
        self.queued
    }

    /// The amount of the batches that are queued, or that a flush is writing.
    pub(super) fn unwritten(&self) -> Amount {
        self.queued.plus(self.in_flight)
    }

    /// Whether the queue's limits allow another batch. A batch that exceeds the limits on its own is
    /// allowed once the queue is empty, apart from some riders.
    pub(super) fn has_room_for(&self, batch: &Batch) -> bool {
        let before = self.unwritten();
        let after = before.plus(Amount::of(batch));
        let Rules { entries_max, bytes_max, .. } = self.rules;
        let is_nearly_empty = before.entries == 0 && before.memory_bytes() < bytes_max / 2;
        let fits = after.entries <= entries_max && after.memory_bytes() <= bytes_max;
        is_nearly_empty || fits
    }

    #[inline(always)]
    pub(super) fn push(&mut self, batch: Accepted, amount: Amount, clock: &mut MonotonicClock) {
        if self.batches.is_empty() && (batch.rides || self.rules.needs_age) {
            self.oldest_accepted_at = clock.now();
        }
        self.queued = self.queued.plus(amount);
        if self.rules.is_memory_first && batch.is_operation() {
            self.peak_bytes = self.peak_bytes.max(self.unwritten().bytes);
        }
        if batch.rides {
            self.riders += 1;
        }
        self.batches.push(batch);
    }

    /// The last batch, if a new append with this `ack` and `claim` may be joined with it.
    #[inline(always)]
    pub(super) fn last_append(&mut self, ack: Ack, claim: Claim) -> Option<&mut Accepted> {
        let last = self.batches.last_mut()?;
        let is_alike = last.entries > 0 && last.claim == claim && last.ack == ack;
        if is_alike { Some(last) } else { None }
    }

    /// Records that a batch was joined with the [last one](Queue::last_append).
    #[inline(always)]
    pub(super) fn record_joined(&mut self, amount: Amount) {
        self.queued = self.queued.plus(amount);
        self.joined += 1;
        if self.rules.is_memory_first {
            self.peak_bytes = self.peak_bytes.max(self.unwritten().bytes);
        }
    }

    /// Makes the flush of the queued batches due at once.
    pub(super) fn hurry(&mut self) {
        if !self.batches.is_empty() {
            self.is_urgent = true;
        }
    }

    /// Records that somebody waits for the queued operation `op` to reach `mark`. If `op` was a
    /// rider, it is an ordinary batch from now on.
    #[inline]
    pub(super) fn record_waiter(&mut self, op: OpNo, mark: Ack) {
        self.hold = Hold::Released;
        if self.rules.follows_load && mark > Ack::Accepted {
            self.is_urgent = true;
        }
        if self.riders + self.without_sync == 0 {
            return;
        }
        let Ok(position) = self.batches.binary_search_by_key(&op, |batch| batch.op) else { return };
        let Some(batch) = self.batches.get_mut(position) else { return };
        if batch.rides {
            batch.rides = false;
            self.riders -= 1;
            self.queued.entries += 1;
            // Only with memory first may the sync be skipped. With disk first, the flush would show
            // readers a batch that is not durable.
            if mark == Ack::Written && self.rules.is_memory_first {
                batch.skips_sync = true;
                self.without_sync += 1;
            }
        } else if batch.skips_sync && mark == Ack::Durable {
            batch.skips_sync = false;
            self.without_sync -= 1;
        }
    }

    /// Riders that get a flush of their own are synced later, like those whose write somebody has waited for.
    pub(super) fn release_lone_riders(&mut self) {
        if !self.rules.is_memory_first || !self.has_only_riders() {
            return;
        }
        for batch in &mut self.batches {
            batch.rides = false;
            batch.skips_sync = true;
        }
        self.without_sync = std::mem::take(&mut self.riders);
    }

    /// Whether a flush of the queued batches needs no sync, even at level 1.
    pub(super) fn flush_skips_sync(&self) -> bool {
        self.without_sync > 0 && self.without_sync == self.ordinary_batches()
    }

    /// Whether the flush of the queue waits for further batches.
    pub(super) fn is_held(&self) -> bool {
        self.hold.end().is_some()
    }

    /// When to flush: zero means now, and `None` means that the queue is empty. The time may be in
    /// the past.
    pub(super) fn flush_due(&self) -> Option<Duration> {
        let due = self.flush_due_without_hold()?;
        match self.hold.end() {
            Some(end) if !self.is_half_full() => Some(due.max(end)),
            _ => Some(due),
        }
    }

    /// From this size on, the disk should work while callers fill the other half of the queue.
    fn is_half_full(&self) -> bool {
        self.queued.memory_bytes() >= self.rules.bytes_max / 2
    }

    fn flush_due_without_hold(&self) -> Option<Duration> {
        if self.batches.is_empty() {
            return None;
        }
        if self.is_half_full() {
            return Some(Duration::ZERO);
        }
        let Rules { flush_at_entries, flush_at_bytes, flush_delay, .. } = self.rules;
        if self.has_only_riders() && self.queued.bytes < flush_at_bytes.min(COLLECT_BYTES) {
            return Some(self.oldest_accepted_at.saturating_add(flush_delay.max(IDLE_AFTER)));
        }
        let is_enough =
            self.queued.entries >= flush_at_entries || self.queued.bytes >= flush_at_bytes;
        if self.is_urgent || flush_delay.is_zero() || is_enough {
            return Some(Duration::ZERO);
        }
        Some(self.oldest_accepted_at.saturating_add(flush_delay))
    }

    /// Takes all queued batches for a flush. They count as unwritten until [`Queue::end_flush`].
    pub(super) fn take(&mut self) -> Vec<Accepted> {
        self.in_flight = std::mem::take(&mut self.queued);
        self.is_urgent = false;
        self.hold = Hold::Undecided;
        self.joined = 0;
        self.riders = 0;
        self.without_sync = 0;
        let mut empty = Vec::new();
        if self.reusable.is_empty() {
            // Its allocation saves a new one for the next batches.
            std::mem::swap(&mut empty, &mut self.reusable);
        }
        std::mem::replace(&mut self.batches, empty)
    }

    /// Records that the batches of the last [`Queue::take`] are written, or have failed.
    pub(super) fn end_flush(&mut self) {
        self.in_flight = Amount::default();
    }

    /// Puts batches that could not be written back at the head of the queue, and ends the flush.
    #[cold]
    pub(super) fn put_back(&mut self, mut batches: Vec<Accepted>, now: Duration) {
        for batch in &mut batches {
            batch.rides = false;
            batch.skips_sync = false;
            self.queued = self.queued.plus(Amount::new(batch.entries, batch.bytes.len()));
        }
        self.batches.splice(..0, batches);
        self.end_flush();
        self.is_urgent = true;
        self.hold = Hold::Released;
        self.retry_at = now.saturating_add(RETRY_AFTER);
    }

    /// Lets all queued batches use as much of the reserve as `claim` allows.
    pub(super) fn set_claims(&mut self, claim: Claim) {
        for batch in &mut self.batches {
            batch.claim = claim;
        }
    }

    /// The buffer of a flushed batch, which a new batch can reuse.
    #[inline(always)]
    pub(super) fn take_reusable(&mut self) -> Option<Arc<Vec<u8>>> {
        self.reusable.pop().map(|flushed| flushed.bytes)
    }

    /// Keeps flushed batches so that new ones can reuse their memory. Returns the batches that the
    /// caller must free.
    pub(super) fn keep_for_reuse(
        &mut self,
        mut flushed: Vec<Accepted>,
        flusher: Role,
    ) -> Vec<Accepted> {
        if flusher == Role::Submitter
            && let Some(last) = flushed.last_mut()
        {
            keep_large_buffer_for_this_thread(last);
        }
        let held_bytes: usize = flushed.iter().map(|batch| batch.bytes.capacity()).sum();
        if held_bytes > REUSABLE_BYTES_MAX {
            return flushed;
        }
        std::mem::replace(&mut self.reusable, flushed)
    }
}

/// See [`LARGE_BYTES`].
fn keep_large_buffer_for_this_thread(flushed: &mut Accepted) {
    if flushed.bytes.len() >= LARGE_BYTES
        && flushed.bytes.capacity() <= REUSABLE_BYTES_MAX
        && let Some(unshared) = Arc::get_mut(&mut flushed.bytes)
    {
        keep_for_reuse(std::mem::take(unshared));
    }
}
