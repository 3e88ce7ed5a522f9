//! Reads the write-ahead logs of RocksDB, which hold the rows that have not been flushed to a table
//! yet. Only keys and value positions are kept in memory; the values stay on disk.

use std::collections::btree_map::Range;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::path::Path;

use crate::api::StoreError;
use crate::api::not_understood::{not_understood, unsupported};
use crate::containers::rocksdb::batch::{Kind, Operation, Unreadable, operations};
use crate::containers::rocksdb::ranges::Deletion;
use crate::containers::rocksdb::records::{BLOCK_BYTES, Ending, Records, Stop};
use crate::containers::rocksdb::row::{LoggedValue, StoredValue, Version};
use crate::io::window::Source;
use raftlog_model::{FaultKind, IoError, Place, SharedBytes};
use raftlog_vfs::Fs;

pub struct Log {
    pub number: u64,
    pub source: Source,
    /// RocksDB splits a record into pieces where it crosses a block boundary. This is the length of
    /// the header that precedes each piece.
    header_bytes: u64,
    pub ending: Ending,
    /// Size of all complete records.
    pub used_bytes: u64,
    /// Lowest and highest sequence number.
    pub sequences: Option<(u64, u64)>,
    /// Whether numbers between these were used by writes that bypassed the log (`disableWAL`).
    pub skips_sequences: bool,
    /// The numbers of all column families with an operation in this log.
    pub families: BTreeSet<u32>,
}

/// The newest version of a key in the logs.
#[derive(Clone, Copy, Debug)]
pub struct LoggedRow {
    sequence: u64,
    kind: Kind,
    value: LoggedValue,
}

/// The rows of one column family in the logs.
#[derive(Default)]
pub struct LoggedRows {
    /// The number of the first log with unflushed rows of this family.
    first_log: u64,
    /// Only keys with this prefix are needed.
    prefix: &'static [u8],
    rows: BTreeMap<Box<[u8]>, LoggedRow>,
    pub deletions: Vec<Deletion>,
}

/// Rows of the logs in key order.
pub type LoggedRange<'r> = Range<'r, Box<[u8]>, LoggedRow>;

impl LoggedRows {
    /// Creates an empty set for a family whose unflushed rows start in log `first_log`.
    pub fn new(first_log: u64, prefix: &'static [u8]) -> LoggedRows {
        LoggedRows { first_log, prefix, ..LoggedRows::default() }
    }

    /// Applies an operation from the log `number`. As in RocksDB, the higher sequence number wins.
    fn apply(&mut self, number: u64, operation: &Operation<'_>, value: LoggedValue) {
        let Operation { key, kind, sequence, .. } = *operation;
        if number < self.first_log {
            return;
        }
        if kind == Kind::DeleteRange {
            let (begin, end) = (key.to_vec(), operation.value.to_vec());
            self.deletions.push(Deletion { begin, end, sequence });
        } else if key.starts_with(self.prefix)
            && self.rows.get(key).is_none_or(|row| row.sequence <= sequence)
        {
            self.rows.insert(Box::from(key), LoggedRow { sequence, kind, value });
        }
    }

    /// The rows from `key` on.
    pub fn range(&self, key: &[u8]) -> LoggedRange<'_> {
        self.rows.range::<[u8], _>((Bound::Included(key), Bound::Unbounded))
    }

    /// Whether the write with this `sequence` is the newest write to `key` in the logs.
    pub fn is_newest(&self, key: &[u8], sequence: u64) -> bool {
        self.rows.get(key).is_some_and(|row| row.sequence == sequence)
    }

    /// Number of rows that are puts.
    pub fn value_count(&self) -> u64 {
        self.rows.values().filter(|row| row.kind == Kind::Put).count() as u64
    }
}

impl LoggedRow {
    /// The row as a version of `key`.
    pub fn version(&self, key: &[u8]) -> Version {
        let LoggedRow { sequence, kind, value } = *self;
        Version { key: key.to_vec(), sequence, kind, stored: StoredValue::InLog(value) }
    }
}

