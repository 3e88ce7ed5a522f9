//! How far the state machine in a log's own file has applied that log.

use crate::api::{StoreError, fault_with_expected, indexes};
use crate::codec::ValueCodec;
use crate::formats::redb::layout::{KeyForm, ValueForm};
use crate::formats::redb::other_tables::keys::{applied, applied_in_row};
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::tables::Table;
use raftlog_model::{Code, Fault, LogState, Severity};

/// A table with more rows holds data, and is not searched for the last applied index.
const META_ROWS_MAX: u64 = 64;
/// Larger values are no indexes.
const VALUE_BYTES_MAX: usize = 4096;

/// A key and its value.
pub(super) type Row = (Vec<u8>, Vec<u8>);

/// The readable rows of the small tables with text keys.
pub(super) fn rows_of_small_tables(
    pages: &Pages,
    tables: &[Table],
) -> Result<Vec<Row>, StoreError> {
    let mut found = Vec::new();
    for table in tables {
        let is_small = table.definition.rows <= META_ROWS_MAX && !table.definition.is_multimap;
        if !is_small || !KeyForm::of(table).is_some_and(KeyForm::is_text) {
            continue;
        }
        let form = ValueForm::of(table).unwrap_or(ValueForm::Bytes);
        let (mut walk, mut rows) = (table.walk(pages, "a page of another table"), 0);
        while let Some(visited) = walk.step().filter(|_| rows <= META_ROWS_MAX) {
            let Visit::Leaf(leaf) = visited? else { continue };
            for row in 0..leaf.row_count() {
                let (key, stored) = (leaf.key(row), leaf.value(row));
                let value = form.content(&stored).and_then(|range| stored.get(range));
                let value = value.filter(|value| value.len() <= VALUE_BYTES_MAX);
                found.extend(value.map(|value| (key.to_vec(), value.to_vec())));
                rows += 1;
            }
        }
    }
    Ok(found)
}

/// The warning for entries that were purged from the log with this `state`, although the state machine
/// in its keys or in these other `tables` has not applied them.
pub fn fault_if_behind(
    pages: &Pages,
    tables: &[Table],
    state: &LogState,
    codec: ValueCodec,
) -> Result<Option<Fault>, StoreError> {
    let Some(purged) = state.compacted.map(|id| id.index) else { return Ok(None) };
    let rows = rows_of_small_tables(pages, tables)?;
    let claims = rows.iter().filter_map(|(key, value)| applied_in_row(key, value, codec));
    let newest = claims.chain(applied(state)).max_by_key(|applied| applied.index);
    Ok(newest.and_then(|newest| {
        let applied = newest.index?;
        let message = format!(
            "{} says that the state machine has applied entries up to {applied}, but the log is purged \
             up to {purged}; neither applied nor in the log: {}.\nThe program starts only if it first \
             loads a snapshot",
            newest.key,
            indexes(applied.next()?.0, purged.0)?.words()
        );
        let (expected, found) = (format!("{purged} or more"), Some(applied.to_string()));
        let fault = fault_with_expected(Code::STATE_MISMATCH, message, expected, found);
        Some(fault.at(pages.place(0, 0)).as_severity(Severity::Warning))
    }))
}
