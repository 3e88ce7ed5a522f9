//! Chooses the start order for a cluster in which an old leader must not resume.
//!
//! As for lost commits, the first nodes are a bare majority with the most recent log, so that no node wins
//! the election without the entries of that log.

use std::collections::BTreeSet;

use raftlog_model::remedy::{Loss, Procedure, Remedy};

use super::{Group, Suspect, paths, recency};
use crate::compare::nodes::lost_commits::bare_majority;
use crate::compare::nodes::{ComparedNode, START_IN_ORDER};

/// A resumed leader appends a client's write before it learns of the later term.
const START_THE_REST: &str =
    "then start the other nodes, and send them no client requests until they follow the new leader";

/// `None` if no node must wait, or if the nodes may be healthy and no order would be safe otherwise.
pub(super) fn start_order(nodes: &[ComparedNode<'_>], groups: &[Group<'_>]) -> Option<Remedy> {
    let waiting: Vec<&Suspect> = groups.iter().flat_map(Group::waiting).collect();
    let leader = &waiting.first()?.leader;
    let is_at_risk = groups.iter().any(Group::is_at_risk);
    let is_majority = |chosen: &[usize]| groups.iter().all(|group| group.is_majority(chosen));
    let (late, safe): (Vec<usize>, Vec<usize>) = voters_by_recency(nodes, groups)
        .into_iter()
        .partition(|node| waiting.iter().any(|suspect| suspect.node == *node));
    let mut started = Vec::new();
    for node in safe.iter().chain(&late) {
        if is_majority(&started) {
            break;
        }
        started.push(*node);
    }
    let started =
        bare_majority(started, |chosen| chosen.first() == safe.first() && is_majority(chosen));
    let safe_count = started.iter().filter(|node| safe.contains(node)).count();
    let (first, second) = started.split_at(safe_count);
    let names = |chosen: &[usize]| paths(nodes, chosen.iter().copied()).join(" and ");
    if first.is_empty() || !groups.iter().all(|group| group.keeps_commits(nodes, first)) {
        return is_at_risk.then(|| without_order(nodes, groups, &waiting));
    }
    if !is_majority(&started) {
        return is_at_risk.then(|| without_majority(&who_waits(nodes, &waiting)));
    }
    let hold = format!("keep {} stopped", who_waits(nodes, &waiting));
    let wait = "wait until they have a leader and a write succeeds";
    let is_one_member = waiting.iter().all(|suspect| suspect.leader.id == leader.id);
    let mut steps = Procedure::new(START_IN_ORDER, Loss::Nothing);
    if groups.iter().any(|group| group.has_old_copy) {
        steps = steps.say("before any node starts, make sure that you have a backup of each");
    }
    let mut suspects = groups.iter().flat_map(|group| &group.suspects);
    if suspects.any(|suspect| suspect.is_leader == Some(false)) {
        steps = steps.say(&format!(
            "check in the application's configuration which node is {leader}: if the names do not \
             show the ids, name each directory after its id, and compare again"
        ));
    }
    let steps = if is_majority(first) {
        steps.say(&hold).say(&format!("start only {}", names(first))).say(wait)
    } else if is_one_member && second.len() < late.len() {
        let start = format!(
            "start only {}, together with {} of the other voters, which must not be {leader}",
            names(first),
            second.len()
        );
        steps.say(&hold).say(&start).say(wait)
    } else if groups.iter().any(|group| group.can_elect_with_absent(nodes, first)) {
        steps
            .say(&format!("{hold}, and compare again with the voters that were not given"))
            .say(&format!("if there are no more voters, {}", raise_term(&names(first), &waiting)))
            .say(&depose(&names(second)))
    } else {
        steps
            .say(&format!(
                "{hold} at first, although the other nodes are too few to elect a leader"
            ))
            .say(&raise_term(&names(first), &waiting))
            .say(&depose(&names(second)))
    };
    if started.len() == nodes.len() {
        return Some(steps.into());
    }
    Some(steps.say(START_THE_REST).into())
}

/// A node that has begun an election refuses the entries of the old leader, which then steps down.
fn raise_term(first: &str, waiting: &[&Suspect]) -> String {
    let term = match waiting {
        [only] => format!("a term after {}", only.leader.term),
        _ => "a later term in every group".to_owned(),
    };
    format!(
        "keep all clients away, run {first} without the other nodes, and wait until each running node \
         either is the leader or has {term}, which `raftlog dump --state --live` shows"
    )
}

fn depose(second: &str) -> String {
    format!("then start {second}, and admit clients only when the running nodes agree on a leader")
}

