//! Writes every row of a rollback's target that is not an entry, and compares it afterwards.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::api::{RedbFormat, StoreError};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::other_tables::{KeptTables, Progress, RedbFile, StateFile, tree_rows};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::write::{RedbSink, TargetTable};
use crate::new_store::{LogSink, Sealed, Target};
use raftlog_vfs::Fs;

/// The keys and values of a table, as redb stores them.
pub(super) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// Everything in the target of a rollback but its entries.
pub struct OwnKeys {
    pub(super) entries: RecordedLayout,
    pub(super) format: RedbFormat,
    pub(super) tables: BTreeMap<String, (TableTypes, Rows)>,
    /// The file of the state machine, and the tables that the target takes from it.
    pub(super) whole_tables: Option<(Arc<StateFile>, KeptTables)>,
}

impl OwnKeys {
    /// The number of keys.
    pub fn count(&self) -> u64 {
        self.tables.values().map(|(_, rows)| rows.len() as u64).sum()
    }

    /// The names and row counts of the tables that come from the file of the state machine.
    pub fn merged_tables(&self) -> Vec<(String, u64)> {
        self.whole_tables.as_ref().map(|(_, kept)| kept.contents()).unwrap_or_default()
    }

    /// The space that the target needs besides that for its entries.
    pub fn space_needed_bytes(&self) -> u64 {
        /// Pages may be half empty, and redb doubles a file that has no free page.
        const GROWTH: u64 = 4;
        let rows = self.tables.values().flat_map(|(_, rows)| rows);
        let key_bytes: usize = rows.map(|(key, value)| key.len() + value.len()).sum();
        let file_bytes =
            self.whole_tables.as_ref().map_or(0, |(file, _)| file.space_for_copy_bytes());
        file_bytes.saturating_add(key_bytes as u64 * GROWTH)
    }

    /// Creates the target under its temporary name, with every table and without entries.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn sink(
        &self,
        target: Target,
        progress: &mut Progress<'_>,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        let schema = schemas::described(true);
        let mut sink = match &self.whole_tables {
            Some((file, kept)) => kept.sink(file, target, schema, progress)?,
            None => RedbSink::create(target, schema, self.format)?,
        };
        for (name, (types, rows)) in &self.tables {
            let table = TargetTable::exact(name.clone(), types);
            sink.begin_table(&table);
            for (key, value) in rows {
                sink.add_row(&table, key, value)?;
            }
        }
        Ok(Box::new(sink))
    }

    /// Compares every table of the target, apart from its entries. Returns the first difference as one line.
    ///
    /// # Errors
    /// `Io`, and `Stopped` if `progress` breaks.
    pub fn difference(
        &self,
        fs: &dyn Fs,
        sealed: &Sealed,
        progress: &mut Progress<'_>,
    ) -> Result<Option<String>, StoreError> {
        let written = RedbFile::open(fs, &sealed.partial())?;
        let expected = self.tables.len() + self.merged_tables().len();
        if written.tables.len() != expected {
            return Ok(Some(format!("{} tables instead of {expected}", written.tables.len())));
        }
        for (name, (types, rows)) in &self.tables {
            let table = written.table(name).filter(|table| TableTypes::of(table) == *types);
            let Some(table) = table else {
                return Ok(Some(format!("the table {name:?} is missing")));
            };
            // The comparison of the entries has counted the rows of a table that has nothing else.
            let has_only_entries = self.entries.is_log_table(table) && rows.is_empty();
            if !has_only_entries && self.keys_in(&written, table)? != *rows {
                return Ok(Some(format!("the rows of {}", table.describe())));
            }
        }
        match &self.whole_tables {
            Some((file, kept)) => kept.difference(file, &written, progress),
            None => Ok(None),
        }
    }

    fn keys_in(&self, file: &RedbFile, table: &Table) -> Result<Rows, StoreError> {
        let is_entry = self.entries.has_row(table, false);
        let mut rows = Rows::new();
        let pages = (&file.pages, Default::default());
        tree_rows(pages, table.shape(CONF_PAGE_NAME), table.root(), &mut |key, value| {
            if !is_entry(key) {
                rows.insert(key.to_vec(), value.to_vec());
            }
            Ok(())
        })?;
        Ok(rows)
    }
}
