//! How a server of Nomad is taken back.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use crate::servers::decoders::{NOMAD, Values, keys_at};
use crate::servers::undo::{Dependents, GOSSIP_APART, Skipped, Undo, are_related, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &["node-id", "raft/peers.info", "raft/version", "keystore"],
    peer_lists: &["serf/snapshot"],
    keyrings: &["serf.keyring"],
    isolate: GOSSIP_APART,
    warning_about_copy: Some(
        "The copy begins to schedule its jobs at once: let no client reach it, switch off its own client, and keep it \
         from advertising itself in Consul",
    ),
    take_back: |_| steps(&TAKE_BACK),
    dependents,
    deletions: None,
    has_loose_snapshots: false,
    own_layout: None,
};

/// Nomad takes the name of a job or a namespace for a prefix, so the steps first check what it finds.
const TAKE_BACK: [(&str, &str); 4] = [
    (
        "to take a namespace back, which its jobs and variables need first, export NOMAD_NAMESPACE. This overwrites its \
         present settings. Unless the copy has exactly this name, the step ends with exit code 1",
        r#"nomad namespace status -address="${COPY:?}" -t '{{.Name}}' "${NOMAD_NAMESPACE:?}" | grep -xF -- "$NOMAD_NAMESPACE" && nomad namespace status -address="${COPY:?}" -json "${NOMAD_NAMESPACE:?}" > back-namespace.json && nomad namespace apply -address="${CLUSTER:?}" -json back-namespace.json"#,
    ),
    (
        "to take single keys back, set VARIABLE to the path of one. This overwrites its present value",
        r#"nomad var get -address="${COPY:?}" -out=json "${VARIABLE:?}" | nomad var put -address="${CLUSTER:?}" -in=json -out=none -force -"#,
    ),
    (
        "to take a job back, set JOB. This replaces its present version, and runs it. Unless the copy has exactly \
         this id, the step ends with exit code 1",
        r#"nomad job inspect -address="${COPY:?}" -t '{{.ID}}' "${JOB:?}" | grep -xF -- "$JOB" && nomad job inspect -address="${COPY:?}" "${JOB:?}" | nomad job run -address="${CLUSTER:?}" -detach -json -"#,
    ),
    (
        "to take the whole cluster back instead, restore the copy's state at once, before it takes the silent clients for \
         lost. This destroys every later write, with the jobs, allocations and tokens made since",
        r#"nomad operator snapshot save -address="${COPY:?}" back.snap && nomad operator snapshot restore -address="${CLUSTER:?}" back.snap"#,
    ),
];

/// The requests that hold all that they write, or depend on others only through the names below.
const UNDERSTOOD: [&str; 7] = ["Job", "Var", "Eval", "Alloc", "Apply", "Namespace", "Node"];

fn dependents(skipped: &Skipped<'_>) -> Dependents {
    let decoded = |payload: &[u8]| (NOMAD.command)(payload, Values::Sizes).unwrap_or_default();
    let skipped = decoded(skipped.payload);
    Box::new(move |later| {
        let later = decoded(later);
        let [one, other] = [&skipped, &later].map(|it| it["message"].as_str().unwrap_or_default());
        // Variables are encrypted with a root key, and the identities of allocations are signed with it.
        let needs_key =
            one.contains("RootKey") && matches!(other, "VarApplyState" | "ApplyPlanResults");
        if needs_key || are_related(one, other, &UNDERSTOOD) {
            return true;
        }
        let body = &later["body"];
        let is_conditional = body["Op"] != "set" && body["Op"] != "delete";
        // A variable that is locked refuses even a plain write.
        let changes_lock = skipped["body"]["Op"].as_str().is_some_and(|it| it.starts_with("lock"))
            || skipped["body"]["Var"]["Lock"].is_object();
        let needed: &[&str] = match skipped["message"].as_str() {
            Some("VarApplyState") if is_conditional || changes_lock => &["Var.Path"],
            Some("NamespaceUpsert") => &["Job.Namespace", "Var.Namespace"],
            Some("NodePoolUpsert") => &["Job.NodePool"],
            Some("ACLPolicyUpsert") => &["ACLRoles.Policies.Name"],
            _ => &[],
        };
        keys_at(body, needed).iter().any(|name| NOMAD.writes(&skipped, name))
    })
}
