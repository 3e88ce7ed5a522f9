//! Decides how a cluster with damaged nodes gets a leader again. `compare`, `recover` and
//! `verify --base` print parts of this plan.
//!
//! The first rule that applies decides. "No plan" means that the comparison already has all the steps,
//! or that the operator must first decide something that the comparison reports.
//!
//! 1. If a recovery has already prepared a node: [`Plan::Prepared`] or [`Plan::Revert`] (`member`).
//! 2. If the comparison has found that a restore or a recovery separates the nodes: [`Plan::Choose`].
//! 3. If the cluster is sound, no node waits for a leader, and no number of voters was stated: no plan.
//!
//! Otherwise each node is assessed, with all other nodes and the backups as its bases (`member`). A
//! sharded cluster is only repaired (rule 7), and otherwise has no plan.
//!
//! 4. If the nodes of an application are each intact or empty, and have no majority:
//!    [`Plan::Recover`] without a change to any node, [`Plan::Choose`], or no plan (`restart`). This
//!    rule is skipped if a backup takes part, a conflict is serious, or there are separate quorums.
//! 5. If a restore separates the stores and files: [`Plan::Choose`] or [`Plan::LeaveOut`] (`restores`,
//!    `restore_signs`).
//! 6. A majority must have the writes of every intact state (`majority`). If it lacks those of a damaged
//!    node, it does not count as a majority. If it has continued without them: [`Plan::Choose`]. If it
//!    lacks those of a given file, rule 10 applies at once, unless its recovery would not save them either.
//! 7. If nodes can be repaired now: [`Plan::Repair`], or no plan for a single node without a backup.
//! 8. If the cluster has a single voter or several groups, a node has steps of its own, or the nodes may
//!    not belong together: no plan (`Cluster::needs_decision`). Rules 5 and 6 skip these cases.
//! 9. If a majority can start: [`Plan::Start`], or no plan if no node is damaged.
//! 10. Otherwise the cluster needs a recovery, which gives up all other data:
//!     1. If only the summary of a damaged node is here, and may matter: [`Plan::Gather`].
//!     2. If no node is damaged and no file was given: no plan.
//!     3. If a node is damaged, the node or backup that saves the most is kept (`keep`):
//!        [`Plan::Recover`], [`Plan::KeepOnly`], [`Plan::Restore`], [`Plan::FromStore`] or
//!        [`Plan::NeedsBackup`].
//!     4. [`Plan::NewerFile`] replaces that plan if a given file has more (`newer_file`).
//!     5. [`Plan::Choose`] replaces it if another history would be given up (`histories`, `states`).
//!
//! Terms:
//!
//! - A *ready* voter can start and vote as it is. A node that may start only after the others have
//!   elected a leader counts as *damaged*, and does not count for the majority.
//! - A *base* is another copy of the log, from which a repair takes entries. If every voter was given,
//!   a backup serves only as a base, and so does a copy of a node.
//! - A *state* is a snapshot or a *store*, which is the database of the state machine.
//! - The *given files* are the backups and saved snapshots. A *view* is a row of the comparison.

mod extent;
mod histories;
mod keep;
mod known_entries;
mod majority;
mod member;
mod newer_file;
mod newest_state;
mod procedures;
mod recovery;
mod restart;
mod restore_signs;
mod restores;
mod states;
mod survivor;
mod verdict;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{IndexRange, LogIndex, Term};
use raftlog_store::{FailedReads, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::assess;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::{
    Compared, Comparison, ConflictKind, GroupVerdict, LeftOutKind, NodeView, Standing, WhyNotKind,
};
use majority::Objection;
use member::Condition;

pub use member::Member;
pub use newer_file::NewerFile;
pub use recovery::Recovery;
pub(crate) use survivor::IntactStore;

/// The files that the operator has given. No server is running on them.
pub struct Planner<'p> {
    pub fs: &'p Arc<dyn Fs>,
    /// Watches `fs` and the `subjects`.
    pub failed_reads: &'p FailedReads,
    pub clock: &'p dyn Clock,
    /// How the nodes are read. Its `member` is the id of the node to keep.
    pub request: assess::Request,
    /// The data directories and logs.
    pub nodes: Vec<PathBuf>,
    pub backups: Vec<Backup>,
    pub summaries: Vec<PathBuf>,
    /// The number of voters, if the operator has stated it.
    pub voters: Option<usize>,
    /// The members, if the operator has given them.
    pub members: Option<&'p MembersFile>,
    /// All of these, as they were compared.
    pub subjects: &'p [(&'p str, Result<Compared<'p>, &'p str>)],
}

