//! Recovers everything from a damaged store that can still be proven correct.
//!
//! A format's normal reader stops at damage and reports it. A salvager also reads the previous
//! commit and unreachable pages. (Here, a commit is a database transaction, not the commit of a
//! Raft entry.) A salvager uses an entry from outside the newest commit only if the entry is
//! proven, meaning that Raft allows no other entry at that index. It also reports what is missing,
//! so that nobody mistakes the result for the complete log.

mod corrected_view;
mod known;
mod remnant;

#[doc(hidden)]
pub use corrected_view::CorrectedView;
pub(crate) use known::KnownEntries;
#[doc(hidden)]
pub use remnant::Remnant;

use std::path::PathBuf;
use std::sync::LazyLock;

use crate::api::{Entries, Format, Located, RedbOrigin, StoreError, StoreFile};
use crate::new_store::{Sealed, Target};
use raftlog_model::{
    Code, Durability, EntryFields, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Server,
};

/// Maximum number of faults that [`Salvaged::dropped`] lists.
pub const DROPPED_MAX: usize = 1_000;

/// The smallest unit in which a disk loses data.
#[doc(hidden)]
pub const SECTOR_BYTES: u64 = 512;

/// Describes the parts of a log that could not simply be copied, and how they were handled.
#[derive(Clone, Debug, Default)]
pub struct Salvaged {
    /// Damaged parts with their locations; at most [`DROPPED_MAX`] of them.
    pub dropped: Vec<Finding>,
    /// Total number of damaged parts, including those that are not listed.
    pub dropped_total: u64,
    /// Data that is readable but inconsistent, and is copied unchanged. An example is a log that
    /// ends before the last applied entry.
    pub odd: Vec<Finding>,
    /// Indexes that are missing because of damage, ascending.
    pub missing: Vec<IndexRange>,
    /// Set if entries after the last readable one may be lost. Contains the index of the last
    /// readable entry, or `Some(None)` if no entry could be read.
    pub open_end: Option<Option<LogIndex>>,
    /// Whether entries before the first readable one may be lost.
    pub open_begin: bool,
    /// Number of entries recovered from the previous commit.
    pub from_commit_before: u64,
    /// Number of entries recovered from pages that are unreachable from the newest commit.
    pub from_orphans: u64,
    /// Number of copies of missing entries that were found but rejected as unproven.
    pub unproven: u64,
    /// Number of entries that were used although they could not be checked: either their page
    /// checksum is lost or, in a format without pages, damage elsewhere may have changed or
    /// replaced them.
    pub unchecked: u64,
    /// Where the stable keys (the term, the vote and other non-entry values) came from.
    pub state: StateOrigin,
}

/// Where the stable keys came from, ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum StateOrigin {
    /// From the newest commit.
    #[default]
    Newest,
    /// From the newest readable commit. However, the checksum of the page that holds the keys is
    /// lost, or there may have been a newer commit.
    Unproven,
    /// From an older commit, so the newest vote may be missing.
    CommitBefore,
    /// The stable keys could not be read.
    Lost,
}

impl Salvaged {
    /// The value that [`Salvage::salvaged`] returns for a group that does not exist.
    #[doc(hidden)]
    pub fn empty() -> &'static Salvaged {
        static EMPTY: LazyLock<Salvaged> = LazyLock::new(Salvaged::default);
        &EMPTY
    }

    /// Adds a damaged part to [`Salvaged::dropped`].
    pub fn add_dropped(&mut self, fault: Finding) {
        self.dropped_total += 1;
        if self.dropped.len() < DROPPED_MAX {
            self.dropped.push(fault);
        }
    }
}

/// A state machine database that is ahead of its log: it has applied more entries than the log
/// holds. No server works with such a pair.
#[derive(Clone, Debug)]
pub struct DatabaseAheadOfLog {
    /// The database.
    pub database: PathBuf,
    /// The members recorded in the database; empty if they cannot be read.
    pub members: Vec<Server>,
    /// The beginning of a command that creates a new member from the database; `None` if the
    /// database is damaged.
    pub restore: Option<&'static str>,
}

