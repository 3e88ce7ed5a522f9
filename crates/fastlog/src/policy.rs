//! What a log promises when it acknowledges an operation. [`Promise::of`] computes the promise from
//! the durability level, the strategy and the flush policy.
//!
//! A flush writes all queued operations. At level 1 ([`Durability::High`]) each flush also syncs
//! them. At level 0 ([`Durability::Mid`]) a sync runs about once a second, and at level -1
//! ([`Durability::Low`]) only when a caller requests it.

use std::fmt;
use std::time::Duration;

pub use raftlog_model::Durability;

/// Time between the starts of two syncs at level 0, while there is unsynced data. The actual
/// interval is longer only if a sync itself takes longer.
pub const SYNC_INTERVAL: Duration = Duration::from_millis(1000);
/// Default limit for the number of entries that wait for a flush.
#[doc(hidden)]
pub const QUEUE_ENTRIES: u32 = 1024;
/// Default threshold of [`Flush::Batch`], in entries.
#[doc(hidden)]
pub const BATCH_ENTRIES: u32 = 1000;
/// Default interval of [`Flush::Batch`].
#[doc(hidden)]
pub const BATCH_INTERVAL: Duration = Duration::from_millis(100);

/// Whether an operation is written to disk before or after it becomes visible.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Strategy {
    /// An operation is written before it is acknowledged or seen by readers.
    #[default]
    DiskFirst,
    /// An operation is acknowledged and seen as soon as it is accepted. It is written afterwards.
    MemFirst,
}

impl Strategy {
    /// Both strategies.
    pub const ALL: [Strategy; 2] = [Strategy::DiskFirst, Strategy::MemFirst];

    /// The name used on the command line and in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            Strategy::DiskFirst => "disk-first",
            Strategy::MemFirst => "mem-first",
        }
    }
}

/// When accepted operations are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Flush {
    /// As soon as possible.
    #[default]
    Immediate,
    /// When enough entries are queued, or enough time has passed.
    Batch {
        /// Number of queued entries that triggers a flush.
        threshold_entries: u32,
        /// How long the oldest queued entry waits before it triggers a flush.
        interval: Duration,
    },
}

impl Flush {
    /// [`Flush::Batch`] with the default threshold and interval.
    pub const BATCH: Flush =
        Flush::Batch { threshold_entries: BATCH_ENTRIES, interval: BATCH_INTERVAL };
}

/// The stage that an operation must reach before it is acknowledged. The stages are ordered, and
/// each includes the earlier stages.
///
/// Pass a stage to [`Ticket::wait_for`](crate::Ticket::wait_for) to wait for more or less than the
/// log's [`Promise`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Ack {
    /// The operation has its position in the log. It is lost if the process is killed.
    Accepted,
    /// The operation is written to the file. It survives a process kill, but may be lost in a power
    /// cut.
    Written,
    /// The operation is synced, and survives a power cut.
    Durable,
}

/// The age at which an acknowledged entry becomes safe. It depends partly on the speed of the disk.
///
/// Let F be the time of one flush (writing, and syncing if the level syncs), S the time of one
/// sync, and W = max([`SYNC_INTERVAL`], S) + S. Then the age is `fixed` + `flushes` * F, plus W if
/// `sync_window` is set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Age {
    /// The part that does not depend on the disk.
    pub fixed: Duration,
    /// How many times F, the time of one flush, is added.
    pub flushes: u32,
    /// Whether W is added: the time from the beginning of one sync to the end of the next one.
    pub sync_window: bool,
}

impl Age {
    /// The age, given how long one flush and one sync take.
    pub fn bound(&self, flush: Duration, sync: Duration) -> Duration {
        let window = if self.sync_window { SYNC_INTERVAL.max(sync) + sync } else { Duration::ZERO };
        self.fixed + flush * self.flushes + window
    }
}

