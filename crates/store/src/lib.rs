//! Recognises, opens, reads and writes Raft logs of all formats.
//!
//! Each format's reader decodes bytes into [`raftlog_model`] entries. All other code uses file
//! offsets only to report faults. Sources are opened read-only and never written.

#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::cast_possible_truncation,
        clippy::disallowed_methods
    )
)]

pub mod ahead;
mod bolt;
pub mod boltdb;
mod btree;
pub mod codec;
pub mod d_engine;
mod deprecated;
pub mod detect;
pub mod dgraph;
mod driver;
pub mod embedded;
pub mod etcd_wal;
pub mod fastlog;
mod files;
pub mod follow;
mod grouped;
mod identity;
mod lock;
#[cfg(any(feature = "memory", test))]
pub mod memory;
mod newer_log;
mod not_understood;
pub mod open;
mod opening;
mod other_formats;
mod ownership;
mod profile;
pub mod raft_engine;
pub mod raft_fastlog;
pub mod raft_wal;
mod read_ahead;
pub mod redb;
mod rejoin;
pub mod releases;
pub mod rocksdb;
pub mod salvage;
mod shell;
pub mod snapshots;
mod space_estimate;
mod sparse_index;
pub mod target;
mod window;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftlog_model::{
    Code, Entry, EntryHead, Fault, FaultKind, GroupId, HeadRun, IndexRange, IoError, LogId,
    LogIndex, LogState, Place, Server, Term,
};
use raftlog_vfs::Holder;

pub use self::redb::{RedbFormat, RedbOrigin, RedbSchema};
pub use detect::{Description, Detected, Layout, Product};
pub use driver::Format;
pub use grouped::GroupedStore;
pub use identity::MemberAndCluster;
pub use open::{Damaged, OpenOptions, Opened, SinkOptions};
pub use opening::{OpeningStep, OpeningWatch, unwatched};
pub use profile::{HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
pub use raft_fastlog::Reading;
pub use rejoin::{NO_LOG_LEFT, rejoin};
#[doc(hidden)]
pub use shell::{quoted, quoted_path, unused_name, with_suffix};
pub use snapshots::{Snapshot, Snapshots};
pub use space_estimate::SpaceEstimator;

// Earlier releases exported these names.
#[doc(hidden)]
pub use self::{MemberAndCluster as Whose, RecordRaftState as RecordSays, SpaceEstimator as Room};

/// Why a store could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The operating system returned an error.
    #[error(transparent)]
    Io(#[from] IoError),
    /// The data is damaged or invalid.
    #[error("{0}")]
    Fault(Box<Fault>),
    /// The data is so damaged that the log cannot be told apart from other data.
    #[error("{fault}")]
    Hidden {
        /// What is wrong with the data.
        fault: Box<Fault>,
        /// The parts of the file that could be the log, and how to choose one, as lines of text.
        seen: Vec<String>,
    },
    /// A live process uses the store.
    #[error("{} is in use{}", path.display(), describe_holder(holder))]
    Locked {
        /// The locked file.
        path: PathBuf,
        /// The process that holds the lock.
        holder: Holder,
    },
    /// The path does not exist, or has no Raft log.
    #[error("{}: {reason}", path.display())]
    NotFound {
        /// The requested path.
        path: PathBuf,
        /// What the path contains instead, one line.
        reason: String,
        /// What was searched: files, tables, types; one line each.
        seen: Vec<String>,
    },
    /// The format is known, but raftlog cannot read this version or feature of it.
    #[error("{}: {what}", path.display())]
    Unsupported {
        /// The store.
        path: PathBuf,
        /// What is not supported, one line.
        what: String,
        /// What the operator can do, one line.
        way_out: String,
    },
    /// There are several candidates, and the operator has to choose.
    #[error("{}: {what}", path.display())]
    Ambiguous {
        /// The requested path.
        path: PathBuf,
        /// What is ambiguous, one line.
        what: String,
        /// The candidates, one line each.
        candidates: Vec<String>,
        /// How the operator chooses one.
        by: Choice,
    },
    /// The caller's progress callback cancelled the operation.
    #[error("stopped")]
    Stopped,
    /// A target already exists, is inside its source, or cannot hold the data.
    #[error("{}: {what}", path.display())]
    Refused {
        /// The affected path.
        path: PathBuf,
        /// The reason, one line.
        what: String,
        /// What the operator can do, one line.
        way_out: String,
    },
}

/// How an operator chooses one of several candidates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Choice {
    /// By the path of one candidate.
    Path,
    /// By naming a table in the file.
    Table,
    /// By a file name pattern that matches a set of related files.
    Files(String),
}

