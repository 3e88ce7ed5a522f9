//! Facts about each server product, by release: which log formats it opens, how it handles
//! `peers.json`, and which states of a data directory keep it from starting.
//!
//! The facts are collected here with their sources. [`Product::server`] returns them.

mod requests;

use std::fmt;

use crate::{Format, Product};
use raftlog_model::TimeForm;

/// A release: major, minor, patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release(pub u32, pub u32, pub u32);

/// As the end of a range, this patch number stands for all patches of a minor release.
pub const EVERY_PATCH: u32 = u32::MAX;

impl fmt::Display for Release {
    /// `1.16` stands for `1.16.0`. At the end of a range it stands for all patches of 1.16.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Release(major, minor, 0 | EVERY_PATCH) => write!(f, "{major}.{minor}"),
            Release(major, minor, patch) => write!(f, "{major}.{minor}.{patch}"),
        }
    }
}

/// The releases for which a fact holds. Displayed after the name of the server, as in "Vault before
/// 1.16".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Releases {
    /// All known releases.
    All,
    /// All releases before this one.
    Before(Release),
    /// All releases up to and including this one. It is not known whether the fact also holds for
    /// newer releases.
    Through(Release),
    /// This release and newer ones.
    From(Release),
    /// An inclusive range of releases.
    Between(Release, Release),
}

impl Releases {
    /// Whether `release` is in the range.
    pub fn has(self, release: Release) -> bool {
        match self {
            Releases::All => true,
            Releases::Before(end) => release < end,
            Releases::Through(last) => release <= last,
            Releases::From(first) => first <= release,
            Releases::Between(first, last) => first <= release && release <= last,
        }
    }
}

impl fmt::Display for Releases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Releases::All => f.write_str("in every release"),
            Releases::Before(end) => write!(f, "before {end}"),
            Releases::Through(last) => write!(f, "through {last}"),
            Releases::From(first) => write!(f, "from {first} on"),
            Releases::Between(first, last) => write!(f, "{first} to {last}"),
        }
    }
}

/// A log store that a server can open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogStore {
    /// The store's format.
    pub format: Format,
    /// The releases that can open it.
    pub releases: Releases,
    /// Which server opens the store, and with which settings. The text begins with "by". It must
    /// not change, because scripts read it from the JSON output.
    pub opened: &'static str,
    /// Completes the sentence "its configuration needs ...", and may add notes for the operator.
    pub configure: &'static str,
}

/// How a server handles a `peers.json` next to its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeersFile {
    /// Whether the server deletes the file without using it if `peers.info` is missing.
    pub needs_info: bool,
    /// Why the server refuses a list of addresses and requires objects with `id` and `address`;
    /// `None` if it accepts both.
    pub refuses_addresses: Option<&'static str>,
    /// Why the server refuses non-voters; `None` if it accepts them.
    pub refuses_nonvoters: Option<&'static str>,
}

/// A state of a data directory that makes some releases fail to start or lose data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The log's append times (the entry timestamps of hashicorp/raft) use this encoding.
    Times(TimeForm),
    /// The tail of a raft-wal log was truncated, as happens occasionally on any follower.
    TruncatedWal,
    /// etcd: the log begins at a snapshot whose `.snap` file is missing.
    NoSnapFile,
    /// etcd: the last record extends past the end of its file.
    RecordPastEnd,
    /// etcd: the last record is shorter than its length field says, and contains no sector of
    /// zeros.
    ShortRecord,
}

/// A [`Trouble`], and the releases that it affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The state of the data directory.
    pub trouble: Trouble,
    /// The affected releases.
    pub releases: Releases,
    /// The message or behaviour of these releases.
    pub effect: &'static str,
}

/// What one server does with its data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// The name that the server uses for itself.
    pub name: &'static str,
    /// The log stores that the server opens, the usual one first.
    pub stores: &'static [LogStore],
    /// The counterpart of [`LogStore::opened`] for all other formats: why they are not opened. The
    /// text begins with "by nobody". Empty if that is not known.
    pub otherwise: &'static str,
    /// What the server does if there are two logs in different formats. Empty if that is not known.
    pub both: &'static str,
    /// How the server handles `peers.json`; `None` if it does not look for one.
    pub peers: Option<PeersFile>,
    /// The states of a data directory that keep some releases from starting.
    pub refuses: &'static [Refusal],
    /// How many seconds the server waits for its file lock before giving up; `None` if it waits
    /// indefinitely.
    pub lock_wait_s: Option<u32>,
    /// The sources of these facts.
    pub source: &'static str,
}

