//! The types that describe a Raft log, independent of any file format. All other crates share them.
//!
//! Nothing here opens a file, prints, or depends on the layout of a format.

pub mod bytes;
mod code;
mod compat;
mod difference;
mod durability;
mod entry;
pub mod event;
mod fault;
mod findings;
mod ids;
#[cfg(feature = "json")]
mod json;
mod membership;
pub mod remedy;
pub mod rules;
mod selection;
mod shared;
mod state;

pub use code::{Code, Severity};
pub use difference::{EntryFields, Field, StateDifference, StateFields};
pub use durability::Durability;
pub use entry::{
    AppendInstant, AppendTime, Entry, EntryExtra, EntryHead, EntryKind, HeadRun, TimeForm, Zone,
};
pub use fault::{Fault, FaultKind, IoError, Place};
pub use findings::{Findings, KnownFaults};
pub use ids::{GroupId, IndexRange, LogId, LogIndex, Term};
#[cfg(feature = "json")]
pub use json::{HardStateView, SnapshotView, VoteView};
pub use membership::{Dialect, Memberships, NodeIds, Server, Suffrage};
pub use remedy::Remedy;
pub use selection::{Selection, SelectionError};
pub use shared::SharedBytes;
pub use state::{
    ByteOrder, Candidate, HardState, LogState, SnapshotNote, StableMap, StableValue, Vote,
};
