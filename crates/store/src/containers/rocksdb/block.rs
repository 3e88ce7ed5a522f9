//! Reads the blocks of a RocksDB table (an SST file) and the rows in them. Keys are
//! prefix-compressed: a key is stored without the prefix that it shares with the previous key.

use std::io::Read;
use std::ops::Range;

use crate::api::StoreError;
use crate::api::not_understood::{not_understood, unsupported};
use crate::containers::rocksdb::checksum::{Checksum, low_32_bits};
use crate::containers::rocksdb::manifest::string;
use crate::io::window::Source;
use raftlog_model::bytes::{Cursor, Overlong, u32_at};
use raftlog_model::{Code, FaultKind, Finding, IoError, Place, SharedBytes};

/// Bytes after a block: its compression type and its checksum.
pub const TRAILER_BYTES: u64 = 5;
/// Maximum size of a decompressed block. RocksDB ends a block after a few KiB, but never splits a
/// value.
const DECOMPRESSED_BYTES_MAX: u64 = 256 << 20;
/// Highest compression ratio of LZ4 and Snappy.
const RATIO_MAX: u64 = 255;

/// Position of a block, without its trailer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Handle {
    pub offset_bytes: u64,
    pub len_bytes: u64,
}

impl Handle {
    pub fn read(cursor: &mut Cursor<'_>) -> Result<Handle, FaultKind> {
        Ok(Handle {
            offset_bytes: cursor.varint("offset of a block", Overlong::Accept)?,
            len_bytes: cursor.varint("length of a block", Overlong::Accept)?,
        })
    }

    /// Reads the handle of the block after this one, which is stored as a change of the length.
    fn next(self, cursor: &mut Cursor<'_>) -> Result<Handle, FaultKind> {
        let change = cursor.varint("length of a block", Overlong::Accept)?;
        // Zigzag encoding: the lowest bit is the sign.
        let half = change >> 1;
        let len = match change & 1 {
            0 => self.len_bytes.checked_add(half),
            _ => self.len_bytes.checked_sub(half.saturating_add(1)),
        };
        let limit = self.len_bytes.saturating_add(TRAILER_BYTES);
        Ok(Handle {
            offset_bytes: self.offset_bytes.saturating_add(limit),
            len_bytes: len.ok_or(FaultKind::Bounds {
                what: "length of a block",
                value: half,
                limit,
            })?,
        })
    }

    /// The location of the block, including its trailer.
    pub fn place(self, source: &Source) -> Place {
        source.place(self.offset_bytes, self.len_bytes.saturating_add(TRAILER_BYTES))
    }
}

/// How the blocks of a table are checked and compressed.
#[derive(Clone, Copy, Debug)]
pub struct BlockFormat {
    /// The table's format version.
    pub version: u32,
    pub checksum: Checksum,
    /// If nonzero, this value is mixed with the block's offset and added to the checksum.
    pub context: u32,
}

impl BlockFormat {
    /// The checksum of the block at `offset`. `covered` contains the block and its compression
    /// byte.
    pub fn checksum_of(self, covered: &[u8], offset: u64) -> u32 {
        let sum = self.checksum.of_block(covered);
        match self.context {
            0 => sum,
            context => sum.wrapping_add(
                context ^ low_32_bits(offset).wrapping_add(low_32_bits(offset >> 32)),
            ),
        }
    }

    /// The error for a field whose value names a feature that raftlog does not support. If the
    /// table has no checksums, the field could just as well be corrupt, so the error reports damage
    /// instead.
    pub fn unknown_feature(
        self,
        place: Place,
        what: &'static str,
        expected: &str,
        found: &str,
    ) -> StoreError {
        if self.checksum != Checksum::None {
            return unsupported(&place, what, expected, found);
        }
        let (expected, found) = (expected.to_owned(), found.to_owned());
        Finding::new(Code::DAMAGED_DATABASE, FaultKind::Field { what, expected, found })
            .at(place)
            .into()
    }

