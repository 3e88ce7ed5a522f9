//! Reads the footer of a RocksDB table, which says how its blocks are stored and where its indexes
//! are.

use crate::api::StoreError;
use crate::api::not_understood::unsupported;
use crate::containers::rocksdb::block::{BlockFormat, Handle, TRAILER_BYTES};
use crate::containers::rocksdb::checksum::Checksum;
use crate::io::window::Source;
use raftlog_model::bytes::{Cursor, u32_at};
use raftlog_model::{Code, FaultKind, Finding, IoError};

const FOOTER_BYTES: usize = 53;
const MAGIC: u64 = 0x88e2_41b7_85f4_cff7;
/// Version 0 has LevelDB's footer: no version, and always CRC-32C.
const FOOTER_0_BYTES: usize = 48;
const MAGIC_0: u64 = 0xdb47_7524_8b80_fb57;
/// The kinds of table that are not made of blocks.
const OTHER_MAGICS: [(u64, &str); 3] = [
    (0x8242_2296_63bf_9564, "PlainTable"),
    (0x4f34_18eb_7a8f_13b8, "PlainTable"),
    (0x9267_89d0_c5f1_7873, "CuckooTable"),
];
const VERSION_MAX: u32 = 7;
/// The marker that follows the checksum type from version 6 on.
const FOOTER_MARK: u32 = 0x007a_003e;

pub struct Footer {
    pub format: BlockFormat,
    /// The block that lists the other blocks by name.
    pub meta: Handle,
    /// From version 6 on, `meta` lists the index instead.
    pub index: Handle,
}

impl Footer {
    /// Reads the footer at the end of `source`.
    ///
    /// # Errors
    /// `Fault` (R119) if it is damaged, `Unsupported` for another kind of table or a newer version.
    pub fn read(source: &Source) -> Result<Footer, StoreError> {
        let at = source.size_bytes.saturating_sub(FOOTER_BYTES as u64);
        let mut bytes = [0; FOOTER_BYTES];
        let read = source.file.read_at(at, &mut bytes);
        let read = read.map_err(|error| IoError::new("read", &*source.path, error).at(at))?;
        let (place, bytes) = (source.place(at, read as u64), bytes.get(..read).unwrap_or_default());
        let magic = bytes.last_chunk().copied().map_or(0, u64::from_le_bytes);
        if let Some((_, name)) = OTHER_MAGICS.iter().find(|(other, _)| *other == magic) {
            return Err(StoreError::Unsupported {
                path: source.path.to_path_buf(),
                what: format!("this table is a {name}; raftlog reads only block-based tables"),
                next_step: "read this database with the application that wrote it".to_owned(),
            });
        }
        let wrong =
            |kind| StoreError::from(Finding::new(Code::DAMAGED_DATABASE, kind).at(place.clone()));
        let (format, mut rest) = check(bytes, magic, at).map_err(wrong)?;
        if format.version > VERSION_MAX {
            let (what, found) = ("table format version", format.version.to_string());
            return Err(match format.checksum {
                Checksum::None => wrong(FaultKind::field(what, "0 to 7", found)),
                _ => unsupported(&place, what, "0 to 7", &found),
            });
        }
        let (meta, index) = handles(&mut rest, format.version, at).map_err(wrong)?;
        Ok(Footer { format, meta, index })
    }
}

/// Checks what can be checked of the footer at `offset`. Also returns a cursor before its handles.
fn check(bytes: &[u8], magic: u64, offset: u64) -> Result<(BlockFormat, Cursor<'_>), FaultKind> {
    let Some(bytes) = bytes.first_chunk::<FOOTER_BYTES>() else {
        let (needed_bytes, found_bytes) = (FOOTER_BYTES as u64, bytes.len() as u64);
        return Err(FaultKind::Short { what: "table footer", needed_bytes, found_bytes });
    };
    if magic == MAGIC_0 {
        let format = BlockFormat { version: 0, checksum: Checksum::Crc32c, context: 0 };
        return Ok((format, Cursor::new(bytes.split_at(FOOTER_BYTES - FOOTER_0_BYTES).1, 0)));
    }
    if magic != MAGIC {
        let expected = "that of a block-based table, 88e241b785f4cff7";
        return Err(FaultKind::field("table magic number", expected, format!("{magic:016x}")));
    }
    let version = u32_at(bytes, FOOTER_BYTES - 12).unwrap_or(0);
    // From version 6 on, the footer has a marker and a checksum, which tell a newer version from
    // damage.
    if version == 0 || version > VERSION_MAX && u32_at(bytes, 1) != Some(FOOTER_MARK) {
        return Err(FaultKind::field("table format version", "1 to 7", version.to_string()));
    }
    let mut cursor = Cursor::new(bytes, 0);
    let code = cursor.u8("checksum type")?;
    let unknown = || FaultKind::field("checksum type", "0 to 4", code.to_string());
    let checksum = Checksum::of(code).ok_or_else(unknown)?;
    if version < 6 {
        return Ok((BlockFormat { version, checksum, context: 0 }, cursor));
    }
    let mark = cursor.u32_le("footer marker")?;
    if mark != FOOTER_MARK {
        let found = format!("{:08x}", mark.swap_bytes());
        return Err(FaultKind::field("footer marker", "3e007a00", found));
    }
    let stored = cursor.u32_le("footer checksum")?;
    let format = BlockFormat { version, checksum, context: cursor.u32_le("checksum context")? };
    // The checksum covers the footer with the checksum field zeroed.
    let mut plain = *bytes;
    plain.iter_mut().skip(5).take(4).for_each(|byte| *byte = 0);
    let found = format.checksum_of(&plain, offset);
    if found != stored && checksum != Checksum::None {
        let (expected, found) = (format!("{stored:08x}"), format!("{found:08x}"));
        return Err(FaultKind::Checksum { what: "table footer", expected, found });
    }
    Ok((format, cursor))
}

/// The handles of the meta index and of the index, in a footer at `offset`.
fn handles(
    rest: &mut Cursor<'_>,
    version: u32,
    offset: u64,
) -> Result<(Handle, Handle), FaultKind> {
    if version < 6 {
        return Ok((Handle::read(rest)?, Handle::read(rest)?));
    }
    let len_bytes = u64::from(rest.u32_le("meta index length")?);
    let limit = offset.saturating_sub(TRAILER_BYTES);
    let too_long = FaultKind::Bounds { what: "meta index length", value: len_bytes, limit };
    let offset_bytes = limit.checked_sub(len_bytes).ok_or(too_long)?;
    Ok((Handle { offset_bytes, len_bytes }, Handle::default()))
}
