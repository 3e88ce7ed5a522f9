//! Two logs behind one interface, to move a running node from one log engine to another.
//!
//! The node runs on the first log. The second log receives the same changes, and every read of
//! entries or state compares both logs. A difference becomes a finding and never stops the node.
//! When the logs are equal, [`DualLog::switch_over`] swaps them while the node runs.
//!
//! 1. [`DualLog::new`] with the old log first and an empty new one second. To create a FastLog in
//!    the directory of a redb log, pass that file to [`Options::beside`](raftlog_fastlog::Options::beside).
//! 2. [`DualLog::catch_up`] copies the first log, group by group. From then on, every change to
//!    these groups is mirrored to the second log.
//! 3. Let the node run, and check [`DualLog::findings`].
//! 4. [`DualLog::switch_over`]. The old log still gets every change, so you can switch back.
//! 5. [`DualLog::into_logs`] returns both logs, and the node continues with the new log alone.
//!    Remove the old log then, so that the old build cannot start on it.
//!
//! If you pass an engine to [`DualLog::new`] as an `Arc`, you can also call the engine directly.
//!
//! Call [`DualLog::purge`] after compactions, as with FastLog alone.
#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]

mod compare;
mod fastlog;
mod pair;

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use raftlog_fastlog::AppliedAndSynced;
use raftlog_model::{
    Entry, Field, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SnapshotNote,
    StableValue,
};

use crate::dual::pair::{LogPair, tag_error_with_side};
use crate::node::describe_group;

/// Maximum number of findings that are kept. Further findings are only counted.
pub const FINDINGS_MAX: usize = 1000;

/// The error of a log engine.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A change to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Creates the group, without entries.
    Create,
    /// Removes the group with everything in it.
    Remove,
    /// Appends entries with consecutive indexes. Any existing entries at or after the index of the
    /// first new entry are removed.
    Append(Vec<Entry>),
    /// Removes all entries from this index on.
    Truncate(LogIndex),
    /// Removes all entries from the beginning through this one. The caller confirms that the
    /// removed entries were applied and synced.
    Compact(LogId, AppliedAndSynced),
    /// Makes the log of an empty group begin after this entry, as if the entry had been compacted.
    StartAfter(LogId),
    /// Records a snapshot that replaces all entries through its index. The index may be past the
    /// last entry.
    Marker(SnapshotNote, AppliedAndSynced),
    /// Records the newest snapshot, and removes no entries.
    Note(SnapshotNote),
    /// Replaces term, vote and commit index.
    Hard(HardState),
    /// Sets a stable key.
    SetStable(Vec<u8>, StableValue),
    /// Removes a stable key.
    RemoveStable(Vec<u8>),
}

/// An action on a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The group.
    pub group: GroupId,
    /// The action.
    pub action: Action,
}

/// The operations that a node needs from a log engine. [`raftlog_fastlog::FastLog`] implements them;
/// for other engines, write an adapter.
pub trait NodeLog: Send + Sync {
    /// The groups, in any order.
    ///
    /// # Errors
    /// When the engine fails.
    fn groups(&self) -> Result<Vec<GroupId>, Failure>;
    /// Everything about a group except its entries; `None` if there is no such group.
    ///
    /// # Errors
    /// When the engine fails.
    fn state(&self, group: &GroupId) -> Result<Option<LogState>, Failure>;
    /// The entries of a group inside `range`, in index order.
    ///
    /// # Errors
    /// When the engine fails.
    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Failure>;
    /// Applies all `changes` in order. They are durable when this returns `Ok`. The list is split
    /// into parts wherever a change creates or removes a group. Each part is applied completely or
    /// not at all, even if an error or a crash occurs.
    ///
    /// # Errors
    /// When the engine refuses a change or fails.
    fn write(&self, changes: &[Change]) -> Result<(), Failure>;
    /// Frees the space of compacted entries, in engines that do so only when asked.
    ///
    /// # Errors
    /// When the engine fails.
    fn purge(&self) -> Result<(), Failure> {
        Ok(())
    }
}

/// Lets the caller keep the engine and call it directly.
impl<L: NodeLog + ?Sized> NodeLog for Arc<L> {
    fn groups(&self) -> Result<Vec<GroupId>, Failure> {
        L::groups(self)
    }

