//! What a server needs to start on an earlier state, and how data comes back from there.

/// The facts of a server whose nodes can be taken back to an earlier entry.
pub struct Undo {
    /// What a node needs besides its log and its state, from the folder above the log's own on.
    pub carried: &'static [&'static str],
    /// The files there in which it remembers where the other nodes are.
    pub peer_lists: &'static [&'static str],
    /// How to keep a copy away from its old cluster, as a sentence.
    pub isolate: &'static str,
    /// What else happens when the copy starts, as a sentence.
    pub beware: Option<&'static str>,
    /// How single keys come back, and how the whole cluster does.
    pub take_back: [&'static str; 2],
    /// Whether a snapshot may hold writes that came after its index.
    pub has_loose_snapshots: bool,
}

pub(super) const GOSSIP_APART: &str = "Start the copy on a machine or in a network namespace that cannot reach the \
     cluster, or without retry_join and on other ports. Once it reaches the old leader, it follows it, and \
     the accident happens again";
