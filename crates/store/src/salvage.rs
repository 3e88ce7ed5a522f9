//! Recovers from a damaged store everything that can still be proven.
//!
//! The reader of a format stops at damage and reports it. A salvager also reads the previous
//! commit, and pages to which nothing refers any more. (Here, a commit is a transaction of a
//! database file, not the commit of a Raft entry.) Everything that a salvager returns is proven: it
//! uses an entry from outside the newest commit only if Raft allows no other entry at that index.
//! It reports what is missing, so that nobody mistakes the result for the complete log.

mod known;
mod mended;

pub(crate) use known::KnownEntries;
pub(crate) use mended::Mended;

use std::path::PathBuf;
use std::sync::LazyLock;

use crate::redb::RedbOrigin;
use crate::target::{Sealed, Target};
use crate::{Entries, Format, Located, StoreError, StoreFile};
use raftlog_model::{
    Code, Durability, Fault, GroupId, IndexRange, LogIndex, LogState, Place, Server,
};

/// Maximum number of faults that [`Salvaged::dropped`] lists.
pub const DROPPED_MAX: usize = 1_000;

/// Describes the parts of a log that could not simply be copied, and how they were handled.
#[derive(Clone, Debug, Default)]
pub struct Salvaged {
    /// Damaged parts with their locations; at most [`DROPPED_MAX`] of them.
    pub dropped: Vec<Fault>,
    /// Number of all damaged parts.
    pub dropped_total: u64,
    /// Readable data that cannot be right and is copied unchanged, for example a log that ends
    /// before the last applied entry.
    pub odd: Vec<Fault>,
    /// Indexes that are missing because of damage, ascending.
    pub missing: Vec<IndexRange>,
    /// Set if entries after the last readable one may be lost. Contains the index of the last
    /// readable entry, or `Some(None)` if no entry could be read.
    pub open_end: Option<Option<LogIndex>>,
    /// Whether entries before the first readable one may be lost.
    pub open_begin: bool,
    /// Number of entries that come from the commit before the newest one.
    pub from_commit_before: u64,
    /// Number of entries that come from pages that no sound page of the newest commit refers to.
    pub from_orphans: u64,
    /// Number of copies of missing entries that were not used, because nothing proves them.
    pub unproven: u64,
    /// Number of entries that were used although the checksum of their page is lost.
    pub unchecked: u64,
    /// The source of the stable keys: the term, the vote and other values beside the entries.
    pub state: StateTaken,
}

/// The source of the stable keys, from the best case to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum StateTaken {
    /// From the newest commit.
    #[default]
    Newest,
    /// From the newest commit, but the checksum of their page is lost. Or from the newest commit
    /// that can be read, and it is not known whether there was a newer one.
    Unproven,
    /// From an older commit, so the newest vote may be missing.
    CommitBefore,
    /// They could not be read.
    Lost,
}

impl Salvaged {
    /// The result for a group that does not exist.
    pub(crate) fn empty() -> &'static Salvaged {
        static EMPTY: LazyLock<Salvaged> = LazyLock::new(Salvaged::default);
        &EMPTY
    }

    /// Adds a damaged part to [`Salvaged::dropped`].
    pub fn add_dropped(&mut self, fault: Fault) {
        self.dropped_total += 1;
        if self.dropped.len() < DROPPED_MAX {
            self.dropped.push(fault);
        }
    }
}

/// A state machine database that is ahead of its log: it has applied more entries than the log
/// holds. No server works with such a pair.
#[derive(Clone, Debug)]
pub struct Outrun {
    /// The database.
    pub database: PathBuf,
    /// The members in the database; empty if they cannot be read.
    pub members: Vec<Server>,
    /// The beginning of a command that creates a new member from the database; `None` if the
    /// database is damaged.
    pub restore: Option<&'static str>,
}

