//! Applies all records of a raft-fastlog file in order. The result contains the valid entries, the
//! ghosts, and the stable keys such as the current term. A ghost is a deleted entry that reappears
//! after a restart, because raft-fastlog's loader restores it.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use crate::api::StoreError;
use crate::formats::raft_fastlog::format::{DELETE_RANGE_BYTES, ENTRIES_HEAD_BYTES, NUMBER_BYTES};
use crate::formats::raft_fastlog::records::{Item, Records, Stop};
use crate::io::sparse_index::{Builder, FilePosition, Piece, Pieces};
use crate::io::window::Source;
use raftlog_model::{Code, FaultKind, Finding, GroupId, SharedBytes};

/// Maximum number of stable keys that are kept.
const KEYS_MAX: usize = 1 << 16;
/// Size limit for all kept keys and values together.
const STABLE_BYTES_MAX: u64 = 64 << 20;
/// Number of bytes between progress reports.
const PROGRESS_BYTES: u64 = 1 << 20;

/// The value of a stable key, and where it is stored.
#[derive(Clone, Debug)]
pub struct StoredKey {
    /// Start of the record that sets the key.
    pub record_at: u64,
    /// Start of the value.
    pub value_at: u64,
    pub value: SharedBytes,
}

/// Statistics of the complete records of a file, including replaced and deleted data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub records: u64,
    pub entries: u64,
    /// Records that set or delete a key.
    pub keys: u64,
    /// Records that delete a range.
    pub deletions: u64,
    /// Size of all markers, counts and lengths. Only these can be checked: there are no checksums.
    pub framing_bytes: u64,
}

/// A record that cannot be read to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Incomplete {
    /// Start of the record.
    pub record_at: u64,
    /// The start of the part that cannot be read: the record itself, or one of its entries.
    pub part_at: u64,
    /// Why this part cannot be read.
    pub stop: Stop,
    /// For a record of entries: how many entries are complete, and how many there should be.
    pub entries: Option<(u64, u64)>,
}

impl Incomplete {
    /// The number of entries in the record that are known to be intact. If zeros follow the last
    /// complete entry, that entry is not counted, because its end may never have been written.
    pub fn intact_entry_count(&self) -> u64 {
        let complete = self.entries.map_or(0, |(complete, _)| complete);
        complete.saturating_sub(u64::from(matches!(self.stop, Stop::Zeros { .. })))
    }
}

/// The result of reading all complete records of a file.
#[derive(Debug, Default)]
pub struct Replay {
    /// The log without ghosts, as the writer held it in memory. `--reading meant` shows this log.
    pub without_ghosts: Pieces,
    pub ghosts: Pieces,
    pub stable: BTreeMap<Vec<u8>, StoredKey>,
    pub counts: Counts,
    /// End of the complete records.
    pub end: u64,
    /// The incomplete record after the complete ones, if any.
    pub incomplete: Option<Incomplete>,
    /// Faults found in the stable keys.
    pub faults: Vec<Finding>,
    /// Size of all keys and values in `stable`.
    stable_bytes: u64,
    /// Groups consecutive entries into the runs ("pieces") that `without_ghosts` stores.
    piece_builder: Builder,
}

