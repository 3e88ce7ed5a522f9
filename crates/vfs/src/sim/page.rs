//! File contents as 4096-byte pages. Pages are immutable, so copies of a disk can share them.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use xxhash_rust::xxh3::xxh3_128;

/// The system writes whole pages to the disk.
pub(super) const PAGE_BYTES: usize = 4096;
/// A power cut may tear a page between sectors.
pub(super) const SECTOR_BYTES: usize = 512;

/// A zero-based page number within a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct PageNo(pub(super) u64);

impl PageNo {
    /// The page that holds the byte at `offset_bytes`.
    pub(super) fn holding(offset_bytes: u64) -> PageNo {
        PageNo(offset_bytes / PAGE_BYTES as u64)
    }

    pub(super) fn start_bytes(self) -> u64 {
        self.0.saturating_mul(PAGE_BYTES as u64)
    }

    pub(super) fn end_bytes(self) -> u64 {
        self.start_bytes().saturating_add(PAGE_BYTES as u64)
    }

    /// How many bytes of this page precede the file offset `offset_bytes`.
    pub(super) fn bytes_before(self, offset_bytes: u64) -> usize {
        let inside = offset_bytes.saturating_sub(self.start_bytes());
        usize::try_from(inside).unwrap_or(PAGE_BYTES).min(PAGE_BYTES)
    }
}

/// The immutable content of one page.
pub(super) struct PageData {
    bytes: [u8; PAGE_BYTES],
    digest: OnceLock<u128>,
}

pub(super) type Page = Arc<PageData>;

static ZERO: LazyLock<Page> = LazyLock::new(|| page_of([0; PAGE_BYTES]));

pub(super) fn zero_page() -> Page {
    Arc::clone(&ZERO)
}

pub(super) fn page_of(bytes: [u8; PAGE_BYTES]) -> Page {
    Arc::new(PageData { bytes, digest: OnceLock::new() })
}

impl PageData {
    pub(super) fn bytes(&self) -> &[u8; PAGE_BYTES] {
        &self.bytes
    }

    /// Equal pages have equal digests.
    pub(super) fn digest(&self) -> u128 {
        *self.digest.get_or_init(|| xxh3_128(&self.bytes))
    }

    pub(super) fn is_zero(&self) -> bool {
        self.digest() == ZERO.digest()
    }
}

/// A page with the first `front_bytes` bytes of `front`, and the rest from `back`.
pub(super) fn joined(front: &Page, back: &Page, front_bytes: usize) -> Page {
    if front_bytes >= PAGE_BYTES || Arc::ptr_eq(front, back) {
        return Arc::clone(front);
    }
    let mut bytes = *back.bytes();
    bytes[..front_bytes].copy_from_slice(&front.bytes()[..front_bytes]);
    page_of(bytes)
}

/// The first `kept` bytes of a page, with zeros after them.
pub(super) fn masked(page: &Page, kept: usize) -> Page {
    match page.bytes().get(kept..) {
        Some(tail) if tail.iter().any(|byte| *byte != 0) => joined(page, &ZERO, kept),
        _ => Arc::clone(page),
    }
}

/// A file's pages, keyed by page number. Missing pages read as zeros.
#[derive(Clone, Default)]
pub(super) struct PageMap(BTreeMap<PageNo, Page>);

impl PageMap {
    pub(super) fn get_or_zero(&self, no: PageNo) -> Page {
        self.0.get(&no).map_or_else(zero_page, Arc::clone)
    }

    pub(super) fn put(&mut self, no: PageNo, page: Page) {
        self.0.insert(no, page);
    }

    /// Truncates the pages to `size_bytes` bytes.
    pub(super) fn cut(&mut self, size_bytes: u64) {
        self.0.retain(|no, _| no.start_bytes() < size_bytes);
        if let Some((no, page)) = self.0.iter_mut().next_back() {
            *page = masked(page, no.bytes_before(size_bytes));
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (PageNo, &Page)> {
        self.0.iter().map(|(no, page)| (*no, page))
    }
}

/// The content of a file. In the last page, all bytes after `size_bytes` are zeros.
#[derive(Clone, Default)]
pub(super) struct Content {
    pub(super) size_bytes: u64,
    pub(super) pages: PageMap,
}

impl Content {
    /// Copies from `offset` into `buf`, and returns the number of bytes copied. A short read
    /// happens only at the end of the file.
    pub(super) fn read(&self, offset: u64, buf: &mut [u8]) -> usize {
        let left = self.size_bytes.saturating_sub(offset);
        let len = usize::try_from(left).unwrap_or(usize::MAX).min(buf.len());
        let mut done = 0;
        while let Some(rest) = buf.get_mut(done..len).filter(|rest| !rest.is_empty()) {
            let at = offset + done as u64;
            let no = PageNo::holding(at);
            let start = no.bytes_before(at);
            let len = rest.len().min(PAGE_BYTES - start);
            match self.pages.0.get(&no) {
                Some(page) => rest[..len].copy_from_slice(&page.bytes()[start..start + len]),
                None => rest[..len].fill(0),
            }
            done += len;
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(byte: u8) -> Page {
        page_of([byte; PAGE_BYTES])
    }

    #[test]
    fn a_truncated_file_is_filled_with_zeros_when_it_grows_again() {
        let mut content = Content { size_bytes: 3 * 4096, pages: PageMap::default() };
        for no in 0..3 {
            content.pages.put(PageNo(no), filled(7));
        }
        content.pages.cut(5000);
        content.size_bytes = 9000;
        assert_eq!(content.pages.iter().count(), 2);
        let mut read = vec![1; 10_000];
        assert_eq!(content.read(0, &mut read), 9000);
        assert!(read[..5000].iter().all(|byte| *byte == 7));
        assert!(read[5000..9000].iter().all(|byte| *byte == 0));
        assert_eq!(content.read(9000, &mut read), 0);
        assert_eq!(content.read(u64::MAX, &mut read), 0);
        let page = content.pages.get_or_zero(PageNo(0));
        assert!(Arc::ptr_eq(&masked(&page, 4096), &page), "a whole page is shared, not copied");
    }
}
