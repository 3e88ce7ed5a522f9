//! A Consul server. It keeps its log in `raft`, beside `serf`.

pub(super) mod keys;
mod metadata;
pub(super) mod model;
mod requests;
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
use crate::servers::owner::evidence::{Evidence, has_node_id, is_empty_dir, is_file};
use crate::servers::questions::{Checkup, Claim, Observation, Outlook};
use crate::servers::releases::{
    EVERY_PATCH, LogStore, PeersFile, Refusal, Release, Releases, Trouble, refuses_times,
};
use crate::servers::{Facts, IdFile, Owner, Questions, Recovers, decoders};
use crate::servers::{Saved, SavedForm, applied_damage};
use raftlog_model::TimeForm;
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    id: "consul",
    name: "Consul",
    source: "agent/consul/server.go; go.mod (Consul through 1.22 uses go-msgpack 0.5.5; Consul \
             1.15 and 1.16 use raft-wal 0.4.0); Consul's change log",
    position_in_lists: Some(2),
    process: Some("consul"),
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::BoltDb,
                releases: Releases::All,
                opened: "by Consul",
                // `raft.db` overrides any `raft_logstore`.
                configure: "",
            },
            LogStore {
                format: Format::RaftWal,
                releases: Releases::From(Release(1, 15, 0)),
                opened: "by Consul with raft_logstore wal (the default since 1.20)",
                configure: "`raft_logstore` with backend `wal`, which is the default since 1.20 \
                    if there is no `raft.db`",
            },
        ],
        why_not_other_formats: "by no server: Consul has no backend for this format",
        takes_wal_placeholder: true,
        with_two_logs: "Consul opens raft.db, regardless of raft_logstore",
        // A client has no `raft` directory, and no gossip between data centres. A server opens its log
        // before it starts that gossip.
        expects: &[Expected {
            dir: None,
            has: &[&["node-id"], &["raft", "serf/remote.snapshot"]],
            log: "raft/raft.db",
            evidence,
        }],
        may_be_lost: Some((
            &["node-id", "serf/local.snapshot"],
            "these are a Consul agent's files, without the raft directory. A client agent has no \
             such directory. If this was a server, do not start it: it would start with no data",
        )),
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: true,
            refuses_addresses: Some("they are accepted only with raft_protocol 2"),
            refuses_nonvoters: None,
        }),
        raft_state: &["raft/raft.db", "node-id"],
        checks: &[refused_id, refused_keyring, metadata::refused_file],
        changed_values: Some(requests::changed),
        has_checked_state: true,
        written_at_start: &[
            "serf/local.snapshot",
            "serf/remote.snapshot",
            "serf/local.keyring",
            "serf/remote.keyring",
            metadata::FILE,
        ],
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        valid_until: Some(metadata::valid_until),
        when_expired: metadata::WHEN_EXPIRED,
        unread: &[],
        harmless: &["serf's lists of members", "whether its keys and tokens belong to the cluster"],
        ..Facts::NONE.startup
    },
    members: MemberFacts {
        id_file: Some(IdFile { needs_uuid: true, can_be_configured: true }),
        joins_by_gossip: true,
        ..Facts::NONE.members
    },
    entries: EntryFacts {
        refuses: &[
            refuses_times(TimeForm::New, Releases::Through(Release(1, 22, EVERY_PATCH))),
            Refusal {
                trouble: Trouble::TruncatedWal,
                releases: Releases::Between(Release(1, 15, 0), Release(1, 16, EVERY_PATCH)),
                effect: "exits with \"sealed segment has no index block\"",
            },
        ],
        decoder: Some(&decoders::CONSUL),
        request_field: Some(b"\xaaDatacenter"),
        request_flaw: Some(requests::flaw_of),
        request_types: REQUESTS,
        ..Facts::NONE.entries
    },
    operation: OperationFacts {
        recovers: Recovers::BySteps,
        undo: Some(&undo::UNDO),
        keys: Some(&keys::READER),
        state_viewer: Some("consul snapshot inspect -kvdetails state.bin"),
        saved: Some(Saved {
            form: SavedForm::Plain,
            restore: "consul snapshot restore",
            directory_flag: None,
        }),
        export_while_running: Some("save at least the keys with `consul kv export`"),
        snapshot_command: Some("consul snapshot save"),
        ..Facts::NONE.operation
    },
    ..Facts::NONE
};

/// From the constants in `agent/structs/structs.go`, in the first release of each series since
/// 1.10.
const REQUESTS: &[(RangeInclusive<u64>, Release)] = &[
    (32..=34, Release(1, 11, 0)),
    (35..=40, Release(1, 13, 0)),
    (41..=41, Release(1, 15, 0)),
    (42..=43, Release(1, 16, 0)),
    (44..=44, Release(1, 22, 0)),
];

struct Consul;

pub(super) const SERVERS: &[Owner] = &[Owner(&Consul)];

fn evidence(fs: &dyn Fs, root: &Path) -> Evidence {
    let has = |name| is_file(fs, &root.join(name));
    let has_gossip = has("serf/local.snapshot") || has("serf/remote.snapshot");
    Evidence::of(has_gossip, has_node_id(fs, root) && is_empty_dir(fs, &root.join("raft")))
}

impl Questions for Consul {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) => {
                let raft = raft_dir(site)?;
                let has = |name| site.exists(&raft.with_file_name(name));
                // Consul writes both files, but `peers.info` is often removed or not copied.
                let has_node_file = has("raft/peers.info") || has("node-id");
                let evidence = "serf/local.snapshot, with node-id or raft/peers.info";
                (has_node_file && has("serf/local.snapshot") && !has("vault.db"))
                    .then(|| Claim::of_node(evidence, node_id(site.fs, site.store, &FACTS)))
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
        applied_damage::outlook(node, on_serf)
    }
}