/// A damaged store, opened to recover everything that can still be proven correct. In the comments
/// below, the source is the damaged store, and the result is the repaired store that is written
/// from it.
pub trait Salvage {
    /// The format of the store and of the result.
    fn format(&self) -> Format;
    /// The files that were opened.
    fn files(&self) -> &[StoreFile];
    /// What the copy has as well, because no damage has caused it. [`Salvaged::odd`] is its view.
    #[doc(hidden)]
    fn inherited(&self) -> &[raftlog_model::Finding] {
        &[]
    }
    /// The page size, for formats where it is chosen when the file is created.
    fn page_bytes(&self) -> Option<u64> {
        None
    }
    /// The segment size, for formats where it is chosen when the log is created.
    fn segment_bytes(&self) -> Option<u64> {
        None
    }
    /// For FastLog: the default level that a conversion has recorded, which the repaired log keeps.
    fn durability(&self) -> Option<Durability> {
        None
    }
    /// For redb: schema, file format and files of the result.
    fn redb(&self) -> Option<RedbOrigin> {
        None
    }
    /// Names and row counts of source data that is not part of a Raft log. The result omits this
    /// data.
    fn other_contents(&self) -> Vec<(String, u64)> {
        Vec::new()
    }
    /// The locations of corrupt bytes that were corrected. In formats that have checksums, a
    /// checksum confirms each correction.
    fn mended(&self) -> &[Place] {
        &[]
    }
    /// Damaged parts that held no log data, such as a header. They are recreated in the result.
    fn renewed(&self) -> &[Finding] {
        &[]
    }
    /// Findings about the source that [`Salvage::salvaged`] does not cover: missing, foreign or
    /// unneeded files, and entries that are copied although they may be damaged.
    fn left_out(&self) -> &[Finding] {
        &[]
    }
    /// Names of snapshots next to the source that do not match the result. The operator must move
    /// them away.
    fn set_aside(&self) -> &[String] {
        &[]
    }
    /// A database next to the source that has applied more entries than the result holds.
    fn outrun(&self) -> Option<&DatabaseAheadOfLog> {
        None
    }
    /// Those of [`Salvage::other_contents`] that are in other files than the log's, and stay there.
    #[doc(hidden)]
    fn contents_beside(&self) -> &[(String, u64)] {
        &[]
    }
    /// The tables of the program that share the log's file and are copied, with their row counts.
    #[doc(hidden)]
    fn kept_contents(&self) -> Vec<(String, u64)> {
        Vec::new()
    }
    /// Whether the damage may hide whole groups or tables, of which not even the name is left.
    #[doc(hidden)]
    fn may_lack_groups(&self) -> bool {
        false
    }
    /// Whether the last record ends exactly on a sector boundary, in a file that continues with
    /// zeros. A zeroed sector after that record would have left no trace.
    #[doc(hidden)]
    fn ends_on_sector_boundary(&self) -> bool {
        false
    }
    /// Where the source's compacted entries are archived. The result does not continue that archive.
    #[doc(hidden)]
    fn archive_dir(&self) -> Option<std::path::PathBuf> {
        None
    }
    /// The groups in ascending order.
    fn groups(&self) -> Vec<GroupId>;
    /// The state of a group without its entries, as far as it could be read.
    fn state(&self, group: &GroupId) -> LogState;
    /// What is missing, and where the recovered data comes from.
    fn salvaged(&self, group: &GroupId) -> &Salvaged;
    /// The proven entries in index order.
    ///
    /// # Errors
    /// When the files cannot be read.
    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError>;
    /// Whether any entry can be saved.
    #[doc(hidden)]
    fn has_entries(&self) -> bool {
        let has_one = |mut entries: Entries<'_>| matches!(entries.next(), Some(Ok(_)));
        self.groups().iter().any(|group| self.entries(group).is_ok_and(has_one))
    }
    /// `true` if [`Salvage::copy`] creates the result, `false` if it is written from the entries.
    fn is_copied(&self) -> bool {
        false
    }
    /// Copies the sound bytes to the target under its temporary name and syncs them; `None` if the
    /// result is written from the entries.
    ///
    /// # Errors
    /// When the files cannot be read or written. No partial target is left behind.
    fn copy(&self, _target: &Target) -> Result<Option<Sealed>, StoreError> {
        Ok(None)
    }
    /// Creates the result with the intact data that is not the log. `None` if there is no such data.
    #[doc(hidden)]
    fn sink(&self, _: &Target) -> Result<Option<Box<dyn crate::new_store::LogSink>>, StoreError> {
        Ok(None)
    }
    /// How that data differs in the `written` result, in one line.
    #[doc(hidden)]
    fn difference_beside_log(
        &self,
        _written: &Sealed,
        _: &dyn raftlog_vfs::Fs,
    ) -> Result<Option<String>, StoreError> {
        Ok(None)
    }
    /// The fields in which the entries of the result must equal [`Salvage::entries`].
    #[doc(hidden)]
    fn preserved_fields(&self) -> EntryFields {
        EntryFields::EXACT
    }
    /// Describes [`Salvage::readable_entries`].
    #[doc(hidden)]
    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        Ok(Remnant::new(self.state(group), self.salvaged(group)))
    }
    /// All intact entries in index order, including those that the result omits because of a hole. The
    /// faults between them can be ignored.
    #[doc(hidden)]
    fn readable_entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        self.entries(group)
    }
    /// The intact entries at the end of the log whose indexes the damage hides, numbered from 1.
    #[doc(hidden)]
    fn unplaced_entries(&self, _group: &GroupId) -> Entries<'_> {
        Box::new(std::iter::empty())
    }
    /// Adapts the state of a remnant whose `bounds` were changed.
    #[doc(hidden)]
    fn fit_to_bounds(&self, _state: &mut LogState) {}
    /// Like [`Salvage::copy`], but the result has the state of the remnant, and these entries.
    #[doc(hidden)]
    fn copy_with(&self, _: &Target, _: Entries<'_>) -> Result<Option<Sealed>, StoreError> {
        Ok(None)
    }
    /// Damaged bytes on which the checksum of a later intact record depends, so that this record can
    /// prove a replacement. A length of 0 stands for the rest of the file, which may be missing.
    #[doc(hidden)]
    fn enclosed_damage(&self) -> Vec<Place> {
        Vec::new()
    }
}

