//! The codec search: finds the tables whose values a named codec decodes as entries with the row key as
//! their index. The name of a table alone does not make its rows entries.
//!
//! Without options, it takes these steps. With options, `given` replaces the first three.
//!
//! 1. Test whether the tables are those of a known project (`projects`).
//! 2. Sample the other tables in every codec (`sample`), except those for one record ([`is_one_record`]),
//!    and keep the proven logs ([`File::examine`]). Without such a log, the result is the project if it has
//!    its log table, or else empty log tables whose records show the codec, or else the project without a
//!    log table. If none of these is convincing ([`File::by_contents`]), the search fails with `NotFound`.
//! 3. The proven logs must be the groups of one store (`group_tables`, `names`), or the file is
//!    ambiguous. Find the tables with their records (`records`).
//! 4. Refuse a log that is only partly in the codec, which leaves it to the layout search (`unknown`).
//!    If groups share tables, find these groups (`groups`).

mod given;

use std::collections::BTreeSet;

use super::group_tables::{Encoded, KnownGroups};
use super::names::unnamed_table;
use super::projects::{Evidence, best_project, confirm};
use super::records::{File, as_record_tables};
use super::sample::{ENOUGH_ROWS, as_log, proving_samples, sample_rows};
use super::unknown::{refuse_partly_unknown, refuse_unknown_records, settle_look_alike};
use super::{several_logs, split_groups};
use crate::api::{RedbSchema, StoreError};
use crate::codec::{Flavor, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::is_one_record;
use crate::formats::redb::layout::{Layout, LogTables};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{AssignedTables, log_not_found_error};
use crate::formats::redb::schemas;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::SharedSort;

/// Runs the codec search alone. A caller that can also use a layout calls [`super::search`].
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
        weak.order_by_key(|(codec, sample)| {
            (sample.rows - sample.entries, *codec == ValueCodec::Protobuf(Flavor::Raftpb))
        });
        for (codec, sample) in &weak {
            if self.confirms(table, *codec, sample.term)? {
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
            // The file has both the log of the project and another log.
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
        let logs = self.empty_log_tables(codec);
        let for_entries =
            self.tables.iter().filter(|table| Words::of(table.name.as_bytes()).names_entries());
        if logs.is_empty() || logs.len() < for_entries.count() {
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
            let is_doubtful =
                group.is_some() && !is_proven && !known_groups.has(&names, &table.name);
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
        let confs = self.record_tables(codec, &names, &groups)?;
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
}
