//! Reads the records of a RocksDB MANIFEST or write-ahead log. The file consists of 32 KiB blocks.
//! A record that does not fit into the rest of a block is split into pieces, each with its own
//! checksum. RocksDB may reuse an old log file for a new log (a recycled log). Records of the old
//! log then follow those of the new one.

use std::path::Path;

use crate::api::StoreError;
use crate::api::not_understood::unsupported;
use crate::containers::rocksdb::checksum::crc32c_masked;
use crate::io::window::{Source, Window};
use raftlog_model::bytes::{u16_at, u32_at};
use raftlog_model::{FaultKind, Place};

pub const BLOCK_BYTES: u64 = 32 << 10;
/// Length of a piece header: checksum, length and type.
const HEADER_BYTES: u64 = 7;
/// Length of the header in a recycled log. It also contains the log number.
const RECYCLED_HEADER_BYTES: u64 = 11;

/// Piece types.
const WHOLE: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;
/// Added to each piece type in a recycled log.
const RECYCLED: u8 = 4;
/// After a record of this type, all records are compressed.
const COMPRESSION: u8 = 9;
/// The types of metadata that have the longer header of a recycled log.
const RECYCLED_METADATA_TYPES: [u8; 2] = [11, 131];

/// Whether a record of this type can be skipped: 10 and 11 give the size of user-defined timestamps,
/// and RocksDB ignores the types from 128 on if it does not know them (`db/log_format.h`).
fn is_metadata(code: u8) -> bool {
    matches!(code, 10 | 11 | 128..)
}

/// Values for the `is_short` argument of `Records::stop`: bytes are either missing or wrong.
const MISSING: bool = true;
const WRONG: bool = false;

/// A complete record.
pub struct Record {
    pub bytes: Vec<u8>,
    /// File offset of the first piece's header.
    pub offset_bytes: u64,
    pub end_bytes: u64,
    /// Start of each piece, in the record and in the file.
    pieces: Vec<(usize, u64)>,
}

impl Record {
    /// Converts the offset `at` in the record to an offset in the file.
    pub fn position(&self, at: usize) -> u64 {
        let piece = self.pieces.partition_point(|(start, _)| *start <= at).saturating_sub(1);
        let (start, offset) = self.pieces.get(piece).copied().unwrap_or_default();
        offset.saturating_add(at.saturating_sub(start) as u64)
    }
}

/// How a file of records ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The file ends after a complete record.
    Whole,
    /// The file ends with a torn write.
    Torn(Stop),
    /// Reading stopped at a damaged record.
    Damaged(Stop),
}

/// Where and why reading stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The rest of the file.
    pub place: Place,
    pub kind: FaultKind,
}

/// Iterates over the records of a file.
pub struct Records<'s> {
    window: Window<'s>,
    offset: u64,
    /// The number of a write-ahead log; `None` for a MANIFEST.
    number: Option<u64>,
    is_recycled: bool,
    ending: Option<Ending>,
}

/// The result of trying to read a piece.
enum Piece {
    /// A piece of a record.
    Part { code: u8, bytes: Vec<u8>, start: u64 },
    /// The end of the file.
    End,
    /// A stale record from an older log that used the same file.
    FromOlderLog,
    /// Bytes that are not a piece.
    Broken(FaultKind),
    /// A piece that is incomplete because the file ends.
    Short(FaultKind),
}

