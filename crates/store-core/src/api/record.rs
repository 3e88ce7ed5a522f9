//! The records of a store as they lie in its files, including replaced and damaged ones.

use std::ops::ControlFlow;

use crate::api::StoreError;
use raftlog_model::{GroupId, IndexRange, LogIndex, Place, Term};

/// The state of a record in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordStatus {
    /// Part of the log that a node would read.
    Live,
    /// Replaced by a later record.
    Superseded,
    /// Deleted by a later record, or no longer referenced.
    Dead,
    /// Left by an interrupted write.
    Torn,
    /// Damaged.
    Damaged,
}

impl RecordStatus {
    /// The status name used in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            RecordStatus::Live => "live",
            RecordStatus::Superseded => "superseded",
            RecordStatus::Dead => "dead",
            RecordStatus::Torn => "torn",
            RecordStatus::Damaged => "damaged",
        }
    }
}

/// The result of verifying a record's checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordChecksum {
    /// The checksum matches.
    Ok,
    /// The checksum does not match.
    Bad,
    /// The record has no checksum.
    None,
}

impl RecordChecksum {
    /// The name used for this result in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            RecordChecksum::Ok => "ok",
            RecordChecksum::Bad => "bad",
            RecordChecksum::None => "none",
        }
    }
}

/// A record as it is stored in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The file and byte range.
    pub place: Place,
    /// The format-specific record type: "leaf logs", "entries", "hard state", "slot 0".
    pub kind: String,
    /// The group that the record belongs to, if any.
    pub group: Option<GroupId>,
    /// The log indexes that the record covers.
    pub range: Option<IndexRange>,
    /// Number of entries in the record.
    pub entries: u64,
    /// Whether the checksum matches.
    pub checksum: RecordChecksum,
    /// The record's state in the log.
    pub status: RecordStatus,
    /// The term, vote and commit index stored in the record.
    pub says: RecordRaftState,
}

impl Record {
    /// A live record of the unnamed group, without a checksum.
    #[doc(hidden)]
    pub fn new(place: Place, kind: impl Into<String>) -> Record {
        Record {
            place,
            kind: kind.into(),
            group: Some(GroupId::Unnamed),
            range: None,
            entries: 0,
            checksum: RecordChecksum::None,
            status: RecordStatus::Live,
            says: RecordRaftState::default(),
        }
    }
}

/// The term, vote and commit index in a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordRaftState {
    /// The term of an entry, snapshot or hard state.
    pub term: Option<Term>,
    /// The member voted for.
    pub vote: Option<u64>,
    /// The commit index of a hard state.
    pub commit: Option<LogIndex>,
}

/// Reads every stored record, including replaced and damaged ones.
pub trait RecordScan {
    /// Calls `visit` for each record in file order until `visit` breaks.
    ///
    /// # Errors
    /// When the files cannot be read. A damaged record is passed to `visit` and is not an error.
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError>;
}
