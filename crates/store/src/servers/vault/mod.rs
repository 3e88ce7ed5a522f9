//! Vault with integrated storage. It keeps its log in `raft`, and its state in `vault.db`.

mod barrier;
mod deletions;
mod flaws;
pub(super) mod ha_storage;
pub(super) mod keys;
pub(super) mod request;
mod seal;
mod skip;
pub(super) mod undo;
pub(super) mod values;
mod writes;

use crate::api::{Format, place_of};
use crate::formats::raft_wal::losses::cuts_tail;
use crate::servers::facts::{
    EntryFacts, FileFacts, LogFacts, MemberFacts, OperationFacts, StartupFacts, StateFile,
};
use crate::servers::families::{by_commands, is_unclaimed, on_hashicorp_raft, raft_dir};
use crate::servers::node_id::{is_damaged_copy, node_id};
use crate::servers::openbao::is_openbao_command;
use crate::servers::questions::{Case, Checkup, Claim, Effect, Observation, Outlook, Problem};
use crate::servers::releases::{
    LogStore, PeersFile, Refusal, Release, Releases, Trouble, refuses_times,
};
use crate::servers::snapshots::vault::{STATE, has_value, may_be_overlooked, snapshot};
use crate::servers::space::SpaceFacts;
use crate::servers::{
    Commands, Facts, IdFile, Log, Owner, Questions, Recognised, Recovers, decoders,
};
use crate::servers::{Saved, SavedForm, applied_damage};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Loss, Precaution, Procedure, Rejoin, Remedy};
use raftlog_model::{Code, FaultKind, Finding, TimeForm};
use raftlog_vfs::Fs;

pub(super) const SPACE: SpaceFacts = SpaceFacts {
    shrink: &[(
        "to free the unused pages of vault.db, let the node rejoin its cluster with an empty \
         directory. For a single-node cluster, stop the server, back it up, and replace the file \
         with a copy made by `bbolt compact`",
        None,
    )],
    ..Facts::NONE.space
};

static FACTS: Facts = Facts {
    id: "vault",
    name: "Vault",
    source: "physical/raft/raft.go; go.mod (the version of go-msgpack; Vault through 2.0.1 uses \
             raft-wal 0.4.0); Vault's change log",
    position_in_lists: Some(4),
    process: Some("vault"),
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::BoltDb,
                releases: Releases::All,
                opened: "by Vault",
                // `raft.db` overrides `raft_wal`.
                configure: "",
            },
            LogStore {
                format: Format::RaftWal,
                releases: Releases::From(Release(1, 16, 0)),
                opened: "by Vault 1.16 and later with raft_wal",
                configure: "`raft_wal = \"true\"` in the `storage \"raft\"` block",
            },
        ],
        why_not_other_formats: "by no server: Vault has no backend for this format",
        takes_wal_placeholder: true,
        with_two_logs: "Vault opens raft.db, regardless of raft_wal",
        lock_wait_s: Some(1),
        // Only the commands in a log tell OpenBao from Vault, so these phrases cover both.
        beside_other: &[
            (Format::RaftWal, "Vault opens it only when raft.db is missing; OpenBao never does"),
            (Format::BoltDb, BOTH_OPEN_BOLTDB),
            (Format::RaftFastlog, BOTH_OPEN_BOLTDB),
        ],
        reserved_bytes: RESERVED_BYTES,
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: false,
            refuses_addresses: Some("the server requires node ids"),
            refuses_nonvoters: Some("only Vault Enterprise accepts non-voting members"),
        }),
        raft_state: &["raft/raft.db", STATE, "node-id"],
        state_file: Some(STATE_FILE),
        checks: &[lost_state, ha_storage::without_secrets],
        removal: Some(removal),
        changed_values: Some(values::changed_values),
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &[],
        harmless: &[UNPROVEN_VALUES],
        when_empty: "it is not initialised",
        ..Facts::NONE.startup
    },
    members: MemberFacts {
        id_file: Some(IdFile { needs_uuid: false, can_be_configured: true }),
        writes_own_first_entry: true,
        ..Facts::NONE.members
    },
    entries: EntryFacts {
        refuses: &[
            refuses_times(TimeForm::Old, Releases::Before(Release(1, 16, 0))),
            Refusal {
                trouble: Trouble::TruncatedWal,
                releases: Releases::Through(Release(2, 0, 1)),
                effect: "cannot send older entries to a follower (R121), or exits with \
                    \"sealed segment has no index block\",",
            },
        ],
        decoder: Some(&decoders::VAULT),
        saves_before_reply: true,
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        recovers: Recovers::BySteps,
        undo: Some(&undo::UNDO),
        keys: Some(&keys::READER),
        after_start: Some(
            "Unseal every node that you start; a node with an empty directory first needs \
             retry_join, or `vault operator raft join` with the address of the leader",
        ),
        saved: Some(Saved {
            form: SavedForm::Sealed,
            restore: "vault operator raft snapshot restore",
            directory_flag: None,
        }),
        snapshot_command: Some("vault operator raft snapshot save"),
        ..Facts::NONE.operation
    },
    space: SPACE,
    ..Facts::NONE
};

