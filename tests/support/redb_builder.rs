//! Writes redb files with the redb crate, in file format 2 or 3.

use std::ops::RangeInclusive;
use std::path::Path;

use serde_json::json;

use super::etcd::varint_of;

/// Rows of a table with integer keys.
pub type Rows = Vec<(u64, Vec<u8>)>;

/// Rows of a table with string keys.
pub type TextRows = Vec<(&'static str, Vec<u8>)>;

// This is a macro because the two redb versions share no traits.
macro_rules! write_tables {
    ($redb:ident, $path:expr, $tables:expr, $text_tables:expr) => {{
        let database = $redb::Database::create($path).expect("create");
        let transaction = database.begin_write().expect("begin");
        for (name, rows) in $tables {
            let definition = $redb::TableDefinition::<u64, &[u8]>::new(name);
            let mut table = transaction.open_table(definition).expect("table");
            for (key, value) in rows.iter() {
                table.insert(key, value.as_slice()).expect("row");
            }
        }
        for (name, rows) in $text_tables {
            let definition = $redb::TableDefinition::<&str, &[u8]>::new(name);
            let mut table = transaction.open_table(definition).expect("table");
            for (key, value) in rows.iter() {
                table.insert(*key, value.as_slice()).expect("row");
            }
        }
        transaction.commit().expect("commit");
    }};
}

/// Writes a file in format 3. `tables` have integer keys, and `text_tables` have string keys.
pub fn write_redb(path: &Path, tables: &[(&str, Rows)], text_tables: &[(&str, TextRows)]) {
    write_tables!(redb, path, tables, text_tables);
}

/// Like [`write_redb`], in file format 2.
pub fn write_redb_format_2(path: &Path, tables: &[(&str, Rows)], text_tables: &[(&str, TextRows)]) {
    write_tables!(redb2, path, tables, text_tables);
}

/// Entries 1 to `last` as openraft stores them in JSON. Entry 1 is blank.
pub fn openraft_json(last: u64) -> Rows {
    let entry = |index: u64| {
        let payload = match index {
            1 => "\"Blank\"".to_owned(),
            _ => format!("{{\"Normal\":{{\"set\":{index}}}}}"),
        };
        let id = format!("{{\"leader_id\":{{\"term\":3,\"node_id\":1}},\"index\":{index}}}");
        (index, format!("{{\"log_id\":{id},\"payload\":{payload}}}").into_bytes())
    };
    (1..=last).map(entry).collect()
}

/// Entries 1 to `last` as openraft stores them in postcard, with term 3. Entry 1 is blank.
pub fn openraft_postcard(last: u64) -> Rows {
    let entry = |index: u64| [&[3u8, 1][..], &varint_of(index), &[u8::from(index > 1)]].concat();
    (1..=last).map(|index| (index, entry(index))).collect()
}

/// Writes the log of an application with its own Raft: these `entries` of term 3, a vote, a purge mark if the log
/// begins later, and further `tables`, of which `conf` has the records.
pub fn write_own_raft(path: &Path, entries: RangeInclusive<u64>, tables: &[(&str, TextRows)]) {
    let number = |number: u64| number.to_le_bytes().to_vec();
    let row = |index: u64| {
        let command = format!("set k{index:04}").into_bytes();
        (index, [number(index), number(3), number(command.len() as u64), command].concat())
    };
    let mut records = vec![("current_term", number(3)), ("voted_for", number(2))];
    if *entries.start() > 1 {
        records.extend([("purged_index", number(entries.start() - 1)), ("purged_term", number(3))]);
    }
    std::fs::create_dir_all(path.parent().expect("directory")).expect("directory");
    let tables = [&[("conf", records)], tables].concat();
    write_redb(path, &[("logs", entries.map(row).collect())], &tables);
}

/// A leader's vote as openraft stores it in JSON.
pub fn openraft_vote(term: u64, node: u64) -> Vec<u8> {
    let leader = json!({ "term": term, "node_id": node });
    json!({ "leader_id": leader, "committed": true }).to_string().into_bytes()
}

/// The format version of a file, which is the first byte of each commit slot. The slots are at
/// offsets 64 and 192, and the lowest bit of byte 9 selects the newer one.
pub fn file_format(path: &Path) -> u8 {
    let bytes = std::fs::read(path).expect("file");
    bytes[if bytes[9] & 1 == 0 { 64 } else { 192 }]
}

/// Removes a row from a table with text as keys, in a file of format 3.
pub fn remove_record(path: &std::path::Path, table: &str, key: &str) {
    let database = redb::Database::open(path).expect("opened");
    let write = database.begin_write().expect("transaction");
    let definition = redb::TableDefinition::<&str, &[u8]>::new(table);
    assert!(write.open_table(definition).expect("table").remove(key).expect("removed").is_some());
    write.commit().expect("committed");
}
