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
use crate::formats::redb::search::sample::{ENOUGH_ROWS, as_log, sample_rows};
use crate::formats::redb::search::several_logs;
use crate::formats::redb::search::unknown::{
    encoding_words, refuse_partly_unknown, refuse_unknown_records, settle_look_alike,
};
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::{GroupId, Order};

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
    let mut assigned = match (RedbSchema { file_pattern: None, ..given.clone() }) {
        options if options == RedbSchema::default() => file.by_contents()?,
        options => file.as_given(&options)?,
    };
    let is_codec_guessed = given.codec.is_none() && given.schema.is_none();
    if is_codec_guessed {
        settle_look_alike(pages, &mut assigned)?;
    }
    refuse_partly_unknown(pages, &assigned)?;
    if assigned.has_shared_tables() {
        split_groups(pages, &mut assigned, &PageBuffer::default())?;
    }
    // Whoever names the encoding gets the entries in it, and such records as bytes with a warning.
    // A program can decode them with its own types, and `migrate` has to read back what it wrote.
    if is_codec_guessed {
        refuse_unknown_records(pages, &assigned)?;
    }
    Ok(assigned)
}

/// A table and the encoding of its entries.
type Encoded<'t> = (&'t Table, ValueCodec);

impl<'f> File<'f> {
    /// The encoding in which the rows of `table` are entries, and whether that proves a log. A weak
    /// encoding needs a record that fits the log, or else a name that only a Raft log has together
    /// with an entry that a new leader writes first.
    fn examine(
        &mut self,
        table: &Table,
        buffer: &PageBuffer,
    ) -> Result<Option<(ValueCodec, bool)>, StoreError> {
        // Only the first sample counts towards the read limit, because the others read the same pages.
        let (mut weak, mut buffer) = (Vec::new(), buffer.clone());
        for &codec in ValueCodec::IN_REDB {
            let Some(log) = as_log(table, codec) else { return Ok(None) };
            let sample = sample_rows(self.pages, &log, &std::mem::take(&mut buffer))?;
            match sample.proves_log(codec) {
                _ if sample.rows == 0 => return Ok(None),
                true if !codec.may_match_by_chance() => return Ok(Some((codec, true))),
                true => weak.push((codec, sample)),
                false => {}
            }
        }
        // The encoding that fits the most rows wins. A ConfChange has the same bytes in etcd and in
        // raft-rs, and only raft-rs is written in Rust.
        weak.order_by_key(|(codec, sample)| {
            (sample.rows - sample.entries, *codec == ValueCodec::Protobuf(Flavor::Raftpb))
        });
        for (codec, sample) in &weak {
            if self.confirms((table, *codec), sample.term)? {
                return Ok(Some((*codec, true)));
            }
        }
        let words = Words::of(table.name.as_bytes());
        let by_name =
            weak.iter().filter(|_| words.says_raft() && words.says_log()).find(|(_, it)| {
                it.leader_entries > 0 && (weak.len() == 1 || it.entries >= ENOUGH_ROWS)
            });
        Ok(by_name.or(weak.first()).map(|(codec, _)| (*codec, by_name.is_some())))
    }

