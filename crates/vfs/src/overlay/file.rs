//! Copy-on-write files for the overlay. Written pages are kept in memory. All other bytes come from
//! the file "below": the original in the underlying file system.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::locks::Locks;
use crate::{Metadata, OpenMode, VfsFile, check_file_size, read_exact_at};

const PAGE_BYTES: usize = 4096;

/// A file that was created in an overlay, or that was opened there and exists below.
pub(super) struct OverlayFile {
    /// The file below and its path; `None` if the file was created in the overlay.
    below: Option<(Box<dyn VfsFile>, PathBuf)>,
    state: RwLock<State>,
    pub(super) locks: Locks,
}

struct State {
    metadata: Metadata,
    /// Number of bytes at the beginning of the file below that are still visible. Truncating the
    /// file lowers this number, and nothing raises it again.
    below_bytes: u64,
    /// The written pages, keyed by page number.
    pages: BTreeMap<u64, Box<[u8; PAGE_BYTES]>>,
}

impl OverlayFile {
    /// A file that is backed by the file `below`, or an empty file for `None`.
    pub(super) fn new(
        below: Option<(Box<dyn VfsFile>, PathBuf)>,
        metadata: Metadata,
    ) -> OverlayFile {
        let state = State { metadata, below_bytes: metadata.size_bytes, pages: BTreeMap::new() };
        OverlayFile { below, state: RwLock::new(state), locks: Locks::default() }
    }

    /// The path of the file below, if there is one.
    pub(super) fn path_below(&self) -> Option<&Path> {
        self.below.as_ref().map(|(_, path)| path.as_path())
    }

    pub(super) fn metadata(&self) -> Metadata {
        self.read_state().metadata
    }

    pub(super) fn set_attributes(&self, mode: u32, modified_unix_ns: i128) {
        let metadata = &mut self.write_state().metadata;
        (metadata.mode, metadata.modified_unix_ns) = (mode & 0o7777, modified_unix_ns);
    }

    fn read_state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_state(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fills `buf` from the file below, starting at `offset`. Bytes at or past `below_bytes` are
    /// filled with zeros.
    fn read_below(&self, below_bytes: u64, offset: u64, buf: &mut [u8]) -> io::Result<()> {
        let left = below_bytes.saturating_sub(offset);
        let visible_len = usize::try_from(left).unwrap_or(usize::MAX).min(buf.len());
        let (visible, rest) = buf.split_at_mut(visible_len);
        rest.fill(0);
        match &self.below {
            Some((file, _)) if visible_len > 0 => read_exact_at(&**file, offset, visible),
            _ => Ok(()),
        }
    }
}

/// An open file of an overlay.
pub(super) struct OverlayHandle {
    pub(super) file: Arc<OverlayFile>,
    pub(super) mode: OpenMode,
}

impl VfsFile for OverlayHandle {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let state = self.file.read_state();
        let left = state.metadata.size_bytes.saturating_sub(offset);
        let len = usize::try_from(left).unwrap_or(usize::MAX).min(buf.len());
        if len == 0 {
            return Ok(0);
        }
        let buf = &mut buf[..len];
        self.file.read_below(state.below_bytes, offset, buf)?;
        let pages = offset / PAGE_BYTES as u64..(offset + len as u64).div_ceil(PAGE_BYTES as u64);
        for (number, page) in state.pages.range(pages) {
            // Positions in the buffer and in the page. At least one of them is 0.
            let page_start = number * PAGE_BYTES as u64;
            let in_buf = page_start.saturating_sub(offset) as usize;
            let in_page = offset.saturating_sub(page_start) as usize;
            let count = (PAGE_BYTES - in_page).min(len - in_buf);
            buf[in_buf..in_buf + count].copy_from_slice(&page[in_page..in_page + count]);
        }
        Ok(len)
    }

    fn write_at(&self, offset: u64, mut bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.mode.check_writable()?;
        check_file_size(offset.checked_add(bytes.len() as u64))?;
        let mut state = self.file.write_state();
        let mut at = offset;
        while !bytes.is_empty() {
            let number = at / PAGE_BYTES as u64;
            let in_page = (at % PAGE_BYTES as u64) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES - in_page));
            if !state.pages.contains_key(&number) {
                let mut page = Box::new([0; PAGE_BYTES]);
                if part.len() < PAGE_BYTES {
                    let start = number * PAGE_BYTES as u64;
                    self.file.read_below(state.below_bytes, start, &mut *page)?;
                }
                state.pages.insert(number, page);
            }
            if let Some(page) = state.pages.get_mut(&number) {
                page[in_page..in_page + part.len()].copy_from_slice(part);
            }
            at += part.len() as u64;
            state.metadata.size_bytes = state.metadata.size_bytes.max(at);
            bytes = rest;
        }
        Ok(())
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        if size > 0 {
            self.mode.check_writable()?;
        }
        if size > self.size()? { self.set_size(size) } else { Ok(()) }
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        if self.mode == OpenMode::Read {
            // `ftruncate` returns this error for a file that is open for reading.
            return Err(io::ErrorKind::InvalidInput.into());
        }
        check_file_size(Some(size))?;
        let mut state = self.file.write_state();
        state.metadata.size_bytes = size;
        state.below_bytes = state.below_bytes.min(size);
        // Pages after the new end are dropped. The rest of the last page is zeroed, because it
        // becomes visible again if the file grows.
        state.pages.split_off(&size.div_ceil(PAGE_BYTES as u64));
        if let Some(page) = state.pages.get_mut(&(size / PAGE_BYTES as u64)) {
            page[(size % PAGE_BYTES as u64) as usize..].fill(0);
        }
        Ok(())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.read_state().metadata.size_bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}
