//! Iterates over the live rows of a column family in key order. RocksDB sorts tables into levels.
//! Tables within a level do not overlap, except in level 0. This module merges the rows of all
//! write-ahead logs and levels, and keeps one block per level in memory.
//!
//! A key may have several versions, and only the newest one counts. A lost range is the range of
//! keys that an unreadable block or table may have held.

use std::cmp::Reverse;

use crate::api::StoreError;
use crate::api::not_understood::unsupported;
use crate::containers::rocksdb::batch::Kind;
use crate::containers::rocksdb::logs::LoggedRange;
use crate::containers::rocksdb::row::{Found, LostRange, Row, StoredValue, Version};
use crate::containers::rocksdb::table::{Table, TableRows};
use crate::containers::rocksdb::{Database, OpenFamily};

/// Iterates over the live rows of a column family.
///
/// An `Err(StoreError::Fault)` reports an unreadable block or table. Iteration continues past it,
/// but skips older rows that the lost data may have replaced. Any other error ends the iteration.
pub struct Rows<'d> {
    database: &'d Database,
    family: &'d OpenFamily,
    inputs: Vec<Input<'d>>,
    /// The exclusive upper bound of the keys.
    end: Option<Vec<u8>>,
    /// The last key that was processed. Its older versions are skipped.
    finished_key: Option<Vec<u8>>,
    /// Lost ranges that extend past the current key.
    lost: Vec<LostRange>,
    error: Option<StoreError>,
}

/// One input to the merge. Its rows are in ascending order.
struct Input<'d> {
    next: Option<Found>,
    rest: Rest<'d>,
}

/// The source of an input's items after `next`.
enum Rest<'d> {
    /// Nothing comes after `next`: the input is an unreadable table, which is a single lost range.
    Nothing,
    WriteAheadLogs(LoggedRange<'d>),
    /// Tables that do not overlap, sorted by key.
    Tables {
        tables: &'d [Table],
        /// The rows of the first table, once it has been opened.
        open: Option<Box<TableRows<'d>>>,
        /// Keys below this one are skipped.
        from: Vec<u8>,
    },
}

impl Found {
    /// The sort key. Among items with equal keys, lost ranges come first, then versions from newest
    /// to oldest.
    fn order(&self) -> (&[u8], Reverse<u64>) {
        match self {
            Found::Version(version) => (&version.key, Reverse(version.sequence)),
            Found::Lost(lost) => (&lost.first, Reverse(u64::MAX)),
        }
    }

    fn last_key(&self) -> &[u8] {
        match self {
            Found::Version(version) => &version.key,
            Found::Lost(lost) => &lost.last,
        }
    }
}

impl<'d> Rest<'d> {
    fn next(
        &mut self,
        database: &'d Database,
        end: Option<&[u8]>,
    ) -> Result<Option<Found>, StoreError> {
        let (tables, open, from) = match self {
            Rest::Nothing => return Ok(None),
            Rest::WriteAheadLogs(rows) => {
                return Ok(rows.next().map(|(key, row)| Found::Version(row.version(key))));
            }
            Rest::Tables { tables, open, from } => (tables, open, from),
        };
        loop {
            let is_wanted =
                |table: &&Table| end.is_none_or(|end| table.file.smallest.as_slice() < end);
            let Some(table) = tables.first().filter(is_wanted) else { return Ok(None) };
            let rows = match open {
                Some(rows) => rows,
                None => open.insert(Box::new(TableRows::new(database.fs.as_ref(), table, from)?)),
            };
            if let Some(found) = rows.next()? {
                return Ok(Some(found));
            }
            *open = None;
            *tables = tables.get(1..).unwrap_or_default();
        }
    }

    /// Skips the keys below `key`.
    fn seek(&mut self, family: &'d OpenFamily, key: &[u8]) {
        match self {
            Rest::Nothing => {}
            Rest::WriteAheadLogs(rows) => *rows = family.logged.range(key),
            Rest::Tables { tables, open, from } => {
                *from = key.to_vec();
                let skipped = tables.partition_point(|table| table.file.largest.as_slice() < key);
                if skipped > 0 {
                    (*tables, *open) = (tables.get(skipped..).unwrap_or_default(), None);
                }
                if let Some(rows) = open {
                    rows.seek(key);
                }
            }
        }
    }
}

