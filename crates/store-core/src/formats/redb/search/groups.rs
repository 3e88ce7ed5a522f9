//! Determines which tables of a redb file hold groups of the same store. A group is one Raft log.
//! Its entries are in one table, and its records (term, vote and similar values) in other tables.
//! The table names can contain the group name.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::ControlFlow;

use crate::api::{Names, StoreError};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::visit_rows;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page_reader::{Pages, Walk};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::search::names::{
    common_pattern, only, parts_of_name, pattern_around_group, pattern_from_unnamed,
    possible_groups, with_unnamed_group,
};
use crate::formats::redb::search::records::{File, as_record_tables};
use crate::formats::redb::search::sample::is_log;
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::words::Words;
use raftlog_model::GroupId;

/// Maximum number of groups that are read from table keys. A file with more is refused.
pub const GROUPS_MAX: usize = 1 << 20;
/// How many record tables are tried for one group. The groups of known projects have up to three.
const RECORD_TABLES_PER_GROUP_MAX: usize = 16;

impl<'f> File<'f> {
    /// The encoding and the names of these logs, if they are groups of one store: all have the same
    /// types and encoding, and their names differ in one part only.
    pub(super) fn one_store(
        &mut self,
        logs: &[(&'f Table, ValueCodec)],
    ) -> Result<Option<(ValueCodec, Names)>, StoreError> {
        let Some((&(first, codec), rest)) = logs.split_first() else { return Ok(None) };
        if rest.is_empty() {
            return Ok(Some((codec, self.names_of_only_log(first, codec)?)));
        }
        let have_same_types = rest.iter().all(|(table, _)| table.types() == first.types());
        // A table whose keys are pairs of group and index already holds several groups by itself.
        let has_shared_table = KeyForm::of(first) == Some(KeyForm::Pair);
        let names: Vec<&str> = logs.iter().map(|(table, _)| table.name.as_str()).collect();
        let pattern = common_pattern(&names).filter(|_| have_same_types && !has_shared_table);
        let Some(pattern) = pattern else { return Ok(None) };
        let pattern = with_unnamed_group(pattern, self.alike(first).map(|table| &*table.name));
        // A table with few rows may fit several encodings, as a young group in bincode 2 fits
        // postcard. So pick the one that fits all tables.
        let mut tried = HashSet::new();
        for (_, codec) in logs.iter().filter(|(_, codec)| tried.insert(*codec)) {
            let mut fits_all = true;
            for (table, own) in logs {
                fits_all = fits_all && (own == codec || is_log(self.pages, table, *codec)?);
            }
            if fits_all {
                return Ok(Some((*codec, pattern)));
            }
        }
        Ok(None)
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
        let groups = KnownGroups::of(self.tables);
        let mut pattern = self.alike(log).filter(|it| it.name != log.name).find_map(|other| {
            let are_groups = |names: &Names| [log, other].map(|table| groups.has(names, table));
            let with_unnamed = pattern_from_unnamed(&log.name, &other.name)
                .or_else(|| pattern_from_unnamed(&other.name, &log.name));
            common_pattern(&[&log.name, &other.name])
                .filter(|names| are_groups(names) == [true, true])
                .or(with_unnamed.filter(|names| are_groups(names) != [false, false]))
        });
        if pattern.is_none() {
            pattern = self.pattern_by_records(log, codec)?;
        }
        let pattern = pattern.map(|it| with_unnamed_group(it, self.alike(log).map(|it| &*it.name)));
        Ok(pattern.unwrap_or_else(|| only(&log.name)))
    }

    /// The tables with the same types as this log.
    fn alike(&self, log: &'f Table) -> impl Iterator<Item = &'f Table> + use<'f> {
        self.tables.iter().filter(|it| !it.definition.is_multimap && it.types() == log.types())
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
        let is_one_of_many = |group: &&str| {
            let own = |name: &&str| pattern_around_group(name, |part| part == *group);
            let own = with_term.iter().filter_map(own).take(RECORD_TABLES_PER_GROUP_MAX);
            let mut own = own.map(|names| with_unnamed_group(names, with_term.iter().copied()));
            own.any(|names| with_term.iter().filter(|name| names.group(name).is_some()).count() > 1)
        };
        let group = parts_of_name(&log.name).find(is_one_of_many);
        Ok(group.and_then(|group| pattern_around_group(&log.name, |part| part == group)))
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
    /// another table for its records.
    pub(super) fn has(&self, names: &Names, table: &Table) -> bool {
        let Some(GroupId::Named(group)) = names.group(&table.name) else { return false };
        let is_number = !group.is_empty() && group.bytes().all(|byte| byte.is_ascii_digit());
        let has_records = self.0.get(&*group).into_iter().flatten().any(|name| *name != table.name);
        is_number || has_records && !Words::of(group.as_bytes()).names_purpose()
    }
}

/// Finds the groups that share tables, by reading the keys of these tables once. `buffer` and its
/// clones share a limit on how much is read.
pub fn split_groups(
    pages: &Pages,
    assigned: &mut AssignedTables,
    buffer: &PageBuffer,
) -> Result<(), StoreError> {
    let mut numbers = BTreeSet::new();
    if let Some((_, log)) = assigned.logs().next().filter(|(_, log)| log.key == KeyForm::Pair) {
        let walk = log.walk(pages).with_buffer(buffer.clone());
        add_group_numbers(pages, &mut numbers, walk, |key| log.key.group(key))?;
    }
    let unnamed = assigned.groups.get(&GroupId::Unnamed);
    for (records, table) in unnamed.iter().flat_map(|tables| &tables.record_tables) {
        let by_redb_2 = table.is_of_redb_2();
        let number = |key: &[u8]| records.key.split_group(key, by_redb_2).map(|(number, _)| number);
        let walk = table.walk(pages, CONF_PAGE_NAME).with_buffer(buffer.clone());
        add_group_numbers(pages, &mut numbers, walk, number)?;
    }
    // A group may have a log but no record yet.
    let named = assigned.groups.keys().filter_map(|group| group.name()?.parse::<u64>().ok());
    numbers.extend(named.filter(|_| assigned.layout.logs.key != KeyForm::Pair));
    assigned.split_groups(&numbers);
    Ok(())
}

/// Adds the group numbers in the keys of a table. `number` reads the group number in a key.
fn add_group_numbers(
    pages: &Pages,
    numbers: &mut BTreeSet<u64>,
    walk: Walk<'_>,
    number: impl Fn(&[u8]) -> Option<u64>,
) -> Result<(), StoreError> {
    visit_rows(walk, |leaf, row| {
        numbers.extend(number(leaf.key(row)));
        if numbers.len() > GROUPS_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    // Fail rather than stop early, or a copy of the store would silently lose groups.
    if numbers.len() > GROUPS_MAX { Err(too_many_groups(pages)) } else { Ok(()) }
}

pub fn too_many_groups(pages: &Pages) -> StoreError {
    StoreError::Unsupported {
        path: pages.path().to_path_buf(),
        what: format!(
            "the keys of its tables refer to more than {GROUPS_MAX} groups, which is the maximum \
             that raftlog reads"
        ),
        next_step: "read it with the application that wrote it; it can still be backed up"
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::formats::redb::commit::choose_commit;
    use crate::formats::redb::format::{HEADER_BYTES, Header};
    use crate::formats::redb::tables::read_tables;
    use raftlog_vfs::os::OsFs;
    use raftlog_vfs::{OpenMode, Vfs};

    /// Writing a file with `GROUPS_MAX` groups takes half a minute, so the test fills the set of
    /// group numbers in advance instead.
    #[test]
    fn one_group_more_than_the_limit_is_refused() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/dkron/raft.redb");
        let file = OsFs.open(&path, OpenMode::Read).expect("opened");
        let (mut bytes, size_bytes) = ([0; HEADER_BYTES], file.size().expect("a size"));
        file.read_at(0, &mut bytes).expect("read");
        let header = Header::read(&bytes).expect("a header");
        let pages = Pages::of_file(file, path.into(), size_bytes, header.geometry);
        let commit = choose_commit(&header, &pages).expect("a commit").commit;
        let (tables, _) = read_tables(&pages, commit.user).expect("tables");
        let mut numbers: BTreeSet<u64> = (1..GROUPS_MAX as u64).collect();
        let mut add = |number| {
            let walk = tables[0].walk(&pages, CONF_PAGE_NAME);
            add_group_numbers(&pages, &mut numbers, walk, |_| Some(number))
        };
        add(0).expect("as many as the limit");
        assert!(matches!(add(u64::MAX), Err(StoreError::Unsupported { .. })));
    }
}
