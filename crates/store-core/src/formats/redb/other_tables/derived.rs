//! Finds the data that an application may derive from its log, such as a byte count or a table of terms.
//! No value shows that, so raftlog asks about each unknown row beside the vote that has stayed as it was,
//! and about each table that ends where the old log has ended.

use std::collections::BTreeSet;

use crate::api::StoreError;
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::other_tables::applied::{Row, first_rows, is_small};
use crate::formats::redb::other_tables::{StateFile, origin_of};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words, topic};
use raftlog_model::{GroupId, LogState};

/// Only so many groups are compared with the other tables.
pub(crate) const COMPARED_GROUPS_MAX: usize = 64;
/// A table with more rows beside the vote holds the data of the state machine.
pub(super) const UNKNOWN_ROWS_MAX: usize = 64;
/// A purge mark or a counter is no longer than this. A state machine in one row is.
const RECORD_BYTES_MAX: usize = 64;

/// What the file of a state machine has outside the tables of the log.
#[derive(Default)]
pub(crate) struct OtherData {
    /// The rows of the small tables.
    pub rows: Vec<Row>,
    /// The records beside the vote that neither a layout nor their name explains.
    pub(super) unknown: Vec<UnknownRecord>,
    pub(super) numbered_tables: Vec<NumberedTable>,
}

pub(super) struct UnknownRecord {
    /// `TABLE/KEY`, or the name of a table that holds only this record.
    pub name: Vec<u8>,
    pub value: Vec<u8>,
}

/// A table whose keys are numbers.
pub(super) struct NumberedTable {
    pub name: String,
    first: u64,
    last: u64,
}

/// The key of the vote in a store that gives each record a table of its own.
pub(in crate::formats::redb) enum SoleKey {
    Group,
    Fixed(Vec<u8>),
}

impl OtherData {
    /// Reads `file` for a log with these `groups`, one of which has this `state` in redb.
    pub(crate) fn read(
        file: &StateFile,
        state: &LogState,
        groups: &[GroupId],
    ) -> Result<OtherData, StoreError> {
        let mut data = OtherData::default();
        let groups =
            &BTreeSet::from_iter(groups.iter().filter_map(GroupId::name).map(str::as_bytes));
        if let Some(description) = RecordedLayout::of(state) {
            let sole_key = description.sole_key_of_vote();
            for table in &file.tables {
                let is_of_log = description.has_row(table, false);
                if file.rows_outside_log(table) == 0 && description.has_table(table) {
                    continue;
                }
                let mut rows = data.add_table(file, table, &is_of_log)?;
                if description.has_record_of_log_in(&table.name) {
                    rows.retain(|row| description.is_beside_vote(&table.name, &row.key));
                    data.add_rows_beside_vote(file, table, &rows);
                } else if !description.has_table(table) {
                    data.add_table_like_vote(&rows, sole_key.as_ref(), groups);
                }
            }
        } else if let Some((schema, layout)) = origin_of(state) {
            let mut sole_key = layout.confs.iter().find_map(|records| match records.key {
                KeyForm::Group => Some(SoleKey::Group),
                KeyForm::Unit => Some(SoleKey::Fixed(Vec::new())),
                _ => None,
            });
            // The source of a known project shows what its other tables are.
            if schema.known {
                sole_key = None;
            }
            for table in &file.tables {
                let mut names = layout.confs.iter().map(|it| &it.names).chain([&layout.logs.names]);
                if names.all(|names| names.group(&table.name).is_none()) {
                    let rows = data.add_table(file, table, &|_| false)?;
                    data.add_table_like_vote(&rows, sole_key.as_ref(), groups);
                }
            }
        }
        Ok(data)
    }

    /// Adds the rows of `table` if it is small, and its ends if it is numbered. Returns its first rows.
    fn add_table(
        &mut self,
        file: &StateFile,
        table: &Table,
        is_of_log: &dyn Fn(&[u8]) -> bool,
    ) -> Result<Vec<Row>, StoreError> {
        if table.definition.is_multimap {
            return Ok(Vec::new());
        }
        self.numbered_tables.extend(NumberedTable::read(file, table, is_of_log)?);
        let count = file.rows_outside_log(table);
        let is_small = is_small(table, count);
        // The search for other rows would read all entries of a large table.
        if !is_small && is_of_log(&first_key(file, table)?.unwrap_or_default()) {
            return Ok(Vec::new());
        }
        let rows = first_rows(&file.pages, table, count, is_of_log)?;
        if is_small {
            self.rows.extend(rows.iter().cloned());
            self.add_numbers_named_for_log(&rows);
        }
        Ok(rows)
    }

    /// A number such as `stats/log_bytes` is derived from the log wherever it is.
    fn add_numbers_named_for_log(&mut self, rows: &[Row]) {
        for row in rows.iter().filter(|row| row.is_lone_number()) {
            let name = row.name();
            if Words::of(&row.key).says_log()
                && !is_independent_of_log(&name)
                && let Some(value) = row.value.clone()
            {
                self.unknown.push(UnknownRecord { name, value });
            }
        }
    }

    fn add_rows_beside_vote(&mut self, file: &StateFile, table: &Table, rows: &[Row]) {
        let unknown = Vec::from_iter(rows.iter().filter(|row| !is_independent_of_log(&row.key)));
        if unknown.len() > UNKNOWN_ROWS_MAX || !is_small(table, file.rows_outside_log(table)) {
            return;
        }
        for row in unknown {
            if let Some(value) = row.value.clone() {
                self.unknown.push(UnknownRecord { name: row.name(), value });
            }
        }
    }

