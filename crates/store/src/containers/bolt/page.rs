//! Reads one tree page of a BoltDB file: a leaf, which has keys and values (elements), or a branch,
//! which refers to the pages below it. Type, counts and bounds are checked before anything in the
//! page is used.

use std::ops::Range;

use crate::containers::bolt::format::{
    BRANCH, BUCKET_FLAG, ELEMENT_BYTES, HEADER_BYTES, KEY_BYTES_MAX, LEAF, PageHeader, PageId,
};
use crate::containers::btree::{self, Keys};
use raftlog_model::bytes::{u32_at, u64_at};
use raftlog_model::{FaultKind, SharedBytes};

/// A checked page.
pub type Node = btree::Node<Leaf, Branch>;

/// A checked leaf. The keys and values of all elements lie inside it and do not overlap.
#[derive(Clone, Debug)]
pub struct Leaf {
    bytes: SharedBytes,
    /// The page number; `None` for an inline leaf, which is stored in a bucket's value.
    pub page: Option<PageId>,
    /// Offset in the file.
    pub offset_bytes: u64,
    /// Length in the file, including overflow pages.
    pub extent_bytes: u64,
    element_count: usize,
    /// Index of the first element that has unused bytes before its key.
    pub first_gap: Option<usize>,
}

/// An element of a leaf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Element {
    /// Whether the value is a bucket.
    pub is_bucket: bool,
    /// Range of the key in the leaf.
    pub key: Range<usize>,
    /// Range of the value in the leaf.
    pub value: Range<usize>,
}

/// A checked branch, with at least one child.
#[derive(Clone, Debug)]
pub struct Branch {
    bytes: SharedBytes,
    /// The page number.
    pub page: PageId,
    /// Offset in the file.
    pub offset_bytes: u64,
    /// Length in the file, including overflow pages.
    pub extent_bytes: u64,
    child_count: usize,
}

/// An element as stored, not yet validated. In a branch, `flags` and `value_bytes` are 0.
struct RawElement {
    flags: u32,
    /// Offset of the key in the page.
    key_at: u64,
    key_bytes: u64,
    value_bytes: u64,
}

impl RawElement {
    fn of_leaf(bytes: &[u8], n: usize) -> Option<RawElement> {
        let at = element_offset(n)?;
        // One read for all four fields, because this runs several times for each entry.
        let [flags, distance, key_bytes, value_bytes, ..] = *bytes.get(at..)?.as_chunks().0 else {
            return None;
        };
        Some(RawElement {
            flags: u32::from_le_bytes(flags),
            key_at: at as u64 + u64::from(u32::from_le_bytes(distance)),
            key_bytes: u32::from_le_bytes(key_bytes).into(),
            value_bytes: u32::from_le_bytes(value_bytes).into(),
        })
    }

    fn of_branch(bytes: &[u8], n: usize) -> Option<RawElement> {
        let at = element_offset(n)?;
        Some(RawElement {
            flags: 0,
            key_at: (at as u64).checked_add(u32_at(bytes, at)?.into())?,
            key_bytes: u32_at(bytes, at + 4)?.into(),
            value_bytes: 0,
        })
    }

    fn of(header: &PageHeader, bytes: &[u8], n: usize) -> Option<RawElement> {
        match header.flags {
            BRANCH => RawElement::of_branch(bytes, n),
            _ => RawElement::of_leaf(bytes, n),
        }
    }

    fn end(&self) -> u64 {
        self.key_at.saturating_add(self.key_bytes).saturating_add(self.value_bytes)
    }
}

/// Offset of the n-th element in its page.
fn element_offset(n: usize) -> Option<usize> {
    n.checked_mul(ELEMENT_BYTES)?.checked_add(HEADER_BYTES)
}

/// Length of a page's header and element array.
fn array_bytes(header: &PageHeader) -> usize {
    HEADER_BYTES + ELEMENT_BYTES * usize::from(header.count)
}

