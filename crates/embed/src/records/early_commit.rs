//! What a group on raft-rs remembers between the parts of one `Ready`.

use raftlog_model::LogIndex;

/// A commit index that has come before its entries.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub enum EarlyCommit {
    /// `set_hardstate` has replaced this commit index, and no `append` has followed yet.
    Replaced(LogIndex),
    /// The entries so far end before this commit index.
    Owed(LogIndex),
}
