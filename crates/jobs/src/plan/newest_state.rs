//! The newest intact snapshot or store of the nodes. No recovery may keep a log without its writes.

use std::path::{Path, PathBuf};

use crate::plan::extent::{AppliedWrites, Extent, Extents};
use crate::plan::survivor::Survivor;
use crate::plan::{IntactStore, Plan};

/// The node that has it, and its writes. `None` if no node has an intact state.
pub(super) struct NewestState(Option<(PathBuf, AppliedWrites)>);

impl NewestState {
    pub fn of(
        store: Option<&IntactStore>,
        survivors: &[Survivor<'_>],
        extents: &Extents<'_>,
    ) -> NewestState {
        let of_store = store.map(|store| (&store.node, store.end));
        let of_survivors = survivors
            .iter()
            .filter_map(|survivor| Some((&survivor.member.path, survivor.extent.state?)));
        let newest = of_survivors.chain(of_store).max_by_key(|(_, end)| (end.index, end.term));
        let logs = survivors.iter().map(|survivor| &survivor.extent).chain(extents.all());
        NewestState(newest.map(|(node, end)| (node.clone(), AppliedWrites::of(end, logs))))
    }

    /// Whether `log` is known to have its writes.
    pub fn is_in(&self, log: Option<&Extent>) -> bool {
        let Some((_, writes)) = &self.0 else { return true };
        log.is_some_and(|log| writes.are_in(log))
    }

    /// The plan if the most recent log has gone on without its writes.
    pub fn choice_of_history(
        &self,
        survivors: &[Survivor<'_>],
        extents: &Extents<'_>,
    ) -> Option<Plan> {
        let (node, writes) = self.0.as_ref()?;
        let salvaged =
            survivors.iter().map(|survivor| (survivor.member.path.as_path(), &survivor.extent));
        let (path, log) = salvaged.chain(extents.intact()).max_by_key(|(_, log)| log.end)?;
        writes.are_bypassed_by(log).then(|| choice_after_bypass(path, node))
    }
}

/// The files do not show whether the later entries of `log` were committed, so either side may have
/// acknowledged writes that the other lacks.
pub(super) fn choice_after_bypass(log: &Path, state: &Path) -> Plan {
    let log = log.display();
    let state = state.display();
    Plan::Choose(format!(
        "{state} has committed writes that {log} lacks, although {log} has entries of a later term. \
         If you have recovered or restored the cluster, {state} is from before that: leave it out. \
         Otherwise these entries were never committed: leave out {log}"
    ))
}
