//! The verdict of a comparison, and what the operator should do next.
//!
//! [`Comparison::concern`] finds the most serious concern. It first looks for a serious conflict and for
//! the findings that have a concern of their own, and then uses [`Comparison::standing`].
//! [`Comparison::status`] maps that concern to the verdict.

use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Finding};
use schemars::JsonSchema;
use serde::Serialize;

use super::empty_voters::may_be_too_few;
use super::lost_commits::is_possible_loss;
use super::procedures::has_remedy;
use super::{Comparison, Conflict, GroupVerdict, NodeView, START_IN_ORDER, Standing};
use crate::compare::addresses::Address;
use crate::compare::recover::{OLD_SUMMARY, Refusal, lone_copy, renamed_voter};

/// The verdict on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ClusterStatus {
    /// The nodes agree.
    Ok,
    /// A node needs attention.
    Warning,
    /// The nodes may be too few to elect a leader.
    NoQuorum,
    /// A node could not be compared.
    Incomplete,
    /// Starting the nodes as they are can lose acknowledged writes.
    AtRisk,
    /// The nodes differ in a way that Raft cannot resolve.
    Diverged,
    /// A node has an error.
    Damaged,
}

/// What decides the verdict. `Comparison::concern` has the order of precedence.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub enum Concern<'c> {
    Conflict(&'c Conflict),
    SeparateQuorums,
    ResumingLeader,
    LostCommit,
    DifferentData,
    Damage,
    NodesLeftOut,
    /// See [`Comparison::old_summaries`].
    OldSummaries,
    TooFewVoters,
    DoubtfulNodes,
    /// A majority lacks entries that an old copy among them may have acknowledged.
    PossibleLoss,
}

