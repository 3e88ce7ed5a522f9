//! How a node of Consul is taken back.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use serde_json::Value;

use crate::servers::decoders::{CONSUL, Values, keys_at};
use crate::servers::undo::{Dependents, GOSSIP_APART, Skipped, Undo, are_related, steps};

pub(super) static UNDO: Undo = Undo {
    carried: &["node-id", "raft/peers.info", "acl-tokens.json"],
    peer_lists: &["serf/local.snapshot", "serf/remote.snapshot"],
    keyrings: &["serf/local.keyring", "serf/remote.keyring"],
    isolate: GOSSIP_APART,
    warning_about_copy: Some(
        "As soon as the copy leads, it deregisters every node that it cannot see, with its services and checks. That \
         ends their sessions, frees their locks, and deletes the keys of sessions with the behavior delete",
    ),
    take_back: |_| steps(&TAKE_BACK),
    dependents,
    deletions: None,
    has_loose_snapshots: false,
    own_layout: None,
};

/// `cas=0` creates a key only if it is missing, in one request. `consul kv import` has no such flag, and
/// `consul kv put` of 1.7 refuses the 0, so curl writes. `od` puts every byte of the key into the form of a URL.
const CREATE_MISSING: &str = concat!(
    r#"consul kv get -http-addr="${COPY:?}" -keys -separator= -- "${PREFIX:?}" > back.keys && test -s back.keys && base64 -d < /dev/null && "#,
    r#"(while IFS= read -r k; do printf '%s ' "$k"; "#,
    r#"d=$(consul kv get -http-addr="$COPY" -detailed -base64 -- "$k") || exit 1; "#,
    r#"u=$(printf %s "$k" | od -An -v -tx1 | tr -d '\n' | tr ' ' %); "#,
    r#"f=$(printf %s "$d" | sed -n 's/^Flags *//p'); "#,
    r#"printf %s "$d" | sed -n 's/^Value *//p' | base64 -d | "#,
    r#"curl -sSf -X PUT -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN-}" --data-binary @- "${CLUSTER:?}/v1/kv/$u?cas=0&flags=$f${CONSUL_NAMESPACE:+&ns=$CONSUL_NAMESPACE}${CONSUL_PARTITION:+&partition=$CONSUL_PARTITION}" | "#,
    r#"grep -xE 'true|false' || exit 1; done < back.keys)"#,
);
const OVERWRITE_ONE: &str = concat!(
    r#"d=$(consul kv get -http-addr="${COPY:?}" -detailed -base64 -- "${KEY:?}") && "#,
    r#"printf %s "$d" | sed -n 's/^Value *//p' | "#,
    r#"consul kv put -http-addr="${CLUSTER:?}" -base64 -flags="$(printf %s "$d" | sed -n 's/^Flags *//p')" -- "$KEY" -"#,
);

const TAKE_BACK: [(&str, &str); 3] = [
    (
        "to take single keys back, or all below a prefix, set PREFIX. With ACLs, export CONSUL_HTTP_TOKEN. With TLS, add --cacert, --cert and --key to curl. \
         This overwrites nothing: a key that exists stays as it is, and prints false. Locks do not come back. If the \
         copy has no such key, or at an error, the step ends with exit code 1, and the later keys are still missing",
        CREATE_MISSING,
    ),
    (
        "to take back a key that was overwritten, set KEY. This destroys its present value",
        OVERWRITE_ONE,
    ),
    (
        "to take the whole cluster back instead, restore the copy's state. This destroys every later write. It also ends \
         the sessions and locks of the other nodes for good, and their services are gone until their agents register \
         them again",
        r#"consul snapshot save -http-addr="${COPY:?}" back.snap && consul snapshot restore -http-addr="${CLUSTER:?}" back.snap"#,
    ),
];

/// The operations on a key that fail unless it is as the client saw it.
const CONDITIONAL: [&str; 8] = [
    "cas",
    "delete-cas",
    "lock",
    "unlock",
    "get",
    "check-index",
    "check-session",
    "check-not-exists",
];
/// The requests that depend on others of their kind only through the names below.
const UNDERSTOOD: [&str; 6] = ["KVS", "Txn", "Register", "Deregister", "Session", "Coordinate"];
/// What a command refers to, and fails without.
const REFERENCES: [&str; 7] = [
    "Session.Node",
    "Query.Session",
    "Check.ServiceID",
    "Checks.ServiceID",
    "Tokens.Policies.ID",
    "Tokens.Roles.ID",
    "Roles.Policies.ID",
];

