//! The store of an application, with one implementation on redb and one on `RecordStore`.

use std::ops::RangeInclusive;

use raftlog_fastlog::{RecordStore, Row, Transaction};
use redb::{Database, Durability, ReadableDatabase};

use super::tables::{BYTES_TO_BYTES, RawRows, Types};

const LOG_TABLE: &str = "logs";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub table: &'static str,
    pub name: Vec<u8>,
}

impl Key {
    pub fn new(table: &'static str, name: impl AsRef<[u8]>) -> Key {
        Key { table, name: name.as_ref().to_vec() }
    }
}

#[derive(Clone, Debug)]
pub enum Change {
    StoreRows(Vec<Row>),
    DeleteRows(RangeInclusive<u64>),
    Set(Key, Vec<u8>),
    SetUnsynced(Key, Vec<u8>),
    Remove(Key),
}

pub trait Store {
    fn last_index(&self) -> Option<u64>;
    fn rows(&self, range: RangeInclusive<u64>) -> Vec<Vec<u8>>;
    fn get(&self, key: &Key) -> Option<Vec<u8>>;
    /// Makes all changes in one transaction.
    fn write(&self, changes: &[Change]);
    fn do_background_work(&self) {}
    fn close(self: Box<Self>);
}

impl Store for RecordStore {
    fn last_index(&self) -> Option<u64> {
        RecordStore::last_index(self)
    }

    fn rows(&self, range: RangeInclusive<u64>) -> Vec<Vec<u8>> {
        RecordStore::rows(self, range).unwrap().iter().map(|row| row.bytes.to_vec()).collect()
    }

    fn get(&self, key: &Key) -> Option<Vec<u8>> {
        RecordStore::get(self, key.table, &key.name).map(|value| value.to_vec())
    }

    fn write(&self, changes: &[Change]) {
        let mut transaction = Transaction::new();
        for change in changes {
            match change {
                Change::StoreRows(rows) => transaction.store_rows(rows.iter().cloned()),
                Change::DeleteRows(range) => transaction.delete_rows(range.clone()),
                Change::Set(key, value) => transaction.set(key.table, &key.name, value),
                Change::SetUnsynced(key, value) => {
                    transaction.set_unsynced(key.table, &key.name, value)
                }
                Change::Remove(key) => transaction.remove(key.table, &key.name),
            };
        }
        RecordStore::write(self, transaction).unwrap();
    }

    fn do_background_work(&self) {
        self.step().unwrap();
    }

    fn close(self: Box<Self>) {
        RecordStore::close(*self).unwrap();
    }
}

/// The tables of an application.
#[derive(Clone)]
pub struct Schema {
    pub log: Types,
    pub key_tables: Vec<(&'static str, Types)>,
}

pub struct RedbStore {
    database: Database,
    schema: Schema,
}

impl RedbStore {
    /// Creates the missing tables, as an application does at every start.
    pub fn new(database: Database, schema: &Schema) -> RedbStore {
        let transaction = database.begin_write().unwrap();
        (schema.log.write)(&transaction, LOG_TABLE, &[]);
        for (table, types) in &schema.key_tables {
            (types.write)(&transaction, table, &[]);
        }
        transaction.commit().unwrap();
        RedbStore { database, schema: schema.clone() }
    }

    fn types_of(&self, table: &str) -> Types {
        self.schema.key_tables.iter().find(|(name, _)| *name == table).unwrap().1
    }

    /// Byte strings sort like indexes only in big-endian order.
    fn has_big_endian_indexes(&self) -> bool {
        self.schema.log.name == BYTES_TO_BYTES.name
    }

    fn key_of_row(&self, index: u64) -> Vec<u8> {
        if self.has_big_endian_indexes() {
            index.to_be_bytes().to_vec()
        } else {
            index.to_le_bytes().to_vec()
        }
    }

    fn index_of_row(&self, key: &[u8]) -> u64 {
        let bytes = key.try_into().unwrap();
        if self.has_big_endian_indexes() {
            u64::from_be_bytes(bytes)
        } else {
            u64::from_le_bytes(bytes)
        }
    }

    fn read(&self, table: &str, types: Types) -> RawRows {
        (types.read)(&self.database.begin_read().unwrap(), table).unwrap()
    }

    fn indexes(&self) -> Vec<u64> {
        let rows = self.read(LOG_TABLE, self.schema.log);
        rows.iter().map(|(key, _)| self.index_of_row(key)).collect()
    }
}

impl Store for RedbStore {
    fn last_index(&self) -> Option<u64> {
        self.indexes().pop()
    }

    fn rows(&self, range: RangeInclusive<u64>) -> Vec<Vec<u8>> {
        let mut rows = self.read(LOG_TABLE, self.schema.log);
        rows.retain(|(key, _)| range.contains(&self.index_of_row(key)));
        rows.into_iter().map(|(_, value)| value).collect()
    }

    fn get(&self, key: &Key) -> Option<Vec<u8>> {
        let rows = self.read(key.table, self.types_of(key.table));
        rows.into_iter().find(|(name, _)| *name == key.name).map(|(_, value)| value)
    }

    /// A deletion finds only the rows from before the transaction, so it must precede the new rows.
    fn write(&self, changes: &[Change]) {
        let mut transaction = self.database.begin_write().unwrap();
        if changes.iter().all(|change| matches!(change, Change::SetUnsynced(..))) {
            transaction.set_durability(Durability::None).unwrap();
        }
        let write_key = |key: &Key, value| {
            (self.types_of(key.table).write)(&transaction, key.table, &[(key.name.clone(), value)]);
        };
        for change in changes {
            let mut rows = Vec::new();
            match change {
                Change::StoreRows(new) => {
                    rows.extend(
                        new.iter().map(|row| (self.key_of_row(row.index), Some(&*row.bytes))),
                    );
                }
                Change::DeleteRows(range) => {
                    let indexes = self.indexes().into_iter().filter(|index| range.contains(index));
                    rows.extend(indexes.map(|index| (self.key_of_row(index), None)));
                }
                Change::Set(key, value) | Change::SetUnsynced(key, value) => {
                    write_key(key, Some(value.as_slice()));
                }
                Change::Remove(key) => write_key(key, None),
            }
            if !rows.is_empty() {
                (self.schema.log.write)(&transaction, LOG_TABLE, &rows);
            }
        }
        transaction.commit().unwrap();
    }

    fn close(self: Box<Self>) {
        // This makes the unsynced keys durable.
        self.database.begin_write().unwrap().commit().unwrap();
        self.database.close().unwrap();
    }
}
