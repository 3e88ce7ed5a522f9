//! What keeps a rollback from writing a group as its application would have, and what removes that obstacle.

use std::fmt;

use crate::formats::embedded::Record;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;

/// The simplest rollback that works in spite of an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RollbackRoute {
    /// The usual one, as long as the application does what it has done on redb.
    Migrate,
    /// The usual one, once the user has answered a question with a layout file or a key.
    Layout,
    /// Only the application's own code.
    Export,
    /// The same, and an adapter does not even start on the converted log.
    ImportAndExport,
}

/// What a node must do before a rollback meets an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Onset {
    /// No more than append and vote.
    Running,
    /// Learn a term without voting in it.
    TermWithoutVote,
    /// Delete old entries.
    Compaction,
}

/// What the result lacks if the user accepts an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omission {
    /// So many stable keys.
    Keys(u64),
    /// The record of the last purged entry.
    PurgeMark,
    /// The current commit index.
    CommitIndex,
    /// A snapshot of all purged entries.
    Snapshot,
}

/// A reason for which a rollback is refused, now or later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// What raftlog does not know, or cannot write.
    pub cause: String,
    /// What the user does about it.
    pub remedy: String,
    /// The rollback that works nevertheless.
    pub route: RollbackRoute,
    /// When the rollback meets it.
    pub onset: Onset,
    /// `None` if no consent lets the rollback go on.
    pub omission: Option<Omission>,
    /// The record of an adapter whose key is unknown.
    pub record: Option<Record>,
    /// Whether it is a row that raftlog does not understand.
    pub is_unknown_row: bool,
}

impl Obstacle {
    /// An obstacle that `remedy` removes, and that leaves this `route` until then.
    pub fn new(route: RollbackRoute, cause: impl Into<String>, remedy: &str) -> Obstacle {
        Obstacle {
            cause: cause.into(),
            remedy: remedy.to_owned(),
            route,
            onset: Onset::Running,
            omission: None,
            record: None,
            is_unknown_row: false,
        }
    }

    /// A fact that only the user can supply, with this `answer`.
    pub(crate) fn question(cause: impl Into<String>, answer: &str) -> Obstacle {
        Obstacle::new(RollbackRoute::Layout, cause, answer)
    }

    /// A value that raftlog cannot write, whatever it is told.
    pub(crate) fn unwritable(cause: impl Into<String>) -> Obstacle {
        Obstacle::new(RollbackRoute::Export, cause, USE_EXPORT_TO)
    }

    pub(crate) fn omitting(self, omission: Omission) -> Obstacle {
        Obstacle { omission: Some(omission), ..self }
    }

    /// Whether the user must act before the rollback works in every state of a healthy node.
    pub fn needs_answer(&self) -> bool {
        self.route > RollbackRoute::Migrate
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Obstacle { cause, remedy, .. } = self;
        let rollback = match self.onset {
            Onset::Compaction => "after the FastLog has been purged, a rollback",
            Onset::Running | Onset::TermWithoutVote => "a later rollback",
        };
        match self.route {
            RollbackRoute::ImportAndExport => write!(f, "the adapter will not open the FastLog")?,
            RollbackRoute::Export => write!(f, "{rollback} to redb is refused")?,
            RollbackRoute::Migrate => write!(f, "{rollback} to redb may be refused")?,
            RollbackRoute::Layout => write!(f, "{rollback} to redb needs more information")?,
        }
        write!(f, ": {cause}; {remedy}")
    }
}
