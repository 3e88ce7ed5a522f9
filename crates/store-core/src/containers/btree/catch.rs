//! Copies one commit of a copy-on-write tree while a server writes the next ones.
//!
//! The pages of a commit stay as they are for as long as the head of the file names that commit.
//! That is too short to read a large tree. So [`Catch::follow`] reads only the pages that keep
//! changing, and [`Catch::prove`] shows afterwards that the others were right: each has the same bytes
//! before and after, or the checksum that its parent names.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::io;

use raftlog_model::bytes::set_len;
use raftlog_vfs::{VfsFile, check_memory};

/// A page that does not fit its parent is being written, unless it stays so this many times.
const MISFITS_UNTIL_DAMAGE: u32 = 100;

/// How the pages of a format refer to each other.
pub trait Linked {
    /// What a parent says about a page.
    type Link: Copy + Hash;

    /// Whether a link has the checksum of its page.
    const HAS_CHECKSUMS: bool;

    /// The pages with which the newest commit in `head` begins.
    fn roots(&self, head: &[u8]) -> Vec<Self::Link>;

    /// The offset and the length of a page.
    fn extent(&self, file: &dyn VfsFile, link: &Self::Link) -> io::Result<(u64, u64)>;

    /// The pages below this one; `None` if `page` is not what `link` means.
    fn links(&self, link: &Self::Link, page: &[u8]) -> Option<Vec<Self::Link>>;
}

/// A file and its copy.
#[derive(Clone, Copy)]
pub struct Pair<'f> {
    pub source: &'f dyn VfsFile,
    pub copy: &'f dyn VfsFile,
}

/// See the documentation of this module.
pub trait Catch {
    /// Brings the changing pages of the commit in `head` into the copy. False if one was not there.
    fn follow(&mut self, files: Pair<'_>, head: &[u8]) -> io::Result<bool>;

    /// Whether the pages that the last [`Catch::follow`] skipped are those of its commit.
    fn prove(&mut self, files: Pair<'_>) -> io::Result<bool>;

    /// Lets the next [`Catch::follow`] skip nothing.
    fn forget(&mut self);
}

/// Links are kept as hashes. A collision can only make a proof fail.
pub struct Catcher<T: Linked> {
    tree: T,
    head: Vec<u8>,
    /// The pages that have outlasted a commit, and are taken to be unchanged with all below them.
    settled: HashSet<u64>,
    skipped: Vec<T::Link>,
    misfits: HashMap<u64, u32>,
}

impl<T: Linked> Catcher<T> {
    pub fn new(tree: T) -> Catcher<T> {
        let (head, settled, skipped, misfits) = Default::default();
        Catcher { tree, head, settled, skipped, misfits }
    }
}

fn hash(link: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(link)
}

/// Reads pages from both files. Pages of a torn or damaged tree may form a cycle, so the bytes are
/// limited.
struct Reader<'f> {
    files: Pair<'f>,
    size_bytes: u64,
    bytes_left: u64,
    in_source: Vec<u8>,
    in_copy: Vec<u8>,
}

impl<'f> Reader<'f> {
    fn new(files: Pair<'f>) -> io::Result<Reader<'f>> {
        let size_bytes = files.source.size()?.max(files.copy.size()?);
        let bytes_left = size_bytes.saturating_mul(2);
        Ok(Reader { files, size_bytes, bytes_left, in_source: Vec::new(), in_copy: Vec::new() })
    }

    /// False if too much was read.
    fn read(&mut self, (offset, len): (u64, u64)) -> io::Result<bool> {
        let Some(bytes_left) = self.bytes_left.checked_sub(len.min(self.size_bytes)) else {
            return Ok(false);
        };
        self.bytes_left = bytes_left;
        let offset = offset.min(self.size_bytes);
        let len = usize::try_from(len.min(self.size_bytes - offset)).unwrap_or(usize::MAX);
        let Pair { source, copy } = self.files;
        for (file, page) in [(source, &mut self.in_source), (copy, &mut self.in_copy)] {
            check_memory(len)?;
            set_len(page, len);
            let read = file.read_at(offset, page)?;
            page.truncate(read);
        }
        Ok(true)
    }
}

impl<T: Linked> Catch for Catcher<T> {
    fn follow(&mut self, files: Pair<'_>, head: &[u8]) -> io::Result<bool> {
        let has_committed = !self.head.is_empty() && self.head != head;
        head.clone_into(&mut self.head);
        self.skipped.clear();
        let (mut reader, mut waiting) = (Reader::new(files)?, self.tree.roots(head));
        let (mut settled, mut misfits, mut is_whole) = (HashSet::new(), HashMap::new(), true);
        while let Some(link) = waiting.pop() {
            let key = hash(&link);
            if self.settled.contains(&key) {
                settled.insert(key);
                self.skipped.push(link);
                continue;
            }
            let extent = self.tree.extent(files.source, &link)?;
            if !reader.read(extent)? {
                is_whole = false;
                break;
            }
            let is_same = reader.in_source == reader.in_copy;
            if !is_same {
                files.copy.write_at(extent.0, &reader.in_source)?;
            }
            let Some(links) = self.tree.links(&link, &reader.in_source) else {
                let times = self.misfits.get(&key).map_or(1, |times| times.saturating_add(1));
                is_whole &= times >= MISFITS_UNTIL_DAMAGE;
                misfits.insert(key, times);
                continue;
            };
            if is_same && has_committed {
                settled.insert(key);
            }
            waiting.extend(links);
        }
        (self.settled, self.misfits) = (settled, misfits);
        Ok(is_whole)
    }

    fn prove(&mut self, files: Pair<'_>) -> io::Result<bool> {
        let (mut reader, mut waiting) = (Reader::new(files)?, std::mem::take(&mut self.skipped));
        while let Some(link) = waiting.pop() {
            let is_read = reader.read(self.tree.extent(files.copy, &link)?)?;
            let links = self.tree.links(&link, &reader.in_copy);
            let is_proven = T::HAS_CHECKSUMS && links.is_some();
            if !is_read || !is_proven && reader.in_source != reader.in_copy {
                self.forget();
                return Ok(false);
            }
            waiting.extend(links.into_iter().flatten());
        }
        Ok(true)
    }

    fn forget(&mut self) {
        self.settled.clear();
        self.skipped.clear();
    }
}
