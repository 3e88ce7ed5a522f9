//! Identifies the member and cluster that a log belongs to. etcd and Dgraph logs record both ids.
//! raftlog keeps them as stable keys (key-value pairs stored alongside the entries) in every format
//! that supports such keys.

use crate::formats::dgraph;
use crate::formats::etcd_wal::{CLUSTER_ID_KEY, NODE_ID_KEY};
use raftlog_model::LogState;

/// The member id and cluster id in a log. Clusters that were created with the same names and
/// addresses have the same ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberAndCluster {
    /// The id of the member.
    pub member: u64,
    /// The id of its cluster.
    pub cluster: u64,
}

impl MemberAndCluster {
    /// Reads the ids from a log's state; `None` if either is missing.
    pub fn of(state: &LogState) -> Option<MemberAndCluster> {
        let number = |key| state.stable.get(key)?.as_u64();
        let nonzero = |key| number(key).filter(|number| *number != 0);
        let etcd_ids = nonzero(NODE_ID_KEY).zip(nonzero(CLUSTER_ID_KEY));
        // In Dgraph, each group is its own cluster. Group 0 is valid: it consists of the Dgraph
        // Zero nodes.
        let dgraph_ids = || nonzero(dgraph::NODE_ID_KEY).zip(number(dgraph::GROUP_ID_KEY));
        let (member, cluster) = etcd_ids.or_else(dgraph_ids)?;
        Some(MemberAndCluster { member, cluster })
    }
}
