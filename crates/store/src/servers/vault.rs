//! Vault with integrated storage. It keeps its log in `raft`, and its state in `vault.db`.

use crate::api::Format;
use crate::servers::node_id::node_id;
use crate::servers::openbao::is_openbao_command;
use crate::servers::releases::{
    LogStore, PeersFile, Refusal, Release, Releases, Server as Facts, Trouble, refuses_times,
};
use crate::servers::unknown::raft_dir;
use crate::servers::{Commands, Recognition, Server, Site};
use raftlog_model::TimeForm;
use raftlog_model::bytes::{Field, fields};

static FACTS: Facts = Facts {
    name: "Vault",
    stores: &[
        LogStore {
            format: Format::BoltDb,
            releases: Releases::All,
            opened: "by Vault, whatever raft_wal says",
            configure: "no change: `raft.db` overrides `raft_wal`",
        },
        LogStore {
            format: Format::RaftWal,
            releases: Releases::From(Release(1, 16, 0)),
            opened: "by Vault from 1.16 on with raft_wal",
            configure: "`raft_wal = \"true\"` in the `storage \"raft\"` block",
        },
    ],
    otherwise: "by nobody: Vault has no backend for this format",
    both: "Vault opens raft.db, whatever raft_wal says",
    peers: Some(PeersFile {
        needs_info: false,
        refuses_addresses: Some("it needs the ids"),
        refuses_nonvoters: Some("only Vault Enterprise accepts non-voting members"),
    }),
    refuses: &[
        refuses_times(TimeForm::Old, Releases::Before(Release(1, 16, 0))),
        Refusal {
            trouble: Trouble::TruncatedWal,
            releases: Releases::Through(Release(1, 21, 4)),
            effect: "exits with \"sealed segment has no index block\"",
        },
    ],
    lock_wait_s: Some(1),
    source: "physical/raft/raft.go; go.mod (the version of go-msgpack; Vault through 1.21.4 uses \
             raft-wal 0.4.0); Vault's change log",
};

pub(super) struct Vault;

impl Server for Vault {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("vault")
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        // The name is enough: if the file is damaged, its content may not show what it is.
        site.exists(&raft_dir(site)?.with_file_name("vault.db")).then(|| Recognition {
            evidence: "vault.db beside the directory raft",
            node: node_id(site.fs, site.store, self),
        })
    }

    fn wrote(&self, log: Commands<'_>) -> bool {
        log.all(is_vault_command) && !log.any(is_openbao_command)
    }

    /// Only the commands in a log tell OpenBao from Vault, so these phrases cover both.
    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => "Vault opens it only when raft.db is gone; OpenBao never does",
            _ => "Vault and OpenBao open raft.db, whatever the raft_wal setting says",
        }
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("vault operator raft snapshot save backup.snap")
    }
}

/// Whether this is a Vault or OpenBao command: either a protobuf message that lists key operations,
/// or the single byte 16 (a checkpoint from Vault's verifier).
pub(super) fn is_vault_command(payload: &[u8]) -> bool {
    // Operation codes are powers of two.
    let is_operation = |operation: &[u8]| {
        let is_number =
            |field| matches!(field, Ok((1, Field::Number(number))) if number.is_power_of_two());
        fields(operation).any(is_number)
            && fields(operation).all(|field| matches!(field, Ok((1..=5, _))))
    };
    let is_known = |field| match field {
        Ok((1, Field::Bytes(operation))) => is_operation(operation),
        Ok((2, Field::Number(_))) => true,
        _ => false,
    };
    payload == [16] || (!payload.is_empty() && fields(payload).all(is_known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vault_commands_are_recognised() {
        assert!(is_vault_command(&[0x0a, 5, 0x08, 2, 0x1a, 1, b'k']) && is_vault_command(&[16]));
        assert!(!is_vault_command(&[]) && !is_vault_command(&[0x0a, 3, b'a', b'b', b'c']));
        assert!(!is_vault_command(&[0, 0x0a, 3, b'a', b'b', b'c']), "a Dkron command");
        assert!(!is_vault_command(b"set x 1"));
    }
}
