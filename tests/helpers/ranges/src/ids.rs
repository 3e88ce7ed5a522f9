//! Maps replicas to nodes. The last digit of a replica's id is its *slot*, which determines its node.

use crate::settings::{settings, Ids};

pub const NODES: u64 = 5;
/// Ids that differ by a multiple of this number are on the same node.
pub const SLOT_MODULUS: u64 = 10;

/// With ids that count within a group, each group begins its count at another node.
fn rotation(group: u64) -> u64 {
    if settings().ids == Ids::Replica {
        group % NODES
    } else {
        0
    }
}

pub fn node_of(group: u64, replica: u64) -> u64 {
    (replica % SLOT_MODULUS - 1 + rotation(group)) % NODES + 1
}

pub fn slot_of(group: u64, node: u64) -> u64 {
    (node + NODES - 1 - rotation(group)) % NODES + 1
}