/// Reads all records of a file. `progress` is called with the number of bytes read so far and can
/// stop the reading.
pub fn replay(
    source: &Source,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Replay, StoreError> {
    let mut found = Replay::default();
    let incomplete = found.read(source, source.size_bytes, progress)?;
    let has_entries =
        incomplete.and_then(|record| record.entries).is_some_and(|(complete, _)| complete > 0);
    if let Some(incomplete) = incomplete.filter(|_| has_entries) {
        // The first pass added the complete entries of the incomplete record. They are not part of
        // the log, so read the file again up to this record.
        found = Replay::default();
        found.read(source, incomplete.record_at, progress)?;
    }
    found.end = incomplete.map_or(source.size_bytes, |incomplete| incomplete.record_at);
    found.incomplete = incomplete;
    Ok(found)
}

impl Replay {
    /// Applies the records up to `end`. Returns the incomplete record at which reading stopped, if
    /// any.
    fn read(
        &mut self,
        source: &Source,
        end: u64,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<Incomplete>, StoreError> {
        let mut records = Records::new(source, end);
        let (mut entry_count, mut reported) = (None, 0);
        let stop = loop {
            if records.at().saturating_sub(reported) >= PROGRESS_BYTES {
                reported = records.at();
                if progress(reported).is_break() {
                    return Err(StoreError::Stopped);
                }
            }
            match records.step()? {
                Ok(Item::Entry(entry)) => {
                    self.counts.entries += 1;
                    self.counts.framing_bytes += NUMBER_BYTES;
                    let position = FilePosition { file: 0, offset_bytes: entry.offset_bytes };
                    let piece = self.piece_builder.add(
                        entry.index,
                        position,
                        records.entries_left() + 1,
                        (),
                    );
                    self.add_piece(piece);
                }
                Ok(item) => {
                    self.counts.records += 1;
                    entry_count = match item {
                        Item::Entries { count } => Some(count),
                        _ => None,
                    };
                    self.apply(source, &mut records, item)?;
                }
                Err(stop) => break stop,
            }
        };
        let piece = self.piece_builder.end();
        self.add_piece(piece);
        let is_in_entries = records.record_at() < records.at();
        let entries = entry_count
            .filter(|_| is_in_entries)
            .map(|count| (count - records.entries_left(), count));
        let (record_at, part_at) = (records.record_at(), records.at());
        let incomplete = Incomplete { record_at, part_at, stop, entries };
        Ok((stop != Stop::End).then_some(incomplete))
    }

    /// Adds consecutive entries to the log. They replace ghosts with the same indexes.
    fn add_piece(&mut self, piece: Option<(u64, Piece)>) {
        if let Some((first, piece)) = piece {
            self.ghosts.remove(first..=piece.last(first), |_, _| {});
            self.without_ghosts.put(first, piece);
        }
    }

    /// Applies a record, except for its entries, which [`Replay::read`] adds.
    fn apply(
        &mut self,
        source: &Source,
        records: &mut Records<'_>,
        item: Item,
    ) -> Result<(), StoreError> {
        match item {
            Item::Entry(_) => {}
            Item::Entries { .. } => self.counts.framing_bytes += ENTRIES_HEAD_BYTES,
            Item::DeleteRange { first, last } => {
                self.counts.deletions += 1;
                self.counts.framing_bytes += DELETE_RANGE_BYTES;
                let piece = self.piece_builder.end();
                self.add_piece(piece);
                self.delete(first, last);
            }
            Item::DeleteKey { key } => {
                self.counts.keys += 1;
                self.counts.framing_bytes += 1 + NUMBER_BYTES;
                if key.end - key.start <= STABLE_BYTES_MAX {
                    self.remove_key(records.read(&key)?);
                }
            }
            Item::Set { key, value } => {
                self.counts.keys += 1;
                self.counts.framing_bytes += 1 + 2 * NUMBER_BYTES;
                self.set(source, records, &key, &value)?;
            }
        }
        Ok(())
    }

    /// Deletes the entries from `first` to `last`, both included. When raft-fastlog's loader
    /// replays such a deletion, it keeps the entry `last`, so that entry becomes a ghost.
    fn delete(&mut self, first: u64, last: u64) {
        if first > last {
            return;
        }
        if last > first {
            self.ghosts.remove(first..=last - 1, |_, _| {});
        }
        let ghosts = &mut self.ghosts;
        self.without_ghosts.remove(first..=last, |begin, piece| {
            if piece.last(begin) == last {
                ghosts.put(last, piece.only_last());
            }
        });
    }

    fn remove_key(&mut self, key: &[u8]) {
        if let Some(old) = self.stable.remove(key) {
            self.stable_bytes -= (key.len() + old.value.len()) as u64;
        }
    }

    fn set(
        &mut self,
        source: &Source,
        records: &mut Records<'_>,
        key: &Range<u64>,
        value: &Range<u64>,
    ) -> Result<(), StoreError> {
        let record_at = records.record_at();
        let bytes = (key.end - key.start).saturating_add(value.end - value.start);
        if bytes > STABLE_BYTES_MAX {
            self.report_too_many_keys(source, record_at, value.end);
            return Ok(());
        }
        let name = records.read(key)?.to_vec();
        self.remove_key(&name);
        if self.stable.len() >= KEYS_MAX
            || self.stable_bytes.saturating_add(bytes) > STABLE_BYTES_MAX
        {
            self.report_too_many_keys(source, record_at, value.end);
            return Ok(());
        }
        self.stable_bytes += bytes;
        let found = SharedBytes::from(records.read(value)?);
        self.stable.insert(name, StoredKey { record_at, value_at: value.start, value: found });
        Ok(())
    }

    /// Reports that the stable keys exceed the limits, unless that was already reported.
    fn report_too_many_keys(&mut self, source: &Source, record_at: u64, end: u64) {
        if !self.faults.is_empty() {
            return;
        }
        let expected = format!("at most {KEYS_MAX} keys of {STABLE_BYTES_MAX} bytes together");
        let kind = FaultKind::field("number or size of the state keys", expected, "higher");
        let place = source.place(record_at, end.saturating_sub(record_at));
        self.faults
            .push(Finding::new(Code::IMPOSSIBLE_STATE, kind).at(place).in_group(&GroupId::Unnamed));
    }
}
