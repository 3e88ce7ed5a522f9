//! Workload F: fills a log, and reads single entries at random indexes, or ranges in order.

use std::sync::atomic::{AtomicBool, Ordering};

use raftlog_model::{IndexRange, LogIndex};
use raftlog_vfs::sim::{Dice, Seed};

use crate::Error;
use crate::batches::BatchSource;
use crate::cell::{Operation, ValueBytes};
use crate::engines::{Log, Setup};
use crate::measure::repeater::{Repeater, Step};
use crate::measure::{Outcome, fill, wrong_answer};

/// Entries in each call of the operation `range-read`.
const RANGE_ENTRIES: u64 = 64;

pub(super) fn measure_reads(log: &dyn Log, setup: &Setup<'_>) -> Result<Outcome, Error> {
    let last = fill(log, setup, setup.cell.extent.max(RANGE_ENTRIES))? - 1;
    let is_over = AtomicBool::new(false);
    let other = || match setup.cell.operation {
        Operation::TwoReaders => read(log, setup, last, Seed(1)).map(Some),
        Operation::ReadBesideWriter => write_until(log, &is_over).map(|()| None),
        _ => Ok(None),
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(other);
        let own = read(log, setup, last, Seed(0));
        is_over.store(true, Ordering::Relaxed);
        let other = other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        let own = own?;
        let operations = own.operations + other.as_ref().map_or(0, |other| other.operations);
        let seconds = other.map_or(own.seconds, |other| other.seconds.max(own.seconds));
        Ok(Outcome { operations, seconds, ..own })
    })
}

fn write_until(log: &dyn Log, is_over: &AtomicBool) -> Result<(), Error> {
    let mut batches = BatchSource::new(ValueBytes(4 << 10), 64);
    while !is_over.load(Ordering::Relaxed) {
        log.append(1, batches.next_batch())?;
    }
    Ok(())
}

fn read(log: &dyn Log, setup: &Setup<'_>, last: u64, seed: Seed) -> Result<Outcome, Error> {
    let (cell, mut dice, mut first) = (setup.cell, Dice::new(seed), 1);
    let waits_for_disk = false;
    Repeater::new(setup.clock.as_ref(), cell, waits_for_disk).measure(&mut || {
        let range = match cell.operation {
            Operation::RangeRead => {
                first = if first + RANGE_ENTRIES > last { 1 } else { first + RANGE_ENTRIES };
                IndexRange::new(LogIndex(first), LogIndex(first + RANGE_ENTRIES - 1))
            }
            _ => Some(IndexRange::single(LogIndex(1 + dice.below(last)))),
        };
        let range = range.filter(|range| range.last().0 <= last);
        let operations = range.map_or(0, IndexRange::count);
        let found = range.map_or(Ok(0), |range| log.read(range))?;
        let wanted = operations.saturating_mul(cell.value.0 as u64);
        if found != wanted {
            return Err(wrong_answer(
                setup,
                format!("the engine read {found} bytes, expected {wanted}"),
            ));
        }
        Ok(Some(Step { operations, bytes: 0 }))
    })
}
