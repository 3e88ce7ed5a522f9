//! The errors of a log.

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::format::{GroupNo, Malformed, Sequence, TooLarge};
use raftlog_model::{Fault, GroupId, IndexRange, IoError, LogId, LogIndex};
use raftlog_vfs::Holder;

/// Why a call on a log failed. The message includes the cause.
#[derive(Clone, Debug)]
pub enum Error {
    /// A system call failed.
    Io(Arc<IoError>),
    /// The files are damaged or inconsistent; nothing was changed.
    Fault(Box<Fault>),
    /// The store is in use.
    Locked {
        /// The locked file.
        path: PathBuf,
        /// The process that holds the lock, if the system reports it.
        holder: Holder,
    },
    /// There is no store at this path.
    NotFound {
        /// The directory.
        path: PathBuf,
        /// What is missing.
        reason: &'static str,
    },
    /// Something already exists at this path.
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// A newer version wrote the store, or the caller requested something that this version does
    /// not support.
    Unsupported {
        /// The store.
        path: PathBuf,
        /// What is not supported, in one line.
        what: String,
    },
    /// The operation would break a rule of the log; nothing was written.
    Refused(Refusal),
    /// A sync or another necessary step failed, so it is unknown whether writes since the last
    /// successful sync are durable. The log can only be read; opening the store again recovers it.
    Poisoned {
        /// The highest frame sequence number that is known to be durable.
        durable: Sequence,
        /// The operation that failed.
        cause: Arc<IoError>,
    },
    /// The entry was removed while it was being read.
    Gone {
        /// The index of the entry.
        index: LogIndex,
    },
    /// The log was closed.
    Closed,
    /// The caller's progress callback cancelled the attempt to open the log.
    Stopped,
}

impl Error {
    /// Whether the disk is full, or the user's quota on it. Compact or remove groups, and purge:
    /// see "A full disk" in the guide.
    pub fn is_full(&self) -> bool {
        let (Error::Io(cause) | Error::Poisoned { cause, .. }) = self else { return false };
        matches!(cause.source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
    }
}

/// The error of a full disk, with advice on how to free space. The `source` of an [`Error`] skips
/// this wrapper, so that callers get the system's error.
#[derive(Debug)]
pub(super) struct Advice {
    pub(super) cause: Arc<IoError>,
    pub(super) text: String,
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, and {}", self.cause.source, self.text)
    }
}

impl std::error::Error for Advice {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.cause.source)
    }
}

/// How a message names a group.
pub(super) fn group_words(id: &GroupId) -> String {
    id.name().map_or("the unnamed group".to_owned(), |name| format!("the group {name:?}"))
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Io(error) => write!(f, "{error}: {}", error.source),
            Error::Fault(fault) => {
                fault.fmt(f)?;
                if let Fault {
                    group: Some(group), index: Some(index), place: Some(place), ..
                } = &**fault
                {
                    let group = group_words(group);
                    let file = place.file.display();
                    write!(f, " (entry {index} of {group}, in {file})")?;
                } else if let Some(place) = &fault.place {
                    write!(f, " (in {})", place.file.display())?;
                }
                Ok(())
            }
            Error::Locked { path, .. } => write!(f, "{} is in use", path.display()),
            Error::NotFound { path, reason } => write!(f, "{}: {reason}", path.display()),
            Error::NotEmpty { path } => write!(f, "{} is not empty", path.display()),
            Error::Unsupported { path, what } => write!(f, "{}: {what}", path.display()),
            Error::Refused(refusal) => refusal.fmt(f),
            Error::Poisoned { cause, .. } => {
                write!(
                    f,
                    "the log accepts no more writes after this error: {cause}: {}",
                    cause.source
                )
            }
            Error::Gone { index } => write!(f, "entry {index} was removed while it was being read"),
            Error::Closed => f.write_str("the log is closed"),
            Error::Stopped => f.write_str("opening the log was stopped"),
        }
    }
}

impl std::error::Error for Error {
    /// The system's error, for callers that examine its kind.
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        let (Error::Io(cause) | Error::Poisoned { cause, .. }) = self else { return None };
        let advice = cause.source.get_ref().and_then(|inner| inner.downcast_ref::<Advice>());
        let original = advice.map_or(cause, |advice| &advice.cause);
        Some(&original.source)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Error::Refused(refusal)
    }
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Self {
        Error::Io(Arc::new(error))
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        Error::Fault(Box::new(fault))
    }
}

