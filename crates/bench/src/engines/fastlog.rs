//! Benchmarks FastLog through its public API. A cell is one measurement of one engine.

use std::any::Any;
use std::sync::Arc;

use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Durability, Strategy};
use raftlog_fastlog::{
    AppliedAndSynced, Batch, FastLog, Memory, Options, PastCache,
    SEGMENT_BYTES as SEGMENT_BYTES_DEFAULT,
};
use raftlog_model::{Entry, GroupId, IndexRange, LogId, LogIndex, StableValue, Term};

use crate::Error;
use crate::batches::BatchSource;
use crate::cell::{Engine, Operation, SEGMENT_BYTES, ValueBytes, Workload};
use crate::engines::{Completion, Setup, log_path};

/// An open FastLog with its groups.
pub(super) struct Log {
    log: FastLog,
    groups: Vec<GroupNo>,
    /// Whether acknowledged entries may still be in memory only.
    acks_from_memory: bool,
    /// Whether writes must go to reused segments, as in a log that has been in use for a while.
    needs_reused_segments: bool,
}

/// Writes of at least this size run at different speeds in new and reused segments.
const REUSE_MATTERS_FROM_BYTES: u64 = 64 << 10;

/// The log caches entries in memory if the cell reads entries, as a node that reads its log would.
/// For all other cells, it keeps only its index in memory. The setting does not affect writes.
fn memory_of(setup: &Setup<'_>) -> Memory {
    let reads = setup.cell.workload == Workload::F || setup.cell.operation == Operation::GetLog;
    if reads { Memory::EAGER } else { Memory::Index }
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::failed(Engine::FastLog)(&error)
}

impl Log {
    /// Creates a log with the cell's durability level, strategy and flush policy.
    pub(super) fn create(setup: &Setup<'_>) -> Result<Log, Error> {
        let has_small_segments = setup.cell.operation == Operation::AfterSegments;
        Log::create_with(setup, setup.cell.durability, has_small_segments.then_some(SEGMENT_BYTES))
    }

    /// Creates a log with the given durability level and segment size (`None` for the default
    /// size).
    pub(super) fn create_with(
        setup: &Setup<'_>,
        level: Durability,
        segment_bytes: Option<u64>,
    ) -> Result<Log, Error> {
        let mode = setup.cell.mode.unwrap_or_default();
        let options = Options {
            level: Some(level),
            strategy: Some(mode.strategy),
            flush: Some(mode.flush),
            segment_bytes,
            // Use direct I/O unless it proves clearly slower than buffered writes. By default, only
            // logs that keep entries in memory do this.
            past_cache: Some(PastCache::Measured),
            memory: memory_of(setup),
            ..Options::default()
        };
        let vfs = Arc::clone(setup.fs);
        let dir = setup.dir.join("log.fastlog");
        let log = options.beside_other_logs().create(vfs, Arc::clone(setup.clock), &dir);
        let log = log.map_err(failed)?;
        let groups: Result<Vec<GroupNo>, _> = (0..setup.group_count())
            .map(|number| log.create_group(&GroupId::named(&format!("group-{number}"))))
            .collect();
        // FastLog writes the batches of all waiting writers with one call.
        let entries_per_write = u64::from(setup.cell.batch) * u64::from(setup.cell.writers);
        let bytes_per_write = entries_per_write * setup.cell.value.0 as u64;
        Ok(Log {
            groups: groups.map_err(failed)?,
            log,
            acks_from_memory: mode.strategy == Strategy::MemFirst,
            needs_reused_segments: level == Durability::High
                && bytes_per_write >= REUSE_MATTERS_FROM_BYTES,
        })
    }

    /// Fills a segment from a temporary group and then removes the group, so that FastLog can reuse
    /// the segment.
    fn fill_and_purge_segment(&self) -> Result<(), Error> {
        let group = self.log.create_group(&GroupId::named("before")).map_err(failed)?;
        let entries_per_batch = 1;
        let mut batches = BatchSource::new(ValueBytes(1 << 20), entries_per_batch);
        let mut filled_bytes = 0;
        while filled_bytes <= SEGMENT_BYTES_DEFAULT {
            let mut batch = Batch::new();
            filled_bytes += batches.batch_bytes();
            batch.append(group, batches.next_batch()).map_err(failed)?;
            self.log.write(batch).map_err(failed)?;
        }
        let mut batch = Batch::new();
        batch.remove_group(group);
        self.log.write(batch).map_err(failed)?;
        self.log.purge().map(drop).map_err(failed)
    }

    fn compact_group(&self, group: u32, through: LogIndex) -> Result<(), Error> {
        let mut batch = Batch::new();
        let last_dropped = LogId { index: through, term: Term(1) };
        batch.compact(self.group(group), last_dropped, AppliedAndSynced::through(through));
        self.log.write(batch).map_err(failed)
    }

    fn batch(&self, group: u32, entries: &[Entry]) -> Result<Batch, Error> {
        let mut batch = Batch::new();
        batch.append(self.group(group), entries).map_err(failed)?;
        Ok(batch)
    }

