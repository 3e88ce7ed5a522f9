//! The on-disk layout of redb's file formats 2 and 3. All integers are little-endian.
//!
//! The header is the first 320 bytes of page 0. Only the commit slots in it have checksums:
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 9 | magic number, `redb` 1a 0a a9 0d 0a |
//! | 9 | 1 | flags ("god byte"): bit 0 primary slot, 1 recovery required, 2 two-phase commit |
//! | 12 | u32 | page size, always 4096 |
//! | 16 | u32 | header pages of a region: 130 when made by redb 2, 0 by redb 3 and newer |
//! | 20 | u32 | largest number of data pages in a region, at most 2^20 |
//! | 24 | u32 | full regions; means nothing while recovery is required |
//! | 28 | u32 | data pages in the last, partial region; means nothing while recovery is required |
//! | 32 | u64 | page number of the region tracker; format 2 only |
//! | 64 | 128 | commit slot 0 |
//! | 192 | 128 | commit slot 1 |
//!
//! A commit slot describes a commit, which is a finished transaction. Two slots are used in turn,
//! so that the previous commit stays intact. A root is the first page of a tree. The user root
//! leads to the tables of the program, the system root to redb's own tables, and the freed root to
//! the pages to be freed:
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | u8 | file format version |
//! | 1, 2, 3 | u8 | presence of the user root, the system root, the freed root (format 2 only) |
//! | 8, 40, 72 | 32 | these roots: page number u64, checksum u128, row count u64 |
//! | 104 | u64 | transaction id |
//! | 112 | u128 | XXH3-128 of the slot's bytes 0 to 111 |
//!
//! In a page number, bits 0 to 19 are the index (in units of the page's size), bits 20 to 39 the
//! region, and bits 59 to 63 the order. A page has 4096 << order bytes.
//!
//! A page starts with its type (u8: 1 leaf, 2 branch) and has its key count n (u16) at offset 2.
//! From offset 4, a leaf holds the key end offsets, the value end offsets, the keys and the values.
//! From offset 8, a branch holds n + 1 child checksums (u128), n + 1 child page numbers (u64), the
//! key end offsets and the keys. End offsets (u32) are relative to the page, and are omitted for
//! fixed-width types. Child i holds the keys above key i - 1, up to and including key i. The
//! checksum of a page is stored in its parent. It covers the page up to the end of the last value
//! (leaf) or key (branch).
//!
//! The table tree maps each table name to a definition: kind (u8: 3 normal, 4 multimap), row count
//! (u64), optional root (32 bytes), optional fixed key width (u32), optional fixed value width
//! (u32), two alignments (u32, always 1), key type length (u32), key type and value type. A
//! presence byte precedes each optional field. A type is a class byte followed by a name.
//!
//! This follows `src/tree_store/page_store/header.rs` and `btree_base.rs` of cberner/redb. redb
//! itself does not verify page checksums on read; raftlog always does.

pub(crate) use crate::new_store::placeholder::MAGIC;
use raftlog_model::bytes::{u32_at, u64_at, u128_at};

use std::fmt;

use xxhash_rust::xxh3::xxh3_128;

/// Bytes of the header that are in use.
pub const HEADER_BYTES: usize = 320;
/// Size of a page of order 0.
pub const PAGE_BYTES: u64 = STORED_PAGE_BYTES as u64;
/// The same, as the header stores it.
pub const STORED_PAGE_BYTES: u32 = 4096;
/// Largest order that redb allocates: 4 GiB.
pub const ORDER_MAX: u8 = 20;
/// Maximum number of data pages in a region, because the index of a page has 20 bits.
pub const REGION_PAGES_MAX: u32 = 1 << 20;

