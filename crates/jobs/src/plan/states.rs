//! Compares the intact snapshots and stores with the logs that would lead the cluster. A comparison of
//! the logs cannot see a state whose own log is lost.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::compare::nodes::Comparison;
use crate::event::Observer;
use crate::model::{Finding, Rule};
use crate::plan::extent::{AppliedWrites, Extent, Extents};
use crate::plan::{Cluster, Plan, Planner};
use crate::rewind::input::StateEnd;

/// The newest intact snapshot or store of a node or a file.
pub(super) struct IntactState {
    /// The node or the file.
    pub path: PathBuf,
    end: StateEnd,
    /// Empty if it does not record them.
    member_ids: BTreeSet<String>,
}

impl IntactState {
    /// Whether it is certain that none of the `logs` has its writes.
    fn is_ahead_of(&self, logs: &[&Extent]) -> bool {
        let writes = AppliedWrites::of(self.end, logs.iter().copied());
        // Without a term, a log may have the entries although its commit index has not reached them.
        let may_have_writes = |log: &Extent| match self.end.term {
            Some(_) => writes.are_in(log),
            None => log.last() >= self.end.index,
        };
        !logs.iter().any(|log| may_have_writes(log))
    }

    /// Whether it lacks a member that `log` has at its last entry. A recovery removes members without an
    /// entry, and both sides may then reach the same indexes and terms.
    fn lacks_member_of(&self, log: &Extent) -> bool {
        let Some(members) = &log.members else { return false };
        let is_comparable = (members.since.index..=log.last()).contains(&self.end.index);
        is_comparable
            && !self.member_ids.is_empty()
            && members.servers.iter().any(|server| !self.member_ids.contains(&server.id))
    }

    /// Reports that the voters of `comparison`, which all lack its writes, must not elect a leader.
    pub fn report_outdated_voters(&self, comparison: &mut Comparison) {
        let cluster = &mut comparison.outcome.cluster;
        for verdict in &mut cluster.groups {
            verdict.may_lead.clear();
            verdict.most_complete.clear();
        }
        for view in &mut cluster.nodes {
            view.may_lead = view.may_lead.and(Some(false));
        }
        let path = self.path.display();
        let last = self.end.index;
        let found = format!(
            "{path} has an intact state with the committed entries up to {last}, which no intact voter has. \
             These voters are old copies, or have lost writes"
        );
        comparison.outcome.findings.extend([Finding::note(Rule::LOST_COMMIT, found)]);
    }
}

/// The plan if the log at `path`, which would be kept, is not of one history with all the `states`.
pub(super) fn choice_of_history(
    states: &[IntactState],
    path: &Path,
    log: &Extent,
    extents: &Extents<'_>,
) -> Option<Plan> {
    for state in states.iter().filter(|state| state.path != path) {
        if state.lacks_member_of(log) {
            return Some(choice_after_recovery(path, state));
        }
        if AppliedWrites::of(state.end, extents.all()).are_bypassed_by(log) {
            return Some(choice_after_bypass(path, &state.path));
        }
    }
    None
}

fn choice_after_recovery(log: &Path, state: &IntactState) -> Plan {
    let log = log.display();
    let index = state.end.index;
    let state = state.path.display();
    Plan::Choose(format!(
        "{state} and {log} have different members at entry {index}, so one of them is from before a recovery \
         or a restore. Each may have writes that the other lacks"
    ))
}

/// The files do not show whether the later entries of `log` were committed, so either side may have
/// acknowledged writes that the other lacks.
pub(super) fn choice_after_bypass(log: &Path, state: &Path) -> Plan {
    let log = log.display();
    let state = state.display();
    Plan::Choose(format!(
        "{state} has committed writes that {log} lacks, although {log} has entries of a later term. \
         If you have recovered or restored the cluster, {state} is from before that: leave it out. \
         Otherwise these entries were never committed: leave out {log}"
    ))
}

/// The newest of the `states` whose writes none of the ready voters has.
pub(super) fn ahead_of_voters(
    states: Vec<IntactState>,
    cluster: &Cluster<'_>,
    extents: &Extents<'_>,
) -> Option<IntactState> {
    let ready = cluster.ready();
    let logs: Vec<&Extent> = ready.iter().map(|path| extents.at(path)).collect::<Option<_>>()?;
    let ahead = states.into_iter().filter(|state| state.is_ahead_of(&logs));
    ahead.max_by_key(|state| state.end.recency())
}

impl Planner<'_> {
    pub(super) fn intact_states<'p>(
        &self,
        paths: impl IntoIterator<Item = &'p PathBuf>,
        observer: &mut dyn Observer,
    ) -> Vec<IntactState> {
        paths.into_iter().filter_map(|path| self.intact_state(path, observer)).collect()
    }

    fn intact_state(&self, path: &Path, observer: &mut dyn Observer) -> Option<IntactState> {
        let input = self.open_intact_state(path, observer)?;
        let members = &input.newest_state()?.members;
        Some(IntactState {
            path: path.to_owned(),
            end: input.state_end()?,
            member_ids: members.iter().map(|server| server.id.clone()).collect(),
        })
    }
}
