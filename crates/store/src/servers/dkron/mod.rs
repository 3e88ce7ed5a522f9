//! Dkron. Its directory has nothing of its own, so it is recognised by the commands in its log,
//! or by the keys in a snapshot.

mod cluster;
pub mod jobs;
mod keys;
mod procedures;
mod skip;
mod undo;

use std::path::PathBuf;

use crate::api::Format;
use crate::io::files::bytes_at;
use crate::servers::facts::{EntryFacts, FileFacts, LogFacts, OperationFacts, StartupFacts};
use crate::servers::families::{by_commands, on_hashicorp_raft, raft_dir};
use crate::servers::questions::{
    Case, Checkup, Claim, Effect, Kept, Objection, Observation, Outlook, Peers, RecoverySteps,
};
use crate::servers::releases::{LogStore, PeersFile, Releases, refuses_times};
use crate::servers::replayed::{first_changed, stops_every_server};
use crate::servers::{Facts, Owner, Questions, Recovers, Site, UNKNOWN_PROGRAM, decoders};
use raftlog_model::bytes::fields;
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_model::{Code, TimeForm};

static FACTS: Facts = Facts {
    id: "dkron",
    name: "Dkron",
    source: "dkron/agent.go; go.mod (raft-boltdb 1); Dkron 4.0.9 was run with both forms of \
             append times",
    position_in_lists: Some(1),
    process: Some("dkron"),
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::BoltDb,
                releases: Releases::All,
                opened: "by Dkron (default BoltDB backend)",
                configure: "to omit `--fast` and `--raft-duration`",
            },
            LogStore {
                format: Format::RaftFastlog,
                releases: Releases::All,
                opened: "by Dkron Pro with `--fast`",
                configure: "`--fast` and `--raft-duration`, in Dkron Pro only; start one Pro server in \
                            an empty directory first and check where it keeps the file",
            },
        ],
        why_not_other_formats: "by no server: Dkron opens only raft.db, and would start with an \
            empty one",
        with_two_logs: "Dkron opens raft.db; it does not support raft-wal",
        not_fastlog: Some(NOT_FASTLOG),
        beside_other: &[(Format::RaftWal, "no server opens it: Dkron does not support raft-wal")],
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: false,
            refuses_addresses: Some("the server requires node ids"),
            refuses_nonvoters: None,
        }),
        // Its API returns its jobs in this form, and `/v1/restore` accepts them.
        export: Some((&["schedule", "executor"], "jobs that were saved from Dkron, as JSON")),
        changed_values: Some(|store, log, _, progress| {
            first_changed(&FACTS, (store, log), progress, |_, _, _| None)
        }),
        has_checked_state: true,
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &[],
        harmless: &["whether the schedule and the other settings of each job are valid"],
        ..Facts::NONE.startup
    },
    entries: EntryFacts {
        refuses: &[refuses_times(TimeForm::New, Releases::All)],
        decoder: Some(&decoders::DKRON),
        request_flaw: Some(|_, _| None),
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        recovers: Recovers::BySteps,
        export_while_running: Some("save the jobs from its API, with GET /v1/jobs"),
        undo: Some(&undo::UNDO),
        keys: Some(&keys::READER),
        state_machine: Some(&jobs::STATE_MACHINE),
        state_viewer: Some(procedures::STATE_VIEWER),
        compared_state: Some("names of the jobs"),
        ..Facts::NONE.operation
    },
    ..Facts::NONE
};

pub(super) const NOT_FASTLOG: &str =
    "Dkron Pro reads raft-fastlog, which is a different format: --to raft-fastlog";

/// The highest Dkron command type. The type is the first byte of a command.
const DKRON_COMMAND_MAX: u8 = 4;

struct Dkron;

pub(super) const SERVERS: &[Owner] = &[Owner(&Dkron)];

