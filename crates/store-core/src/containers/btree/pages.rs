//! Reads the pages of a database file. Nearby pages are fetched in a single read.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::api::StoreError;
use raftlog_model::bytes::set_len;
use raftlog_model::{Code, FaultKind, Finding, IoError, Place, SharedBytes};
use raftlog_vfs::{VfsFile, read_exact_at};

/// Maximum length of the first read of a page. If the page is larger, later reads stop at the end
/// of its used part.
const FIRST_READ_BYTES: u64 = 64 * 1024;
/// The default of [`PageBuffer::reads_max`], the read budget as a multiple of the file size.
/// Reading a sound tree takes less than twice the file size, because its pages do not overlap and
/// at most the first part of a page is read twice.
const READS_MAX: u64 = 4;

/// A file that consists of pages. `Geometry` describes how the file is divided into pages.
pub struct Pages<Geometry> {
    file: Box<dyn VfsFile>,
    path: Arc<Path>,
    size_bytes: u64,
    pub geometry: Geometry,
    /// Masks of flipped bits, keyed by byte offset. Every read flips them back.
    wrong_bits: BTreeMap<u64, u8>,
}

/// A read-ahead buffer for pages that are close together in the file.
///
/// A buffer also has a read budget, which it shares with its clones. In a damaged file, many pages
/// may refer to the same long page, and reading it again for each of them would take too long.
pub struct PageBuffer {
    bytes: Arc<Vec<u8>>,
    /// Earlier contents of `bytes`, oldest first, whose pages may still be in use.
    earlier: VecDeque<Arc<Vec<u8>>>,
    /// The last page that was too large for one read.
    large: Arc<Vec<u8>>,
    offset_bytes: u64,
    /// Size of all pages that were read with this buffer and its clones.
    read_bytes: Arc<AtomicU64>,
    /// Limit of `read_bytes`, as a multiple of the file size.
    reads_max: u64,
}

impl Clone for PageBuffer {
    fn clone(&self) -> PageBuffer {
        let (read_bytes, bytes) = (Arc::clone(&self.read_bytes), Arc::clone(&self.bytes));
        PageBuffer { bytes, earlier: VecDeque::new(), large: Arc::default(), read_bytes, ..*self }
    }
}

impl Default for PageBuffer {
    fn default() -> PageBuffer {
        PageBuffer::with_read_budget(READS_MAX)
    }
}

impl PageBuffer {
    /// A buffer with a read budget of `reads_max` times the file size.
    pub(crate) fn with_read_budget(reads_max: u64) -> PageBuffer {
        let (bytes, earlier, large, read_bytes) = Default::default();
        PageBuffer { bytes, earlier, large, offset_bytes: 0, read_bytes, reads_max }
    }

    /// Empties the buffer, and returns memory that no page shares any more. New memory would cost a
    /// page fault for every page that is read, and the newest is most likely still in the processor's
    /// cache.
    fn take_unused(&mut self) -> Vec<u8> {
        const EARLIER_MAX: usize = 64;
        self.earlier.push_back(std::mem::take(&mut self.bytes));
        let unused = self.earlier.iter().rposition(|bytes| Arc::strong_count(bytes) == 1);
        let taken = unused.or((self.earlier.len() > EARLIER_MAX).then_some(0));
        taken.and_then(|at| self.earlier.remove(at)).and_then(Arc::into_inner).unwrap_or_default()
    }

    /// Memory for a large page of `len_bytes`: that of the previous one, if it is no longer in use. A page
    /// never gets more than its own size, because readers limit their memory by the sizes of their pages.
    fn take_large(&mut self, len_bytes: u64) -> Vec<u8> {
        match Arc::into_inner(std::mem::take(&mut self.large)) {
            Some(bytes) if bytes.capacity() as u64 <= len_bytes => bytes,
            _ => Vec::new(),
        }
    }

    fn slice(&self, offset_bytes: u64, len_bytes: u64) -> Option<SharedBytes> {
        let start = usize::try_from(offset_bytes.checked_sub(self.offset_bytes)?).ok()?;
        let end = start.checked_add(usize::try_from(len_bytes).ok()?)?;
        let is_inside = end <= self.bytes.len();
        is_inside.then(|| SharedBytes::from(Arc::clone(&self.bytes)).slice(start..end))?
    }
}

impl<Geometry> Pages<Geometry> {
    /// The pages of `file`, which is `size_bytes` long.
    pub fn of_file(
        file: Box<dyn VfsFile>,
        path: Arc<Path>,
        size_bytes: u64,
        geometry: Geometry,
    ) -> Pages<Geometry> {
        Pages { file, path, size_bytes, geometry, wrong_bits: BTreeMap::new() }
    }

    /// Path of the file.
    pub fn path(&self) -> &Arc<Path> {
        &self.path
    }

    /// Size of the file.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Checks that the file is long enough for a page that ends at `end`.
    pub fn check_end(&self, end: u64) -> Result<(), FaultKind> {
        let found_bytes = self.size_bytes;
        if end > found_bytes {
            return Err(FaultKind::Short { what: "file", needed_bytes: end, found_bytes });
        }
        Ok(())
    }

