//! A file on the simulated disk, with its pending changes: those that no sync has made durable.
//!
//! On ext4 and XFS, all files share one journal. It records file names and some size changes, but
//! not the contents of pages. Syncing any one file commits the journal for all files. So the new
//! size of a file that was not synced can become durable before its pages do.

use std::sync::Arc;

use super::crash_contents::certain_content;
use super::disk::{Attributes, CallNo, ChangeNo};
use super::page::{Content, PAGE_BYTES, Page, PageNo, masked, page_of};
use super::profile::Profile;
use crate::PRIVATE_FILE_MODE;

/// A file: what programs see, what is durable, and every change in between.
#[derive(Clone)]
pub(super) struct FileNode {
    pub(super) current: Arc<Content>,
    pub(super) durable: Arc<Content>,
    /// All pending changes, oldest first.
    pub(super) events: Vec<Event>,
    /// Pages that a failed sync did not write, but that the kernel treats as written. Programs may
    /// still read their contents, but these pages never reach the disk unless they are written
    /// again.
    lost_pages: Vec<PageNo>,
    pub(super) attributes: Attributes,
}

/// A pending change to a file.
#[derive(Clone)]
pub(super) struct Event {
    pub(super) change_no: ChangeNo,
    pub(super) call: CallNo,
    pub(super) change: Change,
}

#[derive(Clone)]
pub(super) enum Change {
    Write {
        no: PageNo,
        /// The whole page after the write.
        page: Page,
        /// Whether the page was entirely beyond the end of the file before this write.
        is_new: bool,
    },
    Size {
        from_bytes: u64,
        to_bytes: u64,
        cause: Cause,
        /// Whether the journal has made this size durable, ahead of the file's pages.
        is_durable: bool,
        /// Whether the file has this size at the end of the call. A multi-page write changes
        /// the size once for each page.
        is_final: bool,
    },
}

/// The kind of call that changed a file's size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Write,
    Grow,
    Shrink,
    Allocate,
}

impl Cause {
    /// Whether ext4 and XFS record the new size in their journal at once, as they do with names.
    pub(super) fn is_journalled(self) -> bool {
        matches!(self, Cause::Shrink | Cause::Allocate)
    }
}

impl Default for FileNode {
    fn default() -> FileNode {
        let empty = Arc::default();
        FileNode::synced(empty, Attributes { mode: PRIVATE_FILE_MODE, modified_unix_ns: 0 })
    }
}

impl FileNode {
    /// A file without pending changes: everything in it is durable.
    pub(super) fn synced(content: Arc<Content>, attributes: Attributes) -> FileNode {
        FileNode {
            current: Arc::clone(&content),
            durable: content,
            events: Vec::new(),
            lost_pages: Vec::new(),
            attributes,
        }
    }

