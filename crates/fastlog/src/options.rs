//! [`Options`]: how a log is created or opened.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::archive::Archive;
use crate::format::{Anchor, LogUid, Settings};
use crate::limits::{
    BATCH_ENTRIES_LIMIT, BATCH_MS, ENTRY_BYTES, FILL_STEP_BYTES, GROUPS, MEMORY_BYTES, OPEN_FILES,
    PREFETCH_BYTES, QUEUE_BYTES_LIMIT, QUEUE_ENTRIES_LIMIT, SEGMENT_BYTES_LIMIT,
};
use crate::limits::{FILL_AHEAD_BYTES, QUEUE_BYTES, SEGMENT_BYTES};
use crate::neighbours::Neighbours;
use crate::policy::{Durability, Flush, QUEUE_ENTRIES, Strategy};

/// Whether segments (the log's data files) are zero-filled before data is written to them. A sync
/// takes about half as long if the file does not grow. The cost is that every byte is written
/// twice. For flushes over 128 KiB this cost outweighs the gain, so FastLog then stops filling.
/// It also stops on a disk that is short of space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fill {
    /// The active segment is filled in steps: once data has overwritten one run of zeros, the next
    /// run is written. A segment that is created in advance is filled completely.
    Ahead {
        /// Number of bytes that are zero-filled in one step.
        step_bytes: u64,
    },
    /// Segments are not filled. Each file ends after its data.
    Never,
}

/// Which entries are kept in memory. The index of their file positions is always in memory, and
/// uses about 20 bytes per append, however many entries the append added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Memory {
    /// None. Every read goes to the file, which the operating system caches.
    #[default]
    Index,
    /// All uncompacted entries. They are loaded when the log is opened, and new ones are kept as
    /// they are written. If they exceed the budget, the least recently read are evicted.
    Eager {
        /// Maximum number of bytes that are kept.
        budget_bytes: u64,
    },
    /// Entries that have been written or read. A cache miss reads the entry from the file. A
    /// background thread then loads that entry and those after it into memory.
    Lazy {
        /// Maximum number of bytes that are kept.
        budget_bytes: u64,
        /// Number of bytes to prefetch.
        prefetch_bytes: u64,
    },
}

impl Memory {
    /// [`Memory::Eager`] with the default budget.
    pub const EAGER: Memory = Memory::Eager { budget_bytes: MEMORY_BYTES.default };
    /// [`Memory::Lazy`] with the default budget and prefetch.
    pub const LAZY: Memory =
        Memory::Lazy { budget_bytes: MEMORY_BYTES.default, prefetch_bytes: PREFETCH_BYTES.default };
}

/// Whether synced writes bypass the page cache, which is faster on some disks. If the file system
/// does not support this, the cache is used. Entries that bypassed the cache are read from disk
/// unless [`Options::memory`] keeps them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PastCache {
    /// Never bypass the cache.
    Never,
    /// Bypass the cache unless doing so is clearly slower. The log times both methods while it is
    /// in use, and repeats the measurement periodically.
    Measured,
    /// Bypass the cache whenever possible.
    Always,
}

/// Who does the background work of a log, such as flushes and syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stepping {
    /// The log's own threads.
    #[default]
    Thread,
    /// The caller, with [`FastLog::step`](crate::FastLog::step).
    Caller,
}

