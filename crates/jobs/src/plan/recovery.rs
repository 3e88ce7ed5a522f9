//! Chooses the node from which a cluster without a majority is recovered, and prepares that node.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::assess::{self, Error, Groups, LaterWrites, has_writes_after};
use crate::change::{Changed, Installation, Lease, Origin};
use crate::compare::nodes::empty_voters::Restart;
use crate::compare::nodes::{Compared, NodeView, WhyNotKind};
use crate::compare::recover::{self, Refusal};
use crate::event::Observer;
use crate::gate::Gate;
use crate::model::change::Losses;
use crate::model::{IndexRange, LogIndex, Term};
use crate::node::application::is_embedded;
use crate::node::{Log, is_placeholder};
use crate::plan::extent::{Extent, Extents};
use crate::plan::histories::Histories;
use crate::plan::member::Condition;
use crate::plan::newest_state::NewestState;
use crate::plan::survivor::{IntactStore, Survivor, Way, can_salvage_all, salvage};
use crate::plan::{Backup, Cluster, Member, Plan, Planner, is_of_other_cluster, procedures};
use crate::rewind::Purpose;
use crate::store::StoreError;
use crate::store::target::Target;

/// A recovery from the node for which the given files can save the most.
pub struct Recovery {
    pub keep: PathBuf,
    pub last_index: LogIndex,
    pub last_term: Term,
    /// The later entries that are known to have existed.
    pub lost: Option<IndexRange>,
    /// Whether damage may hide further committed entries.
    pub has_open_end: bool,
    /// Number of voters that were not given.
    pub missing_voters: usize,
    /// Whether these could still form a majority with the intact nodes.
    pub is_avoidable: bool,
    /// The nodes that start first.
    pub first: Vec<PathBuf>,
    /// The nodes whose data is given up.
    pub emptied: Vec<PathBuf>,
    /// What the operator does once the node is prepared, in sentences.
    pub steps: Vec<String>,
    /// The node that has intact writes after a hole, and the bases that may fill its other holes.
    later_writes: Option<(PathBuf, Vec<PathBuf>)>,
    /// The empty directories among the nodes. Their data may still exist.
    pub(super) blank: Vec<PathBuf>,
    /// What the files do not show, and the steps rely on.
    pub(super) assumption: Option<String>,
    /// Whether the groups have names. The nodes that were not given may then have other groups, because ids that
    /// count within each group make a sharded cluster look like any other.
    pub may_be_sharded: bool,
    /// Whether the kept node loses the end of its own log, even if that was never committed.
    shortens_log: bool,
    pub(super) way: Way,
    pub(super) extent: Extent,
    request: assess::Request,
}

/// The node from which the cluster is recovered.
struct Kept<'m> {
    path: PathBuf,
    /// `None` for a node on another machine.
    member: Option<&'m Member>,
    extent: Extent,
    way: Way,
}

impl<'m> From<Survivor<'m>> for Kept<'m> {
    fn from(Survivor { member, extent, way }: Survivor<'m>) -> Kept<'m> {
        Kept { path: member.path.clone(), member: Some(member), extent, way }
    }
}

impl Kept<'_> {
    /// Only an application's node needs no preparation, and so can be kept without its files.
    fn on_other_machine(
        view: &NodeView,
        subject: Option<Compared<'_>>,
        extents: &Extents<'_>,
    ) -> Option<Self> {
        let log = subject?.origin().ok()?.description();
        let extent = extents.at(&view.path).filter(|_| is_embedded(log))?.clone();
        Some(Kept { path: PathBuf::from(&view.path), member: None, extent, way: Way::Unchanged })
    }
}

pub(super) fn end_of(view: &NodeView) -> Option<(Term, LogIndex)> {
    let snapshot = view.snapshot.as_ref().map(|snapshot| (snapshot.term, snapshot.index));
    view.last_term.zip(view.last_index).max(snapshot)
}