    fn group(&self, group: u32) -> GroupNo {
        let at = usize::try_from(group).unwrap_or(usize::MAX);
        self.groups.get(at).copied().unwrap_or_default()
    }
}

impl super::Log for Log {
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        self.log.write(self.batch(group, entries)?).map_err(failed)
    }

    fn append_unmeasured(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        self.log.submit(self.batch(group, entries)?).map(drop).map_err(failed)
    }

    fn append_to_all(&self, entries: &[Entry]) -> Result<(), Error> {
        let mut tickets = Vec::with_capacity(self.groups.len());
        for group in &self.groups {
            let mut batch = Batch::new();
            batch.append(*group, entries).map_err(failed)?;
            tickets.push(self.log.submit(batch).map_err(failed)?);
        }
        tickets.iter().try_for_each(|ticket| ticket.wait().map_err(failed))
    }

    fn has_callbacks(&self) -> bool {
        true
    }

    fn append_with_callback(
        &self,
        group: u32,
        entries: &[Entry],
        completion: Completion,
    ) -> Result<(), Error> {
        let ticket = self.log.submit(self.batch(group, entries)?).map_err(failed)?;
        ticket.when(Ack::Durable, move |result| completion.finish(result));
        Ok(())
    }

    fn syncs(&self) -> Option<u64> {
        Some(self.log.counters().syncs)
    }

    fn age_files(&self) -> Result<(), Error> {
        // By the time a segment is purged, the next two already exist, so three segments must be
        // filled before the log writes to a reused one.
        let filled_segments = if self.needs_reused_segments { 3 } else { 0 };
        (0..filled_segments).try_for_each(|_| self.fill_and_purge_segment())
    }

    fn compact_after_snapshot(&self, group: u32, through: LogIndex) -> Result<(), Error> {
        self.compact_group(group, through)?;
        super::Log::purge(self)
    }

    fn drain(&self) -> Result<(), Error> {
        if !self.acks_from_memory {
            return Ok(());
        }
        // FastLog flushes batches in order, so waiting for an empty batch covers all earlier ones.
        let ticket = self.log.submit(Batch::new()).map_err(failed)?;
        ticket.wait_for(self.log.promise().flush_to.max(Ack::Written)).map_err(failed)
    }

    fn truncate(&self, first_removed: LogIndex) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.truncate(self.group(0), first_removed);
        self.log.write(batch).map_err(failed)
    }

    fn compact(&self, through: LogIndex) -> Result<(), Error> {
        self.compact_group(0, through)
    }

    fn purge(&self) -> Result<(), Error> {
        self.log.purge().map(drop).map_err(failed)
    }

    fn read(&self, range: IndexRange) -> Result<u64, Error> {
        if range.count() == 1 {
            let entry = self.log.read(self.group(0), range.first()).map_err(failed)?;
            return Ok(entry.map_or(0, |entry| entry.payload_bytes().len() as u64));
        }
        let mut bytes = 0;
        for placed in self.log.entries(self.group(0), range) {
            bytes += placed.map_err(failed)?.entry.payload_bytes().len() as u64;
        }
        Ok(bytes)
    }

    fn bounds(&self) -> Result<Option<IndexRange>, Error> {
        Ok(self.log.state(self.group(0)).and_then(|state| state.bounds))
    }

    fn set(&self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let mut batch = Batch::new();
        batch.set_stable(self.group(0), key, &StableValue::bytes(value)).map_err(failed)?;
        self.log.write(batch).map_err(failed)
    }

    fn get(&self, key: &[u8]) -> Result<u64, Error> {
        let state = self.log.state(self.group(0)).unwrap_or_default();
        Ok(state.stable.get(key).map_or(0, |value| value.bytes.len() as u64))
    }
}

/// Opens an existing log and loads its index, plus every entry if `reads_entries` is set. Returns
/// the number of entries, and an object that keeps the log open.
pub(super) fn reopen(setup: &Setup<'_>, reads_entries: bool) -> Result<(u64, Box<dyn Any>), Error> {
    let dir = log_path(Engine::FastLog, setup.dir);
    let (vfs, clock) = (Arc::clone(setup.fs), Arc::clone(setup.clock));
    // `extent` is the number of entries, and `value` the size of each payload. In memory, an
    // entry's frame and the filler after it add less than 1 KiB to its payload.
    let budget_bytes = setup.cell.extent.saturating_mul(setup.cell.value.0 as u64 + 1024);
    let memory = if reads_entries { Memory::Eager { budget_bytes } } else { Memory::Index };
    let options = Options { memory, ..Options::default() };
    let log = FastLog::open(vfs, clock, &dir, &options).map_err(failed)?;
    let bounds = |(_, group)| log.state(group).and_then(|state| state.bounds);
    let entries: u64 = log.groups().into_iter().filter_map(bounds).map(IndexRange::count).sum();
    if reads_entries && log.kept_bytes() < entries * setup.cell.value.0 as u64 {
        return Err(failed("not every entry is in memory"));
    }
    Ok((entries, Box::new(log)))
}
