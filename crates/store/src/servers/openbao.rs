//! OpenBao. Its directory looks like Vault's, so it is recognised by the commands in its log.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::releases::{
    LogStore, PeersFile, Release, Releases, Server as Facts, refuses_times,
};
use crate::servers::vault::{RESERVED_BYTES, is_vault_command, lost_state_fault};
use crate::servers::{Commands, Description, Product, RequestTypes, Server, node_id};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::Remedies;
use raftlog_model::{Fault, TimeForm};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
    name: "OpenBao",
    stores: &[LogStore {
        format: Format::BoltDb,
        releases: Releases::All,
        opened: "by OpenBao",
        configure: "no change: OpenBao opens only `raft.db`",
    }],
    otherwise: "by nobody: OpenBao opens only raft.db, and would start with an empty one",
    both: "OpenBao opens raft.db; it has no raft-wal",
    peers: Some(PeersFile {
        needs_info: false,
        refuses_addresses: Some("it needs the ids"),
        refuses_nonvoters: None,
    }),
    refuses: &[refuses_times(TimeForm::Old, Releases::Before(Release(2, 5, 0)))],
    lock_wait_s: Some(1),
    source: "internal/physical/raft/raft.go; go.mod (go-msgpack); OpenBao 2.3.2 was run",
};

/// Transaction operations, according to the 2.1.0 release notes.
const REQUESTS: &[RequestTypes] = &[(16..=128, Release(2, 1, 0))];

/// Operation codes that OpenBao has and Vault lacks: verify list, begin transaction and commit
/// transaction.
const OPENBAO_OPERATIONS: [u64; 3] = [32, 64, 128];

pub(super) struct OpenBao;

impl Server for OpenBao {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("bao")
    }

    fn fork_of(&self) -> Option<Product> {
        Some(Product::Vault)
    }

    fn refines(&self, by_name: Product, _fs: &dyn Fs, store: &Path, log: Commands<'_>) -> bool {
        match by_name {
            Product::Vault => log.any(is_openbao_command),
            Product::Hashicorp => parent_of(store).ends_with("raft") && self.wrote(log),
            _ => false,
        }
    }

    fn wrote(&self, log: Commands<'_>) -> bool {
        log.all(is_vault_command) && log.any(is_openbao_command)
    }

    fn mismatch(
        &self,
        fs: &dyn Fs,
        description: &Description,
        log: Commands<'_>,
        remedies: &Remedies,
    ) -> Option<Fault> {
        lost_state_fault(fs, description, log, remedies)
    }

    fn writes_own_first_entry(&self) -> bool {
        true
    }

    fn has_current_state(&self) -> bool {
        true
    }

    fn id_file(&self, store: &Path) -> Option<PathBuf> {
        node_id::path(store)
    }

    fn reserved_bytes(&self) -> u64 {
        RESERVED_BYTES
    }

    fn after_start(&self) -> Option<&'static str> {
        Some(
            "Unseal every node that you start. A node with an empty directory first needs \
             retry_join, or `bao operator raft join` with the address of the leader",
        )
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("bao operator raft snapshot save backup.snap")
    }

    fn request_types(&self) -> &'static [RequestTypes] {
        REQUESTS
    }
}

/// Whether this command must come from OpenBao, because it has a field or an operation that Vault
/// lacks.
pub(super) fn is_openbao_command(payload: &[u8]) -> bool {
    if !fields(payload).all(|field| field.is_ok()) {
        return false;
    }
    fields(payload).flatten().any(|field| match field {
        (1, Field::Bytes(operation)) => fields(operation).flatten().any(
            |field| matches!(field, (1, Field::Number(op)) if OPENBAO_OPERATIONS.contains(&op)),
        ),
        (2, Field::Number(_)) => true,
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openbao_commands_are_distinguished_from_vault_commands() {
        let put = [0x0a, 5, 0x08, 2, 0x1a, 1, b'k'];
        let begin = [0x0a, 2, 0x08, 64];
        let lowest_active = [0x10, 9];
        assert!(!is_openbao_command(&put));
        assert!(is_openbao_command(&[&put[..], &begin].concat()));
        assert!(is_openbao_command(&[&put[..], &lowest_active].concat()));
        assert!(!is_openbao_command(&[&begin[..], &[0x0a, 9]].concat()), "truncated");
        assert!(!is_openbao_command(&[0x10]), "the checkpoint of Vault's verifier");
    }
}