    /// Like [`BlockFormat::unknown_feature`], for a block that does not decode.
    pub fn undecodable(self, place: &Place, kind: FaultKind) -> StoreError {
        match self.checksum {
            Checksum::None => Finding::new(Code::DAMAGED_DATABASE, kind).at(place.clone()).into(),
            _ => not_understood(place, &kind),
        }
    }
}

#[derive(Clone, Debug)]
pub struct Block {
    format: BlockFormat,
    pub bytes: SharedBytes,
    pub place: Place,
    is_uncompressed: bool,
}

impl Block {
    /// Reads the block at `handle`.
    ///
    /// # Errors
    /// `Fault` (R119) for a damaged block, `Unsupported` for an unsupported compression method,
    /// `Io` when the file cannot be read.
    pub fn read(source: &Source, format: BlockFormat, handle: Handle) -> Result<Block, StoreError> {
        let place = handle.place(source);
        let wrong =
            |kind| StoreError::from(Finding::new(Code::DAMAGED_DATABASE, kind).at(place.clone()));
        let end = place.offset_bytes.saturating_add(place.len_bytes);
        if end > source.size_bytes {
            let what = "end of a block";
            return Err(wrong(FaultKind::Bounds { what, value: end, limit: source.size_bytes }));
        }
        let mut bytes = vec![0; usize::try_from(place.len_bytes).unwrap_or(0)];
        let failed = |error| IoError::new("read", &*source.path, error).at(place.offset_bytes);
        let read = source.file.read_at(place.offset_bytes, &mut bytes).map_err(failed)?;
        if read < bytes.len() {
            let error = std::io::Error::from(std::io::ErrorKind::UnexpectedEof);
            return Err(failed(error).into());
        }
        let covered_bytes = bytes.len().saturating_sub(4);
        let stored = u32_at(&bytes, covered_bytes).unwrap_or(0);
        bytes.truncate(covered_bytes);
        let found = format.checksum_of(&bytes, place.offset_bytes);
        if found != stored && format.checksum != Checksum::None {
            let what = "a block of a table";
            let (expected, found) = (format!("{stored:08x}"), format!("{found:08x}"));
            return Err(wrong(FaultKind::Checksum { what, expected, found }));
        }
        let compression = bytes.pop().unwrap_or(0);
        if let Some(name) = unsupported_method(compression) {
            let (what, expected) = ("compression of a block", "none, Snappy, LZ4 or Zstandard");
            return Err(format.unknown_feature(place, what, expected, name));
        }
        let is_uncompressed = compression == 0;
        let bytes = match is_uncompressed {
            true => bytes,
            false => match decompress(compression, format.version, &bytes) {
                Ok(bytes) => bytes,
                // No checksum covers this version, and it decides how a block is unpacked.
                Err(kind) if format.version == 1 => return Err(wrong(kind)),
                Err(kind) => return Err(format.undecodable(&place, kind)),
            },
        };
        Ok(Block { format, bytes: SharedBytes::from(bytes), place, is_uncompressed })
    }

    /// The error for contents of this block that do not decode.
    pub fn undecodable(&self, kind: FaultKind) -> StoreError {
        self.format.undecodable(&self.place, kind)
    }

    /// Whether a checksum vouches for the block.
    pub fn is_checked(&self) -> bool {
        self.format.checksum != Checksum::None
    }

    /// The location in the file of `range` within this block. For a compressed block, this is the
    /// whole block.
    pub fn place_of(&self, range: &Range<usize>) -> Place {
        let mut place = self.place.clone();
        if self.is_uncompressed {
            place.offset_bytes = place.offset_bytes.saturating_add(range.start as u64);
            place.len_bytes = range.len() as u64;
        }
        place
    }
}

/// The name of the compression method with this number, if raftlog cannot read it.
fn unsupported_method(compression: u8) -> Option<&'static str> {
    match compression {
        0 | 1 | 4 | 5 | 7 => None,
        2 => Some("zlib"),
        3 => Some("bzip2"),
        6 => Some("xpress"),
        _ => Some("a method unknown to RocksDB 11"),
    }
}

