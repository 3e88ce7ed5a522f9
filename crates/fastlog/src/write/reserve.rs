//! The reserve: a file without data that holds disk space for the writes that free a full disk.
//!
//! Freeing space takes space, because a compaction is a record and a purge writes a base. When such
//! a write finds the disk full, the file is shortened and the write is tried again. The file is
//! never synced: if a crash changes its size, the next write corrects that.

use std::io::ErrorKind;
use std::sync::Arc;

use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::format::RESERVE_FILE;
use crate::write::zeros::write_zeros;
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

/// Room for one small batch of a group, such as a vote or a compaction.
const GROUP_BYTES: u64 = 128;
/// The most that is kept for the headers of the segments over which a large base extends.
const BASE_HEADERS_BYTES_MAX: u64 = 512 << 10;
/// The most that is kept for the snapshot notes that compactions may bring.
const SNAPSHOT_BYTES_MAX: u64 = 64 << 20;
/// Snapshot notes get only the space that the disk has beyond this many times the size of the
/// state. That covers the state itself, its base, and as much again for entries.
const STATES_BEFORE_SNAPSHOTS: u64 = 4;
/// Shares are rounded up to a multiple of this size, so that the size of the file rarely changes.
const ROUNDING_BYTES: u64 = 32 << 10;

/// How much of the reserve a batch may use. Each kind leaves enough for the kinds after it, so that
/// many elections cannot keep a node from freeing its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// Entries: a little, and only if the disk has filled up since they were accepted.
    Append,
    /// Votes, keys and whatever else has no entries.
    Vote,
    /// Batches that remove entries or state, the copies of a purge, and batches that are already
    /// acknowledged.
    Compaction,
    /// A base, which may use the entire reserve.
    Base,
}

/// The parts of the reserve, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shares {
    /// Covers a new segment and the file system's own needs. Each required part includes it.
    pub(crate) margin: u64,
    votes: u64,
    compactions: u64,
    base: u64,
    /// For acknowledged entries that are not written yet. `queue` and `copies` are the extras,
    /// which are only reserved while the disk has enough free space.
    queue: u64,
    copies: u64,
}

impl Shares {
    /// The margin for a log. It depends on the size of the disk and not on its free space, because
    /// the reserve must not shrink when another program fills the disk.
    pub(crate) fn margin_for(segment_bytes: u64, disk_bytes: u64) -> u64 {
        (segment_bytes / 8).min(disk_bytes / 256).clamp(32 << 10, 1 << 20)
    }

    /// The required parts for `groups` groups whose state takes `state_bytes`.
    pub(crate) fn new(margin: u64, groups: u64, state_bytes: u64, disk_bytes: u64) -> Shares {
        let unused_bytes = disk_bytes.saturating_sub(STATES_BEFORE_SNAPSHOTS * state_bytes);
        let snapshot_bytes = state_bytes.min(SNAPSHOT_BYTES_MAX).min(unused_bytes);
        let header_bytes = (state_bytes / 8).min(BASE_HEADERS_BYTES_MAX);
        let part = |bytes: u64| margin + bytes.next_multiple_of(ROUNDING_BYTES);
        Shares {
            margin,
            votes: part(groups * GROUP_BYTES),
            compactions: part(groups * GROUP_BYTES + snapshot_bytes),
            base: part(state_bytes + header_bytes),
            ..Shares::default()
        }
    }

    /// Adds the extras: room for a queue of `queue_bytes`, and for the copies that free a segment
    /// of `segment_bytes`. A small log gets room to copy only about an eighth of its `log_bytes`.
    pub(crate) fn with_extras(
        self,
        segment_bytes: u64,
        log_bytes: u64,
        queue_bytes: u64,
    ) -> Shares {
        let queue = self.round_extra(queue_bytes).unwrap_or_default();
        let copies = match self.round_extra(log_bytes / 8) {
            Some(bytes) => bytes.min(segment_bytes.next_multiple_of(ROUNDING_BYTES)),
            None => 0,
        };
        Shares { queue, copies, ..self }
    }

