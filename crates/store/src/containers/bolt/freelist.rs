//! Reads the freelist of a BoltDB file: the pages that no bucket uses and that later commits may
//! overwrite.

use crate::api::StoreError;
use crate::containers::bolt::format::{COUNT_FOLLOWS, FIRST_PAGE, FREELIST, HEADER_BYTES, PageId};
use crate::containers::bolt::page_reader::Pages;
use crate::containers::btree::PageSet;
use raftlog_model::bytes::u64_at;
use raftlog_model::{Code, FaultKind, Finding};

/// How many page numbers are read at once.
const IDS_PER_READ: u64 = 8 * 1024;
/// Length of a page number in bytes.
pub const NUMBER_BYTES: u64 = 8;

/// Names a `part` of the freelist, for a reader who does not know what a freelist is.
macro_rules! damaged {
    ($part:literal) => {
        concat!("the freelist, which lists the file's unused pages, is damaged: ", $part)
    };
}

/// The field that says that a page is a freelist.
const PAGE_TYPE: &str = damaged!("its page type");

/// Whether `facts` say that the freelist's page holds something else. bbolt then panics when it opens the file.
pub(crate) fn is_no_freelist(facts: &FaultKind) -> bool {
    matches!(facts, FaultKind::Field { what: PAGE_TYPE, .. })
}

/// A freelist with a sound header and count.
pub struct Freelist {
    /// Offset and length of the pages that contain the list.
    pub extent: (u64, u64),
    /// Number of pages in the list.
    pub count: u64,
    /// Offset of the first page number.
    start: u64,
}

/// Reads the header of the freelist at `page`. Returns the fault R119 (damaged database file) if
/// the page is not a freelist or is too short for its count.
pub fn read_freelist(pages: &Pages, page: PageId) -> Result<Freelist, StoreError> {
    let header = pages.header(page)?;
    let fault = |kind| StoreError::from(pages.page_fault(page, kind));
    let field = |what, expected, found| Err(fault(FaultKind::Field { what, expected, found }));
    if header.flags != FREELIST {
        let (expected, found) = (format!("{FREELIST:#x}"), format!("{:#x}", header.flags));
        return field(PAGE_TYPE, expected, found);
    }
    if header.id != page {
        let (expected, found) = (page.to_string(), header.id.to_string());
        return field(damaged!("its page number"), expected, found);
    }
    let extent = pages.locate_present(page, header.overflow).map_err(fault)?;
    let mut start = extent.0.saturating_add(HEADER_BYTES as u64);
    let mut count = u64::from(header.count);
    if header.count == COUNT_FOLLOWS {
        count = u64_at(&pages.read(start, NUMBER_BYTES)?, 0).unwrap_or_default();
        start = start.saturating_add(NUMBER_BYTES);
    }
    let limit = (extent.0 + extent.1).saturating_sub(start) / NUMBER_BYTES;
    if count > limit {
        let what = damaged!("its length");
        return Err(fault(FaultKind::Bounds { what, value: count, limit }));
    }
    Ok(Freelist { extent, count, start })
}

impl Freelist {
    /// Whether the numbers of `count` different pages that are `lost` follow the end of the list.
    pub(super) fn goes_on_with(
        &self,
        pages: &Pages,
        count: u64,
        lost: impl Fn(&u64) -> bool,
    ) -> bool {
        let at = self.start.saturating_add(self.count * NUMBER_BYTES);
        let bytes = pages.read(at, count.min(IDS_PER_READ) * NUMBER_BYTES).unwrap_or_default();
        let numbers: Vec<u64> =
            bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        numbers.len() as u64 == count
            && numbers.is_sorted_by(|a, b| a < b)
            && numbers.iter().all(lost)
    }

    /// Adds every listed page to `free`. `reached` contains the pages in use. Calls `report` with a
    /// fault for each number that is out of range, and for each page that is listed twice or is in
    /// use.
    pub fn collect(
        &self,
        pages: &Pages,
        reached: &PageSet,
        free: &mut PageSet,
        report: &mut dyn FnMut(Finding),
    ) -> Result<(), StoreError> {
        for first in (0..self.count).step_by(usize::try_from(IDS_PER_READ).unwrap_or(usize::MAX)) {
            let at = self.start.saturating_add(first * NUMBER_BYTES);
            let numbers = (self.count - first).min(IDS_PER_READ);
            let bytes = pages.read(at, numbers * NUMBER_BYTES)?;
            for (n, number) in bytes.as_chunks().0.iter().enumerate() {
                let page = PageId(u64::from_le_bytes(*number));
                let field = |expected, found| FaultKind::Field {
                    what: damaged!("a page that it lists"),
                    expected,
                    found,
                };
                let kind = if pages.is_cut_off(page) && !reached.contains(page.0) {
                    // bbolt writes a free page before it reads it.
                    continue;
                } else if page < FIRST_PAGE || page >= pages.end() {
                    let expected = format!("{FIRST_PAGE} or more, below {}", pages.end());
                    field(expected, page.to_string())
                } else if !free.add(page.0) {
                    FaultKind::Cycle { what: damaged!("its entries"), page: page.0 }
                } else if reached.contains(page.0) {
                    let expected = "a page that is not in use".to_owned();
                    field(expected, format!("{page}, which is in use"))
                } else {
                    continue;
                };
                let place = pages.place(at + n as u64 * NUMBER_BYTES, NUMBER_BYTES);
                report(Finding::new(Code::DAMAGED_DATABASE, kind).at(place));
            }
        }
        Ok(())
    }
}