/// Decompresses a block. `compression` is RocksDB's code for the method: 1 is Snappy, 4 and 5 are
/// LZ4, and 7 is Zstandard.
fn decompress(compression: u8, version: u32, packed: &[u8]) -> Result<Vec<u8>, FaultKind> {
    let invalid = |found: String| FaultKind::Field {
        what: "a compressed block",
        expected: "a block that can be decompressed".to_owned(),
        found,
    };
    let check_len = |len: u64, ratio: u64| {
        let limit = (packed.len() as u64).saturating_mul(ratio).min(DECOMPRESSED_BYTES_MAX);
        let too_large = FaultKind::Bounds { what: "decompressed block length", value: len, limit };
        usize::try_from(len).ok().filter(|_| len <= limit).ok_or(too_large)
    };
    if compression == 1 {
        let len = snap::raw::decompress_len(packed).map_err(|error| invalid(error.to_string()))?;
        check_len(len as u64, RATIO_MAX)?;
        let unpacked = snap::raw::Decoder::new().decompress_vec(packed);
        return unpacked.map_err(|error| invalid(error.to_string()));
    }
    let mut cursor = Cursor::new(packed, 0);
    let len = match version < 2 && compression != 7 {
        // A `size_t` of the machine that wrote it, of which RocksDB reads the first four bytes.
        true => cursor.u64_le("decompressed block length")? & u64::from(u32::MAX),
        false => cursor.varint("decompressed block length", Overlong::Accept)?,
    };
    let mut bytes = Vec::new();
    if compression == 7 {
        // Zstandard has no maximum compression ratio, so memory is only allocated for bytes that
        // are actually decompressed.
        let len = check_len(len, u64::MAX)?;
        let decoder = zstd::Decoder::with_buffer(cursor.rest());
        let decoder = decoder.map_err(|error| invalid(error.to_string()))?;
        let mut decoder = decoder.single_frame().take(len as u64 + 1);
        decoder.read_to_end(&mut bytes).map_err(|error| invalid(error.to_string()))?;
    } else {
        bytes.resize(check_len(len, RATIO_MAX)?, 0);
        let found = lz4_flex::block::decompress_into(cursor.rest(), &mut bytes);
        bytes.truncate(found.map_err(|error| invalid(error.to_string()))?);
    }
    match bytes.len() as u64 == len {
        true => Ok(bytes),
        false => Err(invalid(format!("{} bytes instead of {len}", bytes.len()))),
    }
}

/// Iterates over the rows of a block.
pub struct Rows {
    pub block: Block,
    /// The key of the current row.
    pub key: Vec<u8>,
    /// Position of the next row in the block.
    next: usize,
    /// Position after the last row.
    end: usize,
}

impl Rows {
    /// Starts before the first row.
    ///
    /// # Errors
    /// If the list of restart points does not decode, so that the end of the rows is unknown.
    pub fn new(block: Block) -> Result<Rows, StoreError> {
        match rows_end(&block.bytes) {
            Ok(end) => Ok(Rows { block, key: Vec::new(), next: 0, end }),
            Err(found) => {
                let kind = FaultKind::field("end of a block", "a list of restart points", found);
                Err(block.undecodable(kind))
            }
        }
    }