fn dependents(skipped: &Skipped<'_>) -> Dependents {
    let decoded = |payload: &[u8]| (CONSUL.command)(payload, Values::Sizes).unwrap_or_default();
    let skipped = decoded(skipped.payload);
    Box::new(move |later| {
        let later = decoded(later);
        let tested = tested_names(&later["body"]);
        let mut needed = keys_at(&later["body"], &REFERENCES);
        needed.extend(tested.iter().cloned());
        let [one, other] = [&skipped, &later].map(|it| it["message"].as_str().unwrap_or_default());
        are_related(one, other, &UNDERSTOOD)
            || (may_end_sessions(&skipped) && !tested.is_empty())
            || depends_through_session(&skipped, &later)
            || depends_through_catalog(&skipped, &later)
            || needed.iter().any(|name| CONSUL.writes(&skipped, name))
    })
}

/// Without the `skipped` command a session may still hold a key. A later write leaves it held, and the
/// end of the session then deletes it, even if that comes after the end of the log.
fn depends_through_session(skipped: &Value, later: &Value) -> bool {
    let verbs = keys_at(&skipped["body"], &["Op", "Ops.KV.Verb"]);
    let unlocks = verbs.iter().any(|verb| verb == "unlock");
    let frees = unlocks || verbs.iter().any(|verb| verb.starts_with("delete"));
    let may_stay_held =
        |key: &String| may_end_sessions(skipped) || (frees && CONSUL.writes(skipped, key));
    let keys = keys_at(&later["body"], &["DirEnt.Key", "Ops.KV.DirEnt.Key"]);
    keys.iter().any(may_stay_held) || (unlocks && may_end_sessions(later))
}

/// Such a command frees or deletes keys that it does not name. A session ends with its node, and when
/// one of its checks fails or is removed.
fn may_end_sessions(command: &Value) -> bool {
    let body = &command["body"];
    let mut checks = body["Checks"].as_array().into_iter().flatten().chain([&body["Check"]]);
    let fails =
        |it: &Value| it.is_object() && it["Status"] != "passing" && it["Status"] != "warning";
    command["message"] == "Deregister"
        || body["Op"] == "destroy"
        || checks.any(fails)
        || is_transaction_beyond_keys(command)
}

/// A new session, or a transaction with all its keys, fails unless the nodes, checks and sessions that it
/// names are as it expects.
fn depends_through_catalog(skipped: &Value, later: &Value) -> bool {
    let changes_catalog =
        matches!(skipped["message"].as_str(), Some("Register" | "Deregister" | "Session"));
    let creates_session = later["message"] == "Session" && later["body"]["Op"] == "create";
    match is_transaction_beyond_keys(skipped) {
        true => creates_session || is_transaction_beyond_keys(later),
        false => changes_catalog && is_transaction_beyond_keys(later),
    }
}

fn is_transaction_beyond_keys(command: &Value) -> bool {
    command["body"]["Ops"].as_array().into_iter().flatten().any(|it| it["KV"].is_null())
}

/// The keys, sessions and other names in the conditions of a command.
fn tested_names(body: &Value) -> Vec<String> {
    let in_transaction = body["Ops"].as_array().into_iter().flatten().filter_map(Value::as_object);
    let operations = in_transaction.flat_map(|it| it.values()).map(|it| (&it["Verb"], it));
    let is_conditional = |verb: &Value| {
        verb.as_str().is_some_and(|it| CONDITIONAL.contains(&it) || it.ends_with("-cas"))
    };
    let conditional =
        operations.chain([(&body["Op"], body)]).filter(|(verb, _)| is_conditional(verb));
    let paths = ["DirEnt.Key", "DirEnt.Session", "Entry.Name", "Node.Node", "Service.ID"];
    conditional.flat_map(|(_, operation)| keys_at(operation, &paths)).collect()
}
