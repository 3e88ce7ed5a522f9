//! Why a node was not changed.

use std::path::PathBuf;

use raftlog_model::IoError;
use raftlog_model::change::Losses;
use raftlog_model::event::Stopped;
use raftlog_store::{OpenError, StoreError};
use raftlog_vfs::Holder;

/// Why a node was not changed. Only after [`Error::Unfinished`] is it different from before.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum Error {
    /// A file cannot be read or written, a process uses the node, or the observer has stopped the work.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The node or the result at this path is not recognised.
    #[error("{1}")]
    Unrecognised(PathBuf, Box<OpenError>),
    #[error("another raftlog process is changing this node")]
    Busy,
    #[error("an earlier `raftlog {command}` was interrupted, and the node is only partly changed")]
    OtherUnfinished { command: String },
    #[error("the change would lose {}", .0.names().join(" and "))]
    Loss(Losses),
    #[error(
        "the node's files differ from the files from which the result was made: the server has run \
         since then, or this is a different node"
    )]
    NodeDiffers,
    #[error(
        "{} does not match the fingerprint: the result is incomplete or has changed, or a flag differs",
        .0.display()
    )]
    ResultDiffers(PathBuf),
    #[error("{}: {}", .0.display(), .1)]
    Unfit(PathBuf, &'static str),
    #[error("the copy of {} differs from the original", .0.display())]
    Mismatch(PathBuf),
    #[error("{} opened {} in the meantime; nothing was changed", .1.name.as_deref().unwrap_or("a process"), .0.display())]
    Opened(PathBuf, Holder),
    #[error("raftlog has no record of a change to this node")]
    NoChange,
    #[error(
        "the node's files have changed since `raftlog {command}`, so its server has probably run"
    )]
    HasRun { command: String },
    #[error("{}, which the change needs, is missing", .0.display())]
    KeptMissing(PathBuf),
    #[error("the old files have changed since `raftlog {command}` kept them, and may be damaged")]
    KeptChanged { command: String },
    #[error("{} belongs to user {uid}, but refers to {}, which that user does not own", journal.display(), path.display())]
    Untrusted { journal: PathBuf, uid: u32, path: PathBuf },
    /// The renames have failed, and could not be taken back.
    #[error("{0}; the node is only partly changed")]
    Unfinished(Box<Error>),
}

impl Error {
    /// Whether waiting for another process may help.
    pub fn is_locked(&self) -> bool {
        matches!(self, Error::Busy | Error::Store(StoreError::Locked { .. }))
    }

    /// Marks an error after which the node may be only partly changed.
    pub(super) fn into_unfinished(self) -> Error {
        Error::Unfinished(Box::new(self))
    }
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
