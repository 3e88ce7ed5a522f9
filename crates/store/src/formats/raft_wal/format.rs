//! The format of a segment, which is one of the files of a hashicorp/raft-wal log. All integers are
//! little-endian.
//!
//! | header: offset | size | content |
//! |---|---|---|
//! | 0 | u32 | magic number 0x58eb6b0d |
//! | 4 | 3 | zero |
//! | 7 | u8 | version 0 |
//! | 8 | u64 | index of the first entry in the file |
//! | 16 | u64 | segment number |
//! | 24 | u64 | codec: identifies the entry encoding |
//!
//! | frame: offset | size | content |
//! |---|---|---|
//! | 0 | u8 | type: 0 none, 1 entry, 2 index, 3 commit |
//! | 1 | 3 | zero, not checked |
//! | 4 | u32 | length of the payload; in a commit: CRC-32C |
//! | 8 | length | payload; a commit has none |
//! | | 0 to 7 | zeros up to a multiple of 8 |
//!
//! Entries are numbered consecutively from the index in the header. A sealed (finished) segment
//! ends with the index frame, which holds the offset of each entry frame as a u32. A commit's
//! checksum covers everything since the previous commit, or since the start of the file.

use raftlog_model::bytes::u64_at;

/// Length of a segment header.
pub const HEADER_BYTES: u64 = 32;
/// Length of a frame header.
pub const FRAME_HEAD_BYTES: u64 = 8;
/// Length of an entry's offset in the index frame.
pub const OFFSET_BYTES: u64 = 4;
/// The only entry codec that raftlog reads and writes.
pub const CODEC: u64 = 1;
/// Largest frame payload that raft-wal can read.
pub const PAYLOAD_BYTES_MAX: u64 = 64 << 20;
/// Size at which raft-wal begins a new segment by default.
pub const SEGMENT_BYTES_USUAL: u64 = 64 << 20;
/// The first bytes of every segment: magic number, zeros, version.
pub const MAGIC_AND_VERSION: [u8; 8] = [0x0d, 0x6b, 0xeb, 0x58, 0, 0, 0, 0];
/// Suffix of segment file names. raft-wal assumes that every file with this suffix is a segment.
pub const SUFFIX: &str = ".wal";

const ENTRY: u8 = 1;
const INDEX: u8 = 2;
const COMMIT: u8 = 3;

/// Identifies a segment by its first index and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// Index of the first entry in the file.
    pub base: u64,
    /// The segment number, which is never reused.
    pub id: u64,
}

impl SegmentName {
    pub fn file_name(self) -> String {
        format!("{:020}-{:016x}{SUFFIX}", self.base, self.id)
    }

    /// Parses a file name; `None` if raft-wal would not accept it.
    pub fn parse(name: &str) -> Option<SegmentName> {
        let (base, id) = name.strip_suffix(SUFFIX)?.split_once('-')?;
        let digits = |text: &str, radix| {
            // `from_str_radix` accepts a sign too, but raft-wal does not.
            let are_digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit());
            are_digits.then(|| u64::from_str_radix(text, radix).ok()).flatten()
        };
        Some(SegmentName { base: digits(base, 10)?, id: digits(id, 16)? })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The segment to which the header belongs.
    pub name: SegmentName,
    pub codec: u64,
}

impl Header {
    /// Parses a header; `None` if the magic number or the version is wrong.
    pub fn read(bytes: &[u8]) -> Option<Header> {
        bytes.strip_prefix(&MAGIC_AND_VERSION)?;
        let name = SegmentName { base: u64_at(bytes, 8)?, id: u64_at(bytes, 16)? };
        Some(Header { name, codec: u64_at(bytes, 24)? })
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&MAGIC_AND_VERSION);
        for number in [self.name.base, self.name.id, self.codec] {
            out.extend_from_slice(&number.to_le_bytes());
        }
    }
}

