//! Measures one cell, in the process that was started for that cell. A cell is one measurement of
//! one engine: it times many calls to the engine, which all perform the same operation.

mod appends;
mod reads;
mod repeater;

use std::path::Path;
use std::sync::Arc;

use raftlog_jobs::histogram::Histogram;
use raftlog_model::{Durability, Entry, IndexRange, LogIndex};
use raftlog_vfs::sim::{Dice, Seed};
use raftlog_vfs::{Clock, Fs};
use serde::{Deserialize, Serialize};

use crate::batches::BatchSource;
use crate::cell::{Cell, Engine, Operation, SEGMENT_BYTES, Workload};
use crate::engines::{self, Log, Setup};
use crate::measure::repeater::{Repeater, Step, Tally, nanoseconds};
use crate::{Error, Latency};

/// Entries in each append that fills a log before the measurement begins.
const FILL_BATCH: u32 = 256;
/// A stable (metadata) key with a text value, and that value.
const TEXT_KEY: &[u8] = b"LastVoteCand";
const TEXT: [u8; 16] = *b"node-1:7000.....";
/// A stable key with a numeric value.
const NUMBER_KEY: &[u8] = b"CurrentTerm";
/// Entries that each call of the operation `delete-range` drops.
const DROPPED_ENTRIES: u64 = 3;

/// The result of one cell.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// Number of entries that the calls handled, or number of calls if they handle no entries.
    pub operations: u64,
    /// Total duration of the calls.
    pub seconds: f64,
    /// Latency of individual calls.
    pub latency_us: Latency,
    /// Peak memory of the process, if the system reports it.
    pub rss_bytes: Option<u64>,
    /// Why the cell could not be measured here; `None` if it was measured.
    pub not_measured: Option<String>,
}

impl Outcome {
    /// The outcome of a cell that cannot be measured, with the reason.
    pub fn refused(reason: String) -> Outcome {
        Outcome { not_measured: Some(reason), ..Outcome::default() }
    }
}

/// Measures a cell. `dir` must be empty, unless the cell opens an existing log. In that case it
/// holds the logs that [`crate::rounds`] created.
///
/// # Errors
/// When the engine or the system fails.
pub fn measure(
    fs: &Arc<dyn Fs>,
    clock: &Arc<dyn Clock>,
    dir: &Path,
    cell: &Cell,
) -> Result<Outcome, Error> {
    let setup = Setup { fs, clock, dir, cell };
    let measure: fn(&dyn Log, &Setup<'_>) -> Result<Outcome, Error> = match cell.workload {
        Workload::A | Workload::B | Workload::C | Workload::D => appends::measure_appends,
        Workload::E => appends::measure_mixed_writes,
        Workload::F => reads::measure_reads,
        Workload::G => return measure_opening(&setup),
        Workload::H => return measure_pair(&setup),
        Workload::I => measure_raft_fastlog_operation,
        Workload::S => measure_growth,
    };
    match engines::open(&setup)? {
        Ok(log) => measure(log.as_ref(), &setup),
        Err(reason) => Ok(Outcome::refused(reason)),
    }
}

fn wrong_answer(setup: &Setup<'_>, message: String) -> Error {
    Error::Engine { engine: setup.cell.engine.as_str(), message }
}

/// Appends at least `entries` entries to group 0, in whole batches, and returns the next index.
///
/// FastLog gets one entry per call, as it would from a node. The number of entries per call affects
/// FastLog's read speed, because FastLog stores each call's entries in one frame, while other
/// engines store entries separately. Workload S never reads, so in that workload FastLog also gets
/// batches, which fill the log faster.
fn fill(log: &dyn Log, setup: &Setup<'_>, entries: u64) -> Result<u64, Error> {
    let has_single_entries =
        setup.cell.engine == Engine::FastLog && setup.cell.workload != Workload::S;
    let batch = match setup.cell.operation {
        Operation::BatchRead => 1_000,
        _ if has_single_entries => 1,
        _ => FILL_BATCH,
    };
    let mut batches = BatchSource::new(setup.cell.value, batch);
    // `append_unmeasured` does not wait for the acknowledgement, so the engine may still be
    // preparing its next segment after the last append has returned. That work would disturb the
    // measurement of `delete-range`, which writes to the disk. For that operation, the log is
    // therefore filled with `append` only.
    let must_wait = setup.cell.operation == Operation::DeleteRange;
    while !must_wait && batches.next_index().0 + u64::from(batch) <= entries {
        log.append_unmeasured(0, batches.next_batch())?;
    }
    while batches.next_index().0 <= entries {
        log.append(0, batches.next_batch())?;
    }
    log.drain()?;
    Ok(batches.next_index().0)
}

/// Workload G: opens a log once.
fn measure_opening(setup: &Setup<'_>) -> Result<Outcome, Error> {
    let start = setup.clock.monotonic();
    let opened = engines::reopen(setup, setup.cell.operation == Operation::OpenEntries)?;
    let end = setup.clock.monotonic();
    let (found, _log) = match opened {
        Ok(opened) => opened,
        Err(reason) => return Ok(Outcome::refused(reason)),
    };
    let wanted = setup.cell.extent;
    if found != wanted {
        let message = format!("the engine returned {found} entries, expected {wanted}");
        return Err(wrong_answer(setup, message));
    }
    let mut histogram = Histogram::default();
    histogram.add(nanoseconds(end.saturating_sub(start)));
    Ok(Tally { histogram, operations: found, time: start..end }.outcome())
}

