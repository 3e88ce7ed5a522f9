//! The replicas of an application with many groups. A node starts, and is emptied, with all its groups, so any
//! advice about a node must hold for each of them.
//!
//! This module describes each group as a [`Shard`], with a [`Replica`] for each node that has a log of the group
//! or should have one. `order` searches for a start order that is safe for all groups, and `ids` decides whether
//! that order must also be safe without the ids of the nodes. `advice` uses the order for the remedies of a
//! comparison, and `recovery` for a cluster that has lost nodes.

mod advice;
mod ids;
mod order;
mod recovery;

use std::collections::BTreeSet;

use raftlog_model::remedy::Precaution;
use raftlog_model::{GroupId, LogIndex, Term};

use super::participants::lists;
use super::{ComparedNode, Comparison, GroupVerdict, NodeView, old_leaders};
use crate::node::{Cluster, Log, Membership};

pub use recovery::ShardedRecovery;

const KEEP_DAMAGED_NODE: Precaution = Precaution::Refrain(
    "empty a damaged node until the application shows that each of its groups has a leader on other nodes: \
     the damage may hide the only copy of a group",
);

/// The ids of the voters. In joint consensus there are two sets.
type VoterSets = Vec<BTreeSet<String>>;

pub(crate) struct Shards {
    /// False if every node has every group, with the same voters.
    pub is_sharded: bool,
    nodes: Vec<Node>,
    groups: Vec<Shard>,
    /// The groups whose replicas have ids, described as if those ids were unknown.
    groups_without_ids: Vec<Shard>,
    /// Whether the nodes have groups that were not compared.
    has_other_groups: bool,
    /// The groups that the operator has listed, and that no node has.
    pub(super) absent_groups: Vec<GroupId>,
}

struct Node {
    path: String,
    has_data: bool,
    has_id: bool,
    /// A backup or a live copy, which may not show the files with which the node starts.
    is_copy: bool,
    /// Whether a recorded restore or repair has taken entries from it.
    is_restored: bool,
}

/// One group.
pub(super) struct Shard {
    id: GroupId,
    /// Empty if the voters are unknown.
    voters: VoterSets,
    replicas: Vec<Replica>,
    can_elect: bool,
    /// Whether it is being created or has just got new voters, so that some replicas need not exist yet.
    is_forming: bool,
    learners: usize,
    /// Whether the group is described as if the ids of the nodes were unknown.
    ignores_ids: bool,
    /// Whether the operator has given the id of each replica.
    has_given_ids: bool,
}

/// A log of a group, or a member that should have one.
#[derive(Clone)]
struct Replica {
    node: usize,
    id: Option<String>,
    has_log: bool,
    /// Whether its id is among the current members. `None` if either is unknown.
    is_listed: Option<bool>,
    /// Whether its files leave open that it has been removed: they list a former member, or they list no members
    /// and end before the last change of them.
    may_be_removed: bool,
    role: Role,
    /// The term and the index of its last entry. `None` if it is empty.
    end: Option<(Term, LogIndex)>,
    /// The voters by which it counts votes. Empty if they are unknown.
    own_voters: VoterSets,
    /// Whether it has every entry that is known to be committed.
    has_commits: bool,
    is_damaged: bool,
    resumes: Resumes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Voter,
    /// It has no id, and may be a learner or a removed replica.
    Doubtful,
    NonVoter,
    /// It awaits its deletion.
    Removed,
}

/// Whether a replica may resume as the leader of openraft without its latest entries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Resumes {
    No,
    /// It looks like any follower that lags.
    Possibly,
    Likely,
}

fn voter_sets(members: Option<&Membership>) -> VoterSets {
    let sets = members.map(Membership::voter_sets).unwrap_or_default();
    sets.iter().map(|set| set.iter().map(|id| (*id).to_owned()).collect()).collect()
}

/// A log whose purge mark raftlog cannot read still has the entries up to its commit index.
fn end_of(log: &Log) -> Option<(Term, LogIndex)> {
    log.recency().or_else(|| Some((log.state.hard.term?, log.committed_index()?)))
}

