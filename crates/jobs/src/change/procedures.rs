//! The text of the file that keeps a server from starting during a change.

/// For an operator who opens a barrier to learn why the server does not start.
pub(super) const TEXT_OF_BARRIER: &str = "raftlog is changing this node, or was interrupted.\n\
    Do not delete this file: run `raftlog verify` on the data directory.\n";
