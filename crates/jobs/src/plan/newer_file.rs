//! Finds a given file that has more than a plan would keep, but from which raftlog cannot rebuild a node.

use std::path::{Path, PathBuf};

use crate::backup::Foreign;
use crate::event::Observer;
use crate::keys::{self, Selection};
use crate::model::LogIndex;
use crate::plan::extent::Extent;
use crate::plan::{Cluster, IntactStore, Plan, Planner, is_of_other_cluster};
use crate::rewind::input::{Input, StateEnd};
use crate::store::Level;

/// A snapshot that a server has saved, a node packed with tar, or the backup of a damaged node.
pub struct NewerFile {
    pub path: PathBuf,
    end: StateEnd,
    /// `None` for a backup that raftlog has made.
    pub saved: Option<Foreign>,
    /// For a store: how the server's own tools make a cluster from it, in sentences.
    pub steps: Option<Vec<String>>,
    /// The other saved snapshots that were given.
    pub older: Vec<PathBuf>,
    /// Whether no node can be recovered without it.
    pub needs_new_cluster: bool,
}

impl NewerFile {
    /// The last entry of its newest intact state.
    pub fn last(&self) -> LogIndex {
        self.end.index
    }
}

impl Planner<'_> {
    pub(super) fn newer_file(
        &self,
        cluster: &Cluster<'_>,
        store: Option<&IntactStore>,
        plan: Option<&Plan>,
        observer: &mut dyn Observer,
    ) -> Option<NewerFile> {
        let kept = match plan {
            Some(Plan::Choose(_)) => return None,
            Some(Plan::Recover(recovery)) => vec![recovery.extent],
            Some(Plan::Restore { backup, .. }) => {
                let view = cluster.given.iter().find(|view| *backup == *view.path);
                Vec::from_iter(view.and_then(Extent::of))
            }
            Some(Plan::FromStore { store, .. }) => vec![Extent::of_state(store.end)],
            _ => cluster.intact_extents().collect(),
        };
        let given = self.given_files(cluster).into_iter();
        let mut files = Vec::from_iter(given.filter_map(|path| self.examine_file(path, observer)));
        let is_kept = |end: StateEnd| {
            // The plan has already considered the newest store.
            let is_in_store = store.is_some_and(|store| store.end.recency() >= end.recency());
            is_in_store || kept.iter().any(|extent| extent.covers(end))
        };
        files.sort_by_key(|file| file.end.recency());
        let position = files.iter().rposition(|file| !is_kept(file.end))?;
        let mut newest = files.remove(position);
        files.retain(|file| matches!(file.saved, Some(Foreign::Snapshot { .. })));
        newest.older = files.into_iter().map(|file| file.path).collect();
        newest.needs_new_cluster = kept.is_empty();
        Some(newest)
    }

    /// The backups and saved snapshots, without those of another cluster.
    pub(super) fn given_files(&self, cluster: &Cluster<'_>) -> Vec<&PathBuf> {
        let is_member = |path: &Path| cluster.members.iter().any(|member| member.path == path);
        let is_foreign = |path: &Path| {
            cluster.given.iter().any(|view| *path == *view.path && is_of_other_cluster(view))
        };
        let given = self.nodes.iter().chain(self.backups.iter().map(|backup| &backup.path));
        given.filter(|path| !is_member(path) && !is_foreign(path)).collect()
    }

    pub(super) fn open_intact_state(
        &self,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Option<Input> {
        let mut request = keys::Request::new(Selection::Prefix(Vec::new()));
        request.level = Level::Full;
        request.open.clone_from(&self.request.check.open);
        request.scratch.clone_from(&self.request.check.scratch);
        keys::open_intact_state(&request, self.fs, self.clock, path, observer)
    }

    fn examine_file(&self, path: &Path, observer: &mut dyn Observer) -> Option<NewerFile> {
        let check = &self.request.check;
        let report = check.run(self.fs, self.clock, path, observer);
        let saved = report.archive?.foreign;
        // The plan has already considered each intact backup.
        if saved.is_none() && report.problem.is_none() && report.findings.errors() == 0 {
            return None;
        }
        let end = self.open_intact_state(path, observer)?.state_end()?;
        let mut servers = saved.iter().flat_map(Foreign::servers);
        let steps_for = servers.find_map(|server| server.operation.cluster_from_store);
        let steps = steps_for.and_then(|steps_for| steps_for(self.fs.as_ref(), path));
        Some(NewerFile {
            path: path.to_owned(),
            end,
            saved,
            steps,
            older: Vec::new(),
            needs_new_cluster: false,
        })
    }
}
