//! The whole comparison of a cluster's nodes, and what follows from it.

use std::collections::BTreeMap;
use std::fmt;

use raftlog_model::event::Observer;
use raftlog_model::remedy::Wording;
use raftlog_model::{Code, Finding, GroupId, Severity};
use raftlog_vfs::Fs;

use super::empty_voters::ApplicationCluster;
use super::given_members::Template;
use super::shards::Shards;
use super::subject::{Compared, Entrant};
use super::twins::twins;
use super::{
    Conflict, GroupVerdict, JointGroups, LeftOutKind, NodeView, Outcome, Untold, UntoldKind,
    WhyNotKind, compare_nodes,
};
use crate::compare::Error;
use crate::compare::members_file::MembersFile;
use crate::compare::recover::{self, Refusal};

/// For the path of a node and a group, the error that keeps its server from starting.
pub type Obstacles = BTreeMap<(String, GroupId), Finding>;

/// The compared nodes of a cluster.
#[non_exhaustive]
pub struct Comparison {
    /// What agrees, who can lead, and the findings.
    pub outcome: Outcome,
    /// The groups that need a majority of two sets of voters.
    pub joint_groups: JointGroups,
    /// Why nodes do not start.
    pub obstacles: Obstacles,
    /// The paths of the nodes whose state machine may hold wrong data.
    #[doc(hidden)]
    pub wrong_data: Vec<String>,
    /// The paths of the nodes that may resume as the leader without their latest entries.
    pub(crate) old_leaders: Vec<String>,
    /// The paths of the backups that are left out without concern: their nodes are at least as recent, or
    /// the cluster was restored after them.
    pub(super) superseded_backups: Vec<String>,
    /// The paths of the former members that a leader adds again when they start.
    #[doc(hidden)]
    pub returning: Vec<String>,
    /// Whether all nodes were read with `--live`, so that none is about to be restored or started.
    #[doc(hidden)]
    pub is_running: bool,
    /// Set if the nodes are those of an application on openraft or raft-rs.
    pub(crate) application: Option<ApplicationCluster>,
    /// Set if that application has several groups.
    pub(crate) shards: Option<Shards>,
    /// What a members file must supply.
    pub(super) template: Template,
    /// Whether the groups have names, and the compared nodes include every known member of each.
    pub(super) has_all_members: bool,
    /// For the path of each compared node, how many of the compared groups it has.
    #[doc(hidden)]
    pub group_counts: BTreeMap<String, usize>,
    /// What shows that a restore or a recovery separates the nodes, even without a common entry.
    #[doc(hidden)]
    pub why_separate: Option<String>,
    /// What the operator must check first, if the files leave open whether they share one history.
    #[doc(hidden)]
    pub doubt_about_history: Option<String>,
    /// What the comparison cannot tell.
    pub untold: Vec<Untold>,
    /// The paths of the summaries that must be made again before the nodes can be compared.
    #[doc(hidden)]
    pub old_summaries: Vec<String>,
    /// What was compared besides the logs.
    pub compared_state: Option<&'static str>,
    /// See `without_voter` among the server's facts.
    pub(super) without_voter: Option<String>,
    /// Whether a log has a change of the members that raftlog cannot follow.
    pub(super) has_outdated_voters: bool,
    /// How the server of the nodes recovers a quorum, if it has a way of its own.
    pub(super) own_recovery: Option<&'static str>,
    /// Whether `recover` has steps for that server.
    pub(crate) is_recovered_by_steps: bool,
    /// The paths of the nodes in whose directories no file records an id.
    pub(super) without_id_file: Vec<String>,
    /// How these nodes get new addresses, if not as other nodes of their server do.
    pub(super) way_to_new_address: Option<String>,
    /// For each node that would crash on a `peers.json`: its path, why, and the ways around that.
    #[doc(hidden)]
    pub chunks: Vec<(String, Refusal, Vec<raftlog_model::remedy::ProcedureStep>)>,
    /// The server's own recovery as a remedy, with what it loses on the node with the newest log.
    #[doc(hidden)]
    pub own_way: Option<raftlog_model::remedy::Advice>,
}

impl fmt::Debug for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Comparison").finish_non_exhaustive()
    }
}

/// How a cluster stands, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Standing {
    /// The nodes can start and elect a leader.
    Sound,
    /// No leader can be elected; or a node is a copy of another, is not a member, cannot be
    /// identified, cannot start, or has lost its term and vote; or a finding is a warning.
    Doubtful,
    /// A node is unreadable or from another cluster. A backup from before a restore does not count.
    Partial,
    /// Committed entries may differ, or something is damaged.
    Damaged,
}

