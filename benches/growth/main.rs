//! Finds work that grows faster than its input: `cargo bench --bench growth`.
//!
//! Every command of the main job, both adapters and the engine run at one size, and at ten times that size
//! in one dimension. `ONLY` names one dimension, and `SCALE` multiplies both of its sizes. With `ROUNDS`,
//! each step runs that often and its lowest time counts, which helps on a shared machine.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

mod cluster;
mod embedded;
mod redb_node;
mod shape;
mod usage;

use std::env;
use std::error::Error;
use std::process::ExitCode;

use cluster::Cluster;
use shape::{DIMENSIONS, Dimension};
use usage::Usage;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Makes this program run one step, and write what that has cost into [`USAGE_FILE`].
const STEP_VARIABLE: &str = "GROWTH_STEP";
const SHAPE_VARIABLE: &str = "GROWTH_SHAPE";
const USAGE_FILE: &str = "usage.json";
/// The step in which this program is `raftlog`, because a process can read its peak memory only while it runs.
const RAFTLOG_STEP: &str = "raftlog";

const FACTOR: u64 = 10;
/// The most that [`FACTOR`] times the size may multiply the processor time and the bytes read.
const RATIO_MAX: f64 = 12.0;
const MIB: f64 = (1 << 20) as f64;
/// Smaller costs than these are mostly noise, so their ratios count as met.
const JUDGED_SECONDS_MIN: f64 = 0.1;
const JUDGED_READ_BYTES_MIN: u64 = 1 << 20;

fn run_step(name: &str) -> Result<ExitCode> {
    let mut code = ExitCode::SUCCESS;
    match embedded::STEPS.iter().find(|(known, _)| *known == name) {
        Some((_, step)) => step(&serde_json::from_str(&env::var(SHAPE_VARIABLE)?)?)?,
        None => code = raftlog::cli::run(),
    }
    std::fs::write(USAGE_FILE, serde_json::to_vec(&Usage::of_this_process()?)?)?;
    Ok(code)
}

/// Prints a row for each step, and returns how many of them are above [`RATIO_MAX`].
fn measure(dimension: &Dimension, scale: u64, rounds: u64) -> Result<usize> {
    let small_shape = (dimension.shape)(scale);
    let large_shape = (dimension.shape)(scale * FACTOR);
    let mut small = Cluster::measure(small_shape)?;
    let mut large = Cluster::measure(large_shape)?;
    for _ in 1..rounds {
        small.keep_faster(&Cluster::measure(small_shape)?);
        large.keep_faster(&Cluster::measure(large_shape)?);
    }
    let mut missed = 0;
    for ((step, small), (_, large)) in small.usages.iter().zip(&large.usages) {
        let time_ratio = large.processor_seconds / small.processor_seconds;
        let read_ratio = large.read_bytes as f64 / small.read_bytes as f64;
        let memory_ratio = large.peak_memory_bytes as f64 / small.peak_memory_bytes as f64;
        let is_time_met = time_ratio <= RATIO_MAX || large.processor_seconds < JUDGED_SECONDS_MIN;
        let is_read_met = read_ratio <= RATIO_MAX || large.read_bytes < JUDGED_READ_BYTES_MIN;
        let is_met = is_time_met && is_read_met;
        if !is_met {
            missed += 1;
        }
        println!(
            "| {} | {step} | {:.2} s | {time_ratio:.1} | {:.0} MiB | {read_ratio:.1} | {:.0} MiB | \
             {memory_ratio:.1} | {} |",
            dimension.name,
            large.processor_seconds,
            large.read_bytes as f64 / MIB,
            large.peak_memory_bytes as f64 / MIB,
            if is_met { "met" } else { "MISSED" },
        );
    }
    Ok(missed)
}

fn main() -> Result<ExitCode> {
    if let Ok(step) = env::var(STEP_VARIABLE) {
        return run_step(&step);
    }
    let only = env::var("ONLY").ok();
    let scale = env::var("SCALE").map_or(Ok(1), |text| text.parse())?;
    let rounds = env::var("ROUNDS").map_or(Ok(1), |text| text.parse())?;
    println!(
        "Each cost is that of the larger size, and each ratio divides it by that of the smaller.\n"
    );
    println!(
        "| dimension | step | processor time | ratio | read | ratio | memory | ratio | target |"
    );
    println!("|---|---|--:|--:|--:|--:|--:|--:|---|");
    let mut missed = 0;
    for dimension in &DIMENSIONS {
        if only.as_ref().is_none_or(|name| name == dimension.name) {
            missed += measure(dimension, scale, rounds)?;
        }
    }
    println!("\nSteps with a ratio of time or reads above {RATIO_MAX}: {missed}");
    Ok(ExitCode::SUCCESS)
}
