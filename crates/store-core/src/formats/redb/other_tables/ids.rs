//! Finds the rows in which an application keeps the id of its node or of its cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::StoreError;
use crate::formats::redb::other_tables::RedbFile;
use crate::formats::redb::other_tables::applied::rows_of_small_tables;
use crate::formats::redb::words::{Words, is_for_records};
use raftlog_model::LogState;

/// The values that were found, by the name of their key.
type Ids = BTreeMap<String, BTreeSet<Vec<u8>>>;

pub(crate) fn add_ids_of_state(state: &LogState, ids: &mut Ids) {
    for (key, value) in &state.stable {
        // A stable key may begin with the name of its table.
        let name = key.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        add(name, &value.bytes, ids);
    }
}

pub(crate) fn add_ids_of_file(file: &RedbFile, ids: &mut Ids) -> Result<(), StoreError> {
    for row in rows_of_small_tables(&file.pages, &file.tables, &|_, _| false)? {
        // Any other table may hold the data of users, who choose their own keys.
        if let Some(value) = &row.value
            && (is_for_records(&row.table) || row.is_in_tiny_table())
        {
            add(&row.key, value, ids);
        }
    }
    Ok(())
}

fn add(key: &[u8], value: &[u8], ids: &mut Ids) {
    if Words::of(key).names_own_id() {
        ids.entry(key.escape_ascii().to_string()).or_default().insert(value.to_vec());
    }
}
