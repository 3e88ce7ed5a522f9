//! A node whose replicas have all moved away has no group. It is healthy unless a group still counts on it.

use raftlog_model::GroupId;
use raftlog_store::Format;

use super::given_members::NodeToCompare;
use super::{Comparison, NodeView};
use crate::node::{Cluster, Log};

/// A redb file without groups is read as one empty log without a name. Beside named groups, that is no group.
pub(super) fn drop_unnamed_logs(nodes: &mut [NodeToCompare<'_>]) {
    let mut logs = nodes.iter().flat_map(|node| &node.state.logs);
    if !logs.any(|log| log.group.name().is_some()) {
        return;
    }
    let is_blank = |log: &Log| {
        log.group.name().is_none() && log.recency().is_none() && log.state.hard.term.is_none()
    };
    for NodeToCompare { state, .. } in nodes {
        let is_intact = state.damage.errors() == 0 && state.broken.errors() == 0;
        if state.application.is_some() && is_intact && state.logs.iter().all(is_blank) {
            state.logs.clear();
        }
    }
}

/// Whether the `participants` in the verdict on a named `group` are at least as many as its members. Unknown
/// members are no evidence that one is missing.
pub(super) fn are_all_members(group: &GroupId, cluster: &Cluster, participants: usize) -> bool {
    let members = cluster.membership.as_ref();
    group.name().is_some() && members.is_none_or(|members| participants >= members.servers.len())
}

#[doc(hidden)]
impl Comparison {
    /// Includes the node at `path`, which was left out because its intact redb file has no log. Returns false
    /// if it stays left out, because it may be a member that has lost its groups.
    pub fn include_without_groups(&mut self, path: &str) -> bool {
        let cluster = &mut self.outcome.cluster;
        let has_names = cluster.groups.iter().any(|verdict| verdict.group.name().is_some());
        if !self.has_all_members {
            let own = cluster.nodes.iter_mut().filter(|node| has_names && node.path == path);
            for left_out in own.filter_map(|node| node.left_out.as_mut()) {
                left_out.reason += ". It may have lost its groups, because raftlog does not find \
                    every member of each group on the other nodes";
            }
            return false;
        }
        cluster.nodes.retain(|node| node.path != path);
        cluster.nodes.extend(cluster.groups.iter().map(|verdict| NodeView {
            group: verdict.group.clone(),
            path: path.to_owned(),
            format: Format::Redb.as_str().to_owned(),
            may_lead: Some(false),
            ..NodeView::default()
        }));
        cluster.nodes.sort_by_cached_key(|node| {
            (node.left_out.is_some(), node.left_out.is_none().then(|| node.group.clone()))
        });
        self.group_counts.insert(path.to_owned(), 0);
        true
    }

    /// The paths of the nodes that have none of the compared groups, and take part in no verdict.
    pub fn nodes_without_groups(&self) -> Vec<&str> {
        let views = &self.outcome.cluster.nodes;
        let takes_part =
            |path: &str| views.iter().any(|view| view.path == path && view.takes_part());
        let empty = self.group_counts.iter().filter(|(_, count)| **count == 0);
        let paths = empty.map(|(path, _)| path.as_str());
        paths.filter(|path| !views.is_empty() && !takes_part(path)).collect()
    }
}
