//! Finds a given file that has more than a plan would keep, but from which raftlog cannot rebuild a node.

use std::path::{Path, PathBuf};

use crate::backup::Foreign;
use crate::event::Observer;
use crate::keys::{self, Selection};
use crate::model::LogIndex;
use crate::plan::recovery::end_of;
use crate::plan::{Cluster, Plan, Planner, can_vote, is_of_other_cluster, views};
use crate::store::Level;

/// A snapshot that a server has saved, or the backup of a damaged node.
pub struct NewerFile {
    pub path: PathBuf,
    /// The last entry of its newest intact state.
    pub last: LogIndex,
    /// `None` for a backup.
    pub saved: Option<Foreign>,
}

impl Planner<'_> {
    pub(super) fn newer_file(
        &self,
        cluster: &Cluster<'_>,
        plan: Option<&Plan>,
        observer: &mut dyn Observer,
    ) -> Option<NewerFile> {
        let kept = match plan {
            Some(Plan::Choose(_)) => return None,
            Some(Plan::Recover(recovery)) => recovery.last_index,
            Some(Plan::Restore { last, .. }) => *last,
            Some(Plan::FromStore { store, .. }) => store.last,
            _ => {
                let intact = views(cluster.comparison).iter().filter(|view| can_vote(view));
                intact.filter_map(end_of).max().map_or(LogIndex(0), |(_, last)| last)
            }
        };
        let is_member = |path: &Path| cluster.members.iter().any(|member| member.path == path);
        let is_foreign = |path: &Path| {
            cluster.given.iter().any(|view| *path == *view.path && is_of_other_cluster(view))
        };
        let given = self.nodes.iter().chain(self.backups.iter().map(|backup| &backup.path));
        given
            .filter(|path| !is_member(path) && !is_foreign(path))
            .filter_map(|path| self.examine_file(path, observer))
            .filter(|file| file.last > kept)
            .max_by_key(|file| file.last)
    }

    fn examine_file(&self, path: &Path, observer: &mut dyn Observer) -> Option<NewerFile> {
        let check = &self.request.check;
        let report = check.run(self.fs, self.clock, path, observer);
        let saved =
            report.archive?.foreign.filter(|foreign| !matches!(foreign, Foreign::Tree { .. }));
        // The plan has already considered each intact backup.
        if saved.is_none() && report.findings.errors() == 0 {
            return None;
        }
        let mut request = keys::Request::new(Selection::Prefix(Vec::new()));
        request.level = Level::Full;
        request.open.clone_from(&check.open);
        request.scratch.clone_from(&check.scratch);
        let last = keys::end_of_intact_state(&request, self.fs, self.clock, path, observer)?;
        Some(NewerFile { path: path.to_owned(), last, saved })
    }
}
