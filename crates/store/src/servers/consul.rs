//! A Consul server. It keeps its log in `raft`, beside `serf`.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::node_id::{self, node_id, refused_id_fault};
use crate::servers::releases::{
    EVERY_PATCH, LogStore, PeersFile, Refusal, Release, Releases, Server as Facts, Trouble,
    refuses_times,
};
use crate::servers::start::{Effect, Symptom, on_hashicorp_raft};
use crate::servers::unknown::raft_dir;
use crate::servers::{Commands, Description, Product, Recognition, RequestTypes, Server, Site};
use raftlog_model::{Fault, TimeForm};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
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

/// From the constants in `agent/structs/structs.go`, in the first release of each series since
/// 1.10.
const REQUESTS: &[RequestTypes] = &[
    (32..=34, Release(1, 11, 0)),
    (35..=40, Release(1, 13, 0)),
    (41..=41, Release(1, 15, 0)),
    (42..=43, Release(1, 16, 0)),
    (44..=44, Release(1, 22, 0)),
];

pub(super) struct Consul;

impl Server for Consul {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("consul")
    }

    fn raft_state(&self) -> &'static [&'static str] {
        &["raft/raft.db", "node-id"]
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let raft = raft_dir(site)?;
        let has = |name| site.exists(&raft.with_file_name(name));
        // Consul writes both files, but `peers.info` is often removed or not copied.
        let has_node_file = has("raft/peers.info") || has("node-id");
        (has_node_file && has("serf/local.snapshot") && !has("vault.db")).then(|| Recognition {
            evidence: "serf/local.snapshot, with node-id or raft/peers.info",
            node: node_id(site.fs, site.store, self),
        })
    }

    fn refines(&self, by_name: Product, _fs: &dyn Fs, store: &Path, log: Commands<'_>) -> bool {
        by_name == Product::Hashicorp
            && parent_of(store).ends_with("raft")
            && log.has_request_of(self)
    }

    fn request_field(&self) -> Option<&'static [u8]> {
        Some(b"\xaaDatacenter")
    }

    fn expected_log(&self, _own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        // A client has no `raft` directory.
        (has("node-id") && has("raft")).then_some("raft/raft.db")
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("consul snapshot save backup.snap")
    }

    fn needs_uuid(&self) -> bool {
        true
    }

    fn start_faults(&self, fs: &dyn Fs, description: &Description) -> Vec<Fault> {
        refused_id_fault(fs, description).into_iter().collect()
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        Some(on_hashicorp_raft(symptom))
    }

    fn unread(&self) -> &'static [&'static str] {
        &[]
    }

    fn unread_files(&self) -> &'static [(&'static str, &'static str)] {
        &[
            (
                "server_metadata.json",
                "server_metadata.json, by which it refuses to start after a long pause",
            ),
            ("serf/local.keyring", "the keys in serf/local.keyring"),
        ]
    }

    fn harmless(&self) -> &'static [&'static str] {
        &["serf's files, which it writes anew"]
    }

    fn id_file(&self, store: &Path) -> Option<PathBuf> {
        node_id::path(store)
    }

    fn request_types(&self) -> &'static [RequestTypes] {
        REQUESTS
    }
}
