//! Keeps a plan from undoing a restore of etcd, whichever files the damage has left. Each of a node's log, store
//! and snapshots can show the restore alone.

use std::path::{Path, PathBuf};

use raftlog_model::LogIndex;
use raftlog_store::etcd_wal::{SavedStore, SnapshotSigns};
use raftlog_store::servers::places_of_store;
use raftlog_store::{LogOrigin, StoreError};

use crate::node::StateEnd;
use crate::recover::plan::{Cluster, IntactStore, Plan, Planner};

/// What the files of one given node show about its history.
struct Signs<'c> {
    path: &'c Path,
    is_damaged: bool,
    origin: LogOrigin,
    first_entry: Option<LogIndex>,
    last_entry: Option<LogIndex>,
    state: Option<StateEnd>,
    /// The file of that state, unless the node was given as a summary.
    store: Option<&'c Path>,
    snapshots: SnapshotSigns,
}

impl Signs<'_> {
    fn shows_restore(&self) -> bool {
        self.origin.is_restored == Some(true)
            || self.snapshots.has_restore
            || self.state.is_some_and(StateEnd::shows_restore)
    }

    /// The last entry that it has had. `None` if it has no data.
    fn reach(&self) -> Option<LogIndex> {
        let applied = self.state.map(|state| state.index);
        self.last_entry.max(applied).filter(|index| index.0 > 0)
    }

    /// Whether the comparison of the logs has already settled their history.
    fn is_compared_with(&self, other: &Signs<'_>) -> bool {
        let have_logs = self.last_entry.is_some() && other.last_entry.is_some();
        let overlap = self.first_entry <= other.last_entry && other.first_entry <= self.last_entry;
        have_logs && overlap || self.origin.is_shared_with(&other.origin) == Some(true)
    }

    /// Whether a plan might keep `other`, and give up this node.
    fn may_yield_to(&self, other: &Signs<'_>) -> bool {
        let is_outrun = other.is_damaged && other.reach() > self.reach();
        other.reach().is_some() && (self.is_damaged || is_outrun)
    }
}

impl Planner<'_> {
    /// The plan if a restored node may be given up for one of which nothing shows that it follows that restore.
    pub(super) fn choice_about_restore(
        &self,
        cluster: &Cluster<'_>,
        stores: &[&IntactStore],
    ) -> Result<Option<Plan>, StoreError> {
        let paths = cluster.members.iter().map(|member| &member.path).chain(&self.summaries);
        let nodes = Vec::from_iter(paths.map(|path| self.signs_of(path, cluster, stores)));
        // Another program may have snapshots of the first term.
        let is_etcd =
            |node: &Signs<'_>| node.state.is_some() || node.origin != LogOrigin::default();
        if !nodes.iter().any(is_etcd) {
            return Ok(None);
        }
        for restored in nodes.iter().filter(|node| node.shows_restore()) {
            for other in &nodes {
                let is_kept_instead = |node: &Signs<'_>| {
                    !node.is_damaged
                        && node.is_compared_with(restored)
                        && node.reach() >= other.reach()
                };
                let is_at_risk = restored.may_yield_to(other) && !nodes.iter().any(is_kept_instead);
                if !is_at_risk || restored.is_compared_with(other) {
                    continue;
                }
                if !other.shows_restore() || self.may_be_restored_again(restored, other)? {
                    return Ok(Some(Plan::Choose(format!(
                        "{} was restored from a snapshot, and nothing shows that {} is from after that restore",
                        restored.path.display(),
                        other.path.display()
                    ))));
                }
            }
        }
        Ok(None)
    }

    /// If both nodes show a restore, only their stores can show that it is the same one.
    fn may_be_restored_again(
        &self,
        restored: &Signs<'_>,
        other: &Signs<'_>,
    ) -> Result<bool, StoreError> {
        let Some((own_path, other_path)) = restored.store.zip(other.store) else {
            return Ok(false);
        };
        if !restored.snapshots.is_restore_newest || other.reach() <= restored.reach() {
            return Ok(false);
        }
        let own_store = SavedStore::open(self.fs.as_ref(), own_path)?;
        let other_store = SavedStore::open(self.fs.as_ref(), other_path)?;
        match own_store.zip(other_store) {
            Some((own_store, other_store)) => other_store.has_compacted_end_of(&own_store),
            None => Ok(false),
        }
    }

    fn signs_of<'c>(
        &self,
        path: &'c PathBuf,
        cluster: &Cluster<'_>,
        stores: &[&'c IntactStore],
    ) -> Signs<'c> {
        let view = cluster.views_of(path).next();
        let store = stores.iter().find(|store| store.node == *path);
        let subject = self.subject(path);
        let summarized_state = subject.and_then(|subject| subject.summarized_state());
        let snapshots = places_of_store(path)
            .find_map(|(_, store)| SnapshotSigns::beside(self.fs.as_ref(), &store));
        Signs {
            path,
            is_damaged: cluster.damaged().contains(&path),
            origin: subject.map(|subject| subject.log_origin()).unwrap_or_default(),
            first_entry: view.and_then(|view| view.first_index),
            last_entry: view.and_then(|view| view.last_index),
            state: store.map(|store| store.end).or(summarized_state),
            store: store.map(|store| store.path.as_path()),
            snapshots: snapshots.unwrap_or_default(),
        }
    }
}