/// Length of a page up to the end of its last key or value. `bytes` is a prefix of the page.
/// Returns `None` if the prefix does not cover the element array.
pub fn used_bytes(header: &PageHeader, bytes: &[u8]) -> Option<usize> {
    let array = Some(array_bytes(header)).filter(|array| *array <= bytes.len())?;
    let ends = (0..usize::from(header.count)).filter_map(|n| RawElement::of(header, bytes, n));
    let end = ends.map(|raw| raw.end()).max().unwrap_or_default();
    Some(usize::try_from(end).unwrap_or(usize::MAX).max(array))
}

/// The range of the key and the length of the value of each element of a leaf. `first` is a prefix of
/// the page. `None` if it lacks a part of the element array, or if the elements are not sound or have gaps.
pub fn element_places(
    header: &PageHeader,
    first: &[u8],
    extent_bytes: u64,
) -> Option<Vec<(Range<u64>, u64)>> {
    let mut end = array_bytes(header) as u64;
    let place = |n| {
        let raw = RawElement::of_leaf(first, n)?;
        let is_sound = (1..=KEY_BYTES_MAX).contains(&raw.key_bytes)
            && raw.key_at == end
            && raw.end() <= extent_bytes;
        end = raw.end();
        is_sound.then_some((raw.key_at..raw.key_at + raw.key_bytes, raw.value_bytes))
    };
    (0..usize::from(header.count)).map(place).collect()
}

const PAGE_TYPE: &str = "a page is damaged: its type";
pub(super) const ELEMENT_FLAG: &str = "flag of an element";
const ELEMENT_COUNT: &str = "a page is damaged: its number of elements";

/// Whether `facts` say that a page has more elements than its count. bbolt does not see the others.
pub(crate) fn hides_elements(facts: &FaultKind) -> bool {
    matches!(facts, FaultKind::Field { what: ELEMENT_COUNT, .. })
}

/// Whether `facts` say that a page of a tree is neither a branch nor a leaf.
pub(crate) fn is_no_tree_page(facts: &FaultKind) -> bool {
    matches!(facts, FaultKind::Field { what: PAGE_TYPE, .. })
}

/// Checks that a header belongs to a tree page with the number `id`.
pub fn check_header(header: &PageHeader, id: PageId) -> Result<(), FaultKind> {
    let field =
        |what, expected: String, found: String| Err(FaultKind::Field { what, expected, found });
    if header.flags != BRANCH && header.flags != LEAF {
        let expected = format!("{BRANCH:#x} (branch) or {LEAF:#x} (leaf)");
        let is_zeroed = header.flags == 0 && header.count == 0;
        let likeness = if is_zeroed { ", as in a page of zeros" } else { "" };
        return field(PAGE_TYPE, expected, format!("{:#x}{likeness}", header.flags));
    }
    if header.id != id {
        return field("a page is damaged: its number", id.to_string(), header.id.to_string());
    }
    if header.flags == BRANCH && header.count == 0 {
        return field("child count of a branch page", "at least 1".to_owned(), "0".to_owned());
    }
    Ok(())
}

/// Checks the elements of a page whose header is sound. The page begins at `offset_bytes` in the
/// file and is `extent_bytes` long. `bytes` is a prefix of the page that covers at least all bytes
/// in use.
pub fn check_page(
    bytes: SharedBytes,
    header: &PageHeader,
    (offset_bytes, extent_bytes): (u64, u64),
) -> Result<Node, FaultKind> {
    let first_gap = check_elements(header, &bytes, extent_bytes)?;
    let (page, count) = (header.id, usize::from(header.count));
    Ok(match header.flags {
        BRANCH => {
            let child_count = count;
            Node::Branch(Branch { bytes, page, offset_bytes, extent_bytes, child_count })
        }
        _ => {
            let (page, element_count) = (Some(page), count);
            Node::Leaf(Leaf { bytes, page, offset_bytes, extent_bytes, element_count, first_gap })
        }
    })
}

