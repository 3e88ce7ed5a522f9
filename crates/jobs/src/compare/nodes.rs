//! Compares the logs of the stopped nodes of a cluster: how far they agree, where they differ,
//! which nodes could lead, and what may be committed.
//!
//! Each node is read twice. The first pass reads its membership and state, which show whether it
//! belongs to the same cluster as the others. The second pass compares the entries: all logs are
//! read side by side in index order, each by its own thread, so memory does not grow with the
//! length of the logs.
//!
//! A node with a snapshot, or with a log that begins after index 1, is treated as having all
//! earlier entries: only committed entries are compacted, and those are the same on every node.

mod ahead;
mod backups;
mod comparison;
pub(crate) mod empty_voters;
mod given_members;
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
mod shards;
mod status;
pub(crate) mod subject;
mod twins;
mod unknown_members;
mod verdict;
mod without_groups;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub use comparison::{Comparison, Obstacles, Standing};
#[doc(hidden)]
pub use empty_voters::NoRestart;
#[doc(hidden)]
pub use no_recovery::NoRecovery;
pub use outlines::{Untold, UntoldKind};
pub(crate) use procedures::START_IN_ORDER;
use schemars::JsonSchema;
use serde::Serialize;
#[doc(hidden)]
pub use shards::ShardedRecovery;
#[doc(hidden)]
pub use status::{ClusterStatus, Concern};
pub use subject::Compared;

use crate::compare::group::Side;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::ahead::GroupsAhead;
use crate::compare::nodes::empty_voters::ApplicationCluster;
use crate::compare::nodes::given_members::{NodeToCompare, Template};
use crate::compare::nodes::histories::{Fork, Histories};
use crate::compare::nodes::merge::LogMerge;
use crate::compare::nodes::shards::{Shard, Shards};
use crate::compare::nodes::subject::{Entrant, Origin};
use crate::compare::nodes::verdict::judge;
use crate::compare::side_by_side::Failure;
use crate::compare::summary::Traits;
use crate::compare::{Error, chosen_groups};
use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::model::remedy::{Loss, Procedure, Remedy, Wording};
use crate::model::{
    Code, Finding, Findings, GroupId, HardStateView, IndexRange, LogIndex, SnapshotView, Term,
};
use crate::node::application::{self, NamedNode, identify};
use crate::node::{self, NodeState, advise, is_placeholder};
use crate::store::journal::GroupEnd;
use crate::store::servers::questions::Objection;
use crate::store::servers::{Recovers, differ_in_one_byte, is_uuid};
use crate::store::{Format, StoreError};

/// The result of comparing nodes.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The state of each node, and the verdict on each group.
    pub cluster: Cluster,
    /// Damage found in any of the stores.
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
        let begin = self.nodes.partition_point(|it| it.left_out.is_none() && it.group < *group);
        let rest = self.nodes.get(begin..).unwrap_or_default();
        let count =
            rest.iter().take_while(|it| it.left_out.is_none() && it.group == *group).count();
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