    /// Finds the log whose tables belong to a known project, or whose rows are entries.
    fn by_contents(&mut self) -> Result<AssignedTables, StoreError> {
        let (evidence, project) = best_project(self.pages, self.tables)?.unzip();
        let with_contents = project.as_ref().filter(|_| evidence >= Some(Evidence::Records));
        let known = with_contents.into_iter().flat_map(AssignedTables::tables);
        let known: BTreeSet<&str> = known.map(|table| &*table.name).collect();
        let (mut logs, mut may_have_log, buffer) = (Vec::new(), false, PageBuffer::default());
        for table in
            self.tables.iter().filter(|it| !known.contains(&*it.name) && !is_one_record(it))
        {
            match self.examine(table, &buffer)? {
                Some((codec, true)) => logs.push((table, codec)),
                found => may_have_log |= found.is_some(),
            }
        }
        let has_contents = evidence >= Some(Evidence::Records);
        if logs.is_empty() && !may_have_log && !has_contents {
            logs = self.empty_logs_of_raft_rs()?;
        }
        let Some(project) = project else { return self.by_pattern(&logs) };
        let (codec, has_log) = (project.schema.codec, project.logs().next().is_some());
        let mut empty_logs = self.tables.iter().filter(|table| {
            let is_named = || Words::of(table.name.as_bytes()).names_entries();
            !has_log && table.definition.rows == 0 && is_named() && as_log(table, codec).is_some()
        });
        // A node that has only voted, or has just installed a snapshot, has an empty log table. Its
        // records then show the codec, but must not make it a project whose log table has another name.
        if logs.is_empty() && has_contents {
            logs.extend(empty_logs.by_ref().map(|table| (table, codec)));
        }
        // The log is not called empty while other rows may be entries in an unknown encoding.
        let may_be_elsewhere = evidence < Some(Evidence::Entries) && may_have_log
            || !has_log && project.others.iter().any(|table| table.definition.rows > 0)
            || empty_logs.next().is_some();
        match logs.is_empty() {
            true if !may_be_elsewhere => confirm(self.pages, self.tables, project),
            false if has_contents && has_log => {
                let own = project.logs().map(|(_, log)| (&log.table, codec));
                Err(self.several(&own.chain(logs.iter().copied()).collect::<Vec<_>>()))
            }
            _ => self.by_pattern(&logs),
        }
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
        let (known_groups, buffer) = (KnownGroups::of(self.tables), PageBuffer::default());
        let (mut own, mut others, mut groups) = (Vec::new(), Vec::new(), Vec::new());
        for table in self.tables {
            let (group, is_proven) = (names.group(&table.name), proven.contains(&*table.name));
            // A table whose name fits the pattern, but whose rows are not entries, is not part of the log.
            let is_doubtful = group.is_some() && !is_proven && !known_groups.has(&names, table);
            if let Some(log) = as_log(table, codec).filter(|_| is_doubtful) {
                let sample = sample_rows(self.pages, &log, &buffer)?;
                if sample.rows > 0 && sample.entries == 0 {
                    others.push(table.clone());
                    continue;
                }
            }
            // This includes the groups whose log table is empty or damaged.
            groups.extend(group.filter(|_| is_proven || as_record_tables(table).is_none()));
            own.push(table.clone());
        }
        let confs = self.record_tables(codec, (&names, &groups))?;
        // If the unnamed group has records, the layout needs the name of its log even if that is absent.
        if confs.iter().any(|it| it.names.around.is_some() && it.names.bare.is_some()) {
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
        let mut codec = given.codec.or(named.filter(|it| !it.known).map(|schema| schema.codec));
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
        // Rows without any entry point to a wrong option rather than to a damaged file.
        let (mut has_rows, mut has_entry) = (false, schema.codec == ValueCodec::Raw);
        let (mut logs, buffer) = (assigned.logs(), PageBuffer::default());
        while !has_entry && let Some((_, log)) = logs.next() {
            let sample = sample_rows(self.pages, log, &buffer)?;
            (has_rows, has_entry) = (has_rows || sample.rows > 0, sample.entries > 0);
        }
        drop(logs);
        if has_entry || !has_rows {
            return Ok(assigned);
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
                Ok(it) if std::ptr::eq(it.schema, schema) && it.layout.logs == layout.logs => {
                    Ok(it.layout)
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
        (layout.logs.key, layout.logs.value) = (log.key, log.value);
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
        let single = names.bare.as_deref().filter(|_| names.around.is_none());
        for known in schemas::KNOWN.iter().filter(|known| known.codec == codec) {
            let in_file = |records: &RecordTables| {
                let names = match *names == known.layout.logs.names {
                    true => records.names.clone(),
                    false => only(&records.names.table(&known.layout.logs.names.group(single?)?)?),
                };
                let table = self.table_named(&names)?;
                let (key, value) = (KeyForm::of(table)?, ValueForm::of(table)?);
                key.is_like(records.key).then(|| RecordTables {
                    names,
                    key,
                    value,
                    ..records.clone()
                })
            };
            let found: Vec<RecordTables> = known.layout.confs.iter().filter_map(in_file).collect();
            if !found.is_empty() {
                return Ok(found);
            }
        }
        // If the operator has named the table of one group, only its own records belong to the log.
        let (all_names, group) = match self.table_named(names).filter(|_| single.is_some()) {
            Some(log) => {
                let all = self.names_of_only_log(log, codec)?;
                let group = all.group(&log.name).filter(|_| all.around.is_some());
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

    /// The encoding of the first table that has one of these names and contains an entry.
    fn codec_of(&mut self, names: &Names) -> Result<Option<ValueCodec>, StoreError> {
        let buffer = PageBuffer::default();
        for table in self.tables.iter().filter(|table| names.group(&table.name).is_some()) {
            if let Some((codec, _)) = self.examine(table, &buffer)? {
                return Ok(Some(codec));
            }
        }
        Ok(None)
    }

    /// The names of the tables in which most of the sampled rows are entries in `codec`. Every table
    /// fits the raw encoding, so there the names of the tables decide.
    fn names_in(&mut self, codec: ValueCodec) -> Result<Option<Names>, StoreError> {
        let (mut logs, buffer) = (Vec::new(), PageBuffer::default());
        let may_be_log = |table: &&Table| {
            codec != ValueCodec::Raw || Words::of(table.name.as_bytes()).says_log()
        };
        for table in self.tables.iter().filter(may_be_log) {
            let Some(log) = as_log(table, codec) else { continue };
            let sample = sample_rows(self.pages, &log, &buffer)?;
            logs.extend((sample.entries * 2 > sample.rows).then_some((table, codec)));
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

/// The name or pattern that was looked for, in quotes.
fn shown(names: &Names) -> String {
    match (&names.bare, &names.around) {
        (Some(bare), None) => format!("{bare:?}"),
        (Some(bare), Some(_)) => format!("{bare:?} or {:?}", names.pattern()),
        (None, _) => format!("{:?}", names.pattern()),
    }
}
