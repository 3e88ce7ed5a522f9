//! Sorts the rows of a file by a layout: into the entries and records of each group, and the rest.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::api::StoreError;
use crate::formats::redb::described::key::{KeyGroup, KeyPattern};
use crate::formats::redb::described::layout::{LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::described::recorded::{RecordedLayout, table_names};
use crate::formats::redb::described::rows::{GroupRows, LogTable, seek, stop_if, visit_rows};
use crate::formats::redb::described::{VALUE_CHARS_MAX, shortened};
use crate::formats::redb::other_tables::Applied;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::search::{GROUPS_MAX, too_many_groups};
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::words::is_for_records;
use raftlog_model::{Finding, GroupId, StableMap, StableValue};

#[derive(Clone, Debug, Default)]
pub struct Group {
    /// `None` if it has no entries.
    pub rows: Option<GroupRows>,
    pub stable: StableMap,
}

impl Group {
    pub fn last_index(&self) -> Option<u64> {
        Some(self.rows.as_ref()?.span.range.last().0)
    }

    /// Whether the log is empty or begins after index 1.
    pub fn may_be_purged(&self) -> bool {
        self.rows.as_ref().is_none_or(|rows| rows.span.range.first().0 > 1)
    }
}

/// The rows of a file, sorted by a layout.
#[derive(Default)]
pub struct Found {
    pub groups: BTreeMap<GroupId, Group>,
    /// The tables that go with the log.
    pub own: Vec<Table>,
    /// The tables for entries, each with the group in its name.
    pub logs: Vec<(GroupId, Arc<LogTable>)>,
    /// The name of each table with rows that the layout does not name, and how many these are.
    pub others: Vec<(String, u64)>,
    /// The damage in pages with records.
    pub faults: Vec<Finding>,
}

fn refused(pages: &Pages, what: String) -> StoreError {
    let next_step = "correct the layout file, or omit --redb-layout".to_owned();
    StoreError::Refused { path: pages.path().to_path_buf(), what, next_step }
}

/// The types of the tables that go with the log: those that the layout names, and empty ones that may
/// get a record later. A record that only has the applied index belongs to the state machine.
fn own_types(tables: &[Table], layout: &LogLayout) -> BTreeMap<String, TableTypes> {
    let records = layout.records.iter().filter(|record| !record.fields.keys().eq([&Role::Applied]));
    let mut types = BTreeMap::new();
    for pattern in records.map(|record| &record.table).chain([&layout.log.table]) {
        if let Some(found) = types_in(tables, pattern) {
            types.insert(pattern.clone(), found);
        }
    }
    let named: Vec<_> = types.keys().map(|pattern| table_names(pattern)).collect();
    let empty = tables.iter().filter(|table| {
        !table.definition.is_multimap
            && table.definition.rows == 0
            && is_for_records(&table.name)
            && named.iter().all(|names| names.group(&table.name).is_none())
    });
    types.extend(empty.take(RECORDS_MAX).map(|table| (table.name.clone(), TableTypes::of(table))));
    types
}

/// The types of the first table that the layout calls `pattern`.
fn types_in(tables: &[Table], pattern: &str) -> Option<TableTypes> {
    let names = table_names(pattern);
    let is_meant =
        |table: &&Table| !table.definition.is_multimap && names.group(&table.name).is_some();
    tables.iter().find(is_meant).map(TableTypes::of)
}

/// Refuses records that could not be written back in the order that their table has.
fn refuse_other_order(pages: &Pages, table: &Table, keys: &[KeyPattern]) -> Result<(), StoreError> {
    if keys.iter().all(|key| key.key_type().has_known_order()) {
        return Ok(());
    }
    let mut positions = Vec::new();
    visit_rows(table.walk(pages, CONF_PAGE_NAME), |leaf, row| {
        positions.extend(keys.iter().position(|key| key.read(leaf.key(row)).is_some()));
        stop_if(positions.len() > keys.len())
    })?;
    if positions.is_sorted() && !keys.iter().any(KeyPattern::has_group) {
        return Ok(());
    }
    let table = table.describe();
    Err(refused(
        pages,
        format!(
            "only the application knows the order of the keys in {table}; expected its records in \
             the order of the file, and without {{group}}"
        ),
    ))
}

impl RecordedLayout {
    /// The applied index of each group in a file of the state machine that has these `tables`.
    pub(crate) fn applied_in_file(
        &self,
        pages: &Pages,
        tables: &[Table],
    ) -> Result<BTreeMap<GroupId, Applied>, StoreError> {
        let Some(record) = self.layout.record_with(Role::Applied) else {
            return Ok(BTreeMap::new());
        };
        // The other tables may be large.
        let names = table_names(&record.table);
        let tables =
            Vec::from_iter(tables.iter().filter(|it| names.group(&it.name).is_some()).cloned());
        let (wider, groups) = Found::records_in(pages, &tables, self)?;
        let with_applied = |(id, stable)| Some((id, wider.applied(&stable)?));
        Ok(groups.into_iter().filter_map(with_applied).collect())
    }
}

impl Found {
    /// The records of each group in a file of the state machine, also those in its own tables.
    pub fn records_in(
        pages: &Pages,
        tables: &[Table],
        description: &RecordedLayout,
    ) -> Result<(RecordedLayout, BTreeMap<GroupId, StableMap>), StoreError> {
        let mut wider = description.clone();
        let LogLayout { log, records, .. } = &description.layout;
        for table in records.iter().map(|record| &record.table).chain([&log.table]) {
            if let Some(types) = types_in(tables, table) {
                wider.types.insert(table.clone(), types);
            }
        }
        let found = Found::by_description(pages, tables, &wider)?;
        Ok((wider, found.groups.into_iter().map(|(id, group)| (id, group.stable)).collect()))
    }

    /// Sorts the rows by `layout`. `recorded` has the tables of a converted log; their types are replaced
    /// with those in the file. Refuses a file without the table of the log, unless its node has only voted.
    pub fn read(
        pages: &Pages,
        tables: &[Table],
        layout: &LogLayout,
        recorded: Option<&BTreeMap<String, TableTypes>>,
    ) -> Result<(RecordedLayout, Found), StoreError> {
        let as_in_file = |(pattern, types): (&String, &TableTypes)| {
            (pattern.clone(), types_in(tables, pattern).unwrap_or_else(|| types.clone()))
        };
        let types = match recorded {
            Some(recorded) => recorded.iter().map(as_in_file).collect(),
            None => own_types(tables, layout),
        };
        let description = RecordedLayout::new(layout.clone(), types);
        if !description.types.contains_key(&layout.log.table) {
            if let Some(read) = Found::before_first_entry(pages, tables, description)? {
                return Ok(read);
            }
            let names: Vec<String> =
                tables.iter().take(8).map(|table| format!("{:?}", table.name)).collect();
            let names = names.join(", ");
            let wanted = shortened(&layout.log.table, VALUE_CHARS_MAX);
            return Err(refused(
                pages,
                format!(
                    "the layout expects the log in the table {wanted:?}, but the tables are {names}"
                ),
            ));
        }
        let found = Found::by_description(pages, tables, &description)?;
        Ok((description, found))
    }

    /// Reads the file of a node that has voted, but has not yet created its table of entries. `None` unless
    /// the section `[file]` knows every table of the file, and the file has a term but names no entry.
    fn before_first_entry(
        pages: &Pages,
        tables: &[Table],
        description: RecordedLayout,
    ) -> Result<Option<(RecordedLayout, Found)>, StoreError> {
        let RecordedLayout { layout, mut types, .. } = description;
        let mut declared = layout.file.as_ref().map(|file| file.all_types()).unwrap_or_default();
        let knows_all = tables.iter().all(|table| declared.contains_key(&table.name));
        let Some(log_types) = declared.remove(&layout.log.table).filter(|_| knows_all) else {
            return Ok(None);
        };
        types.insert(layout.log.table.clone(), log_types);
        let description = RecordedLayout::new(layout, types);
        let found = Found::by_description(pages, tables, &description)?;
        let has_only_voted = |group: &Group| {
            let records = description.records(&group.stable);
            let names_entry = |role| records.number(role).is_some_and(|index| index > 0);
            records.number(Role::CurrentTerm).is_some()
                && ![Role::Commit, Role::Purged, Role::Snapshot].into_iter().any(names_entry)
        };
        let is_before_first_entry = found.groups.values().all(has_only_voted);
        Ok(is_before_first_entry.then_some((description, found)))
    }

    /// Like [`Found::read`], for a file that may lack any of the tables.
    pub fn by_description(
        pages: &Pages,
        tables: &[Table],
        description: &RecordedLayout,
    ) -> Result<Found, StoreError> {
        let mut found = Found::default();
        for table in tables {
            let Some(name) = description.pattern_of(table) else {
                found.others.push((table.name.clone(), table.definition.rows));
                continue;
            };
            let faults_before = found.faults.len();
            let count = found.add_table(pages, description, name, table)?;
            let left = table.definition.rows.saturating_sub(count);
            // After damage, the rows that are left may be unreadable records of the layout.
            if left > 0 && found.faults.len() == faults_before {
                found.others.push((table.name.clone(), left));
            }
            found.own.push(table.clone());
        }
        if found.groups.is_empty() {
            found.groups.insert(GroupId::Unnamed, Group::default());
        }
        Ok(found)
    }

    /// Adds the entries and records of `table`, which the layout calls `name`. Returns their number.
    fn add_table(
        &mut self,
        pages: &Pages,
        description: &RecordedLayout,
        name: &str,
        table: &Table,
    ) -> Result<u64, StoreError> {
        let pattern = |key: &str, is_log: bool| {
            let pattern = KeyPattern::new(key, &TableTypes::of(table).key.parsed());
            pattern.filter(|pattern| pattern.has_index() == is_log).ok_or_else(|| {
                let wanted = if is_log { "with" } else { "without" };
                let key = shortened(key, VALUE_CHARS_MAX);
                refused(pages, format!("the layout has the key {key:?} for {}; expected a key of that type {wanted} {{index}}", table.describe()))
            })
        };
        let in_name = table_names(name).group(&table.name).unwrap_or_default();
        let layout = &description.layout;
        let mut keys = Vec::new();
        let mut count = 0;
        for record in layout.records.iter().filter(|record| record.table == name) {
            let key = pattern(&record.key, false)?;
            count += self.add_records(pages, table, &in_name, record, &key)?;
            keys.push(key);
        }
        refuse_other_order(pages, table, &keys)?;
        if layout.log.table != name {
            return Ok(count);
        }
        let log = Arc::new(LogTable::new(table, pattern(&layout.log.key, true)?, keys));
        self.logs.push((in_name.clone(), Arc::clone(&log)));
        if !log.key.has_group() {
            self.groups.entry(in_name.clone()).or_default();
        }
        let (spans, has_hidden_rows) = log.spans(pages)?;
        for (in_key, span) in spans {
            if !log.key.is_ordered() && !span.is_dense() {
                let what = format!(
                    "the keys of {} are not in the order of their numbers, and most numbers between them are missing",
                    table.describe()
                );
                return Err(refused(pages, what));
            }
            let group = if log.key.has_group() { in_key } else { in_name.clone() };
            let rows = GroupRows { log: Arc::clone(&log), group: group.clone(), span };
            self.groups.entry(group).or_default().rows = Some(rows);
            count += span.rows;
        }
        // The rows of a damaged page are not known to be another program's.
        Ok(if has_hidden_rows { table.definition.rows } else { count })
    }

    /// Adds the rows of one record, of which each group has one. Returns their number. `in_name` is the
    /// group in the name of the table.
    fn add_records(
        &mut self,
        pages: &Pages,
        table: &Table,
        in_name: &GroupId,
        record: &Record,
        pattern: &KeyPattern,
    ) -> Result<u64, StoreError> {
        let of = pattern.key_type();
        let mut walk = table.walk(pages, CONF_PAGE_NAME);
        // If the record has only one key, and the order of the keys is known, the walk can go straight to it.
        let mut only_key = None;
        if !pattern.has_group()
            && of.has_known_order()
            && let Some(key) = pattern.write(in_name, None)
        {
            walk = seek(walk, pattern, key.clone());
            only_key = Some(key);
        }
        let value_type = TableTypes::of(table).value.parsed();
        let mut count = 0;
        let faults = visit_rows(walk, |leaf, row| {
            if let Some(key) = pattern.read(leaf.key(row)) {
                let stored = leaf.value(row);
                let content = value_type.content(&stored).and_then(|range| stored.get(range));
                let group =
                    self.groups.entry(key.group.map_or_else(|| in_name.clone(), KeyGroup::id));
                let value = StableValue::bytes(content.unwrap_or(&stored));
                group.or_default().stable.insert(record.stable_key(), value);
                count += 1;
            }
            let is_past =
                only_key.as_ref().is_some_and(|key| of.compare(leaf.key(row), key).is_ge());
            stop_if(is_past || self.groups.len() > GROUPS_MAX)
        })?;
        // Each record of a table walks the same pages, but a damaged page is reported once.
        for fault in faults {
            if self.faults.iter().rev().take(RECORDS_MAX).all(|known| known.place != fault.place) {
                self.faults.push(fault);
            }
        }
        if self.groups.len() > GROUPS_MAX { Err(too_many_groups(pages)) } else { Ok(count) }
    }
}
