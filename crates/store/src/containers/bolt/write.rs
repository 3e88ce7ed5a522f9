//! Writes a compact BoltDB file from buckets of sorted keys and values. Every version of
//! boltdb/bolt and of bbolt opens it. The file has full pages, an empty freelist, and two meta
//! pages that describe the same commit.
//!
//! Pages are written sequentially. A leaf has keys and values (elements), and a branch refers to
//! the pages below it. Only a write buffer and the incomplete page of each level are in memory.

use std::io;

use crate::containers::bolt::format::{
    BRANCH, BUCKET_BYTES, BUCKET_FLAG, COUNT_FOLLOWS, ELEMENT_BYTES, FREELIST, HEADER_BYTES,
    KEY_BYTES_MAX, LEAF, META, Meta, PageHeader, PageId,
};
use raftlog_vfs::VfsFile;

/// The default page size.
pub const PAGE_BYTES_USUAL: u64 = 4096;
/// Size of the write buffer.
const WRITE_BYTES: usize = 1 << 20;
/// Maximum number of elements in a page. It is one less than [`COUNT_FOLLOWS`], a value that has a
/// special meaning in the count field of a page header.
const ELEMENTS_MAX: usize = COUNT_FOLLOWS as usize - 1;
/// Minimum length of the file. bbolt always reads its first 4096 bytes to find the page size.
const FILE_BYTES_MIN: u64 = 4096;
/// The transaction number of a new file. Later transactions have higher numbers.
pub const NEW_FILE_TRANSACTION_ID: u64 = 2;

/// The reason why `key` is not a valid BoltDB key; `None` if it is valid.
pub fn key_length_error(key: &[u8]) -> Option<String> {
    let bytes = key.len() as u64;
    let fits = (1..=KEY_BYTES_MAX).contains(&bytes);
    (!fits).then(|| format!("a state key of {bytes} bytes; BoltDB allows 1 to {KEY_BYTES_MAX}"))
}

/// Buffers pages and writes them sequentially.
struct PageWriter {
    file: Box<dyn VfsFile>,
    page_bytes: u64,
    /// Number of the next page.
    next: PageId,
    /// Pages that are not written yet.
    unwritten: Vec<u8>,
    /// Offset of `unwritten` in the file.
    offset: u64,
}

impl PageWriter {
    /// Appends a page of `len_bytes` bytes, with as many overflow pages as it needs. `write`
    /// appends everything after the header.
    fn append(
        &mut self,
        (flags, count): (u16, usize),
        len_bytes: usize,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> io::Result<PageId> {
        let id = self.next;
        let pages = (len_bytes as u64).div_ceil(self.page_bytes).max(1);
        let too_large = |_| io::Error::other("too many elements or bytes for one page");
        let count = u16::try_from(count).map_err(too_large)?;
        let overflow = u32::try_from(pages - 1).map_err(too_large)?;
        let start = self.unwritten.len();
        PageHeader { id, flags, count, overflow }.write(&mut self.unwritten);
        write(&mut self.unwritten);
        if self.unwritten.len() - start != len_bytes {
            return Err(io::Error::other("a page does not have the planned length"));
        }
        let len = usize::try_from(pages.saturating_mul(self.page_bytes)).map_err(too_large)?;
        self.unwritten.resize(start + len, 0);
        self.next = PageId(id.0 + pages);
        if self.unwritten.len() >= WRITE_BYTES {
            self.flush()?;
        }
        Ok(id)
    }

    fn flush(&mut self) -> io::Result<()> {
        let len = self.unwritten.len() as u64;
        self.file.write_at(self.offset, &self.unwritten)?;
        self.file.write_out(self.offset, len);
        self.offset += len;
        self.unwritten.clear();
        Ok(())
    }
}

/// The leaf that is being filled.
#[derive(Default)]
struct GrowingLeaf {
    /// The key size and value size of each element.
    sizes: Vec<(u32, u32)>,
    /// Keys and values, one after the other.
    data: Vec<u8>,
}

impl GrowingLeaf {
    /// Length of a leaf with this number of elements and `data_bytes` of keys and values.
    fn len_with(elements: usize, data_bytes: usize) -> usize {
        HEADER_BYTES + ELEMENT_BYTES * elements + data_bytes
    }

    fn len_bytes(&self) -> usize {
        GrowingLeaf::len_with(self.sizes.len(), self.data.len())
    }

    fn first_key(&self) -> Vec<u8> {
        let len = self.sizes.first().map_or(0, |(key, _)| *key);
        let len = usize::try_from(len).unwrap_or_default();
        self.data.get(..len).unwrap_or_default().to_vec()
    }