impl Server {
    /// How the server opens a log of `format`; `None` if no release does.
    pub fn store(&self, format: Format) -> Option<&'static LogStore> {
        self.stores.iter().find(|store| store.format == format)
    }

    /// The reason for refusing to convert an OpenBao log to a `format` that only Vault can open;
    /// `None` in all other cases. OpenBao is a fork of Vault, so operators may expect the same
    /// formats.
    pub fn missing_backend(&self, format: Format) -> Option<String> {
        let name = self.name;
        let is_missing =
            name == OPENBAO.name && VAULT.store(format).is_some() && self.store(format).is_none();
        is_missing.then(|| {
            format!(
                "this log belongs to {name}, which has no backend for {format}: no server would \
                 open the target"
            )
        })
    }

    /// The releases that `trouble` keeps from starting; `None` if no such release is known.
    pub fn refusal(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refuses.iter().find(|refusal| refusal.trouble == trouble)
    }

    /// Describes a range of releases of this server, as in "Vault before 1.16". If the range covers
    /// all releases, the result is only the name, as in "Dkron".
    pub fn in_words(&self, releases: Releases) -> String {
        match releases {
            Releases::All => self.name.to_owned(),
            some => format!("{} {some}", self.name),
        }
    }
}

/// The command that creates a new etcd member from an existing member's key-value store. According
/// to the changelogs, `etcdutl` was added in 3.5, and `etcdctl` kept this command through 3.5.
pub fn etcd_restore(release: Release) -> &'static str {
    match release < Release(3, 5, 0) {
        true => "ETCDCTL_API=3 etcdctl snapshot restore",
        false => "etcdutl snapshot restore",
    }
}

/// Lists the servers that can read append times (entry timestamps) in `form`, and those that
/// cannot.
pub fn readers_of_times(form: TimeForm) -> String {
    const SERVERS: [&Server; 5] = [&DKRON, &CONSUL, &NOMAD, &VAULT, &OPENBAO];
    let (mut reading, mut others) = (Vec::new(), Vec::new());
    for server in SERVERS {
        match server.refusal(Trouble::Times(form)).map(|refusal| refusal.releases) {
            None => reading.push(server.name.to_owned()),
            Some(Releases::Before(first)) => {
                reading.push(server.in_words(Releases::From(first)));
            }
            Some(releases) => others.push(server.in_words(releases)),
        }
    }
    let exceptions =
        if others.is_empty() { String::new() } else { format!("; not by {}", others.join(", ")) };
    format!("read by {}{exceptions}", reading.join(", "))
}

impl Product {
    /// What the server of this product does with its data directory.
    pub fn server(self) -> &'static Server {
        match self {
            Product::Dkron => &DKRON,
            Product::Nomad => &NOMAD,
            Product::Consul => &CONSUL,
            Product::Vault => &VAULT,
            Product::OpenBao => &OPENBAO,
            Product::Etcd => &ETCD,
            Product::Tikv => &TIKV,
            Product::Nacos => &NACOS,
            Product::DgraphAlpha => &DGRAPH_ALPHA,
            Product::DgraphZero => &DGRAPH_ZERO,
            Product::Raftlog => &RAFTLOG,
            Product::Hashicorp => &HASHICORP,
        }
    }

    /// The command that saves the state of a running server into a file that `raftlog verify` can
    /// read; `None` if there is no such command.
    pub fn snapshot_command(self) -> Option<&'static str> {
        match self {
            Product::Consul => Some("consul snapshot save backup.snap"),
            Product::Nomad => Some("nomad operator snapshot save backup.snap"),
            Product::Vault => Some("vault operator raft snapshot save backup.snap"),
            Product::OpenBao => Some("bao operator raft snapshot save backup.snap"),
            Product::Etcd => Some("etcdctl snapshot save backup.snap"),
            _ => None,
        }
    }

    /// Whether every release reads append times of this form; `None` if that is not known, or if
    /// the product stores no append times.
    pub fn reads_times(self, form: TimeForm) -> Option<bool> {
        match self {
            Product::Etcd
            | Product::Tikv
            | Product::Nacos
            | Product::DgraphAlpha
            | Product::DgraphZero
            | Product::Raftlog
            | Product::Hashicorp => None,
            _ => Some(self.server().refusal(Trouble::Times(form)).is_none()),
        }
    }
}