impl Planner<'_> {
    /// `store` is the newest one of the nodes.
    pub(super) fn recover(
        &self,
        cluster: &Cluster<'_>,
        store: Option<&IntactStore>,
        extents: &Extents<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let salvaged = self.with_salvaged_logs(&cluster.members, observer);
        let related = match self.histories(cluster, &salvaged, observer)? {
            Histories::One(related) => related,
            Histories::Several(why) => return Ok(Some(Plan::Choose(why))),
        };
        let mut survivors = self.survivors(&cluster.members, &salvaged, store, observer)?;
        // Only a rebuild makes a voter of a learner.
        survivors.retain(|survivor| {
            matches!(survivor.way, Way::Rebuild { .. })
                || !cluster.is_learner(&survivor.member.path)
        });
        let has_usable_log = !survivors.is_empty() || !cluster.remote.is_empty();
        let newest = NewestState::of(store, &survivors, extents);
        if let Some(newest) = &newest {
            if let Some(choice) = newest.choice_of_history(&survivors, extents) {
                return Ok(Some(choice));
            }
            survivors.retain(|survivor| newest.writes.are_in(&survivor.extent));
            for survivor in &mut survivors {
                newest.writes.supply_term(&mut survivor.extent);
            }
        }
        let has_newest_at = |path: &Path| match &newest {
            Some(newest) => extents.at(path).is_some_and(|log| newest.writes.are_in(log)),
            None => true,
        };
        let has_newest = |view: &NodeView| has_newest_at(Path::new(&view.path));
        let best = survivors.into_iter().min_by_key(|survivor| Reverse(self.rank(survivor)));
        let end = best.as_ref().map(|best| best.extent.end);
        let has_steps = cluster.comparison.is_some_and(|found| found.is_recovered_by_steps);
        let chosen = cluster.comparison.and_then(|found| found.survivor(None, &[]).ok());
        let is_intact_node_best =
            chosen.is_some_and(|(_, view)| end_of(view) >= end && has_newest(view));
        if has_steps && is_intact_node_best && cluster.paths(Condition::Waiting).is_empty() {
            return Ok(None);
        }
        let ahead = cluster.remote.iter().filter(|view| end_of(view) > end && has_newest(view));
        let remote = ahead.max_by_key(|view| end_of(view));
        let mut ready = cluster.ready();
        ready.retain(|path| has_newest_at(path));
        if has_steps && (best.is_none() || remote.is_some()) && !ready.is_empty() {
            return Ok(Some(Plan::KeepOnly(ready)));
        }
        let kept = match remote {
            Some(view) => {
                Kept::on_other_machine(view, self.subject(Path::new(&view.path)), extents)
            }
            None => best.map(Kept::from),
        };
        let end = kept.as_ref().map(|kept| kept.extent.end);
        // A backup from before a restore may have a later term, although it lacks a node's state.
        let mut newer = related.clone();
        newer.retain(|view| end_of(view) > end && has_newest(view));
        if let Some(restore) = self.restore_newest(cluster, &newer, has_usable_log, observer) {
            return Ok(Some(restore));
        }
        if let Some(kept) = kept {
            return Ok(Some(Plan::Recover(Box::new(Recovery::of(kept, cluster, &related, self)))));
        }
        if let Some(store) = store {
            return Ok(Some(cluster.plan_from_store(store)));
        }
        // Other servers have their own ways to recover, which raftlog cannot try.
        let was_tried = can_salvage_all(&cluster.members);
        let are_all_given = cluster.members.len() >= cluster.voters;
        Ok((was_tried && are_all_given && cluster.ready().is_empty()).then_some(Plan::NeedsBackup))
    }

    /// The most recent log wins, as in an election. The rest only saves the operator work.
    fn rank(&self, survivor: &Survivor<'_>) -> impl Ord + use<> {
        let id = survivor.way.id();
        let is_named = id.is_some() && id == self.request.member.as_ref();
        let is_unchanged = matches!(survivor.way, Way::Unchanged);
        let is_voter = survivor.member.condition != Condition::NoVote;
        (
            survivor.extent.end,
            is_named,
            is_voter,
            id.is_some(),
            is_unchanged,
            survivor.member.last_known(Term(0)),
        )
    }

    /// The restore of the newest intact backup among the `candidates`. Only a usable log shows how many
    /// voters the cluster has.
    fn restore_newest(
        &self,
        cluster: &Cluster<'_>,
        candidates: &[&NodeView],
        has_usable_log: bool,
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        let usable = self.backups.iter().filter_map(|backup| {
            let view = candidates.iter().find(|view| backup.path == *view.path)?;
            let reached = end_of(view)?;
            let report = self.request.check.run(self.fs, self.clock, &backup.path, observer);
            // Without common entries, only the members can show another cluster.
            let members =
                report.node.as_ref().and_then(|node| node.logs.first()?.membership.as_ref());
            if has_usable_log
                && members.is_some_and(|members| members.voter_count() != cluster.voters)
            {
                return None;
            }
            // `restore` refuses the backup of a damaged node.
            let is_damaged =
                report.archive?.manifest?.verdict.is_damaged() || report.findings.errors() > 0;
            (!is_damaged).then_some((backup, reached))
        });
        let (backup, (_, last)) = usable.max_by_key(|(_, reached)| *reached)?;
        let mut origins = cluster.members.iter().filter(|member| member.is_origin_of(backup));
        let node = origins.next().filter(|_| origins.next().is_none());
        Some(Plan::Restore {
            backup: backup.path.clone(),
            node: node.map(|member| member.path.clone()),
            last,
        })
    }
}

