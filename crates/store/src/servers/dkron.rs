//! Dkron. Its directory has nothing of its own, so it is recognised by the commands in its log.

use std::path::Path;

use crate::api::Format;
use crate::servers::releases::{LogStore, PeersFile, Releases, Server as Facts, refuses_times};
use crate::servers::{Commands, Product, Server};
use raftlog_model::TimeForm;
use raftlog_model::bytes::fields;
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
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
    lock_wait_s: None,
    source: "dkron/agent.go; go.mod (raft-boltdb 1); Dkron 4.0.9 was run with both forms of \
             append times",
};

/// The highest Dkron command type. The type is the first byte of a command.
const DKRON_COMMAND_MAX: u8 = 4;

pub(super) struct Dkron;

impl Server for Dkron {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("dkron")
    }

    fn refines(&self, by_name: Product, fs: &dyn Fs, store: &Path, log: Commands<'_>) -> bool {
        by_name == Product::Hashicorp
            && store.ends_with("raft.db")
            && fs.symlink_metadata(&store.with_file_name("peers.info")).is_err()
            && log.all(is_dkron_command)
    }

    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => "no server opens it: Dkron has no raft-wal",
            _ => FACTS.both,
        }
    }
}

/// Whether a command consists of a Dkron type byte and a protobuf message.
pub(super) fn is_dkron_command(payload: &[u8]) -> bool {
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
