//! rqlite. It keeps `raft.db` at the top of its directory, and only `peers.json` in `raft`.

use std::path::Path;

use crate::api::Format;
use crate::servers::facts::{Expected, FileFacts, LogFacts, OperationFacts, StartupFacts};
use crate::servers::families::on_library;
use crate::servers::owner::evidence::{
    Evidence, has_remains_at, has_snapshot, is_empty_dir, is_file,
};
use crate::servers::questions::{Checkup, Claim, Effect, Observation, Outlook};
use crate::servers::releases::{LogStore, PeersFile};
use crate::servers::{Facts, Owner, Questions, Recovers, snapshots};
use raftlog_model::{Code, Remedy};
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    id: "rqlite",
    name: "rqlite",
    source: "store/store.go; no rqlite was run",
    position_in_lists: Some(6),
    process: Some("rqlited"),
    log: LogFacts {
        stores: &[LogStore::only(Format::BoltDb, "by rqlite")],
        expects: &[Expected { dir: None, has: &[SNAPSHOTS], log: "raft.db", evidence }],
        ..Facts::NONE.log
    },
    files: FileFacts {
        peers: Some(PeersFile {
            needs_info: false,
            refuses_addresses: Some("the server requires node ids"),
            refuses_nonvoters: None,
        }),
        snapshot_folders: SNAPSHOTS,
        peers_folder: Some("raft"),
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &["its SQLite database, and any snapshots without checksums"],
        ..Facts::NONE.startup
    },
    operation: OperationFacts { recovers: Recovers::BySteps, ..Facts::NONE.operation },
    ..Facts::NONE
};

/// Its folder of snapshots from 10.0 on, and before.
const SNAPSHOTS: &[&str] = &[snapshots::rqlite::FOLDER, "rsnapshots"];

struct Rqlite;

pub(super) const SERVERS: &[Owner] = &[Owner(&Rqlite)];

fn evidence(fs: &dyn Fs, root: &Path) -> Evidence {
    let folders = || SNAPSHOTS.iter().map(|name| root.join(name));
    let has_files = folders().any(|folder| has_snapshot(fs, &folder))
        || has_remains_at(fs, &root.join("raft.db"))
        || is_file(fs, &root.join("db.sqlite"));
    Evidence::of(has_files, folders().any(|folder| is_empty_dir(fs, &folder)))
}

impl Questions for Rqlite {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        let has = |name| site.exists(&site.store.with_file_name(name));
        (site.store.ends_with("raft.db") && SNAPSHOTS.iter().any(has))
            .then(|| Claim::by("rsnapshots or wsnapshots next to raft.db"))
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(|case| match (case.finding.code, case.finding.remedy()) {
            (Code::BROKEN_SNAPSHOT, Some(Remedy::Rejoin(_))) => Effect::Fails,
            (_, Some(Remedy::Procedure(it))) if it.name == snapshots::rqlite::COPY_DATABASE => {
                Effect::Fails
            }
            _ => on_library(case),
        })
    }
}