/// A backup that the operator has given.
pub struct Backup {
    pub path: PathBuf,
    /// The directory that it was made of.
    pub origin: PathBuf,
    /// The id of the member that it records.
    pub member: Option<String>,
}

/// What to do next. The variants follow the order of the rules at the top of this module.
pub enum Plan {
    /// A recovery has prepared this node, and the other nodes have not joined it yet.
    Prepared {
        node: PathBuf,
        steps: Vec<String>,
        /// The script that repeats the writes after a hole.
        script: Option<PathBuf>,
    },
    /// A recovery has prepared this node, although the intact node `ahead` has a more recent log. Revert
    /// the preparation, and plan again.
    Revert { node: PathBuf, ahead: PathBuf },
    /// The nodes and files do not share one history, for this reason. The operator must choose among them.
    Choose(String),
    /// This file is from before a restore, and the nodes have later writes. Plan again without it.
    LeaveOut(PathBuf),
    /// Repair these nodes in this order, and plan again. The `later` nodes will need a leader in any case.
    Repair { members: Vec<Member>, later: Vec<Member> },
    /// The `first` nodes elect a leader, and the `later` nodes then follow their own remedies.
    Start { first: Vec<PathBuf>, later: Vec<Member> },
    /// Only these summaries of damaged nodes were given. A salvage needs the files of those nodes here.
    Gather(Vec<PathBuf>),
    /// Recover the cluster from these nodes as they are, and give up the others.
    KeepOnly(Vec<PathBuf>),
    /// A backup has more than the nodes can save. Restore it, and plan again.
    Restore { backup: PathBuf, node: Option<PathBuf>, last: LogIndex },
    /// Recover the cluster from one node, which may have to be prepared first.
    Recover(Box<Recovery>),
    /// The newest store has no usable log. The `lost` entries after it are known to have existed.
    FromStore { store: IntactStore, lost: Option<IndexRange> },
    /// No node can start, and the given files make none of them usable. Only a further backup helps.
    NeedsBackup,
    /// This file has more than any other plan would keep.
    NewerFile(Box<NewerFile>),
}

impl Plan {
    /// Whether it repairs only nodes that a recovery from an intact node would give up anyway.
    pub fn is_optional_for_recovery(&self, comparison: &Comparison) -> bool {
        let Plan::Repair { members, .. } = self else { return false };
        let Ok((_, intact)) = comparison.survivor(None, &[]) else { return false };
        members.iter().all(|member| member.last_known(Term(0)) <= intact.last_index)
    }
}

/// The assessed nodes.
struct Cluster<'c> {
    members: Vec<Member>,
    /// The comparison of the nodes and files that stand for voters. `None` if no log can be opened.
    comparison: Option<&'c Comparison>,
    /// The views of all that was given, including the backups.
    given: &'c [NodeView],
    voters: usize,
    /// The summaries and backups that stand for usable voters on other machines.
    remote: Vec<&'c NodeView>,
    /// Whether a damaged node has committed writes that all ready voters lack.
    are_voters_outdated: bool,
    /// The newest intact store of the nodes. It is read only if a node is damaged, or a file was given.
    newest_store: Option<IntactStore>,
}

