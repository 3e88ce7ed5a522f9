//! Counts the sizes of a log's files against a limit. To the rest of the log, the limit looks like
//! a disk of that size: it lowers the free space, and a file that would exceed it cannot grow.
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
    pub(super) bytes: u64,
    sizes: Mutex<Sizes>,
}

#[derive(Default)]
struct Sizes {
    /// The size of each file in bytes, rounded up to whole pages as a file system does.
    files: BTreeMap<PathBuf, u64>,
    sum: u64,
    /// Whether writes may exceed the limit. Appends are still refused.
    is_lifted: bool,
}

/// Why a file grows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Growth {
    Write,
    /// Space is allocated in advance, or the log tests whether there is any.
    Allocation,
}

impl SizeLimit {
    pub(super) fn new(bytes: u64) -> SizeLimit {
        SizeLimit { bytes: bytes.max(BYTES_MIN), sizes: Mutex::default() }
    }

    fn sizes(&self) -> MutexGuard<'_, Sizes> {
        self.sizes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn free_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.sizes().sum)
    }

    /// Whether `bytes` fit below the limit after the reserve has released its `reserve_bytes`.
    pub(crate) fn has_room(&self, reserve_bytes: u64, bytes: u64) -> bool {
        self.sizes().sum.saturating_sub(reserve_bytes).saturating_add(bytes) <= self.bytes
    }

    pub(super) fn is_lifted(&self) -> bool {
        self.sizes().is_lifted
    }

    /// Lets writes exceed the limit until [`SizeLimit::enforce`]. Returns whether the limit was
    /// enforced until now.
    pub(crate) fn lift(&self) -> bool {
        !std::mem::replace(&mut self.sizes().is_lifted, true)
    }

    pub(crate) fn enforce(&self) {
        self.sizes().is_lifted = false;
    }

    /// Starts counting a file of `bytes`. Lifts the limit if the files now exceed it.
    pub(super) fn add(&self, path: &Path, bytes: u64) {
        let mut sizes = self.sizes();
        let bytes = round_up_to_page(bytes);
        let before = sizes.files.insert(path.to_owned(), bytes).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(before).saturating_add(bytes);
        sizes.is_lifted |= sizes.sum > self.bytes;
    }

    pub(super) fn remove(&self, path: &Path) {
        let mut sizes = self.sizes();
        let bytes = sizes.files.remove(path).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(bytes);
    }

    pub(super) fn rename(&self, from: &Path, to: &Path) {
        let mut sizes = self.sizes();
        let moved = sizes.files.remove(from).unwrap_or_default();
        let replaced = sizes.files.insert(to.to_owned(), moved).unwrap_or_default();
        sizes.sum = sizes.sum.saturating_sub(replaced);
    }

    /// Counts a file as at least `bytes` large, unless that exceeds the limit.
    pub(super) fn grow(&self, path: &Path, bytes: u64, growth: Growth) -> io::Result<()> {
        let may_exceed = growth == Growth::Write && self.is_lifted();
        let Sizes { files, sum, .. } = &mut *self.sizes();
        let Some(size) = files.get_mut(path) else { return Ok(()) };
        let more = round_up_to_page(bytes).saturating_sub(*size);
        let exceeds_limit = more > 0 && sum.saturating_add(more) > self.bytes;
        if exceeds_limit && !may_exceed {
            let why = format!("the log has reached its size limit of {} bytes", self.bytes);
            return Err(io::Error::new(ErrorKind::StorageFull, why));
        }
        *size += more;
        *sum = sum.saturating_add(more);
        Ok(())
    }

    /// Counts a file as at most `bytes` large.
    pub(super) fn shrink(&self, path: &Path, bytes: u64) {
        let Sizes { files, sum, .. } = &mut *self.sizes();
        if let Some(size) = files.get_mut(path) {
            let less = size.saturating_sub(round_up_to_page(bytes));
            *size -= less;
            *sum = sum.saturating_sub(less);
        }
    }
}

fn round_up_to_page(bytes: u64) -> u64 {
    bytes.checked_next_multiple_of(PAGE_BYTES).unwrap_or(bytes)
}
