//! How far the logs of a node reach. The journal records this for the result of each change, so that
//! raftlog can tell later whether the server has written anything since.

use std::hash::Hash;

use raftlog_store::journal::{GroupEnd, Recorded};
use xxhash_rust::xxh3::Xxh3;

use crate::node::logs::end_of;
use crate::node::{Log, NodeState};

/// A digest of how far these logs and their state files reach, and of their votes.
pub(super) fn digest<'n>(nodes: impl IntoIterator<Item = &'n NodeState>) -> String {
    let mut hasher = Xxh3::new();
    for log in nodes.into_iter().flat_map(|node| &node.logs) {
        let hard = &log.state.hard;
        let last = log.last.map(|last| (last.index, last.term));
        // A log that a server has only created does not count.
        if last.is_some() || hard.vote.is_some() {
            (&log.group, last, end_of(log), log.payload_bytes, hard.term, &hard.vote)
                .hash(&mut hasher);
        }
    }
    format!("{:032x}", hasher.digest128())
}

/// The last entry of each group of `node`.
pub(super) fn ends(node: &NodeState) -> Vec<GroupEnd> {
    let end_of_group = |log: &Log| {
        let (term, index) = log.recency()?;
        Some(GroupEnd { group: log.group.name().map(str::to_owned), index: index.0, term: term.0 })
    };
    node.logs.iter().filter_map(end_of_group).collect()
}

/// Whether `node` has other entries than `change` has left it with. Unlike the times of its files, the
/// answer survives a copy. `None` for a change of release 0.4.0, which did not record them.
pub fn has_advanced(change: &Recorded, node: &NodeState) -> Option<bool> {
    match &change.journal.ends {
        Some(recorded) => Some(*recorded != ends(node)),
        None => Some(*change.journal.position.as_ref()? != digest([node])),
    }
}
