//! Derives facts about a node from its files (identity, logs, members), and facts about a cluster
//! from several nodes: who votes, what is committed, who can be elected.
//!
//! All commands use this module for such facts, so that they give the same answer.

pub mod advice;
mod cluster;
mod contradictions;
pub(crate) mod files;
mod identity;
mod log;
mod membership;
mod reader;
mod requests;
mod times;

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::event::Observer;
use crate::model::remedy::Advice;
use crate::model::{Code, EntryHead, Fault, Findings, GroupId, Server, Severity};
use crate::store::{Description, Level, Opened, Product, Snapshots, Store, StoreError};

pub use cluster::{Cluster, Hindrance};
pub use identity::{Evidence, Identity};
pub use log::Log;
pub use membership::Membership;
pub(crate) use reader::{EntryVisitor, Reader, check_snapshots};

#[doc(hidden)]
pub use crate::compat::node::*;

/// Formats a group for an error message: `group "a"` or `unnamed group`.
pub(crate) fn describe_group(group: &GroupId) -> String {
    group.name().map_or("unnamed group".to_owned(), |name| format!("group {name:?}"))
}

/// An opened store, with its data directory and snapshots if they are known.
#[derive(Clone, Copy)]
pub struct Source<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// How the store was recognised, and which program's data directory it is in.
    pub description: Option<&'s Description>,
    /// The snapshots next to the store, if their location is known.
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
    /// Which cluster member the node is.
    pub identity: Option<Identity>,
    /// The cluster id, which only etcd records.
    pub cluster: Option<u64>,
    /// One log for each Raft group.
    pub logs: Vec<Log>,
    /// Other logs in the data directory. They were not read, but the server may use one of them.
    pub other_logs: Vec<PathBuf>,
    /// The effect of a `peers.json`, if there is one. An operator writes this file to replace the
    /// membership of a hashicorp/raft cluster.
    pub recovery: Option<Recovery>,
    /// Statistics from checking the store and its snapshots.
    pub container: StoreCheckStats,
    /// Damage to the store, and unexpected files next to it.
    pub damage: Findings,
    /// All other findings: Raft rule violations, snapshot faults, contradictions between files in
    /// the data directory, data that the server cannot read, and notes.
    pub broken: Findings,
}

/// What the server will do with a `peers.json` at its next start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// A one-line explanation for the operator.
    pub told: String,
    /// The members that the server takes from the file; empty if the server ignores the file.
    pub members: Vec<Server>,
    /// Whether the file keeps the node from starting, or from ever leading again.
    pub is_obstacle: bool,
}

/// Statistics from checking a store's files and snapshots.
#[derive(Clone, Debug, Default)]
pub struct StoreCheckStats {
    /// Bytes that were verified.
    pub checked_bytes: u64,
    /// Size of a torn write at the end of a log.
    pub torn_bytes: u64,
    /// Number of structures of each kind in the store, such as pages or segments.
    pub counts: BTreeMap<String, u64>,
}

/// A callback that receives the head of each entry (its fields without the payload).
pub type HeadVisitor<'e> = dyn FnMut(&GroupId, &EntryHead) + 'e;

impl Node {
    /// Reads the node in `source` and checks its logs against the rules of Raft. With `group`, only
    /// that log is read. `visit` is called with the head of every entry.
    ///
    /// # Errors
    /// Fails if the store cannot be read, or with `Stopped` if the observer cancels. Damage is
    /// reported as a finding, not as an error.
    pub fn read(
        source: Source<'_>,
        (level, group): (Level, Option<&GroupId>),
        visit: Option<&mut HeadVisitor<'_>>,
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

    pub(crate) fn writes_own_first_entry(&self) -> bool {
        self.product.is_some_and(|product| product.rules().writes_own_first_entry())
    }

    /// The log of `group`.
    pub fn log(&self, group: &GroupId) -> Option<&Log> {
        self.logs.iter().find(|log| log.group == *group)
    }

    /// Whether the server created a new, empty log next to an old snapshot, and so forgot its vote
    /// and every entry after the snapshot. hashicorp/raft stores its current term before it takes a
    /// snapshot in that term. So if an empty log stores a lower term than the snapshot's, the log
    /// must have been created after the snapshot was taken.
    pub(crate) fn began_empty_log(&self, log: &Log) -> bool {
        // Only hashicorp/raft servers look for a `peers.json`, so that is how they are recognised
        // here.
        let is_hashicorp = self.product.is_some_and(|product| product.server().peers.is_some());
        let snapshot_term = log.state.snapshot.as_ref().map(|snapshot| snapshot.term);
        let is_empty = log.last.is_none() && !log.is_damaged;
        is_hashicorp && is_empty && snapshot_term > Some(log.state.hard.term.unwrap_or_default())
    }

    /// The first error that keeps the server from starting on the log of `group`, or from leading;
    /// `None` if there is no such error. `verify` reports the same error.
    pub fn obstacle(&self, group: &GroupId) -> Option<&Fault> {
        self.advised_obstacle(group).map(|(fault, _)| fault)
    }

    /// Like [`Node::obstacle`], with the remedy.
    pub(crate) fn advised_obstacle(&self, group: &GroupId) -> Option<(&Fault, Option<&Advice>)> {
        let has_snapshot = self
            .log(group)
            .is_some_and(|log| log.snapshots_in_view && log.state.snapshot.is_some());
        let is_obstacle = |(fault, _): &(&Fault, _)| {
            let affects_group = fault.group.as_ref().is_none_or(|of| of == group);
            // A server ignores a damaged snapshot (R109) if another one is sound. It also ignores
            // an entry below the first index that it uses (R127).
            let is_ignored = (fault.code == Code::R109 && has_snapshot) || fault.code == Code::R127;
            fault.severity == Severity::Error && affects_group && !is_ignored
        };
        // A damaged snapshot is the cause of the gap that it leaves.
        let obstacles = self.damage.advised().chain(self.broken.advised()).filter(is_obstacle);
        obstacles.min_by_key(|(fault, _)| fault.code != Code::R109)
    }
}
