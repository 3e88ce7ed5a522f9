//! How a node of Consul is taken back.

use crate::servers::undo::{GOSSIP_APART, Undo, steps};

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
    independent_of: super::skip::independent_of,
    warning_about_skip: None,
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
