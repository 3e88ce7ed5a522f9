//! Turns a cell's outcomes into a result row, and compares the row with its performance target. A
//! cell is one measurement of one engine, and has one outcome for each round. The limit of a cell
//! is its baseline: another cell, in which plain system calls write or read the same data.

use raftlog_fastlog::policy::{Flush, Strategy};
use raftlog_jobs::histogram::Histogram;
use raftlog_model::Durability;
use serde::{Deserialize, Serialize};

use crate::Spread;
use crate::cell::{Cell, Engine, Operation, Workload};
use crate::measure::Outcome;

/// A flush policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct FlushNote {
    /// `immediate` or `batch`.
    pub policy: &'static str,
    /// Number of pending entries that triggers a flush; null for `immediate`.
    pub threshold: Option<u32>,
    /// Age at which a pending entry triggers a flush; null for `immediate`.
    pub interval_ms: Option<u64>,
}

impl From<Flush> for FlushNote {
    fn from(flush: Flush) -> FlushNote {
        match flush {
            Flush::Immediate => {
                FlushNote { policy: "immediate", threshold: None, interval_ms: None }
            }
            Flush::Batch { threshold_entries, interval } => FlushNote {
                policy: "batch",
                threshold: Some(threshold_entries),
                interval_ms: Some(u64::try_from(interval.as_millis()).unwrap_or(u64::MAX)),
            },
        }
    }
}

/// How long calls took, in microseconds. Of the calls that do not wait for the disk, only a sample
/// is timed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Latency {
    /// The median.
    pub p50: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The 99.9th percentile.
    pub p999: f64,
    /// The longest timed call.
    pub max: f64,
}

impl Latency {
    /// The latency of calls whose times were recorded in nanoseconds.
    pub(super) fn of(nanoseconds: &Histogram) -> Latency {
        let us = |nanoseconds: u64| nanoseconds as f64 / 1e3;
        let [p50, p99, p999] = [500, 990, 999].map(|share| us(nanoseconds.per_mille(share)));
        Latency { p50, p99, p999, max: us(nanoseconds.max) }
    }
}

/// One engine with one workload.
#[derive(Clone, Debug, PartialEq, Serialize, schemars::JsonSchema)]
pub struct Row {
    /// The engine.
    pub engine: &'static str,
    /// Whether the engine has filled and reused files before it was timed; null for FastLog and the limits.
    pub aged: Option<bool>,
    /// The workload's letter.
    pub workload: &'static str,
    /// What each call did.
    pub operation: &'static str,
    /// Durability level: -1, 0 or 1.
    pub durability: i8,
    /// Strategy of FastLog; null for other engines.
    pub strategy: Option<&'static str>,
    /// Flush policy of FastLog; null for other engines.
    pub flush: Option<FlushNote>,
    /// Payload size of each entry.
    pub value_bytes: u64,
    /// Entries in each call.
    pub batch: u32,
    /// Number of writer threads, each with its own group.
    pub writers: u32,
    /// Size of the log before the measurement: entries, groups or segments, depending on the
    /// operation.
    pub extent: u64,
    /// Entries per second, or calls per second for operations without entries; null if the engine
    /// could not be measured.
    pub ops_per_s: Option<Spread>,
    /// How many seconds it took to open the log; null for other operations.
    pub seconds: Option<Spread>,
    /// `ops_per_s` divided by that of the limit, the baseline that uses plain system calls. The
    /// ratio is computed for each round. Null if this cell or its limit was not measured.
    pub ratio_to_limit: Option<Spread>,
    /// `ops_per_s` relative to the cell with the smallest log, per round; null for workloads that
    /// do not compare sizes.
    pub ratio_to_smallest: Option<Spread>,
    /// The target: a lower bound for the median of `ratio_to_limit`; null if there is none.
    pub target_ratio: Option<f64>,
    /// The target: an upper bound for the microseconds per call; null if there is none.
    pub target_us: Option<f64>,
    /// Whether the target is met; null if there is no target, or no figure to compare with it.
    pub met: Option<bool>,
    /// Call latency. Percentiles are medians across the rounds, and `max` is the overall maximum.
    pub latency_us: Option<Latency>,
    /// Peak memory of the process, if the system reports it.
    pub rss_bytes: Option<u64>,
    /// Why the engine could not be measured here.
    pub not_measured: Option<String>,
    /// The value of `--cell` that measures this cell alone.
    pub cell: String,
}

/// A cell with its outcomes, one for each round.
#[derive(Clone, Debug)]
pub(super) struct MeasuredCell {
    pub(super) cell: Cell,
    pub(super) outcomes: Vec<Outcome>,
}

impl MeasuredCell {
    pub(super) fn new(cell: Cell) -> MeasuredCell {
        MeasuredCell { cell, outcomes: Vec::new() }
    }

    /// Operations per second in each round.
    fn rates(&self) -> Vec<f64> {
        let rate = |outcome: &Outcome| match outcome.seconds > 0.0 {
            true => outcome.operations as f64 / outcome.seconds,
            false => 0.0,
        };
        self.outcomes.iter().filter(|outcome| outcome.not_measured.is_none()).map(rate).collect()
    }

