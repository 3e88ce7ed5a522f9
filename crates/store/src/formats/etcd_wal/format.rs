//! The format of etcd's write-ahead log: a directory of segments, each of which is a sequence of
//! frames.
//!
//! A frame has these parts:
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | u64, little-endian | the length word |
//! | 8 | | the record |
//! | | 0 to 7 | padding, not covered by any checksum |
//!
//! Bits 0 to 55 of the length word are the length of the record. If bit 63 is set, bits 56 to 58
//! are the length of the padding. A length word of zero ends the segment; the rest is preallocated
//! space.
//!
//! A record is a protobuf message:
//!
//! | field | field number | value |
//! |---|---|---|
//! | type | 1 | 1 metadata, 2 entry, 3 state, 4 checksum, 5 snapshot |
//! | crc | 2 | CRC-32C over the data of all records so far, continued through all segments |
//! | data | 3 | a message that depends on the type |
//!
//! | data | fields |
//! |---|---|
//! | metadata | 1 node id, 2 cluster id |
//! | entry | 1 type (0 normal, 1 ConfChange, 2 ConfChangeV2), 2 term, 3 index, 4 data |
//! | state | 1 term, 2 vote (0 for nobody), 3 commit |
//! | snapshot | 1 index, 2 term, 3 ConfState |
//! | ConfState | 1 voters, 2 learners, 3 outgoing voters, 4 next learners, 5 auto leave |
//!
//! Each segment begins with a checksum record, which repeats the last checksum of the previous
//! segment. If older segments were removed, the first checksum record may hold any value.
//!
//! etcd's `server/storage/wal` writes this format. etcd 2 wrote no padding, and etcd 3.7 omits
//! fields that are zero. raftlog differs from etcd in two ways. First, it checks each length
//! against the file size and [`RECORD_BYTES_MAX`] before using it. Second, it reports damage if
//! complete records follow a broken one, whereas etcd's own repair would silently truncate them.

use std::ops::Range;

use crate::containers::etcd_snap::hex_pair;
use raftlog_model::EntryKind;
use raftlog_model::bytes::{Field, InvalidMessage, fields, split_varint, u64_at};

/// Size of the length word at the start of each frame.
pub const WORD_BYTES: u64 = 8;
/// Largest record that is read. etcd's limit for requests is far lower.
pub const RECORD_BYTES_MAX: u64 = 128 << 20;
/// Size at which etcd begins a new segment.
pub const SEGMENT_BYTES: u64 = 64_000_000;
pub const SEGMENT_SUFFIX: &str = ".wal";
/// Width of each of the two numbers in a segment name.
const NAME_DIGITS: usize = 16;

// The parts of the length word.
const LENGTH_MASK: u64 = (1 << 56) - 1;
const PADDED: u64 = 1 << 63;
const PADDING_SHIFT: u32 = 56;
const PADDING_MASK: u64 = 7;

// Protobuf tags: the field number, with the wire type in the low three bits (0 for a varint, 2 for
// bytes).
pub const FIELD_1_VARINT: u8 = 1 << 3;
pub const FIELD_2_VARINT: u8 = 2 << 3;
const FIELD_3_VARINT: u8 = 3 << 3;
const FIELD_3_BYTES: u8 = 3 << 3 | 2;
const FIELD_4_BYTES: u8 = 4 << 3 | 2;

// Record types.
pub const METADATA: u64 = 1;
pub const ENTRY: u64 = 2;
pub const STATE: u64 = 3;
pub const CHECKSUM: u64 = 4;
pub const SNAPSHOT: u64 = 5;

/// The numbers in a segment name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// The segment's sequence number, starting at 0.
    pub sequence: u64,
    /// Index of the first entry that etcd expected to write to the segment. The segment may also
    /// hold lower indexes.
    pub index: u64,
}

impl SegmentName {
    /// Parses `<sequence>-<index>.wal`, each with 16 lower-case hexadecimal digits.
    pub fn read(name: &str) -> Option<SegmentName> {
        let (sequence, index) = hex_pair(name.strip_suffix(SEGMENT_SUFFIX)?)?;
        Some(SegmentName { sequence, index })
    }
}

