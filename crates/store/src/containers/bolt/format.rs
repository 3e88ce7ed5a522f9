//! The on-disk layout of a BoltDB file. All integers are little-endian.
//!
//! ```text
//! page header     page number u64, type u16, element count u16, overflow page count u32
//! meta            magic number u32, version u32 (2), page size u32, flags u32, root page u64,
//!                 root sequence u64, freelist page u64 (all bits set: no freelist), first
//!                 page that was never used u64, transaction u64, checksum u64 (FNV-1a of the 56
//!                 bytes before it; 0 in very old files)
//! branch element  distance to the key u32, key size u32, child page u64
//! leaf element    flags u32 (1: a bucket), distance to the key u32, key size u32, value size u32
//! bucket value    root page u64 (0: a leaf page follows inside the value), sequence u64
//! ```
//!
//! In pages 0 and 1, the header is followed by a meta, which describes a commit. In branches and
//! leaves, the header is followed by the elements and then by the key-value pairs. Data that does
//! not fit continues in overflow pages. A distance is an offset relative to the start of its
//! element.

use std::fmt;

use raftlog_model::FaultKind;
use raftlog_model::bytes::{u16_at, u32_at, u64_at};

/// Size of a page header.
pub const HEADER_BYTES: usize = 16;
/// Size of a branch or leaf element.
pub const ELEMENT_BYTES: usize = 16;
/// Offset of a meta (the description of a commit) in its page.
pub const META_AT: u64 = HEADER_BYTES as u64;
/// Size of a meta.
pub const META_BYTES: usize = 64;
/// Length of the checksummed part of a meta.
pub const META_COVERED_BYTES: usize = 56;
/// Size of a bucket value, excluding any inline leaf.
pub const BUCKET_BYTES: usize = 16;
/// Magic number of a meta.
pub const MAGIC: [u8; 4] = [0xed, 0xda, 0x0c, 0xed];
/// The only version that exists.
pub const VERSION: u32 = 2;
/// Flags of a branch page.
pub const BRANCH: u16 = 0x01;
/// Flags of a leaf page.
pub const LEAF: u16 = 0x02;
/// Flags of a meta page.
pub const META: u16 = 0x04;
/// Flags of a freelist page.
pub const FREELIST: u16 = 0x10;
/// Flag of a leaf element that is a bucket.
pub const BUCKET_FLAG: u32 = 1;
/// A freelist page with this count in its header stores the real count right after the header.
pub const COUNT_FOLLOWS: u16 = 0xffff;
/// Value of the meta's freelist field in a file without a freelist.
pub const NO_FREELIST: u64 = u64::MAX;
/// Smallest page size.
pub const PAGE_BYTES_MIN: u64 = 1 << 10;
/// Largest page size.
pub const PAGE_BYTES_MAX: u64 = 16 << 20;
/// Longest key.
pub const KEY_BYTES_MAX: u64 = 32_768;
/// The first page after the two meta pages.
pub const FIRST_PAGE: PageId = PageId(2);

/// A page number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PageId(pub u64);

impl fmt::Display for PageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A page's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageHeader {
    /// The number of this page.
    pub id: PageId,
    /// The page type, such as [`LEAF`].
    pub flags: u16,
    /// Number of elements.
    pub count: u16,
    /// Number of overflow pages, which belong to this page and follow it.
    pub overflow: u32,
}

impl PageHeader {
    /// Reads a header; `None` if there are fewer than [`HEADER_BYTES`].
    pub fn read(bytes: &[u8]) -> Option<PageHeader> {
        Some(PageHeader {
            id: PageId(u64_at(bytes, 0)?),
            flags: u16_at(bytes, 8)?,
            count: u16_at(bytes, 10)?,
            overflow: u32_at(bytes, 12)?,
        })
    }

