//! Entries as readers return them.

use crate::api::StoreError;
use raftlog_model::{Entry, EntryHead, Finding, HeadRun, Place};

/// An entry with its location in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located {
    /// The entry.
    pub entry: Entry,
    /// File and byte range of the encoded entry, if the format's reader provides them.
    pub place: Option<Place>,
    /// Faults that did not prevent the entry from being read, for example an index that differs
    /// from its key. Empty for a sound entry.
    pub faults: Vec<Finding>,
}

impl Located {
    /// The entry without contents.
    pub fn into_head(self) -> LocatedHead {
        LocatedHead { head: self.entry.head(self.place), faults: self.faults }
    }
}

/// An entry's head (its metadata, without the contents) and its faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedHead {
    /// The entry without contents.
    pub head: EntryHead,
    /// See [`Located::faults`].
    pub faults: Vec<Finding>,
}

/// An iterator over entries in index order. An `Err(StoreError::Fault)` stands for one damaged
/// range, and the iterator continues after it. After any other error it ends. The iterator can run
/// on another thread; see `io::prefetch`.
pub type Entries<'s> = Box<dyn Iterator<Item = Result<Located, StoreError>> + Send + 's>;

/// Like [`Entries`], but without the entry contents.
pub type Heads<'s> = Box<dyn Iterator<Item = Result<LocatedHead, StoreError>> + 's>;

/// An item of [`HeadRuns`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeadPiece {
    /// Sound entries with consecutive indexes.
    Run(HeadRun),
    /// One entry.
    One(LocatedHead),
}

/// Like [`Heads`], but consecutive entries that differ only in length may be merged into one run.
pub type HeadRuns<'s> = Box<dyn Iterator<Item = Result<HeadPiece, StoreError>> + 's>;