/// Looks for the two numbers of a segment name anywhere in `name`, ignoring case. Returns the
/// proper segment name, in lower case and with `.wal`, or `None` if `name` has no such numbers.
pub fn find_segment_name(name: &str) -> Option<String> {
    let name = name.to_ascii_lowercase();
    let len = 2 * NAME_DIGITS + 1;
    let mut parts = (0..name.len()).filter_map(|at| name.get(at..at.checked_add(len)?));
    parts.find(|part| hex_pair(part).is_some()).map(|pair| format!("{pair}{SEGMENT_SUFFIX}"))
}

/// The lengths in the length word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameLength {
    pub record_bytes: u64,
    /// Length of the padding after the record, 0 to 7.
    pub padding_bytes: u64,
}

impl FrameLength {
    /// Decodes a length word. Like etcd, it ignores unused bits.
    #[inline]
    pub fn of(word: u64) -> FrameLength {
        let padded = word & PADDED != 0;
        let padding_bytes = if padded { (word >> PADDING_SHIFT) & PADDING_MASK } else { 0 };
        FrameLength { record_bytes: word & LENGTH_MASK, padding_bytes }
    }

    /// Length of the whole frame.
    #[inline]
    pub fn frame_bytes(&self) -> u64 {
        WORD_BYTES + self.record_bytes + self.padding_bytes
    }

    /// Whether `word` is a length word that etcd would write for a record of this length. Two forms
    /// are accepted: with padding to a multiple of eight bytes, as etcd writes it today, and
    /// without padding, as etcd 2 wrote it.
    pub fn is_canonical(&self, word: u64) -> bool {
        let padding = self.record_bytes.wrapping_neg() & PADDING_MASK;
        let padded = match padding {
            0 => self.record_bytes,
            padding => self.record_bytes | PADDED | (padding << PADDING_SHIFT),
        };
        self.record_bytes > 0 && (word == padded || word == self.record_bytes)
    }
}

/// Why bytes are not a protobuf message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Malformed {
    /// The bytes end inside a field. etcd treats this as an interrupted write.
    Truncated,
    /// The bytes are invalid in some other way.
    Other,
}

/// The fields of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The type of the record.
    pub kind: u64,
    /// The checksum of the data of all records up to and including this one.
    pub crc: u32,
    /// Byte range of the data within the record; empty if there is no data.
    pub data: Range<usize>,
}

impl Record {
    /// Parses a record.
    #[inline]
    pub fn read(bytes: &[u8]) -> Result<Record, Malformed> {
        match Record::read_canonical(bytes) {
            Some(record) => Ok(record),
            None => Record::read_any(bytes),
        }
    }

    /// Parses a record in the form that etcd writes, with its three fields in ascending order.
    /// Returns `None` for any other form. This is only a fast path: [`Record::read`] also parses
    /// the other forms.
    #[inline(always)]
    pub fn read_canonical(bytes: &[u8]) -> Option<Record> {
        let [FIELD_1_VARINT, kind @ 0..=0x7f, FIELD_2_VARINT, rest @ ..] = bytes else {
            return None;
        };
        let (crc, rest) = split_varint(rest)?;
        let (kind, crc) = (u64::from(*kind), u32::try_from(crc).ok()?);
        Some(Record {
            kind,
            crc,
            data: last_field(bytes, rest, FIELD_3_BYTES)?.unwrap_or(bytes.len()..bytes.len()),
        })
    }

    /// The length of a record that begins with `head`, computed from its own fields. `None` if the
    /// fields do not have the form that etcd writes, or if the record has no data.
    pub fn computed_length(head: &[u8]) -> Option<u64> {
        let [FIELD_1_VARINT, 1..=5, FIELD_2_VARINT, rest @ ..] = head else { return None };
        let [FIELD_3_BYTES, rest @ ..] = split_varint(rest)?.1 else { return None };
        let (data_bytes, rest) = split_varint(rest)?;
        ((head.len() - rest.len()) as u64).checked_add(data_bytes)
    }

