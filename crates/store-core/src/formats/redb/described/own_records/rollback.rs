//! Copies a log with own records into a redb file.
//!
//! The keys are written first, as plain rows of their tables. [`OwnRollback`] then shows the entries as a
//! log without terms or records, so that no reading of a row can change or stop the copy.
//!
//! A table in the file of the state machine is copied whole, unless the log has rows for it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use super::keys::{OwnKeys, Rows};
use super::reading::stored_keys;
use super::shape::{GIVE_LAYOUT, Refusal, Shape};
use crate::api::{
    Batches, Entries, Heads, Located, LogSource, Profile, Record, RecordScan, RedbFormat,
    SinkOptions, Store, StoreError,
};
use crate::formats::embedded::entry_at;
use crate::formats::redb::described::layout::{Log, LogLayout};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::{VALUE_CHARS_MAX, shortened};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{KeptTables, Progress, RedbFile, StateFile};
use crate::formats::redb::schemas;
use crate::formats::redb::types::TableTypes;
use raftlog_fastlog::format::split_own_key;
use raftlog_model::{EntryKind, GroupId, IndexRange, LogState, Term};
use raftlog_vfs::Fs;

const CORRECT_APPLICATION: &str = "let the FastLog build remove or correct that row. If the types in the \
    layout are wrong, pass a corrected layout to --redb-layout";

/// A FastLog with own records, and the redb file that it becomes.
pub struct OwnRollback<'s> {
    store: &'s dyn Store,
    /// The table and the keys of the entries, and nothing else.
    entries: RecordedLayout,
    bounds: Option<IndexRange>,
    format: RedbFormat,
    /// The tables that are written row by row.
    tables: BTreeMap<String, (TableTypes, Rows)>,
    state_file: Option<Arc<StateFile>>,
    /// The tables of the application's redb file that have neither entries nor a record of the log.
    other_tables: BTreeSet<String>,
    /// Whether only a layout has shown the tables.
    is_unconfirmed: bool,
}

