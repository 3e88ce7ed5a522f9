//! Compares the logs of the stopped nodes of a cluster: how far they agree, where they differ,
//! which nodes could lead, and what may be committed.
//!
//! # How the verdict is reached
//!
//! 1. Read the membership and the state of each node. A node that cannot be read is left out
//!    (`roster`).
//! 2. Look for a separation of the nodes, which forbids every start (`histories`).
//!    Leave out backups that add nothing, nodes of another cluster, and copies of another node,
//!    because none of these may count towards a majority (`left_out`).
//! 3. Add the ids and the members that the operator has given (`given_members`), and drop ids that
//!    the logs contradict (`roster`).
//! 4. For each group (`groups`):
//!    - Compare the entries, index by index, and record the conflicts (`merge`).
//!    - Collect objections to the nodes as they are (`objections`).
//!    - Choose the nodes that take part in the group's verdict (`participants`).
//!    - Decide what is committed, whether a conflict is serious, and which nodes may lead
//!      (`verdict`).
//!    - Unless a conflict is serious or an objection forbids every start, check whether starting
//!      the nodes would lose acknowledged writes (`quorums`, `lost_commits`, `old_leaders`).
//!
//!    If reading a node's entries fails, that node is left out, and this step begins again.
//! 5. Combine the groups: plan the order of the starts, collect the findings, and apply the
//!    objections (`groups::conclusion`).
//! 6. The most serious concern decides the verdict on the cluster (`status`). In descending order:
//!    - `diverged`: a serious conflict.
//!    - `at-risk`: separate quorums, an old leader that would resume, or lost commits.
//!    - `diverged`: different state machines.
//!    - `damaged`: any other error, or entries that could not be read.
//!    - `incomplete`: a node that is left out as unreadable or as part of another cluster. A backup
//!      that adds nothing, or is from before a restore, is no concern.
//!    - `no-quorum`: too few voters, unless a copy is left out. A backup that adds nothing does not
//!      count as a copy here, although its kind is [`LeftOutKind::Copy`].
//!    - `warning`: any other doubt; see [`Standing::Doubtful`].
//!    - `ok`: none of these.
//!
//! The other modules plan a recovery from the result: `empty_voters`, `no_recovery` and, for an
//! application with many groups, `shards`.
//!
//! # Terms
//!
//! - The *given* nodes are those that the operator has named. Each is a store or a summary of a
//!   store (`subject`). The *compared* nodes are the given nodes that are not left out.
//! - An *application* is a program on openraft or raft-rs. Its cluster is *sharded* if its groups
//!   have different voters or live on different nodes.
//! - A conflict is *serious* unless Raft resolves it by itself: see [`ConflictKind`].
//! - *Diverged* has two meanings, and both are released names. [`ConflictKind::Diverged`] is the
//!   harmless conflict that Raft resolves. [`ClusterStatus::Diverged`] is the worst verdict, and that
//!   conflict never causes it.
//! - A *fork* is a conflict between entries that may both have been committed (`verdict::forks`).
//! - A *separation* is a restore or a recovery that has divided the nodes into two sides, whose logs
//!   may have no index in common (`histories`). Like a fork, it is reported as
//!   [`ConflictKind::Forked`].
//! - An *objection* is a finding about the nodes taken together. It can also forbid some or all
//!   nodes to lead.
//! - A *live* node was copied while its server ran, so the server may have more entries.
//!
//! # Reading the logs
//!
//! Each node is read twice, in steps 1 and 4, and step 2 may read a few of its entries again. In
//! step 4, all logs are read side by side in index order, each by its own thread, so memory does
//! not grow with the length of the logs.
//!
//! A node with a snapshot, or with a log that begins after index 1, is treated as having all
//! earlier entries: only committed entries are compacted, and those are the same on every node.

mod ahead;
mod backups;
mod comparison;
pub(crate) mod empty_voters;
mod given_members;
mod groups;
mod histories;
mod left_out;
mod lost_commits;
mod merge;
mod no_recovery;
mod objections;
mod old_leaders;
mod outlines;
mod participants;
mod procedures;
mod quorums;
mod roster;
mod rows;
mod shards;
mod status;
pub(crate) mod subject;
mod twins;
mod unknown_members;
mod verdict;
mod without_groups;

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftlog_model::event::Observer;
use raftlog_model::remedy::Wording;
use raftlog_model::{
    Code, Finding, Findings, GroupId, HardStateView, IndexRange, LogIndex, SnapshotView, Term,
};
use raftlog_store::journal::GroupEnd;
use schemars::JsonSchema;
use serde::Serialize;

use crate::compare::Error;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::histories::Histories;
use crate::compare::nodes::roster::Roster;
use crate::compare::nodes::subject::{Entrant, Origin};
use crate::compare::summary::Traits;
use crate::node::{Log, NodeState, is_placeholder};

