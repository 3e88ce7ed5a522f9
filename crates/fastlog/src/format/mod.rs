//! The file format of FastLog. Field offsets are known only to this module.
//!
//! `FORMAT.md`, included below, explains the format and its terms, such as anchor, sync slot and
//! filler. If the layout changes, or a constant that readers depend on, existing logs can no longer
//! be read, and `tests/fastlog/file_format.rs` fails.
#![doc = include_str!("../FORMAT.md")]

use raftlog_model::bytes::Crc32;

mod decode;
mod encode;
mod entry;
mod frame;
mod gap;
mod own_records;
mod place;
mod sector;
mod wire;

pub(crate) use decode::{AnyRecord, BasePart};
#[doc(hidden)]
pub use decode::{EntriesRecord, Op, Record, Records, SnapshotFields};
pub use encode::TooLarge;
#[doc(hidden)]
pub use encode::{Chain, Payload};
pub(crate) use encode::{REUSABLE_BYTES_MAX, check_candidate, check_snapshot, keep_for_reuse};
pub(crate) use entry::content_len;
#[doc(hidden)]
pub use entry::{EntryView, EntryWalk};
pub(crate) use frame::records_of_checked;
#[doc(hidden)]
pub use frame::{Found, Frame, FrameType, seal_frame};
pub(crate) use gap::Gap;
#[doc(hidden)]
pub use own_records::{OTHER_TABLES_KEY, OWN_RECORDS_SCHEMA, TablesRecord, own_key, split_own_key};
pub(crate) use place::{FramePlace, Point};
pub(crate) use sector::NewerField;
pub use sector::Settings;
#[doc(hidden)]
pub use sector::{Anchor, SectorError, SegmentHeader, SyncSlot};
#[doc(hidden)]
pub use wire::Malformed;

/// The version number in every sector, except in the anchor slots of formats 3 and 4. Format 2 only
/// adds record types, so it uses the same number.
#[doc(hidden)]
pub const FORMAT_VERSION: u32 = 1;
/// The version number in an anchor slot while the log has gaps.
pub(crate) const VERSION_WITH_GAPS: u32 = 3;
/// The version number in an anchor slot of a log with the application's own records.
pub(crate) const VERSION_WITH_OWN_RECORDS: u32 = 4;

/// Size of a disk sector. Segment headers, sync slots and anchor slots fill one sector each.
#[doc(hidden)]
pub const SECTOR_BYTES: usize = 512;
/// Size of a page. A power cut may damage a whole page that is being written, so data that must
/// survive such a write is kept on a different page.
#[doc(hidden)]
pub const PAGE_BYTES: u64 = 4096;

/// Name of the anchor file.
#[doc(hidden)]
pub const ANCHOR_FILE: &str = "anchor.fastlog";
/// Name of the file that keeps disk space free for the log. It holds no data.
#[doc(hidden)]
pub const RESERVE_FILE: &str = "reserve.fastlog";
/// Suffix of a segment's file name. The segment number precedes it, padded to at least eight
/// decimal digits.
#[doc(hidden)]
pub const SEGMENT_SUFFIX: &str = ".seg";
/// Size of the anchor file, in bytes.
#[doc(hidden)]
pub const ANCHOR_FILE_BYTES: u64 = 2 * PAGE_BYTES;
/// First bytes of an anchor slot.
#[doc(hidden)]
pub const ANCHOR_MAGIC: [u8; 8] = *b"FLOGANCH";

/// First bytes of a segment.
#[doc(hidden)]
pub const SEGMENT_MAGIC: [u8; 8] = *b"FLOGSEGM";
/// First bytes of a sync slot.
#[doc(hidden)]
pub const SYNC_MAGIC: [u8; 8] = *b"FLOGSYNC";
/// Offset of the first sync slot of a segment. The second one is one sector after it.
#[doc(hidden)]
pub const SYNC_PAGE_OFFSET: u64 = PAGE_BYTES;
/// Offset of the first frame of a segment.
#[doc(hidden)]
pub const FRAMES_OFFSET: u64 = 2 * PAGE_BYTES;

/// Size of a frame header.
#[doc(hidden)]
pub const FRAME_HEADER_BYTES: usize = 32;
/// Highest offset in a segment at which a frame begins.
pub(crate) const FRAME_OFFSET_MAX: u64 = u32::MAX as u64;
/// Largest payload of a filler.
pub(crate) const FILLER_PAYLOAD_MAX: usize = 1 << 20;
/// Largest payload of one frame.
#[doc(hidden)]
pub const FRAME_PAYLOAD_MAX: usize = 1 << 30;
/// Payload size at which a writer ends a frame and continues the batch in the next one.
pub(crate) const FRAME_PAYLOAD_TARGET: usize = 256 << 10;
/// Largest combined size of the payload, extensions and note of one entry.
#[doc(hidden)]
pub const ENTRY_CONTENT_MAX: usize = (1 << 29) - 1;
/// Maximum length in bytes of a group name, schema, stable key, snapshot id or vote candidate.
#[doc(hidden)]
pub const TEXT_MAX: usize = 1 << 16;
/// Largest batch with its frame headers.
#[doc(hidden)]
pub const BATCH_BYTES_MAX: u64 = 1 << 30;
/// Largest segment number.
pub(crate) const SEGMENT_NO_MAX: u64 = u32::MAX as u64;
/// Smallest segment size that can be configured.
#[doc(hidden)]
pub const SEGMENT_BYTES_MIN: u64 = 16 << 10;
/// Largest segment size that can be configured. A segment grows beyond its configured size only if
/// it holds a single large batch.
#[doc(hidden)]
pub const SEGMENT_BYTES_MAX: u64 = 1 << 30;

