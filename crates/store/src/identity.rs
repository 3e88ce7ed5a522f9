//! The member and the cluster to which a log belongs. Logs of etcd and Dgraph contain both. raftlog
//! keeps them as stable keys (named values beside the entries) in every format that can hold such
//! keys.

use crate::dgraph;
use crate::etcd_wal::{CLUSTER_ID_KEY, NODE_ID_KEY};
use raftlog_model::LogState;

/// The member id and cluster id in a log. Clusters that were created with the same names and
/// addresses have the same ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Whose {
    /// The id of the member.
    pub member: u64,
    /// The id of its cluster.
    pub cluster: u64,
}

impl Whose {
    /// Reads the ids from the state of a log; `None` if it does not contain both.
    pub fn of(state: &LogState) -> Option<Whose> {
        let number = |key| state.stable.get(key)?.as_u64();
        let nonzero = |key| number(key).filter(|number| *number != 0);
        let of_etcd = nonzero(NODE_ID_KEY).zip(nonzero(CLUSTER_ID_KEY));
        // In Dgraph, each group is its own cluster. Its number can be 0: this is the group of the
        // Dgraph Zero nodes.
        let of_dgraph = || nonzero(dgraph::NODE_ID_KEY).zip(number(dgraph::GROUP_ID_KEY));
        let (member, cluster) = of_etcd.or_else(of_dgraph)?;
        Some(Whose { member, cluster })
    }
}
