//! Reads the rows of a redb file that are not entries, in the form of the keys of a `RecordStore`.
//!
//! That store has keys and values as the application sees them, so a `Vec<u8>` lacks its length.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use xxhash_rust::xxh3::Xxh3;

use super::reading::{as_read, as_stored, stored_keys};
use super::{KEY_BYTES_MAX, state_with_own_records};
use crate::api::{Store, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::RedbStore;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{LAYOUT_KEY, Progress, RedbFile, Whereabouts};
use crate::formats::redb::page_reader::{Pages, Visit, walk};
use crate::formats::redb::search::Log;
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::types::TableTypes;
use raftlog_fastlog::format::{own_key, split_own_key};
use raftlog_model::{LogState, StableMap, StableValue};

/// Tells from a key, as redb stores it, whether its row is an entry.
pub(super) type IsEntry = Box<dyn Fn(&[u8]) -> bool>;

/// Is called with the key and the value of a row.
type RowVisitor<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Visits the rows of `table` that are not entries, and refuses damage. Returns whether it visited all.
fn visit_keys(
    pages: &Pages,
    table: &Table,
    is_entry: &IsEntry,
    visit: &mut RowVisitor<'_>,
) -> Result<bool, StoreError> {
    let types = TableTypes::of(table);
    let key_type = types.key.parsed();
    let value_type = types.value.parsed();
    let shape = table.shape(CONF_PAGE_NAME);
    let mut walk = walk(pages, shape, table.root()).with_buffer(PageBuffer::default());
    while let Some(step) = walk.step() {
        let leaf = match step? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        };
        for row in (0..leaf.row_count()).filter(|row| !is_entry(leaf.key(*row))) {
            let stored_key = leaf.key(row);
            let stored_value = leaf.value(row);
            let key = key_type.content(stored_key).and_then(|range| stored_key.get(range));
            let value = value_type.content(&stored_value).and_then(|range| stored_value.get(range));
            let Some((key, value)) = key.zip(value) else {
                return Err(StoreError::Unsupported {
                    path: pages.path().to_path_buf(),
                    what: format!("a row of {} is not a valid value of its type", table.describe()),
                    next_step: "let the application rewrite or remove that row".to_owned(),
                });
            };
            if visit(key, value).is_break() {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Whether any of the `stored` keys belongs to `table`.
fn has_keys_in(stored: &StableMap, table: &str) -> bool {
    let prefix = own_key(table, &[]);
    let first = stored.range(prefix.clone()..).next();
    first.is_some_and(|(key, _)| key.starts_with(&prefix))
}

/// The rows of some tables as stable keys, up to a limit.
pub(super) struct Keys {
    pub(super) stable: StableMap,
    room_bytes: u64,
}

impl Keys {
    pub(super) fn with_room(room_bytes: u64) -> Keys {
        Keys { stable: StableMap::new(), room_bytes }
    }

    /// Adds the rows of `table`. Returns whether all of them fit.
    pub(super) fn add(
        &mut self,
        pages: &Pages,
        table: &Table,
        is_entry: &IsEntry,
    ) -> Result<bool, StoreError> {
        visit_keys(pages, table, is_entry, &mut |key, value| {
            let name = own_key(&table.name, key);
            let left_bytes = self.room_bytes.checked_sub((name.len() + value.len()) as u64);
            self.stable.insert(name, StableValue::bytes(value));
            self.room_bytes = left_bytes.unwrap_or_default();
            if left_bytes.is_some() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
    }
}

impl RedbStore {
    /// The tables that have, or may have, other rows than entries.
    fn tables_beside_entries(&self) -> Vec<&Table> {
        let has_only_entries = |table: &Table| match self.log() {
            Log::Described(log) => log.has_only_entries(table),
            Log::Named(..) => self.has_entries_in(table),
        };
        self.tables().iter().filter(|table| !has_only_entries(table)).collect()
    }

    fn entries_in(&self, table: &Table) -> IsEntry {
        match self.log() {
            Log::Described(log) => {
                Box::new(log.description().without_records().has_row(table, false))
            }
            Log::Named(..) => Box::new(|_| false),
        }
    }
}

/// The `state` of the redb log `store` in the form of the log with own records that has the state `own`.
/// The rows of a file that is much larger than that log are incomplete, but still differ from its keys.
/// `None` unless `store` is one redb file.
///
/// # Errors
/// If a row cannot be read.
pub fn as_keys_of(
    own: &LogState,
    store: &dyn Store,
    state: &LogState,
) -> Result<Option<LogState>, StoreError> {
    let Some(file) = RedbStore::behind(store) else { return Ok(None) };
    let Ok(stored) = as_stored(own) else { return Ok(None) };
    let note = RedbNote::read(&own.note);
    let has_all_tables = note.other_tables.is_none_or(|it| it == Whereabouts::NoneExisted);
    let old_tables = note.own_records.unwrap_or_default().tables;
    let has_table = |table: &Table| {
        old_tables.contains_key(&table.name) || has_keys_in(&stored.stable, &table.name)
    };
    let own_bytes: usize = stored.stable.iter().map(|(key, it)| key.len() + it.bytes.len()).sum();
    let mut keys = Keys::with_room(own_bytes as u64 + KEY_BYTES_MAX);
    for table in file.tables_beside_entries() {
        if !table.definition.is_multimap && (has_all_tables || has_table(table)) {
            keys.add(file.pages(), table, &file.entries_in(table))?;
        }
    }
    let mut stable = keys.stable;
    stable.extend(stored.stable.get(LAYOUT_KEY).map(|text| (LAYOUT_KEY.to_vec(), text.clone())));
    Ok(Some(as_read(LogState { stable, bounds: state.bounds, ..stored })))
}

/// A digest of each table that has other rows than entries. It is the same whether the rows are in a redb
/// `log`, in the keys of a `log` with own records, or in the `state_file` beside that. That of an empty
/// table is 0. `None` for any other log.
pub fn table_digests(
    log: &dyn Store,
    state_file: Option<&RedbFile>,
    progress: &mut Progress<'_>,
) -> Result<Option<BTreeMap<String, u128>>, StoreError> {
    let mut digests = Digests::default();
    if let Some(state) = state_with_own_records(log) {
        let old_tables = RedbNote::read(&state.note).own_records.unwrap_or_default().tables;
        digests.0.extend(old_tables.into_keys().map(|table| (table, 0)));
        for (name, value) in &stored_keys(&state) {
            if let Some((table, key)) = split_own_key(name) {
                digests.add_row(&table, key, &value.bytes);
            }
        }
    } else if RedbStore::behind(log).is_none() {
        return Ok(None);
    }
    let Some(file) = state_file else { return Ok(Some(digests.0)) };
    let redb_log = RedbStore::behind(log);
    let tables = redb_log.map_or(Vec::from_iter(&file.tables), RedbStore::tables_beside_entries);
    for table in tables {
        digests.0.entry(table.name.clone()).or_default();
        if table.definition.rows == 0 {
            continue;
        }
        if table.definition.is_multimap {
            digests.0.insert(table.name.clone(), file.digest(table, progress)?);
            continue;
        }
        let no_entries: IsEntry = Box::new(|_| false);
        let is_entry = redb_log.map_or(no_entries, |log| log.entries_in(table));
        let is_complete = visit_keys(&file.pages, table, &is_entry, &mut |key, value| {
            digests.add_row(&table.name, key, value);
            progress((key.len() + value.len()) as u64)
        })?;
        if !is_complete {
            return Err(StoreError::Stopped);
        }
    }
    Ok(Some(digests.0))
}

/// redb and FastLog sort keys differently, so the digest of a table is the sum of those of its rows.
#[derive(Default)]
struct Digests(BTreeMap<String, u128>);

impl Digests {
    fn add_row(&mut self, table: &str, key: &[u8], value: &[u8]) {
        let mut row = Xxh3::new();
        row.update(&(key.len() as u64).to_le_bytes());
        row.update(key);
        row.update(value);
        let sum = self.0.entry(table.to_owned()).or_default();
        *sum = sum.wrapping_add(row.digest128());
    }
}