/// How a log is created or opened. The mode of an earlier start has no effect. Numbers are clamped to
/// their limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Durability level. The default is 1 (high), unless the log was converted with
    /// `raftlog migrate --durability`, which records another default.
    pub level: Option<Durability>,
    /// Strategy. The default is disk first.
    pub strategy: Option<Strategy>,
    /// Flush policy. The default is immediate.
    pub flush: Option<Flush>,
    /// Size at which a segment is full, 16 KiB to 1 GiB. The default is the size of the last start,
    /// and 64 MiB for a new log. On a small disk, segments end earlier.
    pub segment_bytes: Option<u64>,
    /// Whether segments are zero-filled in advance. At levels 0 and -1, the step size is capped at
    /// 64 KiB.
    pub fill: Fill,
    /// With [`Flush::Immediate`], the number of entries that may wait to be written before writers
    /// block. With [`Flush::Batch`], the limit is twice the threshold instead.
    pub queue_entries: u32,
    /// Number of bytes that may wait to be written.
    pub queue_bytes: u64,
    /// Whether to prepare the next segment in advance, by creating a file or recycling a purged
    /// one, so that no writer waits for a new file. While the log is open, this costs the disk
    /// space of one extra segment, or two after a purge. If purges are frequent, the log keeps as
    /// many files as a purge usually frees, up to 16 in all. A log that is short of space creates
    /// no spare files. It only reuses purged files, and removes them when an append needs the room.
    pub spares: bool,
    /// Whether synced writes bypass the page cache. `None` means [`PastCache::Measured`] if entries
    /// are kept in memory, and [`PastCache::Never`] with [`Memory::Index`].
    pub past_cache: Option<PastCache>,
    /// Which entries are kept in memory.
    pub memory: Memory,
    /// Whether a log with [`Flush::Batch`] flushes early if a thread, a callback or a future waits
    /// for the flush, as writers always do in disk-first mode. If this option is set, the threshold
    /// and the interval are only upper bounds. Concurrent writers still share a flush, but a lone
    /// writer does not wait for others.
    ///
    /// With any flush policy, this also lets concurrent writers poll instead of sleeping during
    /// short syncs.
    pub follow_load: bool,
    /// Maximum size of an entry's payload, and of its extensions, in bytes.
    pub entry_bytes_max: u64,
    /// Maximum number of groups. A log that already has more can still be opened.
    pub groups_max: u64,
    /// Approximate limit on open files. Half are for reading, and half are for full segments that
    /// await a sync.
    pub open_files: u64,
    /// Who does the background work.
    pub stepping: Stepping,
    /// The uid of a new log. `None` means a random one.
    pub uid: Option<LogUid>,
    /// See [`Options::with_archive`].
    pub archive: Option<Arc<dyn Archive>>,
    /// See [`Options::with_size_limit`].
    pub size_limit: Option<u64>,
    /// See [`Options::beside`], [`Options::beside_other_logs`] and [`Options::trial`].
    pub neighbours: Neighbours,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            level: None,
            strategy: None,
            flush: None,
            segment_bytes: None,
            fill: Fill::Ahead { step_bytes: FILL_AHEAD_BYTES },
            queue_entries: QUEUE_ENTRIES,
            queue_bytes: QUEUE_BYTES,
            spares: true,
            past_cache: None,
            memory: Memory::Index,
            follow_load: true,
            entry_bytes_max: ENTRY_BYTES.default,
            groups_max: GROUPS.default,
            open_files: OPEN_FILES.default,
            stepping: Stepping::Thread,
            uid: None,
            archive: None,
            size_limit: None,
            neighbours: Neighbours::default(),
        }
    }
}

impl Options {
    /// Adds `archive` to these options. A log that is opened with the result hands its purged
    /// segments to `archive`.
    #[must_use]
    pub fn with_archive(&self, archive: Arc<dyn Archive>) -> Options {
        Options { archive: Some(archive), ..self.clone() }
    }

    /// Limits the files of the log to `bytes`, or to 8 MiB if that is more. The log then works as
    /// on a disk of that size. The limit is not recorded in the log.
    #[must_use]
    pub fn with_size_limit(&self, bytes: u64) -> Options {
        Options { size_limit: Some(bytes), ..self.clone() }
    }

    /// Declares that the file at `path` is not this node's log, but for example its state machine.
    /// Repeat the call for each such file.
    ///
    /// No log is created beside a redb file or a placeholder that is not named here, because that file
    /// may show where the node's real log is. To find them, the first bytes of every other file in
    /// the directory are read. In a shared temporary directory, only a file with the log's own name counts.
    ///
    /// A log that exists already is only refused while the redb file from which it was converted still has
    /// that log, unless that file is named here.
    #[must_use]
    pub fn beside(&self, path: impl AsRef<Path>) -> Options {
        let mut options = self.clone();
        options.neighbours.named.push(path.as_ref().to_owned());
        options
    }

