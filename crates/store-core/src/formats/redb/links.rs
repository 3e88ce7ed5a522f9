//! How the pages of a redb file refer to each other, for a copy beside its program.

use std::io;

use crate::containers::btree::Linked;
use crate::formats::redb::format::{Child, Geometry, Header, PageNumber, Root, TableDefinition};
use crate::formats::redb::page::{Node, Shape, check_page};
use crate::formats::redb::tables::{FREED_TREE, TABLE_TREE};
use raftlog_vfs::VfsFile;

/// In a multimap table, a value that begins with this byte is the root of a tree of values.
const SUBTREE: u8 = 3;

/// A redb file with these regions.
pub(super) struct RedbLinks(pub Geometry);

/// What the values of a tree are.
#[derive(Clone, Copy, Hash)]
enum Values {
    Tables,
    /// Sets of values of this width, if it is fixed.
    Sets(Option<usize>),
    Plain,
}

#[derive(Clone, Copy, Hash)]
pub(super) struct Link {
    page: PageNumber,
    checksum: u128,
    /// Those of keys and values.
    widths: [Option<usize>; 2],
    values: Values,
}

impl Link {
    fn to(root: Root, widths: [Option<usize>; 2], values: Values) -> Link {
        Link { page: root.child.page, checksum: root.child.checksum, widths, values }
    }

    fn in_value(&self, value: &[u8]) -> Option<Link> {
        match self.values {
            Values::Plain => None,
            Values::Sets(width) => {
                let root = Root::read_at(value.strip_prefix(&[SUBTREE])?, 0)?;
                Some(Link::to(root, [width, Some(0)], Values::Plain))
            }
            Values::Tables => {
                let TableDefinition { is_multimap, root, key_width, value_width, .. } =
                    TableDefinition::read(value).ok()?;
                Some(match is_multimap {
                    true => Link::to(root?, [key_width, None], Values::Sets(value_width)),
                    false => Link::to(root?, [key_width, value_width], Values::Plain),
                })
            }
        }
    }
}

impl Linked for RedbLinks {
    type Link = Link;

    const HAS_CHECKSUMS: bool = true;

    fn roots(&self, head: &[u8]) -> Vec<Link> {
        let Some(header) = Header::read(head) else { return Vec::new() };
        let (primary, other) = header.primary_and_other();
        let is_newer = other.is_readable() && other.transaction > primary.transaction;
        // A program that starts takes the newer commit, unless commits have two phases.
        let commit = if is_newer && !header.is_two_phase() { other } else { primary };
        let tables = [commit.user, commit.system].into_iter().flatten();
        let freed =
            commit.freed.map(|root| Link::to(root, [FREED_TREE.key_width, None], Values::Plain));
        tables.map(|root| Link::to(root, [None; 2], Values::Tables)).chain(freed).collect()
    }

    fn extent(&self, _file: &dyn VfsFile, link: &Link) -> io::Result<(u64, u64)> {
        Ok((self.0.offset_bytes(link.page), link.page.size_bytes()))
    }

    fn links(&self, link: &Link, page: &[u8]) -> Option<Vec<Link>> {
        let [key_width, value_width] = link.widths;
        let shape = Shape { key_width, value_width, order: None, ..TABLE_TREE };
        let child = Child { page: link.page, checksum: link.checksum };
        Some(match check_page(page.into(), 0, child, &shape).ok()? {
            Node::Branch(branch) => (0..)
                .map_while(|n| branch.child(n))
                .map(|Child { page, checksum }| Link { page, checksum, ..*link })
                .collect(),
            Node::Leaf(leaf) => {
                (0..leaf.row_count()).filter_map(|row| link.in_value(&leaf.value(row))).collect()
            }
        })
    }
}
