//! Works out how large a file gets when bbolt copies rows into it in order. It follows `splitIndex` and
//! `spill` in bbolt's `node.go`, and `grow` in `db.go`.

use crate::containers::bolt::format::{BUCKET_BYTES, ELEMENT_BYTES, HEADER_BYTES};

const HEADER: u64 = HEADER_BYTES as u64;
const ELEMENT: u64 = ELEMENT_BYTES as u64;
/// bbolt leaves no fewer rows in a leaf, however large they are.
const LEAF_ROWS_MIN: u64 = 2;
/// A new file has two meta pages, a freelist and an empty root bucket.
const NEW_FILE_PAGES: u64 = 4;
/// A file doubles until it has this size, and then grows by as much.
const GROWTH_BYTES: u64 = 16 << 20;

/// Counts the pages of a copy, bucket by bucket.
pub struct Forecast {
    page_bytes: u64,
    /// A page is filled up to this size.
    fill_bytes: u64,
    pages: u64,
    root_bytes: u64,
    bucket: Tree,
}

/// The bucket that is being copied.
#[derive(Default)]
struct Tree {
    leaves: u64,
    /// The size of the elements that refer to the leaves.
    branch_bytes: u64,
    last_leaf_rows: u64,
    last_leaf_bytes: u64,
}

impl Forecast {
    pub fn new(page_bytes: u64, fill_percent: u64) -> Forecast {
        Forecast {
            page_bytes,
            fill_bytes: page_bytes * fill_percent / 100,
            pages: NEW_FILE_PAGES,
            root_bytes: 0,
            bucket: Tree::default(),
        }
    }

    fn pages_for(&self, bytes: u64) -> u64 {
        (HEADER + bytes).div_ceil(self.page_bytes)
    }

    pub fn add_row(&mut self, key: &[u8], value: &[u8]) {
        let bytes = ELEMENT + (key.len() + value.len()) as u64;
        let fits = HEADER + self.bucket.last_leaf_bytes + bytes <= self.fill_bytes;
        if !fits && self.bucket.last_leaf_rows >= LEAF_ROWS_MIN {
            self.pages += self.pages_for(self.bucket.last_leaf_bytes);
            (self.bucket.last_leaf_rows, self.bucket.last_leaf_bytes) = (0, 0);
        }
        if self.bucket.last_leaf_rows == 0 {
            self.bucket.leaves += 1;
            self.bucket.branch_bytes += ELEMENT + key.len() as u64;
        }
        self.bucket.last_leaf_rows += 1;
        self.bucket.last_leaf_bytes += bytes;
    }

    pub fn end_bucket(&mut self, name: &[u8]) {
        let tree = std::mem::take(&mut self.bucket);
        self.root_bytes += ELEMENT + (name.len() + BUCKET_BYTES) as u64;
        let is_inline = tree.leaves <= 1 && HEADER + tree.last_leaf_bytes <= self.page_bytes / 4;
        if is_inline {
            self.root_bytes += HEADER + tree.last_leaf_bytes;
            return;
        }
        self.pages += self.pages_for(tree.last_leaf_bytes);
        let element_bytes = tree.branch_bytes / tree.leaves;
        let children = ((self.fill_bytes - HEADER) / element_bytes).max(2);
        let mut level = tree.leaves;
        while level > 1 {
            level = level.div_ceil(children);
            self.pages += level;
        }
    }

    /// The size of the copy up to its last page.
    pub fn size_bytes(&self) -> u64 {
        (self.pages + self.pages_for(self.root_bytes)).saturating_mul(self.page_bytes)
    }

    /// The most that the file takes, with the room that bbolt adds ahead.
    pub fn file_bytes(&self) -> u64 {
        match self.size_bytes().saturating_add(self.page_bytes) {
            small @ ..=GROWTH_BYTES => small.next_power_of_two(),
            large => large.saturating_add(GROWTH_BYTES),
        }
    }
}
