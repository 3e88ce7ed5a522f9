//! OpenBao. Its directory looks like Vault's, so it is recognised by the commands in its log.

use std::ops::RangeInclusive;

use crate::api::Format;
use crate::servers::facts::{
    EntryFacts, FileFacts, LogFacts, MemberFacts, OperationFacts, StartupFacts,
};
use crate::servers::families::{by_commands, is_unclaimed};
use crate::servers::questions::{Claim, Observation, Problem};
use crate::servers::releases::{LogStore, PeersFile, Release, Releases, refuses_times};
use crate::servers::vault::{
    RESERVED_BYTES, STATE_FILE, UNPROVEN_VALUES, VAULT, ha_storage, is_vault_command, keep_node_id,
    lost_state, undo, values,
};
use crate::servers::{Commands, Facts, IdFile, Owner, Questions, Recovers, decoders};
use crate::servers::{Saved, SavedForm};
use raftlog_model::TimeForm;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::Remedy;

static FACTS: Facts = Facts {
    id: "openbao",
    name: "OpenBao",
    source: "internal/physical/raft/raft.go; go.mod (go-msgpack); OpenBao 2.3.2 was run",
    position_in_lists: Some(5),
    process: Some("bao"),
    fork_of: Some(VAULT),
    log: LogFacts {
        stores: &[LogStore {
            format: Format::BoltDb,
            releases: Releases::All,
            opened: "by OpenBao",
            configure: "",
        }],
        why_not_other_formats: "by no server: OpenBao opens only raft.db, and would start with an \
            empty one",
        with_two_logs: "OpenBao opens raft.db; it does not support raft-wal",
        lock_wait_s: Some(1),
        reserved_bytes: RESERVED_BYTES,
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: false,
            refuses_addresses: Some("the server requires node ids"),
            refuses_nonvoters: None,
        }),
        state_file: Some(STATE_FILE),
        checks: &[lost_state, ha_storage::without_secrets],
        changed_values: Some(values::changed_values),
        ..Facts::NONE.files
    },
    startup: StartupFacts { harmless: &[UNPROVEN_VALUES], ..Facts::NONE.startup },
    members: MemberFacts {
        id_file: Some(IdFile { needs_uuid: false, can_be_configured: true }),
        writes_own_first_entry: true,
        ..Facts::NONE.members
    },
    entries: EntryFacts {
        refuses: &[refuses_times(TimeForm::Old, Releases::Before(Release(2, 5, 0)))],
        decoder: Some(&decoders::OPENBAO),
        request_types: REQUESTS,
        saves_before_reply: true,
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        recovers: Recovers::BySteps,
        undo: Some(&undo::OF_OPENBAO),
        keys: Some(&super::vault::keys::READER),
        after_start: Some(
            "Unseal every node that you start; a node with an empty directory first needs \
             retry_join, or `bao operator raft join` with the address of the leader",
        ),
        saved: Some(Saved {
            form: SavedForm::Sealed,
            restore: "bao operator raft snapshot restore",
            directory_flag: None,
        }),
        snapshot_command: Some("bao operator raft snapshot save"),
        ..Facts::NONE.operation
    },
    space: super::vault::SPACE,
    ..Facts::NONE
};

/// Transaction operations, according to the 2.1.0 release notes.
const REQUESTS: &[(RangeInclusive<u64>, Release)] = &[(16..=128, Release(2, 1, 0))];

/// Operation codes that OpenBao has and Vault lacks: verify list, begin transaction and commit
/// transaction.
const OPENBAO_OPERATIONS: [u64; 3] = [32, 64, 128];

struct OpenBao;

pub(super) const SERVERS: &[Owner] = &[Owner(&OpenBao)];

impl Questions for OpenBao {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let wrote = |log: Commands<'_>| log.most(is_vault_command) && log.any(is_openbao_command);
        let is_own = match observed {
            Observation::Contents(_, by_files, log) if by_files == VAULT => {
                log.any(is_openbao_command)
            }
            Observation::Contents(site, by_files, log) => {
                is_unclaimed(site, by_files) && wrote(log)
            }
            Observation::Commands(log) => wrote(log),
            _ => false,
        };
        is_own.then(by_commands)
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        keep_node_id(problem)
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
