//! Describes the recovery from the node that `keep` has chosen, and prepares that node.
//!
//! A rebuilt node starts alone as the sole voter, and all other nodes are emptied. Any other kept node
//! keeps its members, and starts with a bare majority, in which nobody is elected without its vote.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::{IndexRange, LogIndex, Term};
use raftlog_store::target::Target;

use crate::assess::{self, Error, Groups, LaterWrites};
use crate::change::{Changed, Installation, Lease, Origin};
use crate::compare::nodes::NodeView;
use crate::compare::nodes::empty_voters::Restart;
use crate::compare::recover::{self, Refusal};
use crate::gate::Gate;
use crate::node::is_placeholder;
use crate::recover::plan::extent::Extent;
use crate::recover::plan::keep::Kept;
use crate::recover::plan::survivor::{Way, salvage};
use crate::recover::plan::{Cluster, Member, Planner, procedures};
use crate::rewind::Purpose;

/// A recovery from the node for which the given files can save the most.
pub struct Recovery {
    /// The node from which the cluster is recovered.
    pub keep: PathBuf,
    pub last_index: LogIndex,
    pub last_term: Term,
    /// The later entries that are known to have existed.
    pub lost: Option<IndexRange>,
    /// Whether damage may hide further committed entries.
    pub has_open_end: bool,
    /// Number of voters that were not given.
    pub missing_voters: usize,
    /// Whether the missing voters could still form a majority with the intact nodes.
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

impl Cluster<'_> {
    fn has_named_groups(&self) -> bool {
        self.given.iter().any(|view| view.group.name().is_some_and(|name| !is_placeholder(name)))
            || self.members.iter().any(|member| member.assessment.groups() == Groups::Named)
    }

    /// Records that raftlog cannot assign to the log may be those of further groups, whose logs are empty.
    fn has_unread_term(&self) -> bool {
        self.given.iter().any(|view| view.last_index.is_some() && view.hard_state.term.is_none())
    }

    /// The nodes that start first, and the nodes that are emptied, if `keep` keeps its members and its log
    /// ends at `end`. `emptied` starts as all other nodes that are here.
    fn bare_majority(
        &self,
        keep: &Path,
        end: (Term, LogIndex),
        mut emptied: Vec<PathBuf>,
    ) -> (Vec<PathBuf>, Vec<PathBuf>) {
        let application = self.comparison.and_then(|found| found.application.as_ref());
        let mut first = vec![keep.to_owned()];
        for path in self.ready().into_iter().filter(|path| path != keep) {
            let knows_members =
                application.is_none_or(|nodes| nodes.knows_members(&path.to_string_lossy()));
            // An old leader would resume instead of voting. The kept node has all its entries.
            if knows_members && !self.may_resume_before(&path, end) {
                first.push(path);
            } else if !emptied.contains(&path) {
                emptied.push(path);
            }
        }
        emptied.retain(|path| !first.contains(path));
        // Emptied voters fill up the majority. No further node starts, so nobody is elected without the
        // vote of the kept node.
        first.extend(emptied.iter().filter(|path| !self.is_learner(path)).cloned());
        first.truncate(self.majority());
        (first, emptied)
    }

    /// Whether the node at `path` may resume as the leader with a log that ends before `end`. The comparison
    /// does not know the entries that only a salvage finds.
    fn may_resume_before(&self, path: &Path, end: (Term, LogIndex)) -> bool {
        if self.is_old_leader(path) {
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

impl Recovery {
    /// `related` are the summaries and backups that share the history of the nodes.
    pub(super) fn of(
        Kept { path: keep, member, extent, way }: Kept<'_>,
        cluster: &Cluster<'_>,
        related: &[&NodeView],
        planner: &Planner<'_>,
    ) -> Recovery {
        let last_index = extent.last();
        let is_rebuilt = matches!(way, Way::Rebuild { .. });
        let last_term =
            if let Way::Rebuild { last_term, .. } = way { last_term } else { extent.end.0 };
        let lost = planner.entries_lost_after(&extent, cluster, related);

        let paths = cluster.members.iter().map(|other| &other.path);
        let given_voters = paths.clone().filter(|path| !cluster.is_learner(path)).count();
        let missing_voters = cluster.voters.saturating_sub(given_voters + cluster.remote.len());
        let others = paths.filter(|path| **path != keep).cloned().collect();
        let (first, emptied) = if is_rebuilt {
            (vec![keep.clone()], others)
        } else {
            cluster.bare_majority(&keep, (last_term, last_index), others)
        };

        let own_last = member.and_then(Member::log).and_then(|log| log.last);
        let mut recovery = Recovery {
            keep,
            last_index,
            last_term,
            lost,
            has_open_end: cluster.may_hide_entries_after(&extent),
            missing_voters,
            is_avoidable: missing_voters > 0
                && cluster.ready().len() + missing_voters >= cluster.majority(),
            first,
            emptied,
            later_writes: cluster.later_writes_after(&extent),
            steps: Vec::new(),
            assumption: None,
            may_be_sharded: !is_rebuilt && cluster.has_named_groups(),
            blank: planner.blank_nodes(),
            shortens_log: own_last.is_some_and(|id| id.index > last_index),
            way,
            extent,
            request: member.map_or(&planner.request, |member| &member.request).clone(),
        };
        let description = member.and_then(Member::description);
        recovery.steps = procedures::after_preparation(&recovery, description, cluster.majority());
        recovery
    }

    /// The recovery for the `restart` of an application, which changes no node.
    pub(super) fn of_restart(
        restart: Restart,
        cluster: &Cluster<'_>,
        planner: &Planner<'_>,
    ) -> Recovery {
        let (last_term, last_index) = restart.end;
        let without_files = cluster.without_files();
        let present_voters = restart.given_voters + without_files.len();
        let missing_voters = restart.voters.saturating_sub(present_voters);
        let mut first =
            Vec::from_iter(restart.heir.iter().chain(&restart.staying).map(PathBuf::from));
        // An empty directory does not show whether its node votes.
        if restart.heir.is_none() && present_voters == restart.voters {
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
            blank: planner.blank_nodes(),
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

    /// Whether the kept node must be prepared.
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
