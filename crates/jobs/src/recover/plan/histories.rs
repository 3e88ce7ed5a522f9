//! Checks that the nodes and backups of a recovery have one history. The first comparison cannot do that
//! for logs that open only after a salvage.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::{OpenStore, StoreError};
use raftlog_vfs::Fs;

use crate::compare::nodes::{Compared, Comparison, NodeView};
use crate::node::watching;
use crate::recover::plan::{Cluster, Planner, is_of_other_cluster};

type Subject<'s> = (&'s str, Result<Compared<'s>, &'s str>);

/// What the salvaged logs show.
pub(super) enum Histories<'c> {
    /// The nodes belong together, and nothing shows that these summaries and backups are foreign.
    One(Vec<&'c NodeView>),
    /// The nodes do not belong together, for this reason.
    Several(String),
}

impl Planner<'_> {
    /// Compares the nodes of `cluster` as `salvaged` shows them, and then each backup with them.
    pub(super) fn histories<'c>(
        &self,
        cluster: &Cluster<'c>,
        salvaged: &Arc<dyn Fs>,
        observer: &mut dyn Observer,
    ) -> Result<Histories<'c>, StoreError> {
        let mut stores = Vec::new();
        for path in cluster.members.iter().map(|member| &member.path) {
            // A node whose log does not open cannot be kept.
            if let Some(store) = self.open_log(salvaged, path, observer)? {
                stores.push((path.to_string_lossy(), store));
            }
        }
        let nodes = stores.iter().map(|(name, store)| (&**name, Ok(Compared::Store(store.into()))));
        let nodes: Vec<Subject<'_>> = nodes.collect();
        if let Some(why) = contradiction(salvaged.as_ref(), &nodes, observer)? {
            return Ok(Histories::Several(why));
        }
        let mut related = Vec::new();
        for view in cluster.given.iter().filter(|view| !is_of_other_cluster(view)) {
            if self.is_node(&view.path) {
                continue;
            }
            let mut subjects = nodes.clone();
            subjects.extend(self.subjects.iter().find(|(name, _)| *name == view.path).copied());
            if contradiction(salvaged.as_ref(), &subjects, observer)?.is_none() {
                related.push(view);
            }
        }
        Ok(Histories::One(related))
    }

    pub(super) fn open_log(
        &self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Option<OpenStore>, StoreError> {
        let options = &self.request.check.open;
        match watching(observer, |watch| OpenStore::open(fs, self.clock, path, options, watch)) {
            Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                Err(StoreError::Stopped)
            }
            opened => Ok(opened.ok()),
        }
    }
}

/// What shows that the `subjects` do not belong together.
fn contradiction(
    fs: &dyn Fs,
    subjects: &[Subject<'_>],
    observer: &mut dyn Observer,
) -> Result<Option<String>, StoreError> {
    if subjects.len() < 2 {
        return Ok(None);
    }
    let comparison = match Comparison::with_wording(fs, subjects, None, None, None, observer) {
        Ok(comparison) => comparison,
        Err(error) if error.is_stop() => return Err(StoreError::Stopped),
        Err(error) => return Ok(Some(format!("the salvaged logs cannot be compared: {error}"))),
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
