//! Assigns each table of a redb file its role (entries, records such as term and vote, or neither)
//! and its group, according to the table names and types of a schema.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use crate::api::StoreError;
use crate::codec::ValueCodec;
use crate::formats::redb::layout::{KeyForm, Layout, RecordTables, ValueForm};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::{Pages, Walk};
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use raftlog_model::{GroupId, LogIndex};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRole {
    /// Whether the table holds entries. Otherwise it holds votes and other records.
    pub is_log: bool,
    /// The group of the table. `None` if several groups share the table; its keys then contain
    /// group numbers.
    pub group: Option<GroupId>,
    /// How keys encode the entry index. `None` for a record table or a shared table.
    pub key: Option<KeyForm>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableRoles {
    /// The roles by table name. `None` if the log has not been looked for yet.
    known: Option<BTreeMap<String, TableRole>>,
}

impl TableRoles {
    pub fn known(roles: BTreeMap<String, TableRole>) -> TableRoles {
        TableRoles { known: Some(roles) }
    }

    /// The role of the table `name`. If the roles are not known yet, it is the role that this name
    /// has in the default schema.
    pub fn of(&self, name: &str) -> Option<TableRole> {
        if let Some(known) = &self.known {
            return known.get(name).cloned();
        }
        let layout = &schemas::default().layout;
        let log_group = layout.logs.names.group(name);
        let is_log = log_group.is_some();
        let group = log_group.or_else(|| layout.confs.first()?.names.group(name))?;
        Some(TableRole { is_log, group: Some(group), key: None })
    }
}

/// The table with the entries of one group.
#[derive(Clone, Debug)]
pub struct GroupLog {
    pub table: Table,
    pub key: KeyForm,
    pub value: ValueForm,
    /// The group number, if several groups share the table.
    pub group_number: Option<u64>,
    pub codec: ValueCodec,
    /// The lowest index that the programs with this schema write.
    pub index_usual_min: LogIndex,
}

impl GroupLog {
    pub fn walk<'p>(&self, pages: &'p Pages) -> Walk<'p> {
        self.table.walk(pages, LOG_PAGE_NAME)
    }

    /// Where the encoded entry of a row is in a leaf; `None` if the value does not fit its type.
    #[inline(always)]
    pub fn value_range(&self, leaf: &Leaf, row: usize) -> Option<Range<usize>> {
        let stored = leaf.value_range(row)?;
        let content = self.value.content(leaf.buffer().get(stored.clone())?)?;
        Some(stored.start + content.start..stored.start + content.end)
    }

    /// The encoded entry of a row.
    pub fn value<'l>(&self, leaf: &'l Leaf, row: usize) -> Option<&'l [u8]> {
        leaf.buffer().get(self.value_range(leaf, row)?)
    }
}

#[derive(Clone, Debug, Default)]
pub struct GroupTables {
    pub log: Option<GroupLog>,
    /// The tables with the vote and other records.
    pub record_tables: Vec<(RecordTables, Table)>,
}

/// The tables of a file, by group and role.
#[derive(Clone)]
pub struct AssignedTables {
    pub schema: &'static Schema,
    pub layout: Layout,
    pub groups: BTreeMap<GroupId, GroupTables>,
    /// Tables that belong to no log.
    pub others: Vec<Table>,
    /// Tables whose name matches this schema but whose types do not. They may belong to another
    /// schema.
    pub wrong_types: Vec<Table>,
    /// Another encoding that fits the log as well as that of `schema`.
    pub look_alike: Option<ValueCodec>,
}

impl AssignedTables {
    /// Finds the role of each table in `layout`. Both the name and the types must match.
    pub fn new(schema: &'static Schema, layout: Layout, tables: &[Table]) -> AssignedTables {
        let (groups, others, wrong_types) = Default::default();
        let mut assigned =
            AssignedTables { schema, layout, groups, others, wrong_types, look_alike: None };
        for table in tables {
            assigned.assign(table);
        }
        assigned
    }

    fn assign(&mut self, table: &Table) {
        let logs = &self.layout.logs;
        let log_group = logs.names.group(&table.name);
        let has_log_types = has_types(table, logs.value, |key| key == logs.key);
        if let Some(group) = log_group.clone().filter(|_| has_log_types) {
            let log = GroupLog {
                table: table.clone(),
                key: logs.key,
                value: logs.value,
                group_number: None,
                codec: self.schema.codec,
                index_usual_min: LogIndex(self.schema.profile.index_usual_min),
            };
            self.groups.entry(group).or_default().log = Some(log);
            return;
        }
        let record_tables = self.layout.confs.iter().enumerate();
        let mut named = record_tables
            .filter_map(|(at, records)| Some((at, records, records.names.group(&table.name)?)));
        match named.next() {
            Some((at, records, group))
                if has_types(table, records.value, |key| key.is_like(records.key)) =>
            {
                let key = KeyForm::of(table).unwrap_or(records.key);
                let records = RecordTables { key, ..records.clone() };
                // redb treats text and bytes as different types. The layout remembers the type that
                // was read, so that a copy of the log gets the same type.
                if let Some(in_layout) = self.layout.confs.to_mut().get_mut(at) {
                    in_layout.key = key;
                }
                self.groups.entry(group).or_default().record_tables.push((records, table.clone()));
            }
            Some(_) => self.wrong_types.push(table.clone()),
            None if log_group.is_some() => self.wrong_types.push(table.clone()),
            None => self.others.push(table.clone()),
        }
    }