impl StoreError {
    /// Turns `Hidden` into a plain `Fault`, for callers that cannot choose among its candidates.
    pub fn without_candidates(self) -> StoreError {
        match self {
            StoreError::Hidden { fault, .. } => StoreError::Fault(fault),
            other => other,
        }
    }
}

impl From<Fault> for StoreError {
    fn from(fault: Fault) -> Self {
        StoreError::Fault(Box::new(fault))
    }
}

fn describe_holder(holder: &Holder) -> String {
    match (&holder.name, holder.pid) {
        (Some(name), Some(pid)) => format!(" by {name} (pid {pid})"),
        (None, Some(pid)) => format!(" by pid {pid}"),
        (Some(name), None) => format!(" by {name}"),
        (None, None) => " by another process".to_owned(),
    }
}

/// An entry with its location in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located {
    /// The entry.
    pub entry: Entry,
    /// File and byte range of the encoded entry, if the format's reader provides them.
    pub place: Option<Place>,
    /// Faults that did not prevent the entry from being read, for example an index that differs
    /// from its key. Empty for a sound entry.
    pub faults: Vec<Fault>,
}

impl Located {
    /// The entry without contents.
    pub fn into_head(self) -> LocatedHead {
        LocatedHead { head: self.entry.head(self.place), faults: self.faults }
    }
}

/// An entry's head (its metadata, without the contents) and its faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedHead {
    /// The entry without contents.
    pub head: EntryHead,
    /// See [`Located::faults`].
    pub faults: Vec<Fault>,
}

/// An iterator over entries in index order. An `Err(StoreError::Fault)` stands for one damaged
/// range, and the iterator continues after it. After any other error it ends. The iterator can run
/// on another thread; see [`ahead`].
pub type Entries<'s> = Box<dyn Iterator<Item = Result<Located, StoreError>> + Send + 's>;

/// Like [`Entries`], but without the entry contents.
pub type Heads<'s> = Box<dyn Iterator<Item = Result<LocatedHead, StoreError>> + 's>;

/// An item of [`HeadRuns`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadPiece {
    /// Sound entries with consecutive indexes.
    Run(HeadRun),
    /// One entry.
    One(LocatedHead),
}

/// Like [`Heads`], but consecutive entries that differ only in length may be merged into one run.
pub type HeadRuns<'s> = Box<dyn Iterator<Item = Result<HeadPiece, StoreError>> + 's>;

/// How thoroughly a store is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Checks structure and bounds, but no checksums of large files.
    Quick,
    /// Checks everything.
    Full,
}

impl Level {
    /// The level's name on the command line and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Level::Quick => "quick",
            Level::Full => "full",
        }
    }

    /// Whether the check reads a file of this size completely. The quick level does so only for
    /// small files.
    pub(crate) fn reads_whole(self, size_bytes: u64) -> bool {
        self == Level::Full || size_bytes <= 16 << 20
    }
}

/// The [`Checked::counts`] key for the number of replaced and deleted records.
pub const SUPERSEDED_RECORDS: &str = "superseded records";

