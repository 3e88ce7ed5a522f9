//! Parses write batches, the records of a RocksDB write-ahead log. A batch is a list of puts and
//! deletions.

use crate::containers::rocksdb::manifest::string;
use raftlog_model::FaultKind;
use raftlog_model::bytes::{Cursor, Overlong};

/// The effect of an operation on its key. Write batches and tables share these codes, which RocksDB
/// lists as `ValueType` in `db/dbformat.h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Delete,
    Put,
    /// Deletes a range of keys. The operation's key is the start, and its value the exclusive end.
    DeleteRange,
    /// An operation that Raft logs do not use.
    Other(u8),
}

impl Kind {
    pub fn of(code: u8) -> Kind {
        match code {
            // 7 is `SingleDelete`, for a key that was written only once.
            0 | 7 => Kind::Delete,
            1 => Kind::Put,
            15 => Kind::DeleteRange,
            other => Kind::Other(other),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'b> {
    pub family: u32,
    pub sequence: u64,
    pub kind: Kind,
    pub key: &'b [u8],
    pub value: &'b [u8],
    /// Offset of the value in the record.
    pub value_at: usize,
}

/// Why the operations of a batch cannot be read.
#[derive(Debug)]
pub enum Unreadable {
    Malformed(FaultKind),
    /// An unsupported operation code, such as a wide column or a two-phase commit marker.
    UnknownOperation(u8),
}

impl<K: Into<FaultKind>> From<K> for Unreadable {
    fn from(kind: K) -> Unreadable {
        Unreadable::Malformed(kind.into())
    }
}

/// Parses the operations of a batch, in order.
///
/// # Errors
/// Describes what raftlog cannot read.
pub fn operations(record: &[u8]) -> Result<Vec<Operation<'_>>, Unreadable> {
    let mut cursor = Cursor::new(record, 0);
    let first = cursor.u64_le("sequence number of a write batch")?;
    let count = cursor.u32_le("count of a write batch")?;
    let mut operations = Vec::new();
    while !cursor.is_empty() {
        let code = cursor.u8("operation")?;
        // An operation has a different code if it names its column family. Map each such code to
        // the code of the same operation on the default family.
        let (code, has_family) = match code {
            4 => (0, true),
            5 => (1, true),
            6 => (2, true),
            8 => (7, true),
            14 => (15, true),
            16 => (17, true),
            other => (other, false),
        };
        match code {
            // Deletions (0, 7, 15), puts (1), merges (2) and blob file references (17).
            0..=2 | 7 | 15 | 17 => {}
            // Data that a program attached to the batch. It has no key.
            3 => {
                string(&mut cursor, "a write batch")?;
                continue;
            }
            // `kTypeNoop`, a placeholder that transactions write.
            13 => continue,
            other => return Err(Unreadable::UnknownOperation(other)),
        }
        let family = match has_family {
            true => cursor.varint("column family", Overlong::Accept)?,
            false => 0,
        };
        let too_large =
            FaultKind::Bounds { what: "column family", value: family, limit: u32::MAX.into() };
        let key = string(&mut cursor, "a write batch")?;
        let value = if matches!(code, 1 | 2 | 15 | 17) {
            string(&mut cursor, "a write batch")?
        } else {
            &[]
        };
        operations.push(Operation {
            family: u32::try_from(family).map_err(|_| too_large)?,
            sequence: first.saturating_add(operations.len() as u64),
            kind: Kind::of(code),
            key,
            value,
            value_at: cursor.position().saturating_sub(value.len()),
        });
    }
    let (expected, found) = (u64::from(count), operations.len() as u64);
    match expected == found {
        true => Ok(operations),
        false => {
            Err(FaultKind::Count { what: "operations of a write batch", expected, found }.into())
        }
    }
}
