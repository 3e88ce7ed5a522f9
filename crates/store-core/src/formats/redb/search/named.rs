//! Finds the candidate that reads a log with a named codec: the tables whose values decode as entries
//! with the row key as their index. The name of a table alone proves nothing.

use std::collections::BTreeSet;

use crate::api::{Names, RedbSchema, StoreError};
use crate::codec::{Flavor, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::is_one_record;
use crate::formats::redb::layout::{KeyForm, Layout, LogTables, RecordTables, ValueForm};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{AssignedTables, log_not_found_error};
use crate::formats::redb::schemas;
use crate::formats::redb::search::groups::{KnownGroups, split_groups};
use crate::formats::redb::search::names::{only, unnamed_table};
use crate::formats::redb::search::projects::{Evidence, best_project, confirm};
use crate::formats::redb::search::records::{File, as_record_tables};
use crate::formats::redb::search::sample::{ENOUGH_ROWS, as_log, proving_samples, sample_rows};
use crate::formats::redb::search::several_logs;
use crate::formats::redb::search::unknown::{
    encoding_words, refuse_partly_unknown, refuse_unknown_records, settle_look_alike,
};
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::GroupId;

/// The search without layouts, for a caller that needs a named codec.
///
/// # Errors
/// `NotFound` if there is no log, `Ambiguous` if there is more than one, `Unsupported` if the
/// encoding is unknown or there are too many groups.
pub fn search_named(
    pages: &Pages,
    tables: &[Table],
    given: &RedbSchema,
) -> Result<AssignedTables, StoreError> {
    let mut file = File::new(pages, tables);
    // The pattern for file names says nothing about the tables in a file.
    let options = RedbSchema { file_pattern: None, ..given.clone() };
    let mut assigned = if options == RedbSchema::default() {
        file.by_contents()?
    } else {
        file.as_given(&options)?
    };
    let is_codec_guessed = given.codec.is_none() && !given.has_schema();
    if is_codec_guessed {
        settle_look_alike(pages, &mut assigned)?;
    }
    refuse_partly_unknown(pages, &assigned)?;
    if assigned.has_shared_tables() {
        split_groups(pages, &mut assigned, &PageBuffer::default())?;
    }
    // If the caller names the encoding, records in another encoding are returned as bytes, with a
    // warning. A program can decode them with its own types, and `migrate` must read back what it wrote.
    if is_codec_guessed {
        refuse_unknown_records(pages, &assigned)?;
    }
    Ok(assigned)
}

/// A table and the encoding of its entries.
type Encoded<'t> = (&'t Table, ValueCodec);

/// The encoding in which the rows of a table decode as entries.
enum Decoded {
    /// The table is a log.
    Proven(ValueCodec),
    /// The rows may decode only by chance.
    Unproven(ValueCodec),
}

impl<'f> File<'f> {
    /// Finds the encoding in which the rows of `table` are entries.
    ///
    /// An encoding is *weak* if other data may decode in it by chance. A weak encoding proves a log only
    /// with more evidence: either a record that fits the log, or a table name that only a Raft log has
    /// together with an entry that a new leader writes first.
    fn examine(
        &mut self,
        table: &Table,
        buffer: &PageBuffer,
    ) -> Result<Option<Decoded>, StoreError> {
        let mut weak = Vec::new();
        for (codec, sample) in proving_samples(self.pages, table, buffer)? {
            if !codec.may_match_by_chance() {
                return Ok(Some(Decoded::Proven(codec)));
            }
            weak.push((codec, sample));
        }
        // The encoding that fits the most rows wins. A ConfChange has the same bytes in etcd and in
        // raft-rs, and only raft-rs is written in Rust.
        weak.sort_by_key(|(codec, sample)| {
            (sample.rows - sample.entries, *codec == ValueCodec::Protobuf(Flavor::Raftpb))
        });
        for (codec, sample) in &weak {
            if self.confirms((table, *codec), sample.term)? {
                return Ok(Some(Decoded::Proven(*codec)));
            }
        }
        let words = Words::of(table.name.as_bytes());
        if words.says_raft() && words.says_log() {
            for (codec, sample) in &weak {
                let is_unambiguous = weak.len() == 1 || sample.entries >= ENOUGH_ROWS;
                if sample.leader_entries > 0 && is_unambiguous {
                    return Ok(Some(Decoded::Proven(*codec)));
                }
            }
        }
        Ok(weak.first().map(|(codec, _)| Decoded::Unproven(*codec)))
    }

