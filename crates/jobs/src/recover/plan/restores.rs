//! Finds the stores without a usable log that a restore separates from the other given files. The comparison
//! has done the same for the intact nodes.
//!
//! A file of etcd is from before a restore if a node has an intact store with a later write, at a
//! revision that the file has not compacted.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_store::StoreError;
use raftlog_store::etcd_wal::SavedStore;

use crate::recover::plan::{Cluster, IntactStore, Member, Plan, Planner};
use crate::rewind::input::State;

fn choice_after_restore(later: &Path, earlier: &Path) -> Plan {
    Plan::Choose(format!(
        "{} is from a cluster that was restored, or from another cluster, and has a later revision than {}",
        later.display(),
        earlier.display()
    ))
}

/// The plan if two of the named `stores` have different writes at one revision.
fn choice_after_rollback(stores: &[(&Path, SavedStore)]) -> Result<Option<Plan>, StoreError> {
    for (name, store) in stores {
        for (other_name, other) in stores {
            if store.has_diverged_from(other)? {
                return Ok(Some(Plan::Choose(format!(
                    "{} and {} each have writes that the other lacks, as after a recovery, or the restore of an older snapshot",
                    name.display(),
                    other_name.display()
                ))));
            }
        }
    }
    Ok(None)
}

impl Planner<'_> {
    /// The plan if the stores do not have one history. Also records the newest store in `cluster`.
    pub(super) fn settle_history(
        &self,
        cluster: &mut Cluster<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        let files = self.given_files(cluster);
        let has_only_intact_nodes = cluster.damaged().is_empty() && files.is_empty();
        if has_only_intact_nodes || cluster.needs_decision() {
            return Ok(None);
        }
        let mut stores = Vec::from_iter(
            cluster.members.iter().filter_map(|member| self.intact_store(member, observer)),
        );
        stores.sort_by_key(|store| store.end.recency());
        cluster.newest_store = stores.pop();
        // The logs show that such a store is damaged, and a majority needs none of it.
        let has_wrong_data = cluster.has_majority()
            && cluster.comparison.is_some_and(|found| !found.wrong_data.is_empty());
        if has_wrong_data {
            return Ok(None);
        }
        if let Some(newest) = &cluster.newest_store
            && let Some(choice) = self.separate_histories(newest, &stores, &files, observer)?
        {
            return Ok(Some(choice));
        }
        let all_stores = Vec::from_iter(stores.iter().chain(&cluster.newest_store));
        self.choice_about_restore(cluster, &all_stores)
    }

    /// The plan if the `newest` store of the nodes, their `others` and the `files` do not have one history.
    fn separate_histories(
        &self,
        newest: &IntactStore,
        others: &[IntactStore],
        files: &[&PathBuf],
        observer: &mut dyn Observer,
    ) -> Result<Option<Plan>, StoreError> {
        if let Some(old) = others.iter().find(|other| newest.end.is_restored_after(other.end)) {
            return Ok(Some(choice_after_restore(&newest.node, &old.node)));
        }
        let files =
            Vec::from_iter(files.iter().filter_map(|path| self.open_intact_state(path, observer)));
        let mut stores = Vec::new();
        for file in &files {
            let store = file.newest_state().and_then(State::open_store);
            let Some((store, end)) = store.zip(file.state_end()) else { continue };
            if newest.end.is_restored_after(end) {
                return Ok(Some(Plan::LeaveOut(file.name.clone())));
            }
            if end.is_restored_after(newest.end) {
                return Ok(Some(choice_after_restore(&file.name, &newest.node)));
            }
            stores.push((file.name.as_path(), store));
        }
        for IntactStore { node, path, .. } in others.iter().chain([newest]) {
            if let Some(store) = SavedStore::open(self.fs.as_ref(), path)? {
                stores.push((node.as_path(), store));
            }
        }
        choice_after_rollback(&stores)
    }

    /// The plan instead of restoring `file`, if its state has none of the members in the states of the nodes.
    /// A cluster that was set up anew for a restore has new ids.
    pub(super) fn choice_after_rebuild(
        &self,
        file: &Path,
        nodes: &[Member],
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        let mut ids_in = |path: &Path| {
            let states =
                self.open_intact_state(path, observer).into_iter().flat_map(|input| input.states);
            BTreeSet::from_iter(states.flat_map(|state| state.members).map(|server| server.id))
        };
        let of_file = ids_in(file);
        let of_nodes = BTreeSet::from_iter(nodes.iter().flat_map(|node| ids_in(&node.path)));
        if of_file.is_empty() || of_nodes.is_empty() || !of_file.is_disjoint(&of_nodes) {
            return None;
        }
        Some(Plan::Choose(format!(
            "{} has other members than the nodes: it is from another cluster, or from before this one was set up anew",
            file.display()
        )))
    }
}
