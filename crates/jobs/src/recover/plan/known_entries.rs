//! Finds out what a recovery gives up: the entries that are known to follow the kept log, whether damage may
//! hide further entries, and which later writes can be saved in a script.

use std::path::PathBuf;

use raftlog_model::{IndexRange, LogIndex, Term};

use crate::assess::has_writes_after;
use crate::compare::nodes::NodeView;
use crate::node::Log;
use crate::recover::plan::extent::Extent;
use crate::recover::plan::member::Condition;
use crate::recover::plan::{Cluster, Member, Planner, end_of, is_of_other_cluster};

/// The entries after `last`, up to `last_known`. `None` if there are none.
pub(super) fn entries_between(last: LogIndex, last_known: Option<LogIndex>) -> Option<IndexRange> {
    IndexRange::new(last.next()?, last_known?)
}

impl Planner<'_> {
    /// The entries after `kept` that a node, or one of the `related` summaries and backups, shows to have
    /// existed.
    pub(super) fn entries_lost_after(
        &self,
        kept: &Extent,
        cluster: &Cluster<'_>,
        related: &[&NodeView],
    ) -> Option<IndexRange> {
        let (kept_term, last) = kept.end;
        let in_logs = cluster.members.iter().filter_map(|member| member.last_known(kept_term));
        let in_states =
            cluster.members.iter().filter_map(|member| self.last_beside_lost_log(member));
        // A log that ends in an earlier term has the entries of a deposed leader.
        let ends = related.iter().filter_map(|view| end_of(view));
        let in_related = ends.filter(|(term, _)| *term >= kept_term).map(|(_, index)| index);
        entries_between(last, in_logs.chain(in_states).chain(in_related).max())
    }
}

impl Cluster<'_> {
    /// Whether damage may hide committed entries that no file shows. A majority has every committed entry,
    /// so nothing is hidden if the ends of a majority are known.
    pub(super) fn may_hide_entries_after(&self, kept: &Extent) -> bool {
        let with_known_end = self.members.iter().filter(|member| member.has_known_end());
        let mut ends = Vec::from_iter(with_known_end.map(Member::end));
        if ends.len() == self.members.len() {
            return false;
        }
        ends.extend(self.remote.iter().map(|view| end_of(view)));
        // The ends of a majority prove nothing if the kept state shows that they are old copies.
        let longest = ends.iter().flatten().map(|(_, last)| *last).max();
        ends.len() < self.majority() || longest < kept.state.map(|state| state.index)
    }

    /// The node with the most recent intact writes after `kept`, and the bases that may fill its other holes.
    pub(super) fn later_writes_after(&self, kept: &Extent) -> Option<(PathBuf, Vec<PathBuf>)> {
        let candidates = self.members.iter().filter(|member| {
            has_writes_after(&member.assessment.report, kept.last()) && member.continues(kept)
        });
        let source = candidates.max_by_key(|member| member.end())?;
        Some((source.path.clone(), source.readable_bases(self)))
    }
}

impl Member {
    /// Its log, as far as it can be read without a salvage.
    pub(super) fn log(&self) -> Option<&Log> {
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

    /// Whether its files show where its log ended before any damage.
    fn has_known_end(&self) -> bool {
        if matches!(self.condition, Condition::Waiting | Condition::NoVote) {
            return false;
        }
        match &self.assessment.trial {
            Some(trial) => trial.repaired.as_ref().is_ok_and(|repaired| {
                !repaired.repair.open_end
                    && !repaired.repair.has_older_state()
                    && !repaired.account.torn_end
            }),
            None => self.assessment.report.node.is_some(),
        }
    }
}
