//! Decides whether tables are the groups of one store, which have the group in their names, as in
//! `log-eu` and `log-us`. The result is the name, or the name pattern, of the log tables.
//!
//! 1. Several proven logs are one store if they have the same types, their names differ in one part
//!    only, and one codec decodes them all.
//! 2. A single proven log may still be one of several groups, because the others may be empty or
//!    damaged. It gets a pattern if a table of the same types is named like another group, or else if
//!    the names of the tables with a term show several groups.
//! 3. A table whose keys are pairs of group and index is a whole store, and never part of a pattern.

use std::collections::{BTreeMap, HashSet};

use super::names::{
    common_pattern, only, parts_of_name, pattern_around_group, pattern_from_unnamed,
    possible_groups, with_unnamed_group,
};
use super::records::{File, as_record_tables};
use super::sample::is_log;
use crate::api::{Names, StoreError};
use crate::codec::ValueCodec;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::GroupId;

/// How many record tables are tried for one group. The groups of known projects have up to three.
const RECORD_TABLES_PER_GROUP_MAX: usize = 16;

/// A table and the encoding of its entries.
pub(super) type Encoded<'t> = (&'t Table, ValueCodec);

impl<'f> File<'f> {
    /// The encoding and the names of these proven logs. `None` unless they are one store.
    pub(super) fn one_store(
        &mut self,
        logs: &[Encoded<'f>],
    ) -> Result<Option<(ValueCodec, Names)>, StoreError> {
        let Some((&(first, codec), rest)) = logs.split_first() else { return Ok(None) };
        if rest.is_empty() {
            return Ok(Some((codec, self.names_of_only_log(first, codec)?)));
        }
        let have_same_types = rest.iter().all(|(table, _)| table.types() == first.types());
        if !have_same_types || KeyForm::of(first) == Some(KeyForm::Pair) {
            return Ok(None);
        }
        let names: Vec<&str> = logs.iter().map(|(table, _)| table.name.as_str()).collect();
        let Some(pattern) = common_pattern(&names) else { return Ok(None) };
        // A table with few rows may fit several encodings, as a young group in bincode 2 fits
        // postcard. So pick the encoding that fits all tables.
        let mut tried = HashSet::new();
        for &(_, codec) in logs {
            if tried.insert(codec) && self.are_logs_in(codec, logs)? {
                return Ok(Some((codec, with_unnamed_group(pattern, self.names_of_alike(first)))));
            }
        }
        Ok(None)
    }

    fn are_logs_in(&self, codec: ValueCodec, logs: &[Encoded<'_>]) -> Result<bool, StoreError> {
        for &(table, own_codec) in logs {
            if own_codec != codec && !is_log(self.pages, table, codec)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The name or the name pattern of the log tables, if only `log` is proven to be a log.
    ///
    /// The file may still hold other groups: a table of the same types may be a log without readable
    /// entries, or a group may have only records. In that case the returned pattern covers all groups,
    /// so that their records are not attributed to this log.
    pub(super) fn names_of_only_log(
        &mut self,
        log: &'f Table,
        codec: ValueCodec,
    ) -> Result<Names, StoreError> {
        if KeyForm::of(log) == Some(KeyForm::Pair) {
            return Ok(only(&log.name));
        }
        let mut pattern = self.pattern_by_other_log(log);
        if pattern.is_none() {
            pattern = self.pattern_by_records(log, codec)?;
        }
        let Some(pattern) = pattern else { return Ok(only(&log.name)) };
        Ok(with_unnamed_group(pattern, self.names_of_alike(log)))
    }

    /// The names of the tables with the same types as `log`, including `log`.
    fn names_of_alike(&self, log: &'f Table) -> impl Iterator<Item = &'f str> + use<'f> {
        let alike = self
            .tables
            .iter()
            .filter(|table| !table.definition.is_multimap && table.types() == log.types());
        alike.map(|table| &*table.name)
    }

    /// Derives the name pattern of a log from a table of the same types that is named like another group.
    fn pattern_by_other_log(&self, log: &Table) -> Option<Names> {
        let groups = KnownGroups::of(self.tables);
        let own = &log.name;
        for other in self.names_of_alike(log).filter(|other| other != own) {
            // Two named groups, as in `log-1` and `log-2`.
            if let Some(names) = common_pattern(&[own, other])
                && groups.has(&names, own)
                && groups.has(&names, other)
            {
                return Some(names);
            }
            // The unnamed group and a named group, as in `log` and `log-2`.
            if let Some(names) =
                pattern_from_unnamed(own, other).or_else(|| pattern_from_unnamed(other, own))
                && (groups.has(&names, own) || groups.has(&names, other))
            {
                return Some(names);
            }
        }
        None
    }

    /// Derives the name pattern of a log from the names of the record tables. For example, `eu` in
    /// `log-eu` is taken as a group name if the tables `vote-eu` and `vote-us` both hold a term. In
    /// that case `us` is a second group, which has no log table.
    fn pattern_by_records(
        &mut self,
        log: &Table,
        codec: ValueCodec,
    ) -> Result<Option<Names>, StoreError> {
        let mut with_term: Vec<&str> = Vec::new();
        for table in self.tables.iter().filter(|table| table.name != log.name) {
            if self.contents(table, codec)?.has_term {
                with_term.push(&table.name);
            }
        }
        for group in parts_of_name(&log.name) {
            let pattern_of = |name| pattern_around_group(name, |part| part == group);
            for pattern in
                with_term.iter().copied().filter_map(pattern_of).take(RECORD_TABLES_PER_GROUP_MAX)
            {
                let pattern = with_unnamed_group(pattern, with_term.iter().copied());
                if with_term.iter().filter(|name| pattern.group(name).is_some()).count() > 1 {
                    return Ok(pattern_of(&log.name));
                }
            }
        }
        Ok(None)
    }
}

/// Each part of a name that may be a group, with the possible record tables that have it.
pub(super) struct KnownGroups<'t>(BTreeMap<&'t str, Vec<&'t str>>);

impl<'t> KnownGroups<'t> {
    pub(super) fn of(tables: &'t [Table]) -> KnownGroups<'t> {
        let mut groups: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for table in tables.iter().filter(|table| as_record_tables(table).is_some()) {
            for (_, group, _) in possible_groups(&table.name) {
                groups.entry(group).or_default().push(&table.name);
            }
        }
        KnownGroups(groups)
    }

    /// Whether `table` is the log of a group, judged by names alone, so that the table need not be
    /// readable. Its name must fit the pattern `names`, and the group in it must be a number or have
    /// another table for its records. In the second case it must not be a word for the purpose of a table.
    pub(super) fn has(&self, names: &Names, table: &str) -> bool {
        let Some(GroupId::Named(group)) = names.group(table) else { return false };
        let is_number = !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit());
        let has_records = self.0.get(&*group).into_iter().flatten().any(|name| *name != table);
        is_number || has_records && !Words::of(group.as_bytes()).names_purpose()
    }
}
