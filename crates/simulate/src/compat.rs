//! Released types and aliases of renamed methods, kept so that code written for earlier releases
//! compiles.

use std::time::Duration;

use crate::oracle::{Change, Changes, History, ModePromise, Model, OpNumber, Promises, State};
use crate::{Shape, ShapeText, Stop};
use raftlog_model::{Entry, GroupId, HardState, LogId, LogIndex, SnapshotNote, StableValue};

/// A change to one group.
#[derive(Clone, Debug)]
pub enum Action {
    /// Appends entries, replacing any existing entries at or after the first new index.
    Append(Vec<Entry>),
    /// Removes all entries from this index on.
    Truncate(LogIndex),
    /// Removes all entries through this one, and remembers where the log now starts.
    Compact(LogId),
    /// Removes all entries through this index, without remembering where the log now starts. At
    /// least one entry must stay.
    Forget(LogIndex),
    /// Writes a snapshot marker, which removes all entries that the snapshot covers. The log then
    /// starts after the snapshot, even if the snapshot ends beyond the last entry.
    Marker(SnapshotNote),
    /// Writes a snapshot note, which records the newest snapshot without removing any entries.
    Note(SnapshotNote),
    /// Sets term, vote and commit index.
    Hard(HardState),
    /// Sets a stable key.
    Put(Vec<u8>, StableValue),
    /// Removes a stable key.
    Delete(Vec<u8>),
    /// Creates the group.
    Create,
}

/// An operation: changes that take effect together.
pub type Actions = Vec<(GroupId, Action)>;

/// Converts an operation to the simulator's own type, which can be extended.
pub(crate) fn changes_of(actions: &Actions) -> Changes {
    actions.iter().map(|(id, action)| (id.clone(), change_of(action.clone()))).collect()
}

fn change_of(action: Action) -> Change {
    match action {
        Action::Append(entries) => Change::Append(entries),
        Action::Truncate(first) => Change::Truncate(first),
        Action::Compact(through) => Change::Compact(through),
        Action::Forget(through) => Change::Forget(through),
        Action::Marker(snapshot) => Change::Marker(snapshot),
        Action::Note(snapshot) => Change::Note(snapshot),
        Action::Hard(hard) => Change::Hard(hard),
        Action::Put(key, value) => Change::Put(key, value),
        Action::Delete(key) => Change::Delete(key),
        Action::Create => Change::Create,
    }
}

impl Model {
    /// Applies an operation.
    pub fn apply(&mut self, actions: &Actions) {
        self.apply_changes(&changes_of(actions));
    }

    /// Whether a log would accept the operation.
    pub fn admits(&self, actions: &Actions) -> bool {
        self.admits_changes(&changes_of(actions))
    }
}

impl ShapeText {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `applied_to`")]
    pub fn over(self, shape: Shape) -> Shape {
        self.applied_to(shape)
    }
}

impl History {
    #[doc(hidden)]
    pub fn take_back_unanswered(&mut self) -> usize {
        self.take_back_unanswered_after(crate::oracle::OpNumber(0))
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `promises`")]
    pub fn standing(&self, now: Duration) -> (Promises, Promises) {
        self.promises(now)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `record_reported_durable`")]
    pub fn called_durable(&mut self, op: OpNumber) {
        self.record_reported_durable(op)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `last_count_with_digest`")]
    pub fn fitting(&self, digest: u128, min: OpNumber, max: OpNumber) -> Option<OpNumber> {
        self.last_count_with_digest(digest, min, max)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `has_digest_after`")]
    pub fn is_after(&self, op: OpNumber, digest: u128) -> bool {
        self.has_digest_after(op, digest)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `starting_with`")]
    pub fn from_here(mode_promise: ModePromise, initial: Model) -> History {
        Self::starting_with(mode_promise, initial)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `intact_prefix`")]
    pub fn intact(&self, promises: &Promises, found: &State) -> OpNumber {
        self.intact_prefix(promises, found)
    }
}

impl Stop {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_requested`")]
    pub fn is_asked(&self) -> bool {
        self.is_requested()
    }
}

pub(crate) mod root {
    pub use crate::{
        FileTree as Picture, JobPaths as About, copy_file_tree as picture,
        cut_power_at_every_moment as cut_everywhere, measure_disk as measured, save_image as keep,
    };
}

pub(crate) mod oracle {
    pub use crate::oracle::{
        AckStage as Waits, FailedCheck as Wrong, GroupContents as Held, ModePromise as Row,
        Promises as Standing, promise_of as row,
    };
}

pub(crate) mod process {
    pub use crate::process::ChildMessage as Told;
}

/// The value of [`Finding::command`](crate::Finding::command), which released programs read.
pub(crate) fn replay_command(case: &crate::Case, mode: &str, flags: &str) -> String {
    format!("raftlog simulate --replay {case} {mode}{flags}")
}