impl<'s> Records<'s> {
    /// Reads `source`, which is the write-ahead log with this number, or a MANIFEST if `number` is
    /// `None`.
    pub fn new(source: &'s Source, number: Option<u64>) -> Records<'s> {
        let window = Window::new(source);
        Records { window, offset: 0, number, is_recycled: false, ending: None }
    }

    /// How the file ends. Call this after the last record was read.
    pub fn into_ending(self) -> Ending {
        self.ending.unwrap_or(Ending::Whole)
    }

    fn size(&self) -> u64 {
        self.window.source().size_bytes
    }

    /// The next record. `None` at the end of the file, or at a torn or damaged record;
    /// [`Records::into_ending`] tells these cases apart.
    ///
    /// # Errors
    /// When the file cannot be read, `Unsupported` when its records are compressed.
    pub fn next(&mut self) -> Result<Option<Record>, StoreError> {
        if self.ending.is_some() {
            return Ok(None);
        }
        let mut record: Option<Record> = None;
        loop {
            let piece = self.next_piece()?;
            let record_start = record.as_ref().map(|record| record.offset_bytes);
            let unexpected_type = |code: u8| FaultKind::Field {
                what: "record fragment type",
                expected: if record_start.is_some() { "a continuation" } else { "a new record" }
                    .to_owned(),
                found: code.to_string(),
            };
            let (code, bytes, start) = match piece {
                Piece::Part { code, bytes, start } => (code, bytes, start),
                Piece::End if record_start.is_none() => {
                    self.ending = Some(Ending::Whole);
                    return Ok(None);
                }
                Piece::FromOlderLog if record_start.is_none() => {
                    // A damaged record may look like one of an older log.
                    if self.has_sound_piece_after(self.offset)? {
                        let name = "a record of this log".to_owned();
                        return self.stop(
                            record_start,
                            FaultKind::Missing { what: "here", name },
                            WRONG,
                        );
                    }
                    self.ending = Some(Ending::Whole);
                    return Ok(None);
                }
                Piece::End | Piece::FromOlderLog => {
                    let kind = FaultKind::Missing { what: "the rest of", name: "a record".into() };
                    return self.stop(record_start, kind, MISSING);
                }
                Piece::Broken(kind) => return self.stop(record_start, kind, WRONG),
                Piece::Short(kind) => return self.stop(record_start, kind, MISSING),
            };
            let end = start.saturating_add(bytes.len() as u64);
            let is_expected =
                matches!((code, record_start), (WHOLE | FIRST, None) | (MIDDLE | LAST, Some(_)));
            // Only a piece that fills its block is continued in the next block.
            if !is_expected || matches!(code, FIRST | MIDDLE) && end % BLOCK_BYTES != 0 {
                return self.stop(record_start, unexpected_type(code), WRONG);
            }
            let header = self.header_bytes();
            let current = record.get_or_insert_with(|| Record {
                bytes: Vec::new(),
                offset_bytes: start.saturating_sub(header),
                end_bytes: end,
                pieces: Vec::new(),
            });
            current.pieces.push((current.bytes.len(), start));
            current.bytes.extend_from_slice(&bytes);
            current.end_bytes = end;
            self.offset = end;
            if matches!(code, WHOLE | LAST) {
                return Ok(record);
            }
        }
    }

    /// Length of the header before a piece.
    pub fn header_bytes(&self) -> u64 {
        if self.is_recycled { RECYCLED_HEADER_BYTES } else { HEADER_BYTES }
    }

    /// Reads the next piece of a record. Skips metadata records.
    fn next_piece(&mut self) -> Result<Piece, StoreError> {
        loop {
            let in_block = BLOCK_BYTES - self.offset % BLOCK_BYTES;
            let remaining = self.size().saturating_sub(self.offset);
            if remaining == 0 {
                return Ok(Piece::End);
            }
            // If a header does not fit into the rest of a block, the rest is filled with zeros.
            let is_padding = in_block < HEADER_BYTES
                || in_block < RECYCLED_HEADER_BYTES
                    && self.bytes_at(self.offset, in_block)?.iter().all(|byte| *byte == 0);
            if is_padding {
                self.offset = self.offset.saturating_add(in_block.min(remaining));
                continue;
            }
            let piece = self.read_piece(self.offset, in_block)?;
            let Piece::Part { code, bytes, start } = &piece else { return Ok(piece) };
            match *code {
                COMPRESSION if bytes.iter().any(|byte| *byte != 0) => {
                    return Err(compressed(&self.window.source().path));
                }
                code if code == COMPRESSION || is_metadata(code) => {
                    self.offset = start.saturating_add(bytes.len() as u64);
                }
                _ => return Ok(piece),
            }
        }
    }

    /// At most `len` bytes from `offset` on.
    fn bytes_at(&mut self, offset: u64, len: u64) -> Result<&[u8], StoreError> {
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        let bytes = self.window.at(offset, len)?;
        Ok(bytes.get(..len).unwrap_or(bytes))
    }

    /// Tries to read a piece at `offset`. `in_block` is the number of bytes left in the block.
    fn read_piece(&mut self, offset: u64, in_block: u64) -> Result<Piece, StoreError> {
        let (number, is_first) = (self.number, offset == 0);
        let was_recycled = self.is_recycled;
        let bytes = self.bytes_at(offset, in_block)?;
        let short = |what, needed_bytes| {
            let found_bytes = bytes.len() as u64;
            Ok(Piece::Short(FaultKind::Short { what, needed_bytes, found_bytes }))
        };
        let (Some(sum), Some(len), Some(&code)) =
            (u32_at(bytes, 0), u16_at(bytes, 4), bytes.get(6))
        else {
            return short("header of a record", HEADER_BYTES);
        };
        let has_number = number.is_some()
            && (code > RECYCLED && code <= RECYCLED + LAST
                || RECYCLED_METADATA_TYPES.contains(&code));
        let header = if has_number { RECYCLED_HEADER_BYTES } else { HEADER_BYTES };
        if was_recycled && !has_number && !is_first {
            return Ok(Piece::FromOlderLog);
        }
        let mut is_older = false;
        if let (true, Some(number)) = (has_number, number) {
            let Some(found) = u32_at(bytes, 7) else { return short("header of a record", header) };
            // The header has only the low 32 bits of the log number.
            is_older = u64::from(found) != number & u64::from(u32::MAX);
            // A piece with another log number belongs to an older log. Unless the file is known to
            // be recycled, this is only believed if its checksum is correct, which is verified
            // below: one wrong bit turns an ordinary type into that of a recycled log.
            if is_older && was_recycled {
                return Ok(Piece::FromOlderLog);
            }
        }
        let needed = header.saturating_add(len.into());
        if needed > in_block {
            let limit = in_block.saturating_sub(header);
            let kind = FaultKind::Bounds { what: "length of a record", value: len.into(), limit };
            return Ok(Piece::Broken(kind));
        }
        let end = usize::try_from(needed).unwrap_or(usize::MAX);
        let (Some(covered), Some(contents)) =
            (bytes.get(6..end), bytes.get(usize::from(has_number) * 4 + 7..end))
        else {
            return short("a record", needed);
        };
        let found = crc32c_masked(covered);
        if found != sum {
            let what = "a record";
            let (expected, found) = (format!("{sum:08x}"), format!("{found:08x}"));
            return Ok(Piece::Broken(FaultKind::Checksum { what, expected, found }));
        }
        if is_older {
            return Ok(Piece::FromOlderLog);
        }
        let code = if has_number && code <= RECYCLED + LAST { code - RECYCLED } else { code };
        let contents = contents.to_vec();
        if !(WHOLE..=LAST).contains(&code) && code != COMPRESSION && !is_metadata(code) {
            let place = self.window.source().place(offset, needed);
            let expected = "1 to 11 (5 to 8 only in a recycled log)";
            return Err(unsupported(&place, "type of a record", expected, &code.to_string()));
        }
        let piece = Piece::Part { code, bytes: contents, start: offset.saturating_add(header) };
        self.is_recycled |= has_number && is_first;
        Ok(piece)
    }

    /// Ends the iteration at invalid bytes, or at the incomplete record that began at
    /// `record_start`. `is_short` is [`MISSING`] or [`WRONG`].
    fn stop(
        &mut self,
        record_start: Option<u64>,
        kind: FaultKind,
        is_short: bool,
    ) -> Result<Option<Record>, StoreError> {
        let at = record_start.unwrap_or(self.offset);
        let has_later_piece = self.has_sound_piece_after(self.offset)?;
        let place = self.window.source().place(at, self.size().saturating_sub(at));
        let stop = Stop { place, kind };
        let block_end = at.saturating_add(BLOCK_BYTES);
        self.ending = Some(match has_later_piece {
            // A sound piece follows. Nothing would follow a torn write, so this is damage.
            true => Ending::Damaged(stop),
            // A recycled file still contains older data after its last record.
            false if self.is_recycled && record_start.is_none() && !is_short => Ending::Whole,
            false if is_short || self.is_recycled => Ending::Torn(stop),
            // A power cut can leave sectors that contain only zeros.
            false if self.window.source().has_zero_sector(at, block_end)? => Ending::Torn(stop),
            false => Ending::Damaged(stop),
        });
        Ok(None)
    }

    /// Whether an undamaged piece of this log follows `offset`: anywhere in the same block, or at
    /// the start of a later one.
    fn has_sound_piece_after(&mut self, offset: u64) -> Result<bool, StoreError> {
        let block_end = (offset / BLOCK_BYTES + 1).saturating_mul(BLOCK_BYTES);
        let within = offset.saturating_add(1)..block_end.min(self.size());
        // The step is `BLOCK_BYTES`.
        let later = (block_end..self.size()).step_by(32 << 10);
        for at in within.chain(later) {
            let in_block = BLOCK_BYTES - at % BLOCK_BYTES;
            let header = self.bytes_at(at, HEADER_BYTES)?;
            let has_type =
                header.get(6).is_some_and(|code| (WHOLE..=LAST + RECYCLED).contains(code));
            if !has_type || in_block < HEADER_BYTES {
                continue;
            }
            if let Piece::Part { .. } = self.read_piece(at, in_block)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn compressed(path: &Path) -> StoreError {
    StoreError::Unsupported {
        path: path.to_owned(),
        what: "a compressed RocksDB write-ahead log".to_owned(),
        next_step:
            "open the database once in its application with wal_compression off, and flush it"
                .to_owned(),
    }
}