    /// The [`Place`] of a range of bytes in this file.
    pub fn place(&self, offset_bytes: u64, len_bytes: u64) -> Place {
        Place { file: Arc::clone(&self.path), offset_bytes, len_bytes }
    }

    /// Corrects the byte at `offset` in every later read by flipping `bits`.
    pub(crate) fn correct(&mut self, offset: u64, bits: u8) {
        *self.wrong_bits.entry(offset).or_default() ^= bits;
    }

    /// Reads `len` bytes at `offset`, or fewer at the end of the file.
    pub fn read(&self, offset: u64, len: u64) -> Result<Vec<u8>, StoreError> {
        let mut bytes = Vec::new();
        self.read_into(&mut bytes, offset, len)?;
        Ok(bytes)
    }

    /// Like [`Pages::read`], but into an existing buffer.
    pub(crate) fn read_into(
        &self,
        bytes: &mut Vec<u8>,
        offset: u64,
        len: u64,
    ) -> Result<(), StoreError> {
        self.read_rest(bytes, offset, 0, len)
    }

    /// Like [`Pages::read_into`], but `bytes` has the first `known_bytes` already.
    fn read_rest(
        &self,
        bytes: &mut Vec<u8>,
        offset: u64,
        known_bytes: usize,
        len: u64,
    ) -> Result<(), StoreError> {
        // A damaged page may contain a huge length. Capping it at the file size keeps the buffer
        // from exhausting memory.
        let len = len.min(self.size_bytes.saturating_sub(offset));
        set_len(bytes, usize::try_from(len).unwrap_or_default());
        let rest = bytes.get_mut(known_bytes..).unwrap_or_default();
        let start = offset.saturating_add(known_bytes as u64);
        read_exact_at(self.file.as_ref(), start, rest)
            .map_err(|source| IoError::new("read", &*self.path, source).at(start))?;
        for (at, bits) in self.wrong_bits.range(start..start.saturating_add(rest.len() as u64)) {
            if let Some(byte) = usize::try_from(at - start).ok().and_then(|at| rest.get_mut(at)) {
                *byte ^= bits;
            }
        }
        Ok(())
    }

    /// Reads a page of `len` bytes at `offset`, from `buffer` if it contains the page.
    ///
    /// The callback `read_ahead_bytes` returns how many bytes are worth reading at once, counted
    /// from `offset`. If that is more than `len`, that many bytes are read into `buffer`. Otherwise
    /// only the used part of the page is read. To find that part, the callback `used` receives the
    /// bytes read so far. It returns the length of the used part, or `None` if these bytes are not
    /// enough to tell.
    ///
    /// Returns a `Fault` (R119) if the read budget of `buffer` is exhausted.
    pub fn read_page(
        &self,
        (offset, len): (u64, u64),
        buffer: &mut PageBuffer,
        read_ahead_bytes: &dyn Fn() -> u64,
        used: &dyn Fn(&[u8]) -> Option<usize>,
    ) -> Result<SharedBytes, StoreError> {
        if buffer.read_bytes.load(Ordering::Relaxed)
            > self.size_bytes.saturating_mul(buffer.reads_max)
        {
            let found = "too many pages overlap, so this page was not read".to_owned();
            let fault = Finding::new(Code::DAMAGED_DATABASE, FaultKind::Note { found });
            return Err(fault.at(self.place(offset, len)).into());
        }
        let bytes = self.read_page_unlimited((offset, len), buffer, read_ahead_bytes, used)?;
        buffer.read_bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        Ok(bytes)
    }

    /// Like [`Pages::read_page`], without the budget.
    fn read_page_unlimited(
        &self,
        (offset, len): (u64, u64),
        buffer: &mut PageBuffer,
        read_ahead_bytes: &dyn Fn() -> u64,
        used: &dyn Fn(&[u8]) -> Option<usize>,
    ) -> Result<SharedBytes, StoreError> {
        if let Some(bytes) = buffer.slice(offset, len) {
            return Ok(bytes);
        }
        let read_ahead_bytes = read_ahead_bytes();
        if read_ahead_bytes > len {
            let mut bytes = buffer.take_unused();
            self.read_into(&mut bytes, offset, read_ahead_bytes)?;
            (buffer.bytes, buffer.offset_bytes) = (Arc::new(bytes), offset);
            return Ok(buffer.slice(offset, len).unwrap_or_default());
        }
        if len <= FIRST_READ_BYTES {
            return Ok(SharedBytes::from(self.read(offset, len)?));
        }
        let mut bytes = buffer.take_large(len);
        self.read_into(&mut bytes, offset, FIRST_READ_BYTES)?;
        while (bytes.len() as u64) < len {
            let have = bytes.len() as u64;
            let wanted = match used(&bytes) {
                Some(used) if used as u64 <= have => break,
                Some(used) => (used as u64).min(len),
                None => have.saturating_mul(2).min(len),
            };
            let known_bytes = bytes.len();
            self.read_rest(&mut bytes, offset, known_bytes, wanted)?;
        }
        buffer.large = Arc::new(bytes);
        Ok(SharedBytes::from(Arc::clone(&buffer.large)))
    }
}
