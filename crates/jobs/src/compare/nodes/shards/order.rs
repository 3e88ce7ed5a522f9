//! Searches for an order of starts in which no group can elect a replica that lacks acknowledged entries.
//!
//! Some nodes start together, and the others follow one by one. After each start, the operator waits for the
//! elections that have become possible. A group is *settled* once an up-to-date replica runs with a majority,
//! because that replica then passes its entries on. Until then, no outdated replica may be able to win.

use std::collections::{BTreeSet, VecDeque};

use super::ids::Ids;
use super::{Replica, Resumes, Role, Shard, Shards, VoterSets};
use crate::compare::nodes::empty_voters::{ONE_AT_A_TIME, WAIT_FOR_GROUPS};

/// The search gives up after this many sets of running nodes. That covers every order of ten nodes.
const STATES_MAX: usize = 2_048;

/// The fewest voters with which a group survives a failure.
const USUAL_VOTERS: usize = 3;

/// For an order that is safe only with the ids.
pub(super) const CHECK_IDS: &str = "check that each node has the same id in all its groups, and that its name or \
    its file `node-id` shows that id. Otherwise this order is not safe: keep the nodes stopped";

/// What an order must protect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// The most recent log of each group, because any node may be an old copy.
    NewestLogs,
    /// The entries that may have been acknowledged, as far as the files show.
    AcknowledgedEntries,
    /// The same, while the voters that are missing return empty.
    Recovery,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Node(usize),
    /// The lost nodes, one at a time.
    EmptyNodes,
}

pub(super) struct StartOrder {
    pub first: Vec<usize>,
    pub later: Vec<Start>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Running {
    nodes: BTreeSet<usize>,
    has_empty_nodes: bool,
}

/// The groups of these elections, each once and in order.
pub(super) fn names<'e>(elections: impl Iterator<Item = &'e Election<'e>>) -> Vec<String> {
    let groups = BTreeSet::from_iter(elections.map(|election| &election.shard.id));
    groups.into_iter().map(super::name_of).collect()
}

/// The elections of one group.
pub(super) struct Election<'s> {
    pub shard: &'s Shard,
    voters: VoterSets,
    /// Those on the nodes that take part in the order.
    replicas: Vec<&'s Replica>,
    up_to_date: Vec<&'s Replica>,
    outdated: Vec<&'s Replica>,
    /// The nodes that may lead without an election, although they lack entries.
    resuming: Vec<usize>,
    /// The number of voters that are not certainly among the `replicas`.
    missing: usize,
    /// The nodes without an id, of which any may be such a voter that has lost its log.
    bystanders: Vec<usize>,
}

impl<'s> Election<'s> {
    /// `assumed_voters` is their number if no log records them.
    pub(super) fn of(
        shards: &Shards,
        shard: &'s Shard,
        goal: Goal,
        assumed_voters: Option<usize>,
    ) -> Election<'s> {
        let nodes = shards.starting_nodes(goal);
        let replicas =
            Vec::from_iter(shard.replicas.iter().filter(|one| nodes.contains(&one.node)));
        let certain = replicas.iter().filter(|replica| replica.role == Role::Voter).count();
        let unrecorded = match goal {
            Goal::Recovery => assumed_voters.unwrap_or(0).max(certain),
            // Further replicas may be learners. If they vote after all, the leader is only elected later.
            _ => certain.min(USUAL_VOTERS),
        };
        let count = shard.voter_count().unwrap_or(unrecorded);
        let mut voters = shard.voters.clone();
        if voters.is_empty() {
            voters.push((0..count).map(|number| number.to_string()).collect());
        }
        let missing = count.saturating_sub(certain);
        let majority = voters.iter().map(|set| set.len() / 2 + 1).max().unwrap_or(1);

