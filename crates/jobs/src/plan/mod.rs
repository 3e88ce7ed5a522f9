//! Decides how a cluster with damaged nodes gets a leader again. Each node is assessed with all other
//! nodes and backups as its bases. `compare`, `recover` and `verify --base` print parts of this plan.
//!
//! A node that may start only after the others have elected a leader does not count for the
//! majority. If every voter was given, a backup serves only as a base, and so does a copy of a
//! node.

mod extent;
mod histories;
mod majority;
mod member;
mod newer_file;
mod newest_state;
mod procedures;
mod recovery;
mod restore_signs;
mod restores;
mod states;
mod survivor;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::assess;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::empty_voters::Restart;
use crate::compare::nodes::{
    Compared, Comparison, ConflictKind, LeftOutKind, NoRestart, NodeView, Standing, WhyNot,
    WhyNotKind,
};
use crate::event::Observer;
use crate::model::{Code, Finding, IndexRange, LogIndex, Severity, Term};
use crate::plan::newest_state::NewestState;
use crate::store::{FailedReads, StoreError};
use crate::vfs::{Clock, Fs};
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

pub struct Backup {
    pub path: PathBuf,
    /// The directory that it was made of.
    pub origin: PathBuf,
    pub member: Option<String>,
}

/// What to do next.
pub enum Plan {
    /// Repair these nodes in this order, and plan again. The `later` nodes will need a leader in any case.
    Repair {
        members: Vec<Member>,
        later: Vec<Member>,
    },
    /// The `first` nodes elect a leader, and the `later` ones then follow their own remedies.
    Start {
        first: Vec<PathBuf>,
        later: Vec<Member>,
    },
    /// A backup has more than the nodes can save. Restore it, and plan again.
    Restore {
        backup: PathBuf,
        node: Option<PathBuf>,
        last: LogIndex,
    },
    /// Recover the cluster from these nodes as they are, and give up the others.
    KeepOnly(Vec<PathBuf>),
    /// The newest store has no usable log. The `lost` entries after it are known to have existed.
    FromStore {
        store: IntactStore,
        lost: Option<IndexRange>,
    },
    /// This file has more than any other plan would keep.
    NewerFile(Box<NewerFile>),
    /// This file is from before a restore, and the nodes have later writes. Plan again without it.
    LeaveOut(PathBuf),
    /// The damaged nodes do not share one history, for this reason. The operator must choose among them.
    Choose(String),
    /// The damaged nodes of which only these summaries were given are needed here for a salvage.
    Gather(Vec<PathBuf>),
    /// No node can start, and the given files make none of them usable. Only a further backup helps.
    NeedsBackup,
    Recover(Box<Recovery>),
    /// A recovery has prepared this node, and the other nodes have not joined it yet.
    Prepared {
        node: PathBuf,
        steps: Vec<String>,
        /// The script that repeats the writes after a hole.
        script: Option<PathBuf>,
    },
    /// A recovery has prepared this node without an intact one that is `ahead`. Revert it, and plan again.
    Revert {
        node: PathBuf,
        ahead: PathBuf,
    },
}

impl Plan {
    /// Whether it repairs only nodes that a recovery from an intact node would give up anyway.
    pub fn is_optional_for_recovery(&self, comparison: &Comparison) -> bool {
        let (Plan::Repair { members, .. }, Ok((_, intact))) =
            (self, comparison.survivor(None, &[]))
        else {
            return false;
        };
        members.iter().all(|member| member.last_known(Term(0)) <= intact.last_index)
    }
}

