//! Measures the write workloads: A to D only append, and E also truncates and compacts.

use std::sync::Barrier;
use std::thread::ScopedJoinHandle;

use raftlog_jobs::histogram::Histogram;
use raftlog_model::{Durability, LogIndex};

use crate::Error;
use crate::batches::BatchSource;
use crate::cell::Engine;
use crate::engines::{Log, Setup};
use crate::measure::Outcome;
use crate::measure::repeater::{Repeater, Step, Tally};

/// In workload E, every 16th call removes the newest 4 entries.
const CALLS_PER_TRUNCATION: u64 = 16;
const TRUNCATED_ENTRIES: u64 = 4;
/// In workload E, every 1,024th call drops all entries except the newest 256.
const CALLS_PER_COMPACTION: u64 = 1_024;
const KEPT_ENTRIES: u64 = 256;

/// In workloads A to D at durability level 1, the log is compacted after every 16 MiB of appends,
/// as on a node that takes snapshots. This lets engines recycle their files.
const BYTES_PER_SNAPSHOT: u64 = 16 << 20;

/// Workloads A to D. All writers begin at the same time. The measurement ends when everything that
/// they appended has been passed to the operating system.
pub(super) fn measure_appends(log: &dyn Log, setup: &Setup<'_>) -> Result<Outcome, Error> {
    let cell = setup.cell;
    let (writers, batch) = match cell.engine {
        // In this baseline, a single thread writes all the writers' data.
        Engine::LimitJoined => (1, cell.batch.saturating_mul(cell.writers)),
        _ => (cell.writers, cell.batch),
    };
    let clock = setup.clock.as_ref();
    let waits_for_disk = cell.durability == Durability::High;
    let repeater = Repeater::new(clock, cell, waits_for_disk).shared_by(writers);
    let begin = Barrier::new(usize::try_from(writers).unwrap_or(1));
    let bytes_per_snapshot = waits_for_disk.then(|| BYTES_PER_SNAPSHOT / u64::from(writers.max(1)));
    log.age_files()?;
    let tallies = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..writers)
            .map(|group| {
                let (batches, begin) = (BatchSource::new(cell.value, batch), &begin);
                scope.spawn(move || write(log, group, batches, repeater, begin, bytes_per_snapshot))
            })
            .collect();
        threads.into_iter().map(join).collect::<Result<Vec<Tally>, Error>>()
    })?;
    log.drain()?;
    let ended = clock.monotonic();
    let began = tallies.iter().map(|tally| tally.time.start).min().unwrap_or(ended);
    let mut histogram = Histogram::default();
    tallies.iter().for_each(|tally| histogram.merge(&tally.histogram));
    let operations = tallies.iter().map(|tally| tally.operations).sum();
    Ok(Tally { histogram, operations, time: began..ended }.outcome())
}

fn join(thread: ScopedJoinHandle<'_, Result<Tally, Error>>) -> Result<Tally, Error> {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs one writer, which appends to its own group. It never compacts if `bytes_per_snapshot` is
/// `None`.
fn write(
    log: &dyn Log,
    group: u32,
    mut batches: BatchSource,
    repeater: Repeater<'_>,
    begin: &Barrier,
    bytes_per_snapshot: Option<u64>,
) -> Result<Tally, Error> {
    let step = Step { operations: batches.batch_entries(), bytes: batches.batch_bytes() };
    let mut bytes_since_snapshot = 0;
    let mut append = || {
        log.append(group, batches.next_batch())?;
        bytes_since_snapshot += step.bytes;
        if bytes_per_snapshot.is_some_and(|bytes| bytes_since_snapshot >= bytes) {
            bytes_since_snapshot = 0;
            log.compact_after_snapshot(group, LogIndex(batches.next_index().0 - 1))?;
        }
        Ok(Some(step))
    };
    let warmed_up = repeater.warm_up(&mut append);
    // Reach the barrier even after an error, or the other writers would block forever.
    begin.wait();
    warmed_up?;
    repeater.run(&mut append)
}

/// Workload E: one writer appends, truncates and compacts.
pub(super) fn measure_mixed_writes(log: &dyn Log, setup: &Setup<'_>) -> Result<Outcome, Error> {
    let cell = setup.cell;
    let waits_for_disk = cell.durability == Durability::High;
    let repeater = Repeater::new(setup.clock.as_ref(), cell, waits_for_disk);
    let mut batches = BatchSource::new(cell.value, cell.batch);
    let step = Step { operations: 1, bytes: batches.batch_bytes() };
    let mut calls = 0u64;
    let mut call = || {
        calls += 1;
        let last = batches.next_index().0 - 1;
        if calls.is_multiple_of(CALLS_PER_COMPACTION) && last > KEPT_ENTRIES {
            log.compact(LogIndex(last - KEPT_ENTRIES))?;
            log.purge()?;
        } else if calls.is_multiple_of(CALLS_PER_TRUNCATION) && last >= TRUNCATED_ENTRIES {
            let first_removed = LogIndex(last - TRUNCATED_ENTRIES + 1);
            log.truncate(first_removed)?;
            batches.set_next_index(first_removed);
        } else {
            log.append(0, batches.next_batch())?;
        }
        Ok(Some(step))
    };
    repeater.warm_up(&mut call)?;
    let tally = repeater.run(&mut call)?;
    log.drain()?;
    let time = tally.time.start..setup.clock.monotonic();
    Ok(Tally { time, ..tally }.outcome())
}
