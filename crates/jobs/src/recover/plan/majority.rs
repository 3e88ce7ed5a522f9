//! Checks that a majority which can start has the writes of every given snapshot and store. The comparison
//! of the logs cannot see a state whose own log is lost.

use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_model::{Code, Finding, GroupId, LogIndex, Severity};
use raftlog_store::StoreError;

use crate::compare::nodes::Compared;
use crate::recover::plan::extent::{AppliedWrites, Extents};
use crate::recover::plan::newer_file::kept_by;
use crate::recover::plan::states::{IntactState, choice_of_history};
use crate::recover::plan::{Cluster, Plan, Planner};
use crate::rewind::history::entries_before_state;

/// The state of a damaged `node` has the entries up to `last`, and no ready voter has them all.
pub(super) struct StateAhead {
    pub node: PathBuf,
    pub last: LogIndex,
}

/// Why the majority must not simply start.
pub(super) enum Objection {
    /// The voters lack writes that a damaged node has.
    Outdated(StateAhead),
    /// This plan comes first.
    Plan(Plan),
}

impl Planner<'_> {
    /// Checks in this order:
    ///
    /// 1. Some ready voter may have the writes of each damaged node's state.
    /// 2. Those states are of one history with the log that would lead.
    /// 3. Some ready voter may have the writes of each given file, or else no recovery would save them.
    pub(super) fn objection_to_start(
        &self,
        cluster: &Cluster<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Objection>, StoreError> {
        if !cluster.has_majority() || cluster.needs_decision() {
            return Ok(None);
        }
        // The comparison has already considered each file with a log.
        let files = self.given_files(cluster).into_iter().filter(|path| !cluster.is_compared(path));
        let of_files = self.intact_states(files, observer);
        let of_nodes = self.intact_states(cluster.damaged(), observer);
        if of_nodes.is_empty() && of_files.is_empty() {
            return Ok(None);
        }
        let extents = self.extents(cluster, None)?;
        if let Some(state) = self.ahead_of_voters(&of_nodes, cluster, &extents)? {
            return Ok(Some(Objection::Outdated(StateAhead {
                node: state.path.clone(),
                last: state.end.index,
            })));
        }
        if let Some((path, log)) = kept_by(None, cluster, &extents)
            && let Some(choice) = choice_of_history(&of_nodes, &path, &log, &extents)
        {
            return Ok(Some(Objection::Plan(choice)));
        }
        let Some(file) = self.ahead_of_voters(&of_files, cluster, &extents)? else {
            return Ok(None);
        };
        let Some(plan) = self.without_majority(cluster, observer)? else { return Ok(None) };
        // A file from before a restore may be ahead only by its index, and then needs no recovery.
        let is_needed = match &plan {
            Plan::Recover(_)
            | Plan::Restore { .. }
            | Plan::FromStore { .. }
            | Plan::KeepOnly(_) => {
                let kept = kept_by(Some(&plan), cluster, &extents);
                kept.is_some_and(|(_, log)| log.last() >= file.end.index)
            }
            _ => true,
        };
        Ok(is_needed.then_some(Objection::Plan(plan)))
    }

    /// The newest of the `states` whose writes certainly no ready voter has.
    fn ahead_of_voters<'s>(
        &self,
        states: &'s [IntactState],
        cluster: &Cluster<'_>,
        extents: &Extents<'_>,
    ) -> Result<Option<&'s IntactState>, StoreError> {
        let mut ahead = Vec::new();
        for state in states {
            let mut may_be_kept = false;
            for voter in cluster.ready() {
                may_be_kept = may_be_kept || self.may_have_writes(&voter, state, extents)?;
            }
            if !may_be_kept {
                ahead.push(state);
            }
        }
        Ok(ahead.into_iter().max_by_key(|state| state.end.recency()))
    }

    /// Returns false only if the files prove that `voter` lacks writes of `state`.
    fn may_have_writes(
        &self,
        voter: &Path,
        state: &IntactState,
        extents: &Extents<'_>,
    ) -> Result<bool, StoreError> {
        let subject = self.subject(voter);
        let Some(log) = extents.at(voter) else { return Ok(true) };
        // The server of a live copy may have received the entries a moment later.
        if subject.is_some_and(Compared::is_live) {
            return Ok(true);
        }
        if AppliedWrites::of(state.end, extents.all()).are_in(log) {
            return Ok(true);
        }
        if state.end.term.is_some() || log.last() < state.end.index {
            return Ok(false);
        }
        // The commit index lags after a kill, so without a term only the newest key shows other entries.
        let source = subject.and_then(Compared::open_log);
        let (Some(store), Some(source)) = (&state.store, source) else { return Ok(true) };
        let Some(probed) = entries_before_state(state.end.index) else { return Ok(true) };
        let entries = source.store.entries(&GroupId::Unnamed, probed)?;
        Ok(!store.contradicts(entries.map(|read| Ok(read?.entry)))?)
    }

    /// A warning if a damaged node may have a newer state than the majority, which could not be examined.
    pub(super) fn unexamined_state(&self, cluster: &Cluster<'_>) -> Option<Finding> {
        let cause = match (self.summary_without_log(cluster), self.failed_reads.check()) {
            (_, Err(error)) => error.to_string(),
            (Some(view), Ok(())) => format!("{} is the summary of a node without a log", view.path),
            (None, Ok(())) => return None,
        };
        let found = format!(
            "{cause}, so raftlog has not checked for a snapshot or store that is newer than the other voters. \
             That matters only if they were restored from older copies"
        );
        Some(Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning))
    }
}
