//! The file format of raft-engine, TiKV's log store.
//!
//! A file begins with [`MAGIC`], its version (u64) and, in version 2, an alignment (u64, 0 in all
//! releases). The rest of the file consists of batches. L is the length of a batch, and F is the
//! offset in the batch at which its footer begins:
//!
//! | offset | bytes | field |
//! |---|---|---|
//! | 0 | 8 | L << 8 \| compression, which is 0 for none and 1 for LZ4 |
//! | 8 | 8 | F |
//! | 16 | F - 16 | nothing, or the block of entries and its CRC-32 |
//! | F | L - F | the footer: number of items, the items, and the CRC-32 of both |
//!
//! The numbers at the start of a file and of a batch are big-endian.
//!
//! An uncompressed block contains the entries back to back. A compressed block contains their
//! uncompressed length (u32, little-endian) and a raw LZ4 block. The checksums are little-endian.
//! In version 2, the footer checksum is xored with the low 32 bits of the file number.
//!
//! An item is a single operation. It consists of a group number, an item kind, and the fields
//! listed at [`Item`]. All numbers are varints.

use std::ops::Range;

use raftlog_model::FaultKind;
use raftlog_model::bytes::{split_varint, varint_len_bytes};

pub const MAGIC: &[u8] = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5";
/// The field name that faults use for the version in the file header.
pub const VERSION_FIELD_NAME: &str = "version of the file";
/// Length of a batch header.
pub const HEAD_BYTES: u64 = 16;
pub const CRC_BYTES: u64 = 4;
/// The checksum of a block of entries is not xored with anything.
pub const NO_SALT: u32 = 0;
/// Maximum total size of the entries in one batch.
pub const BLOCK_BYTES_MAX: u64 = (1 << 31) - 1;
/// LZ4's maximum compression ratio.
const LZ4_RATIO_MAX: u64 = 255;
/// Number of digits in a file name.
const DIGITS: usize = 16;
/// Prefix of raft-engine's internal keys.
const OWN_KEY_PREFIX: &[u8] = b"__";
/// The key that marks a batch as part of an atomic set. A set takes effect only if all of its
/// batches exist.
const BATCH_SET_KEY: &[u8] = b"__\x01";

/// The two queues of log files. raft-engine replays them separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    /// Old data that is still needed. raft-engine moves it to this queue when it purges files.
    Rewrite,
    /// New data.
    Append,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileName {
    pub queue: Queue,
    /// The file's sequence number in the queue, counted from 1.
    pub number: u64,
}

impl FileName {
    /// Parses the name of a log file. Returns `None` for any other name, including those of spare
    /// (recycled) files, which belong to no queue.
    pub fn read(name: &str) -> Option<FileName> {
        let (digits, suffix) = name.split_at_checked(DIGITS)?;
        let queue = match suffix {
            ".rewrite" => Queue::Rewrite,
            ".raftlog" => Queue::Append,
            _ => return None,
        };
        let is_number = digits.bytes().all(|digit| digit.is_ascii_digit());
        let number = digits.parse().ok().filter(|_| is_number)?;
        Some(FileName { queue, number })
    }

    /// Formats the file name.
    pub fn text(self) -> String {
        let suffix = match self.queue {
            Queue::Rewrite => "rewrite",
            Queue::Append => "raftlog",
        };
        format!("{:0DIGITS$}.{suffix}", self.number)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// 1 or 2.
    pub version: u64,
    /// If nonzero, a batch may be preceded by zeros that pad its offset to a multiple of this
    /// value.
    pub alignment: u64,
}

impl Header {
    /// How many bytes are needed to parse a header.
    pub const BYTES_MAX: usize = MAGIC.len() + 16;