pub const GOD_BYTE_AT: usize = 9;
pub const PAGE_SIZE_AT: usize = 12;
const REGION_HEADER_PAGES_AT: usize = 16;
const REGION_MAX_PAGES_AT: usize = 20;
const FULL_REGIONS_AT: usize = 24;
const TRAILING_PAGES_AT: usize = 28;
const REGION_TRACKER_AT: usize = 32;
const RECOVERY_REQUIRED: u8 = 2;
pub const SLOTS_AT: [usize; 2] = [64, 192];
pub const SLOT_BYTES: usize = 128;
const ROOTS_AT: [usize; 3] = [8, 40, 72];
const TRANSACTION_AT: usize = 104;
const SLOT_CHECKSUM_AT: usize = 112;

pub const LEAF: u8 = 1;
pub const BRANCH: u8 = 2;
/// Where the array of end offsets begins in a leaf.
pub const LEAF_ENDS_AT: usize = 4;
/// Offset of the children's checksums in a branch.
pub const BRANCH_SUMS_AT: usize = 8;
/// Bytes of a child's checksum.
pub const SUM_BYTES: usize = 16;
pub const PAGE_NUMBER_BYTES: usize = 8;
/// Size of the end offset of a key or value.
pub const END_BYTES: usize = 4;
/// Bytes of a root: page number, checksum, row count.
pub const ROOT_BYTES: usize = 32;

/// Recognises a redb file by its first bytes, and returns the evidence: the magic number or, if
/// that is damaged, a commit slot with a correct checksum.
pub(crate) fn recognise(head: &[u8]) -> Option<String> {
    if head.starts_with(&MAGIC) {
        return Some("magic number of redb at byte 0".to_owned());
    }
    let header = Header::read(head)?;
    let slot =
        header.slots.iter().position(|slot| slot.has_valid_checksum() && slot.version > 0)?;
    Some(format!("no magic number, but redb commit slot {slot} has a valid checksum"))
}

/// The checksum that redb computes for slots and pages.
pub fn checksum(bytes: &[u8]) -> u128 {
    xxh3_128(bytes)
}

/// The highest region number, and the highest index of a page in its region. Both fields have 20
/// bits.
const REGION_OR_INDEX_MAX: u64 = 0xf_ffff;

/// A page number, which packs region, index and order.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct PageNumber(pub u64);

impl PageNumber {
    /// `index` counts pages of this `order`.
    pub fn in_first_region(index: u64, order: u8) -> PageNumber {
        PageNumber(index | u64::from(order) << 59)
    }

    /// Order of the page, which has 4096 << order bytes.
    pub fn order(self) -> u8 {
        self.0.to_be_bytes()[0] >> 3
    }

    pub fn region(self) -> u64 {
        self.0 >> 20 & REGION_OR_INDEX_MAX
    }

    /// Position in the region, in units of the page's own size. The higher the order, the fewer
    /// such pages fit into a region, so the fewer bits the index has.
    pub fn index(self) -> u64 {
        self.0 & (REGION_OR_INDEX_MAX >> self.order().min(ORDER_MAX))
    }

    /// The size of the page in bytes. The caller must have checked that the order is at most
    /// [`ORDER_MAX`].
    pub fn size_bytes(self) -> u64 {
        PAGE_BYTES << self.order().min(ORDER_MAX)
    }
}

impl fmt::Debug for PageNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "page {}.{}/{}", self.region(), self.index(), self.order())
    }
}

/// A parent's reference to a page: page number and checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Child {
    pub page: PageNumber,
    pub checksum: u128,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Root {
    pub child: Child,
    /// Rows in the tree.
    pub length: u64,
}

impl Root {
    /// The bytes of `root`, which are zeros for an empty tree.
    fn to_bytes(root: Option<Root>) -> Vec<u8> {
        let Some(Root { child, length }) = root else { return vec![0; ROOT_BYTES] };
        [&child.page.0.to_le_bytes()[..], &child.checksum.to_le_bytes(), &length.to_le_bytes()]
            .concat()
    }

    pub fn read_at(bytes: &[u8], at: usize) -> Option<Root> {
        Some(Root {
            child: Child {
                page: PageNumber(u64_at(bytes, at)?),
                checksum: u128_at(bytes, at + PAGE_NUMBER_BYTES)?,
            },
            length: u64_at(bytes, at + PAGE_NUMBER_BYTES + SUM_BYTES)?,
        })
    }
}

