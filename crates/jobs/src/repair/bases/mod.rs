//! Takes what a damaged log lacks from other copies of it, which are called *bases*. This works alike
//! for every format. A *replica* is one copy of the log of one group, that of the node or of a base.
//!
//! `opening` opens the node and its bases, and `run` applies these rules:
//!
//! 1. If a base is a copy of the very same files, its bytes replace the damaged bytes, provided that
//!    the log's own checksums then fit (`same_log`). Usually nothing more is needed.
//! 2. Otherwise each damaged group is completed with entries (`completed`). Its replicas (`replica`)
//!    are read side by side into a `table`, after `placing` has found the indexes of entries that
//!    store none.
//! 3. A base is rejected if it contradicts the node or another base, or if nothing shows that it
//!    shares the node's history (`history`).
//! 4. An entry before the node's last one is taken if Raft's log matching leads to it from a later
//!    entry (`proof`). Entries after the node's last one have stricter conditions (`tail`).
//! 5. The term and the vote are never copied from a base, but `repair::term` may raise a lost or
//!    outdated term.
//! 6. If the end of the log stays open, the node may still continue with it if it has everything
//!    that all other voters have (`coverage`).
//!
//! `report` records what was taken from each base, or why nothing was.

mod completed;
mod coverage;
mod history;
mod opening;
mod placing;
mod proof;
mod replica;
mod report;
mod run;
mod same_log;
mod table;
mod tail;

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use raftlog_model::{GroupId, LogState};
use raftlog_store::embedded::GroupLayout;
use raftlog_store::redb::described::RecordedLayout;
use raftlog_store::salvage::{Remnant, Salvage, Salvaged};
use raftlog_store::{Format, RedbSchema, Store, StoreError};
use raftlog_vfs::Fs;

pub(crate) use coverage::Coverage;
pub(crate) use opening::Opening;
pub use report::{BaseUse, TakenEntries, Unused, UnusedKind};

/// Backups, other nodes and converted logs that may have what a damaged log has lost.
#[derive(Default)]
pub struct Bases(Vec<Base>);

impl fmt::Debug for Bases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bases").field("count", &self.0.len()).finish_non_exhaustive()
    }
}

struct Base {
    /// The path that the operator gave.
    path: PathBuf,
    opened: Result<OpenBase, Unused>,
    /// Whether the node can be read only because this base has the same encoding.
    shows_encoding: bool,
}

struct OpenBase {
    /// For a backup, a file system that shows the files in it.
    fs: Arc<dyn Fs>,
    /// The path of its log in `fs`.
    store: PathBuf,
    /// The id of its node, if a file records that.
    member: Option<String>,
    is_backup: bool,
    reader: BaseReader,
}

enum BaseReader {
    Salvage(Box<dyn Salvage>),
    /// For a format that raftlog cannot repair, and for an intact log that is read by a layout.
    Store(Box<dyn Store>),
}

/// The log of the node or of a base.
#[derive(Clone, Copy)]
enum Source<'s> {
    Salvage(&'s dyn Salvage),
    Store(&'s dyn Store),
}

impl Bases {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The bases that could be opened, with their positions among all.
    fn opened(&self) -> impl Iterator<Item = (usize, &OpenBase)> {
        self.0.iter().enumerate().filter_map(|(at, base)| Some((at, base.opened.as_ref().ok()?)))
    }

    /// A report in which nothing is used yet.
    fn uses(&self) -> Vec<BaseUse> {
        let unused = |base: &Base| match &base.opened {
            Ok(_) => Unused::new(UnusedKind::NotNeeded, "the repair does not need it"),
            Err(unused) => unused.clone(),
        };
        self.0.iter().map(|base| BaseUse::new(&base.path, unused(base))).collect()
    }
}

impl OpenBase {
    /// The options that read a redb file in the encoding of this log. `None` if damage may hide
    /// the encoding of this log too.
    fn encoding(&self) -> Option<RedbSchema> {
        if let BaseReader::Store(store) = &self.reader
            && store.opening_findings().iter().any(|finding| finding.is_error())
        {
            return None;
        }
        self.source().in_redb()
    }

    fn has_entries(&self) -> bool {
        match self.source() {
            Source::Salvage(salvage) => salvage.has_entries(),
            store => store.groups().iter().any(|group| store.state(group).bounds.is_some()),
        }
    }

    fn source(&self) -> Source<'_> {
        match &self.reader {
            BaseReader::Salvage(salvage) => Source::Salvage(salvage.as_ref()),
            BaseReader::Store(store) => Source::Store(store.as_ref()),
        }
    }
}

impl<'s> Source<'s> {
    fn format(self) -> Format {
        match self {
            Source::Salvage(salvage) => salvage.format(),
            Source::Store(store) => store.format(),
        }
    }

    fn groups(self) -> Vec<GroupId> {
        match self {
            Source::Salvage(salvage) => salvage.groups(),
            Source::Store(store) => store.groups().unwrap_or_default(),
        }
    }

    fn state(self, group: &GroupId) -> LogState {
        match self {
            Source::Salvage(salvage) => salvage.state(group),
            Source::Store(store) => store.state(group).unwrap_or_default(),
        }
    }

    fn remnant(self, group: &GroupId) -> Result<Remnant, StoreError> {
        match self {
            Source::Salvage(salvage) => salvage.remnant(group),
            Source::Store(_) => Ok(Remnant::new(self.state(group), Salvaged::empty())),
        }
    }

    /// The options with which a redb file gives entries in the same form as this log.
    fn in_redb(self) -> Option<RedbSchema> {
        let state = self.state(self.groups().first()?);
        if let Some(layout) = RecordedLayout::of(&state) {
            return Some(layout.as_schema());
        }
        Some(RedbSchema { codec: Some(GroupLayout::of(&state)?.codec()), ..RedbSchema::default() })
    }
}