impl Planner<'_> {
    /// Applies the rules at the top of this module, and corrects the verdict of `comparison` where the plan
    /// knows more. `None` if the comparison has all the steps, or if the operator must first choose among
    /// the nodes.
    ///
    /// # Errors
    /// If the observer stops the job, or if a read has failed and no majority can start.
    pub fn plan(
        &self,
        comparison: Option<&mut Comparison>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let mut of_voters = comparison.as_deref();
        let mut without_backups = None;
        if let Some(first) = of_voters
            && let [verdict] = first.outcome.cluster.groups.as_slice()
            && self.are_backups_only_bases(verdict)
        {
            without_backups = self.compare_without_backups(verdict, observer)?;
            of_voters = without_backups.as_ref();
        }
        for path in &self.nodes {
            if let Some(prepared) = self.prepared(path, of_voters, observer) {
                return Ok(Some(prepared));
            }
        }
        if let Some(comparison) = &comparison {
            if let Some(why) = &comparison.why_separate {
                return Ok(Some(Plan::Choose(why.clone())));
            }
            if comparison.standing() == Standing::Sound
                && self.voters.is_none()
                && !self.nodes.iter().any(|path| self.waits_for_leader(path, observer))
            {
                return Ok(None);
            }
        }

        let mut cluster = self.assess_all(of_voters, views(comparison.as_deref()), observer)?;
        // Every plan but a repair counts whole nodes as voters, and may give up some of them.
        if cluster.is_sharded() {
            return self.repair_start_or_recover(cluster, observer);
        }
        match self.restart_of_application(&cluster) {
            Some(Ok(restart)) => return self.plan_restart(restart, &cluster),
            Some(Err(_)) => return Ok(None),
            None => {}
        }
        if let Some(choice) = self.settle_history(&mut cluster, observer)? {
            // A file that could not be read may be the newest.
            self.failed_reads.check()?;
            return Ok(Some(choice));
        }

        let objection = self.objection_to_start(&cluster, observer)?;
        cluster.are_voters_outdated = matches!(objection, Some(Objection::Outdated(_)));
        // The verdict needs these facts after the plan has consumed the cluster.
        let has_majority = cluster.has_majority();
        let unexamined = self.unexamined_state(&cluster);
        let waiting = cluster.paths(Condition::Waiting);
        let mut state_ahead = None;
        let plan = match objection {
            Some(Objection::Plan(plan)) => Some(plan),
            Some(Objection::Outdated(state)) => {
                state_ahead = Some(state);
                self.repair_start_or_recover(cluster, observer)?
            }
            None => self.repair_start_or_recover(cluster, observer)?,
        };

        let Some(comparison) = comparison else { return Ok(plan) };
        if let Some(state) = state_ahead {
            verdict::report_outdated_voters(comparison, &state);
        }
        if has_majority {
            comparison.outcome.findings.extend(unexamined);
            if let Some(of_voters) = &without_backups {
                verdict::count_as_voters(comparison, of_voters);
            }
        } else {
            for path in waiting {
                verdict::keep_out_of_election(comparison, &path.to_string_lossy());
            }
        }
        Ok(plan)
    }

    /// Whether there are backups, although every voter was given in another way.
    fn are_backups_only_bases(&self, verdict: &GroupVerdict) -> bool {
        let given = (self.nodes.len() + self.summaries.len()) as u64;
        !self.backups.is_empty() && given >= verdict.voters.unwrap_or(2)
    }

    /// Compares the group of `verdict` again, because a backup that is only a base must not make a node look
    /// like a copy. `None` if no log can be opened without the backups.
    fn compare_without_backups(
        &self,
        verdict: &GroupVerdict,
        observer: &mut dyn Observer,
    ) -> Result<Option<Comparison>, StoreError> {
        let mut subjects = self.subjects.to_vec();
        subjects.retain(|(name, _)| self.backups.iter().all(|backup| backup.path != **name));
        match Comparison::with_wording(
            self.fs.as_ref(),
            &subjects,
            Some(&verdict.group),
            self.members,
            None,
            observer,
        ) {
            Err(error) if error.is_stop() => Err(StoreError::Stopped),
            compared => Ok(compared.ok()),
        }
    }

    /// Assesses each node, and finds out how many voters there are and which of them are on other machines.
    fn assess_all<'c>(
        &self,
        comparison: Option<&'c Comparison>,
        given: &'c [NodeView],
        observer: &mut dyn Observer,
    ) -> Result<Cluster<'c>, StoreError> {
        let mut members = Vec::new();
        for path in &self.nodes {
            members.push(self.assess(path, comparison, observer)?);
        }
        members.retain(|member| !member.is_archive() && member.condition != Condition::Removed);
        self.drop_copies(&mut members);
        let voters = self.voter_count(comparison, &members);

        let stands_for_remote_voter = |view: &&NodeView| {
            let backup = self.backups.iter().find(|backup| backup.path == *view.path);
            let is_copy = backup
                .is_some_and(|backup| members.iter().any(|member| member.is_origin_of(backup)));
            can_vote(view) && !self.is_node(&view.path) && !is_copy
        };
        // Once every voter has its directory here, a backup can only be an old copy of one of them.
        let absent_voters = voters.saturating_sub(members.len());
        let remote =
            views(comparison).iter().filter(stands_for_remote_voter).take(absent_voters).collect();
        Ok(Cluster {
            members,
            comparison,
            given,
            voters,
            remote,
            are_voters_outdated: false,
            newest_store: None,
        })
    }

    /// The number of voters according to the comparison, or else to the salvaged logs, or else to the
    /// operator. Without any of these, each given node and summary counts as a voter.
    fn voter_count(&self, comparison: Option<&Comparison>, members: &[Member]) -> usize {
        let verdict = comparison.and_then(|found| found.outcome.cluster.groups.first());
        let salvaged = members.iter().filter_map(|member| member.assessment.repaired());
        let in_salvage =
            salvaged.map(|repaired| repaired.account.voters_max).max().filter(|count| *count > 0);
        let recorded = verdict.and_then(|verdict| verdict.voters).or(in_salvage);
        recorded
            .and_then(|count| usize::try_from(count).ok())
            .or(self.voters)
            .unwrap_or(members.len() + self.summaries.len())
    }

    /// Whether `path` was given as a data directory or a log.
    fn is_node(&self, path: &str) -> bool {
        self.nodes.iter().any(|node| *node == *path)
    }

    /// The paths of the nodes and the backups.
    fn nodes_and_backups(&self) -> impl Iterator<Item = &PathBuf> {
        self.nodes.iter().chain(self.backups.iter().map(|backup| &backup.path))
    }

    /// What was compared of the node or file at `path`.
    fn subject(&self, path: &Path) -> Option<Compared<'_>> {
        let (_, subject) = self.subjects.iter().find(|(name, _)| Path::new(name) == path)?;
        subject.ok()
    }

    /// Rules 7 to 10.
    fn repair_start_or_recover(
        &self,
        mut cluster: Cluster<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let has_majority = cluster.has_majority();
        // If committed entries are at risk, the comparison has a remedy that saves them, usually a start
        // order. That remedy comes before any repair.
        let is_commit_at_risk =
            has_majority && cluster.comparison.is_some_and(|found| found.lost_commit().is_some());
        let is_due = |member: &mut Member| match member.condition {
            Condition::Repairable => !is_commit_at_risk,
            Condition::RepairableForLeader => has_majority && !is_commit_at_risk,
            _ => false,
        };
        let repairs = Vec::from_iter(cluster.members.extract_if(.., is_due));
        if !repairs.is_empty() {
            // The steps for a single node are those of `verify`.
            let has_bases = self.nodes.len() + self.backups.len() > 1;
            return Ok(has_bases.then(|| cluster.plan_repairs(repairs)));
        }
        if cluster.needs_decision() {
            return Ok(None);
        }
        if !has_majority {
            let plan = self.without_majority(&cluster, observer)?;
            // A file that could not be read may be the newest.
            self.failed_reads.check()?;
            return Ok(plan);
        }
        Ok(cluster.plan_start())
    }

    /// Rule 10. A recovery gives up all other data, so everything that was given is considered first.
    fn without_majority(
        &self,
        cluster: &Cluster<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let damaged = self.damaged_summaries(cluster.comparison);
        let has_damaged_member = cluster.members.iter().any(Member::starts_later);
        // A recovery announces the loss of what a summary lists, but one without a log lists nothing.
        let has_unknown_end = self.summary_without_log(cluster).is_some();
        if has_unknown_end || (!damaged.is_empty() && !has_damaged_member) {
            return Ok(Some(Plan::Gather(damaged)));
        }
        let files = self.given_files(cluster);
        if !has_damaged_member && files.is_empty() {
            return Ok(None);
        }

        let extents = self.extents(cluster, cluster.newest_store.as_ref())?;
        let mut plan = None;
        if has_damaged_member {
            plan = self.recover(cluster, &extents, observer)?;
        }
        if let Some(Plan::Choose(_)) = plan {
            return Ok(plan);
        }

        // Without a plan, the comparison recovers the cluster from an intact node. The remaining checks
        // apply to that node too.
        let kept = newer_file::kept_by(plan.as_ref(), cluster, &extents);
        let kept_log = kept.as_ref().map(|(_, log)| log);
        plan = self.plan_for_newer_file(kept_log, cluster, &extents, observer).or(plan);
        if let Some((path, log)) = kept
            && !matches!(plan, Some(Plan::Choose(_)))
        {
            let states = self.intact_states(cluster.damaged().into_iter().chain(files), observer);
            plan = states::choice_of_history(&states, &path, &log, &extents).or(plan);
        }
        if let Some(Plan::Restore { backup, .. }) = &plan {
            plan = self.choice_after_rebuild(backup, &cluster.members, observer).or(plan);
        }
        Ok(plan)
    }

    /// A damaged node's summary that does not show where its log ends.
    fn summary_without_log<'c>(&self, cluster: &Cluster<'c>) -> Option<&'c NodeView> {
        let damaged = self.damaged_summaries(cluster.comparison);
        views(cluster.comparison).iter().find(|view| {
            view.last_index.is_none() && damaged.iter().any(|path| *path == *view.path)
        })
    }

    /// The summaries of nodes that cannot start, but may have entries that the intact nodes lack.
    fn damaged_summaries(&self, comparison: Option<&Comparison>) -> Vec<PathBuf> {
        let is_damaged = |view: &NodeView| {
            hindrance(view) == Some(WhyNotKind::Fault)
                || view.left_out.as_ref().is_some_and(|why| why.kind == LeftOutKind::Unreadable)
        };
        let mut damaged = self.summaries.clone();
        damaged.retain(|path| {
            views(comparison).iter().any(|view| *path == *view.path && is_damaged(view))
        });
        damaged
    }
}