    /// The row of the cell, compared with its limit and with the cell that has the smallest log.
    pub(super) fn row(&self, limit: Option<&MeasuredCell>, smallest: Option<&MeasuredCell>) -> Row {
        let cell = &self.cell;
        let rates = self.rates();
        let is_measured = !rates.is_empty();
        let ratio_to = |other: Option<&MeasuredCell>| {
            let others = other.map(MeasuredCell::rates).filter(|others| !others.is_empty());
            others.filter(|_| is_measured).map(|others| Spread::of_ratios(&rates, &others))
        };
        let ratio = ratio_to(limit);
        let rate = is_measured.then(|| Spread::of(&rates));
        let (target_ratio, target_us) = (target_ratio(cell), target_us(cell));
        let met = match (ratio.zip(target_ratio), rate.zip(target_us)) {
            (Some((ratio, target)), _) => Some(ratio.median >= target),
            // The target is in microseconds per call, and the rate is in calls per second.
            (None, Some((rate, target))) => Some(rate.median * target >= 1e6),
            (None, None) => None,
        };
        let seconds: Vec<f64> = self.outcomes.iter().map(|outcome| outcome.seconds).collect();
        let is_opening = is_measured && cell.workload == Workload::G;
        Row {
            engine: cell.engine.as_str(),
            aged: cell.engine.is_aged(),
            workload: cell.workload.as_str(),
            operation: cell.operation.as_str(),
            durability: cell.durability.as_i8(),
            strategy: cell.mode.map(|mode| mode.strategy.as_str()),
            flush: cell.mode.map(|mode| mode.flush.into()),
            value_bytes: cell.value.0 as u64,
            batch: cell.batch,
            writers: cell.writers,
            extent: cell.extent,
            ops_per_s: rate,
            seconds: is_opening.then(|| Spread::of(&seconds)),
            ratio_to_limit: ratio,
            ratio_to_smallest: ratio_to(smallest),
            target_ratio,
            target_us,
            met,
            latency_us: is_measured.then(|| self.latency()),
            rss_bytes: self.outcomes.iter().filter_map(|outcome| outcome.rss_bytes).max(),
            not_measured: self.outcomes.iter().find_map(|outcome| outcome.not_measured.clone()),
            cell: cell.to_string(),
        }
    }

    fn latency(&self) -> Latency {
        let spread = |figure: fn(&Latency) -> f64| {
            let figures = self.outcomes.iter().map(|outcome| figure(&outcome.latency_us));
            Spread::of(&figures.collect::<Vec<f64>>())
        };
        Latency {
            p50: spread(|latency| latency.p50).median,
            p99: spread(|latency| latency.p99).median,
            p999: spread(|latency| latency.p999).median,
            max: spread(|latency| latency.max).max,
        }
    }
}

/// Pairs of a payload size in bytes and the ratio to the limit that FastLog should reach.
type Targets = [(usize, f64)];

// Targets for workloads A to D.
const A: &Targets = &[(128, 0.95), (1_024, 0.97), (4_096, 0.95), (65_536, 0.90), (1 << 20, 0.80)];
const B: &Targets = &[(128, 2.5), (1_024, 2.0), (4_096, 2.0), (65_536, 0.90)];
const C: &Targets = &[(128, 0.95), (1_024, 0.95), (4_096, 0.90), (65_536, 0.80)];
/// Workload D with the strategy `disk-first`.
const D_DISK: &Targets = &[(128, 0.60), (1_024, 0.70), (4_096, 0.75), (65_536, 0.75)];
/// Workload D with the strategy `mem-first`.
const D_MEM: &Targets = &[(128, 1.0), (1_024, 1.5), (4_096, 1.5), (65_536, 0.80)];

/// Target time for reading one 1 KiB entry, in microseconds.
const READ_US: f64 = 0.5;

/// The cell's target time per call, in microseconds; `None` if it has no such target.
fn target_us(cell: &Cell) -> Option<f64> {
    let is_read = cell.engine == Engine::FastLog && cell.operation == Operation::RandomRead;
    (is_read && cell.value.0 == 1_024).then_some(READ_US)
}

