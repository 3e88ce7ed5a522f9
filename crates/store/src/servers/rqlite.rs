//! rqlite. It keeps `raft.db` at the top of its directory, and only `peers.json` in `raft`.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::releases::{LogStore, PeersFile, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, on_library};
use crate::servers::{Recognition, Server, Site};
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    name: "rqlite",
    stores: &[LogStore {
        format: Format::BoltDb,
        releases: Releases::All,
        opened: "by rqlite",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: Some(PeersFile {
        needs_info: false,
        refuses_addresses: Some("it needs the ids"),
        refuses_nonvoters: None,
    }),
    refuses: &[],
    lock_wait_s: None,
    source: "store/store.go; no rqlite was run",
};

/// Its folder of snapshots from 10.0 on, and before.
const SNAPSHOTS: [&str; 2] = ["wsnapshots", "rsnapshots"];

pub(super) struct Rqlite;

impl Server for Rqlite {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("rqlited")
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let has = |name| site.exists(&site.store.with_file_name(name));
        (site.store.ends_with("raft.db") && SNAPSHOTS.into_iter().any(has))
            .then(|| Recognition::by("rsnapshots or wsnapshots beside raft.db"))
    }

    fn expected_log(&self, _own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        SNAPSHOTS.into_iter().any(has).then_some("raft.db")
    }

    fn snapshot_dir(&self, fs: &dyn Fs, store: &Path) -> Option<PathBuf> {
        let folders = SNAPSHOTS.map(|name| store.with_file_name(name));
        let is_used = |dir: &&PathBuf| fs.list(dir).is_ok_and(|names| !names.is_empty());
        let exists = |dir: &&PathBuf| fs.metadata(dir).is_ok();
        folders.iter().find(is_used).or(folders.iter().find(exists)).cloned()
    }

    fn peers_dir(&self, store: &Path) -> PathBuf {
        store.with_file_name("raft")
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        on_library(symptom)
    }

    fn unread(&self) -> &'static [&'static str] {
        &["its SQLite database, and the databases in its snapshots"]
    }
}
