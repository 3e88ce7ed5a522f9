//! Reads the logs of several stores together, index by index.

use std::ops::Range;

use raftlog_model::event::{Meter, Observer, Stopped};
use raftlog_model::{EntryRef, LogIndex};
use raftlog_store::EntryBatch;
use raftlog_store::ahead::Ahead;

use crate::compare::Error;
use crate::compare::group::Side;

/// For each store, its entry at one index. At least one store has an entry there.
pub(super) type Row<'r> = [Option<EntryRef<'r>>];

/// Why comparing the logs failed.
pub(super) struct Failure {
    /// The position of the store that could not be read, if that is the reason.
    pub(super) node: Option<usize>,
    pub(super) error: Error,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure { node: None, error }
    }
}

impl From<Stopped> for Failure {
    fn from(stopped: Stopped) -> Failure {
        Error::from(stopped).into()
    }
}

/// Calls `visit` for each index at which one of the `logs` has a readable entry. The damage in a log
/// goes to the one of `sides` that has the same position.
pub(super) fn read_side_by_side(
    sides: &mut [Side<'_>],
    logs: &mut [Ahead<'_>],
    meter: &mut Meter,
    observer: &mut dyn Observer,
    mut visit: impl FnMut(LogIndex, &Row<'_>),
) -> Result<(), Failure> {
    let mut ready = Vec::with_capacity(logs.len());
    loop {
        ready.clear();
        for (position, (side, log)) in sides.iter_mut().zip(logs.iter_mut()).enumerate() {
            let positions = side.skip_damage(log);
            ready.push(positions.map_err(|error| Failure { node: Some(position), error })?);
        }
        if ready.iter().all(Range::is_empty) {
            return Ok(());
        }
        let mut row = vec![None; logs.len()];
        let mut needs_batch = false;
        while !needs_batch && let Some(index) = lowest_index(logs, &ready) {
            for ((log, positions), entry) in logs.iter().zip(&mut ready).zip(&mut row) {
                *entry = None;
                if next_index(log.batch(), positions) == Some(index) {
                    *entry = log.batch().get(positions.start);
                    positions.start += 1;
                    needs_batch |= positions.start == positions.end;
                }
            }
            visit(index, &row);
            let bytes = row.iter().flatten().next().map_or(0, |entry| entry.payload_bytes().len());
            meter.entry(bytes as u64, observer)?;
        }
        for ((side, log), positions) in sides.iter_mut().zip(logs.iter_mut()).zip(&ready) {
            let visited = log.advance_to(positions.start);
            side.findings.extend(log.batch().faults(visited).cloned());
        }
    }
}

#[inline]
fn next_index(batch: &EntryBatch, positions: &Range<usize>) -> Option<LogIndex> {
    if positions.is_empty() { None } else { batch.get(positions.start).map(|entry| entry.index) }
}

#[inline]
fn lowest_index(logs: &[Ahead<'_>], ready: &[Range<usize>]) -> Option<LogIndex> {
    logs.iter().zip(ready).filter_map(|(log, positions)| next_index(log.batch(), positions)).min()
}
