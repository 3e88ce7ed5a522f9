//! Encodes and decodes the three structures that each fill one disk sector:
//!
//! - a segment header, at the start of each segment (segments are the files with the entries),
//! - a sync slot, in each segment, which records how far the log was synced,
//! - an anchor slot, which records the segments and the settings of the log.
//!
//! Sync slots and anchor slots exist in pairs. Each write goes to the older slot of the pair, so if
//! a power cut interrupts the write, the newer slot is still valid. The tables in `FORMAT.md` list
//! the offsets of all fields.
//!
//! Segments store their data in frames. A frame's sequence is its number, counted across segments.

use crate::format::{
    ANCHOR_MAGIC, FORMAT_VERSION, FramePlace, LogUid, Masked, PAGE_BYTES, SECTOR_BYTES,
    SEGMENT_MAGIC, SYNC_MAGIC, SYNC_PAGE_OFFSET, Salt, SegmentNo, Sequence, VERSION_WITH_GAPS,
    VERSION_WITH_OWN_RECORDS,
};
use crate::policy::{Flush, Strategy};
use raftlog_model::Durability;
use std::time::Duration;

// Offsets of the fields that all three structures have. The magic number is at offset 0.
const VERSION_AT: usize = 8;
const FLAGS_AT: usize = 12;
const UID_AT: usize = 16;
const CHECKSUM_AT: usize = SECTOR_BYTES - 4;

/// The only flag of a segment header.
const FLAG_RECYCLED: u32 = 1;
/// The only flag of an anchor slot.
const FLAG_CLEAN: u32 = 1;

const DEFAULT_LEVEL_AT: usize = 75;
/// The default levels, by their codes.
const DEFAULT_LEVELS: [Option<Durability>; 4] =
    [None, Some(Durability::Low), Some(Durability::Mid), Some(Durability::High)];
const CREATED_BY_AT: usize = 96;
const CREATED_BY_BYTES: usize = 64;
const BASE_SEGMENT_AT: usize = 160;
const BASE_OFFSET_AT: usize = 168;

/// Why a sector is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SectorError {
    /// Nothing but zeros: never written.
    Blank,
    /// The magic number is wrong; these are the sector's first eight bytes.
    Magic([u8; 8]),
    /// The checksum does not match.
    Checksum {
        /// The stored checksum.
        stored: Masked,
        /// The checksum of the bytes.
        computed: Masked,
    },
    /// Written by another version of the format.
    Version(u32),
    /// The checksum is valid, but a field has a value that version 1 never writes.
    Field {
        /// The field.
        what: &'static str,
        /// Its value.
        value: u64,
    },
}

/// The fields for which a later version may define more values.
const FLAGS: &str = "flags";
const LEVEL: &str = "durability level";
const STRATEGY: &str = "strategy";
const FLUSH: &str = "flush policy";

/// A field with a value that only a newer version writes.
pub(crate) struct NewerField {
    pub(crate) what: &'static str,
    pub(crate) value: u64,
}

impl SectorError {
    /// The field and its value, if they show that a newer version wrote the sector.
    pub(crate) fn sign_of_newer_version(&self) -> Option<NewerField> {
        match *self {
            SectorError::Version(version) => {
                Some(NewerField { what: "format version", value: version.into() })
            }
            SectorError::Field { what: what @ (FLAGS | LEVEL | STRATEGY | FLUSH), value } => {
                Some(NewerField { what, value })
            }
            _ => None,
        }
    }
}

/// The content of a segment header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentHeader {
    /// The log to which the segment belongs.
    pub uid: LogUid,
    /// Number of the segment.
    pub number: SegmentNo,
    /// Sequence of the segment's first frame.
    pub first: Sequence,
    /// Highest sequence that was durable when the header was written.
    pub sync_point: Sequence,
    /// Checksum of the last frame in the previous segment; 0 if there was no frame.
    pub previous: Masked,
    /// Whether the file was used for an earlier segment, so that old frames may follow the last
    /// frame of this segment.
    pub recycled: bool,
}

