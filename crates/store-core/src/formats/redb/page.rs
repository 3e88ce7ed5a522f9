//! Reads one page of a tree in a redb file. A leaf page has rows, each with a key and a value. A
//! branch page has children, and keys between them. A page is only used after its type, checksum,
//! key count and end offsets have been checked.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::containers::btree::{self, Keys};
use crate::formats::redb::format::{
    BRANCH, BRANCH_SUMS_AT, Child, END_BYTES, LEAF, LEAF_ENDS_AT, PAGE_NUMBER_BYTES, PageNumber,
    SUM_BYTES, checksum,
};
use crate::formats::redb::layout::KeyForm;
use raftlog_model::bytes::{u16_at, u32_at, u64_at, u128_at};
use raftlog_model::{FaultKind, Place, SharedBytes};

/// Offset of the key count in a page.
const KEY_COUNT_AT: usize = 2;

/// The key and value widths and the key order, which all pages of one tree share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// What messages call a page of this tree.
    pub what: &'static str,
    /// Width of all keys, if it is fixed.
    pub key_width: Option<usize>,
    pub value_width: Option<usize>,
    /// The key type, and whether redb 2 wrote the keys. `None` if the key order is unknown, in
    /// which case it is not checked.
    pub order: Option<(KeyForm, bool)>,
}

pub type Node = btree::Node<Leaf, Branch>;

/// A checked leaf. The key and value of every row lie inside the page.
#[derive(Clone, Debug)]
pub struct Leaf {
    bytes: SharedBytes,
    pub page: PageNumber,
    checksum: u128,
    pub offset_bytes: u64,
    rows: usize,
    keys: Positions,
    values: Positions,
}

#[derive(Clone, Debug)]
pub struct Branch {
    bytes: SharedBytes,
    pub page: PageNumber,
    pub offset_bytes: u64,
    children: usize,
    keys: Positions,
}

/// Positions of all keys or of all values in a page, which are stored contiguously. The comments
/// below say "value" for both.
#[derive(Clone, Copy, Debug)]
struct Positions {
    start: usize,
    sizes: Sizes,
}

#[derive(Clone, Copy, Debug)]
enum Sizes {
    /// The page records the end of each value. The list of ends begins at this offset.
    Recorded { at: usize },
    /// All values have the same width.
    Fixed { width: usize },
}

impl Positions {
    /// End of the n-th value; `None` if the stored offset cannot be read, or on overflow.
    #[inline(always)]
    fn end(&self, bytes: &[u8], n: usize) -> Option<usize> {
        match self.sizes {
            Sizes::Recorded { at } => {
                usize::try_from(u32_at(bytes, at.checked_add(n.checked_mul(END_BYTES)?)?)?).ok()
            }
            Sizes::Fixed { width } => self.start.checked_add(width.checked_mul(n.checked_add(1)?)?),
        }
    }

    #[inline(always)]
    fn range(&self, bytes: &[u8], n: usize) -> Option<Range<usize>> {
        let start = match n.checked_sub(1) {
            Some(before) => self.end(bytes, before)?,
            None => self.start,
        };
        Some(start..self.end(bytes, n)?)
    }

    /// The end of the last of `count` values, if all of them lie in order inside the page.
    fn check(&self, what: &'static str, bytes: &[u8], count: usize) -> Result<usize, FaultKind> {
        let limit = bytes.len();
        let mut last_end = self.start;
        if let Sizes::Fixed { width } = self.sizes {
            last_end = last_end.saturating_add(width.saturating_mul(count));
        } else {
            for n in 0..count {
                let end = self.end(bytes, n).unwrap_or(usize::MAX);
                if end < last_end || end > limit {
                    let expected = format!("{last_end} to {limit}");
                    return Err(FaultKind::Field { what, expected, found: end.to_string() });
                }
                last_end = end;
            }
        }
        if last_end > limit { Err(bounds_fault(what, last_end, limit)) } else { Ok(last_end) }
    }
}

