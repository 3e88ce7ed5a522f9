//! What one node can contribute to an election.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_model::remedy::Loss;
use raftlog_model::{Code, LogIndex};
use raftlog_store::journal::{Recorded, resolved};
use raftlog_store::servers::{has_word_for_copy, original_of};
use raftlog_store::snapshots::Snapshots;
use raftlog_store::{Found, Level, Recognised, StoreError};

use crate::assess::{self, Assessment, Kind};
use crate::change::{Node, later_writes_script, place_of_log};
use crate::compare::nodes::{Compared, Comparison, NodeView, WhyNotKind};
use crate::gate;
use crate::recover::plan::{
    Backup, Plan, Planner, can_vote, end_of, hindrance, is_of_other_cluster, procedures, views,
};
use crate::repair::UnusedKind;

/// A node, assessed with the other nodes and the backups as its bases.
pub struct Member {
    pub path: PathBuf,
    pub request: assess::Request,
    pub assessment: Assessment,
    pub(super) condition: Condition,
    /// The directory around a log that cannot be opened.
    pub(super) remains: Option<Recognised>,
}

/// What a node needs before it can take part in an election.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    /// It can start and vote.
    Ready,
    /// It can start and vote after its recommended fix.
    Repairable,
    /// After its recommended fix, it must wait for a leader.
    RepairableForLeader,
    /// It has had a fix after which it must wait for a leader.
    Waiting,
    /// Only a leader or a recovery makes it usable.
    Lost,
    /// It has no error, but it is empty, a copy or a non-voter.
    NoVote,
    /// It is no longer a member.
    Removed,
    /// It has steps of its own, or may not belong to the cluster.
    Undecided,
}

impl Member {
    /// Whether it is damaged, and so cannot start before a repair or an election.
    pub(super) fn starts_later(&self) -> bool {
        matches!(
            self.condition,
            Condition::Repairable
                | Condition::RepairableForLeader
                | Condition::Waiting
                | Condition::Lost
        )
    }

    /// Its id, if a file records that.
    pub(super) fn id(&self) -> Option<&String> {
        self.description().or(self.remains.as_ref())?.ownership.as_ref()?.node.as_ref()
    }

    /// Whether `backup` was made of this node. The ids decide, or else the names of the directories.
    pub(super) fn is_origin_of(&self, backup: &Backup) -> bool {
        match self.id().zip(backup.member.as_ref()) {
            Some((own, recorded)) => own == recorded,
            None => self.path.file_name() == backup.origin.file_name(),
        }
    }

    pub(super) fn has_errors(&self) -> bool {
        let report = &self.assessment.report;
        report.problem.is_some() || report.findings.errors() > 0
    }

    /// A damaged backup or a saved snapshot serves only as a base.
    pub(super) fn is_archive(&self) -> bool {
        let report = &self.assessment.report;
        report.archive.is_some() || matches!(report.found, Some(Found::Archive(_)))
    }

    /// Whether its recommended fix depends on the other nodes or the backups.
    pub fn uses_bases(&self) -> bool {
        self.assessment.recommended().is_some_and(|fix| fix.uses_bases)
    }

    /// Whether its directory has no log, and nothing that shows its server.
    pub fn has_no_files(&self) -> bool {
        let error = self.assessment.report.open_error().and_then(|error| error.other());
        matches!(error, Some(StoreError::NotFound { .. })) && self.assessment.options.is_empty()
    }

    /// Whether it only has to start after the election.
    pub fn is_waiting(&self) -> bool {
        self.condition == Condition::Waiting
    }

