//! The types that describe a Raft log, independent of any file format. All other crates share them.
//!
//! Nothing here opens a file, prints, or depends on the layout of a format.

#[doc(hidden)]
pub mod bytes;
pub mod change;
mod code;
mod difference;
mod durability;
mod entry;
pub mod event;
mod fault;
mod finding;
mod findings;
mod flat_entry;
mod ids;
#[cfg(feature = "json")]
mod json;
mod membership;
mod precaution;
mod procedure;
pub mod remedy;
#[doc(hidden)]
pub mod rules;
mod selection;
mod shared;
mod sorting;
mod state;
mod verb;

pub use code::{Code, Severity};
pub use difference::{EntryFields, Field, StateDifference, StateFields};
pub use durability::Durability;
pub use entry::{
    AppendInstant, AppendTime, Entry, EntryExtra, EntryHead, EntryKind, HeadRun, TimeForm, Zone,
};
pub use fault::{Fault, FaultKind, IoError, Place};
pub use finding::Finding;
#[doc(hidden)]
pub use finding::{KnownFindings, StoredFinding};
pub use findings::Findings;
#[doc(hidden)]
pub use flat_entry::{AsEntryRef, EntryRanges, EntryRef, FlatEntry};
pub use ids::{GroupId, IndexRange, LogId, LogIndex, Term};
#[cfg(feature = "json")]
pub use json::{HardStateView, SnapshotView, VoteView};
#[doc(hidden)]
pub use membership::{Dialect, Memberships, NodeIds};
pub use membership::{Server, Suffrage};
pub use remedy::Remedy;
pub use selection::{Selection, SelectionError};
pub use shared::SharedBytes;
#[doc(hidden)]
pub use sorting::SharedSort;
pub use state::{
    ByteOrder, Candidate, HardState, LogState, SnapshotNote, StableMap, StableValue, Vote,
};
pub use verb::{Live, Verb};
