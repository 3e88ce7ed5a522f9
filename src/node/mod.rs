//! Derives facts about a node from its files (identity, logs, members), and facts about a cluster
//! from several nodes: who votes, what is committed, who can be elected.
//!
//! All commands use this module for such facts, so that they give the same answer.

mod cluster;
mod contradictions;
mod identity;
mod log;
mod membership;
mod reader;
mod times;

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::event::Observer;
use crate::model::{Code, EntryHead, Fault, Findings, GroupId, Server, Severity};
use crate::store::{Description, Level, Opened, Product, Snapshots, Store, StoreError};

pub use cluster::{Cluster, Hindrance};
pub use identity::{Evidence, Identity};
pub use log::Log;
pub use membership::Membership;
pub(crate) use membership::is_tikv_peer;
pub(crate) use reader::{EntryVisitor, Reader, check_snapshots};

/// A group in an error message: `group "a"` or `unnamed group`.
pub(crate) fn group_words(group: &GroupId) -> String {
    group.name().map_or("unnamed group".to_owned(), |name| format!("group {name:?}"))
}

/// An opened store, with its data directory and snapshots if they are known.
#[derive(Clone, Copy)]
pub struct Source<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// How it was recognised, and in whose data directory.
    pub description: Option<&'s Description>,
    /// The snapshots beside it, if it is known where they are.
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(opened: &'s Opened) -> Source<'s> {
        Source {
            store: opened.store.as_ref(),
            description: Some(&opened.description),
            snapshots: opened.snapshots.as_ref(),
        }
    }
}

/// Everything that was read from the files of one node.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// The program that owns the log.
    pub product: Option<Product>,
    /// Which member of its cluster it is.
    pub identity: Option<Identity>,
    /// The id of its cluster, which only etcd records.
    pub cluster: Option<u64>,
    /// Its logs, one for each group.
    pub logs: Vec<Log>,
    /// Other logs in its directory, which were not read. Its server may use one of them.
    pub other_logs: Vec<PathBuf>,
    /// What the next start does with a `peers.json`, if there is one. With this file, an operator
    /// replaces the members of a cluster on hashicorp/raft.
    pub recovery: Option<Recovery>,
    /// Statistics from checking the store and its snapshots.
    pub container: Container,
    /// Damage of the store, and files beside it that do not belong there.
    pub damage: Findings,
    /// All other findings: broken rules of Raft, faults of snapshots, files of the data directory
    /// that contradict each other, data that the server cannot read, and notes.
    pub broken: Findings,
}

/// What the next start does with a `peers.json`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// An explanation of what the next start does, in one line.
    pub told: String,
    /// The members that the server takes from the file; empty if the server ignores the file.
    pub members: Vec<Server>,
    /// Whether the node does not start with the file, or never leads again.
    pub is_obstacle: bool,
}

/// Statistics from checking the files of a store and the snapshots beside it.
#[derive(Clone, Debug, Default)]
pub struct Container {
    /// Bytes that were verified.
    pub checked_bytes: u64,
    /// Bytes of an incomplete write at the end of a log.
    pub torn_bytes: u64,
    /// Number of structures of each kind in the store, such as pages or segments.
    pub counts: BTreeMap<String, u64>,
}

/// A callback for the head of each entry (its fields without the payload) while a node is read.
pub type EachHead<'e> = dyn FnMut(&GroupId, &EntryHead) + 'e;

impl Node {
    /// Reads the node in `source` and checks its logs against the rules of Raft. With `group`, only
    /// that log is read. `visit` is called with every entry.
    ///
    /// # Errors
    /// When the store cannot be read; damage is a finding. `Stopped` by the observer.
    pub fn read(
        source: Source<'_>,
        (level, group): (Level, Option<&GroupId>),
        visit: Option<&mut EachHead<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<Node, StoreError> {
        reader::read(source, (level, group), visit, observer)
    }

    /// All findings.
    pub fn findings(&self) -> Findings {
        let mut all = self.damage.clone();
        all.merge(self.broken.clone());
        all
    }

    /// The log of `group`.
    pub fn log(&self, group: &GroupId) -> Option<&Log> {
        self.logs.iter().find(|log| log.group == *group)
    }

    /// Whether the server began an empty log beside an old snapshot. Then it has forgotten its vote
    /// and every entry after the snapshot. Servers on hashicorp/raft store a term before they make
    /// a snapshot of that term, so an empty log with a lower term was begun later.
    pub(crate) fn began_empty_log(&self, log: &Log) -> bool {
        // Only servers on hashicorp/raft look for a `peers.json`.
        let is_of_hashicorp = self.product.is_some_and(|product| product.server().peers.is_some());
        let snapshot_term = log.state.snapshot.as_ref().map(|snapshot| snapshot.term);
        let is_empty = log.last.is_none() && !log.is_damaged;
        is_of_hashicorp && is_empty && snapshot_term > Some(log.state.hard.term.unwrap_or_default())
    }

    /// The first error that keeps the server from starting on the log of `group`, or from leading.
    /// `verify` reports it too.
    pub fn obstacle(&self, group: &GroupId) -> Option<&Fault> {
        let has_snapshot = self.log(group).is_some_and(|log| log.state.snapshot.is_some());
        let is_obstacle = |fault: &&Fault| {
            let is_here = fault.group.as_ref().is_none_or(|of| of == group);
            // A server ignores a damaged snapshot (R109) if another one is sound, and an entry
            // below the first index that it uses (R127).
            let is_ignored = (fault.code == Code::R109 && has_snapshot) || fault.code == Code::R127;
            fault.severity == Severity::Error && is_here && !is_ignored
        };
        self.damage.kept().chain(self.broken.kept()).find(is_obstacle)
    }
}