pub use comparison::{Comparison, Obstacles, Standing};
#[doc(hidden)]
pub use empty_voters::NoRestart;
#[doc(hidden)]
pub use no_recovery::NoRecovery;
pub use outlines::{Untold, UntoldKind};
pub(crate) use procedures::START_IN_ORDER;
#[doc(hidden)]
pub use shards::ShardedRecovery;
#[doc(hidden)]
pub use status::{ClusterStatus, Concern};
pub use subject::Compared;

/// Runs steps 1 to 5. Compares only `group`, if it is given.
pub(crate) fn compare_nodes(
    nodes: &[Entrant<'_>],
    group: Option<&GroupId>,
    members: Option<&MembersFile>,
    wording: Option<Wording>,
    observer: &mut dyn Observer,
) -> Result<Comparison, Error> {
    let mut roster = Roster::read(nodes, wording, observer)?;

    let readable = roster.remaining();
    let histories = Histories::of(&readable)?;
    for (position, reason) in left_out::reasons(&readable, &histories) {
        roster.leave_out(position, reason);
    }

    // This must follow the search for copies: even an id that is no member's can tell a node from
    // its copy.
    let absent_groups = roster.settle_ids(members)?;

    let mut comparison = roster.compare(group, histories.separation.as_ref(), observer)?;

    // Add what steps 1 to 3 have found.
    comparison.superseded_backups = histories.superseded_backups;
    comparison.outcome.findings.extend(given_members::warning_of_absent(&absent_groups));
    if let Some(shards) = &mut comparison.shards {
        shards.absent_groups = absent_groups;
    }
    // Nothing is in doubt once the entries show a serious conflict.
    if let Some(doubt) = histories.doubt
        && comparison.serious_conflict().is_none()
    {
        comparison.outcome.findings.push(Finding::note(Code::UNCHECKED, doubt.clone()));
        comparison.doubt_about_history = Some(doubt);
    }
    roster.complete_rows(&mut comparison.outcome.cluster.nodes);
    Ok(comparison)
}

/// A node that takes part in the comparison.
#[derive(Clone, Copy)]
struct ComparedNode<'s> {
    path: &'s str,
    source: Origin<'s>,
    /// The traits of `source`. They are cached, because finding them lists all groups.
    traits: Traits,
    /// What was read from its store.
    content: &'s NodeState,
    /// Caches [`NodeState::writes_own_first_entry`], which visits all groups.
    writes_own_first_entry: bool,
    is_live: bool,
    is_backup: bool,
    /// Whether its replicas have ids of their own, so that neither its name nor its file `node-id`
    /// shows which member it is.
    has_replica_ids: bool,
    /// See [`Compared::shortened_to`].
    shortened_to: &'s [GroupEnd],
}

impl ComparedNode<'_> {
    fn has_lost_records(&self) -> bool {
        self.content.damage.with_code(Code::DAMAGE) > 0
    }

    /// The term and the index at which its log of `group` ends. An election compares these.
    fn recency(&self, group: &GroupId) -> Option<(Term, LogIndex)> {
        self.content.log(group).and_then(Log::recency)
    }

    /// Whether its log of `group` still ends where a restore or a repair has left it.
    fn is_shortened(&self, group: &GroupId) -> bool {
        let Some((term, index)) = self.recency(group) else { return false };
        let found =
            self.shortened_to.binary_search_by(|end| end.group.as_deref().cmp(&group.name()));
        let end = found.ok().and_then(|position| self.shortened_to.get(position));
        end.is_some_and(|end| end.term == term.0 && end.index == index.0)
    }

    /// Its groups, except those whose names were in lost records. Such a group is really one of the
    /// named groups, so the other nodes must not seem to lack it.
    fn groups(&self) -> impl Iterator<Item = &GroupId> {
        let has_lost_records = self.has_lost_records();
        let groups = self.content.logs.iter().map(|log| &log.group);
        groups.filter(move |group| !(has_lost_records && group.name().is_some_and(is_placeholder)))
    }
}

/// The result of comparing nodes.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The state of each node, and the verdict on each group.
    pub cluster: Cluster,
    /// Damage found in any of the stores, and the objections to the nodes taken together.
    pub findings: Findings,
    /// Whether a part of a log could not be read. If so, the nodes may differ in that part.
    pub unreadable: bool,
}