/// One of the two commit slots, as it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    pub version: u8,
    /// Table tree.
    pub user: Option<Root>,
    /// redb's own tables.
    pub system: Option<Root>,
    /// Pages to be freed; format 2 only.
    pub freed: Option<Root>,
    pub transaction: u64,
    pub stored_checksum: u128,
    /// The checksum computed from the contents of the slot.
    pub computed_checksum: u128,
}

impl Slot {
    /// A slot for a commit of which only the version is known. It has no readable tree.
    pub fn unknown(version: u8) -> Slot {
        let nowhere = Root { child: Child { page: PageNumber(u64::MAX), checksum: 0 }, length: 0 };
        let (system, freed) = (None, None);
        let user = Some(nowhere);
        Slot {
            version,
            user,
            system,
            freed,
            transaction: 0,
            stored_checksum: 0,
            computed_checksum: 0,
        }
    }

    pub fn has_valid_checksum(&self) -> bool {
        self.stored_checksum == self.computed_checksum
    }

    /// Whether the slot has a correct checksum, and a file format version that raftlog can read.
    pub fn is_readable(&self) -> bool {
        self.has_valid_checksum() && (self.version == 2 || self.version == 3)
    }

    /// Sets the checksum of the user root (the table tree) in a raw slot, and recomputes the slot's
    /// own checksum. `None` if `slot` is too short.
    pub fn set_user_checksum(slot: &mut [u8], tree_checksum: u128) -> Option<()> {
        let [user_at, ..] = ROOTS_AT;
        let at = user_at + PAGE_NUMBER_BYTES;
        slot.get_mut(at..at + SUM_BYTES)?.copy_from_slice(&tree_checksum.to_le_bytes());
        let own = checksum(slot.get(..SLOT_CHECKSUM_AT)?);
        let place = slot.get_mut(SLOT_CHECKSUM_AT..SLOT_CHECKSUM_AT + SUM_BYTES)?;
        place.copy_from_slice(&own.to_le_bytes());
        Some(())
    }

    fn read(bytes: &[u8]) -> Option<Slot> {
        let version = *bytes.first()?;
        let mut roots = ROOTS_AT
            .iter()
            .zip(bytes.get(1..4)?)
            .map(|(at, present)| if *present == 0 { None } else { Root::read_at(bytes, *at) });
        let (user, system, freed) = (roots.next()?, roots.next()?, roots.next()?);
        Some(Slot {
            version,
            user,
            system,
            freed: if version == 2 { freed } else { None },
            transaction: u64_at(bytes, TRANSACTION_AT)?,
            stored_checksum: u128_at(bytes, SLOT_CHECKSUM_AT)?,
            computed_checksum: checksum(bytes.get(..SLOT_CHECKSUM_AT)?),
        })
    }
}

/// How the file is divided into regions. No checksum covers this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Geometry {
    pub region_header_pages: u32,
    pub region_max_pages: u32,
    /// Full regions; means nothing while recovery is required.
    pub full_regions: u32,
    /// Data pages of the last, partial region; means nothing while recovery is required.
    pub trailing_pages: u32,
}

impl Geometry {
    /// The geometry of files written by redb 3 and newer; the number of regions is not known.
    pub const OF_REDB_3: Geometry = Geometry {
        region_header_pages: 0,
        region_max_pages: REGION_PAGES_MAX,
        full_regions: 0,
        trailing_pages: 0,
    };

    /// The geometry of files written by redb 1 and 2.
    pub const OF_REDB_2: Geometry = Geometry { region_header_pages: 130, ..Geometry::OF_REDB_3 };

    /// Header and data pages of a full region, limited to what redb allows so that no computation
    /// overflows.
    fn region_pages(&self) -> (u64, u64) {
        let max = REGION_PAGES_MAX;
        (self.region_header_pages.min(max).into(), self.region_max_pages.min(max).into())
    }