fn bounds_fault(what: &'static str, value: usize, limit: usize) -> FaultKind {
    FaultKind::Bounds { what, value: value as u64, limit: limit as u64 }
}

/// Whether the page is a branch. Refuses unknown types and pages without keys, and checks nothing
/// else.
fn is_branch(bytes: &[u8]) -> Result<bool, FaultKind> {
    let kind = bytes.first().copied().unwrap_or_default();
    if kind != LEAF && kind != BRANCH {
        return Err(FaultKind::Field {
            what: "type of a page",
            expected: format!("{LEAF} (leaf) or {BRANCH} (branch)"),
            found: kind.to_string(),
        });
    }
    if u16_at(bytes, KEY_COUNT_AT) == Some(0) {
        return Err(FaultKind::Field {
            what: "key count of a page",
            expected: "at least 1".to_owned(),
            found: "0".to_owned(),
        });
    }
    Ok(kind == BRANCH)
}

/// The number of used bytes in a page, which is the length that the checksum covers. `None` if
/// `bytes` is too short to determine it.
pub fn used_bytes(bytes: &[u8], shape: &Shape) -> Option<usize> {
    let count = usize::from(u16_at(bytes, KEY_COUNT_AT)?);
    let last_part = match bytes.first()? {
        &BRANCH => branch_key_positions(count, shape),
        _ => leaf_positions(bytes, count, shape)?.1,
    };
    last_part.end(bytes, count.checked_sub(1)?)
}

fn branch_key_positions(keys: usize, shape: &Shape) -> Positions {
    let ends_at = BRANCH_SUMS_AT + (SUM_BYTES + PAGE_NUMBER_BYTES) * (keys + 1);
    match shape.key_width {
        Some(width) => Positions { start: ends_at, sizes: Sizes::Fixed { width } },
        None => {
            let start = ends_at + END_BYTES * keys;
            Positions { start, sizes: Sizes::Recorded { at: ends_at } }
        }
    }
}

fn leaf_positions(bytes: &[u8], rows: usize, shape: &Shape) -> Option<(Positions, Positions)> {
    let mut start = LEAF_ENDS_AT;
    let mut sizes = |width: Option<usize>| match width {
        Some(width) => Sizes::Fixed { width },
        None => {
            let at = start;
            start += END_BYTES * rows;
            Sizes::Recorded { at }
        }
    };
    let (keys, values) = (sizes(shape.key_width), sizes(shape.value_width));
    let keys = Positions { start, sizes: keys };
    let values = Positions { start: keys.end(bytes, rows.checked_sub(1)?)?, sizes: values };
    Some((keys, values))
}

/// Checks the page at `offset_bytes`. `child` is the number and checksum that its parent stores.
/// Until the checksum is confirmed, only counts and end offsets are used, and these are
/// bounds-checked first.
pub fn check_page(
    bytes: SharedBytes,
    offset_bytes: u64,
    child: Child,
    shape: &Shape,
) -> Result<Node, FaultKind> {
    let Child { page, checksum } = child;
    let is_branch = is_branch(&bytes)?;
    let count = usize::from(u16_at(&bytes, KEY_COUNT_AT).unwrap_or_default());
    if is_branch {
        let keys = branch_key_positions(count, shape);
        let end = keys.check("end of a key in a branch page", &bytes, count)?;
        verify_checksum(&bytes, end, checksum, shape)?;
        let children = count + 1;
        return Ok(Node::Branch(Branch { bytes, page, offset_bytes, children, keys }));
    }
    let (keys, values) = leaf_positions(&bytes, count, shape)
        .ok_or_else(|| bounds_fault("end of a key in a leaf page", usize::MAX, bytes.len()))?;
    keys.check("end of a key in a leaf page", &bytes, count)?;
    let end = values.check("end of a value in a leaf page", &bytes, count)?;
    verify_checksum(&bytes, end, checksum, shape)?;
    Ok(Node::Leaf(Leaf { bytes, page, checksum, offset_bytes, rows: count, keys, values }))
}

