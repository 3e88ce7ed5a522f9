//! Benchmarks raft-engine. Compression is off, so that it writes as many bytes as the other
//! engines. Its files are prefilled, like FastLog's, and it is aged, because it is much slower in its first file.

use std::sync::{Mutex, MutexGuard, PoisonError};

use protobuf::well_known_types::BytesValue;
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use raftlog_model::{Entry, IndexRange, LogIndex, Term};

use crate::engines::peers::find_by_group;
use crate::engines::{Setup, SyncSchedule};
use crate::{Error, cell};

/// Approximate total size of the prefilled files.
const PREFILL_SIZE: ReadableSize = ReadableSize::mb(256);

const AGEING_ENTRIES: u64 = cell::AGEING_BYTES / AGEING_ENTRY_BYTES as u64;
const AGEING_ENTRY_BYTES: usize = 1 << 20;

pub(super) struct Log {
    engine: Engine,
    /// The entries that the previous call appended to each group, encoded for raft-engine.
    groups: Vec<Mutex<Vec<BytesValue>>>,
    sync_schedule: SyncSchedule,
}

/// The encoding of an entry: an 8-byte index followed by the payload.
pub(crate) struct IndexAndValue;

impl MessageExt for IndexAndValue {
    type Entry = BytesValue;

    fn index(entry: &BytesValue) -> u64 {
        let index = entry.get_value().first_chunk::<8>().copied().unwrap_or_default();
        u64::from_le_bytes(index)
    }
}

fn failed(error: impl std::fmt::Display) -> Error {
    super::super::failed(cell::Engine::RaftEngine)(&error)
}

impl Log {
    pub(super) fn open(setup: &Setup<'_>) -> Result<Log, Error> {
        let config = Config {
            dir: setup.dir.to_string_lossy().into_owned(),
            batch_compression_threshold: ReadableSize(0),
            target_file_size: ReadableSize::mb(64),
            purge_threshold: PREFILL_SIZE,
            enable_log_recycle: true,
            prefill_for_recycle: true,
            ..Config::default()
        };
        let engine = Engine::open(config).map_err(failed)?;
        age(&engine, region(setup.group_count())).map_err(failed)?;
        let groups = (0..setup.group_count()).map(|_| Mutex::default()).collect();
        Ok(Log { engine, groups, sync_schedule: SyncSchedule::new(setup, setup.cell.durability) })
    }

    /// The entries in raft-engine's encoding. TiKV already has its entries in this encoding, so
    /// encoding must not be timed. Every call appends the same payloads: the first call encodes
    /// them, and later calls only patch the indexes.
    fn encoded(
        &self,
        group: u32,
        entries: &[Entry],
    ) -> Result<MutexGuard<'_, Vec<BytesValue>>, Error> {
        let values = find_by_group(&self.groups, group, cell::Engine::RaftEngine)?;
        let mut values = values.lock().unwrap_or_else(PoisonError::into_inner);
        if values.len() != entries.len() {
            *values = entries.iter().map(encode).collect();
        }
        for (value, entry) in values.iter_mut().zip(entries) {
            if let Some(index) = value.mut_value().first_chunk_mut::<8>() {
                *index = entry.index.0.to_le_bytes();
            }
        }
        Ok(values)
    }
}

/// Fills files from the unused `region`, and lets the engine recycle them.
fn age(engine: &Engine, region: u64) -> raft_engine::Result<()> {
    let entries = [encode(&Entry::command(LogIndex(1), Term(1), &vec![1; AGEING_ENTRY_BYTES]))];
    let mut batch = LogBatch::default();
    let is_synced = true;
    for _ in 0..AGEING_ENTRIES {
        batch.add_entries::<IndexAndValue>(region, &entries)?;
        batch.add_command(region, Command::Clean);
        engine.write(&mut batch, is_synced)?;
        engine.purge_expired_files()?;
    }
    Ok(())
}

/// The region id for a group. raft-engine calls groups regions, and TiKV numbers them from 1.
pub(crate) fn region(group: u32) -> u64 {
    u64::from(group) + 1
}

fn encode(entry: &Entry) -> BytesValue {
    let mut bytes = entry.index.0.to_le_bytes().to_vec();
    bytes.extend_from_slice(entry.payload_bytes());
    let mut value = BytesValue::new();
    value.set_value(bytes);
    value
}

impl super::super::Log for Log {
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        let values = self.encoded(group, entries)?;
        let mut batch = LogBatch::default();
        batch.add_entries::<IndexAndValue>(region(group), &values).map_err(failed)?;
        self.engine.write(&mut batch, self.sync_schedule.is_due()).map_err(failed)?;
        Ok(())
    }

    /// Writes one `LogBatch` for all groups.
    fn append_to_all(&self, entries: &[Entry]) -> Result<(), Error> {
        let values = self.encoded(0, entries)?;
        let mut batch = LogBatch::with_capacity(self.groups.len());
        for group in (0..).take(self.groups.len()) {
            batch.add_entries::<IndexAndValue>(region(group), &values).map_err(failed)?;
        }
        let is_synced = true;
        self.engine.write(&mut batch, is_synced).map_err(failed)?;
        Ok(())
    }

    fn compact_after_snapshot(&self, group: u32, through: LogIndex) -> Result<(), Error> {
        let next = through.0.saturating_add(1);
        self.engine.compact_to(region(group), next);
        self.engine.purge_expired_files().map_err(failed)?;
        Ok(())
    }

    fn read(&self, range: IndexRange) -> Result<u64, Error> {
        let (first, end) = (range.first().0, range.last().0 + 1);
        let len = |value: &BytesValue| value.get_value().len().saturating_sub(8) as u64;
        if range.count() == 1 {
            let found = self.engine.get_entry::<IndexAndValue>(region(0), first).map_err(failed)?;
            return Ok(found.as_ref().map_or(0, len));
        }
        let mut found = Vec::new();
        self.engine
            .fetch_entries_to::<IndexAndValue>(region(0), first, end, None, &mut found)
            .map_err(failed)?;
        Ok(found.iter().map(len).sum())
    }
}
