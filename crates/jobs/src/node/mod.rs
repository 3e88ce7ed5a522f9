//! Derives facts about a node from its files (identity, logs, members), and facts about a cluster
//! from several nodes: who votes, what is committed, who can be elected.
//!
//! All commands use this module for such facts, so that they give the same answer.

pub(crate) mod application;
mod cluster;
mod contradictions;
mod election;
mod entries;
mod identity;
mod interpretation;
mod log;
pub(crate) mod logs;
mod membership;
mod opening;
pub(crate) mod other_logs;
mod reader;
mod requests;
pub(crate) mod resuming;
mod snapshots;
mod start;
mod state_end;
mod stateless;
pub(crate) mod tail;
mod terms;
mod times;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use raftlog_model::event::Observer;
use raftlog_model::{Code, EntryHead, Finding, Findings, GroupId, Server, Severity};
use raftlog_store::servers::{Advisor, owner_of_keys};
use raftlog_store::{Input, Level, Owner, StateMark, StoreError};

use reader::Purpose;
use resuming::Grant;

pub use cluster::Cluster;
pub(crate) use cluster::Hindrance;
pub(crate) use entries::EntryVisitor;
pub use identity::{Evidence, Identity};
pub(crate) use interpretation::is_about_rows;
pub(crate) use membership::{CHANGES_MAX, MembershipReader};
pub use opening::{lock_note, watching};
pub use raftlog_store::servers::{Log, Membership};
pub(crate) use reader::{Reader, damage_outside_entries};
#[doc(hidden)]
pub use resuming::notes_on_old_leader;
pub(crate) use snapshots::{changed_values, check_snapshots};
pub(crate) use start::LOST_ID;
pub(crate) use state_end::StateEnd;
pub(crate) use stateless::has_no_state;
#[doc(hidden)]
pub use stateless::is_drained;
pub(crate) use terms::Terms;

/// Formats a group for an error message: `group "a"` or `unnamed group`.
pub(crate) fn describe_group(group: &GroupId) -> String {
    group.name().map_or("unnamed group".to_owned(), |name| format!("group {name:?}"))
}

/// Names the first of these `groups`, and counts the others.
#[doc(hidden)]
pub fn describe_groups(groups: &[GroupId]) -> String {
    const NAMES_MAX: usize = 8;
    let names = groups.iter().filter_map(GroupId::name).map(|name| name.escape_debug().to_string());
    let names = Vec::from_iter(names.take(NAMES_MAX)).join(", ");
    match groups.len() {
        _ if names.is_empty() => "the log".to_owned(),
        1 => format!("group {names}"),
        count if count > NAMES_MAX => format!("the groups {names} and {} more", count - NAMES_MAX),
        _ => format!("the groups {names}"),
    }
}

/// Everything that was read from the files of one node.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct NodeState {
    /// The program that owns the log.
    pub server: Option<Owner>,
    /// Which cluster member the node is.
    pub identity: Option<Identity>,
    /// The cluster id, which only etcd records.
    pub cluster: Option<u64>,
    /// One log for each Raft group, in ascending order of the groups.
    pub logs: Vec<Log>,
    /// What the stable keys of these logs show.
    pub(crate) keys: Keys,
    /// Set for an application on openraft or raft-rs.
    pub(crate) application: Option<application::Application>,
    /// Whether other nodes may have its entries in other bytes; see [`order`](crate::decode::order).
    pub(crate) encodes_own_entries: bool,
    /// What its state database holds, if that was read.
    pub(crate) state: Option<StateMark>,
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
    /// The codes of the findings for which its server does not start, or not with all its data.
    pub(crate) against_start: BTreeSet<Code>,
    /// The codes of the errors in spite of which it starts.
    pub(crate) starts_despite: BTreeSet<Code>,
}

/// What a comparison needs of the stable keys. A summary has this instead of the keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// The groups that have stable keys.
    pub groups: BTreeSet<GroupId>,
    /// See `has_hex_votes` among the server's facts.
    pub has_hex_votes: bool,
    /// The groups whose vote lets a leader of openraft resume. `None` if a summary does not record them.
    pub resumable: Option<BTreeSet<GroupId>>,
    /// Those of them whose grant raftlog can withdraw, if the log is in redb.
    pub withdrawable: BTreeSet<GroupId>,
}