    fn read_any(bytes: &[u8]) -> Result<Record, Malformed> {
        let mut record = Record::default();
        read_fields(bytes, |number, value, end| {
            match (number, value) {
                (1, Field::Number(kind)) => record.kind = kind,
                // As in Go's protobuf code, only the lower 32 bits count.
                (2, Field::Number(crc)) => {
                    let [a, b, c, d, ..] = crc.to_le_bytes();
                    record.crc = u32::from_le_bytes([a, b, c, d]);
                }
                (3, Field::Bytes(data)) => record.data = end - data.len()..end,
                // Reject a known field that has the wrong type, and ignore unknown fields.
                (other, _) => return other > 3,
            }
            true
        })?;
        Ok(record)
    }
}

/// Parses `rest`, the unread end of `message`, as one final field with this `tag`. Returns the byte
/// range of the field's value within `message`. Returns `Some(None)` if `rest` is empty, and `None`
/// if `rest` is anything other than exactly that field.
#[inline(always)]
fn last_field(message: &[u8], rest: &[u8], tag: u8) -> Option<Option<Range<usize>>> {
    let Some((found, rest)) = rest.split_first() else { return Some(None) };
    let (len, bytes) = split_varint(rest)?;
    let is_last = *found == tag && len == bytes.len() as u64;
    is_last.then_some(Some(message.len() - bytes.len()..message.len()))
}

/// The fields of an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryParts {
    /// The numeric entry type.
    pub code: u64,
    pub term: u64,
    pub index: u64,
    /// Byte range of the payload within the record's data. `None` if the entry has no data field,
    /// which is how Go encodes a nil payload.
    pub payload: Option<Range<usize>>,
}

impl EntryParts {
    /// Parses the data of an entry record.
    #[inline]
    pub fn read(bytes: &[u8]) -> Result<EntryParts, Malformed> {
        match EntryParts::read_canonical(bytes) {
            Some(parts) => Ok(parts),
            None => EntryParts::read_any(bytes),
        }
    }

    /// The fast path for entries; compare [`Record::read_canonical`].
    #[inline(always)]
    fn read_canonical(bytes: &[u8]) -> Option<EntryParts> {
        let (code, rest) = match bytes {
            [FIELD_1_VARINT, code @ 0..=0x7f, rest @ ..] => (u64::from(*code), rest),
            rest => (0, rest),
        };
        let [FIELD_2_VARINT, rest @ ..] = rest else { return None };
        let (term, rest) = split_varint(rest)?;
        let [FIELD_3_VARINT, rest @ ..] = rest else { return None };
        let (index, rest) = split_varint(rest)?;
        Some(EntryParts { code, term, index, payload: last_field(bytes, rest, FIELD_4_BYTES)? })
    }

    fn read_any(bytes: &[u8]) -> Result<EntryParts, Malformed> {
        let mut entry = EntryParts::default();
        read_fields(bytes, |number, value, end| {
            match (number, value) {
                // As in Go's protobuf code, only the lower 32 bits count.
                (1, Field::Number(code)) => entry.code = code & u64::from(u32::MAX),
                (2, Field::Number(term)) => entry.term = term,
                (3, Field::Number(index)) => entry.index = index,
                (4, Field::Bytes(payload)) => entry.payload = Some(end - payload.len()..end),
                // Reject a known field that has the wrong type, and ignore unknown fields.
                (other, _) => return other > 4,
            }
            true
        })?;
        Ok(entry)
    }

    #[inline]
    pub fn payload_bytes(&self) -> u64 {
        self.payload.as_ref().map_or(0, |range| range.len() as u64)
    }

    /// The entry's kind. An empty normal entry is the no-op with which a new leader begins its
    /// term.
    #[inline]
    pub fn kind(&self) -> EntryKind {
        match self.code {
            0 if self.payload_bytes() == 0 => EntryKind::Noop,
            0 => EntryKind::Command,
            1 => EntryKind::ConfChange,
            2 => EntryKind::ConfChangeV2,
            _ => EntryKind::Unknown,
        }
    }
}

/// Identifies the member and the cluster that a log belongs to. Every segment has a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The member id.
    pub node: u64,
    /// The cluster id.
    pub cluster: u64,
}

