//! How a node of Vault or OpenBao is taken back.

#![expect(clippy::indexing_slicing, reason = "a missing field of a JSON value reads as null")]

use std::collections::BTreeMap;

use serde_json::Value;

use super::skip::{independent_of, operations};
use crate::servers::undo::{Deletion, Undo, steps};
use raftlog_model::remedy::ProcedureStep;
use raftlog_model::{Entry, EntryKind, LogIndex};

pub(super) const UNDO: Undo = Undo {
    carried: &["node-id"],
    peer_lists: &[],
    keyrings: &[],
    isolate: "THE CLUSTER CAN LOSE DATA if the copy answers at the address of a member, because it has the cluster's keys. \
              No file can prevent that. Give the copy a listener, an api_addr and a cluster_addr of its own, and no \
              service_registration. It dials no other node",
    warning_about_copy: Some(
        "Unseal the copy with the keys of that time. It then revokes expired leases and rotates credentials, so keep it \
         away from databases and clouds too",
    ),
    take_back: |_| take_back("vault"),
    independent_of,
    deletions: Some(disabled_mounts),
    has_loose_snapshots: false,
    own_layout: None,
};

pub(in crate::servers) const OF_OPENBAO: Undo = Undo { take_back: |_| take_back("bao"), ..UNDO };

/// The keys of the lists of mounts.
const TABLES: [&str; 4] = ["core/mounts", "core/local-mounts", "core/auth", "core/local-auth"];
/// A list is compressed. Without one mount, which has two random UUIDs, it is shorter by more than this.
const MOUNT_BYTES_MIN: u64 = 24;

fn take_back(program: &str) -> Vec<ProcedureStep> {
    let (copy, cluster) = (r#"-address="${COPY:?}""#, r#"-address="${CLUSTER:?}""#);
    let secret = format!(
        r#"{program} kv get {copy} -format=json -field=data "${{SECRET:?}}" | {program} kv put {cluster} "${{SECRET:?}}" -"#
    );
    // If the secret has a field of that name, `-field=data` gives only this field.
    let secret = format!(
        r#"(t=$({program} kv get {copy} -format=table "${{SECRET:?}}") || exit 1; case $(printf %s "$t" | grep -c '^data ') in 0) ;; *) echo 'it has a field called data: copy it by hand' >&2; exit 1;; esac) && {secret}"#
    );
    steps(&[
        (
            "to take single keys back, set SECRET to the path of one, and enable its mount if that is gone. A secret with a \
             field that is called data is refused, and must be copied by hand. This overwrites its present value",
            &secret,
        ),
        (
            "to take the whole cluster back instead, save the copy's state",
            &format!("{program} operator raft snapshot save {copy} back.snap"),
        ),
        ("then stop the copy, or the standbys leave the cluster", ""),
        (
            "then restore that state. After a later rekey, add -force, and unseal with the keys of that time. This destroys \
             every later write, token and lease, and brings back those that were revoked since",
            &format!("{program} operator raft snapshot restore {cluster} back.snap"),
        ),
    ])
}

fn key_of(operation: &Value) -> &str {
    operation["key"].as_str().unwrap_or_default()
}

/// A mount is disabled in three steps: its list is written with the mount marked as tainted, its keys are
/// deleted, and the list is written without it. The lists are encrypted, so only their sizes show that.
fn disabled_mounts(entries: &mut dyn Iterator<Item = Entry>, cut: LogIndex) -> Vec<Deletion> {
    let mut before_cut: BTreeMap<&str, (LogIndex, u64)> = BTreeMap::new();
    let (mut last_delete, mut found) = (None, Vec::new());
    for entry in entries.filter(|it| it.kind == EntryKind::Command) {
        if entry.index >= cut && before_cut.is_empty() {
            break;
        }
        for operation in operations(entry.payload_bytes()).unwrap_or_default() {
            let key = key_of(&operation);
            if operation["op"] == "delete"
                && (key.starts_with("logical/") || key.starts_with("auth/"))
            {
                last_delete = Some(entry.index);
            }
            let Some(table) = TABLES.into_iter().find(|table| *table == key) else { continue };
            let bytes = operation["value_bytes"].as_u64().unwrap_or_default();
            if entry.index < cut {
                before_cut.insert(table, (entry.index, bytes));
            } else if let Some((begins, earlier_bytes)) = before_cut.remove(table) {
                let has_lost_mount = earlier_bytes.saturating_sub(bytes) >= MOUNT_BYTES_MIN;
                if has_lost_mount && last_delete > Some(begins) {
                    found.push(Deletion { begins, what: "a mount".to_owned(), scope: None });
                }
            }
        }
    }
    found
}