/// The content of a sync slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncSlot {
    /// The log to which the segment belongs.
    pub uid: LogUid,
    /// Number of the segment.
    pub number: SegmentNo,
    /// Number of this write to the segment's sync slots, from 1. Its lowest bit selects the slot.
    pub counter: u64,
    /// Highest sequence that was durable when the slot was written.
    pub sync_point: Sequence,
}

/// The mode and the segment size with which a log runs. The anchor records those of the last start.
/// Only the segment size carries over to the next start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Durability level.
    pub level: Durability,
    /// Whether a write first goes to the disk or to memory.
    pub strategy: Strategy,
    /// When writes are flushed.
    pub flush: Flush,
    /// Size at which a segment is full, in bytes.
    pub segment_bytes: u64,
}

/// The content of an anchor slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anchor {
    /// The log to which the anchor belongs.
    pub uid: LogUid,
    /// Number of this write to the anchor, from 1. Its lowest bit selects the slot.
    pub counter: u64,
    /// Oldest segment that is needed; older files are ignored.
    pub oldest: SegmentNo,
    /// Newest segment in use; 0 before the first segment is created.
    pub newest: SegmentNo,
    /// Highest sequence that was durable when the slot was written.
    pub sync_point: Sequence,
    /// Whether the log was closed: it ends at the sync point, and nothing was written after that.
    pub clean: bool,
    /// The settings of the last start.
    pub settings: Settings,
    /// The level of a start that sets none, if the conversion that wrote the log has chosen one.
    pub default_level: Option<Durability>,
    /// Whether the log has the application's own records in place of a HardState.
    pub has_own_records: bool,
    /// When the store was created, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// Program and version that created the store.
    pub created_by: String,
}

impl SegmentHeader {
    /// Encodes the header as a sector.
    pub fn encode(&self) -> [u8; SECTOR_BYTES] {
        let flags = if self.recycled { FLAG_RECYCLED } else { 0 };
        let mut sector = Sector::new(SEGMENT_MAGIC, flags, self.uid);
        sector.put(32, &self.number.0.to_le_bytes());
        sector.put(40, &self.first.0.to_le_bytes());
        sector.put(48, &self.sync_point.0.to_le_bytes());
        sector.put(56, &self.previous.0.to_le_bytes());
        sector.seal(Salt::new(self.uid, self.number))
    }

    /// Decodes and checks the sector.
    pub fn decode(bytes: &[u8; SECTOR_BYTES]) -> Result<SegmentHeader, SectorError> {
        let sector = Sector(*bytes);
        let number = SegmentNo(sector.u64_at(32));
        sector.verify(SEGMENT_MAGIC, number, FLAG_RECYCLED)?;
        let header = SegmentHeader {
            uid: sector.uid(),
            number,
            first: Sequence(sector.u64_at(40)),
            sync_point: Sequence(sector.u64_at(48)),
            previous: Masked(sector.u32_at(56)),
            recycled: sector.u32_at(FLAGS_AT) & FLAG_RECYCLED != 0,
        };
        if number.0 == 0 {
            return Err(SectorError::Field { what: "segment number", value: 0 });
        }
        if header.first.0 == 0 || header.sync_point >= header.first {
            return Err(SectorError::Field { what: "first sequence", value: header.first.0 });
        }
        Ok(header)
    }
}

impl SyncSlot {
    /// Offset of this slot in the segment, in bytes.
    pub fn offset(&self) -> u64 {
        SYNC_PAGE_OFFSET + (self.counter & 1) * SECTOR_BYTES as u64
    }

    /// Encodes the slot as a sector.
    pub fn encode(&self) -> [u8; SECTOR_BYTES] {
        let mut sector = Sector::new(SYNC_MAGIC, 0, self.uid);
        sector.put(32, &self.number.0.to_le_bytes());
        sector.put(40, &self.counter.to_le_bytes());
        sector.put(48, &self.sync_point.0.to_le_bytes());
        sector.seal(Salt::new(self.uid, self.number))
    }