impl Metadata {
    /// Parses the data of a metadata record.
    ///
    /// # Errors
    /// When `bytes` is not a valid metadata message.
    pub(crate) fn read(bytes: &[u8]) -> Result<Metadata, InvalidMessage> {
        let [node, cluster, _] = first_three_integers(bytes, 3)?;
        Ok(Metadata { node, cluster })
    }
}

/// The current term, the vote and the commit index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// The current term.
    pub term: u64,
    /// The member voted for; 0 for nobody.
    pub vote: u64,
    /// The commit index.
    pub commit: u64,
}

impl State {
    /// Parses the data of a state record. Fails if the message has a field 4, because it is then
    /// really an entry whose record type was changed.
    pub(crate) fn read(bytes: &[u8]) -> Result<State, InvalidMessage> {
        let [term, vote, commit] = first_three_integers(bytes, 4)?;
        Ok(State { term, vote, commit })
    }
}

/// Records that a snapshot was made. The snapshot itself is stored in another file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotRecord<'b> {
    /// Last index that the snapshot covers.
    pub index: u64,
    pub term: u64,
    /// The members at that index, as a ConfState. Releases before 3.5 omit this field.
    pub members: &'b [u8],
}

impl SnapshotRecord<'_> {
    /// Parses the data of a snapshot record.
    pub fn read(bytes: &[u8]) -> Result<SnapshotRecord<'_>, InvalidMessage> {
        let mut marker = SnapshotRecord::default();
        for field in fields(bytes) {
            match field? {
                (1, Field::Number(index)) => marker.index = index,
                (2, Field::Number(term)) => marker.term = term,
                (3, Field::Bytes(members)) => marker.members = members,
                (1..=3, _) => return Err(InvalidMessage),
                _ => {}
            }
        }
        Ok(marker)
    }
}

/// The values of fields 1 to 3 of a message, which must be integers. Any other field is an error if
/// its number is at most `last_known`, and is ignored otherwise.
fn first_three_integers(bytes: &[u8], last_known: u64) -> Result<[u64; 3], InvalidMessage> {
    let [mut one, mut two, mut three] = [0; 3];
    for field in fields(bytes) {
        match field? {
            (1, Field::Number(number)) => one = number,
            (2, Field::Number(number)) => two = number,
            (3, Field::Number(number)) => three = number,
            (number, _) if number <= last_known => return Err(InvalidMessage),
            _ => {}
        }
    }
    Ok([one, two, three])
}

