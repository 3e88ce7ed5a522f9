//! Reads the records of a raft-fastlog file in order, skipping entry payloads. An entry is not a
//! record of its own: one record can contain several entries.

use std::ops::{ControlFlow, Range};

use crate::api::StoreError;
use crate::formats::raft_fastlog::format::{
    DATA_BYTES_MAX, DELETE_KEY, DELETE_RANGE, DELETE_RANGE_BYTES, ENTRIES, ENTRIES_HEAD_BYTES,
    ENTRY_HEAD_BYTES, NUMBER_BYTES, SET, read_entry,
};
use crate::io::sparse_index::{EntryReader, Piece, StoredEntry};
use crate::io::window::{Source, Window};
use raftlog_model::SharedBytes;
use raftlog_model::bytes::{first_nonzero, u64_at};

/// Maximum number of entries in one record. A server never appends more at once.
const ENTRIES_MAX: u64 = 1 << 32;

/// What one call of [`Records::step`] reads: a complete record, the header of a record that
/// contains entries, or a single entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// A record that sets a key, with the file offsets of key and value.
    Set { key: Range<u64>, value: Range<u64> },
    /// A record that deletes a key, with the file offsets of the key.
    DeleteKey { key: Range<u64> },
    /// The start of a record with `count` entries, which are the next items.
    Entries { count: u64 },
    /// An entry of the current record.
    Entry(StoredEntry),
    /// A record that deletes the entries from `first` to `last`.
    DeleteRange { first: u64, last: u64 },
}

/// Why no further item can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The file ends after the last record.
    End,
    /// The file ends inside a record or an entry, which needs at least `needed_bytes`.
    Short { needed_bytes: u64 },
    /// A length or count is too large to be valid.
    TooLarge { what: &'static str, value: u64, limit: u64 },
    /// The rest of the file, starting at `at`, is all zeros.
    Zeros { at: u64 },
    /// A record should begin here, but `byte` is not a record marker.
    NoRecord { byte: u8 },
}

/// The value that was read, or why reading stops. The outer error is an I/O error.
type Step<T> = Result<Result<T, Stop>, StoreError>;

/// A cursor over the records of a file.
pub struct Records<'s> {
    window: Window<'s>,
    /// Where reading stops: the end of the file or of its complete records.
    end: u64,
    /// Offset of the next item.
    at: u64,
    /// Start of the current record.
    record_at: u64,
    /// Number of unread entries in the current record.
    entries_left: u64,
    /// Offset of the non-zero byte that [`Records::only_zeros_follow`] found most recently.
    nonzero_at: Option<u64>,
}

