//! What the operator must observe after a change, whichever command has made it.

use raftlog_model::change::Losses;
use raftlog_store::Owner;
use raftlog_store::servers::Voters;

use super::{Judged, position};
use crate::change::{Lineage, Node};
use crate::node::logs::{NodeLogs, ReadLog};
use crate::node::{Log, NodeState};

pub(super) const STILL_DAMAGED: &str = "With these files the node has errors, and its server may not \
    start: `raftlog verify` then prints the next step";

pub(super) const STATE_MUST_GO_BACK: &str = "If the application keeps its state machine outside the \
    log's file, that must go back too before the node starts: restore it from a backup that was made \
    just before the reverted change";

/// A rejoin gives up all groups of a node, and each group may live on other nodes.
pub const COMPARE_GROUPS: &str = "If this node is to rejoin: it may have the only copy of one of its groups, \
    or the newest, so run `raftlog compare` with all nodes before you empty it";

/// The same, if nothing shows how many groups the node has.
pub const COMPARE_UNKNOWN_GROUPS: &str = "If the application has several Raft groups, this node may have the only \
    copy of one, so run `raftlog compare` with all nodes before you empty it";

const NOTHING_LOST: &str = "The restore loses no entry and no vote. Start the node with the build or the \
    configuration that it had at the time of the backup";

/// The conditions under which it is safe to start a node that gets files from an earlier time: from a
/// backup, or from a revert that loses something.
pub(super) fn for_older_files(
    node: &Node,
    before: &NodeLogs,
    after: Option<&ReadLog>,
    judged: &Judged,
) -> Vec<String> {
    let Judged { change, forgone, .. } = judged;
    let is_backup = change.is_backup();
    let is_lossy_revert = change.lineage == Lineage::Earlier && forgone.losses() != Losses::NONE;
    if !is_backup && !is_lossy_revert {
        return Vec::new();
    }
    let nodes = before.read.iter().chain(after).map(|log| &log.node);
    let is_sole_voter = nodes.clone().any(|node| node.voters() == Voters::Sole);
    let logs = nodes.clone().flat_map(|node| &node.logs);
    let voter_sets =
        logs.filter_map(Log::last_known_membership).flat_map(|members| members.voter_sets());
    let voters = match voter_sets.map(|voters| voters.len()).max() {
        Some(count @ 2..) => format!("This node is one of {count} voters. "),
        // A sole voter needs no condition, unless the cluster may have grown in unreadable entries.
        _ if is_sole_voter && !forgone.is_uncertain => return Vec::new(),
        _ => String::new(),
    };
    if is_backup && keeps_position(node, before, after, judged) {
        return vec![NOTHING_LOST.to_owned()];
    }
    let (danger, all) = if is_backup {
        (
            "If both this node and other voters have run since the backup, do not start it with the restored files",
            "restore all voters from backups of the same time",
        )
    } else {
        (
            "If this node has had contact with other voters since the change, do not start it with the old files",
            "revert all voters",
        )
    };
    let mut conditions = vec![format!(
        "{voters}{danger}: it could vote twice, or help to elect a leader that is missing acknowledged \
         writes. Instead, {all}, or let this node rejoin as a new member"
    )];
    if nodes.clone().any(NodeState::has_named_groups) {
        conditions.push(COMPARE_GROUPS.to_owned());
    }
    conditions
}

/// Whether the new files have exactly the entries and the vote that the node last had. A node that is
/// behind its backup, or that an earlier change has set back, has already lost some.
fn keeps_position(
    node: &Node,
    before: &NodeLogs,
    after: Option<&ReadLog>,
    judged: &Judged,
) -> bool {
    let ([before], Some(after)) = (before.read.as_slice(), after) else { return false };
    let is_intact = !judged.has_errors && !judged.forgone.is_node_damaged;
    let was_only_converted = node.changes().iter().all(|change| change.journal.is_conversion());
    is_intact
        && was_only_converted
        && judged.forgone.losses() == Losses::NONE
        && position::digest([&before.node]) == position::digest([&after.node])
}

/// Ends `conditions` with what `server` needs after it has gone back to an earlier state.
pub(crate) fn end_with_step_of(
    server: Option<Owner>,
    losses: Losses,
    conditions: &mut Vec<String>,
) {
    if let Some(step) = server.and_then(Owner::step_after_going_back)
        && (losses.entries || losses.identity)
    {
        conditions.retain(|condition| condition != step);
        conditions.push(step.to_owned());
    }
}