impl Log {
    /// Reads the log at `path` and adds its rows to their families in `rows`. `number` comes from
    /// the file name, and `position` is the log's index in the database's log list. If the previous
    /// log was damaged, RocksDB only reads this log if its first sequence number is
    /// `expected_first`.
    ///
    /// # Errors
    /// When the file cannot be read, or has an unsupported format. Damage is not an error but
    /// stored in [`Log::ending`].
    pub fn read(
        fs: &dyn Fs,
        path: &Path,
        (number, position): (u64, u32),
        expected_first: Option<u64>,
        rows: &mut BTreeMap<u32, LoggedRows>,
    ) -> Result<Log, StoreError> {
        let source = Source::open(fs, path)?;
        let mut records = Records::new(&source, Some(number));
        let (mut used_bytes, mut sequences, mut damage) = (0, None::<(u64, u64)>, None);
        let (mut families, mut skips_sequences) = (BTreeSet::new(), false);
        while let Some(record) = records.next()? {
            let unreadable = |why| unreadable_batch(&source.place(record.offset_bytes, 0), why);
            let found = operations(&record.bytes).map_err(unreadable)?;
            let first = found.first().map(|operation| operation.sequence);
            if let (None, Some(first), Some(expected_first)) = (sequences, first, expected_first)
                && first != expected_first
            {
                let kind = FaultKind::Field {
                    what: "first sequence number of a write-ahead log after a damaged one",
                    expected: expected_first.to_string(),
                    found: first.to_string(),
                };
                let place = source.place(0, source.size_bytes);
                damage = Some(Ending::Damaged(Stop { place, kind }));
                break;
            }
            let expected = sequences.map(|(_, last)| last.saturating_add(1));
            skips_sequences |= expected.is_some() && first > expected;
            for operation in &found {
                let (first, last) = sequences.unwrap_or((operation.sequence, operation.sequence));
                sequences = Some((first.min(operation.sequence), last.max(operation.sequence)));
                families.insert(operation.family);
                let Some(rows) = rows.get_mut(&operation.family) else { continue };
                let value = LoggedValue {
                    log: position,
                    len_bytes: u32::try_from(operation.value.len()).unwrap_or(u32::MAX),
                    offset_bytes: record.position(operation.value_at),
                };
                rows.apply(number, operation, value);
            }
            used_bytes = record.end_bytes;
        }
        let header_bytes = records.header_bytes();
        let ending = damage.unwrap_or_else(|| records.into_ending());
        Ok(Log {
            number,
            source,
            header_bytes,
            ending,
            used_bytes,
            sequences,
            skips_sequences,
            families,
        })
    }

    /// Where and why reading this log stopped before its end; `None` if the log is intact.
    pub fn stop(&self) -> Option<&Stop> {
        match &self.ending {
            Ending::Whole => None,
            Ending::Torn(stop) | Ending::Damaged(stop) => Some(stop),
        }
    }

    /// Reads a value in this log. If the value continues in the next block, the header at the start
    /// of that block is skipped.
    pub fn value(&self, value: LoggedValue) -> Result<SharedBytes, StoreError> {
        let mut remaining = usize::try_from(value.len_bytes).unwrap_or(usize::MAX);
        let (mut bytes, mut at) = (Vec::with_capacity(remaining), value.offset_bytes);
        while remaining > 0 {
            let in_block = BLOCK_BYTES - at % BLOCK_BYTES;
            let len = usize::try_from(in_block).unwrap_or(usize::MAX).min(remaining);
            let start = bytes.len();
            bytes.resize(start.saturating_add(len), 0);
            let part = bytes.get_mut(start..).unwrap_or_default();
            let read = self.source.file.read_at(at, part);
            let failed = |error| IoError::new("read", &*self.source.path, error).at(at);
            if read.map_err(failed)? < len {
                return Err(failed(std::io::ErrorKind::UnexpectedEof.into()).into());
            }
            remaining -= len;
            at = at.saturating_add(in_block).saturating_add(self.header_bytes);
        }
        Ok(SharedBytes::from(bytes))
    }
}

/// The error for a batch that raftlog cannot read. The checksum of its record is valid, so RocksDB
/// wrote it.
pub fn unreadable_batch(place: &Place, why: Unreadable) -> StoreError {
    match why {
        Unreadable::Malformed(kind) => not_understood(place, &kind),
        Unreadable::UnknownOperation(code) => {
            let (what, expected) = ("operation in a write batch", "a put or a deletion");
            unsupported(place, what, expected, &format!("type {code}"))
        }
    }
}