/// Checks the bounds of all elements. Returns the index of the first element with a gap before it,
/// if there is one.
fn check_elements(
    header: &PageHeader,
    bytes: &[u8],
    extent_bytes: u64,
) -> Result<Option<usize>, FaultKind> {
    let bounds = |what, value, limit| Err(FaultKind::Bounds { what, value, limit });
    let array = array_bytes(header) as u64;
    let limit = extent_bytes.min(bytes.len() as u64);
    if array > limit {
        return bounds("end of the element array", array, limit);
    }
    let (mut end, mut first_gap) = (array, None);
    for (n, raw) in
        (0..usize::from(header.count)).filter_map(|n| Some((n, RawElement::of(header, bytes, n)?)))
    {
        if raw.key_bytes == 0 || raw.key_bytes > KEY_BYTES_MAX {
            let (expected, found) = (format!("1 to {KEY_BYTES_MAX}"), raw.key_bytes.to_string());
            return Err(FaultKind::Field { what: "size of a key", expected, found });
        }
        if raw.end() > limit {
            return bounds("end of an element", raw.end(), limit);
        }
        if raw.key_at < end {
            let expected = format!("{end} or more, after the previous element");
            let found = raw.key_at.to_string();
            return Err(FaultKind::Field { what: "beginning of an element", expected, found });
        }
        if raw.key_at > end {
            first_gap.get_or_insert(n);
        }
        end = raw.end();
    }
    if (first_gap == Some(0) || header.count == 0)
        && let Some(count) = uncounted_elements(header, bytes, end)
    {
        let (expected, found) = (count.to_string(), header.count.to_string());
        return Err(FaultKind::Field { what: ELEMENT_COUNT, expected, found });
    }
    Ok(first_gap)
}

/// The true number of elements, if the count in the header is too low. bbolt puts the first key directly
/// after the element array, and each other key directly after the previous element. `end` is where the
/// last counted element ends.
fn uncounted_elements(header: &PageHeader, bytes: &[u8], end: u64) -> Option<u64> {
    let array = RawElement::of(header, bytes, 0)?.key_at.checked_sub(HEADER_BYTES as u64)?;
    let next = RawElement::of(header, bytes, usize::from(header.count))?;
    // bbolt writes zeros after the header of an empty leaf.
    let is_continued = if header.count == 0 { next.key_bytes > 0 } else { next.key_at == end };
    let count = array / ELEMENT_BYTES as u64;
    let is_whole = array.is_multiple_of(ELEMENT_BYTES as u64) && count > u64::from(header.count);
    (is_continued && is_whole).then_some(count)
}

impl Leaf {
    /// Checks an inline leaf, which is stored in a bucket's value and begins at `offset_bytes` in
    /// the file.
    pub fn inline(bytes: SharedBytes, offset_bytes: u64) -> Result<Leaf, FaultKind> {
        let extent_bytes = bytes.len() as u64;
        let header = PageHeader::read(&bytes).ok_or(FaultKind::Short {
            what: "inline page of a bucket",
            needed_bytes: HEADER_BYTES as u64,
            found_bytes: extent_bytes,
        })?;
        let PageHeader { id, flags, overflow, count } = header;
        if (id, flags) != (PageId(0), LEAF) {
            return Err(FaultKind::Field {
                what: "header of an inline page",
                expected: format!("id 0, flags {LEAF:#x}, overflow 0"),
                found: format!("id {id}, flags {flags:#x}, overflow {overflow}"),
            });
        }
        let first_gap = check_elements(&header, &bytes, extent_bytes)?;
        // bbolt makes the value of a bucket exactly as long as its inline leaf.
        if count == 0 && extent_bytes > HEADER_BYTES as u64 {
            let (expected, found) = ("at least 1".to_owned(), "0".to_owned());
            return Err(FaultKind::Field { what: ELEMENT_COUNT, expected, found });
        }
        let element_count = usize::from(count);
        Ok(Leaf { bytes, page: None, offset_bytes, extent_bytes, element_count, first_gap })
    }

