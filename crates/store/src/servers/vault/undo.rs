//! How a node of Vault or OpenBao is taken back.

use super::deletions::deletions;
use super::skip::independent_of;
use crate::servers::undo::Undo;
use raftlog_model::remedy::{Loss, Procedure, ProcedureStep, Word};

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

fn take_back(program: &'static str) -> Vec<ProcedureStep> {
    let program = || Word::Shell(program);
    let one_secret = vec![
        Word::Shell("(t=$("),
        Word::Glue,
        program(),
        Word::Shell(r#"kv get -address="${COPY:?}" -format=table "${SECRET:?}") || exit 1;"#),
        // If the secret has a field of that name, `-field=data` gives only this field.
        Word::Shell(r#"case $(printf %s "$t" | grep -c '^data  ') in 0) ;;"#),
        Word::Shell("*) echo 'it has a field called data: copy it by hand' >&2; exit 1;; esac) &&"),
        program(),
        Word::Shell(r#"kv get -address="${COPY:?}" -format=json -field=data "${SECRET:?}" |"#),
        program(),
        Word::Shell(r#"kv put -address="${CLUSTER:?}" "${SECRET:?}" -"#),
    ];
    let save = r#"operator raft snapshot save -address="${COPY:?}" back.snap"#;
    let restore = r#"operator raft snapshot restore -address="${CLUSTER:?}" back.snap"#;
    Procedure::new("rewind", Loss::LaterWrites)
        .step(
            "to restore a single secret, set SECRET to its path, and enable its mount if the \
             mount no longer exists. A secret with a field named data is refused, and must be \
             copied by hand. This overwrites the secret's current value",
            one_secret,
        )
        .step(
            "to roll back the whole cluster instead, save the copy's state",
            vec![program(), Word::Shell(save)],
        )
        .step("then stop the copy, or the standbys leave the cluster", Vec::new())
        .step(
            "then restore that state. After a later rekey, add -force, and unseal with the keys \
             that were valid at the rewind point. This destroys every later write, token and \
             lease, and brings back those that were revoked since",
            vec![program(), Word::Shell(restore)],
        )
        .steps
}
