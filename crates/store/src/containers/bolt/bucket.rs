//! Reads the buckets of a BoltDB file. A bucket is a named tree of keys and values. Its name and
//! its root page are stored in a leaf element of another tree, the root bucket.

use crate::api::StoreError;
use crate::containers::bolt::format::{BUCKET_BYTES, PageId};
use crate::containers::bolt::page::{Element, Leaf};
use crate::containers::bolt::page_reader::{Pages, Root, Visit, Walk};
use raftlog_model::bytes::u64_at;
use raftlog_model::{Code, FaultKind, Finding};

/// Maximum number of buckets that are listed. Programs with a Raft log have only a few.
const BUCKETS_MAX: usize = 4096;

/// A bucket.
#[derive(Clone, Debug)]
pub struct Bucket {
    /// The bucket's name.
    pub name: Vec<u8>,
    /// The root of the bucket's tree.
    pub root: Root,
}

impl Bucket {
    /// Reads the bucket stored in an element of `leaf`. Fails with R119 (damaged database file).
    #[allow(clippy::result_large_err, reason = "a file has few buckets")]
    pub fn read(pages: &Pages, leaf: &Leaf, element: &Element) -> Result<Bucket, Finding> {
        let (value, place) = (leaf.slice(&element.value), pages.value_place(leaf, element));
        let offset = place.offset_bytes;
        let fault = |kind| Finding::new(Code::DAMAGED_DATABASE, kind).at(place);
        let Some(root) = u64_at(value, 0).filter(|_| value.len() >= BUCKET_BYTES) else {
            let (needed_bytes, found_bytes) = (BUCKET_BYTES as u64, value.len() as u64);
            let what = "value of a bucket";
            return Err(fault(FaultKind::Short { what, needed_bytes, found_bytes }));
        };
        let name = leaf.slice(&element.key).to_vec();
        if root == 0 {
            // A small bucket has no page of its own: its only leaf is stored inline in the value.
            let inline = leaf.shared(element.value.start + BUCKET_BYTES..element.value.end);
            let offset = offset.saturating_add(BUCKET_BYTES as u64);
            return Ok(Bucket { name, root: Root::Inline(inline, offset) });
        }
        if value.len() != BUCKET_BYTES {
            return Err(fault(FaultKind::Field {
                what: "value of a non-inline bucket",
                expected: format!("{BUCKET_BYTES} bytes"),
                found: format!("{} bytes", value.len()),
            }));
        }
        Ok(Bucket { name, root: Root::Page(PageId(root)) })
    }

    /// Like [`Bucket::read`], but for an element of the root bucket, which contains only buckets.
    #[allow(clippy::result_large_err, reason = "a file has few buckets")]
    pub fn read_top_level(
        pages: &Pages,
        leaf: &Leaf,
        element: &Element,
    ) -> Result<Bucket, Finding> {
        if element.is_bucket {
            return Bucket::read(pages, leaf, element);
        }
        let kind = FaultKind::Field {
            what: "element of the root bucket",
            expected: "a bucket".to_owned(),
            found: "a plain value".to_owned(),
        };
        Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(pages.value_place(leaf, element)))
    }
}

/// Reads the tree of the root bucket, which starts at `root`. Returns its buckets sorted by name,
/// up to `BUCKETS_MAX`, and a fault for each bucket or page that cannot be read.
pub fn buckets(pages: &Pages, root: Root) -> Result<(Vec<Bucket>, Vec<Finding>), StoreError> {
    buckets_including(pages, root, &[])
}

/// Like [`buckets`], but lists the `wanted` buckets even if they come after the limit.
pub fn buckets_including(
    pages: &Pages,
    root: Root,
    wanted: &[&[u8]],
) -> Result<(Vec<Bucket>, Vec<Finding>), StoreError> {
    let (mut found, mut faults) = (Vec::new(), Vec::new());
    let mut missing = wanted.to_vec();
    let mut walk = Walk::new(pages, root);
    while let Some(visit) = walk.step() {
        match visit? {
            Visit::Branch(_) => {}
            Visit::Leaf(leaf) => {
                for element in leaf.elements() {
                    let is_full = found.len() >= BUCKETS_MAX;
                    if is_full && missing.is_empty() || faults.len() >= BUCKETS_MAX {
                        return Ok((found, faults));
                    }
                    match Bucket::read_top_level(pages, &leaf, &element) {
                        Ok(bucket) if is_full && !missing.contains(&&*bucket.name) => {}
                        Ok(bucket) => {
                            missing.retain(|name| *name != bucket.name);
                            found.push(bucket);
                        }
                        Err(fault) => faults.push(fault),
                    }
                }
            }
            Visit::Damaged(damaged) => faults.push(*damaged.fault),
        }
    }
    Ok((found, faults))
}
