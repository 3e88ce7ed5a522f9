//! Shows what is in a store: an overview, its state, entries, records and statistics.
//!
//! ```
//! use std::ops::ControlFlow;
//! use std::path::Path;
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::inspect::{EntryItem, EntryQuery, show_entries};
//! use raftlog_jobs::store::{OpenOptions, OpenStore, unwatched};
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let log = Path::new("../../fixtures/dkron/raft.redb");
//! let opened = OpenStore::open(&fs, &OsClock, log, &OpenOptions::default(), &mut unwatched)?;
//! let mut indexes = Vec::new();
//! let mut visit = |item: EntryItem<'_>| match item {
//!     EntryItem::Entry(entry) => {
//!         indexes.push(entry.index.0);
//!         ControlFlow::Continue(())
//!     }
//!     EntryItem::Finding(_) => ControlFlow::Break(()),
//! };
//! show_entries(opened.store.as_ref(), &EntryQuery::default(), &mut visit, &mut Unobserved)?;
//! assert!(indexes.into_iter().eq(1..=613));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod deletions;
mod directory;
mod entries;
mod filter;
mod follow;
mod headlines;
mod item;
mod keys;
mod overview;
mod records;
mod requests;
mod snapshots;
mod statistics;
mod tail;
pub(crate) mod tally;
mod usage;
mod view;

use raftlog_model::event::Stopped;
use raftlog_model::{Code, EntryKind, Finding, Findings, GroupId, Selection, Severity};
use raftlog_store::servers::decoders::Wanted;
use raftlog_store::{Format, Owner, Store, StoreError};

use crate::node::{Identity, describe_group};

pub use entries::show_entries;
pub use filter::Filter;
#[doc(hidden)]
pub use filter::{json_escaped, require_append_times};
#[doc(hidden)]
pub use follow::{FollowCallbacks, Reopen, follow_entries};
#[doc(hidden)]
pub use headlines::Headlines;
pub use item::{Base64, Data, EntryItem, EntryLine, Hex, PayloadMode, PayloadView, UtcTime};
#[doc(hidden)]
pub use item::{Checksum, RecordItem, RecordLine, Status};
pub use overview::overview_of;
pub use view::{
    GroupView, LogIdView, MembershipView, Overview, RequestStats, SizeBucket, SizeStats, SpaceView,
    StableView, Stats, TermStats, TimesView,
};
#[doc(hidden)]
pub use {
    deletions::deletion_around,
    directory::{
        Directory, Freeable, Known, LargestOther, Part, Purpose, Waste, directory_of, segments_of,
    },
    keys::{KeyStats, Written},
    records::records,
    snapshots::{SnapshotLine, search_snapshots},
    statistics::{Contents, statistics_of},
    usage::{Defragmentation, Revisions, StoreUsage, Stored, usage_of},
};

/// Which entries are shown, and how.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EntryQuery {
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
    /// Only entries that write or delete a name with this prefix. The key of the filter overrides it.
    pub prefix: Option<String>,
    /// At most this many entries.
    pub limit: Option<u64>,
    /// Only the last so many matches of each group. A followed log also shows all later ones.
    pub last: Option<u64>,
    /// Whether each line also has its bytes as in [`PayloadMode::Hex`], for [`Headlines::of_line`].
    #[doc(hidden)]
    pub with_bytes: bool,
    /// Whether [`PayloadMode::Auto`] hides the same secrets as [`PayloadMode::Readable`].
    #[doc(hidden)]
    pub auto_hides_secrets: bool,
    /// How payloads are shown.
    pub payload: PayloadMode,
    /// The program that owns the log, if it is known. It selects the decoder for commands.
    pub server: Option<Owner>,
}

impl Default for EntryQuery {
    fn default() -> Self {
        EntryQuery {
            group: None,
            index: Selection::ALL,
            term: Selection::ALL,
            kinds: Vec::new(),
            filter: Filter::default(),
            prefix: None,
            limit: None,
            last: None,
            with_bytes: false,
            auto_hides_secrets: false,
            payload: PayloadMode::None,
            server: None,
        }
    }
}

impl EntryQuery {
    /// The names whose writes are selected.
    #[doc(hidden)]
    pub fn wanted(&self) -> Option<Wanted<'_>> {
        let key = self.filter.key.as_deref().map(Wanted::Key);
        key.or(self.prefix.as_deref().map(Wanted::Prefix))
    }

    /// Whether entries are selected by their contents.
    pub fn selects_by_contents(&self) -> bool {
        self.filter.selects_by_contents() || self.prefix.is_some()
    }
}

/// The result of [`overview_of`].
#[derive(Clone, Debug)]
pub struct Outcome {
    /// What `inspect` prints in JSON as `result`.
    pub overview: Overview,
    /// Findings of a quick check.
    pub findings: Findings,
    /// Which member of its cluster the node is.
    #[doc(hidden)]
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
    /// Whether entries were selected by kind in a log whose kinds raftlog cannot read.
    pub has_unknown_kinds: bool,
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
#[doc(hidden)]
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
fn without_unusual_index_faults(faults: Vec<Finding>) -> impl Iterator<Item = Finding> {
    faults.into_iter().filter(|fault| fault.code != Code::UNFIT_INDEX)
}

/// Returns the fault if `error` is damage, which is a finding. Every other error ends the job.
fn fault_or_error(error: StoreError) -> Result<Finding, Error> {
    match error {
        StoreError::Fault(fault) => Ok(*fault),
        other => Err(Error::Store(other)),
    }
}

#[cfg(test)]
mod tests;