    pub fn read(bytes: &[u8]) -> Result<Header, FaultKind> {
        let invalid = |what, expected: &str, found| {
            Err(FaultKind::Field { what, expected: expected.to_owned(), found })
        };
        let Some(rest) = bytes.strip_prefix(MAGIC) else {
            let begin = bytes.get(..8).unwrap_or(bytes);
            let found = match bytes.iter().all(|byte| *byte == 0) {
                _ if bytes.is_empty() => "an empty file".to_owned(),
                true => "zeros".to_owned(),
                false => format!("{begin:02x?}"),
            };
            return invalid("header of the file", "the magic number of raft-engine", found);
        };
        let number = |at: usize| {
            rest.get(at..)?.first_chunk::<8>().map(|number| u64::from_be_bytes(*number))
        };
        match (number(0), number(8)) {
            (Some(1), _) => Ok(Header { version: 1, alignment: 0 }),
            (Some(2), Some(alignment)) => Ok(Header { version: 2, alignment }),
            (Some(version), _) if version != 2 => {
                invalid(VERSION_FIELD_NAME, "1 or 2", version.to_string())
            }
            _ => invalid("header of the file", "version and alignment", "truncated".to_owned()),
        }
    }

    /// Offset of the first batch.
    pub fn len_bytes(self) -> u64 {
        MAGIC.len() as u64 + if self.version == 1 { 8 } else { 16 }
    }

    /// The value that is xored into the footer checksums of file `number`.
    pub fn salt(self, number: u64) -> u32 {
        match (self.version, number.to_le_bytes()) {
            (1, _) => NO_SALT,
            (_, [a, b, c, d, ..]) => u32::from_le_bytes([a, b, c, d]),
        }
    }
}

/// The first 16 bytes of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    pub len_bytes: u64,
    /// Offset of the footer in the batch.
    pub footer_at: u64,
    /// Whether the entries are compressed.
    pub is_compressed: bool,
}

impl BatchHeader {
    /// Parses a batch header; `None` if it is invalid.
    pub fn read(bytes: &[u8]) -> Option<BatchHeader> {
        let (word, rest) = bytes.split_first_chunk::<8>()?;
        let word = u64::from_be_bytes(*word);
        let (len_bytes, footer_at) = (word >> 8, u64::from_be_bytes(*rest.first_chunk()?));
        let is_compressed = match word & 0xff {
            0 => false,
            1 => true,
            _ => return None,
        };
        let is_inside = footer_at >= HEAD_BYTES && footer_at.checked_add(CRC_BYTES)? < len_bytes;
        is_inside.then_some(BatchHeader { len_bytes, footer_at, is_compressed })
    }

    pub fn bytes(self) -> [u8; 16] {
        let word = self.len_bytes << 8 | u64::from(self.is_compressed);
        let mut bytes = [0; 16];
        let (first, second) = bytes.split_at_mut(8);
        first.copy_from_slice(&word.to_be_bytes());
        second.copy_from_slice(&self.footer_at.to_be_bytes());
        bytes
    }
}

/// An operation on a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item<'b> {
    /// Adds entries: kind 1, their count, the first index, and each entry's end offset in the
    /// decompressed block.
    Entries(EntryRanges<'b>),
    /// Removes the group: kind 2, operation 1.
    RemoveGroup,
    /// Removes the entries below an index: kind 2, operation 2, the index.
    Compact(u64),
    /// Sets a key: kind 3, operation 1, the key and the value, both length-prefixed.
    Put(&'b [u8], &'b [u8]),
    /// Removes a key: kind 3, operation 2, the length-prefixed key.
    Delete(&'b [u8]),
}

/// Positions of an item's entries in the decompressed block of their batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryRanges<'b> {
    pub first: u64,
    pub count: u64,
    /// Where the next entry begins.
    start: u64,
    /// The end offsets of the remaining entries, as varints.
    ends: &'b [u8],
}

impl EntryRanges<'_> {
    /// The range that contains all of these entries.
    pub fn full_range(self) -> Range<usize> {
        let number = |value: u64| usize::try_from(value).unwrap_or(usize::MAX);
        number(self.start)..number(self.last().map_or(self.start, |last| last.end))
    }
}

impl Iterator for EntryRanges<'_> {
    type Item = Range<u64>;

    #[inline]
    fn next(&mut self) -> Option<Range<u64>> {
        let (end, rest) = split_varint(self.ends)?;
        self.ends = rest;
        Some(std::mem::replace(&mut self.start, end)..end)
    }
}

/// The items of a footer, each with its group number.
#[derive(Clone, Copy, Debug)]
pub struct Items<'b> {
    rest: &'b [u8],
    remaining: u64,
    /// The offset in the decompressed block at which the entries of the items parsed so far end.
    end: u64,
}

