//! Finds rows that are missing at either end of the store, where they leave no gap between others.

use crate::api::StoreError;
use crate::formats::etcd_wal::changed::matching::Coverage;
use crate::formats::etcd_wal::changed::prints::{Put, Rows};
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::gaps::EMPTY_REVISION;
use crate::formats::etcd_wal::values::Change;

/// Whether the store begins late, although the log has written it all and nothing was compacted.
pub fn lacks_oldest_rows(rows: &Rows, puts: &[Put], coverage: Coverage) -> bool {
    let Some(oldest) = rows.list.front() else { return false };
    coverage.has_every_put
        && rows.compacted == 0
        && !rows.is_cut()
        && rows.revision_of(*oldest) > EMPTY_REVISION + 1
        && puts.iter().skip(1).any(|put| put.explains(oldest))
}

/// The puts after the last one that can have written the newest row.
pub fn puts_after_newest_row<'p>(
    rows: &Rows,
    puts: &'p [Put],
    coverage: Coverage,
) -> Option<&'p [Put]> {
    let newest = rows.list.iter().rfind(|row| !row.is_deletion)?;
    if coverage.has_replaced_entries || rows.revision_of(*newest) < rows.compacted {
        return None;
    }
    let own = puts.iter().rposition(|put| put.explains(newest))?;
    puts.get(own + 1..)
}

/// Whether a put at `revision` is the last change of `key`. A compaction removes the rows of a key from the
/// oldest on, so it hides no later one.
pub fn is_newest_row_of_key(
    database: &Database,
    key: &[u8],
    revision: u64,
) -> Result<bool, StoreError> {
    let mut is_found = false;
    let is_last = database.all_rows_after(revision.saturating_sub(1), |at, row| {
        let Some(row) = Change::read(row) else { return Ok(false) };
        if row.key == key {
            // The revision in a deletion is 0.
            is_found = row.revision == revision;
            return Ok(is_found);
        }
        Ok(is_found || at == revision)
    })?;
    Ok(is_found && is_last)
}
