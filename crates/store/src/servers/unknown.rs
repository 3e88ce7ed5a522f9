//! Programs of which raftlog knows only the library: hashicorp/raft, or FastLog.

use std::path::Path;

use crate::api::Format;
use crate::servers::dkron::NOT_FASTLOG;
use crate::servers::facts::{Expected, FileFacts, LogFacts, Spot};
use crate::servers::families::raft_dir;
use crate::servers::nomad::WAL_BESIDE_OTHER;
use crate::servers::owner::evidence::{Evidence, in_raft_folder};
use crate::servers::questions::{Checkup, Claim, Effect, Observation, Outlook};
use crate::servers::releases::{LogStore, PeersFile, Releases};
use crate::servers::{Facts, Owner, Questions, Recognised};
use raftlog_model::Code;
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    id: "hashicorp",
    name: "hashicorp/raft",
    source: "the libraries raft, raft-boltdb, raft-wal and raft-fastlog",
    is_known: false,
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::BoltDb,
                releases: Releases::All,
                opened: "by servers that use raft-boltdb",
                configure: "to select raft-boltdb as the log store",
            },
            LogStore {
                format: Format::RaftWal,
                releases: Releases::All,
                opened: "by servers that use raft-wal",
                configure: "to select raft-wal as the log store",
            },
            LogStore {
                format: Format::RaftFastlog,
                releases: Releases::All,
                opened: "by servers that use raft-fastlog",
                configure: "to select raft-fastlog as the log store",
            },
        ],
        with_two_logs: "Consul, Vault and Dkron open raft.db, and so does Nomad unless \
            raft_logstore is wal: then it does not start while both logs exist",
        not_fastlog: Some(NOT_FASTLOG),
        beside_other: &[WAL_BESIDE_OTHER],
        opens: &[
            Spot::of(Format::BoltDb, "raft.db"),
            Spot::of(Format::BoltDb, TWO_FILES[0]),
            Spot::of(Format::RaftFastlog, "raft.db"),
            Spot::of(Format::RaftWal, "wal"),
        ],
        homes: &[
            Spot::any("server/raft/raft.db"),
            Spot::any("server/raft/wal"),
            Spot::any("raft/raft.db"),
            Spot::any("raft/wal"),
        ],
        expects: &[Expected {
            dir: Some("raft"),
            has: &[&["snapshots", "peers.info", "peers.json", "version", "wal"]],
            log: "raft.db",
            evidence,
        }],
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: false,
            refuses_addresses: None,
            refuses_nonvoters: None,
        }),
        two_files: Some(TWO_FILES),
        ..Facts::NONE.files
    },
    ..Facts::NONE
};

static FASTLOG: Facts = Facts {
    id: "raftlog",
    name: "FastLog",
    source: "crates/fastlog",
    is_known: false,
    ..Facts::NONE
};

/// The names of programs that keep their entries and their vote in two files.
pub(super) const TWO_FILES: [&str; 2] = ["logs.dat", "stable.dat"];

/// The best known of the programs whose log is `raft/raft.db`.
pub(crate) const IN_RAFT_FOLDER: &str = "Consul, Nomad, Vault and Dkron";

/// Any program on hashicorp/raft. Its commands or the operator may show more.
pub const UNKNOWN_PROGRAM: Owner = Owner(&OnHashicorpRaft);
pub(super) const SERVERS: &[Owner] = &[Owner(&OnFastLog), UNKNOWN_PROGRAM];

/// The files of a server around an empty `snapshots` are evidence too.
fn evidence(fs: &dyn Fs, raft: &Path) -> Evidence {
    let has_server = || {
        let server = Recognised::around(fs, &raft.join("raft.db")).server();
        server.is_some_and(|server| server.is_known)
    };
    match in_raft_folder(fs, raft) {
        Evidence::Layout if has_server() => Evidence::Files,
        evidence => evidence,
    }
}

struct OnHashicorpRaft;

impl Questions for OnHashicorpRaft {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        if raft_dir(site).is_some() {
            return Some(Claim::weakly("the log is in a directory named raft"));
        }
        let has_snapshots = site.exists(&site.store.with_file_name("snapshots"));
        (FACTS.opens(site.format, site.store) && has_snapshots)
            .then(|| Claim::weakly("snapshots next to the log"))
    }

    /// No program has its data with a log that does not open.
    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(|case| match case.code() {
            (Code::DAMAGED_DATABASE, true) if case.lacks_entries => Effect::Fails,
            _ => Effect::Unknown,
        })
    }
}

struct OnFastLog;

impl Questions for OnFastLog {
    fn facts(&self) -> &'static Facts {
        &FASTLOG
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        let is_own = site.format == Format::FastLog && raft_dir(site).is_none();
        is_own.then(|| Claim::weakly("the log is a FastLog"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_dir_is_derived_from_the_path_of_its_store() {
        for (store, root) in [
            ("/var/dkron/raft/raft.db", Some("/var/dkron")),
            ("/var/consul/raft/wal", Some("/var/consul")),
            ("/var/nomad/server/raft/raft.db", Some("/var/nomad")),
            ("/var/etcd/member/wal", Some("/var/etcd")),
            ("/var/dkron/raft/raft.db.fastlog", None),
            ("/backups/raft.db", None),
        ] {
            let found = crate::servers::data_dir(Format::BoltDb, Path::new(store));
            assert_eq!(found.as_deref(), root.map(Path::new), "{store}");
        }
    }
}
