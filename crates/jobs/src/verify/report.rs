//! What a check of one path has found.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftlog_model::{Findings, GroupId};
use raftlog_store::{Found, OpenError, Recognised, Space, StoreError};

use crate::backup::{self, Checked, Provenance};
use crate::compact::Saving;
use crate::live;
use crate::node::NodeState;
use crate::verify::{Answer, Start, Verdict};

/// The result of [`Request::run`](super::Request::run).
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// What was recognised. For a tar archive of a directory, this is the store inside.
    pub found: Option<Found>,
    /// The verdict on the store, if one was read.
    pub verdict: Option<Verdict>,
    /// What the archive holds, if the path is one.
    pub archive: Option<Checked>,
    /// Which node that archive is from, if it is a backup.
    pub provenance: Option<Provenance>,
    /// Whether that archive was read from inside a compressed file or another archive.
    #[doc(hidden)]
    pub is_wrapped: bool,
    /// All findings: about the store, about the archive, and those that a backup records.
    pub findings: Findings,
    /// Whether the server will start, if the path is a data directory.
    pub start: Option<Start>,
    /// Whether the log is that of an application whose state raftlog has not checked.
    pub is_state_unchecked: bool,
    /// Whether that log is purged, and nothing in it or beside it could replace the earlier entries. The state
    /// may be in another directory.
    pub is_uncovered: bool,
    /// The first index of each log of an application whose earlier entries may be compacted or lost.
    #[doc(hidden)]
    pub unexplained_starts: Vec<raftlog_model::LogIndex>,
    /// The level with which a FastLog opens.
    #[doc(hidden)]
    pub durability: Option<raftlog_model::Durability>,
    /// Whether the log is read with a layout that is a guess, does not fit, or lacks the vote.
    #[doc(hidden)]
    pub has_unconfirmed_layout: bool,
    /// Why the check has ended early. If that is damage, it is among the findings too.
    pub problem: Option<Problem>,
    /// Whether nothing was checked, because no server has run on the directory yet. Only with
    /// [`before_start`](super::Request::before_start).
    pub is_unused: bool,
    /// All that was read of the store.
    #[doc(hidden)]
    pub node: Option<NodeState>,
    /// Its groups. A finding may name another one, whose log is missing.
    pub groups: Vec<GroupId>,
    /// Whether it is worth compacting.
    #[doc(hidden)]
    pub saving: Option<Saving>,
    /// See [`with_sizes`](super::Request::with_sizes).
    pub sizes: Option<Sizes>,
    /// For the FastLog of an application, with [`with_rollback`](super::Request::with_rollback): whether it
    /// can return to redb without a further answer.
    pub is_rollback_ready: Option<bool>,
}

/// What a monitor wants to know besides the verdict.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Sizes {
    /// The size of the log's files, and how much of it is free.
    pub log: Option<Space>,
    /// The free space on its file system.
    pub disk_free_bytes: Option<u64>,
    /// When the newest snapshot of each group was written, in seconds since 1970.
    pub snapshot_unix_s: BTreeMap<GroupId, u64>,
}

/// Why a path was not checked to its end.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// The store cannot be recognised, opened or read. The observer may have stopped that.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// The store lacks the chosen group.
    #[error("there is no {}", crate::node::describe_group(group))]
    NoSuchGroup {
        /// The chosen group.
        group: GroupId,
        /// The groups of the store.
        present: Vec<GroupId>,
    },
    /// The files of a running server cannot be copied.
    #[error(transparent)]
    Live(#[from] live::Error),
    /// An archive, or the manifest of a restored one, cannot be read.
    #[error(transparent)]
    Archive(#[from] backup::Error),
    /// A group was chosen, but the path is an archive.
    #[error("an archive can only be verified as a whole")]
    GroupOfArchive,
    /// The stream is a tar archive of a directory. Its log can be checked only in a second pass.
    #[error("the log in a tar archive can be checked only if the archive is a file")]
    DirectoryInStream,
    /// A tar archive of a directory cannot be read as that directory.
    #[error(transparent)]
    Unpacking(backup::Error),
    /// A restore into the directory was interrupted, and has left this.
    #[error("a restore is unfinished: found {}", .0.display())]
    UnfinishedRestore(PathBuf),
}

impl Report {
    /// Whether a check before a server's start lets it start. [`Start::answer`] decides. If that is
    /// unknown, the server may start unless there is an error.
    pub fn lets_start(&self) -> bool {
        match self.start.as_ref().map(|start| start.answer) {
            Some(Answer::Yes) => true,
            Some(Answer::No) => false,
            Some(Answer::Unknown) | None => self.problem.is_none() && self.findings.errors() == 0,
        }
    }

    /// What was recognised, if that is a store.
    pub(crate) fn description(&self) -> Option<&Recognised> {
        match &self.found {
            Some(Found::Store(found)) => Some(found),
            _ => None,
        }
    }

    /// Why the store could not be opened or read.
    pub(crate) fn open_error(&self) -> Option<&OpenError> {
        match &self.problem {
            Some(Problem::Store(error)) => Some(error),
            _ => None,
        }
    }

    /// Whether the check has ended for another reason than damage.
    #[doc(hidden)]
    pub fn is_unchecked(&self) -> bool {
        self.problem.is_some() && self.open_error().and_then(OpenError::finding).is_none()
    }

    /// Whether the observer has stopped the check.
    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self.open_error().and_then(OpenError::other), Some(StoreError::Stopped))
    }

    /// Whether everything was checked, and there is neither an error nor a warning.
    pub fn is_sound(&self) -> bool {
        self.problem.is_none() && self.findings.is_sound()
    }

    pub(super) fn set_provenance(&mut self, provenance: Option<Provenance>) {
        let scope = provenance.as_ref().and_then(|provenance| provenance.scope.as_ref());
        self.is_state_unchecked = scope.is_some_and(|scope| !scope.state_checked);
        self.provenance = provenance;
    }

    pub(super) fn add(&mut self, findings: Findings) {
        self.findings.merge(findings);
        if let Some(verdict) = &mut self.verdict {
            verdict.sound &= self.findings.is_sound();
        }
    }
}