    fn state(&self, group: &GroupId) -> Result<Option<LogState>, Failure> {
        L::state(self, group)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Failure> {
        L::entries(self, group, range)
    }

    fn write(&self, changes: &[Change]) -> Result<(), Failure> {
        L::write(self, changes)
    }

    fn purge(&self) -> Result<(), Failure> {
        L::purge(self)
    }
}

/// One of the two logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The log that serves the node's reads.
    First,
    /// The log that gets the same changes.
    Second,
}

/// A difference between the logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The second log differs from the first one.
    Differs {
        /// The group.
        group: GroupId,
        /// The index; `None` if the state differs.
        index: Option<LogIndex>,
        /// The first field that differs.
        field: Field,
    },
    /// The second log failed and is no longer used.
    SecondFailed {
        /// What failed.
        action: &'static str,
        /// The error.
        message: String,
    },
}

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A log failed.
    #[error("the {} log: {source}", side_words(*side))]
    Log {
        /// Which log.
        side: Side,
        /// The engine's error.
        source: Failure,
    },
    /// The second log failed earlier and is no longer used.
    #[error("the second log failed earlier and is no longer written")]
    SecondLost,
    /// A group has not been copied to the second log yet.
    #[error(
        "{}: the copy in the second log is not up to date; call catch_up",
        describe_group(group)
    )]
    Behind {
        /// The group.
        group: GroupId,
    },
    /// The logs differ. The findings say where.
    #[error("the logs differ (differences found: {differences})")]
    Unequal {
        /// Number of differences.
        differences: u64,
    },
}

fn side_words(side: Side) -> &'static str {
    match side {
        Side::First => "first",
        Side::Second => "second",
    }
}

/// Two logs, the second mirroring the first. Share it by reference: all methods may be called
/// concurrently. Writes are serialised, in the same order in both logs.
pub struct DualLog {
    logs: RwLock<LogPair>,
    findings: Mutex<Findings>,
}

impl fmt::Debug for DualLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DualLog").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Findings {
    kept: Vec<Finding>,
    count: u64,
}

/// Both logs, as [`DualLog::into_logs`] returns them.
pub struct Logs {
    /// The log that served the node's reads.
    pub first: Box<dyn NodeLog>,
    /// The other log.
    pub second: Box<dyn NodeLog>,
}

impl fmt::Debug for Logs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Logs").finish_non_exhaustive()
    }
}

impl DualLog {
    /// Joins two logs. The node runs on `first`. Existing groups are not mirrored to `second` until
    /// [`DualLog::catch_up`] is called.
    pub fn new(first: Box<dyn NodeLog>, second: Box<dyn NodeLog>) -> DualLog {
        DualLog { logs: RwLock::new(LogPair::new(first, second)), findings: Mutex::default() }
    }

    /// Makes all `changes` durable in the first log. Changes to new or already copied groups are
    /// then made durable in the second log too.
    ///
    /// # Errors
    /// When the first log fails. It may have applied some of the changes, and the second log got
    /// none, so the changed groups need [`DualLog::catch_up`] again. An error in the second log
    /// becomes a finding.
    pub fn write(&self, changes: &[Change]) -> Result<(), Error> {
        let mut logs = self.write_lock();
        if let Err(source) = logs.first.write(changes) {
            for change in changes {
                logs.mirrored_groups.remove(&change.group);
            }
            return Err(Error::Log { side: Side::First, source });
        }
        if let Err(failure) = logs.mirror(changes) {
            self.give_up_second(&logs, "write", &failure);
        }
        Ok(())
    }

    /// Frees the space of compacted entries in both logs.
    ///
    /// # Errors
    /// When the first log fails. An error in the second log becomes a finding.
    pub fn purge(&self) -> Result<(), Error> {
        let logs = self.write_lock();
        tag_error_with_side(Side::First, logs.first.purge())?;
        if logs.has_second()
            && let Err(failure) = logs.second.purge()
        {
            self.give_up_second(&logs, "purge", &failure);
        }
        Ok(())
    }