/// The [`Checked::counts`] key for the number of encrypted payloads. raftlog neither shows nor
/// copies them.
pub const ENCRYPTED_PAYLOADS: &str = "encrypted payloads";

/// The result of checking a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// The faults, in the order in which they were found.
    pub faults: Vec<Fault>,
    /// Bytes that were checked.
    pub checked_bytes: u64,
    /// Bytes of interrupted writes.
    pub torn_bytes: u64,
    /// Counts under format-specific names: ("pages", 128), ("segments", 17), ...
    pub counts: Vec<(&'static str, u64)>,
}

impl Checked {
    /// Merges in the result of checking another part of the store.
    pub fn add(&mut self, part: Checked) {
        self.faults.extend(part.faults);
        self.checked_bytes = self.checked_bytes.saturating_add(part.checked_bytes);
        self.torn_bytes = self.torn_bytes.saturating_add(part.torn_bytes);
        for (name, count) in part.counts {
            match self.counts.iter_mut().find(|(known, _)| *known == name) {
                Some((_, sum)) => *sum = sum.saturating_add(count),
                None => self.counts.push((name, count)),
            }
        }
    }
}

/// The state of a record in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordStatus {
    /// Part of the log that a node would read.
    Live,
    /// Replaced by a later record.
    Superseded,
    /// Deleted by a later record, or no longer referenced.
    Dead,
    /// Left by an interrupted write.
    Torn,
    /// Damaged.
    Damaged,
}

impl RecordStatus {
    /// The status name used in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            RecordStatus::Live => "live",
            RecordStatus::Superseded => "superseded",
            RecordStatus::Dead => "dead",
            RecordStatus::Torn => "torn",
            RecordStatus::Damaged => "damaged",
        }
    }
}

/// The result of verifying a record's checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordChecksum {
    /// The checksum matches.
    Ok,
    /// The checksum does not match.
    Bad,
    /// The record has no checksum.
    None,
}

impl RecordChecksum {
    /// The name used for this result in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            RecordChecksum::Ok => "ok",
            RecordChecksum::Bad => "bad",
            RecordChecksum::None => "none",
        }
    }
}

/// A record as it is stored in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The file and byte range.
    pub place: Place,
    /// The format-specific record type: "leaf logs", "entries", "hard state", "slot 0".
    pub kind: String,
    /// The group that the record belongs to, if any.
    pub group: Option<GroupId>,
    /// The log indexes that the record covers.
    pub range: Option<IndexRange>,
    /// Number of entries in the record.
    pub entries: u64,
    /// Whether the checksum matches.
    pub checksum: RecordChecksum,
    /// The record's state in the log.
    pub status: RecordStatus,
    /// The term, vote and commit index stored in the record.
    pub says: RecordRaftState,
}

impl Record {
    /// A live record of the unnamed group, without a checksum.
    pub(crate) fn new(place: Place, kind: impl Into<String>) -> Record {
        Record {
            place,
            kind: kind.into(),
            group: Some(GroupId::Unnamed),
            range: None,
            entries: 0,
            checksum: RecordChecksum::None,
            status: RecordStatus::Live,
            says: RecordRaftState::default(),
        }
    }
}

/// The term, vote and commit index in a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordRaftState {
    /// The term of an entry, snapshot or hard state.
    pub term: Option<Term>,
    /// The member voted for.
    pub vote: Option<u64>,
    /// The commit index of a hard state.
    pub commit: Option<LogIndex>,
}

/// How the space in the files is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    /// Size of the store's files.
    pub file_bytes: u64,
    /// Bytes of live records or reachable pages.
    pub live_bytes: u64,
    /// Bytes free for reuse, if the format records them.
    pub free_bytes: Option<u64>,
}

impl Space {
    /// Adds the space used by another part of the store.
    pub fn add(&mut self, part: Space) {
        self.file_bytes = self.file_bytes.saturating_add(part.file_bytes);
        self.live_bytes = self.live_bytes.saturating_add(part.live_bytes);
        if let Some(bytes) = part.free_bytes {
            self.free_bytes = Some(self.free_bytes.unwrap_or_default().saturating_add(bytes));
        }
    }
}