fn who_waits(nodes: &[ComparedNode<'_>], waiting: &[&Suspect]) -> String {
    let describe = |suspect: &&Suspect| {
        let leader = &suspect.leader;
        if suspect.is_leader == Some(true) {
            return format!("{} ({leader})", paths(nodes, [suspect.node]).concat());
        }
        let alike = waiting.iter().filter(|other| other.leader == *leader);
        let alike = BTreeSet::from_iter(alike.map(|other| other.node));
        format!("{leader} (if it is {})", paths(nodes, alike).join(" or "))
    };
    Vec::from_iter(waiting.iter().map(describe).collect::<BTreeSet<_>>()).join(" and ")
}

fn without_majority(waiting: &str) -> Remedy {
    Procedure::new("start-without", Loss::Nothing)
        .say(&format!("keep {waiting} stopped until the other voters have elected a leader"))
        .say("too few of these nodes can vote, so compare again with all voters")
        .into()
}

/// For committed entries that are only on non-voters, or on nodes that must wait because of another group.
fn without_order(nodes: &[ComparedNode<'_>], groups: &[Group<'_>], waiting: &[&Suspect]) -> Remedy {
    let steps = Procedure::new("choose-side", Loss::LaterWrites)
        .say("keep all nodes stopped, and back them up: no start order of these nodes is safe");
    if groups.len() > 1 {
        return steps
            .say("if the application can start its groups separately, compare each group with --group, and follow those steps")
            .say("otherwise restore backups that were taken while all nodes were stopped, which loses every later write")
            .into();
    }
    let ahead = BTreeSet::from_iter(waiting.iter().map(|suspect| suspect.ahead));
    let ahead = paths(nodes, ahead).join(" and ");
    steps
        .say("if you have a later backup of a voter, restore it, and compare again")
        .say(&format!("otherwise give up the entries that only {ahead} has, and compare again without that node"))
        .say(&format!("{ahead} may then start only with an empty directory"))
        .into()
}

/// The nodes that can start and vote, beginning with the one that the fewest logs are ahead of.
fn voters_by_recency(nodes: &[ComparedNode<'_>], groups: &[Group<'_>]) -> Vec<usize> {
    let mut voters: Vec<usize> = (0..nodes.len()).collect();
    voters.retain(|node| groups.iter().any(|group| group.can_vote(nodes, *node)));
    voters.sort_by_cached_key(|node| {
        let logs_ahead = |group: &Group<'_>| {
            let own = recency(nodes, *node, &group.id);
            (0..nodes.len()).filter(|other| recency(nodes, *other, &group.id) > own).count()
        };
        groups.iter().map(logs_ahead).sum::<usize>()
    });
    voters
}

impl Group<'_> {
    fn member(&self, node: usize) -> Option<&str> {
        self.members.get(node)?.as_deref()
    }

    fn can_vote(&self, nodes: &[ComparedNode<'_>], node: usize) -> bool {
        let can_start =
            nodes.get(node).is_some_and(|node| node.content.obstacle(&self.id).is_none());
        let may_be_voter = match (&self.cluster.membership, self.member(node)) {
            (Some(members), Some(id)) => {
                members.voter_sets().iter().any(|voters| voters.contains(id))
            }
            _ => true,
        };
        can_start && may_be_voter && recency(nodes, node, &self.id).is_some()
    }

    /// Unlike the cluster's own count, this trusts the names of the nodes, as the finding does.
    fn is_majority(&self, chosen: &[usize]) -> bool {
        let ids: Option<BTreeSet<&str>> = chosen.iter().map(|node| self.member(*node)).collect();
        let (Some(members), Some(ids)) = (&self.cluster.membership, ids) else {
            return self.cluster.may_elect(|node| chosen.contains(&node));
        };
        members
            .voter_sets()
            .iter()
            .all(|voters| voters.intersection(&ids).count() > voters.len() / 2)
    }

    /// Whether voters that were not given may complete a majority.
    fn can_elect_with_absent(&self, nodes: &[ComparedNode<'_>], chosen: &[usize]) -> bool {
        let Some(voters) = self.cluster.voter_count() else { return true };
        voters > nodes.len() && self.cluster.can_be_majority(|node| chosen.contains(&node))
    }

    /// Whether one of the `chosen` nodes has every entry that an intact node records as committed.
    fn keeps_commits(&self, nodes: &[ComparedNode<'_>], chosen: &[usize]) -> bool {
        let intact = nodes.iter().filter(|node| node.content.obstacle(&self.id).is_none());
        let committed =
            intact.filter_map(|node| node.content.log(&self.id)?.committed_index()).max();
        let newest = chosen.iter().filter_map(|node| recency(nodes, *node, &self.id)).max();
        newest.map(|(_, index)| index) >= committed
    }
}
