//! A master of SeaweedFS. It keeps its log in `mPORT`: with `-raftHashicorp` in `logs.dat` and
//! `stable.dat`, and otherwise in the format of goraft.

use std::path::{Path, PathBuf};

use crate::api::{Format, fault_with_message, place_of};
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, on_library};
use crate::servers::unknown::{OnHashicorpRaft, TWO_FILES};
use crate::servers::{Commands, Description, Recognition, Server, Site};
use raftlog_model::remedy::{Remedies, Remedy};
use raftlog_model::{Code, Fault, Severity};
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
        let has_name = TWO_FILES.iter().any(|name| site.store.ends_with(name));
        (site.format == Format::BoltDb && has_name && port_of(site.store).is_some())
            .then(|| Recognition::by("logs.dat or stable.dat in mPORT"))
    }

    fn stable_file(&self, format: Format, store: &Path) -> Option<PathBuf> {
        OnHashicorpRaft.stable_file(format, store)
    }

    fn mismatch(
        &self,
        fs: &dyn Fs,
        description: &Description,
        _log: Commands<'_>,
        remedies: &Remedies,
    ) -> Option<Fault> {
        let Description { store, path, .. } = description;
        let [entries, stable] = TWO_FILES.map(|name| store.with_file_name(name));
        let is_missing = |file: &Path| store != path && fs.metadata(file).is_err();
        let (code, file, message, remedy) = if is_missing(&entries) {
            let message =
                "the log is missing. Do not start the server: it would begin an empty one";
            (Code::R119, entries, message, Remedy::KeepAndRejoin { survivor: None })
        } else if is_missing(&stable) {
            let message = "the file with term and vote is missing, so the server could vote twice";
            (Code::R113, stable, message, Remedy::StartAfterLeader { has_other_voters: false })
        } else {
            return None;
        };
        let fault = fault_with_message(code, message).as_severity(Severity::Error);
        Some(remedies.note(fault.at(place_of(&file)), remedy))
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
