//! Finds the given nodes and files that a restore separates.
//!
//! A restored etcd may keep its ids, but counts its entries and terms anew, so these do not show which side
//! is newer. Its revisions go on, and the rows of a store show where two histories part.

use std::path::{Path, PathBuf};

use crate::event::Observer;
use crate::plan::{IntactStore, Plan, Planner};
use crate::rewind::input::StateEnd;
use crate::store::etcd_wal::SavedStore;

/// An entry raises the revision by one at most, so only a restore lets `later` gain more.
fn is_restore_between(earlier: StateEnd, later: StateEnd) -> bool {
    let entries = later.index.0.saturating_sub(earlier.index.0);
    // The store of a new member is empty until the leader has sent its own.
    earlier.revision > 0 && later.revision.saturating_sub(earlier.revision) > entries
}

fn choice_after_restore(later: &Path, earlier: &Path) -> Plan {
    Plan::Choose(format!(
        "{} is from a cluster that was restored, or from another cluster, and has a later revision than {}",
        later.display(),
        earlier.display()
    ))
}

impl Planner<'_> {
    /// The plan if the `newest` store of the nodes, their `others` and the `files` do not have one history.
    pub(super) fn separate_histories(
        &self,
        newest: &IntactStore,
        others: &[IntactStore],
        files: &[&PathBuf],
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        if let Some(old) = others.iter().find(|other| is_restore_between(other.end, newest.end)) {
            return Some(choice_after_restore(&newest.node, &old.node));
        }
        files.iter().find_map(|path| self.separate_file(path, newest, observer))
    }

    fn separate_file(
        &self,
        path: &Path,
        store: &IntactStore,
        observer: &mut dyn Observer,
    ) -> Option<Plan> {
        let file = self.open_intact_state(path, observer)?;
        let store_of_file = file.newest_state()?.open_store()?;
        let end = file.state_end()?;
        if is_restore_between(end, store.end) {
            return Some(Plan::LeaveOut(path.to_owned()));
        }
        let own = SavedStore::open(self.fs.as_ref(), &store.path).ok()??;
        let name = path.display();
        let node = store.node.display();
        if store_of_file.has_diverged_from(&own).ok()? {
            return Some(Plan::Choose(format!(
                "{name} and {node} each have writes that the other lacks, as after the restore of an older snapshot"
            )));
        }
        is_restore_between(store.end, end).then(|| choice_after_restore(path, &store.node))
    }
}