/// Passes the number, the value and the end offset of each field to `set`, which returns false if
/// the field has the wrong type.
fn read_fields(
    message: &[u8],
    mut set: impl FnMut(u64, Field<'_>, usize) -> bool,
) -> Result<(), Malformed> {
    let mut all = fields(message);
    while let Some(field) = all.next() {
        let Ok((number, value)) = field else {
            let is_truncated = all.is_unfinished();
            return Err(if is_truncated { Malformed::Truncated } else { Malformed::Other });
        };
        if !set(number, value, message.len() - all.rest().len()) {
            return Err(Malformed::Other);
        }
    }
    Ok(())
}

/// Whether a file that begins with `head` is a segment. A segment begins with a checksum record and
/// a metadata record. Finding either is enough, because the other may be damaged.
pub(crate) fn is_segment(head: &[u8]) -> bool {
    /// Offset of the metadata record. The checksum record before it takes a 16-byte frame.
    const METADATA_AT: usize = 16;
    let is_record = |frame: &[u8], kind: u64, sizes: Range<usize>| {
        let Some(word) = u64_at(frame, 0) else { return false };
        let length = FrameLength::of(word);
        let len = usize::try_from(length.record_bytes).unwrap_or(usize::MAX);
        let bytes = frame.get(8..).and_then(|rest| rest.get(..len));
        let record = bytes.and_then(|bytes| Record::read(bytes).ok());
        let has_kind = record.is_some_and(|record| record.kind == kind);
        sizes.contains(&len) && length.is_canonical(word) && has_kind
    };
    let second = head.get(METADATA_AT..).unwrap_or_default();
    // A checksum record is 2 to 8 bytes long, and etcd's metadata records are under 64 bytes.
    is_record(head, CHECKSUM, 2..9) || is_record(second, METADATA, 2..64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_two_numbers_of_sixteen_digits() {
        let name = SegmentName::read("0000000000000002-00000000000000b5.wal");
        assert_eq!(name, Some(SegmentName { sequence: 2, index: 0xb5 }));
        for other in [
            "0.tmp",
            "0000000000000002-00000000000000b5.wal.broken",
            "0000000000000002-00000000000000B5.wal",
            "000000000000002-00000000000000b5.wal",
            "0000000000000002-+0000000000000b5.wal",
            "raft.wal",
        ] {
            assert_eq!(SegmentName::read(other), None, "{other}");
        }
    }

    #[test]
    fn length_words_are_decoded_as_etcd_does() {
        let padded = FrameLength::of(0x8400_0000_0000_0004);
        assert_eq!(padded, FrameLength { record_bytes: 4, padding_bytes: 4 });
        assert_eq!((padded.frame_bytes(), padded.is_canonical(0x8400_0000_0000_0004)), (16, true));
        // Without bit 63, bits 56 to 58 have no meaning.
        assert_eq!(FrameLength::of(0x0700_0000_0000_0010).padding_bytes, 0);
        assert!(FrameLength::of(0x10).is_canonical(0x10));
        assert!(FrameLength::of(0x11).is_canonical(0x11), "etcd 2 never padded");
        assert!(!FrameLength::of(0x8300_0000_0000_0004).is_canonical(0x8300_0000_0000_0004));
        assert!(!FrameLength::of(0).is_canonical(0));
    }

    #[test]
    fn the_fields_of_a_record_may_be_reordered_or_missing() {
        let canonical = [8, 2, 0x10, 0xe1, 0x92, 0xec, 0xab, 0x0d, 0x1a, 2, 9, 9];
        let record = Record::read(&canonical).unwrap();
        assert_eq!(record, Record { kind: 2, crc: 0xd57b_0961, data: 10..12 });
        let reordered = [0x1a, 2, 9, 9, 0x10, 0xe1, 0x92, 0xec, 0xab, 0x0d, 8, 2];
        assert_eq!(Record::read(&reordered), Ok(Record { data: 2..4, ..record }));
        assert_eq!(Record::read(&[8, 4]), Ok(Record { kind: 4, crc: 0, data: 0..0 }));
        let one_byte_of_nine = Record::read(&[8, 3, 0x1a, 9, 1]);
        assert_eq!(one_byte_of_nine, Err(Malformed::Truncated));
        assert_eq!(Record::read(&[8, 3, 0x1b]), Err(Malformed::Other), "unknown kind of field");
        assert_eq!(Record::read(&[0x0a, 1, 1]), Err(Malformed::Other), "the type is not a number");
        // A truncated record must never parse with its full data.
        for len in 1..canonical.len() {
            assert_ne!(Record::read(&canonical[..len]).map(|record| record.data.len()), Ok(2));
        }
    }

    #[test]
    fn entries_distinguish_nil_contents_from_empty_ones() {
        let nil = EntryParts::read(&[8, 0, 0x10, 1, 0x18, 2]).unwrap();
        assert_eq!((nil.payload.clone(), nil.kind()), (None, EntryKind::Noop));
        let empty = EntryParts::read(&[8, 0, 0x10, 1, 0x18, 3, 0x22, 0]).unwrap();
        assert_eq!((empty.payload.clone(), empty.kind()), (Some(8..8), EntryKind::Noop));
        // Since 3.7, etcd omits the type of a normal entry, because it is zero.
        let newer = EntryParts::read(&[0x10, 1, 0x18, 4, 0x22, 1, 7]).unwrap();
        assert_eq!((newer.index, newer.payload.clone()), (4, Some(6..7)));
        assert_eq!(newer.kind(), EntryKind::Command);
        let reordered = EntryParts::read(&[0x22, 1, 7, 0x18, 4, 0x10, 1]).unwrap();
        assert_eq!(reordered, EntryParts { payload: Some(2..3), ..newer });
        let kinds = [1, 2, 3].map(|code| EntryParts::read(&[8, code]).unwrap().kind());
        assert_eq!(kinds, [EntryKind::ConfChange, EntryKind::ConfChangeV2, EntryKind::Unknown]);
    }
}