/// A damaged store, opened to recover everything that can still be proven.
pub trait Salvage {
    /// The format of the store and of the result.
    fn format(&self) -> Format;
    /// The files that were opened.
    fn files(&self) -> &[StoreFile];
    /// The page size, in formats where the creator of a file chooses it.
    fn page_bytes(&self) -> Option<u64> {
        None
    }
    /// The segment size, in formats where the creator of a log chooses it.
    fn segment_bytes(&self) -> Option<u64> {
        None
    }
    /// For FastLog: the durability level with which the log is opened.
    fn durability(&self) -> Option<Durability> {
        None
    }
    /// For redb: schema, file format and files of the result.
    fn redb(&self) -> Option<RedbOrigin> {
        None
    }
    /// Data of the source that is not part of a Raft log: names and row counts. The result does not
    /// contain it.
    fn other_contents(&self) -> Vec<(String, u64)> {
        Vec::new()
    }
    /// Wrong bytes that were corrected. A checksum proves what was written there.
    fn mended(&self) -> &[Place] {
        &[]
    }
    /// Damaged parts that held nothing of the log, for example a header. The result has new ones.
    fn renewed(&self) -> &[Fault] {
        &[]
    }
    /// Findings about the source that [`Salvage::salvaged`] does not contain: files that are
    /// missing, do not belong to the store or are not needed, and entries that are copied although
    /// they may be damaged.
    fn left_out(&self) -> &[Fault] {
        &[]
    }
    /// Names of snapshots beside the source that do not fit the result. The operator must move them
    /// away.
    fn set_aside(&self) -> &[String] {
        &[]
    }
    /// A database beside the source that has applied more entries than the result holds.
    fn outrun(&self) -> Option<&Outrun> {
        None
    }
    /// The groups in ascending order.
    fn groups(&self) -> Vec<GroupId>;
    /// The state of a group without its entries, as far as it could be read.
    fn state(&self, group: &GroupId) -> LogState;
    /// What is missing, and where the recovered data comes from.
    fn salvaged(&self, group: &GroupId) -> &Salvaged;
    /// The proven entries in the order of their indexes.
    ///
    /// # Errors
    /// When the files cannot be read.
    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError>;
    /// Whether [`Salvage::copy`] creates the result. Otherwise the result is written from the
    /// entries.
    fn is_copied(&self) -> bool {
        false
    }
    /// Copies the sound bytes to the target under its temporary name and syncs them; `None` if the
    /// result is written from the entries.
    ///
    /// # Errors
    /// When the files cannot be read or written. Nothing of the target remains then.
    fn copy(&self, _target: &Target) -> Result<Option<Sealed>, StoreError> {
        Ok(None)
    }
}

/// Whether the index inside the entry matches its key, that is, whether it lacks the fault R120.
pub fn is_sound(located: &Located) -> bool {
    located.faults.iter().all(|fault| fault.code != Code::R120)
}

/// Adds the entries `next` to the previous run if they continue it. Otherwise they begin a new run.
pub(crate) fn add_run(runs: &mut Vec<IndexRange>, next: IndexRange) {
    match runs.last_mut().filter(|run| run.last().next() == Some(next.first())) {
        Some(run) => *run = IndexRange::new(run.first(), next.last()).unwrap_or(*run),
        None => runs.push(next),
    }
}

/// The indexes in `all` before and after `kept`; `all` if nothing is kept.
pub(crate) fn indexes_not_kept(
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

/// Chooses one of the `runs` of entries for a server, which cannot use a log with holes. Prefers
/// the run that continues the newest snapshot, which ends at `last_covered`. `None` if that
/// snapshot ends in a hole or after all runs.
pub(crate) fn usable_run(
    runs: &[IndexRange],
    last_covered: Option<LogIndex>,
) -> Option<IndexRange> {
    let first = runs.first().copied()?;
    let covered = last_covered.unwrap_or_default();
    // Use the first run if there is no snapshot, or if entries are missing between it and the log.
    if covered == LogIndex(0) || covered.next().is_some_and(|next| next < first.first()) {
        return Some(first);
    }
    let continues_snapshot = |run: &&IndexRange| {
        covered <= run.last() && covered.next().is_none_or(|next| run.first() <= next)
    };
    runs.iter().find(continues_snapshot).copied()
}

/// Merges the sound entries of the newest commit with entries that were recovered elsewhere, and
/// leaves out the damaged ones of the newest commit. No index may occur in both, and both must be
/// in ascending order.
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
