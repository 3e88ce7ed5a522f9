//! The newest intact snapshot or store of the nodes. No recovery may keep a log without its writes.

use std::path::PathBuf;

use crate::recover::plan::extent::{AppliedWrites, Extents};
use crate::recover::plan::states::choice_after_bypass;
use crate::recover::plan::survivor::Survivor;
use crate::recover::plan::{IntactStore, Plan};

pub(super) struct NewestState {
    node: PathBuf,
    pub writes: AppliedWrites,
}

impl NewestState {
    /// `None` if no node has an intact state.
    pub fn of(
        store: Option<&IntactStore>,
        survivors: &[Survivor<'_>],
        extents: &Extents<'_>,
    ) -> Option<NewestState> {
        let of_store = store.map(|store| (&store.node, store.end));
        let of_survivors = survivors
            .iter()
            .filter_map(|survivor| Some((&survivor.member.path, survivor.extent.state?)));
        // Not `StateEnd::recency`: the history is settled by now, and the snapshot of a log has no revision.
        let states = of_survivors.chain(of_store);
        let (node, end) = states.max_by_key(|(_, end)| (end.index, end.term))?;
        let logs = survivors.iter().map(|survivor| &survivor.extent).chain(extents.all());
        Some(NewestState { node: node.clone(), writes: AppliedWrites::of(end, logs) })
    }

    /// Like [`NewestState::of`], if no node needs a salvage.
    pub fn of_intact(extents: &Extents<'_>) -> Option<NewestState> {
        let states = extents.intact().filter_map(|(node, log)| Some((node, log.state?)));
        let (node, end) = states.max_by_key(|(_, end)| (end.index, end.term))?;
        Some(NewestState { node: node.to_owned(), writes: AppliedWrites::of(end, extents.all()) })
    }

    /// The plan if the most recent log has continued without the writes of this state.
    pub fn choice_of_history(
        &self,
        survivors: &[Survivor<'_>],
        extents: &Extents<'_>,
    ) -> Option<Plan> {
        let salvaged =
            survivors.iter().map(|survivor| (survivor.member.path.as_path(), &survivor.extent));
        let (path, log) = salvaged.chain(extents.intact()).max_by_key(|(_, log)| log.end)?;
        self.writes.are_bypassed_by(log).then(|| choice_after_bypass(path, &self.node))
    }
}
