//! Reads and writes directories of FastLog, this project's own log engine.
//!
//! A FastLog directory holds segments (the entry files) and an anchor (the settings file).

#[cfg(feature = "tool")]
mod driver;
mod read;
#[cfg(feature = "tool")]
mod recognise;
#[cfg(feature = "tool")]
mod salvage;
mod write;

use std::io;
use std::path::Path;

use crate::api::{Format, HASHICORP_MEMBERSHIPS, Holds, Profile, StoreError, VoteForm};
use raftlog_fastlog::Error;
use raftlog_fastlog::format::ENTRY_CONTENT_MAX;
use raftlog_model::{EntryKind, IoError};

#[cfg(feature = "tool")]
#[doc(hidden)]
pub use driver::FastLogDriver;
pub use raftlog_fastlog::format::ANCHOR_FILE;
pub use read::FastLogStore;
#[cfg(feature = "tool")]
pub(crate) use recognise::is_part;
#[cfg(feature = "tool")]
#[doc(hidden)]
pub use recognise::{durability_of, is_archive};
#[cfg(feature = "tool")]
pub(crate) use salvage::FastLogSalvage;
pub use write::FastLogSink;

/// What a FastLog store can hold: everything except logs with index gaps.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::FastLog,
    schema: "",
    holds: Holds {
        many_groups: true,
        holes: false,
        terms: true,
        appended_at: true,
        time_form_matters: false,
        extensions: true,
        notes: true,
        nil_payload: true,
        commit: true,
        vote: VoteForm::Both,
        stable_keys: true,
        snapshot_marker: true,
    },
    kinds: &EntryKind::ALL,
    index_min: 0,
    index_usual_min: 0,
    entry_bytes_max: ENTRY_CONTENT_MAX as u64,
    memberships: &HASHICORP_MEMBERSHIPS,
};

/// Converts a FastLog engine error.
#[doc(hidden)]
pub fn store_error(dir: &Path, error: Error) -> StoreError {
    match error {
        Error::Io(error) | Error::Poisoned { cause: error, .. } => {
            StoreError::Io(copy_error(&error))
        }
        Error::Fault(fault) => StoreError::from(*fault),
        Error::Locked { path, holder } => StoreError::Locked { path, holder },
        Error::NotFound { path, reason } => {
            StoreError::NotFound { path, reason: reason.to_owned(), seen: Vec::new() }
        }
        Error::Unsupported { path, what } => StoreError::Unsupported {
            path,
            what,
            next_step: "use the version of raftlog that wrote it, or a newer one".to_owned(),
        },
        Error::Stopped => StoreError::Stopped,
        other @ (Error::NotEmpty { .. }
        | Error::Refused(_)
        | Error::Gone { .. }
        | Error::Closed) => StoreError::Refused {
            path: dir.to_owned(),
            what: other.to_string(),
            next_step:
                "a FastLog store holds only logs without holes, within the limits of its format"
                    .to_owned(),
        },
    }
}

/// Copies an error. `io::Error` does not implement `Clone`.
fn copy_error(error: &IoError) -> IoError {
    let source = match error.source.raw_os_error() {
        Some(number) => io::Error::from_raw_os_error(number),
        None => io::Error::new(error.source.kind(), error.source.to_string()),
    };
    IoError {
        action: error.action,
        path: error.path.clone(),
        offset_bytes: error.offset_bytes,
        source,
    }
}

#[cfg(test)]
mod tests;
