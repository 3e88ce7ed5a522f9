//! How a node of Dkron is taken back.

use crate::servers::undo::{Undo, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &[],
    peer_lists: &[],
    keyrings: &[],
    isolate: "THE CLUSTER CAN LOSE DATA if the copy connects to it: the copy then adds the other \
        nodes as members, and overwrites their later entries. No file in the copy can prevent \
        that. Start the copy on a machine or in a network namespace that cannot reach the \
        cluster, with only its own address in retry-join",
    warning_about_copy: Some(
        "The copy starts running its jobs immediately. An export of the jobs needs no server, and \
         is safer",
    ),
    take_back: || steps(&TAKE_BACK),
    independent_of: super::skip::independent_of,
    warning_about_skip: None,
    deletions: None,
    has_loose_snapshots: true,
    own_layout: None,
};

const TAKE_BACK: [(&str, &str); 2] = [
    (
        "to restore a single job, post it again. This overwrites its current settings. GET \
         /v1/jobs/NAME on the copy, and POST it to /v1/jobs on the cluster",
        "",
    ),
    (
        "to roll back the whole cluster, post all jobs again. This overwrites their current \
         settings; jobs created later are kept. GET /v1/jobs on the copy, and POST it to \
         /v1/restore on the cluster, as the form field file",
        "",
    ),
];
