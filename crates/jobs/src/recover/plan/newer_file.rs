//! Finds a given file that has more than a plan would keep, but from which raftlog cannot rebuild a node.

use std::path::{Path, PathBuf};

use raftlog_model::LogIndex;
use raftlog_model::event::Observer;
use raftlog_store::Level;

use crate::backup::Foreign;
use crate::keys::{self, Selection};
use crate::node::StateEnd;
use crate::recover::plan::extent::{AppliedWrites, Extent, Extents};
use crate::recover::plan::{Cluster, Plan, Planner, is_of_other_cluster};
use crate::rewind::input::Input;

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

/// The node or backup from which `plan` recovers the cluster. Without a plan, the comparison chooses the node.
pub(super) fn kept_by(
    plan: Option<&Plan>,
    cluster: &Cluster<'_>,
    extents: &Extents<'_>,
) -> Option<(PathBuf, Extent)> {
    let mut intact = Vec::from_iter(extents.intact());
    match plan {
        Some(Plan::Recover(recovery)) => {
            return Some((recovery.keep.clone(), recovery.extent.clone()));
        }
        Some(Plan::Restore { backup, .. }) => {
            return Some((backup.clone(), extents.at(backup)?.clone()));
        }
        Some(Plan::FromStore { store, .. }) => {
            return Some((store.node.clone(), Extent::of_state(store.end)));
        }
        Some(Plan::KeepOnly(nodes)) => {
            intact.retain(|(path, _)| nodes.iter().any(|node| node == path));
        }
        _ => {}
    }
    let chosen = cluster.choice_of_comparison();
    let is_chosen = |path: &Path| chosen.is_some_and(|view| *path == *view.path);
    let (path, log) = intact.into_iter().max_by_key(|(path, log)| (is_chosen(path), log.end))?;
    Some((path.to_owned(), log.clone()))
}

impl Planner<'_> {
    /// The plan if a given file has writes that neither the `kept` log nor the newest store has.
    pub(super) fn plan_for_newer_file(
        &self,
        kept: Option<&Extent>,
        cluster: &Cluster<'_>,
        extents: &Extents<'_>,
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        let store = cluster.newest_store.as_ref();
        let given = self.given_files(cluster).into_iter();
        let mut files = Vec::from_iter(given.filter_map(|path| self.examine_file(path, observer)));
        let is_kept = |file: &NewerFile| {
            // The plan has already considered the newest store.
            let is_in_store = store.is_some_and(|store| store.end.recency() >= file.end.recency());
            let writes = AppliedWrites::of(file.end, extents.all());
            is_in_store || kept.is_some_and(|log| writes.are_in(log))
        };
        files.sort_by_key(|file| file.end.recency());
        let position = files.iter().rposition(|file| !is_kept(file))?;
        let mut newest = files.remove(position);
        if let Some(choice) = self.choice_after_rebuild(&newest.path, &cluster.members, observer) {
            return Some(choice);
        }
        files.retain(|file| matches!(file.saved, Some(Foreign::Snapshot { .. })));
        newest.older = files.into_iter().map(|file| file.path).collect();
        newest.needs_new_cluster = kept.is_none();
        Some(Plan::NewerFile(Box::new(newest)))
    }

    /// The backups and saved snapshots, without those of another cluster.
    pub(super) fn given_files(&self, cluster: &Cluster<'_>) -> Vec<&PathBuf> {
        let is_member = |path: &Path| cluster.members.iter().any(|member| member.path == path);
        let is_foreign = |path: &Path| cluster.views_of(path).any(is_of_other_cluster);
        self.nodes_and_backups().filter(|path| !is_member(path) && !is_foreign(path)).collect()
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

    /// `None` unless `path` is a saved snapshot, a packed node or a damaged backup, and has an intact state.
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