    /// The state of a group in the first log.
    ///
    /// # Errors
    /// When the first log fails.
    pub fn state(&self, group: &GroupId) -> Result<Option<LogState>, Error> {
        // No write can run while the logs are locked, so both logs have the same changes when they
        // are compared.
        let logs = self.read_lock();
        let state = tag_error_with_side(Side::First, logs.first.state(group))?;
        match logs.compare_state(group, state.as_ref()) {
            Ok(Some(field)) => self.add_difference(group, None, field),
            Ok(None) => {}
            Err(failure) => self.give_up_second(&logs, "read a state", &failure),
        }
        Ok(state)
    }

    /// The entries of a group inside `range` in the first log.
    ///
    /// # Errors
    /// When the first log fails.
    pub fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Error> {
        let logs = self.read_lock();
        let entries = tag_error_with_side(Side::First, logs.first.entries(group, range))?;
        match logs.compare_entries(group, range, &entries) {
            Ok(found) => {
                for (index, field) in found {
                    self.add_difference(group, Some(index), field);
                }
            }
            Err(failure) => self.give_up_second(&logs, "read entries", &failure),
        }
        Ok(entries)
    }

    /// The groups of the first log.
    ///
    /// # Errors
    /// When the first log fails.
    pub fn groups(&self) -> Result<Vec<GroupId>, Error> {
        tag_error_with_side(Side::First, self.read_lock().first.groups())
    }

    /// Makes the second log equal to the first one. A group that differs is removed and copied
    /// again, and a group that only the second log has is removed. From then on, the second log
    /// gets every change. Reads and writes wait while one group is compared and copied. Returns how
    /// many groups were copied or removed.
    ///
    /// # Errors
    /// When a log fails, or `SecondLost`.
    pub fn catch_up(&self) -> Result<u64, Error> {
        let mut copied = 0;
        for group in self.groups()? {
            copied += u64::from(self.write_lock().catch_up(&group)?);
        }
        Ok(copied + self.write_lock().remove_extra_groups()?)
    }

    /// Compares both logs completely, while reads and writes wait. Returns the number of
    /// differences; each is a finding.
    ///
    /// # Errors
    /// When a log fails, or `SecondLost` or `Behind`.
    pub fn compare(&self) -> Result<u64, Error> {
        self.compare_all(&self.write_lock())
    }

    /// Swaps the logs if they are identical. Reads and writes wait meanwhile.
    ///
    /// # Errors
    /// `Unequal`, with findings; otherwise as [`DualLog::compare`]. After an error nothing has
    /// changed.
    pub fn switch_over(&self) -> Result<(), Error> {
        let mut logs = self.write_lock();
        let differences = self.compare_all(&logs)?;
        if differences > 0 {
            return Err(Error::Unequal { differences });
        }
        logs.swap();
        Ok(())
    }

    /// The first [`FINDINGS_MAX`] findings, and the total number of findings.
    pub fn findings(&self) -> (Vec<Finding>, u64) {
        let findings = self.lock_findings();
        (findings.kept.clone(), findings.count)
    }

    /// Returns both logs.
    pub fn into_logs(self) -> Logs {
        let LogPair { first, second, .. } =
            self.logs.into_inner().unwrap_or_else(PoisonError::into_inner);
        Logs { first, second }
    }

    fn compare_all(&self, logs: &LogPair) -> Result<u64, Error> {
        let mut differences = 0;
        logs.compare(&mut |group, index, field| {
            differences += 1;
            self.add_difference(group, index, field);
        })?;
        Ok(differences)
    }

    fn read_lock(&self) -> RwLockReadGuard<'_, LogPair> {
        self.logs.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_lock(&self) -> RwLockWriteGuard<'_, LogPair> {
        self.logs.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add_difference(&self, group: &GroupId, index: Option<LogIndex>, field: Field) {
        self.lock_findings().add(Finding::Differs { group: group.clone(), index, field });
    }

    /// Stops using the second log. Several threads may notice its failure at the same time. Only
    /// the first thread adds a finding.
    fn give_up_second(&self, logs: &LogPair, action: &'static str, failure: &Failure) {
        if !logs.is_second_lost.swap(true, Ordering::Relaxed) {
            let message = failure.to_string();
            self.lock_findings().add(Finding::SecondFailed { action, message });
        }
    }
}

impl Findings {
    fn add(&mut self, finding: Finding) {
        self.count += 1;
        if self.kept.len() < FINDINGS_MAX {
            self.kept.push(finding);
        }
    }
}
