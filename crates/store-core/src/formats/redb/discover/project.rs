//! Keeps the name of a known project only for a file that shows what is peculiar to that project.
//!
//! Many programs use the same table names. Most schemas imply no more than the tables and the
//! encoding, so the wrong name does no harm. Two also decide how a new record is written, and
//! another program would not find or decode that record.

use crate::api::StoreError;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::tables::Table;
use crate::formats::redb::{schemas, stable};
use raftlog_model::StableMap;

/// Returns `found`, or the same tables in the generic schema if only their names suggest the project.
pub(super) fn confirm(
    pages: &Pages,
    tables: &[Table],
    found: AssignedTables,
) -> Result<AssignedTables, StoreError> {
    let is_peculiar: fn(&StableMap) -> bool = match found.schema.name() {
        "aspen" => |stable| stable.contains_key(&b"last_purged_log_id"[..]),
        "hirnd" => wraps_committed,
        _ => return Ok(found),
    };
    let codec = found.schema.codec;
    let mut present = Vec::new();
    for (group, own) in &found.groups {
        let (records, _) =
            stable::read(pages, &own.record_tables, (group, codec), PageBuffer::default())?;
        if is_peculiar(&records) {
            return Ok(found);
        }
        present.extend(own.record_tables.iter().map(|(records, _)| records.names.clone()));
    }
    // A table that the file lacks would be the project's, too.
    let mut layout = found.layout;
    layout.confs.to_mut().retain(|records| present.contains(&records.names));
    // The last table takes all other keys, so it has no label.
    if let Some(last) = layout.confs.to_mut().last_mut() {
        last.label = "".into();
    }
    Ok(AssignedTables::new(schemas::of_codec(codec), layout, tables))
}

/// Whether `committed` is an `Option` in bincode 1. A bare log id has three numbers of eight bytes.
fn wraps_committed(stable: &StableMap) -> bool {
    stable.get(&b"committed"[..]).is_some_and(|value| match &*value.bytes {
        [0] => true,
        [1, log_id @ ..] => log_id.len() == 24,
        _ => false,
    })
}
