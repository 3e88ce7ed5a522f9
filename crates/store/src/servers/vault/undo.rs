//! How a node of Vault or OpenBao is taken back.

use super::deletions::deletions;
use super::skip::independent_of;
use crate::servers::undo::{Undo, steps};
use raftlog_model::remedy::ProcedureStep;

pub(super) const UNDO: Undo = Undo {
    carried: &["node-id"],
    peer_lists: &[],
    keyrings: &[],
    isolate: "THE CLUSTER CAN LOSE DATA if the copy listens on the address of a member, because \
        the copy has the cluster's keys. No file in the copy can prevent that. Give the copy its \
        own listener, api_addr and cluster_addr, and no service_registration. The copy does not \
        connect to any other node",
    warning_about_copy: Some(
        "Unseal the copy with the keys that were valid at the rewind point. The copy then revokes \
         expired leases and rotates credentials, so also block its access to databases and cloud \
         providers",
    ),
    take_back: || take_back("vault"),
    independent_of,
    warning_about_skip: None,
    deletions: Some(deletions),
    has_loose_snapshots: false,
    own_layout: None,
};

pub(in crate::servers) const OF_OPENBAO: Undo = Undo { take_back: || take_back("bao"), ..UNDO };

fn take_back(program: &str) -> Vec<ProcedureStep> {
    let (copy, cluster) = (r#"-address="${COPY:?}""#, r#"-address="${CLUSTER:?}""#);
    let secret = format!(
        r#"{program} kv get {copy} -format=json -field=data "${{SECRET:?}}" | {program} kv put {cluster} "${{SECRET:?}}" -"#
    );
    // If the secret has a field of that name, `-field=data` gives only this field.
    let secret = format!(
        r#"(t=$({program} kv get {copy} -format=table "${{SECRET:?}}") || exit 1; case $(printf %s "$t" | grep -c '^data  ') in 0) ;; *) echo 'it has a field called data: copy it by hand' >&2; exit 1;; esac) && {secret}"#
    );
    steps(&[
        (
            "to restore a single secret, set SECRET to its path, and enable its mount if the \
             mount no longer exists. A secret with a field named data is refused, and must be \
             copied by hand. This overwrites the secret's current value",
            &secret,
        ),
        (
            "to roll back the whole cluster instead, save the copy's state",
            &format!("{program} operator raft snapshot save {copy} back.snap"),
        ),
        ("then stop the copy, or the standbys leave the cluster", ""),
        (
            "then restore that state. After a later rekey, add -force, and unseal with the keys \
             that were valid at the rewind point. This destroys every later write, token and \
             lease, and brings back those that were revoked since",
            &format!("{program} operator raft snapshot restore {cluster} back.snap"),
        ),
    ])
}
