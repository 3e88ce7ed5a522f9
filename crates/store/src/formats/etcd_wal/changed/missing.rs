//! Finds rows that are missing at either end of the store, where they leave no gap between others.

use crate::formats::etcd_wal::changed::matching::Coverage;
use crate::formats::etcd_wal::changed::prints::{Put, Rows};
use crate::formats::etcd_wal::changed::success::Success;
use crate::formats::etcd_wal::gaps::EMPTY_REVISION;

/// Whether the store begins late, although the log has written it all and nothing was compacted.
pub fn lacks_oldest_rows(rows: &Rows, puts: &[Put], coverage: Coverage) -> bool {
    let Some(oldest) = rows.list.front() else { return false };
    coverage.has_every_put
        && rows.compacted == 0
        && !rows.is_cut()
        && rows.revision_of(*oldest) > EMPTY_REVISION + 1
        && puts.iter().skip(1).any(|put| put.explains(oldest))
}

/// A certain put after the last one that can have written the newest row.
pub fn put_after_newest_row(rows: &Rows, puts: &[Put], coverage: Coverage) -> Option<Put> {
    let newest = rows.list.iter().rfind(|row| !row.is_deletion)?;
    if coverage.has_replaced_entries || rows.revision_of(*newest) < rows.compacted {
        return None;
    }
    let own = puts.iter().rposition(|put| put.explains(newest))?;
    puts.iter().skip(own + 1).find(|put| put.success == Success::Certain).copied()
}
