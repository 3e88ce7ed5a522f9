//! Shows what a table is for by its first keys.

use std::path::Path;

use crate::api::StoreError;
use crate::formats::redb::other_tables::file::RedbFile;
use crate::formats::redb::types::{StoredType, TableTypes};
use raftlog_vfs::Fs;

/// So that several keys fit into a line.
const KEY_BYTES_MAX: usize = 32;

/// Up to `count` keys of the table `name` in the redb file at `path`, as far as they can be read.
/// Returns none unless the table has exactly `rows` rows, because some of its keys are otherwise the log's.
pub fn first_keys(fs: &dyn Fs, path: &Path, name: &str, rows: u64, count: usize) -> Vec<String> {
    let mut keys = Vec::new();
    let Ok(file) = RedbFile::open(fs, path) else { return keys };
    let Some(table) = file.tables.iter().find(|table| table.name == name) else { return keys };
    if table.definition.rows != rows {
        return keys;
    }
    let key_type = TableTypes::of(table).key;
    // An error is the only way to stop, and damage is for the check of the source to report.
    let _stopped = file.rows(table, &mut |key, _| {
        keys.push(shown(key, &key_type));
        if keys.len() < count { Ok(()) } else { Err(StoreError::Stopped) }
    });
    keys
}

fn shown(key: &[u8], key_type: &StoredType) -> String {
    if ["u8", "u16", "u32", "u64", "u128"].into_iter().any(|name| key_type.is(name)) {
        let little_endian = |number: u128, byte: &u8| (number << 8) | u128::from(*byte);
        return key.iter().rev().fold(0, little_endian).to_string();
    }
    let head = key.get(..KEY_BYTES_MAX).unwrap_or(key);
    format!("\"{}{}\"", head.escape_ascii(), if head == key { "" } else { "…" })
}
