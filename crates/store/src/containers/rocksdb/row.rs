//! Types for RocksDB rows, row versions, and key ranges that were lost to damage.

use std::ops::Range;

use crate::api::StoreError;
use crate::api::not_understood::not_understood;
use crate::containers::rocksdb::batch::Kind;
use raftlog_model::{FaultKind, Finding, Place, SharedBytes};

/// A version of a row. The version with the highest sequence number is live.
#[derive(Clone, Debug)]
pub struct Version {
    pub key: Vec<u8>,
    pub sequence: u64,
    pub kind: Kind,
    pub stored: StoredValue,
}

/// Where a value is stored.
#[derive(Clone, Debug)]
pub enum StoredValue {
    /// In a table. `buffer` holds the block that contains the value.
    InTable { buffer: SharedBytes, range: Range<usize>, place: Place, is_checked: bool },
    /// In a write-ahead log.
    InLog(LoggedValue),
}

impl StoredValue {
    /// The location of a value in a table; `None` for a value in a write-ahead log.
    pub fn place(&self) -> Option<&Place> {
        match self {
            StoredValue::InTable { place, .. } => Some(place),
            StoredValue::InLog(_) => None,
        }
    }
}

/// A value in a write-ahead log. `log` is an index into the database's list of logs.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoggedValue {
    pub log: u32,
    pub len_bytes: u32,
    pub offset_bytes: u64,
}

/// An unreadable, inclusive key range. The lost data may have replaced or deleted any version with
/// a sequence number up to `sequence`.
#[derive(Clone, Debug)]
pub struct LostRange {
    pub first: Vec<u8>,
    pub last: Vec<u8>,
    pub sequence: u64,
    pub fault: Box<Finding>,
}

/// An item yielded while iterating in key order: a row version or a lost range.
#[derive(Clone, Debug)]
pub enum Found {
    Version(Version),
    Lost(LostRange),
}

#[derive(Clone, Debug)]
pub struct Row {
    pub key: Vec<u8>,
    /// A buffer that contains the value at `range`.
    pub buffer: SharedBytes,
    /// Position of the value in `buffer`.
    pub range: Range<usize>,
    /// The location of the value in the file. For a compressed block, this is the whole block.
    pub place: Place,
    /// Whether a checksum vouches for the row.
    pub is_checked: bool,
}

impl Row {
    /// The error for a row that does not decode. `fault` is what that means without a checksum.
    pub fn undecodable(&self, fault: Finding) -> StoreError {
        match fault.facts {
            // The row's own checksum is wrong, so it was damaged before RocksDB got it.
            FaultKind::Checksum { .. } => fault.into(),
            _ if self.is_checked => not_understood(&self.place, &fault.facts),
            _ => fault.into(),
        }
    }

    pub fn value(&self) -> &[u8] {
        self.buffer.get(self.range.clone()).unwrap_or_default()
    }
}
