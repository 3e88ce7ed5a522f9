//! Writes a redb file with the redb crates, through the virtual file system (VFS).
//!
//! In the default schema, values are encoded exactly as in raft-boltdb. In other schemas, they are
//! written as they were read. Transactions are limited in size, so that memory use does not grow
//! with the log. Nothing waits for a sync before the database is closed, because until then the file
//! has a temporary name.

#[cfg_attr(not(feature = "redb"), allow(dead_code))]
mod backend;
mod copy;
mod directory;
mod small_file;
#[cfg_attr(not(feature = "redb"), allow(dead_code))]
mod table;
mod target_schema;
mod type_classes;
#[cfg_attr(not(feature = "redb"), allow(unused))]
mod writer;

pub(crate) use directory::{RedbDirectorySink, file_name, group_in_file};
pub use table::TargetTable;
pub use target_schema::TargetSchema;
pub(crate) use target_schema::refuse_group;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::api::{EntryBatch, Profile, RedbFormat, StoreError, io_error};
use crate::formats::redb::described;
use crate::formats::redb::format::{HEADER_BYTES, Header};
use crate::formats::redb::layout::{KeyForm, LogTables};
use crate::formats::redb::map_style::MapStyle;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::write::backend::SharedFile;
use crate::formats::redb::write::writer::{Writer, create_database};
use crate::new_store::{LogSink, PartialTarget, Sealed, Target};
use raftlog_fastlog::EarlySync;
use raftlog_model::{
    AsEntryRef, Code, Entry, EntryRef, Finding, GroupId, IoError, LogIndex, LogState,
};
use raftlog_vfs::{VfsFile, read_exact_at};

/// Argument of [`TargetTable::of_forms`]: the table holds entries.
const IS_LOG: bool = true;
/// A transaction is written once it holds this many bytes.
const TRANSACTION_BYTES_MAX: usize = 4 << 20;
/// A transaction is also written once it holds this many rows, because rows may be very small.
const TRANSACTION_ROWS_MAX: usize = 1 << 16;

pub struct TableRows {
    pub table: TargetTable,
    pub rows: Vec<RowEnds>,
}

/// Where a row ends in [`Transaction::keys`] and in [`Transaction::values`].
#[derive(Clone, Copy, Default)]
#[cfg_attr(not(feature = "redb"), allow(dead_code))]
pub struct RowEnds {
    pub key: usize,
    pub value: usize,
}

#[derive(Default)]
pub struct Transaction {
    /// The tables, in the order they were begun. Rows are only added to the last one.
    pub tables: Vec<TableRows>,
    /// The keys of all rows, concatenated.
    pub keys: Vec<u8>,
    /// The values of all rows, concatenated.
    pub values: Vec<u8>,
    /// Number of rows. A new table counts as one, because it takes space too.
    row_count: usize,
}

impl Transaction {
    /// Removes all rows and tables, and keeps the memory for the next transaction.
    fn clear(&mut self) {
        self.tables.clear();
        self.keys.clear();
        self.values.clear();
        self.row_count = 0;
    }

    /// Begins a table, which is created even if it stays empty.
    pub fn begin_table(&mut self, table: TargetTable) {
        self.tables.push(TableRows { table, rows: Vec::new() });
        self.row_count += 1;
    }

    /// Makes `table` the last one, unless it is that already.
    pub fn continue_table(&mut self, table: &TargetTable) {
        let is_last = |last: &TableRows| {
            (&last.table.name, last.table.is_appended) == (&table.name, table.is_appended)
        };
        if !self.tables.last().is_some_and(is_last) {
            self.begin_table(table.clone());
        }
    }

    /// Adds a row to the last table. The row's value must already have been appended to `values`.
    pub fn add_key(&mut self, key: &[u8]) {
        self.keys.extend_from_slice(key);
        self.end_row();
    }

    /// Adds a row whose key and value have both been appended.
    fn end_row(&mut self) {
        let ends = RowEnds { key: self.keys.len(), value: self.values.len() };
        if let Some(table) = self.tables.last_mut() {
            table.rows.push(ends);
            self.row_count += 1;
        }
    }
}

/// The log that is being written.
enum CurrentLog {
    /// The table, the form of its keys, the group number if they contain it, and the style of its rows.
    Named(TargetTable, KeyForm, u64, Option<MapStyle>),
    Described(described::Writer),
}