    /// Decodes and checks the sync slot with the number `slot` (0 or 1).
    ///
    /// # Errors
    /// What is wrong with the sector. A counter that belongs to the other slot is an invalid field.
    pub(crate) fn decode(bytes: &[u8; SECTOR_BYTES], slot: u64) -> Result<SyncSlot, SectorError> {
        let sector = Sector(*bytes);
        let number = SegmentNo(sector.u64_at(32));
        sector.verify(SYNC_MAGIC, number, 0)?;
        let counter = sector.u64_at(40);
        check_counter(counter, slot)?;
        let sync_point = Sequence(sector.u64_at(48));
        Ok(SyncSlot { uid: sector.uid(), number, counter, sync_point })
    }
}

impl Anchor {
    /// Offset of this slot in the anchor file, in bytes.
    pub fn offset(&self) -> u64 {
        (self.counter & 1) * PAGE_BYTES
    }

    /// Encodes the slot as a sector.
    pub fn encode(&self) -> [u8; SECTOR_BYTES] {
        self.encode_with(None)
    }

    /// Like [`Anchor::encode`]. `base` is the place of the base that lists the log's gaps, if it
    /// has any.
    pub(crate) fn encode_with(&self, base: Option<FramePlace>) -> [u8; SECTOR_BYTES] {
        let flags = if self.clean { FLAG_CLEAN } else { 0 };
        let mut sector = Sector::new(ANCHOR_MAGIC, flags, self.uid);
        if let Some(FramePlace { segment, offset }) = base {
            sector.put(VERSION_AT, &VERSION_WITH_GAPS.to_le_bytes());
            sector.put(BASE_SEGMENT_AT, &segment.0.to_le_bytes());
            sector.put(BASE_OFFSET_AT, &offset.to_le_bytes());
        }
        if self.has_own_records {
            sector.put(VERSION_AT, &VERSION_WITH_OWN_RECORDS.to_le_bytes());
        }
        sector.put(32, &self.counter.to_le_bytes());
        sector.put(40, &self.oldest.0.to_le_bytes());
        sector.put(48, &self.newest.0.to_le_bytes());
        sector.put(56, &self.sync_point.0.to_le_bytes());
        sector.put(64, &self.settings.segment_bytes.to_le_bytes());
        sector.put(72, &self.settings.level.as_i8().to_le_bytes());
        sector.put(73, &[u8::from(self.settings.strategy == Strategy::MemFirst)]);
        if let Flush::Batch { threshold_entries, interval } = self.settings.flush {
            let ms = u32::try_from(interval.as_millis()).unwrap_or(u32::MAX);
            sector.put(74, &[1]);
            sector.put(76, &threshold_entries.to_le_bytes());
            sector.put(80, &ms.to_le_bytes());
        }
        for (code, level) in (0..).zip(DEFAULT_LEVELS) {
            if level == self.default_level {
                sector.put(DEFAULT_LEVEL_AT, &[code]);
            }
        }
        sector.put(88, &self.created_unix_ms.to_le_bytes());
        let text = self.created_by.as_bytes();
        sector.put(CREATED_BY_AT, text.get(..CREATED_BY_BYTES).unwrap_or(text));
        sector.seal(Salt::new(self.uid, SegmentNo(0)))
    }

    /// Decodes and checks the anchor slot with the number `slot` (0 or 1).
    ///
    /// # Errors
    /// What is wrong with the sector. A counter that belongs to the other slot is an invalid field.
    pub fn decode(bytes: &[u8; SECTOR_BYTES], slot: u64) -> Result<Anchor, SectorError> {
        let sector = Sector(*bytes);
        sector.verify(ANCHOR_MAGIC, SegmentNo(0), FLAG_CLEAN)?;
        let counter = sector.u64_at(32);
        check_counter(counter, slot)?;
        let oldest = SegmentNo(sector.u64_at(40));
        if oldest.0 == 0 {
            return Err(SectorError::Field { what: "oldest segment needed", value: 0 });
        }
        Ok(Anchor {
            uid: sector.uid(),
            counter,
            oldest,
            newest: SegmentNo(sector.u64_at(48)),
            sync_point: Sequence(sector.u64_at(56)),
            clean: sector.u32_at(FLAGS_AT) & FLAG_CLEAN != 0,
            settings: sector.settings()?,
            default_level: sector.default_level()?,
            has_own_records: sector.u32_at(VERSION_AT) == VERSION_WITH_OWN_RECORDS,
            created_unix_ms: sector.u64_at(88),
            created_by: sector.created_by(),
        })
    }

