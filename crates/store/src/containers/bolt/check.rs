//! Checks all pages of a commit in a BoltDB file. Each page must have exactly one use: it is a meta
//! page, belongs to a bucket, stores the freelist, or is listed as free. The work is bounded by the
//! number of pages.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::containers::bolt::bucket::Bucket;
use crate::containers::bolt::format::{BRANCH, FIRST_PAGE, LEAF, Meta, PageId};
use crate::containers::bolt::freelist::{Freelist, NUMBER_BYTES, read_freelist};
use crate::containers::bolt::page::{ELEMENT_FLAG, Leaf, is_no_tree_page};
use crate::containers::bolt::page_reader::{Pages, Root, Visit, Walk};
use crate::containers::btree::{PageBuffer, PageSet};
use raftlog_model::{Code, FaultKind, Finding, Severity};

/// Maximum number of faults that are reported individually.
const FAULTS_MAX: usize = 1 << 16;

const FREE_COUNT: &str = "number of pages in the freelist";

/// Whether `facts` are about damage that changes nothing that bbolt reads: it tests only the lowest bit
/// of an element's flags, and a page that its freelist has lost merely stays unused.
pub(crate) fn is_overlooked(facts: &FaultKind) -> bool {
    matches!(facts, FaultKind::Field { what: ELEMENT_FLAG | FREE_COUNT, .. })
}

/// Whether every release of bbolt crashes at `fault` when it opens the file. Only without a freelist does
/// it walk the trees (`freepages` in `db.go`). It never checks the bounds of an element, and checks page
/// numbers and the order of keys only from 1.3.7 on.
pub(crate) fn stops_opening(pages: &Pages, meta: &Meta, fault: &Finding) -> bool {
    let Some(place) = fault.place.as_ref().filter(|_| meta.freelist.is_none()) else {
        return false;
    };
    match &fault.facts {
        FaultKind::Cycle { .. } => true,
        FaultKind::Short { .. } => place.offset_bytes >= pages.size_bytes(),
        // Early releases accept further flags beside these.
        kind if is_no_tree_page(kind) => pages
            .header(PageId(place.offset_bytes / pages.page_bytes()))
            .is_ok_and(|header| header.flags & (BRANCH | LEAF) == 0),
        _ => false,
    }
}

/// Result of checking a commit.
#[derive(Default)]
pub struct Survey {
    /// The faults, in the order in which they were found.
    pub faults: Vec<Finding>,
    /// Number of faults that are not in `faults`, because there are too many.
    pub unreported_faults: u64,
    /// Number of branch pages.
    pub branches: u64,
    /// Number of leaf pages. The leaves of inline buckets do not count.
    pub leaves: u64,
    /// Number of overflow pages of large branches and leaves.
    pub overflow_pages: u64,
    /// Number of buckets, including nested ones.
    pub buckets: u64,
    /// Number of inline buckets, which are stored in a value and have no page of their own.
    pub inline_buckets: u64,
    /// Number of elements that are not buckets.
    pub elements: u64,
    /// Number of free pages; `None` in a file without a freelist.
    pub free_pages: Option<u64>,
    /// Number of pages in use, including the freelist and the meta pages.
    pub reached_pages: u64,
    /// Number of bytes in use in the pages that were read.
    pub used_bytes: u64,
}

/// Callback for each sound leaf, with the name of its bucket. The leaves of a bucket come in key
/// order. The name is empty for the root bucket, and for nested buckets.
pub type LeafVisitor<'l> = dyn FnMut(&[u8], &Leaf) + 'l;

/// The fault for a file that ends before `end_bytes`, the end of its pages in use.
pub(crate) fn truncation_fault(pages: &Pages, end_bytes: u64) -> Finding {
    let size_bytes = pages.size_bytes();
    // A rounded size could hide a small difference.
    let (unit, name) = [(1_u64 << 20, "MiB"), (1 << 10, "KiB")]
        .into_iter()
        .find(|(unit, _)| size_bytes.is_multiple_of(*unit) && end_bytes.is_multiple_of(*unit))
        .unwrap_or((1, "bytes"));
    let (size, end) = (size_bytes / unit, end_bytes / unit);
    let message = format!("the file is truncated: {size} {name} of {end} {name}");
    let (expected, found) = (format!("at most {size_bytes}"), Some(end_bytes.to_string()));
    Finding::expecting(Code::DAMAGED_DATABASE, message, expected, found)
        .at(pages.place(0, size_bytes))
}