    /// Its condition according to its assessment and its `view`. The first rule that applies decides.
    fn condition_by_files(&self, view: Option<&NodeView>) -> Condition {
        let assessment = &self.assessment;
        let is_unsupported = matches!(
            assessment.report.open_error().and_then(|error| error.other()),
            Some(StoreError::Unsupported { .. })
        );
        if is_unsupported || view.is_some_and(is_of_other_cluster) {
            return Condition::Undecided;
        }
        if assessment.report.findings.with_code(Code::REMOVED_NODE) > 0 {
            return Condition::Removed;
        }
        let fix = assessment.recommended().filter(|fix| !fix.is_tidying);
        // A fix decides only if it changes the node, and needs nothing more from the operator.
        if let Some(fix) = fix.filter(|fix| fix.changes_node() && fix.needs.is_empty()) {
            match (assessment.needs_leader(), fix.kind) {
                (true, Kind::NewLog) => return Condition::RepairableForLeader,
                (true, _) => return Condition::Lost,
                (false, Kind::NewLog) if fix.uses_bases => return Condition::Repairable,
                (false, _) if fix.loss.loses == Loss::Nothing => return Condition::Repairable,
                (false, _) => {}
            }
        }
        let hindrance = view.and_then(hindrance);
        let has_own_steps =
            fix.is_some_and(|fix| fix.kind == Kind::Manual && fix.loss.loses == Loss::Nothing);
        if view.is_some_and(|view| view.recovery.is_some()) {
            Condition::Undecided
        } else if assessment.needs_leader() {
            Condition::Lost
        } else if view.is_some_and(can_vote) {
            Condition::Ready
        } else if has_own_steps || hindrance == Some(WhyNotKind::UnknownMember) {
            Condition::Undecided
        } else if self.has_errors() {
            Condition::Lost
        } else if hindrance == Some(WhyNotKind::Fault) {
            Condition::Undecided
        } else {
            Condition::NoVote
        }
    }
}