/// Whether the index inside the entry matches its key (a mismatch is fault R120).
pub fn is_sound(located: &Located) -> bool {
    located.faults.iter().all(|fault| fault.code != Code::WRONG_INDEX)
}

/// Adds `next` to `runs`, a list of ranges of consecutive indexes. Extends the last range if `next`
/// directly follows it, and otherwise appends `next` as a new range.
#[doc(hidden)]
pub fn add_run(runs: &mut Vec<IndexRange>, next: IndexRange) {
    match runs.last_mut().filter(|run| run.last().next() == Some(next.first())) {
        Some(run) => *run = IndexRange::new(run.first(), next.last()).unwrap_or(*run),
        None => runs.push(next),
    }
}

/// The indexes in `all` before and after `kept`; `all` if nothing is kept.
#[doc(hidden)]
pub fn indexes_not_kept(
    all: IndexRange,
    kept: Option<IndexRange>,
) -> impl Iterator<Item = IndexRange> {
    let (before, after) = match kept {
        Some(kept) => (kept.first().previous(), kept.last().next()),
        None => (Some(all.last()), None),
    };
    let before = before.and_then(|last| IndexRange::new(all.first(), last));
    let after = after.and_then(|first| IndexRange::new(first, all.last()));
    before.into_iter().chain(after)
}

/// Chooses which of the `runs` of consecutive entries to keep, because a server cannot use a log
/// with holes. Prefers the run that continues the newest snapshot. `last_covered` is that
/// snapshot's last index. Returns `None` if there are no runs, or if the snapshot ends in a hole or
/// after all runs.
#[doc(hidden)]
pub fn usable_run(runs: &[IndexRange], last_covered: Option<LogIndex>) -> Option<IndexRange> {
    let first = runs.first().copied()?;
    let covered = last_covered.unwrap_or_default();
    // Use the first run if there is no snapshot, or if there is a gap between snapshot and log.
    if covered == LogIndex(0) || covered.next().is_some_and(|next| next < first.first()) {
        return Some(first);
    }
    let continues_snapshot = |run: &&IndexRange| {
        covered <= run.last() && covered.next().is_none_or(|next| run.first() <= next)
    };
    runs.iter().find(continues_snapshot).copied()
}

/// Merges the sound entries of the newest commit with entries recovered elsewhere. Damaged entries
/// in `newest` are dropped. Both inputs must be in ascending order and must not share an index.
pub fn merged<'s>(
    newest: impl Iterator<Item = Result<Located, StoreError>> + Send + 's,
    others: impl Iterator<Item = Result<Located, StoreError>> + Send + 's,
) -> Entries<'s> {
    let is_kept = |item: &Result<Located, StoreError>| match item {
        Ok(located) => is_sound(located),
        Err(StoreError::Fault(_)) => false,
        Err(_) => true,
    };
    let index = |item: &Result<Located, StoreError>| match item {
        Ok(located) => Some(located.entry.index),
        // Errors have no index. `None` sorts before every index, so they come first.
        Err(_) => None,
    };
    let mut newest = newest.filter(is_kept).peekable();
    let mut others = others.peekable();
    Box::new(std::iter::from_fn(move || {
        let next = newest.peek().map(index);
        let is_next =
            |other: &Result<Located, StoreError>| next.is_none_or(|next| index(other) < next);
        others.next_if(is_next).or_else(|| newest.next())
    }))
}
