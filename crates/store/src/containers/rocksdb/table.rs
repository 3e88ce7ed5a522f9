//! Reads RocksDB tables. A table (an SST file) holds rows in key order, split into blocks. Its
//! index records the last key and the position of each block. The footer at the end of the file
//! points to the index.

use std::ops::ControlFlow;
use std::path::PathBuf;

use crate::api::StoreError;
use crate::containers::rocksdb::batch::Kind;
use crate::containers::rocksdb::block::{Block, BlockFormat, Handle, IndexValues, Rows};
use crate::containers::rocksdb::footer::Footer;
use crate::containers::rocksdb::manifest::TableFile;
use crate::containers::rocksdb::ranges::Deletion;
use crate::containers::rocksdb::row::{Found, LostRange, StoredValue, Version};
use crate::io::window::Source;
use raftlog_model::bytes::{Cursor, Overlong, u32_at, u64_at};
use raftlog_model::{FaultKind, Finding, Place};
use raftlog_vfs::Fs;

/// An opened table.
pub struct Table {
    /// The table's metadata from the MANIFEST.
    pub file: TableFile,
    pub path: PathBuf,
    pub size_bytes: u64,
    format: BlockFormat,
    index: Handle,
    /// Whether the index points to second-level index blocks instead of data blocks.
    is_two_level: bool,
    index_values: IndexValues,
    /// Whether index keys omit the sequence number and type.
    index_has_user_keys: bool,
    /// The sequence number of all rows, if the table was created externally and then ingested.
    ingested_sequence: Option<u64>,
    /// Blocks other than data and index blocks.
    other_blocks: Vec<Handle>,
    /// Number of rows, including deletions.
    row_count: u64,
    /// Number of rows that are deletions.
    deletion_count: u64,
    /// Number of rows that delete a range. They are not in the data blocks.
    range_deletion_count: u64,
    /// The column family id.
    pub family: u32,
    pub family_name: String,
}

impl Table {
    /// Opens the table at `path`. Also returns its range deletions, as far as they apply.
    ///
    /// # Errors
    /// `Fault` (R119) if the table's metadata is damaged, `Unsupported` for a feature that raftlog
    /// cannot read, `Io` if the file cannot be read.
    pub fn open(
        fs: &dyn Fs,
        path: PathBuf,
        file: &TableFile,
    ) -> Result<(Table, Vec<Deletion>), StoreError> {
        let source = Source::open(fs, &path)?;
        let footer = Footer::read(&source)?;
        let mut table = Table {
            file: file.clone(),
            path,
            size_bytes: source.size_bytes,
            format: footer.format,
            index: footer.index,
            is_two_level: false,
            index_values: IndexValues::default(),
            index_has_user_keys: false,
            ingested_sequence: None,
            other_blocks: vec![footer.meta],
            row_count: 0,
            deletion_count: 0,
            range_deletion_count: 0,
            family: 0,
            family_name: String::new(),
        };
        let mut deletions = Vec::new();
        let mut names = Rows::new(Block::read(&source, table.format, footer.meta)?)?;
        while let Some(value) = names.next_value() {
            let value = value?;
            let bytes = names.block.bytes.get(value).unwrap_or_default();
            let handle = Handle::read(&mut Cursor::new(bytes, 0));
            let handle = handle.map_err(|kind| names.block.undecodable(kind))?;
            match names.key.as_slice() {
                b"rocksdb.index" => {
                    table.index = handle;
                    continue;
                }
                b"rocksdb.properties" => table.read_properties(&source, handle)?,
                b"rocksdb.range_del" => deletions = table.read_deleted_ranges(&source, handle)?,
                b"rocksdb.compression_dict" => {
                    let (place, what) = (handle.place(&source), "table compression");
                    let (expected, found) = ("no dictionary", "a dictionary");
                    return Err(table.format.unknown_feature(place, what, expected, found));
                }
                _ => {}
            }
            table.other_blocks.push(handle);
        }
        if let Some(sequence) = table.ingested_sequence {
            deletions.iter_mut().for_each(|deletion| deletion.sequence = sequence);
        }
        Ok((table, deletions.into_iter().flat_map(|one| one.clipped_to(file)).collect()))
    }