    /// Appends the header.
    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.id.0.to_le_bytes());
        out.extend_from_slice(&self.flags.to_le_bytes());
        out.extend_from_slice(&self.count.to_le_bytes());
        out.extend_from_slice(&self.overflow.to_le_bytes());
    }
}

/// A sound meta.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Meta {
    /// The page size.
    pub page_bytes: u64,
    /// Root page of the tree of buckets.
    pub root: PageId,
    /// Freelist page, if the file has one.
    pub freelist: Option<PageId>,
    /// First page that was never used.
    pub end: PageId,
    /// Number of the transaction that wrote this meta.
    pub transaction: u64,
    /// Whether this meta has a checksum. Very old libraries wrote none.
    pub has_checksum: bool,
}

impl Meta {
    /// Parses and validates a meta.
    pub fn read(bytes: &[u8]) -> Result<Meta, FaultKind> {
        let (meta, version, stored) = Meta::parse(bytes).ok_or(FaultKind::Short {
            what: "meta",
            needed_bytes: META_BYTES as u64,
            found_bytes: bytes.len() as u64,
        })?;
        let field =
            |what, expected: String, found: String| Err(FaultKind::Field { what, expected, found });
        if !bytes.starts_with(&MAGIC) {
            let found = hex(bytes.get(..4).unwrap_or_default());
            return field("magic number of a meta page", hex(&MAGIC), found);
        }
        if version != VERSION {
            return field("version of a meta page", VERSION.to_string(), version.to_string());
        }
        let computed = fnv1a(bytes.get(..META_COVERED_BYTES).unwrap_or_default());
        if stored != 0 && stored != computed {
            let (expected, found) = (format!("{stored:016x}"), format!("{computed:016x}"));
            return Err(FaultKind::Checksum { what: "meta", expected, found });
        }
        if !(PAGE_BYTES_MIN..=PAGE_BYTES_MAX).contains(&meta.page_bytes) {
            let expected = format!("{PAGE_BYTES_MIN} to {PAGE_BYTES_MAX}");
            return field("page size in a meta page", expected, meta.page_bytes.to_string());
        }
        Ok(meta)
    }

    /// Returns the meta, its version and its stored checksum, without validating them.
    fn parse(bytes: &[u8]) -> Option<(Meta, u32, u64)> {
        let checksum = u64_at(bytes, 56)?;
        let freelist = u64_at(bytes, 32)?;
        let meta = Meta {
            page_bytes: u32_at(bytes, 8)?.into(),
            root: PageId(u64_at(bytes, 16)?),
            freelist: (freelist != NO_FREELIST).then_some(PageId(freelist)),
            end: PageId(u64_at(bytes, 40)?),
            transaction: u64_at(bytes, 48)?,
            has_checksum: checksum != 0,
        };
        Some((meta, u32_at(bytes, 4)?, checksum))
    }

    /// Transaction and page size of a meta that may be damaged; `None` without the magic number.
    pub fn read_unverified(bytes: &[u8]) -> Option<(u64, u64)> {
        let (meta, ..) = Meta::parse(bytes).filter(|_| bytes.starts_with(&MAGIC))?;
        Some((meta.transaction, meta.page_bytes))
    }

    /// Appends the meta with its checksum.
    pub fn write(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&VERSION.to_le_bytes());
        let page_bytes = u32::try_from(self.page_bytes).unwrap_or(u32::MAX);
        out.extend_from_slice(&page_bytes.to_le_bytes());
        out.extend_from_slice(&0u32.to_le_bytes());
        let freelist = self.freelist.map_or(NO_FREELIST, |page| page.0);
        for number in [self.root.0, 0, freelist, self.end.0, self.transaction] {
            out.extend_from_slice(&number.to_le_bytes());
        }
        let checksum = fnv1a(out.get(start..).unwrap_or_default());
        out.extend_from_slice(&checksum.to_le_bytes());
    }
}

fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

/// The 64-bit FNV-1a hash, with its standard offset basis and prime.
pub fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