    /// The size of the file in bytes, according to the recorded regions.
    pub fn recorded_bytes(&self) -> u64 {
        let (header, data) = self.region_pages();
        let full = u64::from(self.full_regions) * (header + data);
        let trailing = match self.trailing_pages {
            0 => 0,
            pages => header + u64::from(pages),
        };
        (1 + full).saturating_add(trailing).saturating_mul(PAGE_BYTES)
    }

    /// Offset of a page in the file, in bytes. The caller must have checked that the order of the
    /// page is at most [`ORDER_MAX`].
    pub fn offset_bytes(&self, page: PageNumber) -> u64 {
        let (header, data) = self.region_pages();
        let region = page.region() * (header + data);
        (1 + region + header) * PAGE_BYTES + page.index() * page.size_bytes()
    }

    /// The page of this order at an offset in the file, if such a page can begin there.
    pub fn page_at(&self, offset_bytes: u64, order: u8) -> Option<PageNumber> {
        let (header, data) = self.region_pages();
        let at = (offset_bytes / PAGE_BYTES).checked_sub(1)?;
        let region = at.checked_div(header + data)?;
        let first = (at % (header + data)).checked_sub(header)?;
        let can_begin = offset_bytes.is_multiple_of(PAGE_BYTES)
            && order <= ORDER_MAX
            && region <= REGION_OR_INDEX_MAX
            && first.is_multiple_of(1 << order);
        can_begin.then(|| PageNumber(first >> order | region << 20 | u64::from(order) << 59))
    }

    /// Whether the page ends inside its region.
    pub fn contains(&self, page: PageNumber) -> bool {
        let end = (page.index() + 1) << page.order().min(ORDER_MAX);
        end <= u64::from(self.region_max_pages)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    pub magic: [u8; 9],
    /// The god byte: redb's name for the flags of the file.
    pub god_byte: u8,
    pub page_size: u32,
    pub geometry: Geometry,
    pub slots: [Slot; 2],
}

impl Header {
    /// The header of a file that redb must recover, and whose only commit has the table tree `tables`.
    pub fn of_unclosed_file(
        version: u8,
        geometry: Geometry,
        region_tracker: PageNumber,
        tables: Option<Root>,
    ) -> Vec<u8> {
        const FIRST_TRANSACTION: u64 = 1;
        let [tables_at, ..] = ROOTS_AT;
        let mut slot = vec![version, tables.is_some().into()];
        put_at(&mut slot, tables_at, &Root::to_bytes(tables));
        put_at(&mut slot, TRANSACTION_AT, &FIRST_TRANSACTION.to_le_bytes());
        let slot_checksum = checksum(&slot);
        put_at(&mut slot, SLOT_CHECKSUM_AT, &slot_checksum.to_le_bytes());

        let mut header = MAGIC.to_vec();
        put_at(&mut header, GOD_BYTE_AT, &[RECOVERY_REQUIRED]);
        put_at(&mut header, PAGE_SIZE_AT, &STORED_PAGE_BYTES.to_le_bytes());
        put_at(&mut header, REGION_HEADER_PAGES_AT, &geometry.region_header_pages.to_le_bytes());
        put_at(&mut header, REGION_MAX_PAGES_AT, &geometry.region_max_pages.to_le_bytes());
        put_at(&mut header, FULL_REGIONS_AT, &geometry.full_regions.to_le_bytes());
        put_at(&mut header, TRAILING_PAGES_AT, &geometry.trailing_pages.to_le_bytes());
        put_at(&mut header, REGION_TRACKER_AT, &region_tracker.0.to_le_bytes());
        for at in SLOTS_AT {
            put_at(&mut header, at, &slot);
        }
        header
    }