pub(super) const UNPROVEN_VALUES: &str =
    "the values in vault.db that the log cannot confirm, which have no checksums";

/// The stable key that a node sets to 1 when it learns of its removal.
const REMOVED: &[u8] = b"removed";

/// What a `vault.db` lacks that has data, but does not say how far it reaches.
const APPLIED_KEY: &str = "the key for the last applied entry";

const BOTH_OPEN_BOLTDB: &str = "Vault and OpenBao open raft.db, regardless of the raft_wal setting";

pub(super) const STATE_FILE: StateFile = StateFile {
    name: STATE,
    buckets: &[b"data", b"config"],
    log: "raft/raft.db",
    words: "the state machine of Vault or OpenBao",
    format: "vault-state",
    unchecked_alone: "whether vault.db is an older copy: there is no log that shows which entries \
        it should contain",
    lacks_after_start,
};

/// BoltDB grows a file by this much once its map is larger, and Vault maps 100 GiB.
pub(super) const RESERVED_BYTES: u64 = 16 << 20;

struct Vault;

pub(super) const VAULT: Owner = Owner(&Vault);
pub(super) const SERVERS: &[Owner] = &[VAULT];

impl Questions for Vault {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let wrote = |log: Commands<'_>| log.most(is_vault_command) && !log.any(is_openbao_command);
        match observed {
            // The name is enough: if the file is damaged, its content may not show what it is.
            Observation::Directory(site) => {
                site.exists(&raft_dir(site)?.with_file_name(STATE)).then(|| {
                    let node = node_id(site.fs, site.store, &FACTS);
                    Claim::of_node("vault.db next to the raft directory", node)
                })
            }
            Observation::Contents(site, by_files, log) => {
                (is_unclaimed(site, by_files) && wrote(log)).then(by_commands)
            }
            Observation::Commands(log) => wrote(log).then(by_commands),
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        applied_damage::outlook(node, |case| match (case.finding.code, case.finding.remedy()) {
            (Code::REMOVED_NODE, _) => Effect::Refuses,
            (Code::CHANGED_VALUE, _) => values::effect(case, node.description.format),
            // An only voter acknowledges no write before `vault.db` has it. A follower does.
            (Code::TORN_WRITE, _)
                if case.is_only_voter
                    && case.has_snapshot
                    && case.is_replayed
                    && !case.finding.is_error() =>
            {
                Effect::Harmless
            }
            (Code::DAMAGE, _) if is_cut_before_first(node, case) => Effect::Fails,
            // The lost segment began beyond `vault.db`, so that is an older copy.
            (Code::MISSING_FILES, Some(Remedy::Start(last)))
                if case.finding.index > last.next() =>
            {
                Effect::Loses
            }
            (_, Some(Remedy::Start(_))) => Effect::Harmless,
            _ if may_be_overlooked(case.finding) => Effect::Fails,
            _ if lacks_applied_key(case.finding) => Effect::Unknown,
            (Code::BROKEN_SNAPSHOT | Code::STATE_MISMATCH, _) if case.file_name() == STATE => {
                Effect::Refuses
            }
            // Its files have no list of free pages, so it reads every page when it opens them.
            (Code::DAMAGED_DATABASE, _) if case.is_log_damaged && !case.is_log_gone() => {
                Effect::Fails
            }
            _ => on_hashicorp_raft(case),
        })
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        keep_node_id(problem)
    }
}

