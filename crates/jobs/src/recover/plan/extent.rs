//! Decides whether a log has every write of a snapshot or store.
//!
//! All that a state has applied was committed. A longer log may still lack these writes, because it may
//! end with the entries of a deposed leader. So may a log that ends in a later term, as in figure 8 of the
//! Raft paper. Only the term of the state's last entry decides.
//!
//! A store of etcd 3.4 records no term, so the commit index of a log must reach its last entry. If
//! no log shows the term of that entry, the store is kept, and the plan announces the lost entries.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_model::{LogIndex, Term};
use raftlog_store::StoreError;

use crate::compare::nodes::{Compared, NodeView};
use crate::node::{Log, Membership, StateEnd, Terms};
use crate::recover::plan::{Cluster, IntactStore, Planner, can_vote, end_of, views};

/// How far a log reaches, together with its own state.
#[derive(Clone, Default)]
pub(super) struct Extent {
    /// The term and the index of the last entry. An unknown term is 0, so that it wins no comparison.
    pub end: (Term, LogIndex),
    /// Its newest snapshot or store.
    pub state: Option<StateEnd>,
    /// The last entry that was removed from the beginning of the log, and so was committed.
    pub compacted: Option<LogIndex>,
    /// The stored commit index.
    pub commit: Option<LogIndex>,
    pub terms: Terms,
    /// Newest first.
    pub memberships: Vec<Membership>,
}

impl Extent {
    pub fn of_state(state: StateEnd) -> Extent {
        let end = (state.term.unwrap_or_default(), state.index);
        Extent { end, state: Some(state), ..Extent::default() }
    }

    pub fn last_term(&self) -> Option<Term> {
        let (term, _) = self.end;
        (term != Term::default()).then_some(term)
    }

    pub fn last(&self) -> LogIndex {
        let (_, index) = self.end;
        index
    }

    /// Whether its own files prove that it has the writes of `state`.
    fn covers(&self, state: StateEnd) -> bool {
        if self.last() < state.index {
            return false;
        }
        // A cluster into which the state was restored may have lower terms.
        let applied = self.state.map(|own| own.index).max(self.compacted);
        if applied >= Some(state.index) {
            return true;
        }
        match state.term {
            Some(term) => self.terms.at(state.index) == Some(term),
            None => self.has_committed(state.index),
        }
    }

    /// The stored commit index lags by one entry. If that entry continues the term of the committed one,
    /// only a new leader can have replaced it, and the first entry of a leader is empty.
    fn has_committed(&self, index: LogIndex) -> bool {
        let Some(commit) = self.commit else { return false };
        if commit >= index {
            return true;
        }
        let term = self.terms.at(index);
        commit.next() == Some(index) && term.is_some() && term == self.terms.at(commit)
    }

    /// The latest term that an entry or its state records.
    fn latest_term(&self) -> Option<Term> {
        self.terms.last().max(self.state.and_then(|state| state.term))
    }
}

/// The writes of an intact snapshot or store, which a recovery must keep.
pub(super) struct AppliedWrites {
    state: StateEnd,
    /// The term of the last write, according to the state or else to a log that has committed it.
    term: Option<Term>,
}

impl AppliedWrites {
    pub fn of<'e>(state: StateEnd, logs: impl Iterator<Item = &'e Extent>) -> AppliedWrites {
        let covering = logs.filter(|log| log.covers(state));
        let term_in_logs = covering.filter_map(|log| log.terms.at(state.index)).max();
        AppliedWrites { state, term: state.term.or(term_in_logs) }
    }

    /// Supplies the term that `log` may lack if it ends with these writes.
    pub fn supply_term(&self, log: &mut Extent) {
        if let Some(term) = self.term
            && log.last() == self.state.index
        {
            log.end = log.end.max((term, self.state.index));
        }
    }

    pub fn are_in(&self, log: &Extent) -> bool {
        log.covers(self.state) || log.covers(StateEnd { term: self.term, ..self.state })
    }

    /// Whether `log` has continued in a later term without these writes. Its leader may have been deposed, or may have
    /// led a cluster that was recovered or restored, and has acknowledged other writes.
    pub fn are_bypassed_by(&self, log: &Extent) -> bool {
        self.term.is_some() && log.latest_term() > self.term && !self.are_in(log)
    }
}

/// The extents of the given logs that open without a salvage.
pub(super) struct Extents<'c> {
    by_path: BTreeMap<&'c Path, Extent>,
    /// The nodes that can vote as they are.
    intact: Vec<&'c Path>,
}

