//! Plans how the groups of an application get leaders again while every surviving node keeps its data.
//!
//! The lost nodes return empty, and vote. The first of these reasons refuses the plan:
//!
//! 1. A node cannot start, is a backup or a live copy, or is left out. A directory without a log and a superseded
//!    backup do not count.
//! 2. The nodes have groups that were not compared.
//! 3. The number of voters is unknown. If reason 5 applies too, that one is reported.
//! 4. Nothing is lost, so no recovery is needed.
//! 5. Only the roles of some replicas could show that the plan is safe, and they are unknown.
//! 6. In some group, no voter has an up-to-date log.
//! 7. No start order is safe for all groups.
//!
//! An order that is safe whatever the ids of the nodes are is preferred. Otherwise the operator must check the ids.

use super::ids::Ids;
use super::order::{CHECK_IDS, Election, Goal, Start, StartOrder, names};
use super::{Role, Shard, Shards, listed, listed_groups, name_of};
use crate::compare::nodes::empty_voters::REPLACE_LOST_NODES;
use crate::compare::nodes::{Comparison, NoRestart};

/// A node that was restored lacks the groups that were created since.
const CREATE_REPLICAS: &str = "make sure that a node without a replica of a group creates an empty one that votes when the group contacts it";

/// No leader contacts a removed replica, and a lagging one may campaign before its leader reaches it.
const STOP_EMPTY_VOTES: &str = "before the next step, keep the running nodes from creating empty replicas for vote \
    requests. If the application cannot do that, have it delete every replica on the stopped nodes whose group \
    has a leader by now. Otherwise empty replicas of its former voters could elect it, and writes would be lost";

/// A recovery that empties no survivor.
#[derive(Debug)]
#[non_exhaustive]
pub struct ShardedRecovery {
    /// The nodes that have data.
    pub survivors: Vec<String>,
    /// The survivors that start first.
    pub first: Vec<String>,
    /// The given nodes that have no data.
    pub empty: Vec<String>,
    /// The most voters that any group lacks.
    pub missing_voters: usize,
    /// The groups that have a copy, but not on a majority of their voters.
    pub without_quorum: Vec<String>,
    /// The groups of which only empty replicas are left.
    pub without_copy: Vec<String>,
    /// The groups whose members are unknown. They may have lost their quorum even if enough replicas are left.
    pub without_members: Vec<String>,
    /// What the operator does, in sentences.
    pub steps: Vec<String>,
}

impl Shards {
    pub(super) fn without_copy(&self) -> Vec<String> {
        let groups = self.groups.iter().filter(|group| !group.has_intact_copy());
        groups.map(|group| &group.id).chain(&self.absent_groups).map(name_of).collect()
    }

    /// The number of voters of a group whose logs do not record them.
    fn assumed_voters(&self, stated: Option<usize>) -> Option<usize> {
        stated.or_else(|| self.groups.iter().filter_map(Shard::voter_count).max())
    }

    fn without_quorum(&self, stated: Option<usize>) -> Vec<String> {
        let elections =
            self.elections(Goal::Recovery, self.ids_for_recovery(), self.assumed_voters(stated));
        names(elections.iter().filter(|group| group.shard.has_intact_copy() && !group.has_quorum()))
    }

    /// The sentences that end a refusal.
    fn losses(&self, stated: Option<usize>) -> String {
        let mut text = String::new();
        let without_quorum = self.without_quorum(stated);
        if !without_quorum.is_empty() {
            text += &format!(". Without a quorum: {}", listed_groups(&without_quorum));
        }
        let without_copy = self.without_copy();
        if !without_copy.is_empty() {
            text += &format!(". Without an intact copy: {}", listed_groups(&without_copy));
        }
        text
    }