/// Reads every stored record, including replaced and damaged ones.
pub trait RecordScan {
    /// Calls `visit` for each record in file order until `visit` breaks.
    ///
    /// # Errors
    /// When the files cannot be read. A damaged record is passed to `visit` and is not an error.
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError>;
}

/// Reads the log that a Raft node would see if it opened the store now.
pub trait LogSource {
    /// What the store can hold.
    fn profile(&self) -> &'static Profile;
    /// The groups in ascending order.
    fn groups(&self) -> Result<Vec<GroupId>, StoreError>;
    /// The state of a group, without its entries.
    fn state(&self, group: &GroupId) -> Result<LogState, StoreError>;
    /// The entries of `group` in `range`, in index order.
    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError>;
    /// Like [`LogSource::entries`], but without the contents. If the store has an index, no payload
    /// is read.
    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError>;
    /// Like [`LogSource::heads`], but consecutive entries that differ only in length may be merged
    /// into one run. This is faster for callers that only count.
    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One))))
    }
}

/// A log store that is open for reading.
pub trait Store: LogSource + RecordScan {
    /// The format.
    fn format(&self) -> Format;
    /// The files that were opened, as the operator named them.
    fn files(&self) -> &[StoreFile];
    /// The faults found while opening, for example an interrupted write. [`Store::check`] returns
    /// them too.
    fn opening_faults(&self) -> &[Fault];
    /// Checks the store. `progress` is called with the number of bytes checked so far, and can
    /// return `Break` to end the check.
    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError>;
    /// Has no effect. Older programs may still call it.
    #[doc(hidden)]
    #[deprecated = "it has no effect"]
    fn forgo_heads(&self) {}
    /// How the file space is used.
    fn space(&self) -> Result<Space, StoreError>;
    /// The page size, in formats where it varies.
    fn page_bytes(&self) -> Option<u64> {
        None
    }
    /// The segment size, in formats where it varies.
    fn segment_bytes(&self) -> Option<u64> {
        None
    }
    /// Whether the store shows that a server has written to it. Only BoltDB stores show this, so
    /// the answer is false for all other formats.
    ///
    /// The answer helps to recognise that one store is a file copy of another. The stores of two
    /// nodes differ in their bytes once servers have written to them, even if their logs are equal.
    /// By contrast, raftlog writes identical bytes for equal logs. So identical bytes indicate a
    /// file copy only if a server has written to the store.
    fn is_in_use(&self) -> bool {
        false
    }
    /// Whether a node may start from this snapshot, which is stored next to the log. Some logs
    /// record which snapshots are allowed. The rest allow any snapshot.
    fn starts_from(&self, _snapshot: LogId) -> bool {
        true
    }
    /// The index of the first entry of an interrupted write at the end of `group`; `None` if no
    /// such write is known. The entries of that write were never acknowledged, so it is not a fault
    /// if the stored term and vote are missing, or are older than these entries.
    fn unfinished_from(&self, _group: &GroupId) -> Option<LogIndex> {
        None
    }
    /// If an entry is encrypted or damaged, [`LogSource::entries`] may omit its payload. This
    /// method returns the length of the omitted payload. Returns `None` if the unnamed group has no
    /// such entry at this index.
    fn withheld_bytes(&self, _index: LogIndex) -> Option<u64> {
        None
    }
    /// The last index that was applied to the state machine database next to the log. All entries
    /// up to this index are committed. Returns `None` if the index is not known.
    fn applied(&self) -> Option<LogIndex> {
        None
    }
    /// The members according to the state machine database, which may have rejected a membership
    /// change that is in the log. Empty if the database does not record members.
    fn applied_members(&self) -> Vec<Server> {
        Vec::new()
    }
    /// Like [`Store::applied`], for one group.
    fn applied_in(&self, group: &GroupId) -> Option<LogIndex> {
        self.applied().filter(|_| *group == GroupId::Unnamed)
    }
    /// Like [`Store::applied_members`], for one group.
    fn members_in(&self, group: &GroupId) -> Vec<Server> {
        if *group == GroupId::Unnamed { self.applied_members() } else { Vec::new() }
    }
    /// The ids of the old and new voters, if [`Store::members_in`] is a joint configuration.
    fn joint_voters_in(&self, _group: &GroupId) -> Option<[Vec<String>; 2]> {
        None
    }
    /// A cursor for the entries that a running server appends after the end of this store; `None`
    /// if the format does not allow it.
    fn follow(&self) -> Option<Box<dyn follow::Follow>> {
        None
    }
    /// Whether this file has redb's file format 3 and was written by redb 2.x. The writer matters,
    /// because redb 2.x cannot open a file of format 3 that a newer release wrote.
    fn is_of_redb_2_in_format_3(&self) -> bool {
        false
    }
    /// If a second encoding fits the log as well as the one in which it is read, a sentence that
    /// says so.
    fn encoding_doubt(&self) -> Option<String> {
        None
    }
    /// The indexes of compacted entries that are read from an archive next to the log, if any.
    fn history(&self, _group: &GroupId) -> Option<IndexRange> {
        None
    }
    /// Data in the store that is not part of a Raft log: names and row counts ("users", 12).
    fn other_contents(&self) -> Vec<(String, u64)> {
        Vec::new()
    }
}

