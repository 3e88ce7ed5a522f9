//! A node of a comparison is a store or a summary.

use std::fmt;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IndexRange, LogIndex, Term};
use raftlog_store::journal::{self, GroupEnd, Status};
use raftlog_store::{Input, Level, LogOrigin, Recognised, StoreError};
use raftlog_vfs::Fs;

use crate::compare::summary::{Summarized, Summary, Traits};
use crate::node::{NodeState, StateEnd, Terms};

/// A node to compare.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Compared<'s> {
    /// Its store.
    Store(Input<'s>),
    /// Its summary.
    Summary(&'s Summary),
    /// A copy of its store that was made while its server ran.
    #[doc(hidden)]
    Live(Input<'s>),
    /// The store in a backup.
    #[doc(hidden)]
    Backup { source: Input<'s>, is_live: bool },
}

impl fmt::Debug for Compared<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Compared::Store(input) => f.debug_tuple("Store").field(input).finish(),
            Compared::Summary(_) => f.debug_tuple("Summary").finish_non_exhaustive(),
            Compared::Live(input) => f.debug_tuple("Live").field(input).finish(),
            Compared::Backup { source, is_live } => {
                f.debug_struct("Backup").field("source", source).field("is_live", is_live).finish()
            }
        }
    }
}

/// A node that can be read.
#[derive(Clone, Copy)]
pub(crate) enum Origin<'s> {
    Store(Input<'s>),
    /// With the name of its host.
    Summary(&'s str, &'s Summarized),
}

/// A node named by the operator.
#[derive(Clone, Copy)]
pub(crate) struct Entrant<'s> {
    pub path: &'s str,
    /// The node, or why it cannot be read.
    pub opened: Result<Origin<'s>, &'s str>,
    /// The position of an earlier node whose store has the same bytes.
    pub same_as: Option<usize>,
    /// Whether this node is certainly a copy of that earlier node.
    pub is_clone: bool,
    /// Whether its server may have written more after it was read.
    pub is_live: bool,
    pub is_backup: bool,
    /// See [`Compared::shortened_to`].
    pub shortened_to: &'s [GroupEnd],
}

impl<'s> Compared<'s> {
    pub(crate) fn is_live(self) -> bool {
        matches!(
            self,
            Compared::Live(_)
                | Compared::Backup { is_live: true, .. }
                | Compared::Summary(Summary { is_live: true, .. })
        )
    }

    /// Where the log ended after the last recorded change that may have taken entries, such as a restore.
    /// The groups are in the order of their names.
    pub(crate) fn shortened_to(self, fs: &dyn Fs) -> Result<Vec<GroupEnd>, StoreError> {
        let source = match self {
            Compared::Store(source) => source,
            Compared::Summary(Summary { read: Ok(read), .. }) => {
                return Ok(read.shortened_to.clone());
            }
            _ => return Ok(Vec::new()),
        };
        let changes = journal::concerning(fs, &source.description.path)?;
        let last = changes
            .into_iter()
            .rfind(|change| change.status == Status::Applied && change.journal.has_gone_back());
        let mut ends = last.and_then(|change| change.journal.ends).unwrap_or_default();
        ends.sort_by(|one, other| one.group.cmp(&other.group));
        Ok(ends)
    }

    pub(crate) fn open_log(self) -> Option<Input<'s>> {
        self.origin().ok()?.store()
    }

    pub(crate) fn log_origin(self) -> LogOrigin {
        self.origin().map(Origin::log_origin).unwrap_or_default()
    }

    /// The end of the key-value store that a summary records.
    pub(crate) fn summarized_state(self) -> Option<StateEnd> {
        let Ok(Origin::Summary(_, read)) = self.origin() else { return None };
        read.node.state.map(StateEnd::of_store)
    }

    /// The terms of its entries in `group`.
    pub(crate) fn terms(self, group: &GroupId) -> Result<Terms, StoreError> {
        match self.origin() {
            Ok(Origin::Store(source)) => Terms::read(source.store, group),
            Ok(Origin::Summary(_, read)) => {
                let outline = read.outlines.get(group);
                Ok(outline.iter().flat_map(|outline| &outline.runs).copied().collect())
            }
            Err(_) => Ok(Terms::default()),
        }
    }

    pub(crate) fn origin(self) -> Result<Origin<'s>, &'s str> {
        match self {
            Compared::Store(source) | Compared::Live(source) | Compared::Backup { source, .. } => {
                Ok(Origin::Store(source))
            }
            Compared::Summary(summary) => match &summary.read {
                Ok(read) => Ok(Origin::Summary(&summary.host, read)),
                Err(why) => Err(why),
            },
        }
    }
}

impl<'s> Origin<'s> {
    pub fn store(self) -> Option<Input<'s>> {
        match self {
            Origin::Store(source) => Some(source),
            Origin::Summary(..) => None,
        }
    }

    pub fn description(self) -> &'s Recognised {
        match self {
            Origin::Store(source) => source.description,
            Origin::Summary(_, read) => &read.description,
        }
    }

    pub fn log_origin(self) -> LogOrigin {
        match self {
            Origin::Store(source) => source.store.origin(),
            Origin::Summary(_, read) => read.origin,
        }
    }

    pub fn traits(self) -> Traits {
        match self {
            Origin::Store(source) => Traits::of(source.store),
            Origin::Summary(_, read) => read.traits,
        }
    }

    pub fn read(self, observer: &mut dyn Observer) -> Result<NodeState, StoreError> {
        match self {
            Origin::Store(source) => {
                Ok(NodeState::read(source, Level::Full, None, None, observer)?
                    .with_missing_id(source))
            }
            Origin::Summary(_, read) => Ok(read.node.clone()),
        }
    }

    /// The term of an entry. `None` if it is missing or unreadable, which the comparison of the logs reports.
    pub fn term_at(self, group: &GroupId, index: LogIndex) -> Option<Term> {
        match self {
            Origin::Store(source) => {
                let mut heads = source.store.heads(group, IndexRange::single(index)).ok()?;
                Some(heads.next()?.ok()?.head.term)
            }
            Origin::Summary(_, read) => {
                let runs = &read.outlines.get(group)?.runs;
                runs.iter().find(|(run, _)| run.contains(index)).map(|(_, term)| *term)
            }
        }
    }

    /// The evidence in their paths, if any, that the two are the same node.
    pub fn why_same_node_as(self, other: Origin<'_>) -> Option<&'static str> {
        let either_way =
            |a: &Recognised, b: &Recognised| a.why_same_node_as(b).or(b.why_same_node_as(a));
        let (a, b) = match (self, other) {
            (Origin::Store(a), Origin::Store(b)) => {
                let why = either_way(a.description, b.description)?;
                return a.description.has_path().then_some(why);
            }
            (Origin::Summary(host_a, a), Origin::Summary(host_b, b)) if host_a == host_b => {
                (a.description.clone(), &b.description)
            }
            (Origin::Summary(..), Origin::Summary(..)) => return None,
            (Origin::Store(here), Origin::Summary(_, read))
            | (Origin::Summary(_, read), Origin::Store(here)) => {
                let mut here = here.description.clone();
                here.store = std::path::absolute(&here.store).unwrap_or_default();
                (here, &read.description)
            }
        };
        // Machines often have the same paths, and containers even the same name.
        if a.store == b.store { None } else { either_way(&a, b) }
    }
}
