//! Finds a log in exactly the tables that a FastLog records, without a search.

use std::collections::BTreeSet;

use super::split_groups;
use crate::api::{RedbSchema, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::entries::EntryWalk;
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::schemas::{self, Schema};
use crate::formats::redb::tables::Table;
use raftlog_model::{IndexRange, LogState};

/// The tables of a log, as its FastLog records them.
#[derive(PartialEq, Eq)]
struct RecordedTables {
    schema: &'static str,
    layout: Layout,
}

/// The options that read a group with this `state` from its several tables of records, which no flag
/// can name. `None` for any other group.
pub fn recorded_tables(state: &LogState) -> Option<RedbSchema> {
    let layout = RedbNote::read(&state.note).layout.filter(|layout| layout.confs.len() > 1)?;
    let schema = schemas::named(state.schema.as_deref()?)?.name();
    Some(RedbSchema::of_layout(RecordedTables { schema, layout }))
}

/// The inverse of [`recorded_tables`].
pub(super) fn in_schema(given: &RedbSchema) -> Option<(&'static Schema, Layout)> {
    let recorded: &RecordedTables = given.layout_as()?;
    Some((schemas::named(recorded.schema)?, recorded.layout.clone()))
}

/// Divides `tables` into those of a log with this layout, and the others.
pub fn assign(
    pages: &Pages,
    tables: &[Table],
    schema: &'static Schema,
    layout: Layout,
) -> Result<(AssignedTables, Vec<Table>), StoreError> {
    // A table of the program may have the name and the types of a log table. Only its rows tell.
    let mut lookalikes = BTreeSet::new();
    for (group, log) in AssignedTables::new(schema, layout.clone(), tables).logs() {
        match EntryWalk::new(pages, Some(log), group, IndexRange::ALL).next() {
            None => {}
            Some(Ok(first)) if first.faults.is_empty() => {}
            Some(Ok(_) | Err(StoreError::Fault(_))) => {
                lookalikes.insert(log.table.name.clone());
            }
            Some(Err(error)) => return Err(error),
        }
    }
    let (mut others, rest): (Vec<Table>, Vec<Table>) =
        tables.iter().cloned().partition(|table| lookalikes.contains(&table.name));
    let mut assigned = AssignedTables::new(schema, layout, &rest);
    if assigned.has_shared_tables() {
        split_groups(pages, &mut assigned, &PageBuffer::default())?;
    }
    others.append(&mut assigned.others);
    others.append(&mut assigned.wrong_types);
    Ok((assigned, others))
}