    /// Appends everything after the page header: first a fixed-size header for each element, then
    /// the keys and values.
    fn write(sizes: &[(u32, u32)], data: &[u8], flags: u32, out: &mut Vec<u8>) {
        let (mut elements_bytes, mut data_bytes) = (ELEMENT_BYTES * sizes.len(), 0u32);
        for (key, value) in sizes {
            let distance = u32::try_from(elements_bytes).unwrap_or(u32::MAX);
            for number in [flags, distance.saturating_add(data_bytes), *key, *value] {
                out.extend_from_slice(&number.to_le_bytes());
            }
            data_bytes = data_bytes.saturating_add(*key).saturating_add(*value);
            elements_bytes -= ELEMENT_BYTES;
        }
        out.extend_from_slice(data);
    }
}

/// The branch that is being filled at one tree level.
#[derive(Default)]
struct GrowingBranch {
    /// The pages below this branch, each with its lowest key.
    children: Vec<(Vec<u8>, PageId)>,
    /// Length of the branch after its header.
    len_bytes: usize,
    /// Whether an earlier branch of this level was already written.
    has_previous: bool,
}

impl GrowingBranch {
    fn push(&mut self, key: Vec<u8>, child: PageId) {
        self.len_bytes += ELEMENT_BYTES + key.len();
        self.children.push((key, child));
    }
}

/// The bucket that is being written.
#[derive(Default)]
struct GrowingBucket {
    leaf: GrowingLeaf,
    /// Flags of its elements: [`BUCKET_FLAG`] in the root bucket, otherwise 0.
    flags: u32,
    /// The current branch of each level above the leaves. The lowest level comes first.
    levels: Vec<GrowingBranch>,
}

/// The value that the root bucket stores for a complete bucket.
pub struct BucketValue(Vec<u8>);

/// A file that is being written.
pub struct Writer {
    pages: PageWriter,
    bucket: GrowingBucket,
}

impl Writer {
    /// Starts an empty file with pages of this size.
    pub fn new(file: Box<dyn VfsFile>, page_bytes: u64) -> Writer {
        let offset = page_bytes.saturating_mul(2);
        let pages = PageWriter { file, page_bytes, next: PageId(2), unwritten: Vec::new(), offset };
        Writer { pages, bucket: GrowingBucket::default() }
    }

    /// Appends a key-value pair to the current bucket. Keys must be added in ascending order.
    /// `encode` appends the value to the buffer that it is given.
    pub fn put<E: From<io::Error>>(
        &mut self,
        key: &[u8],
        encode: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let leaf = &mut self.bucket.leaf;
        let start = leaf.data.len();
        leaf.data.extend_from_slice(key);
        if let Err(error) = encode(&mut leaf.data) {
            leaf.data.truncate(start);
            return Err(error);
        }
        let value = leaf.data.len() - start - key.len();
        let too_long = |_| io::Error::other("a key or value that is too long for this format");
        let size = |len| u32::try_from(len).map_err(too_long);
        let sizes = (size(key.len())?, size(value)?);
        let elements = leaf.sizes.len();
        let len = GrowingLeaf::len_with(elements + 1, leaf.data.len());
        if elements > 0 && (len as u64 > self.pages.page_bytes || elements >= ELEMENTS_MAX) {
            // The new pair does not fit, so it starts the next leaf.
            let pair = leaf.data.split_off(start);
            self.write_leaf()?;
            self.bucket.leaf.data = pair;
        }
        self.bucket.leaf.sizes.push(sizes);
        Ok(())
    }

    /// Completes the current bucket. As in BoltDB, a bucket of up to a quarter of a page has no
    /// pages: it is stored in the returned value.
    pub fn end_bucket(&mut self) -> io::Result<BucketValue> {
        let leaf = &self.bucket.leaf;
        let mut value = Vec::new();
        if self.bucket.levels.is_empty() && leaf.len_bytes() as u64 <= self.pages.page_bytes / 4 {
            value.extend_from_slice(&[0; BUCKET_BYTES]);
            let count = u16::try_from(leaf.sizes.len()).unwrap_or(u16::MAX);
            PageHeader { id: PageId(0), flags: LEAF, count, overflow: 0 }.write(&mut value);
            GrowingLeaf::write(&leaf.sizes, &leaf.data, 0, &mut value);
            self.bucket = GrowingBucket::default();
        } else {
            let root = self.finish_tree()?;
            value.extend_from_slice(&root.0.to_le_bytes());
            value.extend_from_slice(&[0; 8]);
        }
        Ok(BucketValue(value))
    }