impl Cluster<'_> {
    fn has_named_groups(&self) -> bool {
        self.given.iter().any(|view| view.group.name().is_some_and(|name| !is_placeholder(name)))
            || self.members.iter().any(|member| member.assessment.groups() == Groups::Named)
    }

    /// Records that raftlog cannot assign to the log may be those of further groups, whose logs are empty.
    fn has_unread_term(&self) -> bool {
        self.given.iter().any(|view| view.last_index.is_some() && view.hard_state.term.is_none())
    }

    fn is_learner(&self, path: &Path) -> bool {
        let has_no_vote = |view: &NodeView| {
            view.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::NoVote)
        };
        self.given.iter().any(|view| *path == *view.path && has_no_vote(view))
    }

    /// The plan if no log has the writes of `store`.
    fn plan_from_store(&self, store: &IntactStore) -> Plan {
        let term = store.end.term.unwrap_or_default();
        let last_known = self.members.iter().filter_map(|member| member.last_known(term)).max();
        let lost = store
            .last()
            .next()
            .zip(last_known)
            .and_then(|(first, last)| IndexRange::new(first, last));
        Plan::FromStore { store: store.clone(), lost }
    }

    /// Whether the node at `path` may resume as the leader with a log that ends before `end`. The comparison
    /// does not know the entries that only a salvage finds.
    fn may_resume_before(&self, path: &Path, end: (Term, LogIndex)) -> bool {
        let mut compared = self.comparison.iter().flat_map(|found| &found.old_leaders);
        if compared.any(|leader| path == Path::new(leader)) {
            return true;
        }
        let paths = Vec::from_iter(self.members.iter().map(|member| member.path.as_path()));
        let mut members = self.members.iter().enumerate();
        let Some((position, member)) = members.find(|(_, member)| member.path == path) else {
            return false;
        };
        let Some(node) = &member.assessment.report.node else { return false };
        node.logs.iter().filter(|log| log.recency() < Some(end)).any(|log| {
            let Some(leader) = node.resumes_as(&log.group) else { return false };
            let ids = leader.ids_by_name(&paths, log.membership.as_ref()).unwrap_or_default();
            leader.is(ids.get(position).map(String::as_str)) != Some(false)
        })
    }
}

impl Way {
    fn id(&self) -> Option<&String> {
        if let Way::Rebuild { id, .. } = self { id.as_ref().ok() } else { None }
    }
}

impl Member {
    pub(super) fn is_origin_of(&self, backup: &Backup) -> bool {
        match self.id().zip(backup.member.as_ref()) {
            Some((own, recorded)) => own == recorded,
            None => self.path.file_name() == backup.origin.file_name(),
        }
    }