/// Such a server can be unsealed, and then applies its log from the first entry on.
fn lacks_applied_key(finding: &Finding) -> bool {
    matches!(finding.facts, FaultKind::Missing { what: APPLIED_KEY, .. })
}

fn lacks_after_start(finding: &Finding) -> Option<&'static str> {
    let replays = "The server applies its whole log again, so a secret is missing only if \
        vault.db has further damage";
    let overlooks = "The secrets, policies or tokens in the damaged part may be missing or unreadable: write those again";
    let replays = lacks_applied_key(finding).then_some(replays);
    replays.or(may_be_overlooked(finding).then_some(overlooks))
}

/// Whether raft-wal cuts its last segment among the entries that it has compacted. Its log then ends
/// before it begins: "failed to get last log".
fn is_cut_before_first(node: &Checkup<'_>, case: Case<'_>) -> bool {
    const SEGMENT_HEADER_BYTES: u64 = 32;
    let finding = case.finding;
    node.description.format == Format::RaftWal
        && finding.is_error()
        && finding.index.is_none()
        && !case.is_log_empty
        && finding.place.as_ref().is_some_and(|it| it.offset_bytes > SEGMENT_HEADER_BYTES)
        && cuts_tail(finding, &node.description.files)
}

/// Replaces the advice to write a member's id into `node-id`, if that id is the damaged one.
pub(super) fn keep_node_id(problem: &Problem<'_>) -> Option<Remedy> {
    let Remedy::WriteNodeId(_, ids) = &problem.general else { return None };
    let own = problem.description.ownership.as_ref()?.node.as_ref()?;
    let text = [
        "Leave node-id as it is, because the damaged id is the one in the membership",
        "A peers.json with the correct id replaces the damaged id at the next start",
    ];
    ids.iter().any(|id| is_damaged_copy(id, own)).then(|| match ids.len() {
        1 => Procedure::sentences("write-peers", Loss::Nothing, text).into(),
        _ => Remedy::Rejoin(Rejoin::default()),
    })
}

fn removal(log: &Log) -> Option<Finding> {
    let is_removed = log.state.stable.get(REMOVED)?.bytes.iter().any(|byte| *byte != 0);
    let found = "the node has recorded that its cluster removed it, so Vault refuses to unseal it, even with a peers.json";
    // Even if its log lists only one voter, that is another node.
    let remedy = Remedy::Rejoin(Rejoin::new(Some(false), &[]));
    is_removed
        .then(|| Finding::note(Code::REMOVED_NODE, found).in_group(&log.group).with_remedy(remedy))
}

/// The finding for a directory whose log has commands, but whose `vault.db` has applied none.
pub(super) fn lost_state(
    fs: &dyn Fs,
    node: &Recognised,
    log: Option<Commands<'_>>,
) -> Option<Finding> {
    // The file says nothing about a log that is named alone.
    let dir = node.data_dir.as_ref().filter(|_| node.store != node.path)?;
    if !matches!(snapshot(fs, dir), Ok(None)) || !log?.most(is_vault_command) {
        return None;
    }
    let path = dir.join(STATE);
    let finding = if has_value(fs, &path, flaws::KEYRING) {
        let name = "(latest_indexes)".to_owned();
        Finding::new(Code::STATE_MISMATCH, FaultKind::Missing { what: APPLIED_KEY, name })
    } else {
        let what = if fs.metadata(&path).is_ok() { "is empty" } else { "is missing" };
        let message = format!(
            "{STATE} {what}, although the log has entries.\nIt contains the keys, so the server \
             cannot be unsealed (\"not initialized\") and never reads its log"
        );
        Finding::expecting(Code::STATE_MISMATCH, message, "the server's state", None)
    };
    let finding = finding.with_precaution(Precaution::Refrain("initialize it")).at(place_of(&path));
    Some(finding.with_remedy(Remedy::Rejoin(Rejoin::new(None, &node.other_logs))))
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
