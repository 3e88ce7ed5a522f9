//! Vault with integrated storage. It keeps its log in `raft`, and its state in `vault.db`.

use std::path::{Path, PathBuf};

use crate::api::{Format, fault_with_expected, place_of};
use crate::servers::node_id::{self, node_id};
use crate::servers::openbao::is_openbao_command;
use crate::servers::releases::{
    LogStore, PeersFile, Refusal, Release, Releases, Server as Facts, Trouble, refuses_times,
};
use crate::servers::snapshots::vault::{STATE, snapshot};
use crate::servers::start::{Effect, Symptom, on_hashicorp_raft};
use crate::servers::unknown::raft_dir;
use crate::servers::{Commands, Description, Product, Recognition, Server, Site};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Rejoin, Remedies, Remedy};
use raftlog_model::{Code, Fault, TimeForm};
use raftlog_vfs::{Fs, parent_of};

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
            releases: Releases::Through(Release(2, 0, 1)),
            effect: "exits with \"sealed segment has no index block\"",
        },
    ],
    lock_wait_s: Some(1),
    source: "physical/raft/raft.go; go.mod (the version of go-msgpack; Vault through 2.0.1 uses \
             raft-wal 0.4.0); Vault's change log",
};

/// BoltDB grows a file by this much once its map is larger, and Vault maps 100 GiB.
pub(super) const RESERVED_BYTES: u64 = 16 << 20;

pub(super) struct Vault;

impl Server for Vault {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("vault")
    }

    fn raft_state(&self) -> &'static [&'static str] {
        &["raft/raft.db", STATE, "node-id"]
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        // The name is enough: if the file is damaged, its content may not show what it is.
        site.exists(&raft_dir(site)?.with_file_name("vault.db")).then(|| Recognition {
            evidence: "vault.db beside the directory raft",
            node: node_id(site.fs, site.store, self),
        })
    }

    fn refines(&self, by_name: Product, _fs: &dyn Fs, store: &Path, log: Commands<'_>) -> bool {
        by_name == Product::Hashicorp && parent_of(store).ends_with("raft") && self.wrote(log)
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        Some(match (symptom.fault.code, symptom.remedy) {
            (_, Some(Remedy::Start(_))) => Effect::Harmless,
            (Code::R109 | Code::R118, _) if symptom.file_name() == STATE => Effect::Refuses,
            // Its files have no list of free pages, so it reads every page when it opens them.
            (Code::R119, _) if symptom.is_log_damaged && !symptom.is_log_gone() => Effect::Fails,
            _ => on_hashicorp_raft(symptom),
        })
    }

    fn unread(&self) -> &'static [&'static str] {
        &[]
    }

    fn harmless(&self) -> &'static [&'static str] {
        &["the values in vault.db, which are encrypted and have no checksums"]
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
             retry_join, or `vault operator raft join` with the address of the leader",
        )
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("vault operator raft snapshot save backup.snap")
    }
}

/// The fault for a directory whose log has commands, but whose `vault.db` has applied none.
pub(super) fn lost_state_fault(
    fs: &dyn Fs,
    description: &Description,
    log: Commands<'_>,
    remedies: &Remedies,
) -> Option<Fault> {
    // The file says nothing about a log that is named alone.
    let dir = description.data_dir.as_ref().filter(|_| description.store != description.path)?;
    if !matches!(snapshot(fs, dir), Ok(None)) || !log.all(is_vault_command) {
        return None;
    }
    let path = dir.join(STATE);
    let what = if fs.metadata(&path).is_ok() { "is empty" } else { "is missing" };
    let message = format!(
        "{STATE} {what}, although the log has entries. It holds the keys, so the server cannot be \
         unsealed (\"not initialized\") and never reads its log. Do not initialize it"
    );
    let fault = fault_with_expected(Code::R118, message, "the server's state", None);
    let remedy = Remedy::Rejoin(Rejoin::new(None, &description.other_logs));
    Some(remedies.note(fault.at(place_of(&path)), remedy))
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