impl Shard {
    /// `cluster` and `views` describe the nodes at the positions `participants`.
    pub(super) fn of(
        nodes: &[ComparedNode<'_>],
        participants: &[usize],
        cluster: &Cluster,
        views: &[NodeView],
        verdict: &GroupVerdict,
    ) -> Shard {
        let members = cluster.membership.as_ref();
        let mut replicas = Vec::new();
        for (position, node) in nodes.iter().enumerate() {
            let place = participants.iter().position(|other| *other == position);
            let view = place.and_then(|place| views.get(place));
            replicas.extend(Replica::of(position, node, view, members, verdict));
        }
        let learners = members.map_or(0, |members| members.servers.len() - members.voter_count());
        ids::doubt_oldest_nameless(&mut replicas, learners);
        let copies = replicas.iter().filter(|replica| replica.may_vote() && replica.end.is_some());
        let copies = copies.count();
        let mut logs = nodes.iter().filter_map(|node| node.content.log(&verdict.group));
        let has_given_ids = logs.any(|log| log.given_id.is_some());
        // The old voters have committed the last change without the new ones.
        let has_just_grown = members.is_some_and(|members| {
            let has_change = views
                .iter()
                .any(|view| view.first_index.is_some_and(|first| first <= members.since.index));
            has_change
                && Some(members.since.index) >= verdict.committed_through
                && copies * 2 >= members.voter_count()
                && nodes.len() >= members.voter_count()
        });
        Shard {
            id: verdict.group.clone(),
            voters: voter_sets(members),
            replicas,
            can_elect: members.is_none() || !verdict.may_lead.is_empty(),
            // Nothing shows when the members that the operator has given came into effect.
            is_forming: has_just_grown && !has_given_ids,
            learners,
            ignores_ids: false,
            has_given_ids,
        }
    }

    fn voter_count(&self) -> Option<usize> {
        let voters = BTreeSet::from_iter(self.voters.iter().flatten());
        (!voters.is_empty()).then_some(voters.len())
    }

    fn newest(&self) -> Option<(Term, LogIndex)> {
        self.replicas.iter().filter_map(|replica| replica.end).max()
    }

    fn has_intact_copy(&self) -> bool {
        self.replicas.iter().any(|replica| replica.end.is_some() && !replica.is_damaged)
    }
}

impl Replica {
    /// `view` is `None` if the node takes no part in the verdict. It then has a replica only if it has a log.
    fn of(
        position: usize,
        node: &ComparedNode<'_>,
        view: Option<&NodeView>,
        members: Option<&Membership>,
        verdict: &GroupVerdict,
    ) -> Option<Replica> {
        let log = node.content.log(&verdict.group);
        if log.is_none() && view.is_none() {
            return None;
        }
        let id_of_node = node.content.identity.as_ref().map(|identity| identity.id.clone());
        let id = log.and_then(|log| log.given_id.clone()).or(id_of_node);
        let own = log.and_then(|log| log.membership.as_ref());
        let end = log.and_then(end_of);
        let may_be_removed = members.is_some_and(|current| match own {
            Some(own) => !own.servers.iter().all(|server| lists(current, &server.id)),
            None => end.is_some_and(|end| end < (current.since.term, current.since.index)),
        });
        let role = match view {
            None => Role::Removed,
            Some(view) if !view.votes => Role::NonVoter,
            Some(_) if id.is_some() || !may_be_removed => Role::Voter,
            Some(_) => Role::Doubtful,
        };
        let differs_from = view.and_then(|view| view.differs_from);
        let last_common = differs_from.map_or(end.map(|(_, last)| last), LogIndex::previous);
        Some(Replica {
            node: position,
            is_listed: members.zip(id.as_ref()).map(|(members, id)| lists(members, id)),
            id,
            has_log: log.is_some(),
            may_be_removed,
            role,
            end,
            own_voters: voter_sets(own),
            has_commits: view.is_some() && last_common >= verdict.committed_through,
            is_damaged: node.content.obstacle(&verdict.group).is_some(),
            resumes: Resumes::No,
        })
    }