        // If the members are unknown, every voter may be among the lost nodes.
        let counts_acknowledgers = match goal {
            Goal::NewestLogs => false,
            Goal::AcknowledgedEntries => true,
            Goal::Recovery => !shard.voters.is_empty(),
        };
        let is_up_to_date = |replica: &&Replica| {
            let may_have_had_more = |other: &&&Replica| {
                let is_restored = shards.nodes.get(other.node).is_some_and(|node| node.is_restored);
                other.role == Role::Voter
                    && (other.end > replica.end || other.end.is_none() || is_restored)
            };
            let acknowledgers = replicas.iter().filter(may_have_had_more).count() + missing;
            replica.end == shard.newest()
                || (counts_acknowledgers && replica.has_commits && acknowledgers < majority)
        };
        let copies = replicas.iter().copied().filter(|replica| replica.end.is_some());
        let (up_to_date, outdated) = copies.partition(is_up_to_date);
        let may_resume = |replica: &&&Replica| {
            replica.resumes == Resumes::Likely
                || (replica.resumes == Resumes::Possibly && goal == Goal::NewestLogs)
        };
        let resuming = replicas.iter().filter(may_resume).map(|replica| replica.node).collect();
        let mut bystanders = Vec::new();
        if goal != Goal::Recovery && missing > 0 {
            bystanders.extend(nodes.iter().copied().filter(|node| {
                let has_id = shards.nodes.get(*node).is_some_and(|node| node.has_id);
                let may_be_any_member = shard.ignores_ids || !has_id;
                may_be_any_member && replicas.iter().all(|replica| replica.node != *node)
            }));
        }
        Election { shard, voters, replicas, up_to_date, outdated, resuming, missing, bystanders }
    }

    /// If the voters are unknown, `self.voters` has made-up ids, so no real id counts.
    fn id_of<'r>(&self, replica: &'r Replica) -> Option<&'r String> {
        if self.shard.voters.is_empty() { None } else { replica.id.as_ref() }
    }

    /// Whether the voters that `is_counted` selects are certainly a majority, together with `others`.
    fn is_majority(&self, is_counted: impl Fn(&Replica) -> bool, others: usize) -> bool {
        let counted = self.replicas.iter().filter(|one| one.role == Role::Voter && is_counted(one));
        let ids = Vec::from_iter(counted.map(|replica| self.id_of(replica)));
        let nameless = ids.iter().filter(|id| id.is_none()).count() + others;
        self.voters.iter().all(|set| {
            let named = ids.iter().flatten().filter(|id| set.contains(**id)).count();
            // In joint consensus, a voter without an id may belong only to the other set.
            let outside = self.voters.iter().flatten().filter(|id| !set.contains(*id));
            let outside = outside.filter(|id| !ids.contains(&Some(*id))).count();
            named + nameless.saturating_sub(outside) > set.len() / 2
        })
    }

    /// Whether a majority of the voters has an intact copy.
    pub(super) fn has_quorum(&self) -> bool {
        self.is_majority(|replica| replica.end.is_some() && !replica.is_damaged, 0)
    }

    /// The number of voters for which no node was given.
    pub(super) fn lost_voters(&self) -> usize {
        let doubtful = self.replicas.iter().filter(|replica| replica.role == Role::Doubtful);
        self.missing.saturating_sub(doubtful.count())
    }

    fn is_settled(&self, nodes: &BTreeSet<usize>, empty_voters: usize) -> bool {
        let is_running = |replica: &Replica| nodes.contains(&replica.node);
        // If no bystander is a voter, an outdated replica cannot get their votes either.
        let run_all_bystanders = self.bystanders.iter().all(|node| nodes.contains(node));
        let hidden = if run_all_bystanders { self.missing.min(self.bystanders.len()) } else { 0 };
        // No empty node takes the place of a voter that has yet to start.
        let is_waiting =
            |replica: &&&Replica| replica.role == Role::Doubtful && !is_running(replica);
        let waiting = self.replicas.iter().filter(is_waiting).count();
        let empty_voters = empty_voters.min(self.missing.saturating_sub(waiting));
        self.up_to_date.iter().any(|replica| replica.may_vote() && is_running(replica))
            && self.is_majority(is_running, empty_voters + hidden)
    }

    fn may_lose_entries(&self, nodes: &BTreeSet<usize>, empty_voters: usize) -> bool {
        let mut candidates = self.outdated.iter().filter(|replica| nodes.contains(&replica.node));
        self.resuming.iter().any(|node| nodes.contains(node))
            || candidates.any(|candidate| self.may_win(candidate, nodes, empty_voters))
    }

    /// A candidate counts votes by its own members, which may be outdated too.
    fn may_win(&self, candidate: &Replica, nodes: &BTreeSet<usize>, empty_voters: usize) -> bool {
        if candidate.own_voters.is_empty() && !candidate.may_vote() {
            return self.may_win_as_former_voter(candidate, nodes, empty_voters);
        }
        let is_known = !candidate.own_voters.is_empty() && !self.shard.voters.is_empty();
        let sets = if is_known { &candidate.own_voters } else { &self.voters };
        if self.id_of(candidate).is_some_and(|id| sets.iter().all(|set| !set.contains(id))) {
            return false;
        }
        let hidden = self.bystanders.iter().filter(|node| nodes.contains(node)).count();
        let is_given = |id: &String| self.replicas.iter().any(|one| self.id_of(one) == Some(id));
        sets.iter().all(|set| {
            let grants_vote = |voter: &&&Replica| {
                let may_be_asked = match self.id_of(voter) {
                    Some(id) => set.contains(id),
                    None => voter.role != Role::Removed || candidate.role == Role::Removed,
                };
                may_be_asked && nodes.contains(&voter.node) && voter.end <= candidate.end
            };
            let absent = Vec::from_iter(set.iter().filter(|id| !is_given(id)));
            let mut empty_votes = empty_voters + hidden.min(self.missing);
            // Its former members may be among the lost nodes, and may start before the current ones.
            if empty_voters > 0 {
                let is_former = |id: &&&String| self.voters.iter().all(|now| !now.contains(**id));
                let may_be_former = candidate.id.is_none() && candidate.role != Role::Voter;
                let former = absent.iter().filter(is_former).count();
                empty_votes += former.saturating_sub(usize::from(may_be_former));
            }
            let votes = self.replicas.iter().filter(grants_vote).count();
            votes + empty_votes.min(absent.len()) > set.len() / 2
        })
    }

    /// For a candidate that no longer votes, and whose own members are unknown. It may not know that, and any
    /// replica or empty node may be one of its voters.
    fn may_win_as_former_voter(
        &self,
        candidate: &Replica,
        nodes: &BTreeSet<usize>,
        empty_voters: usize,
    ) -> bool {
        let running = self.replicas.iter().filter(|replica| nodes.contains(&replica.node));
        let votes = running.filter(|voter| voter.end <= candidate.end).count();
        // An empty node may be one of its voters without being a current one.
        empty_voters > 0 || self.voters.iter().all(|set| votes > set.len() / 2)
    }

    /// Whether the most recent log may be only on replicas that cannot lead, while the empty nodes would elect
    /// an outdated one. No order helps then, and only the roles of the replicas can rule it out.
    pub(super) fn needs_roles(&self) -> bool {
        if self.outdated.is_empty() {
            return false;
        }
        if self.shard.voters.is_empty() {
            return true;
        }
        let is_known_voter = |replica: &&Replica| replica.id.is_some() && replica.may_vote();
        let nameless = self.up_to_date.iter().filter(|replica| replica.id.is_none()).count();
        let may_all_be_learners = nameless > 0 && nameless <= self.shard.learners;
        may_all_be_learners && !self.up_to_date.iter().any(is_known_voter) && !self.has_quorum()
    }

    /// Whether the step from `before` to `after` loses nothing.
    fn allows(&self, before: &Running, after: &Running) -> bool {
        let is_safe = |empty_before: usize, empty_after: usize| {
            self.is_settled(&before.nodes, empty_before)
                || !self.may_lose_entries(&after.nodes, empty_after)
        };
        if before.has_empty_nodes {
            return is_safe(self.missing, self.missing);
        }
        if after.has_empty_nodes {
            return (1..=self.missing).all(|count| is_safe(count - 1, count));
        }
        is_safe(0, 0)
    }

    /// Whether it gets an up-to-date leader once all `nodes` and the empty voters run.
    pub(super) fn can_recover(&self, nodes: &BTreeSet<usize>) -> bool {
        self.is_settled(nodes, self.missing)
    }

    /// Whether entries may be lost if all `nodes` start together, and the empty nodes follow.
    pub(super) fn needs_order(&self, nodes: &BTreeSet<usize>, goal: Goal) -> bool {
        let before = Running { nodes: nodes.clone(), has_empty_nodes: false };
        let after = Running { nodes: nodes.clone(), has_empty_nodes: true };
        self.may_lose_entries(nodes, 0) || (goal == Goal::Recovery && !self.allows(&before, &after))
    }
}