/// Which acknowledged entries a failure may lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Nothing.
    Nothing,
    /// Entries younger than `age`, and at most `entries` of them.
    Recent {
        /// Maximum number of entries that are lost; `None` if there is no limit.
        entries: Option<u32>,
        /// Age at which an entry can no longer be lost; `None` if there is no such age.
        age: Option<Age>,
    },
    /// Everything after the last sync.
    SinceSyncPoint,
}

/// What one combination of level, strategy and flush policy promises.
///
/// In every combination, all operations up to [`Watermarks::durable`](crate::Watermarks::durable)
/// are durable, and a successful `sync` or `close` makes every previously accepted operation
/// durable. Neither guarantee covers operations that failed. See [`Ticket`](crate::Ticket) for how
/// failures are reported.
///
/// A batch that only moves commit indexes is acknowledged only to a caller that waits for it. Until
/// somebody does, no [`Loss`] limits its age: see [`FastLog::submit`](crate::FastLog::submit).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    /// What an acknowledgement waits for.
    pub ack: Ack,
    /// The stage at which an operation becomes visible to readers.
    pub visible: Ack,
    /// What the acknowledgement of a new term, vote or stable key waits for. A stable key may hold
    /// a term or a vote.
    pub vote_ack: Ack,
    /// The stage that an operation has reached after its flush.
    pub flush_to: Ack,
    /// Time between the starts of two automatic syncs, while there is something to sync. `None` if
    /// every flush syncs, and at level -1, where callers request syncs.
    pub sync_interval: Option<Duration>,
    /// Maximum number of entries that are accepted but not flushed. Beyond this, writers block.
    pub unflushed_entries: u32,
    /// What may be lost if the process is killed.
    pub process_kill: Loss,
    /// What may be lost in a power cut.
    pub power_cut: Loss,
}

impl fmt::Display for Age {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.fixed.is_zero() {
            parts.push(format!("{} ms", self.fixed.as_millis()));
        }
        if self.flushes > 0 {
            parts.push(format!("{} flushes", self.flushes));
        }
        if self.sync_window {
            let interval_ms = SYNC_INTERVAL.as_millis();
            parts.push(format!("{interval_ms} ms (or one sync, if that is longer) + one sync"));
        }
        f.write_str(&parts.join(" + "))
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Nothing => f.write_str("nothing"),
            Loss::SinceSyncPoint => f.write_str("everything after the last sync"),
            Loss::Recent { entries, age } => {
                let entries = entries.map(|entries| format!("at most {entries} entries"));
                let age = age.map(|age| format!("only entries younger than {age}"));
                let parts: Vec<String> = [entries, age].into_iter().flatten().collect();
                f.write_str(&parts.join(", "))
            }
        }
    }
}

/// Formats the promise as one sentence, as `inspect` prints it.
impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Promise { ack, process_kill, power_cut, .. } = self;
        let ack = match ack {
            Ack::Accepted => "accepted",
            Ack::Written => "written",
            Ack::Durable => "durable",
        };
        write!(f, "acknowledges an entry when it is {ack}; ")?;
        write!(f, "a killed process loses {process_kill}; a power cut loses {power_cut}")
    }
}

impl Promise {
    /// Whether readers see a batch as soon as it is accepted.
    pub(crate) fn is_memory_first(&self) -> bool {
        self.visible == Ack::Accepted
    }

