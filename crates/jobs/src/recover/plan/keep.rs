//! Chooses the node, backup or store from which a cluster without a majority is recovered.
//!
//! 1. The salvaged logs must have one history (`histories`).
//! 2. The candidates are the *survivors*: the nodes with what a salvage or a rebuild can save of them
//!    (`survivor`). A candidate must have the writes of the newest intact state (`newest_state`).
//! 3. The most recent log wins, whether it is a survivor's or that of a voter on another machine.
//! 4. If the server has its own steps for a recovery, they are used where possible:
//!    - No plan, if the node that the comparison chooses is as good as any survivor, and no node is
//!      [`Condition::Waiting`].
//!    - Otherwise [`Plan::KeepOnly`] for the ready voters that meet rule 2, unless a survivor has won.
//! 5. The winner is kept. A voter on another machine can be kept only if it is an application's node.
//! 6. An intact backup that is more recent than the kept log is restored instead.
//! 7. If no log is kept, the newest store is. Without a store, [`Plan::NeedsBackup`] applies if a salvage
//!    was tried for all voters and none is ready. Otherwise there is no plan.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use raftlog_model::Term;
use raftlog_model::event::Observer;
use raftlog_store::StoreError;

use crate::compare::nodes::{NodeView, WhyNotKind};
use crate::node::application::is_embedded;
use crate::recover::plan::extent::{Extent, Extents};
use crate::recover::plan::histories::Histories;
use crate::recover::plan::known_entries::entries_between;
use crate::recover::plan::member::Condition;
use crate::recover::plan::newest_state::NewestState;
use crate::recover::plan::survivor::{Survivor, Way, can_salvage_all};
use crate::recover::plan::{Cluster, Member, Plan, Planner, Recovery, end_of, hindrance};

/// The node from which the cluster is recovered.
pub(super) struct Kept<'m> {
    pub path: PathBuf,
    /// `None` for a node on another machine.
    pub member: Option<&'m Member>,
    pub extent: Extent,
    pub way: Way,
}

impl<'m> From<Survivor<'m>> for Kept<'m> {
    fn from(Survivor { member, extent, way }: Survivor<'m>) -> Kept<'m> {
        Kept { path: member.path.clone(), member: Some(member), extent, way }
    }
}

impl Planner<'_> {
    /// Applies the rules at the top of this module. `None` if the comparison has the steps, or if raftlog
    /// knows no way.
    pub(super) fn recover(
        &self,
        cluster: &Cluster<'_>,
        extents: &Extents<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        // Rule 1.
        let salvaged = self.with_salvaged_logs(&cluster.members, observer);
        let related = match self.histories(cluster, &salvaged, observer)? {
            Histories::One(related) => related,
            Histories::Several(why) => return Ok(Some(Plan::Choose(why))),
        };

        // Rule 2.
        let store = cluster.newest_store.as_ref();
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
        let has_newest = |path: &Path| match &newest {
            Some(newest) => extents.at(path).is_some_and(|log| newest.writes.are_in(log)),
            None => true,
        };

        // Rule 3. Of equal survivors, the first wins.
        let best = survivors.into_iter().min_by_key(|survivor| Reverse(self.rank(survivor)));
        let best_end = best.as_ref().map(|best| best.extent.end);
        let remote = cluster.remote.iter().filter(|view| end_of(view) > best_end);
        let remote = remote.filter(|view| has_newest(view.path.as_ref()));
        let remote_ahead = remote.max_by_key(|view| end_of(view));

        // Rule 4.
        if cluster.comparison.is_some_and(|found| found.is_recovered_by_steps) {
            let is_intact_node_best = cluster
                .choice_of_comparison()
                .is_some_and(|view| end_of(view) >= best_end && has_newest(view.path.as_ref()));
            if is_intact_node_best && cluster.paths(Condition::Waiting).is_empty() {
                return Ok(None);
            }
            let mut ready = cluster.ready();
            ready.retain(|path| has_newest(path));
            if (best.is_none() || remote_ahead.is_some()) && !ready.is_empty() {
                return Ok(Some(Plan::KeepOnly(ready)));
            }
        }

        // Rule 5.
        let kept = match remote_ahead {
            Some(view) => self.kept_on_other_machine(view, extents),
            None => best.map(Kept::from),
        };

        // Rule 6. A backup from before a restore may have a later term, although it lacks a node's state.
        let kept_end = kept.as_ref().map(|kept| kept.extent.end);
        let mut newer = related.clone();
        newer.retain(|view| end_of(view) > kept_end && has_newest(view.path.as_ref()));
        if let Some(restore) = self.restore_newest(cluster, &newer, has_usable_log, observer) {
            return Ok(Some(restore));
        }
        Ok(match kept {
            Some(kept) => {
                Some(Plan::Recover(Box::new(Recovery::of(kept, cluster, &related, self))))
            }
            // Rule 7.
            None => cluster.plan_without_log(),
        })
    }

    /// Only an application's node needs no preparation, and so can be kept without its files.
    fn kept_on_other_machine<'m>(
        &self,
        view: &NodeView,
        extents: &Extents<'_>,
    ) -> Option<Kept<'m>> {
        let path = PathBuf::from(&view.path);
        if !is_embedded(self.subject(&path)?.origin().ok()?.description()) {
            return None;
        }
        Some(Kept { extent: extents.at(&path)?.clone(), path, member: None, way: Way::Unchanged })
    }

    /// The most recent log wins, as in an election. The other criteria only save the operator work.
    fn rank(&self, survivor: &Survivor<'_>) -> impl Ord + use<> {
        let id = match &survivor.way {
            Way::Rebuild { id: Ok(id), .. } => Some(id),
            _ => None,
        };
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
        // The plan names the node to restore only if exactly one node can be the origin of the backup.
        let origins = cluster.members.iter().filter(|member| member.is_origin_of(backup));
        let node = match Vec::from_iter(origins)[..] {
            [origin] => Some(origin.path.clone()),
            _ => None,
        };
        Some(Plan::Restore { backup: backup.path.clone(), node, last })
    }
}

impl Cluster<'_> {
    pub(super) fn is_learner(&self, path: &Path) -> bool {
        self.views_of(path).any(|view| hindrance(view) == Some(WhyNotKind::NoVote))
    }

    /// The plan if no log can be kept.
    fn plan_without_log(&self) -> Option<Plan> {
        if let Some(store) = &self.newest_store {
            let term = store.end.term.unwrap_or_default();
            let last_known = self.members.iter().filter_map(|member| member.last_known(term)).max();
            let lost = entries_between(store.last(), last_known);
            return Some(Plan::FromStore { store: store.clone(), lost });
        }
        // Other servers have their own ways to recover, which raftlog cannot try.
        let was_tried = can_salvage_all(&self.members);
        let are_all_given = self.members.len() >= self.voters;
        (was_tried && are_all_given && self.ready().is_empty()).then_some(Plan::NeedsBackup)
    }
}
