//! TiKV. It keeps its log in `raft-engine`, or through 6.0 in `raft`, and its data beside it.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::api::{fault_with_expected, fault_with_message, place_of};
use crate::formats::raft_engine::{DIRECTORY, missing_log};
use crate::io::files::bytes_at;
use crate::servers::releases::{LogStore, Release, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom};
use crate::servers::{Description, Recognition, Server, Site};
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, Fault, Severity};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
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

/// Where its data is: `tablets` with `partitioned-raft-kv`, and otherwise `db`.
const DATA: [&str; 2] = ["db", "tablets"];
/// The configuration of its last start.
const CONFIGURATION: &str = "last_tikv.toml";

const PANIC_MARK: &str = "panic_mark_file";
/// It is there while TiKV copies its log from one engine into the other.
const MIGRATING: &str = "MIGRATING-RAFT";
const MARKER_BYTES_MAX: usize = 8 << 10;

pub(super) struct Tikv;

impl Server for Tikv {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        match format {
            Format::RaftEngine => store.ends_with(DIRECTORY),
            Format::RocksDb => store.ends_with("raft"),
            _ => false,
        }
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        store.parent().filter(|_| self.opens(format, store)).map(Path::to_owned)
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let has = |name: &str| site.exists(&site.store.with_file_name(name));
        let is_in_place = self.opens(site.format, site.store);
        let (is_own, evidence) = match site.format {
            Format::RaftEngine => (
                is_in_place && site.store.parent() == Some(site.root) && DATA.into_iter().any(has),
                "db or tablets beside raft-engine",
            ),
            Format::RocksDb => (is_in_place && has("db/CURRENT"), "the database db beside raft"),
            // A log that was converted by mistake.
            _ => (
                site.store.ends_with(DIRECTORY) && has(CONFIGURATION),
                "last_tikv.toml beside raft-engine",
            ),
        };
        is_own.then(|| Recognition::by(evidence))
    }

    fn expected_log(&self, _own_name: &str, has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        (has(CONFIGURATION) && has("db")).then_some(DIRECTORY)
    }

    fn state_database(&self) -> Option<&'static str> {
        Some("db")
    }

    fn check_also_covers(&self, format: Format, store: &Path, path: &Path) -> bool {
        format == Format::RaftEngine
            && self.opens(format, store)
            && DATA.into_iter().any(|name| path == store.with_file_name(name))
    }

    fn start_faults(&self, fs: &dyn Fs, description: &Description) -> Vec<Fault> {
        let Description { store, format, .. } = description;
        let has = |name: &str| fs.symlink_metadata(&store.with_file_name(name)).is_ok();
        let mut faults = Vec::new();
        if self.opens(*format, store) && has(PANIC_MARK) {
            let found = format!(
                "TiKV ends at once while {PANIC_MARK} is there: it wrote the file when it found its \
                 database damaged. Do not remove it. Replace this store, or ask TiKV's makers"
            );
            let fault = fault_with_message(Code::R121, found).as_severity(Severity::Error);
            faults.push(fault.at(place_of(&store.with_file_name(PANIC_MARK))));
        }
        let is_in_place = *format == Format::RaftEngine && self.opens(*format, store);
        if is_in_place && has(CONFIGURATION) && !DATA.into_iter().any(has) {
            let message = "this TiKV's database (db) is missing, and TiKV does not start without it \
                           (\"Found raft data set when it should not exist\"). If it is on a disk of \
                           its own, mount it";
            let fault = fault_with_expected(Code::R118, message, "TiKV's database", None);
            faults.push(fault.at(place_of(&parent_of(store).join("db"))));
        }
        faults
    }

    /// From its source: no drill runs TiKV.
    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        // R118 about a region is the outcome of the checks with which TiKV opens that region.
        let Fault { code, group, severity, .. } = symptom.fault;
        let stops_at_region =
            (*code, *severity) == (Code::R118, Severity::Error) && group.is_some();
        (stops_at_region || symptom.file_name() == PANIC_MARK).then_some(Effect::Refuses)
    }

    /// A store has many regions, each with its own voters.
    fn may_be_only_voter(&self) -> bool {
        false
    }

    fn unread(&self) -> &'static [&'static str] {
        &["the data in its database", "what PD knows of this store"]
    }

    /// The marker holds the path of the source, and then `//` (`raft_engine_switch.rs`).
    fn half_copy(&self, fs: &dyn Fs, other: &Path) -> Option<&'static str> {
        let marker = bytes_at(fs, &other.with_file_name(MIGRATING), 0, MARKER_BYTES_MAX).ok()??;
        let name = Path::new(std::str::from_utf8(&marker).ok()?.strip_suffix("//")?).file_name()?;
        let is_copy = [DIRECTORY, "raft"].into_iter().any(|log| other.ends_with(log))
            && !other.ends_with(name)
            && fs.metadata(&other.with_file_name(name)).is_ok();
        is_copy.then_some(
            "a half copy from a switch of engines, as MIGRATING-RAFT shows. TiKV can start: it \
             deletes this copy and, if it is still to switch, copies again",
        )
    }

    fn missing_log(&self, log: &Path) -> Option<(Fault, Remedy)> {
        log.ends_with(DIRECTORY).then(|| (missing_log(log), Remedy::RemoveStore))
    }

    fn rejoin(&self, _rejoin: Rejoin) -> Remedy {
        Remedy::NewReplica
    }
}
