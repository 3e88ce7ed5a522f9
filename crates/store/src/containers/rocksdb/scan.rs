//! Lists all rows in the files of a RocksDB database, including replaced rows.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::containers::rocksdb::batch::{Kind, operations};
use crate::containers::rocksdb::logs::Log;
use crate::containers::rocksdb::records::{Ending, Records};
use crate::containers::rocksdb::row::Found;
use crate::containers::rocksdb::table::{Table, TableRows};
use crate::containers::rocksdb::{Database, Row, Rows};
use raftlog_model::Place;

/// A write batch or a table block, either intact or damaged.
pub struct Part<'p> {
    pub place: Place,
    pub kind: PartKind,
    pub rows: Vec<PartRow<'p>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartKind {
    Batch,
    /// A table block.
    Block,
    /// A torn write at the end of a write-ahead log.
    Torn,
    Damaged,
}

pub struct PartRow<'p> {
    pub family: &'p str,
    pub key: Vec<u8>,
    /// `true` for a put, `false` for a deletion.
    pub is_put: bool,
    /// Whether this version of the row is live, that is, it has not been replaced or deleted.
    pub is_live: bool,
}

type Visitor<'v> = dyn FnMut(Part<'_>) -> ControlFlow<()> + 'v;

impl Database {
    /// Calls `visit` for each part of the write-ahead logs, then of the tables. Stops when `visit`
    /// returns `Break`.
    pub fn scan(&self, visit: &mut Visitor<'_>) -> Result<(), StoreError> {
        for log in &self.logs {
            if self.scan_log(log, visit)?.is_break() {
                return Ok(());
            }
        }
        for (name, family) in &self.families {
            for table in &family.tables {
                if self.scan_table(name, table, visit)?.is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn scan_log(&self, log: &Log, visit: &mut Visitor<'_>) -> Result<ControlFlow<()>, StoreError> {
        let mut records = Records::new(&log.source, Some(log.number));
        while let Some(record) = records.next()? {
            if record.offset_bytes >= log.used_bytes {
                break;
            }
            let mut rows = Vec::new();
            for operation in operations(&record.bytes).unwrap_or_default() {
                let id = operation.family;
                let Some(family) = self.manifest.families.get(&id) else { continue };
                let Some(open) = self.families.get(&family.name) else { continue };
                let is_newest = open.logged.is_newest(operation.key, operation.sequence);
                rows.push(PartRow {
                    family: &family.name,
                    key: operation.key.to_vec(),
                    is_put: operation.kind == Kind::Put,
                    is_live: is_newest && !open.deleted.covers(operation.key, operation.sequence),
                });
            }
            let len = record.end_bytes.saturating_sub(record.offset_bytes);
            let place = log.source.place(record.offset_bytes, len);
            if visit(Part { place, kind: PartKind::Batch, rows }).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        let Some(stop) = log.stop() else { return Ok(ControlFlow::Continue(())) };
        let is_torn = matches!(log.ending, Ending::Torn(_));
        let kind = if is_torn { PartKind::Torn } else { PartKind::Damaged };
        Ok(visit(Part { place: stop.place.clone(), kind, rows: Vec::new() }))
    }

    fn scan_table(
        &self,
        name: &str,
        table: &Table,
        visit: &mut Visitor<'_>,
    ) -> Result<ControlFlow<()>, StoreError> {
        let mut versions = TableRows::new(self.fs.as_ref(), table, &[])?;
        // Both the versions in the table and the live rows of the database come in ascending key
        // order, so one pass over the live rows is enough to tell which versions are live.
        let mut live = self.rows(name, &table.file.smallest, None);
        let mut live_row = next_row(&mut live)?;
        let mut part = None::<Part<'_>>;
        while let Some(found) = versions.next()? {
            let version = match found {
                Found::Version(version) => version,
                Found::Lost(lost) => {
                    let lost = lost.fault.place.map(|place| Part {
                        place,
                        kind: PartKind::Damaged,
                        rows: Vec::new(),
                    });
                    for part in part.take().into_iter().chain(lost) {
                        if visit(part).is_break() {
                            return Ok(ControlFlow::Break(()));
                        }
                    }
                    continue;
                }
            };
            let Some(place) = versions.block_place() else { continue };
            if let Some(previous) = part.take_if(|part| part.place != place)
                && visit(previous).is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
            if live_row.as_ref().is_some_and(|row| row.key < version.key) {
                live.seek(&version.key);
                live_row = next_row(&mut live)?;
            }
            let is_live = live_row.as_ref().is_some_and(|row| {
                row.key == version.key && Some(&row.place) == version.stored.place()
            });
            let kind = PartKind::Block;
            let part = part.get_or_insert_with(|| Part { place, kind, rows: Vec::new() });
            let (key, is_put) = (version.key, version.kind == Kind::Put);
            part.rows.push(PartRow { family: name, key, is_put, is_live });
        }
        Ok(part.map_or(ControlFlow::Continue(()), visit))
    }
}

/// The next readable row.
fn next_row(rows: &mut Rows<'_>) -> Result<Option<Row>, StoreError> {
    rows.find(|row| !matches!(row, Err(StoreError::Fault(_)))).transpose()
}