/// Why an operation was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// No group has this number.
    #[error("there is no group with number {}", group.0)]
    UnknownGroup {
        /// The group number.
        group: GroupNo,
    },
    /// A group with this name already exists.
    #[error("the group already exists, with number {}", group.0)]
    GroupExists {
        /// The number of the existing group.
        group: GroupNo,
    },
    /// The entries do not have consecutive indexes.
    #[error("entry {found} cannot follow entry {before}")]
    NotConsecutive {
        /// Index of the earlier entry.
        before: LogIndex,
        /// Index of the entry after it, which should have been `before + 1`.
        found: LogIndex,
    },
    /// The first new entry would leave a gap after the end of the log, or its index was already
    /// compacted.
    #[error(
        "entry {found} does not continue the log: the next index must be from {lowest} to {next}"
    )]
    OutOfPlace {
        /// Index of the first entry.
        found: LogIndex,
        /// Lowest index of an entry that can be replaced.
        lowest: LogIndex,
        /// The next free index.
        next: LogIndex,
    },
    /// The log is already compacted up to this index or beyond.
    #[error("index {index} is already compacted: the log starts after {compacted}")]
    Compacted {
        /// The index that the caller gave.
        index: LogIndex,
        /// The last compacted index. The log starts after it.
        compacted: LogIndex,
    },
    /// The caller did not confirm that the state machine has applied and synced this index.
    #[error("cannot compact up to {through}: only entries up to {applied} are applied and synced")]
    NotApplied {
        /// The index that the caller gave.
        through: LogIndex,
        /// The index that the caller confirmed.
        applied: LogIndex,
    },
    /// The index is beyond the end of the log.
    #[error("index {index} is beyond the last index, {last}")]
    BeyondEnd {
        /// The index that the caller gave.
        index: LogIndex,
        /// The last index of the log.
        last: LogIndex,
    },
    /// The entry at this index has a different term.
    #[error("entry {} has term {found}, not {}", expected.index, expected.term)]
    OtherTerm {
        /// Index and term that the caller gave.
        expected: LogId,
        /// The term in the log.
        found: raftlog_model::Term,
    },
    /// The group already has entries or was compacted.
    #[error("group {} is not empty", group.0)]
    GroupNotEmpty {
        /// The group.
        group: GroupNo,
    },
    /// Something is larger than the format allows.
    #[error("{size}")]
    TooLarge {
        /// What is too large, and its limit.
        size: TooLarge,
    },
    /// More groups than the options allow.
    #[error("the log cannot have more than {limit} groups")]
    TooManyGroups {
        /// The maximum number of groups.
        limit: u64,
    },
    /// The group has reached the highest possible index.
    #[error("no index is left")]
    NoIndexLeft,
    /// The batch would remove a committed entry, or change its term.
    #[error(
        "entry {index} of group {} is committed, and the batch would remove it or change its term. \
         Append only the entries that the log lacks. To discard committed entries, lower the commit \
         index in the same batch",
        group.0
    )]
    Committed {
        /// The group.
        group: GroupNo,
        /// The first such entry.
        index: LogIndex,
    },
    /// The batch would continue or commit entries that a failed batch was to replace or remove.
    #[error(
        "a batch that was to replace the entries of group {} from {index} on has failed, so nothing may \
         continue or commit them. Write entry {index} again, truncate the group there, or open the log again",
        group.0
    )]
    StaleEntries {
        /// The group.
        group: GroupNo,
        /// The first such entry.
        index: LogIndex,
    },
    /// A new log would be beside a redb file, or beside the placeholder of another log.
    #[error(
        "expected no other Raft log beside a new log, found the redb file or placeholder {}. With an \
         empty log the node could vote twice. If that file is this node's log, correct the path, or \
         convert it with `raftlog migrate DIR --to fastlog --in-place`, and --own-records for a \
         `RecordStore`. If it is unrelated, allow that file with `Options::beside`, or all such files with `Options::beside_other_logs`",
        found.display()
    )]
    OtherLog {
        /// The file.
        found: PathBuf,
    },
    /// The old build could still start on the redb log from which this log was converted.
    #[error(
        "expected a placeholder at {}, but found the old log. The old build could still start on it, \
         without the later writes and votes. Stop the node, and {}. If the FastLog is only a test copy, \
         open it with `trial()`",
        source_log.display(),
        step_to_retire(source_log, fastlog)
    )]
    BesideSource {
        /// The redb log.
        source_log: PathBuf,
        /// The directory of this log.
        fastlog: PathBuf,
    },
    /// The old log has moved to another FastLog, as its placeholder or the name of that FastLog shows.
    #[error(
        "the old log has moved to the FastLog {}, but the application opens another path. If that FastLog \
         is this node's current log, open it, or move it to the path that the application uses. If it was \
         made by converting an outdated log again, undo that conversion with raftlog's `revert`",
        fastlog.display()
    )]
    MovedElsewhere {
        /// That FastLog.
        fastlog: PathBuf,
    },
}

impl From<TooLarge> for Refusal {
    fn from(size: TooLarge) -> Self {
        Refusal::TooLarge { size }
    }
}

impl From<TooLarge> for Error {
    fn from(size: TooLarge) -> Self {
        Error::Refused(Refusal::from(size))
    }
}

/// Why a record with a valid checksum cannot be applied to the state of its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ApplyError {
    /// The payload cannot be decoded.
    Malformed(Malformed),
    /// A record refers to a group that was never created.
    UnknownGroup(GroupNo),
    /// There is a gap between the group's last entry (or last compacted entry) and the first new
    /// one.
    Hole { group: GroupNo, expected: LogIndex, found: LogIndex },
    /// A base or a copy refers to the entries in `bounds`, but only `present` of them exist.
    Base { group: GroupNo, bounds: IndexRange, present: u64 },
}

impl From<Malformed> for ApplyError {
    fn from(malformed: Malformed) -> Self {
        ApplyError::Malformed(malformed)
    }
}

/// How the operator takes the `source` of `fastlog` out of use. No placeholder can stand for a directory.
fn step_to_retire(source: &Path, fastlog: &Path) -> String {
    if source.is_dir() {
        return "move the redb files of the groups out of that directory".to_owned();
    }
    format!("run `raftlog migrate {source:?} {fastlog:?} --in-place`")
}
