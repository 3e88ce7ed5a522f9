//! Determines which tables of a redb file hold groups of the same store. A group is one Raft log.
//! Its entries are in one table, and its records (term, vote and similar values) in other tables.
//! The table names can contain the group name.

use std::collections::{BTreeSet, HashSet};

use crate::api::{Names, StoreError};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::discover::names::{
    common_pattern, parts_of_name, pattern_around_group, pattern_from_unnamed, possible_groups,
    with_unnamed_group,
};
use crate::formats::redb::discover::proof::{as_record_tables, is_log};
use crate::formats::redb::discover::records::has_term;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use raftlog_model::GroupId;

/// How many record tables are tried for one group. The groups of known projects have up to three.
const RECORD_TABLES_PER_GROUP_MAX: usize = 16;

/// The encoding and the name pattern of several logs, if they are groups of one store: all have the
/// same types and encoding, and their names differ in one part only.
pub(super) fn logs_of_one_store(
    pages: &Pages,
    tables: &[Table],
    logs: &[(Table, ValueCodec)],
) -> Result<Option<(ValueCodec, Names)>, StoreError> {
    let Some(((first, codec), rest)) = logs.split_first() else { return Ok(None) };
    if rest.is_empty() {
        return Ok(Some((*codec, names_of_only_log(pages, (first, *codec), tables)?)));
    }
    let have_same_types = rest.iter().all(|(table, _)| table.types() == first.types());
    // A table whose keys are pairs of group and index already holds several groups by itself.
    let has_shared_table = KeyForm::of(first) == Some(KeyForm::Pair);
    let names: Vec<&str> = logs.iter().map(|(table, _)| table.name.as_str()).collect();
    let pattern = common_pattern(&names).filter(|_| have_same_types && !has_shared_table);
    let Some(pattern) = pattern else { return Ok(None) };
    let pattern =
        with_unnamed_group(pattern, with_types_of(first, tables).map(|table| &*table.name));
    // A table with few rows may fit several encodings, so pick the one that fits all tables.
    let mut tried = HashSet::new();
    for (_, codec) in logs.iter().filter(|(_, codec)| tried.insert(*codec)) {
        let mut fits_all = true;
        for (table, own) in logs {
            fits_all = fits_all && (own == codec || is_log(pages, table, *codec)?);
        }
        if fits_all {
            return Ok(Some((*codec, pattern)));
        }
    }
    Ok(None)
}

/// Returns the name or the name pattern of the log tables in a file where only one table, `log`, is
/// proven to be a log.
///
/// The file may still hold other groups: a table of the same types may be a log without readable
/// entries, or a group may have only records. In that case the returned pattern covers all groups,
/// so that their records are not attributed to this log.
pub(super) fn names_of_only_log(
    pages: &Pages,
    (log, codec): (&Table, ValueCodec),
    tables: &[Table],
) -> Result<Names, StoreError> {
    let alone = || Names { bare: Some(log.name.clone().into()), around: None };
    if KeyForm::of(log) == Some(KeyForm::Pair) {
        return Ok(alone());
    }
    let with_records = groups_with_records(tables);
    let mut others = with_types_of(log, tables).filter(|other| other.name != log.name);
    let pattern = others.find_map(|other| {
        let are_groups =
            |names: &Names| [log, other].map(|table| is_group(names, table, &with_records));
        let are_both_groups = |names: &Names| are_groups(names) == [true, true];
        let is_any_a_group = |names: &Names| are_groups(names) != [false, false];
        let pattern_with_unnamed = || {
            pattern_from_unnamed(&log.name, &other.name)
                .or_else(|| pattern_from_unnamed(&other.name, &log.name))
                .filter(is_any_a_group)
        };
        common_pattern(&[&log.name, &other.name])
            .filter(are_both_groups)
            .or_else(pattern_with_unnamed)
    });
    let pattern = match pattern {
        Some(pattern) => Some(pattern),
        None => pattern_by_records(pages, (log, codec), tables)?,
    };
    let names = || with_types_of(log, tables).map(|table| &*table.name);
    Ok(pattern.map_or_else(alone, |pattern| with_unnamed_group(pattern, names())))
}

/// The tables with the same types as this log.
fn with_types_of<'t>(log: &'t Table, tables: &'t [Table]) -> impl Iterator<Item = &'t Table> {
    let has_types = |other: &&Table| !other.definition.is_multimap && other.types() == log.types();
    tables.iter().filter(has_types)
}

/// Derives the name pattern of a log from the names of the record tables. For example, `eu` in
/// `log-eu` is taken as a group name if the tables `vote-eu` and `vote-us` both hold a term. In
/// that case `us` is a second group, which has no log table. Returns `None` if no part of the log's
/// name is a group name by this rule.
fn pattern_by_records(
    pages: &Pages,
    (log, codec): (&Table, ValueCodec),
    tables: &[Table],
) -> Result<Option<Names>, StoreError> {
    let mut with_term: Vec<&str> = Vec::new();
    let buffer = PageBuffer::default();
    for table in tables.iter().filter(|table| table.name != log.name) {
        if has_term(pages, table, codec, buffer.clone())? {
            with_term.push(&table.name);
        }
    }
    let is_one_of_many = |group: &&str| {
        let own = |name: &&str| pattern_around_group(name, |part| part == *group);
        let own = with_term.iter().filter_map(own).take(RECORD_TABLES_PER_GROUP_MAX);
        let mut own = own.map(|names| with_unnamed_group(names, with_term.iter().copied()));
        own.any(|names| with_term.iter().filter(|name| names.group(name).is_some()).count() > 1)
    };
    let group = match with_term.len() {
        0 | 1 => None,
        _ => parts_of_name(&log.name).find(is_one_of_many),
    };
    Ok(group.and_then(|group| pattern_around_group(&log.name, |part| part == group)))
}

/// Every possible group name that occurs in the name of a potential record table.
pub(super) fn groups_with_records(tables: &[Table]) -> BTreeSet<&str> {
    let records = tables.iter().filter(|table| as_record_tables(table).is_some());
    records.flat_map(|table| possible_groups(&table.name)).map(|(_, group, _)| group).collect()
}

/// Whether `table` belongs to a group, judged by names alone, so that the table need not be
/// readable. Its name must fit the pattern `names`. In addition, the group name in it must be a
/// number, or the group must have its own record table.
pub(super) fn is_group(names: &Names, table: &Table, with_records: &BTreeSet<&str>) -> bool {
    let Some(GroupId::Named(group)) = names.group(&table.name) else { return false };
    let is_number = !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit());
    is_number || with_records.contains(&*group)
}
