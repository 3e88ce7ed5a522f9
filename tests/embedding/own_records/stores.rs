//! The rows of seven stores of raft-rs, and a node that runs on them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use data_encoding::HEXLOWER;
use raft::Storage;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raftlog_raft_rs::{Builder, LogStore};
use redb::{ReadableDatabase, ReadableTable, TableDefinition, TableHandle};

use crate::support::case::Case;
use crate::support::{archives, fixtures};

pub type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// The tables of a file: the type of their keys, and their rows. A number is big-endian here.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tables(pub BTreeMap<String, (String, Rows)>);

static TEXT: LazyLock<String> = LazyLock::new(|| {
    String::from_utf8(archives::inflated(&fixtures().join("embedding/raft-rs-stores.txt.gz")))
        .unwrap()
});

/// Names such as `alder-steady`.
pub fn names() -> impl Iterator<Item = &'static str> {
    TEXT.lines().filter_map(|line| line.strip_prefix("N "))
}

impl Tables {
    pub fn of(name: &str) -> Tables {
        let (_, text) = TEXT.split_once(&format!("N {name}\n")).expect("a known node");
        let bytes = |hex: &str| HEXLOWER.decode(&hex.as_bytes()[1..]).unwrap();
        let mut tables = Tables::default();
        for line in text.lines() {
            match Vec::from_iter(line.split(' '))[..] {
                ["T", table, key_type] => tables.create(table, key_type),
                ["R", table, key, value] => _ = tables.rows(table).insert(bytes(key), bytes(value)),
                _ => break,
            }
        }
        tables
    }

    pub fn create(&mut self, table: &str, key_type: &str) {
        self.0.insert(table.to_owned(), (key_type.to_owned(), Rows::new()));
    }

    pub fn rows(&mut self, table: &str) -> &mut Rows {
        &mut self.0.get_mut(table).expect("a table").1
    }

    pub fn take(&mut self, table: &str, key: &str) -> Vec<u8> {
        self.rows(table).remove(key.as_bytes()).expect("a row")
    }

    pub fn set(&mut self, table: &str, key: &str, value: &[u8]) {
        self.rows(table).insert(key.into(), value.into());
    }

    pub fn without_entries(mut self, indexes: std::ops::RangeInclusive<u64>) -> Tables {
        for (_, rows) in self.0.values_mut() {
            rows.retain(|key, _| {
                key.last_chunk().is_none_or(|index| !indexes.contains(&u64::from_be_bytes(*index)))
            });
        }
        self
    }

    /// A directory whose node `n` has these tables.
    pub fn node(&self) -> Case {
        let case = Case::empty();
        std::fs::create_dir(case.path("n")).unwrap();
        let database = redb::Database::create(case.path("n/raft.redb")).unwrap();
        let transaction = database.begin_write().unwrap();
        for (name, (key_type, rows)) in &self.0 {
            match key_type.as_str() {
                "u64" => write_rows::<u64>(&transaction, name, rows),
                "str" => write_rows::<&str>(&transaction, name, rows),
                _ => write_rows::<&[u8]>(&transaction, name, rows),
            }
        }
        transaction.commit().unwrap();
        case
    }

    pub fn read(file: &Path) -> Tables {
        let database = redb::ReadOnlyDatabase::open(file).unwrap();
        let transaction = database.begin_read().unwrap();
        let mut tables = Tables::default();
        for table in transaction.list_tables().unwrap() {
            let readings = [
                ("u64", read_rows::<u64>(&transaction, table.name())),
                ("str", read_rows::<&str>(&transaction, table.name())),
                ("bytes", read_rows::<&[u8]>(&transaction, table.name())),
            ];
            let found = readings
                .into_iter()
                .find_map(|(key_type, rows)| Some((key_type.to_owned(), rows?)));
            tables.0.insert(table.name().to_owned(), found.expect("known types"));
        }
        tables
    }
}

/// redb stores its numbers in the other byte order.
fn reordered<K: redb::Key>(key: &[u8]) -> Vec<u8> {
    if K::fixed_width().is_some() { key.iter().rev().copied().collect() } else { key.to_vec() }
}

fn write_rows<K: redb::Key + 'static>(
    transaction: &redb::WriteTransaction,
    name: &str,
    rows: &Rows,
) {
    let mut table = transaction.open_table(TableDefinition::<K, &[u8]>::new(name)).unwrap();
    for (key, value) in rows {
        table.insert(K::from_bytes(&reordered::<K>(key)), value.as_slice()).unwrap();
    }
}

fn read_rows<K: redb::Key + 'static>(
    transaction: &redb::ReadTransaction,
    name: &str,
) -> Option<Rows> {
    let table = transaction.open_table(TableDefinition::<K, &[u8]>::new(name)).ok()?;
    let mut rows = Rows::new();
    for row in table.iter().unwrap() {
        let (key, value) = row.unwrap();
        rows.insert(reordered::<K>(K::as_bytes(&key.value()).as_ref()), value.value().to_vec());
    }
    Some(rows)
}

pub fn adapter(case: &Case) -> Builder<LogStore> {
    LogStore::builder(case.path("n/raft.redb.fastlog"))
}

pub fn importer(case: &Case) -> Builder<LogStore> {
    adapter(case).import_redb(case.path("n/raft.redb")).other_tables_to(case.path("n/state.redb"))
}

pub const NEW_TERM: u64 = 7;

pub fn new_members() -> ConfState {
    ConfState::from(([1, 2, 3, 5], [6]))
}

pub fn snapshot_at(index: u64) -> Snapshot {
    let mut snapshot = Snapshot { data: b"state".to_vec().into(), ..Snapshot::default() };
    snapshot.mut_metadata().index = index;
    snapshot.mut_metadata().term = NEW_TERM;
    snapshot.mut_metadata().set_conf_state(new_members());
    snapshot
}

/// What a node does with its entries up to 310.
#[derive(Clone, Copy)]
pub enum Compaction {
    None,
    WithSnapshot,
    WithoutSnapshot,
    /// The snapshot ends at 315.
    BehindSnapshot,
}

/// Appends entries up to 320 in a new term, changes the members, and compacts.
pub fn run_on(builder: Builder<LogStore>, compaction: Compaction) {
    let log = builder.open().unwrap();
    let entry =
        |index| Entry { index, term: NEW_TERM, data: b"new".to_vec().into(), ..Entry::default() };
    log.append(&Vec::from_iter((log.last_index().unwrap() + 1..=320).map(entry))).unwrap();
    log.set_hardstate(&HardState { term: NEW_TERM, vote: 3, commit: 319, ..HardState::default() })
        .unwrap();
    log.set_conf_state(&new_members()).unwrap();
    match compaction {
        Compaction::None => {}
        Compaction::WithSnapshot => log.compact(&snapshot_at(310)).unwrap(),
        Compaction::WithoutSnapshot => log.compact_before(311).unwrap(),
        Compaction::BehindSnapshot => {
            log.save_snapshot(&snapshot_at(315)).unwrap();
            log.compact_before(311).unwrap();
        }
    }
    log.close().unwrap();
}