/// Returns the format version if a segment is too new for raftlog to read. Returns `None` for
/// version 0 and for files that are not segments.
pub fn later_version(bytes: &[u8]) -> Option<u8> {
    let (version, rest) = bytes.first_chunk::<8>()?.split_last()?;
    (MAGIC_AND_VERSION.starts_with(rest) && *version != 0).then_some(*version)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameHeader {
    /// An entry, with the length of its payload.
    Entry(u32),
    /// The table of the segment's entry offsets, with its length in bytes.
    Index(u32),
    /// The end of a batch, with its checksum.
    Commit(u32),
    /// Zeros: nothing was written here.
    Zeros,
    UnknownType(u8),
}

impl FrameHeader {
    pub fn read(bytes: &[u8; 8]) -> FrameHeader {
        let [kind, _, _, _, rest @ ..] = bytes;
        let number = u32::from_le_bytes(*rest);
        match *kind {
            ENTRY => FrameHeader::Entry(number),
            INDEX => FrameHeader::Index(number),
            COMMIT => FrameHeader::Commit(number),
            0 if bytes == &[0; 8] => FrameHeader::Zeros,
            other => FrameHeader::UnknownType(other),
        }
    }

    /// Length of the whole frame; 0 if there is no frame.
    pub fn frame_bytes(self) -> u64 {
        match self {
            FrameHeader::Entry(len) | FrameHeader::Index(len) => {
                FRAME_HEAD_BYTES + u64::from(len).next_multiple_of(8)
            }
            FrameHeader::Commit(_) => FRAME_HEAD_BYTES,
            FrameHeader::Zeros | FrameHeader::UnknownType(_) => 0,
        }
    }

    pub fn bytes(self) -> [u8; 8] {
        let (kind, number) = match self {
            FrameHeader::Entry(len) => (ENTRY, len),
            FrameHeader::Index(len) => (INDEX, len),
            FrameHeader::Commit(crc) => (COMMIT, crc),
            FrameHeader::Zeros => (0, 0),
            FrameHeader::UnknownType(kind) => (kind, 0),
        };
        let [a, b, c, d] = number.to_le_bytes();
        [kind, 0, 0, 0, a, b, c, d]
    }
}

/// Length of the index frame of a segment with `entries` entries.
pub fn index_frame_bytes(entries: u64) -> u64 {
    FRAME_HEAD_BYTES + entries.saturating_mul(OFFSET_BYTES).next_multiple_of(8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_parsed_as_raft_wal_writes_them() {
        let name = SegmentName { base: 407, id: 10 };
        assert_eq!(name.file_name(), "00000000000000000407-000000000000000a.wal");
        assert_eq!(SegmentName::parse(&name.file_name()), Some(name));
        for invalid in
            ["a.wal", "1-.wal", "-1.wal", "1-g.wal", "+1-2.wal", "1-2.wal.tmp", "0x1-2.wal"]
        {
            assert_eq!(SegmentName::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn segment_and_frame_headers_round_trip() {
        let header = Header { name: SegmentName { base: 1, id: 0 }, codec: CODEC };
        let mut bytes = Vec::new();
        header.write(&mut bytes);
        assert_eq!(bytes.len() as u64, HEADER_BYTES);
        assert_eq!(Header::read(&bytes), Some(header));
        assert_eq!(Header::read(&bytes[..31]), None);
        for at in 0..8 {
            let mut other = bytes.clone();
            other[at] ^= 1;
            assert_eq!(Header::read(&other), None, "byte {at}");
        }
        for head in
            [FrameHeader::Entry(21), FrameHeader::Index(800), FrameHeader::Commit(0x5166_5a32)]
        {
            assert_eq!(FrameHeader::read(&head.bytes()), head);
        }
        assert_eq!(FrameHeader::read(&[0; 8]), FrameHeader::Zeros);
        assert_eq!(FrameHeader::read(&[0, 0, 0, 0, 1, 0, 0, 0]), FrameHeader::UnknownType(0));
        assert_eq!(FrameHeader::read(&[4, 0, 0, 0, 1, 0, 0, 0]), FrameHeader::UnknownType(4));
    }

    #[test]
    fn frames_end_at_a_multiple_of_eight() {
        let bytes = [21, 24, 25, 0, u32::MAX].map(|len| FrameHeader::Entry(len).frame_bytes());
        assert_eq!(bytes, [32, 32, 40, 8, (1 << 32) + 8]);
        assert_eq!([0, 1, 2, 3].map(index_frame_bytes), [8, 16, 16, 24]);
    }
}