    /// Moves to the next row, stores that row's key in [`Rows::key`], and calls `read_value` to
    /// read the value. `read_value` receives the value length (0 if `has_value_len` is `false`) and
    /// whether the row stores its full key. Returns `None` after the last row.
    ///
    /// # Errors
    /// When the row extends past the end of its block.
    fn step<T>(
        &mut self,
        has_value_len: bool,
        read_value: impl FnOnce(&mut Cursor<'_>, u64, bool) -> Result<T, FaultKind>,
    ) -> Option<Result<T, StoreError>> {
        let rows = self.block.bytes.get(self.next..self.end).filter(|rows| !rows.is_empty())?;
        let mut cursor = Cursor::new(rows, 0);
        let read = || {
            let mut number = |what| cursor.varint(what, Overlong::Accept);
            let shared = number("shared bytes of a key")?;
            let own_len = number("length of a key")?;
            let value_len = if has_value_len { number("length of a value")? } else { 0 };
            let limit = self.key.len() as u64;
            let too_long =
                FaultKind::Bounds { what: "shared bytes of a key", value: shared, limit };
            let shared_bytes =
                usize::try_from(shared).ok().filter(|_| shared <= limit).ok_or(too_long)?;
            let own = cursor.take_counted("a key", own_len, usize::MAX)?;
            self.key.truncate(shared_bytes);
            self.key.extend_from_slice(own);
            read_value(&mut cursor, value_len, shared == 0)
        };
        let found = read();
        self.next = self.next.saturating_add(cursor.position());
        Some(found.map_err(|kind| {
            self.next = self.end;
            self.block.undecodable(kind)
        }))
    }

    /// Moves to the next row, and returns the position of its value in the block.
    pub fn next_value(&mut self) -> Option<Result<Range<usize>, StoreError>> {
        let (start, has_value_len) = (self.next, true);
        self.step(has_value_len, |cursor, len, _| {
            let value = cursor.take_counted("a value", len, usize::MAX)?;
            let end = start.saturating_add(cursor.position());
            Ok(end.saturating_sub(value.len())..end)
        })
    }

    /// Moves to the next row of an index block, and returns the handle that it stores. `previous`
    /// is the previous row's handle.
    pub fn next_handle(
        &mut self,
        values: IndexValues,
        previous: Handle,
    ) -> Option<Result<Handle, StoreError>> {
        self.step(!values.are_deltas, |cursor, len, has_full_key| {
            if !values.are_deltas {
                let value = cursor.take_counted("a value", len, usize::MAX)?;
                return Handle::read(&mut Cursor::new(value, 0));
            }
            let handle =
                if has_full_key { Handle::read(cursor)? } else { previous.next(cursor)? };
            if values.have_first_key {
                string(cursor, "first key of a block")?;
            }
            Ok(handle)
        })
    }
}

/// What the rows of a table's index hold.
#[derive(Clone, Copy, Debug, Default)]
pub struct IndexValues {
    /// Whether a row with a prefix-compressed key stores only the difference from the previous
    /// block's length.
    pub are_deltas: bool,
    /// Whether the first key of the block follows its handle.
    pub have_first_key: bool,
}

/// The end of a block's rows, or what was found instead of the parts that follow them: the restart
/// points (offsets of rows that store their full key), an optional hash table, and the number of
/// restarts with four flags.
fn rows_end(bytes: &[u8]) -> Result<usize, &'static str> {
    const HAS_HASH_TABLE: u32 = 1 << 31;
    const HAS_MORE_METADATA: u32 = 1 << 30;
    const HAS_SEPARATE_VALUES: u32 = 1 << 28;
    // The fourth flag is only a hint for searches.
    const RESTARTS: u32 = (1 << 28) - 1;
    const OTHER: &str = "something else";
    let (mut rows, last) = bytes.split_last_chunk::<4>().ok_or(OTHER)?;
    let last = u32::from_le_bytes(*last);
    if last & HAS_SEPARATE_VALUES != 0 {
        return Err("a section of values (separate_key_value_in_data_block)");
    }
    if last & HAS_MORE_METADATA != 0 {
        return Err("extended metadata");
    }
    let mut list_bytes = usize::try_from(last & RESTARTS).unwrap_or(usize::MAX).saturating_mul(4);
    if last & HAS_HASH_TABLE != 0 {
        let buckets;
        (rows, buckets) = rows.split_last_chunk::<2>().ok_or(OTHER)?;
        list_bytes = list_bytes.saturating_add(u16::from_le_bytes(*buckets).into());
    }
    rows.len().checked_sub(list_bytes).ok_or(OTHER)
}