/// The `result` object in the JSON output of `compare`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct Cluster {
    /// A row for each group and node: groups ascending, nodes in the given order. Nodes that were
    /// left out come last.
    pub nodes: Vec<NodeView>,
    /// A verdict for each group.
    pub groups: Vec<GroupVerdict>,
    /// `majority_through` of the only group. Null if there are several groups.
    pub majority_through: Option<LogIndex>,
    /// The most serious conflict of any group: the first `impossible` one, or else the first
    /// `forked` one, or else the first one.
    pub conflict: Option<Conflict>,
    /// Entry fields that were not compared, because some node's format cannot hold them.
    pub not_comparable: Vec<String>,
}

impl Cluster {
    /// The rows of the nodes that were compared in `group`.
    #[doc(hidden)]
    pub fn compared_in(&self, group: &GroupId) -> &[NodeView] {
        let begin = self.nodes.partition_point(|row| row.left_out.is_none() && row.group < *group);
        let rest = self.nodes.get(begin..).unwrap_or_default();
        let count =
            rest.iter().take_while(|row| row.left_out.is_none() && row.group == *group).count();
        rest.get(..count).unwrap_or_default()
    }

    /// Whether any node was left out of the comparison.
    #[doc(hidden)]
    pub fn has_left_out(&self) -> bool {
        self.nodes.last().is_some_and(|node| node.left_out.is_some())
    }
}

/// The log of one group on one node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct NodeView {
    /// The group.
    pub group: GroupId,
    /// The node, as the operator named it.
    pub path: String,
    /// The store format; `unknown` if the store cannot be read.
    pub format: String,
    /// The node's member id, if known.
    pub member: Option<String>,
    /// First index present.
    pub first_index: Option<LogIndex>,
    /// Last index present.
    pub last_index: Option<LogIndex>,
    /// Term of the last entry.
    pub last_term: Option<Term>,
    /// Term, vote and commit index.
    pub hard_state: HardStateView,
    /// Whether its server writes member ids in hexadecimal.
    #[serde(skip)]
    pub is_etcds: bool,
    /// The newest known snapshot, in the store or next to it.
    pub snapshot: Option<SnapshotView>,
    /// The last index through which this log has the same entries as most nodes. Null if nothing
    /// could be compared, because the others have these entries only in a snapshot.
    pub agrees_through: Option<LogIndex>,
    /// The first index at which this log and another one both have an entry. Below it, nothing
    /// could be compared.
    pub compared_from: Option<LogIndex>,
    /// The first index at which this node's entry differs from the entry that most nodes have at
    /// that index. If two entries are equally common, the one with the higher term counts as the
    /// entry of most nodes.
    pub differs_from: Option<LogIndex>,
    /// Term of this node's entry at `differs_from`.
    pub differs_term: Option<Term>,
    /// Whether this node could be elected by the voters among the compared nodes. For that, these
    /// voters must be a majority, and the node's log must be at least as up to date as theirs, have
    /// no gaps, and contain every entry known to be committed. Null if a store does not record
    /// terms.
    pub may_lead: Option<bool>,
    /// Whether the node is a voter. If the node's member id is unknown, this is true only if every
    /// member that the node could be is a voter.
    pub votes: bool,
    /// If the newest membership does not include this node, the index of that membership. Such a
    /// node was removed, or never joined.
    pub no_member_since: Option<LogIndex>,
    /// Other logs in the node's directory. The server may be using one of them instead.
    #[serde(skip)]
    pub other_logs: Vec<PathBuf>,
    /// Whether the membership that excludes this node comes from a `peers.json` that no node has
    /// applied yet.
    #[serde(skip)]
    pub is_left_out_by_file: bool,
    /// Why the node cannot lead, even if all others vote for it. Null if it can lead or was left
    /// out. There is one exception: a node that lost its stored vote has a reason here, but may
    /// still lead if no other node can.
    pub why_not: Option<WhyNot>,
    /// What the server will do with its `peers.json` at the next start; null if there is no such
    /// file.
    pub recovery: Option<String>,
    /// Possibly committed entries that the node lacks.
    pub lacks: Vec<IndexRange>,
    /// For a non-voter: entries at the end of its log that no given voter has. Otherwise null.
    pub alone: Option<IndexRange>,
    /// Why the node was left out of the comparison; null if it was compared.
    pub left_out: Option<LeftOut>,
    /// Another compared node whose log is byte-identical to this one. Set only if a server may have
    /// written to this log.
    #[serde(skip)]
    pub same_as: Option<String>,
}

impl NodeView {
    /// False if the node is no member of the group, and has no log of it or only one that awaits its deletion.
    #[doc(hidden)]
    pub fn takes_part(&self) -> bool {
        self.votes || self.why_not.is_some() || self.left_out.is_some()
    }
}

/// Why a node cannot lead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct WhyNot {
    /// The category of the reason.
    pub kind: WhyNotKind,
    /// The reason as a sentence.
    pub reason: String,
}

