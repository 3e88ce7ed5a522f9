//! Lists the records that `inspect --records` shows for a RocksDB database that contains Raft logs.
//! The database consists of parts: write batches in its write-ahead logs, and blocks in its tables.
//! A record describes the entries of one Raft log in one part.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use crate::api::{Record, RecordChecksum, RecordRaftState, RecordStatus, StoreError};
use crate::containers::rocksdb::{Database, Part, PartKind, PartRow};
use crate::formats::rocksdb::layouts::{Keys, Layout, region_key};
use raftlog_model::{GroupId, IndexRange, LogIndex};

/// Calls `visit` for each record, and stops when it returns `Break`.
pub fn scan(
    database: &Database,
    layout: &Layout,
    visit: &mut dyn FnMut(Record) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    database.scan(&mut |part| records(part, layout).into_iter().try_for_each(&mut *visit))
}

/// The entries of one Raft log in a part of the database.
struct LogRows {
    first: LogIndex,
    last: LogIndex,
    entries: u64,
    /// Whether any of the entries is live (neither replaced nor deleted).
    is_live: bool,
}

/// Returns one record for each Raft log with entries in the part. If there are none, returns a
/// single record for the part.
fn records(part: Part<'_>, layout: &Layout) -> Vec<Record> {
    let mut logs = BTreeMap::<GroupId, LogRows>::new();
    // A part is superseded if it has rows and newer ones have replaced them all.
    let mut is_live = part.rows.is_empty();
    for PartRow { family, key, is_put, is_live: row_is_live } in &part.rows {
        is_live |= row_is_live;
        let index = layout.keys.index(key).filter(|_| *family == layout.logs && *is_put);
        let Some(index) = index else { continue };
        let group = match region_key(key).filter(|_| layout.keys == Keys::Regions) {
            Some((region, _)) => GroupId::named(&region.to_string()),
            None => GroupId::Unnamed,
        };
        let new = || LogRows { first: index, last: index, entries: 0, is_live: false };
        let log = logs.entry(group).or_insert_with(new);
        (log.first, log.last) = (log.first.min(index), log.last.max(index));
        log.entries += 1;
        log.is_live |= row_is_live;
    }
    let (kind, checksum, status_unless_live) = match part.kind {
        PartKind::Batch => ("write batch", RecordChecksum::Ok, RecordStatus::Superseded),
        PartKind::Block => ("data block", RecordChecksum::Ok, RecordStatus::Superseded),
        PartKind::Torn => ("torn tail", RecordChecksum::Bad, RecordStatus::Torn),
        PartKind::Damaged => ("damaged", RecordChecksum::Bad, RecordStatus::Damaged),
    };
    let is_sound = checksum == RecordChecksum::Ok;
    let record = |group, log: Option<&LogRows>, is_live: bool| Record {
        place: part.place.clone(),
        kind: kind.to_owned(),
        group,
        range: log.and_then(|log| IndexRange::new(log.first, log.last)),
        entries: log.map_or(0, |log| log.entries),
        checksum,
        status: if is_live && is_sound { RecordStatus::Live } else { status_unless_live },
        says: RecordRaftState::default(),
    };
    if logs.is_empty() {
        return vec![record(None, None, is_live)];
    }
    logs.into_iter().map(|(group, log)| record(Some(group), Some(&log), log.is_live)).collect()
}