    /// What can be read without a salvage.
    fn log(&self) -> Option<&Log> {
        self.assessment.report.node.as_ref()?.logs.first()
    }

    /// The term and the index of the last entry of that log.
    fn end(&self) -> Option<(Term, LogIndex)> {
        self.log()?.recency()
    }

    /// Whether its later entries follow the end of `kept`. Those of a deposed leader were never committed.
    fn continues(&self, kept: &Extent) -> bool {
        let Some(log) = self.log() else { return false };
        match kept.last_term() {
            Some(term) => log.last_term() >= Some(term),
            None => log.state.hard.commit >= Some(kept.last()),
        }
    }

    /// The last entry of which its files know, unless a leader of `term` has replaced the end of its log.
    pub(super) fn last_known(&self, term: Term) -> Option<LogIndex> {
        let committed = self.log().and_then(|log| log.state.hard.commit.max(log.applied));
        let end = self.end();
        if self.has_known_end() && end.is_some_and(|(last_term, _)| last_term < term) {
            return committed;
        }
        let repair = self.assessment.repaired().map(|repaired| &repaired.repair);
        let salvaged = repair
            .and_then(|repair| repair.last_index.max(repair.holes.last().map(|hole| hole.last())));
        committed.max(salvaged).max(end.map(|(_, last)| last))
    }

    /// Its bases that open without a repair, and do not contradict it.
    fn readable_bases(&self, cluster: &Cluster<'_>) -> Vec<PathBuf> {
        let has_entries = |path: &String| {
            let view = cluster.given.iter().find(|view| view.path == *path);
            view.is_some_and(|view| view.last_index.is_some() && !is_of_other_cluster(view))
        };
        let bases =
            self.assessment.repaired().into_iter().flat_map(|repaired| &repaired.account.bases);
        bases
            .filter(|base| !base.unused.as_ref().is_some_and(|unused| unused.is_mistake()))
            .filter(|base| has_entries(&base.path))
            .map(|base| PathBuf::from(&base.path))
            .collect()
    }

    fn has_known_end(&self) -> bool {
        match &self.assessment.trial {
            _ if matches!(self.condition, Condition::Waiting | Condition::NoVote) => false,
            Some(trial) => trial.repaired.as_ref().is_ok_and(|repaired| {
                !repaired.repair.open_end
                    && !repaired.repair.has_older_state()
                    && !repaired.account.torn_end
            }),
            None => self.assessment.report.node.is_some(),
        }
    }
}