impl<'b> Items<'b> {
    /// Iterates over the items in `footer`, which must not include the checksum. Iteration ends at
    /// the first item that cannot be parsed.
    pub fn of(footer: &'b [u8]) -> Items<'b> {
        // If the count is unreadable, pretend that one unparsable item follows, so that
        // `are_complete` fails.
        let (remaining, rest) = split_varint(footer).unwrap_or((1, &[]));
        Items { rest, remaining, end: 0 }
    }

    /// Whether all items can be parsed and no bytes follow them.
    pub fn are_complete(mut self) -> bool {
        while self.next().is_some() {}
        self.remaining == 0 && self.rest.is_empty()
    }

    /// The id of the atomic set that the batch belongs to, and the batch's position in that set;
    /// `None` if the batch is not part of a set.
    pub fn batch_set(mut self) -> Option<(u64, SetPart)> {
        self.find_map(|(group, item)| match item {
            Item::Put(BATCH_SET_KEY, [0]) => Some((group, SetPart::Begin)),
            Item::Put(BATCH_SET_KEY, [1]) => Some((group, SetPart::Middle)),
            Item::Put(BATCH_SET_KEY, [2]) => Some((group, SetPart::End)),
            _ => None,
        })
    }

    fn item(&mut self) -> Option<(u64, Item<'b>)> {
        let (group, rest) = split_varint(self.rest)?;
        let (item, rest) = match rest {
            [1, rest @ ..] => self.entries(rest)?,
            [2, 1, rest @ ..] => (Item::RemoveGroup, rest),
            [2, 2, rest @ ..] => {
                let (index, rest) = split_varint(rest)?;
                (Item::Compact(index), rest)
            }
            [3, 1, rest @ ..] => {
                let (key, rest) = split_sized(rest)?;
                let (value, rest) = split_sized(rest)?;
                (Item::Put(key, value), rest)
            }
            [3, 2, rest @ ..] => {
                let (key, rest) = split_sized(rest)?;
                (Item::Delete(key), rest)
            }
            _ => return None,
        };
        self.rest = rest;
        Some((group, item))
    }

    fn entries(&mut self, bytes: &'b [u8]) -> Option<(Item<'b>, &'b [u8])> {
        let (count, rest) = split_varint(bytes)?;
        let (first, ends) = match count {
            0 => (0, rest),
            _ => split_varint(rest)?,
        };
        first.checked_add(count)?;
        let start = self.end;
        let mut rest = ends;
        if let Some(before_last) = count.checked_sub(1) {
            (self.end, rest) = split_varint(skip_varints(ends, before_last)?)?;
        }
        let ends = ends.get(..ends.len() - rest.len())?;
        Some((Item::Entries(EntryRanges { first, count, start, ends }), rest))
    }
}

impl<'b> Iterator for Items<'b> {
    type Item = (u64, Item<'b>);

    #[inline]
    fn next(&mut self) -> Option<(u64, Item<'b>)> {
        if self.remaining == 0 {
            return None;
        }
        let item = self.item()?;
        self.remaining -= 1;
        Some(item)
    }
}

/// Skips `count` varints without decoding them. The last byte of each is below `0x80`.
fn skip_varints(bytes: &[u8], count: u64) -> Option<&[u8]> {
    let Some(before_last) = count.checked_sub(1) else { return Some(bytes) };
    let mut ends = bytes.iter().enumerate().filter(|(_, byte)| **byte < 0x80);
    let (last, _) = ends.nth(usize::try_from(before_last).ok()?)?;
    bytes.get(last + 1..)
}

/// Splits off a length-prefixed byte string.
fn split_sized(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (len, rest) = split_varint(bytes)?;
    rest.split_at_checked(usize::try_from(len).ok()?)
}

/// Whether a key is one of raft-engine's internal keys.
pub fn is_internal_key(key: &[u8]) -> bool {
    key.len() > OWN_KEY_PREFIX.len() && key.starts_with(OWN_KEY_PREFIX)
}

/// The position of a batch in its set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetPart {
    Begin,
    Middle,
    End,
}

/// Decompresses a block of entries.
pub fn unpack(stored: &[u8]) -> Result<Vec<u8>, FaultKind> {
    let invalid = |found: String| {
        let expected = "entries compressed with LZ4".to_owned();
        FaultKind::Field { what: "block of entries", expected, found }
    };
    let (len, block) =
        stored.split_first_chunk::<4>().ok_or_else(|| invalid("truncated".to_owned()))?;
    let len = u64::from(u32::from_le_bytes(*len));
    let max = (block.len() as u64).saturating_mul(LZ4_RATIO_MAX).min(BLOCK_BYTES_MAX);
    if len > max {
        return Err(FaultKind::Bounds {
            what: "uncompressed length of a block",
            value: len,
            limit: max,
        });
    }
    let mut plain = vec![0; usize::try_from(len).unwrap_or_default()];
    match lz4_flex::block::decompress_into(block, &mut plain) {
        Ok(unpacked) if unpacked == plain.len() => Ok(plain),
        Ok(unpacked) => Err(invalid(format!("{unpacked} bytes instead of {len}"))),
        Err(error) => Err(invalid(error.to_string())),
    }
}

/// Length of an encoded entry that has this type code, term, index and payload length, but no other
/// fields.
pub fn encoded_entry_bytes((code, term, index): (u64, u64, u64), payload: Option<usize>) -> usize {
    let number = |value: u64| if value == 0 { 0 } else { 1 + varint_len_bytes(value) };
    let contents = payload.map_or(0, |len| 1 + varint_len_bytes(len as u64) + len);
    number(code) + number(term) + number(index) + contents
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_name_consists_of_sixteen_digits_and_the_queue() {
        let name = FileName { queue: Queue::Append, number: 12 };
        assert_eq!(name.text(), "0000000000000012.raftlog");
        assert_eq!(FileName::read("0000000000000012.raftlog"), Some(name));
        let rewrite = FileName::read("0000000000000001.rewrite").unwrap();
        assert!(rewrite < name && rewrite.queue == Queue::Rewrite);
        for other in
            ["0000000000000001.raftlog.reserved", "1.raftlog", "+000000000000001.raftlog", "LOCK"]
        {
            assert_eq!(FileName::read(other), None, "{other}");
        }
    }

    #[test]
    fn items_are_read_as_raft_engine_writes_them() {
        // The item count, then the items. Each item begins with its group.
        let footer = [
            &[5][..],
            &[2, 1, 2, 6, 4, 9],
            &[2, 2, 1],
            &[4, 2, 2, 20],
            &[4, 3, 1, 1, b'R', 2, 7, 8],
            &[4, 3, 2, 1, b'x'],
        ]
        .concat();
        let items: Vec<_> = Items::of(&footer).collect();
        let [(2, Item::Entries(ranges)), rest @ ..] = &items[..] else { panic!("{items:?}") };
        assert_eq!((ranges.first, ranges.count), (6, 2));
        assert_eq!(ranges.collect::<Vec<_>>(), [0..4, 4..9]);
        assert_eq!(
            rest,
            [
                (2, Item::RemoveGroup),
                (4, Item::Compact(20)),
                (4, Item::Put(b"R", &[7, 8])),
                (4, Item::Delete(b"x")),
            ]
        );
        assert!(Items::of(&footer).are_complete());
        for len in 0..footer.len() {
            assert!(!Items::of(&footer[..len]).are_complete(), "{len}");
        }
    }

    #[test]
    fn the_length_in_a_block_is_checked() {
        let plain = b"entries entries entries entries entries".to_vec();
        let len = u32::try_from(plain.len()).unwrap().to_le_bytes();
        let packed = [&len[..], &lz4_flex::block::compress(&plain)].concat();
        assert_eq!(unpack(&packed), Ok(plain));
        // The correct length is 39.
        for wrong in [[0, 0, 0, 0x40], [38, 0, 0, 0], [41, 0, 0, 0]] {
            assert!(unpack(&[&wrong[..], &packed[4..]].concat()).is_err(), "{wrong:?}");
        }
        assert!(unpack(&packed[..packed.len() - 3]).is_err() && unpack(&[1, 2]).is_err());
    }
}