pub(crate) fn compare_nodes(
    nodes: &[Entrant<'_>],
    group: Option<&GroupId>,
    members: Option<&MembersFile>,
    wording: Option<Wording>,
    observer: &mut dyn Observer,
) -> Result<Comparison, Error> {
    let mut contents: Vec<Option<NodeState>> = Vec::new();
    let mut left_out = Vec::new();
    let mut failure = None;
    for node in nodes {
        let read = node.opened.map(|origin| origin.read(observer));
        let (content, reason) = match read {
            Ok(Ok(content)) => {
                let [damage, broken] = [content.damage, content.broken]
                    .map(|found| wording.into_iter().fold(found, |found, it| found.worded(it)));
                (Some(NodeState { damage, broken, ..content }), None)
            }
            Ok(Err(StoreError::Stopped)) => return Err(Error::Cancelled),
            Ok(Err(error)) => {
                let reason = unreadable(&error.to_string());
                failure = Some(error);
                (None, Some(reason))
            }
            Err(reason) => (None, Some(unreadable(reason))),
        };
        contents.push(content);
        left_out.push(reason);
    }
    without_groups::drop_unnamed_logs(&mut contents);
    identify_applications(nodes, &mut contents);
    let mut superseded_backups = backups::superseded(nodes, &contents);
    let Histories { earlier_backups, fork, doubt } =
        Histories::of(nodes, &contents, &superseded_backups)?;
    if let Some(Fork { conflict, .. }) = &fork {
        superseded_backups.retain(|path| *path != conflict.a.path && *path != conflict.b.path);
    }
    superseded_backups.extend_from_slice(&earlier_backups);
    let reasons = left_out::left_out(&contents, nodes, &superseded_backups);
    for ((reason, mut found), node) in left_out.iter_mut().zip(reasons).zip(nodes) {
        if earlier_backups.iter().any(|path| path == node.path) {
            let reason = "a backup from before the cluster was restored".to_owned();
            found = Some(LeftOut { kind: LeftOutKind::OtherCluster, reason });
        } else if fork.is_some() && !superseded_backups.iter().any(|path| path == node.path) {
            // Across a restore, indexes and terms do not show which copy of a node is older.
            found.take_if(|found| found.kind == LeftOutKind::Copy);
        }
        *reason = reason.take().or(found);
    }
    // Until here, an id that is no member's has still told a node from its copy.
    if let Some(members) = members {
        given_members::identify(members, &mut to_compare(nodes, &mut contents, &left_out))?;
    }
    let has_replica_ids = drop_contradicted_ids(&mut contents, &left_out);
    let mut absent_groups = Vec::new();
    if let Some(members) = members {
        let mut compared = to_compare(nodes, &mut contents, &left_out);
        absent_groups = given_members::apply(members, &mut compared, has_replica_ids)?;
    }
    let mut comparison = loop {
        let all = nodes.iter().zip(&contents).zip(&left_out).enumerate();
        let compared = all.filter(|(_, (_, reason))| reason.is_none());
        let (positions, compared): (Vec<usize>, Vec<ComparedNode<'_>>) = compared
            .filter_map(|(at, ((node, content), _))| {
                let (source, content) = (node.opened.ok()?, content.as_ref()?);
                let Entrant { path, is_live, is_backup, shortened_to, .. } = *node;
                let node = ComparedNode {
                    path,
                    source,
                    traits: source.traits(),
                    content,
                    writes_own_first_entry: content.writes_own_first_entry(),
                    is_live,
                    is_backup,
                    has_replica_ids,
                    shortened_to,
                };
                Some((at, node))
            })
            .unzip();
        if let (true, Some(error)) = (compared.is_empty(), failure.take()) {
            return Err(error.into());
        }
        match compare_logs(&compared, group, fork.as_ref(), observer) {
            Ok(result) => break result,
            // The entries of one node cannot be read. Compare the other nodes again without it.
            Err(Failure { node: Some(at), error: Error::Store(error) }) => {
                let reason = positions.get(at).and_then(|position| left_out.get_mut(*position));
                if let Some(reason) = reason {
                    *reason = Some(unreadable(&error.to_string()));
                }
                failure = Some(error);
            }
            Err(Failure { error, .. }) => return Err(error),
        }
    };
    comparison.superseded_backups = superseded_backups;
    comparison.outcome.findings.extend(given_members::warning_of_absent(&absent_groups));
    if let Some(shards) = &mut comparison.shards {
        shards.absent_groups = absent_groups;
    }
    // Nothing is in doubt once the entries show a conflict.
    if let Some(doubt) = doubt.filter(|_| comparison.serious_conflict().is_none()) {
        comparison.outcome.findings.push(Finding::note(Code::UNCHECKED, doubt.clone()));
        comparison.doubt_about_history = Some(doubt);
    }
    let outcome = &mut comparison.outcome;
    let twins = Vec::from_iter(nodes.iter().map(|node| twin_in_use(node, nodes, &left_out)));
    for view in &mut outcome.cluster.nodes {
        let position = nodes.iter().position(|node| node.path == view.path);
        view.same_as = position.and_then(|position| twins.get(position)?.map(str::to_owned));
    }
    let left_out = nodes.iter().zip(left_out).zip(&contents);
    outcome.cluster.nodes.extend(left_out.filter_map(|((node, reason), content)| {
        Some(NodeView::left_out(node, content.as_ref(), reason?))
    }));
    Ok(comparison)
}

/// The path of a compared node with the same bytes as `node`, if a server may have written to that store.
fn twin_in_use<'n>(
    node: &Entrant<'n>,
    nodes: &[Entrant<'n>],
    left_out: &[Option<LeftOut>],
) -> Option<&'n str> {
    let twin = node.same_as?;
    let traits = node.opened.ok()?.traits();
    // A raft-fastlog store does not show whether a server has written to it.
    let may_be_in_use = traits.is_in_use || traits.format == Format::RaftFastlog;
    if !may_be_in_use || left_out.get(twin)?.is_some() {
        return None;
    }
    Some(nodes.get(twin)?.path)
}

/// The nodes that are not left out.
fn to_compare<'n>(
    nodes: &[Entrant<'n>],
    contents: &'n mut [Option<NodeState>],
    left_out: &[Option<LeftOut>],
) -> Vec<NodeToCompare<'n>> {
    let mut compared = Vec::new();
    for ((node, content), reason) in nodes.iter().zip(contents).zip(left_out) {
        if let (Some(state), None) = (content, reason) {
            compared.push(NodeToCompare { path: node.path, state });
        }
    }
    compared
}

