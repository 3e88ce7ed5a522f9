//! What FastLog promises in each mode: when it acknowledges an operation, and which acknowledged
//! operations a crash may lose. A mode is a durability level, a strategy ([`Strategy`]) and a flush
//! policy.
//!
//! FastLog computes the same promises in its `policy` module. This independent version is a
//! cross-check. It belongs to the oracle, the part of the simulator that judges a recovered log.

use std::time::Duration;

use crate::mode::{Flushing, Mode, Strategy};
use raftlog_model::Durability;

/// Time from the start of one sync to the start of the next at durability level 0.
pub const SYNC_INTERVAL: Duration = Duration::from_millis(1000);

/// With memory first, the pause before a flush that the disk refused is tried again.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(20);

/// The stage that an operation must reach before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AckStage {
    /// Queued in memory, with a fixed position in the log.
    Accepted,
    /// Written to the file, but perhaps not synced.
    Written,
    /// Synced to disk.
    Durable,
}

impl AckStage {
    /// The name used in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            AckStage::Accepted => "accepted",
            AckStage::Written => "written",
            AckStage::Durable => "durable",
        }
    }
}

/// How old an acknowledged operation must be before a crash can no longer lose it. This age is a
/// sum of up to three parts, and depends on the speed of the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Age {
    /// The part that does not depend on the disk.
    pub fixed: Duration,
    /// How many flush durations to add.
    pub flushes: u32,
    /// Whether to add the sync window: the time from the start of one sync to the end of the next.
    pub window: bool,
}

impl Age {
    /// The age if a flush takes `flush` and a sync takes `sync`.
    pub(crate) fn bound(&self, flush: Duration, sync: Duration) -> Duration {
        let window = if self.window { SYNC_INTERVAL.max(sync) + sync } else { Duration::ZERO };
        self.fixed + flush * self.flushes + window
    }
}

/// Which acknowledged operations may be lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MayLose {
    /// None.
    Nothing,
    /// The newest ones, within both limits.
    Recent {
        /// The maximum number of lost entries; `None` means no limit.
        entries: Option<u32>,
        /// The maximum age of a lost operation; `None` means no limit.
        age: Option<Age>,
    },
    /// Everything since the last sync.
    SinceSyncPoint,
}

/// What a mode promises: a row of the table in `docs/durability.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModePromise {
    /// The stage that an operation must reach before it is acknowledged.
    pub ack: AckStage,
    /// The stage that a change of term or vote must reach before it is acknowledged.
    pub vote: AckStage,
    /// What may be lost when the process is killed.
    pub kill: MayLose,
    /// What may be lost in a power cut.
    pub power: MayLose,
}

/// What `mode` promises if `queue_entries` entries may wait to be flushed.
pub fn promise_of(mode: &Mode, queue_entries: u32) -> ModePromise {
    use Durability::{High, Low, Mid};
    use Strategy::{DiskFirst, MemFirst};
    // How many entries may wait in memory, and how long they may wait before a flush is due.
    let (entries, interval) = match mode.flushing {
        Flushing::Immediate => (queue_entries, Duration::ZERO),
        Flushing::Batch { threshold_entries, interval } => {
            // While a full batch is being flushed, another one may fill up.
            (threshold_entries.saturating_mul(2), interval)
        }
    };
    // The age at which an acknowledged entry is in the file. With mem-first, an earlier flush may
    // still be running when the entry is due, so the entry may wait for two flushes.
    let written_age = match mode.order {
        DiskFirst => Age::default(),
        MemFirst => Age { fixed: interval, flushes: 2, window: false },
    };
    let ack = match (mode.durability, mode.order) {
        (_, MemFirst) => AckStage::Accepted,
        (High, DiskFirst) => AckStage::Durable,
        (Mid | Low, DiskFirst) => AckStage::Written,
    };
    let kill = match (mode.durability, mode.order) {
        (_, DiskFirst) => MayLose::Nothing,
        (High | Mid, MemFirst) => {
            MayLose::Recent { entries: Some(entries), age: Some(written_age) }
        }
        (Low, MemFirst) => MayLose::Recent { entries: Some(entries), age: None },
    };
    let power = match mode.durability {
        High => kill,
        Mid => MayLose::Recent { entries: None, age: Some(Age { window: true, ..written_age }) },
        Low => MayLose::SinceSyncPoint,
    };
    let vote = if mode.durability == Low { ack } else { AckStage::Durable };
    ModePromise { ack, vote, kill, power }
}

/// What tidwall/raft-fastlog promises at a level: it syncs every change (1), or about once a second
/// (0), or only when it is closed (-1). It treats votes like entries.
pub(crate) fn raft_fastlog_row(durability: Durability) -> ModePromise {
    let queue_entries = 0;
    let promise = promise_of(&Mode { durability, ..Mode::default() }, queue_entries);
    ModePromise { vote: promise.ack, ..promise }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_fastlog::policy::{Ack, Flush, Loss, Promise, Strategy};

    fn ack_stage(ack: Ack) -> AckStage {
        match ack {
            Ack::Accepted => AckStage::Accepted,
            Ack::Written => AckStage::Written,
            Ack::Durable => AckStage::Durable,
        }
    }

    fn may_lose(loss: Loss) -> MayLose {
        match loss {
            Loss::Nothing => MayLose::Nothing,
            Loss::SinceSyncPoint => MayLose::SinceSyncPoint,
            Loss::Recent { entries, age } => MayLose::Recent {
                entries,
                age: age.map(|age| Age {
                    fixed: age.fixed,
                    flushes: age.flushes,
                    window: age.sync_window,
                }),
            },
        }
    }

    #[test]
    fn fastlog_and_the_oracle_agree_on_every_promise() {
        assert_eq!(SYNC_INTERVAL, raftlog_fastlog::policy::SYNC_INTERVAL);
        let batch = |threshold_entries, ms| Flushing::Batch {
            threshold_entries,
            interval: Duration::from_millis(ms),
        };
        let flushings = [Flushing::Immediate, batch(1, 0), batch(8, 20), batch(1000, 100)];
        let modes = Mode::grid(&Durability::ALL, &Strategy::ALL, &flushings);
        assert_eq!(modes.len(), 24);
        for mode in modes {
            for queue in [1, 4, 1024] {
                let strategy = mode.order;
                let flush = match mode.flushing {
                    Flushing::Immediate => Flush::Immediate,
                    Flushing::Batch { threshold_entries, interval } => {
                        Flush::Batch { threshold_entries, interval }
                    }
                };
                let promise = Promise::of(mode.durability, strategy, flush, queue);
                let engine = ModePromise {
                    ack: ack_stage(promise.ack),
                    vote: ack_stage(promise.vote_ack),
                    kill: may_lose(promise.process_kill),
                    power: may_lose(promise.power_cut),
                };
                assert_eq!(engine, promise_of(&mode, queue), "{mode}, queue {queue}");
            }
        }
    }

    #[test]
    fn an_age_is_the_sum_of_its_parts() {
        let ms = Duration::from_millis;
        let age = Age { fixed: ms(20), flushes: 2, window: true };
        assert_eq!(age.bound(ms(3), ms(2)), ms(20 + 6 + 1002));
        assert_eq!(age.bound(ms(3), ms(1500)), ms(20 + 6 + 3000));
        assert_eq!(Age::default().bound(ms(3), ms(2)), ms(0));
    }
}
