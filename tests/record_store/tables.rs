//! Reads and writes redb tables as bytes, whichever types they have.

use std::collections::BTreeMap;
use std::path::Path;

use redb::{
    Key, ReadOnlyDatabase, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition,
    TableError, TableHandle, Value, WriteTransaction,
};

/// The keys and values of a table, in the order of the keys.
pub type RawRows = Vec<(Vec<u8>, Vec<u8>)>;

/// A key with its new value, or with `None` if the key is removed.
pub type RawChange<'c> = (Vec<u8>, Option<&'c [u8]>);

/// The types of a table's keys and values.
#[derive(Clone, Copy)]
pub struct Types {
    pub name: &'static str,
    /// Creates the table if it is missing.
    pub write: fn(&WriteTransaction, &str, &[RawChange<'_>]),
    /// Returns `None` if the table has other types.
    pub read: fn(&ReadTransaction, &str) -> Option<RawRows>,
}

pub const INDEX_TO_BYTES: Types = Types::of::<u64, &[u8]>("u64 -> &[u8]");
pub const INDEX_TO_TEXT: Types = Types::of::<u64, &str>("u64 -> &str");
pub const BYTES_TO_BYTES: Types = Types::of::<&[u8], &[u8]>("&[u8] -> &[u8]");
pub const TEXT_TO_BYTES: Types = Types::of::<&str, &[u8]>("&str -> &[u8]");
pub const TEXT_TO_NUMBER: Types = Types::of::<&str, u64>("&str -> u64");
const ALL_TYPES: [Types; 5] =
    [INDEX_TO_BYTES, INDEX_TO_TEXT, BYTES_TO_BYTES, TEXT_TO_BYTES, TEXT_TO_NUMBER];

impl Types {
    const fn of<K: Key + 'static, V: Value + 'static>(name: &'static str) -> Types {
        Types { name, write: write::<K, V>, read: read::<K, V> }
    }
}

fn write<K: Key + 'static, V: Value + 'static>(
    transaction: &WriteTransaction,
    table: &str,
    changes: &[RawChange<'_>],
) {
    let mut table = transaction.open_table(TableDefinition::<K, V>::new(table)).unwrap();
    for (key, value) in changes {
        let key = K::from_bytes(key);
        match value {
            Some(value) => table.insert(key, V::from_bytes(value)).unwrap(),
            None => table.remove(key).unwrap(),
        };
    }
}

fn read<K: Key + 'static, V: Value + 'static>(
    transaction: &ReadTransaction,
    table: &str,
) -> Option<RawRows> {
    let table = match transaction.open_table(TableDefinition::<K, V>::new(table)) {
        Err(TableError::TableTypeMismatch { .. }) => return None,
        opened => opened.unwrap(),
    };
    let mut rows = Vec::new();
    for row in table.iter().unwrap() {
        let (key, value) = row.unwrap();
        let key = K::as_bytes(&key.value()).as_ref().to_vec();
        let value = V::as_bytes(&value.value()).as_ref().to_vec();
        rows.push((key, value));
    }
    Some(rows)
}

/// Every table of a redb file, with its types and its rows.
#[derive(Debug, PartialEq, Eq)]
pub struct Contents(BTreeMap<String, (&'static str, RawRows)>);

impl Contents {
    pub fn of(file: &Path) -> Contents {
        crate::support::lock::wait_for_starting_children();
        let database = ReadOnlyDatabase::open(file).unwrap();
        let transaction = database.begin_read().unwrap();
        assert_eq!(transaction.list_multimap_tables().unwrap().count(), 0);
        let mut tables = BTreeMap::new();
        for table in transaction.list_tables().unwrap() {
            let read =
                |types: &Types| Some((types.name, (types.read)(&transaction, table.name())?));
            let found = ALL_TYPES.iter().find_map(read).unwrap_or(("other types", Vec::new()));
            tables.insert(table.name().to_owned(), found);
        }
        Contents(tables)
    }

    /// Describes the first difference; `None` if there is no difference.
    pub fn difference_from(&self, expected: &Contents) -> Option<String> {
        if self == expected {
            return None;
        }
        let lines = self.lines();
        let expected_lines = expected.lines();
        let missing = expected_lines.iter().find(|line| !lines.contains(line));
        let unexpected = lines.iter().find(|line| !expected_lines.contains(line));
        Some(format!("missing: {missing:?}, unexpected: {unexpected:?}"))
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (table, (types, rows)) in &self.0 {
            lines.push(format!("{table}: {types}"));
            for (key, value) in rows {
                lines.push(format!("{table}/{} = {}", key.escape_ascii(), value.escape_ascii()));
            }
        }
        lines
    }
}