/// A stored checksum is rotated right by `MASK_ROTATE` bits, and then `MASK_DELTA` is added.
const MASK_ROTATE: u32 = 15;
const MASK_DELTA: u32 = 0xa282_ead8;

/// A random number that identifies a log. It is part of every checksum, so that blocks of another
/// log are detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LogUid(pub [u8; 16]);

/// Number of a segment; the first is 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentNo(pub u64);

impl SegmentNo {
    /// The number of the next segment.
    pub fn next(self) -> SegmentNo {
        SegmentNo(self.0.saturating_add(1))
    }

    /// The segment's file name.
    pub fn file_name(self) -> String {
        format!("{:08}{SEGMENT_SUFFIX}", self.0)
    }

    /// The number in a file name, or `None` if it is not the name of a segment.
    pub fn from_file_name(name: &str) -> Option<SegmentNo> {
        let digits = name.strip_suffix(SEGMENT_SUFFIX)?;
        let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
        let is_padded = digits.len() == 8 || (digits.len() > 8 && !digits.starts_with('0'));
        let number = SegmentNo(digits.parse().ok()?);
        let is_allowed = (1..=SEGMENT_NO_MAX).contains(&number.0);
        (is_number && is_padded && is_allowed).then_some(number)
    }
}

/// Number of a frame. Frames are counted across segments, from 1. 0 means no frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Sequence(pub u64);

impl Sequence {
    /// The number of the next frame.
    pub fn next(self) -> Sequence {
        Sequence(self.0.saturating_add(1))
    }
}

/// The head of the frame chain: the values that the next frame must contain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ChainHead {
    /// Sequence number of the next frame.
    pub(crate) next: Sequence,
    /// Checksum of the last frame.
    pub(crate) previous: Masked,
}

impl ChainHead {
    /// The head before the first frame of the segment with this header.
    pub(crate) fn before(header: &SegmentHeader) -> ChainHead {
        ChainHead { next: header.first, previous: header.previous }
    }

    /// Sequence number of the last frame; 0 if there is none.
    pub(crate) fn last(&self) -> Sequence {
        Sequence(self.next.0.saturating_sub(1))
    }

    /// Whether `frame` is the next frame, given that `parts_read` frames of its batch were read.
    pub(crate) fn fits(&self, frame: &Frame, parts_read: u16) -> bool {
        let part_fits = match frame.kind {
            FrameType::Filler => parts_read == 0,
            FrameType::Batch | FrameType::Part => parts_read.checked_add(1) == Some(frame.part),
        };
        part_fits && frame.sequence == self.next && frame.previous == self.previous
    }
}

/// Number of a Raft group in this log; the first is 1. Records contain it instead of the group's
/// name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupNo(pub u32);

/// A checksum as it is stored, with a mask. Without the mask, the checksum over data that ends with
/// its own checksum would always be the same number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[doc(hidden)]
pub struct Masked(pub u32);

impl Masked {
    /// The checksum without its mask.
    #[doc(hidden)]
    pub fn crc(self) -> u32 {
        self.0.wrapping_sub(MASK_DELTA).rotate_left(MASK_ROTATE)
    }
}

/// The start value of all checksums in one segment, or in the anchor file. The anchor file counts
/// as segment 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Salt(u32);

impl Salt {
    /// The salt of segment `number` of the log `uid`.
    pub fn new(uid: LogUid, number: SegmentNo) -> Salt {
        let mut crc = Crc32::new();
        crc.update(&uid.0);
        crc.update(&number.0.to_le_bytes());
        Salt(crc.value())
    }

    /// The checksum over `bytes`, as it is stored.
    pub fn checksum(self, bytes: &[u8]) -> Masked {
        let mut crc = Crc32::resumed(self.0);
        crc.update(bytes);
        Masked(crc.value().rotate_right(MASK_ROTATE).wrapping_add(MASK_DELTA))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_segment_names_are_recognized() {
        assert_eq!(SegmentNo(3).file_name(), "00000003.seg");
        assert_eq!(SegmentNo::from_file_name("00000003.seg"), Some(SegmentNo(3)));
        assert_eq!(SegmentNo::from_file_name("123456789.seg"), Some(SegmentNo(123_456_789)));
        for wrong in [
            "3.seg",
            "00000000.seg",
            "000000003.seg",
            "+0000003.seg",
            "+00000003.seg",
            "00000003.log",
        ] {
            assert_eq!(SegmentNo::from_file_name(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn checksums_depend_on_log_and_segment_and_are_masked() {
        let salt = Salt::new(LogUid([7; 16]), SegmentNo(1));
        assert_ne!(salt.checksum(b"x"), Salt::new(LogUid([8; 16]), SegmentNo(1)).checksum(b"x"));
        assert_ne!(salt.checksum(b"x"), Salt::new(LogUid([7; 16]), SegmentNo(2)).checksum(b"x"));
        let mut plain = Crc32::resumed(salt.0);
        plain.update(b"x");
        assert_ne!(salt.checksum(b"x").0, plain.value());
    }
}
