//! Finds the ConfState and the snapshot of raft-rs, which belong to the log in any table.
//!
//! The ConfState goes with the log from any table of up to 64 rows, even if the layout omits it.
//! A conversion that would leave it behind is refused.

use super::gather::gather;
use crate::api::StoreError;
use crate::formats::embedded::raft_rs::{STORED_WHOLE, is_record};
use crate::formats::embedded::{Record as AdapterRecord, RustLibrary};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::described::layout::Record;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use raftlog_model::GroupId;

/// The records that `group` has in the file, although the layout does not list them.
pub fn unlisted_records(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
    group: &GroupId,
) -> Result<Vec<Record>, StoreError> {
    let mut missing = STORED_WHOLE.to_vec();
    missing.retain(|wanted| description.record_for(*wanted).is_none());
    let mut found = Vec::new();
    if missing.is_empty() || description.library() != Some(RustLibrary::RaftRs) {
        return Ok(found);
    }
    for row in gather(pages, tables)? {
        let Some((table, key)) = row.place_in(group) else { continue };
        let record = Record { table, key, fields: [].into() };
        let place = record.stable_key();
        let is_in_row = |wanted: &AdapterRecord| {
            // Only the beginning of a long row is read. A Snapshot begins with the tag of its data.
            let is_long_snapshot = row.is_cut && row.value.starts_with(b"\x0a");
            description.is_named_for(&record, *wanted)
                && (is_long_snapshot || is_record(*wanted, &place, &row.value))
        };
        if let Some(position) = missing.iter().position(is_in_row)
            && description.layout.record(&place).is_none()
        {
            missing.remove(position);
            found.push(record);
        }
    }
    Ok(found)
}