/// Checks everything that a commit uses. `progress` receives the number of bytes checked so far. If
/// it returns `Break`, the check stops, and the result is `None`.
pub fn survey(
    pages: &Pages,
    meta: &Meta,
    each_leaf: &mut LeafVisitor<'_>,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<Survey>, StoreError> {
    let (reached, found) = (PageSet::default(), Survey::default());
    let mut surveyor = Surveyor { pages, reached, found, each_leaf, progress };
    let (value, limit) = (meta.end.0.saturating_mul(meta.page_bytes), pages.size_bytes());
    if value > limit {
        surveyor.add(truncation_fault(pages, value));
    }
    if surveyor.check_trees(meta.root)?.is_break() {
        return Ok(None);
    }
    if let Some(page) = meta.freelist {
        surveyor.check_freelist(page)?;
    }
    // The cut is the first fault. Without another error, it has taken only bytes that nothing uses.
    if value > limit
        && let Some((cut, others)) = surveyor.found.faults.split_first_mut()
        && others.iter().all(|fault| fault.severity < Severity::Error)
        && surveyor.found.unreported_faults == 0
    {
        cut.severity = Severity::Warning;
    }
    surveyor.found.reached_pages = surveyor.reached.len().saturating_add(FIRST_PAGE.0);
    Ok(Some(surveyor.found))
}

/// State of a running [`survey`].
struct Surveyor<'a> {
    pages: &'a Pages,
    /// The pages in use that were found so far.
    reached: PageSet,
    found: Survey,
    each_leaf: &'a mut LeafVisitor<'a>,
    progress: &'a mut dyn FnMut(u64) -> ControlFlow<()>,
}

