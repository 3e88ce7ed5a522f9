//! The traits through which every format is read.

use std::ops::ControlFlow;
use std::path::PathBuf;

use crate::api::{
    BatchListener, Batches, Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, Profile,
    RecordScan, StoreError, batches_of, follow,
};
use raftlog_model::{
    Durability, Finding, GroupId, IndexRange, LogId, LogIndex, LogState, Remedy, Server,
    SnapshotNote,
};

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
    pub(crate) fn add(&mut self, part: Space) {
        self.file_bytes = self.file_bytes.saturating_add(part.file_bytes);
        self.live_bytes = self.live_bytes.saturating_add(part.live_bytes);
        if let Some(bytes) = part.free_bytes {
            self.free_bytes = Some(self.free_bytes.unwrap_or_default().saturating_add(bytes));
        }
    }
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
    /// The same items as [`LogSource::entries`], in batches.
    #[doc(hidden)]
    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        Ok(batches_of(self.entries(group, range)?))
    }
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
    /// What was found while opening, for example an interrupted write. [`Store::check`] returns it too.
    fn opening_findings(&self) -> Vec<Finding>;
    /// Checks the store, and gives each finding the remedy that only the reader can know. `progress` is
    /// called with the number of bytes checked so far, and can return `Break` to end the check.
    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError>;
    /// As [`Store::check`], for a store that is compared with no other. It may save the time for a digest
    /// of its state.
    #[doc(hidden)]
    fn check_alone(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.check(level, progress)
    }
    /// As [`Store::check_alone`] at the full level. If the check decodes the entries of a group, it
    /// passes them to `listener`, which then need not read them again. Groups come in any order. A check
    /// may leave out groups, and may leave out entries of a group in which it finds a fault.
    #[doc(hidden)]
    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        _listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        self.check_alone(Level::Full, progress)
    }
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
    /// What the files show about the start of the cluster.
    #[doc(hidden)]
    fn origin(&self) -> super::LogOrigin {
        super::LogOrigin::default()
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
    #[doc(hidden)]
    fn follow(&self) -> Option<Box<dyn follow::Follow>> {
        None
    }
    /// From now on, also shows the entries before the snapshot that the files still hold. `None` if
    /// it has shown all of them anyway.
    #[doc(hidden)]
    fn reach_back(&mut self) -> Option<Reach> {
        None
    }
    /// If a second encoding fits the log as well as the one in which it is read, a sentence that
    /// says so.
    fn encoding_doubt(&self) -> Option<String> {
        None
    }
    /// The durability with which a FastLog was last opened.
    #[doc(hidden)]
    fn durability(&self) -> Option<Durability> {
        None
    }
    /// The durability that a conversion has recorded for the starts of a FastLog that set none.
    #[doc(hidden)]
    fn default_durability(&self) -> Option<Durability> {
        None
    }
    /// When a FastLog was created.
    #[doc(hidden)]
    fn created_unix_ms(&self) -> Option<u64> {
        None
    }
    /// The format's own type, for code of that format that needs more than this trait.
    #[doc(hidden)]
    fn reader(&self) -> Option<&dyn std::any::Any> {
        None
    }

    /// What the reader of a redb file has not understood.
    #[doc(hidden)]
    fn unread(&self) -> super::Unread {
        super::Unread::default()
    }

    /// If this store shows only the log of a file: the store that also has the file's other records.
    #[doc(hidden)]
    fn unsplit(&self) -> Option<&dyn Store> {
        None
    }
    /// How many groups the application has removed. Only a FastLog records that.
    #[doc(hidden)]
    fn removed_groups(&self) -> u64 {
        0
    }
    /// The HardState of a group in FastLog, without what the application's stable keys add to it.
    #[doc(hidden)]
    fn own_hard_state(&self, _group: &GroupId) -> Option<raftlog_model::HardState> {
        None
    }
    /// The layout of a log in redb, as a file. `None` for any other store.
    #[doc(hidden)]
    fn printed_layout(&self) -> Result<Option<super::PrintedLayout>, StoreError> {
        Ok(None)
    }
    /// The indexes of compacted entries that are read from an archive next to the log, if any.
    fn history(&self, _group: &GroupId) -> Option<IndexRange> {
        None
    }
    /// The remedy of every error that has none of its own, if one remedy fixes the whole store.
    #[doc(hidden)]
    fn remedy_of_errors(&self) -> Option<Remedy> {
        None
    }
    /// The newest snapshot of a group, if each group keeps its snapshots beside its own log.
    fn snapshot_of(&self, _group: &GroupId) -> Option<&GroupSnapshot> {
        None
    }
    /// Why the files take much more space than the entries need (R129).
    fn space_findings(&self) -> Vec<Finding> {
        Vec::new()
    }
    /// Data in the store that is not part of a Raft log: names and row counts ("users", 12).
    fn other_contents(&self) -> Vec<(String, u64)> {
        Vec::new()
    }
}

/// The snapshot of a group, as [`Store::snapshot_of`] returns it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupSnapshot {
    /// Its name, and the last entry that it covers.
    pub note: SnapshotNote,
    /// The members at that entry.
    pub servers: Vec<Server>,
    /// The entry that introduced these members, if the snapshot records it.
    pub members_since: Option<LogIndex>,
    /// The ids of the old and the new voters, during joint consensus.
    pub joint: Vec<Vec<String>>,
    /// The size of its files.
    pub size_bytes: u64,
}

impl GroupSnapshot {
    /// A snapshot of which no more is known.
    #[doc(hidden)]
    pub fn new(note: SnapshotNote, servers: Vec<Server>) -> GroupSnapshot {
        GroupSnapshot { note, servers, members_since: None, joint: Vec::new(), size_bytes: 0 }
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

/// What [`Store::reach_back`] knows of the earlier entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct Reach {
    /// Entries up to this one may never have been committed.
    pub doubtful_to: u64,
    /// Entries up to this one cannot be applied again: the server needs a state that has them.
    pub needs_state_at: u64,
}