#[doc(hidden)]
impl Comparison {
    /// `None` if nothing is wrong.
    pub fn concern(&self) -> Option<Concern<'_>> {
        if let Some(conflict) = self.serious_conflict() {
            return Some(Concern::Conflict(conflict));
        }
        if self.separate_quorums().is_some() {
            return Some(Concern::SeparateQuorums);
        }
        if self.resuming_leader().is_some() {
            return Some(Concern::ResumingLeader);
        }
        if self.lost_commit().is_some() {
            return Some(Concern::LostCommit);
        }
        let findings = &self.outcome.findings;
        if findings.with_code(Code::STATES_DIFFER) > 0 {
            return Some(Concern::DifferentData);
        }
        let are_all_compared = self.missed().next().is_none();
        match self.standing() {
            Standing::Damaged => Some(Concern::Damage),
            Standing::Partial => Some(Concern::NodesLeftOut),
            Standing::Doubtful if !self.old_summaries.is_empty() => Some(Concern::OldSummaries),
            Standing::Doubtful if self.lacks_majority() && are_all_compared => {
                Some(Concern::TooFewVoters)
            }
            Standing::Doubtful if findings.iter().any(is_possible_loss) => {
                Some(Concern::PossibleLoss)
            }
            Standing::Doubtful => Some(Concern::DoubtfulNodes),
            Standing::Sound => None,
        }
    }

    pub fn status(&self) -> ClusterStatus {
        match self.concern() {
            Some(Concern::Conflict(_) | Concern::DifferentData) => ClusterStatus::Diverged,
            Some(Concern::SeparateQuorums | Concern::ResumingLeader | Concern::LostCommit) => {
                ClusterStatus::AtRisk
            }
            Some(Concern::Damage) => ClusterStatus::Damaged,
            Some(Concern::NodesLeftOut) => ClusterStatus::Incomplete,
            Some(Concern::TooFewVoters) => ClusterStatus::NoQuorum,
            Some(Concern::DoubtfulNodes | Concern::PossibleLoss | Concern::OldSummaries) => {
                ClusterStatus::Warning
            }
            None => ClusterStatus::Ok,
        }
    }

    /// Whether the nodes can elect a leader in every group. `None` if their files do not show that.
    pub fn can_elect(&self) -> Option<bool> {
        let cluster = &self.outcome.cluster;
        let mut compared = cluster.nodes.iter().filter(|node| node.left_out.is_none());
        let is_known = compared.clone().all(|node| node.may_lead.is_some())
            && compared.any(|node| node.last_index.is_some());
        is_known.then(|| self.groups_without_leader().is_empty())
    }

    /// Why no leader can be promised, even if the nodes could elect one among themselves.
    pub fn doubt_about_voters(&self) -> Option<&'static str> {
        if self.outcome.cluster.groups.iter().any(|group| group.voters.is_none()) {
            return Some("the voters are unknown");
        }
        let groups = &self.application.as_ref()?.groups;
        groups.iter().any(may_be_too_few).then_some("it is unknown which nodes vote")
    }

    /// Whether the nodes are those of an application on openraft or raft-rs.
    pub fn is_of_application(&self) -> bool {
        self.application.is_some()
    }

    fn separate_quorums(&self) -> Option<&Finding> {
        self.outcome.findings.iter().find(|finding| finding.code == Code::SEPARATE_QUORUMS)
    }

    /// Refuses nodes that may have two histories, although their entries show no conflict.
    pub(crate) fn refuse_doubtful_history(&self) -> Result<(), Refusal> {
        if !self.old_summaries.is_empty() {
            return Err(Refusal::doubtful(&self.old_summaries.join(", "), OLD_SUMMARY));
        }
        let Some(finding) = self.separate_quorums() else { return Ok(()) };
        let mut paths = Vec::new();
        for node in &self.outcome.cluster.nodes {
            if !paths.contains(&node.path.as_str()) {
                paths.push(node.path.as_str());
            }
        }
        let mut why = finding.facts.to_string();
        if let Some(group) = finding.group.as_ref().and_then(|group| group.name()) {
            why = format!("in group {group}, {why}");
        }
        Err(Refusal::Doubtful { path: paths.join(", "), why })
    }

    /// How to start a cluster that is at risk.
    pub fn safe_start(&self) -> Option<&Advice> {
        self.separate_quorums().or(self.lost_commit()).or(self.resuming_leader())?.advice.as_ref()
    }

    /// The order of starts that saves entries of which no file says whether they were committed, or
    /// that holds back a node which may be an old leader.
    pub fn cautious_start(&self) -> Option<&Advice> {
        let mut cautions = self.outcome.findings.iter().filter(|finding| !finding.is_error());
        cautions.find(|finding| has_remedy(finding, START_IN_ORDER))?.advice.as_ref()
    }

    /// Whether `recover` is the next step if the missing voters are permanently lost.
    pub fn suggests_recovery(&self) -> bool {
        if !self.lacks_majority() || self.refuse_doubtful_history().is_err() {
            return false;
        }
        if self.is_sharded() {
            return self.obstacles.is_empty();
        }
        (self.is_recovered_by_steps || self.is_of_application())
            && !matches!(self.node_to_keep(), Err(Refusal::DoesNotStart { .. } | Refusal::NoLog))
    }

    /// Whether a recovery must be told the id of the node to keep. It does not trust an id that comes
    /// from the name of a directory.
    pub fn recovery_needs_member(&self) -> bool {
        !self.is_of_application()
            && self.node_to_keep().is_ok_and(|(verdict, node)| {
                let is_guess = !node.is_etcds
                    && verdict.servers > 1
                    && self.without_id_file.contains(&node.path);
                node.member.is_none() || is_guess
            })
    }

    /// The node from which a recovery starts, given the id and the addresses that the operator has stated.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn survivor(
        &self,
        member: Option<&str>,
        addresses: &[Address],
    ) -> Result<(&GroupVerdict, &NodeView), Refusal> {
        if !addresses.is_empty() {
            let (verdict, best) = self.node_to_move()?;
            return match self.way_to_new_address.clone() {
                Some(why) => Err(Refusal::Doubtful { path: best.path.clone(), why }),
                None => Ok((verdict, best)),
            };
        }
        let cluster = &self.outcome.cluster;
        // A `peers.json` makes the server read entries that a normal start may not need.
        let renamed = match member {
            Some(id) if self.obstacles.is_empty() => renamed_voter(cluster, id),
            _ => None,
        };
        let alone = renamed.or_else(|| lone_copy(cluster, &self.outcome.findings));
        alone.map_or_else(|| self.node_to_keep(), Ok)
    }
}