    /// Checks reasons 2 to 7, and returns the plan. `stated` is the number of voters that the operator has stated,
    /// and `blank` are the directories without a log. `idle` are the intact nodes without groups, which start with
    /// the empty nodes.
    fn recovery(
        &self,
        stated: Option<usize>,
        blank: &[String],
        idle: &[&str],
    ) -> Result<ShardedRecovery, NoRestart> {
        let goal = Goal::Recovery;
        if self.has_other_groups {
            return Err(NoRestart::OtherGroups);
        }
        let assumed_voters = self.assumed_voters(stated);
        let elections = self.elections(goal, Ids::Trusted, assumed_voters);
        let without_roles = names(elections.iter().filter(|group| group.needs_roles()));
        let unknown_roles = NoRestart::UnknownRoles { groups: listed_groups(&without_roles) };
        let Some(assumed_voters) = assumed_voters else {
            // A members file gives the number too, so ask only for that file if the roles are needed.
            return Err(if without_roles.is_empty() {
                NoRestart::UnknownVoters
            } else {
                unknown_roles
            });
        };
        let survivors = self.starting_nodes(goal);
        let mut empty = self.paths((0..self.nodes.len()).filter(|node| !survivors.contains(node)));
        empty.extend_from_slice(blank);
        let without_quorum = self.without_quorum(stated);
        let without_copy = self.without_copy();
        let lacks_nothing = |group: &Election<'_>| {
            group.has_quorum() && (group.shard.is_forming || group.lost_voters() == 0)
        };
        if empty.is_empty() && without_copy.is_empty() && elections.iter().all(lacks_nothing) {
            return Err(NoRestart::CanElect);
        }

        if !without_roles.is_empty() {
            return Err(unknown_roles);
        }
        empty.extend(idle.iter().map(|path| (*path).to_owned()));
        empty.sort();
        empty.dedup();
        let stuck = names(elections.iter().filter(|group| !group.can_recover(&survivors)));
        if !stuck.is_empty() {
            let groups = listed_groups(&stuck);
            return Err(NoRestart::NoVoterWithData { groups, losses: self.losses(stated) });
        }
        let with_any_ids = self.elections(goal, Ids::Doubted, Some(assumed_voters));
        let order_for_any_ids = self.start_order(&with_any_ids, goal);
        let needs_ids = order_for_any_ids.is_none();
        let Some(order) = order_for_any_ids.or_else(|| self.start_order(&elections, goal)) else {
            let at_risk =
                names(elections.iter().filter(|group| group.needs_order(&survivors, goal)));
            let groups = listed_groups(&at_risk);
            return Err(NoRestart::NoSafeOrder { groups, losses: self.losses(stated) });
        };

        let planned = if needs_ids { &elections } else { &with_any_ids };
        // A member that has no log here is an empty replica by the ids, and may be a lost node without them.
        let missing_voters = planned.iter().map(Election::lost_voters).max().unwrap_or(0);
        let mut recovery = ShardedRecovery {
            survivors: self.paths(survivors),
            first: self.paths(order.first.clone()),
            empty,
            missing_voters,
            without_quorum,
            without_copy,
            without_members: names(elections.iter().filter(|group| group.shard.voters.is_empty())),
            steps: precautions(blank),
        };
        self.add_steps(&mut recovery, order, assumed_voters, needs_ids);
        Ok(recovery)
    }

    /// Adds the steps that follow the precautions. `needs_ids` says that the `order` is safe only if the ids of the
    /// nodes are right.
    fn add_steps(
        &self,
        recovery: &mut ShardedRecovery,
        mut order: StartOrder,
        assumed_voters: usize,
        needs_ids: bool,
    ) {
        let ShardedRecovery { empty, without_copy, steps, .. } = recovery;
        if !recovery.without_members.is_empty() {
            steps.push(format!(
                "these steps assume {assumed_voters} voters in each group whose members are unknown. They \
                 are safe whatever roles the replicas have, because the surviving logs of each such group \
                 are equal. A group with only learners left gets no leader: continue without waiting for \
                 that group"
            ));
        }
        steps.push("back up every remaining node before you start any of them".to_owned());
        if needs_ids {
            steps.push(CHECK_IDS.to_owned());
        }
        if recovery.missing_voters == 0 && empty.is_empty() {
            order.later.retain(|start| *start != Start::EmptyNodes);
        } else {
            steps.push(REPLACE_LOST_NODES.to_owned());
        }
        if !recovery.without_quorum.is_empty() && self.groups.iter().any(Shard::has_absent_member) {
            steps.push(CREATE_REPLICAS.to_owned());
        }
        let mut empty_nodes = "the empty nodes".to_owned();
        if !empty.is_empty() {
            empty_nodes += &format!(" ({}, and any that were not given)", empty.join(", "));
        }
        let mut starts = self.steps_of(&order, &empty_nodes);
        if let Some(position) = order.later.iter().position(|start| *start == Start::EmptyNodes) {
            // The first sentence is for `order.first`.
            let after_empty_nodes = position + 2;
            if after_empty_nodes < starts.len() {
                starts.insert(after_empty_nodes, STOP_EMPTY_VOTES.to_owned());
            }
            starts.splice(position + 1..position + 1, self.step_for_removed_replicas());
        }
        steps.extend(starts);
        if !without_copy.is_empty() {
            steps.push(format!(
                "restore the data of {} from a backup through the application, because no leader can supply it",
                listed_groups(without_copy)
            ));
        }
    }

    /// A removed replica does not know that it was removed, and empty nodes would vote for it.
    fn step_for_removed_replicas(&self) -> Option<String> {
        let with_removed = self.groups.iter().filter(|group| {
            group
                .replicas
                .iter()
                .any(|replica| matches!(replica.role, Role::Doubtful | Role::Removed))
        });
        let groups = Vec::from_iter(with_removed.map(|group| name_of(&group.id)));
        (!groups.is_empty()).then(|| {
            format!(
                "let the application delete any removed replicas of {} on the running nodes, because empty nodes \
                 would vote for them",
                listed_groups(&groups)
            )
        })
    }
}

