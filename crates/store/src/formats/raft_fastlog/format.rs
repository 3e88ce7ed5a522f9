//! The format of a raft-fastlog file. It is a sequence of records without a header, magic number,
//! version, checksum or alignment. Every integer is a little-endian u64.
//!
//! | first byte | record | what follows the first byte |
//! |---|---|---|
//! | `(` 0x28 | set a key | length of the key, key, length of the value, value |
//! | `)` 0x29 | delete a key | length of the key, key; raft-fastlog reads but never writes it |
//! | `[` 0x5b | entries | number of entries, then each entry |
//! | `]` 0x5d | delete a range | first index, last index |
//!
//! | entry: offset | size | field |
//! |---|---|---|
//! | 0 | u64 | index |
//! | 8 | u64 | term |
//! | 16 | u8 | type, the number of the `LogType` in hashicorp/raft |
//! | 17 | u64 | length of the data |
//! | 25 | | data |
//!
//! Every version of tidwall/raft-fastlog up to the latest, 0.1.0, writes this format. An entry
//! replaces an older one with the same index, and entries may come in any order.
//!
//! The running server treats a deleted range as inclusive. The loader, which reads the file at
//! startup, excludes the last index, so that entry reappears after a restart as a "ghost". The
//! loader refuses a file that ends inside a record or with zeros.
//!
//! When the file exceeds 64 MiB, and each time it doubles after that, the server rewrites it as
//! `<name>.shrink`: first the keys, then every entry in its own record and in no particular order,
//! then everything that was appended in the meantime.
//!
//! raftlog differs from the loader in three ways:
//!
//! - It reports and skips an interrupted write or zeros at the end of the file.
//! - It reports ghosts, and skips them unless the user passes `--reading loader`.
//! - It checks every length against the remaining file size before using it.

use crate::codec::{kind_code, kind_of};
use crate::io::sparse_index::StoredEntry;
use raftlog_model::bytes::u64_at;
use raftlog_model::{Entry, FaultKind};

/// Sets a key.
pub const SET: u8 = b'(';
/// Deletes a key.
pub const DELETE_KEY: u8 = b')';
/// Stores entries.
pub const ENTRIES: u8 = b'[';
/// Deletes a range of entries.
pub const DELETE_RANGE: u8 = b']';
/// The possible first bytes of a record.
pub const MARKERS: [u8; 4] = [SET, DELETE_KEY, ENTRIES, DELETE_RANGE];

/// Size of a length, a count or an index.
pub const NUMBER_BYTES: u64 = 8;
/// Length of an entry without its data.
pub const ENTRY_HEAD_BYTES: u64 = 25;
/// Length of an `ENTRIES` record's header: the marker and the count.
pub const ENTRIES_HEAD_BYTES: u64 = 9;
/// Length of a record that deletes a range.
pub const DELETE_RANGE_BYTES: u64 = 17;
/// Size limit for the data of an entry, for a key and for a value.
pub const DATA_BYTES_MAX: u64 = (1 << 31) - 2;

/// Number of entry types in hashicorp/raft. The types are numbered from 0.
pub const ENTRY_TYPE_COUNT: u32 = 6;

const INDEX_AT: usize = 0;
const TERM_AT: usize = 8;
const KIND_AT: usize = 16;
const DATA_LEN_AT: usize = 17;

/// Parses the entry header at the start of `bytes`. `offset_bytes` is the entry's file offset.
/// Returns `None` if `bytes` is too short.
pub fn read_entry(bytes: &[u8], offset_bytes: u64) -> Option<StoredEntry> {
    let (code, data_bytes) = (*bytes.get(KIND_AT)?, u64_at(bytes, DATA_LEN_AT)?);
    let data_at = offset_bytes.saturating_add(ENTRY_HEAD_BYTES);
    Some(StoredEntry {
        offset_bytes,
        len_bytes: ENTRY_HEAD_BYTES.saturating_add(data_bytes),
        index: u64_at(bytes, INDEX_AT)?,
        term: u64_at(bytes, TERM_AT)?,
        kind: kind_of(code),
        code: Some(code.into()),
        payload: Some(data_at..data_at.saturating_add(data_bytes)),
    })
}

/// Appends a record that sets `key`.
pub fn put_set(out: &mut Vec<u8>, key: &[u8], value: &[u8]) {
    out.push(SET);
    for part in [key, value] {
        put_number(out, part.len() as u64);
        out.extend_from_slice(part);
    }
}

/// Appends the start of a record that deletes a key of `key_bytes` bytes.
pub fn put_delete_key_head(out: &mut Vec<u8>, key_bytes: u64) {
    out.push(DELETE_KEY);
    put_number(out, key_bytes);
}

/// Appends the start of a record with `count` entries.
pub fn put_entries_head(out: &mut Vec<u8>, count: u64) {
    out.push(ENTRIES);
    put_number(out, count);
}

/// Appends `entry` without its data.
///
/// # Errors
/// When the format has no type code for the entry's kind.
pub fn put_entry_head(out: &mut Vec<u8>, entry: &Entry) -> Result<(), FaultKind> {
    let code = kind_code(entry)?;
    put_number(out, entry.index.0);
    put_number(out, entry.term.0);
    out.push(code);
    put_number(out, entry.payload_bytes().len() as u64);
    Ok(())
}

fn put_number(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_le_bytes());
}