/// The assessed nodes.
struct Cluster<'c> {
    members: Vec<Member>,
    /// The comparison of those that stand for voters. `None` if no log can be opened.
    comparison: Option<&'c Comparison>,
    /// The rows of all that was given, including the backups.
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
    /// `None` if the comparison has all the steps, or if the operator must first choose among the nodes.
    ///
    /// # Errors
    /// If the observer stops the job, or if a read has failed and no majority can start.
    pub fn plan(
        &self,
        mut comparison: Option<&mut Comparison>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let is_sound = comparison.as_ref().is_some_and(|found| found.standing() == Standing::Sound);
        let without_backups = self.without_backups(comparison.as_deref(), observer)?;
        let of_voters = without_backups.as_ref().map_or(comparison.as_deref(), Option::as_ref);
        if let Some(prepared) =
            self.nodes.iter().find_map(|path| self.prepared(path, of_voters, observer))
        {
            return Ok(Some(prepared));
        }
        if let Some(why) = comparison.as_ref().and_then(|found| found.why_separate.clone()) {
            return Ok(Some(Plan::Choose(why)));
        }
        if is_sound
            && self.voters.is_none()
            && !self.nodes.iter().any(|path| self.waits_for_leader(path, observer))
        {
            return Ok(None);
        }
        let mut cluster = self.assess_all(of_voters, views(comparison.as_deref()), observer)?;
        // Every plan but a repair counts whole nodes as voters, and may give up some of them.
        if cluster.is_sharded() {
            return self.choose(cluster, observer);
        }
        if let Some(restart) = self.restart_of_application(&cluster) {
            if restart.is_ok() {
                let extents = self.extents(&cluster, None)?;
                let newest = NewestState::of_intact(&extents);
                if let Some(choice) =
                    newest.and_then(|newest| newest.choice_of_history(&[], &extents))
                {
                    return Ok(Some(choice));
                }
                if self.can_keep_all_survivors(&cluster) {
                    return Ok(None);
                }
            }
            return Ok(restart.ok().map(|restart| {
                Plan::Recover(Box::new(Recovery::of_restart(restart, &cluster, self)))
            }));
        }
        if let Some(choice) = self.settle_history(&mut cluster, observer)? {
            // A file that could not be read may be the newest.
            self.failed_reads.check()?;
            return Ok(Some(choice));
        }
        let objection = self.objection_to_start(&cluster, observer)?;
        cluster.are_voters_outdated = matches!(objection, Some(Objection::Outdated { .. }));
        let has_majority = cluster.has_majority();
        let unexamined = self.unexamined_state(&cluster).filter(|_| has_majority);
        let waiting = cluster.paths(Condition::Waiting);
        let plan = match objection {
            Some(Objection::Plan(plan)) => Some(plan),
            Some(Objection::Outdated { node, last }) => {
                let plan = self.choose(cluster, observer)?;
                if let Some(comparison) = &mut comparison {
                    majority::report_outdated_voters(comparison, &node, last);
                }
                plan
            }
            None => self.choose(cluster, observer)?,
        };
        if !has_majority && let Some(comparison) = &mut comparison {
            for path in waiting {
                keep_out_of_election(comparison, &path.to_string_lossy());
            }
        }
        if let Some(comparison) = &mut comparison {
            comparison.outcome.findings.extend(unexamined);
        }
        if has_majority
            && let Some(comparison) = comparison
            && let Some(Some(of_voters)) = &without_backups
        {
            count_as_voters(comparison, of_voters);
        }
        Ok(plan)
    }

    /// Whether the comparison has a plan for several groups that empties no survivor. Otherwise a survivor may be
    /// emptied, but only if the kept nodes have the most recent log of each of its groups.
    fn can_keep_all_survivors(&self, cluster: &Cluster<'_>) -> bool {
        let blank = cluster.members.iter().filter(|member| member.has_no_files());
        let blank = Vec::from_iter(blank.map(|member| member.path.to_string_lossy().into_owned()));
        let recovery =
            cluster.comparison.and_then(|found| found.sharded_recovery(self.voters, &blank));
        matches!(recovery, Some(Ok(_)))
    }

    /// `None` unless the nodes are an application's, have no majority, and are each either intact or empty.
    fn restart_of_application(&self, cluster: &Cluster<'_>) -> Option<Result<Restart, NoRestart>> {
        let comparison = cluster.comparison?;
        let application = comparison.application.as_ref()?;
        let is_blank = |view: &NodeView| {
            cluster.members.iter().any(|member| member.path == *view.path && member.has_no_files())
        };
        let is_compared = |view: &NodeView| !comparison.is_missed(view) || is_blank(view);
        let has_useful_backup = self.backups.iter().any(|backup| {
            cluster.given.iter().any(|view| backup.path == *view.path && view.left_out.is_none())
        });
        let are_intact = cluster.given.iter().all(is_compared)
            && comparison.obstacles.is_empty()
            && cluster.members.iter().all(|member| member.has_no_files() || !member.starts_later());
        if !are_intact
            || has_useful_backup
            || comparison.serious_conflict().is_some()
            || comparison.refuse_separate_quorums().is_err()
        {
            return None;
        }
        let blank = cluster.members.iter().filter(|member| member.has_no_files()).count();
        let restart = application.restart(self.voters, blank, &comparison.old_leaders);
        (!matches!(restart, Err(NoRestart::CanElect | NoRestart::NoEntries))).then_some(restart)
    }

    /// Compares again without the backups, if every voter was given in another way. A backup is then only a
    /// base, and must not make a node look like a copy. The inner `None` means that no log can be opened.
    fn without_backups(
        &self,
        comparison: Option<&Comparison>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Option<Comparison>>, StoreError> {
        let Some([verdict]) = comparison.map(|found| found.outcome.cluster.groups.as_slice())
        else {
            return Ok(None);
        };
        let given = (self.nodes.len() + self.summaries.len()) as u64;
        if self.backups.is_empty() || given < verdict.voters.unwrap_or(2) {
            return Ok(None);
        }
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
            compared => Ok(Some(compared.ok())),
        }
    }

    fn assess_all<'c>(
        &self,
        comparison: Option<&'c Comparison>,
        given: &'c [NodeView],
        observer: &mut dyn Observer,
    ) -> Result<Cluster<'c>, StoreError> {
        let members = self.nodes.iter().map(|path| self.assess(path, comparison, observer));
        let mut members = members.collect::<Result<Vec<_>, _>>()?;
        members.retain(|member| !member.is_archive() && member.condition != Condition::Removed);
        self.drop_copies(&mut members);
        let verdict = comparison.and_then(|found| found.outcome.cluster.groups.first());
        let salvaged = members.iter().filter_map(|member| member.assessment.repaired());
        let in_salvage =
            salvaged.map(|repaired| repaired.account.voters_max).max().filter(|count| *count > 0);
        let voters = verdict.and_then(|verdict| verdict.voters).or(in_salvage);
        let voters = voters
            .and_then(|count| usize::try_from(count).ok())
            .or(self.voters)
            .unwrap_or(members.len() + self.summaries.len());
        let is_remote =
            |view: &&NodeView| can_vote(view) && !self.nodes.iter().any(|path| *path == *view.path);
        let is_copy = |view: &NodeView| {
            let backup = self.backups.iter().find(|backup| backup.path == *view.path);
            backup.is_some_and(|backup| members.iter().any(|member| member.is_origin_of(backup)))
        };
        // Once every voter has its directory here, a backup can only be an old copy of one of them.
        let remote = views(comparison)
            .iter()
            .filter(is_remote)
            .filter(|view| !is_copy(view))
            .take(voters.saturating_sub(members.len()))
            .collect();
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

    /// What was compared of the node or file at `path`.
    fn subject(&self, path: &Path) -> Option<Compared<'_>> {
        let (_, subject) = self.subjects.iter().find(|(name, _)| Path::new(name) == path)?;
        subject.ok()
    }

    fn choose(
        &self,
        mut cluster: Cluster<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let has_majority = cluster.has_majority();
        // Committed entries that are at risk come first.
        let has_safe_order =
            has_majority && cluster.comparison.is_some_and(|found| found.lost_commit().is_some());
        let is_due = |member: &mut Member| match member.condition {
            Condition::Repairable => !has_safe_order,
            Condition::RepairableForLeader => has_majority && !has_safe_order,
            _ => false,
        };
        let mut repairs = Vec::from_iter(cluster.members.extract_if(.., is_due));
        if !repairs.is_empty() {
            // A new log may begin only at its snapshot, and so drop entries that another repair needs.
            repairs.sort_by_key(|member| {
                let repaired = member.assessment.repaired();
                repaired.map(|repaired| repaired.repair.first_index.unwrap_or(LogIndex(u64::MAX)))
            });
            // Entries from bases may also make the other nodes repairable.
            let is_final = !cluster.is_sharded()
                && !repairs.iter().any(Member::uses_bases)
                && cluster.ready().len() + repairs.len() >= cluster.majority();
            cluster.members.retain(|member| is_final && member.condition == Condition::Lost);
            // The steps for a single node are those of `verify`.
            let has_bases = self.nodes.len() + self.backups.len() > 1;
            return Ok(
                has_bases.then_some(Plan::Repair { members: repairs, later: cluster.members })
            );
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
        if !cluster.members.iter().any(Member::starts_later) {
            return Ok(None);
        }
        let mut first = cluster.ready();
        if let Some(comparison) = cluster.comparison {
            first.retain(|path| !comparison.old_leaders.iter().any(|leader| *path == **leader));
        }
        cluster.members.retain(Member::starts_later);
        Ok(Some(Plan::Start { first, later: cluster.members }))
    }

    /// A recovery gives up all other data, so everything that was given is weighed first.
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
        let store = &cluster.newest_store;
        let extents = self.extents(cluster, store.as_ref())?;
        let mut plan = None;
        if has_damaged_member {
            plan = self.recover(cluster, store.as_ref(), &extents, observer)?;
        }
        let kept = newer_file::kept_by(plan.as_ref(), cluster, &extents);
        plan = self.with_newer_file(plan, cluster, store.as_ref(), &extents, observer);
        if let Some((path, log)) = kept
            && !matches!(plan, Some(Plan::Choose(_)))
        {
            let states = self.intact_states(cluster.damaged().into_iter().chain(files), observer);
            plan = states::choice_of_history(&states, &path, &log, &extents).or(plan);
        }
        let Some(Plan::Restore { backup, .. }) = &plan else { return Ok(plan) };
        Ok(self.choice_after_rebuild(backup, &cluster.members, observer).or(plan))
    }

    fn summary_without_log<'c>(&self, cluster: &Cluster<'c>) -> Option<&'c NodeView> {
        let damaged = self.damaged_summaries(cluster.comparison);
        views(cluster.comparison).iter().find(|view| {
            view.last_index.is_none() && damaged.iter().any(|path| *path == *view.path)
        })
    }

    /// The summaries of nodes that cannot start, but may have entries that the intact nodes lack.
    fn damaged_summaries(&self, comparison: Option<&Comparison>) -> Vec<PathBuf> {
        let is_damaged = |view: &NodeView| {
            view.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::Fault)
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
    fn is_sharded(&self) -> bool {
        self.comparison.is_some_and(Comparison::is_sharded)
    }

    fn paths(&self, condition: Condition) -> Vec<PathBuf> {
        let members = self.members.iter().filter(|member| member.condition == condition);
        members.map(|member| member.path.clone()).collect()
    }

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

    fn has_majority(&self) -> bool {
        let can_elect = self.comparison.is_some_and(|found| found.can_elect() != Some(false));
        can_elect && !self.are_voters_outdated && self.ready().len() >= self.majority()
    }

    /// Whether the nodes may not be one cluster with one history, or a node has steps of its own.
    fn needs_decision(&self) -> bool {
        if self.voters < 2 || !self.paths(Condition::Undecided).is_empty() {
            return true;
        }
        let Some(comparison) = self.comparison else { return false };
        let is_damaged = |path: &String| {
            self.members.iter().any(|member| member.path == **path && member.has_errors())
        };
        let has_two_histories = comparison.serious_conflict().is_some_and(|conflict| {
            conflict.kind == ConflictKind::Forked
                || !(is_damaged(&conflict.a.path) || is_damaged(&conflict.b.path))
        });
        let has_unexplained_data =
            !comparison.wrong_data.is_empty() && !comparison.wrong_data.iter().any(is_damaged);
        has_two_histories
            || comparison.is_sharded()
            || comparison.outcome.cluster.groups.len() > 1
            || comparison.refuse_separate_quorums().is_err()
            || has_unexplained_data
    }
}