/// Records that `releases` fail to start on a log with append times in `form`.
const fn refuses_times(form: TimeForm, releases: Releases) -> Refusal {
    Refusal { trouble: Trouble::Times(form), releases, effect: "does not start on this log" }
}

static DKRON: Server = Server {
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

static NOMAD: Server = Server {
    name: "Nomad",
    stores: &[
        LogStore {
            format: Format::BoltDb,
            releases: Releases::All,
            opened: "by Nomad (default backend); with raft_logstore wal it refuses to start beside \
                     this file",
            configure: "to omit any `raft_logstore` with backend `wal`",
        },
        LogStore {
            format: Format::RaftWal,
            releases: Releases::From(Release(2, 0, 0)),
            opened: "by Nomad from 2.0 on with raft_logstore wal",
            configure: "`raft_logstore` with backend `wal`; a `raft_boltdb` block beside it stops \
                        the agent",
        },
    ],
    otherwise: "by nobody: Nomad has no backend for this format",
    both: "Nomad opens raft.db, however old it is; with raft_logstore wal it does not start while \
           both are there",
    peers: Some(PeersFile {
        needs_info: true,
        refuses_addresses: Some("they are accepted only with raft_protocol 2"),
        refuses_nonvoters: None,
    }),
    refuses: &[],
    lock_wait_s: None,
    source: "nomad/server.go, helper/raftutil/state.go; Nomad 2.0.6 was run on both stores",
};

static CONSUL: Server = Server {
    name: "Consul",
    stores: &[
        LogStore {
            format: Format::BoltDb,
            releases: Releases::All,
            opened: "by Consul, whatever raft_logstore says",
            configure: "no change: `raft.db` overrides any `raft_logstore`",
        },
        LogStore {
            format: Format::RaftWal,
            releases: Releases::From(Release(1, 15, 0)),
            opened: "by Consul with raft_logstore wal (the default from 1.20 on)",
            configure: "`raft_logstore` with backend `wal`, which is the default from 1.20 on if \
                        there is no `raft.db`",
        },
    ],
    otherwise: "by nobody: Consul has no backend for this format",
    both: "Consul opens raft.db, whatever raft_logstore says",
    peers: Some(PeersFile {
        needs_info: true,
        refuses_addresses: Some("they are accepted only with raft_protocol 2"),
        refuses_nonvoters: None,
    }),
    refuses: &[
        refuses_times(TimeForm::New, Releases::Through(Release(1, 22, EVERY_PATCH))),
        Refusal {
            trouble: Trouble::TruncatedWal,
            releases: Releases::Between(Release(1, 15, 0), Release(1, 16, EVERY_PATCH)),
            effect: "exits with \"sealed segment has no index block\"",
        },
    ],
    lock_wait_s: None,
    source: "agent/consul/server.go; go.mod (Consul through 1.22 uses go-msgpack 0.5.5; Consul \
             1.15 and 1.16 use raft-wal 0.4.0); Consul's change log",
};

static VAULT: Server = Server {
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

static OPENBAO: Server = Server {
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

static NACOS: Server = Server {
    name: "Nacos",
    stores: &[LogStore {
        format: Format::RocksDb,
        releases: Releases::All,
        opened: "by Nacos, one database for each Raft group",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: Some(0),
    source: "SOFAJRaft 1.4.0, RocksDBLogStorage; no Nacos was run",
};

static ETCD: Server = Server {
    name: "etcd",
    stores: &[LogStore {
        format: Format::EtcdWal,
        releases: Releases::All,
        opened: "by etcd",
        configure: "",
    }],
    otherwise: "by nobody: etcd would begin an empty log, as a new member",
    both: "",
    peers: None,
    refuses: &[
        Refusal {
            trouble: Trouble::NoSnapFile,
            releases: Releases::Before(Release(3, 7, 0)),
            effect: "does not start without it",
        },
        Refusal {
            trouble: Trouble::RecordPastEnd,
            releases: Releases::Between(Release(3, 5, 5), Release(3, 5, 6)),
            effect: "exits with \"max entry size limit exceeded\"",
        },
        Refusal {
            trouble: Trouble::ShortRecord,
            releases: Releases::From(Release(3, 7, 0)),
            effect: "does not start",
        },
    ],
    lock_wait_s: None,
    source: "server/storage/wal; etcd 3.5.6, 3.6.14 and 3.7.1 were run on such directories",
};

static TIKV: Server = Server {
    name: "TiKV",
    stores: &[
        LogStore {
            format: Format::RaftEngine,
            // TiKV can open this format from 5.4 on, and uses it by default from 6.1 on.
            releases: Releases::From(Release(5, 4, 0)),
            opened: "by TiKV from 6.1 on, unless raft-engine.enable is false",
            configure: "",
        },
        LogStore {
            format: Format::RocksDb,
            releases: Releases::All,
            opened: "by TiKV through 6.0, and later where raft-engine.enable is false",
            configure: "",
        },
    ],
    otherwise: "by nobody: TiKV has no backend for this format",
    both: "TiKV does not start (\"Found multiple raft data sets\"), unless MIGRATING-RAFT is \
           beside them: then it continues to copy one into the other",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "TiKV's components/raft_log_engine and raftstore; raft-engine 0.4.2 was run",
};

static DGRAPH_ALPHA: Server = Server {
    name: "Dgraph Alpha",
    stores: &[LogStore {
        format: Format::Dgraph,
        releases: Releases::From(Release(20, 11, 0)),
        opened: "by a Dgraph Alpha; its data is in p, and the log alone restores nothing",
        configure: "",
    }],
    ..DGRAPH_ZERO
};

static DGRAPH_ZERO: Server = Server {
    name: "Dgraph Zero",
    stores: &[LogStore {
        format: Format::Dgraph,
        releases: Releases::From(Release(20, 11, 0)),
        opened: "by a Dgraph Zero",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "raftwal of Dgraph 20.11 to 25.4; Dgraph 25.3.8 was run",
};

static RAFTLOG: Server = Server {
    name: "raftlog",
    stores: &[],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "crates/fastlog",
};

/// An unknown program that uses hashicorp/raft.
static HASHICORP: Server = Server {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_ranges_are_compared_and_displayed() {
        let vault = Product::Vault.server();
        let old = vault.refusal(Trouble::Times(TimeForm::Old)).expect("a refusal");
        assert!(old.releases.has(Release(1, 15, 6)) && !old.releases.has(Release(1, 16, 0)));
        assert_eq!(vault.in_words(old.releases), "Vault before 1.16");
        assert_eq!(
            readers_of_times(TimeForm::Old),
            "read by Dkron, Consul, Nomad, Vault from 1.16 on, OpenBao from 2.5 on"
        );
        assert_eq!(
            readers_of_times(TimeForm::New),
            "read by Nomad, Vault, OpenBao; not by Dkron, Consul through 1.22"
        );
        let etcd = Product::Etcd.server().refusal(Trouble::RecordPastEnd).expect("a refusal");
        assert_eq!(etcd.releases.to_string(), "3.5.5 to 3.5.6");
        assert!(etcd.releases.has(Release(3, 5, 6)) && !etcd.releases.has(Release(3, 5, 7)));
    }

    #[test]
    fn servers_support_the_documented_formats_and_time_forms() {
        let opens = |product: Product, format| product.server().store(format).is_some();
        assert!(opens(Product::Vault, Format::RaftWal));
        assert!(!opens(Product::OpenBao, Format::RaftWal), "it never had a raft-wal");
        assert!(!opens(Product::Consul, Format::RaftFastlog));
        assert!(Product::OpenBao.server().missing_backend(Format::RaftWal).is_some());
        assert!(Product::Vault.server().missing_backend(Format::RaftWal).is_none());
        assert_eq!(Product::Nomad.reads_times(TimeForm::Old), Some(true));
        assert_eq!(Product::Consul.reads_times(TimeForm::New), Some(false));
        assert_eq!(Product::Hashicorp.reads_times(TimeForm::New), None);
    }
}