impl Recovery {
    fn of(
        Kept { path: keep, member, extent, way }: Kept<'_>,
        cluster: &Cluster<'_>,
        related: &[&NodeView],
        planner: &Planner<'_>,
    ) -> Recovery {
        let (known_term, last_index) = extent.end;
        let last_term =
            if let Way::Rebuild { last_term, .. } = way { last_term } else { known_term };
        let members = &cluster.members;
        let in_logs = members.iter().filter_map(|other| other.last_known(known_term));
        let in_states = members.iter().filter_map(|other| planner.last_beside_lost_log(other));
        let in_summaries_and_backups = related
            .iter()
            .filter_map(|view| end_of(view))
            .filter_map(|(term, index)| (term >= known_term).then_some(index));
        let last_known = in_logs.chain(in_states).chain(in_summaries_and_backups).max();
        let lost = last_index
            .next()
            .zip(last_known)
            .and_then(|(first, last)| IndexRange::new(first, last));
        let given_voters = members.iter().filter(|other| !cluster.is_learner(&other.path)).count();
        let missing_voters = cluster.voters.saturating_sub(given_voters + cluster.remote.len());
        let known_ends = members.iter().filter(|other| other.has_known_end()).count();
        // The ends of a majority prove nothing if the kept state shows that they are old copies.
        let with_known_end = members.iter().filter(|other| other.has_known_end());
        let remote_ends = cluster.remote.iter().map(|view| end_of(view));
        let longest = with_known_end
            .map(Member::end)
            .chain(remote_ends)
            .flatten()
            .map(|(_, last)| last)
            .max();
        let is_majority_known = known_ends + cluster.remote.len() >= cluster.majority()
            && longest >= extent.state.map(|state| state.index);
        let has_later_writes = |other: &&Member| {
            has_writes_after(&other.assessment.report, last_index) && other.continues(&extent)
        };
        let source_of_later_writes =
            members.iter().filter(has_later_writes).max_by_key(|other| other.end());
        let mut first = vec![keep.clone()];
        let mut emptied = Vec::from_iter(members.iter().map(|other| other.path.clone()));
        emptied.retain(|path| *path != keep);
        if !matches!(way, Way::Rebuild { .. }) {
            // In a bare majority, nobody is elected without the vote of the kept node.
            let mut helpers = cluster.ready();
            helpers.retain(|path| *path != keep);
            // An old leader would resume instead of voting. The kept node has all its entries.
            for path in helpers {
                let application = cluster.comparison.and_then(|found| found.application.as_ref());
                let knows_members =
                    application.is_none_or(|nodes| nodes.knows_members(&path.to_string_lossy()));
                if knows_members && !cluster.may_resume_before(&path, (last_term, last_index)) {
                    first.push(path);
                } else if !emptied.contains(&path) {
                    emptied.push(path);
                }
            }
            emptied.retain(|path| !first.contains(path));
            first.extend(emptied.iter().filter(|path| !cluster.is_learner(path)).cloned());
            first.truncate(cluster.majority());
        }
        let own_last = member.and_then(Member::log).and_then(|log| log.last);
        let mut recovery = Recovery {
            keep,
            last_index,
            last_term,
            lost,
            has_open_end: known_ends < members.len() && !is_majority_known,
            missing_voters,
            is_avoidable: missing_voters > 0
                && cluster.ready().len() + missing_voters >= cluster.majority(),
            first,
            emptied,
            later_writes: source_of_later_writes
                .map(|source| (source.path.clone(), source.readable_bases(cluster))),
            steps: Vec::new(),
            assumption: None,
            may_be_sharded: !matches!(way, Way::Rebuild { .. }) && cluster.has_named_groups(),
            blank: planner.nodes.iter().filter(|path| planner.is_blank(path)).cloned().collect(),
            shortens_log: own_last.is_some_and(|id| id.index > last_index),
            way,
            extent,
            request: member.map_or(&planner.request, |member| &member.request).clone(),
        };
        recovery.steps = procedures::after_preparation(
            &recovery,
            member.and_then(Member::description),
            cluster.majority(),
        );
        recovery
    }

    pub(super) fn of_restart(
        restart: Restart,
        cluster: &Cluster<'_>,
        planner: &Planner<'_>,
    ) -> Recovery {
        let (last_term, last_index) = restart.end;
        let without_files = cluster.members.iter().filter(|member| member.has_no_files());
        let without_files = Vec::from_iter(without_files.map(|member| member.path.clone()));
        let missing_voters =
            restart.voters.saturating_sub(restart.given_voters + without_files.len());
        let mut first =
            Vec::from_iter(restart.heir.iter().chain(&restart.staying).map(PathBuf::from));
        // An empty directory does not show whether its node votes.
        if restart.heir.is_none() && restart.given_voters + without_files.len() == restart.voters {
            first.extend(without_files.iter().cloned());
            first.truncate(restart.quorum);
        }
        let mut recovery = Recovery {
            keep: PathBuf::from(&restart.keep),
            last_index,
            last_term,
            lost: None,
            has_open_end: !without_files.is_empty(),
            missing_voters,
            is_avoidable: missing_voters > 0
                && restart.given_voters + missing_voters > restart.voters / 2,
            first,
            emptied: restart.emptied.iter().map(PathBuf::from).chain(without_files).collect(),
            steps: Vec::new(),
            later_writes: None,
            blank: planner.nodes.iter().filter(|path| planner.is_blank(path)).cloned().collect(),
            assumption: restart.assumption.clone(),
            may_be_sharded: cluster.has_named_groups() || cluster.has_unread_term(),
            shortens_log: false,
            way: Way::Unchanged,
            extent: Extent { end: restart.end, ..Extent::default() },
            request: planner.request.clone(),
        };
        recovery.steps = procedures::with_empty_voters(&recovery, restart.quorum, Some(&restart));
        recovery
    }