impl<'c> Extents<'c> {
    pub fn at(&self, path: impl AsRef<Path>) -> Option<&Extent> {
        self.by_path.get(path.as_ref())
    }

    pub fn all(&self) -> impl Iterator<Item = &Extent> {
        self.by_path.values()
    }

    pub fn intact(&self) -> impl Iterator<Item = (&'c Path, &Extent)> {
        self.intact.iter().filter_map(|path| Some((*path, self.at(path)?)))
    }
}

impl Planner<'_> {
    /// `store` is the newest store of the nodes. If its node is intact, it counts as the state of that node.
    pub(super) fn extents<'c>(
        &self,
        cluster: &Cluster<'c>,
        store: Option<&IntactStore>,
    ) -> Result<Extents<'c>, StoreError> {
        let voters = views(cluster.comparison).iter().filter(|view| can_vote(view));
        let intact = Vec::from_iter(voters.map(|view| Path::new(&view.path)));
        let mut by_path = BTreeMap::new();
        for view in cluster.given {
            let path = Path::new(&view.path);
            let Some(mut extent) = self.extent_of_view(view, cluster)? else { continue };
            if let Some(store) = store.filter(|store| store.node == path && intact.contains(&path))
            {
                extent.state = Some(store.end);
            }
            by_path.insert(path, extent);
        }
        Ok(Extents { by_path, intact })
    }

    fn extent_of_view(
        &self,
        view: &NodeView,
        cluster: &Cluster<'_>,
    ) -> Result<Option<Extent>, StoreError> {
        let subject = self.subject(Path::new(&view.path));
        let (Some(end), Some(subject)) = (end_of(view), subject) else { return Ok(None) };
        let mut state =
            view.snapshot.as_ref().map(|known| StateEnd::of_snapshot(known.index, known.term));
        let node = if let Compared::Summary(summary) = subject {
            summary.node_state().ok().map(|(node, _)| node)
        } else {
            let member = cluster.members.iter().find(|member| member.path == *view.path);
            member.and_then(|member| member.assessment.report.node.as_ref())
        };
        let log = node.and_then(|node| node.log(&view.group));
        // An application keeps its snapshots elsewhere, but purges only what one of them has.
        if node.is_some_and(|node| node.application.is_some()) {
            let purged = log.and_then(|log| log.state.compacted);
            state = state.or(purged.map(|id| StateEnd::of_snapshot(id.index, id.term)));
        }
        Ok(Some(Extent {
            memberships: log.map(Log::memberships).unwrap_or_default(),
            end,
            state,
            compacted: view.first_index.and_then(LogIndex::previous),
            commit: view.hard_state.commit,
            terms: subject.terms(&view.group)?,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::IndexRange;

    /// A log with the entries 11 to 20 of term 2, and 21 to 30 of term 4.
    fn log(commit: Option<u64>) -> Extent {
        let run = |first, last, term| {
            (IndexRange::new(LogIndex(first), LogIndex(last)).unwrap(), Term(term))
        };
        Extent {
            end: (Term(4), LogIndex(30)),
            compacted: Some(LogIndex(10)),
            commit: commit.map(LogIndex),
            terms: [run(11, 20, 2), run(21, 30, 4)].into_iter().collect(),
            ..Extent::default()
        }
    }

    #[test]
    fn a_log_covers_a_state_only_if_its_files_prove_it() {
        let cases = [
            ("beyond the log", 31, Some(4), Some(30), false),
            ("compacted, in any term", 10, Some(9), None, true),
            ("the same entry", 25, Some(4), None, true),
            ("the entry of a deposed leader", 15, Some(3), None, false),
            ("a later term, as in figure 8", 25, Some(3), None, false),
            ("without a term or a commit index", 25, None, None, false),
            ("committed", 25, None, Some(25), true),
            ("just after the commit index", 25, None, Some(24), true),
            ("the same, but the first of a term", 21, None, Some(20), false),
            ("two after the commit index", 25, None, Some(23), false),
        ];
        for (name, index, term, commit, expected) in cases {
            let state = StateEnd { index: LogIndex(index), term: term.map(Term), revision: 0 };
            assert_eq!(log(commit).covers(state), expected, "{name}");
        }
    }

    #[test]
    fn a_log_covers_what_its_own_state_has_applied() {
        let state = Some(StateEnd::of_snapshot(LogIndex(25), Term(4)));
        assert!(Extent { state, ..log(None) }.covers(StateEnd::of_snapshot(LogIndex(25), Term(9))));
    }
}