impl<'d> Rows<'d> {
    /// The rows of `family` with keys in `from..end`.
    pub(super) fn new(
        database: &'d Database,
        family: &'d OpenFamily,
        from: &[u8],
        end: Option<&[u8]>,
    ) -> Rows<'d> {
        // Level 0 tables may overlap, so each is a separate input.
        let levels =
            family.tables.chunk_by(|a, b| a.file.level > 0 && a.file.level == b.file.level);
        let tables = levels.map(|tables| Rest::Tables { tables, open: None, from: Vec::new() });
        let readable =
            std::iter::once(Rest::WriteAheadLogs(family.logged.range(from))).chain(tables);
        let readable = readable.map(|rest| Input { next: None, rest });
        let lost = family.lost_ranges.iter().filter(|lost| lost.last.as_slice() >= from);
        let lost =
            lost.map(|lost| Input { next: Some(Found::Lost(lost.clone())), rest: Rest::Nothing });
        let mut rows = Rows {
            database,
            family,
            inputs: readable.chain(lost).collect(),
            end: end.map(<[u8]>::to_vec),
            finished_key: None,
            lost: Vec::new(),
            error: None,
        };
        rows.seek(from);
        rows
    }

    /// The key range affected by the most recent `Err(StoreError::Fault)`.
    pub fn last_lost(&self) -> Option<&LostRange> {
        self.lost.last()
    }

    /// Skips the keys below `key`.
    pub fn seek(&mut self, key: &[u8]) {
        for at in 0..self.inputs.len() {
            let Some(input) = self.inputs.get_mut(at) else { break };
            if input.next.as_ref().is_none_or(|next| next.last_key() < key) {
                input.rest.seek(self.family, key);
                let _skipped = self.advance(at);
            }
        }
    }

    /// Takes the next item of the input `at`, and reads ahead by one item.
    fn advance(&mut self, at: usize) -> Option<Found> {
        let input = self.inputs.get_mut(at)?;
        let next = input.rest.next(self.database, self.end.as_deref()).unwrap_or_else(|error| {
            self.error = Some(error);
            None
        });
        std::mem::replace(&mut input.next, next)
    }

    /// Converts the newest version of a key to a row; `None` if the key was deleted, or if lost
    /// data may have replaced this version.
    fn row(&self, version: Version) -> Option<Result<Row, StoreError>> {
        let Version { key, sequence, kind, stored } = version;
        // The lost data may contain a newer version of the key, or its deletion.
        let may_replace = |lost: &LostRange| key <= lost.last && sequence <= lost.sequence;
        if self.lost.iter().any(may_replace) || self.family.deleted.covers(&key, sequence) {
            return None;
        }
        let (buffer, range, place, is_checked) = match stored {
            StoredValue::InTable { buffer, range, place, is_checked } => {
                (buffer, range, place, is_checked)
            }
            StoredValue::InLog(value) => {
                let log = self.database.logs.get(usize::try_from(value.log).ok()?)?;
                let place = log.source.place(value.offset_bytes, value.len_bytes.into());
                let value =
                    if kind == Kind::Put { log.value(value) } else { Ok(Default::default()) };
                match value {
                    Ok(buffer) => (buffer.clone(), 0..buffer.len(), place, true),
                    Err(error) => return Some(Err(error)),
                }
            }
        };
        let found = match kind {
            Kind::Put => return Some(Ok(Row { key, buffer, range, place, is_checked })),
            Kind::Delete | Kind::DeleteRange => return None,
            Kind::Other(2) => "a merge operand".to_owned(),
            Kind::Other(17) => "a value in a blob file".to_owned(),
            Kind::Other(code) => format!("type {code}"),
        };
        Some(Err(unsupported(&place, "row type", "a value or a deletion", &found)))
    }
}

impl Iterator for Rows<'_> {
    type Item = Result<Row, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(error) = self.error.take() {
                self.inputs.clear();
                return Some(Err(error));
            }
            let next = self.inputs.iter().enumerate();
            let next = next.filter_map(|(at, input)| Some((input.next.as_ref()?.order(), at)));
            let ((key, _), at) = next.min()?;
            if self.end.as_deref().is_some_and(|end| key >= end) {
                self.inputs.clear();
                return None;
            }
            match self.advance(at)? {
                Found::Lost(lost) => {
                    let fault = lost.fault.clone();
                    self.lost.push(lost);
                    return Some(Err(StoreError::Fault(fault)));
                }
                Found::Version(version) => {
                    if self.finished_key.as_ref() == Some(&version.key) {
                        continue;
                    }
                    self.lost.retain(|lost| lost.last >= version.key);
                    self.finished_key = Some(version.key.clone());
                    if let Some(row) = self.row(version) {
                        return Some(row);
                    }
                }
            }
        }
    }
}
