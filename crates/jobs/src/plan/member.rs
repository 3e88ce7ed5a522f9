//! What one node can contribute to an election.

use std::path::{Path, PathBuf};

use crate::assess::{self, Assessment, Kind, waits_for_leader};
use crate::change::Node;
use crate::compare::nodes::{Comparison, NodeView, WhyNotKind};
use crate::event::Observer;
use crate::model::Rule;
use crate::model::remedy::Loss;
use crate::plan::{Plan, Planner, can_vote, is_of_other_cluster, views};
use crate::store::{Found, StoreError};

/// A node, assessed with the other nodes and the backups as its bases.
pub struct Member {
    pub path: PathBuf,
    pub request: assess::Request,
    pub assessment: Assessment,
    pub(super) condition: Condition,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    /// It can start and vote.
    Ready,
    /// It can after its recommended fix.
    Repairable,
    /// After its recommended fix, it must wait for a leader.
    RepairableForLeader,
    /// It has had such a fix.
    Waiting,
    /// Only a leader or a recovery makes it usable.
    Lost,
    /// It has no error, but it is empty, a copy or a non-voter.
    NoVote,
    /// It is no member any more.
    Removed,
    /// It has steps of its own, or may not belong to the cluster.
    Undecided,
}

impl Member {
    pub(super) fn starts_later(&self) -> bool {
        matches!(
            self.condition,
            Condition::Repairable
                | Condition::RepairableForLeader
                | Condition::Waiting
                | Condition::Lost
        )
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

    /// Whether it only has to start after the election.
    pub fn is_waiting(&self) -> bool {
        self.condition == Condition::Waiting
    }

    fn condition_by_files(&self, view: Option<&NodeView>) -> Condition {
        let assessment = &self.assessment;
        let is_unsupported = matches!(
            assessment.report.open_error().and_then(|error| error.other()),
            Some(StoreError::Unsupported { .. })
        );
        if is_unsupported || view.is_some_and(is_of_other_cluster) {
            return Condition::Undecided;
        }
        if assessment.report.findings.with_code(Rule::REMOVED_NODE) > 0 {
            return Condition::Removed;
        }
        let fix = assessment.recommended().filter(|fix| !fix.is_tidying);
        if let Some(fix) = fix.filter(|fix| fix.changes_node() && fix.needs.is_empty()) {
            match (assessment.needs_leader(), fix.kind) {
                (true, Kind::NewLog) => return Condition::RepairableForLeader,
                (true, _) => return Condition::Lost,
                (false, Kind::NewLog) if fix.uses_bases => return Condition::Repairable,
                (false, _) if fix.loss.loses == Loss::Nothing => return Condition::Repairable,
                (false, _) => {}
            }
        }
        let hindrance = view.and_then(|view| view.why_not.as_ref()).map(|why| why.kind);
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
    pub(super) fn assess(
        &self,
        path: &Path,
        comparison: Option<&Comparison>,
        observer: &mut dyn Observer,
    ) -> Result<Member, StoreError> {
        let mut request = self.request.clone();
        let mut assessment = request.run(self.fs, self.clock, path, observer);
        let copies = self.nodes.iter().chain(self.backups.iter().map(|backup| &backup.path));
        request.bases = copies.filter(|copy| *copy != path).cloned().collect();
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
        let mut member =
            Member { path: path.to_owned(), request, assessment, condition: Condition::Undecided };
        let view = views(comparison).iter().find(|view| *path == *view.path);
        member.condition = match member.condition_by_files(view) {
            Condition::Ready if self.waits_for_leader(path) => Condition::Waiting,
            condition => condition,
        };
        Ok(member)
    }

    pub(super) fn waits_for_leader(&self, path: &Path) -> bool {
        let node = Node::at(self.fs, path, &self.request.check.open);
        node.is_ok_and(|node| waits_for_leader(node.conditions_of_start()))
    }

    /// A recovery records its remaining steps as the conditions of its change.
    pub(super) fn prepared(&self, path: &Path) -> Option<Plan> {
        let node = Node::at(self.fs, path, &self.request.check.open).ok()?;
        let steps = node.conditions_of_start().to_vec();
        let is_prepared =
            !steps.is_empty() && super::Recovery::origin().has_made(node.changes().last()?);
        is_prepared.then(|| Plan::Prepared { node: path.to_owned(), steps })
    }
}