impl Shards {
    /// In a recovery, a node without data starts as one of the empty nodes.
    pub(super) fn starting_nodes(&self, goal: Goal) -> BTreeSet<usize> {
        let nodes = self.nodes.iter().enumerate();
        let starting = nodes.filter(|(_, node)| node.has_data || goal != Goal::Recovery);
        starting.map(|(position, _)| position).collect()
    }

    /// If the ids are doubted, a group has one election with them and one without.
    pub(super) fn elections(
        &self,
        goal: Goal,
        ids: Ids,
        assumed_voters: Option<usize>,
    ) -> Vec<Election<'_>> {
        let mut used = Vec::from_iter(&self.groups);
        if ids == Ids::Doubted {
            used.extend(&self.groups_without_ids);
        }
        used.retain(|shard| shard.newest().is_some());
        used.into_iter().map(|shard| Election::of(self, shard, goal, assumed_voters)).collect()
    }

    /// The safe order in which the most nodes start first. The search takes nodes off the end of the order,
    /// until the remaining ones can start together.
    pub(super) fn start_order(&self, elections: &[Election<'_>], goal: Goal) -> Option<StartOrder> {
        let at_risk = Vec::from_iter(
            elections
                .iter()
                .filter(|group| !group.outdated.is_empty() || !group.resuming.is_empty()),
        );
        let all =
            Running { nodes: self.starting_nodes(goal), has_empty_nodes: goal == Goal::Recovery };
        let mut seen = BTreeSet::new();
        let mut queue = VecDeque::from([(all, Vec::new())]);
        while let Some((running, later)) = queue.pop_front() {
            let may_start_together = !running.has_empty_nodes
                && !at_risk.iter().any(|group| group.may_lose_entries(&running.nodes, 0));
            if may_start_together {
                return Some(StartOrder { first: running.nodes.into_iter().collect(), later });
            }
            let empty_nodes = running.has_empty_nodes.then_some(Start::EmptyNodes);
            for last in
                empty_nodes.into_iter().chain(running.nodes.iter().copied().map(Start::Node))
            {
                let mut before = running.clone();
                if let Start::Node(node) = last {
                    before.nodes.remove(&node);
                } else {
                    before.has_empty_nodes = false;
                }
                if before.nodes.is_empty() || seen.len() >= STATES_MAX || seen.contains(&before) {
                    continue;
                }
                if at_risk.iter().all(|group| group.allows(&before, &running)) {
                    seen.insert(before.clone());
                    queue.push_back((before, [&[last], later.as_slice()].concat()));
                }
            }
        }
        None
    }

    /// The sentences for `order`. `empty_nodes` describes the lost nodes.
    pub(super) fn steps_of(&self, order: &StartOrder, empty_nodes: &str) -> Vec<String> {
        let first = super::listed(&self.paths(order.first.iter().copied()));
        let mut steps = vec![format!("start only {first}, and {WAIT_FOR_GROUPS}")];
        for start in &order.later {
            steps.push(match start {
                Start::Node(node) => format!(
                    "then start {}, and wait in the same way before you send it client requests",
                    self.paths([*node]).concat()
                ),
                Start::EmptyNodes => format!("then start {empty_nodes} {ONE_AT_A_TIME}"),
            });
        }
        steps
    }
}
