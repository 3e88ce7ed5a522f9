//! How a node of Consul is taken back.

use crate::servers::undo::{GOSSIP_APART, Undo, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &["node-id", "raft/peers.info", "acl-tokens.json"],
    peer_lists: &["serf/local.snapshot", "serf/remote.snapshot"],
    keyrings: &["serf/local.keyring", "serf/remote.keyring"],
    isolate: GOSSIP_APART,
    warning_about_copy: Some(
        "As soon as the copy becomes leader, it deregisters every node that it cannot reach, with \
         its services and checks. That ends their sessions, releases their locks, and deletes the \
         keys of sessions with the behavior delete",
    ),
    take_back: || steps(&TAKE_BACK),
    independent_of: super::skip::independent_of,
    warning_about_skip: None,
    deletions: None,
    has_loose_snapshots: false,
    own_layout: None,
};

const TAKE_BACK: [(&str, &str); 1] = [(
    "to roll back the whole cluster instead, restore the copy's state. This destroys every later \
     write. It also permanently ends the sessions and locks of the other nodes, and their \
     services are missing until their agents register them again",
    r#"consul snapshot save -http-addr="${COPY:?}" back.snap && consul snapshot restore -http-addr="${CLUSTER:?}" back.snap"#,
)];