    /// Reads a header; `None` if there are fewer than [`HEADER_BYTES`].
    pub fn read(bytes: &[u8]) -> Option<Header> {
        let slot = |at: usize| Slot::read(bytes.get(at..at + SLOT_BYTES)?);
        let [first, second] = SLOTS_AT;
        Some(Header {
            magic: *bytes.first_chunk()?,
            god_byte: *bytes.get(GOD_BYTE_AT)?,
            page_size: u32_at(bytes, PAGE_SIZE_AT)?,
            geometry: Geometry {
                region_header_pages: u32_at(bytes, REGION_HEADER_PAGES_AT)?,
                region_max_pages: u32_at(bytes, REGION_MAX_PAGES_AT)?,
                full_regions: u32_at(bytes, FULL_REGIONS_AT)?,
                trailing_pages: u32_at(bytes, TRAILING_PAGES_AT)?,
            },
            slots: [slot(first)?, slot(second)?],
        })
    }

    /// Whether the god byte selects the second slot as the primary.
    pub fn primary_is_second(&self) -> bool {
        self.god_byte & 1 != 0
    }

    /// The primary slot, which the god byte names, and the other one.
    pub fn primary_and_other(&self) -> (Slot, Slot) {
        let [first, second] = self.slots;
        if self.primary_is_second() { (second, first) } else { (first, second) }
    }

    /// Whether the file was not closed (it is open, or its process died).
    pub fn recovery_required(&self) -> bool {
        self.god_byte & RECOVERY_REQUIRED != 0
    }

    /// Whether the primary slot was written by a two-phase commit and is final.
    pub fn is_two_phase(&self) -> bool {
        self.god_byte & 4 != 0
    }
}

/// Fills `bytes` with zeros up to the offset `at`, and appends `field`.
fn put_at(bytes: &mut Vec<u8>, at: usize, field: &[u8]) {
    bytes.resize(at, 0);
    bytes.extend_from_slice(field);
}

/// A table as the table tree describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableDefinition {
    /// Whether a key may have many values.
    pub is_multimap: bool,
    pub rows: u64,
    /// Root of its tree; `None` if the table is empty.
    pub root: Option<Root>,
    /// Width of all keys, if it is fixed.
    pub key_width: Option<usize>,
    pub value_width: Option<usize>,
    pub key_type: TypeName,
    pub value_type: TypeName,
}

/// Name of a type as redb records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypeName {
    /// 1: internal. 2: user-defined. 3: variable-width tuple (since redb 3). 4: any composite type
    /// (since redb 4.2).
    pub class: u8,
    pub name: String,
}

impl TypeName {
    pub const CLASSES: std::ops::RangeInclusive<u8> = 1..=4;
    /// The class of redb's own types.
    pub const INTERNAL: u8 = 1;
    pub const USER_DEFINED: u8 = 2;
    pub const TUPLE: u8 = 3;
    const COMPOSITE: u8 = 4;

    /// The class that redb 2 or 3 records for this type, given the type's width and the file
    /// format.
    ///
    /// raftlog writes only types that are built into redb. But it passes them to redb by name, so
    /// redb records them as user-defined. This function therefore treats a user-defined type as a
    /// built-in one.
    fn older_class(&self, width: Option<usize>, format: u8) -> u8 {
        match self.class {
            Self::COMPOSITE | Self::USER_DEFINED => {
                let is_tuple = self.name.starts_with('(') && width.is_none();
                if is_tuple && format > 2 { Self::TUPLE } else { Self::INTERNAL }
            }
            other => other,
        }
    }

    fn read(bytes: &[u8]) -> Option<TypeName> {
        let (class, name) = bytes.split_first()?;
        if !TypeName::CLASSES.contains(class) {
            return None;
        }
        let name = std::str::from_utf8(name).ok()?.to_owned();
        Some(TypeName { class: *class, name })
    }

    /// Whether this is redb's own type `name`.
    pub fn is(&self, name: &str) -> bool {
        self.class != Self::USER_DEFINED && self.name == name
    }
}

impl fmt::Display for TypeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl TableDefinition {
    const NORMAL: u8 = 3;
    const MULTIMAP: u8 = 4;
    const WIDTHS_AT: usize = 10 + ROOT_BYTES;
    const ALIGNMENTS_AT: usize = Self::WIDTHS_AT + 10;
    const TYPES_AT: usize = Self::ALIGNMENTS_AT + 12;

