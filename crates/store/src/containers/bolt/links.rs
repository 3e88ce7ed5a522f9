//! How the pages of a BoltDB file refer to each other, for a copy beside its server.

use std::io;

use xxhash_rust::xxh3::xxh3_64;

use crate::containers::bolt::format::{FREELIST, HEADER_BYTES, Meta, PageHeader, PageId};
use crate::containers::bolt::page::{Node, check_header, check_page};
use crate::containers::btree::{Keys, Linked};
use raftlog_model::bytes::u64_at;
use raftlog_vfs::VfsFile;

/// A BoltDB file with pages of this size.
pub(crate) struct BoltLinks(pub u64);

impl BoltLinks {
    /// Reads the page size in the first meta. It never changes, so the checksum need not match.
    pub(crate) fn of(head: &[u8]) -> Option<BoltLinks> {
        let (_, page_bytes) = Meta::read_unverified(head.get(HEADER_BYTES..)?)?;
        (1 << 10..=1 << 16).contains(&page_bytes).then_some(BoltLinks(page_bytes))
    }
}

impl Linked for BoltLinks {
    /// A page, and the hash of the key that leads to it, which changes when the page is reused.
    type Link = (PageId, u64);

    const HAS_CHECKSUMS: bool = false;

    fn roots(&self, head: &[u8]) -> Vec<Self::Link> {
        let pages = head.chunks(usize::try_from(self.0).unwrap_or(usize::MAX));
        let metas = pages.filter_map(|page| Meta::read(page.get(HEADER_BYTES..)?).ok());
        let Some(meta) = metas.max_by_key(|meta| meta.transaction) else { return Vec::new() };
        let roots = meta.freelist.into_iter().chain([meta.root]);
        roots.map(|page| (page, meta.transaction)).collect()
    }

    fn extent(&self, file: &dyn VfsFile, (page, _): &Self::Link) -> io::Result<(u64, u64)> {
        let (offset, mut bytes) = (page.0.saturating_mul(self.0).min(1 << 62), [0; HEADER_BYTES]);
        file.read_at(offset, &mut bytes)?;
        let header = PageHeader::read(&bytes).filter(|header| header.id == *page);
        Ok((offset, (1 + header.map_or(0, |header| u64::from(header.overflow))) * self.0))
    }

    fn links(&self, (id, _): &Self::Link, page: &[u8]) -> Option<Vec<Self::Link>> {
        let header = PageHeader::read(page)?;
        if header.flags == FREELIST && header.id == *id {
            return Some(Vec::new());
        }
        check_header(&header, *id).ok()?;
        Some(match check_page(page.into(), &header, (0, page.len() as u64)).ok()? {
            Node::Branch(branch) => (0..branch.key_count())
                .filter_map(|n| Some((branch.child(n)?, xxh3_64(branch.key(n)))))
                .collect(),
            // A bucket with the root 0 lies in the leaf itself.
            Node::Leaf(leaf) => (leaf.elements().filter(|element| element.is_bucket))
                .filter_map(|bucket| {
                    let root = u64_at(leaf.slice(&bucket.value), 0).filter(|root| *root != 0)?;
                    Some((PageId(root), xxh3_64(leaf.slice(&bucket.key))))
                })
                .collect(),
        })
    }
}
