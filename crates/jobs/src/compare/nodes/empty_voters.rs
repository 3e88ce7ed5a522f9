//! Plans how the intact nodes of an application get a leader again without a majority.
//!
//! openraft and raft-rs cannot replace their members then. But an empty node grants its vote and never stands
//! for election, and a leader that has just started does not remember what that node once had.

use std::cmp::Reverse;

use raftlog_model::{LogIndex, Term};

use super::{ComparedNode, Comparison};
use crate::node::{Cluster, Membership};

const WRITE_IDS: &str =
    "write each node's id into a file `node-id` in its directory, and run this command again";

// The parts that all plans for several groups have in common.
pub(crate) const REPLACE_LOST_NODES: &str = "give each lost node an empty directory. It keeps its id and address, \
    must not initialise a cluster or a group, and must create an empty replica that votes when a group contacts it";
pub(crate) const WAIT_FOR_GROUPS: &str = "wait until each group that has a majority of its voters running has a \
    leader, and its running replicas have caught up";
pub(crate) const ONE_AT_A_TIME: &str = "one at a time, and wait in the same way after each. Together, they could \
    elect a replica that lacks data";

/// The compared nodes of an application.
pub(crate) struct ApplicationCluster {
    paths: Vec<String>,
    /// In the order of their verdicts.
    pub(super) groups: Vec<Cluster>,
    /// Whether the nodes have groups that were not compared.
    has_other_groups: bool,
}

/// Why an application's nodes get no recovery.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum NoRestart {
    #[error("no recovery is needed: these nodes can elect a leader")]
    CanElect,
    #[error(
        "no log records the voters, so raftlog cannot determine whether these nodes are a majority"
    )]
    UnknownVoters,
    #[error("the logs record that the number of voters is {0}: leave out --voters")]
    OtherVoters(usize),
    #[error(
        "more nodes were given than the cluster has voters: correct --voters. If some are learners, give the members with --members-file"
    )]
    TooManyNodes,
    #[error("the cluster needs a recovery only if some of these nodes are learners: {WRITE_IDS}")]
    UnknownIds,
    #[error("a recovery concerns whole nodes, so it needs all their groups: leave out --group")]
    OtherGroups,
    #[error("none of these nodes has any entries")]
    NoEntries,
    #[error(
        "no voter has the most recent log, or can take it over: compare again with all voters that still have their data"
    )]
    NoCommonPlan,
    #[error(
        "no plan is safe for all groups: in {groups}, no voter has the most recent log, so empty voters cannot \
         help{losses}"
    )]
    NoVoterWithData { groups: String, losses: String },
    #[error(
        "no plan is safe for all groups: {groups} could elect a replica that lacks entries of another survivor, \
         and raftlog has found no start order that prevents this in all groups{losses}"
    )]
    NoSafeOrder { groups: String, losses: String },
    #[error(
        "no plan is safe without the members: in {groups}, the surviving logs differ, and the files do not show \
         which replicas vote. Empty nodes could elect an outdated or a removed one, and writes would be lost"
    )]
    UnknownRoles { groups: String },
    #[error("a recovery needs intact, stopped nodes, and cannot use {nodes}{losses}")]
    UnusableNodes { nodes: String, losses: String },
}

/// The nodes with which the cluster starts again.
pub(crate) struct Restart {
    pub keep: String,
    pub end: (Term, LogIndex),
    /// If the kept node has no vote: the voter that gets a copy of its files.
    pub heir: Option<String>,
    /// The voters that keep their data, in the order in which they are needed.
    pub staying: Vec<String>,
    pub emptied: Vec<String>,
    pub given_voters: usize,
    pub voters: usize,
    /// How many voters start first.
    pub quorum: usize,
    pub may_have_other_learners: bool,
    pub assumption: Option<String>,
}

/// Whether the nodes with entries may be no majority, because it is unknown which of them vote.
pub(super) fn may_be_too_few(group: &Cluster) -> bool {
    group.needs_ids() && !group.is_majority(|node| group.recency(node).is_some())
}