fn identify_applications(nodes: &[Entrant<'_>], contents: &mut [Option<NodeState>]) {
    let mut named = Vec::new();
    for (node, state) in nodes.iter().zip(contents) {
        if let (Ok(origin), Some(state)) = (node.opened, state)
            && state.application.is_some()
        {
            let log = origin.description();
            let place = log.data_dir.as_ref().unwrap_or(&log.store);
            let place = std::path::absolute(place).unwrap_or_default();
            named.push(NamedNode { state, place, is_backup: node.is_backup });
        }
    }
    identify(&mut named);
}

/// Returns whether the replicas of a sharded cluster have other ids than their nodes.
fn drop_contradicted_ids(contents: &mut [Option<NodeState>], left_out: &[Option<LeftOut>]) -> bool {
    let compared = contents.iter().zip(left_out).filter(|(_, reason)| reason.is_none());
    let states = Vec::from_iter(compared.filter_map(|(content, _)| content.as_ref()));
    let are_contradicted = if application::is_sharded(&states) {
        application::contradicts_ids(&states)
    } else {
        application::contradicts_names(&states)
    };
    if !are_contradicted {
        return false;
    }
    for state in contents.iter_mut().flatten() {
        state.identity = None;
    }
    true
}

/// The reason to leave out a node that cannot be read.
fn unreadable(reason: &str) -> LeftOut {
    LeftOut { kind: LeftOutKind::Unreadable, reason: reason.to_owned() }
}

/// A node that takes part in the comparison.
#[derive(Clone, Copy)]
struct ComparedNode<'s> {
    path: &'s str,
    source: Origin<'s>,
    /// Those of `source`. Finding them lists all groups, and each group asks for them.
    traits: Traits,
    /// What was read from its store.
    content: &'s NodeState,
    /// See [`NodeState::writes_own_first_entry`], which visits all groups.
    writes_own_first_entry: bool,
    is_live: bool,
    is_backup: bool,
    /// Whether neither its name nor its file `node-id` shows which member it is.
    has_replica_ids: bool,
    shortened_to: &'s [GroupEnd],
}

impl ComparedNode<'_> {
    fn has_lost_records(&self) -> bool {
        self.content.damage.with_code(Code::DAMAGE) > 0
    }

    /// Whether its log of `group` still ends where a restore or a repair has left it.
    fn is_shortened(&self, group: &GroupId) -> bool {
        let Some((term, index)) = self.content.log(group).and_then(node::Log::recency) else {
            return false;
        };
        let found =
            self.shortened_to.binary_search_by(|cut| cut.group.as_deref().cmp(&group.name()));
        let cut = found.ok().and_then(|position| self.shortened_to.get(position));
        cut.is_some_and(|cut| cut.term == term.0 && cut.index == index.0)
    }

    /// A group whose name is lost is one of the others, and no node lacks it.
    fn groups(&self) -> impl Iterator<Item = &GroupId> {
        let has_lost_records = self.has_lost_records();
        let groups = self.content.logs.iter().map(|log| &log.group);
        groups.filter(move |group| !(has_lost_records && group.name().is_some_and(is_placeholder)))
    }
}