    fn read_properties(&mut self, source: &Source, handle: Handle) -> Result<(), StoreError> {
        let format = self.format;
        let unknown = |what, expected: &str, found: &str| {
            format.unknown_feature(handle.place(source), what, expected, found)
        };
        let mut rows = Rows::new(Block::read(source, format, handle)?)?;
        while let Some(value) = rows.next_value() {
            let value = value?;
            let bytes = rows.block.bytes.get(value).unwrap_or_default();
            let number =
                || Cursor::new(bytes, 0).varint("a property", Overlong::Accept).unwrap_or(0);
            match rows.key.as_slice() {
                b"rocksdb.block.based.table.index.type" => {
                    const TWO_LEVELS: u32 = 2;
                    const WITH_FIRST_KEY: u32 = 3;
                    let kind = u32_at(bytes, 0).unwrap_or_default();
                    if kind > WITH_FIRST_KEY {
                        return Err(unknown("index type", "0 to 3", &kind.to_string()));
                    }
                    self.is_two_level = kind == TWO_LEVELS;
                    self.index_values.have_first_key = kind == WITH_FIRST_KEY;
                }
                // The numbers of the methods mean something else under a program's own manager.
                b"rocksdb.compression" if self.format.version >= 7 => {
                    let manager = bytes.split(|byte| *byte == b';').next().unwrap_or_default();
                    if !matches!(manager, b"" | b"nullptr" | b"BuiltinV2") {
                        let found = manager.escape_ascii().to_string();
                        return Err(unknown("compression manager", "BuiltinV2", &found));
                    }
                }
                b"rocksdb.num.range-deletions" => self.range_deletion_count = number(),
                b"rocksdb.index.value.is.delta.encoded" => {
                    self.index_values.are_deltas = number() != 0
                }
                b"rocksdb.index.key.is.user.key" => self.index_has_user_keys = number() != 0,
                b"rocksdb.num.entries" => self.row_count = number(),
                b"rocksdb.deleted.keys" => self.deletion_count = number(),
                b"rocksdb.column.family.id" => {
                    self.family = u32::try_from(number()).unwrap_or_default();
                }
                b"rocksdb.column.family.name" => {
                    self.family_name = String::from_utf8_lossy(bytes).into_owned();
                }
                b"rocksdb.external_sst_file.version" => {
                    self.ingested_sequence = Some(self.file.sequence)
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn read_deleted_ranges(
        &self,
        source: &Source,
        handle: Handle,
    ) -> Result<Vec<Deletion>, StoreError> {
        let mut rows = Rows::new(Block::read(source, self.format, handle)?)?;
        let mut found = Vec::new();
        while let Some(end) = rows.next_value() {
            let end = rows.block.bytes.get(end?).unwrap_or_default().to_vec();
            let (begin, sequence, _) = split_key(&rows.key).ok_or_else(|| short_key(&rows))?;
            found.push(Deletion { begin: begin.to_vec(), end, sequence });
        }
        Ok(found)
    }

    /// Number of rows that are not deletions, including rows whose value a newer row has replaced.
    pub fn value_count(&self) -> u64 {
        self.row_count.saturating_sub(self.deletion_count)
    }

    /// Reads every block and adds a fault for each damaged one. `progress` is called with the
    /// number of bytes read so far and may stop the check. Returns the number of blocks, and
    /// whether the check was stopped.
    pub fn check(
        &self,
        fs: &dyn Fs,
        faults: &mut Vec<Finding>,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(u64, ControlFlow<()>), StoreError> {
        let mut rows = TableRows::new(fs, self, &[])?;
        for other in &self.other_blocks {
            match Block::read(&rows.source, self.format, *other) {
                Ok(_) => {}
                Err(StoreError::Fault(fault)) => faults.push(*fault),
                Err(error) => return Err(error),
            }
        }
        let (mut blocks, other_blocks) = (0, self.other_blocks.len() as u64);
        let mut unseen = self.row_count.saturating_sub(self.range_deletion_count);
        while let Some(found) = rows.next()? {
            unseen = unseen.saturating_sub(1);
            if let Found::Lost(lost) = found {
                faults.push(*lost.fault);
                unseen = 0;
            }
            if blocks < rows.blocks {
                blocks = rows.blocks;
                if progress(rows.read_bytes).is_break() {
                    return Ok((blocks.saturating_add(other_blocks), ControlFlow::Break(())));
                }
            }
        }
        // An index that raftlog misreads must not hide rows.
        if unseen > 0 {
            let (expected, found) = (self.row_count, self.row_count - unseen);
            let kind = FaultKind::Count { what: "rows of a table", expected, found };
            match self.format.undecodable(&self.index.place(&rows.source), kind) {
                StoreError::Fault(fault) => faults.push(*fault),
                error => return Err(error),
            }
        }
        Ok((rows.blocks.saturating_add(other_blocks), ControlFlow::Continue(())))
    }

    /// Converts a fault into the lost range `first..=last`. Other errors are returned unchanged.
    fn lost_range(
        &self,
        first: Vec<u8>,
        last: Vec<u8>,
        error: StoreError,
    ) -> Result<Found, StoreError> {
        match error {
            StoreError::Fault(fault) => {
                // A key in the index may be greater than the last key of the table.
                let last = last.min(self.file.largest.clone());
                Ok(Found::Lost(LostRange { first, last, sequence: self.file.sequence, fault }))
            }
            other => Err(other),
        }
    }
}

/// Splits a key as RocksDB stores it into the row key, the sequence number and the operation kind.
/// `None` if the key is shorter than the 8 bytes that hold the last two.
pub fn split_key(key: &[u8]) -> Option<(&[u8], u64, Kind)> {
    let (key, tag) = key.split_at_checked(key.len().checked_sub(8)?)?;
    let tag = u64_at(tag, 0)?;
    let kind = u8::try_from(tag & 0xff).map_or(Kind::Other(u8::MAX), Kind::of);
    Some((key, tag >> 8, kind))
}

/// The error for a key that has no room for a sequence number.
fn short_key(rows: &Rows) -> StoreError {
    let found_bytes = rows.key.len() as u64;
    rows.block.undecodable(FaultKind::Short { what: "table key", needed_bytes: 8, found_bytes })
}

/// An index block, and the handle in its current row. A handle is the offset and length of a block.
struct Index {
    rows: Rows,
    handle: Handle,
}

/// A block's index entry. `last_key` is only an upper bound: RocksDB may store any key between the
/// block's last key and the next block's first key.
struct IndexEntry {
    last_key: Vec<u8>,
    handle: Handle,
}

impl Index {
    fn next(&mut self, table: &Table) -> Option<Result<IndexEntry, StoreError>> {
        let handle = match self.rows.next_handle(table.index_values, self.handle)? {
            Ok(handle) => handle,
            Err(error) => return Some(Err(error)),
        };
        self.handle = handle;
        let key = &self.rows.key;
        let plain = if table.index_has_user_keys {
            Some(&key[..])
        } else {
            split_key(key).map(|key| key.0)
        };
        Some(Ok(IndexEntry { last_key: plain.unwrap_or_default().to_vec(), handle }))
    }
}

/// Iterates over the rows of a table. For each key, the newest version comes first.
pub struct TableRows<'t> {
    table: &'t Table,
    source: Source,
    /// The top level of the index.
    top: Option<Index>,
    /// The current second-level index block, if the index has two levels.
    second_level: Option<Index>,
    /// The current data block.
    data: Option<Rows>,
    /// The last key of the current block, according to the index.
    last_key: Vec<u8>,
    /// The last key of the previous block, according to the index.
    previous_last_key: Vec<u8>,
    /// The last key that the current second-level index block covers.
    second_level_last_key: Vec<u8>,
    has_started: bool,
    /// Keys below this one are skipped.
    from: Vec<u8>,
    /// Number of blocks read, and their total size.
    blocks: u64,
    read_bytes: u64,
}

impl<'t> TableRows<'t> {
    /// Starts at the first key at or after `from`.
    pub fn new(fs: &dyn Fs, table: &'t Table, from: &[u8]) -> Result<TableRows<'t>, StoreError> {
        Ok(TableRows {
            table,
            source: Source::open(fs, &table.path)?,
            top: None,
            second_level: None,
            data: None,
            last_key: table.file.smallest.clone(),
            previous_last_key: table.file.smallest.clone(),
            second_level_last_key: Vec::new(),
            has_started: false,
            from: from.to_vec(),
            blocks: 0,
            read_bytes: 0,
        })
    }

    /// The location of the current block.
    pub fn block_place(&self) -> Option<Place> {
        self.data.as_ref().map(|rows| rows.block.place.clone())
    }

    /// Skips the keys below `key`.
    pub fn seek(&mut self, key: &[u8]) {
        if self.from.as_slice() < key {
            self.from = key.to_vec();
        }
        let wanted = |last_key: &Vec<u8>| last_key.as_slice() >= key;
        if !wanted(&self.last_key) {
            self.data = None;
        }
        if !wanted(&self.second_level_last_key) {
            self.second_level = None;
        }
    }

    /// The next row, or the lost key range of an unreadable block.
    pub fn next(&mut self) -> Result<Option<Found>, StoreError> {
        loop {
            if let Some(rows) = &mut self.data {
                match rows.next_value() {
                    Some(Ok(value)) => match version(rows, value) {
                        Some(version) if version.key < self.from => {}
                        Some(mut version) => {
                            version.sequence =
                                self.table.ingested_sequence.unwrap_or(version.sequence);
                            return Ok(Some(Found::Version(version)));
                        }
                        None => {
                            let error = short_key(rows);
                            return self.lose_block(error).map(Some);
                        }
                    },
                    Some(Err(error)) => return self.lose_block(error).map(Some),
                    None => self.data = None,
                }
                continue;
            }
            self.previous_last_key = self.last_key.clone();
            match self.next_block() {
                Ok(true) => {}
                Ok(false) => return Ok(None),
                Err(error) => {
                    let (first, last) = (self.previous_last_key.clone(), self.last_key.clone());
                    return self.table.lost_range(first, last, error).map(Some);
                }
            }
        }
    }

    /// Skips the rest of the current block and reports it as lost.
    fn lose_block(&mut self, error: StoreError) -> Result<Found, StoreError> {
        let key = self.data.take().and_then(|rows| Some(split_key(&rows.key)?.0.to_vec()));
        let within = |key: &Vec<u8>| self.previous_last_key <= *key && *key <= self.last_key;
        let first = key.filter(within).unwrap_or_else(|| self.previous_last_key.clone());
        self.table.lost_range(first, self.last_key.clone(), error)
    }

    fn read(&mut self, handle: Handle) -> Result<Rows, StoreError> {
        self.blocks += 1;
        self.read_bytes = self.read_bytes.saturating_add(handle.len_bytes);
        Block::read(&self.source, self.table.format, handle).and_then(Rows::new)
    }

    /// Moves to the next block that may hold keys at or after `from`; returns `false` at the end.
    /// After an error, all keys up to and including `last_key` are lost.
    fn next_block(&mut self) -> Result<bool, StoreError> {
        let (table, end) = (self.table, self.table.file.largest.clone());
        if !self.has_started {
            self.has_started = true;
            let index = self.read(table.index);
            match index {
                Ok(rows) => self.top = Some(Index { rows, handle: Handle::default() }),
                Err(error) => {
                    self.last_key = end;
                    return Err(error);
                }
            }
        }
        loop {
            let is_part = self.second_level.is_some();
            let index = if is_part { &mut self.second_level } else { &mut self.top };
            let Some(entry) = index.as_mut().and_then(|index| index.next(table)) else {
                if is_part {
                    self.second_level = None;
                    continue;
                }
                return Ok(false);
            };
            let entry = match entry {
                Ok(entry) => entry,
                Err(error) => {
                    self.last_key = if is_part { self.second_level_last_key.clone() } else { end };
                    *index = None;
                    return Err(error);
                }
            };
            if entry.last_key < self.from {
                self.last_key = entry.last_key;
                continue;
            }
            let is_data = is_part || !table.is_two_level;
            if is_data {
                self.last_key = entry.last_key;
            } else {
                self.second_level_last_key = entry.last_key;
            }
            match self.read(entry.handle) {
                Ok(rows) if is_data => {
                    self.data = Some(rows);
                    return Ok(true);
                }
                Ok(rows) => self.second_level = Some(Index { rows, handle: Handle::default() }),
                Err(error) => {
                    if !is_data {
                        self.last_key = self.second_level_last_key.clone();
                    }
                    return Err(error);
                }
            }
        }
    }
}

/// Decodes the current row of a block, which is one version of a key. `value` is the position of
/// the row's value in the block. `None` if the row's key is too short.
fn version(rows: &Rows, value: std::ops::Range<usize>) -> Option<Version> {
    let (key, sequence, kind) = split_key(&rows.key)?;
    let place = rows.block.place_of(&value);
    let (buffer, is_checked) = (rows.block.bytes.clone(), rows.block.is_checked());
    let stored = StoredValue::InTable { buffer, range: value, place, is_checked };
    Some(Version { key: key.to_vec(), sequence, kind, stored })
}