    /// Writes `bytes` as one change per page, numbered from `first`. Returns the number of changes.
    pub(super) fn write(
        &mut self,
        call: CallNo,
        first: ChangeNo,
        offset: u64,
        mut bytes: &[u8],
    ) -> u64 {
        let end_bytes = offset.saturating_add(bytes.len() as u64);
        let content = Arc::make_mut(&mut self.current);
        let mut change_no = first;
        let mut at = offset;
        while !bytes.is_empty() {
            let no = PageNo::holding(at);
            let start = no.bytes_before(at);
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE_BYTES - start));
            let page = overwritten(&content.pages.get_or_zero(no), start, part);
            let is_new = no.start_bytes() >= content.size_bytes;
            at = at.saturating_add(part.len() as u64);
            if at > content.size_bytes {
                self.events.push(Event {
                    change_no,
                    call,
                    change: Change::Size {
                        from_bytes: content.size_bytes,
                        to_bytes: at,
                        cause: Cause::Write,
                        is_durable: false,
                        is_final: at == end_bytes,
                    },
                });
                content.size_bytes = at;
            }
            content.pages.put(no, Arc::clone(&page));
            self.lost_pages.retain(|lost| *lost != no);
            self.events.push(Event { change_no, call, change: Change::Write { no, page, is_new } });
            change_no.0 += 1;
            bytes = rest;
        }
        change_no.0 - first.0
    }

    pub(super) fn set_size(&mut self, call: CallNo, change_no: ChangeNo, to_bytes: u64) {
        let cause = if to_bytes < self.current.size_bytes { Cause::Shrink } else { Cause::Grow };
        self.resize(call, change_no, to_bytes, cause);
        if cause == Cause::Shrink {
            Arc::make_mut(&mut self.current).pages.cut(to_bytes);
            self.lost_pages.retain(|no| no.start_bytes() < to_bytes);
        }
    }

    pub(super) fn allocate(&mut self, call: CallNo, change_no: ChangeNo, to_bytes: u64) {
        if to_bytes > self.current.size_bytes {
            self.resize(call, change_no, to_bytes, Cause::Allocate);
        }
    }

    fn resize(&mut self, call: CallNo, change_no: ChangeNo, to_bytes: u64, cause: Cause) {
        let from_bytes = self.current.size_bytes;
        if from_bytes == to_bytes {
            return;
        }
        Arc::make_mut(&mut self.current).size_bytes = to_bytes;
        let change =
            Change::Size { from_bytes, to_bytes, cause, is_durable: false, is_final: true };
        self.events.push(Event { change_no, call, change });
    }

    /// Makes everything durable, except pages that were lost by a failed sync.
    pub(super) fn make_durable(&mut self) {
        self.events.clear();
        if self.lost_pages.is_empty() {
            self.durable = Arc::clone(&self.current);
            return;
        }
        let mut content = (*self.current).clone();
        for no in &self.lost_pages {
            let kept = no.bytes_before(content.size_bytes);
            content.pages.put(*no, masked(&self.durable.pages.get_or_zero(*no), kept));
        }
        self.durable = Arc::new(content);
    }

    /// Simulates a failed sync: all pending writes are lost, and sizes stay pending until the next
    /// sync. If `read_old` is true, later reads of the lost pages return what is on the disk. If it
    /// is false, they return what was written.
    pub(super) fn lose_pages(&mut self, read_old: bool) {
        let mut lost: Vec<PageNo> = self
            .events
            .iter()
            .filter_map(|event| match event.change {
                Change::Write { no, .. } => Some(no),
                Change::Size { .. } => None,
            })
            .collect();
        self.events.retain(|event| matches!(event.change, Change::Size { .. }));
        // A page that a later shrink has removed is gone anyway.
        lost.retain(|no| no.start_bytes() < self.current.size_bytes);
        lost.extend(self.lost_pages.iter().copied());
        lost.sort_unstable();
        lost.dedup();
        if !read_old {
            self.lost_pages = lost;
            return;
        }
        // The file may have been truncated since the last successful sync. Then everything beyond
        // the smallest size that the file had in that time reads as zeros, regardless of what the
        // disk still holds.
        let shortest_bytes = self
            .events
            .iter()
            .filter_map(|event| match event.change {
                Change::Size { to_bytes, .. } => Some(to_bytes),
                Change::Write { .. } => None,
            })
            .fold(self.durable.size_bytes, u64::min);
        let content = Arc::make_mut(&mut self.current);
        for no in lost {
            let old = self.durable.pages.get_or_zero(no);
            content.pages.put(no, masked(&old, no.bytes_before(shortest_bytes)));
        }
        self.lost_pages.clear();
    }

    /// Updates the durable content with the newest size change that the journal has committed.
    /// That change and all earlier size changes are then no longer pending. `profile` determines
    /// which bytes the file is guaranteed to contain at the new size.
    pub(super) fn apply_journalled_sizes(&mut self, profile: Profile) {
        let Some(newest) = self.events.iter().rposition(Event::is_durable_size) else { return };
        let certain = certain_content(self, profile);
        let later = self.events.split_off(newest + 1);
        for event in std::mem::take(&mut self.events) {
            match event.change {
                Change::Write { .. } => self.events.push(event),
                Change::Size { to_bytes, cause: Cause::Shrink, .. } => self.cut_writes(to_bytes),
                Change::Size { .. } => {}
            }
        }
        self.events.extend(later);
        self.durable = Arc::new(certain);
    }

    /// Truncates the pending writes to the first `size_bytes` bytes of the file.
    fn cut_writes(&mut self, size_bytes: u64) {
        self.events.retain_mut(|event| match &mut event.change {
            Change::Write { no, page, .. } => {
                *page = masked(page, no.bytes_before(size_bytes));
                no.start_bytes() < size_bytes
            }
            Change::Size { .. } => true,
        });
    }

    /// Whether the file has a size change that is not yet durable.
    pub(super) fn has_pending_size(&self) -> bool {
        self.events
            .iter()
            .any(|event| matches!(event.change, Change::Size { is_durable: false, .. }))
    }

    /// Marks the journalled sizes of this file as durable, after a journal commit.
    pub(super) fn make_journalled_sizes_durable(&mut self) {
        for event in &mut self.events {
            if let Change::Size { cause, is_durable, .. } = &mut event.change
                && cause.is_journalled()
            {
                *is_durable = true;
            }
        }
    }
}

impl Event {
    /// Whether the journal has made this size change durable.
    pub(super) fn is_durable_size(&self) -> bool {
        matches!(self.change, Change::Size { is_durable: true, .. })
    }

    /// Whether this is a size change that becomes durable with the next journal commit.
    pub(super) fn waits_for_journal(&self) -> bool {
        match self.change {
            Change::Size { cause, is_durable, .. } => cause.is_journalled() && !is_durable,
            Change::Write { .. } => false,
        }
    }
}

/// A copy of `page` with `part` written at offset `start`.
fn overwritten(page: &Page, start: usize, part: &[u8]) -> Page {
    if let Ok(whole) = <[u8; PAGE_BYTES]>::try_from(part) {
        return page_of(whole);
    }
    let mut bytes = *page.bytes();
    bytes[start..start + part.len()].copy_from_slice(part);
    page_of(bytes)
}
