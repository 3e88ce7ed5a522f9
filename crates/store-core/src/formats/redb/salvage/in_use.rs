//! Reads which pages of a redb file the newest commit uses. redb records this when it closes a
//! file.
//!
//! redb divides a file into regions. The system table `allocator_state` has one row for each
//! region. A region consists of blocks. A block of order n has 2^n pages of 4,096 bytes. A page is
//! free if it is part of a free block of any order. A row contains
//!
//! - the highest block order (u8), and 3 bytes of padding;
//! - the page count (u32);
//! - for each order, the end offset (u32) of its bitmap in the row (redb 2 adds a second list);
//! - for each order, its bitmap: the layer count (u32), the end offset (u32) of each layer, and the
//!   layers. The last layer holds the block count (u32) and one bit per block, where 0 means free.
//!
//! Another row names the transaction that wrote this table. The table is valid only for that
//! commit.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::api::StoreError;
use crate::formats::redb::format::{ORDER_MAX, PageNumber, Slot};
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::tables::read_tables;
use raftlog_model::SharedBytes;
use raftlog_model::bytes::{u32_at, u64_at};

pub struct PagesInUse {
    regions: BTreeMap<u64, Region>,
}

/// A region's row, with the block count and bitmap byte range for each order.
struct Region {
    row: SharedBytes,
    orders: Vec<(u64, Range<usize>)>,
}

/// The first key byte of a region row in redb 2.
const REGION_OF_REDB_2: u8 = 0;
/// The first key byte of a region row in redb 3.
const REGION_OF_REDB_3: u8 = 3;
/// The first key byte of the transaction row, in redb 2 and redb 3 respectively.
const TRANSACTION: [u8; 2] = [2, 5];

impl PagesInUse {
    /// The pages that `commit` uses, as redb recorded them. Returns `None` if `commit` is not the
    /// one that redb made when it closed the file, or if the table `allocator_state` is damaged.
    pub fn read(pages: &Pages, commit: &Slot) -> Result<Option<PagesInUse>, StoreError> {
        let (tables, _) = read_tables(pages, commit.system)?;
        let Some(table) = tables.iter().find(|table| table.name == "allocator_state") else {
            return Ok(None);
        };
        let (mut regions, mut transaction) = (BTreeMap::new(), None);
        let mut walk = table.walk(pages, "a page of a system table");
        while let Some(visit) = walk.step() {
            let leaf = match visit? {
                Visit::Leaf(leaf) => leaf,
                Visit::Branch(_) => continue,
                Visit::Damaged(_) => return Ok(None),
            };
            for row in 0..leaf.row_count() {
                let Some((kind, number)) = leaf.key(row).split_first() else { continue };
                let value = leaf.value(row);
                if TRANSACTION.contains(kind) {
                    transaction = u64_at(&value, 0);
                } else if matches!(*kind, REGION_OF_REDB_2 | REGION_OF_REDB_3)
                    && let Some(number) = u32_at(number, 0)
                {
                    let is_of_redb_2 = *kind == REGION_OF_REDB_2;
                    let Some(region) = Region::read(value, is_of_redb_2) else { return Ok(None) };
                    regions.insert(number.into(), region);
                }
            }
        }
        Ok((transaction == Some(commit.transaction)).then_some(PagesInUse { regions }))
    }

    /// Whether the commit uses a page.
    pub fn contains(&self, page: PageNumber) -> bool {
        // The position of the page in its region, in pages of 4,096 bytes.
        let position = page.index() << page.order().min(ORDER_MAX);
        self.regions.get(&page.region()).is_some_and(|region| !region.is_free(position))
    }
}

impl Region {
    fn read(row: SharedBytes, is_of_redb_2: bool) -> Option<Region> {
        let bytes: &[u8] = &row;
        let order_count = usize::from(*bytes.first().filter(|order| **order <= ORDER_MAX)?) + 1;
        let mut start = 8 + 4 * order_count * if is_of_redb_2 { 2 } else { 1 };
        let mut orders = Vec::new();
        for order in 0..order_count {
            let end = usize::try_from(u32_at(bytes, 8 + 4 * order)?).ok()?;
            orders.push(last_layer(bytes.get(start..end)?, start)?);
            start = end;
        }
        Some(Region { orders, row })
    }

    /// Whether the page at this position lies in a free block of any order.
    fn is_free(&self, position: u64) -> bool {
        self.orders.iter().enumerate().any(|(order, (blocks, bits))| {
            let block = position >> order;
            let byte = usize::try_from(block / 8).ok().and_then(|at| bits.start.checked_add(at));
            let byte = byte.filter(|at| *at < bits.end).and_then(|at| self.row.get(at));
            block < *blocks && byte.is_some_and(|byte| byte >> (block % 8) & 1 == 0)
        })
    }
}

/// Reads the last layer of the bitmap of one order. Returns the block count, and the byte range in
/// the row that holds one bit per block. `layers` is the whole bitmap, and begins at `offset` in
/// the row. Returns `None` if the bitmap is malformed.
fn last_layer(layers: &[u8], offset: usize) -> Option<(u64, Range<usize>)> {
    let count = usize::try_from(u32_at(layers, 0)?).ok()?;
    // The last layer begins where the previous one ends. A single layer begins after the layer
    // count and one end offset.
    let at = match count.checked_sub(2) {
        Some(previous) => {
            usize::try_from(u32_at(layers, previous.checked_mul(4)?.checked_add(4)?)?)
        }
        None => Ok(8),
    };
    let at = at.ok()?;
    Some((u32_at(layers, at)?.into(), offset + at + 4..offset + layers.len()))
}
