//! Counts the sizes of a log's files against a limit. To the rest of the log, the limit looks like a
//! disk of that size: it lowers the free space, and a file that would exceed it cannot grow.
//!
//! Unlike a disk, the limit can be lifted for the writes that make the log smaller.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::format::PAGE_BYTES;

/// A smaller limit would leave no room beside the reserve.
const BYTES_MIN: u64 = 8 << 20;

pub(crate) struct SizeLimit {
    pub(crate) bytes: u64,
    sizes: Mutex<Sizes>,
}

#[derive(Default)]
struct Sizes {
    /// In whole pages, as a file system counts them.
    files: BTreeMap<PathBuf, u64>,
    sum: u64,
    /// Whether writes may exceed the limit. Appends are refused all the same.
    is_lifted: bool,
}

/// Why a file grows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Growth {
    Write,
    /// Space is set aside, or the log tests whether there is any.
    Allocation,
}

impl SizeLimit {
    pub(crate) fn new(bytes: u64) -> SizeLimit {
        SizeLimit { bytes: bytes.max(BYTES_MIN), sizes: Mutex::default() }
    }

    fn sizes(&self) -> MutexGuard<'_, Sizes> {
        self.sizes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.sizes().sum)
    }

    /// Whether `bytes` fit below the limit once the reserve has given up its `reserve_bytes`.
    pub(crate) fn has_room(&self, reserve_bytes: u64, bytes: u64) -> bool {
        self.sizes().sum.saturating_sub(reserve_bytes).saturating_add(bytes) <= self.bytes
    }

    pub(crate) fn is_lifted(&self) -> bool {
        self.sizes().is_lifted
    }

    /// Lets writes exceed the limit until [`SizeLimit::enforce`]. Returns whether that is a change.
    pub(crate) fn lift(&self) -> bool {
        !std::mem::replace(&mut self.sizes().is_lifted, true)
    }

    pub(crate) fn enforce(&self) {
        self.sizes().is_lifted = false;
    }

    /// Begins to count a file that has `bytes`.
    pub(crate) fn add(&self, path: &Path, bytes: u64) {
        let (mut sizes, bytes) = (self.sizes(), in_pages(bytes));
        let before = sizes.files.insert(path.to_owned(), bytes).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(before).saturating_add(bytes);
        sizes.is_lifted |= sizes.sum > self.bytes;
    }

    pub(crate) fn remove(&self, path: &Path) {
        let mut sizes = self.sizes();
        let bytes = sizes.files.remove(path).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(bytes);
    }

    pub(crate) fn rename(&self, from: &Path, to: &Path) {
        let mut sizes = self.sizes();
        let moved = sizes.files.remove(from).unwrap_or_default();
        let replaced = sizes.files.insert(to.to_owned(), moved).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(replaced);
    }

    /// Counts a file as at least `bytes` large, unless that exceeds the limit.
    pub(crate) fn grow(&self, path: &Path, bytes: u64, growth: Growth) -> io::Result<()> {
        let may_exceed = growth == Growth::Write && self.is_lifted();
        let Sizes { files, sum, .. } = &mut *self.sizes();
        let Some(size) = files.get_mut(path) else { return Ok(()) };
        let more = in_pages(bytes).saturating_sub(*size);
        if more > 0 && !may_exceed && sum.saturating_add(more) > self.bytes {
            let why = format!("the log has reached its size limit of {} bytes", self.bytes);
            return Err(io::Error::new(ErrorKind::StorageFull, why));
        }
        (*size, *sum) = (*size + more, sum.saturating_add(more));
        Ok(())
    }

    /// Counts a file as at most `bytes` large.
    pub(crate) fn shrink(&self, path: &Path, bytes: u64) {
        let Sizes { files, sum, .. } = &mut *self.sizes();
        if let Some(size) = files.get_mut(path) {
            let less = size.saturating_sub(in_pages(bytes));
            (*size, *sum) = (*size - less, sum.saturating_sub(less));
        }
    }
}

fn in_pages(bytes: u64) -> u64 {
    bytes.checked_next_multiple_of(PAGE_BYTES).unwrap_or(bytes)
}
