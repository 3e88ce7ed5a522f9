//! Faults of the simulated device: calls that fail, and damage to files.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::disk::{CallNo, Disk};
use super::file::FileNode;
use super::page::{PAGE_BYTES, PageNo, SECTOR_BYTES, page_of, zero_page};

const EIO: i32 = 5;

/// The error that an injected fault returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Refusal {
    /// The device failed.
    Eio,
    /// The disk is full.
    Enospc,
}

impl Refusal {
    /// The corresponding I/O error.
    pub(crate) fn error(self) -> io::Error {
        match self {
            Refusal::Eio => io::Error::from_raw_os_error(EIO),
            Refusal::Enospc => io::ErrorKind::StorageFull.into(),
        }
    }
}

/// How a call that changes the disk fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fault {
    /// A file sync fails with EIO. The file's unsynced pages then count as clean, and never reach
    /// the disk unless they are written again. A later sync succeeds, and makes the new file size
    /// durable. Any other kind of call is unaffected.
    SyncFails {
        /// Whether later reads of these pages return the old on-disk data, not the written data.
        read_old: bool,
    },
    /// A write fails partway through. Any other kind of call is unaffected.
    WriteFails {
        /// The error.
        refusal: Refusal,
        /// How many bytes are written.
        written_bytes: u64,
    },
    /// The call fails, regardless of its kind. A file sync fails as with [`Fault::SyncFails`]; any
    /// other call fails without changing the disk.
    Fails(Refusal),
}

/// The zero-based sequence number of a read. Reads are counted separately from disk changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadNo(pub u64);

/// Which calls fail, and how.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultPlan {
    pub(super) calls: BTreeMap<CallNo, Fault>,
    pub(super) reads: BTreeSet<ReadNo>,
}

impl FaultPlan {
    /// An empty plan: no call fails.
    pub fn new() -> FaultPlan {
        FaultPlan::default()
    }

    /// Adds a call that fails.
    pub fn at(mut self, call: CallNo, fault: Fault) -> FaultPlan {
        self.calls.insert(call, fault);
        self
    }

    /// Adds a read that fails with EIO.
    pub fn at_read(mut self, read: ReadNo) -> FaultPlan {
        self.reads.insert(read);
        self
    }
}

/// Damage to a file that is not in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Damage {
    /// One bit is flipped.
    FlippedBit {
        /// Byte offset in the file.
        offset_bytes: u64,
        /// Bit number within the byte, 0 to 7.
        bit: u8,
    },
    /// A sector of 512 bytes reads as zeros.
    ZeroedSector {
        /// Zero-based sector number.
        sector: u64,
    },
    /// A page of 4096 bytes reads as zeros.
    ZeroedPage {
        /// Zero-based page number.
        page: u64,
    },
    /// A page holds the wrong data: another page's content, or a stale version of its own.
    ForeignPage {
        /// Zero-based page number.
        page: u64,
        /// The content, at most 4096 bytes. The rest is zeros.
        bytes: Vec<u8>,
    },
    /// The file is truncated.
    Shortened {
        /// The new size.
        size_bytes: u64,
    },
    /// The file is removed.
    Missing,
}

impl Disk {
    /// A copy of this disk with one file damaged. The file's pending changes become durable.
    ///
    /// # Errors
    /// When there is no such file.
    pub fn damaged(&self, path: &Path, damage: &Damage) -> io::Result<Disk> {
        let mut disk = self.clone();
        let ino = disk.find(path)?;
        let file = disk.file(ino)?;
        let mut content = (*file.current).clone();
        match damage {
            Damage::FlippedBit { offset_bytes, bit } => {
                let page = PageNo::holding(*offset_bytes);
                let mut bytes = *content.pages.get_or_zero(page).bytes();
                if let Some(byte) = bytes.get_mut(page.bytes_before(*offset_bytes)) {
                    *byte ^= 1 << (bit & 7);
                }
                content.pages.put(page, page_of(bytes));
            }
            Damage::ZeroedSector { sector } => {
                let start = sector.saturating_mul(SECTOR_BYTES as u64);
                let page = PageNo::holding(start);
                let start_in_page = page.bytes_before(start);
                let mut bytes = *content.pages.get_or_zero(page).bytes();
                if let Some(bytes) = bytes.get_mut(start_in_page..start_in_page + SECTOR_BYTES) {
                    bytes.fill(0);
                }
                content.pages.put(page, page_of(bytes));
            }
            Damage::ZeroedPage { page } => content.pages.put(PageNo(*page), zero_page()),
            Damage::ForeignPage { page, bytes } => {
                let mut whole = [0; PAGE_BYTES];
                for (into, from) in whole.iter_mut().zip(bytes) {
                    *into = *from;
                }
                content.pages.put(PageNo(*page), page_of(whole));
            }
            Damage::Shortened { size_bytes } => {
                content.size_bytes = content.size_bytes.min(*size_bytes);
            }
            Damage::Missing => {
                disk.remove(path)?;
                disk.make_names_durable(None)?;
                return Ok(disk);
            }
        }
        // Bytes after the end of the file must stay zeros.
        content.pages.cut(content.size_bytes);
        let damaged = FileNode::synced(Arc::new(content), file.attributes);
        *disk.file_mut(ino)? = damaged;
        Ok(disk)
    }
}
