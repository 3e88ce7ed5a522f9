//! A master of SeaweedFS. It keeps its log in `mPORT`: with `-raftHashicorp` in `logs.dat` and
//! `stable.dat`, and otherwise in the format of goraft.

use std::path::Path;

use crate::api::Format;
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, on_library};
use crate::servers::unknown::OnHashicorpRaft;
use crate::servers::{Recognition, Server, Site};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
    name: "SeaweedFS",
    stores: &[LogStore {
        format: Format::BoltDb,
        releases: Releases::All,
        opened: "by a master of SeaweedFS with -raftHashicorp",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "weed/server/raft_hashicorp.go",
};

pub(super) struct SeaweedFs;

/// The port in the name of the directory of `file`.
fn port_of(file: &Path) -> Option<u16> {
    let absolute = std::path::absolute(parent_of(file)).ok()?;
    absolute.file_name()?.to_str()?.strip_prefix('m')?.parse().ok().filter(|port| *port >= 1024)
}

impl Server for SeaweedFs {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("weed")
    }

    /// Many programs have taken the two file names from one example, so they alone prove nothing.
    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let has_two_files = OnHashicorpRaft.stable_file(site.format, site.store).is_some();
        (has_two_files && port_of(site.store).is_some())
            .then(|| Recognition::by("logs.dat in mPORT"))
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        on_library(symptom)
    }

    fn id_ending(&self, store: &Path) -> Option<String> {
        Some(format!(":{}", port_of(store)?))
    }

    fn unread_log(&self, fs: &dyn Fs, file: &Path) -> Option<&'static str> {
        let is_own = file.ends_with("log")
            && port_of(file).is_some()
            && fs.metadata(&file.with_file_name("conf")).is_ok();
        is_own.then_some("goraft, which a master of SeaweedFS uses without -raftHashicorp")
    }
}
