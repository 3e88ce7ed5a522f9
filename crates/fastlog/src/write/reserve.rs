//! The reserve: a file without data that keeps disk space free for what ends a full disk.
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
/// These notes get only the space beyond so many times the state: the state itself, its base, and as
/// much again for entries.
const STATES_BEFORE_SNAPSHOTS: u64 = 4;

/// How much of the reserve a batch may use. Each kind leaves enough for the kinds after it, so that
/// many elections cannot keep a node from freeing its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// Entries: a little, and only if the disk has filled up since they were accepted.
    Append,
    /// Votes, keys and whatever else has no entries.
    Vote,
    /// Batches that remove entries or state, the copies of a purge, and what is acknowledged already.
    Compaction,
    /// A base: all of it.
    Base,
}

/// The parts of the reserve, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shares {
    /// Covers a new segment and the file system's own needs. Each part has this much to spare.
    pub(crate) margin: u64,
    votes: u64,
    compactions: u64,
    base: u64,
    /// For acknowledged entries. Like `copies`, it is only kept while the disk can spare it.
    queue: u64,
    copies: u64,
}

impl Shares {
    /// The margin for a log. It depends on the size of the disk and not on its free space, because the
    /// reserve must not shrink when another program fills the disk.
    pub(crate) fn margin_for(segment_bytes: u64, disk_bytes: u64) -> u64 {
        (segment_bytes / 8).min(disk_bytes / 256).clamp(32 << 10, 1 << 20)
    }

    pub(crate) fn new(margin: u64, groups: u64, state_bytes: u64, disk_bytes: u64) -> Shares {
        let spare_bytes = disk_bytes.saturating_sub(STATES_BEFORE_SNAPSHOTS * state_bytes);
        let snapshot_bytes = state_bytes.min(SNAPSHOT_BYTES_MAX).min(spare_bytes);
        // Rounding keeps the size of the file steady.
        let part = |bytes: u64| margin + bytes.next_multiple_of(32 << 10);
        Shares {
            margin,
            votes: part(groups * GROUP_BYTES),
            compactions: part(groups * GROUP_BYTES + snapshot_bytes),
            base: part(state_bytes + (state_bytes / 8).min(BASE_HEADERS_BYTES_MAX)),
            ..Shares::default()
        }
    }

    /// Adds room for a queue of `queue_bytes`, and for the copies that free a segment of `segment_bytes`.
    pub(crate) fn with_extras(
        self,
        segment_bytes: u64,
        log_bytes: u64,
        queue_bytes: u64,
    ) -> Shares {
        let step = |bytes: u64| bytes.checked_next_power_of_two().filter(|it| *it > self.margin);
        let copies = step(log_bytes / 8)
            .map_or(0, |bytes| bytes.min(segment_bytes.next_multiple_of(32 << 10)));
        Shares { queue: step(queue_bytes).unwrap_or_default(), copies, ..self }
    }

    /// The size of the parts that the log can do without.
    pub(crate) fn extras(self) -> u64 {
        self.queue + self.copies
    }

    /// Room for a base, and for compactions without snapshots, which are as small as votes.
    fn way_out(self) -> u64 {
        self.base + self.votes
    }

    /// What votes must leave of a reserve that had `whole_bytes` before the disk was full.
    pub(crate) fn kept_from_votes(self, whole_bytes: u64) -> u64 {
        self.way_out().max(whole_bytes.saturating_sub(self.votes + self.queue))
    }

    /// The space that must stay after a large batch with this claim, so that small ones can follow.
    pub(crate) fn kept_from_large(self, claim: Claim) -> u64 {
        self.kept_from(claim).max(self.way_out()) + self.votes / 2
    }

    /// How much of the reserve must stay after a batch with this claim.
    pub(crate) fn kept_from(self, claim: Claim) -> u64 {
        match claim {
            Claim::Append => self.base + self.compactions + self.votes,
            Claim::Vote => self.base + self.compactions,
            Claim::Compaction => self.base,
            Claim::Base => 0,
        }
    }
}

pub(crate) struct Reserve {
    files: Arc<Files>,
    /// `None` while the file does not exist.
    file: Option<NamedFile>,
    pub(crate) bytes: u64,
}

impl Reserve {
    /// The reserve as it is on the disk. Writes nothing.
    pub(crate) fn open(files: Arc<Files>) -> Reserve {
        let file = files.open(&files.dir.join(RESERVE_FILE), OpenMode::ReadWrite).ok();
        // A copy of the directory may have a hole here, which keeps no space.
        let is_stored = |file: &&NamedFile| !file.file.lacks_blocks();
        let bytes = file.as_ref().filter(is_stored).and_then(|file| file.size().ok());
        Reserve { files, file, bytes: bytes.unwrap_or_default() }
    }

    /// Makes the reserve at least `bytes` large, or leaves it as it is.
    pub(crate) fn grow_to(&mut self, bytes: u64) -> Result<(), IoError> {
        if bytes <= self.bytes {
            return Ok(());
        }
        let path = self.files.dir.join(RESERVE_FILE);
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(match self.files.open(&path, OpenMode::CreateNew) {
                Err(error) if error.source.kind() == ErrorKind::AlreadyExists => {
                    self.files.open(&path, OpenMode::ReadWrite)?
                }
                created => created?,
            }),
        };
        let grown = match file.allocate(bytes) {
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                write_zeros(file, self.bytes, bytes)
            }
            allocated => allocated.map_err(file.error("reserve space in")),
        };
        match grown {
            Ok(()) => self.bytes = bytes,
            // The part that was allocated is of more use to others.
            Err(_) => _ = file.shorten(self.bytes),
        }
        grown
    }

    /// Gives all but `bytes` back to the file system. Returns whether that freed anything.
    pub(crate) fn shrink_to(&mut self, bytes: u64) -> bool {
        let file = self.file.as_ref().filter(|_| bytes < self.bytes);
        let has_shrunk = file.is_some_and(|file| file.shorten(bytes).is_ok());
        if has_shrunk {
            self.bytes = bytes;
        }
        has_shrunk
    }
}