impl ApplicationCluster {
    pub(super) fn of(
        nodes: &[ComparedNode<'_>],
        groups: Vec<Cluster>,
    ) -> Option<ApplicationCluster> {
        let paths = nodes.iter().map(|node| node.path.to_owned()).collect();
        let has_other_groups = nodes.iter().any(|node| node.content.logs.len() > groups.len());
        (!groups.is_empty()).then_some(ApplicationCluster { paths, groups, has_other_groups })
    }

    fn nodes(&self) -> std::ops::Range<usize> {
        0..self.paths.len()
    }

    pub(super) fn names(&self, nodes: &[usize]) -> Vec<String> {
        nodes.iter().filter_map(|node| self.paths.get(*node).cloned()).collect()
    }

    pub(super) fn is_newest(&self, group: &Cluster, node: usize) -> bool {
        self.nodes().all(|other| group.recency(other) <= group.recency(node))
    }

    pub(super) fn lags(&self, node: usize) -> bool {
        !self.groups.iter().all(|group| self.is_newest(group, node))
    }

    /// A group that no node has used needs no leader.
    fn used_groups(&self) -> impl Iterator<Item = &Cluster> + Clone {
        self.groups.iter().filter(|group| self.nodes().any(|node| group.recency(node).is_some()))
    }

    fn has_known_members(&self) -> bool {
        self.used_groups().all(|group| group.membership.is_some())
    }

    fn votes(&self, node: usize) -> bool {
        self.used_groups().all(|group| group.is_voter(node))
    }

    /// What the operator must check, because the steps count every node as a voter.
    pub(super) fn assumption(&self) -> Option<String> {
        if !self.has_known_members() {
            return Some(
                "these steps count every given node as a voter. If one is a learner or was removed, run this command \
                 again with --members-file, whose template `compare --members-template` prints"
                    .to_owned(),
            );
        }
        let needs_ids = self.groups.iter().any(Cluster::needs_ids);
        needs_ids.then(|| {
            format!("the safe order depends on which node is which member, so first {WRITE_IDS}")
        })
    }

    /// Whether a majority is the same number of the same voters in all groups.
    fn has_one_quorum(&self) -> bool {
        let mut sets = self
            .used_groups()
            .filter_map(|group| group.membership.as_ref())
            .map(Membership::voter_sets);
        sets.next().is_none_or(|first| first.len() == 1 && sets.all(|other| other == first))
    }

    /// Whether the node at `path` counts votes by the current members. With older ones, empty nodes could elect it.
    pub(crate) fn knows_members(&self, path: &str) -> bool {
        let Some(node) = self.paths.iter().position(|other| other == path) else { return false };
        self.used_groups().all(|group| {
            let since =
                group.membership.as_ref().map(|members| (members.since.term, members.since.index));
            self.is_newest(group, node) || since.is_some() && group.recency(node) > since
        })
    }

    /// The number of voters. `stated` comes from the operator, and `blank` counts the given empty directories.
    fn voter_count(&self, stated: Option<usize>, blank: usize) -> Result<usize, NoRestart> {
        let mut known = None;
        if self.has_known_members() {
            known = self.used_groups().filter_map(Cluster::voter_count).max();
        }
        match (known, stated) {
            (Some(known), Some(stated)) if known != stated => Err(NoRestart::OtherVoters(known)),
            (None, Some(count)) if count < self.paths.len() => Err(NoRestart::TooManyNodes),
            (Some(count), _) | (None, Some(count)) => Ok(count),
            (None, None) if blank > 0 => Ok(self.paths.len() + blank),
            (None, None) => Err(NoRestart::UnknownVoters),
        }
    }

    fn can_elect(&self, group: &Cluster, voters: usize) -> bool {
        if group.membership.is_none() {
            return self.nodes().filter(|node| group.recency(*node).is_some()).count() > voters / 2;
        }
        self.nodes().any(|node| group.may_lead(node))
    }

    /// A voter of all groups that can take over the files of a learner.
    fn heir(&self) -> Option<String> {
        if let Some(given) = self.nodes().find(|node| self.votes(*node)) {
            return self.paths.get(given).cloned();
        }
        let memberships = self.used_groups().filter_map(|group| group.membership.as_ref());
        let common = memberships.flat_map(Membership::voter_sets).reduce(|all, set| &all & &set)?;
        Some(format!("member {}", common.first()?))
    }

    /// `old_leaders` would resume instead of voting.
    pub(crate) fn restart(
        &self,
        stated: Option<usize>,
        blank: usize,
        old_leaders: &[String],
    ) -> Result<Restart, NoRestart> {
        let first_group = self.used_groups().next().ok_or(NoRestart::NoEntries)?;
        let voters = self.voter_count(stated, blank)?;
        let is_count_assumed = stated.is_none() && !self.has_known_members();
        if self.used_groups().all(|group| self.can_elect(group, voters)) {
            if is_count_assumed {
                return Err(NoRestart::UnknownVoters);
            }
            if self.used_groups().any(may_be_too_few) {
                return Err(NoRestart::UnknownIds);
            }
            return Err(NoRestart::CanElect);
        }
        if self.has_other_groups {
            return Err(NoRestart::OtherGroups);
        }
        let mut nodes = Vec::from_iter(self.nodes());
        nodes.sort_by_key(|node| {
            (self.lags(*node), !self.votes(*node), Reverse(first_group.recency(*node)))
        });
        let keep = *nodes.first().ok_or(NoRestart::NoEntries)?;
        let has_one_quorum = self.has_one_quorum();
        // In a bare majority, nobody is elected without the vote of the most recent log.
        let is_order_safe =
            has_one_quorum && self.votes(keep) && !self.groups.iter().any(Cluster::needs_ids);
        let (mut staying, emptied): (Vec<usize>, Vec<usize>) = nodes.iter().partition(|node| {
            let is_harmless =
                |path: &String| self.knows_members(path) && !old_leaders.contains(path);
            !self.lags(**node) || is_order_safe && self.paths.get(**node).is_some_and(is_harmless)
        });
        let quorum = if has_one_quorum { voters / 2 + 1 } else { voters };
        staying.retain(|node| self.votes(*node));
        staying.truncate(quorum);
        let is_kept = |group: &Cluster| staying.iter().any(|node| self.is_newest(group, *node));
        if self.lags(keep) && !self.used_groups().all(is_kept) {
            return Err(NoRestart::NoCommonPlan);
        }
        let heir =
            if self.votes(keep) { None } else { Some(self.heir().ok_or(NoRestart::NoCommonPlan)?) };
        let given_voters = self.nodes().filter(|node| self.votes(*node)).count();
        let given_learners = self.paths.len() - given_voters;
        let has_more_learners =
            |members: &Membership| members.servers.len() > members.voter_count() + given_learners;
        let mut assumption = self.assumption();
        if is_count_assumed && let Some(text) = &mut assumption {
            *text += &format!(
                ". If the cluster has more than these {voters} voters, pass their number to `recover` with --voters"
            );
        }
        Ok(Restart {
            keep: self.names(&[keep]).concat(),
            end: first_group.recency(keep).unwrap_or_default(),
            heir,
            staying: self.names(&staying),
            emptied: self.names(&emptied),
            given_voters,
            voters,
            quorum,
            may_have_other_learners: self
                .used_groups()
                .any(|group| group.membership.as_ref().is_none_or(has_more_learners)),
            assumption,
        })
    }
}

impl Comparison {
    /// Whether it is unknown which nodes of an application are voters.
    pub(crate) fn needs_ids(&self) -> bool {
        self.application.iter().flat_map(|cluster| &cluster.groups).any(Cluster::needs_ids)
    }

    /// Why the nodes of an application get no recovery, if the cluster has this many `voters`.
    #[doc(hidden)]
    pub fn why_no_restart(&self, voters: Option<usize>) -> Option<NoRestart> {
        if self.is_sharded() || !self.obstacles.is_empty() || self.serious_conflict().is_some() {
            return None;
        }
        let unread = self.missed().count();
        self.application.as_ref()?.restart(voters, unread, &self.old_leaders).err()
    }
}
