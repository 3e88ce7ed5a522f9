//! Why a store could not be read or written, and short ways to make errors and faults.

use std::path::{Path, PathBuf};

use raftlog_model::{Code, Fault, Finding, GroupId, IndexRange, IoError, LogIndex, Place};
use raftlog_vfs::Holder;

/// The message for a path that does not exist.
pub const NO_SUCH_PATH: &str = "no such file or directory";

/// Why a store could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The operating system returned an error.
    #[error(transparent)]
    Io(#[from] IoError),
    /// The data is damaged or invalid.
    #[error("{}", with_precautions(.0))]
    Fault(Box<Finding>),
    /// The data is so damaged that the log cannot be told apart from other data.
    #[error("{}", with_precautions(fault))]
    Hidden {
        /// What is wrong with the data.
        fault: Box<Finding>,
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
        next_step: String,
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
        next_step: String,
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
    pub(crate) fn without_candidates(self) -> StoreError {
        match self {
            StoreError::Hidden { fault, .. } => StoreError::Fault(fault),
            other => other,
        }
    }
}

impl From<Finding> for StoreError {
    fn from(fault: Finding) -> Self {
        StoreError::Fault(Box::new(fault))
    }
}

impl From<Fault> for StoreError {
    fn from(fault: Fault) -> Self {
        Finding::from(fault).into()
    }
}

/// The text of an error has no steps, so it must include the precautions.
fn with_precautions(finding: &Finding) -> Finding {
    finding.clone().without_remedy()
}

fn describe_holder(holder: &Holder) -> String {
    match (&holder.name, holder.pid) {
        (Some(name), Some(pid)) => format!(" by {name} (pid {pid})"),
        (None, Some(pid)) => format!(" by pid {pid}"),
        (Some(name), None) => format!(" by {name}"),
        (None, None) => " by another process".to_owned(),
    }
}

/// Adds the attempted action and the path to a system error.
pub fn io_error(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> StoreError {
    let path = path.to_owned();
    move |source| StoreError::Io(IoError::new(action, path, source))
}

/// The indexes from `first` to `last`; `None` if `last` is lower than `first`.
pub fn indexes(first: u64, last: u64) -> Option<IndexRange> {
    IndexRange::new(LogIndex(first), LogIndex(last))
}

/// Rejects any named group with `NotFound`. Used by stores that only have the unnamed group.
pub fn reject_named_group(path: &Path, group: &GroupId) -> Result<(), StoreError> {
    let GroupId::Named(name) = group else { return Ok(()) };
    Err(StoreError::NotFound {
        path: path.to_owned(),
        reason: format!("no group {}", name.escape_debug()),
        seen: vec!["the unnamed group".to_owned()],
    })
}

pub fn describe_group(group: &GroupId) -> String {
    match group.name() {
        Some(name) => format!("group {}", name.escape_debug()),
        None => "the unnamed group".to_owned(),
    }
}

/// The place of a file or directory as such, rather than of bytes in it.
pub fn place_of(path: &Path) -> Place {
    Place { file: path.into(), offset_bytes: 0, len_bytes: 0 }
}

/// The finding (R117) for a file or directory that is next to a store but not part of it.
pub fn leftover(path: &Path, len_bytes: u64, explanation: &str) -> Finding {
    let found = format!("{}: {explanation}", path.display());
    let place = Place { file: path.into(), offset_bytes: 0, len_bytes };
    Finding::note(Code::STRAY_FILES, found).at(place)
}
