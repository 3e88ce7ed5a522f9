//! TiKV. It keeps its log in `raft-engine`, or through 6.0 in `raft`, and its data beside it.

use std::path::Path;

use crate::api::{Format, place_of};
use crate::formats::raft_engine::{DIRECTORY, missing_log};
use crate::io::files::bytes_at;
use crate::servers::facts::{Expected, FileFacts, LogFacts, MemberFacts, Spot, StartupFacts};
use crate::servers::owner::evidence::{Evidence, is_file, text_of};
use crate::servers::questions::{Checkup, Claim, Effect, Need, Observation, Outlook, Problem};
use crate::servers::releases::{LogStore, Release, Releases};
use crate::servers::{Commands, Facts, Owner, Questions, Recognised, Site};
use raftlog_model::remedy::{Loss, Precaution, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

static FACTS: Facts = Facts {
    id: "tikv",
    name: "TiKV",
    source: "TiKV's components/raft_log_engine and raftstore; raft-engine 0.4.2 was run",
    log: LogFacts {
        stores: &[
            LogStore {
                format: Format::RaftEngine,
                // TiKV can open this format from 5.4 on, and uses it by default from 6.1 on.
                releases: Releases::From(Release(5, 4, 0)),
                opened: "by TiKV 6.1 and later, unless raft-engine.enable is false",
                configure: "",
            },
            LogStore {
                format: Format::RocksDb,
                releases: Releases::All,
                opened: "by TiKV 6.0 and earlier, and by later releases if raft-engine.enable is \
                    false",
                configure: "",
            },
        ],
        why_not_other_formats: "by no server: TiKV has no backend for this format",
        with_two_logs: "TiKV does not start (\"Found multiple raft data sets\"), unless \
            MIGRATING-RAFT is next to them: then it continues to copy one into the other",
        opens: LOGS,
        homes: LOGS,
        expects: &[Expected {
            dir: None,
            has: &[&[CONFIGURATION], &["db"]],
            log: DIRECTORY,
            evidence,
        }],
        // A TiKV without its data is not recognised, but its log's format implies it.
        usual_format: Some(Format::RaftEngine),
        ..Facts::NONE.log
    },
    files: FileFacts {
        state_database: Some("db"),
        checked_with_log: &DATA,
        checks: &[panic_mark, missing_data],
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &["the data in its database", "PD's metadata about this store"],
        ..Facts::NONE.startup
    },
    members: MemberFacts { has_regions: true, ..Facts::NONE.members },
    ..Facts::NONE
};

const LOGS: &[Spot] = &[Spot::of(Format::RaftEngine, DIRECTORY), Spot::of(Format::RocksDb, "raft")];
/// Where its data is: `tablets` with `partitioned-raft-kv`, and otherwise `db`.
const DATA: [&str; 2] = ["db", "tablets"];
/// The configuration of its last start.
const CONFIGURATION: &str = "last_tikv.toml";

const PANIC_MARK: &str = "panic_mark_file";
/// It is there while TiKV copies its log from one engine into the other.
const MIGRATING: &str = "MIGRATING-RAFT";
const MARKER_BYTES_MAX: usize = 8 << 10;

struct Tikv;

pub(super) const SERVERS: &[Owner] = &[Owner(&Tikv)];

impl Questions for Tikv {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) => own_directory(site),
            Observation::HalfCopy(fs, other) => half_copy(fs, other).map(Claim::by),
            Observation::MissingLog(log) if log.ends_with(DIRECTORY) => {
                let finding = missing_log(log)
                    .with_precaution(Precaution::Mount(". If the log is on a separate disk"))
                    .with_precaution(Precaution::LookAt("raft-engine.dir in last_tikv.toml"));
                Some(Claim {
                    finding: Some(finding.with_remedy(remove_store())),
                    ..Claim::default()
                })
            }
            _ => None,
        }
    }

    /// From its source: no drill runs TiKV.
    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(|case| {
            // This is the outcome of the checks with which TiKV opens a region.
            let stops_at_region =
                case.code() == (Code::STATE_MISMATCH, true) && case.finding.group.is_some();
            match stops_at_region || case.file_name() == PANIC_MARK {
                true => Effect::Refuses,
                false => Effect::Unknown,
            }
        })
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        let is_own_format = problem.description.format == Format::RaftEngine;
        match problem.need {
            Need::NewLog(_) => Some(new_replica()),
            Need::Entries => is_own_format.then(new_replica),
            Need::Other if is_own_format && matches!(problem.general, Remedy::Rejoin(_)) => {
                Some(remove_store())
            }
            _ => None,
        }
    }
}

