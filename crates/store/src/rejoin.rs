//! Advice for the operator of a node whose log cannot be used: restore a backup, or let the node
//! rejoin its cluster.

use std::path::PathBuf;

/// What to do if no part of a log is usable. Restoring a backup is safe only for a sole voter. In a
/// cluster, a restored node would have forgotten newer entries and votes.
pub const NO_LOG_LEFT: &str = "restore a backup if this is the only voter, or let the node join \
                               again when the others have a leader";

/// Returns advice on getting the node a working log again. The operator is never told to delete
/// anything, nor to move the data directory before the other nodes have a leader that can send a
/// new log. `is_only_voter` is `None` if unknown. `other_logs` are the other logs in the same data
/// directory.
pub fn rejoin(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> String {
    if let Some(other) = other_logs.first() {
        return format!(
            "Its data directory has another log, {}, which its server may use. Keep both logs \
             until you know which of them the server uses",
            other.display()
        );
    }
    let advice = match is_only_voter {
        Some(true) => {
            "This node is the only voter, so nobody else has the missing entries. Do not empty its \
             directory: restore a backup"
        }
        Some(false) => {
            "When the other voters have a leader, move the data directory away and let the node \
             join again. Until then, leave it in place"
        }
        None => {
            "If this is the only voter, restore a backup. If there are other voters, wait until \
             they have a leader, then move the data directory away and let the node join again"
        }
    };
    advice.to_owned()
}
