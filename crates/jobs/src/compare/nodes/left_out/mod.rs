//! Decides which of the readable nodes must not be compared. The first rule that applies gives the
//! reason:
//!
//! 1. The node is a backup from before a restore of the cluster (`histories`).
//! 2. It is a backup of a given node, which is at least as recent (`backups`).
//! 3. It belongs to a different cluster from most nodes (`clusters`).
//! 4. It is a copy of another node, and so must not count towards a majority (`copies`). This rule
//!    does not apply if `histories` has found a separation.

mod clusters;
mod copies;

pub(super) use clusters::are_in_different_clusters;

use super::histories::Histories;
use super::roster::Readable;
use super::{LeftOut, LeftOutKind};
use crate::node::{Evidence, NodeState};

/// The position of each node that is left out, and the reason.
pub(super) fn reasons(nodes: &[Readable<'_>], histories: &Histories) -> Vec<(usize, LeftOut)> {
    let candidates = nodes.iter().filter(|node| !node.is_among(&histories.superseded_backups));
    let cluster = clusters::largest(candidates.copied());
    nodes
        .iter()
        .filter_map(|node| Some((node.position, reason(node, &cluster, histories)?)))
        .collect()
}

/// `cluster` has the nodes of the cluster that is compared.
fn reason(node: &Readable<'_>, cluster: &[Readable<'_>], histories: &Histories) -> Option<LeftOut> {
    if node.is_among(&histories.earlier_backups) {
        let reason = "a backup from before the cluster was restored".to_owned();
        return Some(LeftOut { kind: LeftOutKind::OtherCluster, reason });
    }
    if node.is_among(&histories.superseded_backups) {
        let reason = "a backup of a given node, which is at least as recent".to_owned();
        return Some(LeftOut { kind: LeftOutKind::Copy, reason });
    }
    if cluster.iter().all(|member| member.position != node.position) {
        let first = cluster.first()?;
        let reason = clusters::other_cluster_reason(node.content, first.content, first.given.path);
        return Some(LeftOut { kind: LeftOutKind::OtherCluster, reason });
    }
    let reason = copies::reason(node, cluster)?;
    // Across a restore, indexes and terms do not show which copy of a node is older.
    if histories.separation.is_some() {
        return None;
    }
    Some(LeftOut { kind: LeftOutKind::Copy, reason })
}

/// The id of a node, if its files or the name of its directory reveal it.
pub(super) fn member_id(node: &NodeState) -> Option<&str> {
    let identity = node.identity.as_ref()?;
    (identity.evidence != Evidence::OnlyMember).then_some(&identity.id)
}

/// The number of members in the first group of a node.
fn member_count(node: &Readable<'_>) -> Option<usize> {
    Some(node.content.logs.first()?.membership.as_ref()?.servers.len())
}