    /// The result of `recover`, with the `steps` as they were printed.
    pub fn result(&self, steps: Vec<String>) -> recover::Plan {
        let recovery = recover::Recovery {
            keep: self.keep.to_string_lossy().into_owned(),
            last_index: Some(self.last_index),
            last_term: Some(self.last_term),
            lost: Vec::from_iter(self.lost),
            missing_voters: self.missing_voters as u64,
            peers: None,
            steps,
        };
        recover::Plan::of(recovery)
    }

    /// How the journal records the preparation of a node.
    pub fn origin() -> Origin {
        Origin::new("recover", "--write, with a repair")
    }

    pub fn changes_node(&self) -> bool {
        !matches!(self.way, Way::Unchanged)
    }

    /// Whether the preparation saves writes that can be repeated on the recovered server.
    pub fn saves_later_writes(&self) -> bool {
        self.changes_node() && self.later_writes.is_some()
    }

    /// What the operator must check first, in sentences.
    pub fn precautions(&self) -> Vec<String> {
        procedures::precautions(self)
    }

    /// What the operator must allow.
    pub fn consent(&self) -> Losses {
        let may_lose_entries = self.lost.is_some() || self.shortens_log || !self.blank.is_empty();
        if may_lose_entries { Losses::ENTRIES } else { Losses::NONE }
    }

    /// Why the id of the kept node is not certain. With a wrong id, the node would never become leader.
    pub fn doubt_about_id(&self) -> Option<Refusal> {
        let Way::Rebuild { id, .. } = &self.way else { return None };
        let path = self.keep.to_string_lossy().into_owned();
        match (id.clone(), self.request.member.clone()) {
            (Err(members), None) => Some(Refusal::UnknownMember { path, members }),
            (Err(members), Some(member)) => Some(Refusal::NoSuchMember { member, members }),
            (Ok(id), Some(member)) if id != member => {
                let why = format!(
                    "it keeps the most entries, but it is member {id}, not {member}. Leave out --member"
                );
                Some(Refusal::Doubtful { path, why })
            }
            (Ok(_), _) => None,
        }
    }

    /// Replaces the files of the kept node, which `lease` has locked.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn prepare(
        &self,
        lease: &mut Lease<'_>,
        allowed: Losses,
        observer: &mut dyn Observer,
    ) -> Result<(Changed, Option<LaterWrites>), Error> {
        if self.consent().beyond(allowed) != Losses::NONE {
            return Err(Error::Consent(self.consent()));
        }
        let fs = &lease.fs();
        let clock = lease.clock();
        let path: &Path = &self.keep;
        let dry_run = false;
        let replace_partial = false;
        let result = lease.scratch(dry_run)?;
        let target = Target::check(Arc::clone(fs), &result, replace_partial)?;
        if let Way::Rebuild { sources, store, .. } = &self.way {
            let mut request = self.request.rewind(Purpose::Recovery, self.last_index);
            request.bases.extend(store.clone());
            request.rewind(sources, clock, path, Some((fs, target)), observer)?;
        } else {
            salvage(&self.request, fs, clock, path, target, observer)?;
        }
        let open = &self.request.check.open;
        let mut change = Installation::of(result).change(lease.node(), open)?;
        change.losses = self.consent();
        change.conditions.clone_from(&self.steps);
        // No node that could have counted the old vote takes part in the next election.
        let gate = Gate { fs, clock, open, path, allowed: allowed.and(Losses::VOTE), dry_run };
        let mut later_writes = None;
        if let Some((source, bases)) = &self.later_writes {
            let mut request = self.request.clone();
            request.bases.clone_from(bases);
            later_writes = request.save_later_writes(source, self.last_index, lease, observer)?;
        }
        let (changed, _) = gate.execute(lease, &Recovery::origin(), &change, observer)?;
        Ok((changed, later_writes))
    }
}
