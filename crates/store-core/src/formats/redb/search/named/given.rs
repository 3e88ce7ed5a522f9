//! The codec search with options that name a schema, a codec or tables. What the options leave out
//! follows from the contents.
//!
//! So that a wrong option does not look like an empty or a damaged log, this search fails if the log table
//! is absent ([`File::with_log_types`]), or has rows but no entries ([`File::refuse_rows_without_entries`]).
//! The layout search may still find the log afterwards.

use super::Decoded;
use crate::api::{Names, RedbSchema, StoreError};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::layout::{KeyForm, Layout, RecordTables, ValueForm};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::schemas;
use crate::formats::redb::search::names::only;
use crate::formats::redb::search::records::{File, as_record_tables};
use crate::formats::redb::search::sample::{as_log, sample_rows};
use crate::formats::redb::search::unknown::encoding_words;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::GroupId;

impl<'f> File<'f> {
    /// Finds the log that the options name.
    pub(super) fn as_given(&mut self, given: &RedbSchema) -> Result<AssignedTables, StoreError> {
        let named = given.schema.as_deref().and_then(schemas::named);
        // A schema that is not `known` only specifies an encoding, and no tables.
        let project = named.filter(|schema| schema.known);
        let mut codec =
            given.codec.or(named.filter(|schema| !schema.known).map(|schema| schema.codec));
        let mut names =
            given.group_pattern.as_deref().or(given.logs_table.as_deref()).map(Names::of_pattern);
        match (&names, project, codec) {
            (Some(names), None, None) => codec = self.codec_of(names)?,
            (None, None, Some(codec)) => names = self.names_in(codec)?,
            _ => {}
        }
        let (schema, mut layout) = if names.is_none() && project.is_none() && codec.is_none() {
            self.by_contents().map(|found| (found.schema, found.layout))?
        } else {
            let schema = codec.map(schemas::of_codec).or(project).unwrap_or_else(schemas::default);
            let mut layout = project.unwrap_or(schema).layout.clone();
            layout.logs.names = names.unwrap_or(layout.logs.names);
            (schema, self.with_log_types(schema, layout)?)
        };
        if let Some(name) = &given.conf_table {
            layout.confs = vec![self.named_records(name)?].into();
        } else if project.is_none() && !std::ptr::eq(schema, schemas::default()) {
            layout.confs = self.records_of(schema.codec, &layout.logs.names)?.into();
        }
        let assigned = AssignedTables::new(schema, layout, self.tables);
        self.refuse_rows_without_entries(&assigned)?;
        Ok(assigned)
    }

    /// Fails if the log tables have rows, but no sampled row is an entry. A wrong option is then more
    /// likely than a damaged file. Empty tables pass, and the raw codec is not checked.
    fn refuse_rows_without_entries(&self, assigned: &AssignedTables) -> Result<(), StoreError> {
        let schema = assigned.schema;
        if schema.codec == ValueCodec::Raw {
            return Ok(());
        }
        let buffer = PageBuffer::default();
        let mut has_rows = false;
        for (_, log) in assigned.logs() {
            let sample = sample_rows(self.pages, log, &buffer)?;
            if sample.entries > 0 {
                return Ok(());
            }
            has_rows |= sample.rows > 0;
        }
        if !has_rows {
            return Ok(());
        }
        Err(self.not_found(format!(
            "no row of the table {} decodes in {} as an entry whose index matches its key",
            shown(&assigned.layout.logs.names),
            encoding_words(schema.codec)
        )))
    }

    /// `layout` with the types that its log table has in the file.
    fn with_log_types(
        &mut self,
        schema: &schemas::Schema,
        mut layout: Layout,
    ) -> Result<Layout, StoreError> {
        let Some(table) = self.table_named(&layout.logs.names) else {
            // A node that has only voted may lack its log table. A mistyped name must not give an
            // empty log, so the contents have to lead to the same name.
            return match self.by_contents() {
                Ok(found)
                    if std::ptr::eq(found.schema, schema) && found.layout.logs == layout.logs =>
                {
                    Ok(found.layout)
                }
                Err(error @ StoreError::Io(_)) => Err(error),
                _ => {
                    Err(self.not_found(format!("no table is named {}", shown(&layout.logs.names))))
                }
            };
        };
        let log = as_log(table, schema.codec).ok_or_else(|| {
            let expected = "a log with numbers or bytes as keys, and bytes or text as values";
            self.not_found(format!("expected {expected}, found {}", table.describe()))
        })?;
        layout.logs.key = log.key;
        layout.logs.value = log.value;
        Ok(layout)
    }

