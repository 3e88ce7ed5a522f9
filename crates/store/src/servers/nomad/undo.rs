//! How a server of Nomad is taken back.

use crate::servers::undo::{GOSSIP_APART, Undo, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &["node-id", "raft/peers.info", "raft/version", "keystore"],
    peer_lists: &["serf/snapshot"],
    keyrings: &["serf.keyring"],
    isolate: GOSSIP_APART,
    warning_about_copy: Some(
        "The copy starts scheduling its jobs immediately: let no client reach it, disable its own \
         client, and prevent it from advertising itself in Consul",
    ),
    take_back: || steps(&TAKE_BACK),
    independent_of: super::skip::independent_of,
    warning_about_skip: None,
    deletions: None,
    has_loose_snapshots: false,
    own_layout: None,
};

/// Nomad takes the name of a job or a namespace for a prefix, so the steps first check what it finds.
const TAKE_BACK: [(&str, &str); 4] = [
    (
        "to restore a namespace, which must exist before its jobs and variables are restored, \
         export NOMAD_NAMESPACE. This overwrites its current settings. Unless the copy has a \
         namespace with exactly this name, the step exits with code 1",
        r#"nomad namespace status -address="${COPY:?}" -t '{{.Name}}' "${NOMAD_NAMESPACE:?}" | grep -xF -- "$NOMAD_NAMESPACE" && nomad namespace status -address="${COPY:?}" -json "${NOMAD_NAMESPACE:?}" > back-namespace.json && nomad namespace apply -address="${CLUSTER:?}" -json back-namespace.json"#,
    ),
    (
        "to restore a single variable, set VARIABLE to its path. This overwrites its current \
         value",
        r#"nomad var get -address="${COPY:?}" -out=json "${VARIABLE:?}" | nomad var put -address="${CLUSTER:?}" -in=json -out=none -force -"#,
    ),
    (
        "to restore a job, set JOB. This replaces its current version, and runs the job. A \
         dispatched job would be restored as a parameterized template: dispatch it again instead. \
         Unless the copy has a job with exactly this id, the step exits with code 1",
        r#"nomad job inspect -address="${COPY:?}" -t '{{.ID}}' "${JOB:?}" | grep -xF -- "$JOB" && nomad job inspect -address="${COPY:?}" "${JOB:?}" | nomad job run -address="${CLUSTER:?}" -detach -json -"#,
    ),
    (
        "to roll back the whole cluster instead, restore the copy's state immediately, before the \
         copy marks the unreachable clients as lost. This destroys every later write, including \
         the jobs, allocations and tokens created since",
        r#"nomad operator snapshot save -address="${COPY:?}" back.snap && nomad operator snapshot restore -address="${CLUSTER:?}" back.snap"#,
    ),
];