/// The ratio to the limit that this cell should reach; `None` if it has no such target.
fn target_ratio(cell: &Cell) -> Option<f64> {
    let mode = cell.mode.filter(|_| cell.engine == Engine::FastLog)?;
    let is_default = cell.durability == Durability::High
        && mode.strategy == Strategy::DiskFirst
        && mode.flush == Flush::Immediate;
    let targets = match cell.workload {
        Workload::A if is_default => A,
        Workload::B if is_default => B,
        Workload::C if is_default => C,
        Workload::D if cell.durability == Durability::Low && cell.batch == 1 => {
            match (mode.strategy, mode.flush) {
                (Strategy::MemFirst, _) => D_MEM,
                (Strategy::DiskFirst, Flush::Immediate) => D_DISK,
                // The single writer waits out the flush interval on every call, so this mode is
                // slow and has no target.
                (Strategy::DiskFirst, Flush::Batch { .. }) => return None,
            }
        }
        _ => return None,
    };
    targets.iter().find(|(value, _)| *value == cell.value.0).map(|(_, ratio)| *ratio)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cell with one outcome for each of the `rates`. The words in `cell` are the workload,
    /// operation, engine, durability, strategy, flush policy, payload size, batch size, number of
    /// writers, extent and seconds.
    fn measured(cell: &str, rates: &[f64]) -> MeasuredCell {
        let outcome = |rate: &f64| Outcome {
            operations: (*rate * 2.0) as u64,
            seconds: 2.0,
            latency_us: Latency { p50: *rate, p99: *rate, p999: *rate, max: *rate },
            ..Outcome::default()
        };
        let cell = cell.parse().expect("a cell");
        MeasuredCell { cell, outcomes: rates.iter().map(outcome).collect() }
    }

    #[test]
    fn a_row_is_compared_with_its_limit_round_by_round() {
        let fast =
            measured("A append fastlog 1 disk-first immediate 128 1 1 0 1", &[90.0, 99.0, 200.0]);
        let limit = measured("A append limit 1 - - 128 1 1 0 1", &[100.0, 100.0, 100.0]);
        assert_eq!(fast.cell.limit().as_ref(), Some(&limit.cell));
        let row = fast.row(Some(&limit), None);
        assert_eq!(row.ops_per_s, Some(Spread { min: 90.0, median: 99.0, max: 200.0 }));
        let ratio = row.ratio_to_limit.expect("a ratio");
        assert_eq!((ratio.min, ratio.median, ratio.max), (0.9, 0.99, 2.0));
        assert_eq!((row.target_ratio, row.met), (Some(0.95), Some(true)));
        let slow =
            measured("A append fastlog 1 disk-first immediate 128 1 1 0 1", &[94.0, 1.0, 99.0]);
        assert_eq!(slow.row(Some(&limit), None).met, Some(false));
        assert_eq!(slow.row(None, None).met, None);
    }

    #[test]
    fn reads_have_a_time_target_and_large_logs_are_compared_with_the_smallest() {
        let reads = "F random-read fastlog -1 disk-first immediate 1024 1 1 64 1";
        for (rate, met) in [(2_100_000.0, true), (1_900_000.0, false)] {
            let row = measured(reads, &[rate]).row(None, None);
            assert_eq!((row.target_us, row.met), (Some(0.5), Some(met)));
        }
        let smallest =
            measured("S after-groups fastlog -1 disk-first immediate 128 1 1 1 1", &[100.0]);
        let large = measured("S after-groups fastlog -1 disk-first immediate 128 1 1 9 1", &[80.0]);
        assert_eq!(large.cell.smallest().as_ref(), Some(&smallest.cell));
        let ratio = large.row(None, Some(&smallest)).ratio_to_smallest.expect("a ratio");
        assert!((ratio.median - 0.8).abs() < 1e-9, "{ratio:?}");
        let opened =
            measured("G open-entries fastlog 1 disk-first immediate 1024 1 1 9 1", &[50.0]);
        let limit = measured("G open-index limit 1 - - 1024 1 1 9 1", &[100.0]);
        assert_eq!(opened.cell.limit().as_ref(), Some(&limit.cell));
        let row = opened.row(Some(&limit), None);
        assert_eq!(row.seconds.map(|seconds| seconds.median), Some(2.0));
        assert_eq!(row.ratio_to_limit.map(|ratio| ratio.median), Some(0.5));
    }

    #[test]
    fn only_the_modes_that_have_a_target_are_judged() {
        for (cell, target) in [
            ("A append fastlog 1 mem-first immediate 128 1 1 0 1", None),
            ("A append fastlog 0 disk-first immediate 128 1 1 0 1", None),
            ("A append redb 1 - - 128 1 1 0 1", None),
            ("A append fastlog 1 disk-first immediate 129 1 1 0 1", None),
            ("B append fastlog 1 disk-first immediate 128 1 16 0 1", Some(2.5)),
            ("C append fastlog 1 disk-first immediate 65536 64 1 0 1", Some(0.80)),
            ("D append fastlog -1 mem-first batch 1024 1 1 0 1", Some(1.5)),
            ("D append fastlog -1 disk-first immediate 1024 1 1 0 1", Some(0.70)),
            ("D append fastlog 0 disk-first immediate 1024 1 1 0 1", None),
            ("G open-index fastlog 1 disk-first immediate 1024 1 1 9 1", None),
        ] {
            let cell: Cell = cell.parse().expect("a cell");
            assert_eq!(target_ratio(&cell), target, "{cell}");
        }
    }

    #[test]
    fn a_cell_that_cannot_be_measured_has_no_figures() {
        let mut direct =
            MeasuredCell::new("A append limit-direct 1 - - 128 1 1 0 1".parse().expect("a cell"));
        direct.outcomes.push(Outcome { not_measured: Some("no".to_owned()), ..Outcome::default() });
        let row = direct.row(None, None);
        assert_eq!((row.ops_per_s, row.ratio_to_limit, row.latency_us), (None, None, None));
        assert_eq!(row.not_measured.as_deref(), Some("no"));
    }
}
