//! Reads the entries of one Raft log in a RocksDB database, in index order.

use crate::api::{Located, LocatedHead, StoreError};
use crate::codec::{DecodedHead, ValueCodec, entry_faults};
use crate::containers::rocksdb::{Database, Row, Rows};
use crate::formats::rocksdb::layouts::{Keys, Layout};
use raftlog_model::{Code, EntryHead, FaultKind, Finding, GroupId, IndexRange, LogIndex};

/// One Raft log in a database.
#[derive(Clone, Copy)]
pub struct RaftLog<'d> {
    pub database: &'d Database,
    pub layout: &'static Layout,
    pub codec: ValueCodec,
    /// The region id (TiKV calls a Raft group a region). 0 if the keys contain no region.
    pub region: u64,
}

impl<'d> RaftLog<'d> {
    /// The rows of the entries in `range`.
    pub fn rows(&self, range: IndexRange) -> Rows<'d> {
        let Layout { keys, logs, .. } = self.layout;
        let from = keys.entry(self.region, range.first());
        let end = range.last().next().map(|next| keys.entry(self.region, next));
        self.database.rows(logs, &from, end.or(keys.end_of_region(self.region)).as_deref())
    }

    /// The index of the first readable entry at or after `from`.
    pub fn first_from(&self, from: LogIndex) -> Result<Option<LogIndex>, StoreError> {
        let Some(range) = IndexRange::new(from, LogIndex(u64::MAX)) else { return Ok(None) };
        for row in self.rows(range) {
            match row {
                Ok(row) => match self.layout.keys.index(&row.key) {
                    Some(index) => return Ok(Some(index)),
                    None => continue,
                },
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// The index of the last readable entry. The search starts at `first`, which can be the index
    /// of any existing entry.
    pub fn last(&self, first: LogIndex) -> Result<LogIndex, StoreError> {
        let (mut last, mut step) = (first, 1u64);
        // Exponential search: double the step until no entry is found, then bisect.
        while let Some(from) = last.0.checked_add(step) {
            match self.first_from(LogIndex(from))? {
                Some(found) => last = found,
                None => break,
            }
            step = step.saturating_mul(2);
        }
        while step > 1 {
            step /= 2;
            if let Some(from) = last.0.checked_add(step)
                && let Some(found) = self.first_from(LogIndex(from))?
            {
                last = found;
            }
        }
        Ok(last)
    }
}

/// A decoded entry or entry head (all fields except the payload), with its row and its faults.
type DecodedRow<T> = (T, Row, Vec<Finding>);

/// Iterates over a log's entries in an index range.
pub struct EntryWalk<'d> {
    log: RaftLog<'d>,
    group: GroupId,
    rows: Rows<'d>,
}

impl<'d> EntryWalk<'d> {
    pub fn new(log: RaftLog<'d>, group: &GroupId, range: IndexRange) -> EntryWalk<'d> {
        EntryWalk { log, group: group.clone(), rows: log.rows(range) }
    }

    /// Decodes the next row with `read`.
    fn next_row<T>(
        &mut self,
        read: impl Fn(&RaftLog<'d>, &Row, LogIndex) -> Result<(T, DecodedHead), FaultKind>,
    ) -> Option<Result<DecodedRow<T>, StoreError>> {
        let row = match self.rows.next()? {
            Ok(row) => row,
            Err(StoreError::Fault(fault)) => {
                return Some(Err(self.lost_block_fault(*fault).into()));
            }
            Err(error) => return Some(Err(error)),
        };
        let wrong = |kind| {
            let fault = Finding::new(Code::UNDECODABLE, kind).at(row.place.clone());
            fault.in_group(&self.group)
        };
        let Some(index) = self.log.layout.keys.index(&row.key) else {
            let found = format!("{} bytes", row.key.len());
            let expected = "an index of 8 bytes".to_owned();
            let kind = FaultKind::Field { what: "key of an entry", expected, found };
            return Some(Err(row.undecodable(wrong(kind))));
        };
        match read(&self.log, &row, index) {
            Ok((entry, head)) => {
                let usual_min = LogIndex(self.log.layout.profile.index_usual_min);
                let faults = entry_faults(&head, usual_min, &row.place, &self.group);
                Some(Ok((entry, row, faults)))
            }
            Err(kind) => Some(Err(row.undecodable(wrong(kind).at_index(index)))),
        }
    }

    /// Takes the fault for an unreadable block, and adds to it the group and, if it is known, the
    /// first log index in that block.
    fn lost_block_fault(&self, fault: Finding) -> Finding {
        let fault = fault.in_group(&self.group);
        let index = |key: &[u8]| match self.log.layout.keys {
            // RocksDB shortens the keys in its table indexes, so pad them with zeros.
            Keys::Index => {
                let mut bytes = [0; 8];
                bytes.get_mut(..key.len())?.copy_from_slice(key);
                Some(LogIndex(u64::from_be_bytes(bytes)))
            }
            Keys::Regions => self.log.layout.keys.index(key),
        };
        match self.rows.last_lost().and_then(|lost| index(&lost.first)) {
            Some(first) => fault.at_index(first),
            None => fault,
        }
    }
}

impl Iterator for EntryWalk<'_> {
    type Item = Result<Located, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.next_row(|log, row, index| {
            let decoded = log.codec.decode_in(&row.buffer, row.range.clone(), index)?;
            let head = decoded.head();
            Ok((decoded.entry, head))
        })?;
        Some(found.map(|(entry, row, faults)| Located { entry, place: Some(row.place), faults }))
    }
}

/// Like [`EntryWalk`], but returns only the heads of the entries.
pub struct HeadWalk<'d>(pub EntryWalk<'d>);

impl Iterator for HeadWalk<'_> {
    type Item = Result<LocatedHead, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.0.next_row(|log, row, index| {
            let decoded = log.codec.head_in(&row.buffer, row.range.clone(), index)?;
            Ok((decoded.head.clone(), decoded))
        })?;
        Some(found.map(|(head, row, faults)| {
            let head = EntryHead { place: Some(row.place), ..head };
            LocatedHead { head, faults }
        }))
    }
}