    /// The first table that has one of these names.
    fn table_named(&self, names: &Names) -> Option<&'f Table> {
        self.tables.iter().find(|table| names.group(&table.name).is_some())
    }

    /// The table that the operator named for votes and terms.
    fn named_records(&self, name: &str) -> Result<RecordTables, StoreError> {
        let names = Names::of_pattern(name);
        let table = self.table_named(&names);
        let table = table.ok_or_else(|| self.not_found(format!("no table is named {name:?}")))?;
        let (key, value) = KeyForm::of(table).zip(ValueForm::of(table)).ok_or_else(|| {
            let expected = "key and value types that can hold votes and terms";
            self.not_found(format!("expected {expected}, found {}", table.describe()))
        })?;
        // In known projects, a table with one record per group holds the vote and has this label.
        let label = if matches!(key, KeyForm::Unit | KeyForm::Group) { "ballot" } else { "" };
        Ok(RecordTables { names, key, value, label: label.into() })
    }

    /// The record tables of the logs called `names`: those of a known project with the same log
    /// tables, or else those that their contents show.
    fn records_of(
        &mut self,
        codec: ValueCodec,
        names: &Names,
    ) -> Result<Vec<RecordTables>, StoreError> {
        for project in schemas::KNOWN.iter().filter(|project| project.codec == codec) {
            let in_file = |records| self.records_like(records, &project.layout.logs.names, names);
            let found: Vec<RecordTables> =
                project.layout.confs.iter().filter_map(in_file).collect();
            if !found.is_empty() {
                return Ok(found);
            }
        }
        // If the operator has named the table of one group, only its own records belong to the log.
        let mut all_names = names.clone();
        let mut group = None;
        if single_name(names).is_some()
            && let Some(log) = self.table_named(names)
        {
            all_names = self.names_of_only_log(log, codec)?;
            if all_names.around.is_some() {
                group = all_names.group(&log.name);
            }
        }
        let logs = self.tables.iter().filter(|table| as_record_tables(table).is_none());
        let groups: Vec<GroupId> = logs.filter_map(|table| all_names.group(&table.name)).collect();
        let of_group = |records: RecordTables| match (&group, &records.names.around) {
            (Some(group), Some(_)) => {
                Some(RecordTables { names: only(&records.names.table(group)?), ..records })
            }
            _ => Some(records),
        };
        Ok(self
            .record_tables(codec, &all_names, &groups)?
            .into_iter()
            .filter_map(of_group)
            .collect())
    }

    /// The tables in this file that correspond to the `records` of a known project. The project calls its
    /// logs `project_logs`, and `logs` are either the same names or the name of one group's table.
    fn records_like(
        &self,
        records: &RecordTables,
        project_logs: &Names,
        logs: &Names,
    ) -> Option<RecordTables> {
        let names = if logs == project_logs {
            records.names.clone()
        } else {
            let group = project_logs.group(single_name(logs)?)?;
            only(&records.names.table(&group)?)
        };
        let table = self.table_named(&names)?;
        let key = KeyForm::of(table)?;
        let value = ValueForm::of(table)?;
        if !key.is_like(records.key) {
            return None;
        }
        Some(RecordTables { names, key, value, ..records.clone() })
    }

    /// The encoding of the first table that has one of these names and contains an entry.
    fn codec_of(&mut self, names: &Names) -> Result<Option<ValueCodec>, StoreError> {
        let buffer = PageBuffer::default();
        for table in self.tables.iter().filter(|table| names.group(&table.name).is_some()) {
            if let Some(Decoded::Proven(codec) | Decoded::Unproven(codec)) =
                self.examine(table, &buffer)?
            {
                return Ok(Some(codec));
            }
        }
        Ok(None)
    }

    /// The names of the tables in which most of the sampled rows are entries in `codec`. Every table
    /// fits the raw encoding, so there the names of the tables decide.
    fn names_in(&mut self, codec: ValueCodec) -> Result<Option<Names>, StoreError> {
        let mut logs = Vec::new();
        let buffer = PageBuffer::default();
        for table in self.tables {
            if codec == ValueCodec::Raw && !Words::of(table.name.as_bytes()).says_log() {
                continue;
            }
            let Some(log) = as_log(table, codec) else { continue };
            let sample = sample_rows(self.pages, &log, &buffer)?;
            if sample.entries * 2 > sample.rows {
                logs.push((table, codec));
            }
        }
        match self.one_store(&logs)? {
            None if !logs.is_empty() => Err(self.several(&logs)),
            found => Ok(found.map(|(_, names)| names)),
        }
    }

    fn not_found(&self, reason: String) -> StoreError {
        let seen = self.tables.iter().map(Table::describe).collect();
        StoreError::NotFound { path: self.pages.path().to_path_buf(), reason, seen }
    }
}

/// The name of the table, if `names` is a single name and not a pattern.
fn single_name(names: &Names) -> Option<&str> {
    if names.around.is_none() { names.bare.as_deref() } else { None }
}

/// The name or pattern that was looked for, in quotes.
fn shown(names: &Names) -> String {
    match (&names.bare, &names.around) {
        (Some(bare), None) => format!("{bare:?}"),
        (Some(bare), Some(_)) => format!("{bare:?} or {:?}", names.pattern()),
        (None, _) => format!("{:?}", names.pattern()),
    }
}