    /// Damage to bits that bbolt never reads: all but the lowest in the flags of an element, and the
    /// overflow count of an inline leaf.
    pub fn unread_damage(&self) -> Option<FaultKind> {
        let field = |what, expected: &str, found: u32| FaultKind::Field {
            what,
            expected: expected.to_owned(),
            found: found.to_string(),
        };
        let overflow = PageHeader::read(&self.bytes)?.overflow;
        if self.page.is_none() && overflow > 0 {
            return Some(field("overflow count of an inline page", "0", overflow));
        }
        let mut flags =
            (0..self.element_count).filter_map(|n| u32_at(&self.bytes, element_offset(n)?));
        Some(field(ELEMENT_FLAG, "0 or 1 (a bucket)", flags.find(|it| *it > BUCKET_FLAG)?))
    }

    /// Number of elements.
    pub fn element_count(&self) -> usize {
        self.element_count
    }

    /// The n-th element.
    pub fn element(&self, n: usize) -> Option<Element> {
        let raw = RawElement::of_leaf(&self.bytes, n).filter(|_| n < self.element_count)?;
        let start = usize::try_from(raw.key_at).ok()?;
        let middle = start.checked_add(usize::try_from(raw.key_bytes).ok()?)?;
        let end = middle.checked_add(usize::try_from(raw.value_bytes).ok()?)?;
        let is_bucket = raw.flags & BUCKET_FLAG != 0;
        Some(Element { is_bucket, key: start..middle, value: middle..end })
    }

    /// All elements.
    pub fn elements(&self) -> impl Iterator<Item = Element> {
        (0..self.element_count).filter_map(|n| self.element(n))
    }

    /// The bytes of a key or value. `range` comes from its [`Element`].
    pub fn slice(&self, range: &Range<usize>) -> &[u8] {
        self.bytes.get(range.clone()).unwrap_or_default()
    }

    /// All bytes of the leaf. The ranges in an [`Element`] refer to them.
    pub fn buffer(&self) -> &SharedBytes {
        &self.bytes
    }

    /// Like [`Leaf::slice`], but the bytes share the memory of the leaf.
    pub fn shared(&self, range: Range<usize>) -> SharedBytes {
        self.bytes.slice(range).unwrap_or_default()
    }

    /// Key of the n-th element.
    pub fn key(&self, n: usize) -> &[u8] {
        self.element(n).map(|element| self.slice(&element.key)).unwrap_or_default()
    }

    /// Length up to the end of the last value.
    pub fn used_bytes(&self) -> u64 {
        let last = self.element_count.checked_sub(1).and_then(|last| self.element(last));
        last.map_or(HEADER_BYTES as u64, |element| element.value.end as u64)
    }
}

impl Keys for Leaf {
    fn key_count(&self) -> usize {
        self.element_count
    }

    fn key(&self, n: usize) -> &[u8] {
        self.key(n)
    }
}

impl Branch {
    /// The n-th child.
    pub fn child(&self, n: usize) -> Option<PageId> {
        let id = u64_at(&self.bytes, element_offset(n)? + 8)?;
        (n < self.child_count).then_some(PageId(id))
    }

    /// Length up to the end of the last key.
    pub fn used_bytes(&self) -> u64 {
        let raw =
            self.child_count.checked_sub(1).and_then(|n| RawElement::of_branch(&self.bytes, n));
        raw.map_or(HEADER_BYTES as u64, |raw| raw.end())
    }
}

/// The n-th key is the lowest key that child n may hold.
impl Keys for Branch {
    fn key_count(&self) -> usize {
        self.child_count
    }

    fn key(&self, n: usize) -> &[u8] {
        let range = || {
            let raw = RawElement::of_branch(&self.bytes, n)?;
            Some(usize::try_from(raw.key_at).ok()?..usize::try_from(raw.end()).ok()?)
        };
        range().and_then(|range| self.bytes.get(range)).unwrap_or_default()
    }
}
