//! Reads the intact snapshots and stores, and checks that they are of one history with the log that would lead.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_store::etcd_wal::SavedStore;

use crate::node::StateEnd;
use crate::recover::plan::extent::{AppliedWrites, Extent, Extents};
use crate::recover::plan::{Plan, Planner};

/// The newest intact snapshot or store of a node or a file.
pub(super) struct IntactState {
    /// The node or the file.
    pub path: PathBuf,
    pub end: StateEnd,
    /// `None` for a snapshot.
    pub store: Option<SavedStore>,
    /// Empty if it does not record them.
    member_ids: BTreeSet<String>,
}

impl IntactState {
    /// Whether it lacks a member that `log` has at its last entry. A recovery removes members without an
    /// entry, and both sides may then reach the same indexes and terms.
    fn lacks_member_of(&self, log: &Extent) -> bool {
        let index = self.end.index;
        if self.member_ids.is_empty() || log.last() < index {
            return false;
        }
        let in_effect = log.memberships.iter().find(|members| members.since.index <= index);
        let (Some(then), Some(newest)) = (in_effect, log.memberships.first()) else { return false };
        // A compaction may hide the removal of a member, so only those count that are still members.
        let has_stayed = |id: &String| newest.servers.iter().any(|server| server.id == *id);
        then.servers
            .iter()
            .any(|server| has_stayed(&server.id) && !self.member_ids.contains(&server.id))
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
        let state = input.newest_state()?;
        Some(IntactState {
            path: path.to_owned(),
            end: input.state_end()?,
            store: state.open_store(),
            member_ids: state.members.iter().map(|server| server.id.clone()).collect(),
        })
    }
}
