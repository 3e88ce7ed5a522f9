//! The errors of the adapters.

use std::fmt;
use std::path::{Path, PathBuf};

use raftlog_fastlog::Refusal;
use raftlog_model::IoError;
use raftlog_store_core::api::StoreError;

/// Why a log could not be opened, read or written. The message includes the cause.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// The engine failed or refused.
    Log(raftlog_fastlog::Error),
    /// A file could not be read or written during the import.
    Store(StoreError),
    /// The log was written in another codec, or with other types.
    OtherCodec {
        /// The log.
        path: PathBuf,
        /// The program's codec.
        expected: String,
        /// The log's codec, or what did not decode.
        found: String,
    },
    /// The log does not have the groups that the program expects.
    Groups {
        /// The log.
        path: PathBuf,
        /// What was expected and found, and what to do.
        what: String,
    },
    /// Starting would risk a vote from a stale or an empty log.
    Import {
        /// The file in question.
        path: PathBuf,
        /// What was expected and found, and what to do.
        what: String,
    },
    /// The builder was given something that cannot work.
    Settings(String),
    /// A value could not be encoded or decoded.
    Codec(String),
    /// The program's own store failed during an import or an export.
    OwnStore {
        /// Where the store was opened.
        path: PathBuf,
        /// What it was asked to do.
        action: &'static str,
        /// Its error.
        why: String,
    },
}

impl Error {
    /// An [`Error::Import`] about the file at `path`.
    pub(crate) fn refused(path: &Path, what: impl Into<String>) -> Error {
        Error::Import { path: path.to_owned(), what: what.into() }
    }

    /// Whether the log's disk is full. Compactions and the removal of groups still work.
    pub fn is_full(&self) -> bool {
        matches!(self, Error::Log(error) if error.is_full())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Log(error) => error.fmt(f),
            Error::Store(
                error @ (StoreError::Refused { next_step, .. }
                | StoreError::Unsupported { next_step, .. }),
            ) => write!(f, "{error} ({next_step})"),
            Error::Store(StoreError::Io(error)) => write!(f, "{error}: {}", error.source),
            Error::Store(error) => error.fmt(f),
            Error::OtherCodec { path, expected, found } => write!(
                f,
                "{}: expected a log in {expected}, found {found}. Open it with the codec and the \
                 types that wrote it; an inspection of the log shows the codec. `import_from` \
                 accepts a store with any encoding",
                path.display()
            ),
            Error::Groups { path, what } | Error::Import { path, what } => {
                write!(f, "{}: {what}", path.display())
            }
            Error::Settings(what) | Error::Codec(what) => f.write_str(what),
            Error::OwnStore { path, action, why } => write!(
                f,
                "{}: cannot {action}: {why}. The node's current log is unchanged",
                path.display()
            ),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Error::Log(error) => error.source(),
            Error::Store(error) => Some(error),
            _ => None,
        }
    }
}

impl From<raftlog_fastlog::Error> for Error {
    fn from(error: raftlog_fastlog::Error) -> Error {
        Error::Log(error)
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Store(error)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        Error::Log(refusal.into())
    }
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Error {
        Error::Store(error.into())
    }
}

/// Tells the operator about something that does not stop a start, an import or an export.
pub(crate) fn warn(path: &Path, what: &str) {
    // Applications filter by this target, which the progress of an import has too.
    #[cfg(feature = "tracing")]
    tracing::warn!(target: "raftlog_embed::import", "{}: {what}", path.display());
    // A closed stream must not stop the node.
    #[cfg(not(feature = "tracing"))]
    let _ = std::io::Write::write_all(
        &mut std::io::stderr(),
        format!("raftlog: {}: {what}\n", path.display()).as_bytes(),
    );
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;

    use super::*;
    use raftlog_fastlog::Error as Engine;
    use raftlog_fastlog::format::Sequence;

    #[test]
    fn the_message_includes_the_cause() {
        let failed = || IoError::new("create", "data", io::Error::other("no permission"));
        let poisoned = Engine::Poisoned { durable: Sequence(0), cause: Arc::new(failed()) };
        for error in [failed().into(), Error::Log(failed().into()), Error::Log(poisoned)] {
            assert!(error.to_string().ends_with("cannot create data: no permission"), "{error}");
        }
    }
}