impl Comparison {
    /// Compares `nodes`: each has a name, and a store, a summary or the reason why it cannot be opened.
    ///
    /// # Errors
    /// When no node can be read, no node has `group`, or the observer cancels the comparison.
    pub fn of_nodes(
        fs: &dyn Fs,
        nodes: &[(&str, Result<Compared<'_>, &str>)],
        group: Option<&GroupId>,
        wording: Wording,
        observer: &mut dyn Observer,
    ) -> Result<Comparison, Error> {
        Comparison::with_wording(fs, nodes, group, None, Some(wording), observer)
    }

    /// As [`Comparison::of_nodes`], with the `members` that the operator has given. Without a `wording`,
    /// precautions and remedies stay out of messages.
    #[doc(hidden)]
    pub fn with_wording(
        fs: &dyn Fs,
        nodes: &[(&str, Result<Compared<'_>, &str>)],
        group: Option<&GroupId>,
        members: Option<&MembersFile>,
        wording: Option<Wording>,
        observer: &mut dyn Observer,
    ) -> Result<Comparison, Error> {
        let position = |path: &str| nodes.iter().position(|(given, _)| *given == path);
        // Names break every tie, so the order of the nodes decides nothing.
        let mut nodes = nodes.to_vec();
        nodes.sort_by_key(|(path, _)| *path);
        let origins: Vec<_> =
            nodes.iter().map(|(_, node)| node.and_then(Compared::origin).ok()).collect();
        let mut shortened = Vec::new();
        for (_, node) in &nodes {
            shortened.push(match node {
                Ok(node) => node.shortened_to(fs)?,
                Err(_) => Vec::new(),
            });
        }
        let facts = nodes.iter().zip(twins(fs, &origins)).zip(&shortened);
        let inputs = facts.map(|(((path, subject), twin), shortened_to)| Entrant {
            path,
            shortened_to,
            opened: subject.and_then(Compared::origin),
            same_as: twin.map(|twin| twin.position),
            is_clone: twin.is_some_and(|twin| twin.is_clone),
            is_live: subject.is_ok_and(Compared::is_live),
            is_backup: matches!(subject, Ok(Compared::Backup { .. })),
        });
        let inputs = Vec::from_iter(inputs);
        let mut comparison = compare_nodes(&inputs, group, members, wording, observer)?;
        comparison.is_running = nodes.iter().all(|(_, node)| matches!(node, Ok(Compared::Live(_))));
        // Within each group, restore the order in which the nodes were given.
        comparison.outcome.cluster.nodes.sort_by_cached_key(|row| {
            let is_left_out = row.left_out.is_some();
            (is_left_out, (!is_left_out).then(|| row.group.clone()), position(&row.path))
        });
        Ok(comparison)
    }

    /// Whether entries count as equal although only the application can check that.
    pub fn has_reordered_entries(&self) -> bool {
        self.untold.iter().any(|untold| untold.kind == UntoldKind::Order)
    }

    /// The error about committed entries that a majority lacks.
    pub(crate) fn lost_commit(&self) -> Option<&Finding> {
        self.outcome.findings.iter().find(|finding| finding.code == Code::LOST_COMMIT)
    }

    /// The error about an old leader that must not start with the other nodes.
    pub(super) fn resuming_leader(&self) -> Option<&Finding> {
        let mut errors = self.outcome.findings.iter().filter(|finding| finding.is_error());
        errors.find(|finding| finding.code == Code::RESUMING_LEADER)
    }

    /// The conflict that the operator must resolve. Uncommitted entries from an old leader are
    /// no such conflict, because the next leader removes them.
    pub fn serious_conflict(&self) -> Option<&Conflict> {
        self.outcome.cluster.conflict.as_ref().filter(|conflict| conflict.is_serious())
    }

    /// Whether, in any group, the voters among the nodes may be too few to elect a leader.
    pub fn lacks_majority(&self) -> bool {
        if let Some(shards) = self.sharded() {
            return !shards.without_leader().is_empty();
        }
        let mut groups = self.outcome.cluster.groups.iter();
        groups.any(|group| !group.is_majority_given(self.joint_groups.get(&group.group)))
    }

    /// The node from which the cluster should be recovered.
    ///
    /// # Errors
    /// See [`Refusal`].
    #[doc(hidden)]
    pub fn node_to_keep(&self) -> Result<(&GroupVerdict, &NodeView), Refusal> {
        self.refuse_different_states()?;
        self.refuse_doubtful_history()?;
        let cluster = &self.outcome.cluster;
        // The members of such a server may be encrypted, and then raftlog can only say which log is the newest.
        if let Some(way) = self.own_recovery
            && let Some(verdict) = cluster.groups.first()
            && verdict.voters.is_none()
            && let Some(path) = verdict.most_complete.first()
        {
            let why = format!(
                "its log is the newest. A recovery is needed only if the quorum is permanently \
                 lost. {way}"
            );
            return Err(Refusal::Doubtful { path: path.clone(), why });
        }
        match (recover::choose_survivor(cluster, &self.joint_groups), &self.without_voter) {
            (Err(Refusal::CanLead(paths)), _) if self.has_outdated_voters => {
                let why = "its log contains a membership change that raftlog cannot interpret, so \
                    raftlog cannot determine whether the cluster needs a recovery. First try to \
                    start its nodes, following the steps of `compare`";
                Err(Refusal::Doubtful { path: paths.join(", "), why: why.to_owned() })
            }
            (Err(Refusal::CanLead(paths)), _)
                if let Some(risk) = self.lost_commit().or(self.resuming_leader()) =>
            {
                let why = format!(
                    "it can become leader without a recovery, but the nodes must be started in the \
                     right order. {}",
                    risk.facts
                );
                Err(Refusal::Doubtful { path: paths.join(", "), why })
            }
            (Ok((verdict, best)), Some(why)) if !best.votes => {
                let voters = cluster.nodes.iter().filter(|node| node.votes).rev();
                let voter = voters.max_by_key(|node| (node.last_term, node.last_index));
                let refusal = || Refusal::Doubtful { path: best.path.clone(), why: why.to_owned() };
                Ok((verdict, recover::startable(voter.ok_or_else(refusal)?)?))
            }
            (choice, _) => choice,
        }
    }

    /// Whether `node` is left out for a reason that needs attention.
    #[doc(hidden)]
    pub fn is_missed(&self, node: &NodeView) -> bool {
        node.left_out.is_some() && !self.superseded_backups.contains(&node.path)
    }

    /// The rows of the nodes that are left out for a reason that needs attention.
    pub(super) fn missed(&self) -> impl Iterator<Item = &NodeView> {
        self.outcome.cluster.nodes.iter().filter(|node| self.is_missed(node))
    }

    /// The worst [`Standing`] that applies.
    pub fn standing(&self) -> Standing {
        use WhyNotKind::{Fault, LostVote, OtherMembers, UnknownMember};
        let Outcome { cluster, findings, unreadable } = &self.outcome;
        if *unreadable || self.serious_conflict().is_some() || findings.errors() > 0 {
            return Standing::Damaged;
        }
        let mut has_copy = false;
        for left_out in self.missed().flat_map(|node| &node.left_out) {
            match left_out.kind {
                LeftOutKind::Unreadable | LeftOutKind::OtherCluster => return Standing::Partial,
                LeftOutKind::Copy => has_copy = true,
            }
        }
        // In a sharded cluster, replicas move all the time.
        let has_nonmember =
            !self.is_sharded() && cluster.nodes.iter().any(|node| node.no_member_since.is_some());
        let mut obstacles = cluster.nodes.iter().flat_map(|node| &node.why_not);
        let has_obstacle = obstacles
            .any(|why| matches!(why.kind, Fault | OtherMembers | LostVote | UnknownMember));
        // For a sharded cluster, `lacks_majority` covers this.
        let has_no_leader =
            !self.is_sharded() && cluster.groups.iter().any(|group| self.lacks_leader(group));
        let has_warning = findings.worst() == Some(Severity::Warning);
        if has_copy
            || has_warning
            || self.lacks_majority()
            || has_nonmember
            || has_obstacle
            || has_no_leader
        {
            return Standing::Doubtful;
        }
        Standing::Sound
    }

    /// An empty `may_lead` is normal in two cases: the logs record no terms, so eligibility is unknown,
    /// or all logs are empty, so any node can lead.
    fn lacks_leader(&self, group: &GroupVerdict) -> bool {
        // Without a voter list, an empty node of an application may be no member yet.
        let are_voters_unknown = group.voters.is_none() && self.application.is_some();
        if are_voters_unknown || !group.may_lead.is_empty() {
            return false;
        }
        let nodes = self.outcome.cluster.compared_in(&group.group);
        nodes.iter().any(|node| node.last_index.is_some())
            && nodes.iter().all(|node| node.may_lead.is_some())
    }
}