/// Reads the page at `offset` as a leaf, if it can be one. No parent confirms its checksum, so the
/// caller must validate its rows some other way.
pub fn unproven_leaf(page: &[u8], offset: u64, shape: &Shape) -> Option<Leaf> {
    let end = used_bytes(page, shape).filter(|_| page.first() == Some(&LEAF))?;
    let child = Child { page: PageNumber(0), checksum: checksum(page.get(..end)?) };
    match check_page(page.into(), offset, child, shape) {
        Ok(Node::Leaf(leaf)) => Some(leaf),
        _ => None,
    }
}

fn verify_checksum(
    bytes: &[u8],
    end: usize,
    expected: u128,
    shape: &Shape,
) -> Result<(), FaultKind> {
    let found = checksum(bytes.get(..end).unwrap_or_default());
    if found == expected {
        return Ok(());
    }
    Err(FaultKind::Checksum {
        what: shape.what,
        expected: format!("{expected:032x}"),
        found: format!("{found:032x}"),
    })
}

impl Leaf {
    /// The page number and checksum, as the parent page stores them.
    pub fn child(&self) -> Child {
        Child { page: self.page, checksum: self.checksum }
    }

    /// Number of rows, at least 1.
    pub fn row_count(&self) -> usize {
        self.rows
    }

    /// Bytes in use, all of which the checksum covers.
    pub fn used_bytes(&self) -> u64 {
        self.value_range(self.rows.saturating_sub(1)).map_or(0, |range| range.end as u64)
    }

    #[inline]
    pub fn key(&self, n: usize) -> &[u8] {
        let bytes: &[u8] = &self.bytes;
        self.keys.range(bytes, n).and_then(|range| bytes.get(range)).unwrap_or_default()
    }

    /// Where a range of the page is in `file`.
    pub fn place_of(&self, file: &Arc<Path>, range: &Range<usize>) -> Place {
        let offset_bytes = self.offset_bytes.saturating_add(range.start as u64);
        Place { file: Arc::clone(file), offset_bytes, len_bytes: range.len() as u64 }
    }

    /// Where the n-th value is in the page.
    #[inline(always)]
    pub fn value_range(&self, n: usize) -> Option<Range<usize>> {
        self.values.range(&self.bytes, n)
    }

    pub fn buffer(&self) -> &SharedBytes {
        &self.bytes
    }

    /// The n-th value, which shares the buffer of the page.
    pub fn value(&self, n: usize) -> SharedBytes {
        self.value_range(n).and_then(|range| self.bytes.slice(range)).unwrap_or_default()
    }
}

impl Keys for Leaf {
    fn key_count(&self) -> usize {
        self.rows
    }

    fn key(&self, n: usize) -> &[u8] {
        self.key(n)
    }
}

impl Branch {
    /// Bytes in use, all of which the checksum covers.
    pub fn used_bytes(&self) -> u64 {
        let last = self.keys.range(&self.bytes, self.key_count().saturating_sub(1));
        last.map_or(0, |range| range.end as u64)
    }

    pub fn child(&self, n: usize) -> Option<Child> {
        if n >= self.children {
            return None;
        }
        let numbers_at = BRANCH_SUMS_AT + SUM_BYTES * self.children;
        Some(Child {
            page: PageNumber(u64_at(&self.bytes, numbers_at + PAGE_NUMBER_BYTES * n)?),
            checksum: u128_at(&self.bytes, BRANCH_SUMS_AT + SUM_BYTES * n)?,
        })
    }
}

/// The n-th key is the largest key that child n may hold.
impl Keys for Branch {
    fn key_count(&self) -> usize {
        self.children - 1
    }

    fn key(&self, n: usize) -> &[u8] {
        self.keys.range(&self.bytes, n).and_then(|range| self.bytes.get(range)).unwrap_or_default()
    }
}