    /// The promise of a combination. `queue_entries` is the number of entries that may wait with
    /// [`Flush::Immediate`].
    pub fn of(level: Durability, strategy: Strategy, flush: Flush, queue_entries: u32) -> Promise {
        let ack = match (level, strategy) {
            (_, Strategy::MemFirst) => Ack::Accepted,
            (Durability::High, Strategy::DiskFirst) => Ack::Durable,
            (Durability::Mid | Durability::Low, Strategy::DiskFirst) => Ack::Written,
        };
        let unflushed_entries = match flush {
            Flush::Immediate => queue_entries.max(1),
            Flush::Batch { threshold_entries, .. } => threshold_entries.max(1).saturating_mul(2),
        };
        let process_kill = match strategy {
            Strategy::DiskFirst => Loss::Nothing,
            Strategy::MemFirst => loss_of_unflushed(level, flush, unflushed_entries),
        };
        let power_cut = match (level, strategy) {
            (Durability::Low, _) => Loss::SinceSyncPoint,
            (Durability::High, _) => process_kill,
            (Durability::Mid, Strategy::DiskFirst) => loss_of_unsynced(Age::default()),
            (Durability::Mid, Strategy::MemFirst) => loss_of_unsynced(flush_age(flush)),
        };
        let vote_ack = if level == Durability::Low { ack } else { Ack::Durable };
        let flush_to = if level == Durability::High { Ack::Durable } else { Ack::Written };
        let sync_interval = (level == Durability::Mid).then_some(SYNC_INTERVAL);
        Promise {
            ack,
            visible: ack,
            vote_ack,
            flush_to,
            sync_interval,
            unflushed_entries,
            process_kill,
            power_cut,
        }
    }

    /// What the acknowledgement of one operation with `entries` entries waits for; `is_vote` is
    /// true if it changes a term, a vote or a stable key. An operation with more than
    /// `unflushed_entries` entries is acknowledged only after its flush.
    pub fn ack_of(&self, entries: u32, is_vote: bool) -> Ack {
        let ack = if is_vote { self.vote_ack } else { self.ack };
        if entries > self.unflushed_entries { ack.max(self.flush_to) } else { ack }
    }
}

/// The maximum age of an unflushed entry. A flush may already be running when the entry arrives, so
/// the entry may wait for two flushes.
fn flush_age(flush: Flush) -> Age {
    let fixed = match flush {
        Flush::Immediate => Duration::ZERO,
        Flush::Batch { interval, .. } => interval,
    };
    Age { fixed, flushes: 2, sync_window: false }
}

/// The loss of entries that are not flushed yet. At level -1, no maximum age is promised.
fn loss_of_unflushed(level: Durability, flush: Flush, entries: u32) -> Loss {
    let age = if level == Durability::Low { None } else { Some(flush_age(flush)) };
    Loss::Recent { entries: Some(entries), age }
}