    fn may_vote(&self) -> bool {
        matches!(self.role, Role::Voter | Role::Doubtful)
    }
}

impl Shards {
    /// `None` unless the nodes are those of an application that is sharded or has several groups. `groups` must be
    /// in the order of their ids.
    pub(super) fn of(
        nodes: &[ComparedNode<'_>],
        mut groups: Vec<Shard>,
        old_leaders: &[old_leaders::Group<'_>],
        is_sharded: bool,
    ) -> Option<Shards> {
        if groups.is_empty() || (groups.len() == 1 && !is_sharded) {
            return None;
        }
        let logs = || nodes.iter().flat_map(|node| &node.content.logs);
        // A new group begins at a fixed index and term, and only an election leads to a later term.
        let elected_terms =
            logs().flat_map(|log| [log.first, log.last]).flatten().map(|id| id.term);
        let first_elected_term = elected_terms.filter(|term| term.0 > 0).min();
        let lowest_end = logs().filter_map(Log::recency).map(|(_, last)| last).min();
        for group in &mut groups {
            let has_had_no_leader = group.newest().is_some_and(|(term, last)| {
                term.0 == 0 || (Some(term) < first_elected_term && Some(last) == lowest_end)
            });
            group.is_forming |= has_had_no_leader;
        }
        for suspects in old_leaders {
            let Ok(position) = groups.binary_search_by(|group| group.id.cmp(&suspects.id)) else {
                continue;
            };
            let resumes = if suspects.is_at_risk() { Resumes::Likely } else { Resumes::Possibly };
            let waiting = suspects.waiting_paths();
            for replica in
                groups.get_mut(position).into_iter().flat_map(|group| &mut group.replicas)
            {
                if nodes.get(replica.node).is_some_and(|node| waiting.contains(&node.path)) {
                    replica.resumes = resumes;
                }
            }
        }
        let is_compared =
            |log: &Log| groups.binary_search_by(|group| group.id.cmp(&log.group)).is_ok();
        let has_other_groups = !logs().all(is_compared);
        let nodes = nodes.iter().map(|node| Node {
            path: node.path.to_owned(),
            has_data: node.content.logs.iter().any(|log| end_of(log).is_some()),
            has_id: node.content.identity.is_some(),
            is_copy: node.is_live || node.is_backup,
            is_restored: !node.shortened_to.is_empty(),
        });
        let nodes = nodes.collect();
        let groups_without_ids = groups.iter().filter_map(Shard::without_ids).collect();
        Some(Shards {
            is_sharded,
            nodes,
            groups,
            groups_without_ids,
            has_other_groups,
            absent_groups: Vec::new(),
        })
    }

    fn paths(&self, nodes: impl IntoIterator<Item = usize>) -> Vec<String> {
        nodes.into_iter().filter_map(|node| Some(self.nodes.get(node)?.path.clone())).collect()
    }

    /// The groups that cannot elect a leader. A forming group counts only if another group has no leader
    /// either, although it is not forming. That suggests that nodes are missing.
    pub(super) fn without_leader(&self) -> Vec<&GroupId> {
        let stuck = || self.groups.iter().filter(|group| !group.can_elect);
        if stuck().all(|group| group.is_forming) {
            return Vec::new();
        }
        stuck().map(|group| &group.id).collect()
    }
}

/// `a`, `a and b`, or `a, b and c`.
fn listed(names: &[String]) -> String {
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// `group a`, or `groups a and b`.
fn listed_groups(names: &[String]) -> String {
    let noun = if names.len() == 1 { "group" } else { "groups" };
    format!("{noun} {}", listed(names))
}

fn name_of(group: &GroupId) -> String {
    group.name().unwrap_or_default().to_owned()
}

#[doc(hidden)]
impl Comparison {
    /// Set if each node has only some of the groups.
    pub(crate) fn sharded(&self) -> Option<&Shards> {
        self.shards.as_ref().filter(|shards| shards.is_sharded)
    }

    /// Whether each node has only some of the groups.
    pub fn is_sharded(&self) -> bool {
        self.sharded().is_some()
    }

    /// The groups that cannot elect a leader.
    pub fn groups_without_leader(&self) -> Vec<&GroupId> {
        if let Some(shards) = self.sharded() {
            return shards.without_leader();
        }
        let groups = self.outcome.cluster.groups.iter();
        groups.filter(|group| group.may_lead.is_empty()).map(|group| &group.group).collect()
    }

    /// The groups that cannot elect a leader, but count as healthy because they seem to be forming.
    pub fn forming_groups(&self) -> Vec<&GroupId> {
        let Some(shards) = self.sharded().filter(|shards| shards.without_leader().is_empty())
        else {
            return Vec::new();
        };
        shards.groups.iter().filter(|group| !group.can_elect).map(|group| &group.id).collect()
    }

    /// Set if a damaged node may have a group that the other nodes cannot replace.
    pub fn precaution_for_damaged_nodes(&self) -> Option<Precaution> {
        let shards = self.shards.as_ref()?;
        (shards.is_sharded || self.lacks_majority()).then_some(KEEP_DAMAGED_NODE)
    }

    /// The groups of which the nodes have only empty or damaged replicas.
    pub fn groups_without_copy(&self) -> Vec<String> {
        self.shards.as_ref().map(Shards::without_copy).unwrap_or_default()
    }

    /// How many groups have a replica that awaits its deletion.
    pub fn groups_with_removed_replica(&self) -> usize {
        let groups = self.shards.iter().flat_map(|shards| &shards.groups);
        groups
            .filter(|group| group.replicas.iter().any(|replica| replica.role == Role::Removed))
            .count()
    }
}
