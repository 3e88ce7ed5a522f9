//! Turns the entries and records of a described log into the rows of its tables.

use crate::formats::redb::described::key::KeyPattern;
use crate::formats::redb::described::recorded::{RecordedLayout, table_names};
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::write::{TargetTable, Transaction};
use raftlog_model::{EntryRef, GroupId, LogState};

/// Writes one group. Each error is a line that says what the tables cannot hold.
pub struct Writer {
    group: GroupId,
    table: TargetTable,
    key: KeyPattern,
    value: Type,
}

fn no_place(group: &GroupId) -> String {
    format!("the layout has no place for {}", crate::api::describe_group(group))
}

/// The table that the layout calls `pattern`. `{group}` in its name stands for `group`.
fn table(pattern: &str, types: &TableTypes, group: &GroupId) -> Option<TargetTable> {
    let names = table_names(pattern);
    let name = names.table(&GroupId::Unnamed).or_else(|| names.table(group))?;
    Some(TargetTable::exact(name, types))
}

/// Whether rows with this `key` in this `table` can belong to `group`: a named group needs its name in the
/// table or in the key, and the unnamed group has no name to put there.
fn suits(table: &str, key: &KeyPattern, group: &GroupId) -> bool {
    let names_group = key.has_group() || table_names(table).around.is_some();
    names_group == group.name().is_some()
}

/// Adds the tables and the records of a group to `transaction`.
fn add_records(
    group: &GroupId,
    state: &LogState,
    description: &RecordedLayout,
    transaction: &mut Transaction,
) -> Result<(), String> {
    // A removed group has only rows of the state machine. It gets no empty tables of its own, because the
    // application may find its groups by their tables.
    let is_removed = group.name().is_some()
        && state.bounds.is_none()
        && !state.stable.is_empty()
        && !state.stable.keys().any(|key| description.is_log_key(key));
    for (name, types) in &description.types {
        let records = description.layout.records.iter().filter(|record| record.table == *name);
        if is_removed
            && table_names(name).around.is_some()
            && !records.clone().any(|record| record.is_in(&state.stable))
        {
            continue;
        }
        let Some(target) = table(name, types, group) else { continue };
        transaction.begin_table(target);
        for record in records {
            let Some(value) = record.bytes_in(&state.stable) else { continue };
            let key = description
                .key_pattern(name, &record.key)
                .filter(|pattern| suits(name, pattern, group))
                .and_then(|pattern| pattern.write(group, None))
                .ok_or_else(|| no_place(group))?;
            let stored = types.value.parsed().stored(value).ok_or_else(|| {
                format!(
                    "the {} is not a valid value of the type {}",
                    record.words(),
                    types.value.name
                )
            })?;
            transaction.values.extend_from_slice(&stored);
            transaction.add_key(&key);
        }
    }
    Ok(())
}

impl Writer {
    /// Adds the tables and the records of a group to `transaction`, and returns the writer of its entries.
    pub fn begin(
        group: &GroupId,
        state: &LogState,
        description: &RecordedLayout,
        transaction: &mut Transaction,
    ) -> Result<Writer, String> {
        add_records(group, state, description, transaction)?;
        let layout = &description.layout;
        let log = &layout.log;
        let found =
            description.types.get(&log.table).zip(description.key_pattern(&log.table, &log.key));
        let is_empty = state.bounds.is_none();
        let found = found.filter(|(_, key)| is_empty || suits(&log.table, key, group));
        let (types, key) = found.ok_or_else(|| no_place(group))?;
        // A node without groups has no table for entries, and only an entry would create this one.
        let unused = (is_empty && group.name().is_none())
            .then(|| TargetTable::exact(log.table.clone(), types));
        let mut table =
            table(&log.table, types, group).or(unused).ok_or_else(|| no_place(group))?;
        // Records, other groups and the state machine may have higher keys in the same table.
        let is_alone = layout.records.iter().all(|record| record.table != log.table);
        table.is_appended = is_alone && !key.has_group() && key.is_ordered();
        if !table.is_appended && !key.key_type().has_known_order() {
            let table = &table.name;
            let name = &types.key.name;
            return Err(format!(
                "only the application knows the order of the keys of type {name} in {table:?}"
            ));
        }
        Ok(Writer { group: group.clone(), table, key, value: types.value.parsed() })
    }

    /// Makes the entries go in by their keys, because the table already has other rows.
    pub fn share_table(&mut self, is_shared: impl Fn(&str) -> bool) {
        self.table.is_appended &= !is_shared(&self.table.name);
    }

    pub fn put(&self, entry: &EntryRef<'_>, transaction: &mut Transaction) -> Result<(), String> {
        let index = entry.index;
        let key = self.key.write(&self.group, Some(index));
        let key =
            key.ok_or_else(|| format!("the keys of the log table cannot hold the index {index}"))?;
        let stored = self.value.stored(entry.payload_bytes());
        let stored = stored
            .ok_or_else(|| format!("entry {index} is not a valid value of the log table's type"))?;
        transaction.continue_table(&self.table);
        transaction.values.extend_from_slice(&stored);
        transaction.add_key(&key);
        Ok(())
    }
}
