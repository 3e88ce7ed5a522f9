//! Locates and reads the pages of a BoltDB file. Each bucket is a tree of pages, which [`Walk`]
//! traverses.

use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::sync::Arc;

use crate::api::StoreError;
use crate::containers::bolt::format::{
    FIRST_PAGE, FREELIST, HEADER_BYTES, Meta, PageHeader, PageId,
};
use crate::containers::bolt::page::{
    Branch, Element, Leaf, Node, check_header, check_page, used_bytes,
};
use crate::containers::btree::{self, BranchKeys, PageBuffer, Tree};
use raftlog_model::{Code, FaultKind, Finding, Place, SharedBytes};
use raftlog_vfs::VfsFile;

/// How a file is divided into pages.
pub struct Geometry {
    page_bytes: u64,
    /// First page that was never used.
    end: PageId,
}

/// The pages of a BoltDB file.
pub struct Pages(btree::Pages<Geometry>);
/// A walk over the tree of a bucket.
pub type Walk<'p> = btree::Walk<&'p Pages>;
/// One step of a walk.
pub type Visit = btree::Visit<Leaf, Branch, Root>;
/// A damaged page.
pub type Damaged = btree::Damaged<Root>;

/// Where the tree of a bucket starts.
#[derive(Clone, Debug)]
pub enum Root {
    /// A root page.
    Page(PageId),
    /// A single leaf stored in the bucket's value: its bytes and their file offset.
    Inline(SharedBytes, u64),
}