impl Planner<'_> {
    /// Assesses the node at `path` alone, and again with its bases if it may be damaged.
    pub(super) fn assess(
        &self,
        path: &Path,
        comparison: Option<&Comparison>,
        observer: &mut dyn Observer,
    ) -> Result<Member, StoreError> {
        let mut request = self.request.clone();
        let mut assessment = request.run(self.fs, self.clock, path, observer);
        request.bases = self.nodes_and_backups().filter(|copy| *copy != path).cloned().collect();
        // Without checksums, only the comparison shows a changed value.
        let is_suspect = assessment.report.problem.is_some()
            || !assessment.report.findings.is_sound()
            || comparison.is_some_and(|found| found.serious_conflict().is_some());
        if is_suspect && !request.bases.is_empty() {
            assessment = request.run(self.fs, self.clock, path, observer);
        }
        if assessment.report.is_stopped() {
            return Err(StoreError::Stopped);
        }
        let damage = assessment.report.open_error().filter(|error| error.finding().is_some());
        let remains = damage.and_then(|error| place_of_log(self.fs.as_ref(), path, error));
        let mut member = Member {
            path: path.to_owned(),
            request,
            assessment,
            condition: Condition::Undecided,
            remains,
        };
        let view = views(comparison).iter().find(|view| *path == *view.path);
        member.condition = match member.condition_by_files(view) {
            Condition::Ready if self.waits_for_leader(path, observer) => Condition::Waiting,
            Condition::Lost | Condition::RepairableForLeader
                if self.may_be_foreign(&member, comparison) =>
            {
                Condition::Undecided
            }
            condition => condition,
        };
        Ok(member)
    }

    /// The last change of the node at `path`, if it `is_wanted`, and whether the node has received or
    /// written entries since.
    fn last_change(
        &self,
        path: &Path,
        is_wanted: impl Fn(&Recorded) -> bool,
        observer: &mut dyn Observer,
    ) -> Option<(Recorded, bool)> {
        let log = self.subject(path).and_then(Compared::open_log);
        let node = Node::with_log(self.fs, path, &self.request.check.open, log).ok()?;
        let change = node.last_change().filter(|change| is_wanted(change))?;
        let state = self.request.check.run(self.fs, self.clock, path, observer).node?;
        let has_advanced = gate::has_advanced(change, &state);
        Some((change.clone(), has_advanced.unwrap_or(node.conditions_of_start().is_empty())))
    }

    /// Whether the last change of the node has made it wait for a leader, and none has sent it entries yet.
    pub(super) fn waits_for_leader(&self, path: &Path, observer: &mut dyn Observer) -> bool {
        let change = self.last_change(path, |change| change.journal.needs_leader(), observer);
        change.is_some_and(|(_, has_advanced)| !has_advanced)
    }

    /// The plan if a recovery has prepared the node at `path`, and is not complete yet.
    /// A recovery records its remaining steps as the conditions of its change.
    pub(super) fn prepared(
        &self,
        path: &Path,
        comparison: Option<&Comparison>,
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        let is_recovery = |change: &Recorded| super::Recovery::origin().has_made(change);
        let (change, has_advanced) = self.last_change(path, is_recovery, observer)?;
        let own = views(comparison).iter().find(|view| *path == *view.path);
        if has_advanced {
            // The recovery has given it a new cluster id, so the old nodes outnumber it.
            let is_outnumbered = is_of_other_cluster(own?) && comparison?.can_elect() != Some(true);
            let steps = procedures::after_first_run(path);
            return is_outnumbered.then(|| Plan::Prepared {
                node: path.to_owned(),
                steps,
                script: None,
            });
        }
        let intact = views(comparison).iter().filter(|view| can_vote(view));
        if let Some(end) = own.and_then(end_of)
            && let Some(newest) = intact.max_by_key(|view| (end_of(view), &view.path))
            && end_of(newest) > Some(end)
        {
            return Some(Plan::Revert {
                node: path.to_owned(),
                ahead: PathBuf::from(&newest.path),
            });
        }
        let script = later_writes_script(self.fs.as_ref(), &change);
        Some(Plan::Prepared { node: path.to_owned(), steps: change.journal.conditions, script })
    }

    /// Leaves one directory for each node. The others remain bases, but do not count as further voters.
    pub(super) fn drop_copies(&self, members: &mut Vec<Member>) {
        let real = |member: &Member| resolved(self.fs.as_ref(), &member.path);
        let is_same_node = |original: &Member, other: &Member| {
            let has_same_id = original.id().is_some() && original.id() == other.id();
            let source = original_of(&real(other)).unwrap_or(real(other));
            has_same_id || source == real(original)
        };
        let mut candidates = std::mem::take(members);
        // Of two directories of one node, prefer the one whose name does not suggest a copy.
        candidates.sort_by_key(|member| {
            (has_word_for_copy(Path::new(""), &member.path), member.path.clone())
        });
        for member in candidates {
            if !members.iter().any(|original| is_same_node(original, &member)) {
                members.push(member);
            }
        }
        members.sort_by_key(|member| member.path.clone());
    }

    /// Whether an intact node contradicts the salvage of a log that the comparison could not open.
    fn may_be_foreign(&self, member: &Member, comparison: Option<&Comparison>) -> bool {
        let Some(repaired) = member.assessment.repaired() else { return false };
        let is_intact_node = |path: &String| {
            self.is_node(path)
                && views(comparison).iter().any(|view| view.path == *path && can_vote(view))
        };
        let mut contradicting = repaired.account.bases.iter().filter(|base| {
            base.unused.as_ref().is_some_and(|unused| unused.kind == UnusedKind::OtherHistory)
        });
        member.assessment.report.open_error().is_some()
            && repaired.account.is_contradicted()
            && contradicting.any(|base| is_intact_node(&base.path))
    }

    /// The last entry in the snapshots or the state file of a node whose log cannot be opened.
    pub(super) fn last_beside_lost_log(&self, member: &Member) -> Option<LogIndex> {
        let snapshots = Snapshots::of(self.fs, member.remains.as_ref()?).ok()??;
        let proven = snapshots.prove(Level::Quick, &mut |_| ControlFlow::Continue(())).ok()?;
        Some(proven.newest?.index)
    }

    /// The nodes that are empty directories, as the mount point of a missing disk is.
    pub(super) fn blank_nodes(&self) -> Vec<PathBuf> {
        let mut nodes = self.nodes.clone();
        nodes.retain(|path| self.fs.list(path).is_ok_and(|names| names.is_empty()));
        nodes
    }
}
