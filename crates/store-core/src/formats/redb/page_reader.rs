//! Finds the pages of a redb file, and walks the trees that they form. A branch page stores the
//! page number and checksum of each child.

use std::cmp::Ordering;
use std::ops::Range;

use crate::api::StoreError;
use crate::containers::btree::{self, BranchKeys, PageBuffer, Tree};
use crate::formats::redb::format::{Child, Geometry, ORDER_MAX, PAGE_BYTES, PageNumber};
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page::{Branch, Leaf, Node, Shape, check_page, used_bytes};
use raftlog_model::bytes::u64_at;
use raftlog_model::{Code, FaultKind, Finding, Place};

/// Bytes that are read at once when all pages of a file are searched.
const READ_BYTES: u64 = 1 << 20;
/// [`PAGE_BYTES`] as a `usize`.
const PAGE: usize = 4096;

pub type Pages = btree::Pages<Geometry>;
pub type Walk<'p> = btree::Walk<ShapedTree<'p>>;
pub type Visit = btree::Visit<Leaf, Branch, Child>;
pub type Damaged = btree::Damaged<Child>;

/// A tree in a redb file, and the [`Shape`] of its pages.
pub struct ShapedTree<'p> {
    pages: &'p Pages,
    shape: Shape,
}

/// Walks a tree whose pages have this shape. An empty tree has no root.
pub fn walk(pages: &Pages, shape: Shape, root: Option<Child>) -> Walk<'_> {
    Walk::new(ShapedTree { pages, shape }, root)
}

impl Pages {
    /// Where a page is, or should be.
    pub fn page_place(&self, page: PageNumber) -> Place {
        self.place(self.geometry.offset_bytes(page), page.size_bytes())
    }

    /// The file location of a byte range within a leaf.
    pub fn place_in(&self, leaf: &Leaf, range: &Range<usize>) -> Place {
        leaf.place_of(self.path(), range)
    }

    /// The offset of a page in the file. A redb file is divided into regions, and each page belongs
    /// to one of them. Fails if the page is too large, or lies outside the file or its region.
    pub fn locate(&self, page: PageNumber) -> Result<u64, FaultKind> {
        let bounds = |what, value, limit| Err(FaultKind::Bounds { what, value, limit });
        if page.order() > ORDER_MAX {
            return bounds("page order", page.order().into(), ORDER_MAX.into());
        }
        let offset = self.geometry.offset_bytes(page);
        let end = offset.saturating_add(page.size_bytes());
        self.check_end(end)?;
        if !self.geometry.contains(page) {
            let limit = self.geometry.region_max_pages.into();
            return bounds("index of a page in its region", page.index(), limit);
        }
        Ok(offset)
    }

    /// Reads and checks a page. Returns a `Fault` (R119) if it is damaged.
    pub fn read_node(&self, child: Child, shape: &Shape) -> Result<Node, StoreError> {
        let tree = ShapedTree { pages: self, shape: *shape };
        tree.read(&child, &mut PageBuffer::default(), &|| 0)
    }

    /// The fault for a damaged page (R119).
    pub fn page_fault(&self, page: PageNumber, kind: FaultKind) -> Finding {
        Finding::new(Code::DAMAGED_DATABASE, kind).at(self.page_place(page))
    }

    /// Divides the file after its first page into pages of the smallest size, `PAGE_BYTES`. Calls
    /// `visit` with the offset and bytes of each, whether or not it is in use.
    pub fn for_each_page(
        &self,
        mut visit: impl FnMut(u64, &[u8]) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (mut bytes, mut offset) = (Vec::new(), PAGE_BYTES);
        while offset.saturating_add(PAGE_BYTES) <= self.size_bytes() {
            let whole = (self.size_bytes() - offset) / PAGE_BYTES * PAGE_BYTES;
            self.read_into(&mut bytes, offset, whole.min(READ_BYTES))?;
            for page in bytes.chunks(PAGE) {
                visit(offset, page)?;
                offset += PAGE_BYTES;
            }
        }
        Ok(())
    }
}

impl Tree for ShapedTree<'_> {
    type Child = Child;
    type Leaf = Leaf;
    type Branch = Branch;

    const BRANCH_KEYS: BranchKeys = BranchKeys::Highest;
    const OVERFLOW_PAGES: u64 = 0;

    fn child(branch: &Branch, n: usize) -> Option<Child> {
        branch.child(n)
    }

    fn read(
        &self,
        child: &Child,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<Node, StoreError> {
        let fault = |kind| StoreError::from(self.fault(child, kind));
        let offset = self.pages.locate(child.page).map_err(fault)?;
        let used = |bytes: &[u8]| used_bytes(bytes, &self.shape);
        let extent = (offset, child.page.size_bytes());
        let bytes = self.pages.read_page(extent, buffer, needed_bytes, &used)?;
        check_page(bytes, offset, *child, &self.shape).map_err(fault)
    }

    fn extent(&self, child: &Child) -> (u64, u64) {
        (self.pages.geometry.offset_bytes(child.page), child.page.size_bytes())
    }

    fn fault(&self, child: &Child, kind: FaultKind) -> Finding {
        self.pages.page_fault(child.page, kind)
    }

    fn compare(&self, one: &[u8], other: &[u8]) -> Option<Ordering> {
        self.shape.order.map(|(form, by_redb_2)| form.compare(one, other, by_redb_2))
    }

    fn describe_key(&self, key: &[u8]) -> String {
        match (self.shape.order, u64_at(key, 0)) {
            (Some((KeyForm::U64, _)), Some(number)) => number.to_string(),
            _ => key.escape_ascii().to_string(),
        }
    }
}
