//! Walks a bucket without reading all of its long values.

use crate::api::StoreError;
use crate::containers::bolt::format::{LEAF, PageHeader};
use crate::containers::bolt::page::{Branch, Leaf, element_places};
use crate::containers::bolt::page_reader::{Pages, Root};
use crate::containers::btree::{self, BranchKeys, Keys, Node, PageBuffer, Tree};
use raftlog_model::{FaultKind, Finding};

/// So much of a long value is read.
const HEAD_BYTES: u64 = 512;
/// A leaf is read in parts only if its elements are this long on average, because each part takes a system call.
const ELEMENT_BYTES_MIN: u64 = 6 << 10;

/// The pages of a file, for a [`btree::Walk`].
pub struct Skim<'p>(pub &'p Pages);

/// An element of a leaf.
pub struct Row<'l> {
    pub key: &'l [u8],
    /// The value, or its beginning.
    pub head: &'l [u8],
    /// Where the value is in the file.
    pub offset_bytes: u64,
    pub len_bytes: u64,
}

/// A leaf, or the beginnings of its elements.
pub enum Skimmed {
    Whole(Leaf),
    Heads(Vec<Head>),
}

pub struct Head {
    /// The key, and the beginning of the value.
    bytes: Vec<u8>,
    key_bytes: usize,
    value_at: u64,
    value_bytes: u64,
}

impl Skimmed {
    #[inline]
    pub fn row(&self, n: usize) -> Option<Row<'_>> {
        match self {
            Skimmed::Whole(leaf) => {
                let element = leaf.element(n)?;
                Some(Row {
                    key: leaf.slice(&element.key),
                    head: leaf.slice(&element.value),
                    offset_bytes: leaf.offset_bytes + element.value.start as u64,
                    len_bytes: element.value.len() as u64,
                })
            }
            Skimmed::Heads(heads) => {
                let found = heads.get(n)?;
                let (key, head) = found.bytes.split_at_checked(found.key_bytes)?;
                Some(Row { key, head, offset_bytes: found.value_at, len_bytes: found.value_bytes })
            }
        }
    }
}

impl Keys for Skimmed {
    fn key_count(&self) -> usize {
        match self {
            Skimmed::Whole(leaf) => leaf.element_count(),
            Skimmed::Heads(heads) => heads.len(),
        }
    }

    fn key(&self, n: usize) -> &[u8] {
        self.row(n).map(|row| row.key).unwrap_or_default()
    }
}

impl Skim<'_> {
    /// `None` unless `first` is the first page of a sound leaf with long elements.
    fn heads(&self, header: &PageHeader, first: &[u8]) -> Result<Option<Vec<Head>>, StoreError> {
        let Ok((offset, len)) = self.0.locate(header.id, header.overflow) else { return Ok(None) };
        let is_long = header.flags == LEAF && len >= u64::from(header.count) * ELEMENT_BYTES_MIN;
        let Some(places) = is_long.then(|| element_places(header, first, len)).flatten() else {
            return Ok(None);
        };
        let head = |(key, value_bytes): (std::ops::Range<u64>, u64)| {
            let size = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
            let end = key.end + value_bytes.min(HEAD_BYTES);
            let bytes = match first.get(size(key.start)..size(end)) {
                Some(bytes) => bytes.to_vec(),
                None => (**self.0).read(offset + key.start, end - key.start)?,
            };
            let key_bytes = size(key.end - key.start);
            Ok(Head { bytes, key_bytes, value_at: offset + key.end, value_bytes })
        };
        places.into_iter().map(head).collect::<Result<_, _>>().map(Some)
    }
}

impl Tree for Skim<'_> {
    type Child = Root;
    type Leaf = Skimmed;
    type Branch = Branch;

    const BRANCH_KEYS: BranchKeys = <&Pages>::BRANCH_KEYS;
    const OVERFLOW_PAGES: u64 = <&Pages>::OVERFLOW_PAGES;

    fn child(branch: &Branch, n: usize) -> Option<Root> {
        <&Pages>::child(branch, n)
    }

    fn read(
        &self,
        child: &Root,
        buffer: &mut PageBuffer,
        needed_bytes: &dyn Fn() -> u64,
    ) -> Result<btree::Node<Skimmed, Branch>, StoreError> {
        let node = match child {
            Root::Page(page) => {
                let (header, first) = self.0.first_page(*page, buffer, needed_bytes)?;
                if u64::from(header.overflow) > Self::OVERFLOW_PAGES
                    && let Some(heads) = self.heads(&header, &first)?
                {
                    return Ok(Node::Leaf(Skimmed::Heads(heads)));
                }
                self.0.whole_page(&header, first, buffer, needed_bytes)?
            }
            Root::Inline(..) => Tree::read(&self.0, child, buffer, needed_bytes)?,
        };
        Ok(match node {
            Node::Leaf(leaf) => Node::Leaf(Skimmed::Whole(leaf)),
            Node::Branch(branch) => Node::Branch(branch),
        })
    }

    fn extent(&self, child: &Root) -> (u64, u64) {
        Tree::extent(&self.0, child)
    }

    fn fault(&self, child: &Root, kind: FaultKind) -> Finding {
        Tree::fault(&self.0, child, kind)
    }
}