/// A redb file that is being written.
pub struct RedbSink {
    file: Arc<SharedFile>,
    writer: Option<Box<dyn Writer>>,
    schema: &'static Schema,
    /// Chooses the redb crate that writes, and with it the encoding of tuples.
    format: RedbFormat,
    /// The tables that were copied from another file, and that the sink must not touch.
    foreign: BTreeSet<String>,
    /// The tables that were written with exact types, and the classes of these.
    classes: BTreeMap<String, [u8; 2]>,
    /// The tables that have got rows of the state machine.
    shared: BTreeSet<String>,
    log: Option<(GroupId, CurrentLog)>,
    /// The last index that was appended to the current log.
    last: Option<LogIndex>,
    transaction: Transaction,
    early_sync: EarlySync<std::io::Error>,
    partial: PartialTarget,
}

impl RedbSink {
    /// Creates an empty database under the target's temporary name, for logs in `schema`.
    pub fn create(
        target: Target,
        schema: &'static Schema,
        format: RedbFormat,
    ) -> Result<RedbSink, StoreError> {
        RedbSink::in_file(PartialTarget::file(target)?, (schema, format))
    }

    /// Creates an empty database in a file that was just created.
    fn in_file(
        created: (PartialTarget, Box<dyn VfsFile>),
        (schema, format): (&'static Schema, RedbFormat),
    ) -> Result<RedbSink, StoreError> {
        let mut sink = RedbSink::unopened(created, (schema, format));
        let writer = create_database(format, Arc::clone(&sink.file));
        sink.writer = Some(writer.map_err(|error| sink.failed(error))?);
        Ok(sink)
    }

    /// A sink whose file redb has not opened yet.
    fn unopened(
        (partial, file): (PartialTarget, Box<dyn VfsFile>),
        (schema, format): (&'static Schema, RedbFormat),
    ) -> RedbSink {
        RedbSink {
            file: Arc::new(SharedFile::new(file)),
            writer: None,
            schema,
            format,
            foreign: BTreeSet::new(),
            classes: BTreeMap::new(),
            shared: BTreeSet::new(),
            log: None,
            last: None,
            transaction: Transaction::default(),
            early_sync: EarlySync::default(),
            partial,
        }
    }

    fn failed(&self, error: std::io::Error) -> StoreError {
        // The first I/O error on the file explains the failure better than redb's error does.
        let source = self.file.take_error().unwrap_or(error);
        IoError::new("write", self.partial.path(), source).into()
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let transaction = &self.transaction;
        let exact =
            |TableRows { table, .. }: &TableRows| Some((table.name.clone(), table.classes?));
        self.classes.extend(transaction.tables.iter().filter_map(exact));
        let written = match &mut self.writer {
            _ if transaction.tables.is_empty() => return Ok(()),
            Some(writer) => writer.write(transaction),
            None => Err(std::io::ErrorKind::BrokenPipe.into()),
        };
        let bytes = transaction.values.len() as u64;
        self.transaction.clear();
        written.map_err(|error| self.failed(error))?;
        let file = Arc::clone(&self.file);
        // This sync is not needed for safety, because `close` syncs the whole file. Its error is needed.
        let synced = self.early_sync.after_write(bytes, move || file.file().sync_data());
        synced.map_err(io_error("sync", self.partial.path()))
    }

    fn flush_if_full(&mut self) -> Result<(), StoreError> {
        let Transaction { values, row_count, .. } = &self.transaction;
        match values.len() >= TRANSACTION_BYTES_MAX || *row_count >= TRANSACTION_ROWS_MAX {
            true => self.flush(),
            false => Ok(()),
        }
    }

    fn append_all<'e>(
        &mut self,
        entries: impl Iterator<Item = EntryRef<'e>>,
    ) -> Result<(), StoreError> {
        for entry in entries {
            if self.last.is_some_and(|last| last >= entry.index) {
                return Err(self
                    .target_schema()
                    .out_of_order(format!("indexes are out of order at {}", entry.index)));
            }
            self.put(&entry)?;
            self.last = Some(entry.index);
        }
        Ok(())
    }

    fn put(&mut self, entry: &EntryRef<'_>) -> Result<(), StoreError> {
        let transaction = &mut self.transaction;
        match &self.log {
            None => {
                return Err(self
                    .target_schema()
                    .out_of_order("entries before any group".to_owned()));
            }
            Some((_, CurrentLog::Described(writer))) => {
                writer
                    .put(entry, transaction)
                    .map_err(|what| self.target_schema().not_in_layout(what))?;
            }
            Some((group, CurrentLog::Named(table, key, group_number, style))) => {
                let fault = |kind| {
                    let fault = Finding::new(Code::UNDECODABLE, kind).at_index(entry.index);
                    fault.at_term(entry.term).in_group(group)
                };
                let (start, values) = (transaction.values.len(), &mut transaction.values);
                self.schema.codec.encode_borrowed(entry, values).map_err(fault)?;
                if let Some(row) =
                    style.as_ref().and_then(|style| style.apply(values.get(start..)?))
                {
                    values.splice(start.., row);
                }
                transaction.continue_table(table);
                key.put_entry_key(Some(*group_number), entry.index, &mut transaction.keys);
                transaction.end_row();
            }
        }
        self.flush_if_full()
    }

    /// Adds the tables and the records of a group.
    fn begin_log(&mut self, group: &GroupId, state: &LogState) -> Result<CurrentLog, StoreError> {
        let target = TargetSchema { schema: self.schema, path: self.partial.target().path() };
        if let Some(description) = target.description(state) {
            let writer =
                described::Writer::begin(group, state, &description, &mut self.transaction);
            let mut writer = writer.map_err(|what| target.not_in_layout(what))?;
            writer.share_table(|table| self.shared.contains(table));
            return Ok(CurrentLog::Described(writer));
        }
        let layout = target.layout(group, state)?;
        target.add_records((group, state), &layout, self.format, &mut self.transaction)?;
        let (table, group_number) = target.log_table(group, &layout)?;
        let LogTables { names, key, value } = layout.logs;
        let table = TargetTable::of_forms(table, (key, value), IS_LOG);
        // Create the log table even if it stays empty, unless the source had no such table either.
        if !target.had_no_table(&names, state) {
            self.transaction.begin_table(table.clone());
        }
        let is_same = state.schema.as_deref() == Some(self.schema.name());
        let style = RedbNote::read(&state.note).map_style.filter(|_| is_same);
        Ok(CurrentLog::Named(table, key, group_number, style))
    }

    fn target_schema(&self) -> TargetSchema<'_> {
        TargetSchema { schema: self.schema, path: self.partial.target().path() }
    }