impl Deref for Pages {
    type Target = btree::Pages<Geometry>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Pages {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Pages {
    /// The pages that the commit of `meta` uses in `file`, which is `size_bytes` long.
    pub fn new(file: Box<dyn VfsFile>, path: Arc<Path>, size_bytes: u64, meta: &Meta) -> Pages {
        let geometry = Geometry { page_bytes: meta.page_bytes, end: meta.end };
        Pages(btree::Pages::of_file(file, path, size_bytes, geometry))
    }

    /// All pages of a file, ignoring its meta pages.
    pub fn without_meta(
        file: Box<dyn VfsFile>,
        path: Arc<Path>,
        size_bytes: u64,
        page_bytes: u64,
    ) -> Pages {
        let page_bytes = page_bytes.max(1);
        // A commit can read a last page that lacks only its unused end, so this must too.
        let geometry = Geometry { page_bytes, end: PageId(size_bytes.div_ceil(page_bytes)) };
        Pages(btree::Pages::of_file(file, path, size_bytes, geometry))
    }

    /// The page size.
    pub fn page_bytes(&self) -> u64 {
        self.geometry.page_bytes
    }

    /// The first page that can belong to a tree.
    pub fn first(&self) -> PageId {
        FIRST_PAGE
    }

    /// The first page that was never used or is not completely inside the file.
    pub fn end(&self) -> PageId {
        PageId(self.geometry.end.0.min(self.size_bytes() / self.page_bytes()))
    }

    /// Where a page is in the file, or would be if the file were longer.
    pub fn page_place(&self, page: PageId) -> Place {
        self.place(page.0.saturating_mul(self.page_bytes()), self.page_bytes())
    }

    /// Where the value of an element is in the file.
    pub fn value_place(&self, leaf: &Leaf, element: &Element) -> Place {
        let offset = leaf.offset_bytes.saturating_add(element.value.start as u64);
        self.place(offset, element.value.len() as u64)
    }

    /// Builds an R119 fault (damaged database file) for `page`.
    pub fn page_fault(&self, page: PageId, kind: FaultKind) -> Finding {
        Finding::new(Code::DAMAGED_DATABASE, kind).at(self.page_place(page))
    }

    /// Offset and length of `page` together with its `overflow` pages. Fails if any of them is
    /// outside the file or was never allocated.
    pub fn locate(&self, page: PageId, overflow: u32) -> Result<(u64, u64), FaultKind> {
        let (offset, len) = self.allocated(page, overflow)?;
        self.check_end(offset + len)?;
        Ok((offset, len))
    }

    /// As [`Pages::locate`], but only the header must be in the file, and the length ends with the
    /// file. bbolt never reads the unused end of a page, so it does not miss it.
    pub fn locate_present(&self, page: PageId, overflow: u32) -> Result<(u64, u64), FaultKind> {
        let (offset, len) = self.allocated(page, overflow)?;
        match self.size_bytes().saturating_sub(offset) {
            present if present >= HEADER_BYTES as u64 => Ok((offset, len.min(present))),
            _ => self.locate(page, overflow),
        }
    }

    /// Whether `page` was allocated, but is not completely inside the file.
    pub fn is_cut_off(&self, page: PageId) -> bool {
        (self.end()..self.geometry.end).contains(&page)
    }

    fn allocated(&self, page: PageId, overflow: u32) -> Result<(u64, u64), FaultKind> {
        let last = page.0.saturating_add(overflow.into());
        if page < FIRST_PAGE || last >= self.geometry.end.0 {
            return Err(FaultKind::Field {
                what: "referenced page",
                expected: format!("{FIRST_PAGE} or more, below {}", self.geometry.end),
                found: format!("{page} (overflow pages: {overflow})"),
            });
        }
        let offset = page.0.saturating_mul(self.page_bytes());
        let end = last.saturating_add(1).saturating_mul(self.page_bytes());
        Ok((offset, end - offset))
    }

    /// Reads and checks a branch or leaf. Returns the fault R119 if it is damaged. `needed_bytes`
    /// returns how many bytes to read ahead into `buffer`, counted from the start of the page.
    fn node(
        &self,
        page: PageId,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<Node, StoreError> {
        let (header, first) = self.first_page(page, buffer, needed_bytes)?;
        self.whole_page(&header, first, buffer, needed_bytes)
    }

    /// The first half of [`Pages::node`]. The header records how many overflow pages follow.
    pub(super) fn first_page(
        &self,
        page: PageId,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<(PageHeader, SharedBytes), StoreError> {
        let fault = |kind| StoreError::from(self.page_fault(page, kind));
        let first = self.locate_present(page, 0).map_err(fault)?;
        let bytes = self.read_page(first, buffer, needed_bytes, &|_| None)?;
        let header = PageHeader::read(&bytes).ok_or_else(|| fault(no_header()))?;
        check_header(&header, page).map_err(fault)?;
        Ok((header, bytes))
    }

    /// The second half of [`Pages::node`], given the `bytes` of the first page.
    pub(super) fn whole_page(
        &self,
        header: &PageHeader,
        mut bytes: SharedBytes,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<Node, StoreError> {
        let page = header.id;
        let fault = |kind| StoreError::from(self.page_fault(page, kind));
        let extent = self.locate_present(page, header.overflow).map_err(fault)?;
        if header.overflow > 0 {
            // While the first page is held, its buffer cannot be filled again.
            drop(bytes);
            let used = |bytes: &[u8]| used_bytes(header, bytes);
            bytes = self.read_page(extent, buffer, needed_bytes, &used)?;
        }
        let or_cut = |kind| self.locate(page, header.overflow).err().unwrap_or(kind);
        check_page(bytes, header, extent).map_err(or_cut).map_err(fault)
    }

    /// Reads the header of any page.
    pub fn header(&self, page: PageId) -> Result<PageHeader, StoreError> {
        let fault = |kind| StoreError::from(self.page_fault(page, kind));
        let (offset, _) = self.locate_present(page, 0).map_err(fault)?;
        let bytes = self.0.read(offset, HEADER_BYTES as u64)?;
        PageHeader::read(&bytes).ok_or_else(|| fault(no_header()))
    }

    /// Reads a page that may be orphaned (no branch refers to it). Returns the page as a leaf, or
    /// `None` if it is a branch or a freelist. Also returns how many pages it occupies, including
    /// its overflow pages. Fails with the fault R119 if the page is damaged or has an unknown type.
    pub fn read_orphan(&self, page: PageId) -> Result<(Option<Leaf>, u64), StoreError> {
        let header = self.header(page)?;
        let own_pages = u64::from(header.overflow) + 1;
        if header.flags == FREELIST && header.id == page {
            return Ok((None, own_pages));
        }
        Ok(match self.node(page, &mut PageBuffer::default(), &|| 0)? {
            Node::Branch(_) => (None, own_pages),
            Node::Leaf(leaf) => (Some(leaf), own_pages),
        })
    }
}

fn no_header() -> FaultKind {
    let (what, needed_bytes) = ("page of the file", HEADER_BYTES as u64);
    FaultKind::Short { what, needed_bytes, found_bytes: 0 }
}

impl Tree for &Pages {
    type Child = Root;
    type Leaf = Leaf;
    type Branch = Branch;

    const BRANCH_KEYS: BranchKeys = BranchKeys::Lowest;
    const OVERFLOW_PAGES: u64 = 4;

    fn child(branch: &Branch, n: usize) -> Option<Root> {
        branch.child(n).map(Root::Page)
    }

    fn read(
        &self,
        child: &Root,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<Node, StoreError> {
        match child {
            Root::Page(page) => self.node(*page, buffer, needed_bytes),
            Root::Inline(bytes, offset) => {
                let leaf = Leaf::inline(bytes.clone(), *offset);
                leaf.map(Node::Leaf).map_err(|kind| self.fault(child, kind).into())
            }
        }
    }

    fn extent(&self, child: &Root) -> (u64, u64) {
        match child {
            Root::Page(page) => (page.0.saturating_mul(self.page_bytes()), self.page_bytes()),
            Root::Inline(bytes, offset) => (*offset, bytes.len() as u64),
        }
    }

    fn fault(&self, child: &Root, kind: FaultKind) -> Finding {
        let (offset, len) = self.extent(child);
        Finding::new(Code::DAMAGED_DATABASE, kind).at(self.place(offset, len))
    }
}
