//! Finds the data that an application may derive from its log, such as a byte count or a table of terms.
//! No value shows that, so raftlog asks about each unknown row beside the vote that has stayed as it was,
//! and about each table that ends where the old log has ended.

use crate::api::StoreError;
use crate::formats::redb::other_tables::RedbFile;
use crate::formats::redb::other_tables::applied::{Row, rows_of_small_tables};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words, topic};

/// Only so many groups are compared with the other tables.
pub(crate) const COMPARED_GROUPS_MAX: usize = 64;
/// A table with more rows beside the vote holds the data of the state machine.
pub(super) const UNKNOWN_ROWS_MAX: usize = 64;

/// What the file of a state machine has outside the tables of the log.
#[derive(Default)]
pub(crate) struct OtherData {
    pub(super) rows: Vec<Row>,
    pub(super) numbered_tables: Vec<NumberedTable>,
}

/// A table whose keys are numbers.
pub(super) struct NumberedTable {
    pub name: String,
    first: u64,
    last: u64,
}

impl OtherData {
    /// Reads those `tables` of `file`, without the rows that `is_of_log` accepts.
    pub(crate) fn read(
        file: &RedbFile,
        tables: &[&Table],
        is_of_log: &dyn Fn(&Table, &[u8]) -> bool,
    ) -> Result<OtherData, StoreError> {
        let rows = rows_of_small_tables(&file.pages, tables.iter().copied(), is_of_log)?;
        let mut numbered_tables = Vec::new();
        for table in tables.iter().filter(|table| !table.definition.is_multimap) {
            let walk = || table.walk(&file.pages, "a page of another table");
            let last_key = |leaf: &Leaf| Some(leaf.key(leaf.row_count().checked_sub(1)?).to_vec());
            let first =
                walk().find_leaf(|leaf| (leaf.row_count() > 0).then(|| leaf.key(0).to_vec()))?;
            let last = walk().backwards().find_leaf(last_key)?;
            let number = |key: Vec<u8>| number_in(table, &key).filter(|_| !is_of_log(table, &key));
            if let (Some(first), Some(last)) = (first.and_then(number), last.and_then(number)) {
                numbered_tables.push(NumberedTable { name: table.name.clone(), first, last });
            }
        }
        Ok(OtherData { rows, numbered_tables })
    }
}

fn number_in(table: &Table, key: &[u8]) -> Option<u64> {
    let bytes = key.try_into().ok()?;
    match TableTypes::of(table).key.parsed() {
        Type::Unsigned(_) => Some(u64::from_le_bytes(bytes)),
        Type::Bytes(_) => Some(u64::from_be_bytes(bytes)),
        _ => None,
    }
}

impl NumberedTable {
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