/// The loss of entries that no automatic sync has covered yet. `flush_age` is the age at which they
/// are flushed.
fn loss_of_unsynced(flush_age: Age) -> Loss {
    Loss::Recent { entries: None, age: Some(Age { sync_window: true, ..flush_age }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn promise(level: Durability, strategy: Strategy, flush: Flush) -> Promise {
        Promise::of(level, strategy, flush, QUEUE_ENTRIES)
    }

    /// The maximum number and the maximum age of lost entries, if a flush takes 3 ms and a sync
    /// 2 ms.
    fn bound(loss: Loss) -> (Option<u32>, Option<Duration>) {
        match loss {
            Loss::Recent { entries, age } => (entries, age.map(|age| age.bound(3 * MS, 2 * MS))),
            other => panic!("{other:?} has no bound"),
        }
    }

    #[test]
    fn level_1_disk_first_loses_nothing_under_either_flush() {
        for flush in [Flush::Immediate, Flush::BATCH] {
            let promise = promise(Durability::High, Strategy::DiskFirst, flush);
            assert_eq!(promise.ack, Ack::Durable);
            assert_eq!(promise.visible, Ack::Durable);
            assert_eq!(promise.process_kill, Loss::Nothing);
            assert_eq!(promise.power_cut, Loss::Nothing);
        }
    }

    #[test]
    fn level_1_mem_first_loses_the_queue_in_both_failures() {
        let immediate = promise(Durability::High, Strategy::MemFirst, Flush::Immediate);
        assert_eq!(bound(immediate.process_kill), (Some(1024), Some(6 * MS)));
        assert_eq!(immediate.power_cut, immediate.process_kill);
        let batch = promise(Durability::High, Strategy::MemFirst, Flush::BATCH);
        assert_eq!(bound(batch.process_kill), (Some(2000), Some(106 * MS)));
        assert_eq!(batch.power_cut, batch.process_kill);
        assert_eq!(batch.ack, Ack::Accepted);
        assert_eq!(batch.vote_ack, Ack::Durable);
    }

    #[test]
    fn level_0_loses_a_window_of_time_in_a_power_cut() {
        let disk = promise(Durability::Mid, Strategy::DiskFirst, Flush::BATCH);
        assert_eq!((disk.ack, disk.vote_ack), (Ack::Written, Ack::Durable));
        assert_eq!(disk.process_kill, Loss::Nothing);
        assert_eq!(bound(disk.power_cut), (None, Some(1002 * MS)));
        let immediate = promise(Durability::Mid, Strategy::MemFirst, Flush::Immediate);
        assert_eq!(bound(immediate.process_kill), (Some(1024), Some(6 * MS)));
        assert_eq!(bound(immediate.power_cut), (None, Some(1008 * MS)));
        let batch = promise(Durability::Mid, Strategy::MemFirst, Flush::BATCH);
        assert_eq!(bound(batch.power_cut), (None, Some(1108 * MS)));
    }

    #[test]
    fn level_minus_1_keeps_only_synced_entries_in_a_power_cut() {
        let disk = promise(Durability::Low, Strategy::DiskFirst, Flush::Immediate);
        assert_eq!((disk.ack, disk.vote_ack), (Ack::Written, Ack::Written));
        assert_eq!(disk.process_kill, Loss::Nothing);
        assert_eq!(disk.power_cut, Loss::SinceSyncPoint);
        let memory = promise(Durability::Low, Strategy::MemFirst, Flush::BATCH);
        assert_eq!(memory.process_kill, Loss::Recent { entries: Some(2000), age: None });
        assert_eq!(memory.power_cut, Loss::SinceSyncPoint);
    }

    #[test]
    fn votes_wait_for_the_sync_and_large_batches_for_the_flush() {
        let memory = promise(Durability::Mid, Strategy::MemFirst, Flush::Immediate);
        assert_eq!(memory.ack_of(1024, false), Ack::Accepted);
        assert_eq!(memory.ack_of(1025, false), Ack::Written);
        assert_eq!(memory.ack_of(0, true), Ack::Durable);
        let low = promise(Durability::Low, Strategy::MemFirst, Flush::BATCH);
        assert_eq!((low.ack_of(2000, true), low.ack_of(2001, true)), (Ack::Accepted, Ack::Written));
        assert_eq!(low.sync_interval, None);
        assert_eq!(memory.sync_interval, Some(SYNC_INTERVAL));
        let high = promise(Durability::High, Strategy::MemFirst, Flush::Immediate);
        assert_eq!((high.ack_of(5000, false), high.flush_to), (Ack::Durable, Ack::Durable));
    }

    #[test]
    fn a_promise_is_printed_as_one_sentence() {
        let safe = promise(Durability::High, Strategy::DiskFirst, Flush::Immediate).to_string();
        assert_eq!(
            safe,
            "acknowledges an entry when it is durable; a killed process loses nothing; a power cut \
             loses nothing"
        );
        let memory = promise(Durability::Mid, Strategy::MemFirst, Flush::BATCH).to_string();
        assert_eq!(
            memory,
            "acknowledges an entry when it is accepted; a killed process loses at most 2000 \
             entries, only entries younger than 100 ms + 2 flushes; a power cut loses only entries \
             younger than 100 ms + 2 flushes + 1000 ms (or one sync, if that is longer) + one sync"
        );
        let low = promise(Durability::Low, Strategy::DiskFirst, Flush::Immediate).to_string();
        assert!(low.ends_with("a power cut loses everything after the last sync"), "{low}");
    }

    #[test]
    fn a_sync_that_is_slower_than_the_sync_interval_counts_twice() {
        let age = Age { sync_window: true, ..Age::default() };
        assert_eq!(age.bound(MS, 3000 * MS), 6000 * MS);
    }
}
