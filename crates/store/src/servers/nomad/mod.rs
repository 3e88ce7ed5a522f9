//! A Nomad server. It keeps its log in `server/raft`.

mod files;
mod keys;
mod keystore;
mod requests;
mod root_keys;
mod skip;
mod undo;

use std::ops::RangeInclusive;
use std::path::Path;

use crate::api::Format;
use crate::servers::facts::{
    EntryFacts, Expected, FileFacts, LogFacts, MemberFacts, OperationFacts, StartupFacts,
};
use crate::servers::families::{by_commands, is_unclaimed, on_serf, raft_dir};
use crate::servers::gossip::refused_keyring;
use crate::servers::node_id::{node_id, refused_id};
use crate::servers::owner::evidence::{Evidence, has_node_id, is_file};
use crate::servers::questions::{Checkup, Claim, Observation, Outlook};
use crate::servers::releases::{LogStore, PeersFile, Release, Releases};
use crate::servers::{Facts, IdFile, Owner, Questions, Recovers, decoders};
use crate::servers::{Saved, SavedForm, applied_damage};
use raftlog_vfs::Fs;

pub(super) const WAL_BESIDE_OTHER: (Format, &str) =
    (Format::RaftWal, "only opened when raft.db is missing; Nomad's tools look here first");

static FACTS: Facts = Facts {
    id: "nomad",
    name: "Nomad",
    source: "nomad/server.go, helper/raftutil/state.go; Nomad 2.0.6 was run on both stores",
    position_in_lists: Some(3),
    process: Some("nomad"),
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::BoltDb,
                releases: Releases::All,
                opened: "by Nomad (default backend); with raft_logstore wal it refuses to start \
                    while this file exists",
                configure: "to omit any `raft_logstore` with backend `wal`",
            },
            LogStore {
                format: Format::RaftWal,
                releases: Releases::From(Release(2, 0, 0)),
                opened: "by Nomad 2.0 and later with raft_logstore wal",
                configure: "`raft_logstore` with backend `wal`; a `raft_boltdb` block next to it \
                    prevents the agent from starting",
            },
        ],
        why_not_other_formats: "by no server: Nomad has no backend for this format",
        takes_wal_placeholder: true,
        with_two_logs: "Nomad opens raft.db, however old it is; with raft_logstore wal it does \
            not start while both logs exist",
        beside_other: &[WAL_BESIDE_OTHER],
        expects: &[Expected {
            dir: Some("server"),
            has: &[&["node-id"]],
            log: "raft/raft.db",
            evidence,
        }],
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: true,
            refuses_addresses: Some("they are accepted only with raft_protocol 2"),
            refuses_nonvoters: None,
        }),
        raft_state: &["server/raft/raft.db"],
        // Before Nomad 1.9, only these keys decrypt the variables in the log.
        always_needed: &["keystore"],
        task_folders: &["alloc", "alloc_mounts", "client", "host_volumes", "plugins"],
        replaced_log: Some((
            ".db.migrated",
            "the log from before Nomad's own migration to raft-wal, which succeeded; no server opens it",
        )),
        checks: &[
            refused_id,
            refused_keyring,
            files::refused_key,
            files::refused_version,
            files::missing_id,
        ],
        written_at_start: &["raft/version", "serf/snapshot", "serf.keyring"],
        changed_values: Some(requests::changed),
        has_checked_state: true,
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &[],
        harmless: &[
            "serf's list of members",
            "whether its keys can be unwrapped, and belong to the cluster",
        ],
        ..Facts::NONE.startup
    },
    members: MemberFacts {
        id_file: Some(IdFile { needs_uuid: true, can_be_configured: false }),
        joins_by_gossip: true,
        ..Facts::NONE.members
    },
    entries: EntryFacts {
        decoder: Some(&decoders::NOMAD),
        request_field: Some(b"\xa9AuthToken"),
        request_flaw: Some(requests::flaw_of),
        request_types: REQUESTS,
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        recovers: Recovers::BySteps,
        undo: Some(&undo::UNDO),
        keys: Some(&keys::READER),
        state_viewer: Some("nomad operator raft state DATA_DIR"),
        saved: Some(Saved {
            form: SavedForm::Plain,
            restore: "nomad operator snapshot restore",
            directory_flag: None,
        }),
        snapshot_command: Some("nomad operator snapshot save"),
        ..Facts::NONE.operation
    },
    ..Facts::NONE
};

/// From the constants in `nomad/structs/structs.go`, in the first release of each series since 1.0.
const REQUESTS: &[(RangeInclusive<u64>, Release)] = &[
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

/// The files in `server` that no other known server has.
const OWN_FILES: [&str; 2] = ["raft/version", "serf/snapshot"];

struct Nomad;

pub(super) const SERVERS: &[Owner] = &[Owner(&Nomad)];

fn evidence(fs: &dyn Fs, server: &Path) -> Evidence {
    let has = |name| is_file(fs, &server.join(name));
    let has_id = has_node_id(fs, server);
    Evidence::of(has("serf/snapshot") || (has_id && has("raft/version")), has_id)
}

impl Questions for Nomad {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) => {
                let raft = raft_dir(site)?;
                let has = |name| site.exists(&raft.with_file_name(name));
                let has_node_file =
                    ["node-id", "raft/peers.info", "serf/snapshot"].into_iter().any(has);
                // Other servers have `node-id` and `peers.info` too, so these count only if
                // `server` is known to be a subdirectory of the data directory.
                let has_own_file = OWN_FILES.into_iter().any(has);
                let is_subdirectory = raft.parent()? != site.root;
                let is_in_place = raft.ends_with("server/raft");
                let evidence = if is_in_place && (has_own_file || is_subdirectory && has_node_file)
                {
                    "Nomad's files in server/raft"
                } else if has("raft/version") && has_node_file {
                    "the file raft/version, with Nomad's other files"
                } else {
                    return None;
                };
                Some(Claim::of_node(evidence, node_id(site.fs, site.store, &FACTS)))
            }
            Observation::Contents(site, by_files, log) => {
                let claim =
                    || Claim { node: node_id(site.fs, site.store, &FACTS), ..by_commands() };
                (is_unclaimed(site, by_files) && log.has_request_of(&FACTS)).then(claim)
            }
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        applied_damage::outlook(node, |case| {
            keystore::effect(case).unwrap_or_else(|| on_serf(case))
        })
    }
}
