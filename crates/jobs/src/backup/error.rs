//! The errors of a backup, a restore and the verification of an archive.

use std::io;
use std::path::{Path, PathBuf};

use raftlog_model::{Code, FaultKind, Finding, Findings, IoError};
use raftlog_store::{OpenError, StoreError};

use crate::backup::Foreign;

/// Why a backup was not made.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Stop {
    /// The source is not found, locked or refused.
    #[error(transparent)]
    Source(#[from] OpenError),
    /// The source could not be packed.
    #[error(transparent)]
    Backup(#[from] Error),
    /// The server is running, and no live copy of its files could be made.
    #[error(transparent)]
    Live(#[from] crate::live::Error),
}

/// Why a backup, restore or archive verification failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The source or the target is locked, not found, refused or ambiguous.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The operating system reported an error.
    #[error(transparent)]
    Io(#[from] IoError),
    /// An archive cannot hold this name.
    #[error("{}: {reason}", path.display())]
    Name {
        /// The file.
        path: PathBuf,
        /// The reason, in one line.
        reason: String,
    },
    /// A file changed during the backup, because another process is using it without a lock.
    #[error("{} changed during the backup: {what}", path.display())]
    Changed {
        /// The file.
        path: PathBuf,
        /// What changed, in one line.
        what: String,
    },
    /// There are too many files, or the manifest is too large.
    #[error("{}: {what} is {value}, but an archive can hold at most {limit}", path.display())]
    TooLarge {
        /// The source.
        path: PathBuf,
        /// What is too large.
        what: &'static str,
        /// How large it is.
        value: u64,
        /// How large it may be.
        limit: u64,
    },
    /// The file system has too little free space.
    #[error("{}: {needed_bytes} bytes are needed, {free_bytes} are free", path.display())]
    NoSpace {
        /// The target.
        path: PathBuf,
        /// Bytes needed.
        needed_bytes: u64,
        /// Bytes free.
        free_bytes: u64,
    },
    /// The archive is damaged. Nothing was written.
    #[error("{}: {}", path.display(), summary(findings))]
    Damaged {
        /// The archive.
        path: PathBuf,
        /// What is wrong with it; never empty.
        findings: Findings,
    },
    /// A newer version of raftlog wrote the archive.
    #[error(
        "{}: the archive has version {found}, but this raftlog reads versions 1 to {known}",
        path.display()
    )]
    Unsupported {
        /// The archive.
        path: PathBuf,
        /// Its version.
        found: u64,
        /// The newest version that this raftlog reads.
        known: u32,
    },
    /// The archive is not a raftlog backup.
    #[error("{}: {}", path.display(), foreign.words())]
    Foreign {
        /// The archive.
        path: PathBuf,
        /// What it is.
        foreign: Foreign,
    },
    /// The files read back differ from what was written. They were set aside for inspection.
    #[error("{} differs from what raftlog wrote: {}", path.display(), summary(findings))]
    Mismatch {
        /// Where the files are now.
        path: PathBuf,
        /// What differs; never empty.
        findings: Findings,
    },
    /// The operator stopped the job. Its unfinished files were removed.
    #[error("stopped")]
    Cancelled,
}

/// The first finding, and how many more there are.
fn summary(findings: &Findings) -> String {
    let more = findings.total().saturating_sub(1);
    match findings.iter().next().cloned().map(Finding::without_remedy) {
        Some(fault) if more > 0 => format!("{fault} (and {more} more)"),
        Some(fault) => fault.to_string(),
        None => "damaged".to_owned(),
    }
}

pub(super) fn findings_of(fault: Finding) -> Findings {
    let mut findings = Findings::default();
    findings.push(fault);
    findings
}

/// Wraps an I/O error. `action` is what raftlog tried to do with `path`.
pub(super) fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> IoError {
    move |source| IoError::new(action, path, source)
}

/// The error for a fault in data that raftlog itself has produced.
pub(super) fn internal_error(path: &Path, kind: FaultKind) -> Error {
    Error::Mismatch {
        path: path.to_owned(),
        findings: findings_of(Finding::new(Code::DAMAGE, kind)),
    }
}

pub(super) fn changed(path: &Path, what: &str) -> Error {
    Error::Changed { path: path.to_owned(), what: what.to_owned() }
}
