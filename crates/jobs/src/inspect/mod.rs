//! Shows what is in a store: an overview, its state, entries, records and statistics.

mod entries;
mod filter;
mod follow;
mod item;
mod overview;
mod records;
mod requests;
mod view;

use crate::decode::Program;
use crate::event::Stopped;
use crate::model::{Code, EntryKind, Fault, Findings, GroupId, Selection, Severity};
use crate::node::{Identity, describe_group};
use crate::store::{Format, Opened, Product, Snapshots, Store, StoreError};

pub use entries::entries;
pub use filter::{Filter, json_escaped, require_append_times};
pub use follow::{FollowCallbacks, Reopen, follow};
pub use item::{
    Base64, Checksum, Data, EntryItem, EntryLine, Hex, PayloadMode, PayloadView, RecordItem,
    RecordLine, Status, UtcTime,
};
pub use overview::{overview, overview_of_node, stats};
pub use records::records;
pub use view::{
    GroupView, LogIdView, MembershipView, Overview, RequestStats, SizeBucket, SizeStats, SpaceView,
    StableView, Stats, TermStats, TimesView,
};

#[doc(hidden)]
pub use crate::compat::inspect::*;

/// The store that is shown.
#[derive(Clone, Copy)]
pub struct Source<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// The snapshots next to the store.
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(opened: &'s Opened) -> Source<'s> {
        Source { store: opened.store.as_ref(), snapshots: opened.snapshots.as_ref() }
    }
}

/// Which entries are shown, and how.
#[derive(Clone, Debug)]
pub struct EntryOptions {
    /// Only this group.
    pub group: Option<GroupId>,
    /// Only these indexes. `~N` counts back from the last index of each group.
    pub index: Selection,
    /// Only these terms. `~N` counts back from the last term of each group.
    pub term: Selection,
    /// Only these kinds; empty for all.
    pub kinds: Vec<EntryKind>,
    /// Only entries that this filter selects, by their contents and by their append times.
    pub filter: Filter,
    /// At most this many entries.
    pub limit: Option<u64>,
    /// How payloads are shown.
    pub payload: PayloadMode,
    /// The program that owns the log, if it is known. It selects the decoder for commands.
    pub product: Option<Product>,
}

impl Default for EntryOptions {
    fn default() -> Self {
        EntryOptions {
            group: None,
            index: Selection::ALL,
            term: Selection::ALL,
            kinds: Vec::new(),
            filter: Filter::default(),
            limit: None,
            payload: PayloadMode::None,
            product: None,
        }
    }
}

/// Selects the command decoder for `product`. `None` if there is none.
fn program_of(product: Product) -> Option<Program> {
    match product {
        Product::Dkron => Some(Program::Dkron),
        Product::Consul => Some(Program::Consul),
        Product::Nomad => Some(Program::Nomad),
        Product::Vault => Some(Program::Vault),
        Product::OpenBao => Some(Program::OpenBao),
        Product::Etcd => Some(Program::Etcd),
        Product::DgraphAlpha => Some(Program::DgraphAlpha),
        Product::DgraphZero => Some(Program::DgraphZero),
        _ => None,
    }
}

/// The result of [`overview()`], [`stats`] and [`overview_of_node`].
#[derive(Clone, Debug)]
pub struct Outcome {
    /// What `inspect` prints in JSON as `result`.
    pub overview: Overview,
    /// Findings of a quick check.
    pub findings: Findings,
    /// Which member of its cluster the node is.
    pub identity: Option<Identity>,
}

/// What `--entries` or `--records` has shown, for the summary at the end.
#[derive(Clone, Debug, Default)]
pub struct Streamed {
    /// Number of entries or records that were shown. Findings are not counted.
    pub items: u64,
    /// How many of the records are damaged.
    pub damaged: u64,
    /// How many of the records belong to a torn write at the end of the log.
    pub torn: u64,
    /// Commands that the key filter skipped because their key is unknown.
    pub keyless: u64,
    /// Entries that the time filter skipped because they have no append time.
    pub timeless: u64,
    /// The findings that were reported along with the entries or records.
    pub findings: Findings,
}

/// Why inspecting ended early.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The store could not be read.
    #[error(transparent)]
    Store(StoreError),
    /// The store has no such group.
    #[error("there is no {}", describe_group(group))]
    NoSuchGroup {
        /// The group that the operator chose.
        group: GroupId,
        /// The groups of the store.
        present: Vec<GroupId>,
    },
    /// A time filter was given, but the log has no append times.
    #[error("this log does not record when entries were appended")]
    NoTimes {
        /// The log's format.
        format: Format,
    },
    /// The operator cancelled the inspection.
    #[error("cancelled")]
    Cancelled,
}

/// Which records are shown.
#[derive(Clone, Debug, Default)]
pub struct RecordOptions {
    /// Only records of this group.
    pub group: Option<GroupId>,
    /// At most this many records.
    pub limit: Option<u64>,
}

impl Streamed {
    /// The highest severity of all findings and damaged records.
    pub fn worst(&self) -> Option<Severity> {
        let records = match (self.damaged, self.torn) {
            (0, 0) => None,
            (0, _) => Some(Severity::Warning),
            _ => Some(Severity::Error),
        };
        records.max(self.findings.worst())
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        match error {
            StoreError::Stopped => Error::Cancelled,
            error => Error::Store(error),
        }
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Cancelled
    }
}

/// All groups of the store, or only `group` if one was chosen.
fn chosen_groups(store: &dyn Store, group: Option<&GroupId>) -> Result<Vec<GroupId>, Error> {
    let present = store.groups()?;
    match group {
        None => Ok(present),
        Some(group) if present.contains(group) => Ok(vec![group.clone()]),
        Some(group) => Err(Error::NoSuchGroup { group: group.clone(), present }),
    }
}

/// Leaves out R127 (unusual index), which the overview reports when it checks Raft's invariants.
fn without_unusual_index_faults(faults: Vec<Fault>) -> impl Iterator<Item = Fault> {
    faults.into_iter().filter(|fault| fault.code != Code::R127)
}

/// Returns the fault if `error` is damage, which is a finding. Every other error ends the job.
fn fault_or_error(error: StoreError) -> Result<Fault, Error> {
    match error {
        StoreError::Fault(fault) => Ok(*fault),
        other => Err(Error::Store(other)),
    }
}

#[cfg(test)]
mod tests;
