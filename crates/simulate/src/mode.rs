//! The modes of FastLog. A mode is a durability level, a strategy and a flush policy.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The strategy: whether an operation reaches the disk before or after it becomes visible in
/// memory.
pub use raftlog_fastlog::policy::Strategy;
use raftlog_fastlog::policy::{BATCH_ENTRIES, BATCH_INTERVAL};
use raftlog_model::Durability;

/// The flush policy: when accepted operations are written to the file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Flushing {
    /// At once.
    #[default]
    Immediate,
    /// When enough entries are waiting, or when they have waited long enough.
    Batch {
        /// How many waiting entries trigger a flush; at least 1.
        threshold_entries: u32,
        /// How long an entry may wait before a flush starts.
        interval: Duration,
    },
}

impl Flushing {
    /// A batch small enough for a short workload to fill.
    pub const SMALL_BATCH: Flushing =
        Flushing::Batch { threshold_entries: 8, interval: Duration::from_millis(20) };
    /// FastLog's default batch policy.
    pub const DEFAULT_BATCH: Flushing =
        Flushing::Batch { threshold_entries: BATCH_ENTRIES, interval: BATCH_INTERVAL };

    /// The shortest value of `--flush` that selects this policy.
    pub fn short_name(self) -> String {
        if self == Flushing::DEFAULT_BATCH { "batch".to_owned() } else { self.to_string() }
    }
}

impl fmt::Display for Flushing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Flushing::Immediate => f.write_str("immediate"),
            Flushing::Batch { threshold_entries, interval } => {
                write!(f, "batch:{threshold_entries},{}", interval.as_millis())
            }
        }
    }
}

impl FromStr for Flushing {
    type Err = String;

    fn from_str(text: &str) -> Result<Flushing, String> {
        if text == "immediate" {
            return Ok(Flushing::Immediate);
        }
        if text == "batch" {
            return Ok(Flushing::DEFAULT_BATCH);
        }
        let batch = || {
            let (threshold, interval) = text.strip_prefix("batch:")?.split_once(',')?;
            let threshold_entries = threshold.parse().ok().filter(|entries| *entries > 0)?;
            // At most an hour.
            let interval_ms = interval.parse().ok().filter(|ms| *ms <= 3_600_000)?;
            Some(Flushing::Batch {
                threshold_entries,
                interval: Duration::from_millis(interval_ms),
            })
        };
        batch().ok_or_else(|| {
            "expected 'immediate', 'batch' or 'batch:THRESHOLD,INTERVAL_MS', as in batch:8,20"
                .to_owned()
        })
    }
}

/// A combination of durability level, strategy and flush policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Mode {
    /// Durability level.
    pub durability: Durability,
    /// Strategy: disk first or memory first.
    pub order: Strategy,
    /// Flush policy.
    pub flushing: Flushing,
}

impl Mode {
    /// Every combination of the given values, without duplicates. The strongest level comes first.
    pub fn grid(levels: &[Durability], orders: &[Strategy], flushings: &[Flushing]) -> Vec<Mode> {
        let mut levels = levels.to_vec();
        levels.sort_unstable_by(|a, b| b.cmp(a));
        let mut grid = Vec::new();
        for durability in levels {
            for order in Strategy::ALL.into_iter().filter(|order| orders.contains(order)) {
                for flushing in flushings.iter().copied() {
                    let mode = Mode { durability, order, flushing };
                    if !grid.contains(&mode) {
                        grid.push(mode);
                    }
                }
            }
        }
        grid
    }

    /// The twelve modes that are tried by default: three levels, two strategies, two flush
    /// policies.
    pub(crate) fn all() -> Vec<Mode> {
        let flushings = [Flushing::Immediate, Flushing::SMALL_BATCH];
        Mode::grid(&Durability::ALL, &Strategy::ALL, &flushings)
    }

    /// The flags that select only this mode.
    pub fn flags(&self) -> String {
        let Mode { durability, order, flushing } = self;
        format!("--durability {durability} --strategy {} --flush {flushing}", order.as_str())
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mode { durability, order, flushing } = self;
        write!(f, "level {durability}, {}, {flushing}", order.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flush_policies_round_trip_through_text() {
        for flushing in [Flushing::Immediate, Flushing::SMALL_BATCH] {
            assert_eq!(flushing.to_string().parse(), Ok(flushing));
        }
        for wrong in ["", "batch:", "batch:8", "batch:0,20", "batch:8,x", "batch:8,-1"] {
            assert!(wrong.parse::<Flushing>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn there_are_twelve_modes_and_the_strongest_comes_first() {
        let all = Mode::all();
        assert_eq!(all.len(), 12);
        assert_eq!(all[0].flags(), "--durability 1 --strategy disk-first --flush immediate");
        assert_eq!(all[11].to_string(), "level -1, mem-first, batch:8,20");
        let twice = Mode::grid(
            &[Durability::Low, Durability::Low],
            &Strategy::ALL,
            &[Flushing::Immediate, Flushing::Immediate],
        );
        assert_eq!(twice.len(), 2);
    }
}
