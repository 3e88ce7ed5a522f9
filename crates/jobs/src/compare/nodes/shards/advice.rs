//! Replaces the remedies for single groups of a sharded cluster with steps that are safe for all groups.

use std::collections::BTreeSet;

use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Findings};
use raftlog_store::servers::questions::Objection;

use super::ids::Ids;
use super::order::{CHECK_IDS, Election, Goal, names};
use super::{KEEP_DAMAGED_NODE, Shards, listed, listed_groups, name_of};
use crate::compare::nodes::START_IN_ORDER;
use crate::compare::nodes::procedures::{DELETE_AHEAD, MEND_FIRST, has_remedy, mend_first};

/// A note names at most this many groups.
const GROUPS_NAMED_MAX: usize = 5;

/// Whether the remedy of `finding` concerns the order of the starts.
fn needs_order(finding: &Finding) -> bool {
    let codes = [Code::LOST_COMMIT, Code::RESUMING_LEADER, Code::UNCHECKED];
    codes.contains(&finding.code) && finding.remedy().is_some()
}

/// The first `names` of groups, and the number of the others.
fn first_of(mut names: Vec<String>) -> Vec<String> {
    if names.len() > GROUPS_NAMED_MAX {
        let more = names.split_off(GROUPS_NAMED_MAX).len();
        names.push(format!("{more} more"));
    }
    names
}

impl Shards {
    pub(in crate::compare::nodes) fn advise(&self, objections: &mut Vec<Objection>) {
        for Objection { finding, .. } in objections.iter_mut() {
            if finding.code == Code::SEPARATE_QUORUMS {
                *finding = finding.clone().with_remedy(delete_replicas());
            }
        }
        let has_lost_commit = objections.iter().any(|one| one.finding.code == Code::LOST_COMMIT);
        if has_lost_commit && let Some(remedy) = self.without_learners_ahead() {
            for Objection { finding, .. } in objections.iter_mut() {
                if needs_order(finding) {
                    *finding = finding.clone().with_remedy(remedy.clone());
                }
            }
            return;
        }
        // The operator has asked about one group.
        if self.groups.len() == 1 {
            return;
        }
        if !objections.iter().any(|objection| needs_order(&objection.finding)) {
            let Some(note) = self.note_on_order() else { return };
            objections.push(Objection::of(note.with_remedy(no_order())));
        }
        let findings = || objections.iter().map(|objection| &objection.finding);
        let repair = findings().find(|finding| has_remedy(finding, MEND_FIRST));
        let repair = repair.and_then(|finding| finding.remedy().cloned());
        let is_at_risk = findings().any(|finding| needs_order(finding) && finding.is_error());
        let mut remedy = repair.or_else(|| self.common_order());
        if remedy.is_none() && is_at_risk {
            remedy = Some(no_order());
        }
        for Objection { finding, .. } in objections {
            if needs_order(finding) {
                // Without a common order, the order for one group must not remain.
                finding.advice = None;
                *finding = finding.clone().with_remedy(remedy.clone());
            }
        }
    }