pub(crate) fn new_replica() -> Remedy {
    let text = [
        "TiKV may fail to start with a region that is missing entries",
        "Its other replicas have them: let PD create a new replica elsewhere",
        "The next step permanently discards this store's copy of the region",
        "Once the new replica exists, remove this replica with `tikv-ctl tombstone`",
    ];
    Procedure::sentences("new-replica", Loss::OwnCopy, text).into()
}

pub(crate) fn remove_store() -> Remedy {
    let text = [
        "Removing a store discards all its replicas",
        "Only if the log is permanently lost, remove this store from the cluster, one store at a \
         time: PD then creates new replicas",
    ];
    Procedure::sentences("remove-store", Loss::OwnCopy, text).into()
}

fn evidence(fs: &dyn Fs, root: &Path) -> Evidence {
    let has_configuration = !text_of(fs, &root.join(CONFIGURATION)).is_empty();
    Evidence::of(has_configuration || is_file(fs, &root.join("db/CURRENT")), false)
}

fn own_directory(site: Site<'_>) -> Option<Claim> {
    let has = |name: &str| site.exists(&site.store.with_file_name(name));
    let is_in_place = FACTS.opens(site.format, site.store);
    let (is_own, evidence) = match site.format {
        Format::RaftEngine => (
            is_in_place && site.store.parent() == Some(site.root) && DATA.into_iter().any(has),
            "db or tablets next to raft-engine",
        ),
        Format::RocksDb => (is_in_place && has("db/CURRENT"), "the database db next to raft"),
        // A log that was converted by mistake.
        _ => (
            site.store.ends_with(DIRECTORY) && has(CONFIGURATION),
            "last_tikv.toml next to raft-engine",
        ),
    };
    is_own.then(|| Claim::by(evidence))
}

fn panic_mark(fs: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let mark = node.store.with_file_name(PANIC_MARK);
    (FACTS.opens(node.format, &node.store) && fs.symlink_metadata(&mark).is_ok()).then(|| {
        let found = format!(
            "TiKV exits immediately while {PANIC_MARK} exists: TiKV wrote this file when it found \
             that its database was damaged"
        );
        let text = ["Do not remove the file", "Replace this store, or ask the TiKV maintainers"];
        let remedy = Remedy::from(Procedure::sentences("remove-store", Loss::OwnCopy, text));
        let finding = Finding::note(Code::REFUSED_DATA, found).as_severity(Severity::Error);
        finding.at(place_of(&mark)).with_remedy(remedy)
    })
}

fn missing_data(fs: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let has = |name: &str| fs.symlink_metadata(&node.store.with_file_name(name)).is_ok();
    let is_in_place = node.format == Format::RaftEngine && FACTS.opens(node.format, &node.store);
    (is_in_place && has(CONFIGURATION) && !DATA.into_iter().any(has)).then(|| {
        let message = "the database (db) of this TiKV store is missing, and TiKV does not start \
            without it (\"Found raft data set when it should not exist\")";
        Finding::expecting(Code::STATE_MISMATCH, message, "TiKV's database", None)
            .with_precaution(Precaution::Mount(". If it is on a separate disk"))
            .at(place_of(&parent_of(&node.store).join("db")))
    })
}

/// The marker holds the path of the source, and then `//` (`raft_engine_switch.rs`).
fn half_copy(fs: &dyn Fs, other: &Path) -> Option<&'static str> {
    let marker = bytes_at(fs, &other.with_file_name(MIGRATING), 0, MARKER_BYTES_MAX).ok()??;
    let name = Path::new(std::str::from_utf8(&marker).ok()?.strip_suffix("//")?).file_name()?;
    let is_copy = [DIRECTORY, "raft"].into_iter().any(|log| other.ends_with(log))
        && !other.ends_with(name)
        && fs.metadata(&other.with_file_name(name)).is_ok();
    is_copy.then_some(
        "an incomplete copy from a switch of Raft engines, as MIGRATING-RAFT shows.\nTiKV can \
         start: it deletes this copy and, if it is still configured to switch, copies the log \
         again",
    )
}
