//! How far the state machine in a log's own file has applied that log.

use std::collections::BTreeMap;

use crate::api::{StoreError, indexes};
use crate::codec::ValueCodec;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::other_tables::RedbFile;
use crate::formats::redb::other_tables::keys::{Applied, applied, applied_in_row, claim_in_row};
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::is_for_records;
use raftlog_model::{Code, Finding, GroupId, LogState, Severity};

/// A table with more rows holds data, and is not searched for the last applied index.
const ROWS_MAX: u64 = 64;
/// The same limit for a table with a name such as `meta`.
const META_ROWS_MAX: u64 = 4096;
/// Larger values are no indexes.
const VALUE_BYTES_MAX: usize = 4096;

/// A row of a small table.
#[derive(Clone)]
pub struct Row {
    pub table: String,
    /// The key. A number is written in digits.
    pub key: Vec<u8>,
    /// `None` stands for a table without rows.
    pub value: Option<Vec<u8>>,
    /// How many rows the table has.
    pub table_rows: u64,
}

impl Row {
    /// `TABLE/KEY`, or the table alone.
    pub fn name(&self) -> Vec<u8> {
        let slash: &[u8] = if self.key.is_empty() { b"" } else { b"/" };
        [self.table.as_bytes(), slash, &self.key].concat()
    }

    /// Whether the table has so few rows that it looks like no state machine.
    pub(super) fn is_in_tiny_table(&self) -> bool {
        const TABLE_ROWS_MAX: u64 = 4;
        self.table_rows <= TABLE_ROWS_MAX
    }

    /// Whether these are one or two plain numbers in a tiny table.
    pub(super) fn is_lone_number(&self) -> bool {
        let is_number = |bytes: &[u8]| bytes.iter().filter(|byte| **byte == 0).count() >= 3;
        let value = self.value.as_deref().unwrap_or_default();
        self.is_in_tiny_table() && [8, 16].contains(&value.len()) && value.chunks(8).all(is_number)
    }

    pub(super) fn applied(&self, codec: ValueCodec) -> Option<Applied> {
        applied_in_row(&self.key, self.value.as_ref()?, codec)
    }
}

fn rows_max(table: &Table) -> u64 {
    if is_for_records(&table.name) { META_ROWS_MAX } else { ROWS_MAX }
}

/// Whether one of the `earlier` rows says that entries were applied, and its table in `file` does not.
pub(super) fn has_lost_claim(
    file: &RedbFile,
    earlier: &[Row],
    codec: ValueCodec,
) -> Result<bool, StoreError> {
    let Some(claim) = earlier.iter().find(|row| row.applied(codec).is_some()) else {
        return Ok(false);
    };
    let Some(table) = file.table(&claim.table) else { return Ok(true) };
    if table.definition.rows > rows_max(table) {
        return Ok(false);
    }
    let rows = rows_of_small_tables(&file.pages, [table], &|_, _| false)?;
    let mut claims =
        rows.iter().filter_map(|row| claim_in_row(&row.key, row.value.as_ref()?, codec));
    Ok(claims.next().is_none())
}

/// Whether a `table` with so many `rows` holds records, and not the data of a state machine.
pub(super) fn is_small(table: &Table, rows: u64) -> bool {
    rows <= rows_max(table) && !table.definition.is_multimap
}

/// The readable rows of the small tables, apart from those whose key `is_of_log` accepts.
pub(super) fn rows_of_small_tables<'t>(
    pages: &Pages,
    tables: impl IntoIterator<Item = &'t Table>,
    is_of_log: &dyn Fn(&Table, &[u8]) -> bool,
) -> Result<Vec<Row>, StoreError> {
    let mut found = Vec::new();
    for table in tables {
        let count = table.definition.rows;
        if is_small(table, count) {
            found.extend(first_rows(pages, table, count, &|key| is_of_log(table, key))?);
        }
    }
    Ok(found)
}

