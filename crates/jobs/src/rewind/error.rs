//! Why a rewind fails or is refused.

use std::path::PathBuf;

use raftlog_model::event::Stopped;
use raftlog_model::remedy::ProcedureStep;
use raftlog_model::{EntryKind, IndexRange, IoError, LogIndex};
use raftlog_store::servers::{listed, names};
use raftlog_store::{OpenError, StoreError};

use crate::inspect::UtcTime;
use crate::{backup, live};

/// Why nothing was written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The sources do not allow the rewind.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// raftlog cannot rewind the nodes of this server.
    #[error("raftlog can rewind the data directories of {}", names(&listed(|server| server.operation.undo.is_some()), "and"))]
    OtherServer,
    /// This source cannot be opened.
    #[error("{1}")]
    Source(PathBuf, Box<OpenError>),
    /// This backup cannot be read.
    #[error("{1}")]
    Archive(PathBuf, Box<backup::Error>),
    /// No live copy of a running server can be taken.
    #[error(transparent)]
    Live(#[from] live::Error),
    /// Reading or writing has failed, or the observer has stopped it.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The new directory failed verification, and was removed.
    #[error("the new directory failed verification, and was removed: {0}")]
    Mismatch(String),
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        StoreError::Stopped.into()
    }
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Error {
        Error::Store(error.into())
    }
}

/// Why the sources do not allow a rewind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum Refusal {
    #[error("{} is not the data directory of a node, or a backup of one", .0.display())]
    NoNode(PathBuf),
    #[error("there is no entry {index}: the log ends at {last}")]
    BeyondLog { index: LogIndex, last: LogIndex },
    #[error("{}", no_state(index, earliest))]
    NoState { index: LogIndex, earliest: Option<LogIndex> },
    #[error("the state in {} needs the entries after {index}, but no log has {}", from.display(), missing.words())]
    Missing { from: PathBuf, index: LogIndex, missing: IndexRange },
    #[error("{} does not share this log's history: {why}", base.display())]
    Foreign { base: PathBuf, why: String },
    #[error("{} has that entry, but its log is not contiguous with this log, so raftlog cannot \
        confirm that they share one history", .0.display())]
    Apart(PathBuf),
    #[error("{} already is the requested state, and no log extends to it", .0.display())]
    IsState(PathBuf),
    #[error("the log is damaged, so entries would be missing from a copy: {0}")]
    Damaged(String),
    #[error("the files of this node identify it as {0}")]
    OtherMember(String),
    #[error("the entries of this log have no timestamps")]
    NoTimes,
    #[error(
        "entry {0} is the first readable entry after a gap, and is already later than the \
         requested time"
    )]
    TimeInGap(LogIndex),
    #[error("entry {index} is of the kind {}, and only a command can be skipped", kind.as_str())]
    NoCommand { index: LogIndex, kind: EntryKind },
    #[error("the node's state extends to entry {applied}, so it already includes entry {index}")]
    Applied { index: LogIndex, applied: LogIndex },
    #[error("no file records which member this node is. The members are {}", .0.join(", "))]
    UnknownMember(Vec<String>),
    #[error("this node was not a member at that time")]
    NoMember,
    #[error("a later leader has replaced {} of this log, as {} shows. Their writes were never acknowledged", entries.words(), base.display())]
    Replaced { entries: IndexRange, base: PathBuf },
    #[error("the last entry is from {last}, so going back to {time} would undo nothing")]
    TimeAfterLog { time: UtcTime, last: UtcTime },
    #[error(
        "the first entry with a timestamp is from {first}, so going back to {time} would keep \
         nothing that is known to be earlier"
    )]
    TimeBeforeLog { time: UtcTime, first: UtcTime },
    #[error(
        "raftlog cannot confirm that these later entries have the same effect without entry \
         {index}, so skipping it could destroy other data: {} ({count} in all)",
        later.iter().map(|entry| format!("entry {entry}")).collect::<Vec<_>>().join(", ")
    )]
    Dependents { index: LogIndex, later: Vec<LogIndex>, count: u64 },
    #[error(
        "{}. However, the history in the node's store still has the keys as they were then, at \
         revision {revision}",
        no_state(index, earliest)
    )]
    InHistory {
        index: LogIndex,
        revision: u64,
        earliest: Option<LogIndex>,
        steps: Vec<ProcedureStep>,
    },
    #[error("{} does not share this log's history: {why}", base.display())]
    MayPrecedeRestore { base: PathBuf, why: String, step: &'static str },
    #[error(
        "a saved snapshot does not contain {0}, which this node has, so a skip based on the \
         snapshot would destroy them"
    )]
    UnsavedKeys(&'static str),
    #[error("the node's state is ahead of its log, so replacing the node with a copy would lose {}", .0.words())]
    NodeAhead(IndexRange),
    #[error("{} extends beyond this log, so replacing the node with a copy would lose {}", base.display(), entries.words())]
    BaseAhead { base: PathBuf, entries: IndexRange, is_backup: bool },
    #[error("the state in {} cannot be used: {why}", base.display())]
    UnsoundBase { base: PathBuf, why: String },
    #[error(
        "the server cannot apply entry {first}{} (R122), and no --base has an intact copy or a \
         later state",
        if first == last { String::new() } else { format!(" and entry {last}") }
    )]
    Undecodable { first: LogIndex, last: LogIndex },
}

/// The message for a rewind point before which there is no state.
fn no_state(index: &LogIndex, earliest: &Option<LogIndex>) -> String {
    let message = format!(
        "there is no intact state from before entry {index}. A rewind needs a snapshot or store \
         from before that entry, because a later one already contains the writes to be undone"
    );
    match earliest {
        Some(earliest) => format!("{message}. The earliest possible rewind point is {earliest}"),
        None => message,
    }
}