impl Questions for Dkron {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) => {
                (raft_dir(site).is_some() && lacks_peers_info(site) && has_its_keys(site))
                    .then(|| Claim::by("the keys in its snapshot"))
            }
            Observation::Contents(site, by_files, log) => {
                let is_usual =
                    site.store.ends_with("raft.db") && FACTS.store(site.format).is_some();
                // A log that Dkron would not open may be that of an application with similar commands.
                let is_proven = || decoders::DKRON.is_unmistakable.is_some_and(|it| log.any(it));
                let is_own = by_files == UNKNOWN_PROGRAM
                    && lacks_peers_info(site)
                    && (is_usual || raft_dir(site).is_some() && is_proven());
                (is_own && log.most(is_dkron_command)).then(by_commands)
            }
            // Other programs may have commands of this shape.
            Observation::Commands(log) => {
                log.most(is_dkron_command).then(|| Claim { is_weak: true, ..by_commands() })
            }
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        let is_of_pro = node.description.format == Format::RaftFastlog;
        let unread =
            is_of_pro.then_some("whether it is started with --fast: only Dkron Pro has that flag");
        Outlook { unread, ..node.outlook(effect) }
    }

    fn check_cluster(&self, nodes: &Peers<'_>) -> Vec<Objection> {
        cluster::objections(nodes)
    }

    fn recovery(&self, kept: &Kept<'_>) -> Option<RecoverySteps> {
        let mut way = RecoverySteps::by_peers_json(&FACTS, kept)?;
        way.start += ". Dkron opens Raft only after a join has succeeded, so add its own address to retry-join";
        if kept.members.len() == 1 {
            way.join += ". The leader looks for new members once a minute";
        }
        Some(way)
    }
}

fn effect(case: Case<'_>) -> Effect {
    match (case.code(), case.finding.remedy()) {
        _ if stops_every_server(case.finding) => Effect::Fails,
        // It skips the entry.
        ((Code::UNDECODABLE, true), _) if case.is_replayed && !case.is_log_damaged => Effect::Loses,
        (_, Some(Remedy::Repair(RepairEffect::RenewsFreelist))) => Effect::Refuses,
        // It reads the page when it next compacts its log.
        ((Code::DAMAGED_DATABASE, true), _) if case.is_covered => Effect::Limited,
        // According to the source of tidwall/raft-fastlog.
        ((Code::TORN_WRITE, true), _) => Effect::Refuses,
        _ => on_hashicorp_raft(case),
    }
}

/// Consul and Nomad write this file.
fn lacks_peers_info(site: Site<'_>) -> bool {
    !site.exists(&site.store.with_file_name("peers.info"))
}

/// Whether a snapshot begins with a command of the Redis protocol that sets one of Dkron's keys.
fn has_its_keys(site: Site<'_>) -> bool {
    const SNAPSHOTS_MAX: usize = 8;
    let begins_so = |snapshot: &PathBuf| {
        let head = bytes_at(site.fs, &snapshot.join("state.bin"), 0, 64).ok()??;
        let length = head.strip_prefix(b"*3\r\n$3\r\nset\r\n$")?;
        let key = length.split(|byte| *byte == b'\n').nth(1)?;
        Some(key.starts_with(b"jobs:") || key.starts_with(b"executions:"))
    };
    let snapshots = site.fs.list(&site.store.with_file_name("snapshots")).unwrap_or_default();
    snapshots.iter().take(SNAPSHOTS_MAX).any(|snapshot| begins_so(snapshot) == Some(true))
}

/// Whether a command consists of a Dkron type byte and a protobuf message.
fn is_dkron_command(payload: &[u8]) -> bool {
    match payload.split_first() {
        Some((0..=DKRON_COMMAND_MAX, message)) => fields(message).all(|field| field.is_ok()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dkron_commands_are_recognised() {
        assert!(is_dkron_command(&[0, 0x0a, 3, b'a', b'b', b'c', 0x10, 0x96, 1]));
        assert!(is_dkron_command(&[4]));
        assert!(!is_dkron_command(&[]));
        assert!(!is_dkron_command(&[5, 0x0a, 1, b'a']), "an unknown type");
        assert!(!is_dkron_command(&[0, 0x0a, 9, b'a']), "a truncated field");
        assert!(!is_dkron_command(b"\x01hello"));
    }
}