impl<'s> Records<'s> {
    /// Reads from the start of the file up to `end`.
    pub fn new(source: &'s Source, end: u64) -> Records<'s> {
        let window = Window::reading_ahead(source);
        Records { window, end, at: 0, record_at: 0, entries_left: 0, nonzero_at: None }
    }

    /// Offset of the next item.
    pub fn at(&self) -> u64 {
        self.at
    }

    /// Start of the current record.
    pub fn record_at(&self) -> u64 {
        self.record_at
    }

    /// Number of unread entries in the current record.
    pub fn entries_left(&self) -> u64 {
        self.entries_left
    }

    /// Seeks to `at`, which is the start of a record if `entries_left` is 0, or else of an entry.
    pub fn continue_at(&mut self, at: u64, entries_left: u64) {
        (self.at, self.record_at, self.entries_left) = (at, at, entries_left);
    }

    /// Reads the next item.
    pub fn step(&mut self) -> Step<Item> {
        if self.entries_left > 0 {
            return self.step_entry();
        }
        self.record_at = self.at;
        if self.at >= self.end {
            return Ok(Err(Stop::End));
        }
        let Some(marker) = self.window.at(self.at, 1)?.first().copied() else {
            return Ok(Err(Stop::End));
        };
        match marker {
            ENTRIES => self.step_entries_head(),
            SET | DELETE_KEY => self.step_key(marker),
            DELETE_RANGE => self.step_delete_range(),
            0 if self.only_zeros_follow()? => Ok(Err(Stop::Zeros { at: self.at })),
            byte => Ok(Err(Stop::NoRecord { byte })),
        }
    }

    fn number_at(&mut self, offset: u64) -> Result<Option<u64>, StoreError> {
        if self.end.saturating_sub(offset) < NUMBER_BYTES {
            return Ok(None);
        }
        Ok(u64_at(self.window.at(offset, size_of::<u64>())?, 0))
    }

    /// Peeks at the next entry's header without checking that its data is complete. Returns `None`
    /// if the file ends inside the header.
    pub fn entry_head(&mut self) -> Result<Option<StoredEntry>, StoreError> {
        if self.end.saturating_sub(self.at) < ENTRY_HEAD_BYTES {
            return Ok(None);
        }
        Ok(read_entry(self.window.at(self.at, 25)?, self.at))
    }

    fn step_entry(&mut self) -> Step<Item> {
        let Some(entry) = self.entry_head()? else {
            return Ok(Err(Stop::Short { needed_bytes: ENTRY_HEAD_BYTES }));
        };
        let data_bytes = entry.len_bytes - ENTRY_HEAD_BYTES;
        // raft-fastlog never writes an entry that consists of zeros.
        let is_zero = (entry.index, entry.term, entry.code, data_bytes) == (0, 0, Some(0), 0);
        if is_zero && self.only_zeros_follow()? {
            return Ok(Err(Stop::Zeros { at: self.at }));
        }
        if data_bytes > DATA_BYTES_MAX {
            let (value, limit) = (data_bytes, DATA_BYTES_MAX);
            return Ok(Err(Stop::TooLarge { what: "length of an entry", value, limit }));
        }
        if entry.len_bytes > self.end.saturating_sub(self.at) {
            return Ok(Err(Stop::Short { needed_bytes: entry.len_bytes }));
        }
        self.at += entry.len_bytes;
        self.entries_left -= 1;
        Ok(Ok(Item::Entry(entry)))
    }

    fn step_entries_head(&mut self) -> Step<Item> {
        let Some(count) = self.number_at(self.at.saturating_add(1))? else {
            return Ok(Err(Stop::Short { needed_bytes: ENTRIES_HEAD_BYTES }));
        };
        if count > ENTRIES_MAX {
            let limit = ENTRIES_MAX;
            return Ok(Err(Stop::TooLarge { what: "number of entries", value: count, limit }));
        }
        self.at += ENTRIES_HEAD_BYTES;
        self.entries_left = count;
        Ok(Ok(Item::Entries { count }))
    }

    fn step_key(&mut self, marker: u8) -> Step<Item> {
        let key = match self.sized_range(self.at.saturating_add(1))? {
            Ok(key) => key,
            Err(stop) => return Ok(Err(stop)),
        };
        if marker == DELETE_KEY {
            self.at = key.end;
            return Ok(Ok(Item::DeleteKey { key }));
        }
        Ok(self.sized_range(key.end)?.map(|value| {
            self.at = value.end;
            Item::Set { key, value }
        }))
    }

    /// The range of a key or value whose length is stored at `offset`.
    fn sized_range(&mut self, offset: u64) -> Step<Range<u64>> {
        let start = offset.saturating_add(NUMBER_BYTES);
        let needed_bytes = start.saturating_sub(self.at);
        let Some(len) = self.number_at(offset)? else {
            return Ok(Err(Stop::Short { needed_bytes }));
        };
        if len > DATA_BYTES_MAX {
            let limit = DATA_BYTES_MAX;
            return Ok(Err(Stop::TooLarge { what: "length of a key or value", value: len, limit }));
        }
        if len > self.end.saturating_sub(start) {
            return Ok(Err(Stop::Short { needed_bytes: needed_bytes + len }));
        }
        Ok(Ok(start..start + len))
    }

    fn step_delete_range(&mut self) -> Step<Item> {
        let first = self.number_at(self.at.saturating_add(1))?;
        let last = self.number_at(self.at.saturating_add(1 + NUMBER_BYTES))?;
        let (Some(first), Some(last)) = (first, last) else {
            return Ok(Err(Stop::Short { needed_bytes: DELETE_RANGE_BYTES }));
        };
        self.at += DELETE_RANGE_BYTES;
        Ok(Ok(Item::DeleteRange { first, last }))
    }

    /// Whether only zeros follow up to `end`. If a non-zero byte is found, its offset is
    /// remembered, so that later calls do not read the zeros before it again.
    fn only_zeros_follow(&mut self) -> Result<bool, StoreError> {
        if self.nonzero_at.is_none_or(|at| at < self.at) {
            // First check the bytes that the window has already buffered. The window always returns
            // at least one byte here.
            let bytes = self.window.at(self.at, 1)?;
            let (next, skip) = (self.at.saturating_add(bytes.len() as u64), first_nonzero(bytes));
            let found = match skip {
                Some(skip) => Some(self.at.saturating_add(skip as u64)),
                None => {
                    self.window.source().nonzero_from(next, &mut |_| ControlFlow::Continue(()))?
                }
            };
            self.nonzero_at = found.filter(|at| *at < self.end);
        }
        Ok(self.nonzero_at.is_none())
    }

    /// The bytes in `range`.
    pub fn read(&mut self, range: &Range<u64>) -> Result<&[u8], StoreError> {
        let len = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        Ok(self.window.at(range.start, len)?.get(..len).unwrap_or_default())
    }
}

impl EntryReader<()> for Records<'_> {
    fn jump(&mut self, piece: &Piece) {
        self.continue_at(piece.position().offset_bytes, piece.left_in_record.into());
    }

    fn next_entry(&mut self) -> Result<Option<StoredEntry>, StoreError> {
        while let Ok(item) = self.step()? {
            if let Item::Entry(found) = item {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn source(&self) -> Option<&Source> {
        Some(self.window.source())
    }

    fn bytes(&mut self, range: Range<u64>) -> Result<SharedBytes, StoreError> {
        let len = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        self.window.shared(range.start, len)
    }
}