    /// Reads the same tables in another encoding.
    pub fn set_codec(&mut self, codec: ValueCodec) {
        self.schema = schemas::of_codec(codec);
        let logs = self.groups.values_mut().filter_map(|tables| tables.log.as_mut());
        logs.for_each(|log| log.codec = codec);
    }

    /// A sentence for the operator, if another encoding fits the log as well.
    pub fn encoding_doubt(&self) -> Option<String> {
        let (own, other) = (self.schema.codec.as_str(), self.look_alike?.as_str());
        Some(format!(
            "the log is too short to distinguish {own} from {other}, and is read as {own}; if the \
             application uses {other}, add --redb-codec {other}"
        ))
    }

    /// Creates a group for each of `numbers`, the group numbers found in the keys of shared tables.
    /// If the groups share the log table, then any record table whose keys contain no group number
    /// is moved to the tables that belong to no log.
    pub fn split_groups(&mut self, numbers: &BTreeSet<u64>) {
        let Some(GroupTables { log, record_tables }) = self.groups.remove(&GroupId::Unnamed) else {
            return;
        };
        let (shared, unshared): (Vec<_>, Vec<_>) =
            record_tables.into_iter().partition(|(records, _)| records.key.contains_group());
        let is_log_shared = self.is_log_shared();
        if is_log_shared {
            self.others.extend(unshared.into_iter().map(|(_, table)| table));
            self.layout.confs.to_mut().retain(|records| records.key.contains_group());
        } else if log.is_some() || !unshared.is_empty() {
            let unnamed = GroupTables { log: log.clone(), record_tables: unshared };
            self.groups.insert(GroupId::Unnamed, unnamed);
        }
        for number in numbers {
            let tables = self.groups.entry(GroupId::named(&number.to_string())).or_default();
            if is_log_shared {
                tables.log = log.clone();
                tables.log.iter_mut().for_each(|log| log.group_number = Some(*number));
            }
            tables.record_tables.extend(shared.iter().cloned());
        }
    }

    /// Whether one table, keyed by (group, index), holds the entries of all groups.
    fn is_log_shared(&self) -> bool {
        self.layout.logs.key == KeyForm::Pair
    }

    /// Whether the keys of any table contain group numbers.
    pub fn has_shared_tables(&self) -> bool {
        let unnamed = self.groups.get(&GroupId::Unnamed);
        let mut record_tables = unnamed.iter().flat_map(|tables| &tables.record_tables);
        self.is_log_shared() || record_tables.any(|(records, _)| records.key.contains_group())
    }

    /// Names and row counts of the tables that belong to no log.
    pub fn other_contents(&self) -> Vec<(String, u64)> {
        let others = self.others.iter().chain(&self.wrong_types);
        others.map(|table| (table.name.clone(), table.definition.rows)).collect()
    }

    pub fn logs(&self) -> impl Iterator<Item = (&GroupId, &GroupLog)> {
        self.groups.iter().filter_map(|(group, tables)| Some((group, tables.log.as_ref()?)))
    }

    pub fn roles(&self) -> TableRoles {
        let mut known = BTreeMap::new();
        for (group, tables) in &self.groups {
            for (records, table) in &tables.record_tables {
                let group = (!records.key.contains_group()).then(|| group.clone());
                known.insert(table.name.clone(), TableRole { is_log: false, group, key: None });
            }
            if let Some(log) = &tables.log {
                let group = log.group_number.is_none().then(|| group.clone());
                let key = group.as_ref().map(|_| log.key);
                known.insert(log.table.name.clone(), TableRole { is_log: true, group, key });
            }
        }
        TableRoles::known(known)
    }

    /// Every table that is part of a log.
    pub fn tables(&self) -> impl Iterator<Item = &Table> {
        self.groups.values().flat_map(|group| {
            let log = group.log.iter().map(|log| &log.table);
            log.chain(group.record_tables.iter().map(|(_, table)| table))
        })
    }
}

/// Whether a table's value type is `value` and its key type satisfies `fits_key`.
fn has_types(table: &Table, value: ValueForm, fits_key: impl Fn(KeyForm) -> bool) -> bool {
    !table.definition.is_multimap
        && ValueForm::of(table) == Some(value)
        && KeyForm::of(table).is_some_and(fits_key)
}

/// The error for a file in which no table was found to be a Raft log. It lists the tables.
pub fn log_not_found_error(path: &Path, tables: &[Table]) -> StoreError {
    let reason = match tables {
        [] => "a redb database with no tables",
        _ => "a redb database in which raftlog finds no Raft log",
    };
    let seen = tables.iter().map(Table::describe).collect();
    StoreError::NotFound { path: path.to_owned(), reason: reason.to_owned(), seen }
}