    /// Completes the file with the root bucket, the freelist and both metas, and syncs it.
    /// `buckets` are sorted by name. Returns the size of the file.
    pub fn finish(&mut self, buckets: Vec<(&[u8], BucketValue)>) -> io::Result<u64> {
        self.bucket.flags = BUCKET_FLAG;
        for (name, BucketValue(value)) in buckets {
            self.put(name, |out| {
                out.extend_from_slice(&value);
                Ok::<(), io::Error>(())
            })?;
        }
        let root = self.finish_tree()?;
        let freelist = self.pages.append((FREELIST, 0), HEADER_BYTES, |_| ())?;
        self.pages.flush()?;
        let page_bytes = self.pages.page_bytes;
        let size = self.pages.next.0.saturating_mul(page_bytes).max(FILE_BYTES_MIN);
        self.pages.file.set_size(size)?;
        let end = self.pages.next;
        // The meta of transaction T is in page T mod 2.
        for (page, transaction) in [(0, NEW_FILE_TRANSACTION_ID), (1, NEW_FILE_TRANSACTION_ID - 1)]
        {
            let mut bytes = Vec::new();
            let id = PageId(page);
            PageHeader { id, flags: META, count: 0, overflow: 0 }.write(&mut bytes);
            let freelist = Some(freelist);
            let has_checksum = true;
            Meta { page_bytes, root, freelist, end, transaction, has_checksum }.write(&mut bytes);
            self.pages.file.write_at(page * page_bytes, &bytes)?;
        }
        self.pages.file.sync()?;
        Ok(size)
    }

    /// Writes the current leaf, and adds it to the branches above.
    fn write_leaf(&mut self) -> io::Result<()> {
        let leaf = std::mem::take(&mut self.bucket.leaf);
        let flags = self.bucket.flags;
        let write = |out: &mut Vec<u8>| GrowingLeaf::write(&leaf.sizes, &leaf.data, flags, out);
        let id = self.pages.append((LEAF, leaf.sizes.len()), leaf.len_bytes(), write)?;
        self.add_child(0, leaf.first_key(), id)?;
        // The next leaf uses the same buffers.
        let GrowingLeaf { mut sizes, mut data } = leaf;
        sizes.clear();
        data.clear();
        self.bucket.leaf = GrowingLeaf { sizes, data };
        Ok(())
    }

    /// Adds the written page `page` to the current branch at `level`. If the branch is full, writes
    /// the branch and adds it to the level above, and so on.
    fn add_child(&mut self, level: usize, key: Vec<u8>, page: PageId) -> io::Result<()> {
        let mut next = Some((key, page));
        for level in level.. {
            let Some((key, page)) = next.take() else { return Ok(()) };
            if self.bucket.levels.len() <= level {
                self.bucket.levels.push(GrowingBranch::default());
            }
            let Some(branch) = self.bucket.levels.get_mut(level) else { return Ok(()) };
            let len = HEADER_BYTES + branch.len_bytes + ELEMENT_BYTES + key.len();
            let is_full =
                len as u64 > self.pages.page_bytes || branch.children.len() >= ELEMENTS_MAX;
            // BoltDB does not expect branches with one child, but a new branch would begin with
            // `page` alone. So the last child of the full branch moves to the new branch, which
            // then has two children. A branch is only split if it can keep at least two children
            // itself.
            let moved =
                if is_full && branch.children.len() > 2 { branch.children.pop() } else { None };
            if let Some((moved_key, moved_page)) = moved {
                let full = std::mem::take(branch);
                branch.has_previous = true;
                branch.push(moved_key, moved_page);
                branch.push(key, page);
                next = Some(write_branch(&mut self.pages, full)?);
            } else {
                branch.push(key, page);
            }
        }
        Ok(())
    }

    /// Writes the incomplete pages of the bucket's tree, and returns its root.
    fn finish_tree(&mut self) -> io::Result<PageId> {
        self.write_leaf()?;
        let mut level = 0;
        loop {
            let Some(branch) = self.bucket.levels.get_mut(level) else {
                return Err(io::Error::other("a tree without a root"));
            };
            let branch = std::mem::take(branch);
            // A level with a single page needs no branch above it: this page is the root.
            if !branch.has_previous && branch.children.len() == 1 {
                self.bucket = GrowingBucket::default();
                let root = branch.children.first().map(|(_, page)| *page);
                return root.ok_or_else(|| io::Error::other("a tree without a root"));
            }
            let (key, page) = write_branch(&mut self.pages, branch)?;
            level += 1;
            self.add_child(level, key, page)?;
        }
    }
}

/// Writes a branch. Returns its lowest key and its page, for the branch above it.
fn write_branch(pages: &mut PageWriter, branch: GrowingBranch) -> io::Result<(Vec<u8>, PageId)> {
    // `branch.len_bytes` may still count a child that was moved to the next branch.
    let elements_bytes = |(key, _): &(Vec<u8>, PageId)| ELEMENT_BYTES + key.len();
    let len = HEADER_BYTES + branch.children.iter().map(elements_bytes).sum::<usize>();
    let id = pages.append((BRANCH, branch.children.len()), len, |out| {
        let mut distance = ELEMENT_BYTES * branch.children.len();
        for (key, page) in &branch.children {
            for number in [distance, key.len()] {
                out.extend_from_slice(&u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes());
            }
            out.extend_from_slice(&page.0.to_le_bytes());
            distance = distance - ELEMENT_BYTES + key.len();
        }
        for (key, _) in &branch.children {
            out.extend_from_slice(key);
        }
    })?;
    let key = branch.children.into_iter().next().map(|(key, _)| key).unwrap_or_default();
    Ok((key, id))
}