impl<'s> OwnRollback<'s> {
    /// Makes every check of the rollback of `store`, which is at `path` and has this `state`, except that
    /// it reads only the first and the last entry. `format` replaces the file format of the old file.
    ///
    /// # Errors
    /// `Refused` if a table is unknown, or cannot hold a row.
    pub fn plan(
        store: &'s dyn Store,
        path: &Path,
        state: &LogState,
        given: Option<&LogLayout>,
        format: Option<RedbFormat>,
        state_file: Option<Arc<StateFile>>,
    ) -> Result<OwnRollback<'s>, StoreError> {
        OwnRollback::new(store, state, given, format, state_file).map_err(|(what, next_step)| {
            StoreError::Refused { path: path.to_owned(), what, next_step: next_step.to_owned() }
        })
    }

    fn new(
        store: &'s dyn Store,
        state: &LogState,
        given: Option<&LogLayout>,
        format: Option<RedbFormat>,
        state_file: Option<Arc<StateFile>>,
    ) -> Result<OwnRollback<'s>, Refusal> {
        let (shape, layouts) = Shape::of(state, given)?;
        let format =
            state_file.as_ref().map(|file| file.format()).or(format).unwrap_or(shape.format);
        let Shape { log, format, mut tables } = shape.in_format(format)?;
        let description = RecordedLayout::of(state).map(|description| description.layout);
        let records = layouts.iter().chain(&description).flat_map(|layout| &layout.records);
        // A record without fields may be the vote.
        let of_log = records.filter(|record| record.is_of_log() || record.fields.is_empty());
        let mut tables_of_log = BTreeSet::from_iter(of_log.map(|record| &record.table));
        tables_of_log.insert(&log.table);
        let other_tables =
            tables.keys().filter(|name| !tables_of_log.contains(name)).cloned().collect();
        for table in state_file.iter().flat_map(|file| &file.tables) {
            if !table.definition.is_multimap {
                tables.entry(table.name.clone()).or_insert_with(|| TableTypes::of(table));
            }
        }
        let log = Log { term: None, index: None, leader: None, codec: None, ..log };
        let types = tables.get(&log.table).cloned().ok_or_else(|| no_types(&log.table))?;
        let types = BTreeMap::from([(log.table.clone(), types)]);
        let mut rollback = OwnRollback {
            store,
            entries: RecordedLayout::new(LogLayout::of_log(log), types),
            bounds: state.bounds,
            format,
            tables: tables.into_iter().map(|(name, types)| (name, (types, Rows::new()))).collect(),
            state_file,
            other_tables,
            is_unconfirmed: RedbNote::read(&state.note)
                .own_records
                .is_none_or(|it| it.tables.is_empty()),
        };
        for (name, value) in &stored_keys(state) {
            if let Some((table, key)) = split_own_key(name) {
                rollback.add_key(&table, key, &value.bytes)?;
            }
        }
        rollback.check_entries()?;
        rollback.leave_tables_to_state_file()?;
        Ok(rollback)
    }

    fn has_keys_in(&self, table: &str) -> bool {
        self.tables.get(table).is_some_and(|(_, rows)| !rows.is_empty())
    }

    fn add_key(&mut self, table: &str, key: &[u8], value: &[u8]) -> Result<(), Refusal> {
        let (types, rows) = self.tables.get_mut(table).ok_or_else(|| no_types(table))?;
        let invalid = |why: &str| {
            let key = shortened(&key.escape_ascii().to_string(), VALUE_CHARS_MAX);
            (format!("the key {key} of the table {table:?} {why}"), CORRECT_APPLICATION)
        };
        let key_type = types.key.parsed();
        let Some(stored_key) = key_type.stored(key) else {
            return Err(invalid(&format!("is not a valid {}", types.key.name)));
        };
        let Some(stored_value) = types.value.parsed().stored(value) else {
            return Err(invalid(&format!("has a value that is not a valid {}", types.value.name)));
        };
        let log = &self.entries.layout.log;
        let is_beside_entries = log.table == table;
        let of_entries = self.entries.key_pattern(table, &log.key).filter(|_| is_beside_entries);
        if of_entries.is_some_and(|pattern| pattern.read(&stored_key).is_some()) {
            return Err(invalid("is also the key of an entry"));
        }
        if !key_type.has_known_order() && (is_beside_entries || !rows.is_empty()) {
            return Err(invalid("is one of several, and only the application can sort them"));
        }
        rows.insert(stored_key.into_owned(), stored_value.into_owned());
        Ok(())
    }

    fn check_entries(&self) -> Result<(), Refusal> {
        let Log { table, key, .. } = &self.entries.layout.log;
        let pattern = self.entries.key_pattern(table, key).filter(|key| key.has_index());
        let Some(pattern) = pattern.filter(|_| !self.entries.names_groups()) else {
            let what = format!("the layout has no single log under the keys {key:?} of {table:?}");
            return Err((what, GIVE_LAYOUT));
        };
        let mut convert = self.entries.converter();
        for index in self.bounds.iter().flat_map(|bounds| [bounds.first(), bounds.last()]) {
            if pattern.write(&GroupId::Unnamed, Some(index)).is_none() {
                return Err((
                    format!("the keys of {table:?} cannot hold the index {index}"),
                    GIVE_LAYOUT,
                ));
            }
            // The copy reports an entry that cannot be read.
            if let Some(entry) = entry_at(self.store, &GroupId::Unnamed, index) {
                convert(&entry).map_err(|what| (what, CORRECT_APPLICATION))?;
            }
        }
        Ok(())
    }

    /// An application may create all its tables in the file of its state machine, so an empty one is no rival.
    fn leave_tables_to_state_file(&mut self) -> Result<(), Refusal> {
        let Some(file) = self.state_file.clone() else { return Ok(()) };
        for table in &file.tables {
            let name = &table.name;
            let is_in_log = self.entries.layout.log.table == *name || self.has_keys_in(name);
            if !is_in_log {
                self.tables.remove(name);
            } else if table.definition.rows > 0 {
                let path = file.path();
                let what =
                    format!("both the log and {} have rows of the table {name:?}", path.display());
                let next_step = "if that file is not this node's state machine, pass the right one to \
                    --other-tables-from. Otherwise let the FastLog build remove the outdated rows";
                return Err((what, next_step));
            }
        }
        Ok(())
    }

    /// Whether the redb file at `path` has rows, but no table that the log's own file is known to have.
    pub fn is_stranger(&self, fs: &dyn Fs, path: &Path) -> bool {
        let Ok(file) = RedbFile::open(fs, path) else { return false };
        let has_rows = file.tables.iter().any(|table| table.definition.rows > 0);
        has_rows && !file.tables.iter().any(|table| self.other_tables.contains(&table.name))
    }

    /// Whether the node has never had a redb file, so that the application may not accept the result.
    pub fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed
    }

    /// How the target is written, and opened again.
    pub fn sink_options(&self) -> SinkOptions {
        SinkOptions {
            redb_format: Some(self.format),
            redb_schema: Some(SCHEMA_NAME.to_owned()),
            redb: self.entries.as_schema(),
            ..SinkOptions::default()
        }
    }

    /// The rows that go into the target before its entries.
    ///
    /// # Errors
    /// If the file of the state machine cannot be read.
    pub fn keys(&self, progress: &mut Progress<'_>) -> Result<OwnKeys, StoreError> {
        let mut whole_tables = None;
        if let Some(file) = &self.state_file {
            let mut tables = file.tables.clone();
            tables.retain(|table| !self.tables.contains_key(&table.name));
            let kept = KeptTables::read(file, tables, Vec::new(), progress)?;
            whole_tables = Some((Arc::clone(file), kept));
        }
        let tables = self.tables.clone();
        Ok(OwnKeys { entries: self.entries.clone(), format: self.format, tables, whole_tables })
    }
}

fn no_types(table: &str) -> Refusal {
    let what = format!("neither the old file nor a layout shows the types of the table {table:?}");
    let next_step = "add a line such as `types.\"TABLE\" = \"&str -> &[u8]\"` to the section [file] of \
        the layout that `inspect --layout` prints, and pass the file to --redb-layout";
    (what, next_step)
}

impl LogSource for OwnRollback<'_> {
    fn profile(&self) -> &'static Profile {
        self.store.profile()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, _group: &GroupId) -> Result<LogState, StoreError> {
        let mut note = RedbNote::default().with_format(schemas::described(true), self.format);
        note.described = Some(self.entries.clone());
        let schema = Some(SCHEMA_NAME.to_owned());
        Ok(LogState { bounds: self.bounds, schema, note: note.write(), ..LogState::default() })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        Ok(Box::new(self.store.entries(group, range)?.map(|located| {
            let mut located = located?;
            located.entry.term = Term(0);
            located.entry.kind = EntryKind::Command;
            Ok(located)
        })))
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        let mut fill = self.store.batches(group, range)?;
        Ok(Box::new(move |batch| {
            let is_last = fill(batch);
            for entry in batch.entries_mut() {
                entry.term = Term(0);
                entry.kind = EntryKind::Command;
            }
            is_last
        }))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|located| located.map(Located::into_head))))
    }
}

impl RecordScan for OwnRollback<'_> {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.store.scan(visit)
    }
}

impl Store for OwnRollback<'_> {
    crate::forward_files_to!(store);
}