    /// The place of the base that lists the log's gaps, from the bytes of a valid slot. It is not a
    /// field of [`Anchor`], because that struct is public and a new field would break its users.
    pub(crate) fn base_in(bytes: &[u8; SECTOR_BYTES]) -> Option<FramePlace> {
        let sector = Sector(*bytes);
        let segment = SegmentNo(sector.u64_at(BASE_SEGMENT_AT));
        let offset = sector.u64_at(BASE_OFFSET_AT);
        let has_gaps = match sector.u32_at(VERSION_AT) {
            VERSION_WITH_GAPS => true,
            VERSION_WITH_OWN_RECORDS => segment != SegmentNo(0),
            _ => false,
        };
        has_gaps.then_some(FramePlace { segment, offset })
    }
}

/// Checks that this counter belongs to the slot `slot` (0 or 1).
fn check_counter(counter: u64, slot: u64) -> Result<(), SectorError> {
    if counter == 0 || counter & 1 != slot {
        return Err(SectorError::Field { what: "slot counter", value: counter });
    }
    Ok(())
}

/// The bytes of one sector. Magic number, version and checksum have the same offsets in every
/// version of the format.
struct Sector([u8; SECTOR_BYTES]);

impl Sector {
    fn new(magic: [u8; 8], flags: u32, uid: LogUid) -> Sector {
        let mut sector = Sector([0; SECTOR_BYTES]);
        sector.put(0, &magic);
        sector.put(VERSION_AT, &FORMAT_VERSION.to_le_bytes());
        sector.put(FLAGS_AT, &flags.to_le_bytes());
        sector.put(UID_AT, &uid.0);
        sector
    }

    fn put(&mut self, at: usize, bytes: &[u8]) {
        if let Some(room) = self.0.get_mut(at..at + bytes.len()) {
            room.copy_from_slice(bytes);
        }
    }

    fn seal(mut self, salt: Salt) -> [u8; SECTOR_BYTES] {
        let checksum = salt.checksum(self.covered());
        self.put(CHECKSUM_AT, &checksum.0.to_le_bytes());
        self.0
    }

    fn covered(&self) -> &[u8] {
        self.0.get(..CHECKSUM_AT).unwrap_or_default()
    }

    fn array<const N: usize>(&self, at: usize) -> [u8; N] {
        self.0.get(at..at + N).and_then(|bytes| bytes.try_into().ok()).unwrap_or([0; N])
    }

    fn u32_at(&self, at: usize) -> u32 {
        u32::from_le_bytes(self.array(at))
    }

    fn u64_at(&self, at: usize) -> u64 {
        u64::from_le_bytes(self.array(at))
    }

    fn uid(&self) -> LogUid {
        LogUid(self.array(UID_AT))
    }

    /// Checks magic number, checksum, version and flags. The checksum depends on the segment
    /// `number`.
    fn verify(
        &self,
        magic: [u8; 8],
        number: SegmentNo,
        known_flags: u32,
    ) -> Result<(), SectorError> {
        let found_magic: [u8; 8] = self.array(0);
        if found_magic != magic {
            let is_blank = self.0 == [0; SECTOR_BYTES];
            return Err(if is_blank {
                SectorError::Blank
            } else {
                SectorError::Magic(found_magic)
            });
        }
        let stored = Masked(self.u32_at(CHECKSUM_AT));
        let computed = Salt::new(self.uid(), number).checksum(self.covered());
        if stored != computed {
            return Err(SectorError::Checksum { stored, computed });
        }
        let version = self.u32_at(VERSION_AT);
        let is_later_anchor = magic == ANCHOR_MAGIC
            && matches!(version, VERSION_WITH_GAPS | VERSION_WITH_OWN_RECORDS);
        if version != FORMAT_VERSION && !is_later_anchor {
            return Err(SectorError::Version(version));
        }
        let flags = self.u32_at(FLAGS_AT);
        if flags & !known_flags != 0 {
            return Err(SectorError::Field { what: FLAGS, value: u64::from(flags) });
        }
        Ok(())
    }

