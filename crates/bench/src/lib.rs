//! Benchmarks log engines and raftlog's commands against baselines ("limits") that show what the
//! machine can do.
//!
//! Engines: a cell is one measurement of one engine, for example appends of 1 KiB to FastLog.
//! `choice` lists the cells. `rounds` measures each cell once in every round, in a new process
//! with an empty directory. `measure` runs in that process.
//!
//! Jobs: a job is a raftlog command, such as `migrate`, run on a generated log. Each job is
//! compared with its limit, the minimum work that the job needs: a copy with a sync, a read with
//! CRC-32, or `tar | pigz`.
//!
//! A figure is only compared with the limit that was measured in the same round. So if the machine
//! slows down, the figure and its limit are both affected.

pub mod ageing;
mod batches;
pub mod cell;
pub mod choice;
mod engines;
mod error;
mod etcd_log;
mod job_limits;
mod jobs;
mod logs;
pub mod many_groups;
pub mod measure;
pub mod rounds;
pub mod row;

use serde::Serialize;

pub use error::Error;
pub use jobs::{CommandCost, JobsOptions, run_jobs};
pub use logs::LogShape;
pub use raftlog_fastlog::policy::{Flush, Strategy};
pub use row::{Latency, Row};

/// The machine on which the figures were measured.
#[derive(Clone, Debug, Default, Serialize, schemars::JsonSchema)]
pub struct Machine {
    /// Number of usable processors.
    pub cpus: u64,
    /// Processor model, if the system reports it.
    pub cpu_model: Option<String>,
    /// Memory in bytes, if the system reports it.
    pub memory_bytes: Option<u64>,
    /// Free bytes on the disk that was used.
    pub free_bytes: Option<u64>,
}

/// One job on one log, compared with its limit, a baseline that does the minimum work that the job
/// needs.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct JobRow {
    /// The job: "migrate redb to fastlog", "verify fastlog", ...
    pub job: String,
    /// The log: "1048576 entries of 1024 B", ...
    pub log: String,
    /// Entries in the log.
    pub entries: u64,
    /// Size of the log that is read when the limit is measured. This is the source of the job or,
    /// for `restore`, the log in the archive.
    pub source_bytes: u64,
    /// How many seconds the job took.
    pub seconds: Spread,
    /// The work that the job is compared with: "copy and sync log.redb", ...
    pub limit: String,
    /// How many seconds the limit took.
    pub limit_seconds: Spread,
    /// The job's time divided by the limit's time, per round.
    pub times_limit: Spread,
    /// The target: an upper bound for the median of `times_limit`; null if the job has none.
    pub target_times_limit: Option<f64>,
    /// Whether the target is met; null if the job has no target.
    pub met: Option<bool>,
    /// Entries per second; null if the job has no throughput target.
    pub pace: Option<Pace>,
    /// Comparison with another program that did the same job in the same rounds; null if no such
    /// program was measured.
    pub peer: Option<Peer>,
    /// Peak memory of the process, if the system reports it.
    pub rss_bytes: Option<u64>,
}

/// A job's throughput, compared with its target.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct Pace {
    /// Entries per second, across the rounds.
    pub entries_per_s: Spread,
    /// The target: a lower bound for the median of `entries_per_s`.
    pub target: f64,
    /// Whether the target is met.
    pub met: bool,
}

/// Comparison of a job with another program's equivalent.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct Peer {
    /// The other program's job, which has its own row.
    pub job: String,
    /// The other program's time divided by raftlog's time, per round.
    pub times_faster: Spread,
    /// The target: a lower bound for the median of `times_faster`.
    pub target: f64,
    /// Whether the target is met.
    pub met: bool,
}

/// The result of `bench`.
#[derive(Clone, Debug, Default, Serialize, schemars::JsonSchema)]
pub struct BenchResult {
    /// The machine.
    pub machine: Machine,
    /// Number of rounds. Everything is measured once in each round.
    pub rounds: u64,
    /// What was planned; null with `--jobs`.
    pub plan: Option<rounds::Plan>,
    /// The measured engines; empty with `--jobs`.
    pub rows: Vec<Row>,
    /// The measured jobs; empty without `--jobs`.
    pub jobs: Vec<JobRow>,
}

/// The minimum, median and maximum of several measurements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, schemars::JsonSchema)]
pub struct Spread {
    /// Smallest.
    pub min: f64,
    /// Median; the mean of the middle two if the number of measurements is even.
    pub median: f64,
    /// Largest.
    pub max: f64,
}

impl Spread {
    /// The spread of `values`; zeros if there are none.
    pub(crate) fn of(values: &[f64]) -> Spread {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let (Some(min), Some(max)) = (sorted.first(), sorted.last()) else {
            return Spread::default();
        };
        let at = |index: usize| sorted.get(index).copied().unwrap_or_default();
        // With an odd number of values, `lower` and `upper` are both the middle value.
        let (lower, upper) = (at((sorted.len() - 1) / 2), at(sorted.len() / 2));
        Spread { min: *min, median: (lower + upper) / 2.0, max: *max }
    }

    /// The spread of `a / b` for each pair. Leaves out pairs with a `b` of 0.
    pub(crate) fn of_ratios(a: &[f64], b: &[f64]) -> Spread {
        let ratios: Vec<f64> =
            a.iter().zip(b).filter(|(_, b)| **b > 0.0).map(|(a, b)| a / b).collect();
        Spread::of(&ratios)
    }
}

#[cfg(test)]
mod tests {
    use super::Spread;

    #[test]
    fn the_median_of_an_even_count_is_the_mean_of_the_middle_two() {
        assert_eq!(Spread::of(&[4.0, 1.0, 3.0]), Spread { min: 1.0, median: 3.0, max: 4.0 });
        assert_eq!(Spread::of(&[4.0, 1.0]), Spread { min: 1.0, median: 2.5, max: 4.0 });
        assert_eq!(Spread::of(&[]), Spread::default());
    }

    #[test]
    fn each_value_is_divided_by_the_value_of_the_same_round() {
        let ratios = Spread::of_ratios(&[2.0, 9.0], &[1.0, 3.0]);
        assert_eq!(ratios, Spread { min: 2.0, median: 2.5, max: 3.0 });
    }
}
