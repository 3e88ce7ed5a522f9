//! The errors of the adapters.

use std::path::PathBuf;

use raftlog_fastlog::Refusal;
use raftlog_model::IoError;
use raftlog_store_core::api::StoreError;

/// Why a log could not be opened, read or written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The engine failed or refused.
    #[error(transparent)]
    Log(#[from] raftlog_fastlog::Error),
    /// A file could not be read or written during the import.
    #[error("{0}{way_out}", way_out = way_out(.0))]
    Store(#[from] StoreError),
    /// The log was written in another codec, or with other types.
    #[error(
        "{}: expected a log in {expected}, found {found}. Open it with the codec and the types that \
         wrote it; an inspection of the log shows the codec. `import_from` takes a store with any \
         encoding",
        path.display()
    )]
    OtherCodec {
        /// The log.
        path: PathBuf,
        /// The program's codec.
        expected: String,
        /// The log's codec, or what did not decode.
        found: String,
    },
    /// The log does not have the groups that the program expects.
    #[error("{}: {what}", path.display())]
    Groups {
        /// The log.
        path: PathBuf,
        /// What was expected and found, and what to do.
        what: String,
    },
    /// Starting would risk a vote from a stale or an empty log.
    #[error("{}: {what}", path.display())]
    Import {
        /// The file in question.
        path: PathBuf,
        /// What was expected and found, and what to do.
        what: String,
    },
    /// The builder was given something that cannot work.
    #[error("{0}")]
    Settings(String),
    /// A value could not be encoded or decoded.
    #[error("{0}")]
    Codec(String),
    /// The program's own store failed during an import or an export.
    #[error("{}: cannot {action}: {why}. The log that the node used last is unchanged", path.display())]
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
    /// Whether the log's disk is full. Compactions and the removal of groups still work.
    pub fn is_full(&self) -> bool {
        matches!(self, Error::Log(error) if error.is_full())
    }
}

fn way_out(error: &StoreError) -> String {
    match error {
        StoreError::Refused { way_out, .. } | StoreError::Unsupported { way_out, .. } => {
            format!(" ({way_out})")
        }
        _ => String::new(),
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
