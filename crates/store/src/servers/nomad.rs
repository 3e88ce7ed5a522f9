//! A Nomad server. It keeps its log in `server/raft`.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::node_id::{self, node_id, refused_id_fault};
use crate::servers::releases::{LogStore, PeersFile, Release, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, on_hashicorp_raft};
use crate::servers::unknown::raft_dir;
use crate::servers::{Commands, Description, Product, Recognition, RequestTypes, Server, Site};
use raftlog_model::Fault;
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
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

/// From the constants in `nomad/structs/structs.go`, in the first release of each series since 1.0.
const REQUESTS: &[RequestTypes] = &[
    (41..=43, Release(1, 0, 0)),
    (64..=65, Release(1, 0, 0)),
    (44..=46, Release(1, 1, 0)),
    (47..=49, Release(1, 3, 0)),
    (50..=54, Release(1, 4, 0)),
    (55..=58, Release(1, 5, 0)),
    (59..=60, Release(1, 6, 0)),
    (61..=62, Release(1, 9, 0)),
    (75..=77, Release(1, 10, 0)),
];

pub(super) struct Nomad;

impl Server for Nomad {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("nomad")
    }

    fn raft_state(&self) -> &'static [&'static str] {
        &["server/raft/raft.db"]
    }

    fn task_folders(&self) -> &'static [&'static str] {
        &["alloc", "alloc_mounts", "client", "host_volumes", "plugins"]
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let raft = raft_dir(site)?;
        let has = |name| site.exists(&raft.with_file_name(name));
        let has_node_file = ["node-id", "raft/peers.info", "serf/snapshot"].into_iter().any(has);
        // Each of these names alone could be any program's.
        let evidence = match (raft.parent()?.ends_with("server"), has("raft/version")) {
            (true, has_version) if has_version || has_node_file => "Nomad's files in server/raft",
            (false, true) if has_node_file => "the file raft/version, with Nomad's other files",
            _ => return None,
        };
        Some(Recognition { evidence, node: node_id(site.fs, site.store, self) })
    }

    fn refines(&self, by_name: Product, _fs: &dyn Fs, store: &Path, log: Commands<'_>) -> bool {
        by_name == Product::Hashicorp
            && parent_of(store).ends_with("raft")
            && log.has_request_of(self)
    }

    fn request_field(&self) -> Option<&'static [u8]> {
        Some(b"\xa9AuthToken")
    }

    fn expected_log(&self, own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        (own_name == "server" && has("node-id")).then_some("raft/raft.db")
    }

    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => "only opened when raft.db is gone; Nomad's tools look here first",
            _ => FACTS.both,
        }
    }

    fn snapshot_command(&self) -> Option<&'static str> {
        Some("nomad operator snapshot save backup.snap")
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
        &[("keystore", "the keys in keystore"), ("serf.keyring", "the keys in serf.keyring")]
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