    /// Rounds an extra up to a power of two. Returns `None` if the margin already covers it.
    fn round_extra(self, bytes: u64) -> Option<u64> {
        let rounded = bytes.checked_next_power_of_two()?;
        if rounded > self.margin { Some(rounded) } else { None }
    }

    /// The size that the reserve must have before entries may be appended.
    pub(super) fn required(self) -> u64 {
        self.kept_from(Claim::Append)
    }

    /// The size of the parts that the log can do without.
    pub(super) fn extras(self) -> u64 {
        self.queue + self.copies
    }

    /// The least that it takes to free a full disk: room for a base, and for compactions without
    /// snapshots, which are as small as votes.
    fn least_to_free_disk(self) -> u64 {
        self.base + self.votes
    }

    /// What votes must leave of a reserve that had `bytes_before_full` before the disk was full.
    pub(super) fn kept_from_votes(self, bytes_before_full: u64) -> u64 {
        let for_votes = self.votes + self.queue;
        self.least_to_free_disk().max(bytes_before_full.saturating_sub(for_votes))
    }

    /// The space that must remain after a large batch with this claim, so that small batches can
    /// follow.
    pub(crate) fn kept_from_large(self, claim: Claim) -> u64 {
        self.kept_from(claim).max(self.least_to_free_disk()) + self.votes / 2
    }

    /// The part of the reserve that only a base may use.
    pub(crate) fn for_base(self) -> u64 {
        self.base
    }

    /// How much of the reserve must remain after a batch with this claim.
    pub(crate) fn kept_from(self, claim: Claim) -> u64 {
        match claim {
            Claim::Append => self.base + self.compactions + self.votes,
            Claim::Vote => self.base + self.compactions,
            Claim::Compaction => self.base,
            Claim::Base => 0,
        }
    }
}

/// The reserve file, and how much space it holds.
pub(crate) struct Reserve {
    files: Arc<Files>,
    /// `None` while the file does not exist.
    file: Option<NamedFile>,
    pub(super) bytes: u64,
}

impl Reserve {
    /// The reserve as it is on the disk. Writes nothing.
    pub(crate) fn open(files: Arc<Files>) -> Reserve {
        let file = files.open(&files.dir.join(RESERVE_FILE), OpenMode::ReadWrite).ok();
        let bytes = match &file {
            // In a copy of the directory, the file may be sparse. Then it holds no space.
            Some(file) if !file.file.lacks_blocks() => file.size().unwrap_or_default(),
            _ => 0,
        };
        Reserve { files, file, bytes }
    }

    /// Makes the reserve at least `bytes` large, or leaves it as it is.
    pub(super) fn grow_to(&mut self, bytes: u64) -> Result<(), IoError> {
        if bytes <= self.bytes {
            return Ok(());
        }
        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(create_or_open(&self.files)?),
        };
        let grown = match file.allocate(bytes) {
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                write_zeros(file, self.bytes, bytes)
            }
            allocated => allocated.map_err(file.error("reserve space in")),
        };
        match grown {
            Ok(()) => self.bytes = bytes,
            // Free a partial allocation, because other writes have more use for the space.
            Err(_) => _ = file.shorten(self.bytes),
        }
        grown
    }

    /// Shortens the file to `bytes`. Returns whether that freed anything.
    pub(crate) fn shrink_to(&mut self, bytes: u64) -> bool {
        if bytes >= self.bytes {
            return false;
        }
        let has_shrunk = self.file.as_ref().is_some_and(|file| file.shorten(bytes).is_ok());
        if has_shrunk {
            self.bytes = bytes;
        }
        has_shrunk
    }
}

fn create_or_open(files: &Files) -> Result<NamedFile, IoError> {
    let path = files.dir.join(RESERVE_FILE);
    match files.open(&path, OpenMode::CreateNew) {
        Err(error) if error.source.kind() == ErrorKind::AlreadyExists => {
            files.open(&path, OpenMode::ReadWrite)
        }
        created => created,
    }
}
