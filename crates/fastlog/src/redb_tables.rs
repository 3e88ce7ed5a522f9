//! Looks up the number of rows of a table in a redb file, to tell whether that file still has a log.
//!
//! The engine has no reader of redb, and needs only this one fact. It follows one path through the tree of
//! tables, and checks no checksum: a wrong answer can only refuse or allow a start, and a file that makes no
//! sense has no table. `formats/redb/format.rs` in `raftlog-store-core` describes the format.

use raftlog_model::bytes::{u16_at, u32_at, u64_at};
use raftlog_vfs::{VfsFile, read_exact_at};

const PAGE_BYTES: u64 = 4096;
const GOD_BYTE_AT: usize = 9;
const REGION_HEADER_PAGES_AT: usize = 16;
const REGION_DATA_PAGES_AT: usize = 20;
const SLOTS_AT: [usize; 2] = [64, 192];
/// In a commit slot: whether the file has any table, and the first page of their tree.
const HAS_TABLES_AT: usize = 1;
const TABLES_ROOT_AT: usize = 8;

/// A page number has this many bits for its index, and as many for its region.
const INDEX_BITS: u64 = 20;
const ORDER_SHIFT: u64 = 59;
/// A page has `PAGE_BYTES << order` bytes. The names of tables need no large ones.
const ORDER_MAX: u64 = 8;
const DEPTH_MAX: usize = 16;

const LEAF: u8 = 1;
const BRANCH: u8 = 2;
const KEY_COUNT_AT: usize = 2;
const LEAF_ENDS_AT: usize = 4;
const BRANCH_SUMS_AT: usize = 8;
const SUM_BYTES: usize = 16;
const PAGE_NUMBER_BYTES: usize = 8;
const END_BYTES: usize = 4;
/// In the definition of a table.
const ROW_COUNT_AT: usize = 1;

/// The number of rows in `table`. `header` is the first page of `file`. `None` if there is no such table.
pub(crate) fn row_count(file: &dyn VfsFile, header: &[u8], table: &str) -> Option<u64> {
    let [first, second] = SLOTS_AT;
    let slot = header.get(if header.get(GOD_BYTE_AT)? & 1 == 0 { first } else { second }..)?;
    if *slot.get(HAS_TABLES_AT)? == 0 {
        return None;
    }
    let mut number = u64_at(slot, TABLES_ROOT_AT)?;
    for _ in 0..DEPTH_MAX {
        let page = read_page(file, header, number)?;
        match *page.first()? {
            LEAF => return u64_at(definition_in_leaf(&page, table.as_bytes())?, ROW_COUNT_AT),
            BRANCH => number = child_of_branch(&page, table.as_bytes())?,
            _ => return None,
        }
    }
    None
}

fn read_page(file: &dyn VfsFile, header: &[u8], number: u64) -> Option<Vec<u8>> {
    let order = Some(number >> ORDER_SHIFT).filter(|order| *order <= ORDER_MAX)?;
    let mask = (1 << INDEX_BITS) - 1;
    let region = (number >> INDEX_BITS) & mask;
    let index = number & (mask >> order);
    let header_pages = u64::from(u32_at(header, REGION_HEADER_PAGES_AT)?);
    let region_pages = header_pages + u64::from(u32_at(header, REGION_DATA_PAGES_AT)?);
    let pages_before = 1 + region * region_pages + header_pages + (index << order);
    let mut page = vec![0; usize::try_from(PAGE_BYTES << order).ok()?];
    read_exact_at(file, pages_before.checked_mul(PAGE_BYTES)?, &mut page).ok()?;
    Some(page)
}

/// The keys or values of a page. Their `count` end offsets are at `ends_at`, and the first follows those.
fn pieces(page: &[u8], ends_at: usize, count: usize) -> Option<Vec<&[u8]>> {
    let mut pieces = Vec::new();
    let mut start = ends_at + count * END_BYTES;
    for position in 0..count {
        let end = usize::try_from(u32_at(page, ends_at + position * END_BYTES)?).ok()?;
        pieces.push(page.get(start..end)?);
        start = end;
    }
    Some(pieces)
}

fn definition_in_leaf<'p>(page: &'p [u8], name: &[u8]) -> Option<&'p [u8]> {
    let count = usize::from(u16_at(page, KEY_COUNT_AT)?);
    let pieces = pieces(page, LEAF_ENDS_AT, 2 * count)?;
    let position = pieces.iter().take(count).position(|key| *key == name)?;
    pieces.get(count + position).copied()
}

fn child_of_branch(page: &[u8], name: &[u8]) -> Option<u64> {
    let count = usize::from(u16_at(page, KEY_COUNT_AT)?);
    let children_at = BRANCH_SUMS_AT + (count + 1) * SUM_BYTES;
    let keys = pieces(page, children_at + (count + 1) * PAGE_NUMBER_BYTES, count)?;
    let position = keys.partition_point(|key| *key < name);
    u64_at(page, children_at + position * PAGE_NUMBER_BYTES)
}
