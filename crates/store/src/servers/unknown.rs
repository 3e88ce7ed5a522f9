//! Programs of which raftlog knows only the library: hashicorp/raft, or FastLog.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::nomad::Nomad;
use crate::servers::releases::{LogStore, PeersFile, Releases, Server as Facts};
use crate::servers::{Recognition, Recovery, Server, Site};

static FACTS: Facts = Facts {
    name: "hashicorp/raft",
    stores: &[
        LogStore {
            format: Format::BoltDb,
            releases: Releases::All,
            opened: "by servers on raft-boltdb",
            configure: "to select raft-boltdb as the log store",
        },
        LogStore {
            format: Format::RaftWal,
            releases: Releases::All,
            opened: "by servers on raft-wal",
            configure: "to select raft-wal as the log store",
        },
        LogStore {
            format: Format::RaftFastlog,
            releases: Releases::All,
            opened: "by servers on raft-fastlog",
            configure: "to select raft-fastlog as the log store",
        },
    ],
    otherwise: "",
    both: "Consul, Vault and Dkron open raft.db, and so does Nomad unless raft_logstore is wal: \
           then it does not start while both are there",
    peers: Some(PeersFile { needs_info: false, refuses_addresses: None, refuses_nonvoters: None }),
    refuses: &[],
    lock_wait_s: None,
    source: "the libraries raft, raft-boltdb, raft-wal and raft-fastlog",
};

static FASTLOG: Facts = Facts {
    name: "raftlog",
    stores: &[],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "crates/fastlog",
};

/// The names of programs that keep their entries and their vote in two files.
pub(super) const TWO_FILES: [&str; 2] = ["logs.dat", "stable.dat"];

pub(super) struct OnHashicorpRaft;

impl Server for OnHashicorpRaft {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn is_known(&self) -> bool {
        false
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        match format {
            Format::BoltDb => store.ends_with("raft.db") || store.ends_with(TWO_FILES[0]),
            Format::RaftFastlog => store.ends_with("raft.db"),
            Format::RaftWal => store.ends_with("wal"),
            _ => false,
        }
    }

    /// `ROOT/raft` and `ROOT/server/raft`, whatever the format: a log that was converted by mistake
    /// may be there.
    fn data_dir(&self, _format: Format, store: &Path) -> Option<PathBuf> {
        let is_in_place = store.ends_with("raft/raft.db") || store.ends_with("raft/wal");
        let node = store.parent()?.parent().filter(|_| is_in_place)?;
        Some(if node.ends_with("server") { node.parent()? } else { node }.to_owned())
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        if raft_dir(site).is_some() {
            return Some(Recognition::by("the log is in a directory raft"));
        }
        let has_snapshots = site.exists(&site.store.with_file_name("snapshots"));
        (self.opens(site.format, site.store) && has_snapshots)
            .then(|| Recognition::by("snapshots beside the log"))
    }

    fn expected_log(&self, own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        let signs = ["snapshots", "peers.info", "peers.json", "version", "wal"];
        (own_name == "raft" && signs.into_iter().any(has)).then_some("raft.db")
    }

    fn stable_file(&self, format: Format, store: &Path) -> Option<PathBuf> {
        let [entries, stable] = TWO_FILES;
        (format == Format::BoltDb && store.ends_with(entries)).then(|| store.with_file_name(stable))
    }

    fn check_also_covers(&self, format: Format, store: &Path, path: &Path) -> bool {
        self.stable_file(format, store).is_some_and(|stable| stable == path)
    }

    /// The library leaves it to each program whether it reads a `peers.json`.
    fn recovery(&self) -> Option<Recovery> {
        None
    }

    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => Nomad.opens_beside_other(format),
            _ => FACTS.both,
        }
    }
}

/// The directory `raft`, if the log lies where servers on hashicorp/raft keep it.
pub(super) fn raft_dir(site: Site<'_>) -> Option<&Path> {
    let root = OnHashicorpRaft.data_dir(site.format, site.store)?;
    site.store.parent().filter(|_| root == site.root && site.format != Format::EtcdWal)
}

pub(super) struct OnFastLog;

impl Server for OnFastLog {
    fn facts(&self) -> &'static Facts {
        &FASTLOG
    }

    fn is_known(&self) -> bool {
        false
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let is_own = site.format == Format::FastLog && raft_dir(site).is_none();
        is_own.then(|| Recognition::by("the log is a FastLog"))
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
