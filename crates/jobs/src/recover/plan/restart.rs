//! Plans the restart of an application that has lost its majority, but whose remaining nodes are intact.
//! No node is changed: the comparison chooses the node to keep, and empty voters complete its majority.

use raftlog_store::StoreError;

use crate::compare::nodes::empty_voters::Restart;
use crate::compare::nodes::{NoRestart, NodeView};
use crate::recover::plan::newest_state::NewestState;
use crate::recover::plan::{Cluster, Plan, Planner, Recovery};

impl Planner<'_> {
    /// `None` unless the nodes are an application's, have no majority, and are each either intact or empty.
    pub(super) fn restart_of_application(
        &self,
        cluster: &Cluster<'_>,
    ) -> Option<Result<Restart, NoRestart>> {
        let comparison = cluster.comparison?;
        let application = comparison.application.as_ref()?;
        let without_files = cluster.without_files();
        let is_compared_or_empty = |view: &NodeView| {
            !comparison.is_missed(view) || without_files.iter().any(|path| *path == *view.path)
        };
        let are_intact = cluster.given.iter().all(is_compared_or_empty)
            && comparison.obstacles.is_empty()
            && cluster.members.iter().all(|member| member.has_no_files() || !member.starts_later());
        let has_useful_backup = self.backups.iter().any(|backup| cluster.is_compared(&backup.path));
        if !are_intact
            || has_useful_backup
            || comparison.serious_conflict().is_some()
            || comparison.refuse_doubtful_history().is_err()
        {
            return None;
        }
        match application.restart(self.voters, without_files.len(), &comparison.old_leaders) {
            Err(NoRestart::CanElect | NoRestart::NoEntries) => None,
            restart => Some(restart),
        }
    }

    /// The plan for `restart`, unless the most recent log lacks committed writes, or the comparison has a
    /// better plan.
    pub(super) fn plan_restart(
        &self,
        restart: Restart,
        cluster: &Cluster<'_>,
    ) -> Result<Option<Plan>, StoreError> {
        let extents = self.extents(cluster, None)?;
        if let Some(newest) = NewestState::of_intact(&extents)
            && let Some(choice) = newest.choice_of_history(&[], &extents)
        {
            return Ok(Some(choice));
        }
        if self.can_keep_all_survivors(cluster) {
            return Ok(None);
        }
        Ok(Some(Plan::Recover(Box::new(Recovery::of_restart(restart, cluster, self)))))
    }

    /// Whether the comparison has a plan for several groups that empties no survivor. Otherwise a survivor may be
    /// emptied, but only if the kept nodes have the most recent log of each of its groups.
    fn can_keep_all_survivors(&self, cluster: &Cluster<'_>) -> bool {
        let blank = Vec::from_iter(
            cluster.without_files().iter().map(|path| path.to_string_lossy().into_owned()),
        );
        let recovery =
            cluster.comparison.and_then(|found| found.sharded_recovery(self.voters, &blank));
        matches!(recovery, Some(Ok(_)))
    }
}
