//! Reads and writes BoltDB files. This module knows nothing about Raft.
//!
//! A BoltDB file consists of pages. Each bucket is a tree of pages: a leaf has keys and values
//! (elements), and a branch refers to the pages below it. The buckets themselves are elements of
//! another tree, the root bucket. Each commit writes a meta page, which points to the root bucket.
//! The freelist lists the pages that no tree uses.
//!
//! `format` defines the on-disk layout, `metas` chooses the commit to read, `page` checks one page,
//! `page_reader` walks trees, `bucket` lists the buckets, `check` checks all pages of a commit, and
//! `write` writes compact files. Reading needs memory for one branch per tree level and one leaf
//! buffer, regardless of the file size.

mod bucket;
mod check;
mod forecast;
mod format;
mod freelist;
mod links;
mod metas;
mod page;
mod page_reader;
mod skim;
mod write;

pub use bucket::{Bucket, buckets, buckets_including};
pub use check::{Survey, survey};
pub(crate) use check::{is_overlooked, stops_opening, truncation_fault};
pub(crate) use forecast::Forecast;
pub use format::{ELEMENT_BYTES, HEADER_BYTES, LEAF, PageId};
pub(crate) use freelist::is_no_freelist;
pub use freelist::read_freelist;
pub(crate) use links::BoltLinks;
pub use metas::{
    Metas, SlotState, has_pages, is_little_endian, likely_page_bytes, mend_metas, read_metas,
};
pub use page::{Element, Leaf};
pub(crate) use page::{hides_elements, is_no_tree_page};
pub use page_reader::{Damaged, Pages, Root, Visit, Walk};
pub use skim::{Row, Skim};
pub use write::{BucketValue, NEW_FILE_TRANSACTION_ID, PAGE_BYTES_USUAL, Writer, key_length_error};

#[cfg(test)]
mod tests;