impl Cluster<'_> {
    /// The plan for the `repairs`, which are no longer among the members.
    fn plan_repairs(mut self, mut repairs: Vec<Member>) -> Plan {
        // A new log may begin only at its snapshot, and so drop entries that another repair needs.
        repairs.sort_by_key(|member| {
            let repaired = member.assessment.repaired();
            repaired.map(|repaired| repaired.repair.first_index.unwrap_or(LogIndex(u64::MAX)))
        });
        // The lost nodes are listed only if the next plan cannot save them. Entries from bases may also
        // make the other nodes repairable.
        let is_final = !self.is_sharded()
            && !repairs.iter().any(Member::uses_bases)
            && self.ready().len() + repairs.len() >= self.majority();
        self.members.retain(|member| is_final && member.condition == Condition::Lost);
        Plan::Repair { members: repairs, later: self.members }
    }

    /// The plan for a cluster with a majority. `None` if all nodes can start together.
    fn plan_start(mut self) -> Option<Plan> {
        let mut first = self.ready();
        first.retain(|path| !self.is_old_leader(path));
        self.members.retain(Member::starts_later);
        if self.members.is_empty() {
            return None;
        }
        Some(Plan::Start { first, later: self.members })
    }

    /// Whether the comparison shows that the node at `path` may resume as the leader without an election.
    fn is_old_leader(&self, path: &Path) -> bool {
        self.comparison
            .is_some_and(|found| found.old_leaders.iter().any(|leader| *path == **leader))
    }

    /// The intact node from which the comparison alone would recover the cluster.
    fn choice_of_comparison(&self) -> Option<&NodeView> {
        let (_, view) = self.comparison?.survivor(None, &[]).ok()?;
        Some(view)
    }

    /// The views of the node or file at `path`.
    fn views_of(&self, path: &Path) -> impl Iterator<Item = &NodeView> {
        self.given.iter().filter(move |view| *path == *view.path)
    }

    /// Whether the comparison has included the log at `path`.
    fn is_compared(&self, path: &Path) -> bool {
        self.views_of(path).any(|view| view.left_out.is_none())
    }

    /// The nodes whose directories have no log, and nothing that shows their server.
    fn without_files(&self) -> Vec<PathBuf> {
        let members = self.members.iter().filter(|member| member.has_no_files());
        members.map(|member| member.path.clone()).collect()
    }

    fn is_sharded(&self) -> bool {
        self.comparison.is_some_and(Comparison::is_sharded)
    }

    fn paths(&self, condition: Condition) -> Vec<PathBuf> {
        let members = self.members.iter().filter(|member| member.condition == condition);
        members.map(|member| member.path.clone()).collect()
    }

    /// The nodes that cannot start before a repair or an election.
    fn damaged(&self) -> Vec<&PathBuf> {
        let members = self.members.iter().filter(|member| member.starts_later());
        members.map(|member| &member.path).collect()
    }

    /// The voters that can start as they are.
    fn ready(&self) -> Vec<PathBuf> {
        let mut ready = self.paths(Condition::Ready);
        ready.extend(self.remote.iter().map(|view| PathBuf::from(&view.path)));
        ready
    }

    fn majority(&self) -> usize {
        self.voters / 2 + 1
    }

    /// Whether the ready voters can elect a leader, and may do so.
    fn has_majority(&self) -> bool {
        let can_elect = self.comparison.is_some_and(|found| found.can_elect() != Some(false));
        can_elect && !self.are_voters_outdated && self.ready().len() >= self.majority()
    }

    /// Rule 8.
    fn needs_decision(&self) -> bool {
        if self.voters < 2 || !self.paths(Condition::Undecided).is_empty() {
            return true;
        }
        let Some(comparison) = self.comparison else { return false };
        let is_damaged = |path: &String| {
            self.members.iter().any(|member| member.path == **path && member.has_errors())
        };
        // Damage to one of the nodes may explain a conflict, unless the logs have forked.
        let has_unexplained_conflict = comparison.serious_conflict().is_some_and(|conflict| {
            conflict.kind == ConflictKind::Forked
                || !(is_damaged(&conflict.a.path) || is_damaged(&conflict.b.path))
        });
        let has_unexplained_data =
            !comparison.wrong_data.is_empty() && !comparison.wrong_data.iter().any(is_damaged);
        has_unexplained_conflict
            || comparison.is_sharded()
            || comparison.outcome.cluster.groups.len() > 1
            || comparison.refuse_doubtful_history().is_err()
            || has_unexplained_data
    }
}

fn views(comparison: Option<&Comparison>) -> &[NodeView] {
    comparison.map_or(&[], |found| &found.outcome.cluster.nodes)
}

/// Why the comparison does not let the node of `view` lead.
fn hindrance(view: &NodeView) -> Option<WhyNotKind> {
    view.why_not.as_ref().map(|why| why.kind)
}

/// A node that only lags, or has lost only its vote, still counts for a majority.
fn can_vote(view: &NodeView) -> bool {
    view.left_out.is_none()
        && view.votes
        && matches!(hindrance(view), None | Some(WhyNotKind::Incomplete | WhyNotKind::LostVote))
}

/// The term and the index of the last entry in the log or the snapshot of `view`.
fn end_of(view: &NodeView) -> Option<(Term, LogIndex)> {
    let snapshot = view.snapshot.as_ref().map(|snapshot| (snapshot.term, snapshot.index));
    view.last_term.zip(view.last_index).max(snapshot)
}

fn is_of_other_cluster(view: &NodeView) -> bool {
    view.left_out.as_ref().is_some_and(|why| why.kind == LeftOutKind::OtherCluster)
}