/// Workload H: a log that is synced, together with a state machine that is not synced.
fn measure_pair(setup: &Setup<'_>) -> Result<Outcome, Error> {
    let pair = match engines::open_pair(setup)? {
        Ok(pair) => pair,
        Err(reason) => return Ok(Outcome::refused(reason)),
    };
    // Each entry is written twice: to the log and to the state machine.
    let (waits_for_disk, writes_per_entry) = (true, 2);
    let repeater =
        Repeater::new(setup.clock.as_ref(), setup.cell, waits_for_disk).shared_by(writes_per_entry);
    let mut batches = BatchSource::new(setup.cell.value, 1);
    let step = Step { operations: 1, bytes: batches.batch_bytes() };
    if setup.cell.operation != Operation::Sequential {
        return repeater.measure(&mut || {
            for entry in batches.next_batch() {
                (pair.append)(entry)?;
                (pair.apply)(entry)?;
            }
            Ok(Some(step))
        });
    }
    // All entries go to the log first, and then to the state machine.
    let tally = repeater.run(&mut || {
        batches.next_batch().iter().try_for_each(&pair.append)?;
        Ok(Some(step))
    })?;
    batches.set_next_index(LogIndex(1));
    for _ in 0..tally.operations {
        batches.next_batch().iter().try_for_each(&pair.apply)?;
    }
    Ok(Tally { time: tally.time.start..setup.clock.monotonic(), ..tally }.outcome())
}

/// Workload I: one operation from the tidwall/raft-fastlog benchmark, on a log of [`Cell::extent`]
/// entries.
fn measure_raft_fastlog_operation(log: &dyn Log, setup: &Setup<'_>) -> Result<Outcome, Error> {
    let cell = setup.cell;
    let next = fill(log, setup, cell.extent)?;
    // In this workload, only the operations that write are compared with a disk baseline.
    let is_write = cell.limit().is_some();
    let waits_for_disk = cell.durability == Durability::High && is_write;
    log.set(TEXT_KEY, &TEXT)?;
    log.set(NUMBER_KEY, &1u64.to_le_bytes())?;
    let mut batches = BatchSource::new(cell.value, cell.batch);
    batches.set_next_index(LogIndex(next));
    let mut dice = Dice::new(Seed(0));
    let (mut calls, mut dropped) = (0u64, 0u64);
    Repeater::new(setup.clock.as_ref(), cell, waits_for_disk).measure(&mut || {
        calls += 1;
        let mut step = Step { operations: 1, bytes: 0 };
        let mut is_correct = true;
        match cell.operation {
            Operation::Set => log.set(TEXT_KEY, &TEXT)?,
            Operation::SetUint64 => log.set(NUMBER_KEY, &calls.to_le_bytes())?,
            Operation::Get => is_correct = log.get(TEXT_KEY)? == TEXT.len() as u64,
            Operation::GetUint64 => is_correct = log.get(NUMBER_KEY)? == 8,
            Operation::DeleteRange => {
                dropped += DROPPED_ENTRIES;
                let is_log_used_up = dropped + 1 >= next;
                if is_log_used_up {
                    return Ok(None);
                }
                log.compact(LogIndex(dropped))?;
            }
            Operation::FirstIndex | Operation::LastIndex => is_correct = log.bounds()?.is_some(),
            Operation::GetLog => {
                let read = log.read(IndexRange::single(LogIndex(1 + dice.below(next - 1))))?;
                is_correct = read == cell.value.0 as u64;
            }
            // `store-log` and `store-logs`.
            _ => {
                log.append(0, batches.next_batch())?;
                step = Step { operations: batches.batch_entries(), bytes: batches.batch_bytes() };
            }
        }
        // A wrong answer must not count, however fast it is.
        is_correct.then_some(Some(step)).ok_or_else(|| {
            wrong_answer(setup, "the engine did not return the data that was stored".to_owned())
        })
    })
}

/// Workload S: fills the log to the size [`Cell::extent`], and measures appends.
fn measure_growth(log: &dyn Log, setup: &Setup<'_>) -> Result<Outcome, Error> {
    let cell = setup.cell;
    let groups = match cell.operation {
        Operation::AfterGroups => setup.group_count(),
        _ => 1,
    };
    let entries = match cell.operation {
        Operation::AfterEntries => cell.extent,
        Operation::AfterSegments => {
            let full_segments = cell.extent.saturating_sub(1);
            full_segments.saturating_mul(SEGMENT_BYTES) / cell.value.0.max(1) as u64
        }
        _ => 0,
    };
    let next = fill(log, setup, entries)?;
    let mut entry: Vec<Entry> = BatchSource::new(cell.value, 1).next_batch().to_vec();
    // A group's first entry allocates memory for the group, so append it before timing starts.
    for group in 1..groups {
        entry.iter_mut().for_each(|entry| entry.index = LogIndex(1));
        log.append(group, &entry)?;
    }
    let step = Step { operations: 1, bytes: cell.value.0 as u64 };
    // The calls append to the groups in turn.
    let mut calls = 0u64;
    let waits_for_disk = false;
    Repeater::new(setup.clock.as_ref(), cell, waits_for_disk).measure(&mut || {
        let group = u32::try_from(calls % u64::from(groups)).unwrap_or_default();
        let first_index = if group == 0 { next } else { 2 };
        let index = first_index + calls / u64::from(groups);
        entry.iter_mut().for_each(|entry| entry.index = LogIndex(index));
        calls += 1;
        log.append(group, &entry).map(|()| Some(step))
    })
}