fn views(comparison: Option<&Comparison>) -> &[NodeView] {
    comparison.map_or(&[], |found| &found.outcome.cluster.nodes)
}

/// A node that only lags, or has lost only its vote, still counts for a majority.
fn can_vote(view: &NodeView) -> bool {
    let hindrance = view.why_not.as_ref().map(|why| why.kind);
    view.left_out.is_none()
        && view.votes
        && matches!(hindrance, None | Some(WhyNotKind::Incomplete | WhyNotKind::LostVote))
}

fn is_of_other_cluster(view: &NodeView) -> bool {
    view.left_out.as_ref().is_some_and(|why| why.kind == LeftOutKind::OtherCluster)
}

/// Counts the nodes that look like copies only beside a backup, as the plan does. The verdict would otherwise
/// say that the nodes which the plan starts cannot elect a leader.
fn count_as_voters(comparison: &mut Comparison, of_voters: &Comparison) {
    let cluster = &mut comparison.outcome.cluster;
    let [verdict] = cluster.groups.as_mut_slice() else { return };
    if verdict.conflict.is_some() {
        return;
    }
    for view in &mut cluster.nodes {
        if view.why_not.as_ref().is_none_or(|why| why.kind != WhyNotKind::UnknownMember) {
            continue;
        }
        let voters = &of_voters.outcome.cluster.nodes;
        let Some(voter) = voters.iter().find(|voter| voter.path == view.path) else { continue };
        // A backup may have entries that this node lacks.
        if voter.may_lead == Some(true) && verdict.most_complete.contains(&view.path) {
            view.votes = voter.votes;
            view.may_lead = voter.may_lead;
            view.why_not = None;
            verdict.may_lead.push(view.path.clone());
        }
    }
}

/// Adds what only the journal of the node at `path` shows: the others need its vote, but must not get it.
fn keep_out_of_election(comparison: &mut Comparison, path: &str) {
    let cluster = &mut comparison.outcome.cluster;
    let last = cluster.nodes.iter().filter_map(|view| view.last_index).max().unwrap_or_default();
    for verdict in &mut cluster.groups {
        verdict.may_lead.clear();
    }
    for view in &mut cluster.nodes {
        view.may_lead = view.may_lead.and(Some(false));
        if view.path == path {
            let reason = "since its repair, it must wait for a leader".to_owned();
            view.why_not = Some(WhyNot { kind: WhyNotKind::Fault, reason });
        }
    }
    let found = format!(
        "{path} may have lost what it had acknowledged, and the other given voters cannot elect a leader \
         without it: starting these nodes loses any write after entry {last}"
    );
    comparison
        .outcome
        .findings
        .extend([Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning)]);
}