/// The readable ones of the `count` rows in `table` whose key `is_of_log` does not accept. A large table yields
/// only its first rows.
pub(super) fn first_rows(
    pages: &Pages,
    table: &Table,
    count: u64,
    is_of_log: &dyn Fn(&[u8]) -> bool,
) -> Result<Vec<Row>, StoreError> {
    let types = TableTypes::of(table);
    let key_type = types.key.parsed();
    let value_type = types.value.parsed();
    let row = |key, value| Row { table: table.name.clone(), key, value, table_rows: count };
    if count == 0 {
        return Ok(vec![row(Vec::new(), None)]);
    }
    let mut found = Vec::new();
    let mut rows_left = count.min(rows_max(table));
    let mut walk = table.walk(pages, "a page of another table");
    while rows_left > 0
        && let Some(visited) = walk.step()
    {
        let Visit::Leaf(leaf) = visited? else { continue };
        for at in (0..leaf.row_count()).filter(|at| !is_of_log(leaf.key(*at))) {
            rows_left = rows_left.saturating_sub(1);
            let stored = leaf.value(at);
            let value = value_type.content(&stored).and_then(|range| stored.get(range));
            if let Some(value) = value
                && value.len() <= VALUE_BYTES_MAX
            {
                found.push(row(readable_key(&key_type, leaf.key(at)), Some(value.to_vec())));
            }
        }
    }
    Ok(found)
}

fn readable_key(key_type: &Type, key: &[u8]) -> Vec<u8> {
    let Type::Unsigned(_) = key_type else { return key.to_vec() };
    let number = key.iter().rfold(0, |number: u128, byte| number << 8 | u128::from(*byte));
    number.to_string().into_bytes()
}

/// The warning for entries that were purged from the log with this `state`, although the state machine
/// in its keys or in these other `tables` has not applied them.
pub fn fault_if_behind(
    pages: &Pages,
    tables: &[Table],
    state: &LogState,
    codec: ValueCodec,
) -> Result<Option<Finding>, StoreError> {
    let Some(purged) = state.compacted.map(|id| id.index) else { return Ok(None) };
    let rows = rows_of_small_tables(pages, tables, &|_, _| false)?;
    let claims = rows.iter().filter_map(|row| row.applied(codec));
    let newest = claims.chain(applied(state)).max_by_key(|applied| applied.index);
    Ok(newest.and_then(|newest| {
        let applied = newest.index?;
        let message = format!(
            "{} records that the state machine has applied entries up to {applied}, but the log is \
             purged up to {purged}; neither applied nor in the log: {}.\nThe application starts \
             only if it first loads a snapshot",
            newest.key,
            indexes(applied.next()?.0, purged.0)?.words()
        );
        let (expected, found) = (format!("{purged} or more"), Some(applied.to_string()));
        let fault = Finding::expecting(Code::STATE_MISMATCH, message, expected, found);
        Some(fault.at(pages.place(0, 0)).as_severity(Severity::Warning))
    }))
}

/// The keys in which the file of a state machine records how far it has applied its logs.
pub(crate) struct AppliedKeys(Vec<(String, Applied)>);

impl AppliedKeys {
    pub(crate) fn read(file: &RedbFile, codec: ValueCodec) -> Result<AppliedKeys, StoreError> {
        let rows = rows_of_small_tables(&file.pages, &file.tables, &|_, _| false)?;
        let with_table = |row: Row| Some((row.table.clone(), row.applied(codec)?));
        Ok(AppliedKeys(rows.into_iter().filter_map(with_table).collect()))
    }

    /// The highest claim. One of several groups is specified by `group`, and has only the tables that are
    /// named after it.
    pub(crate) fn highest(&self, group: Option<&GroupId>) -> Option<&Applied> {
        let name = group.and_then(GroupId::name);
        let own = self.0.iter().filter(|(table, _)| name.is_none_or(|name| has_word(table, name)));
        own.map(|(_, applied)| applied).max_by_key(|applied| applied.index)
    }
}

/// The applied index of each group in the `file` of a state machine, if the layout of a group with this `state`
/// has a field for it.
pub(crate) fn applied_by_layout(
    file: &RedbFile,
    state: &LogState,
) -> Result<BTreeMap<GroupId, Applied>, StoreError> {
    let Some(description) = RecordedLayout::of(state) else { return Ok(BTreeMap::new()) };
    description.applied_in_file(&file.pages, &file.tables)
}

/// Whether `word` is in `name`, and not as a part of a longer word or number.
fn has_word(name: &str, word: &str) -> bool {
    name.match_indices(word).any(|(start, _)| {
        let (before, rest) = name.split_at(start);
        let (_, after) = rest.split_at(word.len());
        !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
    })
}
