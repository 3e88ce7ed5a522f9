//! Compares `RecordStore` with the engine's own calls, with redb and with the disk's limit:
//! `cargo bench -p raftlog-fastlog --bench record_store`.
//!
//! In each round, every writer makes the same writes in a new directory. `ROUNDS` sets the rounds, and
//! `MILLISECONDS` the time of a measurement. To count instructions with callgrind, select one measurement
//! and fix its number of steps, as in `LEVEL=-1 WORKLOAD=votes WRITER=store STEPS=10000 ROUNDS=1`.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

mod writers;

use std::error::Error;
use std::time::{Duration, Instant};

use raftlog_fastlog::policy::Durability;

use self::writers::{Open, WRITERS, Writer};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const LEVELS: [(&str, Durability); 3] =
    [("1", Durability::High), ("0", Durability::Mid), ("-1", Durability::Low)];
const BATCH_ROWS: u64 = 64;
/// A compaction follows after this many rows, and keeps as many.
const ROWS_PER_COMPACTION: u64 = 100;
const WARM_UP_STEPS: u64 = 50;

/// Makes the writes of one step. Steps are numbered from 1.
type Workload = fn(&mut dyn Writer, u64) -> Result<()>;

const WORKLOADS: [(&str, Workload); 5] = [
    ("rows", |writer, step| writer.append(step..=step, None)),
    ("batches", |writer, step| {
        writer.append((step - 1) * BATCH_ROWS + 1..=step * BATCH_ROWS, None)
    }),
    ("commits", |writer, step| writer.append(step..=step, Some(step - 1))),
    ("votes", |writer, step| writer.vote(step)),
    ("compactions", append_and_compact),
];

fn append_and_compact(writer: &mut dyn Writer, step: u64) -> Result<()> {
    writer.append(step..=step, None)?;
    if step > ROWS_PER_COMPACTION && step.is_multiple_of(ROWS_PER_COMPACTION) {
        writer.compact(step - ROWS_PER_COMPACTION)?;
    }
    Ok(())
}

struct Settings {
    rounds: u64,
    time: Duration,
    /// Replaces `time`.
    steps: Option<u64>,
}

fn number_in(variable: &str) -> Result<Option<u64>> {
    Ok(std::env::var(variable).ok().map(|text| text.parse()).transpose()?)
}

/// All `choices`, or only the choice that `variable` names.
fn selected<T: Copy>(variable: &str, choices: &[(&'static str, T)]) -> Vec<(&'static str, T)> {
    let wanted = std::env::var(variable).ok();
    let is_wanted = |name: &str| wanted.as_deref().is_none_or(|wanted| wanted == name);
    choices.iter().copied().filter(|(name, _)| is_wanted(name)).collect()
}

/// Returns steps per second. It is not inlined, so that callgrind can count it alone.
#[inline(never)]
fn run_steps(writer: &mut dyn Writer, workload: Workload, settings: &Settings) -> Result<f64> {
    let start = Instant::now();
    let mut steps = 0;
    loop {
        for _ in 0..10 {
            steps += 1;
            workload(writer, WARM_UP_STEPS + steps)?;
        }
        let elapsed = start.elapsed();
        if settings.steps.map_or(elapsed >= settings.time, |wanted| steps >= wanted) {
            return Ok(steps as f64 / elapsed.as_secs_f64());
        }
    }
}

fn measure(open: Open, level: Durability, workload: Workload, settings: &Settings) -> Result<f64> {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut writer = open(dir.path(), level)?;
    for step in 1..=WARM_UP_STEPS {
        workload(writer.as_mut(), step)?;
    }
    run_steps(writer.as_mut(), workload, settings)
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// The median rate of each writer, and the median ratio of the first two writers within a round.
fn compare(level: Durability, workload: Workload, settings: &Settings) -> Result<String> {
    let writers = selected("WRITER", &WRITERS);
    let mut rates = vec![Vec::new(); writers.len()];
    for round in 0..settings.rounds {
        // A writer may pay for the files of the one before it, so the order changes.
        let mut order = Vec::from_iter(0..writers.len());
        order.rotate_left(round as usize % writers.len());
        if round % 2 == 1 {
            order.reverse();
        }
        for position in order {
            rates[position].push(measure(writers[position].1, level, workload, settings)?);
        }
    }
    let mut line = String::new();
    for ((name, _), rates) in writers.iter().zip(&rates) {
        line += &format!("  {name} {:>8.0}", median(rates.clone()));
    }
    if let [store, engine, ..] = rates.as_slice() {
        let ratios = store.iter().zip(engine).map(|(store, engine)| store / engine);
        line += &format!("  store/engine {:.2}", median(ratios.collect()));
    }
    Ok(line)
}

fn main() -> Result<()> {
    let settings = Settings {
        rounds: number_in("ROUNDS")?.unwrap_or(9).max(1),
        time: Duration::from_millis(number_in("MILLISECONDS")?.unwrap_or(200)),
        steps: number_in("STEPS")?,
    };
    println!("steps per second, as medians of {} rounds", settings.rounds);
    for (level_name, level) in selected("LEVEL", &LEVELS) {
        for (workload_name, workload) in selected("WORKLOAD", &WORKLOADS) {
            let figures = compare(level, workload, &settings)?;
            println!("level {level_name:>2}  {workload_name:<11}{figures}");
        }
    }
    Ok(())
}