    /// Finds the log whose tables belong to a known project, or whose rows are entries.
    fn by_contents(&mut self) -> Result<AssignedTables, StoreError> {
        let (evidence, project) = best_project(self.pages, self.tables)?.unzip();
        // Whether rows support the project, and not only the names of its tables.
        let has_contents = evidence >= Some(Evidence::Records);
        let mut project_tables = BTreeSet::new();
        if has_contents && let Some(project) = &project {
            project_tables.extend(project.tables().map(|table| &*table.name));
        }
        let (mut logs, has_unproven_log) = self.logs_outside(&project_tables)?;
        if logs.is_empty() && !has_unproven_log && !has_contents {
            logs = self.empty_logs_of_raft_rs()?;
        }
        let Some(project) = project else { return self.by_pattern(&logs) };

        let codec = project.schema.codec;
        let project_has_log = project.logs().next().is_some();
        let empty_logs = if project_has_log { Vec::new() } else { self.empty_log_tables(codec) };
        if logs.is_empty() {
            // A node that has only voted, or has just installed a snapshot, has an empty log table. Its
            // records then show the codec, but must not make it a project whose log table has another name.
            if has_contents && !empty_logs.is_empty() {
                return self.by_pattern(&empty_logs);
            }
            // The log is not called empty while other rows may be entries in an unknown encoding.
            let has_rival = has_unproven_log && evidence < Some(Evidence::Entries);
            let has_unexplained_rows =
                !project_has_log && project.others.iter().any(|table| table.definition.rows > 0);
            let may_be_elsewhere = has_rival || has_unexplained_rows || !empty_logs.is_empty();
            if !may_be_elsewhere {
                return confirm(self.pages, self.tables, project);
            }
        } else if has_contents && project_has_log {
            let project_logs = project.logs().map(|(_, log)| (&log.table, codec));
            let all_logs: Vec<_> = project_logs.chain(logs.iter().copied()).collect();
            return Err(self.several(&all_logs));
        }
        self.by_pattern(&logs)
    }

    /// Examines all tables except the `excluded` ones. Returns the proven logs, and whether there is
    /// also an unproven log.
    fn logs_outside(
        &mut self,
        excluded: &BTreeSet<&str>,
    ) -> Result<(Vec<Encoded<'f>>, bool), StoreError> {
        let mut logs = Vec::new();
        let mut has_unproven_log = false;
        let buffer = PageBuffer::default();
        for table in self.tables {
            if excluded.contains(&*table.name) || is_one_record(table) {
                continue;
            }
            match self.examine(table, &buffer)? {
                Some(Decoded::Proven(codec)) => logs.push((table, codec)),
                Some(Decoded::Unproven(_)) => has_unproven_log = true,
                None => {}
            }
        }
        Ok((logs, has_unproven_log))
    }

