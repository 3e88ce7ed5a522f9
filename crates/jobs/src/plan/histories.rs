//! Checks that the nodes of a recovery are one cluster with one history. The first comparison cannot do
//! that for logs that open only after a salvage.

use std::sync::Arc;

use crate::compare::nodes::{Compared, Comparison};
use crate::event::Observer;
use crate::node::watching;
use crate::plan::{Member, Planner, is_of_other_cluster};
use crate::store::{OpenStore, StoreError};
use crate::vfs::Fs;

impl Planner<'_> {
    /// What shows that the `members`, as `salvaged` shows them, do not belong together.
    pub(super) fn contradiction(
        &self,
        members: &[Member],
        salvaged: &Arc<dyn Fs>,
        observer: &mut dyn Observer,
    ) -> Result<Option<String>, StoreError> {
        let options = &self.request.check.open;
        let mut stores = Vec::new();
        for Member { path, .. } in members {
            match watching(observer, |watch| {
                OpenStore::open(salvaged, self.clock, path, options, watch)
            }) {
                Ok(store) => stores.push((path.to_string_lossy(), store)),
                Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                    return Err(StoreError::Stopped);
                }
                // Such a node cannot be kept.
                Err(_) => {}
            }
        }
        if stores.len() < 2 {
            return Ok(None);
        }
        let nodes = stores.iter().map(|(name, store)| (&**name, Ok(Compared::Store(store.into()))));
        let nodes = Vec::from_iter(nodes);
        let comparison =
            match Comparison::with_wording(salvaged.as_ref(), &nodes, None, None, observer) {
                Ok(comparison) => comparison,
                Err(error) if error.is_stop() => return Err(StoreError::Stopped),
                Err(error) => {
                    return Ok(Some(format!("the salvaged logs cannot be compared: {error}")));
                }
            };
        let views = &comparison.outcome.cluster.nodes;
        if let Some(stranger) = views.iter().find(|view| is_of_other_cluster(view))
            && let Some(why) = &stranger.left_out
        {
            return Ok(Some(format!("{}: {}", stranger.path, why.reason)));
        }
        Ok(comparison.serious_conflict().map(|conflict| {
            format!(
                "{} and {} have different histories from entry {} on",
                conflict.a.path, conflict.b.path, conflict.index
            )
        }))
    }
}