    /// For a risk that no group shows by itself, because it depends on ids or members that are unknown.
    fn note_on_order(&self) -> Option<Finding> {
        if self.nodes.iter().all(|node| node.is_copy) {
            return None;
        }
        let goal = Goal::AcknowledgedEntries;
        let nodes = self.starting_nodes(goal);
        let may_lose = |election: &&Election<'_>| {
            let mut copies = election.shard.replicas.iter().filter(|replica| replica.end.is_some());
            let has_unknown_voters = election.shard.voters.is_empty();
            election.needs_order(&nodes, goal)
                || (has_unknown_voters && copies.any(|replica| !replica.has_commits))
        };
        let elections = self.elections(goal, self.ids_for_start(), None);
        let names = first_of(names(elections.iter().filter(may_lose)));
        let found = format!(
            "raftlog cannot rule out that {} would elect a leader that lacks the latest entries, which is \
             possible only if a node was restored or emptied",
            listed_groups(&names)
        );
        (!names.is_empty()).then(|| Finding::note(Code::UNCHECKED, found))
    }

    /// For the groups whose voters are all given, and all lack an entry that another replica has as committed.
    /// No order helps, because that replica cannot lead.
    fn without_learners_ahead(&self) -> Option<Remedy> {
        let mut ahead = Vec::new();
        for group in &self.groups {
            let voters = Vec::from_iter(group.replicas.iter().filter(|replica| replica.may_vote()));
            let are_all_given = group.voter_count().is_some_and(|count| voters.len() >= count);
            if !are_all_given || voters.iter().any(|voter| voter.has_commits || voter.is_damaged) {
                continue;
            }
            let holders = group.replicas.iter().filter(|replica| replica.has_commits);
            for path in self.paths(holders.map(|replica| replica.node)) {
                ahead.push(format!("group {} on {path}", name_of(&group.id)));
            }
        }
        if ahead.is_empty() {
            return None;
        }
        let steps = Procedure::new(DELETE_AHEAD, Loss::LaterWrites)
            .say("keep all nodes stopped, and back them up: only replicas that do not vote have the latest entries")
            .say("if you have later backups of the voters, restore them, and compare again")
            .say(&format!(
                "otherwise give up the writes that exist only in the replica of {}: delete that replica \
                 with the application's own tools, and compare again",
                listed(&ahead)
            ));
        Some(steps.into())
    }

    /// What an order assumes about the groups whose committed entries most replicas lack.
    fn assumption(&self) -> Option<String> {
        let mut doubtful = Vec::new();
        for group in self.groups.iter().filter(|group| group.voters.is_empty()) {
            let holders = group.replicas.iter().filter(|replica| replica.has_commits).count();
            if holders * 2 <= group.replicas.len() {
                doubtful.push(name_of(&group.id));
            }
        }
        (!doubtful.is_empty()).then(|| {
            format!(
                "this order is safe only if a voter has the most recent log of {}. If the application has \
                 learners or moves replicas, first run this command again with --members-file, whose template \
                 `compare --members-template` prints",
                listed_groups(&first_of(doubtful))
            )
        })
    }

    /// `None` if no order is safe, or if a node cannot start.
    fn common_order(&self) -> Option<Remedy> {
        if !self.damaged_nodes().is_empty() {
            return None;
        }
        let order_with = |ids: Ids| {
            let mut goals = [Goal::NewestLogs, Goal::AcknowledgedEntries].into_iter();
            goals.find_map(|goal| self.start_order(&self.elections(goal, ids, None), goal))
        };
        let mut procedure = Procedure::new(START_IN_ORDER, Loss::Nothing);
        if let Some(assumption) = self.assumption() {
            procedure = procedure.say(&assumption);
        }
        let mut order = order_with(self.ids_for_start());
        if order.is_none() {
            order = order_with(Ids::Trusted);
            procedure = procedure.say(CHECK_IDS);
        }
        let order = order?;
        for step in self.steps_of(&order, "") {
            procedure = procedure.say(&step);
        }
        Some(procedure.into())
    }

    pub(super) fn damaged_nodes(&self) -> BTreeSet<usize> {
        let replicas = self.groups.iter().flat_map(|group| &group.replicas);
        replicas.filter(|replica| replica.is_damaged).map(|replica| replica.node).collect()
    }

    /// A damaged node must not rejoin empty if one of its groups has no quorum without it, or no copy as recent.
    /// Its damage may hide further groups.
    pub(in crate::compare::nodes) fn keep_needed_copies(&self, findings: &mut Findings) {
        findings.update(|finding| {
            if finding.is_error() && finding.file().is_some() {
                *finding = finding.clone().with_precaution(KEEP_DAMAGED_NODE);
            }
        });
        let damaged = self.damaged_nodes();
        if damaged.is_empty() {
            return;
        }
        let mut needed = BTreeSet::new();
        for election in self.elections(Goal::Recovery, self.ids_for_recovery(), None) {
            let replicas = &election.shard.replicas;
            let intact = Vec::from_iter(replicas.iter().filter(|one| !damaged.contains(&one.node)));
            let has_commits = intact.iter().any(|replica| replica.has_commits);
            let copies = intact.iter().filter(|one| one.may_vote() && one.end.is_some()).count();
            let voters = election.shard.voter_count().unwrap_or(replicas.len());
            if !has_commits || copies <= voters / 2 {
                needed.extend(
                    replicas.iter().map(|one| one.node).filter(|node| damaged.contains(node)),
                );
            }
        }
        if needed.is_empty() {
            return;
        }
        let repair = mend_first(&listed(&self.paths(needed)));
        findings.update(|finding| {
            if matches!(finding.remedy(), Some(Remedy::Rejoin(_))) {
                *finding = finding.clone().with_remedy(repair.clone());
            }
        });
    }
}

/// For replicas that could elect a leader of their own.
fn delete_replicas() -> Remedy {
    Procedure::new("start-without", Loss::OwnCopy)
        .say("keep all nodes stopped, and back them up")
        .say("do not empty a node, because it has other groups too")
        .say(
            "have the application delete only the reported replicas of the reported groups, which loses any \
             write that only these replicas have",
        )
        .say("then compare again")
        .into()
}

fn no_order() -> Remedy {
    Procedure::new("choose-side", Loss::LaterWrites)
        .say("keep all nodes stopped, and back them up: raftlog has found no start order that is safe for all groups")
        .say("if a node is damaged, repair it without emptying it, and compare again")
        .say("if the application can start its groups separately, compare each group with --group, and follow those steps")
        .say("otherwise restore backups that were taken while all nodes were stopped, which loses every later write")
        .into()
}