impl Keys {
    pub(crate) fn of(logs: &[Log]) -> Keys {
        let with_keys = logs.iter().filter(|log| !log.state.stable.is_empty());
        let resumable =
            Vec::from_iter(logs.iter().filter(|log| resuming::lets_leader_resume(&log.state)));
        let withdrawable = resumable.iter().filter(|log| matches!(Grant::of(log), Grant::Known(_)));
        Keys {
            resumable: Some(resumable.iter().map(|log| log.group.clone()).collect()),
            withdrawable: withdrawable.map(|log| log.group.clone()).collect(),
            groups: with_keys.map(|log| log.group.clone()).collect(),
            has_hex_votes: logs.iter().any(|log| {
                owner_of_keys(&log.state).is_some_and(|owner| owner.members.has_hex_votes)
            }),
        }
    }
}

/// Whether `name` is one that a repair gives to a group whose own name is lost.
pub(crate) fn is_placeholder(name: &str) -> bool {
    name.strip_prefix("lost-").is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Gives `findings` about `source` their remedies, unless they have them.
pub fn advise(source: Input<'_>, findings: &mut Findings) {
    advisor(source, &[]).advise_all(findings);
}

fn advisor<'a>(source: Input<'a>, logs: &'a [Log]) -> Advisor<'a> {
    Advisor { description: source.description, logs, for_errors: source.store.remedy_of_errors() }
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

impl NodeState {
    /// Reads the node in `source` and checks its logs against the rules of Raft. With `group`, only
    /// that log is read. `visit` is called with the head of every entry.
    ///
    /// # Errors
    /// Fails if the store cannot be read, or with `Stopped` if the observer cancels. Damage is
    /// reported as a finding, not as an error.
    pub fn read(
        source: Input<'_>,
        level: Level,
        group: Option<&GroupId>,
        visit: Option<&mut HeadVisitor<'_>>,
        observer: &mut dyn Observer,
    ) -> Result<NodeState, StoreError> {
        reader::read(source, level, Purpose::Comparison, group, visit, observer)
    }

    /// As [`NodeState::read`], for a node that is compared with no other.
    pub(crate) fn read_alone(
        source: Input<'_>,
        level: Level,
        group: Option<&GroupId>,
        observer: &mut dyn Observer,
    ) -> Result<NodeState, StoreError> {
        reader::read(source, level, Purpose::Check, group, None, observer)
    }

    /// All findings.
    pub fn findings(&self) -> Findings {
        let mut all = self.damage.clone();
        all.merge(self.broken.clone());
        all
    }

    pub(crate) fn encrypts_entries(&self) -> bool {
        self.server.is_some_and(|server| server.entries.encrypts_entries)
    }

    /// Whether each node that joins writes its own entry 1, which therefore differs between nodes.
    pub(crate) fn writes_own_first_entry(&self) -> bool {
        match self.server.filter(|server| server.is_known) {
            Some(server) => server.members.writes_own_first_entry,
            // A converted log names no server. But a node that joins lists itself without a vote.
            None => {
                let mut founders = self.logs.iter().flat_map(|log| &log.founders);
                founders.any(|members| members.voter_count() < members.servers.len())
            }
        }
    }

    /// The last chunk at which a start with a `peers.json` would crash. A summary has this finding too.
    pub(crate) fn unreplayable_chunk(&self) -> Option<raftlog_model::LogIndex> {
        let is_note = |finding: &&Finding| {
            finding.code == Code::HARMFUL_START && finding.severity == Severity::Info
        };
        self.broken.iter().filter(is_note).find_map(|finding| finding.index)
    }

    /// The log of `group`.
    pub(crate) fn log(&self, group: &GroupId) -> Option<&Log> {
        self.logs.get(self.logs.binary_search_by(|log| log.group.cmp(group)).ok()?)
    }

    pub(crate) fn log_mut(&mut self, group: &GroupId) -> Option<&mut Log> {
        let position = self.logs.binary_search_by(|log| log.group.cmp(group)).ok()?;
        self.logs.get_mut(position)
    }

    /// Whether the server created a new, empty log next to an old snapshot, and so forgot its vote
    /// and every entry after the snapshot. hashicorp/raft stores its current term before it takes a
    /// snapshot in that term. So if an empty log stores a lower term than the snapshot's, the log
    /// must have been created after the snapshot was taken.
    pub(crate) fn began_empty_log(&self, log: &Log) -> bool {
        // Only hashicorp/raft servers look for a `peers.json`, so that is how they are recognised
        // here.
        let is_hashicorp = self.server.is_some_and(|server| server.files.peers.is_some());
        let snapshot_term = log.state.snapshot.as_ref().map(|snapshot| snapshot.term);
        let is_empty = log.last.is_none() && !log.is_damaged;
        is_hashicorp && is_empty && snapshot_term > Some(log.state.hard.term.unwrap_or_default())
    }
}