    /// Where the vote has a table of its own, each table with the same keys is a record beside the vote.
    fn add_table_like_vote(
        &mut self,
        rows: &[Row],
        vote: Option<&SoleKey>,
        groups: &BTreeSet<&[u8]>,
    ) {
        let has_same_keys = match (vote, rows) {
            (Some(SoleKey::Fixed(key)), [row]) => row.key == *key,
            (Some(SoleKey::Group), _) => mostly_name_groups(rows, groups),
            _ => false,
        };
        if !has_same_keys {
            return;
        }
        for row in rows.iter().take(UNKNOWN_ROWS_MAX) {
            if let Some(value) = row.value.clone()
                && value.len() <= RECORD_BYTES_MAX
                && !is_independent_of_log(row.table.as_bytes())
                && !is_word(&value)
            {
                self.unknown.push(UnknownRecord { name: row.table.clone().into_bytes(), value });
            }
        }
    }
}

/// A status such as `active` holds no index and no count. Four letters may be a checksum by chance.
fn is_word(value: &[u8]) -> bool {
    value.len() > 4 && value.iter().all(u8::is_ascii_alphabetic)
}

/// Whether most keys of `rows` are among the `names` of the groups. The others may be those of removed groups.
fn mostly_name_groups(rows: &[Row], names: &BTreeSet<&[u8]>) -> bool {
    let names_group = |row: &&Row| {
        let number = <[u8; 8]>::try_from(&row.key[..]).map(u64::from_be_bytes);
        names.contains(&row.key[..])
            || number.is_ok_and(|number| names.contains(number.to_string().as_bytes()))
    };
    rows.iter().filter(names_group).count() * 2 >= rows.len()
}

fn first_key(file: &StateFile, table: &Table) -> Result<Option<Vec<u8>>, StoreError> {
    let walk = table.walk(&file.pages, "a page of another table");
    walk.find_leaf(|leaf| (leaf.row_count() > 0).then(|| leaf.key(0).to_vec()))
}

fn last_key(file: &StateFile, table: &Table) -> Result<Option<Vec<u8>>, StoreError> {
    let walk = table.walk(&file.pages, "a page of another table");
    walk.backwards()
        .find_leaf(|leaf: &Leaf| Some(leaf.key(leaf.row_count().checked_sub(1)?).to_vec()))
}

/// The number in `key`, after that of a group.
fn number_in(table: &Table, key: &[u8]) -> Option<u64> {
    let bytes = *key.last_chunk()?;
    match (KeyForm::of(table), key.len()) {
        (Some(KeyForm::U64 | KeyForm::Pair), _) => Some(u64::from_le_bytes(bytes)),
        (_, 8 | 16) if matches!(TableTypes::of(table).key.parsed(), Type::Bytes(_)) => {
            Some(u64::from_be_bytes(bytes))
        }
        _ => None,
    }
}

impl NumberedTable {
    /// `None` if the first or the last key of `table` is no number, or is part of the log.
    fn read(
        file: &StateFile,
        table: &Table,
        is_of_log: &dyn Fn(&[u8]) -> bool,
    ) -> Result<Option<NumberedTable>, StoreError> {
        // The table of an empty log is empty too, and then only its name can tell.
        if table.definition.rows == 0 {
            return Ok(Some(NumberedTable { name: table.name.clone(), first: 0, last: 0 }));
        }
        let number = |key: Vec<u8>| if is_of_log(&key) { None } else { number_in(table, &key) };
        let Some(first) = first_key(file, table)?.and_then(number) else { return Ok(None) };
        let last = last_key(file, table)?.and_then(number);
        Ok(last.map(|last| NumberedTable { name: table.name.clone(), first, last }))
    }

    /// Whether the table may have a row for each entry, or for each term, of a log with the `old` ends, and
    /// has not followed that log.
    pub(super) fn may_be_derived(&self, old: (u64, u64)) -> bool {
        let (first, last) = old;
        let name = Words::of(self.name.as_bytes());
        let is_of_terms = name.has(&["term", "terms"]) && self.last <= last;
        let has_each_entry = self.first <= first && self.last == last && first < last;
        let is_of_state_machine =
            matches!(topic(&self.name), Some(Topic::Applied | Topic::Snapshot));
        !is_of_state_machine && (is_of_terms || has_each_entry)
    }
}

/// Whether the row with this `name` has the id of a node, which may be equal to any index.
pub(super) fn is_node_id(name: &[u8]) -> bool {
    let words = Words::of(name);
    words.is("nodeid") || words.is("serverid")
}

/// Whether the `name` of a row shows that no log changes its value: it is an id, a version, or a record of
/// the state machine.
pub(crate) fn is_independent_of_log(name: &[u8]) -> bool {
    let words = Words::of(name);
    match words.topic() {
        // `entries_since_snapshot` counts entries.
        _ if words.has(&["since"]) => false,
        Some(Topic::Other | Topic::Applied | Topic::Snapshot) => true,
        None | Some(Topic::State) => {
            let is_id = words.has(&["id", "identity", "uuid", "magic", "addr", "address"])
                || words.is("nodeid");
            is_id && !words.says_log() && !words.says_end()
        }
        Some(_) => false,
    }
}
