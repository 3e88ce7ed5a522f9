//! What a file of the state machine adds to a log that is read by a layout.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::{Store, StoreError};
use crate::formats::redb::described::{Found, RecordedLayout};
use crate::formats::redb::other_tables::intact::CopiedTable;
use crate::formats::redb::other_tables::join::name_taken;
use crate::formats::redb::other_tables::kept::KeptTables;
use crate::formats::redb::other_tables::{Applied, Progress, RedbFile};
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::write::TargetSchema;
use raftlog_model::{GroupId, LogState, StableMap};

pub(super) struct DescribedJoin {
    /// The number of rows in the tables of the log that the layout does not name.
    shared_rows: u64,
    /// For each group, the records of the state machine in the tables of the log.
    keys: BTreeMap<GroupId, StableMap>,
    applied: BTreeMap<GroupId, Applied>,
}

impl DescribedJoin {
    /// Also returns the tables and rows that the log has no part in.
    pub(super) fn read(
        file: &RedbFile,
        description: &RecordedLayout,
        target: TargetSchema<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<(DescribedJoin, KeptTables), StoreError> {
        let (own, kept): (Vec<Table>, Vec<Table>) =
            file.tables.iter().cloned().partition(|table| description.has_table(table));
        if let Some(table) = kept.iter().find(|table| description.has_name(&table.name)) {
            return Err(name_taken(table, target));
        }
        let (mut shared, mut shared_rows) = (Vec::new(), 0);
        for table in &own {
            let has_known_order = TableTypes::of(table).key.parsed().has_known_order();
            // An imported store still has its entries, which a forecast must not read.
            if file.is_peeked && has_known_order && description.is_log_table(table) {
                continue;
            }
            let copied = CopiedTable::new(table, Some(description), false);
            match copied.count(&file.pages)? {
                0 => {}
                rows if has_known_order => {
                    shared.push(copied);
                    shared_rows += rows;
                }
                _ => {
                    let what = format!(
                        "{} mixes rows of the log with other rows, and only the application knows \
                         their order",
                        table.describe()
                    );
                    return Err(target.refused(what, "add the other rows to the layout as records"));
                }
            }
        }
        let found = Found::by_description(&file.pages, &own, description)?;
        let mut keys: BTreeMap<_, _> =
            found.groups.into_iter().map(|(id, group)| (id, group.stable)).collect();
        keys.values_mut().for_each(|stable| stable.retain(|key, _| !description.is_log_key(key)));
        let (wider, records) = Found::records_in(&file.pages, &file.tables, description)?;
        let applied =
            records.into_iter().filter_map(|(id, stable)| Some((id, wider.applied(&stable)?)));
        let kept = KeptTables::read(file, kept, shared, progress)?;
        Ok((DescribedJoin { shared_rows, keys, applied: applied.collect() }, kept))
    }

    pub(super) fn key_count(&self) -> u64 {
        self.shared_rows + self.keys.values().map(|stable| stable.len() as u64).sum::<u64>()
    }

    pub(super) fn applied(&self, group: &GroupId) -> Option<Applied> {
        self.applied.get(group).cloned()
    }

    /// The groups that `source` no longer has, each with the records that its state machine has left.
    pub(super) fn removed_groups(
        &self,
        source: &dyn Store,
    ) -> Result<BTreeMap<GroupId, LogState>, StoreError> {
        let mut removed = BTreeMap::new();
        let present = BTreeSet::from_iter(source.groups()?);
        let Some(first) = present.first() else { return Ok(removed) };
        let LogState { schema, note, .. } = source.state(first)?;
        let empty = LogState { schema, note, ..LogState::default() };
        for (group, keys) in &self.keys {
            if !keys.is_empty() && group.name().is_some() && !present.contains(group) {
                removed.insert(group.clone(), self.with_keys(group, empty.clone()));
            }
        }
        Ok(removed)
    }

    /// `state` with the records of the file, which may say where the log was purged.
    pub(super) fn with_keys(&self, group: &GroupId, mut state: LogState) -> LogState {
        if let Some((description, keys)) = RecordedLayout::of(&state).zip(self.keys.get(group)) {
            state.stable.extend(keys.clone());
            description.interpret(&mut state);
        }
        state
    }
}