fn compare_logs(
    nodes: &[ComparedNode<'_>],
    group: Option<&GroupId>,
    mut fork: Option<&Fork>,
    observer: &mut dyn Observer,
) -> Result<Comparison, Failure> {
    let mut present = Vec::from_iter(nodes.iter().flat_map(ComparedNode::groups).cloned());
    if present.is_empty() || group.is_some() {
        let logs = nodes.iter().flat_map(|node| &node.content.logs);
        present = logs.map(|log| log.group.clone()).collect();
    }
    let groups = chosen_groups(present, group)?;
    // One for each node, unless some are summaries.
    let stores = nodes.iter().filter_map(|node| node.source.store());
    let mut sides: Vec<Side<'_>> = stores.map(|source| Side::new(source.store)).collect();
    let mut untold = Vec::new();
    let longest = groups.iter().map(|group| {
        let entries =
            |node: &ComparedNode<'_>| node.content.log(group).map_or(0, |log| log.entries);
        nodes.iter().map(entries).max().unwrap_or(0)
    });
    let total = longest.fold(0u64, u64::saturating_add);
    let mut meter = Meter::start(Phase::Comparing, None, Some(EntryCount(total)), observer)?;
    let fields = merge::fields(nodes);
    let mut cluster = Cluster { not_comparable: fields.not_comparable(), ..Cluster::default() };
    let (mut joint_groups, mut objections) = (JointGroups::new(), Vec::new());
    let mut ordered_groups = Vec::new();
    let mut of_application = Vec::new();
    let mut shards = Vec::new();
    let mut template = Template::of(nodes);
    let mut has_all_members = !groups.is_empty();
    let is_sharded = nodes.iter().any(|node| node.has_replica_ids)
        || application::is_sharded(&Vec::from_iter(nodes.iter().map(|node| node.content)));
    std::thread::scope(|scope| {
        let mut ahead = GroupsAhead::start(scope, nodes, &groups);
        for group in &groups {
            let mut merge = LogMerge::new(nodes, group, fields);
            if sides.len() == nodes.len() {
                merge.run(&mut sides, ahead.next_group(), &mut meter, observer)?;
            } else {
                let outlines = outlines::read(nodes, group, &mut sides, &mut meter, observer)?;
                untold.extend(outlines::merge(&mut merge, (nodes, group), &outlines));
            }
            // Otherwise the conflict between entries is the better evidence.
            fork.take_if(|fork| merge.impossible.is_some() && !fork.explains_conflict);
            if let Some(fork) = fork.filter(|fork| fork.conflict.group == *group) {
                merge.diverged = Some(fork.conflict.clone());
                objections.push(fork.objection());
            } else {
                objections.extend(objections::of(nodes, group, &merge));
            }
            let mut members = node::Cluster::of_nodes(nodes.iter().map(|node| node.content), group);
            let positions =
                participants::of_group(nodes, group, &members, &merge.lanes, is_sharded);
            for (position, node) in nodes.iter().enumerate() {
                if !positions.contains(&position) {
                    cluster.nodes.push(NodeView::outside(
                        node,
                        group,
                        members.not_member_since(position),
                    ));
                }
            }
            let taking_part =
                Vec::from_iter(positions.iter().filter_map(|at| nodes.get(*at).copied()));
            if taking_part.len() < nodes.len() {
                merge.keep_lanes(&positions);
                members =
                    node::Cluster::of_nodes(taking_part.iter().map(|node| node.content), group);
            }
            let live = taking_part.iter().enumerate().filter(|(_, node)| node.is_live);
            members.live_copies = live.map(|(position, _)| position).collect();
            if members.is_application && members.membership.is_none() {
                template.ask_for(group, nodes);
            }
            has_all_members &= without_groups::are_all_members(group, &members, positions.len());
            let (mut views, mut verdict, joint) = judge(&taking_part, &members, group, merge);
            if members.is_application {
                shards.push(Shard::of(nodes, &positions, &members, &views, &verdict));
            }
            of_application.extend(members.is_application.then(|| members.clone()));
            // No order of starts helps if no node may start as it is.
            if objections.iter().all(|it: &Objection| it.keep_only.is_none()) {
                let risk = quorums::check(&taking_part, &members, &mut views, &mut verdict)
                    .or_else(|| lost_commits::check(&taking_part, &members, &views, &mut verdict));
                if let Some(ordered) =
                    old_leaders::Group::of(&taking_part, members, &views, &verdict, risk.as_ref())
                {
                    old_leaders::exclude_from_leaders(&ordered, &mut views, &mut verdict);
                    ordered_groups.push(ordered);
                }
                objections.extend(risk.map(Objection::of));
            }
            objections.extend(changed_ids(&taking_part, &views).map(Objection::of));
            joint_groups.extend(joint.map(|joint| (group.clone(), joint)));
            cluster.nodes.extend(views);
            cluster.groups.push(verdict);
        }
        Ok::<(), Failure>(())
    })?;
    meter.finish(observer)?;
    old_leaders::doubt_names(&mut ordered_groups);
    let shards = Shards::of(nodes, shards, &ordered_groups, is_sharded);
    let sharded = shards.as_ref().filter(|shards| shards.is_sharded);
    if let Some(shards) = sharded {
        old_leaders::object_separately(&ordered_groups, &mut objections);
        shards.advise(&mut objections);
    } else {
        old_leaders::object(nodes, &ordered_groups, &mut objections);
    }
    if let [only] = cluster.groups.as_slice() {
        cluster.majority_through = only.majority_through;
    }
    let conflicts = || cluster.groups.iter().filter_map(|verdict| verdict.conflict.as_ref());
    let first_of = |kind: ConflictKind| conflicts().find(|one| one.kind == kind);
    let worst = first_of(ConflictKind::Impossible).or_else(|| first_of(ConflictKind::Forked));
    cluster.conflict = worst.or_else(|| conflicts().next()).cloned();
    let application = ApplicationCluster::of(nodes, of_application);
    if !is_sharded && let Some(application) = &application {
        unknown_members::object(nodes, application, &cluster, &mut objections);
    }
    old_leaders::offer_withdrawal(&ordered_groups, &mut objections);
    let mut unreadable = sides.iter().any(|side| side.unreadable);
    let (mut findings, mut sides) = (Findings::default(), sides.into_iter());
    for node in nodes {
        match node.source {
            Origin::Store(source) => {
                let mut met = sides.next().map(|side| side.findings).unwrap_or_default();
                advise(source, &mut met);
                findings.merge(met);
            }
            Origin::Summary(_, read) => {
                unreadable |= read.has_unreadable;
                findings.merge(read.entry_findings.clone());
            }
        }
    }
    let mut obstacles = Obstacles::new();
    for (node, group) in nodes.iter().flat_map(|node| groups.iter().map(move |group| (node, group)))
    {
        let fault = node.content.obstacle(group).or_else(|| node.content.faults(group).next());
        let Some(fault) = fault else { continue };
        obstacles.insert((node.path.to_owned(), group.clone()), fault.clone().without_remedy());
        let is_same = |known: &Finding| (known.code, &known.place) == (fault.code, &fault.place);
        // A ghost is a deleted entry that the server restores when it starts. It concerns only this
        // node, and the node's row in the report explains it.
        if fault.code != Code::GHOST && !findings.iter().any(is_same) {
            findings.push(fault.clone());
        }
    }
    let mut has_outdated_voters = false;
    for node in nodes {
        findings.extend(
            node.content.damage.iter().filter(|it| it.code == Code::MEMBER_LISTS_DIFFER).cloned(),
        );
        let logs = groups.iter().filter_map(|group| node.content.log(group));
        for warning in logs.filter_map(|log| outdated_voters_warning(node.path, log)) {
            has_outdated_voters = true;
            findings.push(warning);
        }
    }
    if let Some(shards) = sharded {
        shards.keep_needed_copies(&mut findings);
    }
    let mut outcome = Outcome { cluster, findings, unreadable };
    let wrong_data = objections.iter().flat_map(|it| it.unfit.iter().cloned()).collect();
    objections.into_iter().for_each(|objection| objections::apply(objection, &mut outcome));
    let own_recovery =
        nodes.iter().find_map(|node| match node.content.server?.operation.recovers {
            Recovers::OwnWay(way) => Some(way),
            Recovers::Unknown | Recovers::BySteps => None,
        });
    let server = nodes.iter().find_map(|node| node.content.server);
    let has_states = nodes.len() > 1
        && nodes.iter().all(|node| {
            node.content.state.is_some()
                || server.is_some_and(|it| it.operation.state_machine.is_some())
                    && node.source.store().is_some()
        });
    let newest = outcome.cluster.groups.first().and_then(|it| it.most_complete.first());
    let newest = nodes.iter().find(|node| Some(node.path) == newest.map(String::as_str));
    Ok(Comparison {
        own_way: newest.and_then(|node| super::recover::own_way(node.content, node.path)),
        returning: returning(nodes, &outcome.cluster),
        superseded_backups: Vec::new(),
        is_running: false,
        why_separate: fork.map(|fork| fork.why.clone()),
        doubt_about_history: None,
        application,
        shards,
        template,
        has_all_members,
        group_counts: nodes
            .iter()
            .map(|node| {
                let own = groups.iter().filter(|group| node.content.log(group).is_some());
                (node.path.to_owned(), own.count())
            })
            .collect(),
        outcome,
        joint_groups,
        obstacles,
        wrong_data,
        old_leaders: ordered_groups
            .iter()
            .flat_map(old_leaders::Group::waiting_paths)
            .map(str::to_owned)
            .collect(),
        untold,
        compared_state: server
            .and_then(|server| server.operation.compared_state)
            .filter(|_| has_states),
        own_recovery,
        is_recovered_by_steps: nodes
            .iter()
            .filter_map(|node| node.content.server)
            .any(|server| server.operation.recovers == Recovers::BySteps),
        without_id_file: nodes
            .iter()
            .filter(|node| {
                node.source.description().ownership.as_ref().is_some_and(|it| it.node.is_none())
            })
            .map(|node| node.path.to_owned())
            .collect(),
        way_to_new_address: nodes.iter().find_map(|node| {
            node.content.server?.operation.new_address_of_node?(node.source.description())
        }),
        chunks: nodes
            .iter()
            .filter_map(|node| procedures::around_chunks(node.path, node.content))
            .collect(),
        without_voter: server.and_then(|server| {
            let way = server.operation.without_voter?;
            Some(
                server
                    .step_after_going_back()
                    .map_or(way.to_owned(), |last| format!("{way}. Finally, {last}")),
            )
        }),
        has_outdated_voters,
    })
}

/// The paths of the former members that a leader adds again when they start. A node that a recovery or a
/// rewind has left behind must not start.
fn returning(nodes: &[ComparedNode<'_>], cluster: &Cluster) -> Vec<String> {
    let [verdict] = cluster.groups.as_slice() else { return Vec::new() };
    if verdict.conflict.is_some() || verdict.may_lead.is_empty() {
        return Vec::new();
    }
    let returns = |(node, view): &(&ComparedNode<'_>, &NodeView)| {
        let knows_of_removal = view.last_index >= view.no_member_since;
        node.content.is_added_again()
            && node.content.obstacle(&view.group).is_none()
            && view.no_member_since > Some(LogIndex(1))
            && !view.is_left_out_by_file
            && (knows_of_removal || verdict.servers > 1)
    };
    nodes.iter().zip(&cluster.nodes).filter(returns).map(|(node, _)| node.path.to_owned()).collect()
}

/// A warning for each node that is no member only by one character of its id. Two UUIDs are never so alike.
fn changed_ids(nodes: &[ComparedNode<'_>], views: &[NodeView]) -> impl Iterator<Item = Finding> {
    nodes.iter().zip(views).filter_map(|(node, view)| {
        let id = view.no_member_since.and(view.member.as_ref())?;
        let servers = &node.content.log(&view.group)?.membership.as_ref()?.servers;
        let is_meant = |other: &&String| is_uuid(other) && differ_in_one_byte(id, other);
        let member = servers.iter().map(|it| &it.id).find(is_meant)?;
        let found = format!(
            "{}: its id {id} differs from the id of member {member} in one character, so it is \
             most likely that member with a damaged id",
            view.path
        );
        let text =
            format!("Keep its data, write {member} into its node-id file, and compare again");
        let remedy = Remedy::from(Procedure::sentence("write-id", Loss::Nothing, &text));
        let is_new = servers.iter().all(|it| it.id != *id);
        is_new.then(|| {
            Finding::note(Code::DOUBTFUL_MEMBERS, found).with_remedy(remedy).in_group(&view.group)
        })
    })
}

/// The warning for a log whose membership changes cannot all be applied.
fn outdated_voters_warning(path: &str, log: &node::Log) -> Option<Finding> {
    let known = log.last_known_membership().filter(|_| log.membership.is_none())?;
    let found = format!(
        "{path}: raftlog cannot interpret the membership changes after entry {}, so the list of \
         voters may be outdated",
        known.since.index
    );
    Some(Finding::note(Code::DOUBTFUL_MEMBERS, found).in_group(&log.group))
}

#[cfg(test)]
mod tests;