impl Surveyor<'_> {
    fn add(&mut self, fault: Finding) {
        if self.found.faults.len() < FAULTS_MAX {
            self.found.faults.push(fault);
        } else {
            self.found.unreported_faults += 1;
        }
    }

    /// Checks the tree of buckets, and every bucket in it.
    fn check_trees(&mut self, root: PageId) -> Result<ControlFlow<()>, StoreError> {
        let mut unvisited = vec![Bucket { name: Vec::new(), root: Root::Page(root) }];
        let (mut is_root, mut buffer) = (true, PageBuffer::default());
        while let Some(Bucket { name, root }) = unvisited.pop() {
            let mut walk = Walk::new(self.pages, root).with_buffer(buffer);
            while let Some(visit) = walk.step() {
                match visit? {
                    Visit::Branch(branch) => {
                        self.found.branches += 1;
                        if !self.mark_used(branch.page, branch.extent_bytes, branch.used_bytes()) {
                            walk.skip_below();
                        }
                    }
                    Visit::Leaf(leaf) => {
                        if self.count_leaf(&leaf) {
                            (self.each_leaf)(&name, &leaf);
                            self.count_elements(&leaf, is_root, &mut unvisited);
                        }
                    }
                    Visit::Damaged(damaged) => {
                        self.add(*damaged.fault);
                        // A branch refers to this page, so it is in use although it is damaged.
                        if let Root::Page(page) = damaged.child
                            && page < self.pages.end()
                        {
                            self.reached.add(page.0);
                        }
                    }
                }
                if (self.progress)(self.found.used_bytes).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            (is_root, buffer) = (false, walk.into_buffer());
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Marks a page and its overflow pages as used. Returns `false` if any was already marked.
    fn mark_used(&mut self, page: PageId, extent_bytes: u64, used_bytes: u64) -> bool {
        self.found.used_bytes = self.found.used_bytes.saturating_add(used_bytes);
        let own_pages = extent_bytes.div_ceil(self.pages.page_bytes()).max(1);
        self.found.overflow_pages += own_pages - 1;
        let Some(twice) = self.reached.add_run(page.0, own_pages) else { return true };
        let kind = FaultKind::Cycle { what: "buckets", page: twice };
        self.add(self.pages.page_fault(PageId(twice), kind));
        false
    }

    /// Counts a leaf. Returns `false` if any of its pages was already marked as used.
    fn count_leaf(&mut self, leaf: &Leaf) -> bool {
        if let Some(n) = leaf.first_gap {
            let found = format!("a page has an unexpected gap before element {n}");
            let place = self.pages.place(leaf.offset_bytes, leaf.used_bytes());
            let fault = Finding::new(Code::DAMAGED_DATABASE, FaultKind::Note { found }).at(place);
            self.add(fault.as_severity(Severity::Warning));
        }
        if let Some(kind) = leaf.unread_damage() {
            let place = self.pages.place(leaf.offset_bytes, leaf.extent_bytes);
            self.add(
                Finding::new(Code::DAMAGED_DATABASE, kind).at(place).as_severity(Severity::Warning),
            );
        }
        let Some(page) = leaf.page else { return true };
        self.found.leaves += 1;
        self.mark_used(page, leaf.extent_bytes, leaf.used_bytes())
    }

    /// Counts the elements of a leaf, and adds its buckets to `unvisited`.
    fn count_elements(&mut self, leaf: &Leaf, is_root: bool, unvisited: &mut Vec<Bucket>) {
        for element in leaf.elements() {
            if element.is_bucket {
                self.found.buckets += 1;
            } else {
                self.found.elements += 1;
                // A plain value in the root bucket is a fault, which `read_top_level` returns
                // below.
                if !is_root {
                    continue;
                }
            }
            match Bucket::read_top_level(self.pages, leaf, &element) {
                Ok(bucket) => {
                    self.found.inline_buckets += u64::from(matches!(bucket.root, Root::Inline(..)));
                    // The caller needs names only for top-level buckets.
                    let name = if is_root { bucket.name } else { Vec::new() };
                    unvisited.push(Bucket { name, ..bucket });
                }
                Err(fault) => self.add(fault),
            }
        }
    }

    fn check_freelist(&mut self, page: PageId) -> Result<(), StoreError> {
        let list = match read_freelist(self.pages, page) {
            Ok(list) => list,
            Err(StoreError::Fault(fault)) => {
                self.add(*fault);
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        if !self.mark_used(page, list.extent.1, list.count * NUMBER_BYTES) {
            return Ok(());
        }
        // `mark_used` added the freelist's overflow pages, but `overflow_pages` counts only those
        // of branches and leaves.
        self.found.overflow_pages -= list.extent.1.div_ceil(self.pages.page_bytes()) - 1;
        self.found.free_pages = Some(list.count);
        let mut free = PageSet::default();
        let (pages, reached) = (self.pages, std::mem::take(&mut self.reached));
        list.collect(pages, &reached, &mut free, &mut |fault| self.add(fault))?;
        self.reached = reached;
        self.report_lost_pages((page, &list), &free);
        Ok(())
    }

    /// Reports pages that are neither in use nor free. Either they have leaked, or a damaged page
    /// referred to them.
    fn report_lost_pages(&mut self, (page, list): (PageId, &Freelist), free: &PageSet) {
        let end = self.pages.end().0;
        let all = end.saturating_sub(FIRST_PAGE.0);
        let known = self.reached.len() + free.len();
        let is_lost = |page: &u64| !self.reached.contains(*page) && !free.contains(*page);
        if known < all
            && let Some(first) = (FIRST_PAGE.0..end).find(is_lost)
        {
            let count = all - known;
            let is_free = |page: &u64| (FIRST_PAGE.0..end).contains(page) && is_lost(page);
            let fault = if list.goes_on_with(self.pages, count, is_free) {
                let [expected, found] = [list.count + count, list.count].map(|it| it.to_string());
                self.pages.page_fault(page, FaultKind::Field { what: FREE_COUNT, expected, found })
            } else {
                let found = format!(
                    "pages that are neither in use nor free: {count}, the first is page \
                        {first}"
                );
                self.pages.page_fault(PageId(first), FaultKind::Note { found })
            };
            self.add(fault.as_severity(Severity::Warning));
        }
    }
}