    /// Rewrites the class bytes of the key type and the value type in a raw table definition. The
    /// new classes are the `exact` ones, or else those that redb 2 or 3 would record in the file format
    /// `format`.
    pub fn set_classes(
        bytes: &mut [u8],
        exact: Option<[u8; 2]>,
        format: u8,
    ) -> Result<(), &'static str> {
        let read = TableDefinition::read(bytes)?;
        let value_at = Self::TYPES_AT + 1 + read.key_type.name.len();
        let key = read.key_type.older_class(read.key_width, format);
        let value = read.value_type.older_class(read.value_width, format);
        let [key, value] = exact.unwrap_or([key, value]);
        *bytes.get_mut(Self::TYPES_AT).ok_or("key type")? = key;
        *bytes.get_mut(value_at).ok_or("value type")? = value;
        Ok(())
    }

    /// The inverse of [`TableDefinition::read`].
    pub fn to_bytes(&self) -> Result<Vec<u8>, std::num::TryFromIntError> {
        const ALIGNMENT: u32 = 1;
        let mut bytes = vec![if self.is_multimap { Self::MULTIMAP } else { Self::NORMAL }];
        bytes.extend(self.rows.to_le_bytes());
        bytes.push(self.root.is_some().into());
        bytes.extend(Root::to_bytes(self.root));
        for width in [self.key_width, self.value_width] {
            bytes.push(width.is_some().into());
            bytes.extend(u32::try_from(width.unwrap_or_default())?.to_le_bytes());
        }
        let key_type_bytes = u32::try_from(1 + self.key_type.name.len())?;
        for number in [ALIGNMENT, ALIGNMENT, key_type_bytes] {
            bytes.extend(number.to_le_bytes());
        }
        for TypeName { class, name } in [&self.key_type, &self.value_type] {
            bytes.push(*class);
            bytes.extend_from_slice(name.as_bytes());
        }
        Ok(bytes)
    }

    /// Reads a definition.
    ///
    /// # Errors
    /// The name of the field that is truncated or has a value that redb never writes.
    pub fn read(bytes: &[u8]) -> Result<TableDefinition, &'static str> {
        let kind = *bytes.first().ok_or("kind")?;
        if kind != Self::NORMAL && kind != Self::MULTIMAP {
            return Err("kind");
        }
        let rows = u64_at(bytes, 1).ok_or("row count")?;
        let root = match bytes.get(9) {
            Some(0) => None,
            Some(1) => Some(Root::read_at(bytes, 10).ok_or("root")?),
            _ => return Err("root"),
        };
        let key_width = width_at(bytes, Self::WIDTHS_AT).ok_or("key width")?;
        let value_width = width_at(bytes, Self::WIDTHS_AT + 5).ok_or("value width")?;
        for at in [Self::ALIGNMENTS_AT, Self::ALIGNMENTS_AT + 4] {
            if u32_at(bytes, at) != Some(1) {
                return Err("alignment");
            }
        }
        let key_type_len = u32_at(bytes, Self::ALIGNMENTS_AT + 8).ok_or("key type")?;
        let types = bytes.get(Self::TYPES_AT..).ok_or("key type")?;
        let key_type_len = usize::try_from(key_type_len).map_err(|_| "key type")?;
        let (key_type, value_type) = types.split_at_checked(key_type_len).ok_or("key type")?;
        Ok(TableDefinition {
            is_multimap: kind == Self::MULTIMAP,
            rows,
            root,
            key_width,
            value_width,
            key_type: TypeName::read(key_type).ok_or("key type")?,
            value_type: TypeName::read(value_type).ok_or("value type")?,
        })
    }
}

/// Reads the optional fixed width of keys or values at offset `at`. Returns `None` if the field
/// cannot be read, and `Some(None)` if the width is not fixed.
fn width_at(bytes: &[u8], at: usize) -> Option<Option<usize>> {
    let width = u32_at(bytes, at + 1)?;
    match bytes.get(at)? {
        0 => Some(None),
        1 => Some(Some(usize::try_from(width).ok()?)),
        _ => None,
    }
}