/// The steps that make sure that no survivor is missing.
fn precautions(blank: &[String]) -> Vec<String> {
    let mut steps = vec![
        "if any other node still has its data, keep that data, and run this command again with that node too"
            .to_owned(),
    ];
    if !blank.is_empty() {
        steps.push(format!(
            "there is no log in {}. If a disk is not mounted, mount it and compare again",
            listed(blank)
        ));
    }
    steps
}

#[doc(hidden)]
impl Comparison {
    /// The groups that have a copy, but not on a majority of their voters.
    pub fn groups_without_quorum(&self, voters: Option<usize>) -> Vec<String> {
        self.shards.as_ref().map(|shards| shards.without_quorum(voters)).unwrap_or_default()
    }

    /// Whether the plan that keeps one node does not exist, or would empty a survivor.
    fn needs_all_survivors(&self, voters: Option<usize>, blank: usize) -> bool {
        let (Some(application), Some(shards)) = (&self.application, &self.shards) else {
            return false;
        };
        if !self.obstacles.is_empty() {
            return false;
        }
        match application.restart(voters, blank, &self.old_leaders) {
            Ok(restart) => shards
                .nodes
                .iter()
                .any(|node| node.has_data && restart.emptied.contains(&node.path)),
            Err(_) => self.why_no_restart(voters) == Some(NoRestart::NoCommonPlan),
        }
    }

    /// `None` if one node stands for all groups. `voters` is their number in each group, if the operator has
    /// stated it, and `blank` are the given directories without a log.
    pub fn sharded_recovery(
        &self,
        voters: Option<usize>,
        blank: &[String],
    ) -> Option<Result<ShardedRecovery, NoRestart>> {
        let shards = self.shards.as_ref()?;
        if self.serious_conflict().is_some() || self.refuse_doubtful_history().is_err() {
            return None;
        }
        if !shards.is_sharded && !self.needs_all_survivors(voters, blank.len()) {
            return None;
        }
        let mut unusable = Vec::from_iter(self.missed().map(|node| node.path.clone()));
        unusable.retain(|path| !blank.contains(path));
        unusable.extend(self.obstacles.keys().map(|(path, _)| path.clone()));
        unusable
            .extend(shards.nodes.iter().filter(|node| node.is_copy).map(|node| node.path.clone()));
        unusable.sort();
        unusable.dedup();
        if !unusable.is_empty() {
            let nodes = listed(&unusable);
            return Some(Err(NoRestart::UnusableNodes { nodes, losses: shards.losses(voters) }));
        }
        Some(shards.recovery(voters, blank, &self.nodes_without_groups()))
    }
}
