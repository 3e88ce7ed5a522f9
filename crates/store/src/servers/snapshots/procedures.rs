//! The steps around a start on a snapshot.

/// What an only voter on hashicorp/raft must do if it starts on its snapshot alone.
pub const TERM_BEGINS_ANEW: &str = "Without its log it begins again in term 1, and CAN LOSE NEW WRITES at its next \
    snapshot. So keep clients away from such a start, stop the server once it leads, and run \
    `raftlog repair` on its directory and the steps that it prints: that raises the term";