    /// Writes the remaining rows, closes the database and syncs its file. Returns the size of the
    /// file.
    fn close(&mut self) -> Result<u64, StoreError> {
        self.flush()?;
        drop(self.writer.take());
        self.check_closed()?;
        let file = self.file.file();
        // redb records a class for each key and value type, and older redb releases reject some of
        // the classes that were just written. Replace those with the older classes.
        type_classes::use_older_types(file, self.format, (&self.foreign, &self.classes))
            .map_err(io_error("write", self.partial.path()))?;
        self.early_sync.finish().map_err(io_error("sync", self.partial.path()))?;
        file.sync().map_err(io_error("sync", self.partial.path()))?;
        file.size().map_err(io_error("access", self.partial.path()))
    }

    /// Checks that the file was closed cleanly. redb closes a database on drop, where it cannot
    /// report errors.
    fn check_closed(&self) -> Result<(), StoreError> {
        let mut bytes = [0; HEADER_BYTES];
        read_exact_at(self.file.file(), 0, &mut bytes)
            .map_err(io_error("read", self.partial.path()))?;
        let is_closed = Header::read(&bytes).is_some_and(|header| !header.recovery_required());
        match self.file.take_error() {
            None if is_closed => Ok(()),
            Some(error) => Err(io_error("write", self.partial.path())(error)),
            None => Err(io_error("close", self.partial.path())(std::io::Error::other(
                "the database did not close its file",
            ))),
        }
    }
}

impl LogSink for RedbSink {
    fn profile(&self) -> &'static Profile {
        &self.schema.profile
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.log.as_ref().is_some_and(|(before, _)| before >= group) {
            return Err(self.target_schema().out_of_order("groups are out of order".to_owned()));
        }
        self.log = Some((group.clone(), self.begin_log(group, state)?));
        self.last = None;
        self.flush_if_full()
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        self.append_all(batch.iter().map(Entry::as_entry_ref))
    }

    fn append_batch(&mut self, batch: &EntryBatch) -> Result<(), StoreError> {
        self.append_all(batch.entries())
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        if self.log.is_none() {
            // Without any table, the file would not be recognised as a log, so an empty log is
            // written.
            self.begin_group(&GroupId::Unnamed, &LogState::default())?;
        }
        let (file_count, size_bytes) = (1, self.close()?);
        self.partial.seal(file_count, size_bytes)
    }
}