    /// Allows a new log beside any redb file and the placeholders of other logs, as in a directory with
    /// one log for each shard. A placeholder that leads to the new log itself is still refused,
    /// because it shows that this log is lost.
    #[must_use]
    pub fn beside_other_logs(&self) -> Options {
        let mut options = self.clone();
        options.neighbours.allows_other_logs = true;
        options
    }

    /// Opens a converted log although its redb source is still in use, to try FastLog on a copy. No node of
    /// the real cluster may run on such a log, because the two logs have their own votes.
    #[must_use]
    pub fn trial(&self) -> Options {
        let mut options = self.clone();
        options.neighbours.is_trial = true;
        options
    }

    /// Clamps each number to its limits.
    pub(super) fn limited(&self) -> Options {
        let mut options = self.clone();
        match &mut options.memory {
            Memory::Index => {}
            Memory::Eager { budget_bytes } => *budget_bytes = MEMORY_BYTES.within(*budget_bytes),
            Memory::Lazy { budget_bytes, prefetch_bytes } => {
                *budget_bytes = MEMORY_BYTES.within(*budget_bytes);
                *prefetch_bytes = PREFETCH_BYTES.within(*prefetch_bytes);
            }
        }
        if let Fill::Ahead { step_bytes } = &mut options.fill {
            *step_bytes = FILL_STEP_BYTES.within(*step_bytes);
        }
        let entries = QUEUE_ENTRIES_LIMIT.within(u64::from(options.queue_entries));
        options.queue_entries = u32::try_from(entries).unwrap_or(u32::MAX);
        options.queue_bytes = QUEUE_BYTES_LIMIT.within(options.queue_bytes);
        options.entry_bytes_max = ENTRY_BYTES.within(options.entry_bytes_max);
        options.groups_max = GROUPS.within(options.groups_max);
        options.open_files = OPEN_FILES.within(options.open_files);
        options
    }

    /// The settings with which a log runs, clamped to their limits. A new log has no `anchor`.
    pub(super) fn settings(&self, anchor: Option<&Anchor>) -> Settings {
        let default_level = anchor.and_then(|anchor| anchor.default_level);
        let last_segment_bytes = anchor.map(|anchor| anchor.settings.segment_bytes);
        let segment_bytes = self.segment_bytes.or(last_segment_bytes).unwrap_or(SEGMENT_BYTES);
        Settings {
            level: self.level.or(default_level).unwrap_or(Durability::High),
            strategy: self.strategy.unwrap_or(Strategy::DiskFirst),
            flush: limited_flush(self.flush.unwrap_or(Flush::Immediate)),
            segment_bytes: SEGMENT_BYTES_LIMIT.within(segment_bytes),
        }
    }

    pub(super) fn past_cache(&self) -> PastCache {
        self.past_cache.unwrap_or(match self.memory {
            Memory::Index => PastCache::Never,
            Memory::Eager { .. } | Memory::Lazy { .. } => PastCache::Measured,
        })
    }

    /// Number of bytes that are zero-filled in one step; 0 if segments are not filled.
    pub(super) fn fill_step(&self) -> u64 {
        match self.fill {
            Fill::Ahead { step_bytes } => step_bytes,
            Fill::Never => 0,
        }
    }
}

fn limited_flush(flush: Flush) -> Flush {
    let Flush::Batch { threshold_entries, interval } = flush else { return flush };
    let entries = BATCH_ENTRIES_LIMIT.within(u64::from(threshold_entries));
    Flush::Batch {
        threshold_entries: u32::try_from(entries).unwrap_or(u32::MAX),
        interval: interval.min(Duration::from_millis(BATCH_MS.most)),
    }
}
