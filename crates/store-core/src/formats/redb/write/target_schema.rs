//! Decides which tables a group is written to, and refuses groups that a schema cannot hold. These
//! checks run while a group is written. [`refuse_group`] runs them in advance, before anything is
//! written.

use std::path::Path;

use crate::api::{Names, RedbFormat, StoreError, io_error};
use crate::codec::{ValueCodec, stable_to_store};
use crate::formats::redb::described::{RecordedLayout, SCHEMA_NAME, Writer};
use crate::formats::redb::layout::{KeyForm, Layout};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::write::directory::{file_name, group_in_file};
use crate::formats::redb::write::{RowEnds, TableRows, TargetTable, Transaction};
use raftlog_model::{ByteOrder, GroupId, LogState};

/// The advice for a log that a schema cannot hold.
const USE_DEFAULT_SCHEMA: &str = "write it in the default schema: --to-redb-schema raft-boltdb";

#[derive(Clone, Copy)]
pub struct TargetSchema<'p> {
    pub schema: &'static Schema,
    /// The path shown in messages.
    pub path: &'p Path,
}

/// A row as redb stores it.
pub struct StoredRow {
    pub table: String,
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

/// Refuses a group that the target cannot hold. If the target has one file per group, `files` is
/// the pattern for the file names.
pub(crate) fn refuse_group(
    (schema, files): (&'static Schema, Option<&Names>),
    target: &Path,
    (group, state): (&GroupId, &LogState),
) -> Result<(), StoreError> {
    let target = TargetSchema { schema, path: target };
    let group = match files {
        None => group,
        Some(names) => {
            file_name(names, &target, group)?;
            group_in_file(schema, &RedbNote::read(&state.note), group)
        }
    };
    if let Some(description) = target.description(state) {
        let writer = Writer::begin(group, state, &description, &mut Transaction::default());
        return writer.map(drop).map_err(|what| target.not_in_layout(what));
    }
    let layout = target.layout(group, state)?;
    // A generic schema has no fixed table names, so a log table is recognised only by its entries.
    let is_new = RedbNote::read(&state.note).layout.is_none();
    if is_new && !schema.known && state.bounds.is_none() {
        let schema = schema.name();
        let what = format!("the log is empty, so nothing would identify its schema as {schema}");
        return Err(target.refused(what, USE_DEFAULT_SCHEMA));
    }
    let (format, mut unused) = (RedbFormat::default(), Transaction::default());
    target.add_records((group, state), &layout, format, &mut unused)?;
    target.log_table(group, &layout).map(|_| ())
}

impl TargetSchema<'_> {
    /// The description of a group that is written by its layout.
    pub fn description(self, state: &LogState) -> Option<RecordedLayout> {
        RecordedLayout::of(state).filter(|_| self.schema.name() == SCHEMA_NAME)
    }

    /// The error for something that the tables of a described log cannot hold.
    pub fn not_in_layout(self, what: String) -> StoreError {
        self.refused(
            what,
            "the log is intact, and the application can continue to use it in its current format",
        )
    }

    /// The layout for a group. If the group comes from a source that has the same schema as the
    /// target, it keeps the layout that it had there.
    pub fn layout(self, group: &GroupId, state: &LogState) -> Result<Layout, StoreError> {
        let is_same = state.schema.as_deref() == Some(self.schema.name());
        if !is_same && !self.schema.takes_any {
            return Err(self.other_schema_error(group, state.schema.as_deref()));
        }
        let layout = if is_same { RedbNote::read(&state.note).layout } else { None };
        Ok(layout.unwrap_or_else(|| self.schema.layout_for_new_log()))
    }

    /// The table for a group's entries, and the group number (0 unless the keys contain one).
    pub fn log_table(self, group: &GroupId, layout: &Layout) -> Result<(String, u64), StoreError> {
        let names = &layout.logs.names;
        let (name, group_number) = match layout.logs.key {
            KeyForm::Pair => {
                let number = group.name().and_then(|name| name.parse().ok());
                (names.table(&GroupId::Unnamed), number)
            }
            _ => (names.table(group), Some(0)),
        };
        name.zip(group_number).ok_or_else(|| self.no_table_error(group))
    }

    /// Adds the term, the vote and other state of a group to the tables that hold them.
    pub fn add_records(
        self,
        (group, state): (&GroupId, &LogState),
        layout: &Layout,
        format: RedbFormat,
        transaction: &mut Transaction,
    ) -> Result<(), StoreError> {
        let mut stable = match self.schema.codec {
            ValueCodec::RaftLog => stable_to_store(&state.stable, &state.hard, ByteOrder::Big),
            _ => {
                let rows = state.stable.iter();
                rows.map(|(key, value)| (key.clone(), value.bytes.clone())).collect()
            }
        };
        for records in layout.confs.iter() {
            let (table_group, group_number) = match records.key.contains_group() {
                false => (group, 0),
                true => match group.name().and_then(|name| name.parse().ok()) {
                    Some(number) => (&GroupId::Unnamed, number),
                    None => return Err(self.no_table_error(group)),
                },
            };
            let Some(name) = records.names.table(table_group) else { continue };
            let (mut rows, mut rest) = (Vec::new(), Vec::new());
            for (key, value) in stable {
                match records.row_key(&key) {
                    Some(row) => rows.push((row.to_vec(), value)),
                    None => rest.push((key, value)),
                }
            }
            stable = rest;
            let creates_table =
                records.key != KeyForm::Unit && !self.had_no_table(&records.names, state);
            if creates_table || !rows.is_empty() {
                // Another program may have written keys that are not text. In that case the table
                // gets byte keys.
                let is_text = rows.iter().all(|(key, _)| std::str::from_utf8(key).is_ok());
                let fits_type = is_text || !records.key.is_text();
                let key = if fits_type { records.key } else { KeyForm::Bytes };
                let is_log = false;
                transaction.begin_table(TargetTable::of_forms(name, (key, records.value), is_log));
                for (row, value) in rows {
                    let key = key.record_key(group_number, &row, format.is_of_redb_2());
                    transaction.values.extend_from_slice(&value);
                    transaction.add_key(&key.map_err(|_| self.no_table_error(group))?);
                }
            }
        }
        Ok(())
    }

    /// The rows in which a file of this `format` has the stable keys of a group.
    pub fn record_rows(
        self,
        group: &GroupId,
        state: &LogState,
        format: RedbFormat,
    ) -> Result<Vec<StoredRow>, StoreError> {
        let mut transaction = Transaction::default();
        if let Some(description) = self.description(state) {
            Writer::begin(group, state, &description, &mut transaction)
                .map_err(|what| self.not_in_layout(what))?;
        } else {
            let layout = self.layout(group, state)?;
            self.add_records((group, state), &layout, format, &mut transaction)?;
        }
        let mut stored = Vec::new();
        let mut start = RowEnds::default();
        for TableRows { table, rows } in &transaction.tables {
            for end in rows {
                let key = transaction.keys.get(start.key..end.key).unwrap_or_default();
                let bytes = transaction.values.get(start.value..end.value).unwrap_or_default();
                let value = table.value.encode(bytes).map_err(io_error("write", self.path))?;
                stored.push(StoredRow {
                    table: table.name.clone(),
                    key: key.to_vec(),
                    value: value.into_owned(),
                });
                start = *end;
            }
        }
        Ok(stored)
    }

    /// Whether the group comes from a source that has the same schema as the target, and had no
    /// table with these names there.
    pub fn had_no_table(self, names: &Names, state: &LogState) -> bool {
        let is_same = state.schema.as_deref() == Some(self.schema.name());
        is_same && RedbNote::read(&state.note).has_no_table(names)
    }

    fn no_table_error(self, group: &GroupId) -> StoreError {
        let what = match group.name() {
            Some(name) => format!("this schema has no table for group {}", name.escape_debug()),
            None => "this schema has no table for an unnamed group".to_owned(),
        };
        self.refused(what, "choose one group, or another schema")
    }

    fn other_schema_error(self, group: &GroupId, from: Option<&str>) -> StoreError {
        let whose =
            group.name().map_or("the log".to_owned(), |n| format!("group {}", n.escape_debug()));
        let from =
            from.map_or("no schema".to_owned(), |from| format!("schema {}", from.escape_debug()));
        let what = format!(
            "{whose} has {from}; schema {} can hold only logs that already use it",
            self.schema.name()
        );
        self.refused(what, USE_DEFAULT_SCHEMA)
    }

    pub fn out_of_order(self, what: String) -> StoreError {
        self.refused(what, "give groups and entries in ascending order")
    }

    /// The error for a refused group or entry. `next_step` says what to do about it.
    pub fn refused(self, what: String, next_step: &str) -> StoreError {
        let path = self.path.to_owned();
        StoreError::Refused { path, what, next_step: next_step.to_owned() }
    }
}
