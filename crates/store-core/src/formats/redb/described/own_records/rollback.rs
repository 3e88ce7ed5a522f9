//! Copies a log with own records into a redb file.
//!
//! The keys are written first, as plain rows of their tables. [`OwnRollback`] then shows the entries as a
//! log without terms or records, so that no reading of a row can change or stop the copy.
//!
//! The types of a table come from the old file, or else from a layout, or else from the file of the state
//! machine. A table of that file is copied whole, unless the log has rows for it.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use super::reading::{stored_keys, supplied_layouts};
use crate::api::{
    Batches, Entries, Heads, Located, LogSource, Profile, Record, RecordScan, RedbFormat,
    SinkOptions, Store, StoreError,
};
use crate::formats::embedded::entry_at;
use crate::formats::redb::described::layout::{Log, LogLayout};
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::{VALUE_CHARS_MAX, shortened};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{KeptTables, Progress, RedbFile, StateFile, tree_rows};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::write::{RedbSink, TargetTable};
use crate::new_store::{LogSink, Sealed, Target};
use raftlog_fastlog::format::split_own_key;
use raftlog_model::{EntryKind, GroupId, IndexRange, LogState, Term};
use raftlog_vfs::Fs;

const GIVE_LAYOUT: &str = "pass the output of `inspect --layout` for a redb file of this application to \
    --redb-layout";
const CORRECT_APPLICATION: &str = "let the FastLog build remove or correct that row. If the types in the \
    layout are wrong, pass a corrected layout to --redb-layout";

/// What a rollback cannot write, and what the user can do about it.
type Refusal = (String, &'static str);

/// The keys and values of a table, as redb stores them.
type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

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
    /// The tables that have rows in the layout's redb file, but none in this log.
    absent_tables: Vec<String>,
}

/// The tables that the application's redb file has.
struct Shape {
    log: Log,
    format: RedbFormat,
    tables: BTreeMap<String, TableTypes>,
}

impl Shape {
    /// What the old file has shown, and what the `given` layout and those in the log add to it.
    fn of(state: &LogState, given: Option<&LogLayout>) -> Result<(Shape, Vec<LogLayout>), Refusal> {
        let note = RedbNote::read(&state.note);
        let supplied = supplied_layouts(&note, &state.stable);
        let flaw = supplied.iter().find_map(|layout| layout.clone().err());
        let layouts =
            Vec::from_iter(given.cloned().into_iter().chain(supplied.into_iter().flatten()));
        let old_file = note.own_records.clone().unwrap_or_default();
        let mut shape = match old_file.description {
            Some(description) => {
                let format = note.format(schemas::described(true));
                Shape { log: description.layout.log, format, tables: old_file.tables }
            }
            None => Shape::of_layout(layouts.first(), flaw)?,
        };
        if let Some(what) = given.and_then(|given| shape.contradiction(given)) {
            return Err((what, "omit --redb-layout, or correct that line"));
        }
        for layout in &layouts {
            let declared = layout.file.iter().flat_map(|file| file.all_types());
            for (name, types) in declared {
                let types = types.in_release(shape.format.is_of_redb_2()).unwrap_or(types);
                shape.tables.entry(name).or_insert(types);
            }
        }
        Ok((shape, layouts))
    }

    /// For a node that has never had a redb file. `flaw` says why its own layout is invalid.
    fn of_layout(layout: Option<&LogLayout>, flaw: Option<String>) -> Result<Shape, Refusal> {
        let Some(layout) = layout else {
            let what = match flaw {
                Some(why) => {
                    format!("the layout that the application has supplied is invalid: {why}")
                }
                None => "the log records no layout".to_owned(),
            };
            return Err((what, GIVE_LAYOUT));
        };
        if layout.open_guesses().has_field_of_log("key") {
            let what = "the layout has only guessed the keys of the entries".to_owned();
            return Err((
                what,
                "confirm that line under [guessed], and pass the file to --redb-layout",
            ));
        }
        let Some(format) = layout.file.as_ref().and_then(|file| file.format().ok()) else {
            return Err(("the layout has no section [file]".to_owned(), GIVE_LAYOUT));
        };
        Ok(Shape { log: layout.log.clone(), format, tables: BTreeMap::new() })
    }

    fn contradiction(&self, given: &LogLayout) -> Option<String> {
        let Log { table, key, .. } = &self.log;
        if (table, key) != (&given.log.table, &given.log.key) {
            return Some(format!(
                "the old file had its entries in the table {table:?} under the keys {key:?}, but the \
                 layout says otherwise"
            ));
        }
        let for_redb_2 = self.format.is_of_redb_2();
        let mut declared = given.file.iter().flat_map(|file| file.all_types());
        let (name, _) = declared.find(|(name, types)| {
            let old = self.tables.get(name).map(|old| old.in_release(for_redb_2));
            old.is_some_and(|old| old != types.in_release(for_redb_2))
        })?;
        Some(format!("the table {name:?} had other types in the old file than in the layout"))
    }

    /// The same tables in a file of `format`. The rows are copied, so their bytes must stay valid.
    fn in_format(mut self, format: RedbFormat) -> Result<Shape, Refusal> {
        if format.is_of_redb_2() != self.format.is_of_redb_2() {
            for (name, types) in &mut self.tables {
                let has_same_bytes = |new: &TableTypes| {
                    new.key.parsed() == types.key.parsed()
                        && new.value.parsed() == types.value.parsed()
                };
                let Some(new) = types.in_release(format.is_of_redb_2()).filter(has_same_bytes)
                else {
                    let what = format!(
                        "the rows of the table {name:?} have other bytes in that redb format"
                    );
                    return Err((what, "keep the format of the old file"));
                };
                *types = new;
            }
        }
        Ok(Shape { format, ..self })
    }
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
            absent_tables: Vec::new(),
        };
        for (name, value) in &stored_keys(state) {
            if let Some((table, key)) = split_own_key(name) {
                rollback.add_key(&table, key, &value.bytes)?;
            }
        }
        rollback.check_entries()?;
        let filled = layouts.first().and_then(|layout| layout.file.as_ref());
        let filled = filled.map(|file| file.other_table_names()).unwrap_or_default();
        if !filled.iter().any(|name| rollback.has_keys_in(name)) {
            rollback.absent_tables = filled;
        }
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

    /// The tables that have rows in the redb file of the layout, if this log has a row of none of them.
    /// The application may keep them in a file of their own.
    pub fn absent_tables(&self) -> &[String] {
        &self.absent_tables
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

/// Everything in the target of a rollback but its entries.
pub struct OwnKeys {
    entries: RecordedLayout,
    format: RedbFormat,
    tables: BTreeMap<String, (TableTypes, Rows)>,
    /// The file of the state machine, and the tables that the target takes from it.
    whole_tables: Option<(Arc<StateFile>, KeptTables)>,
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
