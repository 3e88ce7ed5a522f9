//! Dkron. Its directory has nothing of its own, so it is recognised by the commands in its log.

use crate::api::Format;
use crate::servers::families::by_commands;
use crate::servers::questions::{Claim, Clue};
use crate::servers::releases::{LogStore, PeersFile, Releases, refuses_times};
use crate::servers::{Facts, Owner, Questions, Recovers, UNKNOWN_PROGRAM, decoders};
use raftlog_model::TimeForm;
use raftlog_model::bytes::fields;

static FACTS: Facts = Facts {
    id: "dkron",
    name: "Dkron",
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
    otherwise: "by nobody: Dkron opens only raft.db, and would start with an empty one",
    both: "Dkron opens raft.db; it has no raft-wal",
    peers: Some(PeersFile {
        needs_info: false,
        refuses_addresses: Some("it needs the ids"),
        refuses_nonvoters: None,
    }),
    refuses: &[refuses_times(TimeForm::New, Releases::All)],
    source: "dkron/agent.go; go.mod (raft-boltdb 1); Dkron 4.0.9 was run with both forms of \
             append times",
    position_in_lists: Some(1),
    process: Some("dkron"),
    may_be_changed: true,
    not_fastlog: Some(NOT_FASTLOG),
    beside_other: &[(Format::RaftWal, "no server opens it: Dkron has no raft-wal")],
    // Its API returns its jobs in this form, and `/v1/restore` accepts them.
    export: Some((&["schedule", "executor"], "jobs that were saved from Dkron, as JSON")),
    decoder: Some(&decoders::DKRON),
    recovers: Recovers::BySteps,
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

    fn recognise(&self, clue: Clue<'_>) -> Option<Claim> {
        match clue {
            Clue::Contents(site, by_files, log) => {
                let is_own = by_files == UNKNOWN_PROGRAM
                    && site.store.ends_with("raft.db")
                    && !site.exists(&site.store.with_file_name("peers.info"));
                (is_own && log.all(is_dkron_command)).then(by_commands)
            }
            // Other programs may have commands of this shape.
            Clue::Commands(log) => {
                log.all(is_dkron_command).then(|| Claim { is_weak: true, ..by_commands() })
            }
            _ => None,
        }
    }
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