    /// The empty tables that have the name and the types of a log in `codec`.
    fn empty_log_tables(&self, codec: ValueCodec) -> Vec<Encoded<'f>> {
        let is_empty_log = |table: &&Table| {
            table.definition.rows == 0
                && Words::of(table.name.as_bytes()).names_entries()
                && as_log(table, codec).is_some()
        };
        self.tables.iter().filter(is_empty_log).map(|table| (table, codec)).collect()
    }

    /// The tables for entries, if they are all empty and the records are those of raft-rs.
    fn empty_logs_of_raft_rs(&mut self) -> Result<Vec<Encoded<'f>>, StoreError> {
        let codec = ValueCodec::Protobuf(Flavor::Eraftpb);
        let is_for_entries = |table: &&Table| Words::of(table.name.as_bytes()).names_entries();
        let logs =
            Vec::from_iter(self.tables.iter().filter(is_for_entries).map(|table| (table, codec)));
        let is_empty_log =
            |table: &Table| table.definition.rows == 0 && as_log(table, codec).is_some();
        if logs.is_empty() || !logs.iter().all(|(table, _)| is_empty_log(table)) {
            return Ok(Vec::new());
        }
        for table in self.tables {
            if self.contents(table, codec)?.has_hard_state && self.one_store(&logs)?.is_some() {
                return Ok(logs);
            }
        }
        Ok(Vec::new())
    }

    /// Assigns a role to each table of a file that matches no known project, given its proven `logs`.
    fn by_pattern(&mut self, logs: &[Encoded<'f>]) -> Result<AssignedTables, StoreError> {
        let Some(first) = logs.first().and_then(|(table, codec)| as_log(table, *codec)) else {
            return Err(log_not_found_error(self.pages.path(), self.tables));
        };
        let (codec, mut names) = self.one_store(logs)?.ok_or_else(|| self.several(logs))?;
        let proven: BTreeSet<&str> = logs.iter().map(|(log, _)| &*log.name).collect();
        let known_groups = KnownGroups::of(self.tables);
        let buffer = PageBuffer::default();
        let mut own = Vec::new();
        let mut others = Vec::new();
        let mut groups = Vec::new();
        for table in self.tables {
            let group = names.group(&table.name);
            let is_proven = proven.contains(&*table.name);
            // A table whose name fits the pattern, but whose rows are not entries, is not part of the log.
            let is_doubtful = group.is_some() && !is_proven && !known_groups.has(&names, table);
            if is_doubtful && let Some(log) = as_log(table, codec) {
                let sample = sample_rows(self.pages, &log, &buffer)?;
                if sample.rows > 0 && sample.entries == 0 {
                    others.push(table.clone());
                    continue;
                }
            }
            // This includes the groups whose log table is empty or damaged.
            if let Some(group) = group
                && (is_proven || as_record_tables(table).is_none())
            {
                groups.push(group);
            }
            own.push(table.clone());
        }
        let confs = self.record_tables(codec, (&names, &groups))?;
        // If the unnamed group has records, the layout needs the name of its log even if that is absent.
        if confs
            .iter()
            .any(|records| records.names.around.is_some() && records.names.bare.is_some())
        {
            names.bare = names.bare.clone().or_else(|| unnamed_table(&names));
        }
        let logs = LogTables { names, key: first.key, value: first.value };
        let layout = Layout { logs, confs: confs.into() };
        let mut assigned = AssignedTables::new(schemas::of_codec(codec), layout, &own);
        assigned.others.extend(others);
        Ok(assigned)
    }

    fn several(&self, logs: &[Encoded<'_>]) -> StoreError {
        let describe = |(table, codec): &Encoded<'_>| {
            format!("{}: looks like a log in {}", table.describe(), codec.as_str())
        };
        several_logs(self.pages, logs.iter().map(describe).collect())
    }

    /// Finds the log that the options name. What they leave out follows from the contents.
    fn as_given(&mut self, given: &RedbSchema) -> Result<AssignedTables, StoreError> {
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
    /// likely than a damaged file.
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
        let only_log = if single_name(names).is_some() { self.table_named(names) } else { None };
        let (all_names, group) = match only_log {
            Some(log) => {
                let all = self.names_of_only_log(log, codec)?;
                let group = if all.around.is_some() { all.group(&log.name) } else { None };
                (all, group)
            }
            None => (names.clone(), None),
        };
        let logs = self.tables.iter().filter(|table| as_record_tables(table).is_none());
        let groups: Vec<GroupId> = logs.filter_map(|table| all_names.group(&table.name)).collect();
        let of_group = |records: RecordTables| match (&group, &records.names.around) {
            (Some(group), Some(_)) => {
                Some(RecordTables { names: only(&records.names.table(group)?), ..records })
            }
            _ => Some(records),
        };
        Ok(self
            .record_tables(codec, (&all_names, &groups))?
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
        let may_be_log = |table: &&Table| {
            codec != ValueCodec::Raw || Words::of(table.name.as_bytes()).says_log()
        };
        for table in self.tables.iter().filter(may_be_log) {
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