    fn settings(&self) -> Result<Settings, SectorError> {
        let [level, strategy, flush, _] = self.array::<4>(72);
        let invalid = |what, value: u8| Err(SectorError::Field { what, value: u64::from(value) });
        let Some(level) = Durability::from_i8(level.cast_signed()) else {
            return invalid(LEVEL, level);
        };
        let strategy = match strategy {
            0 => Strategy::DiskFirst,
            1 => Strategy::MemFirst,
            other => return invalid(STRATEGY, other),
        };
        let flush = match flush {
            0 => Flush::Immediate,
            1 => Flush::Batch {
                threshold_entries: self.u32_at(76),
                interval: Duration::from_millis(u64::from(self.u32_at(80))),
            },
            other => return invalid(FLUSH, other),
        };
        Ok(Settings { level, strategy, flush, segment_bytes: self.u64_at(64) })
    }

    fn default_level(&self) -> Result<Option<Durability>, SectorError> {
        let [code] = self.array(DEFAULT_LEVEL_AT);
        let level = DEFAULT_LEVELS.get(usize::from(code)).copied();
        level.ok_or(SectorError::Field { what: LEVEL, value: u64::from(code) })
    }

    fn created_by(&self) -> String {
        let text: [u8; CREATED_BY_BYTES] = self.array(CREATED_BY_AT);
        String::from_utf8_lossy(&text).trim_end_matches('\0').to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> SegmentHeader {
        SegmentHeader {
            uid: LogUid(*b"0123456789abcdef"),
            number: SegmentNo(3),
            first: Sequence(41),
            sync_point: Sequence(40),
            previous: Masked(0xdead_beef),
            recycled: true,
        }
    }

    fn anchor() -> Anchor {
        Anchor {
            uid: LogUid(*b"0123456789abcdef"),
            counter: 9,
            oldest: SegmentNo(2),
            newest: SegmentNo(5),
            sync_point: Sequence(77),
            clean: true,
            settings: Settings {
                level: Durability::Low,
                strategy: Strategy::MemFirst,
                flush: Flush::Batch {
                    threshold_entries: 1000,
                    interval: Duration::from_millis(100),
                },
                segment_bytes: 64 << 20,
            },
            default_level: Some(Durability::Mid),
            has_own_records: false,
            created_unix_ms: 1_764_000_000_000,
            created_by: "raftlog 0.1.0".to_owned(),
        }
    }

    #[test]
    fn every_sector_round_trips() {
        assert_eq!(SegmentHeader::decode(&header().encode()), Ok(header()));
        assert_eq!(Anchor::decode(&anchor().encode(), 1), Ok(anchor()));
        let slot = SyncSlot {
            uid: LogUid([1; 16]),
            number: SegmentNo(4),
            counter: 6,
            sync_point: Sequence(12),
        };
        assert_eq!(SyncSlot::decode(&slot.encode(), 0), Ok(slot));
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        let sound = anchor().encode();
        for at in 0..SECTOR_BYTES {
            for bit in 0..8 {
                let mut damaged = sound;
                damaged[at] ^= 1 << bit;
                assert!(Anchor::decode(&damaged, 1).is_err(), "byte {at} bit {bit}");
            }
        }
    }

    #[test]
    fn a_slot_at_the_wrong_offset_is_refused() {
        // The counter is 9, so this anchor belongs in slot 1.
        let misplaced = Anchor::decode(&anchor().encode(), 0);
        assert_eq!(misplaced, Err(SectorError::Field { what: "slot counter", value: 9 }));
    }

    #[test]
    fn another_version_is_reported_and_damage_is_not_mistaken_for_one() {
        let mut sector = Sector(header().encode());
        sector.put(VERSION_AT, &2u32.to_le_bytes());
        assert!(matches!(SegmentHeader::decode(&sector.0), Err(SectorError::Checksum { .. })));
        let sealed = sector.seal(Salt::new(header().uid, header().number));
        assert_eq!(SegmentHeader::decode(&sealed), Err(SectorError::Version(2)));
        assert_eq!(SegmentHeader::decode(&[0; SECTOR_BYTES]), Err(SectorError::Blank));
        assert_eq!(
            SegmentHeader::decode(&[b'x'; SECTOR_BYTES]),
            Err(SectorError::Magic(*b"xxxxxxxx"))
        );
    }
}