/// A file of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreFile {
    /// The path.
    pub path: PathBuf,
    /// The file size.
    pub size_bytes: u64,
}

/// Writes a log into a new target, under a temporary name. [`target::Sealed::publish`] gives the
/// target its final name. Dropping the sink before `seal` removes everything. After an error, a
/// sink can only be dropped, because it may have lost entries.
pub trait LogSink {
    /// What the target can hold.
    fn profile(&self) -> &'static Profile;
    /// Begins the next group with its state. Groups must come in ascending order. `state.bounds` is
    /// ignored.
    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError>;
    /// Appends entries to the current group. Their indexes must ascend.
    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError>;
    /// Completes and syncs everything under the temporary name.
    fn seal(self: Box<Self>) -> Result<target::Sealed, StoreError>;
}

/// Adds the attempted action and the path to a system error.
pub(crate) fn io_error(
    action: &'static str,
    path: &Path,
) -> impl FnOnce(std::io::Error) -> StoreError {
    let path = path.to_owned();
    move |source| StoreError::Io(IoError::new(action, path, source))
}

/// The indexes from `first` to `last`; `None` if `last` is lower than `first`.
pub(crate) fn indexes(first: u64, last: u64) -> Option<IndexRange> {
    IndexRange::new(LogIndex(first), LogIndex(last))
}

/// A fault described in one line.
pub(crate) fn fault_with_message(code: Code, found: impl Into<String>) -> Fault {
    Fault::new(code, FaultKind::Note { found: found.into() })
}

/// A fault described in one line, with the expected value.
pub(crate) fn fault_with_expected(
    code: Code,
    message: impl Into<String>,
    expected: impl Into<String>,
    found: Option<String>,
) -> Fault {
    let (message, expected) = (message.into(), expected.into());
    Fault::new(code, FaultKind::Broken { message, expected, found })
}

/// Rejects any named group with `NotFound`. Used by stores that only have the unnamed group.
pub(crate) fn reject_named_group(path: &Path, group: &GroupId) -> Result<(), StoreError> {
    let GroupId::Named(name) = group else { return Ok(()) };
    Err(StoreError::NotFound {
        path: path.to_owned(),
        reason: format!("no group {}", name.escape_debug()),
        seen: vec!["the unnamed group".to_owned()],
    })
}