/// The kinds of reasons why a node cannot lead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WhyNotKind {
    /// The server cannot start with these files, or cannot append to the log.
    Fault,
    /// A `peers.json`, or its own log, gives the node a membership that the other nodes do not have.
    OtherMembers,
    /// The node is not a voter.
    NoVote,
    /// The node's identity is unknown, so it could be a non-voter or a copy of another node.
    UnknownMember,
    /// The log is empty. If it ever had entries, the node has forgotten what it acknowledged.
    Empty,
    /// The node is an old copy, and lacks what it acknowledged after the copy was made.
    Outdated,
    /// The log lacks entries.
    Incomplete,
    /// The node lost its stored term and vote, so it could vote twice in one term.
    LostVote,
}

/// Why a node was left out of the comparison.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LeftOut {
    /// The category of the reason.
    pub kind: LeftOutKind,
    /// The reason as a sentence.
    pub reason: String,
}

/// The kinds of reasons why a node was left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LeftOutKind {
    /// The node cannot be read.
    Unreadable,
    /// The node belongs to a different cluster from most of the others.
    OtherCluster,
    /// The node is a copy, possibly an older one, of a node that was compared.
    Copy,
}

/// The conclusions about one group, drawn from all nodes.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct GroupVerdict {
    /// The group.
    pub group: GroupId,
    /// The cluster size used to compute a majority: the voters of the newest membership, or the
    /// given nodes if no voter is known.
    pub servers: u64,
    /// How many of those servers are among the given nodes.
    pub given: u64,
    /// The fewest servers that can commit an entry. During joint consensus they have to be a
    /// majority of the old voters and of the new ones.
    pub majority: u64,
    /// Number of voters in the newest membership of all logs and snapshots.
    pub voters: Option<u64>,
    /// The last index through which all nodes have the same entries.
    pub common_through: Option<LogIndex>,
    /// The last index through which a majority has the same entries, or is known to have had them.
    pub majority_through: Option<LogIndex>,
    /// The last index that may be committed, assuming that the servers whose logs were not given
    /// also have that entry.
    pub may_be_committed_through: Option<LogIndex>,
    /// The last index that a snapshot, a compaction or a recorded commit index proves to be
    /// committed.
    pub committed_through: Option<LogIndex>,
    /// Paths of the nodes that lack the fewest possibly committed entries. If a majority was given,
    /// they lack none. Empty if logs contradict each other in a way that Raft never does.
    pub most_complete: Vec<String>,
    /// Paths of the nodes that could lead.
    pub may_lead: Vec<String>,
    /// The first conflict between nodes. A conflict that Raft cannot resolve takes precedence.
    pub conflict: Option<Conflict>,
}

/// A group in joint consensus. The counts in a [`GroupVerdict`] cannot show whether the given nodes
/// are a majority of such a group, because that depends on which members they are.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Joint {
    /// The ids of the old voters, and those of the new ones.
    pub voters: [Vec<String>; 2],
    /// Whether the given nodes are certainly a majority of both sets.
    pub is_majority_given: bool,
}

/// The groups that are in joint consensus.
pub type JointGroups = BTreeMap<GroupId, Joint>;

impl GroupVerdict {
    /// Whether the given nodes are certainly a majority. `joint` is the joint consensus of this
    /// group, if it is in one.
    pub fn is_majority_given(&self, joint: Option<&Joint>) -> bool {
        joint.map_or(self.given >= self.majority, |joint| joint.is_majority_given)
    }

    pub(super) fn has_serious_conflict(&self) -> bool {
        self.conflict.as_ref().is_some_and(Conflict::is_serious)
    }
}

/// Two nodes with different entries at one index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Conflict {
    /// The group.
    pub group: GroupId,
    /// The index.
    pub index: LogIndex,
    /// The kind of conflict.
    pub kind: ConflictKind,
    /// One of the two nodes.
    pub a: ConflictSide,
    /// The other node.
    pub b: ConflictSide,
}

impl Conflict {
    /// Whether the operator must resolve it. Raft resolves a `Diverged` conflict by itself.
    fn is_serious(&self) -> bool {
        self.kind != ConflictKind::Diverged
    }
}

/// One side of a conflict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ConflictSide {
    /// The node.
    pub path: String,
    /// Term of its entry.
    pub term: Term,
}

/// What a conflict means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ConflictKind {
    /// Entries of different terms. At least one was never committed, and its node drops it when it
    /// meets a leader.
    Diverged,
    /// Entries of different terms that may both have been committed. This happens after somebody
    /// replaced the membership by force, or started nodes without their logs.
    Forked,
    /// Two entries have the same index and term but different contents, or two logs have an entry
    /// with the same index and term although they differ at an earlier index. A single leader
    /// writes all entries of a term, so Raft cannot produce either case.
    Impossible,
}

#[cfg(test)]
mod tests;
